//! Connects the writes of ReQL to SQL, which runs the triggers of tables, without depending on its crates.

use std::sync::{Arc, OnceLock, Weak};

use photondb_base::TableId;
use photondb_datum::Datum;
use photondb_exec::{FunctionCall, StatementTables, TriggerRunner};
use photondb_reql::ReqlError;
use photondb_table::Triggers;

use super::OpenDatabase;

/// What SQL does for the other protocols. Builds with SQL store one in [`ProcessState::triggers`](crate::ProcessState).
#[derive(Clone, Copy)]
pub struct TriggerService {
    /// Makes the triggers for one statement.
    pub start: StartTriggers,
    /// Returns the result of a stored function.
    pub call: fn(&Arc<OpenDatabase>, StatementTables, FunctionCall<'_>) -> Result<Datum, ReqlError>,
    /// Makes the commit of a statement wait for the sessions that lock a row. Returns whether none does so now.
    pub lock_row: fn(&Arc<OpenDatabase>, &StatementTables, TableId, &Datum) -> Result<bool, ReqlError>,
}

type StartTriggers = fn(&Arc<OpenDatabase>, StatementTables, TableId) -> Option<Arc<dyn Triggers>>;

/// The executor of a database needs it before that database exists.
#[derive(Default)]
pub(super) struct DatabaseTriggers(pub(super) OnceLock<Weak<OpenDatabase>>);

impl TriggerRunner for DatabaseTriggers {
    fn start(&self, tables: StatementTables, table: TableId) -> Option<Arc<dyn Triggers>> {
        let database = self.0.get()?.upgrade()?;
        (database.sources.process.triggers.get()?.start)(&database, tables, table)
    }

    fn call(&self, tables: StatementTables, call: FunctionCall<'_>) -> Option<Result<Datum, ReqlError>> {
        let database = self.0.get()?.upgrade()?;
        Some((database.sources.process.triggers.get()?.call)(&database, tables, call))
    }
}
