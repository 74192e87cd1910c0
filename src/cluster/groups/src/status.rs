//! The state of groups and moves, for the system tables.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use photondb_base::TableId;
use photondb_catalog::ServerId;
use photondb_table::TableSizes;

use crate::director::moves::RunningMove;
use crate::groups::Groups;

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

/// A replica that automatic sharding or a user is moving to another server.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct ReplicaMoveStatus {
    /// Its group.
    pub group: u64,
    /// The server that loses it.
    pub from: ServerId,
    /// The server that gets it.
    pub to: ServerId,
    /// The time since this leader has noticed the move.
    pub duration: Duration,
}

impl Groups {
    /// The moves of replicas, if this server leads a cluster with automatic sharding.
    pub fn replica_moves(&self) -> Vec<ReplicaMoveStatus> {
        self.director().map(|director| director.replica_moves(self)).unwrap_or_default()
    }

    /// The state of a group.
    pub fn status(&self, group: u64) -> GroupStatus {
        match self.leader(group) {
            None => GroupStatus {
                members: self.replicas(group).iter().map(|(server, _)| (*server, false)).collect(),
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
