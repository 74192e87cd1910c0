//! Runs DataFusion's operators on the calling thread, with the statement's memory and errors.

mod adapters;
mod resources;
mod sealed_spill;

use std::future::Future;
use std::pin::pin;
use std::sync::{Arc, LazyLock};
use std::task::{Context, Poll, Wake, Waker};
use std::thread::Thread;
use std::time::Duration;

use arrow::array::RecordBatch;
use datafusion_common::DataFusionError;
use datafusion_physical_plan::ExecutionPlan;
use futures_util::StreamExt;
use photondb_sql_value::{Error, Result, SqlState};
use tokio::runtime::{EnterGuard, Runtime};

use crate::columnar::{Batch, Layout};
use crate::memory::out_of_memory;
use crate::scope::{Scope, require_worker};
use crate::stream::{Chunk, Source};
pub(crate) use adapters::{aggregate, column, condition, input, schema};

/// While it waits for a file, a thread looks for cancellation this often.
const WAIT_INTERVAL: Duration = Duration::from_millis(10);

/// The size of the batches in temporary files. A merge needs memory for a few of them from each file.
pub(crate) const SPILLED_BATCH_BYTES: usize = 128 << 10;

/// Runs a plan, and returns the columns at some positions of its output.
pub(crate) fn run(
    plan: &dyn ExecutionPlan,
    positions: Vec<usize>,
    layouts: Vec<Layout>,
    batch_rows: usize,
    scope: &Scope,
) -> Result<Source> {
    let mut next = arrays(plan, batch_rows, None, scope)?;
    Ok(Box::new(move |_| {
        let Some(output) = next()? else { return Ok(None) };
        let arrays: Vec<_> = positions.iter().map(|position| Arc::clone(output.column(*position))).collect();
        Ok(Some(Chunk::Batch(Batch::from_arrays(&layouts, &arrays, output.num_rows()))))
    }))
}

/// Runs a plan, perhaps within a part of the statement's memory.
pub(crate) fn arrays(
    plan: &dyn ExecutionPlan,
    batch_rows: usize,
    bytes_max: Option<usize>,
    scope: &Scope,
) -> Result<impl FnMut() -> Result<Option<RecordBatch>> + Send + use<>> {
    require_worker()?;
    let _runtime = enter_runtime()?;
    let mut stream = plan.execute(0, resources::task(scope, batch_rows, bytes_max)?).map_err(from_engine)?;
    let scope = scope.clone();
    Ok(move || block_on(stream.next(), &scope)?.transpose().map_err(from_engine))
}

/// In a runtime with one thread, DataFusion spawns no tasks. It uses only the blocking pool, to read spilled rows.
fn enter_runtime() -> Result<EnterGuard<'static>> {
    static RUNTIME: LazyLock<std::io::Result<Runtime>> =
        LazyLock::new(|| tokio::runtime::Builder::new_current_thread().thread_name("sql-spill").build());
    RUNTIME.as_ref().map(Runtime::enter).map_err(|error| Error::internal(error.to_string()))
}

/// Unlike Tokio's function, this may be nested: the input of one operator blocks on the next one.
fn block_on<T>(future: impl Future<Output = T>, scope: &Scope) -> Result<T> {
    struct ThreadWaker(Thread);

    impl Wake for ThreadWaker {
        fn wake(self: Arc<Self>) {
            self.0.unpark();
        }
    }

    let _runtime = enter_runtime()?;
    let waker = Waker::from(Arc::new(ThreadWaker(std::thread::current())));
    let mut future = pin!(tokio::task::unconstrained(future));
    loop {
        if let Poll::Ready(output) = future.as_mut().poll(&mut Context::from_waker(&waker)) {
            return Ok(output);
        }
        scope.environment().check_cancelled()?;
        std::thread::park_timeout(WAIT_INTERVAL);
    }
}

/// Wraps an error, so that [`from_engine`] finds it again.
fn to_engine(error: Error) -> DataFusionError {
    DataFusionError::External(Box::new(error))
}

/// Gives an error of DataFusion or Arrow its SQLSTATE.
pub(crate) fn from_engine(error: impl Into<DataFusionError>) -> Error {
    let error = error.into();
    let first: &(dyn std::error::Error + 'static) = &error;
    for cause in std::iter::successors(Some(first), |cause| cause.source()) {
        if let Some(original) = cause.downcast_ref::<Error>() {
            return original.clone();
        }
        if let Some(failure) = cause.downcast_ref::<std::io::Error>() {
            let state = if failure.kind() == std::io::ErrorKind::StorageFull {
                SqlState::DISK_FULL
            } else {
                SqlState::IO_ERROR
            };
            return Error::new(state, format!("could not use a temporary file: {}", failure.kind()));
        }
    }
    match error.find_root() {
        DataFusionError::ResourcesExhausted(_) => out_of_memory(),
        other => Error::internal(other.to_string()),
    }
}
