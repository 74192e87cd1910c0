//! A small evaluator and helpers for tests of tables.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use parking_lot::Mutex;
use photondb_base::{IndexId, IndexKind, ManualClock, TableId, TreeId};
use photondb_datum::{Datum, Text, key};
use photondb_storage::{Engine, MemoryEngine, StorageError};
use photondb_table::{
    Budget, Change, CloseReason, Conflict, ConflictFunction, DatumRange, Direction, Durability, Evaluator,
    IndexDefinition, IndexEntry, IndexFunction, IndexLayout, IndexMethod, IndexValue, LocalShards,
    LocalShardsOptions, ReadOp, ReturnChanges, RowError, ShardStream, Shards, Skip, Source, Subscriber,
    TableError, TableLayout, Tables, Verb, WriteFunction, WriteHook, WriteHookContext, WriteKind, WriteOp,
    WritePause, WriteSummary, no_index_kind,
};

pub const TABLE: TableId = TableId(1);
pub const TREE: TreeId = TreeId(16);

pub struct Fixture {
    pub engine: Arc<MemoryEngine>,
    pub clock: Arc<ManualClock>,
    pub shards: Arc<LocalShards>,
    /// The layouts of the tables, as a catalog has them.
    layouts: Mutex<HashMap<TableId, TableLayout>>,
}

impl Fixture {
    /// A table without indexes.
    pub fn new() -> Self {
        let engine = Arc::new(MemoryEngine::new());
        let fixture = Self::over(engine);
        fixture.open(layout());
        fixture
    }

    /// A fixture without tables.
    pub fn over(engine: Arc<MemoryEngine>) -> Self {
        Self::through(engine.clone(), engine)
    }

    /// A fixture without tables, which reaches its engine through another one.
    pub fn through(outer: Arc<dyn Engine>, engine: Arc<MemoryEngine>) -> Self {
        let clock = Arc::new(ManualClock::default());
        let options = LocalShardsOptions { cursor_snapshot_ms_max: 1000, ..LocalShardsOptions::default() };
        let shards = LocalShards::new(outer, Arc::new(Functions), clock.clone(), options);
        Self { engine, clock, shards: Arc::new(shards), layouts: Mutex::default() }
    }

    /// Creates a table.
    pub fn open(&self, layout: TableLayout) {
        self.layouts.lock().insert(layout.id, layout.clone());
        self.shards.follow(vec![(layout.id, Some(layout))], WritePause::default()).unwrap();
    }

    /// Changes the layout of the table.
    pub fn change(&self, edit: impl FnOnce(&mut TableLayout)) {
        self.change_with(edit, || Ok(())).unwrap();
    }

    /// Like [`Fixture::change`]. `commit` drops trees while no write is running.
    pub fn change_with(
        &self,
        edit: impl FnOnce(&mut TableLayout),
        commit: impl FnOnce() -> Result<(), StorageError>,
    ) -> Result<(), TableError> {
        let mut layout = self.layouts.lock()[&TABLE].clone();
        edit(&mut layout);
        let pause = self.shards.pause_writes(&[TABLE]);
        commit()?;
        self.layouts.lock().insert(TABLE, layout.clone());
        self.shards.follow(vec![(TABLE, Some(layout))], pause)
    }

    pub fn remove_index(&self, index: IndexId) {
        self.change(|table| table.indexes.retain(|known| known.id != index));
    }

    /// Drops tables.
    pub fn close(&self, tables: &[TableId]) {
        self.close_with(tables, || Ok(())).unwrap();
    }

    /// Like [`Fixture::close`]. `commit` drops trees while no write is running.
    pub fn close_with(
        &self,
        tables: &[TableId],
        commit: impl FnOnce() -> Result<(), StorageError>,
    ) -> Result<(), TableError> {
        let pause = self.shards.pause_writes(tables);
        commit()?;
        self.shards.follow(tables.iter().map(|table| (*table, None)).collect(), pause)
    }

    /// Adds an index and waits until it is built.
    pub fn add_index(&self, index: IndexLayout) {
        let id = index.id;
        self.start_index(index);
        self.wait_ready(id);
    }

    /// Adds an index without waiting for its build.
    pub fn start_index(&self, index: IndexLayout) {
        self.change(|table| table.indexes.push(index));
    }

    pub fn wait_ready(&self, index: IndexId) {
        let start = Instant::now();
        while !self.shards.index_progress(TABLE, index).unwrap().ready {
            assert!(start.elapsed() < Duration::from_secs(30), "the index is not built");
            std::thread::sleep(Duration::from_millis(1));
        }
    }

    pub fn insert(&self, documents: Vec<Datum>) -> WriteSummary {
        self.shards.write(insert(documents, Conflict::Error)).unwrap()
    }

    pub fn read(&self, op: ReadOp) -> Vec<Datum> {
        drain(self.shards.read(op).unwrap().as_mut())
    }

    pub fn all(&self) -> Vec<Datum> {
        self.read(ReadOp::all(TABLE))
    }

    /// Checks that an index tree contains exactly the entries of the documents.
    pub fn check_index(&self, index: &IndexLayout) {
        let op = ReadOp::new(TABLE, Source::Index { index: index.id, ranges: vec![DatumRange::all()] });
        let mut found = self.read(op.clone());
        let mut expected: Vec<(Datum, Datum)> = Vec::new();
        for document in self.all() {
            for value in self.shards.index_values(TABLE, index.id, &document).unwrap() {
                expected.push((value, document.clone()));
            }
        }
        expected.sort_by(|(a, x), (b, y)| {
            a.cmp(b).then_with(|| {
                let key = |row: &Datum| key::encode_primary(&row.get("id").unwrap()).unwrap();
                key(x).cmp(&key(y))
            })
        });
        let expected: Vec<Datum> = expected.into_iter().map(|(_, document)| document).collect();
        let ids = |rows: &[Datum]| rows.iter().map(|row| row.get("id").unwrap()).collect::<Vec<_>>();
        assert_eq!(ids(&found), ids(&expected), "index {}", index.name);
        assert!(found == expected, "index {}", index.name);
        assert_eq!(self.shards.count(&op).unwrap(), expected.len() as u64);
        found = self.read(ReadOp { direction: Direction::Backward, ..op });
        found.reverse();
        assert!(found == expected, "index {} backward", index.name);
        let entries = self.engine.snapshot().count(index.tree, &photondb_table::KeyRange::all()).unwrap();
        assert_eq!(entries, expected.len() as u64, "stray entries in {}", index.name);
    }
}

pub fn drain(stream: &mut dyn ShardStream) -> Vec<Datum> {
    let mut out = Vec::new();
    let budget = Budget { rows_max: 7, bytes_max: 10_000 };
    while stream.next_batch(budget, &mut out).unwrap() {}
    out
}

pub fn layout() -> TableLayout {
    TableLayout {
        id: TABLE,
        primary_key: Text::from("id"),
        is_tiered: false,
        change_log: None,
        is_replica: false,
        partitions: None,
        long_keys: false,
        declarations: None,
        tree: TREE,
        durability: Durability::Hard,
        indexes: Vec::new(),
        write_hook: None,
        expiry: None,
    }
}

/// An index on a field.
pub fn index(number: u64, field: &str, multi: bool) -> IndexLayout {
    IndexLayout {
        id: IndexId(u128::from(number)),
        name: Text::from(field),
        tree: TreeId(100 + number),
        kind: IndexKind::Ordered { multi, unique: false },
        function: Bytes::copy_from_slice(field.as_bytes()),
        ready: false,
    }
}

pub fn row(id: i32, fields: &[(&str, Datum)]) -> Datum {
    let fields = fields.iter().map(|(name, value)| (Text::from(*name), value.clone()));
    Datum::object(fields.chain([(Text::from("id"), Datum::from(id))]))
}

pub fn insert(documents: Vec<Datum>, conflict: Conflict) -> WriteOp {
    op(WriteKind::Insert { documents, conflict })
}

pub fn replace(
    keys: Vec<Datum>,
    verb: Verb,
    function: impl Fn(&Datum) -> Result<Datum, RowError> + Send + Sync + 'static,
) -> WriteOp {
    op(WriteKind::Replace { keys, function: Arc::new(Function(function)), verb })
}

pub fn op(kind: WriteKind) -> WriteOp {
    WriteOp {
        table: TABLE,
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

pub struct Function<F>(pub F);

impl<F: Fn(&Datum) -> Result<Datum, RowError> + Send + Sync> WriteFunction for Function<F> {
    fn new_row(&self, old: &Datum) -> Result<Datum, RowError> {
        (self.0)(old)
    }
}

impl<F: Fn(&Datum, &Datum) -> Result<Datum, RowError> + Send + Sync> ConflictFunction for Function<F> {
    fn resolve(&self, old: &Datum, new: &Datum) -> Result<Datum, RowError> {
        (self.0)(old, new)
    }
}

/// Index functions are field names. `broken` cannot be loaded. Write hooks are the words `stamp`,
/// `drop` and `keep`.
pub struct Functions;

impl Evaluator for Functions {
    fn index_function(&self, stored: &[u8]) -> Result<Arc<dyn IndexFunction>, RowError> {
        let field = std::str::from_utf8(stored).unwrap().to_owned();
        if field == "broken" {
            return Err(RowError::new("no such function"));
        }
        Ok(Arc::new(FieldIndex(field)))
    }

    fn has_index_kind(&self, kind: &IndexKind) -> bool {
        matches!(kind, IndexKind::Geo { .. })
    }

    fn index_definition(&self, kind: &IndexKind, function: &[u8]) -> Result<IndexDefinition, RowError> {
        match self.has_index_kind(kind) {
            true => Ok(IndexDefinition { function: self.index_function(function)?, method: Arc::new(Cells) }),
            false => Err(no_index_kind(kind)),
        }
    }

    fn write_hook(&self, stored: &[u8]) -> Result<Arc<dyn WriteHook>, RowError> {
        match stored {
            b"broken" => Err(RowError::new("no such function")),
            word => Ok(Arc::new(WordHook(String::from_utf8(word.to_vec()).unwrap()))),
        }
    }
}

struct FieldIndex(String);

impl IndexFunction for FieldIndex {
    fn value(&self, document: &Datum) -> Result<Option<Datum>, RowError> {
        Ok(document.get(&self.0))
    }
}

/// The cells of a geospatial index are the strings of an array.
struct Cells;

impl IndexMethod for Cells {
    fn entries(&self, value: Datum, out: &mut Vec<IndexValue>) -> Result<(), RowError> {
        let Datum::Array(items) = value else { return Ok(()) };
        let cell = |item: Datum| IndexEntry::new(item.as_str().unwrap().to_owned(), Bytes::new());
        out.extend(items.iter().map(|item| IndexValue::Raw(cell(item))));
        Ok(())
    }
}

struct WordHook(String);

impl WriteHook for WordHook {
    fn apply(&self, context: &WriteHookContext<'_>, _old: &Datum, new: &Datum) -> Result<Datum, RowError> {
        match (self.0.as_str(), new) {
            ("stamp", Datum::Object(object)) => {
                Ok(Datum::Object(object.clone().with(Text::from("key"), context.primary_key.clone())))
            }
            ("drop", _) => Ok(Datum::Null),
            ("keep", _) => Ok(Datum::object([("id", context.primary_key.clone())])),
            _ => Ok(new.clone()),
        }
    }
}

/// Records everything that it receives.
#[derive(Default)]
pub struct Recorder {
    pub changes: Mutex<Vec<Arc<Change>>>,
    pub closed: Mutex<Option<CloseReason>>,
}

impl Subscriber for Recorder {
    fn change(&self, change: &Arc<Change>) {
        self.changes.lock().push(change.clone());
    }

    fn closed(&self, why: CloseReason) {
        *self.closed.lock() = Some(why);
    }
}
