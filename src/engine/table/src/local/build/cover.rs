//! Adding a few documents to an index, while their latches are held.

use std::sync::Arc;

use bytes::Bytes;
use photondb_base::TreeId;
use photondb_datum::{Datum, packed};
use photondb_storage::stub::Fetcher;
use photondb_storage::{Batch, Engine, Purpose, Snapshot};

use super::Build;
use crate::error::TableError;
use crate::limits::INDEX_BUILD_BYTES_MAX;
use crate::local::effect::{Scratch, entries_for};
use crate::local::table::OpenIndex;
use crate::local::unique::{Duplicate, Latched, ValueLatches, duplicate};

impl Build<'_> {
    /// Stores the entries of some documents in their current state. For a unique index, stops at
    /// the first value that another document has.
    pub(super) fn cover(&self, keys: &[Bytes]) -> Result<Option<Duplicate>, TableError> {
        let (engine, table, index) = (self.builder.engine(), self.table, self.index);
        let _shared = table.gate.enter();
        self.check_wanted()?;
        let _latches = table.latches.lock(keys.iter())?;
        let values = index.unique.then(|| ValueLatches::new(table.value_latches()));
        let mut cover = Cover {
            engine,
            tree: table.state().layout.tree,
            index,
            snapshot: None,
            batch: Batch::new(),
            scratch: Scratch::default(),
            values,
        };
        let mut fetcher = Fetcher::default();
        let operations_max = engine.headroom().operations_max;
        for (position, key) in keys.iter().enumerate() {
            let snapshot = cover.snapshot();
            let Some(stored) = snapshot.get(cover.tree, key)? else { continue };
            let upcoming = |_| Ok(keys[position..].to_vec());
            let bytes = fetcher.resolve(snapshot.as_ref(), cover.tree, key, stored, &upcoming)?;
            drop(snapshot);
            if let Some(duplicate) = cover.add(key, &packed::decode(bytes)?)? {
                return Ok(Some(duplicate));
            }
            if cover.batch.bytes() >= INDEX_BUILD_BYTES_MAX || cover.batch.len() >= operations_max {
                cover.commit()?;
            }
        }
        cover.commit()?;
        Ok(None)
    }
}

/// A batch of documents that is added to an index.
struct Cover<'a> {
    engine: &'a dyn Engine,
    /// The tree of the documents.
    tree: TreeId,
    index: &'a OpenIndex,
    /// Dropped before a commit, which would otherwise have to copy the pages of the snapshot.
    snapshot: Option<Arc<dyn Snapshot>>,
    batch: Batch,
    scratch: Scratch,
    /// Only present for unique indexes.
    values: Option<ValueLatches<'a>>,
}

impl Cover<'_> {
    fn snapshot(&mut self) -> Arc<dyn Snapshot> {
        self.snapshot.get_or_insert_with(|| self.engine.snapshot()).clone()
    }

    /// Adds the entries of a document, unless another document has one of its unique values.
    fn add(&mut self, key: &Bytes, document: &Datum) -> Result<Option<Duplicate>, TableError> {
        entries_for(self.index, key, document, &mut self.scratch).map_err(TableError::IndexQuery)?;
        if let Some(duplicate) = self.duplicate(key, document)? {
            return Ok(Some(duplicate));
        }
        for entry in self.scratch.entries() {
            entry.put(&mut self.batch, self.index.tree);
        }
        if let Some(values) = &mut self.values {
            values.note(&self.scratch.claims);
        }
        Ok(None)
    }

    fn duplicate(&mut self, key: &Bytes, document: &Datum) -> Result<Option<Duplicate>, TableError> {
        let Some(values) = &mut self.values else { return Ok(None) };
        let latched = values.take(&self.scratch.claims);
        if latched == Latched::Busy {
            self.commit()?;
            if let Some(values) = &mut self.values {
                values.wait(&self.scratch.claims)?;
            }
        }
        if latched != Latched::Before {
            self.snapshot = None;
        }
        let snapshot = self.snapshot();
        for entry in self.scratch.entries() {
            if let Some(found) = duplicate(&snapshot, self.tree, self.index, entry, key, document)? {
                return Ok(Some(found));
            }
        }
        Ok(None)
    }

    fn commit(&mut self) -> Result<(), TableError> {
        self.snapshot = None;
        if !self.batch.is_empty() {
            self.batch.sort();
            if self.index.expiry {
                self.batch.set_purpose(Purpose::Maintaining);
            }
            self.engine.commit(std::mem::take(&mut self.batch))?;
        }
        if let Some(values) = &mut self.values {
            values.committed();
        }
        Ok(())
    }
}
