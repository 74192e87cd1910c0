//! A query that has run on the thread of its connection, except for its write to a partition.

use std::future::poll_fn;

use photondb_base::Cancel;
use photondb_exec::{Answer, Failure, Outcome, PendingResult};
use photondb_storage::StorageError;
use photondb_table::{Forwarded, PendingWrite};

use crate::durability::not_applied;
use crate::query_runner::failure;

/// Its write has not been sent yet.
pub struct ForwardedQuery {
    pending: PendingWrite,
    result: PendingResult,
}

impl ForwardedQuery {
    /// Takes the answer that the query has given without its write. `None` if it has to run again on a worker.
    pub(crate) fn new(answer: &Answer, pending: PendingWrite) -> Option<Self> {
        let Outcome::Atom(without_row) = &answer.outcome else { return None };
        Some(Self { pending, result: PendingResult::of(without_row)? })
    }

    /// Sends the write, and waits for the answer. `None` if nothing has changed, and the query has to run again on a worker.
    pub(crate) async fn finish(self, cancel: &Cancel) -> Option<Result<Answer, Failure>> {
        let PendingWrite { mut write, record } = self.pending;
        let mut summary = match poll_fn(|context| cancel.scope(|| write.as_mut().poll(context))).await {
            Forwarded::Answered(summary) => summary,
            Forwarded::NotWritten => return None,
            Forwarded::OutcomeUnknown => return Some(failure(not_applied(StorageError::LeadershipLost))),
        };

        record(&mut summary);
        let acknowledgement = summary.acknowledgement;
        Some(match self.result.complete(*summary) {
            Ok(result) => Ok(Answer { outcome: Outcome::Atom(result), acknowledgement, profile: None }),
            Err(error) => Err(Failure { error, acknowledgement }),
        })
    }
}
