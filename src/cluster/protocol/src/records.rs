//! What a group stores about itself, beside the trees of its tables.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use photondb_base::{IndexId, TableId};
use photondb_catalog::Table;
use photondb_storage::{Batch, Direction, KeyRange, Purpose, Snapshot, StorageError, TreeId};
use photondb_table::{
    ByteForm, ByteFormError, ByteReader, ByteWriter, TableError, TableLayout, byte_form_of_fields,
};

use crate::Result;
use crate::message::{CommitId, TableVersion, decoded, encoded};

/// Its tables, fences and watches. A key is one of the following bytes, and then ids.
pub const RECORDS: TreeId = TreeId(0);
/// A [`TableRecord`].
pub const TABLE: u8 = b't';
const FENCE: u8 = b'f';
/// A table whose changes are kept for feeds.
pub const WATCH: u8 = b'w';
/// The version of the catalog from which the tables were last taken.
pub const CATALOG: u8 = b'v';
/// The size up to which the [row log](crate::row_log) is kept.
pub const ROW_LOG_BYTES: u8 = b'r';

/// Single values, some of which change often.
pub const PROGRESS: TreeId = TreeId(13);
/// How often the group was repaired.
pub const EPOCH: &[u8] = b"epoch";
/// The number of the last applied decision.
pub const DECIDED: &[u8] = b"decided";
/// The decisions that the last settlement has applied. The row log finds their rows by that.
pub const SETTLED: &[u8] = b"settled";
/// With the id of a table: the number of the last rows that its move has brought.
pub const LOADED: u8 = b'l';

/// A batch that may use the reserve of a full disk.
pub fn maintenance() -> Batch {
    let mut batch = Batch::new();
    batch.set_purpose(Purpose::Maintaining);
    batch
}

/// The key of a table's record of some kind.
pub fn key(kind: u8, table: TableId) -> Vec<u8> {
    [&[kind][..], &table.0.to_be_bytes()].concat()
}

pub(crate) fn fence_key(table: TableId, id: CommitId) -> Vec<u8> {
    [&key(FENCE, table)[..], &id.0.to_be_bytes()].concat()
}

/// A value of [`PROGRESS`].
pub fn progress<T: ByteForm>(trees: &dyn Snapshot, key: &[u8]) -> Result<Option<T>, StorageError> {
    trees.get(PROGRESS, key)?.map(stored).transpose()
}

pub(crate) fn stored<T: ByteForm>(value: Bytes) -> Result<T, StorageError> {
    decoded(value).map_err(|_| StorageError::Corrupt {
        file: "a partition".to_owned(),
        offset: 0,
        detail: "a record of its group is unreadable",
    })
}

/// A table as a group has logged it.
#[derive(Clone, PartialEq)]
pub struct TableRecord {
    /// Its indexes are ready if this group has built them.
    pub layout: TableLayout,
    /// The version of its settings.
    pub version: u64,
    /// The attempt of the move that fills it, or 0 if it is served.
    pub attempt: u64,
}

byte_form_of_fields! {
    TableRecord { layout, version, attempt }
}

impl TableRecord {
    /// The record for a table of the catalog. `known` is the one whose trees it continues.
    pub fn of(table: &Table, attempt: u64, known: Option<&Self>) -> Self {
        let mut layout = table.layout_in_groups();
        for pending in &table.partitioning.pending {
            if layout.indexes.iter().all(|index| index.id != pending.id) {
                layout.indexes.push(pending.layout());
            }
        }

        let mut record = Self { layout, version: table.partitioning.version, attempt };
        record.set_ready(|index, _| known.is_some_and(|known| known.is_ready(index)));
        record
    }

    /// Whether the group has built an index.
    pub fn is_ready(&self, id: IndexId) -> bool {
        self.layout.indexes.iter().any(|index| index.id == id && index.ready)
            || self.layout.expiry.as_ref().is_some_and(|expiry| expiry.id == id && expiry.ready)
    }

    /// Sets that for each index, from its id and its former state.
    pub fn set_ready(&mut self, is_ready: impl Fn(IndexId, bool) -> bool) {
        self.layout.indexes.iter_mut().for_each(|index| index.ready = is_ready(index.id, index.ready));
        self.layout.expiry.iter_mut().for_each(|expiry| expiry.ready = is_ready(expiry.id, expiry.ready));
    }

    /// The trees of its indexes and rows.
    pub fn trees(&self) -> impl Iterator<Item = TreeId> {
        let TableLayout { tree, indexes, expiry, .. } = &self.layout;
        indexes.iter().map(|index| index.tree).chain(expiry.iter().map(|expiry| expiry.tree)).chain([*tree])
    }

    /// Adds it to a batch.
    pub fn put(&self, batch: &mut Batch) {
        batch.put(RECORDS, key(TABLE, self.layout.id), encoded(self));
    }
}

/// The contents of [`RECORDS`].
#[derive(Default)]
pub struct Records {
    /// The tables, also those that are moving here.
    pub tables: BTreeMap<TableId, TableRecord>,
    /// The tables that refuse writes, with the ids of their fences.
    pub fences: Vec<(TableId, CommitId)>,
    /// See [`WATCH`].
    pub watched: BTreeSet<TableId>,
    /// See [`CATALOG`].
    pub catalog: u64,
    /// See [`ROW_LOG_BYTES`]. 0 if there is no such log.
    pub row_log_bytes: u64,
}

impl Records {
    /// Reads them.
    pub fn load(trees: &dyn Snapshot) -> Result<Self, StorageError> {
        let mut records = Self::default();
        let mut cursor = trees.range(RECORDS, KeyRange::all(), Direction::Forward);
        while let Some((key, value)) = cursor.next()? {
            match key.first().copied() {
                Some(TABLE) => {
                    let record: TableRecord = stored(Bytes::copy_from_slice(&value))?;
                    records.tables.insert(record.layout.id, record);
                }
                Some(FENCE) => records.fences.push(stored(value)?),
                Some(WATCH) => records.watched.extend([stored::<TableId>(value)?]),
                Some(ROW_LOG_BYTES) => records.row_log_bytes = stored(value)?,
                _ => records.catalog = stored(value)?,
            }
        }
        Ok(records)
    }

    /// A table whose home this group is.
    pub fn served(&self, table: TableId) -> Result<&TableRecord> {
        self.tables.get(&table).filter(|record| record.attempt == 0).ok_or(TableError::Moved)
    }

    /// Whether it has this version of a table, or a later one.
    pub fn knows(&self, table: TableVersion) -> bool {
        self.tables.get(&table.id).is_some_and(|record| record.version >= table.version)
    }

    pub(crate) fn is_fenced(&self, table: TableId) -> bool {
        self.fences.iter().any(|(fenced, _)| *fenced == table)
    }

    pub(crate) fn check_writable(&self, table: TableVersion, passes_fences: bool) -> Result<()> {
        let is_fenced = !passes_fences && self.is_fenced(table.id);
        if is_fenced || self.served(table.id)?.version != table.version {
            Err(TableError::Moved)
        } else {
            Ok(())
        }
    }
}
