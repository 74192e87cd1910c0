//! What each stored change of the metadata must preserve. Only the changed tables are checked, because the others may not be loaded.

use std::collections::HashSet;

use photondb_base::{BrokenInvariant, invariant};
use photondb_storage::memory_trees;

use crate::model::Table;
use crate::state::State;

/// Checks a state that is about to replace the `old` one.
pub(crate) fn check_change(old: &State, new: &State) -> Result<(), BrokenInvariant> {
    invariant!(new.version > old.version, "each change raises the version of the metadata");
    invariant!(new.private_id == 0, "the state of a branch is never stored");
    invariant!(new.next_tree >= old.next_tree, "the numbers of trees are never used again");
    invariant!(new.revision >= old.revision, "indexes and views do not become outdated again");

    let mut trees = HashSet::new();
    for (before, after) in old.changed_tables(new) {
        let Some(table) = after else { continue };
        for tree in table.trees() {
            let number = memory_trees::number(tree);
            invariant!(number < new.next_tree, "the tree {number} was allocated for the table {}", table.id);
            invariant!(trees.insert(tree), "the tree {number} belongs to one table or index");
        }

        // A table that was dropped can leave its id to a new one.
        if let Some(before) = before.filter(|before| before.tree == table.tree) {
            check_table(before, table)?;
        }
    }
    Ok(())
}

fn check_table(before: &Table, after: &Table) -> Result<(), BrokenInvariant> {
    let id = after.id;
    let home = |table: &Table| table.partitioning.home.as_ref().map(|home| home.first);
    invariant!(
        home(before) == home(after) || before.partitioning.moving.is_some(),
        "only a move gives the table {id} another home"
    );

    // Groups compare nothing but this version.
    let stays_in_groups = home(before).is_some() && home(after).is_some();
    invariant!(
        !stays_in_groups || before == after || after.partitioning.version > before.partitioning.version,
        "each change of the partitioned table {id} raises its version"
    );
    Ok(())
}
