//! Two groups with real tables, which every call reaches at once. Like real ones, they follow the catalog only when a caller
//! knows a newer version of a table, and they store the rows of a commit before they follow its definitions.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use bytes::Bytes;
use parking_lot::Mutex;
use photondb_base::{GroupId, IndexId, LogPositions, TableId};
use photondb_catalog::stored_state;
use photondb_datum::{Datum, key};
use photondb_protocol::decoded_with;
use photondb_protocol::records::TableRecord;
use photondb_storage::{Batch, Engine, MemoryEngine, Snapshot};
use photondb_table::{
    Budget, Commit, Forwarded, ForwardedWrite, GroupSubscription, IndexProgress, JointCommit, LocalShards,
    NarrowOp, Narrowed, Overlay, PartSummary, PartitionView, PartitionedTable, Partitions, ReadMode, ReadOp,
    ReturnChanges, RivalScope, RootSnapshots, ShardStream, Shards, StoredRow, Subscriber, SurveyOp,
    TableError, TableLayout, TableSizes, Tables, Types, ViewKind, WriteOp, WritePause,
};

use super::rows::{ValueField, new_tables};

type Result<T> = std::result::Result<T, TableError>;

pub(super) const GROUPS: usize = 2;

/// All partitioned tables share them.
#[derive(Clone)]
pub(super) struct Groups {
    root: Arc<dyn Engine>,
    members: Arc<[Group; GROUPS]>,
    records: Arc<Mutex<BTreeMap<TableId, TableRecord>>>,
}

struct Group {
    engine: Arc<dyn Engine>,
    tables: LocalShards,
}

fn unused<T>() -> Result<T> {
    Err(TableError::unavailable("The simulated sessions never ask their groups for this."))
}

impl Groups {
    pub(super) fn new(root: &Arc<dyn Engine>) -> Self {
        let group = |_| {
            let engine: Arc<dyn Engine> = Arc::new(MemoryEngine::new());
            Group { tables: new_tables(&engine), engine }
        };
        Self {
            root: Arc::clone(root),
            members: Arc::new(std::array::from_fn(group)),
            records: Arc::default(),
        }
    }

    /// Gives the groups the tables of the stored catalog.
    pub(super) fn follow(&self) -> Result<()> {
        let state = stored_state(self.root.snapshot().as_ref()).ok().flatten().ok_or(TableError::Moved)?;
        let tables = state.partitioned_tables().filter(|table| table.partitioning.home.is_some());
        let wanted: BTreeMap<_, _> =
            tables.map(|table| (table.id, TableRecord::of(table, 0, None))).collect();

        let former = std::mem::replace(&mut *self.records.lock(), wanted.clone());
        let dropped = former.into_keys().filter(|id| !wanted.contains_key(id)).map(|id| (id, None));
        let layouts = wanted.iter().map(|(id, record)| (*id, Some(record.layout.clone())));
        let changes: Vec<_> = dropped.chain(layouts).collect();
        self.members.iter().try_for_each(|group| group.tables.follow(changes.clone(), WritePause::default()))
    }

    /// Stores rows in the first group behind the back of the indexes, which it then has to build again.
    pub(super) fn smuggle(&self, table: TableId, rows: &[StoredRow]) -> Result<()> {
        self.follow()?;
        let layout = self.records.lock()[&table].layout.clone();
        let tables = &self.members[0].tables;

        let bare = TableLayout { indexes: Vec::new(), ..layout };
        tables.follow(vec![(table, Some(bare))], WritePause::default())?;
        tables.force_rows(&[(table, rows)], &Batch::new())?;
        self.follow()
    }

    fn version(&self, table: TableId) -> Option<u64> {
        self.records.lock().get(&table).map(|record| record.version)
    }

    /// The groups, once they know a table at least as well as the caller.
    fn of(&self, table: &PartitionedTable) -> Result<&[Group; GROUPS]> {
        if self.version(table.id) < Some(table.layout.version) {
            self.follow()?;
        }
        self.version(table.id).map(|_| &*self.members).ok_or(TableError::Moved)
    }

    fn member(&self, table: &PartitionedTable, group: GroupId) -> Result<&Group> {
        Ok(&self.of(table)?[(group.0 - table.layout.first.0) as usize])
    }

    fn check_writable(&self, table: &PartitionedTable) -> Result<()> {
        self.of(table)?;
        if self.version(table.id) == Some(table.layout.version) { Ok(()) } else { Err(TableError::Moved) }
    }
}

impl Partitions for Groups {
    fn view(&self, root: Arc<dyn Snapshot>, _: ViewKind) -> Arc<dyn PartitionView> {
        Arc::new(View { groups: self.clone(), root, groups_read: AtomicUsize::new(0) })
    }

    fn write(&self, table: &PartitionedTable, parts: Vec<(GroupId, Bytes)>) -> Vec<Result<PartSummary>> {
        let write = |(group, op)| {
            self.check_writable(table)?;
            let op: WriteOp = decoded_with(op, &ValueField)?;
            let wanted = op.return_changes;
            let op = WriteOp { return_changes: ReturnChanges::Always, ..op };
            Ok(PartSummary::new(self.member(table, group)?.tables.write(op)?, wanted))
        };
        parts.into_iter().map(write).collect()
    }

    fn forward(&self, _: &PartitionedTable, _: GroupId, _: Bytes) -> ForwardedWrite {
        Box::pin(async { Forwarded::NotWritten })
    }

    /// The sessions lock their tables, so no write is running.
    fn fence(&self, table: &PartitionedTable) -> Result<WritePause> {
        self.of(table).map(|_| WritePause::default())
    }

    fn index_progress(&self, table: &PartitionedTable, index: IndexId) -> Result<IndexProgress> {
        let [first, second] = self.of(table)?;
        let first = first.tables.index_progress(table.id, index)?;
        if first.ready { second.tables.index_progress(table.id, index) } else { Ok(first) }
    }

    fn sizes(&self, _: &PartitionedTable) -> TableSizes {
        TableSizes::default()
    }

    fn read_home(&self, _: &dyn Snapshot, _: TableId) -> Result<bool> {
        Ok(false)
    }

    fn moment(
        &self,
        _: Option<&[TableId]>,
        _: ViewKind,
        _: RootSnapshots<'_>,
    ) -> Result<Option<Arc<dyn PartitionView>>> {
        unused()
    }

    fn logged(&self, _: &[PartitionedTable], _: RootSnapshots<'_>) -> Result<Arc<dyn PartitionView>> {
        unused()
    }

    fn subscribe(
        &self,
        _: &PartitionedTable,
        _: Arc<dyn Subscriber>,
    ) -> Result<(Arc<dyn PartitionView>, Arc<dyn GroupSubscription>)> {
        unused()
    }

    fn subscribe_from_arrival(
        &self,
        _: &PartitionedTable,
        _: Arc<dyn Subscriber>,
    ) -> Arc<dyn GroupSubscription> {
        unreachable!("the simulated tables have no subscribers")
    }

    fn wait_for_arrival(&self, _: &PartitionedTable) -> Result<LogPositions> {
        unused()
    }

    fn wait_for_delivery(&self, _: TableId, _: &LogPositions) -> Result<()> {
        unused()
    }
}

/// Reads the newest rows. These are current until the commit, because the sessions lock their tables.
struct View {
    groups: Groups,
    root: Arc<dyn Snapshot>,
    groups_read: AtomicUsize,
}

impl View {
    fn enter(&self, table: &PartitionedTable) -> Result<&[Group; GROUPS]> {
        self.groups_read.store(GROUPS, Ordering::Relaxed);
        self.groups.of(table)
    }
}

impl PartitionView for View {
    fn root(&self) -> Arc<dyn Snapshot> {
        Arc::clone(&self.root)
    }

    fn get(&self, table: &PartitionedTable, keys: &[Bytes]) -> Result<Vec<Option<Datum>>> {
        self.enter(table)?;
        let get = |encoded: &Bytes| {
            let group = self.groups.member(table, table.layout.group_of(encoded))?;
            group.tables.get(table.id, &key::decode(encoded).expect("a key"), ReadMode::Single, None)
        };
        keys.iter().map(get).collect()
    }

    /// Only serves the search for duplicates, which reads each index value together with its row.
    fn read(
        &self,
        table: &PartitionedTable,
        op: ReadOp,
        _: Option<Arc<dyn Overlay>>,
    ) -> Result<Box<dyn ShardStream>> {
        let mut results = Vec::new();
        for group in self.enter(table)? {
            let mut stream = group.tables.read(op.clone())?;
            while stream.next_batch(Budget::default(), &mut results)? {}
        }
        results.as_chunks_mut::<2>().0.sort();
        Ok(Box::new(Results(results)))
    }

    fn count(&self, table: &PartitionedTable, op: &ReadOp) -> Result<u64> {
        self.enter(table)?.iter().map(|group| group.tables.count(op)).sum()
    }

    fn rivals(&self, table: &PartitionedTable, rows: Vec<StoredRow>, _: RivalScope) -> Result<Vec<Bytes>> {
        let mut rivals = Vec::new();
        for group in self.enter(table)? {
            for document in rows.iter().filter_map(|(_, document)| document.as_ref()) {
                rivals.extend(group.tables.rivals(table.id, document, group.engine.snapshot().as_ref())?);
            }
        }
        Ok(rivals)
    }

    fn commit(&self, commit: Commit) -> Result<Option<Box<dyn JointCommit>>> {
        commit.tables.iter().try_for_each(|(table, _)| self.groups.check_writable(table))?;
        Ok(Some(Box::new(Prepared { groups: self.groups.clone(), commit })))
    }

    fn groups_read(&self) -> usize {
        self.groups_read.load(Ordering::Relaxed)
    }

    fn validate(&self, _: bool) -> Result<bool> {
        Ok(true)
    }

    fn holding(&self) -> Arc<dyn PartitionView> {
        self.groups.view(self.root(), ViewKind::Write)
    }

    fn end_holds(&self) {}

    fn validate_read_only(&self, _: bool, _: &dyn Fn() -> Result<bool>) -> Result<bool> {
        Ok(true)
    }

    fn pin(&self, _: &PartitionedTable) -> Result<LogPositions> {
        unused()
    }

    fn estimate(&self, _: &PartitionedTable, _: &ReadOp) -> Result<u64> {
        unused()
    }

    fn narrow(&self, _: &PartitionedTable, _: &NarrowOp) -> Result<Option<Narrowed>> {
        unused()
    }

    fn survey(&self, _: &PartitionedTable, _: &SurveyOp) -> Result<Option<Types>> {
        unused()
    }

    fn index_skipped(&self, _: &PartitionedTable, _: IndexId) -> Result<Option<u64>> {
        unused()
    }
}

struct Results(Vec<Datum>);

impl ShardStream for Results {
    fn next_batch(&mut self, _: Budget, out: &mut Vec<Datum>) -> Result<bool> {
        out.append(&mut self.0);
        Ok(false)
    }

    fn skip(&mut self, _: u64) -> Result<u64> {
        unused()
    }
}

struct Prepared {
    groups: Groups,
    commit: Commit,
}

impl JointCommit for Prepared {
    /// No message is lost, so the groups never look a decision up.
    fn decide(&self, _: &mut Batch) {}

    fn finish(self: Box<Self>, is_stored: bool) {
        for (table, rows) in self.commit.tables.iter().filter(|_| is_stored) {
            for row in rows {
                let group =
                    self.groups.member(table, table.layout.group_of(&row.0)).expect("a prepared group");
                let stored = group.tables.force_rows(&[(table.id, std::slice::from_ref(row))], &Batch::new());
                stored.expect("a prepared row is stored");
            }
        }
    }
}
