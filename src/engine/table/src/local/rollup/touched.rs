//! The notes that a write leaves for views and rollups. They are stored in the same batch as its documents.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use photondb_base::{LogPosition, TreeId};
use photondb_storage::{Batch, Snapshot};

use super::index::{CHANGED, DOCUMENT, EXPIRED, SKIPPED, count_in, key_of, time_of, window_of};
use super::summary::Summary;
use crate::error::TableError;
use crate::index_method::IndexEntry;
use crate::local::entry::{Entry, payload_of};
use crate::local::table::OpenIndex;
use crate::local::view::put_note;

/// The windows of rollups and the inputs of views that a batch changes.
#[derive(Default)]
pub(crate) struct Touched {
    /// The tree of each index, with the key of each window, and the summary of new documents. `None` if
    /// documents have been changed or removed, so that the whole window has to be summarized again.
    windows: BTreeMap<(TreeId, Vec<u8>), Option<Summary>>,
    /// The summaries of expired documents. Rollups keep them, so they do not change the windows.
    expired: BTreeMap<(TreeId, Vec<u8>), Summary>,
    /// The number of expired documents that each index has left out.
    skipped: BTreeMap<TreeId, u64>,
    /// The tree with the notes for a view, and the key of a changed document.
    documents: Vec<(TreeId, Bytes)>,
}

impl Touched {
    pub(crate) fn is_empty(&self) -> bool {
        self.windows.is_empty()
            && self.expired.is_empty()
            && self.skipped.is_empty()
            && self.documents.is_empty()
    }

    /// Notes a changed document for a view.
    pub(crate) fn note_document(&mut self, index: &OpenIndex, key: &Bytes) {
        self.documents.push((index.tree, key.clone()));
    }

    /// Notes an entry of a new document.
    pub(crate) fn add(&mut self, index: &OpenIndex, entry: &Entry, batch: &mut Batch) {
        if merges(index) && has_window(entry) {
            // A rollup writes an expired window again if it changes. That replaces what has expired.
            batch.delete(index.tree, entry.detached(EXPIRED).key);
            self.change(index, entry);
        } else if let Some(rollup) = &index.rollup
            && let Some((window, rest)) = window_of(entry.secondary())
            && let Some(time) = time_of(rest)
        {
            let added = self.windows.entry((index.tree, window.to_vec()));
            let added = added.or_insert_with(|| Some(Summary::empty(rollup.rule.fields.len())));
            if let Some(added) = added {
                added.add(time, &entry.to_index_entry().payload);
            }
        }
    }

    /// Notes an entry of a known document that is added or removed.
    pub(crate) fn change(&mut self, index: &OpenIndex, entry: &Entry) {
        if index.rollup.is_some()
            && let Some((window, _)) = window_of(entry.secondary())
        {
            self.windows.insert((index.tree, window.to_vec()), None);
        }
    }

    /// Notes an entry that is removed because its document has expired.
    pub(crate) fn expire(&mut self, index: &OpenIndex, entry: &Entry, batch: &mut Batch) {
        if merges(index) && has_window(entry) {
            entry.detached(EXPIRED).put(batch, index.tree);
        } else if let Some(rollup) = &index.rollup
            && let Some((window, rest)) = window_of(entry.secondary())
            && let Some(time) = time_of(rest)
        {
            let fields = rollup.rule.fields.len();
            let summary = self.expired.entry((index.tree, window.to_vec()));
            summary.or_insert_with(|| Summary::empty(fields)).add(time, &entry.to_index_entry().payload);
        }
    }

    /// Counts an expired document if none of its entries has a window.
    pub(crate) fn expire_skipped(&mut self, index: &OpenIndex, entries: &[Entry]) {
        if index.rollup.is_some() && !entries.iter().any(has_window) {
            *self.skipped.entry(index.tree).or_default() += 1;
        }
    }

    /// Adds the notes to the batch. The position and the number distinguish them from all others, so that
    /// the notes of later batches are not removed with them. Only one thread may delete expired
    /// documents of a table.
    pub(crate) fn put(
        &mut self,
        batch: &mut Batch,
        snapshot: &Arc<dyn Snapshot>,
        (position, number): (LogPosition, u64),
    ) -> Result<(), TableError> {
        for (tree, key) in std::mem::take(&mut self.documents) {
            put_note(batch, tree, (position, number), &key);
        }
        for ((tree, window), added) in std::mem::take(&mut self.windows) {
            let mut key = key_of(CHANGED, &window);
            key.extend_from_slice(&position.0.to_be_bytes());
            key.extend_from_slice(&number.to_be_bytes());
            put_entry(batch, tree, key, added.map_or_else(Vec::new, |added| added.encode()));
        }
        for ((tree, window), summary) in std::mem::take(&mut self.expired) {
            let key = key_of(EXPIRED, &window);
            let before = snapshot.get(tree, &key)?.and_then(|stored| Summary::decode(&payload_of(&stored)));
            let all = match before {
                Some(mut before) => {
                    before.merge(&summary);
                    before
                }
                None => summary,
            };
            put_entry(batch, tree, key, all.encode());
        }
        for (tree, count) in std::mem::take(&mut self.skipped) {
            let before = snapshot.get(tree, &[SKIPPED])?.map_or(0, |stored| count_in(&payload_of(&stored)));
            put_entry(batch, tree, vec![SKIPPED], (before + count).to_le_bytes().to_vec());
        }
        Ok(())
    }
}

/// Whether the entry of a document in a rollup counts it in a window.
fn has_window(entry: &Entry) -> bool {
    entry.secondary().first() == Some(&DOCUMENT)
}

/// Whether an index is that of a rollup which reads the results of another one.
pub(super) fn merges(index: &OpenIndex) -> bool {
    index.rollup.as_ref().is_some_and(|rollup| rollup.setup.merges())
}

/// Stores an entry that belongs to the index.
pub(crate) fn put_entry(batch: &mut Batch, tree: TreeId, key: Vec<u8>, payload: Vec<u8>) {
    if let Some(entry) = Entry::of_index(IndexEntry::new(key, payload)) {
        entry.put(batch, tree);
    }
}
