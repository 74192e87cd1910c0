//! The rows of `rethinkdb.plugins`.

use std::fmt;

use photondb_catalog::SYSTEM_DATABASE;
use photondb_catalog::plugins::Version;
use photondb_client::Term;
use photondb_datum::Datum;

use crate::command_error::CommandError;
use crate::session::Session;
use crate::transfer::table_choice::TableName;

/// A version of a plugin on a server.
pub struct InstalledPlugin {
    pub name: String,
    pub version: Version,
    pub row: Datum,
}

/// An index or a write hook that uses a plugin.
#[derive(PartialEq)]
pub struct Dependent {
    pub table: TableName,
    /// `None` for the write hook.
    pub index: Option<String>,
}

impl fmt::Display for Dependent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.index {
            Some(index) => write!(f, "index {index} of {}", self.table),
            None => write!(f, "the write hook of {}", self.table),
        }
    }
}

impl InstalledPlugin {
    pub fn label(&self) -> String {
        format!("{}@{}", self.name, self.version)
    }

    pub fn id(&self) -> Datum {
        self.row.get("id").unwrap_or(Datum::Null)
    }

    pub fn dependents(&self) -> Vec<Dependent> {
        let parse = |row: Datum| {
            let table = TableName { database: text(&row, "db")?, table: text(&row, "table")? };
            Some(Dependent { table, index: text(&row, "index") })
        };
        self.row
            .get("used_by")
            .as_ref()
            .and_then(Datum::as_array)
            .into_iter()
            .flatten()
            .filter_map(parse)
            .collect()
    }

    /// The types of a function's parameters and of its result. An analyzer has neither.
    pub fn signature(&self, export: &str) -> Option<[Option<Datum>; 2]> {
        let export =
            ["functions", "analyzers"].into_iter().find_map(|group| self.row.get(group)?.get(export))?;
        Some([export.get("parameters"), export.get("result")])
    }
}

fn text(row: &Datum, field: &str) -> Option<String> {
    row.get(field)?.as_str().map(str::to_owned)
}

pub fn table() -> Term {
    Term::db(SYSTEM_DATABASE).table_of("plugins")
}

/// All versions of all plugins, in ascending order.
pub fn all(session: &mut Session) -> Result<Vec<InstalledPlugin>, CommandError> {
    let parse = |row: Datum| {
        Some(InstalledPlugin {
            name: text(&row, "name")?,
            version: text(&row, "version")?.parse().ok()?,
            row,
        })
    };
    let mut all: Vec<_> = session.run(&table())?.as_array().into_iter().flatten().filter_map(parse).collect();
    all.sort_by(|left, right| (&left.name, &left.version).cmp(&(&right.name, &right.version)));
    Ok(all)
}

/// The versions that match `NAME` or `NAME@VERSION`, in ascending order. Fails if there is none.
pub fn find(session: &mut Session, choice: &str) -> Result<Vec<InstalledPlugin>, CommandError> {
    let mut found = all(session)?;
    found.retain(|plugin| plugin.name == choice || plugin.label() == choice);
    if found.is_empty() {
        return Err(CommandError::Refused(format!(
            "plugin {choice} is not installed; see `photondb plugin list`"
        )));
    }
    Ok(found)
}
