//! Reading the documents that match a query of an index best.

use std::collections::VecDeque;
use std::sync::Arc;

use photondb_base::{TreeId, inline_budget};
use photondb_storage::{Snapshot, StorageError};

use super::documents::{Documents, first};
use super::scan::Found;
use super::table::OpenIndex;
use crate::error::TableError;
use crate::index_method::{DocumentFilter, IndexMatch, IndexReader};
use crate::read::NearestOp;

/// The documents that match a query best. Their index values are the descriptions of the matches.
pub(crate) struct Nearest {
    index: Arc<OpenIndex>,
    documents: Documents,
    op: NearestOp,
    /// `None` until the search has run.
    found: Option<VecDeque<IndexMatch>>,
}

impl Nearest {
    pub(crate) fn new(index: Arc<OpenIndex>, documents: TreeId, op: NearestOp) -> Self {
        Self { index, documents: Documents::new(documents), op, found: None }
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
            let value = || definition.function.value(&document);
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
            IndexReader::new(snapshot, self.index.tree, self.documents.tree(), definition.function.as_ref());
        let op = &self.op;
        let candidates = op.candidates.as_deref();
        let mut filter = op.filter.as_ref().map(|program| {
            DocumentFilter::new(snapshot, self.documents.tree(), program.as_ref(), candidates)
        });
        definition.method.nearest(&op.query, &reader, op.matches_max, filter.as_mut())
    }

    /// Releases the snapshot.
    pub(crate) fn release(&mut self) {
        self.documents.release();
    }
}
