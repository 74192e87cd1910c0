//! The Raft groups of partitioned tables.
//!
//! The *root* is the group of all servers, with the catalog. Each shard of a partitioned table is a further group with its own
//! engine and log. On every server, `host` runs the replicas that the catalog assigns to it, and `router` sends the operations of
//! queries to the groups. The root's leader also runs the `director`, which moves tables and replicas. All three
//! reach other servers through `peers`. The host uses the router for copies, and the director uses both.
//!
//! The steps of calls, views, commits and moves are in `photondb-protocol`. This crate gives them engines, threads and messages.
//!
//! Invariants:
//!
//! * A group that does not answer is an error, never a shorter result.
//! * Files that may have the only copy of a write are set aside, and never deleted.
//! * A group accepts a write only for the version of the table that it has logged.
//! * A view reads a table only in the groups that its snapshot of the root names.
//! * A feed receives each change of a group once and in order, or ends with an error.
//!
//! Does not know about: queries, permissions, connections. Its messages may be lost, but keep their order within a [`Lane`].

#![deny(missing_docs)]

mod answers;
mod blocking;
mod calls;
mod director;
mod directory;
mod environment;
mod gossip;
mod groups;
mod host;
mod memory;
mod message;
mod peers;
mod ranked;
mod readiness;
mod router;
mod statistics;
mod status;

pub use director::{Departure, ReplicaMoveStatus};
pub use environment::{Environment, Lane, RootLeader};
pub use groups::Groups;
pub use host::stored::{StoredGroups, open_to_check};
pub use memory::{LOG_CACHE_BYTES, MemoryShare};
pub use message::is_well_formed;
pub use readiness::{GroupHealth, GroupReadiness};
pub use router::Router;
pub use status::{GroupStatus, HaltStatus, MoveStatus};

type Result<T, E = photondb_table::TableError> = std::result::Result<T, E>;
