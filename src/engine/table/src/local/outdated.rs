//! Indexes that another version of their method has built.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use photondb_base::{IndexKind, TreeId};
use photondb_storage::{Batch, Snapshot};

use super::LocalShards;
use super::build::Builder;
use super::table::{BuildFailure, OpenIndex, OpenTable, TableState};
use crate::Source;
use crate::error::{RowError, TableError};
use crate::index_method::IndexReader;

/// Whether the complete entries of an index are those of the current version of its method.
pub(crate) fn is_current(
    snapshot: &Arc<dyn Snapshot>,
    index: &OpenIndex,
    documents: TreeId,
) -> Result<bool, TableError> {
    match (&index.kind, index.definition()) {
        (IndexKind::Named(_), Ok(definition)) if !index.expiry => {
            let function = definition.function.as_ref();
            definition.method.is_current(&IndexReader::new(snapshot, index.tree, documents, function))
        }
        _ => Ok(true),
    }
}

impl LocalShards {
    /// Whether the leader has yet to build an index again. It does not announce that, so a follower asks the entries.
    pub(super) fn awaits_rebuild(&self, state: &TableState, index: &OpenIndex) -> Result<bool, TableError> {
        if self.following.is_none() || state.layout.partitions.is_some() {
            return Ok(false);
        }
        Ok(!is_current(&self.context.snapshot(), index, state.layout.tree)?)
    }

    /// Refuses a search in such an index, which would miss documents.
    pub(super) fn check_searchable(&self, state: &TableState, source: &Source) -> Result<(), TableError> {
        let id = match source.unrestricted() {
            Source::Search { index, .. } => *index,
            Source::Nearest(op) => op.index,
            _ => return Ok(()),
        };
        if self.awaits_rebuild(state, state.readable_index(id)?)? {
            return Err(TableError::IndexNotReady(id));
        }
        Ok(())
    }
}

/// Prepares the indexes of a table that no other thread may use yet. Returns the complete ones that must be built again,
/// and empties them.
pub(crate) fn prepare_indexes(
    builder: &Builder,
    table: &OpenTable,
) -> Result<Vec<Arc<OpenIndex>>, TableError> {
    let (engine, state) = (builder.engine(), table.state());
    let mut outdated = Vec::new();
    for index in
        state.indexes.iter().filter(|index| matches!(index.kind, IndexKind::Named(_)) && !index.expiry)
    {
        if !index.ready.load(Ordering::Acquire) || state.layout.partitions.is_some() {
            continue;
        }
        if is_current(&engine.snapshot(), index, state.layout.tree)? {
            continue;
        }

        let name = index.name.read().clone();
        tracing::info!(table = %table.id, index = %index.id, %name, "an index of another version is built again");
        // Until the build is complete, the index remains outdated. So the catalog need not know.
        index.ready.store(false, Ordering::Release);
        let mut batch = Batch::new();
        batch.drop_tree(index.tree);
        match engine.commit(batch) {
            Ok(_) => outdated.push(index.clone()),
            // The rest of the table can be used.
            Err(error) if error.is_full() => {
                let error = RowError::new("There is no space on the disk to build it again.");
                index.fail(BuildFailure { error, with_values: None });
            }
            Err(error) => return Err(error.into()),
        }
    }
    Ok(outdated)
}
