//! The batches that writers have proposed, and the writers that wait for them.
//!
//! Batches that wait together are concatenated into one entry of the log, because storing, sending and applying an entry
//! costs more than its content. None of their writers has received an answer, so they may take effect at the same moment.

use std::collections::HashMap;
use std::sync::{OnceLock, mpsc};

use bytes::Bytes;
use parking_lot::{Mutex, RwLock};
use photondb_base::SystemClock;
use photondb_storage::commit_time::stamp;
use photondb_storage::{Engine, LogPosition, ReadSet, StorageError};

/// Batches are concatenated up to this size in bytes.
const JOINED_BYTES_MAX: usize = 256 * 1024;

/// Receives the position of a proposed batch in the engine's log when it is applied, or why it is not. Runs on a thread
/// of the replica and must not block.
pub(crate) type Done = Box<dyn FnOnce(Result<LogPosition, StorageError>) + Send>;

/// An encoded batch that a leader has evaluated in a term, with a number that identifies it.
pub(crate) struct Proposal<B = Vec<u8>> {
    pub(crate) term: u64,
    pub(crate) number: [u8; 16],
    pub(crate) batch: B,
}

/// The proposals of a replica.
#[derive(Default)]
pub(crate) struct Proposals {
    state: Mutex<State>,
    /// Held exclusively from the validation of a transaction until its proposal is added. Unlike the state, the
    /// driver never needs it, so a validation may read the disk.
    order: RwLock<()>,
    /// Set once backups need the times of commits.
    clock: OnceLock<SystemClock>,
}

/// A proposal that has not been applied yet.
#[derive(Default)]
struct Waiting {
    writers: Vec<Done>,
    /// Its batch, after the driver has taken it.
    batch: Bytes,
}

#[derive(Default)]
struct State {
    /// The proposals that the driver has not taken yet.
    new: Vec<Proposal>,
    /// Number of their writers.
    new_writers: usize,
    /// How many writers arrive together, as far as known. The driver is called when all have arrived.
    expected: usize,
    waiting: HashMap<[u8; 16], Waiting>,
    /// Whether the replica has stopped, so that nothing is applied any more.
    have_ended: bool,
}

impl Proposals {
    /// Adds a proposal. Returns whether to call the driver: this is the first one since they were last taken,
    /// or the last one that is expected. `done` receives the result, or an error if the replica has stopped.
    pub(crate) fn add(&self, proposal: Proposal, done: Done) -> bool {
        let _shared = self.order.read();
        self.add_in_order(proposal, done)
    }

    /// Like [`Proposals::add`], unless an earlier batch changes something in `reads`. Then the result is `None`, as soon
    /// as that batch has been applied: before, the transaction would only read the same again.
    pub(crate) fn add_if(
        &self,
        proposal: Proposal,
        done: Done,
        engine: &dyn Engine,
        mut reads: ReadSet,
    ) -> Result<Option<bool>, StorageError> {
        let alone = self.order.write();
        // A batch that is applied meanwhile leaves the list only after snapshots contain it.
        if let Some(number) = self.find_conflict(&reads) {
            drop(alone);
            self.wait_for(number);
            return Ok(None);
        }
        Ok(reads.validate(engine.snapshot().as_ref())?.then(|| self.add_in_order(proposal, done)))
    }

    /// A proposal that has not been applied, and changes something that was read.
    fn find_conflict(&self, reads: &ReadSet) -> Option<[u8; 16]> {
        let state = self.state.lock();
        if let Some(new) = state.new.iter().rfind(|new| reads.is_changed_by(&new.batch)) {
            return Some(new.number);
        }
        let taken: Vec<_> =
            state.waiting.iter().map(|(number, known)| (*number, known.batch.clone())).collect();
        drop(state);
        taken.into_iter().find(|(_, batch)| reads.is_changed_by(batch)).map(|(number, _)| number)
    }

    /// Waits until a proposal has been applied or abandoned.
    fn wait_for(&self, number: [u8; 16]) {
        let (sender, ended) = mpsc::channel::<()>();
        match self.state.lock().waiting.get_mut(&number) {
            Some(waiting) => waiting.writers.push(Box::new(move |_| drop(sender))),
            None => return,
        }
        // Nothing is sent: the channel closes.
        ended.recv().ok();
    }

    fn add_in_order(&self, proposal: Proposal, done: Done) -> bool {
        let mut state = self.state.lock();
        if state.have_ended {
            drop(state);
            done(Err(StorageError::LeadershipLost));
            return false;
        }
        let number = match state.new.last_mut() {
            Some(last)
                if last.term == proposal.term
                    && last.batch.len() + proposal.batch.len() <= JOINED_BYTES_MAX =>
            {
                last.batch.extend_from_slice(&proposal.batch);
                last.number
            }
            _ => state.new.push_mut(proposal).number,
        };
        state.waiting.entry(number).or_default().writers.push(done);
        state.new_writers += 1;
        state.new_writers == 1 || state.new_writers == state.expected
    }

    /// Sets how many writers arrive together, in addition to those that have arrived already.
    pub(crate) fn expect(&self, more: usize) {
        let mut state = self.state.lock();
        state.expected = state.new_writers + more;
    }

    /// Whether as many writers have arrived as expected.
    pub(crate) fn are_complete(&self) -> bool {
        let state = self.state.lock();
        state.new_writers >= state.expected
    }

    /// Adds its time to each further entry.
    pub(crate) fn stamp_times(&self) {
        self.clock.get_or_init(SystemClock::default);
    }

    /// Takes the new proposals, oldest first. Also returns the number of their writers.
    pub(crate) fn take(&self) -> (Vec<Proposal<Bytes>>, usize) {
        let mut state = self.state.lock();
        let (new, writers) = (std::mem::take(&mut state.new), std::mem::take(&mut state.new_writers));
        let share = |Proposal { term, number, mut batch }: Proposal| {
            // All writers of the entry have begun, and none has its answer.
            if let Some(clock) = self.clock.get()
                && let Ok(stamp) = stamp(clock).seal()
            {
                batch.extend_from_slice(&stamp);
            }

            // The log keeps the batches in memory, and its limit counts their lengths.
            batch.shrink_to_fit();
            let batch = Bytes::from(batch);
            if let Some(waiting) = state.waiting.get_mut(&number) {
                waiting.batch = batch.clone();
            }
            Proposal { term, number, batch }
        };
        (new.into_iter().map(share).collect(), writers)
    }

    /// Sends the result of a proposal to its writers.
    pub(crate) fn finish(&self, number: [u8; 16], result: Result<LogPosition, StorageError>) {
        for done in self.take_writers(number) {
            done(result.clone());
        }
    }

    /// Removes a proposal. The caller sends the result to its writers.
    #[must_use]
    pub(crate) fn take_writers(&self, number: [u8; 16]) -> Vec<Done> {
        self.state.lock().waiting.remove(&number).unwrap_or_default().writers
    }

    /// The same for all proposals, whose changes may or may not be committed later.
    #[must_use]
    pub(crate) fn abandon(&self) -> Vec<Done> {
        let waiting = std::mem::take(&mut self.state.lock().waiting);
        waiting.into_values().flat_map(|waiting| waiting.writers).collect()
    }

    /// Sends an error to all future writers, because the replica has stopped.
    pub(crate) fn refuse_further(&self) {
        self.state.lock().have_ended = true;
    }
}

#[cfg(test)]
mod tests {
    use std::thread;

    use photondb_storage::{Batch, Fork, MemoryEngine, TreeId};

    use super::*;

    #[test]
    fn proposals_are_announced_when_they_are_complete() {
        let proposals = Proposals::default();
        let add = || {
            let done = Box::new(drop);
            (
                proposals.add(Proposal { term: 1, number: [0; 16], batch: Vec::new() }, done),
                proposals.are_complete(),
            )
        };
        assert_eq!([add(), add()], [(true, true), (false, true)], "none are expected");
        // Two writers have arrived while three others were waiting, which may return.
        proposals.expect(3);
        assert_eq!([add(), add(), add()], [(false, false), (false, false), (true, true)]);
        assert_eq!(proposals.take().1, 5);
        proposals.expect(2);
        assert_eq!([add(), add()], [(true, false), (true, true)]);
        proposals.refuse_further();
        assert_eq!(add(), (false, true), "the replica has stopped");
    }

    #[test]
    fn transactions_conflict_with_batches_that_are_not_applied_yet() {
        const TREE: TreeId = TreeId(20);
        let writing = |number, key: &str| {
            let mut batch = Batch::new();
            batch.put(TREE, key, "new");
            Proposal { term: 1, number: [number; 16], batch: batch.seal().expect("small").to_vec() }
        };
        for is_taken in [false, true] {
            let (engine, proposals) = (MemoryEngine::new(), Proposals::default());
            let commit_after_reading = |key: &str| {
                let fork = Fork::new(engine.snapshot());
                fork.snapshot().get(TREE, key.as_bytes()).expect("readable");
                let added = proposals.add_if(writing(2, "c"), Box::new(drop), &engine, fork.read_set());
                added.expect("readable").is_some()
            };
            proposals.add(writing(1, "a"), Box::new(drop));
            if is_taken {
                proposals.take();
            }
            let writers = || proposals.state.lock().waiting[&[1; 16]].writers.len();
            thread::scope(|scope| {
                let conflicting = scope.spawn(|| commit_after_reading("a"));
                while writers() == 1 && !conflicting.is_finished() {
                    thread::yield_now();
                }
                assert!(!conflicting.is_finished(), "it waits for the batch");
                assert!(commit_after_reading("b"), "other transactions go on");
                proposals.finish([1; 16], Ok(LogPosition(1)));
                assert!(!conflicting.join().expect("no panic"));
            });
        }
    }

    #[test]
    fn small_batches_of_the_same_term_share_an_entry_and_its_result() {
        let proposals = Proposals::default();
        let added = [(1, 1, 2), (1, 2, 1), (2, 3, 1), (2, 4, JOINED_BYTES_MAX)];
        let results = added.map(|(term, number, bytes)| {
            let (sender, result) = mpsc::channel();
            let done = Box::new(move |result| drop(sender.send(result)));
            proposals.add(Proposal { term, number: [number; 16], batch: vec![number; bytes] }, done);
            result
        });
        let (taken, writers) = proposals.take();
        let taken: Vec<_> =
            taken.into_iter().map(|proposal| (proposal.term, proposal.batch.to_vec())).collect();
        assert_eq!(
            (taken, writers),
            (vec![(1, vec![1, 1, 2]), (2, vec![3]), (2, vec![4; JOINED_BYTES_MAX])], 4)
        );

        proposals.finish([1; 16], Ok(LogPosition(7)));
        let received = || results.each_ref().map(|result| result.try_recv().ok().map(Result::ok));
        assert_eq!(received(), [Some(Some(LogPosition(7))), Some(Some(LogPosition(7))), None, None]);
        proposals.abandon().into_iter().for_each(|done| done(Err(StorageError::LeadershipLost)));
        assert_eq!(received(), [None, None, Some(None), Some(None)]);
    }
}
