//! Sorting more rows than fit into memory. Sorted runs are written to temporary files, and merged
//! when they are read.

mod first_rows;
mod interleaved;
mod merge;
mod run;

use std::io::ErrorKind;
use std::sync::Arc;

use photondb_base::inline_budget;
use photondb_datum::Datum;
use photondb_table::Budget;

use crate::environment::Environment;
use crate::error::Result;
use crate::memory::{Purpose, Reservation};
use crate::sequence::{Batch, Density, INNER_BUDGET, Refinement, RowDetacher, RowRef, RowStream, Sequence};
use crate::terms::order::{OrderKeys, RankedRow};

use merge::MergedRuns;
use run::{Run, RunWriter};

pub(crate) use first_rows::{FirstRows, FirstSoFar};
pub(crate) use interleaved::Interleaved;
pub use photondb_plan::spill::{NoSpill, SpillFile, SpillSpace};

/// Maximum number of runs that are merged at once. If there are more, some are merged first.
const RUNS_MAX: usize = 64;
/// Maximum size of a sort's temporary files in bytes.
pub(crate) const SPILLED_BYTES_MAX: u64 = 256 << 30;

/// The sorted rows.
pub(crate) enum Sorted {
    /// Few enough for an array.
    Rows(Vec<Datum>),
    Stream(Box<dyn RowStream>),
}

/// The rows that a sorter has received.
pub(crate) enum Taken {
    /// In their original order, with their memory.
    Rows(Vec<Datum>, Reservation),
    Sorted(Box<dyn RowStream>),
}

impl Taken {
    /// The sorted rows.
    pub(crate) fn into_stream(self, env: &Arc<Environment>, keys: &OrderKeys) -> Result<Box<dyn RowStream>> {
        match self {
            Self::Sorted(stream) => Ok(stream),
            Self::Rows(mut rows, memory) => {
                keys.sort(env, &mut rows)?;
                Ok(Box::new(SortedRows { rows: rows.into_iter(), _memory: memory }))
            }
        }
    }
}

/// Sorts the rows of a sequence. The length is only limited if the query specifies an
/// `array_limit`. If there are too many rows for an array, returns a stream.
pub(crate) fn sort(env: &Arc<Environment>, sequence: Sequence, keys: OrderKeys) -> Result<Sorted> {
    sequence.refuse_infinite()?;
    let bytes_max = env.memory.sort_bytes_max();
    let mut sorter = Sorter::new(Arc::clone(env), keys, Purpose::Sort, bytes_max);
    let mut row_detacher = RowDetacher::new(Density::Dense);
    let mut stream = sequence.open(env)?;
    let mut batch = Vec::new();
    loop {
        let more = stream.next_batch(&INNER_BUDGET, &mut batch)?;
        for row in batch.drain(..) {
            sorter.push(row_detacher.keep(RowRef::Owned(row)))?;
        }
        if !more {
            return sorter.finish();
        }
        env.check_cancelled()?;
    }
}

/// Collects rows and sorts them.
pub(crate) struct Sorter {
    env: Arc<Environment>,
    keys: OrderKeys,
    rows: Vec<Datum>,
    /// Size of `rows` in bytes.
    bytes: usize,
    /// Maximum size of `rows` in bytes. Above it, they are written as a run.
    bytes_max: usize,
    memory: Reservation,
    runs: Vec<Run>,
    /// Maximum number of runs, so that their buffers need at most `bytes_max` for merging.
    runs_max: usize,
    spilled_bytes: u64,
}

impl Sorter {
    /// A sorter that keeps up to `bytes_max` bytes of rows in memory.
    pub(crate) fn new(env: Arc<Environment>, keys: OrderKeys, purpose: Purpose, bytes_max: usize) -> Self {
        Self {
            keys,
            rows: Vec::new(),
            bytes: 0,
            bytes_max,
            memory: Reservation::new(purpose),
            runs: Vec::new(),
            runs_max: (bytes_max / run::BUFFER_BYTES).clamp(2, RUNS_MAX),
            spilled_bytes: 0,
            env,
        }
    }

    /// Adds a row, which must not keep other data in memory.
    pub(crate) fn push(&mut self, row: Datum) -> Result<()> {
        let bytes = size_of::<Datum>() + row.unguarded_bytes();
        if self.bytes + bytes > self.bytes_max && !self.rows.is_empty() {
            self.spill()?;
        }
        self.memory.grow(&self.env.memory, bytes)?;
        self.bytes += bytes;
        self.rows.push(row);
        if self.env.options.has_array_limit {
            self.env.check_array_size(self.rows.len())?;
        }
        Ok(())
    }

    /// Writes the rows as a run, if temporary files are available.
    fn spill(&mut self) -> Result<()> {
        if self.env.options.has_array_limit {
            return Ok(());
        }
        inline_budget::before_waiting()?;
        let file = match self.env.query()?.services.spill.file() {
            Ok(file) => file,
            // Without temporary files, only the query's memory limit applies.
            Err(error) if error.kind() == ErrorKind::Unsupported => {
                self.bytes_max = usize::MAX;
                return Ok(());
            }
            Err(error) => return Err(run::failed(&error)),
        };
        let mut writer = RunWriter::new(file);
        let rows = std::mem::take(&mut self.rows);
        for (values, row) in self.keys.sorted(&self.env, rows)? {
            writer.write(values, row)?;
        }
        self.take_run(writer)?;
        self.memory.shrink(std::mem::take(&mut self.bytes));
        if self.runs.len() >= self.runs_max {
            self.make_one_run()?;
        }
        Ok(())
    }

    fn take_run(&mut self, writer: RunWriter) -> Result<()> {
        let run = writer.finish()?;
        self.spilled_bytes += run.bytes();
        if self.spilled_bytes > SPILLED_BYTES_MAX {
            return Err(run::too_much(SPILLED_BYTES_MAX));
        }
        self.runs.push(run);
        Ok(())
    }

    fn make_one_run(&mut self) -> Result<()> {
        let file = self.env.query()?.services.spill.file().map_err(|error| run::failed(&error))?;
        let mut writer = RunWriter::new(file);
        let merged_bytes: u64 = self.runs.iter().map(Run::bytes).sum();
        let mut merged = MergedRuns::open(&self.env, self.keys.directions(), std::mem::take(&mut self.runs))?;
        while let Some(RankedRow { rank, row, .. }) = merged.next()? {
            self.env.check_cancelled()?;
            writer.write(rank.into_iter().map(Into::into).collect(), row)?;
        }
        drop(merged);
        self.spilled_bytes -= merged_bytes;
        self.take_run(writer)
    }

    fn finish(mut self) -> Result<Sorted> {
        if self.runs.is_empty() {
            self.keys.sort(&self.env, &mut self.rows)?;
            if self.rows.len() <= self.env.options.array_size_max {
                return Ok(Sorted::Rows(self.rows));
            }
            let rows = self.rows.into_iter();
            return Ok(Sorted::Stream(Box::new(SortedRows { rows, _memory: self.memory })));
        }
        self.merge().map(Sorted::Stream)
    }

    /// Returns the rows. They are only sorted if some are in runs.
    pub(crate) fn finish_unsorted(self) -> Result<Taken> {
        if self.runs.is_empty() {
            return Ok(Taken::Rows(self.rows, self.memory));
        }
        self.merge().map(Taken::Sorted)
    }

    fn merge(mut self) -> Result<Box<dyn RowStream>> {
        if !self.rows.is_empty() {
            self.spill()?;
        }
        let merged = MergedRuns::open(&self.env, self.keys.directions(), self.runs)?;
        Ok(Box::new(merged))
    }
}

/// Sorted rows with their memory.
struct SortedRows {
    rows: std::vec::IntoIter<Datum>,
    _memory: Reservation,
}

impl RowStream for SortedRows {
    fn next_batch(&mut self, budget: &Budget, out: &mut Vec<Datum>) -> Result<bool> {
        let mut batch = Batch::begin(budget, out);
        for row in self.rows.by_ref() {
            out.push(row);
            if batch.is_full(out) {
                break;
            }
        }
        Ok(self.rows.len() > 0)
    }
}
