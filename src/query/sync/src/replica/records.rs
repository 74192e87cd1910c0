//! The keys and values with which a replica keeps its state beside its rows.

use std::collections::BTreeMap;
use std::ops::Range;

use bytes::Bytes;
use photondb_base::TreeId;
use photondb_datum::{Datum, Text, packed};
use photondb_storage::{Batch, Direction, KeyRange, Snapshot, StorageError};

use crate::facts::TableFacts;
use crate::local::RowId;
use crate::message::{describe_servers, items, known_items, number, read_servers, text, whole};
use crate::mutation::MutationLimits;
use crate::shape::{Shape, TableName};

pub(super) const STATE: TreeId = TreeId(12);
const FORMAT_VERSION: u64 = 1;

/// The key of the [`Settings`].
pub(super) const SETTINGS: [u8; 1] = [0];
/// The key of the [`Progress`].
const PROGRESS: [u8; 1] = [1];
/// Begins the key of an [`Entry`].
const ENTRY: u8 = 2;
/// Begins the key of a row that waits for its checkpoint.
pub(super) const STAGED: u8 = 3;
/// Begins the key of the server's version of a row that the outbox changes.
pub(super) const BASE: u8 = 4;
/// Begins the key of a rejected mutation, which continues with its id.
pub(super) const REJECTED: u8 = 5;
/// Begins the key of a [`super::TreeRecord`], which continues with its namespace.
pub(super) const TREE: u8 = 6;
/// Begins the key of a row that the outbox inserts.
pub(super) const INSERTED: u8 = 7;

type Result<T> = std::result::Result<T, StorageError>;

pub(super) fn damaged() -> StorageError {
    StorageError::corrupt("replica", 0, "its state is malformed, or from a newer version")
}

/// The records in a range of keys.
pub(super) fn scan(
    snapshot: &dyn Snapshot,
    range: KeyRange,
) -> impl Iterator<Item = Result<(Bytes, Bytes)>> + use<> {
    let mut cursor = snapshot.range(STATE, range, Direction::Forward);
    std::iter::from_fn(move || cursor.next().transpose())
}

fn table_prefix(kind: u8, table: &TableName) -> Vec<u8> {
    [&[kind], table.database.as_bytes(), &[0], table.name.as_bytes(), &[0]].concat()
}

pub(super) fn row_key(kind: u8, row: &RowId) -> Vec<u8> {
    [&table_prefix(kind, &row.table), row.key.as_ref()].concat()
}

pub(super) fn row_of_key(key: &Bytes) -> Option<RowId> {
    let mut parts = key.get(1..)?.splitn(3, |byte| *byte == 0);
    let mut name = || str::from_utf8(parts.next()?).ok().map(Text::from);
    let table = TableName { database: name()?, name: name()? };
    Some(RowId { table, key: Bytes::copy_from_slice(parts.next()?) })
}

pub(super) fn encode_row(row: Option<&Datum>) -> Bytes {
    row.map(packed::encode).unwrap_or_default()
}

pub(super) fn decode_row(value: Bytes) -> Result<Option<Datum>> {
    (!value.is_empty()).then(|| packed::decode(value)).transpose().map_err(|_| damaged())
}

/// What is known about the server's newest version of a row, be it staged or applied.
pub(super) struct Entry {
    pub(super) row: RowId,
    pub(super) key_hash: u32,
    pub(super) hash: u64,
    /// The ids of the shapes that have it.
    pub(super) shapes: Vec<u32>,
}

impl Entry {
    /// The entry of a row. It has no shapes if none is stored.
    pub(super) fn load(snapshot: &dyn Snapshot, row: RowId, key_hash: u32) -> Result<Self> {
        let empty = Self { row, key_hash, hash: 0, shapes: Vec::new() };
        match snapshot.get(STATE, &empty.key())? {
            Some(value) => Self::read(empty.row, key_hash, &value).ok_or_else(damaged),
            None => Ok(empty),
        }
    }

    /// The entries of a table whose keys have hashes in a range.
    pub(super) fn within(
        snapshot: &dyn Snapshot,
        table: &TableName,
        hashes: Range<u64>,
    ) -> impl Iterator<Item = Result<Self>> + use<> {
        let prefix = table_prefix(ENTRY, table);
        let bound = |hash: u64| [&prefix[..], &hash.to_be_bytes()].concat();
        let range = KeyRange::half_open(bound(hashes.start), bound(hashes.end));
        let table = table.clone();
        scan(snapshot, range).map(move |record| {
            let (key, value) = record?;
            let (key_hash, rest) = key[prefix.len()..].split_first_chunk().ok_or_else(damaged)?;
            let row = RowId { table: table.clone(), key: Bytes::copy_from_slice(rest) };
            Self::read(row, u64::from_be_bytes(*key_hash) as u32, &value).ok_or_else(damaged)
        })
    }

    /// Stores it, or deletes it if it has no shapes.
    pub(super) fn store(&self, batch: &mut Batch) {
        if self.shapes.is_empty() {
            return batch.delete(STATE, self.key());
        }
        let shapes: Vec<u8> = self.shapes.iter().flat_map(|id| id.to_le_bytes()).collect();
        batch.put_joined(STATE, &self.key(), &self.hash.to_le_bytes(), &shapes);
    }

    /// Takes the row out of a shape. Returns whether that was its last one.
    pub(super) fn leave(&mut self, shape: u32, batch: &mut Batch) -> bool {
        let Some(position) = self.shapes.iter().position(|id| *id == shape) else { return false };
        self.shapes.remove(position);
        self.store(batch);
        self.shapes.is_empty()
    }

    fn key(&self) -> Vec<u8> {
        [&table_prefix(ENTRY, &self.row.table)[..], &u64::from(self.key_hash).to_be_bytes(), &self.row.key]
            .concat()
    }

    fn read(row: RowId, key_hash: u32, value: &[u8]) -> Option<Self> {
        let (hash, shapes) = value.split_first_chunk()?;
        let shapes = shapes.as_chunks().0.iter().map(|id| u32::from_le_bytes(*id)).collect();
        Some(Self { row, key_hash, hash: u64::from_le_bytes(*hash), shapes })
    }
}

/// A shape of a replica.
#[derive(Clone, PartialEq)]
pub(super) struct OwnShape {
    /// Never used again.
    pub(super) id: u32,
    pub(super) shape: Shape,
    /// Whether it stays when the options no longer list it.
    pub(super) is_pinned: bool,
}

/// The state that rarely changes.
#[derive(Clone, Default, PartialEq)]
pub(super) struct Settings {
    /// To whom the replica belongs, from its first connection on.
    pub(super) uid: Option<Text>,
    pub(super) limits: MutationLimits,
    /// The ids in the last greeting.
    pub(super) servers: Vec<Text>,
    pub(super) shapes: Vec<OwnShape>,
    pub(super) last_shape_id: u32,
    /// All tables that it has ever followed.
    pub(super) tables: BTreeMap<TableName, TableFacts>,
}

impl Settings {
    pub(super) fn load(snapshot: &dyn Snapshot) -> Result<Self> {
        load(snapshot, &SETTINGS, Self::read)
    }

    pub(super) fn store(&self, batch: &mut Batch) {
        let shape = |own: &OwnShape| {
            Datum::object([
                ("id", own.id.into()),
                ("query", Datum::String(own.shape.query.clone())),
                ("pinned", Datum::Bool(own.is_pinned)),
            ])
        };
        let table = |(table, facts): (&TableName, &TableFacts)| {
            Datum::object([
                ("db", Datum::String(table.database.clone())),
                ("name", Datum::String(table.name.clone())),
                ("facts", facts.describe()),
            ])
        };
        let record = Datum::object([
            ("version", number(FORMAT_VERSION)),
            ("uid", self.uid.clone().map_or(Datum::Null, Datum::String)),
            ("limits", self.limits.describe()),
            describe_servers(&self.servers),
            ("shapes", Datum::array(self.shapes.iter().map(shape))),
            ("last_shape_id", self.last_shape_id.into()),
            ("tables", Datum::array(self.tables.iter().map(table))),
        ]);
        batch.put(STATE, SETTINGS, packed::encode(&record));
    }

    fn read(record: &Datum) -> Option<Self> {
        whole(record, "version").filter(|version| *version == FORMAT_VERSION)?;
        let shape = |own: &Datum| {
            let (shape, _) = Shape::parse(&text(own, "query")?).ok()?;
            Some(OwnShape { id: whole(own, "id")? as u32, shape, is_pinned: own.get("pinned")?.as_bool()? })
        };
        let table = |table: &Datum| {
            let name = TableName { database: text(table, "db")?, name: text(table, "name")? };
            Some((name, TableFacts::read(&table.get("facts")?)?))
        };
        Some(Self {
            uid: text(record, "uid"),
            limits: MutationLimits::read(&record.get("limits")?)?,
            servers: read_servers(record),
            // Earlier versions stored functions in a form that no server could read, so such shapes have no rows.
            shapes: known_items(record, "shapes", shape),
            last_shape_id: whole(record, "last_shape_id")? as u32,
            tables: items(record, "tables", table)?.into_iter().collect(),
        })
    }
}

/// The state that changes with each push and checkpoint.
#[derive(Clone, Copy, Default)]
pub(super) struct Progress {
    /// How many of the first mutations in the outbox may have reached a server.
    pub(super) sent: usize,
    /// When they were first sent, or 0 if that was to other servers.
    pub(super) sent_at_ms: u64,
    /// How many mutations have ever left the outbox.
    pub(super) answered: u64,
    /// The time of the last checkpoint, or 0.
    pub(super) synced_at_ms: u64,
}

impl Progress {
    pub(super) fn load(snapshot: &dyn Snapshot) -> Result<Self> {
        load(snapshot, &PROGRESS, |record| {
            Some(Self {
                sent: whole(record, "sent")? as usize,
                sent_at_ms: whole(record, "sent_at_ms")?,
                answered: whole(record, "answered")?,
                synced_at_ms: whole(record, "synced_at_ms")?,
            })
        })
    }

    pub(super) fn store(&self, batch: &mut Batch) {
        let fields = [
            ("sent", self.sent as u64),
            ("sent_at_ms", self.sent_at_ms),
            ("answered", self.answered),
            ("synced_at_ms", self.synced_at_ms),
        ];
        batch.put(
            STATE,
            PROGRESS,
            packed::encode(&Datum::object(fields.map(|(name, value)| (name, number(value))))),
        );
    }
}

fn load<T: Default>(snapshot: &dyn Snapshot, key: &[u8], read: impl Fn(&Datum) -> Option<T>) -> Result<T> {
    let Some(stored) = snapshot.get(STATE, key)? else { return Ok(T::default()) };
    packed::decode(stored).ok().and_then(|record| read(&record)).ok_or_else(damaged)
}
