//! Indexes that another version of their method has built.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use photondb_base::{IndexKind, TreeId};
use photondb_storage::{Batch, Engine, Snapshot};

use super::table::{BuildFailure, OpenIndex, OpenTable};
use crate::error::{RowError, TableError};
use crate::index_method::IndexReader;

/// Whether the method of an index can read its entries.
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

/// Empties the outdated indexes of a table, which no other thread may use yet. They must be built again.
pub(crate) fn clear_outdated(
    engine: &dyn Engine,
    table: &OpenTable,
) -> Result<Vec<Arc<OpenIndex>>, TableError> {
    let mut outdated = Vec::new();
    for index in &table.state().indexes {
        let is_named = matches!(index.kind, IndexKind::Named(_)) && !index.expiry;
        if !is_named
            || !index.ready.load(Ordering::Acquire)
            || is_current(&engine.snapshot(), index, table.state().layout.tree)?
        {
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
