//! Queries with `noreply` that may be lost, which the client learns from its next `noreplyWait`.

use bytes::Bytes;
use photondb_reql::ReqlError;
use photondb_wire::{Token, write_error, write_frame};

const LEADER_LOST: &str = "The server that ran the queries with `noreply` no longer leads the cluster. Their changes may or may not have taken effect.";

/// The losses that the client does not know yet.
#[derive(Default)]
pub(super) struct LostWrites {
    /// Number of queries with `noreply` up to the last one that may be lost. `None` if there is none.
    until: Option<u64>,
    /// The response in which a leader has reported a loss. `None` if the leader itself was lost.
    response: Option<Bytes>,
}

impl LostWrites {
    /// Notes that some of the first `count` queries with `noreply` may be lost.
    pub(super) fn note(&mut self, count: u64, response: Option<Bytes>) {
        self.until = self.until.max(Some(count));
        self.response = response;
    }

    /// Answers a request to wait for the first `count` queries with an error, if there is a loss. Returns whether there is.
    /// A loss among later queries is reported again.
    pub(super) fn report(&mut self, token: Token, count: u64, out: &mut Vec<u8>) -> bool {
        let Some(until) = self.until else { return false };
        match &self.response {
            Some(response) => write_frame(token, response, out),
            None => write_error(token, &ReqlError::op_indeterminate(LEADER_LOST), None, out),
        }
        if count >= until {
            *self = Self::default();
        }
        true
    }
}
