//! The byte form of operations and results: everything returns unchanged, and malformed bytes are refused.

use std::ops::Bound;
use std::sync::Arc;

use bytes::Bytes;
use photondb_base::{
    IndexId, IndexKind, LogId, LogPosition, LogPositions, Random, SeededRandom, TableId, TreeId,
};
use photondb_datum::{Datum, Text};
use photondb_table::byte_form::{decode, encode};
use photondb_table::limits::ENCODED_BYTES_MAX;
use photondb_table::{
    Acknowledgement, Budget, ByteForm, ByteFormError, ByteReader, ByteWriter, Change, ChangePair,
    CloseReason, Conflict, ConflictFunction, DatumRange, Direction, DocumentSet, DuplicateKey, Durability,
    Evaluator, ExpiryLayout, IndexBounds, IndexFunction, IndexLayout, IndexProgress, IndexValues, KeyRange,
    KeysOp, NarrowOp, Narrowed, NearestOp, Program, ProgramError, ReadMode, ReadOp, ReadSnapshot, RefusedRow,
    RemoteError, ReturnChanges, RowError, RowMachine, Skip, SnapshotToken, Source, TableError, TableLayout,
    TableSizes, TableStatistics, Verb, Violation, WithinOp, WriteFunction, WriteHook, WriteKind, WriteOp,
    WriteSummary,
};

/// Functions are any bytes except `unknown`.
struct Functions;

struct Function(Bytes);

impl Function {
    fn load(encoded: Bytes) -> Result<Arc<Self>, RowError> {
        if encoded == "unknown" {
            Err(RowError::new("an unknown function"))
        } else {
            Ok(Arc::new(Self(encoded)))
        }
    }
}

impl Program for Function {
    fn start(&self) -> Box<dyn RowMachine> {
        unreachable!("no program runs")
    }

    fn encode(&self) -> Option<Vec<u8>> {
        Some(self.0.to_vec())
    }
}

impl WriteFunction for Function {
    fn new_row(&self, old: &Datum) -> Result<Datum, RowError> {
        Ok(old.clone())
    }

    fn encode(&self) -> Option<Vec<u8>> {
        Some(self.0.to_vec())
    }
}

impl ConflictFunction for Function {
    fn resolve(&self, _old: &Datum, new: &Datum) -> Result<Datum, RowError> {
        Ok(new.clone())
    }

    fn encode(&self) -> Option<Vec<u8>> {
        Some(self.0.to_vec())
    }
}

impl Evaluator for Functions {
    fn index_function(&self, _stored: &[u8]) -> Result<Arc<dyn IndexFunction>, RowError> {
        Err(RowError::new("no indexes"))
    }

    fn write_hook(&self, _stored: &[u8]) -> Result<Arc<dyn WriteHook>, RowError> {
        Err(RowError::new("no hooks"))
    }

    fn program(&self, encoded: Bytes) -> Result<Arc<dyn Program>, RowError> {
        Ok(Function::load(encoded)?)
    }

    fn write_function(&self, encoded: Bytes) -> Result<Arc<dyn WriteFunction>, RowError> {
        Ok(Function::load(encoded)?)
    }

    fn conflict_function(&self, encoded: Bytes) -> Result<Arc<dyn ConflictFunction>, RowError> {
        Ok(Function::load(encoded)?)
    }
}

const TABLE: TableId = TableId(u128::MAX - 5);
const INDEX: IndexId = IndexId(7);

fn function(name: &'static str) -> Arc<Function> {
    Arc::new(Function(Bytes::from_static(name.as_bytes())))
}

fn document() -> Datum {
    Datum::object([("id", Datum::from(1)), ("a", Datum::array([Datum::MinVal, Datum::Null, "é".into()]))])
}

fn snapshot() -> ReadSnapshot {
    let positions =
        LogPositions::of(LogId(3), LogPosition(300)).max(&LogPositions::of(LogId(1), LogPosition(1)));
    ReadSnapshot::new(positions, Arc::new(SnapshotToken(u64::MAX)))
}

fn reads() -> Vec<ReadOp> {
    let range = DatumRange::new(Bound::Excluded(document()), Bound::Included(Datum::MaxVal));
    let keys = [Bytes::from_static(b"k"), Bytes::new()];
    let nearest = NearestOp {
        index: INDEX,
        query: "words".into(),
        matches_max: usize::MAX,
        filter: Some(function("filter")),
        candidates: Some(keys.to_vec().into()),
    };
    let sources = [
        Source::Primary(range.clone()),
        Source::PrimaryKeys(vec![1.into(), "a".into()]),
        Source::StoredKeys(keys.to_vec()),
        Source::Index { index: INDEX, ranges: vec![range, DatumRange::all()] },
        Source::RawIndex { index: INDEX, ranges: vec![KeyRange::half_open("a", "b"), KeyRange::all()] },
        Source::Search { index: INDEX, query: document() },
        Source::Nearest(nearest.clone()),
        Source::Within(Box::new(WithinOp {
            source: Source::Nearest(nearest.clone()),
            sets: Arc::new([
                DocumentSet::Keys(DatumRange::all()),
                DocumentSet::IndexValue { index: nearest.index, value: Datum::from("a") },
            ]),
        })),
        Source::Nearest(NearestOp { filter: None, candidates: None, ..nearest }),
    ];
    let read = |source| ReadOp {
        direction: Direction::Backward,
        mode: ReadMode::Majority,
        snapshot: Some(snapshot()),
        program: Some(function("program")),
        index_values: true,
        ..ReadOp::new(TABLE, source)
    };
    sources.into_iter().map(read).chain([ReadOp::all(TABLE)]).collect()
}

fn writes() -> Vec<WriteOp> {
    let documents = || vec![document(), Datum::Null];
    let (keys, update) = (vec![document()], function("update"));
    let kinds = [
        WriteKind::Insert { documents: documents(), conflict: Conflict::Error },
        WriteKind::Insert { documents: Vec::new(), conflict: Conflict::Replace },
        WriteKind::Insert { documents: documents(), conflict: Conflict::Function(function("merge")) },
        WriteKind::Replace { keys, function: update, verb: Verb::Update },
    ];
    let write = |kind| WriteOp {
        table: TABLE,
        kind,
        durability: Some(Durability::Soft),
        return_changes: ReturnChanges::Always,
        skip: Skip::HookAndTriggers,
        now_seconds: 1.5e9,
        rules: None,
        revision: None,
        own_checks: None,
        load: None,
    };
    kinds.into_iter().map(write).collect()
}

fn layout() -> TableLayout {
    let kinds = [IndexKind::PLAIN, IndexKind::Geo { multi: true }, IndexKind::Named("text".into())]
        .into_iter()
        .enumerate();
    let index = |(number, kind)| IndexLayout {
        id: IndexId(number as u128),
        name: Text::from("i"),
        tree: TreeId(20 + number as u64),
        kind,
        function: Bytes::from_static(b"f"),
        ready: number == 0,
    };
    let expiry = ExpiryLayout {
        id: INDEX,
        tree: TreeId(u64::MAX),
        field: Text::from("at"),
        after_seconds: 0.5,
        ready: false,
    };
    TableLayout {
        id: TABLE,
        primary_key: Text::from("id"),
        is_tiered: false,
        change_log: None,
        is_replica: false,
        partitions: None,
        long_keys: false,
        declarations: None,
        tree: TreeId(16),
        durability: Durability::Hard,
        indexes: kinds.map(index).collect(),
        write_hook: Some(Bytes::from_static(b"hook")),
        expiry: Some(expiry),
    }
}

/// Encodes a value, and checks that the decoded one has the same bytes.
fn survives<T: ByteForm>(value: &T) -> Vec<u8> {
    let encoded = encode(value).expect("it has a byte form");
    let decoded: T = decode(encoded.clone().into(), &Functions).expect("it can be decoded");
    assert_eq!(encode(&decoded).as_deref(), Some(encoded.as_slice()));
    encoded
}

/// Like [`survives`], for values that can be compared.
fn returns<T: ByteForm + PartialEq + std::fmt::Debug>(value: T) {
    let encoded = survives(&value);
    assert_eq!(decode::<T>(encoded.into(), &Functions), Ok(value));
}

#[test]
fn operations_survive() {
    reads().iter().for_each(|op| drop(survives(op)));
    writes().iter().for_each(|op| drop(survives(op)));
    let (keys, mode) = (vec![document(), 2.into()], ReadMode::Outdated);
    survives(&KeysOp { table: TABLE, index: Some(INDEX), keys, mode });
    let candidates =
        vec![IndexBounds { index: Some(INDEX), range: DatumRange::point(5.into()), is_covered: true }];
    survives(&NarrowOp {
        table: TABLE,
        branches: vec![candidates.clone()],
        candidates,
        rows_per_key_min: 300,
        snapshot: None,
        mode,
    });
    survives(&Narrowed { index: None, keys: vec![Bytes::from_static(b"k")], rows_total: 1 << 40 });
    returns(Budget { rows_max: usize::MAX, bytes_max: 0 });
    returns(layout());
}

#[test]
fn results_survive() {
    let pair = ChangePair { old: document(), new: Datum::Null, error: Some("refused".into()) };
    returns(WriteSummary {
        skipped_keys: Vec::new(),
        inserted: 1,
        replaced: 2,
        unchanged: 3,
        deleted: 4,
        skipped: 5,
        errors: 6,
        first_error: Some("first".into()),
        first_violation: Some(Box::new(Violation::Unique(DuplicateKey { index: None, key: Some(7.into()) }))),
        changes: vec![pair],
        warnings: vec!["w".into()],
        generated_keys: vec![7.into()],
        acknowledgement: Acknowledgement { written: LogPosition(127), durable: LogPosition(128) },
    });
    returns(Change {
        table: TABLE,
        log: LogId(2),
        position: LogPosition(u64::MAX),
        key: Bytes::from_static(b"key"),
        old: None,
        new: Some(document()),
        index_values: vec![IndexValues { index: INDEX, old: Vec::new(), new: vec![5.into(), 5.into()] }],
    });
    returns(IndexProgress {
        ready: false,
        rows_processed: 1,
        rows_total: 2,
        outdated: false,
        error: None,
        error_with_values: Some(RefusedRow::new(Violation::TooLarge, "a")),
    });
    returns((
        TableSizes { rows: 1, document_bytes: 2, index_entries: 3 },
        TableStatistics { rows: 1, rows_read: 2, rows_written: 3, subscribers: 4 },
    ));
    returns((CloseReason::IndexDropped, snapshot().positions().clone(), 0.25, String::from("text")));
}

#[test]
fn snapshots_keep_their_number() {
    let encoded = survives(&snapshot());
    let decoded: ReadSnapshot = decode(encoded.into(), &Functions).expect("a snapshot");
    assert_eq!(decoded.state(), Some(&SnapshotToken(u64::MAX)));
    assert_eq!(decoded.positions(), snapshot().positions());
    // The state of other snapshots is only known to those who made them.
    assert!(encode(&ReadSnapshot::new(LogPositions::default(), Arc::new(5))).is_none());
}

#[test]
fn errors_keep_their_kind() {
    let errors = [
        (TableError::NoTable(TABLE), true),
        (TableError::NoIndex(INDEX), true),
        (TableError::IndexNotReady(INDEX), true),
        (TableError::IndexBroken { index: INDEX, source: RowError::new("broken") }, true),
        (TableError::IndexQuery(RowError::new("query")), false),
        (TableError::WriteHookBroken(RowError::new("hook")), false),
        (TableError::Program(ProgramError::new(RowError::new("program"))), false),
        (TableError::Limit { what: "rows", max: 5 }, false),
        (TableError::ForeignSnapshot, false),
        (photondb_storage::StorageError::Full { file: "log".into(), operation: "grow" }.into(), true),
        (photondb_storage::StorageError::NoHistory { position: LogPosition(1) }.into(), false),
    ];
    for (error, is_unavailable) in errors {
        let mut out = ByteWriter::default();
        error.write_bytes(&Functions, &mut out).expect("it has a byte form");
        let mut input = ByteReader::new(out.into_bytes().into(), &Functions);
        let again = TableError::read_bytes(&mut input).expect("it can be decoded");
        input.end().expect("everything was read");
        assert_eq!((again.to_string(), again.is_unavailable()), (error.to_string(), is_unavailable));
    }
    let kind = |error: TableError| {
        let mut out = ByteWriter::default();
        error.write_bytes(&Functions, &mut out)?;
        match TableError::read_bytes(&mut ByteReader::new(out.into_bytes().into(), &Functions)) {
            Ok(TableError::Remote(RemoteError { kind, .. })) => Some(kind),
            _ => None,
        }
    };
    let null_key = photondb_datum::key::encode_primary(&Datum::Null).expect_err("null is no key");
    let null_key = TableError::Key(photondb_datum::DatumError::from(null_key));
    assert_eq!(kind(null_key), Some(photondb_table::RemoteErrorKind::Absent));
    assert_eq!(
        kind(TableError::Limit { what: "rows", max: 5 }),
        Some(photondb_table::RemoteErrorKind::Limit)
    );
}

#[test]
fn functions_of_this_process_have_no_byte_form() {
    struct Local;
    impl WriteFunction for Local {
        fn new_row(&self, old: &Datum) -> Result<Datum, RowError> {
            Ok(old.clone())
        }
    }
    let kind = WriteKind::Replace { keys: Vec::new(), function: Arc::new(Local), verb: Verb::Replace };
    let op = WriteOp { kind, ..writes().remove(0) };
    assert!(encode(&op).is_none());
}

#[test]
fn wrong_bytes_are_refused() {
    let refused =
        |bytes: &[u8]| decode::<ReadOp>(Bytes::copy_from_slice(bytes), &Functions).expect_err("refused");
    assert_eq!(refused(&[200, 1]), ByteFormError::Version { found: 200 });
    let read = ReadOp { program: Some(function("unknown")), ..ReadOp::all(TABLE) };
    let encoded = encode(&read).expect("it has a byte form");
    assert_eq!(refused(&encoded), ByteFormError::Function(RowError::new("an unknown function")));
    let longer = [encode(&ReadOp::all(TABLE)).expect("it has a byte form"), vec![0]].concat();
    assert_eq!(refused(&longer), ByteFormError::Malformed("it has more bytes than needed"));
    let too_long = decode::<Bytes>(vec![1; ENCODED_BYTES_MAX + 1].into(), &Functions);
    assert_eq!(too_long, Err(ByteFormError::TooLong { bytes: ENCODED_BYTES_MAX + 1 }));
    // A list that claims to have very many elements reserves no memory for them.
    let long_list = [&[1u8][..], &[0xff; 9], &[1]].concat();
    let list = decode::<Vec<Datum>>(long_list.into(), &Functions);
    assert_eq!(list, Err(ByteFormError::Malformed("a list is longer than the message")));
}

/// Decodes changed copies of some bytes. They must cause an error or a value, which can be encoded again.
fn withstands<T: ByteForm>(encoded: &[u8], random: &SeededRandom) {
    for end in 0..encoded.len() {
        assert!(decode::<T>(Bytes::copy_from_slice(&encoded[..end]), &Functions).is_err(), "cut at {end}");
    }
    for _ in 0..200 {
        let mut bytes = encoded.to_vec();
        for _ in 0..=random.below(3) {
            let at = 1 + random.below(bytes.len() as u64 - 1) as usize;
            bytes[at] = match random.below(3) {
                0 => random.below(256) as u8,
                1 => bytes[at].wrapping_add(1),
                _ => 0xff,
            };
        }
        if let Ok(value) = decode::<T>(bytes.into(), &Functions) {
            encode(&value).expect("it has a byte form");
        }
    }
}

#[test]
fn changed_bytes_do_no_harm() {
    let random = SeededRandom::new(5);
    reads().iter().for_each(|op| withstands::<ReadOp>(&survives(op), &random));
    writes().iter().for_each(|op| withstands::<WriteOp>(&survives(op), &random));
    withstands::<TableLayout>(&survives(&layout()), &random);
}
