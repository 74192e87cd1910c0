//! The permissions that were granted on the saved tables and databases.
//!
//! A grant returns only to the person who had it. Beside an original that still exists, a copy gets only what has not been
//! revoked there since.

use std::collections::BTreeSet;

use photondb_catalog::{ADMIN, SYSTEM_DATABASE};
use photondb_client::Term;
use photondb_datum::{Datum, Text};
use photondb_reql::TermType;

use crate::denials::grant;
use crate::identities::Identities;
use crate::namesakes::Namesakes;
use crate::report::Severity;
use crate::restorer::{Destination, Restorer};
use crate::server::{Cause, Server, find, items, text};
use crate::target::{TableName, Target, names};

/// The system table with the grants, and the field of a dump's `server.access` with its rows.
pub const PERMISSIONS: &str = "permissions";

/// The rows of `permissions`. There are none if the user may not read them.
pub fn read_grants<S: Server>(server: &mut S) -> Result<Vec<Datum>, S::Error> {
    Ok(items(find(server, &Term::db(SYSTEM_DATABASE).table_of(PERMISSIONS).coerce_to("array"))?))
}

/// The grants of the server on which the tables were saved.
#[derive(Clone, Debug, Default)]
pub struct SavedGrants {
    rows: Vec<Datum>,
    saved: Identities,
    present: Identities,
    allows_namesakes: bool,
}

impl SavedGrants {
    /// `rows` are those of `permissions`. `present` are the users of the destination, with those that the restore has created.
    pub fn new(rows: Vec<Datum>, saved: Identities, present: Identities, namesakes: Namesakes) -> Self {
        Self { rows, saved, present, allows_namesakes: namesakes == Namesakes::Allowed }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.rows.is_empty()
    }

    fn has_user(&self, name: &str) -> bool {
        self.present.contains(name) && !self.present.is_reserved(name)
    }

    fn is_same_person(&self, name: &str) -> bool {
        self.allows_namesakes || self.saved.agree(&self.present, name)
    }
}

/// A table, or a whole database.
struct Place {
    database: String,
    table: Option<String>,
}

impl Place {
    fn of_table(name: TableName) -> Self {
        Self { database: name.database, table: Some(name.table) }
    }

    fn of_database(name: &str) -> Self {
        Self { database: name.to_owned(), table: None }
    }

    fn has(&self, row: &Datum) -> bool {
        text(row, "database").as_ref() == Some(&self.database) && text(row, "table") == self.table
    }

    /// Whether some rows of `permissions` deny something on its database, or everywhere.
    fn inherits_denial(&self, rows: &[Datum], user: &str, permission: &str) -> bool {
        rows.iter().any(|row| {
            row.get("table").is_none()
                && text(row, "database").is_none_or(|database| database == self.database)
                && text(row, "user").as_deref() == Some(user)
                && row.get(PERMISSIONS).and_then(|all| all.get(permission)) == Some(Datum::Bool(false))
        })
    }

    fn term(&self) -> Term {
        let database = Term::db(&self.database);
        match &self.table {
            Some(table) => database.table_of(table),
            None => database,
        }
    }

    fn label(&self) -> String {
        match &self.table {
            Some(table) => format!("table {}.{table}", self.database),
            None => format!("database {}", self.database),
        }
    }
}

/// Where grants go, and where they come from.
struct Transfer {
    saved: Place,
    /// What was saved, under its present name, if it stands beside the restored one.
    original: Option<Place>,
    restored: Place,
    /// The users who must not read the restored one, whatever they were granted.
    closed_to: Vec<String>,
}

/// Why a saved grant is left out.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Omission {
    NoUser,
    Revoked,
    Denied,
    ClosedBySources,
    Namesake,
}

impl Omission {
    const ALL: [Self; 5] = [Self::NoUser, Self::Revoked, Self::Denied, Self::ClosedBySources, Self::Namesake];

    fn explained(self) -> (Severity, &'static str) {
        match self {
            Self::NoUser => (Severity::Note, "the server has no such user"),
            Self::Revoked => (Severity::Note, "they have been revoked on the original since"),
            Self::Denied => (Severity::Note, "they would override a newer denial"),
            Self::ClosedBySources => (Severity::Note, "they would open the rows of its sources"),
            Self::Namesake => (Severity::Warning, "another person may have that name by now"),
        }
    }
}

/// The permissions that a row of `permissions` sets to true. Owners have a step of their own.
fn granted(row: &Datum) -> Vec<Text> {
    let Some(Datum::Object(permissions)) = row.get(PERMISSIONS) else { return Vec::new() };
    let is_granted = |(name, value): &(Text, Datum)| *value == Datum::Bool(true) && name.as_str() != "owner";
    permissions.iter().filter(is_granted).map(|(name, _)| name).collect()
}

impl<D: Destination> Restorer<'_, D> {
    /// Gives a new table its saved grants.
    pub(crate) fn set_grants(&mut self, target: &Target) -> Result<(), D::Error> {
        let Some(saved) = target.original().map(Place::of_table) else { return Ok(()) };
        if !self.options.grants.rows.iter().any(|row| saved.has(row) && !granted(row).is_empty()) {
            return Ok(());
        }
        if self.lacks_protection(target) {
            let text =
                format!("table {} has not got its grants, because it lacks other settings", target.name);
            self.report.add(Severity::Warning, text);
            return Ok(());
        }

        let original = self.present_original(target)?.map(Place::of_table);
        let closed_to =
            self.source_denials(target)?.iter().filter_map(|denial| text(denial, "user")).collect();
        self.transfer(&Transfer {
            saved,
            original,
            restored: Place::of_table(target.name.clone()),
            closed_to,
        })
    }

    /// Gives the databases that this restore has created their saved grants. Others may have tables that these never covered.
    pub(crate) fn set_database_grants(&mut self, targets: &[Target]) -> Result<(), D::Error> {
        if self.options.grants.is_empty() {
            return Ok(());
        }

        let present = names(self.destination, &Term::call(TermType::DbList, &[], &[]))?;
        for (name, saved) in std::mem::take(&mut self.created_databases) {
            if targets.iter().any(|target| target.name.database == name && self.lacks_protection(target)) {
                continue;
            }
            let has_original = saved != name && present.contains(&saved);
            self.transfer(&Transfer {
                saved: Place::of_database(&saved),
                original: has_original.then(|| Place::of_database(&saved)),
                restored: Place::of_database(&name),
                closed_to: Vec::new(),
            })?;
        }
        Ok(())
    }

    /// Whether a grant could open more than it did on the saved table.
    fn lacks_protection(&self, target: &Target) -> bool {
        let name = self.label(target);
        let may_lack_rules = target.saved("rules").is_some() && self.imperfect.contains(&name);
        may_lack_rules || self.unsafe_to_open.contains(&name) || self.abandoned.contains(&name)
    }

    /// The saved table under its present name, or else the one that has taken its name.
    fn present_original(&mut self, target: &Target) -> Result<Option<TableName>, D::Error> {
        if let Some(id) = target.saved_config("id") {
            let config = Term::db(SYSTEM_DATABASE).table_of("table_config").get(id);
            if let Some(row) = find(self.destination, &config)?
                && let (Some(database), Some(table)) = (text(&row, "db"), text(&row, "name"))
            {
                return Ok(Some(TableName { database, table }));
            }
        }

        match target.original() {
            Some(name) if name != target.name && name.exists(self.destination)? => Ok(Some(name)),
            _ => Ok(None),
        }
    }

    fn transfer(&mut self, transfer: &Transfer) -> Result<(), D::Error> {
        let Transfer { saved, restored, .. } = transfer;
        let options = self.options;
        let mut omitted = BTreeSet::new();
        for row in options.grants.rows.iter().filter(|row| saved.has(row)) {
            let Some(user) = text(row, "user").filter(|user| user != ADMIN) else { continue };
            let mut permissions = Vec::new();
            for permission in granted(row) {
                match self.omission(transfer, &user, &permission) {
                    Some(reason) => drop(omitted.insert((reason, user.clone()))),
                    None => permissions.push((permission, Datum::Bool(true))),
                }
            }
            if permissions.is_empty() {
                continue;
            }

            match grant(self.destination, restored.term(), &user, &Datum::object(permissions)) {
                Ok(_) => {}
                Err(error) if D::cause(&error) == Cause::Fatal => return Err(error),
                Err(error) => {
                    let text = format!("{} lacks the saved grants of `{user}`: {error}", restored.label());
                    self.report.add(Severity::Warning, text);
                }
            }
        }

        for reason in Omission::ALL {
            let concerned = omitted.iter().filter(|(own, _)| *own == reason);
            let users: Vec<String> = concerned.map(|(_, user)| format!("`{user}`")).collect();
            if !users.is_empty() {
                let (severity, why) = reason.explained();
                let (object, users) = (restored.label(), users.join(", "));
                self.report.add(severity, format!("{object} lacks saved grants of {users}, because {why}"));
            }
        }
        Ok(())
    }

    fn omission(&self, transfer: &Transfer, user: &str, permission: &Text) -> Option<Omission> {
        let grants = &self.options.grants;
        if !grants.has_user(user) {
            return Some(Omission::NoUser);
        }
        if permission.as_str() == "read" && transfer.closed_to.iter().any(|closed| closed == user) {
            return Some(Omission::ClosedBySources);
        }
        let is_denied = |rows: &[Datum]| transfer.restored.inherits_denial(rows, user, permission);
        if is_denied(&self.present_grants) && !is_denied(&grants.rows) {
            return Some(Omission::Denied);
        }

        // A grant on the original table proves the user's identity, even if the password has changed since.
        let Some(original) = &transfer.original else {
            return (!grants.is_same_person(user)).then_some(Omission::Namesake);
        };
        let is_own = |row: &&Datum| original.has(row) && text(row, "user").as_deref() == Some(user);
        let is_kept =
            self.present_grants.iter().find(is_own).is_some_and(|row| granted(row).contains(permission));
        (!is_kept).then_some(Omission::Revoked)
    }
}
