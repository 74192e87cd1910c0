//! The setting `rollups` of a table.

use photondb_base::{IndexId, TableId, TreeId};
use photondb_datum::{Datum, Text, packed};
use photondb_table::{IndexLayout, RollupRule};

use crate::command::Edit;
use crate::model::Table;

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
            None => Rollup { rule, id: *id, tree: edit.new_tree(), ready: false, target: None },
        });
    }
    former.iter().for_each(|rollup| edit.batch.drop_tree(rollup.tree));
    if !table.rollups.is_empty() {
        edit.state.require_format(crate::codec::FORMAT_VERSION_NAMED_KINDS);
    }
}
