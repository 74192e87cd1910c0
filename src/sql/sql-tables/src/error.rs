//! The errors of tables as errors of SQL.

use photondb_exec::AccessError;
use photondb_sql_schema::reql_error;
use photondb_sql_value::{Error, Reason, SqlState};

/// Gives an error of a table its SQLSTATE.
pub fn access_error(error: impl Into<AccessError>) -> Error {
    match error.into() {
        AccessError::Refused(row) => Error::new(SqlState::INTEGRITY_CONSTRAINT_VIOLATION, row.message),
        AccessError::Query(error) => reql_error(&error),
    }
}

/// The error of a write, with advice if that is too large.
pub(crate) fn write_error(error: AccessError) -> Error {
    let error = access_error(error);
    if error.reason() == Reason::TransactionTooLarge || error.state() == SqlState::OUT_OF_MEMORY {
        return error.with_hint(
            "After SET photondb.atomic = off, a write outside of a transaction commits in parts.",
        );
    }
    error
}
