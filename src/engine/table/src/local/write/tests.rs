//! Planted mistakes, which must stop the engine before they are stored.

use photondb_base::{IndexId, IndexKind, LogPosition, ManualClock, TableId, TreeId};
use photondb_storage::{Batch, MemoryEngine};

use super::*;
use crate::local::effect::Effect;
use crate::local::invariants::check_transaction;
use crate::local::recorder::Recorder;
use crate::local::table::OpenIndex;
use crate::local::unique::ValueHash;
use crate::{
    Change, ChangeLogLayout, CloseReason, Evaluator, IndexFunction, IndexLayout, Retention, RowError, Skip,
    Subscriber, TableLayout, WriteHook,
};

const TREE: TreeId = TreeId(20);
const LOG: TreeId = TreeId(21);

struct NoFunctions;

impl Evaluator for NoFunctions {
    fn index_function(&self, _stored: &[u8]) -> Result<Arc<dyn IndexFunction>, RowError> {
        Err(RowError::new("there are no functions"))
    }

    fn write_hook(&self, _stored: &[u8]) -> Result<Arc<dyn WriteHook>, RowError> {
        Err(RowError::new("there are no functions"))
    }
}

/// A tiered table with a change log, and an index that is unique and has the notes of a view.
fn table() -> Arc<OpenTable> {
    let evaluator: Arc<dyn Evaluator> = Arc::new(NoFunctions);
    let layout = TableLayout {
        id: TableId(1),
        primary_key: "id".into(),
        long_keys: false,
        tree: TREE,
        durability: Durability::Soft,
        indexes: Vec::new(),
        write_hook: None,
        expiry: None,
        declarations: None,
        is_tiered: true,
        change_log: Some(ChangeLogLayout {
            tree: LOG,
            retention: Retention { keep_seconds: 60.0, keep_bytes: 1e6 },
        }),
        is_replica: false,
        partitions: None,
    };
    let index = IndexLayout {
        id: IndexId(1),
        name: "index".into(),
        tree: TreeId(22),
        kind: IndexKind::Ordered { multi: false, unique: true },
        function: Bytes::new(),
        ready: true,
    };
    let mut index = OpenIndex::new(index, &evaluator);
    index.has_view_notes = true;

    let recorder = Arc::new(Recorder::new(Arc::new(ManualClock::default())));
    let table = OpenTable::new(layout, &evaluator, &recorder, false);
    let add_index = |state: &mut TableState| {
        state.indexes.push(Arc::new(index));
        Ok(())
    };
    table.change(add_index).unwrap();
    Arc::new(table)
}

fn effect() -> Effect {
    Effect { key: "key".into(), old: None, new: Some(Datum::object([("id", Datum::from(1))])), origin: None }
}

/// Inserts a row, with a mistake before its commit. Returns the broken promise.
fn insert_with(mistake: impl FnOnce(&OpenTable, &mut Pending<'_>)) -> Option<String> {
    let engine = MemoryEngine::new();
    let table = table();
    let state = table.state();
    let op = WriteOp {
        table: table.id,
        kind: WriteKind::Insert { documents: Vec::new(), conflict: Conflict::Error },
        durability: None,
        return_changes: ReturnChanges::No,
        skip: Skip::Nothing,
        now_seconds: 0.0,
        rules: None,
        revision: None,
        own_checks: None,
        load: None,
    };
    let mut writer = Writer::new(&engine, &table, &op);
    let mut pending = Pending::new(&writer, &state, &[]);
    effect().prepare(&state, &mut pending.scratch).unwrap();
    pending.add(effect(), false).unwrap();

    mistake(&table, &mut pending);
    let is_committed = writer.commit(&mut pending).is_ok();

    let broken = engine.health().broken_invariant;
    assert_eq!((is_committed, engine.applied().0), (broken.is_none(), u64::from(is_committed)));
    broken.map(|broken| broken.promise().to_owned())
}

#[test]
fn an_incomplete_batch_stops_the_engine() {
    assert_eq!(insert_with(|_, _| {}), None);
    assert!(
        insert_with(|_, pending| pending.batch = Batch::new()).unwrap().contains("all changed documents")
    );
    assert!(
        insert_with(|_, pending| pending.effects.push(effect())).unwrap().contains("all changed documents")
    );
    assert!(
        insert_with(|_, pending| drop(std::mem::take(&mut pending.touched))).unwrap().contains("all views")
    );
    assert!(insert_with(|_, pending| pending.batch.push(LOG, b"again")).unwrap().contains("for the log"));
}

#[test]
fn a_write_that_has_not_passed_the_gate_stops_the_engine() {
    assert!(insert_with(|table, _| table.change(|_| Ok(())).unwrap()).unwrap().contains("current indexes"));
}

#[test]
fn a_unique_value_without_its_latch_stops_the_engine() {
    let promise = insert_with(|_, pending| {
        pending.scratch.claims.push(ValueHash::new(TREE, b"value"));
        assert!(pending.add(effect(), false).is_err());
    });
    assert!(promise.unwrap().contains("under its latch"));
}

#[test]
fn missing_rows_of_a_transaction_and_missing_cold_notes_are_noticed() {
    let table = table();
    let state = table.state();
    let mut batch = Batch::new();
    batch.put(TREE, "key", "document");
    batch.put(state.indexes[0].tree, "key", "note");

    let is_whole = |rows| check_transaction([(state.as_ref(), rows)].into_iter(), &batch).is_ok();
    assert_eq!([1, 2].map(is_whole), [true, false]);
    assert!(check_write(&table, &state, 1, &batch).unwrap_err().promise().contains("cold ledger"));
}

#[derive(Default)]
struct Positions(parking_lot::Mutex<Vec<u64>>);

impl Subscriber for Positions {
    fn change(&self, change: &Arc<Change>) {
        self.0.lock().push(change.position.0);
    }

    fn closed(&self, _why: CloseReason) {}
}

#[test]
fn a_change_out_of_order_is_not_delivered() {
    let engine = MemoryEngine::new();
    let table = table();
    let received = Arc::new(Positions::default());
    let _subscription = table.listeners.subscribe(&engine, &table.gate.in_flight, received.clone()).unwrap();

    for position in [1, 3, 2] {
        table.listeners.send(&engine, &table.state(), LogPosition(position), vec![effect()]);
    }
    assert_eq!(*received.0.lock(), [1, 3]);
    assert!(engine.poison().broken().unwrap().promise().contains("position 2 before 3"));
}
