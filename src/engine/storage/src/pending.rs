//! The keys that hard writes have changed since the last sync.
//!
//! Records are applied before they are durable, so a snapshot can contain values that a crash takes back. Readers look up
//! here how far the log must be synced before they reveal what they have read: see [`Seen`](crate::Seen).

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::RwLock;
use photondb_base::{LogPosition, TreeId};
use rustc_hash::FxHashMap;

use crate::batch::{OperationRef, OperationRefs, SyncWaiters};
use crate::range::KeyRange;

/// With more pending keys in one tree, all of its keys count as changed.
const TREE_KEYS_MAX: usize = 512;

/// The part of the trees that a read depends on.
#[derive(Clone, Copy, Debug)]
pub enum Entries<'a> {
    /// One key, whether it exists or not.
    Key(TreeId, &'a [u8]),
    /// The keys of a range.
    Range(TreeId, &'a KeyRange),
    /// All keys of a tree.
    Tree(TreeId),
    /// All trees.
    All,
}

/// The hard writes of an engine that may not be durable yet.
#[derive(Default)]
pub struct PendingWrites {
    last: AtomicU64,
    trees: RwLock<Trees>,
}

#[derive(Default)]
struct Trees {
    writes: FxHashMap<TreeId, TreeWrites>,
    /// The last record that changes what the entries of any tree mean.
    definitions: LogPosition,
    /// The durable position when `writes` was last pruned.
    pruned: LogPosition,
}

#[derive(Default)]
struct TreeWrites {
    last: LogPosition,
    /// Up to this position, any key may have changed.
    whole: LogPosition,
    /// The last change of each key after `whole`.
    keys: BTreeMap<Box<[u8]>, LogPosition>,
}

impl PendingWrites {
    /// The position of the last hard write.
    pub fn last(&self) -> LogPosition {
        LogPosition(self.last.load(Ordering::Acquire))
    }

    /// Once the log is durable up to this position, so is every hard write of some entries.
    pub fn last_of(&self, entries: Entries<'_>) -> LogPosition {
        let tree = match entries {
            Entries::Key(tree, _) | Entries::Range(tree, _) | Entries::Tree(tree) => tree,
            Entries::All => return self.last(),
        };
        let trees = self.trees.read();
        let Some(writes) = trees.writes.get(&tree) else { return trees.definitions };

        let of_keys = match entries {
            Entries::Key(_, key) => writes.keys.get(key).copied(),
            Entries::Range(_, range) => writes.last_within(range),
            Entries::Tree(_) | Entries::All => Some(writes.last),
        };
        trees.definitions.max(writes.whole).max(of_keys.unwrap_or_default())
    }

    /// Adds a record. This must happen before any snapshot contains it, and in the order of the log.
    pub(crate) fn add(
        &self,
        position: LogPosition,
        record: &[u8],
        waiters: SyncWaiters,
        durable: LogPosition,
    ) {
        if waiters == SyncWaiters::None {
            return;
        }
        let mut trees = self.trees.write();
        trees.prune(durable);
        if waiters == SyncWaiters::AllReaders {
            trees.definitions = position;
        }

        for operation in OperationRefs::new(record) {
            match operation {
                OperationRef::Put { tree, key, .. } | OperationRef::Delete { tree, key } => {
                    trees.writes.entry(tree).or_default().add_key(key, position);
                }
                OperationRef::DropTree { tree } | OperationRef::Push { tree, .. } => {
                    trees.writes.entry(tree).or_default().add_whole(position);
                }
                OperationRef::Malformed => break,
            }
        }
        self.last.store(position.0, Ordering::Release);
    }
}

impl Trees {
    fn prune(&mut self, durable: LogPosition) {
        if self.pruned == durable {
            return;
        }
        self.pruned = durable;
        self.writes.retain(|_, writes| writes.last > durable);
        for writes in self.writes.values_mut() {
            writes.keys.retain(|_, position| *position > durable);
        }
    }
}

impl TreeWrites {
    fn add_key(&mut self, key: &[u8], position: LogPosition) {
        if self.whole == position || self.keys.len() >= TREE_KEYS_MAX {
            return self.add_whole(position);
        }
        self.last = position;
        self.keys.insert(key.into(), position);
    }

    fn add_whole(&mut self, position: LogPosition) {
        self.last = position;
        self.whole = position;
        self.keys.clear();
    }

    fn last_within(&self, range: &KeyRange) -> Option<LogPosition> {
        // `BTreeMap::range` panics if the start is after the end.
        if range.is_empty() {
            return None;
        }
        let start = range.start.as_ref().map(|key| &key[..]);
        let end = range.end.as_ref().map(|key| &key[..]);
        self.keys.range::<[u8], _>((start, end)).map(|(_, position)| *position).max()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::batch::Batch;

    const TREE: TreeId = TreeId(7);

    fn add(pending: &PendingWrites, position: u64, durable: u64, keys: &[impl AsRef<[u8]>]) {
        let mut batch = Batch::new();
        keys.iter().for_each(|key| batch.put(TREE, key, "value"));
        pending.add(
            LogPosition(position),
            &batch.seal().unwrap(),
            SyncWaiters::ItsReaders,
            LogPosition(durable),
        );
    }

    #[test]
    fn only_the_changed_entries_are_pending() {
        let pending = PendingWrites::default();
        add(&pending, 1, 0, &["b"]);
        add(&pending, 2, 0, &["d"]);
        let within = |start, end| pending.last_of(Entries::Range(TREE, &KeyRange::half_open(start, end))).0;

        assert_eq!(pending.last_of(Entries::Key(TREE, b"b")).0, 1);
        assert_eq!(pending.last_of(Entries::Key(TREE, b"c")).0, 0);
        assert_eq!([within("a", "d"), within("a", "e"), within("c", "d"), within("e", "a")], [1, 2, 0, 0]);
        assert_eq!(pending.last_of(Entries::Tree(TREE)).0, 2);
        assert_eq!(pending.last_of(Entries::Tree(TreeId(8))).0, 0);
    }

    #[test]
    fn memory_is_bounded_while_nothing_is_synced() {
        let pending = PendingWrites::default();
        for position in 1..=3 * TREE_KEYS_MAX as u64 {
            add(&pending, position, 0, &[position.to_be_bytes()]);
            assert!(pending.trees.read().writes[&TREE].keys.len() <= TREE_KEYS_MAX);
            assert!(pending.last_of(Entries::Key(TREE, &position.to_be_bytes())).0 >= position);
            assert!(pending.last_of(Entries::Key(TREE, &1_u64.to_be_bytes())).0 >= 1);
        }
    }

    #[test]
    fn durable_writes_are_forgotten() {
        let pending = PendingWrites::default();
        add(&pending, 1, 0, &["a"]);
        add(&pending, 2, 0, &["b"]);
        add(&pending, 3, 1, &["c"]);

        assert_eq!(pending.trees.read().writes[&TREE].keys.len(), 2);
        assert_eq!(pending.last_of(Entries::Key(TREE, b"b")).0, 2);
    }
}
