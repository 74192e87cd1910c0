//! A state of the root and the groups, as one read, one snapshot or one attempt of a transaction sees it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, OnceLock};

use photondb_base::{BrokenInvariant, GroupId, TableId, invariant};
use photondb_catalog::ServerId;
use photondb_storage::Snapshot;
use photondb_table::{PartitionedTable, ReadMode, TableError, ViewKind};

use crate::moment::{self, Extent};
use crate::session::{GroupRead, Keeping, PinRequest, Reply, Session, Shared, Target};
use crate::{Cut, DecisionLog, Result, TableVersion};

/// A table, and the groups in which a reader looks for it.
#[derive(Clone, Debug)]
pub struct TableHome {
    /// The table.
    pub table: TableVersion,
    /// All its groups, or the only one that a feed follows.
    pub groups: Vec<GroupId>,
}

impl From<&PartitionedTable> for TableHome {
    fn from(table: &PartitionedTable) -> Self {
        Self { table: table.into(), groups: table.layout.groups().collect() }
    }
}

/// A snapshot of the root, and a state of each group that has been pinned since. Dropping it ends its holds.
pub struct View<S: Session> {
    pub(crate) session: S,
    kind: ViewKind,
    /// Has its decisions, and the homes of its tables.
    pub(crate) root: Arc<dyn Snapshot>,
    /// The version of the catalog that its groups must have followed.
    pub(crate) catalog: u64,
    /// How a group is pinned when it is first read. Only leaders follow this; other targets provide what they have applied.
    cut: Cut,
    target: Target,
    pins: S::Shared<BTreeMap<GroupId, Pinned>>,
    /// The groups in which it has a barrier, a pause or a reservation, with their servers.
    pub(crate) holds: S::Shared<BTreeMap<GroupId, ServerId>>,
    /// The groups that were pinned at one moment with `root`.
    pub(crate) moment: Option<Extent>,
    /// Takes over if the first read of a [`ViewKind::OneGroup`] was in doubt.
    replacement: OnceLock<Box<Self>>,
    tables: S::Shared<BTreeMap<TableId, TableHome>>,
}

/// The state that a server keeps for a view.
#[derive(Clone, Copy)]
struct Pinned {
    server: ServerId,
    index: u64,
    is_read: bool,
    is_in_doubt: bool,
}

/// The results of some queries, each with the server that has given it.
type Answers<S> = Vec<(ServerId, <S as Session>::Output)>;

fn keeping(kind: ViewKind) -> Keeping {
    if matches!(kind, ViewKind::Read(_)) { Keeping::Nothing } else { Keeping::States }
}

impl<S: Session> View<S> {
    /// A view on the server of `origin`, with exactly those joint commits that `root` has decided.
    pub fn new(origin: &S, kind: ViewKind, root: Arc<dyn Snapshot>) -> Self {
        let keeping = keeping(kind);
        Self {
            session: origin.open(keeping),
            kind,
            root,
            // A later read may concern any table.
            catalog: if keeping == Keeping::States { origin.newest_catalog() } else { 0 },
            cut: if kind == ViewKind::Write { Cut::Newest } else { Cut::AtDecision },
            target: if kind == ViewKind::Read(ReadMode::Outdated) { Target::Nearest } else { Target::Leader },
            pins: Default::default(),
            holds: Default::default(),
            moment: None,
            replacement: OnceLock::new(),
            tables: Default::default(),
        }
    }

    /// The newest state of each group.
    pub fn newest(origin: &S) -> Self {
        Self::new(origin, ViewKind::Snapshot, origin.newest_root()).with_cut(Cut::Newest)
    }

    /// What one server has applied.
    pub fn of_replica(origin: &S, server: ServerId) -> Self {
        let mut view = Self::newest(origin);
        view.target = Target::Server(server);
        view
    }

    /// Changes how a group is pinned when it is first read.
    #[must_use]
    pub fn with_cut(mut self, cut: Cut) -> Self {
        self.cut = cut;
        self
    }

    /// Makes the groups that are pinned from now on follow a version of the catalog first.
    pub fn require_catalog(&mut self, version: u64) {
        self.catalog = version;
    }

    /// Its way to the groups.
    pub fn session(&self) -> &S {
        &self.session
    }

    /// What it is for.
    pub fn kind(&self) -> ViewKind {
        self.kind
    }

    /// Its snapshot of the root.
    pub fn root(&self) -> &Arc<dyn Snapshot> {
        &self.root
    }

    /// Whether its groups record what is read.
    pub fn records_reads(&self) -> bool {
        matches!(self.kind, ViewKind::Transaction | ViewKind::Write)
    }

    /// Runs a query about a table in each of some of its groups.
    pub async fn read(&self, home: &TableHome, queries: &[(GroupId, S::Query)]) -> Result<Answers<S>> {
        // One state of one group has no half transaction, whichever it is.
        if keeping(self.kind) == Keeping::Nothing && queries.len() == 1 {
            return self.send(&Cut::Newest, Some(home.table), with_queries(queries)).await;
        }
        if let Some(replacement) = self.replacement.get() {
            return replacement.read_in_home(home, queries).await;
        }

        let may_be_replaced = self.kind == ViewKind::OneGroup && self.pins.lock().is_empty();
        let answers = self.read_in_home(home, queries).await?;
        if !(may_be_replaced && self.is_in_doubt()) {
            return Ok(answers);
        }

        let extent =
            || Extent { included: queries.iter().map(|(group, _)| *group).collect(), ..Extent::default() };
        let root = || Ok(self.session.newest_root());
        let replacement = moment::take(&self.session, ViewKind::Snapshot, &extent, &root).await?;
        self.replacement.get_or_init(|| Box::new(replacement)).read_in_home(home, queries).await
    }

    async fn read_in_home(&self, home: &TableHome, queries: &[(GroupId, S::Query)]) -> Result<Answers<S>> {
        self.enter(home, queries.iter().map(|(group, _)| *group)).await?;
        self.send(&self.cut, Some(home.table), with_queries(queries)).await
    }

    /// Runs a query about the trees of a group, wherever the tables are at home. The group must have `table`, if that is given.
    pub async fn read_trees(
        &self,
        group: GroupId,
        table: Option<TableVersion>,
        query: &S::Query,
    ) -> Result<S::Output> {
        Ok(self.send(&self.cut, table, vec![(group, Some(query))]).await?.swap_remove(0).1)
    }

    /// Pins some groups of a table. They count as read, even if the query that follows fails.
    pub async fn pin_table(&self, home: &TableHome, groups: &[GroupId]) -> Result<()> {
        self.enter(home, groups.iter().copied()).await?;
        self.pin_at(&self.cut, Some(home.table), groups.iter().copied()).await
    }

    /// Pins the groups of a table at positions of their logs, and returns these. They must not have been read before.
    pub async fn pin_positions(&self, home: &TableHome) -> Result<BTreeMap<GroupId, u64>> {
        self.note_table(home)?;
        let cut = if matches!(self.cut, Cut::Newest) { Cut::LoggedNewest } else { Cut::LoggedAtDecision };
        self.pin_at(&cut, Some(home.table), home.groups.iter().copied()).await?;

        let mut positions = self.indexes();
        positions.retain(|group, _| home.groups.contains(group));
        Ok(positions)
    }

    /// Pins some groups as their first reads would.
    pub async fn pin(&self, groups: impl IntoIterator<Item = GroupId>) -> Result<()> {
        self.pin_at(&self.cut, None, groups).await
    }

    /// Pins those of some groups that are not pinned yet. They must have `table`, if that is given.
    pub async fn pin_at(
        &self,
        cut: &Cut,
        table: Option<TableVersion>,
        groups: impl IntoIterator<Item = GroupId>,
    ) -> Result<()> {
        let missing = groups.into_iter().filter(|group| !self.pins.lock().contains_key(group));
        let missing: Vec<_> = missing.map(|group| (group, None)).collect();
        if missing.is_empty() { Ok(()) } else { self.send(cut, table, missing).await.map(drop) }
    }

    /// Must precede each read of a table in some groups.
    async fn enter(&self, home: &TableHome, mut groups: impl Iterator<Item = GroupId> + Clone) -> Result<()> {
        self.note_table(home)?;
        check_in_home(home, groups.clone()).map_err(|broken| self.session.give_up(broken))?;

        let is_left_out =
            |group: &GroupId| self.moment.as_ref().is_some_and(|it| it.left_out.contains(group));
        if let Some(lost) = groups.find(is_left_out) {
            // This reports the outage. If that has ended, only a new moment can include the group.
            Self::newest(&self.session).pin([lost]).await?;
            return Err(TableError::Conflict);
        }
        Ok(())
    }

    fn note_table(&self, home: &TableHome) -> Result<()> {
        let mut tables = self.tables.lock();
        if tables.get(&home.table.id).is_none_or(|known| known.groups != home.groups) {
            self.check_home(self.root.as_ref(), home)?;
            tables.insert(home.table.id, home.clone());
        }
        Ok(())
    }

    /// Fails unless a table is in these groups in a snapshot of the root. Rows that a move has copied carry no decision, so another
    /// home could show half a transaction.
    pub(crate) fn check_home(&self, root: &dyn Snapshot, home: &TableHome) -> Result<()> {
        let stored = self.session.home_in(root, home.table.id)?;
        if home.groups.iter().all(|group| stored.contains(group)) { Ok(()) } else { Err(TableError::Moved) }
    }

    /// Runs queries, and pins the groups that are not pinned yet at `cut`.
    pub(crate) async fn send(
        &self,
        cut: &Cut,
        table: Option<TableVersion>,
        queries: Vec<(GroupId, Option<&S::Query>)>,
    ) -> Result<Answers<S>> {
        let reads = self.requests(cut, table, &queries)?;
        let is_pinning_at_leaders =
            self.target == Target::Leader && reads.iter().any(|read| read.pin.is_some());
        let mut replies = self.session.read(reads).await;
        check_complete(queries.len(), replies.len()).map_err(|broken| self.session.give_up(broken))?;

        if is_pinning_at_leaders && matches!(cut, Cut::AtDecision | Cut::LoggedAtDecision) {
            let followed = replies.iter().flatten().map(|(_, reply)| reply.catalog).max();
            self.check_catalog(followed.unwrap_or(0)).await?;
        }

        // Each state is noted, also if another group has failed.
        for ((group, _), result) in queries.iter().zip(&mut replies) {
            if let Ok((server, reply)) = result
                && let Err(error) = self.note_pin(*group, *server, reply, table)
            {
                *result = Err(error);
            }
        }
        replies.into_iter().map(|result| result.map(|(server, reply)| (server, reply.result))).collect()
    }

    fn requests<'a>(
        &self,
        cut: &Cut,
        table: Option<TableVersion>,
        queries: &[(GroupId, Option<&'a S::Query>)],
    ) -> Result<Vec<GroupRead<'a, S::Query>>> {
        let mut pins = self.pins.lock();
        let is_pinning = queries.iter().any(|(group, _)| !pins.contains_key(group));
        let log = if is_pinning { DecisionLog::load(self.root.as_ref())? } else { DecisionLog::default() };

        let mut reads = Vec::with_capacity(queries.len());
        for &(group, query) in queries {
            if let Some(pinned) = pins.get_mut(&group) {
                pinned.is_read = true;
                reads.push(GroupRead {
                    group,
                    target: Target::Server(pinned.server),
                    pin: None,
                    table,
                    query,
                });
                continue;
            }

            let pin = PinRequest {
                cut: (self.target == Target::Leader).then(|| cut.clone()),
                decisions: log.of_group(group),
                catalog: self.catalog,
                records_reads: self.records_reads(),
            };
            let target = self.holds.lock().get(&group).map_or(self.target, |server| Target::Server(*server));
            reads.push(GroupRead { group, target, pin: Some(pin), table, query });
        }
        Ok(reads)
    }

    /// Fails if a group has followed a later catalog than that of the view. A table may have arrived there, and a commit needs no
    /// decision to change it together with another one of the group. The view would see only that other half.
    async fn check_catalog(&self, followed: u64) -> Result<()> {
        let session = &self.session;
        if session.catalog_in(self.root.as_ref())? >= followed {
            return Ok(());
        }

        // An emergency repair can set the catalog back.
        let is_lost =
            session.catch_up().await && session.catalog_in(session.newest_root().as_ref())? < followed;
        if is_lost { Ok(()) } else { Err(TableError::Conflict) }
    }

    fn note_pin(
        &self,
        group: GroupId,
        server: ServerId,
        reply: &Reply<S::Output>,
        table: Option<TableVersion>,
    ) -> Result<()> {
        if keeping(self.kind) == Keeping::Nothing {
            return Ok(());
        }
        let Reply { index, is_in_doubt, .. } = *reply;
        let mut pins = self.pins.lock();
        let first = pins.entry(group).or_insert(Pinned { server, index, is_read: false, is_in_doubt });
        first.is_read |= table.is_some();

        // Two threads can pin a group at the same time. One server gives both the same state, but its successor has another.
        if (first.server, first.index) == (server, index) { Ok(()) } else { Err(TableError::Conflict) }
    }

    /// Notes the servers that hold something back in some groups, even if others have failed.
    pub(crate) fn note_holds<T>(
        &self,
        groups: &BTreeSet<GroupId>,
        results: Vec<Result<(ServerId, T)>>,
    ) -> Result<Vec<T>> {
        for (group, result) in groups.iter().zip(&results) {
            if let Ok((server, _)) = result {
                self.holds.lock().insert(*group, *server);
            }
        }
        results.into_iter().map(|result| Ok(result?.1)).collect()
    }

    /// Ends its barriers, pauses and reservations.
    pub fn end_holds(&self) {
        let holds = std::mem::take(&mut *self.holds.lock());
        holds.into_values().for_each(|server| self.session.end_holds(server));
    }

    /// The index of the pinned state of each group.
    pub fn indexes(&self) -> BTreeMap<GroupId, u64> {
        self.pins.lock().iter().map(|(group, pinned)| (*group, pinned.index)).collect()
    }

    /// The groups that have been read, in ascending order, with the servers that keep their states.
    pub fn read_groups(&self) -> Vec<(GroupId, ServerId)> {
        let pins = self.pins.lock();
        pins.iter()
            .filter(|(_, pinned)| pinned.is_read)
            .map(|(group, pinned)| (*group, pinned.server))
            .collect()
    }

    pub(crate) fn read_tables(&self) -> Vec<TableHome> {
        self.tables.lock().values().cloned().collect()
    }

    /// Whether its groups and the root had their states at the same moment.
    pub(crate) fn is_moment(&self) -> bool {
        self.moment.as_ref().is_some_and(|extent| self.pins.lock().keys().eq(&extent.included))
    }

    /// Whether it may lack a joint commit that came before a write which it has in the same group.
    pub(crate) fn is_in_doubt(&self) -> bool {
        self.pins.lock().values().any(|pinned| pinned.is_in_doubt)
    }
}

impl<S: Session> Drop for View<S> {
    fn drop(&mut self) {
        self.end_holds();
    }
}

fn with_queries<Q>(queries: &[(GroupId, Q)]) -> Vec<(GroupId, Option<&Q>)> {
    queries.iter().map(|(group, query)| (*group, Some(query))).collect()
}

fn check_in_home(home: &TableHome, groups: impl Iterator<Item = GroupId>) -> Result<(), BrokenInvariant> {
    for group in groups {
        invariant!(
            home.groups.contains(&group),
            "group {group} is in the home of the table that a view reads there"
        );
    }
    Ok(())
}

pub(crate) fn check_complete(requests: usize, results: usize) -> Result<(), BrokenInvariant> {
    invariant!(results == requests, "each of {requests} groups has an answer or an error");
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn planted_mistakes_break_the_invariants() {
        let home = TableHome {
            table: TableVersion { id: TableId(1), version: 1 },
            groups: vec![GroupId(4), GroupId(5)],
        };
        assert!(check_in_home(&home, [GroupId(5)].into_iter()).is_ok());
        assert!(check_in_home(&home, [GroupId(5), GroupId(6)].into_iter()).is_err());

        assert!(check_complete(2, 2).is_ok());
        assert!(check_complete(2, 1).is_err());
    }
}
