//! The state of sharding on one server, and how replicated changes affect it.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use bytes::Bytes;
use parking_lot::{Mutex, RwLock};
use photondb_base::{Clock, LogPosition, TreeId};
use photondb_storage::{Batch, Engine, Snapshot, StorageError};
use photondb_table::{Evaluator, SHARD_MAPS, ShardMap};

use crate::key_set::KeySet;
use crate::mover::Mover;
use crate::reports::Reports;
use crate::retention::{Epochs, Retained};

/// Reaches the other servers of the cluster, by their ids.
pub trait Network: Send + Sync {
    /// The id of this server, and those of the other members. `None` unless this server is a member.
    fn members(&self) -> Option<(u128, Vec<u128>)>;

    /// Whether the last connection to a server has ended, as it does when that server stops.
    fn has_closed(&self, server: u128) -> bool;

    /// Sends a message to [`Sharding::answer`] of another server. It may be lost. Does not block.
    fn send(&self, to: u128, message: Vec<u8>);

    /// The same, and waits for the answer. Gives up when `is_worth_waiting` returns false.
    fn call(
        &self,
        to: u128,
        message: Vec<u8>,
        size: CallSize,
        is_worth_waiting: &dyn Fn() -> bool,
    ) -> Option<Bytes>;
}

/// How much a call asks of the other server.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CallSize {
    /// A few short documents. Such calls may wait for each other.
    Small,
    /// Anything else.
    Large,
}

/// Returns the *index* of a snapshot: the position of its last change in the replicated log.
pub type IndexOf = fn(&dyn Snapshot) -> Result<u64, StorageError>;

/// What sharding needs.
pub struct ShardingOptions {
    /// The engine of this server. From now on, it must only be changed through [`ShardedEngine`](crate::ShardedEngine).
    pub engine: Arc<dyn Engine>,
    /// The other servers.
    pub network: Arc<dyn Network>,
    /// For decoding messages.
    pub evaluator: Arc<dyn Evaluator>,
    /// The clock for timeouts and pauses.
    pub clock: Arc<dyn Clock>,
    /// Reads the index of a snapshot.
    pub index_of: IndexOf,
}

/// A shard map, and an index since which it has not changed.
#[derive(Clone)]
pub(crate) struct Placed {
    pub(crate) map: Arc<ShardMap>,
    pub(crate) since: u64,
    /// When this process has first seen it.
    pub(crate) seen_us: u64,
}

impl Placed {
    fn new(map: ShardMap, since: u64, clock: &dyn Clock) -> Self {
        Self { map: Arc::new(map), since, seen_us: clock.monotonic_us() }
    }
}

/// Sharding on one server.
pub struct Sharding {
    pub(crate) engine: Arc<dyn Engine>,
    pub(crate) network: Arc<dyn Network>,
    pub(crate) evaluator: Arc<dyn Evaluator>,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) index_of: IndexOf,
    is_used: AtomicBool,
    /// Held while the engine is changed. Taken before all other locks except `mover`.
    pub(crate) changing: Mutex<()>,
    pub(crate) tables: RwLock<BTreeMap<TreeId, Placed>>,
    pub(crate) epochs: RwLock<Epochs>,
    pub(crate) retained: Mutex<Retained>,
    pub(crate) reports: Mutex<Reports>,
    pub(crate) mover: Mutex<Mover>,
}

impl Sharding {
    /// Reads the shard maps. Nothing is moved until [`Sharding::report`] and [`Sharding::move_documents`] are called
    /// regularly.
    pub fn open(options: ShardingOptions) -> Result<Arc<Self>, StorageError> {
        let ShardingOptions { engine, network, evaluator, clock, index_of } = options;
        let snapshot = engine.snapshot();
        let index = index_of(snapshot.as_ref())?;
        let maps = ShardMap::read_all(snapshot.as_ref())?.into_iter();
        let tables: BTreeMap<_, _> =
            maps.map(|map| (map.tree, Placed::new(map, index, clock.as_ref()))).collect();
        let is_used = !tables.is_empty() || !KeySet::all_stubs(snapshot.as_ref())?.is_empty();
        Ok(Arc::new(Self {
            engine,
            network,
            evaluator,
            clock,
            index_of,
            is_used: AtomicBool::new(is_used),
            changing: Mutex::default(),
            tables: RwLock::new(tables),
            epochs: RwLock::new(Epochs::new(index)),
            retained: Mutex::default(),
            reports: Mutex::default(),
            mover: Mutex::default(),
        }))
    }

    /// Whether a table has had a shard map since this server started. If not, every server has all documents.
    pub fn is_used(&self) -> bool {
        self.is_used.load(Ordering::Acquire)
    }

    /// The shard maps of all tables that have one.
    pub fn maps(&self) -> Vec<Arc<ShardMap>> {
        self.tables.read().values().map(|placed| Arc::clone(&placed.map)).collect()
    }

    pub(crate) fn placed(&self, tree: TreeId) -> Option<Placed> {
        self.tables.read().get(&tree).cloned()
    }

    pub(crate) fn all_placed(&self) -> Vec<Placed> {
        self.tables.read().values().cloned().collect()
    }

    /// Applies a replicated change.
    pub(crate) fn apply(&self, batch: Batch) -> Result<LogPosition, StorageError> {
        if !self.is_used() && !batch.changes(SHARD_MAPS) {
            return self.engine.append(batch);
        }
        let _alone = self.changing.lock();
        let maps = batch.keys().filter(|(tree, _)| *tree == SHARD_MAPS);
        let remapped: Vec<_> =
            maps.filter_map(|(_, key)| Some(TreeId(u64::from_be_bytes(*key.first_chunk()?)))).collect();
        self.retained.lock().before_change(|| self.clock.monotonic_us(), || self.engine.snapshot());
        let position = self.engine.append(batch)?;
        if remapped.is_empty() {
            return Ok(position);
        }
        let snapshot = self.engine.snapshot();
        let index = (self.index_of)(snapshot.as_ref())?;
        for tree in remapped {
            match ShardMap::read(snapshot.as_ref(), tree)? {
                Some(map) => {
                    self.tables.write().insert(tree, Placed::new(map, index, self.clock.as_ref()));
                    self.is_used.store(true, Ordering::Release);
                }
                None => drop(self.tables.write().remove(&tree)),
            }
        }
        Ok(position)
    }
}
