//! Commits in several groups, when all leaders change or a reader lags behind.

use photondb_storage::{Batch, Engine, TreeId};
use photondb_table::{Commit, Partitions, ViewKind};

use crate::server::{Mistake, Server, insert, row};

const ROWS: i32 = 10;

/// Prepares rows in two groups, whose leaders never hear of the outcome. Returns the number of rows at their successors.
fn rows_after_a_restart(is_decided: bool, mistake: Option<Mistake>) -> u64 {
    let server = Server::start(mistake);
    let table = server.create_table("test", "rows", 2);
    let view = server.router().view(server.root.engine.snapshot(), ViewKind::Transaction);
    let keys: Vec<_> = (0..ROWS).map(|id| row(id).0).collect();
    view.get(&table, &keys).expect("a read");
    assert_eq!(view.groups_read(), 2);
    let tables = vec![(table.clone(), (0..ROWS).map(row).collect())];
    let prepared = view.commit(Commit { tables, uses_root: false, passes_fences: false });
    let joint = prepared.expect("nothing has changed").expect("it takes two groups");
    if is_decided {
        let mut batch = Batch::new();
        joint.decide(&mut batch);
        server.root.engine.commit(batch).expect("the decision is stored");
    }
    let server = server.restart();
    let count = server.count(table.id);
    assert!(insert(&server.router(), &table, ROWS), "the groups accept writes again");
    count
}

#[test]
fn the_next_leaders_apply_a_decided_commit() {
    assert_eq!(rows_after_a_restart(true, None), ROWS as u64);
    assert_eq!(rows_after_a_restart(true, Some(Mistake::ForgottenPrepared)), 0);
}

#[test]
fn the_next_leaders_discard_an_undecided_commit() {
    assert_eq!(rows_after_a_restart(false, None), 0);
}

#[test]
fn a_follower_catches_up_before_it_validates_the_root() {
    const ROOT_TABLE: TreeId = TreeId(1_000_000);
    let server = Server::start(None);
    let table = server.create_table("test", "rows", 2);
    let view = server.router().view(server.root.engine.snapshot(), ViewKind::Write);
    view.get(&table, &[row(1).0]).expect("a read");

    let mut other_half = Batch::new();
    other_half.put(ROOT_TABLE, b"key", b"value");
    *server.root.undelivered.lock() = Some(other_half);

    assert!(view.validate(false).expect("the group answers"));
    assert!(server.root.engine.snapshot().get(ROOT_TABLE, b"key").expect("a read").is_some());
}
