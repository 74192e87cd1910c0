//! Answers a write of one row as a task, so that no thread waits while other servers store it.
//!
//! It takes the same steps as any other write. They are suspended instead of blocking, and the row is evaluated inline and staged.
//! Whenever that is impossible, nothing has changed, and the request starts again on a thread.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use photondb_base::BrokenInvariant;
use photondb_base::inline_budget::{InlineBudget, run_inline};
use photondb_protocol::leader::{self, Leader};
use photondb_protocol::records::Records;
use photondb_protocol::{Answer, Declined, GroupState, Participant, TableRows, TableVersion, decoded_with};
use photondb_storage::{Batch, Fork, StagedWrite, StorageError, WhenReached};
use photondb_table::{LocalShards, PartSummary, WriteKind, WriteOp};
use tokio::sync::oneshot;
use tokio::time::timeout;

use crate::Result;
use crate::host::commits::keys_of;
use crate::host::leader::CHECK_PERIOD;
use crate::host::term::Term;
use crate::peers::Peers;

/// Longer requests take too long to evaluate on a thread that carries messages.
pub(crate) const REQUEST_BYTES_MAX: usize = 32 * 1024;
const BUDGET: InlineBudget = InlineBudget { rows_max: 16, bytes_max: 256 * 1024 };
/// Others hold the participant for longer only while they wait for an entry that is being applied.
const LOCK_WAIT_MAX: Duration = Duration::from_micros(500);

impl Term {
    /// [`Term::write`] for a task. `None` if it needs a thread.
    pub(super) async fn write_as_task(
        &self,
        peers: &Peers,
        table: TableVersion,
        op: Bytes,
    ) -> Answer<Option<PartSummary>> {
        if !self.has_caught_up(Some(table), 0) {
            return Ok(None);
        }
        // Its functions may have to be loaded.
        let decode = || decoded_with::<WriteOp>(op, self.writer.evaluator().as_ref());
        let Ok(Ok(op)) = run_inline(BUDGET, decode) else { return Ok(None) };
        let rows = match &op.kind {
            WriteKind::Insert { documents, .. } => documents.len(),
            WriteKind::Replace { keys, .. } => keys.len(),
        };
        if rows != 1 {
            return Ok(None);
        }

        let keys = keys_of(&op, &self.store.records().served(table.id)?.layout);
        leader::write(&TermInTask { term: self, peers }, table, keys, self.evaluate_and_stage(op)).await
    }

    async fn evaluate_and_stage(&self, op: WriteOp) -> Answer<Option<PartSummary>> {
        let (evaluated, staged) = StagedWrite::collect(|| run_inline(BUDGET, || self.evaluate(op)));
        let Ok(answer) = evaluated else { return Ok(None) };
        let summary = answer?;

        if let Some(staged) = staged {
            let applied = reached(|done| staged.append(self.engine.as_ref(), done)).await;
            applied.map_err(|error| self.note_failure(error.into()))?;
        }
        Ok(Some(summary))
    }
}

async fn reached(register: impl FnOnce(WhenReached)) -> Result<(), StorageError> {
    let (done, result) = oneshot::channel();
    // The receiver is gone if the server stops.
    register(Box::new(move |reached| drop(done.send(reached))));
    result.await.unwrap_or(Err(StorageError::LeadershipLost))
}

/// A term whose waits suspend the caller.
struct TermInTask<'a> {
    term: &'a Term,
    peers: &'a Peers,
}

impl TermInTask<'_> {
    fn change<T>(&self, change: impl FnOnce(&mut Participant) -> T) -> T {
        // Behind a barrier, the steps need the newest state, for which they wait while an entry is being applied.
        if let Some(mut participant) = self.term.participant.try_lock_for(LOCK_WAIT_MAX)
            && !participant.is_frozen()
        {
            return self.term.change(&mut participant, change);
        }
        self.peers.blocking(|| self.term.change(&mut self.term.participant.lock(), change))
    }
}

impl Leader for TermInTask<'_> {
    fn update<T>(&self, change: impl FnOnce(&mut Participant) -> T) -> T {
        self.change(change)
    }

    async fn wait_until(&self, time: Duration, mut condition: impl FnMut(&mut Participant) -> bool) -> bool {
        let deadline = self.now().saturating_add(time);
        loop {
            // Before the test, so that no update is missed.
            let updated = self.term.waiting_tasks.notified();
            if self.change(&mut condition) {
                return true;
            }
            if self.now() > deadline {
                return false;
            }
            drop(timeout(CHECK_PERIOD, updated).await);
        }
    }

    async fn confirm(&self) -> Answer<()> {
        if self.term.engine.is_current() {
            return Ok(());
        }
        reached(|done| self.term.engine.when_current(done)).await.map_err(|_| Declined::Retry)
    }

    /// Only commits use this, and they have threads.
    async fn log(&self, rows: &[TableRows], batch: Batch, reads: Option<Fork>) -> Result<bool> {
        self.term.log(rows, batch, reads).await
    }

    fn now(&self) -> Duration {
        self.term.now()
    }

    fn newest(&self) -> GroupState {
        self.term.newest()
    }

    fn records(&self) -> Arc<Records> {
        self.term.records()
    }

    fn freeze(&self) -> GroupState {
        self.term.freeze()
    }

    fn earlier(&self, decision: u64) -> Option<GroupState> {
        self.term.earlier(decision)
    }

    fn tables(&self) -> &LocalShards {
        self.term.tables()
    }

    fn stop(&self, broken: BrokenInvariant) -> Declined {
        self.term.stop(broken)
    }
}
