//! The tables of this server. Each is a single shard on the storage engine of this process.

mod branch;
mod build;
mod bulk_load;
mod census;
mod change_log;
mod check;
mod cold;
mod contention;
mod declared;
mod documents;
mod effect;
mod entry;
mod expiry;
mod failures;
mod follow;
mod freeze;
mod gate;
mod in_flight;
mod index_fields;
mod index_walk;
mod invariants;
mod key_locks;
mod key_lookup;
mod keys;
mod latch;
mod listeners;
mod matches;
mod materializer;
mod memory_streams;
mod narrow;
mod nearest;
mod ordered;
mod outdated;
mod partitioned;
mod position;
mod recorder;
mod replicated;
mod rollup;
mod row;
mod scan;
mod seen;
mod served;
mod size_estimate;
mod snapshots;
mod sorter;
mod storable;
mod stream;
mod stream_tables;
mod survey;
mod table;
mod transaction;
mod unique;
mod value_range;
mod view;
mod walk;
mod watch;
mod within;
mod write;

use std::sync::atomic::Ordering;
use std::sync::{Arc, OnceLock};

use parking_lot::Mutex;
use photondb_base::{Clock, GroupId, IndexId, IndexKind, LogPosition, TableId, inline_budget};
use photondb_datum::{Datum, packed};
use photondb_storage::{Acknowledgement, Engine, KeyRange, Snapshot, StorageError, stub};

use self::build::Builder;
pub use self::build::{IndexChange, IndexUpkeep};
pub use self::bulk_load::BulkLoad;
pub use self::census::{Classifier, FieldCensus, FieldKinds, VALUE_KINDS};
pub use self::change_log::{ChangeLog, ChangeLogExtent, ChangeLogSnapshot, LoggedChanges};
pub use self::check::{TableProblem, TableReport, check_table};
pub use self::cold::{MovableTable, Moved, Mover, Target};
pub use self::declared::{DrawnIdentity, delete_sequences, observe_identities, take_drawn_identities};
pub(crate) use self::documents::{Documents, first};
pub(crate) use self::entry::{FoundEntry, payload_of};
use self::expiry::Expirer;
pub(crate) use self::index_walk::malformed;
use self::materializer::Materializer;
use self::position::Sweeper;
pub use self::row::{check_replacement, duplicate_key, primary_key_of};
use self::scan::{Scan, cheapest};
use self::served::Served;
use self::snapshots::{of_read_snapshot, to_read_snapshot};
use self::stream::{LocalStream, StreamContext};
use self::table::OpenTable;
pub use self::transaction::{Attempted, CommitLocks, Precedence, Turn, repeat_after_conflicts};
pub use self::transaction::{
    CommitHook, Deferrals, NestedStatement, RebaseError, RowLock, RowModes, Savepoint, StatementWrites,
    Transaction,
};
pub(crate) use self::value_range::ValueRange;
use self::watch::{Watch, Watcher};
use crate::change::{CloseReason, Subscriber, Subscription};
use crate::columns::{ColumnCache, ColumnOptions, ColumnStatistics};
use crate::error::{RowError, TableError};
use crate::function::Evaluator;
use crate::index_method::IndexMethod;
use crate::index_method::IndexReader;
use crate::limits::CURSOR_SNAPSHOT_MS_MAX;
use crate::read::{KeysOp, NarrowOp, Narrowed, ReadMode, ReadOp, ReadSnapshot, ShardStream, Source};
use crate::shards::{IndexFailures, IndexProgress, KeyVisitor, Shards, TableSizes, TableStatistics};
use crate::types::{SurveyOp, Types};
use crate::write::{WriteOp, WriteSummary};

/// Options of local tables.
#[derive(Clone, Copy, Debug)]
pub struct LocalShardsOptions {
    /// How long a stream keeps its snapshot before it continues with a newer one.
    pub cursor_snapshot_ms_max: u64,
    /// The settings of the column cache.
    pub columns: ColumnOptions,
}

impl Default for LocalShardsOptions {
    fn default() -> Self {
        Self { cursor_snapshot_ms_max: CURSOR_SNAPSHOT_MS_MAX, columns: ColumnOptions::default() }
    }
}

/// The tables of this server.
pub struct LocalShards {
    context: Arc<StreamContext>,
    evaluator: Arc<dyn Evaluator>,
    tables: Arc<Served>,
    builder: Arc<Builder>,
    expirer: Arc<Expirer>,
    materializer: Arc<Materializer>,
    /// The tables that may have subscribers, locked while changes of another server are applied. `None` if this
    /// server writes.
    following: Option<Mutex<Vec<Arc<OpenTable>>>>,
    /// Set if these are the tables of one transaction that has changed definitions.
    branch: Option<Arc<branch::Branch>>,
}

impl LocalShards {
    /// Creates it without tables. The catalog opens them.
    pub fn new(
        engine: Arc<dyn Engine>,
        evaluator: Arc<dyn Evaluator>,
        clock: Arc<dyn Clock>,
        options: LocalShardsOptions,
    ) -> Self {
        let snapshot_us_max = options.cursor_snapshot_ms_max.saturating_mul(1000);
        let builder = Builder::new(engine.clone());
        let sweeper = Arc::new(Sweeper::new(clock.clone(), snapshot_us_max));
        let expirer = Expirer::new(engine.clone(), clock.clone(), builder.clone());
        let tables = Arc::new(Served::new(clock.clone(), engine.is_replicated()));
        let materializer =
            Materializer::new(engine.clone(), evaluator.clone(), tables.clone(), builder.clone());
        let metadata = OnceLock::new();
        let columns = ColumnCache::open(&engine, options.columns);
        let context = StreamContext {
            engine,
            clock,
            snapshot_us_max,
            sweeper,
            metadata,
            remote_subscribers: OnceLock::new(),
            partitions: OnceLock::new(),
            tracker: OnceLock::new(),
            columns,
        };
        let context = Arc::new(context);
        Self { context, evaluator, tables, builder, expirer, materializer, following: None, branch: None }
    }

    /// Keeps all documents from expiring, for as long as the tables are open.
    pub fn stop_expiry(&self) {
        self.expirer.watch().stop();
    }

    /// Ends subscriptions and all background work, and waits for its threads.
    pub fn shut_down(&self) {
        self.builder.stop();
        self.expirer.watch().stop();
        self.materializer.watch().stop();
        self.context.sweeper.stop();
        for table in self.tables.opened() {
            table.listeners.close(CloseReason::Shutdown);
        }
    }

    /// Releases the snapshots that streams have held for too long. The streams continue with newer
    /// ones. This also happens automatically every few seconds.
    pub fn release_old_snapshots(&self) {
        self.context.sweeper.sweep();
    }

    /// Deletes expired documents. This also happens automatically several times a second.
    pub fn delete_expired(&self) {
        Watch::work_now(self.expirer.as_ref());
    }

    /// Another handle to the same tables, for a transaction that a write begins.
    fn share(&self) -> Self {
        Self {
            context: Arc::clone(&self.context),
            evaluator: Arc::clone(&self.evaluator),
            tables: Arc::clone(&self.tables),
            builder: Arc::clone(&self.builder),
            expirer: Arc::clone(&self.expirer),
            materializer: Arc::clone(&self.materializer),
            following: self.following.as_ref().map(|_| Mutex::default()),
            branch: self.branch.clone(),
        }
    }

    fn engine(&self) -> &dyn Engine {
        self.context.engine.as_ref()
    }

    fn table(&self, id: TableId) -> Result<Arc<OpenTable>, TableError> {
        if let Some(branch) = &self.branch {
            return branch.table(id);
        }
        let writer = self.following.is_none().then_some(self.builder.as_ref());
        let (table, outdated) = self.tables.table(id, &self.evaluator, writer)?;
        outdated.into_iter().for_each(|index| self.builder.build(table.clone(), index));
        Ok(table)
    }

    /// The snapshot of a table to read: the requested one, or the newest that the read mode allows.
    /// `None` if the rows are not in the local trees.
    fn snapshot_for(
        &self,
        table: &OpenTable,
        mode: ReadMode,
        asked: Option<&ReadSnapshot>,
    ) -> Result<Option<Arc<dyn Snapshot>>, TableError> {
        let snapshot = match asked {
            None => self.context.snapshot(),
            Some(asked) => of_read_snapshot(asked)?,
        };
        if !table.has_rows_in(snapshot.as_ref())? {
            return Ok(None);
        }
        if mode == ReadMode::Majority {
            self.engine().wait_durable(snapshot.position())?;
        }
        Ok(Some(snapshot))
    }

    #[inline]
    fn count_or_estimate(&self, op: &ReadOp, is_exact: bool) -> Result<u64, TableError> {
        let table = self.table(op.table)?;
        let mut scan = Scan::new(&table.state(), op)?;
        let Some(snapshot) = self.snapshot_for(&table, op.mode, op.snapshot.as_ref())? else {
            return self.count_partitions(&table, op, is_exact);
        };
        scan.check_present()?;
        if !is_exact {
            return scan.estimate(&snapshot);
        }
        let snapshot = self.context.watch_scan(op.mode, snapshot, &mut scan)?;
        scan.count(&snapshot)
    }

    /// Number of documents that an index omits because of a mistake.
    fn skipped(&self, table: &OpenTable, index: IndexId) -> Result<Option<u64>, TableError> {
        self.ask_method(table, index, |method, reader| method.skipped(reader))
    }

    /// Lets the method of an index read its current entries. The answer for a broken index is the default.
    fn ask_method<T: Default>(
        &self,
        table: &OpenTable,
        index: IndexId,
        ask: impl FnOnce(&dyn IndexMethod, &IndexReader<'_>) -> Result<T, TableError>,
    ) -> Result<T, TableError> {
        let state = table.state();
        let index = state.index(index)?;
        let Ok(definition) = index.definition() else { return Ok(T::default()) };
        let snapshot = self.engine().snapshot();
        let reader = IndexReader::new(&snapshot, index.tree, state.layout.tree, definition.function.as_ref());
        ask(definition.method.as_ref(), &reader)
    }
}

/// The document with an encoded primary key.
#[inline(always)]
fn read_document(
    table: &OpenTable,
    snapshot: &dyn Snapshot,
    key: &[u8],
) -> Result<Option<Datum>, TableError> {
    table.rows_read.fetch_add(1, Ordering::Relaxed);
    let Some(bytes) = stub::get(snapshot, table.state().layout.tree, key)? else { return Ok(None) };
    inline_budget::before_row(bytes.len()).map_err(StorageError::from)?;
    Ok(Some(packed::decode(bytes)?))
}

impl Shards for LocalShards {
    fn begin(self: Arc<Self>) -> Option<Transaction> {
        Some(Transaction::begin(self))
    }

    fn get(
        &self,
        table: TableId,
        key: &Datum,
        mode: ReadMode,
        snapshot: Option<&ReadSnapshot>,
    ) -> Result<Option<Datum>, TableError> {
        let table = self.table(table)?;
        let encoded = table.key(key)?;
        match self.snapshot_for(&table, mode, snapshot)? {
            Some(snapshot) => self.context.get(&table, mode, snapshot.as_ref(), &encoded),
            None => self.get_in_partitions(&table, key, mode, snapshot),
        }
    }

    fn read(&self, op: ReadOp) -> Result<Box<dyn ShardStream>, TableError> {
        let table = self.table(op.table)?;
        if matches!(op.source.unrestricted(), Source::Nearest(_)) {
            self.builder_of(&table).keep_up_table(&table);
        }
        let state = table.state();
        self.check_searchable(&state, &op.source)?;
        let scan = Scan::new(&state, &op)?;
        let Some(snapshot) = self.snapshot_for(&table, op.mode, op.snapshot.as_ref())? else {
            return self.read_partitions(&table, &op);
        };
        scan.check_present()?;
        let scan = cheapest(&state, &op, &snapshot, scan)?;
        LocalStream::open(&self.context, &table, &snapshot, &op, scan)
    }

    fn read_split(&self, op: ReadOp, parts: usize) -> Result<Vec<Box<dyn ShardStream>>, TableError> {
        let table = self.table(op.table)?;
        let state = table.state();
        self.check_searchable(&state, &op.source)?;
        let scan = Scan::new(&state, &op)?;
        let Some(snapshot) = self.snapshot_for(&table, op.mode, op.snapshot.as_ref())? else {
            return Ok(vec![self.read_partitions(&table, &op)?]);
        };
        scan.check_present()?;
        let scan = cheapest(&state, &op, &snapshot, scan)?;
        LocalStream::open_parts(&self.context, &table, &snapshot, &op, scan, parts)
    }

    fn count(&self, op: &ReadOp) -> Result<u64, TableError> {
        self.count_or_estimate(op, true)
    }

    fn estimate(&self, op: &ReadOp) -> Result<u64, TableError> {
        self.count_or_estimate(op, false)
    }

    fn look_up(&self, op: &KeysOp, visit: KeyVisitor<'_>) -> Result<(), TableError> {
        let table = self.table(op.table)?;
        let Some(snapshot) = self.snapshot_for(&table, op.mode, None)? else {
            return partitioned::look_up(self, &table.state(), op, visit);
        };
        let rows = key_lookup::look_up(&table.state(), op, &self.context.watch(op.mode, snapshot), visit)?;
        table.rows_read.fetch_add(rows, Ordering::Relaxed);
        Ok(())
    }

    fn narrow(&self, op: &NarrowOp) -> Result<Option<Narrowed>, TableError> {
        let table = self.table(op.table)?;
        let Some(snapshot) = self.snapshot_for(&table, op.mode, op.snapshot.as_ref())? else {
            return self.narrow_partitions(&table, op);
        };
        let watched = self.context.watch(op.mode, Arc::clone(&snapshot));
        narrow::narrow_among(&table.state(), op, &snapshot, &watched, |_, _| true)
    }

    fn survey(&self, op: &SurveyOp) -> Result<Option<Types>, TableError> {
        self.survey_field(op)
    }

    fn may_choose_index(&self, table: TableId, index: Option<IndexId>) -> bool {
        let Some(index) = index else { return true };
        self.table(table).is_ok_and(|table| table.state().readable_index(index).is_ok())
    }

    fn write(&self, op: WriteOp) -> Result<WriteSummary, TableError> {
        self.write_in_parts(op).map_err(|(error, _)| error)
    }

    fn write_in_parts(&self, op: WriteOp) -> Result<WriteSummary, (TableError, Acknowledgement)> {
        let table = self.table(op.table).map_err(|error| (error, Acknowledgement::default()))?;
        if self.following.is_some() && table.state().needs_root_leader(&op) {
            return Err((partitioned::not_leading(), Acknowledgement::default()));
        }
        self.builder.record_stale(&table).map_err(|error| (error, Acknowledgement::default()))?;
        let summary = write::write(self.engine(), Some(self), &table, &op);
        self.builder_of(&table).keep_up_table(&table);

        let noted = self.context.note_outcome(&table, summary.as_ref().ok());
        let summary = summary?;
        noted.map_err(|error| (error.into(), summary.acknowledgement))?;
        Ok(summary)
    }

    fn subscribe(&self, table: TableId, subscriber: Arc<dyn Subscriber>) -> Result<Subscription, TableError> {
        let table = self.table(table)?;
        if let Some(partitioned) = table.partitioned() {
            return self.subscribe_to_partitions(&table, &partitioned, subscriber);
        }
        let mut watched = self.following.as_ref().map(Mutex::lock);
        let subscription = table.listeners.subscribe(self.engine(), &table.gate.in_flight, subscriber)?;
        if let Some(watched) = &mut watched
            && !watched.iter().any(|other| Arc::ptr_eq(other, &table))
        {
            watched.push(Arc::clone(&table));
        }
        // If the table was closed meanwhile, this subscriber may have missed the message.
        table.check_open()?;
        if table.is_partitioned() { Err(TableError::Moved) } else { Ok(subscription) }
    }

    fn partition_of(&self, table: TableId, key: &[u8]) -> Result<Option<GroupId>, TableError> {
        Ok(self.table(table)?.partitioned().map(|table| table.layout.group_of(key)))
    }

    fn partition_snapshot(&self, table: TableId, group: GroupId) -> Result<ReadSnapshot, TableError> {
        self.pinned_in(table, group)
    }

    fn change_log(&self, table: TableId) -> Result<Option<ChangeLog>, TableError> {
        Ok(ChangeLog::of(&self.context.engine, &self.table(table)?))
    }

    fn snapshot(&self, table: TableId) -> Result<ReadSnapshot, TableError> {
        self.pinned(&[table], &|| Ok(self.context.snapshot()))
    }

    fn lazy_snapshot(&self, table: TableId) -> Result<ReadSnapshot, TableError> {
        self.table(table)?;
        Ok(to_read_snapshot(self.context.snapshot()))
    }

    fn moment(&self, scope: crate::ReadScope<'_>) -> Result<Option<ReadSnapshot>, TableError> {
        self.moment_of(scope)
    }

    fn delivered_snapshot(&self, table: TableId, others: &[TableId]) -> Result<ReadSnapshot, TableError> {
        let tables = [others, &[table]].concat();
        self.pinned_and_delivered(&tables, &|| {
            let snapshot = self.context.snapshot();
            // Changes are applied and delivered under these locks. Holding two of them could deadlock with a commit.
            if let Some(following) = &self.following
                && following.try_lock().is_none()
            {
                drop(contention::wait_for(|time| following.try_lock_for(time), || following.lock())?);
            }
            for table in &tables {
                self.table(*table)?.listeners.wait_for_delivery()?;
            }
            Ok(snapshot)
        })
    }

    fn sync(&self, table: TableId) -> Result<LogPosition, TableError> {
        let table = self.table(table)?;
        if let Some(branch) = &self.branch {
            // Views are only updated after the commit.
            return if table.origin.is_some() || !branch.is_private(table.id) {
                branch.parent.sync(table.id)
            } else {
                Ok(self.engine().applied())
            };
        }
        if self.following.is_none() {
            self.materializer.sync(&table)?;
        }
        Ok(self.engine().applied())
    }

    fn note_changes(&self, table: TableId) -> Result<(), TableError> {
        Ok(self.note_delivered(table)?)
    }

    fn version(&self, table: TableId) -> Result<Option<crate::TreeVersion>, TableError> {
        Ok(self.newest_documents(table)?.and_then(|documents| documents.version()))
    }

    fn has_version(&self, table: TableId, version: &crate::TreeVersion) -> Result<bool, TableError> {
        Ok(self.newest_documents(table)?.is_some_and(|documents| documents.has_version(version)))
    }

    fn has_index_kind(&self, kind: &IndexKind) -> bool {
        kind.is_ordered() || self.evaluator.has_index_kind(kind)
    }

    fn check_index(&self, kind: &IndexKind, function: &[u8]) -> Result<(), RowError> {
        if kind.is_ordered() {
            return Ok(());
        }
        self.evaluator.index_definition(kind, function).map(drop)
    }

    fn index_method(&self, table: TableId, index: IndexId) -> Result<Arc<dyn IndexMethod>, TableError> {
        Ok(self.table(table)?.state().index(index)?.usable_definition()?.method.clone())
    }

    fn matches(
        &self,
        table: TableId,
        index: IndexId,
        query: &Datum,
        document: &Datum,
    ) -> Result<bool, TableError> {
        let state = self.table(table)?.state();
        let definition = state.index(index)?.usable_definition()?;
        match definition.function.value(document).map_err(TableError::IndexQuery)? {
            Some(value) => definition.method.matches(query, &value),
            None => Ok(false),
        }
    }

    fn index_progress(&self, table: TableId, index: IndexId) -> Result<IndexProgress, TableError> {
        let state = self.table(table)?.state();
        let index = state.index(index)?;
        let is_usable = !self.awaits_rebuild(&state, index)?;
        let error = index.error().map(|error| error.message.clone());
        Ok(IndexProgress {
            ready: index.ready.load(Ordering::Acquire) && is_usable,
            rows_processed: index.rows_processed.load(Ordering::Relaxed),
            rows_total: index.rows_total.load(Ordering::Relaxed),
            outdated: false,
            error: error.or_else(|| index.problem.lock().clone()),
            error_with_values: index.failure().and_then(|failure| failure.with_values.clone()),
        })
    }

    fn is_incomplete(&self, table: TableId, index: IndexId) -> Result<bool, TableError> {
        let table = self.table(table)?;
        self.ask_method(&table, index, |method, reader| method.is_incomplete(reader))
    }

    fn index_skipped(&self, table: TableId, index: IndexId) -> Result<Option<u64>, TableError> {
        let table = self.table(table)?;
        self.skipped_in_partitions(&table, index).unwrap_or_else(|| self.skipped(&table, index))
    }

    fn index_failures(&self, table: TableId, index: IndexId) -> Result<Option<IndexFailures>, TableError> {
        let table = self.table(table)?;
        self.failures(&table, table.state().index(index)?)
    }

    fn failing_indexes(&self) -> Vec<(TableId, IndexId, IndexFailures)> {
        self.failures_in_open_tables()
    }

    fn statistics(&self, table: TableId) -> Result<TableStatistics, TableError> {
        let table = self.table(table)?;
        let tree = table.state().layout.tree;
        Ok(TableStatistics {
            rows: match self.reported_sizes(&table) {
                Some(sizes) => sizes.rows,
                None => self.engine().snapshot().count(tree, &KeyRange::all())?,
            },
            rows_read: table.rows_read.load(Ordering::Relaxed),
            rows_written: table.rows_written.load(Ordering::Relaxed),
            subscribers: table.listeners.len()? as u64,
        })
    }

    fn column_statistics(&self) -> ColumnStatistics {
        self.context.columns.statistics()
    }

    fn sizes(&self, table: TableId) -> Result<TableSizes, TableError> {
        let table = self.table(table)?;
        if let Some(sizes) = self.reported_sizes(&table) {
            return Ok(sizes);
        }
        let state = table.state();
        let snapshot = self.engine().snapshot();
        let tree = state.layout.tree;
        let rows = snapshot.count(tree, &KeyRange::all())?;
        let written = table.rows_written.load(Ordering::Relaxed);
        let mut index_entries = 0;
        for index in state.indexes.iter().filter(|index| !index.expiry) {
            index_entries += snapshot.count(index.tree, &KeyRange::all())?;
        }
        let document_bytes = table.size_estimate.document_bytes(snapshot.as_ref(), tree, rows, written)?;
        Ok(TableSizes { rows, document_bytes, index_entries })
    }

    fn index_values(
        &self,
        table: TableId,
        index: IndexId,
        document: &Datum,
    ) -> Result<Vec<Datum>, TableError> {
        self.table(table)?.state().index(index)?.values(document)
    }
}
