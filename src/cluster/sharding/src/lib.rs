//! Keeps the tables that earlier releases have divided into ranges of keys readable, until they are converted.
//!
//! Each server has all their keys and index entries, but [stubs](photondb_storage::stub) in place of the documents of other
//! servers' ranges. This crate fetches those documents for readers, and *backfills* the ones that a
//! [`ShardMap`](photondb_table::ShardMap) gives to this server. It creates no stubs. Each server regularly reports the ranges that it
//! lacks, from which a server of the last release also decides what it may evict.
//!
//! Invariants:
//!
//! * A report only names a state that is durable.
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

pub use backfills::Backfill;
pub use condition::{Removal, ShardCondition};
pub use engine::ShardedEngine;
pub use hand_back::hand_back;
pub use rescue::rescue_documents;
pub use sharding::{CallSize, IndexOf, Network, Sharding, ShardingOptions};
pub use threads::ShardingThreads;
