//! Bases with values that other servers store.

use std::sync::Arc;

use bytes::Bytes;
use photondb_backup::{BackupError, BackupItem, BackupReader, BackupStream};
use photondb_base::ManualClock;
use photondb_storage::stub::{STUB_RANGES, Stubbed, ranges_key, stub_of};
use photondb_storage::{
    Batch, Cursor, Direction, Engine, KeyRange, LogPosition, Lookup, MemoryEngine, Snapshot, StorageError,
    TreeId,
};

const TREE: TreeId = TreeId(20);

/// A snapshot that gets the same value for every stub.
struct Fetching {
    own: Arc<dyn Snapshot>,
    value: &'static str,
}

impl Snapshot for Fetching {
    fn position(&self) -> LogPosition {
        self.own.position()
    }

    fn get(&self, tree: TreeId, key: &[u8]) -> Result<Option<Bytes>, StorageError> {
        self.own.get(tree, key)
    }

    fn lookup(&self, tree: TreeId) -> Lookup {
        self.own.lookup(tree)
    }

    fn range(&self, tree: TreeId, range: KeyRange, direction: Direction) -> Cursor {
        self.own.range(tree, range, direction)
    }

    fn count(&self, tree: TreeId, range: &KeyRange) -> Result<u64, StorageError> {
        self.own.count(tree, range)
    }

    fn nth_key(&self, tree: TreeId, range: &KeyRange, n: u64) -> Result<Option<Bytes>, StorageError> {
        self.own.nth_key(tree, range, n)
    }

    fn split(&self, tree: TreeId, range: &KeyRange, parts: usize) -> Result<Vec<Bytes>, StorageError> {
        self.own.split(tree, range, parts)
    }

    fn trees(&self) -> Result<Vec<(TreeId, u64)>, StorageError> {
        self.own.trees()
    }

    fn fetch(&self, _tree: TreeId, stubs: &[Stubbed]) -> Result<Vec<Option<Bytes>>, StorageError> {
        Ok(vec![Some(self.value.into()); stubs.len()])
    }
}

fn back_up(value: &'static str) -> Result<Option<BackupItem>, BackupError> {
    let engine = MemoryEngine::new();
    let mut batch = Batch::new();
    batch.put(STUB_RANGES, ranges_key(TREE), "all");
    batch.put(TREE, "key", stub_of(b"right"));
    engine.commit(batch)?;

    let snapshot = Arc::new(Fetching { own: engine.snapshot(), value });
    let mut stream = BackupStream::of_snapshot(snapshot, &ManualClock::default())?;
    let mut file = Vec::new();
    while let Some(piece) = stream.next_piece()? {
        file.extend(piece);
    }
    BackupReader::open("base", file.as_slice())?.next_item()
}

#[test]
fn a_value_without_its_hash_fails_the_backup() {
    let entry = BackupItem::Entry { tree: TREE, key: "key".into(), value: "right".into() };
    assert_eq!(back_up("right").unwrap(), Some(entry));
    assert!(matches!(back_up("wrong"), Err(BackupError::Storage(StorageError::Corrupt { .. }))));
}
