//! Writes that come too late: at the end of a move, after it, and from a former leader.

use std::sync::atomic::Ordering;
use std::sync::{Arc, mpsc};
use std::thread;

use photondb_storage::Engine;
use photondb_table::{Commit, Partitions, Shards, ViewKind};

use crate::server::{Mistake, Server, insert, insertion, partitioned, row};

/// Another server writes after the last rows were copied. Returns how many acknowledged rows the moved table lacks.
fn lost_before_the_switch(mistake: Option<Mistake>) -> u64 {
    let server = Server::start(mistake);
    let table = server.create_table("test", "moving", 1);
    let router = server.router();
    assert!(insert(&router, &table, 1));
    let (answer, is_stored) = mpsc::channel();
    server.move_table(table.id, 2, move |state| {
        answer.send(insert(&router, &partitioned(&state, table.id), 2)).expect("the test waits");
    });
    1 + u64::from(is_stored.recv().expect("an answer")) - server.count(table.id)
}

#[test]
fn a_source_is_fenced_before_its_table_switches() {
    assert_eq!(lost_before_the_switch(None), 0);
    assert_eq!(lost_before_the_switch(Some(Mistake::NoFence)), 1);
}

/// The same after the move, while neither the writer nor the server of the source has heard of the switch.
fn lost_after_the_switch(mistake: Option<Mistake>) -> u64 {
    let server = Server::start(mistake);
    let table = server.create_table("test", "moving", 1);
    let staying = server.create_table("test", "staying", 1);
    assert_eq!(staying.layout.groups(), table.layout.groups());
    let router = server.router();
    assert!(insert(&router, &table, 1));
    let root = Arc::clone(&server.root);
    let (sender, former) = mpsc::channel();
    server.move_table(table.id, 2, move |state| {
        sender.send(partitioned(&state, table.id)).expect("the test waits");
        *root.lagging.lock() = Some(state);
    });
    let is_stored = insert(&router, &former.recv().expect("a layout"), 2);
    assert!(insert(&router, &staying, 1), "the source still serves its other table");
    *server.root.lagging.lock() = None;
    1 + u64::from(is_stored) - server.count(table.id)
}

#[test]
fn a_source_follows_the_switch_before_it_lifts_its_fence() {
    assert_eq!(lost_after_the_switch(None), 0);
    assert_eq!(lost_after_the_switch(Some(Mistake::StaleSource)), 1);
}

/// The root's leader writes one row in its term, and one after it. Returns the number of stored rows.
fn stored_by_a_former_leader(mistake: Option<Mistake>) -> u64 {
    let server = Server::start(mistake);
    let table = server.create_table("test", "rows", 1).id;
    server.tables.write(insertion(table, 1)).expect("it leads");
    server.root.term.fetch_add(1, Ordering::SeqCst);
    let is_acknowledged = server.tables.write(insertion(table, 2)).is_ok();
    assert_eq!(server.count(table), 1 + u64::from(is_acknowledged));
    server.count(table)
}

#[test]
fn groups_refuse_the_writes_of_a_former_leader() {
    assert_eq!(stored_by_a_former_leader(None), 1);
    assert_eq!(stored_by_a_former_leader(Some(Mistake::UnnamedTerm)), 2);
}

#[test]
fn a_fence_that_has_ended_causes_no_conflict() {
    let server = Server::start(None);
    let table = server.create_table("test", "rows", 1);
    let router = server.router();
    let commit = || {
        let view = router.view(server.root.engine.snapshot(), ViewKind::Transaction);
        view.get(&table, &[row(1).0]).expect("a fence holds back no read");
        let tables = vec![(table.clone(), vec![row(1)])];
        view.commit(Commit { tables, uses_root: false, passes_fences: false }).map(drop)
    };
    let fence = router.fence(&table).expect("a fence");
    assert!(commit().is_err());
    // The group is not told that it has ended.
    *server.root.loses_work_of.lock() = Some(thread::current().id());
    drop(fence);
    *server.root.loses_work_of.lock() = None;
    commit().expect("the first attempt succeeds");
    assert_eq!(server.count(table.id), 1);
}
