//! Merges the log of the root with the [row logs](crate::row_log) of the groups, for an increment of a backup.
//!
//! A restore may end after any item, so every prefix of the result must be a state without half a transaction, in which each
//! commit has those that it has read. Times only order what is independent, because the clocks of servers differ:
//!
//! * The rows of a joint commit become a part of the record with its decision.
//! * Whatever a group has logged before it prepared a commit precedes that record, and what follows its rows there comes later.
//! * The rows of a table follow the record that has made a group its home, and precede the one that ends this.
//!
//! Both ends must be cuts: states in which each group has applied exactly the decisions that the root has.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use photondb_base::{BrokenInvariant, GroupId, TableId, invariant};
use photondb_storage::{Batch, TreeId};
use photondb_table::TableError;

use crate::Decision;
use crate::row_log::{RowChange, RowEntry};

type Result<T, E = MergeError> = std::result::Result<T, E>;

/// Why a merge cannot go on.
#[derive(Debug)]
pub enum MergeError {
    /// A row log cannot be read at the moment.
    Unreadable(TableError),
    /// The logs do not fit together. Only the backup is in doubt, so no server stops for this.
    Broken(BrokenInvariant),
}

impl From<BrokenInvariant> for MergeError {
    fn from(broken: BrokenInvariant) -> Self {
        Self::Broken(broken)
    }
}

/// The row logs between two cuts.
pub trait RowLogs {
    /// The next entries of a group, with their indexes. Empty at its end.
    fn read(&mut self, group: GroupId) -> Result<Vec<(u64, RowEntry)>, TableError>;
}

/// Where the documents of a partitioned table are.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Home {
    /// Their tree.
    pub tree: TreeId,
    /// The groups.
    pub groups: Vec<GroupId>,
}

/// What a record of the root means for the groups.
#[derive(Clone, Debug, Default)]
pub struct RootRecord {
    /// When it was proposed, in milliseconds since 1970.
    pub time_ms: Option<u64>,
    /// The version that it gives the catalog.
    pub catalog: Option<u64>,
    /// Its decisions, each with its groups.
    pub decisions: Vec<(Decision, Vec<GroupId>)>,
    /// The tables that it stores or drops, with their homes afterwards.
    pub homes: Vec<(TableId, Option<Home>)>,
    /// If it stores a cut, the index of each group there.
    pub cut: Vec<(GroupId, u64)>,
}

/// An item of the merged log.
#[derive(Debug)]
pub enum Step {
    /// A commit within one group.
    Local {
        /// When it was made.
        time_ms: u64,
        /// Its documents.
        rows: Batch,
    },
    /// The record of the root, with the documents of its joint commits.
    Record(Batch),
}

/// The state of a merge. For each record of the root, the caller [begins](Merge::begin) it, and takes [steps](Merge::step) until
/// the record itself is the next item. After the last one, it takes the [rest](Merge::rest).
pub struct Merge<L> {
    logs: L,
    queues: BTreeMap<GroupId, Queue>,
    homes: BTreeMap<TableId, Home>,
    /// The groups of each tree in `homes`.
    groups_of: BTreeMap<TreeId, Vec<GroupId>>,
    catalog: u64,
    record: RootRecord,
    joint_rows: Batch,
}

/// The entries of a group that have been read, and are not merged yet.
#[derive(Default)]
struct Queue {
    entries: VecDeque<(u64, RowEntry)>,
    has_ended: bool,
    /// The entries up to this index must precede the current record.
    due: u64,
    /// The first entry that has applied a decision of that record. It and the later ones follow it, whatever their times say.
    following: Option<u64>,
}

impl Queue {
    /// The entry at a position, which is at most the number of those that were read.
    fn get(
        &mut self,
        position: usize,
        group: GroupId,
        logs: &mut impl RowLogs,
    ) -> Result<Option<&(u64, RowEntry)>> {
        if position == self.entries.len() && !self.has_ended {
            let more = logs.read(group).map_err(MergeError::Unreadable)?;
            self.has_ended = more.is_empty();
            self.entries.extend(more);
        }
        Ok(self.entries.get(position))
    }
}

impl<L: RowLogs> Merge<L> {
    /// Starts at a cut with a version of the catalog and its homes. `groups` are all that are a home at any time of the merge.
    pub fn new(logs: L, groups: BTreeSet<GroupId>, catalog: u64, homes: BTreeMap<TableId, Home>) -> Self {
        Self {
            logs,
            queues: groups.into_iter().map(|group| (group, Queue::default())).collect(),
            groups_of: homes.values().map(|home| (home.tree, home.groups.clone())).collect(),
            homes,
            catalog,
            record: RootRecord::default(),
            joint_rows: Batch::new(),
        }
    }

    /// Whether a tree has the documents of a partitioned table, after the last record that was passed.
    pub fn is_partitioned(&self, tree: TreeId) -> bool {
        self.groups_of.contains_key(&tree)
    }

    /// Finds out what must precede the next record of the root.
    pub fn begin(&mut self, record: RootRecord) -> Result<()> {
        for (decision, groups) in &record.decisions {
            for group in groups {
                self.take_joint_rows(*decision, *group)?;
            }
        }

        for (table, next) in &record.homes {
            if let Some(former) =
                self.homes.get(table).filter(|former| Some(*former) != next.as_ref()).cloned()
            {
                for group in former.groups {
                    self.require_last_rows(former.tree, group)?;
                }
            }
        }

        for (group, index) in &record.cut {
            self.queues.entry(*group).and_modify(|queue| queue.due = queue.due.max(*index));
        }
        self.record = record;
        Ok(())
    }

    /// Moves the rows of a joint commit from the entry that has applied them to the record with its decision.
    fn take_joint_rows(&mut self, decision: Decision, group: GroupId) -> Result<()> {
        let queue = self.queues.entry(group).or_default();
        let mut position = 0;
        let rows = loop {
            let is_logged = queue.get(position, group, &mut self.logs)?.is_some();
            check_is_logged(is_logged, decision, group)?;

            let (index, entry) = &mut queue.entries[position];
            if entry.prepared.contains(&decision.commit) {
                queue.due = queue.due.max(*index);
            }
            if let Some(found) = entry.applied.iter().position(|(number, _)| *number == decision.number) {
                queue.following = queue.following.into_iter().chain([*index]).min();
                break entry.applied.remove(found).1;
            }
            position += 1;
        };

        // An expiry can delete a row that a prepared commit has locked.
        let keys: BTreeSet<_> = rows.iter().map(|(tree, key, _)| (tree, key)).collect();
        let has_same_row =
            |entry: &RowEntry| entry.local.iter().any(|(tree, key, _)| keys.contains(&(tree, key)));
        if let Some((index, _)) = queue.entries.range(..position).rfind(|(_, entry)| has_same_row(entry)) {
            queue.due = queue.due.max(*index);
        }

        add_rows(&mut self.joint_rows, rows, group, &self.groups_of);
        Ok(())
    }

    /// Makes all changes of a tree in its former home precede the record that ends it.
    fn require_last_rows(&mut self, tree: TreeId, group: GroupId) -> Result<()> {
        let queue = self.queues.entry(group).or_default();
        for position in 0.. {
            let Some((index, entry)) = queue.get(position, group, &mut self.logs)? else { break };
            // A move has fenced the table before either. Only the writes to a dropped one can go on for a moment.
            if entry.catalog > self.catalog || !entry.applied.is_empty() {
                break;
            }
            if entry.local.iter().any(|(changed, ..)| *changed == tree) {
                let index = *index;
                queue.due = queue.due.max(index);
            }
        }
        Ok(())
    }

    /// The next item, up to the record that was begun.
    pub fn step(&mut self) -> Result<Step> {
        let limit_ms = self.record.time_ms;
        if let Some((time_ms, rows)) =
            self.next_local(|time_ms| limit_ms.is_some_and(|limit| time_ms <= limit))?
        {
            // With a later time, it is known to precede the record nevertheless.
            return Ok(Step::Local { time_ms: limit_ms.map_or(time_ms, |limit| limit.min(time_ms)), rows });
        }
        self.check_none_is_due()?;

        let RootRecord { catalog, homes, .. } = std::mem::take(&mut self.record);
        self.queues.values_mut().for_each(|queue| queue.following = None);
        self.catalog = catalog.unwrap_or(self.catalog);
        for (table, home) in homes {
            if let Some(former) = self.homes.remove(&table) {
                self.groups_of.remove(&former.tree);
            }
            if let Some(home) = home {
                self.groups_of.insert(home.tree, home.groups.clone());
                self.homes.insert(table, home);
            }
        }
        Ok(Step::Record(std::mem::take(&mut self.joint_rows)))
    }

    /// The next commit after the last record, with its time.
    pub fn rest(&mut self) -> Result<Option<(u64, Batch)>> {
        let next = self.next_local(|_| true)?;
        if next.is_none() {
            self.check_is_complete()?;
        }
        Ok(next)
    }

    /// The earliest commit that waits for no record of the root, and is due or early enough.
    fn next_local(&mut self, is_early: impl Fn(u64) -> bool) -> Result<Option<(u64, Batch)>> {
        loop {
            let mut earliest = None;
            for (&group, queue) in &mut self.queues {
                let (due, following) = (queue.due, queue.following.unwrap_or(u64::MAX));
                if let Some((index, entry)) = queue.get(0, group, &mut self.logs)?
                    && entry.catalog <= self.catalog
                    && entry.applied.is_empty()
                    && (*index <= due || *index < following && is_early(entry.time_ms))
                    && earliest.is_none_or(|(time_ms, _)| entry.time_ms < time_ms)
                {
                    earliest = Some((entry.time_ms, group));
                }
            }

            let Some((time_ms, group)) = earliest else { return Ok(None) };
            let mut rows = Batch::new();
            if let Some((_, entry)) = self.queues.get_mut(&group).and_then(|queue| queue.entries.pop_front())
            {
                add_rows(&mut rows, entry.local, group, &self.groups_of);
            }
            if !rows.is_empty() {
                return Ok(Some((time_ms, rows)));
            }
        }
    }

    fn check_none_is_due(&self) -> Result<(), BrokenInvariant> {
        for (group, queue) in &self.queues {
            let is_due = queue.entries.front().is_some_and(|(index, _)| *index <= queue.due);
            invariant!(!is_due, "what group {group} has logged before a record of the root can precede it");
        }
        Ok(())
    }

    fn check_is_complete(&self) -> Result<(), BrokenInvariant> {
        // A former home is read beyond the cut.
        for group in self.groups_of.values().flatten() {
            let is_empty = self.queues.get(group).is_none_or(|queue| queue.entries.is_empty());
            invariant!(is_empty, "all changes of group {group} up to a cut are merged");
        }
        Ok(())
    }
}

fn check_is_logged(is_logged: bool, decision: Decision, group: GroupId) -> Result<(), BrokenInvariant> {
    invariant!(is_logged, "group {group} has applied decision {} before the next cut", decision.number);
    Ok(())
}

/// Leaves out the rows of a table that was dropped, or has another home.
fn add_rows(
    batch: &mut Batch,
    rows: Vec<RowChange>,
    group: GroupId,
    groups_of: &BTreeMap<TreeId, Vec<GroupId>>,
) {
    for (tree, key, value) in rows {
        if groups_of.get(&tree).is_some_and(|groups| groups.contains(&group)) {
            match value {
                Some(value) => batch.put(tree, key, value),
                None => batch.delete(tree, key),
            }
        }
    }
}
