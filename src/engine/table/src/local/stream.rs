//! Streams: run a program on documents, batch by batch.

use std::sync::atomic::Ordering;
use std::sync::{Arc, OnceLock};

use parking_lot::Mutex;
use photondb_base::Clock;
use photondb_base::LogPosition;
use photondb_base::progress::Tracker;
use photondb_datum::Datum;
use photondb_storage::{Engine, Entries, Snapshot};

use super::position::{Position, Sweeper};
use super::scan::Scan;
use super::table::OpenTable;
use super::value_range::ValueRange;
use crate::change::RemoteSubscribers;
use crate::columns::{ColumnCache, ColumnRead, ColumnScan, Progress};
use crate::error::TableError;
use crate::function::{Flow, RowMachine};
use crate::limits::{READ_PARTS_MAX, SCAN_BYTES_MAX, SCAN_ROWS_MAX};
use crate::read::{Budget, ReadMode, ReadOp, ShardStream};

/// State shared by all streams of a server.
pub(crate) struct StreamContext {
    pub(crate) engine: Arc<dyn Engine>,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) snapshot_us_max: u64,
    pub(crate) sweeper: Arc<Sweeper>,
    /// Updates the tables if another server has changed them. Returns whether that was unnecessary.
    pub(crate) metadata: OnceLock<MetadataCheck>,
    /// Set if this server leads a cluster.
    pub(crate) remote_subscribers: OnceLock<Arc<dyn RemoteSubscribers>>,
    /// Set if this server belongs to a cluster.
    pub(crate) partitions: OnceLock<Arc<dyn crate::Partitions>>,
    pub(crate) tracker: OnceLock<Arc<Tracker>>,
    pub(crate) columns: Arc<ColumnCache>,
}

/// Makes tables that follow another server use its current metadata. Returns whether they already did.
pub type MetadataCheck = Arc<dyn Fn() -> bool + Send + Sync>;

impl StreamContext {
    /// Announces a read to the column cache, if that can serve it.
    #[inline]
    fn column_read(
        &self,
        snapshot: &dyn Snapshot,
        op: &ReadOp,
        scan: &mut Scan,
        values: Option<&ValueRange>,
    ) -> Option<Arc<ColumnRead>> {
        let program = op.program.as_deref()?;
        let walk = scan.ascending_walk()?;
        ColumnRead::begin(&self.columns, snapshot, walk.tree(), walk.range(), program, values)
    }

    /// The newest state of all trees. The tables know all metadata in it.
    pub(crate) fn snapshot(&self) -> Arc<dyn Snapshot> {
        loop {
            let snapshot = self.engine.snapshot();
            if self.metadata.get().is_none_or(|is_known| is_known()) {
                return snapshot;
            }
        }
    }
}

/// A stream over the documents of one table.
pub(crate) struct LocalStream {
    context: Arc<StreamContext>,
    table: Arc<OpenTable>,
    position: Arc<Mutex<Position>>,
    /// The values that documents must have, if the scan finds others, too.
    values: Option<ValueRange>,
    machine: Option<Box<dyn RowMachine>>,
    columns: Option<ColumnScan>,
    watched: bool,
    /// The position of its first snapshot.
    begun_at: LogPosition,
    mode: ReadMode,
}

impl LocalStream {
    /// Opens the stream of a scan, whose documents must have some values.
    pub(crate) fn open(
        context: &Arc<StreamContext>,
        table: &Arc<OpenTable>,
        snapshot: &Arc<dyn Snapshot>,
        op: &ReadOp,
        (mut scan, values): (Scan, Option<ValueRange>),
    ) -> Result<Box<dyn ShardStream>, TableError> {
        let snapshot = context.watch_scan(op.mode, snapshot.clone(), &mut scan)?;
        let columns = context.column_read(snapshot.as_ref(), op, &mut scan, values.as_ref());
        Ok(Box::new(Self::new(context.clone(), table.clone(), snapshot, op, scan, values, columns)))
    }

    /// Opens a stream for each of at most `parts` consecutive parts of a scan.
    pub(crate) fn open_parts(
        context: &Arc<StreamContext>,
        table: &Arc<OpenTable>,
        snapshot: &Arc<dyn Snapshot>,
        op: &ReadOp,
        (mut scan, values): (Scan, Option<ValueRange>),
        parts: usize,
    ) -> Result<Vec<Box<dyn ShardStream>>, TableError> {
        let snapshot = &context.watch_scan(op.mode, snapshot.clone(), &mut scan)?;
        let columns = context.column_read(snapshot.as_ref(), op, &mut scan, values.as_ref());
        let open = |scan| -> Box<dyn ShardStream> {
            let snapshot = snapshot.clone();
            Box::new(Self::new(
                context.clone(),
                table.clone(),
                snapshot,
                op,
                scan,
                values.clone(),
                columns.clone(),
            ))
        };
        Ok(scan
            .split(snapshot, parts.clamp(1, READ_PARTS_MAX), op.direction)?
            .into_iter()
            .map(open)
            .collect())
    }

    fn new(
        context: Arc<StreamContext>,
        table: Arc<OpenTable>,
        snapshot: Arc<dyn Snapshot>,
        op: &ReadOp,
        scan: Scan,
        values: Option<ValueRange>,
        columns: Option<Arc<ColumnRead>>,
    ) -> Self {
        let columns = columns.map(ColumnScan::new);
        let pinned = op.snapshot.is_some();
        let begun_at = snapshot.position();
        let position =
            Arc::new(Mutex::new(Position::new(scan, snapshot, pinned, context.clock.monotonic_us())));
        let machine = op.program.as_ref().map(|program| program.start());
        Self { context, table, position, values, machine, columns, watched: false, begun_at, mode: op.mode }
    }

    /// The snapshot for the next batch. Fails if the stream may not continue.
    fn snapshot(&self, position: &mut Position) -> Result<Arc<dyn Snapshot>, TableError> {
        let snapshot = position.snapshot(&self.context);
        // In a newer snapshot, what was dropped meanwhile would look empty.
        self.table.check_open()?;
        position.scan.check_present()?;
        if snapshot.position() != self.begun_at {
            if !self.table.has_rows_in(snapshot.as_ref())? {
                return Err(TableError::Moved);
            }
            let documents = Entries::Tree(self.table.state().layout.tree);
            self.context.note(self.mode, snapshot.as_ref(), documents)?;
        }
        Ok(snapshot)
    }

    fn fill(
        &mut self,
        position: &mut Position,
        budget: Budget,
        out: &mut Vec<Datum>,
    ) -> Result<bool, TableError> {
        let snapshot = self.snapshot(position)?;
        let mut scanned = 0;
        let ended = match self.read_columns(&mut position.scan, snapshot.as_ref(), budget, out)? {
            Some(progress) => {
                scanned = progress.rows;
                Ok(progress.next.is_some())
            }
            None => {
                let ended = self.read_locally(&mut position.scan, &snapshot, budget, out, &mut scanned);
                self.columns.iter_mut().for_each(|columns| columns.count(scanned));
                ended
            }
        };
        self.table.rows_read.fetch_add(scanned as u64, Ordering::Relaxed);
        let more = match ended {
            Err(_) if position.scan.fetch_from_stub() => true,
            ended => ended?,
        };
        if !more && let Some(mut machine) = self.machine.take() {
            machine.finish(out)?;
        }
        Ok(more)
    }

    /// Appends the results for the next rows with the help of the column cache. `None` if that is not possible.
    #[inline]
    fn read_columns(
        &mut self,
        scan: &mut Scan,
        snapshot: &dyn Snapshot,
        budget: Budget,
        out: &mut Vec<Datum>,
    ) -> Result<Option<Progress>, TableError> {
        let Some(columns) = self.columns.as_mut().filter(|columns| columns.is_admitted()) else {
            return Ok(None);
        };
        let (Some(walk), Some(machine)) = (scan.ascending_walk(), &mut self.machine) else { return Ok(None) };
        let progress =
            columns.run(snapshot, walk.range(), columns.batch_rows_max(), machine.as_mut(), budget, out)?;
        if let Some(Progress { next: Some(key), .. }) = &progress {
            walk.start_at(key.clone());
        }
        Ok(progress)
    }

    /// Appends the results for the next documents, which it counts in `scanned`. Returns whether more may follow.
    #[inline(always)]
    fn read_locally(
        &mut self,
        scan: &mut Scan,
        snapshot: &Arc<dyn Snapshot>,
        budget: Budget,
        out: &mut Vec<Datum>,
        scanned: &mut usize,
    ) -> Result<bool, TableError> {
        let rows_end = out.len().saturating_add(budget.rows_max.max(1));
        let (mut bytes, mut scanned_bytes) = (0, 0);
        loop {
            let full = out.len() >= rows_end || bytes >= budget.bytes_max;
            if full || *scanned >= SCAN_ROWS_MAX || scanned_bytes >= SCAN_BYTES_MAX {
                return Ok(true);
            }
            let Some(row) = scan.next(snapshot)? else { return Ok(false) };
            *scanned += 1;
            // Stored documents are packed.
            let row_bytes = row.document.packed_length().unwrap_or_default();
            scanned_bytes += row_bytes;
            if self.values.as_ref().is_some_and(|values| !values.contains(row.document)) {
                continue;
            }
            match &mut self.machine {
                None => {
                    bytes += row_bytes;
                    out.push(row.to_datum());
                }
                Some(machine) => {
                    let before = out.len();
                    let flow = machine.row(row, out)?;
                    if out.len() > before {
                        bytes += out[before..].iter().map(Datum::packed_bytes).sum::<usize>();
                    }
                    if flow == Flow::Stop {
                        return Ok(false);
                    }
                }
            }
        }
    }
}

impl ShardStream for LocalStream {
    fn next_batch(&mut self, budget: Budget, out: &mut Vec<Datum>) -> Result<bool, TableError> {
        let shared = self.position.clone();
        let mut position = shared.lock();
        if position.ended {
            return Ok(false);
        }
        let result = self.fill(&mut position, budget, out);
        match result {
            Ok(true) if !self.watched => {
                self.watched = true;
                drop(position);
                self.context.sweeper.watch(&shared);
            }
            Ok(true) => {}
            // A failed stream has ended, too.
            Ok(false) | Err(_) => {
                position.end();
                self.machine = None;
                self.columns = None;
            }
        }
        result
    }

    fn is_short(&self) -> bool {
        self.columns.as_ref().is_some_and(ColumnScan::is_short)
    }

    fn skip(&mut self, n: u64) -> Result<u64, TableError> {
        let mut position = self.position.lock();
        if self.machine.is_some() || position.ended {
            return Ok(0);
        }
        let snapshot = self.snapshot(&mut position)?;
        position.scan.skip(&snapshot, n)
    }
}
