//! `REFRESH` within a transaction, which writes the rows of a materialized view like those of any table.

use std::sync::Arc;

use photondb_base::TableId;
use photondb_catalog::{State, Table};
use photondb_datum::Datum;
use photondb_sql_value::{Environment, Result, SqlState};
use photondb_table::{Shards, WriteOp, WriteSummary};

use super::Change;
use super::copy::{fill_with, insertion};
use crate::describe::describe;
use crate::draft::Content;
use crate::errors::{catalog_error, conflict, reql_error, table_error};
use crate::host::OpenWork;
use crate::notes::Notes;
use crate::violations::Violations;

/// The result of a materialized view's query.
pub struct ViewRows {
    batches: Vec<Vec<Datum>>,
}

impl ViewRows {
    /// Writes them to the emptied view.
    pub fn insert(
        &self,
        shards: &dyn Shards,
        state: &State,
        id: TableId,
        environment: &dyn Environment,
    ) -> Result<()> {
        let view = state.table_by_id(id).ok_or_else(conflict)?;
        let notes = &Notes::read(view);

        for batch in &self.batches {
            environment.check_cancelled()?;
            let write = WriteOp { durability: None, ..insertion(id, batch.clone(), environment) };
            if let Some(row) = shards.write(write).map_err(table_error)?.refusal() {
                let table = &describe(state, view, &[]);
                let violations = Violations {
                    state,
                    table,
                    notes,
                    environment,
                    is_definition: true,
                    is_restricted: false,
                };
                return Err(violations.error(&row));
            }
        }
        Ok(())
    }
}

fn batch_bytes(batch: &[Datum]) -> usize {
    size_of_val(batch) + batch.iter().map(Datum::memory_bytes).sum::<usize>()
}

impl Change<'_> {
    /// Lets a transaction write the rows of a view's draft. Returns false if only a new table can hold them.
    pub fn refill(mut self, view: &Arc<Table>, work: &dyn OpenWork) -> Result<bool> {
        // A live view that was restored from a dump has another key, which only a new table could replace.
        self.adapt(view).primary_key = view.primary_key.clone();
        self.prepare()?;
        self.check_rules()?;
        let draft = self.adapt(view);
        let mut memory = work.hold_rows();
        let mut batches = Vec::new();
        let filled = fill_with(draft, &mut |batch| {
            memory.grow(batch_bytes(&batch)).map_err(|error| reql_error(&error))?;
            batches.push(batch);
            Ok(WriteSummary::default())
        });
        match filled {
            Err(error) if error.state() == SqlState::OUT_OF_MEMORY => return Ok(false),
            result => result?,
        };

        // The scales of decimals precede the rows.
        draft.content = Content::Unchanged;
        let commands = if self.changes_nothing()? { Vec::new() } else { self.commands()? };
        if !commands.is_empty() {
            super::locking::lock_affected(self.host, &commands)?;
            self.host
                .catalog()
                .edit_as(self.host.principal())
                .execute_all(commands)
                .map_err(catalog_error)?;
        }
        work.replace_rows(view, ViewRows { batches })
    }
}
