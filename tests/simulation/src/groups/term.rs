//! The leader of a group, for one term.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::time::Duration;

use photondb_base::BrokenInvariant;
use photondb_protocol::leader::{self, Leader, Root};
use photondb_protocol::{
    Answer, CommitId, DecisionLog, Decisions, Declined, GroupState, Participant, ROOT_GROUP, TableRows,
    coordinator,
};
use photondb_storage::{Batch, Fork};
use photondb_table::{LocalShards, TableError};

use super::Result;
use super::executor::{Signal, join_all};
use super::host::Host;
use super::replica::Replica;
use super::root::RootLeader;
use super::tables::CHANGE_LOG;

const UPKEEP_PERIOD: Duration = Duration::from_millis(500);
/// Interval at which conditions are tested without an update.
const CHECK_PERIOD: Duration = Duration::from_millis(100);

pub(super) struct Term {
    pub(super) host: Rc<Host>,
    pub(super) replica: Rc<Replica>,
    pub(super) number: u64,
    participant: RefCell<Participant>,
    updated: Signal,
    /// The version of the catalog that the tables follow.
    followed: Cell<u64>,
}

/// The result of a step that is not repeated if it is declined.
pub(super) fn unrepeated<T>(answer: Answer<T>) -> Result<T> {
    answer.map_err(|declined| match declined {
        Declined::Retry => TableError::Conflict,
        Declined::Failed(error) => error,
    })
}

impl Term {
    pub(super) fn begin(replica: &Rc<Replica>, number: u64) -> Result<Rc<Self>> {
        let host = &replica.host;
        let term = Rc::new(Self {
            host: Rc::clone(host),
            replica: Rc::clone(replica),
            number,
            participant: RefCell::new(Participant::begin(&replica.store.newest(), host.now())?),
            updated: Signal::default(),
            followed: Cell::new(0),
        });
        host.world.summary.borrow_mut().terms += 1;

        if replica.group == ROOT_GROUP {
            host.ledger.borrow_mut().forget_acknowledgements();
            term.keep_up(async |term| {
                Ok(coordinator::tidy(&RootLeader(Rc::clone(&term)), |group| term.host.knows_leader(group))
                    .await?)
            });
        } else {
            term.keep_up(async |term| leader::resolve(&*term, &*term).await);
            term.keep_up(async |term| leader::lift_fences(&*term, &*term).await);
            term.keep_up(async |term| term.follow_catalog().await);
        }
        Ok(term)
    }

    fn keep_up(self: &Rc<Self>, work: impl AsyncFn(Rc<Self>) -> Answer<()> + 'static) {
        let term = Rc::clone(self);
        self.host.spawn(async move {
            while term.replica.leading_term() == Some(term.number) {
                term.host.world.sleep_up_to(2 * UPKEEP_PERIOD).await;
                term.host.check_error("the upkeep", unrepeated(work(Rc::clone(&term)).await));

                // On a full disk, no next term could begin, and this one still answers reads.
                if term.participant.borrow().is_ending() && !term.replica.is_full() {
                    term.replica.drive(|node| node.end_term(term.number));
                }
            }
        });
    }

    /// Follows the catalog until the group is not behind the sender of a request.
    pub(super) async fn catch_up(&self, catalog: u64) -> Answer<()> {
        if self.followed.get() >= catalog {
            return Ok(());
        }
        let followed = if self.host.catalog()?.version < catalog {
            self.follow_current_catalog().await
        } else {
            self.follow_catalog().await
        };

        // The request itself has had no effect.
        followed.map_err(|_| Declined::Retry)
    }

    async fn follow_catalog(&self) -> Answer<()> {
        let catalog = self.host.catalog()?;
        if self.followed.get() >= catalog.version {
            return Ok(());
        }

        let changes = || catalog.changes_for(self.replica.group, &self.newest().records);
        if !changes().is_empty() {
            let _lock = leader::lock_group(self).await?;
            let logged = self.log(&[], changes(), None).await;
            if logged.as_ref().is_err_and(TableError::is_outcome_unknown) {
                self.update(Participant::end);
            }
            logged?;
        }
        self.followed.update(|followed| followed.max(catalog.version));
        Ok(())
    }
}

impl Leader for Term {
    fn now(&self) -> Duration {
        self.host.now()
    }

    fn update<T>(&self, change: impl FnOnce(&mut Participant) -> T) -> T {
        self.participant
            .borrow_mut()
            .change_and_wake(change, || self.host.world.executor.notify(&self.updated))
    }

    async fn wait_until(
        &self,
        timeout: Duration,
        mut condition: impl FnMut(&mut Participant) -> bool,
    ) -> bool {
        let world = &self.host.world;
        let end = self.now().saturating_add(timeout);
        let mut holds = || condition(&mut self.participant.borrow_mut());
        while !world.executor.wait_for(&self.updated, CHECK_PERIOD, &mut holds).await {
            if self.now() >= end {
                return false;
            }
        }
        world.preempt().await;
        true
    }

    fn newest(&self) -> GroupState {
        self.replica.store.newest()
    }

    fn freeze(&self) -> GroupState {
        self.newest()
    }

    fn earlier(&self, decision: u64) -> Option<GroupState> {
        self.replica.store.history.borrow().through(decision)
    }

    fn tables(&self) -> &LocalShards {
        &self.replica.store.tables
    }

    async fn confirm(&self) -> Answer<()> {
        let is_leading = self.replica.confirm(self.number).await;
        self.host.world.preempt().await;
        if is_leading { Ok(()) } else { Err(Declined::Retry) }
    }

    async fn log(&self, rows: &[TableRows], batch: Batch, reads: Option<Fork>) -> Result<bool> {
        loop {
            let fork = reads.clone().unwrap_or_else(|| Fork::new(self.newest().trees));
            let mut whole = self.tables().rows_as_batch(fork.snapshot().as_ref(), rows)?;
            whole.extend(&batch);
            if self.replica.group == ROOT_GROUP {
                rows.iter().flat_map(|(_, rows)| rows).for_each(|(key, _)| whole.push(CHANGE_LOG, key));
            }

            let is_logged = self.replica.append_if(self.number, whole, fork.read_set()).await?;
            self.host.world.preempt().await;
            if is_logged || reads.is_some() {
                return Ok(is_logged);
            }
        }
    }

    fn stop(&self, broken: BrokenInvariant) -> Declined {
        self.replica.fail(broken.promise());
        Declined::Retry
    }
}

impl Root for Term {
    async fn outcomes(&self, commits: &[CommitId]) -> Vec<Result<Option<u64>>> {
        join_all(commits.iter().map(|commit| self.host.ask_outcome(*commit))).await
    }

    async fn current_decisions(&self) -> Answer<Decisions> {
        let root = self.host.current_root().await?;
        Ok(DecisionLog::load(root.as_ref())?.of_group(self.replica.group))
    }

    async fn follow_current_catalog(&self) -> Answer<()> {
        self.host.current_root().await?;
        self.follow_catalog().await
    }
}
