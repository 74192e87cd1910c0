//! Finding the documents whose parents are missing.

use std::path::Path;
use std::process::Command;
use std::sync::Arc;

use photondb_storage::{Batch, Direction, DiskEngine, Engine, KeyRange, OpenOptions, RealDisk};
use photondb_test_support::{Server, server_binary};
use serde_json::{Value, json};

use crate::reql::{ask, connect, photondb};

/// Removes the documents with "lost" in their primary keys, and their index entries, without regard to foreign keys.
fn lose_parents(directory: &Path) {
    let disk = Arc::new(RealDisk::open_existing(directory, None).expect("a directory"));
    let engine = DiskEngine::open(OpenOptions::new(disk)).expect("it opens");
    let snapshot = engine.snapshot();
    let mut batch = Batch::new();
    for (tree, _) in snapshot.trees().expect("trees") {
        let mut cursor = snapshot.range(tree, KeyRange::all(), Direction::Forward);
        while let Some(key) = cursor.next_key().expect("a key") {
            let text = String::from_utf8_lossy(&key);
            if text.contains("lost") && !text.contains("child") {
                batch.delete(tree, &key);
            }
        }
    }
    engine.commit(batch).expect("it is stored");
}

/// The output of a command that finds problems.
fn problems(folder: &Path, arguments: &str) -> String {
    let output = Command::new(server_binary())
        .current_dir(folder)
        .args(arguments.split(' '))
        .output()
        .expect("it runs");
    assert_eq!(output.status.code(), Some(1), "{output:?}");
    assert!(!output.stdout.is_empty(), "{output:?}");
    String::from_utf8(output.stdout).expect("text")
}

#[test]
fn orphans_are_found_with_and_without_a_server() {
    let folder = tempfile::tempdir().expect("a folder");
    let data = folder.path().join("data");
    let server = Server::start(&data).expect("it starts");
    let long = "x".repeat(3000);
    for query in [
        "r.dbCreate('other')",
        "r.db('other').tableCreate('parents', {primaryKey: '_key', keyColumns: ['a', 'b'],
            columns: [{name: 'price', type: 'numeric'}], uniqueKeys: [{columns: ['price']}, {columns: ['text']}]})",
        "r.tableCreate('children', {columns: [{name: 'price', type: 'numeric'}], foreignKeys: [
            {columns: ['a', 'b'], db: 'other', table: 'parents'},
            {columns: ['price'], db: 'other', table: 'parents', references: ['price']},
            {columns: ['text'], db: 'other', table: 'parents', references: ['text']}]})",
        "r.db('other').table('parents').insert([{a: 'kept', b: 1, price: '1.5', text: 'LONG1'}, {a: 'lost', b: 2, price: '2.5', text: 'LONG2'}])",
        "r.table('children').insert([{id: 'child0', a: 'kept', b: 1, price: '1.5', text: 'LONG1'}, {id: 'child1', a: 'lost', b: 2},
            {id: 'child2', price: '2.5'}, {id: 'child3', text: 'LONG2'}, {id: 'child4', a: 'lost', b: null}])",
    ] {
        ask(&mut connect(&server), &query.replace("LONG", &long));
    }
    photondb(folder.path(), &server, &["table", "orphans"]);
    server.stop("TERM").expect("it stops");
    lose_parents(&data);

    let report = problems(folder.path(), "check data");
    let are_named = [0, 1, 2, 3, 4].map(|number| report.contains(&format!("child{number}")));
    assert_eq!(are_named, [false, true, true, true, false], "{report}");
    assert!(report.ends_with("\n3 problems found.\n"), "{report}");

    let server = Server::start(&data).expect("it starts");
    let listed = problems(folder.path(), &format!("table orphans -o json -c 127.0.0.1:{}", server.port()));
    let listed: Vec<Value> = serde_json::from_str(&listed).expect("JSON");
    assert_eq!(listed.iter().map(|row| &row["key"]).collect::<Vec<_>>(), ["child1", "child2", "child3"]);
    assert_eq!(
        listed[0],
        json!({"table": "test.children", "key": "child1", "foreign_key": "a_b", "parent": "other.parents", "missing": ["lost", 2]})
    );

    // A backup with the same orphans is a true copy, so it passes.
    photondb(folder.path(), &server, &["backup", "--into", "backups"]);
    let verified =
        Command::new(server_binary()).current_dir(&folder).args(["backup", "verify", "backups"]).output();
    let verified = verified.expect("it runs");
    assert!(verified.status.success(), "{verified:?}");
    assert_eq!(String::from_utf8_lossy(&verified.stderr).matches("warning: test.children").count(), 3);

    ask(&mut connect(&server), "r.table('children').getAll('child1', 'child2', 'child3').delete()");
    photondb(folder.path(), &server, &["table", "orphans", "children"]);
}
