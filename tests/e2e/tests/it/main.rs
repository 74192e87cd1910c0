//! The integration tests of `photondb-e2e`.

mod administration;
mod alerts;
mod backup;
mod busy_workers;
mod cached_requests;
mod change_log;
mod cluster_reads;
mod cluster_redis;
mod cluster_rpc;
#[cfg(target_os = "linux")]
mod continuous_backup;
mod costly;
mod credentials;
mod credentials_stored;
mod declarations;
mod disclosure;
mod drivers;
mod dumps;
mod failover;
mod failures;
mod feed_order;
mod feeds;
mod full_disk;
mod guarantees;
mod hostile;
mod http_guide;
mod joined_feeds;
mod kill;
mod kubernetes;
mod live;
mod memory;
mod migrate;
mod openapi;
mod orphans;
mod outcomes;
mod outdated;
mod packaging;
mod partitions;
mod plugins;
mod process;
mod proxy;
mod query_timeout;
mod queued_mails;
mod readme;
mod regions;
mod reql;
mod restore_url;
mod rollups;
mod rule_feeds;
mod search;
mod shape_limits;
mod stopping;
mod tls;
mod top;
mod transactions;
mod tree_logins;
mod tree_rest;
mod trees;
mod vectors;
mod views;

use std::sync::{Mutex, MutexGuard, PoisonError};

/// Waits until no other test has a busy cluster, because several at a time are too much for small machines.
/// nextest runs each test in its own process, and has the group `busy-clusters` for this.
fn cluster_turn() -> MutexGuard<'static, ()> {
    static TURN: Mutex<()> = Mutex::new(());
    TURN.lock().unwrap_or_else(PoisonError::into_inner)
}
