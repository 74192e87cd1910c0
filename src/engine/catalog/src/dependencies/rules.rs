//! The tables and indexes that row rules read. Rules name them in text, which nothing can make follow a new name.

use std::sync::Arc;

use photondb_table::{Evaluator, NamedInput};

use super::{has_same_name, is_being_restored};
use crate::codec::FORMAT_VERSION_ACCESS;
use crate::error::CatalogError;
use crate::model::Table;
use crate::rules::{LookedUpTable, Rules};
use crate::staging::is_staged;
use crate::state::State;
use crate::temporary::is_temporary_database;

/// Fails if a command takes something away that the rules of a remaining table still read.
pub(crate) fn check(old: &State, new: &State, evaluator: &dyn Evaluator) -> Result<(), CatalogError> {
    if new.format_version < FORMAT_VERSION_ACCESS || !loses_names(old, new) {
        return Ok(());
    }

    for ruled in new.tables() {
        let Some(stored) = &ruled.rules else { continue };
        let Some(before) = old.table_by_id(ruled.id) else { continue };
        let Some(former) = &before.rules else { continue };
        let former_inputs = inputs(&former.rules, evaluator);
        for input in inputs(&stored.rules, evaluator).iter().filter(|input| former_inputs.contains(input)) {
            // Rules may name what does not exist yet.
            let Some(needed) = find(old, before, input) else { continue };
            if is_being_restored(needed) {
                continue;
            }

            let table = format!("table `{}.{}`", old.database_name(needed), needed.name);
            let successor = find(new, ruled, input);
            let Some(found) = successor.filter(|it| it.id == needed.id || has_same_name(needed, it)) else {
                return Err(refusal(old, before, &table));
            };
            if let Some(index) = &input.index
                && needed.confirmed_indexes().any(|known| known.name == *index)
                && !found.indexes.contains_key(index)
            {
                return Err(refusal(old, before, &format!("index `{index}` of {table}")));
            }
        }
    }
    Ok(())
}

/// What rules name in `references` and `with`.
fn inputs(rules: &Rules, evaluator: &dyn Evaluator) -> Vec<NamedInput> {
    let whole = |LookedUpTable { database, name }| NamedInput { database, table: name, index: None };
    let looked_up = rules.with.iter().flat_map(|(_, function)| evaluator.named_inputs(function));
    rules.referenced_tables().cloned().map(whole).chain(looked_up).collect()
}

/// Whether a command drops or renames a database, a table or an index. Other commands load no further tables.
fn loses_names(old: &State, new: &State) -> bool {
    let renames_database = old
        .databases()
        .any(|before| new.database_by_id(before.id).is_some_and(|after| after.name != before.name));
    let keeps_names = |before: &Table, after: &Table| {
        has_same_name(before, after) && before.indexes.keys().all(|index| after.indexes.contains_key(index))
    };
    renames_database
        || old.changed_tables(new).into_iter().any(|(before, after)| {
            let Some(before) = before else { return false };
            let is_private = is_staged(&before.name) || is_temporary_database(&old.database_name(before));
            !is_private && !after.is_some_and(|after| keeps_names(before, after))
        })
}

fn find<'a>(state: &'a State, ruled: &Table, named: &NamedInput) -> Option<&'a Arc<Table>> {
    let database = named.database.clone().unwrap_or_else(|| state.database_name(ruled));
    state.table(&database, &named.table).ok()
}

fn refusal(state: &State, ruled: &Table, needed: &str) -> CatalogError {
    CatalogError::Needed(format!(
        "The rules of table `{}.{}` read {needed} under this name. Change or remove these rules first.",
        state.database_name(ruled),
        ruled.name
    ))
}
