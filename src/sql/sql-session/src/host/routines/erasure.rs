//! Keeps the rights with which the server erases a user from those who have defined its tables.

use photondb_catalog::{Principal, Scope, State, Table};
use photondb_sql_plan::{Routine, RoutineType, Trigger};
use photondb_sql_schema::check_execute;
use photondb_sql_value::{Error, Result, SqlState};
use photondb_table::ids::IdKind;

use crate::host::environment::StatementEnvironment;

/// The functions about the server and the session that need no rights and change nothing.
const OPEN_FUNCTIONS: &[&str] = &[
    "auth",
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

/// The name of a user without any permission. No user can have it.
pub(super) const NOBODY: &str = "";

/// Who has made a table call a function. An erasure has no caller, so the function does no more than its author could.
#[derive(Clone)]
pub(super) enum Author {
    Administrator,
    User(String),
    /// That of a constraint, which everyone with `config` on its table can edit.
    Unknown,
}

impl Author {
    fn of(state: &State, server: &Principal, table: &Table, trigger: &Trigger) -> Result<Self> {
        let owner = || Some(state.owner_of(Scope::Table(table.database, table.id))?.name.to_string());
        match trigger.author.clone().or_else(owner) {
            Some(user) if user.is_empty() => Err(Error::new(
                SqlState::INSUFFICIENT_PRIVILEGE,
                format!(
                    "trigger \"{}\" of table \"{}\" cannot run in an erasure, because its author was dropped: review \
                     it, and then create it again",
                    trigger.name, table.name
                ),
            )),
            Some(user) if !state.has_all_permissions(&server.switched_to(user.as_str())) => {
                Ok(Self::User(user))
            }
            _ => Ok(Self::Administrator),
        }
    }

    /// The user with whose rights a function runs that a definition of this author calls.
    pub(super) fn user_for<'a>(
        &'a self,
        state: &State,
        server: &Principal,
        routine: &'a Routine,
    ) -> Result<&'a str> {
        let author = match self {
            Self::Administrator => return check_has_owner(routine).map(|()| routine.owner.as_str()),
            Self::Unknown if !routine.is_definer => return Ok(NOBODY),
            Self::Unknown => NOBODY,
            Self::User(name) => name.as_str(),
        };
        check_has_owner(routine)?;

        if routine.is_definer {
            // `CREATE TRIGGER` has checked this for its function.
            if routine.result != RoutineType::Trigger {
                check_execute(state, &server.switched_to(author), routine)?;
            }
            return Ok(&routine.owner);
        }

        // The owner can replace the body, and must not get the rights of the author either.
        if author == routine.owner || state.has_all_permissions(&server.switched_to(routine.owner.as_str())) {
            return Ok(author);
        }
        let message = format!(
            "function {}.{} of user \"{}\" cannot run in an erasure for a trigger of \"{author}\": let one user define \
             both, or give the function SECURITY DEFINER",
            routine.place.database, routine.place.name, routine.owner
        );
        Err(Error::new(SqlState::INSUFFICIENT_PRIVILEGE, message))
    }
}

/// Fails if a function has no owner whose rights it could run with.
fn check_has_owner(routine: &Routine) -> Result<()> {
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
    /// Runs a trigger. In an erasure, it gets no more rights than its author has.
    pub(super) fn for_author_of<T>(
        &self,
        table: &Table,
        trigger: &Trigger,
        run: impl FnOnce() -> Result<T>,
    ) -> Result<T> {
        let Some(nesting) = self.nesting.get().filter(|nesting| nesting.is_erasure) else { return run() };
        let state = &self.names.state;
        let principal = self.names.caller.principal();
        let is_within_function = nesting.depth > 0;
        if is_within_function && !state.has_all_permissions(principal) {
            return run();
        }

        // The function of an administrator can write a table whose triggers others have created.
        let author = Author::of(state, principal, table, trigger)?;
        if is_within_function && matches!(author, Author::Administrator) {
            return run();
        }

        let outer = nesting.author.lock().replace(author);
        let result = run();
        *nesting.author.lock() = outer;
        result
    }

    /// Fails if a condition or a constraint, which has no owner, would call a built-in function with the server's rights.
    pub(in crate::host) fn check_system_call(&self, name: &str) -> Result<()> {
        let has_server_rights = self.nesting.get().is_some_and(|nesting| nesting.author.lock().is_some());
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
