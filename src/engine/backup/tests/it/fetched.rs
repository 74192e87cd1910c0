//! Bases with values that other servers store, from engines with planted mistakes.

use std::sync::Arc;

use bytes::Bytes;
use photondb_backup::{BackupError, BackupItem, BackupReader, BackupStream};
use photondb_base::ManualClock;
use photondb_storage::stub::{STUB_RANGES, Stubbed, ranges_key, stub_of};
use photondb_storage::{
    Batch, Cursor, Direction, DiskEngine, Engine, Health, KeyRange, LogMark, LogPosition, LogRecords, Lookup,
    OpenOptions, Poison, ScrubReport, SimulatedDisk, Snapshot, Statistics, StorageError, TreeId, WhenReached,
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

#[derive(Clone, Copy, PartialEq, Eq)]
enum Mistake {
    /// A cache cuts values eight bytes too early, as if it took a cold stub for that of a shard.
    ShiftsValues,
    SkipsSyncs,
}

struct Mistaken {
    own: DiskEngine,
    mistake: Option<Mistake>,
}

impl Engine for Mistaken {
    fn snapshot(&self) -> Arc<dyn Snapshot> {
        let value = if self.mistake == Some(Mistake::ShiftsValues) { "........the " } else { "the document" };
        Arc::new(Fetching { own: self.own.snapshot(), value })
    }

    fn wait_durable(&self, position: LogPosition) -> Result<(), StorageError> {
        if self.mistake == Some(Mistake::SkipsSyncs) { Ok(()) } else { self.own.wait_durable(position) }
    }

    fn append(&self, batch: Batch) -> Result<LogPosition, StorageError> {
        self.own.append(batch)
    }

    fn commit(&self, batch: Batch) -> Result<LogPosition, StorageError> {
        self.own.commit(batch)
    }

    fn wait_written(&self, position: LogPosition) -> Result<(), StorageError> {
        self.own.wait_written(position)
    }

    fn when_written(&self, position: LogPosition, done: WhenReached) {
        self.own.when_written(position, done);
    }

    fn written(&self) -> LogPosition {
        self.own.written()
    }

    fn when_durable(&self, position: LogPosition, done: WhenReached) {
        self.own.when_durable(position, done);
    }

    fn durable(&self) -> LogPosition {
        self.own.durable()
    }

    fn applied(&self) -> LogPosition {
        self.own.applied()
    }

    fn checkpoint(&self) -> Result<(), StorageError> {
        self.own.checkpoint()
    }

    fn statistics(&self) -> Statistics {
        self.own.statistics()
    }

    fn health(&self) -> Health {
        self.own.health()
    }

    fn poison(&self) -> &Poison {
        self.own.poison()
    }

    fn scrub(&self) -> Result<ScrubReport, StorageError> {
        self.own.scrub()
    }

    fn log_since(&self, position: LogPosition) -> Result<LogRecords, StorageError> {
        self.own.log_since(position)
    }

    fn log_mark(&self, position: LogPosition) -> Result<LogMark, StorageError> {
        self.own.log_mark(position)
    }
}

fn engine(mistake: Option<Mistake>) -> Mistaken {
    let options = OpenOptions { background: false, ..OpenOptions::new(Arc::new(SimulatedDisk::new())) };
    let own = DiskEngine::open(options).unwrap();
    let mut batch = Batch::new();
    batch.put(STUB_RANGES, ranges_key(TREE), "all");
    batch.put(TREE, "key", stub_of(b"the document"));
    own.commit(batch).unwrap();
    Mistaken { own, mistake }
}

fn back_up(engine: &Mistaken) -> Result<Option<BackupItem>, BackupError> {
    let mut stream = BackupStream::base(engine, &ManualClock::default())?;
    let mut file = Vec::new();
    while let Some(piece) = stream.next_piece()? {
        file.extend(piece);
    }
    BackupReader::open("base", file.as_slice())?.next_item()
}

#[test]
fn a_mistake_fails_the_backup_and_stops_the_engine() {
    let entry = BackupItem::Entry { tree: TREE, key: "key".into(), value: "the document".into() };
    assert_eq!(back_up(&engine(None)).unwrap(), Some(entry));

    for (mistake, promise) in
        [(Mistake::ShiftsValues, "hash of its stub"), (Mistake::SkipsSyncs, "only durable")]
    {
        let engine = engine(Some(mistake));
        assert!(back_up(&engine).unwrap_err().to_string().contains(promise));
        assert!(engine.health().broken_invariant.is_some());

        // No later base vouches for what it has in memory.
        assert!(back_up(&Mistaken { mistake: None, ..engine }).is_err());
    }
}
