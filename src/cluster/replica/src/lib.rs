//! Replication: keeps the trees of an engine identical on all servers of a cluster.
//!
//! Every change is an entry of a Raft log. [`ReplicatedEngine`] proposes the changes of the leader,
//! and each server applies them to its own engine once a majority has stored them. The library `raft`
//! decides which server leads and which entries are committed. [`Node`] adds everything else that has to be
//! decided, and is a state machine: it has no threads, clock, disk or connections, so a simulation can
//! run many of them. [`Replica`] runs a node on a server.
//!
//! Invariants:
//!
//! * A change takes effect only after a majority of the servers has stored it durably.
//! * A leader evaluates nothing before it has applied all changes of earlier leaders. Changes that were
//!   evaluated in an earlier term are refused, because other changes may have happened in between. No
//!   server proposes changes that another one has evaluated.
//! * A leader answers reads only while no other server can have been elected.
//! * A follower that has acknowledged an entry learns of its commit without a further write, even if heartbeats stall.
//! * A server votes and acknowledges only what is durable on its disk.
//! * A server that knows that it has lost acknowledged entries helps to elect no leader that lacks them.
//! * The only voter does not start without its log. Only a repair gives up the entries in it.
//!
//! Does not know about: what keys and values mean, networks, how servers join.
//!
//! # Catching up
//!
//! New servers get a copy of all trees in the format of backups, and then the log after it. So does a server whose next
//! entry the leader has removed. Heartbeats name the last entry that their receiver has acknowledged, which reveals a
//! directory that was restored from a snapshot. Such a server helps to elect no leader without that entry, and catches
//! up (`src/cluster/replica/src/recovery.rs`).
//!
//! # Threads and batches
//!
//! The node says what to store, send and apply. It has no thread: whichever thread brings a message, a proposal or a result
//! calls it (`runner`). Storing the log, applying changes and syncing them are jobs for a pool that all replicas of the process
//! share (`pool`). So the node never waits for a disk, and a slow or full disk does not cause an election. Logs in the same
//! engine ([`LogStore`]) share one job, and its syncs.
//!
//! Changes that arrive while others are being replicated become one entry of the log, because entries, messages and syncs
//! cost more than the changes themselves. For the same reason, the next entry waits for the writers whose changes were just
//! committed: at most as long as that commit took, within 0.8 to 4 ms.
//!
//! A short write of one document needs no thread while it is replicated. It runs on the task of its connection and only
//! stages its batch (`storage::StagedWrite`), which is proposed when the query is complete. The row counts as in flight
//! until then, and the thread that applies the batch sends the response. If the query reads or writes again, or needs a
//! lock that is taken, it starts again on a thread of its own, like all other writes: the threads of the network must
//! not wait, because they carry the messages that end the waiting.

mod apply;
mod catalog_lease;
mod driver;
mod elections;
mod engine;
mod error;
mod followed_engine;
mod format;
mod liveness;
mod log;
mod log_store;
mod member;
mod node;
mod pool;
mod priority;
mod progress;
mod proposals;
mod reads;
mod recovery;
mod repair;
mod replica;
mod runner;
mod save;
mod upkeep;
mod workers;

pub use apply::{Applied, Applier, Committed, applied_index, assign_cluster_id, cluster_id, is_removed};
pub use catalog_lease::{CATALOG_LEASE, CatalogLease, LeaseHolders, LeaseRequest};
pub use engine::{Admission, Permit, ReplicatedEngine};
pub use error::ReplicaError;
pub use followed_engine::{BatchFollower, FollowedEngine};
pub use format::upgrade_log;
pub use liveness::is_about_leadership;
pub use log::EntryId;
pub use log_store::{LogStore, LogTrees};
pub use member::{Member, Members};
pub use node::{Node, NodeOptions, Ready, Refusal, TICK};
pub use priority::Priority;
pub use progress::{Follower, Role, Status};
pub use reads::Lease;
pub use recovery::{Verdict, check_log};
pub use repair::{Repair, begin_log};
pub use replica::{Links, Replica, ReplicaOptions, Upkeep};
pub use save::Save;
