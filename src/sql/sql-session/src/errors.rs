//! The errors of sessions, and the SQLSTATEs for those of the server.

use photondb_base::inline_budget;
use photondb_reql::{ErrorKind, Reason, ReqlError};
use photondb_server::handles::HandleError;
pub(crate) use photondb_sql_schema::conflict;
use photondb_sql_value::{Error, Result, SqlState};

/// Converts an error of the server.
pub(crate) fn from_reql(error: ReqlError) -> Error {
    match error.kind {
        ErrorKind::OpIndeterminate => outcome_unknown().with_detail(error.message),
        _ => photondb_sql_schema::reql_error(&error),
    }
}

pub(crate) fn transaction_lost() -> Error {
    Error::new(
        SqlState::SERIALIZATION_FAILURE,
        "the transaction was lost, because its server is no longer reachable as the leader",
    )
    .with_hint("Nothing was written. Run the transaction again.")
    .because(Reason::TransactionLost)
}

pub(crate) fn transaction_ended(reason: ReqlError) -> Error {
    Error::new(SqlState::IDLE_IN_TRANSACTION_SESSION_TIMEOUT, "the server has rolled the transaction back")
        .with_detail(reason.message)
}

/// Converts an error of the table of handles. `lost` names the kind of the handle.
pub(crate) fn from_handle(error: HandleError, lost: fn() -> Error) -> Error {
    match error {
        HandleError::Lost => lost(),
        HandleError::Ended(reason) => transaction_ended(reason),
        HandleError::TooMany(max) => Error::new(
            SqlState::CONFIGURATION_LIMIT_EXCEEDED,
            format!("a user can have at most {max} open transactions, results and temporary schemas"),
        ),
    }
}

/// Also the answer of a leader to a request or a syntax that its version lacks.
pub(crate) fn unreadable_message() -> Error {
    Error::internal("another server has sent a message that this one cannot read")
        .because(Reason::UnreadableMessage)
}

pub(crate) fn unsupported_by_leader() -> Error {
    Error::new(SqlState::FEATURE_NOT_SUPPORTED, "the leader of the cluster cannot run this statement")
        .with_hint("All servers need the same version, built with `--features sql`.")
}

pub(crate) fn outside_transactions() -> Error {
    Error::internal("this request cannot be a part of a transaction").because(Reason::NotTransactional)
}

pub(crate) fn outcome_unknown() -> Error {
    Error::new(SqlState::TRANSACTION_RESOLUTION_UNKNOWN, "the changes may or may not have been stored")
        .with_hint("Check the rows before you repeat the changes.")
}

pub(crate) fn temporary_tables_lost() -> Error {
    Error::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, "the temporary tables of this session were lost")
        .with_hint("They end when the leader changes. This statement has not run.")
        .because(Reason::TemporaryTablesLost)
}

pub(crate) fn database_closed() -> Error {
    Error::new(SqlState::CANNOT_CONNECT_NOW, "the server is stopping, or no longer the leader")
}

/// Makes the router pass a request on to the leader.
pub(crate) fn leader_required() -> Error {
    Error::new(
        SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE,
        "only the leader of the cluster can compute these rows",
    )
    .because(Reason::NeedsLeader)
}

pub(crate) fn no_namespace(name: &str) -> Error {
    Error::new(SqlState::INVALID_SCHEMA_NAME, format!("namespace \"{name}\" does not exist"))
}

pub(crate) fn no_user(name: &str) -> Error {
    Error::new(SqlState::UNDEFINED_OBJECT, format!("user \"{name}\" does not exist"))
}

pub(crate) fn rows_lost() -> Error {
    Error::new(SqlState::INVALID_CURSOR_STATE, "the remaining rows of the result are no longer available")
}

pub(crate) fn cancelled() -> Error {
    Error::new(SqlState::QUERY_CANCELED, "canceling statement due to user request")
}

pub(crate) fn read_only(command: &str) -> Error {
    Error::new(
        SqlState::READ_ONLY_SQL_TRANSACTION,
        format!("cannot execute {command} in a read-only transaction"),
    )
}

pub(crate) fn too_many(what: &str, max: usize) -> Error {
    Error::new(SqlState::PROGRAM_LIMIT_EXCEEDED, format!("a session can have at most {max} {what}"))
}

/// Whether a write may succeed if it commits in parts.
pub(crate) fn is_too_large(error: &Error) -> bool {
    error.state() == SqlState::OUT_OF_MEMORY || error.reason() == Reason::TransactionTooLarge
}

/// Fails on the thread of a connection. The work then begins again on a worker.
pub(crate) fn require_worker() -> Result<()> {
    inline_budget::before_waiting().map_err(|error| Error::internal(error.to_string()))
}

/// Fails if the work has exceeded the budget of its thread. Its results are void then, and must not be kept.
pub(crate) fn check_inline_budget() -> Result<()> {
    inline_budget::before_steps(1).map_err(|error| Error::internal(error.to_string()))
}

/// Ends the connection, which is how the clients of PostgreSQL learn of it.
pub(crate) fn registration_lost() -> Error {
    Error::new(SqlState::ADMIN_SHUTDOWN, "the session has lost its advisory locks and its channels")
        .with_hint(
            "The leader has changed or was out of reach, or the notifications were not read. Connect again.",
        )
}

pub(crate) fn denied_to_restricted(what: &str) -> Error {
    Error::new(
        SqlState::INSUFFICIENT_PRIVILEGE,
        format!("permission denied: users under row rules cannot use {what}"),
    )
}
