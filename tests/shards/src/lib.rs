//! A database whose documents are on other servers, for the test suites.
//!
//! [`open_evicted`] behaves like a server of a cluster that holds no replica: it has only stubs, so it fetches every
//! document.
//!
//! Invariants: every query has the same result as on a server that has all documents.
//!
//! Does not know about: how functions are evaluated, sockets.
//!
//! The binary `photondb-shards` serves such a database with the options of `photondb serve`, so `PHOTONDB_BIN` can
//! point other test suites at it.

mod evicted;

use std::sync::Arc;

use photondb::{Database, DatabaseOptions, OpenError};
use photondb_server::database::open_engine;
use photondb_storage::ReservePolicy;
use photondb_table::{LocalShards, LocalShardsOptions};

pub use evicted::Calls;
use evicted::EvictingEngine;

/// Opens a database that has only stubs of its documents. Also returns how often it asks for them.
pub fn open_evicted(options: &DatabaseOptions) -> Result<(Database, Arc<Calls>), OpenError> {
    let calls = Arc::new(Calls::default());
    let metadata = open_engine(options, ReservePolicy::Enforce)?;
    let database = Database::open_on(metadata, options, |_, evaluator, clock| {
        let engine = Arc::new(EvictingEngine::new(Arc::clone(&calls)));
        Arc::new(LocalShards::new(engine, evaluator, clock, LocalShardsOptions::default()))
    })?;
    Ok((database, calls))
}
