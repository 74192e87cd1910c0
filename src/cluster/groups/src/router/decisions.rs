//! Provides the steps of `photondb_protocol::coordinator` with the root and the calls of this server.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use photondb_catalog::{ServerId, has_parallel_commits};
use photondb_protocol::coordinator::{self, Coordinator};
use photondb_protocol::{CommitId, Decision, DecisionLog, Ledger, ROOT_GROUP};
use photondb_replica::Role;
use photondb_storage::{Batch, Snapshot};
use photondb_table::{JointCommit, TableError};
use uuid::Uuid;

use crate::Result;
use crate::blocking::run;
use crate::calls::{Call, Target};
use crate::groups::Groups;
use crate::message::Request;

/// This server as the coordinator of joint commits.
pub(crate) struct RootCoordinator<'a>(pub(crate) &'a Arc<Groups>);

impl Coordinator for RootCoordinator<'_> {
    fn ledger<T>(&self, change: impl FnOnce(&mut Ledger) -> T) -> T {
        change(&mut self.0.ledger.lock())
    }

    fn new_commit_id(&self) -> CommitId {
        CommitId(Uuid::new_v4().as_u128())
    }

    fn root(&self) -> Arc<dyn Snapshot> {
        self.0.env.root_snapshot()
    }

    async fn log(&self, batch: Batch) -> Result<()> {
        self.0.director()?.root.engine.commit(batch)?;
        Ok(())
    }

    async fn send_decisions(&self, decisions: &[(u64, Vec<Decision>)]) -> Vec<bool> {
        let groups = self.0;
        let request = |decisions: &[Decision]| match decisions.last() {
            // A group prepares a sole commit only after it has applied all earlier ones.
            Some(last) if !groups.has_parallel_commits() => Request::Decide((last.commit, Some(last.number))),
            _ => Request::Apply(decisions.to_vec()),
        };
        let calls: Vec<_> = decisions
            .iter()
            .map(|(group, decisions)| Call::new(*group, Target::Leader, &request(decisions)))
            .collect();

        let results = groups.call_all::<()>(&calls).into_iter().zip(decisions);
        results.map(|(result, (group, _))| result.is_ok() || groups.directory().is_gone(*group)).collect()
    }

    fn abort(&self, commit: CommitId, prepared: &[u64]) {
        let request = Request::Decide((commit, None));
        let calls: Vec<_> =
            prepared.iter().map(|group| Call::new(*group, Target::Leader, &request)).collect();
        self.0.in_background(move |groups| drop(groups.call_all::<()>(&calls)));
    }
}

/// A commit or a fence that is in the ledger until this is dropped.
pub(super) struct Running {
    pub(super) groups: Arc<Groups>,
    pub(super) id: CommitId,
}

impl Running {
    pub(super) fn begin(groups: &Arc<Groups>) -> Self {
        let id = RootCoordinator(groups).new_commit_id();
        groups.ledger.lock().begin(id);
        Self { groups: Arc::clone(groups), id }
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        self.groups.ledger.lock().end(self.id);
    }
}

/// A commit that some groups have prepared.
pub(super) struct Joint {
    pub(super) running: Running,
    pub(super) prepared: Vec<u64>,
}

impl JointCommit for Joint {
    fn decide(&self, batch: &mut Batch) {
        coordinator::decide(&RootCoordinator(&self.running.groups), self.running.id, &self.prepared, batch);
    }

    fn finish(self: Box<Self>, is_stored: bool) {
        let Self { running, prepared } = *self;
        if is_stored {
            // Readers bring the decision along, and writers wait for the locks, so the client need not wait.
            running.groups.in_background(move |groups| {
                drop(run(coordinator::announce(&RootCoordinator(groups), &prepared)))
            });
        } else {
            RootCoordinator(&running.groups).abort(running.id, &prepared);
        }
    }
}

impl Groups {
    /// Whether the cluster has level 4. That is known here before any decision of a commit that relies on it.
    pub(crate) fn has_parallel_commits(&self) -> bool {
        if !self.is_upgraded.load(Ordering::Acquire)
            && has_parallel_commits(self.env.root_snapshot().as_ref())
        {
            self.is_upgraded.store(true, Ordering::Release);
        }
        self.is_upgraded.load(Ordering::Acquire)
    }

    /// Asks the root's leader for the [`coordinator::outcome`] of each of some commits.
    pub(crate) fn ask_outcomes(self: &Arc<Self>, commits: &[CommitId]) -> Vec<Result<Option<u64>>> {
        if commits.is_empty() {
            return Vec::new();
        }
        let status = self.env.root_status();
        let number = if let Role::Follower { leader } = status.role { leader } else { status.own };
        let Some((leader, _)) = status.members.by_number.get(&number) else {
            return commits.iter().map(|_| Err(TableError::Conflict)).collect();
        };

        let target = Target::Server(ServerId(leader.id.as_u128()));
        let calls: Vec<_> =
            commits.iter().map(|id| Call::new(ROOT_GROUP, target, &Request::Outcome(*id))).collect();
        self.call_all(&calls).into_iter().map(|result| Ok(result?.1)).collect()
    }

    /// Waits briefly until this server has all changes that the root has now. Returns whether it has.
    pub(crate) fn catch_up_with_root(&self) -> bool {
        // A leader that hands over waits for its queries, so these must not wait for the next leader.
        self.env.has_root_lease() || self.env.catch_up()
    }

    /// Whether this server's replica of the root lacks a decision.
    pub(crate) fn lacks_decision(&self, number: u64) -> bool {
        number > 0 && DecisionLog::last_in(self.env.root_snapshot().as_ref()).is_ok_and(|last| last < number)
    }

    /// Whether the root's leader lacks it, too, as after an emergency repair.
    pub(crate) fn has_lost_decision(&self, number: u64) -> bool {
        self.lacks_decision(number) && self.env.catch_up() && self.lacks_decision(number)
    }
}
