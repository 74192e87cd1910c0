//! Waiting for the log. Only a lone writer blocks its thread for that.

mod lone_writer;
mod sync_watch;

use std::time::{Duration, Instant};

use photondb_base::LogPosition;
use photondb_base::progress::{Subject, WorkKind};
use photondb_exec::has_written;
use photondb_reql::{RUN_AGAIN, Reason, ReqlError, final_error};
use photondb_storage::{Acknowledgement, Engine, Seen, StagedWrite, StorageError, WhenReached};
use photondb_table::{TableError, storage_reason};
use tokio::sync::oneshot;
use tokio::task::yield_now;
use tokio::time::sleep;

use crate::database::OpenDatabase;
use lone_writer::LoneWriter;
use sync_watch::SyncWatch;

/// How long a server that has lost the leadership of its cluster takes at most to end its connections.
const STOP_TIMEOUT: Duration = Duration::from_secs(5);
/// Slower syncs are left to the engine's thread: other clients would wait too long, and the writer would gain little.
const DIRECT_SYNC_MAX: Duration = Duration::from_millis(5);

/// How the recent writes of a server have waited for the log.
#[derive(Default)]
pub(crate) struct LogWaits {
    hard: LoneWriter,
    soft: LoneWriter,
    watch: SyncWatch,
}

/// Waits until the log has reached the position that a response requires, and until it is certain that what
/// was read is current.
pub async fn wait_for_log(
    database: &OpenDatabase,
    acknowledgement: Acknowledgement,
) -> Result<(), ReqlError> {
    let Acknowledgement { written, durable } = acknowledgement;
    let engine = database.engine.as_ref();
    if engine.durable() < durable {
        wait_durable(database, durable).await?;
    }
    if engine.written() < written {
        let process = &database.sources.process;
        if !process.log_waits.soft.take_turn() {
            // Let other pending queries run first, so that one write of the log serves them all.
            let queries = process.activity.queries_total();
            yield_now().await;
            process.log_waits.soft.note_wait(process.activity.queries_total() == queries);
        }
        reached(|done| engine.when_written(written, done)).await?;
    }
    match engine.is_current() {
        true => Ok(()),
        false => confirm(engine, has_written(acknowledgement)).await,
    }
}

/// Lets the commits that have arrived together follow each other, if the log is being synced anyway. No statement takes a
/// snapshot between them then, so they copy the upper pages of a tree once.
pub async fn gather_commits(database: &OpenDatabase) {
    let engine = database.engine.as_ref();
    if engine.durable() < engine.applied() {
        yield_now().await;
    }
}

/// Waits until the hard writes that a result has seen are durable.
pub async fn wait_for_seen(seen: Option<Seen>) -> Result<(), ReqlError> {
    let Some(seen) = seen else { return Ok(()) };
    let (done, synced) = oneshot::channel();
    // The receiver is gone if the connection was closed.
    seen.when_durable(Box::new(move |result| drop(done.send(result))));
    match synced.await {
        Ok(synced) => synced.map_err(seen_not_durable),
        Err(_) => Err(final_error(ReqlError::stopping(), true)),
    }
}

/// The error of a query that has seen a write whose sync has failed. The query may have written, too.
pub(crate) fn seen_not_durable(error: StorageError) -> ReqlError {
    ReqlError::op_indeterminate(format!(
        "The result depends on a write that could not be made durable: {error}"
    ))
    .because(storage_reason(&error))
}

async fn wait_durable(database: &OpenDatabase, position: LogPosition) -> Result<(), ReqlError> {
    let engine = database.engine.as_ref();
    let process = &database.sources.process;
    let LogWaits { hard, watch, .. } = &process.log_waits;
    let queries = process.activity.queries_total();
    let began = Instant::now();
    let was_quiet = || {
        process.activity.queries_total() == queries
            && engine.applied() == position
            && began.elapsed() <= DIRECT_SYNC_MAX
    };
    let work = process.tracker.begin(WorkKind::Commit, Subject::Server);
    work.waits_for("the disk to sync the log");

    // In a cluster, this thread may have to carry the messages that end the waiting.
    if !engine.is_replicated()
        && hard.take_turn()
        && let Some(synced) = watch.run(|| engine.wait_durable(position))
    {
        if !was_quiet() {
            hard.reset();
        }
        return synced.map_err(not_durable);
    }
    let synced = reached(|done| engine.when_durable(position, done)).await;
    hard.note_wait(was_quiet());
    synced
}

fn not_durable(error: StorageError) -> ReqlError {
    ReqlError::op_indeterminate(format!("The write was carried out but could not be made durable: {error}"))
}

/// The error of a query whose staged write has failed. It is the same as if the query had waited for the write.
pub fn not_applied(error: StorageError) -> ReqlError {
    match TableError::from(error) {
        error if error.is_outcome_unknown() => {
            ReqlError::op_indeterminate(error.to_string()).because((&error).into())
        }
        error if error.is_unavailable() => ReqlError::op_failed(error.to_string()).because((&error).into()),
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
    Err(final_error(ReqlError::op_failed(message), has_written).because(Reason::LeaderLost))
}

async fn reached(register: impl FnOnce(WhenReached)) -> Result<(), ReqlError> {
    let (done, reached) = oneshot::channel::<Result<(), StorageError>>();
    // The receiver is gone if the connection was closed.
    register(Box::new(move |result| drop(done.send(result))));
    match reached.await {
        Ok(logged) => logged.map_err(not_durable),
        Err(_) => Err(ReqlError::op_indeterminate(
            "The write was carried out, but the server stopped before it was durable.",
        )),
    }
}
