//! Checking everything that is stored: metadata, documents, indexes.

use std::collections::HashSet;
use std::sync::Arc;

use photondb_base::TreeId;
use photondb_storage::Snapshot;
use photondb_table::{Evaluator, TableLayout, TableReport, check_table};

use crate::Table;
use crate::catalog::FIRST_TREE;
use crate::directory_record;
use crate::error::CatalogError;
use crate::load;
use crate::state::State;

/// The result of a check.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct CheckReport {
    /// The reports of all tables with their full names, ordered by database and name.
    pub tables: Vec<(String, TableReport)>,
    /// The full names of the tables whose rows are in the partitions of a cluster, and were not checked.
    pub tables_in_partitions: Vec<String>,
    /// Trees with content that belong to nothing. They only waste space.
    pub trees_unowned: Vec<TreeId>,
    /// Whether the table directory differs from the records of the tables. A start that uses it
    /// would find other tables.
    pub is_directory_wrong: bool,
}

impl CheckReport {
    /// Number of all problems.
    pub fn problem_count(&self) -> u64 {
        let in_tables: u64 = self.tables.iter().map(|(_, table)| table.problem_count).sum();
        in_tables + self.trees_unowned.len() as u64 + u64::from(self.is_directory_wrong)
    }
}

/// The progress of a check.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CheckProgress<'a> {
    /// The full name of the current table.
    pub table: &'a str,
    /// Number of its documents read so far.
    pub documents: u64,
}

/// Checks that the metadata can be read, and that documents and index entries match. A data
/// directory without metadata is valid and empty. Returns an error if the storage cannot be read at
/// all.
pub fn check(
    snapshot: &Arc<dyn Snapshot>,
    evaluator: &Arc<dyn Evaluator>,
    progress: &mut dyn FnMut(CheckProgress<'_>),
) -> Result<CheckReport, CatalogError> {
    let mut report = CheckReport::default();
    let Some(state) = load::load(snapshot.as_ref())? else { return Ok(report) };
    if state.tables().count() < state.table_count() {
        return Err(CatalogError::Damaged("the record of a table"));
    }
    for plugin in state.plugins().iter() {
        plugin.code(snapshot.as_ref())?;
    }
    for database in state.databases() {
        for table in state.tables_of(database.id) {
            let name = format!("{}.{}", database.name, table.name);
            let mut report_progress = |documents| progress(CheckProgress { table: &name, documents });
            let mut found = match table.partitioning.home {
                Some(_) => {
                    report.tables_in_partitions.push(name.clone());
                    TableReport::default()
                }
                None => check_table(
                    snapshot,
                    crate::outdated::current_layout(&state, table, evaluator.as_ref()),
                    &parents(&state, table),
                    evaluator,
                    &mut report_progress,
                )?,
            };
            crate::files::check_files(snapshot.as_ref(), &state, table, &mut |problem| {
                found.problem_count += 1;
                if found.problems.len() < photondb_table::limits::CHECK_PROBLEMS_MAX {
                    found.problems.push(problem);
                }
            })?;
            report.tables.push((name, found));
        }
    }
    report.is_directory_wrong = directory_record::is_wrong(snapshot.as_ref(), &state);
    let mut owned = owned_trees(&state);
    owned.extend(crate::branch::reserved(snapshot.as_ref())?.into_iter().flatten().map(TreeId));
    let trees = snapshot.trees()?.into_iter().map(|(tree, _)| tree);
    report.trees_unowned = trees.filter(|tree| tree.0 >= FIRST_TREE && !owned.contains(tree)).collect();
    Ok(report)
}

/// The tables to which one refers, unless their documents are in partitions.
fn parents(state: &State, table: &Table) -> Vec<TableLayout> {
    let parents = table.declarations().foreign_keys.iter().filter_map(|key| state.table_by_id(key.table));
    parents.filter(|parent| parent.partitioning.home.is_none()).map(|parent| parent.layout()).collect()
}

fn owned_trees(state: &State) -> HashSet<TreeId> {
    state.tables().flat_map(|table| table.trees()).collect()
}
