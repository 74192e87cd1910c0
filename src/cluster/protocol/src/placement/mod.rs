//! Where the replicas of groups are: the steps by which the root's leader follows the settings of tables, rebuilds lost replicas,
//! and gives each server its share.
//!
//! Each step looks at the catalog and at an [`Observation`], so a new leader needs no notes of its predecessor. Invariants:
//!
//! * A move of a replica changes one member of one group, and only while that group has a leader and copies to no other server.
//! * A replica only moves to a server that its tags allow, and that has room for it.
//! * No server receives more than [`COPIES_PER_SERVER_MAX`] copies at once, and the cluster no more than [`COPIES_MAX`]. Healing
//!   counts only its own copies, and does not wait for tables that move.
//! * Nothing is balanced while a server is away, because it probably returns with its replicas.
//! * A table is only converted or split while no other one is being copied, and if the disks have room for it.
//! * Each balancing move makes the cluster more even, so they come to an end.

mod attraction;
mod cluster;
mod healer;
mod planner;
mod regrouping;
mod schedule;
mod settings;
mod votes;

use std::collections::BTreeMap;
use std::time::Duration;

use photondb_base::GroupId;
use photondb_catalog::ServerId;

pub use self::attraction::{Attraction, Distances, Traffic};
pub use self::healer::{Healer, Round};
pub use self::planner::{COPIES_MAX, COPIES_PER_SERVER_MAX, Obstacle, Reason, ReplicaMove};
pub use self::regrouping::{RangeCondition, Regrouped, regroup};
pub use self::schedule::{MoveOrder, MoveSchedule};
pub use self::settings::{Destination, begin_move, follow_settings, has_majority};
pub use self::votes::vote_to_suspend;

/// What the root's leader knows beside the catalog.
#[derive(Clone, Debug, Default)]
pub struct Observation {
    /// The time since any fixed moment.
    pub now: Duration,
    /// All servers.
    pub servers: BTreeMap<ServerId, ServerReport>,
    /// The groups that have a leader.
    pub groups: BTreeMap<GroupId, GroupReport>,
}

/// What a server has last said about itself.
#[derive(Clone, Debug, Default)]
pub struct ServerReport {
    /// For how long it has said nothing, if it is overdue.
    pub silence: Option<Duration>,
    /// How much its disk can still take. `None` if that is unknown.
    pub room_bytes: Option<u64>,
    /// The groups whose replica it keeps failing to copy or to open.
    pub failing: Vec<GroupId>,
}

/// A group as its leader sees it.
#[derive(Clone, Debug, Default)]
pub struct GroupReport {
    /// Its members in Raft, which follow those in the catalog.
    pub members: Vec<Member>,
    /// The estimated size of its rows and indexes.
    pub bytes: u64,
}

/// A member of a group.
#[derive(Clone, Copy, Debug)]
pub struct Member {
    /// Its server.
    pub server: ServerId,
    /// Whether it counts towards the majority.
    pub votes: bool,
    /// Whether it has the data, and follows closely.
    pub is_ready: bool,
}

impl GroupReport {
    fn is_ready(&self, server: ServerId) -> bool {
        self.members.iter().any(|member| member.server == server && member.is_ready)
    }

    fn votes(&self, server: ServerId) -> bool {
        self.members.iter().any(|member| member.server == server && member.votes)
    }
}
