//! The tables of a server that follows another one. The other server writes, and this one applies the changes
//! and sends them to its own subscribers.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use bytes::Bytes;
use parking_lot::Mutex;
use photondb_base::{LogPosition, TableId, TreeId};
use photondb_datum::{Datum, packed};
use photondb_storage::cold::{COLD_FILES, is_cold, reshapings};
use photondb_storage::memory_trees::is_in_memory;
use photondb_storage::stub::Fetcher;
use photondb_storage::{Batch, Engine, Operation, Operations, Snapshot, StorageError};

use super::LocalShards;
use super::effect::Effect;
use super::memory_streams::differences;
use super::stream::MetadataCheck;
use super::table::{OpenTable, TableState};
use super::watch::Watcher;
use crate::change::{CloseReason, FlushedFile};
use crate::cold::Ledger;
use crate::error::TableError;
use crate::layout::TableLayout;
use crate::limits::WRITE_CHUNK_ROWS_MAX;

/// A table with subscribers, and the changes of its documents in a batch.
struct Affected {
    table: Arc<OpenTable>,
    state: Arc<TableState>,
    effects: Vec<Effect>,
    flushed: Option<FlushedFile>,
    /// The documents that the batch has changed so far.
    latest: HashMap<Bytes, Option<Datum>>,
    fetcher: Fetcher,
    /// Whether an old document could not be fetched from other servers or a file.
    is_incomplete: bool,
    /// The trees before the batch, if that drops the documents of a stream in memory.
    replaced: Option<Arc<dyn Snapshot>>,
}

impl LocalShards {
    /// Makes the tables follow another server: nothing writes to them except [`LocalShards::apply`].
    #[must_use]
    pub fn following(mut self) -> Self {
        self.builder.stop();
        self.expirer.watch().stop();
        self.materializer.watch().stop();
        self.following = Some(Mutex::default());
        self
    }

    /// Sets what updates these tables when the other server has changed metadata. It is called after a snapshot was
    /// taken, and must call [`LocalShards::refresh`] if the snapshot may contain unknown changes.
    pub fn check_metadata(&self, check: MetadataCheck) {
        let first = self.context.metadata.set(check).is_ok();
        debug_assert!(first, "it is set once");
    }

    /// Applies a batch that another server has written, and sends the changes to the subscribers. `engine` is
    /// the storage of these tables.
    pub fn apply(&self, engine: &dyn Engine, batch: Batch) -> Result<LogPosition, StorageError> {
        // New subscribers wait, so that they receive exactly the changes after their snapshots.
        let mut following = self.following.as_ref().map(Mutex::lock);
        if let Some(watched) = &mut following {
            watched.retain(|table| !matches!(table.listeners.len(), Ok(0)));
        }
        let watched = following.iter().flat_map(|watched| watched.iter().cloned());
        let mut affected: Vec<Affected> = watched
            .map(|table| Affected {
                state: table.state(),
                table,
                effects: Vec::new(),
                flushed: None,
                latest: HashMap::new(),
                fetcher: Fetcher::default(),
                is_incomplete: false,
                replaced: None,
            })
            .collect();
        if !affected.is_empty() {
            collect(engine, &batch, &mut affected)?;
        }
        let position = engine.append(batch)?;
        for Affected { table, state, mut effects, flushed, mut is_incomplete, replaced, .. } in affected {
            if let Some(before) = replaced {
                match differences(state.layout.tree, before.as_ref(), engine.snapshot().as_ref()) {
                    Ok(found) => effects = found,
                    Err(_) => is_incomplete = true,
                }
            }
            if let Some(file) = flushed {
                table.listeners.announce(&file);
            }
            if is_incomplete {
                // Feeds report that the table is unavailable.
                table.listeners.close(CloseReason::TableDropped);
            } else if !effects.is_empty() {
                table.listeners.send(engine, &state, position, effects);
            }
        }
        Ok(position)
    }

    /// Adapts the open tables to changed metadata. `layout` returns the layout of a table that still exists.
    pub fn refresh(&self, layout: impl Fn(TableId) -> Option<TableLayout>) -> Result<(), TableError> {
        let _alone = self.following.as_ref().map(Mutex::lock);
        let mut dropped = Vec::new();
        let mut renamed_keys = Vec::new();
        self.tables.allow_reopening(|id| layout(id).is_some());
        for table in self.tables.opened() {
            let former = table.state().layout.partitions;
            match layout(table.id) {
                None => dropped.push(table.id),
                Some(layout) if table.state().is_like(&layout) => {}
                Some(layout) => table.change(|state| {
                    if state.layout.primary_key != layout.primary_key {
                        renamed_keys.push(Arc::clone(&table));
                    }
                    let is_dropped = |id| !layout.indexes.iter().any(|index| index.id == id);
                    state
                        .indexes
                        .iter()
                        .filter(|index| is_dropped(index.id))
                        .for_each(|index| index.remove());
                    *state = TableState::new(layout, &self.evaluator);
                    Ok(())
                })?,
            }
            self.note_move(&table, former);
        }
        for table in renamed_keys {
            // Feeds identify their documents by the former name.
            table.listeners.close(CloseReason::TableDropped);
        }
        self.close(&dropped);
        Ok(())
    }
}

impl TableState {
    /// Whether the layout has the same indexes in the same condition, and the same settings.
    fn is_like(&self, layout: &TableLayout) -> bool {
        self.corresponds_to(layout)
            && layout.indexes.iter().all(|index| {
                self.index(index.id).is_ok_and(|known| known.ready.load(Ordering::Acquire) == index.ready)
            })
    }
}

/// Collects the changes of documents in a batch that has not been applied yet.
fn collect(engine: &dyn Engine, batch: &Batch, affected: &mut [Affected]) -> Result<(), StorageError> {
    let snapshot = engine.snapshot();
    let mut operations = batch.operations();
    while let Some(operation) = operations.next() {
        let mut reshaping = None;
        let (tree, key, mut new) = match operation {
            Operation::Put { tree, key, value } if tree == COLD_FILES => {
                for table in affected.iter_mut().filter(|table| table.flushed.is_none()) {
                    table.flushed = Ledger(table.state.layout.tree).announced(&key, &value);
                }
                continue;
            }
            Operation::Put { tree, key, value } if is_cold(&value) => {
                // A flush changes no document.
                let Some(numbers) = reshapings(&value) else { continue };
                reshaping = Some(*numbers.end());
                (tree, key, None)
            }
            Operation::Put { tree, key, value } => (tree, key, document(value)),
            Operation::Delete { tree, key } => (tree, key, None),
            Operation::DropTree { tree } => {
                if is_in_memory(tree)
                    && let Some(table) = affected.iter_mut().find(|table| table.state.layout.tree == tree)
                {
                    table.replaced = Some(Arc::clone(&snapshot));
                }
                continue;
            }
        };
        let is_wanted = |table: &&mut Affected| {
            table.state.layout.tree == tree && !table.is_incomplete && table.replaced.is_none()
        };
        let Some(table) = affected.iter_mut().find(is_wanted) else { continue };
        let mut was_cold = false;
        let old = match table.latest.insert(key.clone(), new.clone()) {
            Some(earlier) => earlier,
            None => {
                let upcoming = |_| Ok(keys_in(operations.clone(), tree));
                let resolve =
                    |stored| table.fetcher.resolve(snapshot.as_ref(), tree, &key, stored, &upcoming);
                let stored = snapshot.get(tree, &key)?;
                was_cold = stored.as_deref().is_some_and(is_cold);
                match stored.map(resolve).transpose() {
                    Err(StorageError::Unreachable | StorageError::Cold(_)) => {
                        table.is_incomplete = true;
                        continue;
                    }
                    stored => stored?.and_then(document),
                }
            }
        };
        if let Some(number) = reshaping {
            let reshaping = Ledger(tree).reshaping(snapshot.as_ref(), number..=number)?;
            new = old.as_ref().and_then(|old| document(reshaping.apply_packed(packed::encode(old))?));
        }
        let is_brought_back = (was_cold || is_in_memory(tree))
            && old.as_ref().map(packed::encode) == new.as_ref().map(packed::encode);
        if (old.is_some() || new.is_some()) && !is_brought_back {
            table.effects.push(Effect { key, old, new, origin: None });
        }
    }
    Ok(())
}

/// The next keys that operations change in a tree.
fn keys_in(operations: Operations, wanted: TreeId) -> Vec<Bytes> {
    let key = |operation| match operation {
        Operation::Put { tree, key, .. } | Operation::Delete { tree, key } => (tree == wanted).then_some(key),
        Operation::DropTree { .. } => None,
    };
    operations.filter_map(key).take(WRITE_CHUNK_ROWS_MAX).collect()
}

/// Reads a stored document. The other server has checked it.
fn document(stored: Bytes) -> Option<Datum> {
    packed::decode(stored).ok()
}
