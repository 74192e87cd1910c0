//! Planted mistakes, which must stop the engine before a document is lost.

use std::sync::Arc;

use photondb_base::ManualClock;
use photondb_storage::stub::stub_of;
use photondb_storage::{Batch, Engine, MemoryEngine};
use photondb_table::{Evaluator, IndexFunction, RowError, WriteHook};

use super::*;
use crate::sharding::{CallSize, Network, ShardingOptions};

const TREE: TreeId = TreeId(20);

struct Offline;

impl Network for Offline {
    fn members(&self) -> Option<(u128, Vec<u128>)> {
        None
    }

    fn has_closed(&self, _server: u128) -> bool {
        true
    }

    fn send(&self, _to: u128, _message: Vec<u8>) {}

    fn call(
        &self,
        _to: u128,
        _message: Vec<u8>,
        _size: CallSize,
        _waits: &dyn Fn() -> bool,
    ) -> Option<Bytes> {
        None
    }
}

struct NoFunctions;

impl Evaluator for NoFunctions {
    fn index_function(&self, _stored: &[u8]) -> Result<Arc<dyn IndexFunction>, RowError> {
        Err(RowError::new("there are no functions"))
    }

    fn write_hook(&self, _stored: &[u8]) -> Result<Arc<dyn WriteHook>, RowError> {
        Err(RowError::new("there are no functions"))
    }
}

fn sharding() -> Arc<Sharding> {
    let engine = Arc::new(MemoryEngine::new());
    let mut batch = Batch::new();
    batch.put(TREE, "key", stub_of(b"current"));
    engine.commit(batch).unwrap();

    let options = ShardingOptions {
        engine,
        network: Arc::new(Offline),
        evaluator: Arc::new(NoFunctions),
        clock: Arc::new(ManualClock::default()),
        index_of: |snapshot| Ok(snapshot.position().0),
    };
    Sharding::open(options).unwrap()
}

fn all_keys() -> KeySet {
    KeySet::range(Bytes::new(), None)
}

fn stored(sharding: &Sharding) -> Option<Bytes> {
    sharding.engine.snapshot().get(TREE, b"key").unwrap()
}

#[test]
fn a_wrong_backfill_stops_the_engine() {
    let sharding = sharding();

    let fetched = (("key".into(), stub_of(b"current")), Some("earlier".into()));
    assert!(sharding.store_documents(TREE, &all_keys(), [fetched].into_iter()).is_err());
    assert!(sharding.engine.poison().broken().unwrap().promise().contains("its own stub"));
    assert_eq!(stored(&sharding), Some(stub_of(b"current")));
}
