//! The SQLSTATEs of the database's errors. Those of refused rows are in `violations`.

use photondb_catalog::{CatalogError, ErrorClass};
use photondb_exec::query_error;
use photondb_reql::{Constraint, Entity, ErrorKind, Reason, ReqlError};
use photondb_sql_value::{Error, SqlState};
use photondb_table::TableError;

/// The error for a failed read, write or ReQL query.
pub fn reql_error(error: &ReqlError) -> Error {
    let state = state_of(error);
    let converted = match error.reason {
        Reason::Cancelled => Error::new(state, "canceling statement due to user request"),
        Reason::Conflict => conflict().with_detail(&error.message),
        Reason::Dropped(Entity::Table) => Error::new(state, "a table of the statement was dropped"),
        Reason::ReadOnly => Error::new(state, "a materialized view cannot be changed"),
        Reason::DiskFull => Error::new(state, &error.message).with_hint(
            "Delete rows, or drop tables. USER and SHARED tables keep their deleted rows, and free that space only after ALTER TABLE … SET DELETED_RETENTION_HOURS 0.",
        ),
        _ => Error::new(state, &error.message),
    };
    converted.because(error.reason)
}

fn state_of(error: &ReqlError) -> SqlState {
    match error.reason {
        Reason::Cancelled => SqlState::QUERY_CANCELED,
        _ if error.kind == ErrorKind::OpIndeterminate => SqlState::STATEMENT_COMPLETION_UNKNOWN,
        Reason::Missing(Entity::Table) | Reason::Dropped(Entity::Table) => SqlState::UNDEFINED_TABLE,
        Reason::Conflict | Reason::TransactionLost | Reason::Dropped(Entity::Index) => {
            SqlState::SERIALIZATION_FAILURE
        }
        Reason::Violation(Constraint::PrimaryKey | Constraint::Unique) => SqlState::UNIQUE_VIOLATION,
        Reason::Violation(Constraint::ForeignKey) => SqlState::FOREIGN_KEY_VIOLATION,
        Reason::Violation(Constraint::Other) => SqlState::INTEGRITY_CONSTRAINT_VIOLATION,
        Reason::Violation(Constraint::Rule) | Reason::Expired => SqlState::INSUFFICIENT_PRIVILEGE,
        Reason::ReadOnly => SqlState::WRONG_OBJECT_TYPE,
        Reason::AcrossPartitions => SqlState::FEATURE_NOT_SUPPORTED,
        Reason::TransactionTooLarge => SqlState::PROGRAM_LIMIT_EXCEEDED,
        Reason::Stopping | Reason::LeaderLost => SqlState::CANNOT_CONNECT_NOW,
        Reason::NoProcedure | Reason::OutdatedStatement => SqlState::FEATURE_NOT_SUPPORTED,
        Reason::RateLimited => SqlState::CONFIGURATION_LIMIT_EXCEEDED,
        Reason::OutOfMemory | Reason::Overloaded => SqlState::OUT_OF_MEMORY,
        Reason::DiskFull => SqlState::DISK_FULL,
        Reason::Io => SqlState::IO_ERROR,
        Reason::PositionLost | Reason::NeedsLeader | Reason::TemporaryTablesLost => {
            SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE
        }
        Reason::Paused => SqlState::OBJECT_IN_USE,
        Reason::Unterminated => SqlState::SYNTAX_ERROR,
        Reason::AlreadyStored | Reason::KeyReused => SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE,
        Reason::Other
        | Reason::Missing(_)
        | Reason::Dropped(_)
        | Reason::NameTaken
        | Reason::NotTransactional
        | Reason::RulesChanged
        | Reason::UnreadableMessage
        | Reason::NoTransaction => state_of_kind(error.kind),
    }
}

fn state_of_kind(kind: ErrorKind) -> SqlState {
    match kind {
        ErrorKind::OpFailed => SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE,
        ErrorKind::OpIndeterminate => SqlState::STATEMENT_COMPLETION_UNKNOWN,
        ErrorKind::Permission => SqlState::INSUFFICIENT_PRIVILEGE,
        ErrorKind::ResourceLimit => SqlState::PROGRAM_LIMIT_EXCEEDED,
        ErrorKind::User => SqlState::RAISE_EXCEPTION,
        ErrorKind::QueryLogic | ErrorKind::NonExistence => SqlState::DATA_EXCEPTION,
        ErrorKind::Client | ErrorKind::Compile | ErrorKind::Internal => SqlState::INTERNAL_ERROR,
    }
}

/// The error of a transaction that has written nothing, and can be repeated.
pub fn conflict() -> Error {
    Error::new(SqlState::SERIALIZATION_FAILURE, "could not serialize access due to concurrent update")
        .with_hint("Nothing was written. Run the transaction again.")
}

/// The error of a command. Statements check names beforehand, so a missing or taken one means a concurrent change.
pub fn catalog_error(error: CatalogError) -> Error {
    let state = match error {
        CatalogError::Table(error) => return table_error(error),
        CatalogError::Storage(error) => return table_error(error.into()),
        CatalogError::Overtaken
        | CatalogError::TableGone
        | CatalogError::DatabaseGone
        | CatalogError::IndexOfKey(_)
        | CatalogError::TableExists { .. }
        | CatalogError::DatabaseExists(_) => SqlState::SERIALIZATION_FAILURE,
        CatalogError::NoStorage(_) => SqlState::UNDEFINED_OBJECT,
        CatalogError::StorageExists(_) => SqlState::DUPLICATE_OBJECT,
        CatalogError::StorageInUse { .. } | CatalogError::Needed(_) => {
            SqlState::DEPENDENT_OBJECTS_STILL_EXIST
        }
        CatalogError::InvalidName { .. } | CatalogError::InvalidSqlName(_) | CatalogError::Partitions(_) => {
            SqlState::FEATURE_NOT_SUPPORTED
        }
        _ => match error.class() {
            ErrorClass::Permission => SqlState::INSUFFICIENT_PRIVILEGE,
            ErrorClass::Internal => SqlState::INTERNAL_ERROR,
            ErrorClass::Logic => SqlState::INVALID_OBJECT_DEFINITION,
            ErrorClass::OpFailed => SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE,
        },
    };
    Error::new(state, error.to_string()).because(error.reason())
}

/// Converts an error of a table.
pub fn table_error(error: TableError) -> Error {
    reql_error(&query_error(error))
}
