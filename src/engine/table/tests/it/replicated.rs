//! Tables that follow those of another server.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Sender, channel};
use std::thread;
use std::time::Duration;

use parking_lot::Mutex;
use photondb_base::{LogPosition, ManualClock, TableId};
use photondb_datum::Datum;
use photondb_storage::{Batch, Engine, MemoryEngine};
use photondb_table::{
    Budget, Change, CloseReason, Conflict, DatumRange, IndexLayout, LocalShards, LocalShardsOptions,
    ReadMode, ReadOp, Shards, Source, Subscriber, TableError, TableLayout, TableLayouts, Tables, Verb,
};

use crate::support::{Fixture, Functions, Recorder, TABLE, drain, index, insert, layout, replace, row};

/// The layout of the only table, which both servers know.
struct Known(Mutex<Option<TableLayout>>);

impl TableLayouts for Known {
    fn layout(&self, table: TableId) -> Option<TableLayout> {
        self.0.lock().clone().filter(|layout| layout.id == table)
    }
}

/// Tables that follow those of a fixture.
struct Follower {
    engine: Arc<MemoryEngine>,
    shards: Arc<LocalShards>,
    known: Arc<Known>,
    position: LogPosition,
}

impl Follower {
    fn new() -> Self {
        let engine = Arc::new(MemoryEngine::new());
        let (clock, options) = (Arc::new(ManualClock::default()), LocalShardsOptions::default());
        let shards = LocalShards::new(engine.clone(), Arc::new(Functions), clock, options).following();
        let shards = Arc::new(shards);
        let known = Arc::new(Known(Mutex::new(Some(layout()))));
        shards.open_when_used(known.clone());
        Self { engine, shards, known, position: LogPosition(0) }
    }

    /// Applies everything that the other server has written since the last time.
    fn catch_up(&mut self, writer: &Fixture) {
        for record in writer.engine.log_since(self.position).unwrap() {
            let (position, batch) = record.unwrap();
            self.shards.apply(self.engine.as_ref(), batch).unwrap();
            self.position = position;
        }
    }

    /// Learns the current metadata.
    fn refresh(&self, layout: Option<TableLayout>) {
        *self.known.0.lock() = layout;
        self.shards.refresh(|table| self.known.layout(table)).unwrap();
    }
}

/// The documents before and after each change.
fn changes(recorder: &Recorder) -> Vec<(Option<Datum>, Option<Datum>)> {
    recorder.changes.lock().iter().map(|change| (change.old.clone(), change.new.clone())).collect()
}

#[test]
fn subscribers_receive_what_the_other_server_sends_to_its_own() {
    let (writer, mut follower) = (Fixture::new(), Follower::new());
    writer.insert(vec![row(1, &[("a", Datum::from(1))])]);
    follower.catch_up(&writer);
    let (here, there) = (Arc::new(Recorder::default()), Arc::new(Recorder::default()));
    let _there = writer.shards.subscribe(TABLE, there.clone()).unwrap();
    let _here = follower.shards.subscribe(TABLE, here.clone()).unwrap();
    // The same key changes twice in one batch.
    let twice = vec![row(2, &[]), row(3, &[]), row(2, &[("a", Datum::from(2))])];
    writer.shards.write(insert(twice, Conflict::Replace)).unwrap();
    let change = |_: &Datum| Ok(row(1, &[("a", Datum::from(3))]));
    writer.shards.write(replace(vec![Datum::from(1)], Verb::Replace, change)).unwrap();
    writer.shards.write(replace(vec![Datum::from(3)], Verb::Delete, |_| Ok(Datum::Null))).unwrap();
    assert!(changes(&here).is_empty());
    follower.catch_up(&writer);
    assert_eq!(changes(&here), changes(&there));
    assert_eq!(changes(&here).len(), 5);
    let rows = drain(follower.shards.read(ReadOp::all(TABLE)).unwrap().as_mut());
    assert_eq!(rows, writer.all());
}

#[test]
fn indexes_and_tables_follow_the_metadata() {
    let (writer, mut follower) = (Fixture::new(), Follower::new());
    writer.insert(vec![row(1, &[("a", Datum::from(5))])]);
    follower.catch_up(&writer);
    let recorder = Arc::new(Recorder::default());
    let subscription = follower.shards.subscribe(TABLE, recorder.clone()).unwrap();

    let added = index(1, "a", false);
    writer.add_index(added.clone());
    let by_index = ReadOp::new(TABLE, Source::Index { index: added.id, ranges: vec![DatumRange::all()] });
    assert!(matches!(follower.shards.read(by_index.clone()), Err(TableError::NoIndex(_))));
    follower.catch_up(&writer);
    let building = TableLayout { indexes: vec![added.clone()], ..layout() };
    follower.refresh(Some(building.clone()));
    assert!(matches!(follower.shards.read(by_index.clone()), Err(TableError::IndexNotReady(_))));
    let ready = IndexLayout { ready: true, ..added.clone() };
    follower.refresh(Some(TableLayout { indexes: vec![ready], ..layout() }));
    assert_eq!(drain(follower.shards.read(by_index).unwrap().as_mut()).len(), 1);

    // The subscriber of the changed table still receives everything, now with the values of the index.
    subscription.include_index(added.id);
    writer.insert(vec![row(2, &[("a", Datum::from(6))])]);
    follower.catch_up(&writer);
    let received = recorder.changes.lock().clone();
    assert_eq!(received.len(), 1);
    assert_eq!(received[0].index_values(added.id).unwrap().new, [Datum::from(6)]);

    follower.refresh(None);
    assert_eq!(*recorder.closed.lock(), Some(CloseReason::TableDropped));
    assert!(matches!(follower.shards.read(ReadOp::all(TABLE)), Err(TableError::NoTable(_))));
}

/// The trees of a dropped table are empty before this server has learned that it was dropped.
#[test]
fn reads_know_the_metadata_of_their_snapshot() {
    let (writer, mut follower) = (Fixture::new(), Follower::new());
    writer.insert(vec![row(1, &[])]);
    follower.catch_up(&writer);
    let is_known = Arc::new(AtomicBool::new(true));
    let (shards, known) = (Arc::downgrade(&follower.shards), Arc::clone(&is_known));
    follower.shards.check_metadata(Arc::new(move || {
        let was_known = known.swap(true, Ordering::SeqCst);
        if !was_known {
            shards.upgrade().unwrap().refresh(|_| None).unwrap();
        }
        was_known
    }));
    let read = || follower.shards.read(ReadOp::all(TABLE));
    assert_eq!(follower.shards.count(&ReadOp::all(TABLE)).unwrap(), 1);
    let mut open = read().unwrap();
    for attempt in [
        &|| follower.shards.count(&ReadOp::all(TABLE)).map(drop) as Result<(), TableError>,
        &|| follower.shards.get(TABLE, &Datum::from(1), ReadMode::Single, None).map(drop),
        &|| read().map(drop),
    ] as [&dyn Fn() -> Result<(), TableError>; 3]
    {
        let mut dropped = Batch::new();
        dropped.drop_tree(layout().tree);
        follower.shards.apply(follower.engine.as_ref(), dropped).unwrap();
        is_known.store(false, Ordering::SeqCst);
        assert!(matches!(attempt(), Err(TableError::NoTable(_))));
    }
    assert!(matches!(open.next_batch(Budget::default(), &mut Vec::new()), Err(TableError::NoTable(_))));
}

/// Takes long to receive a change, after announcing it.
struct Slow {
    started: Sender<()>,
    has_received: AtomicBool,
}

impl Subscriber for Slow {
    fn change(&self, _: &Arc<Change>) {
        self.started.send(()).unwrap();
        thread::sleep(Duration::from_millis(50));
        self.has_received.store(true, Ordering::Release);
    }

    fn closed(&self, _: CloseReason) {}
}

#[test]
fn a_delivered_snapshot_waits_for_the_changes_that_it_contains() {
    let (writer, mut follower) = (Fixture::new(), Follower::new());
    let check = |shards: &LocalShards, write: &mut (dyn FnMut() + Send)| {
        let (started, has_started) = channel();
        let slow = Arc::new(Slow { started, has_received: AtomicBool::new(false) });
        let _subscription = shards.subscribe(TABLE, slow.clone()).unwrap();
        thread::scope(|scope| {
            scope.spawn(write);
            has_started.recv().unwrap();
            let snapshot = shards.delivered_snapshot(TABLE, &[]).unwrap();
            assert!(slow.has_received.load(Ordering::Acquire));
            assert!(shards.get(TABLE, &Datum::from(1), ReadMode::Single, Some(&snapshot)).unwrap().is_some());
        });
    };
    check(&writer.shards, &mut || drop(writer.insert(vec![row(1, &[])])));
    check(&follower.shards.clone(), &mut || follower.catch_up(&writer));
}
