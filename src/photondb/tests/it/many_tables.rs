//! A database with many tables that is closed, crashed and opened again.

use std::path::Path;
use std::process::Command;
use std::sync::Arc;

use photondb::{Database, DatabaseOptions};
use photondb_base::TreeId;
use photondb_storage::{DiskEngine, Engine, OpenOptions, RealDisk};

const TABLES: usize = 300;

fn open(path: &Path) -> Database {
    Database::open(&DatabaseOptions::directory(path)).expect("opens")
}

fn run(database: &Database, query: &str) -> String {
    let rows = database.run(query).unwrap_or_else(|error| panic!("{query}: {error}"));
    rows.iter().map(|row| photondb_datum::json::to_string(row).expect("writes")).collect()
}

fn names(database: &Database) -> Vec<String> {
    let rows = database.run("r.tableList()").expect("lists").remove(0);
    let names = rows.as_array().expect("an array").to_vec();
    names.iter().map(|name| name.as_str().expect("a name").to_owned()).collect()
}

/// Whether the last stop has written the table directory.
fn is_listed(path: &Path) -> bool {
    let disk = Arc::new(RealDisk::open(path, None).expect("opens"));
    let engine = DiskEngine::open(OpenOptions::new(disk)).expect("opens");
    engine.snapshot().get(TreeId(0), &[0, 1]).expect("reads").is_some()
}

fn check(path: &Path) {
    let check = Command::new(env!("CARGO_BIN_EXE_photondb")).arg("check").arg(path).output().expect("runs");
    let printed = String::from_utf8(check.stdout).expect("a text");
    assert!(check.status.success() && printed.contains("No problems found."), "{printed}");
}

#[test]
fn tables_survive_clean_stops_and_kills() {
    let directory = tempfile::tempdir().expect("a directory");
    let path = directory.path();
    let database = open(path);
    let mut expected: Vec<String> = (0..TABLES).map(|n| format!("t{n}")).collect();
    for name in &expected {
        run(&database, &format!("r.tableCreate('{name}')"));
    }
    run(&database, "r.table('t7').insert({id: 1, a: 2})");
    expected.sort();
    database.close().expect("closes");
    assert!(is_listed(path));
    check(path);

    let database = open(path);
    assert_eq!(names(&database), expected);
    assert_eq!(run(&database, "r.table('t7').get(1)"), r#"{"a":2,"id":1}"#);
    assert!(database.run("r.table('t300')").is_err());
    let config = "r.db('rethinkdb').table('table_config').filter({name: 't7'})";
    run(&database, &format!("{config}.update({{name: 'renamed'}})"));
    run(&database, "r.tableDrop('t8')");
    run(&database, "r.tableCreate('made')");
    expected.retain(|name| name != "t7" && name != "t8");
    expected.extend(["made".to_owned(), "renamed".to_owned()]);
    expected.sort();
    // Dropping the database simulates a killed process.
    drop(database);

    for _ in 0..2 {
        let database = open(path);
        assert_eq!(names(&database), expected);
        assert_eq!(run(&database, "r.table('renamed').get(1)"), r#"{"a":2,"id":1}"#);
        assert!(database.run("r.table('t8')").is_err());
        database.close().expect("closes");
        check(path);
    }

    let database = open(path);
    for name in expected.drain(10..) {
        run(&database, &format!("r.tableDrop('{name}')"));
    }
    database.close().expect("closes");
    assert!(!is_listed(path), "few tables need none");
    assert_eq!(names(&open(path)), expected);
    check(path);
}
