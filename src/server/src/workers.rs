//! Worker threads for queries that may block.
//!
//! A new thread is started only if more tasks are pending or running than there are threads. So
//! there are never more threads than there were simultaneous tasks. This matters because each
//! thread needs memory for its stack and its allocator.

use std::any::Any;
use std::collections::VecDeque;
use std::fmt;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::thread;

use parking_lot::{Condvar, Mutex};
use photondb_base::limits::THREAD_STACK_BYTES;
use photondb_reql::ReqlError;
use photondb_storage::Seen;
use tokio::runtime::Handle;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, oneshot};

use crate::durability::wait_for_seen;
use crate::limits::{RESERVED_WORKERS, WORKER_IDLE_MAX};

/// The worker threads.
#[derive(Clone, Debug)]
pub struct Workers {
    permits: Arc<Semaphore>,
    reserve: Arc<Semaphore>,
    threads: Arc<Threads>,
}

impl Workers {
    /// Creates a pool that runs at most `workers_max` tasks at the same time.
    pub fn new(workers_max: usize) -> Self {
        Self {
            permits: Arc::new(Semaphore::new(workers_max)),
            reserve: Arc::new(Semaphore::new(RESERVED_WORKERS)),
            threads: Arc::default(),
        }
    }

    /// Runs `work` on a worker. It runs to its end even if the future is dropped. Its result is held back until the hard writes
    /// that it has read are durable, which takes no worker.
    pub async fn run<T, F>(&self, work: F) -> Result<T, ReqlError>
    where
        T: Send + 'static,
        F: FnOnce() -> T + Send + 'static,
    {
        let permit = Arc::clone(&self.permits).acquire_owned().await.map_err(|_| stopping())?;
        finish(self.start(permit, work)).await
    }

    /// Like [`Workers::run`], but uses the reserve if all workers are busy. The work must not wait for queries.
    pub async fn run_urgent<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, ReqlError> {
        let permit = tokio::select! {
            biased;
            permit = Arc::clone(&self.permits).acquire_owned() => permit,
            permit = Arc::clone(&self.reserve).acquire_owned() => permit,
        };
        finish(self.start(permit.map_err(|_| stopping())?, work)).await
    }

    fn start<T: Send + 'static>(
        &self,
        permit: OwnedSemaphorePermit,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Outcome<T> {
        let (sender, outcome) = oneshot::channel();
        let (runtime, threads) = (Handle::current(), Arc::clone(&self.threads));
        self.threads.submit(Box::new(move || {
            let _runtime = runtime.enter();
            let outcome = Seen::collect(|| guarded(work));
            // Updated before the result is sent, because the caller may submit another task
            // immediately, which this thread can run.
            threads.state.lock().running -= 1;
            drop(permit);
            drop(sender.send(outcome));
        }));
        outcome
    }

    /// Starts work at once, even beyond the limit. The caller must have a limit of its own.
    pub fn spawn(&self, work: impl FnOnce() + Send + 'static) {
        let threads = Arc::clone(&self.threads);
        self.threads.submit(Box::new(move || {
            drop(guarded(work));
            threads.state.lock().running -= 1;
        }));
    }

    /// Number of tasks that can start immediately.
    pub fn idle(&self) -> usize {
        self.permits.available_permits()
    }

    /// Makes threads end as soon as they have no task. Returns whether all have ended.
    pub fn release_threads(&self) -> bool {
        let mut state = self.threads.state.lock();
        state.is_released = true;
        self.threads.submitted.notify_all();
        state.threads == 0
    }
}

/// The result of work on a worker, and the pending writes that it has seen.
type Outcome<T> = oneshot::Receiver<(Result<T, ReqlError>, Option<Seen>)>;

async fn finish<T>(outcome: Outcome<T>) -> Result<T, ReqlError> {
    let (result, seen) = outcome.await.map_err(|_| stopping())?;
    wait_for_seen(seen).await?;
    result
}

/// The threads and their queue.
#[derive(Default)]
struct Threads {
    state: Mutex<State>,
    submitted: Condvar,
}

#[derive(Default)]
struct State {
    waiting: VecDeque<Box<dyn FnOnce() + Send>>,
    /// Number of running tasks.
    running: usize,
    threads: usize,
    /// Whether threads end instead of waiting for tasks.
    is_released: bool,
}

impl Threads {
    fn submit(self: &Arc<Self>, work: Box<dyn FnOnce() + Send>) {
        let mut state = self.state.lock();
        state.waiting.push_back(work);
        if state.running + state.waiting.len() <= state.threads {
            drop(state);
            self.submitted.notify_one();
            return;
        }
        state.threads += 1;
        drop(state);
        let threads = Arc::clone(self);
        let thread = thread::Builder::new().name("worker".to_owned()).stack_size(THREAD_STACK_BYTES);
        if let Err(error) = thread.spawn(move || threads.serve()) {
            tracing::error!(%error, "a thread for queries cannot be started");
            let mut state = self.state.lock();
            state.threads -= 1;
            // Existing threads will run the task later. Without any, dropping the task reports an
            // error to its caller.
            if state.threads == 0 {
                let dropped = std::mem::take(&mut state.waiting);
                drop(state);
                drop(dropped);
            }
        }
    }

    /// Runs tasks until there are none for a while.
    fn serve(&self) {
        let mut state = self.state.lock();
        loop {
            if let Some(work) = state.waiting.pop_front() {
                state.running += 1;
                drop(state);
                // The task catches panics of `work`, but dropping an unused result may panic too.
                drop(catch_unwind(AssertUnwindSafe(work)));
                state = self.state.lock();
                continue;
            }
            let ends = state.is_released || self.submitted.wait_for(&mut state, WORKER_IDLE_MAX).timed_out();
            if ends && state.waiting.is_empty() {
                state.threads -= 1;
                return;
            }
        }
    }
}

impl fmt::Debug for Threads {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let state = self.state.lock();
        formatter
            .debug_struct("Threads")
            .field("waiting", &state.waiting.len())
            .field("running", &state.running)
            .field("threads", &state.threads)
            .finish()
    }
}

/// Runs `work` on this thread. A panic becomes an internal error of the query.
pub fn guarded<T>(work: impl FnOnce() -> T) -> Result<T, ReqlError> {
    catch_unwind(AssertUnwindSafe(work)).map_err(|panic| crashed(panic.as_ref()))
}

fn crashed(panic: &(dyn Any + Send)) -> ReqlError {
    let text = panic
        .downcast_ref::<&str>()
        .copied()
        .or_else(|| panic.downcast_ref::<String>().map(String::as_str))
        .unwrap_or("no message");
    tracing::error!(detail = text, "a query crashed");
    ReqlError::internal(format!("The query crashed in the server: {text}"))
}

fn stopping() -> ReqlError {
    ReqlError::stopping()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_panic_is_an_error_of_the_query() {
        let workers = Workers::new(1);
        let error = workers.run::<(), _>(|| panic!("broken")).await.expect_err("it panicked");
        assert!(error.message.contains("broken"));
        assert_eq!(workers.run(|| 7).await, Ok(7));
        assert_eq!(workers.idle(), 1);
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn threads_are_started_only_for_concurrent_work() {
        let workers = Workers::new(64);
        let clients = (0..4_u64).map(|client| {
            let workers = workers.clone();
            tokio::spawn(async move {
                for number in 0..500 {
                    assert_eq!(workers.run(move || client * number).await, Ok(client * number));
                }
            })
        });
        for client in clients.collect::<Vec<_>>() {
            client.await.expect("all is answered");
        }
        let state = workers.threads.state.lock();
        assert!((1..=4).contains(&state.threads), "{}", state.threads);
        assert_eq!((state.running, state.waiting.len()), (0, 0));
    }

    #[tokio::test]
    async fn waiting_work_does_not_block_other_work() {
        let workers = Workers::new(64);
        let (sender, receiver) = std::sync::mpsc::channel();
        let waiting = tokio::spawn({
            let workers = workers.clone();
            async move { workers.run(move || receiver.recv()).await }
        });
        while workers.threads.state.lock().running == 0 {
            tokio::task::yield_now().await;
        }
        assert_eq!(workers.run(move || sender.send(7)).await, Ok(Ok(())));
        assert_eq!(waiting.await.expect("ends"), Ok(Ok(7)));
    }
}
