//! What the batch of a write must contain. It is put together in several places, so the finished batch is counted.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use photondb_base::{BrokenInvariant, TreeId, invariant};
use photondb_storage::Batch;
use photondb_storage::cold::COLD_FILES;
use rustc_hash::FxHashMap;

use super::table::{OpenTable, TableState};

/// Checks a batch that changes `rows` documents of one table, whose gate has been passed.
pub(super) fn check_write(
    table: &OpenTable,
    state: &Arc<TableState>,
    rows: usize,
    batch: &Batch,
) -> Result<(), BrokenInvariant> {
    let id = table.id;
    invariant!(table.has_state(state), "a write has the current indexes and declarations of the table {id}");

    // The usual batch is not decoded beyond its first operation.
    let has = |tree| match rows {
        1 => batch.changes(tree),
        _ => batch.keys().filter(|(other, _)| *other == tree).count() >= rows,
    };
    check_rows(state, has)?;

    if table.is_tiered.load(Ordering::Relaxed) {
        invariant!(has(COLD_FILES), "a batch notes each change in the cold ledger of the table {id}");
    }
    if let Some(log) = &state.layout.change_log {
        let logged = batch.pushed_trees().filter(|tree| *tree == log.tree).count();
        invariant!(
            logged == rows,
            "a batch has all {rows} changes for the log of the table {id}, not {logged}"
        );
    }
    Ok(())
}

/// Checks the batch of a transaction, given its tables and their numbers of changed documents.
pub(super) fn check_transaction<'a>(
    tables: impl Iterator<Item = (&'a TableState, usize)>,
    batch: &Batch,
) -> Result<(), BrokenInvariant> {
    let mut counts = FxHashMap::<TreeId, usize>::default();
    for (tree, _) in batch.keys() {
        *counts.entry(tree).or_default() += 1;
    }

    for (state, rows) in tables {
        check_rows(state, |tree| counts.get(&tree).copied().unwrap_or(0) >= rows)?;
    }
    Ok(())
}

/// `has` tells whether the batch changes a tree for each row.
fn check_rows(state: &TableState, has: impl Fn(TreeId) -> bool) -> Result<(), BrokenInvariant> {
    let id = state.layout.id;
    invariant!(has(state.layout.tree), "one batch has all changed documents of the table {id}");

    // The rows of a partitioned table only come here when it moves, which changes none of them.
    if state.layout.partitions.is_some() {
        return Ok(());
    }
    for index in &state.indexes {
        invariant!(
            !index.has_view_notes || has(index.tree),
            "a batch has the notes for all views of the table {id}"
        );
    }
    Ok(())
}
