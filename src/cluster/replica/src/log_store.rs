//! Where Raft logs are stored, and the job that writes them.
//!
//! The logs of several replicas can be in one engine. Then one sync serves all of them.

use std::sync::Arc;
use std::thread;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use photondb_storage::{Engine, StorageError, TreeId};

use crate::driver::send;
use crate::error::ReplicaError;
use crate::pool::{Job, Pool};
use crate::replica::{Finder, Input, Links};
use crate::runner::{Runner, Work};
use crate::save::Save;
use crate::workers::{RETRY_PAUSE, attempt, fail, note_space};

/// Applying a few entries takes far less, unless it waits for a disk.
const TURN_WAIT_MAX: Duration = Duration::from_millis(2);

/// The trees of one Raft log in its engine.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LogTrees {
    /// The entries, by their index.
    pub entries: TreeId,
    /// The vote, the start of the log and other state.
    pub state: TreeId,
}

impl LogTrees {
    /// Those of a log that has its engine to itself.
    pub const ALONE: Self = Self::numbered(0);

    /// Those of one of several logs in an engine. They are numbered from 1.
    pub const fn numbered(number: u64) -> Self {
        Self { entries: TreeId(16 + 2 * number), state: TreeId(17 + 2 * number) }
    }

    /// The number of the log to which a tree belongs.
    pub fn number_of(tree: TreeId) -> Option<u64> {
        Some(tree.0.checked_sub(Self::ALONE.entries.0)? / 2)
    }
}

/// The place of one Raft log.
#[derive(Clone)]
pub struct LogStore {
    writer: Arc<LogWriter>,
    trees: LogTrees,
}

impl LogStore {
    /// A log that has an engine to itself.
    pub fn new(engine: Arc<dyn Engine>) -> Self {
        Self { writer: Arc::new(LogWriter { engine, queue: Mutex::default() }), trees: LogTrees::ALONE }
    }

    /// Another log in the same engine.
    #[must_use]
    pub fn beside(&self, trees: LogTrees) -> Self {
        Self { writer: Arc::clone(&self.writer), trees }
    }

    /// The engine.
    pub fn engine(&self) -> &Arc<dyn Engine> {
        &self.writer.engine
    }

    /// The trees of this log.
    pub fn trees(&self) -> LogTrees {
        self.trees
    }

    /// Adds changes of this log. Returns a job for them, unless one is under way.
    pub(crate) fn push(&self, saves: Vec<Save>, links: &Arc<dyn Links>, runner: &Arc<Runner>) -> Option<Job> {
        let waiting = WaitingSaves { saves, links: Arc::clone(links), work: runner.begin_work() };
        let mut queue = self.writer.queue.lock();
        queue.waiting.push(waiting);
        if !queue.is_writing {
            queue.is_writing = true;
            queue.job_waits_since = Some(Instant::now());
            return Some(Arc::clone(&self.writer).job());
        }

        // The job may be waiting for its turn after one that applies the entries of another log, and waits for a disk.
        let is_overdue = queue.job_waits_since.take_if(|since| since.elapsed() > TURN_WAIT_MAX).is_some();
        drop(queue);
        if is_overdue {
            Pool::shared().hurry();
        }
        None
    }
}

struct LogWriter {
    engine: Arc<dyn Engine>,
    queue: Mutex<Queue>,
}

#[derive(Default)]
struct Queue {
    waiting: Vec<WaitingSaves>,
    is_writing: bool,
    /// `None` once the job has begun, or has been hurried.
    job_waits_since: Option<Instant>,
}

/// Changes of one log.
struct WaitingSaves {
    saves: Vec<Save>,
    links: Arc<dyn Links>,
    work: Work,
}

impl LogWriter {
    fn job(self: Arc<Self>) -> Job {
        Box::new(move || {
            let written = self.write_waiting();

            let mut queue = self.queue.lock();
            let has_more = !queue.waiting.is_empty();
            queue.is_writing = has_more;
            drop(queue);

            if has_more {
                Pool::shared().continue_with(self.job());
            } else {
                drop(self);
            }
            // The end of their work allows others to open the engine again, so that comes last.
            drop(written);
        })
    }

    /// Stores all changes that have arrived with one sync, and returns them. Waits while the disk is full.
    fn write_waiting(&self) -> Vec<WaitingSaves> {
        let mut taken: Vec<WaitingSaves> = Vec::new();
        loop {
            let mut queue = self.queue.lock();
            queue.job_waits_since = None;
            taken.append(&mut queue.waiting);
            drop(queue);
            taken.retain(|waiting| !waiting.work.0.has_lost_save());

            match attempt(|| Ok(self.write(&taken)?)) {
                Ok(()) => {
                    taken.iter_mut().for_each(WaitingSaves::acknowledge);
                    return taken;
                }
                Err(ReplicaError::Storage(error @ StorageError::Full { .. })) => {
                    for WaitingSaves { work: Work(runner), .. } in &taken {
                        note_space(runner, Finder::Log, Some(error.clone()));
                        // The next node of this log must not find these changes written after its start.
                        if runner.has_ended() {
                            runner.note_lost_save();
                        }
                    }
                    thread::sleep(RETRY_PAUSE);
                }
                Err(error) => {
                    taken.iter().for_each(|waiting| waiting.give_up(&error));
                    return taken;
                }
            }
        }
    }

    fn write(&self, taken: &[WaitingSaves]) -> Result<(), StorageError> {
        let mut promised = None;
        for waiting in taken.iter().filter(|waiting| !waiting.work.0.has_lost_save()) {
            for save in &waiting.saves {
                match save.write(self.engine.as_ref()) {
                    Ok(position) if save.number.is_some() => promised = Some(position),
                    Ok(_) => {}
                    // An unreadable page of one log does not concern the others.
                    Err(error @ StorageError::Corrupt { .. }) => {
                        waiting.give_up(&error.into());
                        break;
                    }
                    Err(error) => return Err(error),
                }
            }
        }
        promised.map_or(Ok(()), |position| self.engine.wait_durable(position))
    }
}

impl WaitingSaves {
    /// Ends the replica, whose node counts on changes that its log does not have.
    fn give_up(&self, error: &ReplicaError) {
        self.work.0.note_lost_save();
        fail(&self.work.0, error);
    }

    /// Reports that the changes are durable, to their node and to other servers.
    fn acknowledge(&mut self) {
        let runner = &self.work.0;
        if runner.has_lost_save() {
            return;
        }
        note_space(runner, Finder::Log, None);

        let saves = std::mem::take(&mut self.saves);
        // First, because an answer to the messages must not arrive before this.
        if let Some(number) = saves.iter().filter_map(|save| save.number).max() {
            runner.report(Input::Saved(number));
        }
        send(self.links.as_ref(), saves.into_iter().flat_map(|save| save.messages).collect());
    }
}
