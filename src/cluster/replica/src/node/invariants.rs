//! What a node checks before it lets anything be stored, sent or applied.

use photondb_base::{BrokenInvariant, invariant};
use raft::eraftpb::{Message, MessageType};

use super::Node;

impl Node {
    pub(super) fn check_ready(&self, ready: &raft::Ready) -> Result<(), BrokenInvariant> {
        self.raft.store().check_append(ready.entries(), ready.hs())?;

        // Only proposed batches have a context. The entry with which a term begins has none.
        let Some(term) = self.elected_term() else { return Ok(()) };
        let has_proposal =
            ready.entries().iter().any(|entry| entry.term == term && !entry.context.is_empty());
        invariant!(
            !has_proposal || self.applied.term >= term,
            "the leader of term {term} applies all earlier changes before it proposes one"
        );
        Ok(())
    }

    /// For a message that does not wait for the disk.
    pub(super) fn check_sendable(&self, message: &Message) -> Result<(), BrokenInvariant> {
        let is_promise = match message.msg_type {
            MessageType::MsgRequestVoteResponse => !message.reject,
            // The answer to a deposed leader has no index, and only tells it the term.
            MessageType::MsgAppendResponse => !message.reject && message.index > 0,
            _ => false,
        };
        invariant!(
            !is_promise || message.term < self.raft.raft.term || self.saving.is_empty(),
            "votes and acknowledgements wait for the disk"
        );
        Ok(())
    }

    pub(super) fn check_applicable(&self, index: u64) -> Result<(), BrokenInvariant> {
        let committed = self.raft.raft.raft_log.committed;
        invariant!(
            index <= committed,
            "a majority has stored the entry {index}, not only those up to {committed}"
        );
        Ok(())
    }

    pub(super) fn check_log_start(&self) -> Result<(), BrokenInvariant> {
        let removed = self.raft.store().start().index;
        invariant!(
            removed <= self.durable,
            "the entry {removed} stays in the log until it is applied durably"
        );
        Ok(())
    }
}
