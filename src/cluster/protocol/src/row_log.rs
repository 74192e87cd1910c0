//! The recent changes of a group's documents, from which increments of backups are made.
//!
//! Each replica derives it from the entries that it applies, and stores it together with them. So all replicas have the same one,
//! and a copy of the group includes it.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use photondb_replica::applied_index;
use photondb_storage::commit_time::stamped_time_ms;
use photondb_storage::{
    BATCH_BYTES_MAX, Batch, Direction, KeyRange, Operation, Snapshot, StorageError, TreeId, VALUE_BYTES_MAX,
};
use photondb_table::{ByteForm, ByteFormError, ByteReader, ByteWriter, byte_form_of_fields};

use crate::records::{PROGRESS, RECORDS, ROW_LOG_BYTES, Records, SETTLED, stored};
use crate::{CommitId, Decision, encoded, prepared};

/// Has each [`RowEntry`] under the index of its entry in the Raft log.
pub const ROW_LOG: TreeId = TreeId(15);
/// The key of the [`Extent`]. No entry has this index.
const EXTENT: [u8; 8] = [0; 8];
/// Maximum number of old entries that one new entry removes, which bounds the time of applying it.
const REMOVALS_MAX: usize = 256;

/// A changed document: its tree, its key, and its new value unless it was deleted.
pub type RowChange = (TreeId, Bytes, Option<Bytes>);

/// What one entry of a group's Raft log has done. Its three parts concern different rows, because each has held its own locks.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RowEntry {
    /// When it was proposed, in milliseconds since 1970. 0 if that is unknown.
    pub time_ms: u64,
    /// The version of the catalog from which the group had its tables.
    pub catalog: u64,
    /// The rows of writes and commits within the group.
    pub local: Vec<RowChange>,
    /// The joint commits that it has prepared.
    pub prepared: Vec<CommitId>,
    /// The joint commits that it has applied, by the numbers of their decisions.
    pub applied: Vec<(u64, Vec<RowChange>)>,
}

/// What a row log contains.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Extent {
    /// It has all changes after this index.
    pub since: u64,
    /// The size of its entries.
    pub bytes: u64,
}

byte_form_of_fields! {
    RowEntry { time_ms, catalog, local, prepared, applied }
    Extent { since, bytes }
}

impl Extent {
    /// The key under which it is stored, unless the group keeps no row log.
    pub fn key() -> KeyRange {
        KeyRange::half_open(Bytes::from_static(&EXTENT), Bytes::copy_from_slice(&1_u64.to_be_bytes()))
    }

    fn of(trees: &dyn Snapshot) -> Result<Option<Self>, StorageError> {
        trees.get(ROW_LOG, &EXTENT)?.map(stored).transpose()
    }

    fn put(self, batch: &mut Batch) {
        batch.put(ROW_LOG, EXTENT, encoded(&self));
    }
}

/// The keys of the entries after one index, up to another.
pub fn keys(after: u64, through: u64) -> KeyRange {
    let key = |index: u64| Bytes::copy_from_slice(&index.saturating_add(1).to_be_bytes());
    KeyRange::half_open(key(after), key(through))
}

/// Decodes a key and a value of the tree.
pub fn decode(key: &[u8], value: Bytes) -> Result<(u64, RowEntry), StorageError> {
    Ok((key.first_chunk().map_or(0, |index| u64::from_be_bytes(*index)), stored(value)?))
}

/// Adds the changes of the row log to an entry that is about to be applied. `trees` and `records` are those before it.
pub fn extend(
    batch: &mut Batch,
    records: &Records,
    trees: impl FnOnce() -> Arc<dyn Snapshot>,
) -> Result<(), StorageError> {
    if records.row_log_bytes == 0 {
        begin_if_enabled(batch, records);
        return Ok(());
    }

    let trees = trees();
    let (index, entry) = describe(batch, records, trees.as_ref())?;
    if entry.local.is_empty() && entry.prepared.is_empty() && entry.applied.is_empty() {
        return Ok(());
    }

    let value = encoded(&entry);
    let bytes_max = records.row_log_bytes.min(VALUE_BYTES_MAX as u64);
    if value.len() as u64 > bytes_max || batch.bytes() + value.len() > BATCH_BYTES_MAX / 2 {
        // The entry must be applied nevertheless. The next backup is then a full one.
        batch.drop_tree(ROW_LOG);
        Extent { since: index, bytes: 0 }.put(batch);
        return Ok(());
    }

    let mut extent = Extent::of(trees.as_ref())?.unwrap_or_default();
    extent.bytes += value.len() as u64;
    batch.put(ROW_LOG, index.to_be_bytes(), value);
    remove_oldest(batch, &mut extent, records.row_log_bytes, trees.as_ref())?;
    extent.put(batch);
    Ok(())
}

fn begin_if_enabled(batch: &mut Batch, records: &Records) {
    if !batch.keys().any(|(tree, key)| tree == RECORDS && key == [ROW_LOG_BYTES]) {
        return;
    }

    // A new group has had no change that the log would lack.
    let has_served = records.tables.values().any(|table| table.attempt == 0);
    let index = batch.operations().find_map(|operation| applied_index(&operation));
    Extent { since: index.filter(|_| has_served).unwrap_or(0), bytes: 0 }.put(batch);
}

/// Returns the index of an entry, and what it does.
fn describe(batch: &Batch, records: &Records, trees: &dyn Snapshot) -> Result<(u64, RowEntry), StorageError> {
    let served = records.tables.values().filter(|table| table.attempt == 0);
    let mut documents: Vec<_> = served.map(|table| table.layout.tree).collect();
    documents.sort_unstable();
    let is_document = |tree| documents.binary_search(&tree).is_ok();

    let mut index = 0;
    let mut entry = RowEntry { catalog: records.catalog, ..RowEntry::default() };
    let mut decisions = Vec::new();
    for operation in batch.operations() {
        index = applied_index(&operation).unwrap_or(index);
        entry.time_ms = stamped_time_ms(&operation).unwrap_or(entry.time_ms);
        entry.prepared.extend(prepared::stored_by(&operation));
        match operation {
            Operation::Put { tree: PROGRESS, key, value } if key == SETTLED => {
                decisions.extend(stored::<Vec<Decision>>(value)?);
            }
            Operation::Put { tree, key, value } if is_document(tree) => {
                entry.local.push((tree, key, Some(value)))
            }
            Operation::Delete { tree, key } if is_document(tree) => entry.local.push((tree, key, None)),
            _ => {}
        }
    }

    assign_rows(&mut entry, &decisions, records, trees)?;
    Ok((index, entry))
}

/// Moves the rows of joint commits from the local ones to their decisions.
fn assign_rows(
    entry: &mut RowEntry,
    decisions: &[Decision],
    records: &Records,
    trees: &dyn Snapshot,
) -> Result<(), StorageError> {
    let mut owners = BTreeMap::new();
    for (position, decision) in decisions.iter().enumerate() {
        entry.applied.push((decision.number, Vec::new()));
        for (table, rows) in prepared::rows(trees, [decision.commit].into_iter())? {
            let Some(tree) = records.tables.get(&table).map(|table| table.layout.tree) else { continue };
            owners.extend(rows.into_iter().map(|(key, _)| ((tree, key), position)));
        }
    }
    if owners.is_empty() {
        return Ok(());
    }

    for row in std::mem::take(&mut entry.local) {
        match owners.get(&(row.0, row.1.clone())) {
            Some(position) => entry.applied[*position].1.push(row),
            None => entry.local.push(row),
        }
    }
    Ok(())
}

fn remove_oldest(
    batch: &mut Batch,
    extent: &mut Extent,
    bytes_max: u64,
    trees: &dyn Snapshot,
) -> Result<(), StorageError> {
    if extent.bytes <= bytes_max {
        return Ok(());
    }

    // Somewhat more than needed, so that most entries remove nothing.
    let wanted = bytes_max - bytes_max / 64;
    let mut cursor = trees.range(ROW_LOG, keys(extent.since, u64::MAX), Direction::Forward);
    for _ in 0..REMOVALS_MAX {
        let Some((key, value)) = cursor.next()?.filter(|_| extent.bytes > wanted) else { break };
        extent.since = key.first_chunk().map_or(extent.since, |index| u64::from_be_bytes(*index));
        extent.bytes = extent.bytes.saturating_sub(value.len() as u64);
        batch.delete(ROW_LOG, key);
    }
    Ok(())
}
