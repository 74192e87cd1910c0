//! A Raft group as one server sees it.

use std::fmt;
use std::time::Duration;

/// How long a request waits for a leader, or for its changes.
pub const LEADER_TIMEOUT: Duration = Duration::from_secs(10);

/// It begins with what RethinkDB reports without a majority.
const NO_LEADER: &str = "The primary replica isn't connected to a quorum of replicas. The cluster has no leader that this server can reach, so the query was not run. Either half of the servers or more are down, or this one is cut off from them. `photondb cluster status` at another server shows which.";
const CUT_OFF: &str = "This server is cut off from the leader of its cluster, so the query was not run. Use another server, and check the network and the addresses of the servers.";
const BEHIND: &str = "This server has not caught up with the leader of its cluster yet, so the query was not run. Use another server, or try again later.";
const SECOND_DATABASE: &str = "Another cluster takes this server for its member, so it has probably lost its directory, and the query was not run. Use another server. Stop this one, move its directory away, and start it with --join.";

/// A Raft group as one server sees it. The default is that of a server that knows nothing about the group.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct GroupState {
    /// Which server accepts writes.
    pub leader: Leadership,
    /// This server's copy of the data.
    pub replica: ReplicaState,
    /// Whether there has been no leader for longer than an election takes. It stays set for a moment after an election.
    pub is_majority_lost: bool,
    /// Whether a leader answers this server, but does not reach it.
    pub is_cut_off: bool,
    /// Whether the replica certainly has the current catalog and credentials.
    pub has_catalog_lease: bool,
    /// Whether this server has founded the group in the place of one whose data it has lost.
    pub is_second_database: bool,
}

/// Which server accepts the writes of a group.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Leadership {
    /// This one.
    Here,
    /// Another one.
    Elsewhere,
    /// There is none, or it is not known.
    #[default]
    Unknown,
}

/// A server's copy of the data of a group.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ReplicaState {
    /// It applies the leader's changes without a long delay.
    Following,
    /// It would take long to catch up.
    Behind,
    /// The server has none.
    #[default]
    Absent,
}

/// Why a request cannot run. It is displayed as a message for the client.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outage {
    /// None of the servers that this one reaches leads.
    NoLeader,
    /// There is a leader, but one of the two does not reach the other.
    CutOff,
    /// This server lacks changes of the leader.
    Behind,
    /// This server has lost the data of its cluster, and has founded another one.
    SecondDatabase,
}

impl GroupState {
    /// Why a request that needs the leader or its changes cannot run.
    pub fn outage(self) -> Outage {
        match (self.leader, self.replica) {
            (Leadership::Elsewhere, ReplicaState::Behind) => Outage::Behind,
            (Leadership::Elsewhere, ReplicaState::Following) => Outage::CutOff,
            (Leadership::Unknown, _) if self.is_cut_off => Outage::CutOff,
            _ => Outage::NoLeader,
        }
    }

    /// Whether the replica runs reads. Without a leader, it has to run those that accept old data.
    pub(crate) fn reads_from_replica(self) -> bool {
        match self.leader {
            Leadership::Here => false,
            Leadership::Elsewhere => self.replica == ReplicaState::Following,
            Leadership::Unknown => self.replica != ReplicaState::Absent,
        }
    }
}

impl fmt::Display for Outage {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            Self::NoLeader => NO_LEADER,
            Self::CutOff => CUT_OFF,
            Self::Behind => BEHIND,
            Self::SecondDatabase => SECOND_DATABASE,
        })
    }
}
