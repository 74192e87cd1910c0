//! Profiles of queries in RethinkDB's format. Terms outside of functions are nested tasks. They
//! contain the sequences that were read, with the time and the number of rows of each stage.
//!
//! Terms that run for each row are not separate tasks: their time counts for the stage. Sequences
//! that are opened for each row are combined.

mod meter;

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use parking_lot::Mutex;
use photondb_base::platform::Instant;
use photondb_datum::Datum;
use photondb_reql::TermId;

#[cfg(test)]
use meter::StageMeter;
pub(crate) use meter::{SequenceMeter, on_row};

/// Maximum number of separate tasks. Further ones count for the surrounding task.
const TASKS_MAX: usize = 1000;

/// Records the tasks of a query.
pub(crate) struct Profiler {
    state: Mutex<State>,
}

struct State {
    open: Vec<Task>,
    done: Vec<Part>,
    count: usize,
    /// Sequences that are opened for each row, by the term that returns them.
    inner: HashMap<TermId, Arc<SequenceMeter>>,
}

struct Task {
    description: String,
    started: Instant,
    parts: Vec<Part>,
    /// Work that was done for each row, by its description.
    samples: BTreeMap<String, Sample>,
}

/// Work that was repeated.
#[derive(Default)]
struct Sample {
    runs: u64,
    duration_ms: f64,
}

/// A part of a profile.
enum Part {
    Task(Datum),
    /// It may still be read when the profile is created, which then shows the current state.
    Sequence(Arc<SequenceMeter>),
}

impl Profiler {
    pub(crate) fn new() -> Self {
        let state = State { open: Vec::new(), done: Vec::new(), count: 0, inner: HashMap::new() };
        Self { state: Mutex::new(state) }
    }

    /// Runs `work` as a task. Inside of a row, its time is added to that of other rows.
    pub(crate) fn task<T>(&self, description: &str, work: impl FnOnce() -> T) -> T {
        if meter::within_rows() {
            let started = Instant::now();
            let result = work();
            self.sample(description, started);
            return result;
        }
        let begun = self.begin(description);
        let result = work();
        if begun {
            self.end();
        }
        result
    }

    /// Records that a term opens a sequence. If this happens for each row, always returns the same
    /// meter.
    pub(crate) fn sequence(&self, site: TermId, make: impl FnOnce() -> SequenceMeter) -> Arc<SequenceMeter> {
        let mut state = self.state.lock();
        let within_rows = meter::within_rows();
        if within_rows && let Some(known) = state.inner.get(&site) {
            return Arc::clone(known);
        }
        let meter = Arc::new(make());
        if state.count < TASKS_MAX {
            state.count += 1;
            state.add(Part::Sequence(Arc::clone(&meter)));
            if within_rows {
                state.inner.insert(site, Arc::clone(&meter));
            }
        }
        meter
    }

    fn begin(&self, description: &str) -> bool {
        let mut state = self.state.lock();
        if state.count == TASKS_MAX {
            return false;
        }
        state.count += 1;
        state.open.push(Task {
            description: description.to_owned(),
            started: Instant::now(),
            parts: Vec::new(),
            samples: BTreeMap::new(),
        });
        true
    }

    fn sample(&self, description: &str, started: Instant) {
        let duration_ms = started.elapsed().as_secs_f64() * 1e3;
        let mut state = self.state.lock();
        let Some(task) = state.open.last_mut() else { return };
        if !task.samples.contains_key(description) {
            task.samples.insert(description.to_owned(), Sample::default());
        }
        if let Some(sample) = task.samples.get_mut(description) {
            sample.runs += 1;
            sample.duration_ms += duration_ms;
        }
    }

    fn end(&self) {
        let mut state = self.state.lock();
        let Some(task) = state.open.pop() else { return };
        let duration_ms = task.started.elapsed().as_secs_f64() * 1e3;
        let samples = task.samples.iter().map(|(description, sample)| sample.describe(description));
        let result = Datum::object([
            ("description", Datum::string(task.description)),
            ("duration(ms)", Datum::Number(duration_ms)),
            ("sub_tasks", Datum::array(described(&task.parts).chain(samples))),
        ]);
        state.add(Part::Task(result));
    }

    /// The tasks so far, followed by other entries.
    pub(crate) fn describe(&self, others: Vec<Datum>) -> Datum {
        Datum::array(described(&self.state.lock().done).chain(others))
    }
}

impl State {
    fn add(&mut self, part: Part) {
        match self.open.last_mut() {
            Some(parent) => parent.parts.push(part),
            None => self.done.push(part),
        }
    }
}

impl Sample {
    fn describe(&self, description: &str) -> Datum {
        Datum::object([
            ("description", Datum::from(description)),
            ("duration(ms)", Datum::Number(self.duration_ms)),
            ("mean_duration(ms)", Datum::Number(self.duration_ms / self.runs.max(1) as f64)),
            ("n_samples", Datum::Number(self.runs as f64)),
        ])
    }
}

fn described(parts: &[Part]) -> impl Iterator<Item = Datum> + '_ {
    parts.iter().map(|part| match part {
        Part::Task(task) => task.clone(),
        Part::Sequence(meter) => meter.describe(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tasks_are_nested() {
        let profiler = Profiler::new();
        profiler.task("outer", || profiler.task("inner", || ()));
        profiler.task("next", || ());
        let Datum::Array(tasks) = profiler.describe(Vec::new()) else { panic!("no array") };
        let names: Vec<_> = tasks.iter().filter_map(|task| task.get("description")).collect();
        assert_eq!(names, [Datum::from("outer"), Datum::from("next")]);
        let inner = tasks.get(0).and_then(|task| task.get("sub_tasks"));
        assert_eq!(inner.and_then(|parts| parts.as_array().map(|parts| parts.len())), Some(1));
    }

    #[test]
    fn work_for_many_rows_is_reported_once() {
        let profiler = Profiler::new();
        let stage = StageMeter::default();
        profiler.task("outer", || {
            for _ in 0..3 {
                stage.run(|| {
                    profiler.task("again", || ());
                    profiler.sequence(TermId::default(), || {
                        SequenceMeter::new("Inner.".to_owned(), Vec::new(), 1)
                    });
                });
            }
        });
        assert_eq!(stage.rows(), 3);
        let outer = profiler.describe(Vec::new()).as_array().and_then(|tasks| tasks.get(0)).expect("a task");
        let parts = outer.get("sub_tasks").and_then(|parts| Some(parts.as_array()?.to_vec())).expect("parts");
        let result: Vec<_> =
            parts.iter().map(|part| (part.get("description"), part.get("n_samples"))).collect();
        assert_eq!(
            result,
            [(Some(Datum::from("Inner.")), None), (Some(Datum::from("again")), Some(Datum::from(3)))]
        );
    }
}
