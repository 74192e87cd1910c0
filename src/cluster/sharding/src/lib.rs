//! Sharding: each server of a cluster keeps only the documents of the shards that are placed on it.
//!
//! Every server applies every change, so all have the same keys and index entries. Afterwards, a server *evicts* the
//! documents of other servers' shards: it replaces them by [stubs](photondb_storage::stub). It *backfills* the documents of
//! shards that it has been given. Splitting, merging and moving shards only changes a
//! [`ShardMap`](photondb_table::ShardMap), which these two activities follow. The servers coordinate them by regular
//! reports, without a leader.
//!
//! Invariants:
//!
//! * A document is only evicted if all replicas of its shard have reported that they store this version durably, at a
//!   position of the log at which the same shard map applied.
//! * Stubs occur only in the ranges that [`STUB_RANGES`](photondb_storage::stub::STUB_RANGES) lists.
//! * A stub is only resolved to the document that it has replaced. So snapshots mean the same as on a single server.
//!
//! Does not know about: Raft, sockets, how the servers of a shard are chosen.

#![deny(missing_docs)]

mod answer;
mod backfills;
mod condition;
mod engine;
mod fetch;
mod gather;
mod hand_back;
mod key_set;
mod message;
mod mover;
mod reports;
mod rescue;
mod retention;
mod sharding;
mod threads;
mod writes;

pub use backfills::Backfill;
pub use condition::{Removal, ShardCondition};
pub use engine::ShardedEngine;
pub use hand_back::hand_back;
pub use rescue::rescue_documents;
pub use sharding::{CallSize, IndexOf, Network, Sharding, ShardingOptions};
pub use threads::ShardingThreads;
