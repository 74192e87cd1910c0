//! A table in memory whose field `text` has a text index.

use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use photondb_base::{IndexId, IndexKind, ManualClock, TableId, TreeId};
use photondb_datum::{Datum, json};
use photondb_storage::{Engine, MemoryEngine};
use photondb_table::{
    Budget, Conflict, Durability, Evaluator, Flow, IndexDefinition, IndexFunction, IndexLayout, IndexMethod,
    IndexProgress, LocalShards, LocalShardsOptions, NearestOp, Program, ProgramError, ReadOp, ReturnChanges,
    Row, RowError, RowMachine, Shards, Skip, Source, TableError, TableLayout, TableReport, Tables, Verb,
    WriteFunction, WriteHook, WriteKind, WriteOp, WritePause, check_table,
};
use photondb_text::TextMethod;

pub const TABLE: TableId = TableId(1);
pub const INDEX: IndexId = IndexId(2);
pub const INDEX_TREE: TreeId = TreeId(17);

/// Called with each document that the index function is applied to.
pub type Observer = Arc<dyn Fn(&Datum) + Send + Sync>;

pub fn parse(text: &str) -> Datum {
    json::parse(text.as_bytes(), json::ParseLimits::default()).expect("JSON")
}

/// The options of an index with a language. An empty name stands for none.
pub fn language(name: &str) -> Datum {
    Datum::object((!name.is_empty()).then(|| ("language", Datum::string(name))))
}

pub fn wait(what: &str, is_done: impl Fn() -> bool) {
    let start = Instant::now();
    while !is_done() {
        assert!(start.elapsed() < Duration::from_secs(300), "no end of {what}");
        std::thread::sleep(Duration::from_millis(2));
    }
}

#[derive(Clone)]
struct Functions {
    method: Arc<TextMethod>,
    observer: Observer,
}

impl IndexFunction for Functions {
    fn value(&self, document: &Datum) -> Result<Option<Datum>, RowError> {
        (self.observer)(document);
        Ok(document.get("text"))
    }
}

impl Evaluator for Functions {
    fn index_function(&self, _: &[u8]) -> Result<Arc<dyn IndexFunction>, RowError> {
        Ok(Arc::new(self.clone()))
    }

    fn index_definition(&self, _: &IndexKind, stored: &[u8]) -> Result<IndexDefinition, RowError> {
        Ok(IndexDefinition { function: self.index_function(stored)?, method: self.method.clone() })
    }

    fn write_hook(&self, _: &[u8]) -> Result<Arc<dyn WriteHook>, RowError> {
        Err(RowError::new("There are no hooks."))
    }
}

struct Deletion;

impl WriteFunction for Deletion {
    fn new_row(&self, _: &Datum) -> Result<Datum, RowError> {
        Ok(Datum::Null)
    }
}

/// Returns the id of each document with what the index reports about it.
struct Described;

impl Program for Described {
    fn start(&self) -> Box<dyn RowMachine> {
        Box::new(Self)
    }
}

impl RowMachine for Described {
    fn row(&mut self, row: Row<'_>, out: &mut Vec<Datum>) -> Result<Flow, ProgramError> {
        out.push(Datum::array(row.to_datum().get("id").into_iter().chain(row.index_value.cloned())));
        Ok(Flow::Continue)
    }

    fn finish(&mut self, _: &mut Vec<Datum>) -> Result<(), ProgramError> {
        Ok(())
    }
}

/// A result of a ranked search.
#[derive(Clone, Debug, PartialEq)]
pub struct Match {
    pub id: usize,
    pub score: f64,
    pub highlights: Option<Datum>,
}

pub struct Table {
    pub engine: Arc<MemoryEngine>,
    pub shards: LocalShards,
    functions: Arc<Functions>,
}

impl Table {
    /// A table with some texts, whose ids are their numbers, and a complete index.
    pub fn new<T: Into<Datum>>(options: &Datum, texts: impl IntoIterator<Item = T>) -> Self {
        let table = Self::over(Arc::new(MemoryEngine::new()), options, Arc::new(|_| {}));
        table.open(None);
        table.put(texts.into_iter().enumerate());
        table.open(Some(false));
        table.wait_ready();
        table
    }

    /// A server with an engine. The table must still be opened.
    pub fn over(engine: Arc<MemoryEngine>, options: &Datum, observer: Observer) -> Self {
        let functions =
            Arc::new(Functions { method: Arc::new(TextMethod::new(options).expect("options")), observer });
        let clock = Arc::new(ManualClock::default());
        let shards =
            LocalShards::new(engine.clone(), functions.clone(), clock, LocalShardsOptions::default());
        Self { engine, shards, functions }
    }

    fn layout(is_ready: Option<bool>) -> TableLayout {
        let kind = IndexKind::Named("text".into());
        let index = |ready| IndexLayout {
            id: INDEX,
            name: "i".into(),
            tree: INDEX_TREE,
            kind,
            function: Bytes::new(),
            ready,
        };
        TableLayout {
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
            indexes: is_ready.map(index).into_iter().collect(),
            write_hook: None,
            expiry: None,
        }
    }

    /// Serves the table without an index, or with one that is ready or not.
    pub fn open(&self, is_ready: Option<bool>) {
        self.shards
            .follow(vec![(TABLE, Some(Self::layout(is_ready)))], WritePause::default())
            .expect("opens");
    }

    pub fn progress(&self) -> IndexProgress {
        self.shards.index_progress(TABLE, INDEX).expect("an index")
    }

    pub fn wait_ready(&self) {
        wait("the build", || self.progress().ready);
    }

    pub fn method(&self) -> &dyn IndexMethod {
        self.functions.method.as_ref()
    }

    fn write(&self, kind: WriteKind) {
        let return_changes = ReturnChanges::No;
        let op = WriteOp {
            table: TABLE,
            kind,
            durability: None,
            return_changes,
            skip: Skip::Nothing,
            now_seconds: 0.0,
            rules: None,
            revision: None,
            own_checks: None,
            load: None,
        };
        assert_eq!(self.shards.write(op).expect("written").errors, 0);
    }

    /// Inserts or replaces texts.
    pub fn put<T: Into<Datum>>(&self, texts: impl IntoIterator<Item = (usize, T)>) {
        let document =
            |(id, text): (usize, T)| Datum::object([("id", Datum::Number(id as f64)), ("text", text.into())]);
        self.write(WriteKind::Insert {
            documents: texts.into_iter().map(document).collect(),
            conflict: Conflict::Replace,
        });
    }

    pub fn delete(&self, id: usize) {
        self.write(WriteKind::Replace {
            keys: vec![Datum::Number(id as f64)],
            function: Arc::new(Deletion),
            verb: Verb::Delete,
        });
    }

    fn read(&self, source: Source) -> Result<Vec<Vec<Datum>>, TableError> {
        let index_values = matches!(source, Source::Nearest(_));
        let op = ReadOp { program: Some(Arc::new(Described)), index_values, ..ReadOp::new(TABLE, source) };
        let (mut stream, mut rows) = (self.shards.read(op)?, Vec::new());
        while stream.next_batch(Budget::default(), &mut rows)? {}
        Ok(rows.iter().map(|row| row.as_array().expect("an array").to_vec()).collect())
    }

    pub fn try_all(&self, query: &str) -> Result<Vec<usize>, TableError> {
        let rows = self.read(Source::Search { index: INDEX, query: Datum::string(query) })?;
        Ok(rows.iter().map(|row| row[0].as_number().expect("an id") as usize).collect())
    }

    /// The ids of all matches.
    pub fn all(&self, query: &str) -> Vec<usize> {
        self.try_all(query).unwrap_or_else(|error| panic!("{query}: {error}"))
    }

    pub fn try_best(&self, query: &Datum, matches_max: usize) -> Result<Vec<Match>, TableError> {
        let op =
            NearestOp { index: INDEX, query: query.clone(), matches_max, filter: None, candidates: None };
        let found = |row: &Vec<Datum>| Match {
            id: row[0].as_number().expect("an id") as usize,
            score: row[1].get("score").and_then(|score| score.as_number()).expect("a score"),
            highlights: row[1].get("highlights"),
        };
        Ok(self.read(Source::Nearest(op))?.iter().map(found).collect())
    }

    /// The ids of the best matches for a query in JSON.
    pub fn best(&self, query: &str) -> Vec<usize> {
        let found = self.try_best(&parse(query), 1000).unwrap_or_else(|error| panic!("{query}: {error}"));
        found.iter().map(|found| found.id).collect()
    }

    /// Compares the entries of the index with the documents.
    pub fn check(&self) -> TableReport {
        let evaluator: Arc<dyn Evaluator> = self.functions.clone();
        let report =
            check_table(&self.engine.snapshot(), Self::layout(Some(true)), &[], &evaluator, &mut |_| {})
                .expect("checked");
        assert_eq!(report.problem_count, 0, "{:?}", report.problems);
        report
    }
}

impl Drop for Table {
    fn drop(&mut self) {
        self.shards.shut_down();
    }
}
