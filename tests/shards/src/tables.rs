//! The tables as queries and the catalog see them.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use photondb_base::{Clock, IndexId, IndexKind, LogPosition, TableId, inline_budget};
use photondb_datum::Datum;
use photondb_storage::StorageError;
use photondb_table::{
    Evaluator, Flow, IndexMethod, IndexObserver, IndexProgress, KeyVisitor, KeysOp, NarrowOp, Narrowed,
    Program, ReadMode, ReadOp, ReadSnapshot, RowError, ShardStream, Shards, Source, Subscriber, Subscription,
    TableError, TableLayout, TableLayouts, TableSizes, TableStatistics, Tables, WriteOp, WritePause,
    WriteSummary,
};

use crate::bounds::Bounds;
use crate::caller::{Caller, Coordinator, CoordinatorLink, HeldSnapshot};
use crate::feeds::joined;
use crate::host::Host;
use crate::message::operation;
use crate::reads::encoded;

/// Tables that are divided into shards.
pub struct ShardedTables {
    pub(crate) bounds: Bounds,
    pub(crate) callers: Vec<Arc<Caller>>,
    pub(crate) coordinator: Arc<Coordinator>,
    evaluator: Arc<dyn Evaluator>,
    /// Programs and functions that were sent, and those that ran here.
    sent: AtomicU64,
    kept: AtomicU64,
}

/// How many functions were sent to the shards.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Traffic {
    /// Programs and functions that ran in the shards.
    pub functions_sent: u64,
    /// Those that have no byte form, and ran on rows that were fetched.
    pub functions_kept: u64,
    /// Size of all messages.
    pub bytes: u64,
}

impl ShardedTables {
    /// Creates all shards without tables.
    pub fn new(bounds: Bounds, evaluator: &Arc<dyn Evaluator>, clock: &Arc<dyn Clock>) -> Arc<Self> {
        let coordinator = Arc::<Coordinator>::default();
        let shards = bounds.shards();
        let caller = |shard| {
            let (coordinator, evaluator) = (Arc::clone(&coordinator), Arc::clone(evaluator));
            let link =
                Arc::new(CoordinatorLink { coordinator, shard, shards, evaluator: Arc::clone(&evaluator) });
            let host = Host::new(Arc::clone(&evaluator), Arc::clone(clock), link);
            Arc::new(Caller::new(shard, Arc::new(host), evaluator))
        };
        let callers = (0..shards).map(caller).collect();
        let (sent, kept) = (AtomicU64::new(0), AtomicU64::new(0));
        Arc::new(Self { bounds, callers, coordinator, evaluator: Arc::clone(evaluator), sent, kept })
    }

    /// What was sent so far.
    pub fn traffic(&self) -> Traffic {
        Traffic {
            functions_sent: self.sent.load(Ordering::Relaxed),
            functions_kept: self.kept.load(Ordering::Relaxed),
            bytes: self.callers.iter().map(|caller| caller.bytes.load(Ordering::Relaxed)).sum(),
        }
    }

    /// Number of documents of a table in each shard.
    pub fn rows_by_shard(&self, table: TableId) -> Result<Vec<u64>, TableError> {
        let rows =
            |caller: &Arc<Caller>| Ok(caller.call::<TableStatistics>(operation::STATISTICS, &table)?.rows);
        self.callers.iter().map(rows).collect()
    }

    /// Whether a program has a byte form.
    pub(crate) fn is_sent(&self, program: &Arc<dyn Program>) -> bool {
        self.noted(program.encode().is_some())
    }

    pub(crate) fn noted(&self, is_sent: bool) -> bool {
        let counter = if is_sent { &self.sent } else { &self.kept };
        counter.fetch_add(1, Ordering::Relaxed);
        is_sent
    }

    fn shard_of(&self, key: &Datum) -> Result<usize, TableError> {
        Ok(self.bounds.shard_of(&encoded(key)?))
    }

    /// Executes an operation in all shards.
    fn all<T: photondb_table::ByteForm>(
        &self,
        operation: u8,
        argument: &impl photondb_table::ByteForm,
    ) -> Result<Vec<T>, TableError> {
        self.callers.iter().map(|caller| caller.call(operation, argument)).collect()
    }
}

impl Shards for ShardedTables {
    fn get(
        &self,
        table: TableId,
        key: &Datum,
        mode: ReadMode,
        snapshot: Option<&ReadSnapshot>,
    ) -> Result<Option<Datum>, TableError> {
        let shard = self.shard_of(key)?;
        let snapshot = self.part_of_snapshot(shard, snapshot)?;
        self.callers[shard].call(operation::GET, &(table, key.clone(), mode, snapshot))
    }

    fn look_up(&self, op: &KeysOp, visit: KeyVisitor<'_>) -> Result<(), TableError> {
        let mut keys: Vec<Vec<usize>> = vec![Vec::new(); self.callers.len()];
        for (position, key) in op.keys.iter().enumerate() {
            match op.index {
                // Any shard can have documents with this value.
                Some(_) => keys.iter_mut().for_each(|keys| keys.push(position)),
                None => keys[self.shard_of(key)?].push(position),
            }
        }
        for (caller, positions) in self.callers.iter().zip(&keys).filter(|(_, keys)| !keys.is_empty()) {
            let keys = positions.iter().map(|position| op.keys[*position].clone()).collect();
            let found: Vec<(Vec<usize>, Datum)> =
                caller.call(operation::LOOK_UP, &KeysOp { keys, ..op.clone() })?;
            for (found, document) in found {
                let found: Vec<usize> = found.into_iter().map(|position| positions[position]).collect();
                if visit(&found, document) == Flow::Stop {
                    return Ok(());
                }
            }
        }
        Ok(())
    }

    fn narrow(&self, op: &NarrowOp) -> Result<Option<Narrowed>, TableError> {
        let parts: Vec<Option<Narrowed>> = self.all(operation::NARROW, op)?;
        // The shards can choose different indexes. Each finds all relevant documents.
        Ok(parts.into_iter().collect::<Option<Vec<_>>>().and_then(|parts| {
            parts.into_iter().reduce(|mut all, part| {
                all.keys.extend(part.keys);
                Narrowed { rows_total: all.rows_total + part.rows_total, ..all }
            })
        }))
    }

    fn read(&self, op: ReadOp) -> Result<Box<dyn ShardStream>, TableError> {
        match &op.source {
            Source::Nearest(search) => self.best_matches(&op, search),
            _ => self.in_index_order(&op),
        }
    }

    fn read_split(&self, op: ReadOp, parts: usize) -> Result<Vec<Box<dyn ShardStream>>, TableError> {
        match &op.source {
            Source::Nearest(_) | Source::Index { .. } => Ok(vec![self.read(op)?]),
            _ => self.consecutive(&op, parts),
        }
    }

    fn count(&self, op: &ReadOp) -> Result<u64, TableError> {
        let op = ReadOp { program: None, ..op.clone() };
        if let Source::Nearest(search) = &op.source {
            return self.best_matches(&op, search)?.skip(u64::MAX);
        }
        let count = |(caller, op): (Arc<Caller>, ReadOp)| caller.call::<u64>(operation::COUNT, &op);
        self.parts(&op)?.into_iter().map(count).sum()
    }

    fn write(&self, op: WriteOp) -> Result<WriteSummary, TableError> {
        inline_budget::before_waiting().map_err(StorageError::from)?;
        self.write_to_shards(&op)
    }

    fn subscribe(&self, table: TableId, subscriber: Arc<dyn Subscriber>) -> Result<Subscription, TableError> {
        inline_budget::before_waiting().map_err(StorageError::from)?;
        self.subscribe_to_shards(table, subscriber)
    }

    fn snapshot(&self, table: TableId) -> Result<ReadSnapshot, TableError> {
        let part =
            |caller: &Arc<Caller>| Ok(HeldSnapshot::new(caller, caller.call(operation::SNAPSHOT, &table)?));
        self.callers.iter().map(part).collect::<Result<_, TableError>>().map(joined)
    }

    fn sync(&self, table: TableId) -> Result<LogPosition, TableError> {
        self.all::<()>(operation::SYNC, &table)?;
        // All shards are durable, so there is nothing to wait for.
        Ok(LogPosition::default())
    }

    fn has_index_kind(&self, kind: &IndexKind) -> bool {
        kind.is_ordered() || self.evaluator.has_index_kind(kind)
    }

    fn check_index(&self, kind: &IndexKind, function: &[u8]) -> Result<(), RowError> {
        if kind.is_unique() && self.callers.len() > 1 {
            return Err(RowError::new("Unique indexes need a table with a single shard."));
        }
        if kind.is_ordered() { Ok(()) } else { self.evaluator.index_definition(kind, function).map(drop) }
    }

    fn index_method(&self, table: TableId, index: IndexId) -> Result<Arc<dyn IndexMethod>, TableError> {
        let layout = self.coordinator.layout(table)?;
        let found =
            layout.indexes.iter().find(|found| found.id == index).ok_or(TableError::NoIndex(index))?;
        let definition = self.evaluator.index_definition(&found.kind, &found.function);
        Ok(definition.map_err(|source| TableError::IndexBroken { index, source })?.method)
    }

    fn matches(
        &self,
        table: TableId,
        index: IndexId,
        query: &Datum,
        document: &Datum,
    ) -> Result<bool, TableError> {
        self.callers[0].send(operation::MATCHES, &(table, index, query.clone(), document.clone()))
    }

    fn index_progress(&self, table: TableId, index: IndexId) -> Result<IndexProgress, TableError> {
        let parts: Vec<IndexProgress> = self.all(operation::INDEX_PROGRESS, &(table, index))?;
        let sum = |count: fn(&IndexProgress) -> u64| parts.iter().map(count).sum();
        Ok(IndexProgress {
            ready: parts.iter().all(|part| part.ready),
            rows_processed: sum(|part| part.rows_processed),
            rows_total: sum(|part| part.rows_total),
            outdated: parts.iter().any(|part| part.outdated),
            error: parts.iter().find_map(|part| part.error.clone()),
            error_with_values: parts.iter().find_map(|part| part.error_with_values.clone()),
        })
    }

    fn index_skipped(&self, table: TableId, index: IndexId) -> Result<Option<u64>, TableError> {
        let parts: Vec<Option<u64>> = self.all(operation::INDEX_SKIPPED, &(table, index))?;
        Ok(parts.into_iter().sum())
    }

    fn statistics(&self, table: TableId) -> Result<TableStatistics, TableError> {
        let parts: Vec<TableStatistics> = self.all(operation::STATISTICS, &table)?;
        let sum = |all: TableStatistics, part: TableStatistics| TableStatistics {
            rows: all.rows + part.rows,
            rows_read: all.rows_read + part.rows_read,
            rows_written: all.rows_written + part.rows_written,
            // Each subscriber has a subscription to every shard.
            subscribers: all.subscribers.max(part.subscribers),
        };
        Ok(parts.into_iter().fold(TableStatistics::default(), sum))
    }

    fn sizes(&self, table: TableId) -> Result<TableSizes, TableError> {
        let parts: Vec<TableSizes> = self.all(operation::SIZES, &table)?;
        let sum = |all: TableSizes, part: TableSizes| TableSizes {
            rows: all.rows + part.rows,
            document_bytes: all.document_bytes + part.document_bytes,
            index_entries: all.index_entries + part.index_entries,
        };
        Ok(parts.into_iter().fold(TableSizes::default(), sum))
    }

    fn index_values(
        &self,
        table: TableId,
        index: IndexId,
        document: &Datum,
    ) -> Result<Vec<Datum>, TableError> {
        self.callers[0].send(operation::INDEX_VALUES, &(table, index, document.clone()))
    }
}

impl Tables for ShardedTables {
    fn open_when_used(&self, layouts: Arc<dyn TableLayouts>) {
        assert!(self.coordinator.layouts.set(layouts).is_ok(), "the source of the layouts is set once");
    }

    fn follow(
        &self,
        changes: Vec<(TableId, Option<TableLayout>)>,
        pause: WritePause,
    ) -> Result<(), TableError> {
        let followed = self.callers.iter().try_for_each(|caller| caller.send(operation::FOLLOW, &changes));
        drop(pause);
        followed
    }

    fn pause_writes(&self, tables: &[TableId]) -> WritePause {
        let callers = self.callers.clone();
        for caller in &callers {
            caller.send::<()>(operation::PAUSE, &tables.to_vec()).expect("writes are held back");
        }
        WritePause::new(move || {
            for caller in &callers {
                caller.send::<()>(operation::RESUME, &()).expect("writes continue");
            }
        })
    }

    fn observe_indexes(&self, observer: Arc<dyn IndexObserver>) {
        assert!(self.coordinator.observer.set(observer).is_ok(), "the observer is set once");
    }

    fn shut_down(&self) {
        for caller in &self.callers {
            caller.send::<()>(operation::SHUT_DOWN, &()).expect("a shard stops");
        }
    }
}
