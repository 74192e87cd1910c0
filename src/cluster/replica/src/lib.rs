//! Replication: keeps the trees of an engine identical on all servers of a cluster.
//!
//! Every change is an entry of a Raft log. [`ReplicatedEngine`] proposes the changes of the leader,
//! and each server applies them to its own engine once a majority has stored them. The library `raft`
//! decides which server leads and which entries are committed. [`Node`] adds everything else that has to be
//! decided, and is a state machine: it has no threads, clock, disk or connections, so a simulation can
//! run many of them. [`Replica`] is a node with threads.
//!
//! Invariants:
//!
//! * A change takes effect only after a majority of the servers has stored it durably.
//! * A leader evaluates nothing before it has applied all changes of earlier leaders. Changes that were
//!   evaluated in an earlier term are refused, because other changes may have happened in between. No
//!   server proposes changes that another one has evaluated.
//! * A leader answers reads only while no other server can have been elected.
//! * A server votes and acknowledges only what is durable on its disk.
//! * A server that knows that it has lost acknowledged entries helps to elect no leader that lacks them.
//!
//! Does not know about: what keys and values mean, networks, how servers join.

mod apply;
mod driver;
mod elections;
mod engine;
mod error;
mod format;
mod liveness;
mod log;
mod member;
mod node;
mod progress;
mod proposals;
mod reads;
mod recovery;
mod repair;
mod replica;
mod save;
mod threads;
mod upkeep;
mod workers;

pub use apply::{Applied, Applier, Committed, assign_cluster_id, cluster_id, is_removed};
pub use engine::ReplicatedEngine;
pub use error::ReplicaError;
pub use format::upgrade_log;
pub use liveness::is_about_leadership;
pub use log::EntryId;
pub use member::{Member, Members};
pub use node::{Node, NodeOptions, Ready, Refusal, TICK};
pub use progress::{Follower, Role, Status};
pub use reads::Lease;
pub use repair::Repair;
pub use replica::{Links, Replica, ReplicaOptions};
pub use save::Save;
