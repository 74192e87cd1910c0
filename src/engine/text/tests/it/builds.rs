//! Building indexes while documents are written.

use std::ops::Bound;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Barrier};

use photondb_datum::Datum;
use photondb_storage::{Batch, Direction, Engine, KeyRange, MemoryEngine};
use photondb_table::Shards;

use crate::support::{INDEX, INDEX_TREE, Observer, TABLE, Table, language, wait};

/// Enough documents for a build in the background, and enough entries for several sorted runs.
const DOCUMENTS: usize = 3000;
/// The document at which a build is held.
const HELD: usize = 2000;

fn text(id: usize) -> Datum {
    let words = (0..20).map(|word| format!(" w{}", (id * 31 + word * 977) % 5000));
    Datum::string(format!("Łódź number{id}{}", words.collect::<String>()))
}

fn is_build_at_held_document(document: &Datum) -> bool {
    std::thread::current().name() == Some("index-build")
        && document.get("id") == Some(Datum::Number(HELD as f64))
}

/// Holds the first build at a document, from the first wait for the barrier to the second one.
fn holding() -> (Observer, Arc<Barrier>) {
    let (barrier, is_first) = (Arc::new(Barrier::new(2)), AtomicBool::new(true));
    let held = Arc::clone(&barrier);
    let observer = move |document: &Datum| {
        if is_build_at_held_document(document) && is_first.swap(false, Ordering::SeqCst) {
            held.wait();
            held.wait();
        }
    };
    (Arc::new(observer), barrier)
}

fn failing() -> Observer {
    Arc::new(|document| assert!(!is_build_at_held_document(document), "the analyzer fails"))
}

/// A table with documents and no index.
fn filled(observer: Observer) -> Table {
    let table = Table::over(Arc::new(MemoryEngine::new()), &language("english"), observer);
    table.open(None);
    table.put((0..DOCUMENTS).map(|id| (id, text(id))));
    table
}

fn restarted(table: Table, observer: Observer) -> Table {
    let engine = Arc::clone(&table.engine);
    drop(table);
    Table::over(engine, &language("english"), observer)
}

/// Changes documents that a held build has read, and others.
fn write_around(table: &Table) {
    for id in [5, HELD - 1, HELD, HELD + 500] {
        table.put([(id, Datum::string(format!("Łódź changed number{id}")))]);
    }
    table.delete(7);
    table.delete(HELD + 7);
    table.put([(DOCUMENTS, text(DOCUMENTS))]);
}

fn assert_written(table: &Table, town: &str) {
    assert_eq!(table.all("changed"), [5, HELD - 1, HELD, HELD + 500]);
    assert_eq!(table.all(town).len(), DOCUMENTS - 1);
    assert_eq!(table.best(r#""number6 number7""#), [6]);
}

/// Number of entries before those of documents. One of them contains the version.
fn other_entries(table: &Table) -> u64 {
    let keys = KeyRange::new(Bound::Unbounded, Bound::Excluded(vec![0xf8].into()));
    table.engine.snapshot().count(INDEX_TREE, &keys).expect("counted")
}

#[test]
fn writes_continue_while_entries_are_sorted() {
    let (observer, barrier) = holding();
    let table = filled(observer);
    table.open(Some(false));
    barrier.wait();
    let blocks = other_entries(&table);
    write_around(&table);
    barrier.wait();
    assert!(blocks > 0, "no run was stored");
    // These writes meet the merge.
    for id in (100..400).take_while(|_| !table.progress().ready) {
        table.put([(id, text(id + 1))]);
    }
    table.wait_ready();
    assert_written(&table, "lodz");
    assert_eq!((table.check().indexes_unfinished, other_entries(&table)), (0, 1));
}

#[test]
fn a_failed_build_is_reported() {
    let table = filled(failing());
    table.open(Some(false));
    wait("the build", || table.progress().error.is_some());
    assert!(table.progress().error.is_some_and(|error| error.starts_with("Its build failed")));
    assert!(!table.progress().ready);
    table.delete(HELD);
}

#[test]
fn an_index_with_entries_of_version_1_is_built_again() {
    // With version 2, it is what an interrupted conversion has left.
    for version in [1, 2] {
        let table = filled(Arc::new(|_| {}));
        table.open(Some(false));
        table.wait_ready();

        let mut entries = table.engine.snapshot().range(INDEX_TREE, KeyRange::all(), Direction::Forward);
        let (key, stored) = entries.next().expect("readable").expect("the entry with the version");
        let mut value = stored.to_vec();
        *value.last_mut().expect("the version") = version;
        let mut batch = Batch::new();
        batch.put(INDEX_TREE, key, value);
        if version == 2 {
            batch.put(INDEX_TREE, b"stale\0key", [6, 0, 3, 0, 0, 1, 1]);
        }
        table.engine.commit(batch).expect("stored");

        let (observer, barrier) = holding();
        let table = restarted(table, observer);
        table.open(Some(true));
        barrier.wait();
        write_around(&table);
        let (progress, found) = (table.progress(), table.try_all("lodz"));
        barrier.wait();
        assert!(!progress.ready && found.is_err(), "a search must not miss documents");

        table.wait_ready();
        assert_written(&table, "lodz");
        assert_eq!((table.check().indexes_unfinished, other_entries(&table)), (0, 1));
    }
}

#[test]
fn documents_with_too_many_words_are_counted() {
    let log = |words: usize| {
        Datum::string((0..words).map(|word| format!("{word:x} ")).collect::<String>() + "warning")
    };
    let table = Table::new(&language(""), [log(110_000)]);
    let skipped = || table.shards.index_skipped(TABLE, INDEX).expect("counted");
    assert_eq!((table.all("warning ffff"), skipped()), (vec![0], Some(0)));
    // Each of these prefixes stands for thousands of words.
    let prefixes: String = (0..60).map(|word| format!("\"{word:x} 2\"* ")).collect();
    let error = table.try_all(&prefixes).expect_err("refused");
    assert!(error.to_string().contains("too many words"), "{error}");
    table.put([(1, log(500_000))]);
    assert_eq!((table.all("warning"), skipped()), (vec![0], Some(1)));
}
