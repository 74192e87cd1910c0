//! The setting `rollups` of a table.

use photondb_base::{IndexId, TableId, TreeId};
use photondb_datum::{Datum, Text, packed};
use photondb_table::{IndexLayout, RollupRule, RollupSetup, Shards, TableError, ViewLayout};

use crate::codec::{
    FORMAT_VERSION_COMPLETE_ROLLUPS, FORMAT_VERSION_NAMED_KINDS, FORMAT_VERSION_RESUMED_ROLLUPS,
    FORMAT_VERSION_ROLLUP_SETUPS,
};
use crate::command::Edit;
use crate::error::CatalogError;
use crate::model::Table;
use crate::rollup_targets::{check_target, named, writer_of};
use crate::state::State;

/// A table that contains aggregates of another one.
#[derive(Clone, Debug, PartialEq)]
pub struct Rollup {
    /// What it aggregates.
    pub rule: RollupRule,
    /// How it applies the rule.
    pub setup: RollupSetup,
    /// Identifies its hidden index.
    pub id: IndexId,
    /// The tree of the hidden index.
    pub tree: TreeId,
    /// Whether the tree is complete.
    pub ready: bool,
    /// The table that it is written to, which may have been dropped. `None` until there is one.
    pub target: Option<TableId>,
}

impl Rollup {
    /// The hidden index in the form that tables need.
    pub(crate) fn layout(&self) -> IndexLayout {
        IndexLayout {
            id: self.id,
            name: Text::from(format!("rollup into {}", self.rule.into)),
            tree: self.tree,
            kind: RollupRule::index_kind(),
            function: packed::encode(&self.setup.encode(&self.rule)),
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
pub(crate) fn set(
    edit: &mut Edit,
    table: &mut Table,
    rules: Vec<RollupRule>,
    ids: &[IndexId],
) -> Result<(), CatalogError> {
    let mut former = std::mem::take(&mut table.rollups);
    for (rule, id) in rules.into_iter().zip(ids) {
        let known = former.iter().position(|rollup| rollup.rule == rule);
        let rollup = match known {
            Some(position) => former.remove(position),
            None => {
                let setup = new_setup(&edit.state, table, &rule)?;
                if rule.resume {
                    edit.state.require_format(FORMAT_VERSION_RESUMED_ROLLUPS);
                }
                let rule = RollupRule { resume: false, ..rule };
                Rollup { rule, setup, id: *id, tree: edit.new_tree(), ready: false, target: None }
            }
        };
        let is_first = rollup.setup.is_first_version();
        edit.state.require_format(if is_first {
            FORMAT_VERSION_NAMED_KINDS
        } else if rollup.setup.is_complete() {
            FORMAT_VERSION_COMPLETE_ROLLUPS
        } else {
            FORMAT_VERSION_ROLLUP_SETUPS
        });
        table.rollups.push(rollup);
    }
    former.iter().for_each(|rollup| edit.batch.drop_tree(rollup.tree));
    Ok(())
}

/// The setup of a new rollup of a table. It must fit the rollup that writes the table, and those of its own target.
fn new_setup(state: &State, table: &Table, rule: &RollupRule) -> Result<RollupSetup, CatalogError> {
    check_target(state, table, &rule.into)?;
    let setup =
        RollupSetup::new(rule, state.source_rollup(table).map(|source| (&source.rule, &source.setup)))?;
    for next in named(state, table.database, &rule.into)?.iter().flat_map(|target| &target.rollups) {
        next.setup.check_source(&next.rule, (rule, &setup))?;
    }
    Ok(if state.is_upgraded() { setup.completed() } else { setup })
}

impl State {
    /// The rollup that writes to a table.
    pub fn source_rollup(&self, table: &Table) -> Option<&Rollup> {
        writer_of(self, table.database, Some(table.id), &table.name).map(|(_, rollup)| rollup)
    }

    /// Whether [`State::lacks_documents`] can hold for a table.
    #[inline]
    pub fn may_lack_documents(&self, table: &Table) -> bool {
        table.view.is_some() || self.complete_rollup(table).is_some()
    }

    /// Whether a table is a view or a rollup that leaves out documents, or is computed from such a table.
    pub fn lacks_documents(&self, table: &Table, shards: &dyn Shards) -> Result<bool, TableError> {
        let mut found = vec![table.id];
        let mut position = 0;
        while let Some(id) = found.get(position).copied() {
            position += 1;
            let Some(table) = self.table_by_id(id) else { continue };
            let (is_incomplete, sources): (_, Vec<TableId>) = match (&table.view, self.complete_rollup(table))
            {
                (Some(view), _) => (
                    shards.is_incomplete(id, ViewLayout::index_id(view.tree)),
                    view.inputs.iter().map(|input| input.table).collect(),
                ),
                (None, Some((source, rollup))) => {
                    (shards.is_incomplete(source.id, rollup.id), vec![source.id])
                }
                (None, None) => continue,
            };
            match is_incomplete {
                Ok(true) => return Ok(true),
                // The view or the rollup has been removed since this state.
                Ok(false) | Err(TableError::NoTable(_) | TableError::NoIndex(_)) => {}
                Err(error) => return Err(error),
            }
            for source in sources {
                if !found.contains(&source) {
                    found.push(source);
                }
            }
        }
        Ok(false)
    }

    /// The rollup that writes to a table, with its source, if it has to count every document. It need not be `ready`:
    /// its results appear before the metadata records that.
    fn complete_rollup(&self, table: &Table) -> Option<(&Table, &Rollup)> {
        if self.format_version < FORMAT_VERSION_COMPLETE_ROLLUPS {
            return None;
        }
        writer_of(self, table.database, Some(table.id), &table.name)
            .filter(|(_, rollup)| rollup.setup.is_complete())
    }
}
