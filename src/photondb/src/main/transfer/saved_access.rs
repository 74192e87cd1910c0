//! Chooses the users, grants and storages that a dump has.

use std::collections::BTreeSet;

use photondb_archive::TableDescription;
use photondb_catalog::ADMIN;
use photondb_datum::Datum;
use photondb_restore::{
    Cause, EmptyDatabase, IDENTITIES, Identities, PERMISSIONS, Server, UserReferences, items, text,
};

use crate::command_error::CommandError;
use crate::session::Session;
use crate::transfer::access::{DATABASE_IDS, SECRETS, database_ids, system, user_in};
use crate::transfer::completeness::Completeness;

/// Which users a dump has.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum UserChoice {
    /// Those who may own something in its tables, or have grants on them. All, if it has everything.
    Concerned,
    AllWithStorages,
    /// None, but a restore can recognize them.
    OnlyNames,
}

/// What else a dump has.
pub struct Contents<'a> {
    pub tables: &'a [TableDescription],
    pub empty_databases: &'a [EmptyDatabase],
    /// Whether that is all that the server has.
    pub is_whole: bool,
}

impl Contents<'_> {
    /// Whether a row of `permissions` is about one of its tables or databases.
    fn has_scope_of(&self, grant: &Datum) -> bool {
        let Some(database) = text(grant, "database") else { return false };
        let is_named = |saved: &TableDescription| {
            saved.database == database && text(grant, "table").is_none_or(|table| table == saved.table)
        };
        self.tables.iter().any(is_named) || self.empty_databases.iter().any(|saved| saved.name == database)
    }
}

/// Returns the content of `server.access`, unless the dump needs none.
pub fn read(
    session: &mut Session,
    contents: &Contents<'_>,
    choice: UserChoice,
    completeness: Completeness,
) -> Result<Option<Datum>, CommandError> {
    let identities = Identities::read(session)?;
    let grants = match session.run(&system(PERMISSIONS).coerce_to("array")) {
        // The dump has already been allowed to lack the denials.
        Err(error) if Session::cause(&error) == Cause::Denied => Vec::new(),
        rows => items(Some(rows?)),
    };

    let references: Vec<_> = contents.tables.iter().map(UserReferences::of).collect();
    let may_name_anyone = references.iter().any(UserReferences::may_name_anyone);
    let mut users: BTreeSet<String> =
        references.iter().flat_map(UserReferences::names).map(str::to_owned).collect();
    users.extend(
        grants.iter().filter(|grant| contents.has_scope_of(grant)).filter_map(|grant| text(grant, "user")),
    );
    if may_name_anyone || contents.is_whole {
        users.extend(identities.names().map(str::to_owned));
    }
    // No restore changes it.
    users.remove(ADMIN);
    if users.is_empty() && !may_name_anyone && choice != UserChoice::AllWithStorages {
        return Ok(None);
    }

    let mut fields = Vec::from_iter(identities.encode().map(|all| (IDENTITIES, all)));
    if let Some(mut secrets) = read_secrets(session, choice, completeness)? {
        let mut grants = grants;
        if choice == UserChoice::Concerned {
            secrets.retain(|row| user_in(row).is_some_and(|user| users.contains(&user)));
            grants.retain(|row| text(row, "user").is_some_and(|user| users.contains(&user)));
        }
        fields.push((SECRETS, Datum::array(secrets)));
        fields.push((PERMISSIONS, Datum::array(grants)));
        fields.push((DATABASE_IDS, database_ids(session)?));
    }
    Ok((!fields.is_empty()).then(|| Datum::object(fields)))
}

/// The rows of `secrets`, unless the dump goes without them.
fn read_secrets(
    session: &mut Session,
    choice: UserChoice,
    completeness: Completeness,
) -> Result<Option<Vec<Datum>>, CommandError> {
    if choice == UserChoice::OnlyNames {
        return Ok(None);
    }
    let error = match session.run(&system(SECRETS).coerce_to("array")) {
        Ok(rows) => return Ok(Some(items(Some(rows)))),
        Err(error) => error,
    };

    match Session::cause(&error) {
        _ if choice == UserChoice::AllWithStorages => {
            Err(error.unfinished("--users needs `admin` or the role `system`, at a server of this version"))
        }
        // RethinkDB reveals no passwords, and its rows have no owners.
        Cause::Missing => Ok(None),
        Cause::Denied if completeness == Completeness::Required => Err(error.unfinished(
            "a dump has the users of its tables; log in as `admin` or with the role `system`, or pass --without-users",
        )),
        Cause::Denied => completeness.excuse(format!("users are not included: {error}")).map(|()| None),
        _ => Err(error),
    }
}
