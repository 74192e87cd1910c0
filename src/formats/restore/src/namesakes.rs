//! Rows, keys and functions name their users. A restore must not give them to somebody else with such a name.
//!
//! A name that another user has at the destination stops the restore, and one that nobody has is reserved.

use std::collections::BTreeSet;

use photondb_archive::{Archive, ArchiveError, ArchivedTable, TableDescription};
use photondb_catalog::{
    ADMIN, APP, AUTH_DATABASE, ClauseTest, FieldKind, RuleField, Rules, TREE_DATABASE, WriteRule,
    users_of_functions,
};
use photondb_client::Term;
use photondb_datum::Datum;

use crate::description::EXACT_TIMES;
use crate::identities::{Identities, reserve};
use crate::owners::{DATABASE_OWNER, TABLE_OWNER};
use crate::server::{Cause, Server, find, items};

/// The field of `auth` that has the name of a user.
const UID: &str = "uid";
const ACCOUNTS: &str = "accounts";
/// Maximum number of names that are reserved although it is unknown whether users had them.
const GUESSED_NAMES_MAX: usize = 1000;
/// Maximum number of names in a message.
const LISTED_NAMES_MAX: usize = 10;

/// What a restore does if it cannot keep rows from users who only have the names of their owners.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Namesakes {
    /// It fails. The text is the option that would allow it.
    Refused(&'static str),
    /// It goes on.
    Allowed,
}

/// The ways in which a table names users.
#[derive(Default)]
pub struct UserReferences {
    fields: Vec<RuleField>,
    /// The names in its rules.
    names: BTreeSet<String>,
    /// Its owner, and the users that its stored functions name. They get nothing if they are missing.
    definers: BTreeSet<String>,
    /// Whether functions decide who gets its rows, so that any restricted user may.
    has_functions: bool,
    /// The field with uids that are not the names of users.
    uid_field: Option<RuleField>,
    /// Whether it was saved by a version whose dumps could not have users. They are created after the restore.
    precedes_users: bool,
}

impl UserReferences {
    /// Finds them in a description.
    pub fn of(table: &TableDescription) -> Self {
        let field = |name: &str| RuleField::parse(&name.into(), &table.primary_key);
        let (user_field, uid_field) = match (table.database.as_str(), table.table.as_str()) {
            (AUTH_DATABASE, "keys") => (field("user"), field("auth.uid")),
            (AUTH_DATABASE, ACCOUNTS) => (field("user"), field("id")),
            (AUTH_DATABASE, "providers") => (field("user"), None),
            ("photondb", "saved_queries") => (field("owner"), None),
            _ => (None, None),
        };
        let mut references = Self {
            fields: Vec::from_iter(user_field),
            names: BTreeSet::new(),
            definers: BTreeSet::new(),
            has_functions: table.database == TREE_DATABASE,
            uid_field,
            precedes_users: table.field(EXACT_TIMES).is_none(),
        };

        if let Some(Ok(Some(rules))) =
            table.field("rules").map(|rules| Rules::parse(&rules, &table.primary_key))
        {
            references.add_rules(&rules);
        }
        // An export lacks a primary key that is formed from columns.
        if references.fields.iter().any(|field| field.kind() == FieldKind::KeyPrefix) {
            let first = items(table.field("key_columns")).into_iter().next();
            references.fields.extend(first.as_ref().and_then(Datum::as_str).and_then(field));
        }

        let owners = [TABLE_OWNER, DATABASE_OWNER].into_iter().filter_map(|name| table.field(name));
        references.definers.extend(owners.filter_map(|owner| owner.as_str().map(str::to_owned)));
        let notes = table.field("sql").unwrap_or(Datum::Null);
        references.definers.extend(users_of_functions(&notes).iter().map(|user| user.as_str().to_owned()));
        references
    }

    fn add_rules(&mut self, rules: &Rules) {
        self.fields.extend(rules.owner.clone());
        for clause in &rules.read {
            match &clause.test {
                ClauseTest::FieldAndAuth(field, name) if name.as_str() == UID => {
                    self.fields.push(field.clone())
                }
                ClauseTest::AuthAndValue(name, value) if name.as_str() == UID => {
                    let several = value.as_array().into_iter().flatten();
                    self.names.extend(
                        several.chain([value.clone()]).filter_map(|it| it.as_str().map(str::to_owned)),
                    );
                }
                _ => {}
            }
        }

        let writes = [&rules.insert, &rules.update, &rules.delete];
        self.has_functions |= !rules.with.is_empty()
            || rules.read.iter().any(|clause| clause.condition.is_some())
            || writes.iter().any(|rule| matches!(rule, WriteRule::Function(_)));
    }

    /// Whether it takes the rows to tell.
    pub fn needs_rows(&self) -> bool {
        !self.fields.is_empty()
    }

    /// Whether any user may be among them.
    pub fn may_name_anyone(&self) -> bool {
        self.needs_rows() || self.has_functions
    }

    /// The users that the settings name.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.names.union(&self.definers).map(String::as_str)
    }
}

/// The users to whom the restored tables give something.
pub struct RowOwners {
    saved: Identities,
    present: Identities,
    policy: Namesakes,
    /// The names that other users have at the destination, or may have.
    taken: BTreeSet<String>,
    /// Those that nobody has there.
    free: BTreeSet<String>,
    /// Those that stay free, because of [`UserReferences::precedes_users`].
    awaited: BTreeSet<String>,
    /// The uids of accounts and keys, as far as they could be taken for names.
    uids: BTreeSet<String>,
}

impl RowOwners {
    /// Begins with the users of the source when it was saved, and those of the destination.
    pub fn new(saved: Identities, present: Identities, policy: Namesakes) -> Self {
        let [taken, free, awaited, uids] = Default::default();
        Self { saved, present, policy, taken, free, awaited, uids }
    }

    /// Adds those of some tables of an archive.
    pub fn add_archive(
        &mut self,
        archive: &Archive,
        is_chosen: impl Fn(&ArchivedTable) -> bool,
    ) -> Result<(), ArchiveError> {
        let references = |table: &ArchivedTable| {
            table.description.as_ref().filter(|_| is_chosen(table)).map(UserReferences::of)
        };
        let mut needs_rows = false;
        for table in archive.tables().iter().filter_map(references) {
            self.add_table(&table);
            needs_rows |= table.needs_rows();
        }
        if !needs_rows {
            return Ok(());
        }

        archive.each(|table, mut documents| {
            let Some(table) = references(table).filter(UserReferences::needs_rows) else { return Ok(()) };
            documents.try_for_each(|document| document.map(|row| self.add_row(&table, &row)))
        })
    }

    /// Adds those that do not depend on the rows of a table.
    pub fn add_table(&mut self, table: &UserReferences) {
        let mut names = table.names.clone();
        names.extend(table.definers.iter().filter(|name| self.present.contains(name)).cloned());
        if table.has_functions {
            names.extend(self.saved.restricted().map(str::to_owned));
        }
        names.iter().for_each(|name| self.add(table, name));
    }

    /// Adds those of one row.
    pub fn add_row(&mut self, table: &UserReferences, row: &Datum) {
        let values = table.fields.iter().flat_map(|field| field.values(row.view()));
        values.filter_map(|value| value.as_str()).for_each(|name| self.add(table, name));

        let uid = table.uid_field.as_ref().and_then(|field| field.value(row.view())?.as_str());
        if let Some(uid) = uid.filter(|uid| !self.saved.is_complete && !is_assigned_uid(uid)) {
            self.uids.insert(uid.to_owned());
        }
    }

    fn add(&mut self, table: &UserReferences, name: &str) {
        // Every server has these two, and they are no persons.
        if [ADMIN, APP, ""].contains(&name)
            || self.saved.agree(&self.present, name)
            || self.present.is_reserved(name)
        {
            return;
        }

        let may_have_been_user =
            self.saved.contains(name) || !self.saved.is_complete && !is_assigned_uid(name);
        let names = if self.present.contains(name) || !self.present.is_complete && may_have_been_user {
            &mut self.taken
        } else if !may_have_been_user {
            return;
        } else if table.precedes_users {
            &mut self.awaited
        } else {
            &mut self.free
        };
        if !names.contains(name) {
            names.insert(name.to_owned());
        }
    }

    /// Fails with a message if anything that was added would go to a namesake.
    pub fn check(&self) -> Result<(), String> {
        let Namesakes::Refused(option) = self.policy else { return Ok(()) };
        if self.taken.is_empty() {
            return Ok(());
        }

        let names = listed(self.taken.iter());
        let doubt = match self.present.is_complete {
            true => "this server has users with these names who are not known to be the same",
            false => "you may not read whether other users have these names here",
        };
        Err(format!(
            "rows, keys or functions belong to {names}, and {doubt}; if they are the same users, or may have these, add {option}"
        ))
    }

    /// Like [`check`](Self::check), and then reserves the names that are still free. Returns the warnings.
    pub fn protect<S: Server>(&self, server: &mut S) -> Result<Vec<String>, S::Error> {
        self.check().map_err(S::refusal)?;
        let free: Vec<_> = self.free.difference(&self.uids).collect();
        let mut open: Vec<_> = self.awaited.difference(&self.uids).collect();

        let mut reserved = Vec::new();
        if !self.saved.is_complete && free.len() > GUESSED_NAMES_MAX {
            let cause = format!("the copy has no users, and more than {GUESSED_NAMES_MAX} owners");
            self.give_up::<S>(&cause)?;
            open.extend(free);
        } else {
            for name in free {
                match reserve_unless_account(server, name) {
                    Ok(is_new) => reserved.extend(is_new.then_some(name)),
                    Err(error) if S::cause(&error) == Cause::Fatal => return Err(error),
                    Err(error) => {
                        self.give_up::<S>(&format!(
                            "the name of the owner `{name}` cannot be reserved: {error}"
                        ))?;
                        open.push(name);
                    }
                }
            }
        }

        let mut warnings = Vec::new();
        if !reserved.is_empty() {
            warnings.push(format!(
                "the owners {} are no users here, so deleted users hold their names; to let one in, run `photondb user restore`, and set a password and a role",
                listed(reserved.into_iter())
            ));
        }
        if !open.is_empty() {
            warnings.push(format!(
                "whoever gets one of the names {} gets its rows and keys; create these users now",
                listed(open.into_iter())
            ));
        }
        Ok(warnings)
    }

    /// Fails unless names may stay free.
    fn give_up<S: Server>(&self, cause: &str) -> Result<(), S::Error> {
        match self.policy {
            Namesakes::Allowed => Ok(()),
            Namesakes::Refused(option) => {
                Err(S::refusal(format!("{cause}\nWith {option}, their rows go to whoever gets their names")))
            }
        }
    }
}

/// A deleted user with the uid of an account would lock that account out.
fn reserve_unless_account<S: Server>(server: &mut S, name: &str) -> Result<bool, S::Error> {
    let account = find(server, &Term::db(AUTH_DATABASE).table_of(ACCOUNTS).get(name))?;
    if account.is_some() { Ok(false) } else { reserve(server, name) }
}

/// Whether a name is a UUID, or has the prefix of a provider. No new user gets one.
fn is_assigned_uid(name: &str) -> bool {
    let is_hexadecimal = name.bytes().all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f' | b'-'));
    name.contains(':') || is_hexadecimal && name.split('-').map(str::len).eq([8, 4, 4, 4, 12])
}

fn listed<'a>(names: impl ExactSizeIterator<Item = &'a String>) -> String {
    let more = names.len().saturating_sub(LISTED_NAMES_MAX);
    let first = names.take(LISTED_NAMES_MAX).map(|name| format!("`{name}`")).collect::<Vec<_>>().join(", ");
    if more == 0 { first } else { format!("{first} and {more} more") }
}
