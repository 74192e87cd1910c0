//! Reading the documents that match a query of an index's own.

use std::collections::VecDeque;
use std::sync::Arc;

use bytes::Bytes;
use photondb_base::{TreeId, inline_budget};
use photondb_datum::Datum;
use photondb_storage::{Snapshot, StorageError};

use super::documents::{Documents, first};
use super::scan::Found;
use super::table::OpenIndex;
use super::within::Subset;
use crate::error::TableError;
use crate::index_method::IndexReader;
use crate::limits::{INDEX_MATCHES_AT_ONCE_MAX, INDEX_MATCHES_AT_ONCE_MIN};
use crate::visible_documents::VisibleDocuments;

/// Number of keys that can be collected in the time needed to read a document.
const KEYS_PER_DOCUMENT: u64 = 16;

/// The documents that match a query, in the order of their primary keys.
pub(crate) struct Matches {
    index: Arc<OpenIndex>,
    documents: Documents,
    query: Datum,
    /// Matches that were found and not read.
    found: VecDeque<Bytes>,
    /// The last match that was found.
    last: Option<Bytes>,
    /// Number of matches that the next search returns.
    at_once: usize,
    is_complete: bool,
    /// Only its documents are needed.
    subset: Option<Subset>,
    /// The sorted keys of the subset, once they were worth collecting.
    needed: Option<Vec<Bytes>>,
    /// The same, once the search has failed with all documents.
    visible: Option<VisibleDocuments>,
}

impl Matches {
    pub(crate) fn new(index: Arc<OpenIndex>, documents: TreeId, query: Datum) -> Self {
        Self {
            index,
            documents: Documents::new(documents),
            query,
            found: VecDeque::new(),
            last: None,
            at_once: INDEX_MATCHES_AT_ONCE_MIN,
            is_complete: false,
            subset: None,
            needed: None,
            visible: None,
        }
    }

    /// Lets the search omit documents outside of a subset.
    pub(crate) fn restrict(&mut self, subset: Subset) {
        self.subset = Some(subset);
    }

    pub(crate) fn check_present(&self) -> Result<(), TableError> {
        self.index.check_present()
    }

    pub(crate) fn next(&mut self, snapshot: &Arc<dyn Snapshot>) -> Result<Option<Found>, TableError> {
        while let Some(key) = self.next_key(snapshot)? {
            inline_budget::before_row(0).map_err(StorageError::from)?;
            // A later snapshot may no longer contain the document.
            let upcoming = |count| Ok(first(self.found.iter(), count));
            if let Some(bytes) = self.documents.get(snapshot, &key, &upcoming)? {
                return Found::new(key, bytes).map(Some);
            }
        }
        Ok(None)
    }

    /// Skips `n` documents, or all that are left, without reading them. Returns how many were skipped.
    pub(crate) fn skip(&mut self, snapshot: &Arc<dyn Snapshot>, n: u64) -> Result<u64, TableError> {
        let mut skipped = 0;
        while skipped < n && self.search(snapshot)? {
            let count = self.found.len().min(usize::try_from(n - skipped).unwrap_or(usize::MAX));
            self.found.drain(..count);
            skipped += count as u64;
        }
        Ok(skipped)
    }

    fn next_key(&mut self, snapshot: &Arc<dyn Snapshot>) -> Result<Option<Bytes>, TableError> {
        Ok(if self.search(snapshot)? { self.found.pop_front() } else { None })
    }

    /// Finds the next matches if there are none left. Returns `false` at the end.
    fn search(&mut self, snapshot: &Arc<dyn Snapshot>) -> Result<bool, TableError> {
        while self.found.is_empty() && !self.is_complete {
            let found = self.next_matches(snapshot)?;
            self.is_complete = found.len() < self.at_once;
            self.at_once = (self.at_once * 4).min(INDEX_MATCHES_AT_ONCE_MAX);
            self.last = found.last().cloned().or(self.last.take());
            self.found = found.into();
            self.omit_others(snapshot)?;
        }
        Ok(!self.found.is_empty())
    }

    /// Asks the index. The words of documents outside of the subset must not make a search exceed its limits.
    fn next_matches(&mut self, snapshot: &Arc<dyn Snapshot>) -> Result<Vec<Bytes>, TableError> {
        let refusal = match self.search_index(snapshot) {
            Err(refusal @ TableError::IndexQuery(_)) if self.visible.is_none() => refusal,
            done => return done,
        };
        let keys = match &self.subset {
            Some(subset) if subset.check_present().is_ok() => subset.keys(snapshot, u64::MAX)?,
            _ => None,
        };

        self.visible = Some(VisibleDocuments::All(keys.ok_or(refusal)?.into()));
        self.search_index(snapshot)
    }

    fn search_index(&self, snapshot: &Arc<dyn Snapshot>) -> Result<Vec<Bytes>, TableError> {
        let definition = self.index.usable_definition()?;
        let reader =
            IndexReader::new(snapshot, self.index.tree, self.documents.tree(), definition.function.as_ref())
                .with_visible(self.visible.clone());
        definition.method.search(&self.query, &reader, self.last.as_deref(), self.at_once)
    }

    /// Removes the matches outside of the subset, if that is cheaper than reading their documents.
    fn omit_others(&mut self, snapshot: &Arc<dyn Snapshot>) -> Result<(), TableError> {
        let Some(subset) = &self.subset else { return Ok(()) };
        TableError::check_cancelled()?;
        if self.needed.is_none() && subset.check_present().is_ok() {
            self.needed = subset.keys(snapshot, self.found.len() as u64 * KEYS_PER_DOCUMENT)?;
        }
        if let Some(needed) = &self.needed {
            inline_budget::before_steps(self.found.len()).map_err(StorageError::from)?;
            self.found.retain(|key| needed.binary_search(key).is_ok());
        }
        Ok(())
    }

    /// Releases the snapshot.
    pub(crate) fn release(&mut self) {
        self.documents.release();
    }
}
