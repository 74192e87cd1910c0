//! The statement of a timer: the call of a stored function, and the change of its row.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use photondb_base::TableId;
use photondb_datum::{Datum, Object};
use photondb_reql::ReqlError;
use photondb_table::{ReturnChanges, RowError, Verb, WriteFunction, WriteKind};

use super::{AccessError, Result, StatementTables};
use crate::{CallMode, FunctionCall};

impl StatementTables {
    /// Calls one of the functions that a table stands for. From now on, the statement [is that of a timer](Self::is_timer).
    pub fn call_for_timer(&self, function: TableId, arguments: &Datum) -> Result<Datum> {
        self.0.is_timer.store(true, Ordering::Relaxed);

        let missing =
            &ReqlError::op_failed("The function is gone, returns `trigger`, or is closed to its owner.");
        let call = FunctionCall { table: function, arguments, mode: CallMode::Writing, missing };
        let runner = self.0.env.query()?.services.triggers.as_ref();
        let result = runner.and_then(|runner| runner.call(self.clone(), call));
        result
            .unwrap_or_else(|| Err(ReqlError::op_failed("Timers need a build with SQL.")))
            .map_err(AccessError::Query)
    }

    /// Whether the principal has not sent the statement, and so does not lend its rights to the functions of others.
    pub fn is_timer(&self) -> bool {
        self.0.is_timer.load(Ordering::Relaxed)
    }

    /// Changes a row, with the table's triggers and constraints. From now on, the statement is that of a timer.
    pub fn change_for_timer(&self, table: TableId, key: Datum, change: RowEdit) -> Result<()> {
        self.0.is_timer.store(true, Ordering::Relaxed);

        let runner = self.0.env.query()?.services.triggers.as_ref();
        let triggers = runner.and_then(|runner| runner.start(self.clone(), table));
        if let Some(triggers) = &triggers {
            self.fire_with(Arc::downgrade(triggers));
        }

        // The row of a user table belongs to another user than the owner of the function.
        let table = self.open_with(table, None)?;
        let verb = if matches!(change, RowEdit::Delete) { Verb::Delete } else { Verb::Update };
        let write = WriteKind::Replace { keys: vec![key], function: Arc::new(change), verb };
        table.write_together(|writer| writer.write(write.clone(), ReturnChanges::No))?.map(drop)
    }
}

/// What a timer does to its row.
pub enum RowEdit {
    /// Sets these fields.
    Update(Object),
    /// Deletes it.
    Delete,
}

impl WriteFunction for RowEdit {
    fn new_row(&self, old: &Datum) -> std::result::Result<Datum, RowError> {
        Ok(match (self, old.as_object()) {
            (Self::Update(fields), Some(row)) => Datum::Object(row.clone().merged_shallow(fields)),
            _ => Datum::Null,
        })
    }
}
