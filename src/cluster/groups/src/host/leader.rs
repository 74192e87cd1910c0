//! Provides the steps of `photondb_protocol::leader` with the engine, the threads and the clock of a term.

use std::sync::{Arc, mpsc};
use std::time::Duration;

use photondb_base::{BrokenInvariant, Cancel};
use photondb_protocol::leader::{Leader, Root};
use photondb_protocol::records::Records;
use photondb_protocol::{
    Answer, CommitId, DecisionLog, Decisions, Declined, GroupState, Participant, TableRows,
};
use photondb_storage::{Batch, Fork, StorageError};
use photondb_table::LocalShards;

use crate::host::term::Term;
use crate::peers::Peers;
use crate::{Result, blocking};

/// Interval at which a waiting request tests its condition again.
pub(super) const CHECK_PERIOD: Duration = Duration::from_millis(50);

impl Term {
    /// Runs a change of the participant, and wakes the requests that wait for it. If it opens the barrier, feeds go on.
    pub(super) fn change<T>(
        &self,
        participant: &mut Participant,
        change: impl FnOnce(&mut Participant) -> T,
    ) -> T {
        let was_frozen = participant.is_frozen();
        let result = participant.change_and_wake(change, || self.wake_waiters());
        if was_frozen && !participant.is_frozen() {
            self.store.thaw();
        }
        result
    }

    fn wake_waiters(&self) {
        self.waiting_threads.notify_all();
        self.waiting_tasks.notify_waiters();
    }
}

impl Leader for Term {
    fn now(&self) -> Duration {
        blocking::now()
    }

    fn update<T>(&self, change: impl FnOnce(&mut Participant) -> T) -> T {
        self.change(&mut self.participant.lock(), change)
    }

    async fn wait_until(
        &self,
        timeout: Duration,
        mut condition: impl FnMut(&mut Participant) -> bool,
    ) -> bool {
        let deadline = self.now().saturating_add(timeout);
        let mut participant = self.participant.lock();
        while !self.change(&mut participant, &mut condition) {
            if self.now() > deadline {
                return false;
            }
            self.waiting_threads.wait_for(&mut participant, CHECK_PERIOD);
        }
        true
    }

    fn newest(&self) -> GroupState {
        self.store.newest()
    }

    fn records(&self) -> Arc<Records> {
        self.store.records()
    }

    fn freeze(&self) -> GroupState {
        self.store.freeze()
    }

    fn earlier(&self, decision: u64) -> Option<GroupState> {
        self.store.earlier(decision)
    }

    fn tables(&self) -> &LocalShards {
        &self.store.reader
    }

    async fn confirm(&self) -> Answer<()> {
        if self.engine.is_current() {
            return Ok(());
        }
        let (done, confirmed) = mpsc::sync_channel(1);
        self.engine.when_current(Box::new(move |result| drop(done.send(result))));
        confirmed.recv().ok().and_then(Result::ok).ok_or(Declined::Retry)
    }

    async fn log(&self, rows: &[TableRows], batch: Batch, reads: Option<Fork>) -> Result<bool> {
        let rows: Vec<_> = rows.iter().map(|(table, rows)| (*table, rows.as_slice())).collect();
        if let Some(fork) = reads {
            return self.writer.store_rows(fork, &rows, Some(batch));
        }

        // Other requests may be waiting for this entry, so the cancellation of this one does not concern it.
        Cancel::default().scope(|| self.writer.force_rows(&rows, &batch))?;
        Ok(true)
    }

    fn stop(&self, broken: BrokenInvariant) -> Declined {
        self.store.disk.stop_for(broken);
        self.update(Participant::end);
        StorageError::LeadershipLost.into()
    }
}

/// The way from a term to the root.
pub(super) struct RootOfTerm<'a> {
    pub(super) peers: &'a Arc<Peers>,
    pub(super) term: &'a Term,
}

impl RootOfTerm<'_> {
    fn catch_up(&self) -> Answer<()> {
        if self.peers.env.catch_up() { Ok(()) } else { Err(Declined::Retry) }
    }
}

impl Root for RootOfTerm<'_> {
    async fn outcomes(&self, commits: &[CommitId]) -> Vec<Result<Option<u64>>> {
        self.peers.ask_outcomes(commits)
    }

    async fn current_decisions(&self) -> Answer<Decisions> {
        self.catch_up()?;
        Ok(DecisionLog::load(self.peers.env.root_snapshot().as_ref())?.of_group(self.term.store.id))
    }

    async fn follow_current_catalog(&self) -> Answer<()> {
        self.catch_up()?;
        let directory = self.peers.load_directory();
        if directory.config(self.term.store.id).is_none() {
            // The group is about to be removed, and keeps its fences until then.
            return Err(Declined::Retry);
        }
        self.term.follow(self.peers, &directory)
    }
}
