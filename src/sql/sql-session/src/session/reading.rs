//! Statements of a client that must not change anything, whatever their text is.

use photondb_sql_plan::{Command, Syntax};
use photondb_sql_value::Result;

use super::SqlSession;
use crate::errors::read_only;
use crate::statement::Statement;

impl SqlSession {
    /// Precedes such a statement, and makes its transaction read-only.
    pub(crate) fn confine_to_reading(&mut self, statement: &Statement) -> Result<()> {
        // A temporary function may run any command.
        if !stays_in_transaction(statement.syntax()) || statement.effects().calls_own_function {
            return Err(read_only("this statement"));
        }
        self.change_settings(true, |settings| settings.set("transaction_read_only", Some("on")))
    }
}

/// Whether a read-only transaction is enough to keep a statement from changing anything. It is not for those that end
/// it or set its mode, and for those that act beside it, such as `KILL`.
fn stays_in_transaction(syntax: &Syntax) -> bool {
    match syntax {
        Syntax::Data(_)
        | Syntax::Command(
            Command::Explain { .. } | Command::Show(_) | Command::Subscribe(_) | Command::Use(_),
        ) => true,
        Syntax::Command(Command::Administer(statement)) => statement.is_read_only(),
        Syntax::Command(Command::ExecuteAs(_, statement)) => stays_in_transaction(&statement.syntax),
        Syntax::Command(_) | Syntax::Definition(_) => false,
    }
}
