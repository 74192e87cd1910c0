//! What a replica reports about the cluster.

use crate::log::EntryId;
use crate::member::Members;

/// The role of a server.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Role {
    /// No leader is known.
    #[default]
    Unknown,
    /// Another server leads.
    Follower {
        /// Its number.
        leader: u64,
    },
    /// This server leads and has applied all earlier changes.
    Leader {
        /// The term of its leadership.
        term: u64,
    },
}

/// The state of a cluster, as one of its servers sees it.
#[derive(Clone, Debug, Default)]
pub struct Status {
    /// The number of this server.
    pub own: u64,
    /// Its role.
    pub role: Role,
    /// Whether the others have elected this server. It leads as soon as it has applied all earlier changes. If
    /// a majority lacks data, that needs copies of this server's data first.
    pub is_elected: bool,
    /// Whether it has lost entries that it may have acknowledged. It only votes for servers that have them.
    pub has_forgotten: bool,
    /// Whether a leader has revealed such a loss since the start. This stays set after it has caught up.
    pub was_restored: bool,
    /// Whether it waits for a [`Verdict`](crate::Verdict).
    pub is_unverified: bool,
    /// The last entry of its log at the start. `None` if it had no usable log, or already knew of a loss.
    pub opened: Option<u64>,
    /// The last committed entry that is durable in its log. No crash makes the log end before that.
    pub kept: u64,
    /// Whether it has stopped with [`ReplicaError::Diverged`](crate::ReplicaError::Diverged).
    pub has_diverged: bool,
    /// All servers.
    pub members: Members,
    /// The last entry of its log.
    pub last: EntryId,
    /// The last committed entry.
    pub committed: u64,
    /// The last applied entry.
    pub applied: u64,
    /// The other servers, if this one leads.
    pub followers: Vec<Follower>,
    /// The follower that should take over, because it is healthy and has a higher priority.
    pub successor: Option<u64>,
}

/// What the leader knows about another server.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Follower {
    /// Its number.
    pub number: u64,
    /// The last entry that it has stored.
    pub matched: u64,
    /// Whether it has answered recently.
    pub is_connected: bool,
    /// Whether its disk is full, so that it stores no changes.
    pub is_full: bool,
}
