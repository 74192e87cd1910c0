//! Compares and copies users and their permissions.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use photondb_catalog::{ADMIN, APP, SYSTEM_DATABASE};
use photondb_client::Term;
use photondb_datum::{Datum, Object};
use photondb_reql::TermType;

use super::MigrateArguments;
use super::catalog::Catalog;
use super::difference::{Action, Difference, Failures};
use super::endpoint::{Servers, if_visible, unless_fatal};
use crate::admin::status::{field, system_rows};
use crate::command_error::CommandError;
use crate::output::{plain_text, write_all};
use crate::printable::printable;
use crate::session::Session;

/// The fields of a user that RethinkDB lacks. Without them, a restricted or deleted user would gain access.
const RESTRICTIONS: [&str; 2] = ["role", "deleted_at"];

/// The users and grants of one server.
pub(super) struct Accounts {
    /// The rows of `users` by their names.
    pub(super) users: BTreeMap<String, Datum>,
    grants: BTreeMap<Scope, Datum>,
}

/// For whom and where a grant holds.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Scope {
    user: String,
    database: Option<String>,
    table: Option<String>,
}

impl Scope {
    fn is_within(&self, catalog: &Catalog) -> bool {
        catalog.covers(self.database.as_deref(), self.table.as_deref())
    }

    /// The difference between two sets of permissions.
    fn difference(&self, wanted: Option<&Datum>, present: Option<&Datum>, allowed: Action) -> Difference {
        let (mut arguments, place) = match (&self.database, &self.table) {
            (None, _) => (Vec::new(), "all databases".to_owned()),
            (Some(database), None) => (vec![Term::db(database)], format!("database {database}")),
            (Some(database), Some(table)) => {
                (vec![Term::db(database).table_of(table)], format!("table {database}.{table}"))
            }
        };

        // Null withdraws a permission.
        let names =
            [wanted, present].into_iter().flatten().filter_map(Datum::as_object).flat_map(Object::keys);
        let permissions = BTreeSet::from_iter(names).into_iter().map(|name| {
            let value = wanted.and_then(|wanted| wanted.get(&name));
            (name, value.unwrap_or(Datum::Null))
        });
        arguments.extend([self.user.as_str().into(), Datum::object(permissions).into()]);

        let text = format!("user `{}` has other permissions on {place}", self.user);
        Difference::addition(text, Term::call(TermType::Grant, &arguments, &[]), allowed)
    }
}

impl Accounts {
    pub(super) fn read(session: &mut Session) -> Result<Self, CommandError> {
        let text = |row: &Datum, name: &str| row.get(name).map(|value| plain_text(&value));
        let users =
            system_rows(session, "users")?.into_iter().filter_map(|row| Some((text(&row, "id")?, row)));
        let grants = system_rows(session, "permissions")?.into_iter().filter_map(|row| {
            let scope = Scope {
                user: text(&row, "user")?,
                database: text(&row, "database"),
                table: text(&row, "table"),
            };
            Some((scope, row.get("permissions")?))
        });
        Ok(Self { users: users.collect(), grants: grants.collect() })
    }

    pub(super) fn has_password(&self, user: &str) -> bool {
        self.users.get(user).is_some_and(|row| field(row, &["password"]).is_truthy())
    }

    /// The users whom RethinkDB cannot limit in the same way, each with a sentence.
    pub(super) fn obstacles(&self, catalog: &Catalog) -> BTreeMap<String, String> {
        let mut features = BTreeMap::new();
        for (user, row) in &self.users {
            features.extend(
                RESTRICTIONS
                    .iter()
                    .find(|name| row.get(name).is_some())
                    .map(|name| (user, format!("`{name}`"))),
            );
        }
        for (scope, permissions) in &self.grants {
            if scope.is_within(catalog) && permissions.get("delete").is_some() {
                features.insert(&scope.user, "the permission `delete`".to_owned());
            }
        }

        features.retain(|user, _| !self.stands_for_accounts(user));
        let sentence = |(user, feature): (&String, String)| {
            (user.clone(), format!("user `{user}` has {feature}, which RethinkDB does not support"))
        };
        features.into_iter().map(sentence).collect()
    }

    /// Whether PhotonDB has created this user itself, at the first login.
    fn stands_for_accounts(&self, user: &str) -> bool {
        user == APP && self.users.get(APP).is_some_and(|row| row.get("role").is_some())
    }
}

/// What a run knows about users.
#[derive(Default)]
pub(super) struct Users {
    pub(super) created: u64,
    /// Those that both servers had. If the source drops one of them, so does the destination.
    copied: BTreeSet<String>,
}

impl Users {
    /// Makes the users equal as far as the arguments allow, and returns what still differs.
    pub(super) fn update(
        &mut self,
        arguments: &MigrateArguments,
        servers: &mut Servers,
        catalog: &Catalog,
    ) -> Result<Vec<String>, CommandError> {
        if !arguments.users && !arguments.verify {
            return Ok(Vec::new());
        }
        let source = if_visible(Accounts::read(&mut servers.source.session))?;
        let destination = if_visible(Accounts::read(&mut servers.destination.session))?;
        let (Some(mut wanted), Some(mut present)) = (source, destination) else {
            return Ok(vec![
                "users and permissions need the permission to read the database `rethinkdb` at both ends"
                    .to_owned(),
            ]);
        };

        let mut remaining = Vec::new();
        let mut skipped = BTreeSet::from([ADMIN.to_owned()]);
        if servers.destination.is_rethinkdb() {
            for (user, sentence) in wanted.obstacles(catalog) {
                skipped.insert(user);
                remaining.extend(arguments.users.then_some(sentence));
            }
            skipped.extend(wanted.stands_for_accounts(APP).then(|| APP.to_owned()));
        }
        wanted.users.retain(|user, _| {
            !skipped.contains(user) && (arguments.users || present.users.contains_key(user))
        });

        // RethinkDB has no roles, so those that users were given at the destination stay.
        let restrictions: &[&str] = if servers.source.is_rethinkdb() { &[] } else { &RESTRICTIONS };
        let session = &mut servers.destination.session;
        let mut failures = Failures::default();
        if !arguments.verify {
            for user in wanted.users.keys() {
                if let Err(error) = self.create(session, user, &wanted, &mut present) {
                    remaining.push(format!("user {user}: {}", unless_fatal(error)?));
                }
            }
            self.copied.retain(|user| present.users.contains_key(user));
            self.copied.extend(wanted.users.keys().cloned());
        }

        let compare = |present: &Accounts| {
            let mut differences = self.extra_users(arguments, catalog, &wanted, present, &skipped);
            differences.extend(shared_users(arguments, catalog, restrictions, &wanted, present));
            differences
        };
        if failures.apply(session, &compare(&present))? {
            present = Accounts::read(session)?;
        }
        remaining.extend(compare(&present).into_iter().map(|difference| failures.explain(difference)));
        Ok(remaining)
    }

    /// Creates a missing user, or sets a missing password. That is printed at once, as the run may be interrupted.
    fn create(
        &mut self,
        session: &mut Session,
        user: &str,
        wanted: &Accounts,
        present: &mut Accounts,
    ) -> Result<(), CommandError> {
        let exists = present.users.contains_key(user);
        if exists && (present.has_password(user) || !wanted.has_password(user)) {
            return Ok(());
        }

        let password = wanted.has_password(user).then(|| uuid::Uuid::new_v4().to_string());
        let mut fields = vec![
            ("id", user.into()),
            ("password", password.as_deref().map_or(Datum::Bool(false), Datum::from)),
        ];
        fields.extend(RESTRICTIONS.iter().filter_map(|name| Some((*name, wanted.users[user].get(name)?))));
        let row = Datum::object(fields);
        session.write(&if exists {
            users_table().get(user).update(row)
        } else {
            users_table().insert(row)
        })?;
        self.created += u64::from(!exists);

        match password {
            Some(password) => write_all(&format!("Password of user \"{}\": {password}\n", printable(user)))?,
            None => eprintln!("User \"{}\" has no password, like on the old server.", printable(user)),
        }
        present.users.insert(user.to_owned(), session.run(&users_table().get(user))?);
        Ok(())
    }

    /// The users that the source has dropped, or may have dropped since an earlier run.
    fn extra_users(
        &self,
        arguments: &MigrateArguments,
        catalog: &Catalog,
        wanted: &Accounts,
        present: &Accounts,
        skipped: &BTreeSet<String>,
    ) -> Vec<Difference> {
        let mut differences = Vec::new();
        for user in
            present.users.keys().filter(|user| !wanted.users.contains_key(*user) && !skipped.contains(*user))
        {
            let has_other_work = *user == arguments.tool.session.user
                || present.stands_for_accounts(user)
                || present.grants.keys().any(|scope| scope.user == *user && !scope.is_within(catalog));
            let allowed = if self.copied.contains(user) {
                Action::Mirror
            } else if has_other_work || !arguments.users || !arguments.expects_copy() {
                continue;
            } else {
                arguments.action()
            };
            let text = format!("user `{user}` is only at the destination");
            differences.push(Difference::removal(text, users_table().get(user.as_str()).delete(), allowed));
        }
        differences
    }
}

/// How the source's users differ at the destination.
fn shared_users(
    arguments: &MigrateArguments,
    catalog: &Catalog,
    restrictions: &[&str],
    wanted: &Accounts,
    present: &Accounts,
) -> Vec<Difference> {
    // A run must not lock itself out.
    let allowed =
        |user: &str| if user == arguments.tool.session.user { Action::Compare } else { arguments.action() };

    let mut differences = Vec::new();
    for (user, row) in &wanted.users {
        let Some(copy) = present.users.get(user) else {
            differences.push(Difference::without_remedy(format!("user `{user}` is missing")));
            continue;
        };
        if wanted.has_password(user) && !present.has_password(user) {
            differences.push(Difference::without_remedy(format!("user `{user}` has no password")));
        }
        for name in restrictions.iter().copied().filter(|name| row.get(name) != copy.get(name)) {
            let text = format!("user `{user}` has another `{name}`");
            let update =
                users_table().get(user.as_str()).update(Datum::object([(name, field(row, &[name]))]));
            differences.push(Difference::addition(text, update, allowed(user)));
        }
    }

    // A denial on a table must precede the grant on its database.
    let scopes: BTreeSet<Reverse<&Scope>> =
        wanted.grants.keys().chain(present.grants.keys()).map(Reverse).collect();
    for Reverse(scope) in scopes {
        let is_shared = wanted.users.contains_key(&scope.user) && present.users.contains_key(&scope.user);
        if is_shared && scope.is_within(catalog) && wanted.grants.get(scope) != present.grants.get(scope) {
            differences.push(scope.difference(
                wanted.grants.get(scope),
                present.grants.get(scope),
                allowed(&scope.user),
            ));
        }
    }
    differences
}

fn users_table() -> Term {
    Term::db(SYSTEM_DATABASE).table_of("users")
}
