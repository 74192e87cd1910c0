//! Why a server cannot run queries that need the latest state of its cluster.

use photondb_reql::ReqlError;
use photondb_wire::{Cause, QueryError};

use crate::effects::{Effects, effects};

/// It begins with what RethinkDB reports without a majority.
const NO_LEADER: &str = "The primary replica isn't connected to a quorum of replicas. The cluster has no leader that this server can reach, so the query was not run. Either half of the servers or more are down, or this one is cut off from them. `photondb cluster status` at another server shows which.";
const CUT_OFF: &str = "This server is cut off from the leader of its cluster, so the query was not run. Use another server, and check the network and the addresses of the servers.";
const BEHIND: &str = "This server has not caught up with the leader of its cluster yet, so the query was not run. Use another server, or try again later.";

/// Why a query has waited in vain.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outage {
    /// None of the servers that this one reaches leads.
    NoLeader,
    /// There is a leader, but one of the two does not reach the other.
    CutOff,
    /// This server lacks changes of the leader.
    Behind,
}

impl Outage {
    /// The error for a request that was not run.
    pub fn error(self, request: &[u8]) -> QueryError {
        let operation = if effects(request) == Effects::Some { "write" } else { "read" };
        let reason = match self {
            Self::NoLeader => NO_LEADER,
            Self::CutOff => CUT_OFF,
            Self::Behind => BEHIND,
        };
        let cause = if self == Self::NoLeader { Cause::NoLeader } else { Cause::NotCurrent };
        QueryError::new(ReqlError::op_failed(format!("Cannot perform {operation}: {reason}")), cause)
    }
}
