//! Counting and timing sequences and their stages.

use std::cell::Cell;
use std::sync::atomic::{AtomicU64, Ordering};

use photondb_base::platform::Instant;
use photondb_datum::{Datum, ObjectBuilder, Text};

thread_local! {
    /// Number of nested stages on this thread, each processing a row of the one before.
    static STAGES_DEPTH: Cell<u32> = const { Cell::new(0) };
}

/// Whether this thread is processing a row of a sequence.
pub(super) fn within_rows() -> bool {
    STAGES_DEPTH.get() > 0
}

/// Counts and times repeated work.
#[derive(Default)]
struct Timer {
    runs: AtomicU64,
    nanos: AtomicU64,
}

impl Timer {
    fn run<T>(&self, work: impl FnOnce() -> T) -> T {
        let started = Instant::now();
        let result = work();
        let nanos = u64::try_from(started.elapsed().as_nanos()).unwrap_or(u64::MAX);
        self.runs.fetch_add(1, Ordering::Relaxed);
        self.nanos.fetch_add(nanos, Ordering::Relaxed);
        result
    }

    fn runs(&self) -> u64 {
        self.runs.load(Ordering::Relaxed)
    }

    fn duration_ms(&self) -> f64 {
        self.nanos.load(Ordering::Relaxed) as f64 / 1e6
    }
}

/// Counts the rows that reach a stage, and the time spent in it and all later stages.
#[derive(Default)]
pub(crate) struct StageMeter {
    rows: Timer,
}

/// Leaves the stage, also after a panic.
struct Leave;

impl Drop for Leave {
    fn drop(&mut self) {
        STAGES_DEPTH.set(STAGES_DEPTH.get().saturating_sub(1));
    }
}

/// Runs `work` for a row.
pub(crate) fn on_row<T>(work: impl FnOnce() -> T) -> T {
    STAGES_DEPTH.set(STAGES_DEPTH.get().saturating_add(1));
    let _leave = Leave;
    work()
}

impl StageMeter {
    /// Processes a row.
    pub(crate) fn run<T>(&self, work: impl FnOnce() -> T) -> T {
        on_row(|| self.rows.run(work))
    }

    /// Number of rows so far.
    pub(crate) fn rows(&self) -> u64 {
        self.rows.runs()
    }
}

/// Measures one of the streams of a sequence.
#[derive(Default)]
pub(crate) struct StreamMeter {
    batches: Timer,
    rows: AtomicU64,
}

impl StreamMeter {
    /// Reads a batch, which appends rows to `out`.
    pub(crate) fn batch<T>(&self, out: &mut Vec<Datum>, read: impl FnOnce(&mut Vec<Datum>) -> T) -> T {
        let before = out.len();
        let result = self.batches.run(|| read(out));
        self.rows.fetch_add(out.len().saturating_sub(before) as u64, Ordering::Relaxed);
        result
    }
}

/// Measures a sequence: its stages in order, and the streams into which it is divided.
pub(crate) struct SequenceMeter {
    description: String,
    /// The name of each stage. An aggregation is the last one.
    names: Vec<String>,
    /// One meter before each stage, and one after the last stage.
    stages: Vec<StageMeter>,
    streams: Vec<StreamMeter>,
    /// Whether the rows are read from a table and processed next to the data.
    of_table: bool,
    opened: AtomicU64,
}

impl SequenceMeter {
    /// A meter for a sequence that is read by `streams` parallel streams.
    pub(crate) fn new(description: String, names: Vec<String>, streams: usize) -> Self {
        let stages = (0..=names.len()).map(|_| StageMeter::default()).collect();
        let streams = (0..streams.max(1)).map(|_| StreamMeter::default()).collect();
        Self { description, names, stages, streams, of_table: false, opened: AtomicU64::new(0) }
    }

    /// Marks the rows as those of a table.
    #[must_use]
    pub(crate) fn of_table(mut self) -> Self {
        self.of_table = true;
        self
    }

    /// Records that the sequence is opened again.
    pub(crate) fn open(&self) {
        self.opened.fetch_add(1, Ordering::Relaxed);
    }

    /// The meter before a stage.
    pub(crate) fn stage(&self, position: usize) -> Option<&StageMeter> {
        self.stages.get(position)
    }

    /// The meter of a stream.
    pub(crate) fn stream(&self, part: usize) -> Option<&StreamMeter> {
        self.streams.get(part)
    }

    /// Formats the sequence as a task of a profile.
    pub(super) fn describe(&self) -> Datum {
        let opened = self.opened.load(Ordering::Relaxed);
        // Parallel streams take as long as the slowest one.
        let duration_ms = self.streams.iter().map(|stream| stream.batches.duration_ms()).fold(0.0, f64::max);
        let mut task = ObjectBuilder::new();
        let mut set = |name: &str, value: Datum| drop(task.insert(Text::from(name), value));
        set("description", Datum::from(self.description.as_str()));
        set("duration(ms)", Datum::Number(duration_ms));
        if opened > 1 {
            set("n_samples", number(opened));
            set("mean_duration(ms)", Datum::Number(duration_ms / opened as f64));
        }
        let stages = self.describe_stages();
        if self.of_table {
            let mut parts: Vec<Datum> =
                self.streams.iter().filter(|stream| stream.batches.runs() > 0).map(describe_stream).collect();
            if parts.len() > 1 {
                let side_by_side = Datum::array(parts.into_iter().map(|part| Datum::array([part])));
                parts = vec![Datum::object([("parallel_tasks", side_by_side)])];
            }
            set("sub_tasks", Datum::array(parts.into_iter().chain(stages)));
        } else {
            set("sub_tasks", Datum::array(stages));
            if let Some(stream) = self.streams.first() {
                set("batches", number(stream.batches.runs()));
                set("rows", number(stream.rows.load(Ordering::Relaxed)));
            }
        }
        Datum::Object(task.build())
    }

    fn describe_stages(&self) -> Vec<Datum> {
        let stages = self.names.iter().zip(self.stages.iter().zip(self.stages.iter().skip(1)));
        stages
            .map(|(name, (stage, next))| {
                let rows = stage.rows();
                // Subtract the time of later stages.
                let duration_ms = (stage.rows.duration_ms() - next.rows.duration_ms()).max(0.0);
                let mean_ms = if rows == 0 { 0.0 } else { duration_ms / rows as f64 };
                Datum::object([
                    ("description", Datum::from(format!("Evaluating {name} on each row.").as_str())),
                    ("duration(ms)", Datum::Number(duration_ms)),
                    ("mean_duration(ms)", Datum::Number(mean_ms)),
                    ("n_samples", number(rows)),
                    ("rows_in", number(rows)),
                    ("rows_out", number(next.rows())),
                ])
            })
            .collect()
    }
}

/// The texts must be RethinkDB's, because its clients use them to count shards.
fn describe_stream(stream: &StreamMeter) -> Datum {
    Datum::object([
        ("batches", number(stream.batches.runs())),
        ("description", Datum::from("Perform read on shard.")),
        ("duration(ms)", Datum::Number(stream.batches.duration_ms())),
        ("rows", number(stream.rows.load(Ordering::Relaxed))),
        ("sub_tasks", Datum::array([])),
    ])
}

fn number(count: u64) -> Datum {
    Datum::Number(count as f64)
}
