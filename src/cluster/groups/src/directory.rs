//! The groups according to the catalog.

use std::collections::BTreeMap;
use std::sync::Arc;

use photondb_catalog::{ShardConfig, State, Table};
use photondb_datum::Text;

/// The groups of one state of the catalog.
#[derive(Default)]
pub(crate) struct Directory {
    pub(crate) state: Option<Arc<State>>,
    pub(crate) groups: BTreeMap<u64, GroupConfig>,
    /// For the name of each table that any server may write, the databases with such a table.
    pub(crate) writable: BTreeMap<Text, Vec<Text>>,
}

pub(crate) struct GroupConfig {
    pub(crate) shard: ShardConfig,
    pub(crate) epoch: u64,
    /// Each table with the attempt of its move to this group, or 0 if this is its home.
    pub(crate) tables: Vec<(Arc<Table>, u64)>,
}

impl Directory {
    pub(crate) fn of(state: Arc<State>) -> Self {
        let mut groups = BTreeMap::new();
        let mut writable = BTreeMap::<_, Vec<_>>::new();
        for table in state.partitioned_tables() {
            let partitioning = &table.partitioning;
            // The functions of `with` read other tables, which a follower may have in an old state.
            if partitioning.home.is_some()
                && partitioning.moving.is_none()
                && table.rules.as_ref().is_none_or(|stored| stored.rules.with.is_empty())
            {
                writable.entry(table.name.clone()).or_default().push(state.database_name(table));
            }
            let target = partitioning.target().zip(partitioning.moving.as_ref().map(|moving| moving.attempt));
            for (set, attempt) in partitioning.home.iter().map(|home| (home, 0)).chain(target) {
                for ((id, shard), epoch) in set.groups().zip(&set.shards).zip(&set.epochs) {
                    let new = || GroupConfig { shard: shard.clone(), epoch: *epoch, tables: Vec::new() };
                    groups.entry(id).or_insert_with(new).tables.push((Arc::clone(table), attempt));
                }
            }
        }
        Self { state: Some(state), groups, writable }
    }

    pub(crate) fn version(&self) -> u64 {
        self.state.as_ref().map_or(0, |state| state.version())
    }

    pub(crate) fn epoch(&self, group: u64) -> u64 {
        self.groups.get(&group).map_or(0, |config| config.epoch)
    }

    /// Whether a group has existed, and no table will use it again.
    pub(crate) fn is_gone(&self, group: u64) -> bool {
        !self.groups.contains_key(&group)
            && self.state.as_ref().is_some_and(|state| state.has_allocated(group))
    }

    /// A table of a group as `db.table`, for messages.
    pub(crate) fn table_name(&self, group: u64) -> Option<String> {
        let (table, _) = self.groups.get(&group)?.tables.first()?;
        Some(format!("{}.{}", self.state.as_ref()?.database_name(table), table.name))
    }
}
