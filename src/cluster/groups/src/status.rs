//! The state of groups and moves, for the system tables.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use photondb_base::{GroupId, TableId};
use photondb_catalog::ServerId;
use photondb_table::TableSizes;

use crate::director::ReplicaMoveStatus;
use crate::director::moves::RunningMove;
use crate::groups::Groups;
use crate::host::keeper::Keeper;

/// A group, according to the latest reports.
#[derive(Clone, Debug, Default)]
pub struct GroupStatus {
    /// The server that accepts its writes.
    pub leader: Option<ServerId>,
    /// The term of that leader.
    pub term: Option<u64>,
    /// Its members, and whether each follows the leader closely. Without a leader, those that are connected.
    pub members: Vec<(ServerId, bool)>,
    /// The size of each table.
    pub sizes: Vec<(TableId, TableSizes)>,
}

/// A table that the root's leader is moving.
#[derive(Clone, Debug)]
pub struct MoveStatus {
    /// The table.
    pub table: TableId,
    /// The number of rows that the current attempt has copied.
    pub rows_copied: u64,
    /// The time since the first attempt began.
    pub duration: Duration,
    /// Why the last one has failed.
    pub error: Option<String>,
}

/// A replica of this server that neither votes nor serves, because that could lose writes.
#[derive(Clone, Debug)]
pub struct HaltStatus {
    /// Its group.
    pub group: GroupId,
    /// The database and the name of one of its tables.
    pub table: String,
    /// Whether it has writes that its leader lacks. Otherwise, it has forgotten writes, and waits for a leader.
    pub has_diverged: bool,
}

impl Groups {
    /// The replicas of this server that are halted.
    pub fn halted_replicas(&self) -> Vec<HaltStatus> {
        let directory = self.peers.directory();
        let keepers = self.host.keepers.read().clone();
        let describe = |(group, keeper): (GroupId, Arc<Keeper>)| {
            let has_diverged = keeper.has_diverged();
            let has_forgotten = keeper.hosted().is_some_and(|hosted| hosted.has_forgotten());
            let is_halted = has_diverged || has_forgotten && self.peers.leader(group).is_none();
            let table = directory.table_name(group)?;
            is_halted.then_some(HaltStatus { group, table, has_diverged })
        };
        keepers.into_iter().filter_map(describe).collect()
    }

    /// The groups whose replicas this server keeps failing to copy or to open.
    pub fn failing_replicas(&self) -> Vec<GroupId> {
        let keepers = self.host.keepers.read();
        keepers.iter().filter(|(_, keeper)| keeper.is_failing()).map(|(group, _)| *group).collect()
    }

    /// The moves of replicas, if this server leads a cluster with automatic sharding.
    pub fn replica_moves(&self) -> Vec<ReplicaMoveStatus> {
        self.director().map(|director| director.replica_moves(&self.peers)).unwrap_or_default()
    }

    /// The state of a group.
    pub fn status(&self, group: GroupId) -> GroupStatus {
        match self.peers.leader(group) {
            None => GroupStatus {
                members: self.peers.replicas(group).iter().map(|(server, _)| (*server, false)).collect(),
                ..GroupStatus::default()
            },
            Some((leader, report)) => GroupStatus {
                leader: Some(leader),
                term: Some(report.last.0),
                members: report
                    .members
                    .iter()
                    .map(|member| (ServerId(member.server), member.is_ready))
                    .collect(),
                sizes: report.figures.to_vec(),
            },
        }
    }

    /// The moves that this server runs.
    pub fn moves(&self) -> Vec<MoveStatus> {
        let describe = |(table, running): (&TableId, &Arc<RunningMove>)| MoveStatus {
            table: *table,
            rows_copied: running.rows_copied.load(Ordering::Relaxed),
            duration: running.begun.elapsed(),
            error: running.error.lock().clone(),
        };
        self.director()
            .map(|director| director.moves.lock().iter().map(describe).collect())
            .unwrap_or_default()
    }
}
