//! The setting `rollups` of a table.

use std::sync::{Arc, Weak};

use photondb_base::{IndexId, TableId, TreeId};
use photondb_datum::{Datum, Text, packed};
use photondb_table::{IndexLayout, RollupRule, RollupTargets, RowError};

use crate::catalog::Catalog;
use crate::command::Edit;
use crate::error::CatalogError;
use crate::model::Table;
use crate::tables::TableOptions;

/// A table that contains aggregates of another one.
#[derive(Clone, Debug, PartialEq)]
pub struct Rollup {
    /// What it aggregates.
    pub rule: RollupRule,
    /// Identifies its hidden index.
    pub id: IndexId,
    /// The tree of the hidden index.
    pub tree: TreeId,
    /// Whether the tree is complete.
    pub ready: bool,
}

impl Rollup {
    /// The hidden index in the form that tables need.
    pub(crate) fn layout(&self) -> IndexLayout {
        IndexLayout {
            id: self.id,
            name: Text::from(format!("rollup into {}", self.rule.into)),
            tree: self.tree,
            kind: RollupRule::index_kind(),
            function: packed::encode(&self.rule.describe()),
            ready: self.ready,
        }
    }
}

/// The value of the setting for some rollups. Null if there are none.
pub(crate) fn describe(rollups: &[Rollup]) -> Datum {
    match rollups {
        [] => Datum::Null,
        rollups => Datum::array(rollups.iter().map(|rollup| rollup.rule.describe())),
    }
}

/// Sets the rollups of a table. Those whose rule does not change keep their index. `ids` are unused and as
/// many as rules.
pub(crate) fn set(edit: &mut Edit, table: &mut Table, rules: Vec<RollupRule>, ids: &[IndexId]) {
    let mut former = std::mem::take(&mut table.rollups);
    for (rule, id) in rules.into_iter().zip(ids) {
        let known = former.iter().position(|rollup| rollup.rule == rule);
        table.rollups.push(match known {
            Some(position) => former.remove(position),
            None => Rollup { rule, id: *id, tree: edit.new_tree(), ready: false },
        });
    }
    former.iter().for_each(|rollup| edit.batch.drop_tree(rollup.tree));
    if !table.rollups.is_empty() {
        edit.state.require_format(crate::codec::FORMAT_VERSION_NAMED_KINDS);
    }
}

/// Fails if a rollup would be written to the table that it aggregates.
pub(crate) fn check(table: &Table) -> Result<(), CatalogError> {
    match table.rollups.iter().any(|rollup| rollup.rule.into == table.name) {
        true => Err(CatalogError::RollupIntoItself(table.name.to_string())),
        false => Ok(()),
    }
}

/// Finds the tables that rollups are written to, and creates missing ones.
pub(crate) struct Targets(pub(crate) Weak<Catalog>);

impl RollupTargets for Targets {
    fn target(&self, source: TableId, name: &str) -> Result<TableId, RowError> {
        let catalog: Arc<Catalog> = self.0.upgrade().ok_or_else(|| RowError::new("the catalog is closed"))?;
        catalog.rollup_target(source, name).map_err(|error| RowError::new(error.to_string()))
    }
}

impl Catalog {
    fn rollup_target(&self, source: TableId, name: &str) -> Result<TableId, CatalogError> {
        let state = self.state();
        let source = state.table_by_id(source).ok_or(CatalogError::TableGone)?;
        let database = state.database_name(source);
        match state.table(&database, name) {
            Ok(target) => return Ok(target.id),
            Err(CatalogError::NoTable { .. }) => {}
            Err(error) => return Err(error),
        }
        let options = TableOptions { durability: source.durability, ..TableOptions::default() };
        let created = self.create_table(&database, name, options)?;
        created.outcome.new.map(|table| table.id).ok_or(CatalogError::TableGone)
    }
}
