//! Keeps the table with the deleted rows of another one in the same shape, so that they can be recovered after any change.

use std::sync::Arc;

use photondb_catalog::DELETED_ROWS_SUFFIX;
use photondb_sql_value::Result;
use photondb_table::{Column, Declarations, TableType};

use super::Change;
use crate::draft::{Content, Draft};

impl Change<'_> {
    /// Creates, adapts or drops the tables of deleted rows for all drafts.
    pub(super) fn follow_deleted_rows(&mut self) -> Result<()> {
        let mut added = Vec::new();
        for origin in self.drafts.values().filter(|draft| draft.is_requested) {
            let old = origin.old.as_ref().and_then(|old| self.state.deleted_rows_of(old));
            let mut draft = match (old, origin.settings.retention_seconds) {
                (_, Some(0.0)) | (None, None) => {
                    self.dropped.extend(old.map(Arc::clone));
                    continue;
                }
                (Some(old), _) => Draft::from_table(self.host, self.state, old),
                (None, Some(_)) => {
                    let database = self.lookup().schema(&origin.table.schema)?;
                    let name = format!("{}{DELETED_ROWS_SUFFIX}", origin.table.name);
                    self.lookup().check_unused(&database, &name)?;
                    Draft::new(self.host, self.state, &database, &name)
                }
            };
            draft.mirror(origin);
            added.push((draft.id, draft));
        }
        self.drafts.extend(added);
        Ok(())
    }
}

impl Draft<'_> {
    /// Takes over the types, the primary key and the rewrite of a table, but none of its constraints and defaults.
    fn mirror(&mut self, origin: &Self) {
        let relaxed = |column: &Column| Column {
            is_nullable: !origin.key_columns().contains(&column.name),
            default: None,
            ..column.clone()
        };
        self.declarations = Declarations {
            columns: origin.declarations.columns.iter().map(relaxed).collect(),
            key_columns: origin.declarations.key_columns.clone(),
            table_type: Some(TableType::DeletedRows),
            ..Declarations::NONE
        };
        self.primary_key.clone_from(&origin.primary_key);
        self.table.columns.clone_from(&origin.table.columns);
        self.old_columns.clone_from(&origin.old_columns);
        self.is_per_user = origin.is_per_user;
        self.is_requested = false;
        self.settings.lifetime_seconds = origin.settings.retention_seconds;
        if let (Content::Copy(steps), Some(_)) = (&origin.content, &self.old) {
            self.content = Content::Copy(steps.clone());
            self.needs_copy = origin.needs_copy;
        }
    }

    pub(crate) fn holds_deleted_rows(&self) -> bool {
        self.declarations.table_type == Some(TableType::DeletedRows)
    }
}
