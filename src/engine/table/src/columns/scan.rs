//! Running a program on the chunks of a range of primary keys.

use std::ops::{Bound, Range};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use bytes::Bytes;
use photondb_base::{TreeId, inline_budget};
use photondb_datum::Datum;
use photondb_datum::column::Tag;
use photondb_storage::cold::has_cold_stubs;
use photondb_storage::{KeyRange, LeafGroup, LeafGroups, Snapshot, StorageError};

use super::FieldPath;
use super::batch::{BatchMeter, ColumnBatch, read_row};
use super::cache::{Admission, ColumnCache, Warmth};
use super::chunk::{self, Chunk};
use crate::error::TableError;
use crate::function::{Flow, Program, RowMachine, RowOrder};
use crate::limits::SCAN_ROWS_MAX;
use crate::local::ValueRange;
use crate::read::Budget;

/// A program receives at most so many rows at a time, so that its intermediate results stay in the processor's cache.
const BATCH_ROWS_MAX: usize = 4096;
/// A scan builds nothing for its first rows if it may need only a few: it returns rows, or none of its kind was long yet.
const UNBUILT_ROWS: usize = 256;
/// So many cached rows take about a millisecond.
const SHORT_READ_ROWS_MAX: u64 = 250_000;
/// A scan is warm if it reads at most one of so many documents.
const WARM_ROWS_PER_DOCUMENT: u64 = 32;
/// The least memory of a row in a chunk.
const ROW_BYTES: usize = size_of::<Tag>() + size_of::<f64>();

/// What the parts of a long scan share. When the last one ends, the cache learns about the fields.
pub(crate) struct ColumnRead {
    cache: Arc<ColumnCache>,
    tree: TreeId,
    /// Those of the program, and then that of `values`.
    fields: Vec<FieldPath>,
    values: Option<ValueRange>,
    admission: Admission,
    /// Whether documents can be cold. Then columns are cheaper than documents, even if they are not cached.
    is_tiered: bool,
    returns_rows: bool,
    rows_total: u64,
    rows_scanned: AtomicU64,
    rows_served: AtomicU64,
    is_cache_full: AtomicBool,
}

/// One part of a [`ColumnRead`].
pub(crate) struct ColumnScan {
    read: Arc<ColumnRead>,
    rows: usize,
    /// The lower bound of the last group whose chunks could not be built.
    failed_group: Option<Bytes>,
    /// The chunks of the last group that was built, in case they have not fit into the cache.
    last_built: Vec<Option<Arc<Chunk>>>,
}

/// How far a call of [`ColumnScan::run`] has come.
pub(crate) struct Progress {
    /// Number of rows that were processed, at least 1.
    pub(crate) rows: usize,
    /// The key of the next row. `None` at the end.
    pub(crate) next: Option<Bytes>,
}

/// The program of a scan, and where its results go.
struct Sink<'a> {
    machine: &'a mut dyn RowMachine,
    out: &'a mut Vec<Datum>,
    meter: BatchMeter,
}

impl ColumnRead {
    /// Begins an ascending scan. `None` if it is short, or the program has no use for columns.
    pub(crate) fn begin(
        cache: &Arc<ColumnCache>,
        snapshot: &dyn Snapshot,
        tree: TreeId,
        range: &KeyRange,
        program: &dyn Program,
        values: Option<&ValueRange>,
    ) -> Option<Arc<Self>> {
        let rows_min = cache.options.scan_rows_min;
        let groups = LeafGroups::new(snapshot, tree).ok().filter(|groups| groups.count() >= rows_min)?;
        let positions = groups.positions(range).ok()?;
        let rows_total = Some(positions.end - positions.start).filter(|rows| *rows >= rows_min)?;
        let mut fields = Some(program.fields()).filter(|fields| !fields.is_empty())?;
        fields.extend(values.map(ValueRange::path));
        let is_tiered = has_cold_stubs(snapshot, tree).ok()?;
        Some(Arc::new(Self {
            is_tiered,
            cache: Arc::clone(cache),
            tree,
            admission: cache.admit(tree, &fields),
            fields,
            values: values.cloned(),
            returns_rows: program.row_order() == RowOrder::Kept,
            rows_total,
            rows_scanned: AtomicU64::new(0),
            rows_served: AtomicU64::new(0),
            is_cache_full: AtomicBool::new(false),
        }))
    }
}

impl Drop for ColumnRead {
    fn drop(&mut self) {
        let scanned = *self.rows_scanned.get_mut();
        let served = *self.rows_served.get_mut();
        if scanned >= self.cache.options.scan_rows_min {
            let is_warm = scanned.saturating_sub(served) * WARM_ROWS_PER_DOCUMENT <= scanned;
            let warmth = if is_warm { Warmth::Warm } else { Warmth::Cold };
            self.cache.note_scan(self.tree, &self.fields, served, warmth);
        }
    }
}

impl ColumnScan {
    pub(crate) fn new(read: Arc<ColumnRead>) -> Self {
        Self { read, rows: 0, failed_group: None, last_built: Vec::new() }
    }

    /// Whether it uses columns for its next rows. The first scan that returns rows must prove to be long, because most
    /// such readers stop early.
    pub(crate) fn is_admitted(&self) -> bool {
        let read = &*self.read;
        let is_long = self.rows as u64 >= read.cache.options.scan_rows_min;
        !read.returns_rows || read.is_tiered || read.admission.warmth != Warmth::Unscanned || is_long
    }

    fn may_build(&self) -> bool {
        let read = &*self.read;
        let is_expected_to_go_on = read.is_tiered || read.admission.warmth != Warmth::Unscanned;
        self.rows >= UNBUILT_ROWS || is_expected_to_go_on && !read.returns_rows
    }

    /// Whether all parts together probably take less than a millisecond.
    pub(crate) fn is_short(&self) -> bool {
        self.read.admission.warmth == Warmth::Warm && self.read.rows_total <= SHORT_READ_ROWS_MAX
    }

    /// Number of rows after which a stream returns a batch.
    pub(crate) fn batch_rows_max(&self) -> usize {
        // Aggregations have nothing to return, and notice by themselves that they are cancelled.
        if self.read.returns_rows { SCAN_ROWS_MAX } else { 16 * SCAN_ROWS_MAX }
    }

    /// Counts rows that were processed without [`ColumnScan::run`].
    pub(crate) fn count(&mut self, rows: usize) {
        self.rows += rows;
        self.read.rows_scanned.fetch_add(rows as u64, Ordering::Relaxed);
    }

    /// Processes up to `rows_max` rows at the start of a range. Stops before a stub or a damaged document, and returns
    /// `None` if no row was processed: then the caller has to continue with a cursor.
    pub(crate) fn run(
        &mut self,
        snapshot: &dyn Snapshot,
        range: &KeyRange,
        rows_max: usize,
        machine: &mut dyn RowMachine,
        budget: Budget,
        out: &mut Vec<Datum>,
    ) -> Result<Option<Progress>, TableError> {
        let groups = LeafGroups::new(snapshot, self.read.tree)?;
        let mut sink = Sink { machine, meter: BatchMeter::new(budget, out), out };
        let progress = self.run_groups(&groups, range, rows_max, &mut sink);
        match &progress {
            Ok(None) => {}
            Ok(Some(Progress { next: Some(key), .. })) => {
                groups.record(&KeyRange::new(range.start.clone(), Bound::Excluded(key.clone())));
            }
            // A transaction can catch an error, and so depends on its cause.
            Ok(Some(_)) | Err(_) => groups.record(range),
        }
        if let Ok(Some(progress)) = &progress {
            let served = progress.rows.saturating_sub(sink.meter.documents);
            self.read.rows_served.fetch_add(served as u64, Ordering::Relaxed);
        }
        progress
    }

    fn run_groups(
        &mut self,
        groups: &LeafGroups,
        range: &KeyRange,
        rows_max: usize,
        sink: &mut Sink<'_>,
    ) -> Result<Option<Progress>, TableError> {
        let positions = groups.positions(range)?;
        let end = positions.end.min(positions.start + rows_max as u64);
        let mut next = positions.start;
        while next < end && !sink.meter.is_full(sink.out) {
            let Some(mut group) = groups.containing(next)? else { break };
            let first = group.positions().start;
            let mut rows = (next - first) as usize..group.count().min((end - first) as usize);
            let may_build = self.may_build();
            let (done, flow) = match self.chunks(&mut group, may_build, sink)? {
                Some(chunks) => self.run_chunks(&chunks, &mut group, rows, sink)?,
                None => {
                    if !may_build {
                        rows.end = rows.end.min(rows.start + UNBUILT_ROWS);
                    }
                    self.run_documents(&mut group, rows, sink)?
                }
            };
            self.count(done);
            next += done as u64;
            if flow == Flow::Stop {
                return Ok(Some(Progress { rows: (next - positions.start) as usize, next: None }));
            }
            if done == 0 {
                break;
            }
        }
        if next == positions.start {
            return Ok(None);
        }
        let key = (next < positions.end).then(|| groups.key(next)).transpose()?;
        Ok(Some(Progress { rows: (next - positions.start) as usize, next: key }))
    }

    /// The chunk of each field for exactly this version of a group. `None` if the documents have to be read instead.
    fn chunks(
        &mut self,
        group: &mut LeafGroup,
        may_build: bool,
        sink: &mut Sink<'_>,
    ) -> Result<Option<Vec<Arc<Chunk>>>, TableError> {
        let read = &*self.read;
        let admission = &read.admission;
        let mut chunks = read.cache.get(&admission.fields, group.lower_bound());
        let is_stale =
            |field: &usize| chunks[*field].as_ref().is_none_or(|chunk| !group.has_leaves(&chunk.leaves));
        let stale: Vec<usize> = (0..chunks.len()).filter(is_stale).collect();
        if stale.is_empty() {
            return Ok(chunks.into_iter().collect());
        }
        if self.last_built.iter().flatten().filter(|chunk| group.has_leaves(&chunk.leaves)).count()
            == chunks.len()
        {
            return Ok(self.last_built.iter().cloned().collect());
        }
        let new_bytes = chunks.iter().filter(|chunk| chunk.is_none()).count() * group.count() * ROW_BYTES;
        let fits = || {
            new_bytes == 0 || !read.is_cache_full.load(Ordering::Relaxed) && read.cache.make_room(new_bytes)
        };
        // Columns that are dropped again only pay if most documents are not needed afterwards.
        let pays_once = read.is_tiered || !read.returns_rows;
        if !may_build || self.failed_group.as_ref() == Some(group.lower_bound()) || !(pays_once || fits()) {
            return Ok(None);
        }
        inline_budget::before_waiting().map_err(StorageError::from)?;
        let sources: Vec<_> =
            stale.iter().map(|field| (&read.fields[*field], chunks[*field].as_deref())).collect();
        let may_read = |documents| {
            sink.meter.documents += documents;
            !sink.machine.is_cancelled()
        };
        let Some(built) = chunk::build(group, &sources, may_read) else {
            self.failed_group = Some(Bytes::copy_from_slice(group.lower_bound()));
            return Ok(None);
        };
        for (field, chunk) in stale.into_iter().zip(built) {
            let chunk = chunks[field].insert(Arc::new(chunk));
            if !read.cache.put(admission.fields[field], group.lower_bound(), chunk) {
                read.is_cache_full.store(true, Ordering::Relaxed);
            }
        }
        self.last_built.clone_from(&chunks);
        Ok(chunks.into_iter().collect())
    }

    /// Passes rows of a group to the program as columns. Returns how many it has processed.
    fn run_chunks(
        &self,
        chunks: &[Arc<Chunk>],
        group: &mut LeafGroup,
        rows: Range<usize>,
        sink: &mut Sink<'_>,
    ) -> Result<(usize, Flow), TableError> {
        let mut start = rows.start;
        loop {
            let end = rows.end.min(start + BATCH_ROWS_MAX);
            let columns: Vec<_> = chunks.iter().map(|chunk| chunk.column.slice(start..end)).collect();
            let selection = match self.read.values.as_ref().zip(columns.last()) {
                Some((values, column)) => values.select(column),
                None => vec![Tag::True; end - start],
            };
            let fields = &self.read.fields;
            let mut batch =
                ColumnBatch { fields, columns: &columns, selection, group, start, meter: &mut sink.meter };
            let (done, flow) = sink.machine.batch(&mut batch, sink.out)?;
            start += done;
            if start == rows.end || flow == Flow::Stop || sink.meter.is_full(sink.out) {
                return Ok((start - rows.start, flow));
            }
        }
    }

    /// Passes rows of a group to the program as documents. Returns how many it has processed.
    fn run_documents(
        &self,
        group: &mut LeafGroup,
        rows: Range<usize>,
        sink: &mut Sink<'_>,
    ) -> Result<(usize, Flow), TableError> {
        for (done, position) in rows.clone().enumerate() {
            let Ok(row) = read_row(group, position) else { return Ok((done, Flow::Continue)) };
            sink.meter.documents += 1;
            let flow = match &self.read.values {
                Some(values) if !values.contains(row.document) && !sink.machine.is_cancelled() => continue,
                _ => sink.machine.row(row, sink.out)?,
            };
            if flow == Flow::Stop || sink.meter.is_full(sink.out) {
                return Ok((done + 1, flow));
            }
        }
        Ok((rows.len(), Flow::Continue))
    }
}
