//! The queues in which calls that write wait for their writer.
//!
//! The writer runs all waiting calls as one group. While that becomes durable, the next calls gather. So the more clients
//! there are, the more of them share a commit and a sync.

use std::cell::RefCell;
use std::collections::{HashMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;
use photondb_base::Cancel;
use photondb_base::inline_budget::run_inline;
use photondb_datum::Text;
use photondb_exec::{Documents, GroupCall, GroupOutcome, JournalState};
use photondb_reql::ReqlError;
use photondb_storage::Seen;
use tokio::sync::{Notify, oneshot};
use tokio::task::yield_now;
use tokio::time::timeout;

use super::{Procedure, run_listed};
use crate::database::OpenDatabase;
use crate::durability::{wait_for_log, wait_for_seen};
use crate::jobs::{JobGuard, Jobs};
use crate::limits::{INLINE_BUDGET, INLINE_QUERY_BYTES_MAX};
use crate::protocol::Principal;
use crate::workers::{Workers, guarded};

/// Maximum number of calls in a group.
const GROUP_CALLS_MAX: usize = 1000;
/// Size of the requests after which a group takes no further call, in bytes.
const GROUP_BYTES_MAX: usize = 4 << 20;
/// Maximum number of calls in a group that starts on the writer's own task.
const INLINE_CALLS_MAX: usize = 64;
/// Time without calls after which a writer empties its journal rows, and ends.
const IDLE_TIMEOUT: Duration = Duration::from_secs(1);

/// The queues of a database that have a writer. A client has one call under way, which bounds them.
#[derive(Default)]
pub(crate) struct CallQueues(Mutex<HashMap<Text, Queue>>);

struct Queue {
    waiting: VecDeque<WaitingCall>,
    arrived: Arc<Notify>,
}

struct WaitingCall {
    work: Work,
    reply: oneshot::Sender<Result<Bytes, ReqlError>>,
}

#[derive(Clone)]
struct Work {
    procedure: Arc<dyn Procedure>,
    principal: Principal,
    request: Bytes,
}

impl GroupCall for Work {
    fn principal(&self) -> &Principal {
        &self.principal
    }

    fn run(&self, documents: &mut Documents) -> Result<Bytes, ReqlError> {
        guarded(|| self.procedure.run(documents, &self.request))?
    }
}

/// A call of a group that runs on a worker.
struct ListedWork<'a> {
    work: &'a Work,
    cancel: Cancel,
    jobs: &'a Arc<Jobs>,
    /// The job of the group's latest call. It includes the commit, because a call with large writes is the last one.
    job: &'a RefCell<Option<JobGuard>>,
}

impl GroupCall for ListedWork<'_> {
    fn principal(&self) -> &Principal {
        &self.work.principal
    }

    fn run(&self, documents: &mut Documents) -> Result<Bytes, ReqlError> {
        let Work { procedure, request, .. } = self.work;
        let mut job = self.job.borrow_mut();
        guarded(|| run_listed(self.jobs, &mut job, &self.cancel, procedure.as_ref(), documents, request))?
    }
}

impl CallQueues {
    /// Adds a call to a queue, and waits for its reply. It runs even if the future is dropped.
    pub(super) async fn run(
        database: &Arc<OpenDatabase>,
        workers: &Workers,
        name: Text,
        procedure: Arc<dyn Procedure>,
        principal: Principal,
        request: Bytes,
    ) -> Result<Bytes, ReqlError> {
        let (reply, replied) = oneshot::channel();
        let mut first_writer = None;
        {
            let mut queues = database.call_queues.0.lock();
            let queue = queues.entry(name).or_insert_with_key(|name| {
                let (database, arrived) = (Arc::clone(database), Arc::<Notify>::default());
                let (workers, name) = (workers.clone(), name.clone());
                first_writer =
                    Some(Writer { database, workers, name, arrived: Arc::clone(&arrived), has_ended: false });
                Queue { waiting: VecDeque::new(), arrived }
            });
            queue.waiting.push_back(WaitingCall { work: Work { procedure, principal, request }, reply });
            if queue.waiting.len() == 1 {
                queue.arrived.notify_one();
            }
        }
        // Without the lock, because a runtime that is stopping drops the writer at once.
        if let Some(writer) = first_writer {
            tokio::spawn(writer.run());
        }
        let stopped = |_| ReqlError::op_indeterminate("The server stopped before the write was complete.");
        replied.await.map_err(stopped)?
    }
}

/// The task that runs the calls of a queue.
struct Writer {
    database: Arc<OpenDatabase>,
    workers: Workers,
    name: Text,
    arrived: Arc<Notify>,
    /// Whether it has removed its queue.
    has_ended: bool,
}

impl Writer {
    async fn run(mut self) {
        let mut journals: Vec<JournalState> = Vec::new();
        while !self.has_ended {
            // Requests that have been received and not read yet can join the group.
            yield_now().await;
            let calls = self.take_group();
            if !calls.is_empty() {
                for journal in self.write(calls).await {
                    journals.retain(|other| !other.is_same_row(&journal));
                    journals.push(journal);
                }
            } else if timeout(IDLE_TIMEOUT, self.arrived.notified()).await.is_err() {
                self.empty_journals(std::mem::take(&mut journals)).await;
                self.end_if_idle();
            }
        }
    }

    fn take_group(&self) -> Vec<WaitingCall> {
        let mut queues = self.database.call_queues.0.lock();
        let Some(Queue { waiting, .. }) = queues.get_mut(&self.name) else { return Vec::new() };
        let mut bytes = 0;
        let has_room = |call: &&WaitingCall| {
            let has_room = bytes < GROUP_BYTES_MAX;
            bytes += call.work.request.len();
            has_room
        };
        let count = waiting.iter().take(GROUP_CALLS_MAX).take_while(has_room).count();
        waiting.drain(..count).collect()
    }

    /// Runs a group and answers its calls. Those for which it had no room return to the queue.
    async fn write(&self, calls: Vec<WaitingCall>) -> Vec<JournalState> {
        let (work, replies): (Vec<_>, Vec<_>) = calls.into_iter().map(|call| (call.work, call.reply)).unzip();
        let work = Arc::new(work);
        let (mut replies, outcome) = (replies.into_iter(), self.commit(&work).await);
        let GroupOutcome { results, acknowledgement, journals } = match outcome {
            Ok(outcome) => outcome,
            Err(error) => {
                // The receiver is gone if the connection was closed.
                replies.for_each(|reply| drop(reply.send(Err(error.clone()))));
                return Vec::new();
            }
        };
        let logged = wait_for_log(&self.database, acknowledgement).await;
        let rest = &work[results.len()..];
        for (result, reply) in results.into_iter().zip(&mut replies) {
            drop(reply.send(logged.clone().and(result)));
        }
        if !rest.is_empty()
            && let Some(queue) = self.database.call_queues.0.lock().get_mut(&self.name)
        {
            let rest = rest.iter().cloned().zip(replies).rev();
            rest.for_each(|(work, reply)| queue.waiting.push_front(WaitingCall { work, reply }));
        }
        journals
    }

    async fn commit(&self, work: &Arc<Vec<Work>>) -> Result<GroupOutcome, ReqlError> {
        let is_short = work.len() <= INLINE_CALLS_MAX
            && work.iter().map(|work| work.request.len()).sum::<usize>() <= INLINE_QUERY_BYTES_MAX;
        // In a cluster, a commit waits for other servers.
        if is_short
            && !self.database.engine.is_replicated()
            && let (Ok(outcome), seen) = Seen::collect(|| {
                run_inline(INLINE_BUDGET, || guarded(|| self.database.executor.write_group(work)))
            })
        {
            wait_for_seen(seen).await?;
            return outcome?;
        }
        let (executor, work) = (Arc::clone(&self.database.executor), Arc::clone(work));
        let jobs = Arc::clone(&self.database.sources.process.jobs);
        let write = move || {
            let job = RefCell::default();
            let listed = work.iter().map(|work| ListedWork {
                work,
                cancel: Cancel::default(),
                jobs: &jobs,
                job: &job,
            });
            executor.write_group(&listed.collect::<Vec<_>>())
        };
        self.workers.run(write).await?
    }

    /// Events are only needed until feeds have got them, and should not stay in tables and backups.
    async fn empty_journals(&self, journals: Vec<JournalState>) {
        for journal in journals {
            let executor = Arc::clone(&self.database.executor);
            if let Err(error) = self.workers.run(move || executor.empty_journal(&journal)).await.flatten() {
                tracing::debug!(%error, "a journal row was not emptied");
            }
        }
    }

    fn end_if_idle(&mut self) {
        let mut queues = self.database.call_queues.0.lock();
        if queues.get(&self.name).is_none_or(|queue| queue.waiting.is_empty()) {
            queues.remove(&self.name);
            self.has_ended = true;
        }
    }
}

impl Drop for Writer {
    /// If its runtime ends, the queue must not stay without a writer.
    fn drop(&mut self) {
        if !self.has_ended {
            self.database.call_queues.0.lock().remove(&self.name);
        }
    }
}
