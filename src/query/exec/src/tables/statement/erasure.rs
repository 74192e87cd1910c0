//! The statement that erases the rows of a user.

use photondb_base::TableId;
use photondb_datum::Text;
use photondb_table::{StatementWrites, TableError};

use super::{Result, StatementTables};

impl StatementTables {
    /// Begins the writes on the statement's fork, with their triggers. `table` is any of their tables.
    pub fn begin_erasure(&self, table: TableId, uid: &Text) -> Result<StatementWrites<'_>> {
        self.0.erased_user.get_or_init(|| uid.clone());
        let writes = self.fork().ok_or(TableError::ReadOnly)?.begin_statement(table, self.now_seconds());

        let services = &self.0.env.query()?.services;
        if let Some(triggers) =
            services.triggers.as_ref().and_then(|runner| runner.start(self.clone(), table))
        {
            writes.fire(triggers);
        }
        Ok(writes)
    }

    /// The `uid` whose rows the statement erases.
    pub fn erased_user(&self) -> Option<&Text> {
        self.0.erased_user.get()
    }
}
