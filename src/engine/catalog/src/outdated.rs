//! Indexes and views that an earlier release has computed, with functions whose results have changed since.
//!
//! The header has the *revision* of the evaluator that all of them agree with. One command raises it and replaces the trees
//! of those that do not, so a crash cannot separate the two. A cluster waits for the end of its upgrade, because until then
//! a server of the last release may compute entries.

use photondb_base::{IndexId, TableId};
use photondb_table::{Evaluator, TableLayout};

use crate::catalog::Catalog;
use crate::command::{Command, Edit};
use crate::error::CatalogError;
use crate::model::{Index, Table};
use crate::state::State;
use crate::{indexes, tables};

/// The revision of this version. Releases up to 0.1.5 have 0.
pub(crate) const REVISION: u64 = 1;

impl Catalog {
    /// Begins to build the outdated indexes and views again. If that cannot be stored, the next start tries again.
    pub fn rebuild_outdated(&self) {
        let state = self.state();
        if state.revision >= REVISION || !state.is_upgraded() {
            return;
        }

        let evaluator = self.tables.stored_functions();
        let mut indexes = Vec::new();
        let mut views = Vec::new();
        for table in state.tables() {
            for index in table.indexes.values().filter(|index| evaluator.has_index_changed(&index.function)) {
                tracing::info!(table = %table.name, index = %index.name, "an outdated index is built again");
                indexes.push((table.id, index.id));
            }
            if is_view_outdated(&state, table, evaluator) {
                tracing::info!(table = %table.name, "an outdated view is computed again");
                views.push(table.id);
            }
        }

        if let Err(error) = self.edit().execute(Command::RebuildOutdated { indexes, views }) {
            tracing::error!(%error, "outdated indexes and views cannot be built again before the next start");
        }
    }
}

/// Whether a table is a view whose query has changed its meaning, or that looks up documents in such an index.
fn is_view_outdated(state: &State, table: &Table, evaluator: &dyn Evaluator) -> bool {
    let Some(view) = &table.view else { return false };
    let mut lookups = view.inputs.iter().flat_map(|input| {
        input.indexes.iter().filter_map(|name| state.table_by_id(input.table)?.indexes.get(name))
    });
    evaluator.has_view_changed(&view.query)
        || lookups.any(|index| evaluator.has_index_changed(&index.function))
}

/// The layout of a table in which outdated indexes count as unfinished.
pub(crate) fn current_layout(state: &State, table: &Table, evaluator: &dyn Evaluator) -> TableLayout {
    let mut layout = table.layout();
    if state.revision < REVISION {
        for index in &mut layout.indexes {
            index.ready &= !evaluator.has_index_changed(&index.function);
        }
    }
    layout
}

/// Those that were dropped meanwhile are passed over.
pub(crate) fn rebuild(
    edit: &mut Edit,
    outdated_indexes: &[(TableId, IndexId)],
    outdated_views: &[TableId],
) -> Result<(), CatalogError> {
    let find = |edit: &Edit, id: &TableId| edit.state.table_by_id(*id).map(|table| Table::clone(table));

    for (table, id) in outdated_indexes {
        let Some(mut table) = find(edit, table) else { continue };
        let Some(index) = table.indexes.values_mut().find(|index| index.id == *id) else { continue };

        // With a new id, open tables and partitions take it for another index.
        edit.batch.drop_tree(index.tree);
        let tree = edit.new_tree_beside(table.tree);
        *index = Index { id: IndexId(tree.0.into()), tree, ready: false, ..Index::clone(index) }.into();
        indexes::store(edit, table);
    }

    for table in outdated_views {
        let Some(mut table) = find(edit, table) else { continue };
        let Some(view) = &mut table.view else { continue };

        // A view without a state replaces the rows of its table.
        edit.batch.drop_tree(view.tree);
        view.tree = edit.new_tree();
        tables::store(edit, table);
    }

    edit.state.revision = REVISION;
    Ok(())
}
