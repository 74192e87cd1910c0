//! A state of the root and the groups, as one reader or one attempt of a transaction sees it.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::sync::Arc;

use photondb_protocol::moment::{self, Attempt};
use photondb_protocol::{BarrierRequest, Cut, DecisionLog, ROOT_GROUP, ViewId, leader};
use photondb_router::Access;
use photondb_storage::{Fork, Snapshot};
use photondb_table::TableError;

use super::calls::Address;
use super::catalog::{Catalog, Home};
use super::executor::join_all;
use super::host::{Host, server_id};
use super::replica::Replica;
use super::tables::{Query, Rows, Table};
use super::world::GROUPS;
use super::{GroupMistake, Result};

pub(super) struct View {
    pub(super) host: Rc<Host>,
    pub(super) id: ViewId,
    pub(super) root: Fork,
    /// Also the root, if a table was read there.
    pub(super) groups_read: BTreeSet<u64>,
    /// Whether one of its states lacks a prepared commit.
    pub(super) is_in_doubt: bool,
    /// How a group is pinned at its first read.
    cut: Cut,
    /// For each group, the server that keeps something for the view.
    holders: BTreeMap<u64, u64>,
    pinned: BTreeSet<u64>,
}

/// The result of a query.
#[derive(Default)]
pub(super) struct Found {
    pub(super) rows: Rows,
    /// For the judge: the other rows of the same states, if an index was used. They do not count as read.
    pub(super) passed_over: Rows,
}

impl View {
    pub(super) fn new(host: &Rc<Host>, cut: Cut, root: Arc<dyn Snapshot>) -> Self {
        let id = ViewId { server: server_id(host.number), number: host.world.executor.next_number() };
        host.views.borrow_mut().insert(id.number);
        Self {
            host: Rc::clone(host),
            id,
            root: Fork::new(root),
            groups_read: BTreeSet::new(),
            is_in_doubt: false,
            cut,
            holders: BTreeMap::new(),
            pinned: BTreeSet::new(),
        }
    }

    /// A view that pins each group at its first read.
    pub(super) async fn lazy(host: &Rc<Host>, cut: Cut) -> Result<Self> {
        Ok(Self::new(host, cut, host.current_root().await?))
    }

    /// One moment in all groups.
    pub(super) async fn moment(host: &Rc<Host>) -> Result<Self> {
        moment::take(|| Self::new(host, Cut::AtDecision, host.root().store.newest().trees)).await
    }

    /// Positions in the logs of all groups. After a conflict, the groups are paused first.
    pub(super) async fn for_feed(host: &Rc<Host>) -> Result<Self> {
        // Conflicts are too rare to be the only way to a pause.
        if host.world.one_in(2) {
            let mut view = Self::lazy(host, Cut::LoggedAtDecision).await?;
            match view.pin_logged().await {
                Err(TableError::Conflict) => {}
                pinned => return pinned.map(|()| view),
            }
        }

        let mut view = Self::new(host, Cut::LoggedAtDecision, host.root().store.newest().trees);
        let id = view.id;
        let pause = |group| {
            host.ask(group, async move |replica| {
                leader::pause(&*replica.term()?, id);
                Ok((replica.host.number, ()))
            })
        };
        view.note_holders(&GROUPS, join_all(GROUPS.into_iter().map(pause)).await)?;

        view.root = Fork::new(host.current_root().await?);
        view.pin_logged().await?;
        Ok(view)
    }

    /// A backup takes its cuts in the same way, so the increments of the run end at these positions.
    async fn pin_logged(&mut self) -> Result<()> {
        let is_cut = self.host.is_upgraded();
        let indexes = self.pin_groups(&GROUPS, Cut::LoggedAtDecision).await?;
        if is_cut {
            let root = photondb_replica::Replica::index_of(self.root.base().as_ref())?;
            self.host.world.backup.borrow_mut().add_cut(root, indexes);
        }
        Ok(())
    }

    pub(super) fn address(&self, group: u64) -> Address {
        Address { group, server: self.holders.get(&group).copied() }
    }

    fn catalog(&self) -> Result<Catalog> {
        if self.host.world.makes(GroupMistake::ReadNewestHome) {
            return self.host.catalog();
        }
        Catalog::load(self.root.base().as_ref())
    }

    pub(super) fn home(&self, table: Table) -> Result<Home> {
        Ok(self.catalog()?.home(table).clone())
    }

    /// Notes the servers that have answered for some groups, even if others have failed.
    fn note_holders<T>(&mut self, groups: &[u64], answers: Vec<Result<(u64, T)>>) -> Result<Vec<T>> {
        for (group, answer) in groups.iter().zip(&answers) {
            if let Ok((server, _)) = answer {
                self.holders.insert(*group, *server);
            }
        }
        answers.into_iter().map(|answer| Ok(answer?.1)).collect()
    }

    /// Returns the indexes of their states.
    pub(super) async fn pin_groups(&mut self, groups: &[u64], cut: Cut) -> Result<Vec<u64>> {
        let id = self.id;
        let log = DecisionLog::load(self.root.base().as_ref())?;
        let is_upgraded = self.host.is_upgraded();
        // A frozen state cannot follow the catalog any more.
        let catalog = if matches!(cut, Cut::AtBarrier) { 0 } else { self.catalog()?.version };

        let pin = |&group: &u64| {
            let decisions = log.of_group(group);
            let cut = cut.clone();
            self.host.call(self.address(group), Access::AtLeader, async move |replica| {
                let term = replica.term()?;
                term.catch_up(catalog).await?;
                let pin = if is_upgraded {
                    leader::pin(&*term, id, &cut, &decisions).await?
                } else {
                    leader::pin_settled(&*term, matches!(cut, Cut::AtDecision).then_some(decisions.through))
                        .await?
                };

                // The slower of two sendings must not replace a state that has been read.
                let mut pins = replica.pins.borrow_mut();
                let pin = pins.entry(id).or_insert_with(|| Rc::new(pin.recording_reads()));

                // A table may have arrived. A commit needs no decision to change it together with another one of this group, and the
                // view would see only that other half.
                if matches!(cut, Cut::AtDecision | Cut::LoggedAtDecision)
                    && pin.state.records.catalog > catalog
                    && !replica.host.world.makes(GroupMistake::IgnoreLaterMoves)
                {
                    return Err(TableError::Conflict.into());
                }
                Ok((replica.host.number, (pin.state.index, pin.is_in_doubt)))
            })
        };
        let answers = join_all(groups.iter().map(pin)).await;
        let states = self.note_holders(groups, answers)?;
        self.host
            .world
            .note(self.host.number, format_args!("view {} pins {groups:?}, {cut:?}: {states:?}", id.number));

        self.pinned.extend(groups);
        self.is_in_doubt |= states.iter().any(|(_, is_in_doubt)| *is_in_doubt);
        Ok(states.into_iter().map(|(index, _)| index).collect())
    }

    pub(super) async fn read(&mut self, table: Table, query: Query) -> Result<Found> {
        let home = self.home(table)?;
        let mut groups = home.groups.clone();
        if let Query::Keys(keys) = &query {
            groups.retain(|group| keys.iter().any(|key| home.group_of(*key) == *group));
        }
        self.groups_read.extend(&groups);
        if groups == [ROOT_GROUP] {
            return find(&self.root, table, &query);
        }

        let missing: Vec<_> = groups.iter().copied().filter(|group| !self.pinned.contains(group)).collect();
        if !missing.is_empty() {
            self.pin_groups(&missing, self.cut.clone()).await?;
        }

        let id = self.id;
        let read = |group| {
            let query = query.clone();
            self.host.call(self.address(group), Access::Pinned, async move |replica| {
                Ok(read_pinned(&replica, id, table, &query)?)
            })
        };
        let mut all = Found::default();
        for part in join_all(groups.into_iter().map(read)).await {
            let part = part?;
            all.rows.extend(part.rows);
            all.passed_over.extend(part.passed_over);
        }

        if *self.host.catalog()?.home(table) != home {
            self.host.world.summary.borrow_mut().reads_across_moves += 1;
        }
        Ok(all)
    }
}

fn read_pinned(replica: &Replica, view: ViewId, table: Table, query: &Query) -> Result<Found> {
    let pin = replica.pin(view)?;
    pin.state.records.served(table.id())?;
    find(pin.fork.as_ref().ok_or(TableError::Conflict)?, table, query)
}

fn find(fork: &Fork, table: Table, query: &Query) -> Result<Found> {
    let rows = table.read(fork.snapshot().as_ref(), query)?;
    let Query::Lengths(lengths) = query else { return Ok(Found { rows, passed_over: Rows::new() }) };

    let all = table.read(fork.base().as_ref(), &Query::Range(table.keys()))?;
    let (matching, passed_over): (Rows, Rows) =
        all.into_iter().partition(|(_, row)| lengths.contains(&row.length()));
    assert_eq!(rows, matching, "an index agrees with the rows of its state");
    Ok(Found { rows, passed_over })
}

impl Attempt for View {
    fn ticket(&self) -> u64 {
        self.host.world.now_us() + self.host.skew_us.get()
    }

    async fn set_barriers(&mut self, request: BarrierRequest) -> Result<Vec<u64>> {
        if self.host.world.makes(GroupMistake::SkipBarriers) {
            return Ok(Vec::new());
        }

        let id = self.id;
        let catalog = self.catalog()?.version;
        let set = |group| {
            self.host.ask(group, async move |replica| {
                let term = replica.term()?;
                term.catch_up(catalog).await?;
                Ok((replica.host.number, leader::set_barrier(&*term, id, request).await?))
            })
        };
        let answers = join_all(GROUPS.into_iter().map(set)).await;
        self.note_holders(&GROUPS, answers)
    }

    async fn current_root(&mut self) -> Result<Arc<dyn Snapshot>> {
        self.host.current_root().await
    }

    async fn pin(&mut self, root: Arc<dyn Snapshot>) -> Result<Vec<u64>> {
        self.root = Fork::new(root);
        let frozen: Vec<_> = self.holders.keys().copied().collect();
        self.pin_groups(&frozen, Cut::AtBarrier).await
    }
}

impl Drop for View {
    fn drop(&mut self) {
        let id = self.id;
        self.host.views.borrow_mut().remove(&id.number);
        for (&group, &server) in &self.holders {
            let release = move |holder: Rc<Host>| {
                let Some(replica) = holder.replica(group) else { return };
                replica.pins.borrow_mut().remove(&id);
                if let Ok(term) = replica.term() {
                    leader::abandon(&*term, id);
                }
            };
            self.host.send(server, Box::new(release));
        }
    }
}
