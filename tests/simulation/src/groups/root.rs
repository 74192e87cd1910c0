//! The leader of the root as a coordinator, and what other servers ask it.

use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use photondb_base::{GroupId, Random};
use photondb_protocol::coordinator::{self, Coordinator};
use photondb_protocol::leader::{self, Leader};
use photondb_protocol::{CommitId, Decision, Ledger, ROOT_GROUP};
use photondb_replica::Node;
use photondb_router::Access;
use photondb_storage::{Batch, Snapshot};
use photondb_table::TableError;

use super::calls::Address;
use super::catalog::Catalog;
use super::executor::join_all;
use super::host::Host;
use super::term::Term;
use super::{GroupMistake, Result};

const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(3);

/// A term of the root.
#[derive(Clone)]
pub(super) struct RootLeader(pub(super) Rc<Term>);

impl Coordinator for RootLeader {
    fn ledger<T>(&self, change: impl FnOnce(&mut Ledger) -> T) -> T {
        change(&mut self.0.host.ledger.borrow_mut())
    }

    fn new_commit_id(&self) -> CommitId {
        let world = &self.0.host.world;
        CommitId(u128::from(world.random.next_u64()) << 64 | u128::from(world.executor.next_number()))
    }

    fn root(&self) -> Arc<dyn Snapshot> {
        self.0.newest().trees
    }

    async fn log(&self, batch: Batch) -> Result<()> {
        self.0.log(&[], batch, None).await.map(drop)
    }

    async fn send_decisions(&self, decisions: &[(GroupId, Vec<Decision>)]) -> Vec<bool> {
        let send = async |(group, decisions): (GroupId, Vec<Decision>)| {
            let host = Rc::clone(&self.0.host);
            let sent = async move {
                let applied = host
                    .ask(group, async move |replica| leader::apply(&*replica.term()?, &decisions).await)
                    .await;
                host.check_error("an announcement", applied)
            };

            if self.0.host.world.makes(GroupMistake::ForgetDecisionsEarly) {
                self.0.host.spawn(async move {
                    sent.await;
                });
                return true;
            }
            sent.await
        };
        join_all(decisions.iter().cloned().map(send)).await
    }

    fn abort(&self, commit: CommitId, groups: &[GroupId]) {
        for &group in groups {
            let host = Rc::clone(&self.0.host);
            self.0.host.spawn(async move {
                let aborted = host
                    .ask(group, async move |replica| leader::abort(&*replica.term()?, commit).await)
                    .await;
                host.check_error("an abort", aborted);
            });
        }
    }
}

impl Host {
    /// The catalog in this server's replica of the root, which can lag.
    pub(super) fn catalog(&self) -> Result<Catalog> {
        Catalog::load(self.root().store.newest().trees.as_ref())
    }

    /// The trees of the root, after this server has caught up with its leader.
    pub(super) async fn current_root(&self) -> Result<Arc<dyn Snapshot>> {
        let index = self.ask(ROOT_GROUP, async |replica| {
            replica.term()?.confirm().await?;
            replica.drive(Node::announce);
            Ok(replica.store.newest().index)
        });
        let index = index.await?;

        let root = self.root();
        let mut has_caught_up = || root.store.newest().index >= index;
        if !self.world.executor.wait_for(&root.progressed, CATCH_UP_TIMEOUT, &mut has_caught_up).await {
            return Err(TableError::unavailable("The replica of the root lags."));
        }
        Ok(root.store.newest().trees)
    }

    /// Asks once, so that a running commit does not delay the answers about others.
    pub(super) async fn ask_outcome(&self, commit: CommitId) -> Result<Option<u64>> {
        let server = self.reports.borrow().get(&ROOT_GROUP).map(|report| report.server);
        let to = Address { group: ROOT_GROUP, server };
        self.call(to, Access::AtLeader, async move |replica| {
            coordinator::outcome(&RootLeader(replica.term()?), commit).await
        })
        .await
    }
}
