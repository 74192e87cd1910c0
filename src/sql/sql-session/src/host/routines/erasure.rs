//! Keeps the rights with which the server erases a user from those who have defined its tables.

use photondb_sql_plan::Routine;
use photondb_sql_value::{Error, Result, SqlState};
use photondb_table::ids::IdKind;

use crate::host::environment::StatementEnvironment;

/// The functions about the server and the session that need no rights and change nothing.
const OPEN_FUNCTIONS: &[&str] = &[
    "current_database",
    "current_role",
    "current_schema",
    "current_schemas",
    "current_setting",
    "current_user",
    "current_user_id",
    "pg_backend_pid",
    "pg_trigger_depth",
    "session_user",
    "version",
];

/// Fails if a function has no owner whose rights it could run with.
pub(super) fn check_has_owner(routine: &Routine) -> Result<()> {
    if !routine.owner.is_empty() {
        return Ok(());
    }
    // Only the message reaches those who wait for the erasure.
    let message = format!(
        "function {}.{} cannot run in an erasure, because its owner was dropped: review its body, and then use \
         ALTER FUNCTION … OWNER TO",
        routine.place.database, routine.place.name
    );
    Err(Error::new(SqlState::INSUFFICIENT_PRIVILEGE, message))
}

impl StatementEnvironment {
    /// Fails if a condition or a constraint, which has no owner, would call a built-in function with the server's rights.
    pub(in crate::host) fn check_system_call(&self, name: &str) -> Result<()> {
        let has_server_rights = self.nesting.get().is_some_and(|nesting| nesting.has_server_rights);
        // The casts of `regclass` and its kin are such calls, too.
        let is_open =
            || OPEN_FUNCTIONS.contains(&name) || name.starts_with("reg") || IdKind::parse(name).is_some();
        if !has_server_rights || is_open() {
            return Ok(());
        }
        let message = format!(
            "a condition or a constraint cannot call {name}() in an erasure: call it from a stored function"
        );
        Err(Error::new(SqlState::INSUFFICIENT_PRIVILEGE, message))
    }
}
