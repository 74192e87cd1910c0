//! Errors that end feeds, with RethinkDB's texts.

use photondb_base::inline_budget::{self, OverBudget};
use photondb_reql::{Entity, Reason, ReqlError};
use photondb_table::{CloseReason, RemoteErrorKind, TableError};

/// The error for a closed subscription.
pub(crate) fn closed(why: CloseReason) -> ReqlError {
    let (cause, reason) = match why {
        CloseReason::TableDropped => ("table unavailable", Reason::Dropped(Entity::Table)),
        CloseReason::IndexDropped => ("index unavailable", Reason::Dropped(Entity::Index)),
        CloseReason::Shutdown => ("server shutting down", Reason::Stopping),
    };
    ReqlError::op_failed(format!("Changefeed aborted ({cause}).")).because(reason)
}

/// The error for a failed read or subscription.
pub(crate) fn failed(error: &TableError) -> ReqlError {
    match error {
        TableError::NoTable(_) => closed(CloseReason::TableDropped),
        TableError::NoIndex(_) => closed(CloseReason::IndexDropped),
        TableError::Program(error) if let Some(error) = error.downcast_ref::<ReqlError>() => error.clone(),
        TableError::Key(_) => ReqlError::logic(error.to_string()),
        TableError::Limit { .. } => ReqlError::resource_limit(error.to_string()),
        TableError::Remote(error) if error.kind == RemoteErrorKind::Logic => {
            ReqlError::logic(&*error.message)
        }
        TableError::Remote(error) if error.kind == RemoteErrorKind::Limit => {
            ReqlError::resource_limit(&*error.message)
        }
        error if error.is_unavailable() => ReqlError::op_failed(error.to_string()).because(error.into()),
        error => ReqlError::internal(error.to_string()).because(error.into()),
    }
}

/// Must be called before opening a feed waits. A connection's task then leaves the query to a worker.
pub(crate) fn before_waiting() -> Result<(), ReqlError> {
    inline_budget::before_waiting().map_err(over_budget)
}

/// Must be called before other feeds can find something. Work beyond its budget may have left it incomplete, without an error.
pub(crate) fn before_sharing() -> Result<(), ReqlError> {
    inline_budget::before_steps(1).map_err(over_budget)
}

fn over_budget(error: OverBudget) -> ReqlError {
    ReqlError::internal(error.to_string())
}
