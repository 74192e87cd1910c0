//! The tables of trees. Only the procedure of trees writes them, because it keeps their indexes and their journal in step.

use photondb_base::TableId;
use photondb_datum::Datum;

use crate::credential::{TREE_DATABASE, TREE_META_SUFFIX, TREE_ORDER_SUFFIX};
use crate::declarations::UNFINISHED_RESTORE;
use crate::error::CatalogError;
use crate::state::State;

/// The field in the `data` of such a table that lets queries write it all the same.
const UNSAFE_WRITES: &str = "allow_unsafe_writes";

impl State {
    /// Fails if a query must not write a table of the database `tree`, because that belongs to a tree.
    pub fn check_tree_write(&self, id: TableId) -> Result<(), CatalogError> {
        let Some(table) = self.table_by_id(id) else { return Ok(()) };
        let name = table.name.as_str();
        let suffixes = [TREE_META_SUFFIX, TREE_ORDER_SUFFIX];
        let tree = suffixes.into_iter().find_map(|suffix| name.strip_suffix(suffix)).unwrap_or(name);
        let is_tree =
            suffixes.into_iter().all(|suffix| self.table(TREE_DATABASE, &format!("{tree}{suffix}")).is_ok());
        let is_open = table.data.get(UNFINISHED_RESTORE).is_some()
            || table.data.get(UNSAFE_WRITES) == Some(Datum::Bool(true));
        if !is_tree || is_open {
            return Ok(());
        }
        Err(CatalogError::Needed(format!(
            "Table `{TREE_DATABASE}.{name}` belongs to a tree, whose rules, indexes and listeners would miss this write. Use \
             the tree port or `photondb tree`. For a repair, set `data: {{{UNSAFE_WRITES}: true}}` in its `config()`, and run \
             `photondb tree check` afterwards."
        )))
    }
}
