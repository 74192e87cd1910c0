//! Finding the documents that have some values in the columns of a key.

use std::sync::Arc;

use photondb_datum::{Datum, Text, packed};
use photondb_storage::{Direction, KeyRange, Snapshot, StorageError, stub};

use crate::declarations::key_value;
use crate::error::TableError;
use crate::function::Flow;
use crate::local::FoundEntry;
use crate::local::keys;
use crate::local::table::{OpenIndex, TableState};
use crate::read::{Budget, DatumRange, ReadOp, ReadSnapshot, Source};
use crate::shards::Shards;

/// Searches a table by the columns of one of its keys.
pub(super) struct KeySearch<'a> {
    pub(super) shards: &'a dyn Shards,
    pub(super) snapshot: Option<&'a ReadSnapshot>,
    pub(super) state: &'a TableState,
    pub(super) columns: &'a [Text],
}

impl KeySearch<'_> {
    /// Whether a document has the value.
    pub(super) fn exists(&self, value: &Datum) -> Result<bool, TableError> {
        Ok(!self.primary_keys(value, 1)?.is_empty())
    }

    /// The primary keys of the first documents that have the value.
    pub(super) fn primary_keys(&self, value: &Datum, count: usize) -> Result<Vec<Datum>, TableError> {
        let mut keys = Vec::new();
        let Some(source) = self.state.key_source(self.columns, value) else { return Ok(keys) };
        let rows_max = if matches!(source, Source::Primary(_)) { Budget::default().rows_max } else { count };
        let op = ReadOp { snapshot: self.snapshot.cloned(), ..ReadOp::new(self.state.layout.id, source) };
        visit_all(self.shards, op, rows_max, |document| {
            if key_value(&document, self.columns).as_ref() == Some(value) {
                keys.extend(document.get(&self.state.layout.primary_key).map(|key| key.detached()));
            }
            Ok(if keys.len() < count { Flow::Continue } else { Flow::Stop })
        })?;
        Ok(keys)
    }
}

impl TableState {
    /// The documents that may have the value: all of them while the index is built. `None` if it cannot be a key.
    fn key_source(&self, columns: &[Text], value: &Datum) -> Option<Source> {
        keys::secondary(value).ok()?;
        let primary_key = &self.layout.primary_key;
        let mut index = None;
        // The current declarations come first, because documents may not have the keys that proposed ones describe.
        for declarations in self.declarations.iter().flat_map(|declared| declared.layout.in_force()) {
            if declarations.is_primary(primary_key, columns) {
                return self.key(value).is_ok().then(|| Source::PrimaryKeys(vec![value.clone()]));
            }
            if let Some(known) =
                declarations.indexes(primary_key).iter().find(|index| index.columns == columns)
            {
                index = self.named_index(known.name).filter(|index| self.readable_index(index.id).is_ok());
                break;
            }
        }
        Some(match index {
            Some(index) => Source::Index { index: index.id, ranges: vec![DatumRange::point(value.clone())] },
            None => Source::Primary(DatumRange::all()),
        })
    }

    /// An ordered index that users can name.
    pub(super) fn named_index(&self, name: &Text) -> Option<&Arc<OpenIndex>> {
        self.indexes.iter().find(|index| index.kind.is_ordered() && *index.name.read() == *name)
    }
}

/// Like [`KeySearch::exists`], in the trees of a stopped server. It has all keys and index entries, but perhaps not their
/// documents. `None` if it cannot tell.
pub(crate) fn has_stored_key(
    snapshot: &dyn Snapshot,
    state: &TableState,
    columns: &[Text],
    value: &Datum,
) -> Result<Option<bool>, TableError> {
    let documents = state.layout.tree;
    let index = match state.key_source(columns, value) {
        None => return Ok(Some(false)),
        Some(Source::PrimaryKeys(_)) => {
            return Ok(Some(snapshot.get(documents, &state.key(value)?)?.is_some()));
        }
        Some(Source::Index { index, .. }) => state.index(index)?,
        // The index is not finished.
        Some(_) => return Ok(None),
    };

    let wanted = keys::secondary(value)?;
    let mut entries = snapshot.range(index.tree, KeyRange::prefix(wanted.bytes.clone()), Direction::Forward);
    while let Some((key, stored)) = entries.next()? {
        let Some(entry) = FoundEntry::parse(key, &stored) else { continue };
        if entry.secondary() != wanted.bytes || entry.truncated != wanted.truncated {
            continue;
        }
        if !wanted.truncated {
            return Ok(Some(true));
        }

        // The entry has only the beginning of a long value.
        let document = match stub::get(snapshot, documents, &entry.primary()) {
            Err(StorageError::Unreachable | StorageError::Cold(_)) => return Ok(None),
            stored => stored?.and_then(|stored| packed::decode(stored).ok()),
        };
        if document.is_some_and(|document| key_value(&document, columns).as_ref() == Some(value)) {
            return Ok(Some(true));
        }
    }
    Ok(Some(false))
}

/// Passes the documents of a read to `visit` until it has enough. They are read in batches of `rows_max`.
pub(crate) fn visit_all(
    shards: &dyn Shards,
    op: ReadOp,
    rows_max: usize,
    mut visit: impl FnMut(Datum) -> Result<Flow, TableError>,
) -> Result<(), TableError> {
    let (mut stream, mut documents) = (shards.read(op)?, Vec::new());
    loop {
        TableError::check_cancelled()?;
        let has_more = stream.next_batch(Budget { rows_max, ..Budget::default() }, &mut documents)?;
        for document in documents.drain(..) {
            if visit(document)? == Flow::Stop {
                return Ok(());
            }
        }
        if !has_more {
            return Ok(());
        }
    }
}
