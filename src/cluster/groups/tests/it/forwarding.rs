//! Writes of one row, for which no thread waits.

use std::sync::atomic::Ordering;
use std::thread;
use std::time::Duration;

use photondb_storage::Engine;
use photondb_table::{Commit, Forwarded, ForwardedWrite, PartitionedTable, Partitions, ViewKind, byte_form};

use crate::server::{RUNTIME, Server, insert, insertion, row};

fn forward(server: &Server, table: &PartitionedTable, id: i32) -> ForwardedWrite {
    let op = byte_form::encode(&insertion(table.id, id)).expect("it has a byte form");
    server.router().forward(table, table.layout.group_of(&row(id).0), op.into())
}

/// The numbers of inserted and refused rows.
fn counts(outcome: Forwarded) -> (u64, u64) {
    match outcome {
        Forwarded::Answered(summary) => (summary.inserted, summary.errors),
        other => panic!("{other:?}"),
    }
}

#[test]
fn concurrent_writes_need_no_threads() {
    const WRITES: usize = 200;
    let server = Server::start(None);
    let table = server.create_table("test", "rows", 3);
    // The first write of a group has to wait until that has opened the table.
    assert!((-20..0).all(|id| insert(&server.router(), &table, id)));

    let started_before = server.root.started_work.load(Ordering::SeqCst);
    let writes: Vec<_> = (0..WRITES).map(|id| RUNTIME.spawn(forward(&server, &table, id as i32))).collect();
    for write in writes {
        assert_eq!(counts(RUNTIME.block_on(write).expect("no panic")), (1, 0));
    }
    // A write that meets the lock of a background thread gets a thread, too.
    let started = server.root.started_work.load(Ordering::SeqCst) - started_before;
    assert!(started < WRITES / 4, "{started} writes have needed a thread");
    assert_eq!(server.count(table.id), WRITES as u64 + 20);
}

#[test]
fn one_of_several_inserts_of_a_key_succeeds() {
    let server = Server::start(None);
    let table = server.create_table("test", "rows", 2);
    assert_eq!(server.count(table.id), 0);

    let writes: Vec<_> = (0..10).map(|_| RUNTIME.spawn(forward(&server, &table, 7))).collect();
    let mut results: Vec<_> =
        writes.into_iter().map(|write| counts(RUNTIME.block_on(write).expect("no panic"))).collect();
    results.sort_unstable();
    assert_eq!(results.pop(), Some((1, 0)));
    assert_eq!(results, [(0, 1); 9]);
}

#[test]
fn a_write_waits_for_a_prepared_commit_and_holds_up_no_other() {
    let server = Server::start(None);
    let table = server.create_table("test", "rows", 2);
    let view = server.router().view(server.root.engine.snapshot(), ViewKind::Transaction);
    let keys: Vec<_> = (0..10).map(|id| row(id).0).collect();
    view.get(&table, &keys).expect("a read");
    let tables = vec![(table.clone(), (0..10).map(row).collect())];
    let prepared = view.commit(Commit { tables, uses_root: false, passes_fences: false });
    let joint = prepared.expect("nothing has changed").expect("it takes two groups");

    let waiting = RUNTIME.spawn(forward(&server, &table, 3));
    assert_eq!(counts(RUNTIME.block_on(forward(&server, &table, 20))), (1, 0));
    thread::sleep(Duration::from_millis(100));
    assert!(!waiting.is_finished(), "the commit has locked the row");

    joint.finish(false);
    assert_eq!(counts(RUNTIME.block_on(waiting).expect("no panic")), (1, 0));
    assert_eq!(server.count(table.id), 2);
}

#[test]
fn a_write_for_groups_that_the_table_has_left_is_not_written() {
    let server = Server::start(None);
    let table = server.create_table("test", "rows", 2);
    server.move_table(table.id, 3, |_| ());

    assert!(matches!(RUNTIME.block_on(forward(&server, &table, 1)), Forwarded::NotWritten));
    assert_eq!(server.count(table.id), 0);
}
