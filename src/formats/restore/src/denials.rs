//! The permissions that are denied on tables and databases. Without them, a copy would be open to users with a role or a
//! wider grant.

use photondb_catalog::{APP, SYSTEM_DATABASE, app_user_row};
use photondb_client::Term;
use photondb_datum::Datum;
use photondb_reql::TermType;

use crate::identities::reserve;
use crate::owners::Owners;
use crate::report::{Report, Severity};
use crate::restorer::{Destination, Restorer};
use crate::server::{Cause, Server, find, items, method, text, write};
use crate::target::{TableName, Target};

/// The field of a description with the denials. They are rows of `permissions`, with only what is `false`.
pub(crate) const DENIALS: &str = "denials";

/// The denials of a server, and the owners of its tables and databases.
#[derive(Default)]
pub struct Denials {
    rows: Vec<Datum>,
    pub(crate) owners: Owners,
}

impl Denials {
    /// `None` if the user may not read them.
    pub fn read<S: Server>(server: &mut S) -> Result<Option<Self>, S::Error> {
        let denies =
            Term::function(|row| method(TermType::Values, &row.field("permissions")).contains(false));
        let rows = Term::db(SYSTEM_DATABASE).table_of("permissions").filter(denies).coerce_to("array");
        let Some(rows) = find(server, &rows)? else { return Ok(None) };
        Ok(Some(Self { rows: items(Some(rows)), owners: Owners::read(server)? }))
    }

    /// Those on a table and on its database.
    pub(crate) fn of(&self, name: &TableName) -> Vec<Datum> {
        self.within(&name.database, Some(&name.table))
    }

    /// Those on a database, and on one of its tables.
    pub(crate) fn within(&self, database: &str, table: Option<&str>) -> Vec<Datum> {
        let applies = |row: &&Datum| {
            text(row, "database").as_deref() == Some(database)
                && text(row, "table").is_none_or(|denied| Some(denied.as_str()) == table)
        };
        let denial = |row: &Datum| {
            let permissions = row.get("permissions")?;
            let denied = permissions.as_object()?.iter().filter(|(_, value)| *value == Datum::Bool(false));
            let scope = if row.get("table").is_some() { "table" } else { "database" };
            Some(Datum::object([
                ("permissions", Datum::object(denied)),
                ("scope", scope.into()),
                ("user", row.get("user")?),
            ]))
        };
        self.rows.iter().filter(applies).filter_map(denial).collect()
    }
}

impl<D: Destination> Restorer<'_, D> {
    /// Closes a new table like the saved one, and like its original if that still exists. `is_own` selects the denials of
    /// the restoring user, who needs the table until the end, or those of all others.
    pub(crate) fn deny(&mut self, target: &Target, is_own: bool) -> Result<(), D::Error> {
        let mut denials = items(target.saved(DENIALS));
        denials.extend(target.original().iter().flat_map(|original| self.denials.of(original)));
        denials.extend(self.source_denials(target)?);
        let present = self.denials.of(&target.name);
        for (position, denial) in denials.iter().enumerate() {
            let (Some(user), Some(permissions)) = (text(denial, "user"), denial.get("permissions")) else {
                continue;
            };
            if present.contains(denial)
                || denials[..position].contains(denial)
                || is_own != (self.options.user.as_ref() == Some(&user))
            {
                continue;
            }
            let database = &target.name.database;
            // A copy in another database must not close that one.
            let is_same_database = self.options.final_database.is_some()
                || target.original().is_some_and(|original| original.database == *database);
            let is_wide = text(denial, "scope").as_deref() == Some("database");
            let scope = match is_wide && is_same_database && self.new_databases.contains(database) {
                true => Term::db(database),
                false => target.term(),
            };
            match set_denial(self.destination, scope, &user, &permissions, &mut self.report) {
                Ok(()) => {}
                Err(error) if D::cause(&error) == Cause::Fatal => return Err(error),
                Err(error) => {
                    return Err(D::refusal(format!(
                        "it was closed to user `{user}`, so it must be restored by a user who may grant permissions: {error}"
                    )));
                }
            }
        }
        Ok(())
    }
}

/// Sets a denial. The name of a missing user is reserved, because that user could be created later without it.
pub(crate) fn set_denial<S: Server>(
    server: &mut S,
    scope: Term,
    user: &str,
    permissions: &Datum,
    report: &mut Report,
) -> Result<(), S::Error> {
    if user != APP && reserve(server, user)? {
        let text = format!(
            "`{user}` has a denial, but is no user here, so a deleted user holds this name; `photondb user restore` revives it"
        );
        report.add(Severity::Warning, text);
    }
    grant(server, scope, user, permissions).map(drop)
}

/// Returns `false` if the user does not exist.
pub(crate) fn grant<S: Server>(
    server: &mut S,
    scope: Term,
    user: &str,
    permissions: &Datum,
) -> Result<bool, S::Error> {
    let users = Term::db(SYSTEM_DATABASE).table_of("users");
    if server.run(&users.get(user))?.is_null() {
        if user != APP {
            return Ok(false);
        }
        // The server would create it at the first login, without the denial.
        write(server, &app_user_creation())?;
    }
    server.run(&Term::call(TermType::Grant, &[scope, user.into(), permissions.into()], &[])).map(|_| true)
}

/// The write that creates the user whom all accounts share. Nobody learns its password.
pub fn app_user_creation() -> Term {
    let password = Term::call(TermType::Uuid, &[], &[]);
    let row = Term::object(&app_user_row(password));
    Term::db(SYSTEM_DATABASE).table_of("users").insert(row)
}
