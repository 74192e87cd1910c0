//! Provides the steps of `photondb_protocol::coordinator` with the root and the calls of this server.

use std::sync::Arc;

use photondb_base::GroupId;
use photondb_protocol::coordinator::{self, Coordinator};
use photondb_protocol::{CommitId, Decision, Ledger};
use photondb_storage::{Batch, Snapshot};
use photondb_table::JointCommit;
use uuid::Uuid;

use crate::Result;
use crate::blocking::run;
use crate::calls::{Call, Target};
use crate::message::Request;
use crate::peers::Peers;

/// This server as the coordinator of joint commits.
pub(crate) struct RootCoordinator<'a>(pub(crate) &'a Arc<Peers>);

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
        self.0.root_leader()?.engine.commit(batch)?;
        Ok(())
    }

    async fn send_decisions(&self, decisions: &[(GroupId, Vec<Decision>)]) -> Vec<bool> {
        let peers = self.0;
        let calls: Vec<_> = decisions
            .iter()
            .map(|(group, decisions)| Call::new(*group, Target::Leader, &Request::Apply(decisions.clone())))
            .collect();

        let results = peers.call_all::<()>(&calls).into_iter().zip(decisions);
        results.map(|(result, (group, _))| result.is_ok() || peers.directory().is_gone(*group)).collect()
    }

    fn abort(&self, commit: CommitId, prepared: &[GroupId]) {
        let request = Request::Abort((commit, None));
        let calls: Vec<_> =
            prepared.iter().map(|group| Call::new(*group, Target::Leader, &request)).collect();
        self.0.in_background(move |peers| drop(peers.call_all::<()>(&calls)));
    }
}

/// A commit or a fence that is in the ledger until this is dropped.
pub(super) struct Running {
    pub(super) peers: Arc<Peers>,
    pub(super) id: CommitId,
}

impl Running {
    pub(super) fn begin(peers: &Arc<Peers>) -> Self {
        let id = RootCoordinator(peers).new_commit_id();
        peers.ledger.lock().begin(id);
        Self { peers: Arc::clone(peers), id }
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        self.peers.ledger.lock().end(self.id);
    }
}

/// A commit that some groups have prepared.
pub(super) struct Joint {
    pub(super) running: Running,
    pub(super) prepared: Vec<GroupId>,
}

impl JointCommit for Joint {
    fn decide(&self, batch: &mut Batch) {
        coordinator::decide(&RootCoordinator(&self.running.peers), self.running.id, &self.prepared, batch);
    }

    fn finish(self: Box<Self>, is_stored: bool) {
        let Self { running, prepared } = *self;
        if is_stored {
            // Readers bring the decision along, and writers wait for the locks, so the client need not wait.
            running.peers.in_background(move |peers| {
                drop(run(coordinator::announce(&RootCoordinator(peers), &prepared)))
            });
        } else {
            RootCoordinator(&running.peers).abort(running.id, &prepared);
        }
    }
}
