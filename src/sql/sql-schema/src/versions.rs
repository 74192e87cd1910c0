//! The versions of a table's columns. Its notes have the difference of each one from its predecessor.

use photondb_catalog::{State, Table};
use photondb_datum::Text;
use photondb_sql_plan::TableColumn;
use serde::{Deserialize, Serialize};

use crate::describe::{declared_column, describe, key_columns};
use crate::draft::Draft;
use crate::hidden_columns::visible_declarations;
use crate::notes::Notes;

/// The declared columns that a table has had for some time.
#[derive(Clone, Debug)]
pub struct SchemaVersion {
    /// Its number, from 1.
    pub version: u32,
    /// When it began, in milliseconds since 1970. Unknown for the first one of a plain table, and for a change in ReQL.
    pub created_at_ms: Option<u64>,
    /// The columns.
    pub columns: Vec<VersionColumn>,
}

/// A column in a version of its table.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct VersionColumn {
    /// Its name.
    pub name: String,
    /// The name of its type.
    pub data_type: String,
    /// Whether it accepts null.
    pub is_nullable: bool,
    /// Whether it is in the primary key.
    pub is_primary_key: bool,
    /// Its default, as text.
    pub default: Option<String>,
}

/// A version that replaces `removed` columns of the previous one, from position `start` on.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct VersionNote {
    created_at_ms: Option<u64>,
    start: usize,
    removed: usize,
    added: Vec<VersionColumn>,
}

impl VersionNote {
    fn between(old: &[VersionColumn], new: &[VersionColumn], created_at_ms: Option<u64>) -> Option<Self> {
        let start = old.iter().zip(new).take_while(|(old, new)| old == new).count();
        let kept = old[start..]
            .iter()
            .rev()
            .zip(new[start..].iter().rev())
            .take_while(|(old, new)| old == new)
            .count();
        (old != new).then(|| Self {
            created_at_ms,
            start,
            removed: old.len() - kept - start,
            added: new[start..new.len() - kept].to_vec(),
        })
    }

    fn apply(&self, columns: &mut Vec<VersionColumn>) {
        // ReQL can write any numbers into the notes.
        let end = self.start.saturating_add(self.removed).min(columns.len());
        columns.splice(self.start.min(end)..end, self.added.iter().cloned());
    }
}

/// All versions of a table. The last is the current one.
pub fn schema_versions(state: &State, table: &Table) -> Vec<SchemaVersion> {
    let mut columns = Vec::new();
    let mut versions = Vec::new();
    for (version, note) in (1..).zip(Notes::read(table).versions) {
        note.apply(&mut columns);
        versions.push(SchemaVersion { version, created_at_ms: note.created_at_ms, columns: columns.clone() });
    }
    let current = current_columns(state, table);
    if versions.is_empty() || current != columns {
        versions.push(SchemaVersion {
            version: versions.len() as u32 + 1,
            created_at_ms: None,
            columns: current,
        });
    }
    versions
}

fn current_columns(state: &State, table: &Table) -> Vec<VersionColumn> {
    let (primary_key, declarations) = visible_declarations(table);
    let declared = describe(state, table, &[]).columns.into_iter().filter(|column| !column.is_inferred);
    version_columns(declared, key_columns(&declarations, &primary_key))
}

fn version_columns(columns: impl Iterator<Item = TableColumn>, key: &[Text]) -> Vec<VersionColumn> {
    let convert = |column: TableColumn| VersionColumn {
        is_primary_key: key.contains(&column.name.as_str().into()),
        name: column.name,
        data_type: column.ty.to_string(),
        is_nullable: !column.is_required,
        default: column.default,
    };
    columns.map(convert).collect()
}

impl Draft<'_> {
    /// Adds a version if the columns change. The history of a plain table begins with its first change.
    pub fn record_version(&mut self) {
        if self.notes.view.is_some() || self.old.is_none() && self.declarations.table_type.is_none() {
            return;
        }
        let old = self.old.as_ref().map(|old| current_columns(&self.state, old)).unwrap_or_default();
        let declared = self.declarations.columns.iter().map(|column| declared_column(column, &self.notes));
        let new = version_columns(declared, self.key_columns());
        let now_ms = u64::try_from(self.host.environment().statement_time() / 1000).ok();
        if let Some(change) = VersionNote::between(&old, &new, now_ms) {
            let mut recorded = Vec::new();
            self.notes.versions.iter().for_each(|note| note.apply(&mut recorded));
            self.notes
                .versions
                .extend(VersionNote::between(&recorded, &old, None).into_iter().chain([change]));
        }
    }
}
