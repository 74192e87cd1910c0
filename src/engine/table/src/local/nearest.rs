//! Reading the documents that match a query of an index best.

use std::collections::VecDeque;
use std::sync::Arc;

use bytes::Bytes;
use photondb_base::{TreeId, inline_budget};
use photondb_storage::{KeyRange, Snapshot, StorageError};

use super::documents::{Documents, first};
use super::scan::Found;
use super::table::OpenIndex;
use super::within::Subset;
use crate::error::TableError;
use crate::index_method::{DocumentFilter, IndexMatch, IndexReader};
use crate::raised_limits::for_stored;
use crate::read::NearestOp;
use crate::visible_documents::{VISIBLE_DOCUMENTS_MAX, Visibility, VisibleDocuments};

/// The keys of a subset are collected if it has at most one of so many documents.
const ROWS_PER_CANDIDATE_MIN: u64 = 4;

/// The documents that match a query best. Their index values are the descriptions of the matches.
pub(crate) struct Nearest {
    index: Arc<OpenIndex>,
    documents: Documents,
    op: NearestOp,
    /// `None` if the reader sees all documents.
    visibility: Option<Visibility>,
    /// Only its documents are needed.
    subset: Option<Subset>,
    /// `None` until the search has run.
    found: Option<VecDeque<IndexMatch>>,
}

impl Nearest {
    pub(crate) fn new(index: Arc<OpenIndex>, documents: TreeId, mut op: NearestOp) -> Self {
        let visibility = op.take_visibility();
        Self { index, documents: Documents::new(documents), op, visibility, subset: None, found: None }
    }

    /// Lets the search omit documents outside of a subset.
    pub(crate) fn restrict(&mut self, subset: Subset) {
        self.subset = Some(subset);
    }

    pub(crate) fn check_present(&self) -> Result<(), TableError> {
        self.index.check_present()
    }

    pub(crate) fn next(&mut self, snapshot: &Arc<dyn Snapshot>) -> Result<Option<Found>, TableError> {
        if self.found.is_none() {
            self.found = Some(self.search(snapshot)?.into());
        }
        while let Some(found) = self.found.as_mut().and_then(VecDeque::pop_front) {
            inline_budget::before_row(0).map_err(StorageError::from)?;
            let upcoming = |count| Ok(first(self.found.iter().flatten().map(|next| &next.document), count));
            // A later snapshot may no longer contain the document.
            let Some(bytes) = self.documents.get(snapshot, &found.document, &upcoming)? else {
                continue;
            };
            let mut row = Found::new(found.document, bytes)?;
            let document = row.document()?;
            let definition = self.index.usable_definition()?;
            let value = || for_stored(|| definition.function.value(&document)).ok().flatten();
            row.index_value = Some(definition.method.describe(&self.op.query, found.score, &value));
            // The description may have ended early.
            TableError::check_cancelled()?;
            return Ok(Some(row));
        }
        Ok(None)
    }

    fn search(&self, snapshot: &Arc<dyn Snapshot>) -> Result<Vec<IndexMatch>, TableError> {
        let definition = self.index.usable_definition()?;
        let reader =
            IndexReader::new(snapshot, self.index.tree, self.documents.tree(), definition.function.as_ref())
                .with_visible(self.visible_documents(snapshot)?);
        let op = &self.op;
        let subset = self.keys_of_subset(snapshot)?;
        let candidates = op.candidates.as_deref().or(subset.as_deref());
        let mut filter = op.filter.as_ref().map(|program| {
            DocumentFilter::new(snapshot, self.documents.tree(), program.as_ref(), candidates)
        });
        definition.method.nearest(&op.query, &reader, op.matches_max, filter.as_mut())
    }

    fn visible_documents(
        &self,
        snapshot: &Arc<dyn Snapshot>,
    ) -> Result<Option<VisibleDocuments>, TableError> {
        Ok(Some(match (&self.visibility, &self.subset) {
            (None, _) => return Ok(None),
            (Some(Visibility::Keys(keys)), _) => VisibleDocuments::new(keys.clone()),
            (Some(Visibility::Sets), Some(subset)) if subset.check_present().is_ok() => {
                VisibleDocuments::new(subset.first_keys(snapshot, VISIBLE_DOCUMENTS_MAX + 1)?)
            }
            // The index of the sets has just been dropped. No statistics are better than those of hidden documents.
            (Some(Visibility::Sets), _) => VisibleDocuments::Sample(Arc::default()),
        }))
    }

    /// The keys of the subset, if they are few enough to be the candidates.
    fn keys_of_subset(&self, snapshot: &Arc<dyn Snapshot>) -> Result<Option<Vec<Bytes>>, TableError> {
        match &self.subset {
            Some(subset) if self.op.candidates.is_none() && subset.check_present().is_ok() => {
                let rows = snapshot.count(self.documents.tree(), &KeyRange::all())?;
                subset.keys(snapshot, rows / ROWS_PER_CANDIDATE_MIN)
            }
            _ => Ok(None),
        }
    }

    /// Releases the snapshot.
    pub(crate) fn release(&mut self) {
        self.documents.release();
    }
}
