//! The batches that a leader has accepted and not yet applied. Those that wait together are joined into one entry.

use std::cell::OnceCell;
use std::rc::Rc;

use photondb_protocol::records::RECORDS;
use photondb_storage::{Batch, ReadSet, StorageError};

use super::GroupMistake;
use super::world::World;

/// Set when an entry has been applied, refused or abandoned.
pub(super) type Outcome = Rc<OnceCell<Result<(), StorageError>>>;

#[derive(Clone)]
pub(super) struct Proposal {
    pub(super) term: u64,
    pub(super) number: [u8; 16],
    pub(super) batches: Vec<u8>,
    /// The end of its first batch with a push.
    push_end: Option<usize>,
    outcome: Outcome,
}

#[derive(Default)]
pub(super) struct Proposals {
    new: Vec<Proposal>,
    /// Those that the node has got.
    taken: Vec<Proposal>,
}

impl Proposals {
    pub(super) fn add(&mut self, world: &World, term: u64, batch: Batch) -> Result<Outcome, StorageError> {
        // Only pushes lack a key, and the dropping of trees, which comes with a change of the records.
        let has_push = batch.keys().count() < batch.len() && !batch.changes(RECORDS);
        let sealed = batch.seal()?;

        let mut proposal = self.new.pop_if(|last| last.term == term).unwrap_or_else(|| Proposal {
            term,
            number: u128::from(world.executor.next_number()).to_be_bytes(),
            batches: Vec::new(),
            push_end: None,
            outcome: Outcome::default(),
        });
        proposal.batches.extend_from_slice(&sealed);
        if proposal.push_end.is_some() {
            world.summary.borrow_mut().joined_batches += 1;
        } else if has_push {
            proposal.push_end = Some(proposal.batches.len());
        }
        Ok(Rc::clone(&self.new.push_mut(proposal).outcome))
    }

    /// The outcome of a proposal that changes something that was read.
    pub(super) fn find_conflict(&self, world: &World, reads: &ReadSet) -> Option<Outcome> {
        let conflicts = |proposal: &&Proposal| match proposal.push_end {
            Some(end) if world.makes(GroupMistake::ValidateUntilPush) => {
                reads.is_changed_by(&proposal.batches[..end])
            }
            _ => reads.is_changed_by(&proposal.batches),
        };
        self.taken.iter().chain(&self.new).rfind(conflicts).map(|proposal| Rc::clone(&proposal.outcome))
    }

    pub(super) fn has_new(&self) -> bool {
        !self.new.is_empty()
    }

    pub(super) fn take(&mut self) -> Vec<Proposal> {
        self.taken.extend_from_slice(&self.new);
        std::mem::take(&mut self.new)
    }

    pub(super) fn finish(&mut self, number: [u8; 16], result: &Result<(), StorageError>) {
        for proposal in self.taken.extract_if(.., |proposal| proposal.number == number) {
            proposal.outcome.get_or_init(|| result.clone());
        }
    }

    /// Ends the waiting for the proposals that the node has got. They can still take effect.
    pub(super) fn abandon(&mut self) {
        for proposal in self.taken.drain(..) {
            proposal.outcome.get_or_init(|| Err(StorageError::LeadershipLost));
        }
    }
}
