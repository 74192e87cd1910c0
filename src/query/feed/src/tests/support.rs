//! A table in memory, and helpers for its feeds.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use photondb_base::{IdentifierFormat, IndexId, IndexKind, ManualClock, Scheduler, TableId, TreeId};
use photondb_datum::{Datum, Text};
use photondb_plan::feed::{FeedOpener, FeedOptions, FeedPlan, FeedRow, FeedScope, FeedStream, FeedTransform};
use photondb_reql::ReqlError;
use photondb_storage::MemoryEngine;
use photondb_table::{
    Budget, Conflict, DatumRange, Direction, Durability, Evaluator, IndexFunction, IndexLayout, LocalShards,
    LocalShardsOptions, ReadOp, ReturnChanges, RowError, Shards, Skip, Source, TableLayout, Tables, Verb,
    WriteFunction, WriteHook, WriteKind, WriteOp, WritePause,
};

use crate::Feeds;

pub(super) const TABLE: TableId = TableId(1);
pub(super) const INDEX: IndexId = IndexId(1);

pub(super) struct Fixture {
    pub(super) clock: Arc<ManualClock>,
    pub(super) shards: Arc<LocalShards>,
    pub(super) feeds: Feeds,
}

impl Fixture {
    /// A table with an index on `a`, which may be a multi index.
    pub(super) fn new(multi: bool) -> Self {
        let clock = Arc::new(ManualClock::default());
        let shards = Arc::new(LocalShards::new(
            Arc::new(MemoryEngine::new()),
            Arc::new(Fields),
            clock.clone(),
            LocalShardsOptions::default(),
        ));
        let index = IndexLayout {
            id: INDEX,
            name: "a".into(),
            tree: TreeId(17),
            kind: IndexKind::Ordered { multi, unique: false },
            function: Bytes::from_static(b"a"),
            ready: false,
        };
        let layout = TableLayout {
            id: TABLE,
            primary_key: "id".into(),
            is_tiered: false,
            change_log: None,
            is_replica: false,
            partitions: None,
            long_keys: false,
            declarations: None,
            tree: TreeId(16),
            durability: Durability::Soft,
            indexes: vec![index],
            write_hook: None,
            expiry: None,
        };
        shards.follow(vec![(TABLE, Some(layout))], WritePause::default()).expect("opens");
        let start = Instant::now();
        while !shards.index_progress(TABLE, INDEX).expect("there").ready {
            assert!(start.elapsed() < Duration::from_secs(30), "the index is not built");
            std::thread::sleep(Duration::from_millis(1));
        }
        let feeds = Feeds::new(shards.clone(), clock.clone()).with_bytes_max(usize::MAX);
        Self { clock, shards, feeds }
    }

    pub(super) fn open(&self, scope: FeedScope, options: FeedOptions) -> Box<dyn FeedStream> {
        self.feeds.open(vec![plan(scope, options, None)]).expect("opens")
    }

    /// Stores a document. Replaces an existing one.
    pub(super) fn put(&self, document: Datum) {
        self.write(WriteKind::Insert { documents: vec![document], conflict: Conflict::Replace });
    }

    pub(super) fn remove(&self, id: i32) {
        self.remove_all(&[id]);
    }

    /// Removes several documents in one write.
    pub(super) fn remove_all(&self, ids: &[i32]) {
        let keys = ids.iter().map(|id| Datum::from(*id)).collect();
        self.write(WriteKind::Replace { keys, function: Arc::new(Remove), verb: Verb::Delete });
    }

    fn write(&self, kind: WriteKind) {
        let op = WriteOp {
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
        };
        let summary = self.shards.write(op).expect("writes");
        assert_eq!(summary.errors, 0, "{:?}", summary.first_error);
    }

    /// All documents by key.
    pub(super) fn documents(&self) -> BTreeMap<Datum, Datum> {
        let rows = self.read(Source::Primary(DatumRange::all()), Direction::Forward);
        rows.into_iter().filter_map(|row| Some((row.get("id")?, row))).collect()
    }

    /// The result of a query for the same documents.
    pub(super) fn read(&self, source: Source, direction: Direction) -> Vec<Datum> {
        let mut stream = self.shards.read(ReadOp { direction, ..ReadOp::new(TABLE, source) }).expect("reads");
        let mut rows = Vec::new();
        while stream.next_batch(Budget::default(), &mut rows).expect("reads") {}
        rows
    }
}

pub(super) fn plan(
    scope: FeedScope,
    options: FeedOptions,
    transform: Option<Arc<dyn FeedTransform>>,
) -> FeedPlan {
    let (primary_key, identifiers) = ("id".into(), IdentifierFormat::Name);
    FeedPlan {
        table: TABLE,
        primary_key,
        scope,
        view: None,
        transform,
        filter: None,
        ranking: Default::default(),
        delivery: None,
        options,
        identifiers,
        reader: "admin".into(),
        identity: None,
    }
}

pub(super) fn document(id: i32, a: impl Into<Datum>) -> Datum {
    Datum::object([("id", id.into()), ("a", a.into())])
}

pub(super) fn whole_table() -> FeedScope {
    FeedScope::Primary { range: DatumRange::all() }
}

/// Reads all pending rows.
pub(super) fn drain(feed: &mut dyn FeedStream) -> Vec<Datum> {
    let mut rows: Vec<FeedRow> = Vec::new();
    loop {
        let before = rows.len();
        let budget = Budget { rows_max: 3, ..Budget::default() };
        assert!(feed.next_batch(&budget, &mut rows).expect("feeds"));
        assert!(rows.len() - before <= 3 + 1, "the budget is kept but for a word about the state");
        if rows.len() == before {
            return rows.into_iter().map(FeedRow::into_datum).collect();
        }
    }
}

/// Does some work, and only then what it has left to background threads.
pub(super) fn with_background(work: impl FnOnce()) {
    let scheduler = Scheduler::manual();
    scheduler.scope(work);
    scheduler.finish_jobs();
}

/// Rows as text.
pub(super) fn printed(rows: &[Datum]) -> Vec<String> {
    rows.iter().map(|row| row.print().replace(['\n', '\t', ' '], "")).collect()
}

/// Keeps documents whose `a` has at least this value.
pub(super) struct AtLeast(pub(super) f64);

impl FeedTransform for AtLeast {
    fn apply(&self, document: &Datum) -> Result<Option<Datum>, ReqlError> {
        let keep = document.get("a").and_then(|a| a.as_number()).is_some_and(|a| a >= self.0);
        Ok(keep.then(|| document.clone()))
    }
}

struct Remove;

impl WriteFunction for Remove {
    fn new_row(&self, _old: &Datum) -> Result<Datum, RowError> {
        Ok(Datum::Null)
    }
}

/// Index functions are field names.
struct Fields;

impl Evaluator for Fields {
    fn index_function(&self, stored: &[u8]) -> Result<Arc<dyn IndexFunction>, RowError> {
        Ok(Arc::new(Field(String::from_utf8_lossy(stored).as_ref().into())))
    }

    fn write_hook(&self, _stored: &[u8]) -> Result<Arc<dyn WriteHook>, RowError> {
        Err(RowError::new("no hooks here"))
    }
}

struct Field(Text);

impl IndexFunction for Field {
    fn value(&self, document: &Datum) -> Result<Option<Datum>, RowError> {
        Ok(document.get(&self.0))
    }
}
