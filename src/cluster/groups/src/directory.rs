//! The groups according to the catalog.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use photondb_base::GroupId;
use photondb_catalog::{CatalogError, ShardConfig, State, Table};
use photondb_datum::Text;
use photondb_table::TableError;

/// A retired group runs for so long after its last reader could have begun.
const RETIREMENT: Duration = Duration::from_secs(10);
/// It waits for the next backup at most so long.
const RETIREMENT_MAX: Duration = Duration::from_secs(300);
/// Each costs threads and memory, so only the latest ones run.
const RETIRED_MAX: usize = 32;

/// The groups of one state of the catalog.
#[derive(Clone, Default)]
pub(crate) struct Directory {
    pub(crate) state: Option<Arc<State>>,
    pub(crate) groups: BTreeMap<GroupId, GroupConfig>,
    /// Groups that have lost their last table. They run a little longer, so that feeds and backups get their last changes.
    pub(crate) retired: BTreeMap<GroupId, Retired>,
    /// For the name of each table that any server may write, the databases with such a table.
    pub(crate) writable: BTreeMap<Text, Vec<Text>>,
}

#[derive(Clone)]
pub(crate) struct GroupConfig {
    pub(crate) shard: ShardConfig,
    pub(crate) epoch: u64,
    /// Whether tags say where its leader is.
    pub(crate) is_placed_by_tags: bool,
    /// Each table with the attempt of its move to this group, or 0 if this is its home.
    pub(crate) tables: Vec<(Arc<Table>, u64)>,
}

#[derive(Clone)]
pub(crate) struct Retired {
    config: GroupConfig,
    /// The first version of the catalog without it.
    version: u64,
    since: Instant,
    /// Since when no backup is known to need it for its next increment.
    backed_up_at: Option<Instant>,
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
                    let new = || GroupConfig {
                        shard: shard.clone(),
                        epoch: *epoch,
                        is_placed_by_tags: state.request_of(&set.shards).is_some(),
                        tables: Vec::new(),
                    };
                    groups.entry(id).or_insert_with(new).tables.push((Arc::clone(table), attempt));
                }
            }
        }
        Self { state: Some(state), groups, retired: BTreeMap::new(), writable }
    }

    /// Takes over the retired groups of the previous directory, and retires those that only that one has.
    pub(crate) fn retire_after(&mut self, previous: &Self) {
        self.retired = previous.retired.clone();
        for (id, config) in previous.groups.iter().filter(|(id, _)| !self.groups.contains_key(id)) {
            let config = GroupConfig { tables: Vec::new(), ..config.clone() };
            let retired =
                Retired { config, version: self.version(), since: Instant::now(), backed_up_at: None };
            self.retired.insert(*id, retired);
        }

        let mut ages: Vec<_> = self.retired.iter().map(|(id, retired)| (retired.version, *id)).collect();
        ages.sort_unstable();
        for (_, id) in ages.iter().rev().skip(RETIRED_MAX) {
            self.retired.remove(id);
        }
    }

    /// Gives up the retired groups that nobody needs. `backed_up` is the version of the catalog in the last cut, if there is one.
    pub(crate) fn release_retired(&mut self, backed_up: Option<u64>) {
        self.retired.retain(|_, retired| {
            if backed_up.is_none_or(|version| version >= retired.version) {
                retired.backed_up_at.get_or_insert_with(Instant::now);
            }
            retired.since.elapsed() < RETIREMENT_MAX
                && retired.backed_up_at.is_none_or(|at| at.elapsed() < RETIREMENT)
        });
    }

    /// A group that runs, with or without tables.
    pub(crate) fn config(&self, group: GroupId) -> Option<&GroupConfig> {
        self.groups.get(&group).or_else(|| Some(&self.retired.get(&group)?.config))
    }

    pub(crate) fn version(&self) -> u64 {
        self.state.as_ref().map_or(0, |state| state.version())
    }

    pub(crate) fn epoch(&self, group: GroupId) -> u64 {
        self.config(group).map_or(0, |config| config.epoch)
    }

    /// Whether a group has existed, and no table will use it again.
    pub(crate) fn is_gone(&self, group: GroupId) -> bool {
        self.config(group).is_none() && self.state.as_ref().is_some_and(|state| state.has_allocated(group))
    }

    /// A table of a group as `db.table`, for messages.
    pub(crate) fn table_name(&self, group: GroupId) -> Option<String> {
        let (table, _) = self.groups.get(&group)?.tables.first()?;
        Some(format!("{}.{}", self.state.as_ref()?.database_name(table), table.name))
    }
}

pub(crate) fn failure(error: CatalogError) -> TableError {
    match error {
        CatalogError::Table(error) => error,
        other => TableError::unavailable(other.to_string()),
    }
}
