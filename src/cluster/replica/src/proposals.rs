//! The batches that writers have proposed, and the writers that wait for them.
//!
//! Batches that wait together are concatenated into one entry of the log, because storing, sending and applying an entry
//! costs more than its content. None of their writers has received an answer, so they may take effect at the same moment.

use std::collections::HashMap;

use parking_lot::Mutex;
use photondb_storage::{LogPosition, StorageError};

/// Batches are concatenated up to this size in bytes.
const JOINED_BYTES_MAX: usize = 256 * 1024;

/// Receives the position of a proposed batch in the engine's log when it is applied, or why it is not. Runs on a thread
/// of the replica and must not block.
pub(crate) type Done = Box<dyn FnOnce(Result<LogPosition, StorageError>) + Send>;

/// An encoded batch that a leader has evaluated in a term, with a number that identifies it.
pub(crate) struct Proposal {
    pub(crate) term: u64,
    pub(crate) number: [u8; 16],
    pub(crate) batch: Vec<u8>,
}

/// The proposals of a replica.
#[derive(Default)]
pub(crate) struct Proposals(Mutex<State>);

#[derive(Default)]
struct State {
    /// The proposals that the thread of the node has not taken yet.
    new: Vec<Proposal>,
    /// Number of their writers.
    new_writers: usize,
    /// How many writers arrive together, as far as known. The thread of the node is woken when all have arrived.
    expected: usize,
    /// The writers of the proposals that have not been applied yet.
    waiting: HashMap<[u8; 16], Vec<Done>>,
    /// Whether the replica has stopped, so that nothing is applied any more.
    have_ended: bool,
}

impl Proposals {
    /// Adds a proposal. Returns whether to wake the thread of the node: this is the first one since they were last taken,
    /// or the last one that is expected. `done` receives the result, or an error if the replica has stopped.
    pub(crate) fn add(&self, proposal: Proposal, done: Done) -> bool {
        let mut state = self.0.lock();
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
        state.waiting.entry(number).or_default().push(done);
        state.new_writers += 1;
        state.new_writers == 1 || state.new_writers == state.expected
    }

    /// Sets how many writers arrive together, in addition to those that have arrived already.
    pub(crate) fn expect(&self, more: usize) {
        let mut state = self.0.lock();
        state.expected = state.new_writers + more;
    }

    /// Whether as many writers have arrived as expected.
    pub(crate) fn are_complete(&self) -> bool {
        let state = self.0.lock();
        state.new_writers >= state.expected
    }

    /// Takes the new proposals, oldest first. Also returns the number of their writers.
    pub(crate) fn take(&self) -> (Vec<Proposal>, usize) {
        let mut state = self.0.lock();
        let (mut new, writers) = (std::mem::take(&mut state.new), std::mem::take(&mut state.new_writers));
        drop(state);
        // The log keeps the batches in memory, and its limit counts their lengths.
        new.iter_mut().for_each(|proposal| proposal.batch.shrink_to_fit());
        (new, writers)
    }

    /// Sends the result of a proposal to its writers.
    pub(crate) fn finish(&self, number: [u8; 16], result: Result<LogPosition, StorageError>) {
        let writers = self.0.lock().waiting.remove(&number);
        for done in writers.into_iter().flatten() {
            done(result.clone());
        }
    }

    /// Sends an error to all writers, whose changes may or may not be committed later.
    pub(crate) fn abandon(&self) {
        let waiting = std::mem::take(&mut self.0.lock().waiting);
        for done in waiting.into_values().flatten() {
            done(Err(StorageError::LeadershipLost));
        }
    }

    /// The same for all future writers, because the replica has stopped.
    pub(crate) fn end(&self) {
        self.0.lock().have_ended = true;
        self.abandon();
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc;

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
        proposals.end();
        assert_eq!(add(), (false, true), "the replica has stopped");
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
        let taken: Vec<_> = taken.into_iter().map(|proposal| (proposal.term, proposal.batch)).collect();
        assert_eq!(
            (taken, writers),
            (vec![(1, vec![1, 1, 2]), (2, vec![3]), (2, vec![4; JOINED_BYTES_MAX])], 4)
        );

        proposals.finish([1; 16], Ok(LogPosition(7)));
        let received = || results.each_ref().map(|result| result.try_recv().ok().map(Result::ok));
        assert_eq!(received(), [Some(Some(LogPosition(7))), Some(Some(LogPosition(7))), None, None]);
        proposals.abandon();
        assert_eq!(received(), [None, None, Some(None), Some(None)]);
    }
}
