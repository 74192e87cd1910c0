//! The documents of a view's input that is partitioned.

use std::ops::Bound;
use std::sync::Arc;

use bytes::Bytes;
use photondb_base::IndexId;
use photondb_datum::Datum;
use rustc_hash::FxHashMap;

use crate::local::keys;
use crate::{Budget, DatumRange, Flow, PartitionView, PartitionedTable, ReadOp, Source, TableError};

/// Maximum number of documents that are asked for together.
pub(super) const FETCHED_KEYS_MAX: usize = 256;
/// The fetched documents are forgotten when they take more than this.
const FETCHED_BYTES_MAX: usize = 16 << 20;

/// One table at the moment of an update.
pub(super) struct GroupDocuments {
    moment: Arc<dyn PartitionView>,
    table: PartitionedTable,
    /// Many documents of a source join the same few ones.
    fetched: FxHashMap<Bytes, Option<Datum>>,
    fetched_bytes: usize,
}

impl GroupDocuments {
    pub(super) fn new(moment: Arc<dyn PartitionView>, table: PartitionedTable) -> Self {
        Self { moment, table, fetched: FxHashMap::default(), fetched_bytes: 0 }
    }

    /// A document. Those in `next` share its round trip.
    pub(super) fn get(&mut self, key: &[u8], next: &[Bytes]) -> Result<Option<Datum>, TableError> {
        if let Some(known) = self.fetched.get(key) {
            return Ok(known.clone());
        }
        if self.fetched_bytes > FETCHED_BYTES_MAX {
            self.fetched.clear();
            self.fetched_bytes = 0;
        }

        let others = next.iter().filter(|other| *other != key && !self.fetched.contains_key(*other));
        let keys: Vec<_> =
            [Bytes::copy_from_slice(key)].into_iter().chain(others.cloned()).take(FETCHED_KEYS_MAX).collect();
        let documents = self.moment.get(&self.table, &keys)?;
        for (key, document) in keys.into_iter().zip(documents) {
            self.fetched_bytes += key.len() + document.as_ref().map_or(0, Datum::packed_bytes);
            self.fetched.insert(key, document);
        }
        Ok(self.fetched.get(key).cloned().flatten())
    }

    /// Visits the documents with a value in an index.
    pub(super) fn look_up(
        &self,
        index: IndexId,
        value: &Datum,
        visit: impl FnMut(Datum) -> Flow,
    ) -> Result<(), TableError> {
        self.visit(Source::Index { index, ranges: vec![DatumRange::point(value.clone())] }, visit)
    }

    /// The primary keys of up to `count` documents after a key.
    pub(super) fn keys_after(&self, after: &Bytes, count: usize) -> Result<Vec<Datum>, TableError> {
        let left = match keys::decode(after) {
            Some(key) if !after.is_empty() => Bound::Excluded(key),
            _ => Bound::Unbounded,
        };
        let mut found = Vec::new();
        self.visit(Source::Primary(DatumRange::new(left, Bound::Unbounded)), |document| {
            found.extend(document.get(&self.table.primary_key).map(|key| key.detached()));
            if found.len() < count { Flow::Continue } else { Flow::Stop }
        })?;
        Ok(found)
    }

    pub(super) fn count(&self) -> Result<u64, TableError> {
        self.moment.count(&self.table, &ReadOp::all(self.table.id))
    }

    fn visit(&self, source: Source, mut visit: impl FnMut(Datum) -> Flow) -> Result<(), TableError> {
        let mut stream = self.moment.read(&self.table, ReadOp::new(self.table.id, source), None)?;
        let mut documents = Vec::new();
        loop {
            let has_more = stream
                .next_batch(Budget { rows_max: FETCHED_KEYS_MAX, ..Budget::default() }, &mut documents)?;
            if documents.drain(..).any(|document| visit(document) == Flow::Stop) || !has_more {
                return Ok(());
            }
        }
    }
}
