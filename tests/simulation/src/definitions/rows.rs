//! The rows of the workload, and the model of a table. A row has a key and a value, and each index has the values.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use photondb_base::{ManualClock, TableId};
use photondb_datum::Datum;
use photondb_storage::Engine;
use photondb_table::{
    Conflict, Evaluator, IndexFunction, LocalShards, LocalShardsOptions, ReturnChanges, RowError, Skip, Verb,
    WriteFunction, WriteHook, WriteKind, WriteOp,
};

pub(super) const KEYS: u32 = 6;
/// With so few, about half of the unique indexes meet a duplicate.
pub(super) const VALUES: u32 = 8;

pub(super) type Rows = BTreeMap<u32, u32>;

/// What a table should contain.
#[derive(Clone, Debug, Default)]
pub(super) struct Model {
    pub(super) rows: Rows,
    /// The rows without the writes of the open transaction. A new index is built from these.
    pub(super) stored_rows: Rows,
    /// Whether each index is unique, by its name.
    pub(super) indexes: BTreeMap<String, bool>,
}

impl Model {
    pub(super) fn has_unique_index(&self) -> bool {
        self.indexes.values().any(|is_unique| *is_unique)
    }

    pub(super) fn refuses(&self, key: u32, value: u32) -> bool {
        self.has_unique_index() && self.rows.iter().any(|(other, taken)| *other != key && *taken == value)
    }

    pub(super) fn has_duplicates(&self) -> bool {
        let repeats = |rows: &Rows| rows.values().collect::<BTreeSet<_>>().len() < rows.len();
        repeats(&self.rows) || repeats(&self.stored_rows)
    }
}

pub(super) fn document(key: u32, value: u32) -> Datum {
    Datum::object([("id", Datum::from(key)), ("value", value.into())])
}

pub(super) fn upsert(table: TableId, documents: Vec<Datum>) -> WriteOp {
    write(table, WriteKind::Insert { documents, conflict: Conflict::Replace })
}

pub(super) fn deletion(table: TableId, key: u32) -> WriteOp {
    write(
        table,
        WriteKind::Replace { keys: vec![key.into()], function: Arc::new(Delete), verb: Verb::Delete },
    )
}

fn write(table: TableId, kind: WriteKind) -> WriteOp {
    WriteOp {
        table,
        kind,
        durability: None,
        return_changes: ReturnChanges::No,
        skip: Skip::Nothing,
        now_seconds: 0.0,
        rules: None,
        revision: None,
        own_checks: None,
        load: None,
    }
}

pub(super) fn new_tables(engine: &Arc<dyn Engine>) -> LocalShards {
    let clock = Arc::new(ManualClock::default());
    LocalShards::new(Arc::clone(engine), Arc::new(ValueField), clock, LocalShardsOptions::default())
}

struct Delete;

impl WriteFunction for Delete {
    fn new_row(&self, _: &Datum) -> Result<Datum, RowError> {
        Ok(Datum::Null)
    }
}

/// The function of all indexes.
pub(super) struct ValueField;

impl IndexFunction for ValueField {
    fn value(&self, document: &Datum) -> Result<Option<Datum>, RowError> {
        Ok(document.get("value"))
    }
}

impl Evaluator for ValueField {
    fn index_function(&self, _stored: &[u8]) -> Result<Arc<dyn IndexFunction>, RowError> {
        Ok(Arc::new(Self))
    }

    fn write_hook(&self, _stored: &[u8]) -> Result<Arc<dyn WriteHook>, RowError> {
        Err(RowError::new("The simulation has no write hooks."))
    }
}
