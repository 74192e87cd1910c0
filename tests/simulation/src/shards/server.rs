//! A server with its disk.

use std::error::Error;
use std::sync::Arc;

use photondb_base::{ManualClock, TreeId};
use photondb_sharding::{ShardedEngine, Sharding, ShardingOptions};
use photondb_storage::{Batch, Engine, SimulatedDisk, Snapshot, StorageError};
use photondb_table::{
    Evaluator, IndexFunction, LocalShards, LocalShardsOptions, RowError, Tables, WriteHook,
};

use super::feeds::{Feed, Layout};
use super::network::{Port, Wires};
use crate::server::open;

/// Where the index of the last applied change is stored.
pub(super) const INDEX: (TreeId, &[u8]) = (TreeId(1), b"index");

pub(super) fn index_of(snapshot: &dyn Snapshot) -> Result<u64, StorageError> {
    let stored = snapshot.get(INDEX.0, INDEX.1)?;
    Ok(stored.and_then(|stored| stored.first_chunk().copied()).map_or(0, u64::from_be_bytes))
}

pub(super) struct Server {
    pub(super) id: u128,
    pub(super) disk: SimulatedDisk,
    pub(super) sharding: Arc<Sharding>,
    /// The engine below sharding.
    pub(super) stored: Arc<dyn Engine>,
    engine: Arc<ShardedEngine>,
    /// Sends the changes that the server applies to its feed.
    pub(super) tables: LocalShards,
    pub(super) feed: Feed,
    /// The snapshots of long reads.
    pub(super) held: Vec<Arc<dyn Snapshot>>,
    /// Reads at lower indexes may fail, because a server with their documents has been removed.
    pub(super) stale_before: u64,
}

impl Server {
    pub(super) fn start(
        id: u128,
        disk: SimulatedDisk,
        clock: &Arc<ManualClock>,
        wires: &Arc<Wires>,
    ) -> Result<Self, Box<dyn Error>> {
        let stored: Arc<dyn Engine> = open(&disk, clock)?;
        let sharding = Sharding::open(ShardingOptions {
            engine: Arc::clone(&stored),
            network: Arc::new(Port { own: id, wires: Arc::clone(wires) }),
            evaluator: Arc::new(NoFunctions),
            clock: Arc::clone(clock) as _,
            index_of,
        })?;
        wires.members.lock().insert(id, Arc::downgrade(&sharding));
        let engine = Arc::new(ShardedEngine(Arc::clone(&sharding)));
        let (clock, options) = (Arc::clone(clock), LocalShardsOptions::default());
        let tables =
            LocalShards::new(Arc::clone(&engine) as _, Arc::new(NoFunctions), clock, options).following();
        tables.open_when_used(Arc::new(Layout));
        Ok(Self {
            id,
            disk,
            feed: Feed::open(&tables, index_of(engine.snapshot().as_ref())?)?,
            stored,
            engine,
            tables,
            sharding,
            held: Vec::new(),
            stale_before: 0,
        })
    }

    pub(super) fn snapshot(&self) -> Arc<dyn Snapshot> {
        self.engine.snapshot()
    }

    pub(super) fn index(&self) -> Result<u64, StorageError> {
        index_of(self.snapshot().as_ref())
    }

    pub(super) fn apply(&self, batch: &Batch) -> Result<(), StorageError> {
        self.tables.apply(self.engine.as_ref(), batch.clone()).map(drop)
    }
}

pub(crate) struct NoFunctions;

impl Evaluator for NoFunctions {
    fn index_function(&self, _stored: &[u8]) -> Result<Arc<dyn IndexFunction>, RowError> {
        Err(RowError::new("The simulation has no indexes."))
    }

    fn write_hook(&self, _stored: &[u8]) -> Result<Arc<dyn WriteHook>, RowError> {
        Err(RowError::new("The simulation has no write hooks."))
    }
}
