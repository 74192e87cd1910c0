//! Writes that are staged, because their engine waits for other servers.

use std::sync::Arc;
use std::thread;
use std::time::Duration;

use photondb_base::inline_budget::{self, InlineBudget, run_inline};
use photondb_base::{IndexKind, LogPosition};
use photondb_datum::Datum;
use photondb_storage::{
    Batch, Engine, Health, LogRecords, MemoryEngine, Poison, ScrubReport, Snapshot, StagedWrite, Statistics,
    StorageError, WhenReached,
};
use photondb_table::{Conflict, IndexLayout, ReadMode, Shards, Verb, WriteOp};

use crate::support::{Fixture, Recorder, TABLE, index, insert, layout, replace, row};

const BUDGET: InlineBudget = InlineBudget { rows_max: 10, bytes_max: 10_000 };
/// Enough time for work that does not wait as it should.
const HEAD_START: Duration = Duration::from_millis(50);

/// An engine that behaves like that of a leader.
struct Replicated(Arc<MemoryEngine>);

impl Engine for Replicated {
    fn is_replicated(&self) -> bool {
        true
    }

    fn append(&self, batch: Batch) -> Result<LogPosition, StorageError> {
        inline_budget::before_waiting()?;
        self.0.append(batch)
    }

    fn snapshot(&self) -> Arc<dyn Snapshot> {
        StagedWrite::before_reading();
        self.0.snapshot()
    }

    fn commit(&self, batch: Batch) -> Result<LogPosition, StorageError> {
        self.append(batch)
    }

    fn wait_written(&self, position: LogPosition) -> Result<(), StorageError> {
        self.0.wait_written(position)
    }

    fn when_written(&self, position: LogPosition, done: WhenReached) {
        self.0.when_written(position, done);
    }

    fn written(&self) -> LogPosition {
        self.0.written()
    }

    fn wait_durable(&self, position: LogPosition) -> Result<(), StorageError> {
        self.0.wait_durable(position)
    }

    fn when_durable(&self, position: LogPosition, done: WhenReached) {
        self.0.when_durable(position, done);
    }

    fn durable(&self) -> LogPosition {
        self.0.durable()
    }

    fn applied(&self) -> LogPosition {
        self.0.applied()
    }

    fn checkpoint(&self) -> Result<(), StorageError> {
        self.0.checkpoint()
    }

    fn statistics(&self) -> Statistics {
        self.0.statistics()
    }

    fn poison(&self) -> &Poison {
        self.0.poison()
    }

    fn health(&self) -> Health {
        self.0.health()
    }

    fn scrub(&self) -> Result<ScrubReport, StorageError> {
        self.0.scrub()
    }

    fn log_since(&self, position: LogPosition) -> Result<LogRecords, StorageError> {
        self.0.log_since(position)
    }
}

/// A table with the row 1, whose field `n` is 0.
fn table() -> Fixture {
    let engine = Arc::new(MemoryEngine::new());
    let fixture = Fixture::through(Arc::new(Replicated(engine.clone())), engine);
    fixture.open(layout());
    fixture.insert(vec![counter(1, 0)]);
    fixture
}

fn counter(id: i32, n: i32) -> Datum {
    row(id, &[("n", n.into())])
}

fn increment() -> WriteOp {
    let n = |old: &Datum| old.get("n").and_then(|n| n.as_number()).unwrap() as i32;
    replace(vec![1.into()], Verb::Update, move |old| Ok(counter(1, n(old) + 1)))
}

/// The write that inline work stages. `None` if the work has to be repeated on another thread.
fn staged<T>(work: impl FnOnce() -> T) -> Option<StagedWrite> {
    let (result, write) = StagedWrite::collect(|| run_inline(BUDGET, work));
    result.ok().map(|_| write.expect("it has changed a row"))
}

fn apply(fixture: &Fixture, write: StagedWrite) {
    write.append(fixture.engine.as_ref(), Box::new(Result::unwrap));
}

/// Runs work on another thread while an increment is staged, which is applied a little later.
fn beside_a_staged_write<T: Send>(fixture: &Fixture, work: impl FnOnce() -> T + Send) -> T {
    let write = staged(|| fixture.shards.write(increment())).expect("it need not wait");
    thread::scope(|scope| {
        let working = scope.spawn(work);
        thread::sleep(HEAD_START);
        assert!(!working.is_finished(), "the work does not wait for the staged write");
        apply(fixture, write);
        working.join().unwrap()
    })
}

#[test]
fn different_rows_are_in_flight_together() {
    let fixture = table();
    let stage = |id| staged(|| fixture.shards.write(insert(vec![counter(id, 0)], Conflict::Error)));
    let writes: Vec<StagedWrite> = (2..1000).map(|id| stage(id).expect("it need not wait")).collect();
    assert!(stage(2).is_none(), "it would not notice the duplicate key");
    assert_eq!(fixture.all().len(), 1);
    writes.into_iter().for_each(|write| apply(&fixture, write));
    assert_eq!((fixture.all().len(), fixture.shards.statistics(TABLE).unwrap().rows_written), (999, 999));
}

#[test]
fn a_discarded_write_leaves_no_trace() {
    let fixture = table();
    drop(staged(|| fixture.shards.write(increment())));
    apply(&fixture, staged(|| fixture.shards.write(increment())).expect("the row is free"));
    assert_eq!(fixture.all(), [counter(1, 1)]);
    assert_eq!(fixture.shards.statistics(TABLE).unwrap().rows_written, 2);
}

#[test]
fn work_that_continues_after_its_write_is_repeated() {
    let fixture = table();
    let write = || fixture.shards.write(increment());
    assert!(staged(|| (write(), fixture.shards.get(TABLE, &1.into(), ReadMode::Single, None))).is_none());
    let other = insert(vec![counter(2, 0)], Conflict::Error);
    assert!(staged(|| (write(), fixture.shards.write(other))).is_none());
    assert_eq!(fixture.all(), [counter(1, 0)]);
}

#[test]
fn another_write_of_the_row_waits() {
    let fixture = table();
    beside_a_staged_write(&fixture, || fixture.shards.write(increment()).unwrap());
    assert_eq!(fixture.all(), [counter(1, 2)]);
}

#[test]
fn a_new_index_waits() {
    let (fixture, index) = (table(), index(1, "n", false));
    beside_a_staged_write(&fixture, || fixture.add_index(index.clone()));
    fixture.check_index(&index);
}

#[test]
fn a_dropped_table_waits() {
    let fixture = table();
    beside_a_staged_write(&fixture, || fixture.close(&[TABLE]));
}

#[test]
fn subscribers_miss_no_change() {
    let (fixture, recorder) = (table(), Arc::new(Recorder::default()));
    let _subscription =
        beside_a_staged_write(&fixture, || fixture.shards.subscribe(TABLE, recorder.clone()).unwrap());
    assert!(staged(|| fixture.shards.write(increment())).is_none(), "its change would not be sent");
}

#[test]
fn unique_values_are_not_staged() {
    let fixture = table();
    let kind = IndexKind::Ordered { multi: false, unique: true };
    fixture.add_index(IndexLayout { kind, ..index(1, "n", false) });
    assert!(staged(|| fixture.shards.write(increment())).is_none());
}

#[test]
fn a_write_with_a_quota_is_not_staged() {
    let fixture = table();
    let op = crate::rules::limited(1, insert(vec![counter(2, 0)], Conflict::Error));
    assert!(staged(|| fixture.shards.write(op.clone())).is_none(), "a second one would not count it");
    assert_eq!(fixture.shards.write(op).unwrap().inserted, 1);
}
