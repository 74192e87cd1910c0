//! Tables that are opened when they are first used.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use parking_lot::Mutex;
use photondb_base::TableId;
use photondb_storage::MemoryEngine;
use photondb_table::{ReadOp, Shards, TableError, TableLayout, TableLayouts, Tables};

use crate::support::{Fixture, TABLE, layout, row};

const OTHER: TableId = TableId(77);

/// Provides the layouts of some tables, and counts the calls.
#[derive(Default)]
struct Known {
    tables: Mutex<Vec<TableId>>,
    asked: AtomicUsize,
}

impl TableLayouts for Known {
    fn layout(&self, table: TableId) -> Option<TableLayout> {
        self.asked.fetch_add(1, Ordering::SeqCst);
        self.tables.lock().contains(&table).then(|| TableLayout { id: table, ..layout() })
    }
}

fn fixture(tables: &[TableId]) -> (Fixture, Arc<Known>) {
    let known = Arc::new(Known { tables: Mutex::new(tables.to_vec()), ..Known::default() });
    let fixture = Fixture::over(Arc::new(MemoryEngine::new()));
    fixture.shards.open_when_used(known.clone());
    (fixture, known)
}

fn is_gone(fixture: &Fixture, table: TableId) -> bool {
    matches!(fixture.shards.read(ReadOp::all(table)), Err(TableError::NoTable(_)))
}

#[test]
fn layouts_are_requested_on_first_use() {
    let (fixture, known) = fixture(&[TABLE]);
    assert_eq!(known.asked.load(Ordering::SeqCst), 0);
    fixture.insert(vec![row(1, &[])]);
    let asked = known.asked.load(Ordering::SeqCst);
    assert!(asked > 0);
    assert_eq!(fixture.all().len(), 1);
    assert_eq!(known.asked.load(Ordering::SeqCst), asked, "it is open");
    assert!(is_gone(&fixture, OTHER));
}

#[test]
fn closed_tables_are_not_opened_again() {
    let (fixture, known) = fixture(&[TABLE, OTHER]);
    fixture.insert(vec![row(1, &[])]);
    fixture.close(&[TABLE]);
    assert!(is_gone(&fixture, TABLE));
    // The same for a table that was never used.
    known.tables.lock().retain(|table| *table != TABLE);
    fixture.close(&[OTHER]);
    assert!(is_gone(&fixture, OTHER) && is_gone(&fixture, TABLE));
}

#[test]
fn tables_that_could_not_be_closed_stay_open() {
    let (fixture, _) = fixture(&[TABLE]);
    let refuse = || Err(photondb_storage::StorageError::Full { file: "log".into(), operation: "write" });
    assert!(fixture.close_with(&[TABLE], refuse).is_err());
    fixture.insert(vec![row(1, &[])]);
    assert_eq!(fixture.all().len(), 1);
}

#[test]
fn ids_of_closed_tables_can_be_reused() {
    let (fixture, _) = fixture(&[TABLE]);
    fixture.close(&[TABLE]);
    fixture.open(layout());
    fixture.insert(vec![row(1, &[])]);
    assert_eq!(fixture.all().len(), 1);
}
