//! A continuous backup of the whole run. It is merged at the end, and restored after each of its items.

use std::collections::{BTreeMap, BTreeSet};
use std::error::Error;
use std::sync::Arc;

use parking_lot::Mutex;
use photondb_base::{GroupId, LogPosition, TableId, TreeId};
use photondb_protocol::log_merge::{Home, Merge, MergeError, RootRecord, RowLogs, Step};
use photondb_protocol::records::Records;
use photondb_protocol::row_log::{self, ROW_LOG, RowEntry};
use photondb_protocol::{Decision, DecisionLog, ROOT_GROUP};
use photondb_replica::{BatchFollower, applied_index};
use photondb_storage::commit_time::stamped_time_ms;
use photondb_storage::{Batch, Direction, Engine, KeyRange, Operation, Snapshot, StorageError};

use super::catalog::{Catalog, ROOT_TABLE};
use super::deletes::RestoredToken;
use super::tables::{KEYS, Rows, TABLES, decode_row, with_absent};
use super::world::{GROUPS, World};
use super::{GroupMistake, Result};

/// Where the root has its decisions.
const DECISIONS: TreeId = TreeId(13);

type Checked<T = ()> = std::result::Result<T, Box<dyn Error>>;

/// What a backup needs beside the row logs.
#[derive(Default)]
pub(super) struct Backup {
    /// By their indexes.
    records: BTreeMap<u64, Record>,
    /// The index of the root, and those of [`GROUPS`].
    cuts: BTreeSet<(u64, Vec<u64>)>,
}

struct Record {
    meaning: RootRecord,
    batch: Batch,
}

/// Applies the entries of a replica as the store of a server does.
pub(super) struct Follower {
    group: GroupId,
    /// The last entry of the root.
    applied: Mutex<Option<Batch>>,
}

impl Follower {
    pub(super) fn new(group: GroupId) -> Arc<Self> {
        Arc::new(Self { group, applied: Mutex::default() })
    }

    /// Adds the entry that was applied last to the backup, if it is one of the root.
    pub(super) fn report(
        &self,
        backup: &mut Backup,
        before: &dyn Snapshot,
        after: &dyn Snapshot,
    ) -> Result<()> {
        let Some(batch) = self.applied.lock().take() else { return Ok(()) };
        let index = batch.operations().find_map(|operation| applied_index(&operation)).unwrap_or(0);
        if backup.records.contains_key(&index) {
            return Ok(());
        }

        let catalog = Catalog::load(after)?;
        let meaning = RootRecord {
            time_ms: batch.operations().find_map(|operation| stamped_time_ms(&operation)),
            catalog: Some(catalog.version),
            decisions: new_decisions(before, after)?,
            homes: homes(&catalog).into_iter().map(|(table, home)| (table, Some(home))).collect(),
            cut: Vec::new(),
        };
        backup.records.insert(index, Record { meaning, batch });
        Ok(())
    }
}

impl BatchFollower for Follower {
    fn apply(&self, engine: &dyn Engine, mut batch: Batch) -> Result<LogPosition, StorageError> {
        if self.group == ROOT_GROUP {
            *self.applied.lock() = Some(batch.clone());
        } else {
            row_log::extend(&mut batch, &Records::load(engine.snapshot().as_ref())?, || engine.snapshot())?;
        }
        engine.append(batch)
    }
}

/// They only get their numbers when they are applied.
fn new_decisions(before: &dyn Snapshot, after: &dyn Snapshot) -> Result<Vec<(Decision, Vec<GroupId>)>> {
    let known = DecisionLog::last_in(before)?;
    let mut decisions = Vec::new();
    let mut cursor = after.range(DECISIONS, KeyRange::all(), Direction::Forward);
    while let Some((key, value)) = cursor.next()? {
        let made = DecisionLog::made_by(&Operation::Put { tree: DECISIONS, key, value })?;
        decisions.extend(made.filter(|(decision, _)| decision.number > known));
    }
    Ok(decisions)
}

fn homes(catalog: &Catalog) -> BTreeMap<TableId, Home> {
    let partitioned = TABLES.into_iter().filter(|table| *table != ROOT_TABLE);
    partitioned
        .map(|table| (table.id(), Home { tree: table.tree(), groups: catalog.home(table).groups.clone() }))
        .collect()
}

/// The row logs between two cuts, in pages of one entry.
struct Logs(BTreeMap<GroupId, std::vec::IntoIter<(u64, RowEntry)>>);

impl RowLogs for Logs {
    fn read(&mut self, group: GroupId) -> Result<Vec<(u64, RowEntry)>> {
        Ok(self.0.get_mut(&group).and_then(Iterator::next).into_iter().collect())
    }
}

/// The rows of a single server that restores the backup.
struct Restore<'a> {
    world: &'a World,
    /// The final rows of the cluster.
    last: &'a Rows,
    rows: Rows,
    token: RestoredToken,
    catalog: u64,
    homes: BTreeMap<TableId, Home>,
}

impl Backup {
    pub(super) fn add_cut(&mut self, root: u64, indexes: Vec<u64>) {
        self.cuts.insert((root, indexes));
    }

    /// Restores all increments. `groups` are the final trees of [`GROUPS`].
    pub(super) fn check(&self, world: &World, groups: &[Arc<dyn Snapshot>], last: &Rows) -> Checked {
        let first = Catalog::first();
        let mut restore = Restore {
            world,
            last,
            rows: Rows::new(),
            token: RestoredToken::default(),
            catalog: first.version,
            homes: homes(&first),
        };

        let mut start = (0, vec![0; GROUPS.len()]);
        for end in self.cuts.iter().cloned().chain([(u64::MAX, vec![u64::MAX; GROUPS.len()])]) {
            // A server takes its cuts one by one, but those of different readers can cross.
            if start.1.iter().zip(&end.1).any(|(after, through)| after > through) {
                continue;
            }

            let mut logs = BTreeMap::new();
            for (position, group) in GROUPS.into_iter().enumerate() {
                let keys = row_log::keys(start.1[position], end.1[position]);
                logs.insert(group, entries(world, groups[position].as_ref(), keys)?.into_iter());
            }
            let records = self.records.iter().filter(|(index, _)| start.0 < **index && **index <= end.0);
            restore.increment(Logs(logs), records.map(|(_, record)| record))?;

            world.summary.borrow_mut().increments += 1;
            start = end;
        }

        let restored = with_absent(restore.rows, 0..KEYS);
        if restored != *last {
            return Err(format!(
                "the restored backup has other rows than the cluster: {restored:?}, not {last:?}"
            )
            .into());
        }
        Ok(())
    }
}

fn entries(world: &World, trees: &dyn Snapshot, keys: KeyRange) -> Checked<Vec<(u64, RowEntry)>> {
    let mut entries = Vec::new();
    let mut cursor = trees.range(ROW_LOG, keys, Direction::Forward);
    while let Some((key, value)) = cursor.next()? {
        let (index, mut entry) = row_log::decode(&key, value)?;
        if world.makes(GroupMistake::MergeByTime) {
            entry.local.extend(entry.applied.drain(..).flat_map(|(_, rows)| rows));
        }
        if world.makes(GroupMistake::MergeAcrossMoves) {
            entry.catalog = 0;
        }
        entries.push((index, entry));
    }
    Ok(entries)
}

impl Restore<'_> {
    fn increment<'a>(&mut self, logs: Logs, records: impl Iterator<Item = &'a Record>) -> Checked {
        let failed = |error: MergeError| format!("the merge of a backup fails: {error:?}");
        let mut merge = Merge::new(logs, GROUPS.into(), self.catalog, self.homes.clone());
        for Record { meaning, batch } in records {
            let mut meaning = meaning.clone();
            if self.world.makes(GroupMistake::MergeByTime) {
                meaning.decisions.clear();
            }
            self.catalog = meaning.catalog.unwrap_or(self.catalog);
            self.homes =
                meaning.homes.iter().filter_map(|(table, home)| Some((*table, home.clone()?))).collect();

            merge.begin(meaning).map_err(failed)?;
            let mut joint_rows = loop {
                match merge.step().map_err(failed)? {
                    Step::Local { rows, .. } => self.apply(rows)?,
                    Step::Record(joint_rows) => break joint_rows,
                }
            };
            joint_rows.extend(batch);
            self.apply(joint_rows)?;
        }

        while let Some((_, rows)) = merge.rest().map_err(failed)? {
            self.apply(rows)?;
        }
        Ok(())
    }

    /// Applies an item, after which a restore could end.
    fn apply(&mut self, batch: Batch) -> Checked {
        let mut has_changed = false;
        for operation in batch.into_operations() {
            if !self.token.apply(&operation)
                && let Operation::Put { tree, value, .. } = operation
                && TABLES.iter().any(|table| table.tree() == tree)
            {
                self.rows.extend([decode_row(value)]);
                has_changed = true;
            }
        }
        self.token.check()?;
        if !has_changed {
            return Ok(());
        }

        self.world.summary.borrow_mut().restored_states += 1;
        let rows = with_absent(self.rows.clone(), 0..KEYS);
        Ok(self.world.judge.borrow().check_restored(rows, self.last)?)
    }
}
