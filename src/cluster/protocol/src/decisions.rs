//! The decisions that the root logs, and what its leader knows about them beyond the log.

use std::collections::{BTreeMap, BTreeSet};

use photondb_base::GroupId;
use photondb_storage::{Batch, Direction, KeyRange, Operation, Snapshot, TreeId, last_pushed, pushed_number};

use crate::records::maintenance;
use crate::{CommitId, Decision, Decisions, Result, decoded, encoded};

/// The tree of the root with the decisions, in their order. Each is the id of a commit and its groups.
const DECISIONS: TreeId = TreeId(13);

/// The decisions in a snapshot of the root. They are few, because each is removed soon after its groups have applied it.
#[derive(Default)]
pub struct DecisionLog(Vec<Entry>);

struct Entry {
    decision: Decision,
    groups: Vec<GroupId>,
}

impl DecisionLog {
    /// Reads them.
    pub fn load(root: &dyn Snapshot) -> Result<Self> {
        let mut entries = Vec::new();
        let mut cursor = root.range(DECISIONS, KeyRange::all(), Direction::Forward);
        while let Some((key, value)) = cursor.next()? {
            let (commit, groups) = decoded(value)?;
            entries.push(Entry { decision: Decision { number: pushed_number(&key), commit }, groups });
        }
        Ok(Self(entries))
    }

    /// The number of the last decision in a snapshot of the root.
    pub fn last_in(root: &dyn Snapshot) -> Result<u64> {
        Ok(last_pushed(root, DECISIONS)?)
    }

    /// Adds the decision about a commit that all its groups have prepared. It takes effect if the root logs the batch.
    pub fn add(batch: &mut Batch, commit: CommitId, groups: &[GroupId]) {
        batch.push(DECISIONS, &encoded(&(commit, groups.to_vec())));
    }

    /// The decision that an operation in the log of the root makes, if it does, with its groups.
    pub fn made_by(operation: &Operation) -> Result<Option<(Decision, Vec<GroupId>)>> {
        let Operation::Put { tree: DECISIONS, key, value } = operation else { return Ok(None) };
        let (commit, groups) = decoded(value.clone())?;
        Ok(Some((Decision { number: pushed_number(key), commit }, groups)))
    }

    /// A batch that changes nothing, but takes a place in the log.
    pub(crate) fn empty_entry() -> Batch {
        let mut batch = maintenance();
        batch.delete(DECISIONS, 0_u64.to_be_bytes());
        batch
    }

    /// Those that concern a group.
    pub fn of_group(&self, group: GroupId) -> Decisions {
        let entries = self.0.iter().filter(|entry| entry.groups.contains(&group));
        Decisions {
            through: self.0.last().map_or(0, |entry| entry.decision.number),
            entries: entries.map(|entry| entry.decision).collect(),
        }
    }

    pub(crate) fn number_of(&self, commit: CommitId) -> Option<u64> {
        self.0.iter().find(|entry| entry.decision.commit == commit).map(|entry| entry.decision.number)
    }
}

/// What the root's leader knows beyond the log. A commit without a decision is aborted, unless it is running here.
#[derive(Default)]
pub struct Ledger {
    running: BTreeSet<CommitId>,
    /// For each group, the number up to which it has applied its decisions.
    applied: BTreeMap<GroupId, u64>,
}

impl Ledger {
    /// Notes that a commit or a fence has begun. Groups that ask about it keep waiting.
    pub fn begin(&mut self, id: CommitId) {
        self.running.insert(id);
    }

    /// Notes that its decision has been proposed, or never will be.
    pub fn end(&mut self, id: CommitId) {
        self.running.remove(&id);
    }

    pub(crate) fn is_running(&self, id: CommitId) -> bool {
        self.running.contains(&id)
    }

    /// Must be called when a term begins, because numbers can repeat after an emergency repair.
    pub fn forget_acknowledgements(&mut self) {
        self.applied.clear();
    }

    pub(crate) fn on_applied(&mut self, group: GroupId, through: u64) {
        let applied = self.applied.entry(group).or_default();
        *applied = through.max(*applied);
    }

    pub(crate) fn has_applied(&self, group: GroupId, decision: Decision) -> bool {
        self.applied.get(&group).is_some_and(|applied| *applied >= decision.number)
    }

    fn lacking(&self, entry: &Entry) -> impl Iterator<Item = GroupId> {
        entry.groups.iter().copied().filter(|group| !self.has_applied(*group, entry.decision))
    }

    /// The groups that have not acknowledged all their decisions.
    pub(crate) fn lagging_groups(&self, log: &DecisionLog) -> BTreeSet<GroupId> {
        log.0.iter().flat_map(|entry| self.lacking(entry)).collect()
    }

    /// Adds to a batch the removal of the decisions that all their groups have applied.
    pub fn remove_applied(&self, log: &DecisionLog, batch: &mut Batch) {
        // The last one stays, because it numbers the next.
        for entry in log.0.iter().rev().skip(1) {
            if self.lacking(entry).next().is_none() {
                batch.delete(DECISIONS, entry.decision.number.to_be_bytes());
            }
        }
    }
}
