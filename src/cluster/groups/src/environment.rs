//! What the groups need from their server.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use photondb_base::TableId;
use photondb_catalog::{Catalog, ServerId, State};
use photondb_protocol::placement::{RangeCondition, ServerReport};
use photondb_replica::Status;
use photondb_storage::{Engine, Snapshot, StorageError};
use photondb_table::LocalShards;
use tokio::runtime::Handle;

use crate::Result;

/// Messages of different lanes do not delay each other.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Lane {
    /// Votes, heartbeats and reports.
    Leadership,
    /// Entries of Raft logs.
    Entries,
    /// Requests, their answers, and the changes for feeds.
    Calls,
}

/// The writable database of the root, for one term.
#[derive(Clone)]
pub struct RootLeader {
    /// Its metadata.
    pub catalog: Arc<Catalog>,
    /// Its replicated engine.
    pub engine: Arc<dyn Engine>,
    /// Its tables.
    pub tables: Arc<LocalShards>,
}

/// The server on which [`Groups`](crate::Groups) run.
pub trait Environment: Send + Sync {
    /// Sends a message to another member. It may be lost. Does not block.
    fn send(&self, to: ServerId, lane: Lane, message: Vec<u8>);

    /// Runs work that may block on another thread.
    fn spawn(&self, work: Box<dyn FnOnce() + Send>);

    /// Runs the writes that need no thread.
    fn runtime(&self) -> &Handle;

    /// Runs work that waits for messages, so that it does not hold up their delivery.
    fn block(&self, work: &mut dyn FnMut());

    /// Opens or creates an engine.
    fn open_engine(&self, directory: &Path) -> Result<Arc<dyn Engine>, StorageError>;

    /// Why writes have to be refused, if the disk is full.
    fn disk_full(&self) -> Option<StorageError>;

    /// What a server has last told the root's leader about its disk and its replicas.
    fn server_report(&self, _server: ServerId) -> ServerReport {
        ServerReport::default()
    }

    /// Whether any table may have ranges of keys.
    fn has_range_tables(&self) -> bool {
        false
    }

    /// The tables that are not yet converted from ranges of keys.
    fn range_tables(&self, _state: &State) -> Vec<(TableId, RangeCondition)> {
        Vec::new()
    }

    /// The round-trip time to another member, if it is connected.
    fn round_trip(&self, server: ServerId) -> Option<Duration>;

    /// What [`Environment::store_witness`] has last stored. Empty if that is lost.
    fn stored_witness(&self) -> Vec<u8>;

    /// Stores what this server remembers of the logs of the others. May block, and need not be durable.
    fn store_witness(&self, notes: &[u8]);

    /// What the election timeouts are multiplied by.
    fn timeout_factor(&self) -> f64;

    /// The state of this server's replica of the root.
    fn root_status(&self) -> Status;

    /// The newest trees of that replica.
    fn root_snapshot(&self) -> Arc<dyn Snapshot>;

    /// Its tables, once they are open.
    fn root_tables(&self) -> Option<Arc<LocalShards>>;

    /// Its metadata, once it is open. May block.
    fn root_state(&self) -> Option<Arc<State>>;

    /// The version of the newest metadata that the queries of this server use.
    fn catalog_version(&self) -> u64;

    /// Whether this server certainly leads the root, even if it is about to hand over.
    fn has_root_lease(&self) -> bool {
        false
    }

    /// Waits briefly until that replica has all changes that the root's leader has now. Returns whether it has.
    fn catch_up(&self) -> bool;

    /// Whether a change in the root can take the rights of an open feed away.
    fn has_guarded_feeds(&self) -> bool;
}
