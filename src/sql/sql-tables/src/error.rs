//! The errors of tables as errors of SQL.

use photondb_exec::AccessError;
use photondb_sql_plan::Table;
use photondb_sql_schema::{refused_write, reql_error};
use photondb_sql_value::{Error, SqlState};
use photondb_table::TableError;

/// Gives an error of a table its SQLSTATE.
pub fn access_error(error: impl Into<AccessError>) -> Error {
    let error = match error.into() {
        AccessError::Refused(message) => {
            return Error::new(SqlState::INTEGRITY_CONSTRAINT_VIOLATION, message);
        }
        AccessError::Query(error) => return reql_error(&error),
        AccessError::Table(error) => error,
    };
    match error {
        TableError::NoTable(_) => {
            Error::new(SqlState::UNDEFINED_TABLE, "a table of the statement was dropped")
        }
        TableError::Cancelled => Error::new(SqlState::QUERY_CANCELED, "the statement was cancelled"),
        TableError::Conflict => Error::new(
            SqlState::SERIALIZATION_FAILURE,
            "could not serialize access: another writer has changed rows that the statement has read",
        ),
        TableError::ReadOnly => {
            Error::new(SqlState::WRONG_OBJECT_TYPE, "a materialized view cannot be changed")
        }
        TableError::Limit { .. } => Error::new(SqlState::PROGRAM_LIMIT_EXCEEDED, error.to_string()),
        _ if error.is_full() => Error::new(SqlState::DISK_FULL, error.to_string()),
        TableError::Storage(_) => Error::new(SqlState::IO_ERROR, error.to_string()),
        _ => Error::internal(error.to_string()),
    }
}

/// The error of a write to a table, with the name of the violated constraint.
pub(crate) fn write_error(table: &Table, error: AccessError) -> Error {
    if let AccessError::Refused(message) = &error {
        return refused_write(table, message);
    }
    let error = access_error(error);
    if error.state() == SqlState::PROGRAM_LIMIT_EXCEEDED || error.state() == SqlState::OUT_OF_MEMORY {
        return error.with_hint(
            "After SET photondb.atomic = off, a write outside of a transaction commits in parts.",
        );
    }
    error
}
