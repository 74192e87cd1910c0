//! A state of the groups, as one read, one snapshot or one transaction sees it.

use std::collections::{BTreeMap, HashMap};
use std::ops::Bound;
use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use parking_lot::Mutex;
use photondb_base::{IndexId, LogId, LogPosition, LogPositions, TableId};
use photondb_catalog::{ServerId, stored_partitions, stored_version};
use photondb_datum::Datum;
use photondb_protocol::{Cut, DecisionLog, TableVersion, decoded, encoded};
use photondb_storage::{KeyRange, Snapshot, TreeId};
use photondb_table::{
    ByteForm, Commit, DatumRange, JointCommit, NarrowOp, Narrowed, Overlay, PartitionView, PartitionedTable,
    Partitions, ReadMode, ReadOp, RivalScope, ShardStream, Source, StoredRow, SurveyOp, TableError, Types,
    ViewKind,
};

use crate::Result;
use crate::calls::{Call, Target};
use crate::director::moves::failure;
use crate::environment::Lane;
use crate::groups::{Groups, Lease};
use crate::message::{Frame, Freshness, Page, Pinning, Query, ReadReply, ReadRequest, Request};

use super::moment::{self, Extent};
use super::plan::{by_group, divide};
use super::{commit, merge};

pub(crate) struct View {
    pub(super) groups: Arc<Groups>,
    kind: ViewKind,
    /// Has its decisions, and the homes of its tables.
    pub(super) root: Arc<dyn Snapshot>,
    pub(super) root_term: Option<u64>,
    /// The version of the catalog that its groups must have followed.
    pub(super) catalog: u64,
    /// `None` if the groups keep nothing, because it is read once.
    lease: Option<Lease>,
    /// How a group is pinned when it is first read. Only leaders follow this; other targets provide what they have applied.
    cut: Cut,
    target: Target,
    pins: Mutex<BTreeMap<u64, Pinned>>,
    /// The groups in which it has a barrier, a pause or a reservation, with their servers.
    pub(super) holds: Mutex<BTreeMap<u64, ServerId>>,
    /// The groups that were pinned at one moment with `root`.
    pub(super) moment: Option<Extent>,
    /// Takes over if the first read of a [`ViewKind::OneGroup`] was in doubt.
    replacement: OnceLock<Box<Self>>,
    tables: Mutex<BTreeMap<TableId, PartitionedTable>>,
    /// The first rows of a transaction's last scan. It often writes them next, and then need not fetch them again.
    scanned: Mutex<HashMap<(TableId, Bytes), Datum>>,
}

/// The state that a server keeps for a view.
#[derive(Clone, Copy)]
struct Pinned {
    server: ServerId,
    index: u64,
    is_read: bool,
    is_in_doubt: bool,
}

/// Fails unless a table is in these groups in a snapshot of the root. Rows that a move has copied carry no decision, so another
/// home could show half a transaction.
pub(super) fn check_home(root: &dyn Snapshot, table: &PartitionedTable) -> Result<()> {
    let home = stored_partitions(root, table.id).map_err(failure)?;
    if home.is_some_and(|home| home.groups().contains(&table.layout.first)) {
        Ok(())
    } else {
        Err(TableError::Moved)
    }
}

impl View {
    pub(crate) fn new(groups: &Arc<Groups>, kind: ViewKind, root: Arc<dyn Snapshot>) -> Self {
        let lease = (!matches!(kind, ViewKind::Read(_))).then(|| groups.lease());
        Self {
            groups: Arc::clone(groups),
            kind,
            root,
            root_term: None,
            // A later read may concern any table.
            catalog: if lease.is_some() { groups.env.catalog_version() } else { 0 },
            lease,
            cut: if kind == ViewKind::Write { Cut::Newest } else { Cut::AtDecision },
            target: if kind == ViewKind::Read(ReadMode::Outdated) { Target::Nearest } else { Target::Leader },
            pins: Mutex::default(),
            holds: Mutex::default(),
            moment: None,
            replacement: OnceLock::new(),
            tables: Mutex::default(),
            scanned: Mutex::default(),
        }
    }

    pub(super) fn in_root_term(mut self, root_term: Option<u64>) -> Self {
        self.root_term = root_term;
        self
    }

    /// The newest state of each group.
    pub(super) fn newest(groups: &Arc<Groups>) -> Self {
        let mut view = Self::new(groups, ViewKind::Snapshot, groups.env.root_snapshot());
        view.cut = Cut::Newest;
        view
    }

    /// What one server has applied.
    pub(crate) fn of_replica(groups: &Arc<Groups>, server: ServerId) -> Self {
        let mut view = Self::newest(groups);
        view.target = Target::Server(server);
        view
    }

    pub(super) fn id(&self) -> u64 {
        self.lease.as_ref().map_or(0, |lease| lease.id)
    }

    fn records_reads(&self) -> bool {
        matches!(self.kind, ViewKind::Transaction | ViewKind::Write)
    }

    /// Must precede each read of a table.
    fn enter(&self, table: &PartitionedTable) -> Result<()> {
        let mut tables = self.tables.lock();
        if tables.get(&table.id).is_none_or(|known| known.layout.first != table.layout.first) {
            check_home(self.root.as_ref(), table)?;
            tables.insert(table.id, table.clone());
        }
        Ok(())
    }

    /// Runs a query about a table in each of some groups. Returns the results with their servers.
    pub(super) fn ask<T: ByteForm>(
        &self,
        table: &PartitionedTable,
        queries: &[(u64, Query)],
    ) -> Result<Vec<(ServerId, T)>> {
        let version = Some(table.into());
        if self.lease.is_none() && queries.len() == 1 {
            return self.ask_at(&Cut::Newest, version, queries);
        }
        if let Some(replacement) = self.replacement.get() {
            return replacement.ask(table, queries);
        }

        self.enter(table)?;
        let groups = || queries.iter().map(|(group, _)| *group);
        if let Some(lost) =
            groups().find(|group| self.moment.as_ref().is_some_and(|it| it.left_out.contains(group)))
        {
            // This reports the outage. If that has ended, only a new moment can include the group.
            Self::newest(&self.groups).pin_groups(None, [lost].into_iter())?;
            return Err(TableError::Conflict);
        }
        if self.records_reads() && queries.iter().any(|(_, query)| query.runs_program()) {
            // A query can catch the error of a program, whose reads must be validated nevertheless.
            self.pin_groups(version, groups())?;
        }

        let may_be_replaced = self.kind == ViewKind::OneGroup && self.pins.lock().is_empty();
        let answers = self.ask_at(&self.cut, version, queries)?;
        if may_be_replaced && self.is_in_doubt() {
            let extent = || Extent { included: groups().collect(), ..Extent::default() };
            let root = || Ok(self.groups.env.root_snapshot());
            let replacement = moment::take(&self.groups, ViewKind::Snapshot, &extent, &root)?;
            return self.replacement.get_or_init(|| Box::new(replacement)).ask(table, queries);
        }
        Ok(answers)
    }

    /// Runs queries, and pins the groups that are not pinned yet at `cut`.
    pub(super) fn ask_at<T: ByteForm>(
        &self,
        cut: &Cut,
        table: Option<TableVersion>,
        queries: &[(u64, Query)],
    ) -> Result<Vec<(ServerId, T)>> {
        let mut pins = self.pins.lock();
        let is_pinning = queries.iter().any(|(group, _)| !pins.contains_key(group));
        let log = if is_pinning { DecisionLog::load(self.root.as_ref())? } else { DecisionLog::default() };
        let sends_decisions =
            is_pinning && self.target == Target::Leader && self.groups.has_parallel_commits();

        let mut calls = Vec::with_capacity(queries.len());
        for (group, query) in queries {
            pins.entry(*group).and_modify(|pinned| pinned.is_read = true);
            let keeper = pins.get(group).map(|pinned| pinned.server);
            let decisions = log.of_group(*group);
            let read = ReadRequest {
                view: self.lease.as_ref().map(|lease| lease.id),
                pinning: keeper.is_none().then(|| self.pinning(cut, decisions.through)),
                table,
                query: encoded(query),
            };

            let request = if sends_decisions {
                Request::ReadAt((read, cut.clone(), decisions))
            } else {
                Request::Read(read)
            };
            let server = keeper.or_else(|| self.holds.lock().get(group).copied());
            calls.push(Call::new(*group, server.map_or(self.target, Target::Server), &request));
        }

        // No other thread may pin the same group meanwhile.
        let mut pins = is_pinning.then_some(pins);
        let replies = if sends_decisions {
            self.groups.call_all::<ReadReply>(&calls)
        } else {
            self.call_without_decisions(&calls)
        };
        if sends_decisions && matches!(cut, Cut::AtDecision | Cut::LoggedAtDecision) {
            self.check_catalog(replies.iter().flatten().map(|(_, reply)| reply.catalog).max().unwrap_or(0))?;
        }

        for ((group, _), reply) in queries.iter().zip(&replies) {
            if let (Some(lease), Some(pins), Ok((server, reply))) = (&self.lease, &mut pins, reply) {
                lease.holders.lock().insert(*server);
                pins.entry(*group).or_insert(Pinned {
                    server: *server,
                    index: reply.index,
                    is_read: table.is_some(),
                    is_in_doubt: reply.is_in_doubt,
                });
            }
        }
        replies
            .into_iter()
            .map(|reply| reply.and_then(|(server, reply)| Ok((server, decoded(reply.result)?))))
            .collect()
    }

    /// Fails if a group has followed a later catalog than that of the view. A table may have arrived there, and a commit needs no
    /// decision to change it together with another one of the group. The view would see only that other half.
    fn check_catalog(&self, followed: u64) -> Result<()> {
        let has_it =
            |root: &dyn Snapshot| Ok::<_, TableError>(stored_version(root).map_err(failure)? >= followed);
        if has_it(self.root.as_ref())? {
            return Ok(());
        }

        // An emergency repair can set the catalog back.
        let is_lost = self.groups.catch_up_with_root() && !has_it(self.groups.env.root_snapshot().as_ref())?;
        if is_lost { Ok(()) } else { Err(TableError::Conflict) }
    }

    fn call_without_decisions(&self, calls: &[Call]) -> Vec<Result<(ServerId, ReadReply)>> {
        let convert =
            |(server, (index, result))| (server, ReadReply { index, is_in_doubt: false, catalog: 0, result });
        self.groups.call_all::<(u64, Bytes)>(calls).into_iter().map(|reply| reply.map(convert)).collect()
    }

    fn pinning(&self, cut: &Cut, last_decision: u64) -> Pinning {
        let freshness = match cut {
            _ if self.target != Target::Leader => Freshness::Outdated,
            Cut::Reserving(_) => Freshness::Held,
            _ => Freshness::Current,
        };
        let decided = matches!(cut, Cut::AtDecision | Cut::LoggedAtDecision).then_some(last_decision);
        Pinning { freshness, decided, catalog: self.catalog, records_reads: self.records_reads() }
    }

    /// Notes the first pages of a scan.
    pub(super) fn note_scanned<'a>(&self, table: TableId, pages: impl Iterator<Item = &'a Page>) {
        if self.records_reads() {
            let rows = pages.flat_map(|page| &page.rows).filter(|row| !row.is_evaluated);
            *self.scanned.lock() = rows
                .filter_map(|row| Some(((table, row.key.clone()), row.results.first()?.clone())))
                .collect();
        }
    }

    fn values<T: ByteForm>(
        &self,
        table: &PartitionedTable,
        queries: impl Iterator<Item = (u64, Query)>,
    ) -> Result<Vec<T>> {
        Ok(self.ask(table, &queries.collect::<Vec<_>>())?.into_iter().map(|(_, value)| value).collect())
    }

    pub(super) fn pin_groups(
        &self,
        table: Option<TableVersion>,
        groups: impl Iterator<Item = u64>,
    ) -> Result<()> {
        self.pin_groups_at(&self.cut, table, groups)
    }

    pub(super) fn pin_groups_at(
        &self,
        cut: &Cut,
        table: Option<TableVersion>,
        groups: impl Iterator<Item = u64>,
    ) -> Result<()> {
        let missing: Vec<_> = groups
            .filter(|group| !self.pins.lock().contains_key(group))
            .map(|group| (group, Query::Nothing))
            .collect();
        if missing.is_empty() { Ok(()) } else { self.ask_at::<()>(cut, table, &missing).map(drop) }
    }

    /// The trees of a group, with their numbers of entries. It must have `table`, if that is given.
    pub(crate) fn trees(&self, group: u64, table: Option<TableVersion>) -> Result<Vec<(TreeId, u64)>> {
        Ok(self.ask_at(&self.cut, table, &[(group, Query::Trees)])?.swap_remove(0).1)
    }

    /// The first entries of a range, which then begins after them. Empty at its end.
    pub(crate) fn entries(
        &self,
        group: u64,
        tree: TreeId,
        range: &mut KeyRange,
    ) -> Result<Vec<(Bytes, Bytes)>> {
        let entries: Vec<(Bytes, Bytes)> =
            self.ask_at(&self.cut, None, &[(group, Query::Entries((tree, range.clone())))])?.swap_remove(0).1;
        if let Some((last, _)) = entries.last() {
            range.start = Bound::Excluded(last.clone());
        }
        Ok(entries)
    }

    /// The index of the pinned state of each group.
    pub(super) fn indexes(&self) -> BTreeMap<u64, u64> {
        self.pins.lock().iter().map(|(group, pinned)| (*group, pinned.index)).collect()
    }

    pub(super) fn read_tables(&self) -> Vec<PartitionedTable> {
        self.tables.lock().values().cloned().collect()
    }

    /// The groups that have been read, with the servers that keep their states.
    pub(super) fn read_groups(&self) -> BTreeMap<u64, Target> {
        self.pins
            .lock()
            .iter()
            .filter(|(_, pinned)| pinned.is_read)
            .map(|(group, pinned)| (*group, Target::Server(pinned.server)))
            .collect()
    }

    fn sum(&self, table: &PartitionedTable, op: &ReadOp, query: fn(ReadOp) -> Query) -> Result<u64> {
        let op = ReadOp { program: None, ..op.clone() };
        if matches!(op.source.unrestricted(), Source::Nearest(_)) {
            return self.read(table, op, None)?.skip(u64::MAX);
        }
        let parts = divide(table.layout, &op)?.into_iter().map(|part| (part.group, query(part.op)));
        Ok(self.values::<u64>(table, parts)?.iter().sum())
    }
}

impl Drop for View {
    fn drop(&mut self) {
        self.end_holds();
    }
}

impl PartitionView for View {
    fn root(&self) -> Arc<dyn Snapshot> {
        Arc::clone(&self.root)
    }

    fn pin(&self, table: &PartitionedTable) -> Result<LogPositions> {
        self.enter(table)?;
        let cut = if matches!(self.cut, Cut::Newest) { Cut::LoggedNewest } else { Cut::LoggedAtDecision };
        self.pin_groups_at(&cut, Some(table.into()), table.layout.groups())?;

        let mut positions = LogPositions::default();
        for (group, index) in self.indexes().range(table.layout.groups()) {
            positions.raise(LogId(*group), LogPosition(*index));
        }
        Ok(positions)
    }

    fn is_moment(&self) -> bool {
        self.moment.as_ref().is_some_and(|extent| self.pins.lock().keys().eq(&extent.included))
    }

    fn is_in_doubt(&self) -> bool {
        self.pins.lock().values().any(|pinned| pinned.is_in_doubt)
    }

    fn get(&self, table: &PartitionedTable, keys: &[Bytes]) -> Result<Vec<Option<Datum>>> {
        let scanned = |key: &Bytes| self.scanned.lock().get(&(table.id, key.clone())).cloned().map(Some);
        if let Some(documents) = keys.iter().map(scanned).collect() {
            return Ok(documents);
        }

        let groups = by_group(table.layout, keys.iter());
        let queries = groups.iter().map(|(group, positions)| {
            (*group, Query::Get(positions.iter().map(|position| keys[*position].clone()).collect()))
        });
        let found = self.values::<Vec<Option<Datum>>>(table, queries)?;
        let mut documents = vec![None; keys.len()];
        for (position, document) in groups.values().flatten().zip(found.into_iter().flatten()) {
            documents[*position] = document;
        }
        Ok(documents)
    }

    fn read(
        &self,
        table: &PartitionedTable,
        op: ReadOp,
        overlay: Option<Arc<dyn Overlay>>,
    ) -> Result<Box<dyn ShardStream>> {
        merge::open(self, table, op, overlay)
    }

    fn count(&self, table: &PartitionedTable, op: &ReadOp) -> Result<u64> {
        self.sum(table, op, Query::Count)
    }

    fn estimate(&self, table: &PartitionedTable, op: &ReadOp) -> Result<u64> {
        match &op.source {
            Source::Primary(DatumRange { left: Bound::Unbounded, right: Bound::Unbounded }) => {
                Ok(super::Router::new(&self.groups, None).sizes(table).rows)
            }
            Source::PrimaryKeys(keys) => Ok(keys.len() as u64),
            _ => self.sum(table, op, Query::Estimate),
        }
    }

    fn narrow(&self, table: &PartitionedTable, op: &NarrowOp) -> Result<Option<Narrowed>> {
        let parts = self.values::<Option<Narrowed>>(
            table,
            table.layout.groups().map(|group| (group, Query::Narrow(op.clone()))),
        )?;
        let mut all = Narrowed { index: None, keys: Vec::new(), rows_total: 0 };
        for part in parts {
            let Some(part) = part else { return Ok(None) };
            all.index = all.index.or(part.index);
            all.keys.extend(part.keys);
            all.rows_total += part.rows_total;
        }
        all.keys.sort();
        Ok(Some(all))
    }

    fn survey(&self, table: &PartitionedTable, op: &SurveyOp) -> Result<Option<Types>> {
        if !self.groups.has_parallel_commits() {
            return Ok(None);
        }

        let queries =
            table.layout.groups().map(|group| (group, Query::Survey((op.path.clone(), op.rows_max))));
        let parts = self.values::<Option<Types>>(table, queries)?;
        Ok(parts.into_iter().try_fold(Types::NONE, |all, part| Some(all | part?)))
    }

    fn index_skipped(&self, table: &PartitionedTable, index: IndexId) -> Result<Option<u64>> {
        Ok(self
            .values::<Option<u64>>(table, table.layout.groups().map(|group| (group, Query::Skipped(index))))?
            .into_iter()
            .sum())
    }

    fn rivals(
        &self,
        table: &PartitionedTable,
        rows: Vec<StoredRow>,
        scope: RivalScope,
    ) -> Result<Vec<Bytes>> {
        if scope == RivalScope::AllGroups {
            let documents: Vec<_> = rows.into_iter().filter_map(|(_, document)| document).collect();
            let queries = table.layout.groups().map(|group| (group, Query::Rivals(documents.clone())));
            return Ok(self.values::<Vec<Bytes>>(table, queries)?.concat());
        }

        let groups = by_group(table.layout, rows.iter().map(|(key, _)| key));
        let queries = groups.into_iter().map(|(group, positions)| {
            (
                group,
                Query::Rivals(
                    positions.into_iter().filter_map(|position| rows[position].1.clone()).collect(),
                ),
            )
        });
        Ok(self.values::<Vec<Bytes>>(table, queries)?.concat())
    }

    fn groups_read(&self) -> usize {
        self.pins.lock().values().filter(|pinned| pinned.is_read).count()
    }

    fn validate(&self, only_new: bool) -> Result<bool> {
        // A later read of these rows must reach their groups, to be among the new ones.
        self.scanned.lock().clear();
        commit::validate(self, only_new)
    }

    fn holding(&self) -> Arc<dyn PartitionView> {
        Arc::new(commit::reserve(self))
    }

    fn end_holds(&self) {
        for server in std::mem::take(&mut *self.holds.lock()).into_values() {
            self.groups.send(server, Lane::Calls, Frame::EndHolds(self.id()));
        }
    }

    fn commit(&self, commit: Commit) -> Result<Option<Box<dyn JointCommit>>> {
        commit::commit(self, &commit)
    }
}
