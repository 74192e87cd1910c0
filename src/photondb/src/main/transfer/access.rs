//! Restores the users, grants and storages in a dump.

use std::collections::{BTreeMap, BTreeSet};

use photondb_catalog::{ADMIN, APP, SYSTEM_DATABASE};
use photondb_client::Term;
use photondb_datum::{Datum, Object};
use photondb_reql::TermType;
use photondb_restore::{
    Cause, Identities, PERMISSIONS, SERVER_DATABASES, Server, TableName, Target, UNFINISHED, items, text,
};

use crate::command_error::CommandError;
use crate::output::plain_text;
use crate::progress::Progress;
use crate::session::Session;

/// The system table with the users and storages. The dump has its rows under this name.
pub const SECRETS: &str = "secrets";
/// The field with the result of [`database_ids`].
pub const DATABASE_IDS: &str = "database_ids";

/// The term for a system table.
pub fn system(table: &str) -> Term {
    Term::db(SYSTEM_DATABASE).table_of(table)
}

/// Whether a server is new, so that the users of a dump cannot open anything but what the dump brings. That also holds after
/// an interrupted restore.
pub fn is_new_server(
    session: &mut Session,
    saved: &Object,
    present: &Identities,
) -> Result<bool, CommandError> {
    let known = Identities::saved(Some(saved));
    let has_no_others =
        present.names().all(|name| [ADMIN, APP].contains(&name) || known.agree(present, name));
    if !has_no_others || read_secrets(session)?.is_none() {
        return Ok(false);
    }

    // The users that the source lacks now have been dropped on purpose.
    let saved_ids = items(saved.get(DATABASE_IDS));
    let is_source = items(Some(database_ids(session)?)).iter().any(|id| saved_ids.contains(id));

    let is_finished = |table: &Datum| {
        text(table, "db").is_some_and(|database| !SERVER_DATABASES.contains(&database.as_str()))
            && table.get("data").and_then(|data| data.get(UNFINISHED)).is_none()
    };
    let tables = session.run(&system("table_config").pluck(vec!["db", "data"]).coerce_to("array"))?;
    Ok(!is_source && !items(Some(tables)).iter().any(is_finished))
}

/// The rows of `secrets`. `None` if the server has no such table, or the user may not read it.
pub fn read_secrets(session: &mut Session) -> Result<Option<Datum>, CommandError> {
    match session.run(&system(SECRETS).coerce_to("array")) {
        Err(error) if matches!(Session::cause(&error), Cause::Missing | Cause::Denied) => Ok(None),
        result => result.map(Some),
    }
}

/// The ids of all databases, by which a server is recognized.
pub fn database_ids(session: &mut Session) -> Result<Datum, CommandError> {
    session.run(&system("db_config").field("id").coerce_to("array"))
}

/// The name of the user that a row of `secrets` describes. `None` for a storage.
pub fn user_in(secret: &Datum) -> Option<String> {
    match &items(secret.get("id"))[..] {
        [kind, name] if kind.as_str() == Some("user") => Some(plain_text(name)),
        _ => None,
    }
}

/// The same content of a dump without its storages.
pub fn without_storages(saved: Object) -> Object {
    let users = items(saved.get(SECRETS)).into_iter().filter(|row| user_in(row).is_some());
    saved.with(SECRETS.into(), Datum::array(users.collect::<Vec<_>>()))
}

/// A running restore of them. What the server already has stays as it is.
pub struct Access {
    grants: Vec<Datum>,
    /// The users that this run has created.
    created: BTreeSet<String>,
    /// Those that it has found with the saved password. An interrupted run may have created them.
    unchanged: BTreeSet<String>,
    failures: Vec<String>,
}

impl Access {
    /// Creates the missing users and storages, which the settings of tables refer to.
    pub fn begin(session: &mut Session, saved: &Object, progress: &Progress) -> Result<Self, CommandError> {
        let rows = |table| saved.get(table).as_ref().and_then(Datum::as_array).map(|rows| rows.to_vec());
        let grants = rows(PERMISSIONS).unwrap_or_default();
        let mut access =
            Self { grants, created: BTreeSet::new(), unchanged: BTreeSet::new(), failures: Vec::new() };
        let present = session.run(&system(SECRETS))?;
        let present: BTreeMap<_, _> =
            present.as_array().into_iter().flatten().map(|row| (row.get("id"), row.get("record"))).collect();
        for row in rows(SECRETS).unwrap_or_default() {
            let key =
                row.get("id").as_ref().and_then(Datum::as_array).map(|key| key.to_vec()).unwrap_or_default();
            let ([kind, name], Some(record)) = (&key[..], row.get("record")) else { continue };
            let (kind, name) = (plain_text(kind), plain_text(name));
            match present.get(&row.get("id")) {
                Some(known) if known.as_ref() == Some(&record) => {
                    access.unchanged.extend((kind == "user").then_some(name))
                }
                Some(_) if kind == "user" && name == ADMIN => {}
                Some(_) => progress.warn(&format!("warning: {kind} `{name}` exists, and stays as it is")),
                None if kind == "user" => {
                    if access.keep(&format!("user `{name}`"), session.write(&system(SECRETS).insert(row)))? {
                        access.created.insert(name);
                    }
                }
                None => {
                    access.keep(
                        &format!("{kind} `{name}`"),
                        session.write(&system("storages").insert(record)),
                    )?;
                }
            }
        }
        access.grant(session, |access, user, database, _| {
            access.created.contains(user) && database.is_none_or(|database| database == SYSTEM_DATABASE)
        })?;
        Ok(access)
    }

    /// Sets the grants on the restored tables and their databases. Returns what the server has refused.
    pub fn finish(mut self, session: &mut Session, targets: &[Target]) -> Result<Vec<String>, CommandError> {
        let is_new = |target: &Target| !target.existed || target.is_unfinished;
        self.grant(session, |access, user, database, table| {
            let is_in_scope = |target: &&Target| {
                Some(target.name.database.as_str()) == database
                    && table.is_none_or(|table| table == target.name.table)
            };
            let mut scope = targets.iter().filter(is_in_scope).peekable();
            scope.peek().is_some()
                && (access.created.contains(user) || access.unchanged.contains(user) && scope.all(is_new))
        })?;
        Ok(self.failures)
    }

    /// Sets the grants on new databases that have no tables.
    pub fn grant_on_databases(
        &mut self,
        session: &mut Session,
        names: &[String],
    ) -> Result<(), CommandError> {
        self.grant(session, |access, user, database, table| {
            let is_in_scope = table.is_none() && names.iter().any(|name| Some(name.as_str()) == database);
            is_in_scope && (access.created.contains(user) || access.unchanged.contains(user))
        })
    }

    /// Sets the grants that are selected by their user, database and table.
    fn grant(
        &mut self,
        session: &mut Session,
        is_wanted: impl Fn(&Self, &str, Option<&str>, Option<&str>) -> bool,
    ) -> Result<(), CommandError> {
        for row in self.grants.clone() {
            let [user, database, table] =
                ["user", "database", "table"].map(|name| row.get(name).map(|it| plain_text(&it)));
            let (Some(user), Some(permissions)) = (user, row.get(PERMISSIONS)) else { continue };
            if user == ADMIN || !is_wanted(self, &user, database.as_deref(), table.as_deref()) {
                continue;
            }
            let scope = database.map(|database| match table {
                Some(table) => TableName { database, table }.term(),
                None => Term::db(&database),
            });
            let arguments: Vec<Term> =
                scope.into_iter().chain([user.as_str().into(), permissions.into()]).collect();
            self.keep(
                &format!("a grant of user `{user}`"),
                session.run(&Term::call(TermType::Grant, &arguments, &[])),
            )?;
        }
        Ok(())
    }

    /// Returns whether a step has succeeded. Fails if no other one can follow.
    fn keep(&mut self, what: &str, result: Result<Datum, CommandError>) -> Result<bool, CommandError> {
        match result {
            Ok(_) => Ok(true),
            Err(error) if Session::cause(&error) == Cause::Fatal => Err(error),
            Err(error) => {
                self.failures.push(format!("{what} could not be restored: {error}"));
                Ok(false)
            }
        }
    }
}
