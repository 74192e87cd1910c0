//! A state of the groups, as one read, one snapshot or one transaction sees it.

use std::collections::BTreeMap;
use std::ops::Bound;
use std::sync::Arc;

use bytes::Bytes;
use parking_lot::Mutex;
use photondb_base::{IndexId, LogId, LogPosition, LogPositions};
use photondb_catalog::ServerId;
use photondb_datum::Datum;
use photondb_storage::{KeyRange, Snapshot, TreeId, last_pushed};
use photondb_table::{
    ByteForm, Commit, DatumRange, JointCommit, NarrowOp, Narrowed, Overlay, PartitionView, PartitionedTable,
    Partitions, ReadMode, ReadOp, ShardStream, Source, StoredRow, TableError, ViewKind,
};

use crate::Result;
use crate::calls::{Call, Target};
use crate::environment::Lane;
use crate::groups::{Groups, Lease};
use crate::message::{
    CommitRequest, Frame, Freshness, Pinning, Query, ReadRequest, Request, TableVersion, decoded, encoded,
};

use super::decisions::{DECISIONS, Joint, Pending};
use super::merge;
use super::plan::{by_group, divide};

pub(crate) struct View {
    pub(super) groups: Arc<Groups>,
    /// `None` if the groups keep nothing, because it is read once.
    lease: Option<Lease>,
    pinning: Pinning,
    target: Target,
    root_term: Option<u64>,
    pins: Mutex<BTreeMap<u64, Pinned>>,
}

/// The state that a server keeps for a view.
#[derive(Clone, Copy)]
struct Pinned {
    server: ServerId,
    index: u64,
    is_read: bool,
    holds_writers: bool,
}

impl View {
    pub(crate) fn new(groups: &Arc<Groups>, kind: ViewKind, root: &dyn Snapshot) -> Self {
        // If the number cannot be read, groups with joint commits refuse the view.
        let decided = (kind != ViewKind::Write).then(|| last_pushed(root, DECISIONS).unwrap_or(0));
        Self::with(groups, kind, decided)
    }

    fn with(groups: &Arc<Groups>, kind: ViewKind, decided: Option<u64>) -> Self {
        let (freshness, target) = match kind {
            ViewKind::Read(ReadMode::Outdated) => (Freshness::Outdated, Target::Nearest),
            _ => (Freshness::Current, Target::Leader),
        };
        let lease = (!matches!(kind, ViewKind::Read(_))).then(|| groups.lease());
        // A later read may concern any table.
        let catalog = if lease.is_some() { groups.env.catalog_version() } else { 0 };
        let pinning = Pinning {
            freshness,
            decided,
            catalog,
            records_reads: matches!(kind, ViewKind::Transaction | ViewKind::Write),
        };
        Self { groups: Arc::clone(groups), lease, pinning, target, root_term: None, pins: Mutex::default() }
    }

    pub(super) fn in_root_term(self, root_term: Option<u64>) -> Self {
        Self { root_term, ..self }
    }

    /// The newest state of each group.
    pub(super) fn newest(groups: &Arc<Groups>) -> Self {
        Self::with(groups, ViewKind::Snapshot, None)
    }

    /// What one server has applied.
    pub(crate) fn of_replica(groups: &Arc<Groups>, server: ServerId) -> Self {
        let newest = Self::newest(groups);
        Self {
            pinning: Pinning { freshness: Freshness::Outdated, ..newest.pinning },
            target: Target::Server(server),
            ..newest
        }
    }

    fn id(&self) -> u64 {
        self.lease.as_ref().map_or(0, |lease| lease.id)
    }

    /// Runs a query in each of some groups. Returns the results with their servers.
    pub(super) fn ask<T: ByteForm>(
        &self,
        table: Option<TableVersion>,
        queries: &[(u64, Query)],
    ) -> Result<Vec<(ServerId, T)>> {
        if self.pinning.records_reads && queries.iter().any(|(_, query)| matches!(query, Query::Open(_))) {
            // A query can catch the error of a program, whose reads must be validated nevertheless.
            self.pin_groups(table, queries.iter().map(|(group, _)| *group))?;
        }
        let is_alone = self.lease.is_none() && queries.len() == 1;
        self.ask_with(
            Pinning { decided: self.pinning.decided.filter(|_| !is_alone), ..self.pinning },
            table,
            queries,
        )
    }

    fn ask_with<T: ByteForm>(
        &self,
        pinning: Pinning,
        table: Option<TableVersion>,
        queries: &[(u64, Query)],
    ) -> Result<Vec<(ServerId, T)>> {
        let mut pins = self.pins.lock();
        let mut calls = Vec::with_capacity(queries.len());
        for (group, query) in queries {
            pins.entry(*group).and_modify(|pinned| pinned.is_read = true);
            let server = pins.get(group).map(|pinned| pinned.server);
            let request = ReadRequest {
                view: self.lease.as_ref().map(|lease| lease.id),
                pinning: server.is_none().then_some(pinning),
                table,
                query: encoded(query),
            };
            calls.push(Call::new(
                *group,
                server.map_or(self.target, Target::Server),
                &Request::Read(request),
            ));
        }
        // No other thread may pin the same group meanwhile.
        let mut pins = queries.iter().any(|(group, _)| !pins.contains_key(group)).then_some(pins);
        let results = self.groups.call_all::<(u64, Bytes)>(&calls);
        for ((group, _), result) in queries.iter().zip(&results) {
            if let (Some(lease), Some(pins), Ok((server, (index, _)))) = (&self.lease, &mut pins, result) {
                lease.holders.lock().insert(*server);
                pins.entry(*group).or_insert(Pinned {
                    server: *server,
                    index: *index,
                    is_read: table.is_some(),
                    holds_writers: pinning.freshness == Freshness::Held,
                });
            }
        }
        results
            .into_iter()
            .map(|result| result.and_then(|(server, (_, value))| Ok((server, decoded(value)?))))
            .collect()
    }

    fn values<T: ByteForm>(
        &self,
        table: &PartitionedTable,
        queries: impl Iterator<Item = (u64, Query)>,
    ) -> Result<Vec<T>> {
        Ok(self
            .ask(Some(table.into()), &queries.collect::<Vec<_>>())?
            .into_iter()
            .map(|(_, value)| value)
            .collect())
    }

    pub(super) fn pin_groups(
        &self,
        table: Option<TableVersion>,
        groups: impl Iterator<Item = u64>,
    ) -> Result<()> {
        let missing: Vec<_> = groups
            .filter(|group| !self.pins.lock().contains_key(group))
            .map(|group| (group, Query::Nothing))
            .collect();
        if missing.is_empty() { Ok(()) } else { self.ask_with::<()>(self.pinning, table, &missing).map(drop) }
    }

    /// The trees of a group, with their numbers of entries. It must have `table`, if that is given.
    pub(crate) fn trees(&self, group: u64, table: Option<TableVersion>) -> Result<Vec<(TreeId, u64)>> {
        Ok(self.ask(table, &[(group, Query::Trees)])?.swap_remove(0).1)
    }

    /// The first entries of a range, which then begins after them. Empty at its end.
    pub(crate) fn entries(
        &self,
        group: u64,
        tree: TreeId,
        range: &mut KeyRange,
    ) -> Result<Vec<(Bytes, Bytes)>> {
        let entries: Vec<(Bytes, Bytes)> =
            self.ask(None, &[(group, Query::Entries((tree, range.clone())))])?.swap_remove(0).1;
        if let Some((last, _)) = entries.last() {
            range.start = Bound::Excluded(last.clone());
        }
        Ok(entries)
    }

    /// The groups that have been read, in ascending order.
    fn read_groups(&self) -> Vec<(u64, Target)> {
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

impl PartitionView for View {
    fn pin(&self, table: &PartitionedTable) -> Result<LogPositions> {
        self.pin_groups(Some(table.into()), table.layout.groups())?;
        let mut positions = LogPositions::default();
        self.pins
            .lock()
            .range(table.layout.groups())
            .for_each(|(group, pinned)| positions.raise(LogId(*group), LogPosition(pinned.index)));
        Ok(positions)
    }

    fn pin_all(&self) {
        let directory = self.groups.directory();
        // The others are pinned when they are read.
        drop(self.pin_groups(
            None,
            directory.groups.keys().copied().filter(|group| self.groups.leader(*group).is_some()),
        ));
    }

    fn get(&self, table: &PartitionedTable, keys: &[Bytes]) -> Result<Vec<Option<Datum>>> {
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

    fn index_skipped(&self, table: &PartitionedTable, index: IndexId) -> Result<Option<u64>> {
        Ok(self
            .values::<Option<u64>>(table, table.layout.groups().map(|group| (group, Query::Skipped(index))))?
            .into_iter()
            .sum())
    }

    fn rivals(&self, table: &PartitionedTable, rows: Vec<StoredRow>) -> Result<Vec<Bytes>> {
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
        let request = Request::Validate((self.id(), only_new));
        let calls: Vec<_> = self
            .read_groups()
            .into_iter()
            .map(|(group, target)| Call::new(group, target, &request))
            .collect();
        self.groups.call_all::<bool>(&calls).into_iter().try_fold(true, |all, result| match result {
            Err(TableError::Conflict | TableError::Moved) => Ok(false),
            result => Ok(result?.1 && all),
        })
    }

    fn holding(&self) -> Arc<dyn PartitionView> {
        let next = Self::with(&self.groups, ViewKind::Write, None).in_root_term(self.root_term);
        // In ascending order, like joint commits. A group that fails here is read without a hold.
        for (group, _) in self.read_groups() {
            drop(next.ask_with::<()>(
                Pinning { freshness: Freshness::Held, ..next.pinning },
                None,
                &[(group, Query::Nothing)],
            ));
        }
        Arc::new(next)
    }

    fn end_holds(&self) {
        for pinned in self.pins.lock().values_mut() {
            if std::mem::take(&mut pinned.holds_writers) {
                self.groups.send(pinned.server, Lane::Calls, Frame::EndHolds(self.id()));
            }
        }
    }

    fn commit(&self, commit: Commit) -> Result<Option<Box<dyn JointCommit>>> {
        let mut parts = BTreeMap::<u64, Vec<_>>::new();
        for (table, rows) in &commit.tables {
            for (group, positions) in by_group(table.layout, rows.iter().map(|(key, _)| key)) {
                parts.entry(group).or_default().push((
                    table.into(),
                    positions.into_iter().map(|position| rows[position].clone()).collect(),
                ));
            }
        }
        let groups = self.read_groups();
        if parts.keys().any(|written| groups.iter().all(|(read, _)| read != written)) {
            return Err(TableError::Conflict);
        }
        let mut send = |(group, target): (u64, Target), joint| {
            let request = CommitRequest {
                view: self.id(),
                tables: parts.remove(&group).unwrap_or_default(),
                joint,
                passes_fences: commit.passes_fences,
            };
            let call = Call::new(group, target, &Request::Commit(request)).in_root_term(self.root_term);
            self.groups.call_all::<()>(&[call]).swap_remove(0).map(drop)
        };
        if let ([only], false) = (&groups[..], commit.uses_root) {
            return send(*only, None).map(|()| None);
        }
        let mut joint = Box::new(Joint { pending: Pending::begin(&self.groups), prepared: Vec::new() });
        // Each group admits one at a time, so the order prevents deadlocks.
        for group in groups {
            if let Err(error) = send(group, Some(joint.pending.id)) {
                joint.finish(false);
                return Err(error);
            }
            joint.prepared.push(group.0);
        }
        Ok(Some(joint))
    }
}
