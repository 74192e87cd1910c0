//! Waiting for the log without blocking a thread.

use std::time::Duration;

use photondb_exec::has_written;
use photondb_reql::{RUN_AGAIN, ReqlError, final_error};
use photondb_storage::{Acknowledgement, Engine, StagedWrite, StorageError, WhenReached};
use photondb_table::TableError;
use tokio::sync::oneshot;
use tokio::task::yield_now;
use tokio::time::sleep;

/// How long a server that has lost the leadership of its cluster takes at most to end its connections.
const STOP_TIMEOUT: Duration = Duration::from_secs(5);

/// Waits until the log has reached the position that a response requires, and until it is certain that what
/// was read is current.
pub async fn wait_for_log(engine: &dyn Engine, acknowledgement: Acknowledgement) -> Result<(), ReqlError> {
    let Acknowledgement { written, durable } = acknowledgement;
    if engine.durable() < durable {
        reached(|done| engine.when_durable(durable, done)).await?;
    }
    if engine.written() < written {
        // Let other pending queries run first, so that one write of the log serves them all.
        yield_now().await;
        reached(|done| engine.when_written(written, done)).await?;
    }
    match engine.is_current() {
        true => Ok(()),
        false => confirm(engine, has_written(acknowledgement)).await,
    }
}

/// The error of a query whose staged write has failed. It is the same as if the query had waited for the write.
pub fn not_applied(error: StorageError) -> ReqlError {
    match TableError::from(error) {
        error if error.is_outcome_unknown() => ReqlError::op_indeterminate(error.to_string()),
        error if error.is_unavailable() => ReqlError::op_failed(error.to_string()),
        error => ReqlError::internal(error.to_string()),
    }
}

/// Appends a staged write, and waits until it is applied.
pub async fn apply(engine: &dyn Engine, write: StagedWrite) -> Result<(), ReqlError> {
    let (done, applied) = oneshot::channel();
    // The receiver is gone if the connection was closed.
    write.append(engine, Box::new(move |result| drop(done.send(result))));
    applied.await.unwrap_or(Err(StorageError::LeadershipLost)).map_err(not_applied)
}

/// Waits until the other servers of the cluster have confirmed that this one still leads.
async fn confirm(engine: &dyn Engine, has_written: bool) -> Result<(), ReqlError> {
    let (done, confirmed) = oneshot::channel::<Result<(), StorageError>>();
    engine.when_current(Box::new(move |result| drop(done.send(result))));
    if matches!(confirmed.await, Ok(Ok(()))) {
        return Ok(());
    }
    if !has_written {
        // The connection ends soon. The server to which the driver is connected then runs the query again.
        sleep(STOP_TIMEOUT).await;
    }
    let message = format!(
        "This server has lost the leadership of the cluster, so its data may be out of date.{RUN_AGAIN}"
    );
    Err(final_error(ReqlError::op_failed(message), has_written))
}

async fn reached(register: impl FnOnce(WhenReached)) -> Result<(), ReqlError> {
    let (done, reached) = oneshot::channel::<Result<(), StorageError>>();
    // The receiver is gone if the connection was closed.
    register(Box::new(move |result| drop(done.send(result))));
    match reached.await {
        Ok(Ok(())) => Ok(()),
        Ok(Err(error)) => Err(ReqlError::op_indeterminate(format!(
            "The write was carried out but could not be made durable: {error}"
        ))),
        Err(_) => Err(ReqlError::op_indeterminate(
            "The write was carried out, but the server stopped before it was durable.",
        )),
    }
}
