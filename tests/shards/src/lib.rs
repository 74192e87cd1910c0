//! Two kinds of databases whose documents could be on other servers, for the test suites.
//!
//! [`open_evicted`] is a server of a cluster that holds no replica: it reads every document as such a server does.
//!
//! [`open`] checks the byte form of operations, and that the evaluator makes no assumptions about its tables. Every
//! operation, row, change and snapshot is sent to its shards as bytes. The functions of queries are decoded and run there.
//!
//! The shards of a table are ranges of primary keys, whose bounds are within the data of the test suites.
//! Each shard has a storage engine of its own, in memory. Reads in the order of primary keys read one shard
//! after the other. Those in the order of an index, and searches for the best matches, merge the rows of all
//! shards. Each shard has its own statistics for text searches, so scores can differ from those of a single
//! shard. Unique indexes need a table with a single shard.
//!
//! Invariants: the two sides share no memory except for the messages. Functions that have no byte form run
//! on rows that are fetched. An acknowledged write is durable in its shard.
//!
//! Does not know about: how functions are evaluated, sockets.
//!
//! The binary `photondb-shards` serves the second kind, or the first if `PHOTONDB_EVICTED` is set, with the options of
//! `photondb serve`. So `PHOTONDB_BIN` can point other test suites at it.

mod bounds;
mod caller;
mod evicted;
mod feeds;
mod host;
#[cfg(test)]
mod hostile;
mod message;
mod reads;
mod streams;
mod tables;
mod writes;

use std::sync::Arc;

use photondb::{Database, DatabaseOptions, OpenError};
use photondb_storage::{DiskEngine, FetchCache, OpenOptions, SimulatedDisk};
use photondb_table::{LocalShards, LocalShardsOptions};

pub use bounds::Bounds;
pub use evicted::Calls;
use evicted::EvictingEngine;
pub use tables::ShardedTables;

/// Opens a database with sharded tables. Also returns these tables.
pub fn open(options: &DatabaseOptions, bounds: Bounds) -> Result<(Database, Arc<ShardedTables>), OpenError> {
    let mut opened = None;
    let database = Database::open_with_tables(options, |evaluator, clock| {
        let tables = ShardedTables::new(bounds, &evaluator, &clock);
        opened = Some(Arc::clone(&tables));
        tables
    })?;
    let tables = opened.expect("a database opens its tables");
    Ok((database, tables))
}

/// Opens a database that has only stubs of its documents, and caches none. Also returns how often it asks for them.
pub fn open_evicted(options: &DatabaseOptions) -> Result<(Database, Arc<Calls>), OpenError> {
    open_with_cache(options, None)
}

/// The same, with the cache that a server with a `--cache-size` in bytes has.
pub fn open_with_cache(
    options: &DatabaseOptions,
    cache_bytes: Option<u64>,
) -> Result<(Database, Arc<Calls>), OpenError> {
    let lender = |cache_bytes_max| {
        let disk = Arc::new(SimulatedDisk::new());
        DiskEngine::open(OpenOptions { cache_bytes_max, background: false, ..OpenOptions::new(disk) })
    };
    let cache =
        cache_bytes.map(lender).transpose()?.map(|engine| Arc::new(FetchCache::new(Arc::new(engine))));
    let calls = Arc::new(Calls::default());
    let database = Database::open_with_tables(options, |evaluator, clock| {
        let engine = Arc::new(EvictingEngine::new(Arc::clone(&evaluator), cache, Arc::clone(&calls)));
        Arc::new(LocalShards::new(engine, evaluator, clock, LocalShardsOptions::default()))
    })?;
    Ok((database, calls))
}
