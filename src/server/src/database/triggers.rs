//! Connects the writes of ReQL to SQL, which runs the triggers of tables, without depending on its crates.

use std::sync::{Arc, OnceLock, Weak};

use photondb_base::TableId;
use photondb_exec::{StatementTables, TriggerRunner};
use photondb_table::Triggers;

use super::OpenDatabase;

/// Makes the triggers for one statement. Builds with SQL store one in [`ProcessState::triggers`](crate::ProcessState).
pub type TriggerService = fn(&Arc<OpenDatabase>, StatementTables, TableId) -> Option<Arc<dyn Triggers>>;

/// The executor of a database needs it before that database exists.
#[derive(Default)]
pub(super) struct DatabaseTriggers(pub(super) OnceLock<Weak<OpenDatabase>>);

impl TriggerRunner for DatabaseTriggers {
    fn start(&self, tables: StatementTables, table: TableId) -> Option<Arc<dyn Triggers>> {
        let database = self.0.get()?.upgrade()?;
        database.sources.process.triggers.get()?(&database, tables, table)
    }
}
