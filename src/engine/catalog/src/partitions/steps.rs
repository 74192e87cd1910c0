//! The commands that move tables between groups, and groups between servers.

use std::sync::Arc;
use std::time::Duration;

use photondb_base::platform::Instant;
use photondb_base::{Cancel, GroupId, TableId};
use photondb_table::{Arrival, ShardMap, ViewLayout};

use super::{GroupSet, Move, Partitioning, Regrouping, Result, regrouping};
use crate::command::{Command, Edit};
use crate::tables::store;
use crate::{Catalog, CatalogError, Index, ShardConfig, State, Table};

/// How long the creation of a table waits for its new groups.
const PLACEMENT_TIMEOUT: Duration = Duration::from_secs(60);
const PLACEMENT_POLL: Duration = Duration::from_millis(10);

/// A step of the cluster's leader towards the settings of partitioned tables.
#[derive(Clone, Debug)]
pub enum PartitionStep {
    /// Begins a move, to the root if the table lacks the setting `partition`.
    Begin {
        /// The table.
        table: TableId,
        /// The servers of the target.
        shards: Vec<ShardConfig>,
        /// Whether the target of another table's move may be used.
        shares_targets: bool,
    },
    /// Discards what a move has copied.
    Cancel(TableId),
    /// Makes the target the home, unless the table has changed since this version.
    Switch(TableId, u64),
    /// Changes the servers of the set that begins with this group.
    SetReplicas(GroupId, Vec<ShardConfig>),
    /// Gives a repaired group an epoch.
    SetEpoch(GroupId, u64),
    /// Changes the servers of a set together with the settings of its tables, unless the set has changed.
    Rearrange {
        /// Its first group.
        first: GroupId,
        /// Its shards now.
        before: Vec<ShardConfig>,
        /// Its new shards.
        after: Vec<ShardConfig>,
    },
    /// Converts or splits a table, unless it has changed since it was in this state.
    Regroup(Arc<Table>, Regrouping),
    /// Sets the [pending indexes](Partitioning::pending) of a table.
    SetPending(TableId, Vec<Arc<Index>>),
}

impl Catalog {
    /// Executes a step. Returns the states before and after it.
    pub fn partition_step(&self, step: PartitionStep) -> Result<(State, State)> {
        Ok(self.edit().execute(Command::Partition(step))?.map(|old, new| (old.clone(), new.clone())).outcome)
    }

    /// Undoes the settings that make a table move.
    pub fn stay_home(&self, table: &Table, author: &crate::Principal) -> Result<()> {
        let home = table.partitioning.home.as_ref();
        let mapped =
            ShardMap::read(self.engine.snapshot().as_ref(), table.tree)?.map_or(1, |map| map.shards.len());
        let shards = home.map_or_else(
            || table.shards.iter().cycle().take(mapped).cloned().collect(),
            |home| home.shards.clone(),
        );
        let edit = crate::TableEdit {
            partition: Some(home.map(|home| home.by)),
            shards: Some(shards),
            ..crate::TableEdit::default()
        };
        self.edit_as(author).configure_table(table.id, edit).map(drop)
    }

    /// Waits until the tables that a command has created are in their groups, so that their first rows go there.
    pub(crate) fn wait_for_homes(&self, old: &State, new: &State) {
        for table in homeless_new_tables(old, new) {
            let begun = Instant::now();
            while self.state().table_by_id(table.id).is_some_and(|table| is_homeless(table))
                && begun.elapsed() < PLACEMENT_TIMEOUT
                && !Cancel::is_current_cancelled()
            {
                std::thread::sleep(PLACEMENT_POLL);
            }
        }
    }
}

fn is_homeless(table: &Table) -> bool {
    table.partitioning.by.is_some() && table.partitioning.home.is_none()
}

fn homeless_new_tables(old: &State, new: &State) -> Vec<Table> {
    let changed = if new.is_member { old.changed_tables(new) } else { Vec::new() };
    changed
        .into_iter()
        .filter_map(|(old, new)| new.filter(|table| old.is_none() && is_homeless(table)))
        .map(|table| Table::clone(table))
        .collect()
}

/// Puts new tables into the existing groups that suit them.
pub(crate) fn adopt_sets(old: &State, mut edit: Edit) -> Edit {
    for mut table in homeless_new_tables(old, &edit.state) {
        table.partitioning.home =
            existing_set(old, &table, &old.wanted_shards(&table, &[]), false).map(Arc::new);
        store(&mut edit, table);
    }
    edit
}

/// A set with these shards that the table should share, other than its home.
fn existing_set(
    state: &State,
    table: &Table,
    shards: &[ShardConfig],
    with_targets: bool,
) -> Option<GroupSet> {
    let others =
        state.sharing_tables(table.database, shards).into_iter().filter(|other| other.id != table.id);
    let mut sets = others.flat_map(|other| {
        other.partitioning.home.iter().chain(other.partitioning.target().filter(|_| with_targets))
    });
    let set = sets.find(|set| {
        set.shards == shards && table.partitioning.home.as_ref().is_none_or(|home| home.first != set.first)
    })?;
    Some(GroupSet { by: table.partitioning.by?, ..GroupSet::clone(set) })
}

pub(crate) fn apply(edit: &mut Edit, step: PartitionStep) -> Result<()> {
    let find =
        |id| edit.state.table_by_id(id).map(|table| Table::clone(table)).ok_or(CatalogError::TableGone);
    match step {
        PartitionStep::Begin { table, shards, shares_targets } => {
            let mut table = find(table)?;
            let target = table.partitioning.by.map(|by| {
                existing_set(&edit.state, &table, &shards, shares_targets).unwrap_or_else(|| {
                    // Groups and trees are numbered together.
                    let first = GroupId(edit.state.next_tree);
                    edit.state.next_tree += shards.len() as u64;
                    GroupSet { by, first, epochs: vec![0; shards.len()], shards }
                })
            });
            if target.is_none() && table.partitioning.home.is_none() {
                return Err(CatalogError::Overtaken);
            }
            table.partitioning.moving =
                Some(Move { target: target.map(Arc::new), attempt: edit.state.version + 1 });
            store(edit, table);
        }
        PartitionStep::Cancel(table) => end_move(edit, table, None)?,
        PartitionStep::Switch(table, version) => end_move(edit, table, Some(version))?,
        PartitionStep::SetReplicas(first, shards) => {
            change_set(edit, first, |set| set.shards.clone_from(&shards))
        }
        PartitionStep::Rearrange { first, before, after } => rearrange(edit, first, &before, &after)?,
        PartitionStep::Regroup(table, regrouping) => regrouping::apply(edit, &table, regrouping)?,
        PartitionStep::SetPending(table, indexes) => set_pending(edit, table, indexes),
        PartitionStep::SetEpoch(group, epoch) => {
            change_set(edit, group, |set| set.epochs[(group.0 - set.first.0) as usize] = epoch);
            derive_again(edit, group)?;
        }
    }
    Ok(())
}

/// Computes the views and rollups of a group's tables from the start, because its repair may have lost rows.
fn derive_again(edit: &mut Edit, group: GroupId) -> Result<()> {
    let is_affected = |table: &&Arc<Table>| {
        let is_source = !table.dependents.is_empty() || !table.rollups.is_empty();
        is_source && table.partitioning.home.as_ref().is_some_and(|home| home.groups().contains(&group))
    };
    let affected: Vec<TableId> =
        edit.state.partitioned_tables().filter(is_affected).map(|table| table.id).collect();
    for id in affected {
        let mut table = Table::clone(edit.state.table_by_id(id).ok_or(CatalogError::TableGone)?);
        for rollup in &mut table.rollups {
            edit.batch.drop_tree(rollup.tree);
            rollup.tree = edit.new_tree();
            rollup.id = ViewLayout::index_id(rollup.tree);
            rollup.ready = false;
        }
        store(edit, table);
        crate::views::restart(edit, id)?;
    }
    Ok(())
}

/// With a version, the table switches to its target.
fn end_move(edit: &mut Edit, id: TableId, version: Option<u64>) -> Result<()> {
    let mut table = Table::clone(edit.state.table_by_id(id).ok_or(CatalogError::TableGone)?);
    let moving = table.partitioning.moving.take().ok_or(CatalogError::Overtaken)?;
    match version {
        Some(version) if version != table.partitioning.version => return Err(CatalogError::Overtaken),
        Some(_) => {
            let source = table.partitioning.home.as_ref().map_or(Arrival::FROM_ROOT, |home| home.first);
            let can_be_followed = moving.target.is_some();
            table.partitioning.arrival =
                can_be_followed.then_some(Arrival { attempt: moving.attempt, source });
            table.partitioning.home = moving.target;
        }
        None => {}
    }
    if table.partitioning.home.is_some() {
        table.row_trees().for_each(|tree| edit.batch.drop_tree(tree));
        ShardMap::delete(&mut edit.batch, table.tree);
    }
    store(edit, table);
    Ok(())
}

/// Changes the set of a group in all tables that have it.
fn change_set(edit: &mut Edit, group: GroupId, change: impl Fn(&mut GroupSet)) {
    let has_group = |table: &&Arc<Table>| table.partitioning.sets().any(|set| set.groups().contains(&group));
    for mut table in
        edit.state.partitioned_tables().filter(has_group).map(|table| Table::clone(table)).collect::<Vec<_>>()
    {
        let Partitioning { home, moving, .. } = &mut table.partitioning;
        let sets = home.iter_mut().chain(moving.iter_mut().flat_map(|moving| &mut moving.target));
        sets.filter(|set| set.groups().contains(&group)).for_each(|set| change(Arc::make_mut(set)));
        store(edit, table);
    }
}

/// Moves the replicas of a set, and changes the settings of the tables that want to be there to match.
fn rearrange(edit: &mut Edit, first: GroupId, before: &[ShardConfig], after: &[ShardConfig]) -> Result<()> {
    let has_set = |table: &&Arc<Table>| table.partitioning.sets().any(|set| set.first == first);
    let tables: Vec<_> = edit.state.partitioned_tables().filter(has_set).cloned().collect();

    for table in tables {
        let mut table = Arc::unwrap_or_clone(table);
        if table.partitioning.target().is_none_or(|target| target.first == first) {
            follow_set(&mut table.shards, before, after);
        }

        let Partitioning { home, moving, .. } = &mut table.partitioning;
        let sets = home.iter_mut().chain(moving.iter_mut().flat_map(|moving| &mut moving.target));
        for set in sets.filter(|set| set.first == first) {
            if set.shards != before {
                return Err(CatalogError::Overtaken);
            }
            Arc::make_mut(set).shards = after.to_vec();
        }
        store(edit, table);
    }
    Ok(())
}

/// Repeats the change of a set in the settings of a table, if they name all its servers.
fn follow_set(settings: &mut [ShardConfig], before: &[ShardConfig], after: &[ShardConfig]) {
    let names_all = |(own, before): (&ShardConfig, &ShardConfig)| {
        before.replicas.iter().all(|server| own.replicas.contains(server))
    };
    if settings.len() != before.len() || !settings.iter().zip(before).all(names_all) {
        return;
    }

    for ((own, before), after) in settings.iter_mut().zip(before).zip(after) {
        if own == before {
            own.clone_from(after);
            continue;
        }

        // They also name a removed server, until another one can take its place.
        let from = before.replicas.iter().find(|server| !after.replicas.contains(server));
        let to = after.replicas.iter().find(|server| !own.replicas.contains(server));
        if let (Some(from), Some(to)) = (from, to) {
            own.replace(*from, *to);
        }
        if own.request == before.request {
            own.request.clone_from(&after.request);
        }
    }
}

/// Does nothing if the table was dropped, or has these already.
pub(crate) fn set_pending(edit: &mut Edit, id: TableId, indexes: Vec<Arc<Index>>) {
    if let Some(stored) = edit.state.table_by_id(id).filter(|table| table.partitioning.pending != indexes) {
        let mut table = Table::clone(stored);
        table.partitioning.pending = indexes;
        store(edit, table);
    }
}
