//! Passes the reads of partitioned tables on to their groups, and follows tables that move.

mod feeds;
pub(super) mod unique;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use photondb_base::platform::Instant;
use photondb_base::{IndexId, TableId, inline_budget};
use photondb_datum::{Datum, Text};
use photondb_storage::{Snapshot, StorageError};

use super::LocalShards;
use super::declared::visit_all;
use super::snapshots::LocalSnapshot;
use super::table::{OpenTable, TableState};
use crate::{
    Budget, DatumRange, Evaluator, Flow, KeyVisitor, KeysOp, NarrowOp, Narrowed, PartitionView,
    PartitionedTable, Partitions, Program, ProgramError, ReadMode, ReadOp, ReadScope, ReadSnapshot, Row,
    RowMachine, ShardStream, Shards, Source, SurveyOp, TableError, TableSizes, Types, ViewKind,
};

type Result<T> = std::result::Result<T, TableError>;

/// The value of `local_since` for a partitioned table.
pub(super) const NOT_LOCAL: u64 = u64::MAX;
/// Pause before an operation is routed again.
pub(super) const REROUTE_PAUSE: Duration = Duration::from_millis(10);
/// How long a read waits until this server knows where its table has moved.
const REROUTE_TIMEOUT: Duration = Duration::from_secs(10);

/// The error with which a read replica declines a write. The router then sends it to the leader.
pub(super) fn not_leading() -> TableError {
    TableError::unavailable("Cannot perform write: it needs the leader of the cluster. Run the query again.")
}

impl TableState {
    pub(super) fn partitioned(&self) -> Option<PartitionedTable> {
        let layout = self.layout.partitions?;
        Some(PartitionedTable { id: self.layout.id, primary_key: self.layout.primary_key.clone(), layout })
    }
}

impl OpenTable {
    pub(super) fn is_partitioned(&self) -> bool {
        self.local_since.load(Ordering::Acquire) == NOT_LOCAL
    }

    pub(super) fn partitioned(&self) -> Option<PartitionedTable> {
        if self.is_partitioned() { self.state().partitioned() } else { None }
    }

    /// Whether a snapshot that was taken before this call has the rows.
    #[inline]
    pub(super) fn has_rows_in(&self, snapshot: &dyn Snapshot) -> Result<bool> {
        // A table or an index that is dropped or moved meanwhile would look empty.
        if self.gate.is_paused() {
            inline_budget::before_waiting().map_err(StorageError::from)?;
            self.gate.wait_until_resumed()?;
        }
        self.check_open()?;
        let since = self.local_since.load(Ordering::Acquire);
        Ok(since == 0 || since <= snapshot.position().0)
    }
}

impl LocalShards {
    /// Sets the way to the groups of partitioned tables.
    #[must_use]
    pub fn with_partitions(self, partitions: Arc<dyn Partitions>) -> Self {
        self.builder.partitions.get_or_init(|| Arc::clone(&partitions));
        self.context.partitions.get_or_init(|| partitions);
        self
    }

    /// What loads the functions of these tables.
    pub fn evaluator(&self) -> &Arc<dyn Evaluator> {
        &self.evaluator
    }

    pub(super) fn partitions(&self) -> Result<&Arc<dyn Partitions>> {
        self.context.partitions.get().ok_or_else(|| TableError::unavailable("The rows of this table are in the partitions of a cluster. Start this server as a member of it, or restore a backup."))
    }

    /// See [`Shards::moment`].
    pub(super) fn moment_of(&self, scope: ReadScope<'_>) -> Result<Option<ReadSnapshot>> {
        let partitions = self.partitions()?;
        let view = match scope {
            ReadScope::OneGroup => Some(partitions.view(self.context.snapshot(), ViewKind::OneGroup)),
            ReadScope::Tables(tables) => {
                // Only an open table notices that it arrives in the root after the snapshot.
                tables.iter().for_each(|table| drop(self.table(*table)));
                partitions.moment(Some(tables), ViewKind::Snapshot, &|| Ok(self.context.snapshot()))?
            }
        };
        Ok(view.map(|view| LocalSnapshot::of_view(view).share()))
    }

    /// Reads the groups of a table, and again if it moves meanwhile. `None` if its rows are in the local trees.
    pub(super) fn in_partitions<T>(
        &self,
        table: &OpenTable,
        mode: ReadMode,
        asked: Option<&ReadSnapshot>,
        read: impl Fn(&dyn PartitionView, &PartitionedTable) -> Result<T>,
    ) -> Option<Result<T>> {
        let mut failed_at = None;
        while table.is_partitioned() {
            let attempt = || {
                table.check_open()?;
                let partitions = self.partitions()?;
                let view = match asked.map(LocalSnapshot::of).transpose()? {
                    Some(LocalSnapshot { trees, view, .. }) => Arc::clone(
                        view.get_or_init(|| partitions.view(Arc::clone(trees), ViewKind::Snapshot)),
                    ),
                    None => partitions.view(self.context.snapshot(), ViewKind::Read(mode)),
                };
                read(view.as_ref(), &table.partitioned().ok_or(TableError::Moved)?)
            };
            match attempt() {
                Err(TableError::Moved | TableError::Conflict)
                    if asked.is_none()
                        && failed_at.get_or_insert_with(Instant::now).elapsed() < REROUTE_TIMEOUT =>
                {
                    std::thread::sleep(REROUTE_PAUSE)
                }
                Err(TableError::Conflict) => return Some(Err(TableError::Moved)),
                result => return Some(result),
            }
        }
        asked.map(|_| Err(TableError::Moved))
    }

    #[cold]
    pub(super) fn get_in_partitions(
        &self,
        table: &OpenTable,
        key: &Datum,
        mode: ReadMode,
        asked: Option<&ReadSnapshot>,
    ) -> Result<Option<Datum>> {
        let keys = [table.key(key)?];
        let found =
            self.in_partitions(table, mode, asked, |view, table| Ok(view.get(table, &keys)?.pop().flatten()));
        table.rows_read.fetch_add(matches!(found, Some(Ok(_))).into(), Ordering::Relaxed);
        found.unwrap_or_else(|| self.get(table.id, key, mode, None))
    }

    #[cold]
    pub(super) fn read_partitions(
        &self,
        table: &Arc<OpenTable>,
        op: &ReadOp,
    ) -> Result<Box<dyn ShardStream>> {
        let fetched =
            op.snapshot.as_ref().map(LocalSnapshot::of).transpose()?.and_then(|asked| asked.overlay.clone());
        let overlay = self.overlay(table, fetched)?;
        self.in_partitions(table, op.mode, op.snapshot.as_ref(), |view, table| {
            view.read(table, op.clone(), overlay.clone())
        })
        .unwrap_or_else(|| self.read(op.clone()))
    }

    #[cold]
    pub(super) fn count_partitions(&self, table: &OpenTable, op: &ReadOp, is_exact: bool) -> Result<u64> {
        self.in_partitions(table, op.mode, op.snapshot.as_ref(), |view, table| {
            if is_exact { view.count(table, op) } else { view.estimate(table, op) }
        })
        .unwrap_or_else(|| self.count_or_estimate(op, is_exact))
    }

    #[cold]
    pub(super) fn narrow_partitions(&self, table: &OpenTable, op: &NarrowOp) -> Result<Option<Narrowed>> {
        self.in_partitions(table, op.mode, op.snapshot.as_ref(), |view, table| view.narrow(table, op))
            .unwrap_or(Ok(None))
    }

    #[cold]
    pub(super) fn survey_partitions(&self, table: &OpenTable, op: &SurveyOp) -> Result<Option<Types>> {
        self.in_partitions(table, op.mode, op.snapshot.as_ref(), |view, table| view.survey(table, op))
            .unwrap_or(Ok(None))
    }

    /// See [`Shards::index_skipped`]. `None` if the rows of the table are in the local trees.
    pub(super) fn skipped_in_partitions(
        &self,
        table: &OpenTable,
        index: IndexId,
    ) -> Option<Result<Option<u64>>> {
        let state = table.state();
        let rollup = state.index(index).ok().filter(|index| index.rollup.is_some());
        self.in_partitions(table, ReadMode::Single, None, |view, table| {
            let Some(rollup) = rollup else { return view.index_skipped(table, index) };

            // The documents and the entries must be of one moment.
            let snapshots = || Ok(self.context.snapshot());
            let moment = self
                .partitions()?
                .moment(Some(&[table.id]), ViewKind::Snapshot, &snapshots)?
                .ok_or(TableError::Moved)?;
            let documents = moment.count(table, &ReadOp::all(table.id))?;
            super::rollup::skipped(moment.root().as_ref(), rollup.tree, documents).map(Some)
        })
    }

    pub(super) fn reported_sizes(&self, table: &OpenTable) -> Option<TableSizes> {
        Some(self.context.partitions.get()?.sizes(&table.partitioned()?))
    }

    pub(super) fn has_field_in_partitions(&self, table: TableId, names: &[Text]) -> Result<bool> {
        let mut is_found = false;
        visit_all(self, ReadOp::all(table), Budget::default().rows_max, |document| {
            is_found = names.iter().any(|name| document.get(name).is_some());
            Ok(if is_found { Flow::Stop } else { Flow::Continue })
        })?;
        Ok(is_found)
    }
}

/// Returns the index value of each row, or null, together with its document.
struct WithValues;

impl Program for WithValues {
    fn start(&self) -> Box<dyn RowMachine> {
        Box::new(Self)
    }
}

impl RowMachine for WithValues {
    fn row(&mut self, row: Row<'_>, out: &mut Vec<Datum>) -> std::result::Result<Flow, ProgramError> {
        out.extend([row.index_value.cloned().unwrap_or(Datum::Null), row.to_datum()]);
        Ok(Flow::Continue)
    }

    fn finish(&mut self, _: &mut Vec<Datum>) -> std::result::Result<(), ProgramError> {
        Ok(())
    }
}

/// [`Shards::look_up`] by means of one read.
#[cold]
pub(super) fn look_up(
    shards: &dyn Shards,
    state: &TableState,
    op: &KeysOp,
    visit: KeyVisitor<'_>,
) -> Result<()> {
    let mut positions = BTreeMap::<&Datum, Vec<usize>>::new();
    for (position, key) in op.keys.iter().enumerate() {
        positions.entry(key).or_default().push(position);
    }
    let keys = positions.keys().copied().cloned();
    let source = match op.index {
        None => Source::PrimaryKeys(keys.collect()),
        Some(index) => Source::Index { index, ranges: keys.map(DatumRange::point).collect() },
    };
    let read = ReadOp {
        mode: op.mode,
        program: Some(Arc::new(WithValues)),
        index_values: true,
        ..ReadOp::new(op.table, source)
    };
    let mut value = None;
    visit_all(shards, read, Budget::default().rows_max, |document| {
        let Some(value) = value.take() else {
            value = Some(document);
            return Ok(Flow::Continue);
        };
        let key = if op.index.is_some() { Some(value) } else { document.get(&state.layout.primary_key) };
        Ok(match key.as_ref().and_then(|key| positions.get(key)) {
            Some(found) => visit(found, document),
            None => Flow::Continue,
        })
    })
}
