//! Statements that wait: they are reported with their cause, and can be cancelled.

use std::sync::{Arc, Barrier};
use std::thread;
use std::time::{Duration, Instant};

use photondb_base::progress::{STUCK_AFTER, Subject, Tracker, WorkKind};
use photondb_base::{Cancel, ManualClock};
use photondb_catalog::{CatalogError, Principal, State, StateObserver};
use photondb_datum::Datum;
use photondb_table::{Conflict, ReadOp, ReturnChanges, Shards, Skip, TableError, Tables, WriteKind, WriteOp};

use crate::support::{Server, new_server};

fn tracked_server() -> (Server, Arc<ManualClock>) {
    let server = new_server();
    let clock = Arc::new(ManualClock::default());
    server.shards.track_with(Arc::new(Tracker::new(clock.clone())));
    (server, clock)
}

/// Lets time pass until some work is reported with a cause. Returns whether that has happened.
fn is_reported(server: &Server, clock: &ManualClock, kind: WorkKind, subject: Subject, cause: &str) -> bool {
    let begun = Instant::now();
    while begun.elapsed() < Duration::from_secs(60) {
        clock.advance_us(STUCK_AFTER.as_micros() as u64);
        let mut all = server.catalog.tracker().stuck().into_iter();
        if all.any(|it| (it.kind, it.subject, it.waits_for.as_deref()) == (kind, subject, Some(cause))) {
            return true;
        }
        thread::sleep(Duration::from_millis(1));
    }
    false
}

#[test]
fn a_write_to_a_paused_table_is_reported_and_can_be_cancelled() {
    let (server, clock) = tracked_server();
    let table = server.create_table("rows");
    let documents = [Datum::object([("id", Datum::from(1))])].into_iter().collect();
    let write = WriteOp {
        table,
        kind: WriteKind::Insert { documents, conflict: Conflict::Error },
        durability: None,
        return_changes: ReturnChanges::No,
        skip: Skip::Nothing,
        now_seconds: 0.0,
        rules: None,
        revision: None,
        own_checks: None,
        load: None,
    };

    let pause = server.shards.pause_writes(&[table]);
    let cancel = Cancel::default();
    thread::scope(|scope| {
        let writer = scope.spawn(|| cancel.scope(|| server.shards.write(write)));
        let cause = "a definition that has paused the table";
        let was_reported = is_reported(&server, &clock, WorkKind::Commit, Subject::Table(table), cause);
        cancel.cancel();
        assert!(matches!(writer.join().unwrap(), Err(TableError::Cancelled)));
        assert!(was_reported);
    });

    drop(pause);
    assert_eq!(server.catalog.tracker().stuck(), []);
    assert_eq!(server.shards.count(&ReadOp::all(table)).unwrap(), 0);
}

/// Holds each command until the test has passed the barrier twice.
struct Obstacle(Barrier);

impl StateObserver for Obstacle {
    fn changed(&self, _: &Arc<State>, _: &Arc<State>, _: Option<&Principal>) {
        self.0.wait();
        self.0.wait();
    }
}

#[test]
fn a_stuck_definition_is_reported_and_one_behind_it_can_be_cancelled() {
    let (server, clock) = tracked_server();
    let obstacle = Arc::new(Obstacle(Barrier::new(2)));
    server.catalog.observe(obstacle.clone());

    let cancel = Cancel::default();
    cancel.cancel();
    let admin = Principal::embedded_admin();
    let (second, stuck) = thread::scope(|scope| {
        scope.spawn(|| server.catalog.edit().create_database("first").map(drop).unwrap());
        obstacle.0.wait();

        let second = cancel.scope(|| server.catalog.edit_as(&admin).create_database("second").map(drop));
        // The system tables do this before they report anything.
        server.catalog.set_members(Vec::new());
        clock.advance_us(STUCK_AFTER.as_micros() as u64);
        let stuck = server.catalog.tracker().stuck();
        obstacle.0.wait();
        (second, stuck)
    });

    assert!(matches!(second, Err(CatalogError::Table(TableError::Cancelled))), "{second:?}");
    assert_eq!(stuck.iter().map(|stuck| stuck.kind).collect::<Vec<_>>(), [WorkKind::Definition]);
    assert_eq!(server.catalog.tracker().stuck(), []);
}
