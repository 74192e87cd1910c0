//! A batch: operations that are applied together. They are encoded as in the log, so that a commit
//! copies keys and values once and the trees share that buffer.

use bytes::Bytes;
use photondb_base::{TreeId, varint};

use crate::error::StorageError;
use crate::memory_trees::is_in_memory;
use crate::pushes::{self, PUSH};
use crate::reserve::Purpose;

/// Longest key, in bytes.
pub const KEY_BYTES_MAX: usize = 2048;
/// Longest value, in bytes.
pub const VALUE_BYTES_MAX: usize = 128 * 1024 * 1024;
/// Longest encoded batch, in bytes.
pub const BATCH_BYTES_MAX: usize = 512 * 1024 * 1024;

/// Room for another operation in a decoded batch.
const ADDED_BYTES: usize = 64;

const PUT: u8 = 1;
const DELETE: u8 = 2;
const DROP: u8 = 3;

/// Ordered operations that are applied together or not at all: one record of the log.
#[derive(Clone, Debug, Default)]
pub struct Batch {
    encoded: Vec<u8>,
    /// The encoded pushes, which are not in `encoded`.
    pushes: Vec<u8>,
    operations: usize,
    key_bytes_max: usize,
    value_bytes_max: usize,
    waiters: SyncWaiters,
    purpose: Purpose,
}

/// Who waits until a batch is durable.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum SyncWaiters {
    #[default]
    None,
    /// Its writer, and the reads of the entries that it changes.
    ItsReaders,
    /// Its writer, and the reads of any entry.
    AllReaders,
}

/// One operation of a [`Batch`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Operation {
    /// Sets the value of a key.
    Put {
        /// The tree. It is created if it does not exist.
        tree: TreeId,
        /// The key.
        key: Bytes,
        /// The value.
        value: Bytes,
    },
    /// Removes a key, if it exists.
    Delete {
        /// The tree.
        tree: TreeId,
        /// The key.
        key: Bytes,
    },
    /// Removes a tree with all its entries.
    DropTree {
        /// The tree.
        tree: TreeId,
    },
}

impl Batch {
    /// An empty batch.
    pub fn new() -> Self {
        Self::default()
    }

    /// An empty batch with room for `bytes` encoded bytes.
    pub fn with_capacity(bytes: usize) -> Self {
        Self { encoded: Vec::with_capacity(bytes), ..Self::default() }
    }

    /// A batch that begins with operations whose limits have been checked.
    pub(crate) fn continuing(encoded: &[u8], capacity: usize) -> Self {
        let mut batch = Self::with_capacity(capacity);
        batch.encoded.extend_from_slice(encoded);
        batch
    }

    /// Adds a value after the last key of a tree: see [`last_pushed`](crate::last_pushed). The engine chooses the key when
    /// it appends the batch. Until then, the value is not among the operations and keys, and forks ignore it.
    pub fn push(&mut self, tree: TreeId, value: &[u8]) {
        pushes::encode(tree, value, &mut self.pushes);
        self.operations += 1;
        self.value_bytes_max = self.value_bytes_max.max(value.len());
    }

    /// Where the pushes will begin in the sealed batch, if there are any.
    pub(crate) fn pushes_start(&self) -> Option<usize> {
        (!self.pushes.is_empty()).then_some(self.encoded.len())
    }

    /// Sets `key` to `value`.
    pub fn put(&mut self, tree: TreeId, key: impl AsRef<[u8]>, value: impl AsRef<[u8]>) {
        self.put_joined(tree, key.as_ref(), value.as_ref(), &[]);
    }

    /// The same with a value that consists of two parts.
    pub fn put_joined(&mut self, tree: TreeId, key: &[u8], start: &[u8], end: &[u8]) {
        let length = start.len() + end.len();
        self.encoded.reserve(16 + key.len() + length);
        self.encoded.push(PUT);
        varint::write(tree.0, &mut self.encoded);
        varint::write(key.len() as u64, &mut self.encoded);
        varint::write(length as u64, &mut self.encoded);
        self.encoded.extend_from_slice(key);
        self.encoded.extend_from_slice(start);
        if !end.is_empty() {
            self.encoded.extend_from_slice(end);
        }
        self.operations += 1;
        self.key_bytes_max = self.key_bytes_max.max(key.len());
        self.value_bytes_max = self.value_bytes_max.max(length);
    }

    /// Removes `key`.
    pub fn delete(&mut self, tree: TreeId, key: impl AsRef<[u8]>) {
        let key = key.as_ref();
        self.encoded.push(DELETE);
        varint::write(tree.0, &mut self.encoded);
        varint::write(key.len() as u64, &mut self.encoded);
        self.encoded.extend_from_slice(key);
        self.operations += 1;
        self.key_bytes_max = self.key_bytes_max.max(key.len());
    }

    /// Removes a whole tree.
    pub fn drop_tree(&mut self, tree: TreeId) {
        self.encoded.push(DROP);
        varint::write(tree.0, &mut self.encoded);
        self.operations += 1;
    }

    /// Announces that the caller will wait until the batch is durable. So will [those who read](crate::Seen) its entries. If
    /// it is long, the log is synced while the batch is applied.
    pub fn expect_sync(&mut self) {
        if self.waiters == SyncWaiters::None {
            self.waiters = SyncWaiters::ItsReaders;
        }
    }

    /// The same for a batch of definitions, on which the reads of all trees depend.
    pub fn expect_sync_before_all_reads(&mut self) {
        self.waiters = SyncWaiters::AllReaders;
    }

    pub(crate) fn waiters(&self) -> SyncWaiters {
        self.waiters
    }

    /// Declares what the batch is for, which decides whether it may use the reserve of a full disk.
    pub fn set_purpose(&mut self, purpose: Purpose) {
        self.purpose = purpose;
    }

    /// What the batch is for.
    pub fn purpose(&self) -> Purpose {
        self.purpose
    }

    /// Appends the operations of another batch.
    pub fn extend(&mut self, other: &Self) {
        self.encoded.extend_from_slice(&other.encoded);
        self.pushes.extend_from_slice(&other.pushes);
        self.operations += other.operations;
        self.key_bytes_max = self.key_bytes_max.max(other.key_bytes_max);
        self.value_bytes_max = self.value_bytes_max.max(other.value_bytes_max);
    }

    /// Orders the operations by their keys. Those of the same key keep their order, so the result of the
    /// batch is the same. Large batches with scattered keys are applied faster then, because neighbouring
    /// keys are in the same page. A batch that removes trees stays as it is.
    pub fn sort(&mut self) {
        if self.keys().is_sorted() {
            return;
        }
        let mut places = Vec::with_capacity(self.operations);
        let mut operations = OperationRefs::new(&self.encoded);
        loop {
            let start = operations.at;
            match operations.next() {
                Some(OperationRef::Put { tree, key, .. } | OperationRef::Delete { tree, key }) => {
                    places.push((tree, head(key), key, start..operations.at));
                }
                Some(OperationRef::DropTree { .. } | OperationRef::Push { .. } | OperationRef::Malformed) => {
                    return;
                }
                None => break,
            }
        }
        // Each tree is sorted on its own, which takes a single pass if its keys ascend already.
        places.sort_by_key(|(tree, ..)| *tree);
        for of_tree in places.chunk_by_mut(|left, right| left.0 == right.0) {
            of_tree.sort_by(|(_, left_head, left, _), (_, right_head, right, _)| {
                left_head.cmp(right_head).then_with(|| left.cmp(right))
            });
        }
        let mut sorted = Vec::with_capacity(self.encoded.len());
        for (.., place) in places {
            sorted.extend_from_slice(self.encoded.get(place).unwrap_or_default());
        }
        self.encoded = sorted;
    }

    /// Removes the puts that `takes` accepts, given their trees, keys and values.
    pub fn divert(&mut self, mut takes: impl FnMut(TreeId, &[u8], &[u8]) -> bool) {
        let mut kept_bytes = 0;
        let mut start = 0;
        while let Some(rest) = self.encoded.get(start..) {
            let mut operations = OperationRefs::new(rest);
            let Some(operation) = operations.next() else { break };
            let end = start + operations.at;
            if matches!(operation, OperationRef::Put { tree, key, value } if takes(tree, key, value)) {
                self.operations -= 1;
            } else {
                if kept_bytes < start {
                    self.encoded.copy_within(start..end, kept_bytes);
                }
                kept_bytes += end - start;
            }
            start = end;
        }
        self.encoded.truncate(kept_bytes);
    }

    /// The trees, keys and values of the puts.
    pub fn puts(&self) -> impl Iterator<Item = (TreeId, &[u8], &[u8])> {
        OperationRefs::new(&self.encoded).filter_map(|operation| match operation {
            OperationRef::Put { tree, key, value } => Some((tree, key, value)),
            _ => None,
        })
    }

    /// Whether an operation changes a tree.
    pub fn changes(&self, wanted: TreeId) -> bool {
        OperationRefs::new(&self.encoded).any(|operation| match operation {
            OperationRef::Put { tree, .. } | OperationRef::Delete { tree, .. } => tree == wanted,
            OperationRef::DropTree { tree } => tree == wanted,
            OperationRef::Push { .. } | OperationRef::Malformed => not_in_batch(),
        })
    }

    /// The keys that are set or removed, with their trees.
    pub fn keys(&self) -> impl Iterator<Item = (TreeId, &[u8])> {
        OperationRefs::new(&self.encoded).filter_map(|operation| match operation {
            OperationRef::Put { tree, key, .. } | OperationRef::Delete { tree, key } => Some((tree, key)),
            OperationRef::DropTree { .. } => None,
            OperationRef::Push { .. } | OperationRef::Malformed => not_in_batch(),
        })
    }

    /// The tree of each [push](Batch::push).
    pub fn pushed_trees(&self) -> impl Iterator<Item = TreeId> {
        OperationRefs::new(&self.pushes).filter_map(|operation| match operation {
            OperationRef::Push { tree, .. } => Some(tree),
            _ => None,
        })
    }

    /// Whether there is no operation.
    pub fn is_empty(&self) -> bool {
        self.operations == 0
    }

    /// Number of operations.
    pub fn len(&self) -> usize {
        self.operations
    }

    /// Encoded length in bytes. With pushes, it is an upper bound that includes their keys.
    pub fn bytes(&self) -> usize {
        if self.pushes.is_empty() {
            self.encoded.len()
        } else {
            self.encoded.len() + self.pushes.len() + self.operations * pushes::KEY_BYTES
        }
    }

    /// The operations in order. Copies the batch once; [`Batch::into_operations`] does not.
    pub fn operations(&self) -> Operations {
        Operations::new(Bytes::copy_from_slice(&self.encoded))
    }

    /// The operations in order.
    pub fn into_operations(self) -> Operations {
        Operations::new(Bytes::from(self.encoded))
    }

    /// The encoded form of a batch without pushes, whose limits have been checked.
    pub(crate) fn into_encoded(self) -> Bytes {
        self.encoded.into()
    }

    /// Checks the limits and returns the encoded form.
    pub fn seal(mut self) -> Result<Bytes, StorageError> {
        if self.key_bytes_max > KEY_BYTES_MAX {
            return Err(StorageError::KeyTooLarge { bytes: self.key_bytes_max, bytes_max: KEY_BYTES_MAX });
        }
        if self.value_bytes_max > VALUE_BYTES_MAX {
            let (bytes, bytes_max) = (self.value_bytes_max, VALUE_BYTES_MAX);
            return Err(StorageError::ValueTooLarge { bytes, bytes_max });
        }
        if !self.pushes.is_empty() {
            self.encoded.append(&mut self.pushes);
        }
        if self.encoded.len() > BATCH_BYTES_MAX {
            let (bytes, bytes_max) = (self.encoded.len(), BATCH_BYTES_MAX);
            return Err(StorageError::BatchTooLarge { bytes, bytes_max });
        }
        Ok(Bytes::from(self.encoded))
    }

    /// Decodes a sealed batch, or several that were concatenated. Returns `None` if they are malformed.
    pub fn unseal(encoded: &Bytes) -> Option<Self> {
        // Some callers add an operation.
        let mut batch = Self::with_capacity(encoded.len() + ADDED_BYTES);
        let mut pushed = Vec::new();
        let mut operations = OperationRefs::new(encoded);

        // The operations between two pushes are copied in one piece.
        let mut uncopied = 0..0;
        while let Some(operation) = operations.next() {
            match operation {
                OperationRef::Put { key, value, .. } => {
                    batch.key_bytes_max = batch.key_bytes_max.max(key.len());
                    batch.value_bytes_max = batch.value_bytes_max.max(value.len());
                }
                OperationRef::Delete { key, .. } => batch.key_bytes_max = batch.key_bytes_max.max(key.len()),
                // Pushes are applied last, so those of an earlier batch would create the tree again.
                OperationRef::DropTree { tree } => pushed.retain(|(other, _)| *other != tree),
                OperationRef::Push { tree, value } => {
                    pushed.push((tree, value));
                    batch.encoded.extend_from_slice(encoded.get(uncopied)?);
                    uncopied = operations.at..operations.at;
                    continue;
                }
                OperationRef::Malformed => return None,
            }
            batch.operations += 1;
            uncopied.end = operations.at;
        }
        batch.encoded.extend_from_slice(encoded.get(uncopied)?);

        for (tree, value) in pushed {
            batch.push(tree, value);
        }
        Some(batch)
    }
}

/// Iterates over the operations of an encoded batch. Keys and values are slices of its buffer.
#[derive(Clone, Debug)]
pub struct Operations {
    encoded: Bytes,
    at: usize,
}

impl Operations {
    fn new(encoded: Bytes) -> Self {
        Self { encoded, at: 0 }
    }
}

impl Iterator for Operations {
    type Item = Operation;

    fn next(&mut self) -> Option<Operation> {
        let Self { encoded, at } = self;
        let mut operations = OperationRefs { encoded, at: *at };
        let operation = operations.next();
        *at = operations.at;
        let owned = |bytes: &[u8]| encoded.slice_ref(bytes);
        Some(match operation? {
            OperationRef::Put { tree, key, value } => {
                Operation::Put { tree, key: owned(key), value: owned(value) }
            }
            OperationRef::Delete { tree, key } => Operation::Delete { tree, key: owned(key) },
            OperationRef::DropTree { tree } => Operation::DropTree { tree },
            OperationRef::Push { .. } | OperationRef::Malformed => not_in_batch(),
        })
    }
}

#[cold]
pub(crate) fn not_in_batch() -> ! {
    unreachable!("a batch has encoded or checked its own operations, and keeps its pushes apart")
}

/// The error of a record that cannot be applied as a whole.
#[cold]
pub(crate) fn malformed_record() -> StorageError {
    StorageError::corrupt("a record of the log", 0, "it has an operation that cannot be applied")
}

/// A part of an encoded batch. Every byte belongs to one, so each reader has to decide about pushes and damage.
#[derive(Clone, Copy, Debug)]
pub(crate) enum OperationRef<'a> {
    Put {
        tree: TreeId,
        key: &'a [u8],
        value: &'a [u8],
    },
    Delete {
        tree: TreeId,
        key: &'a [u8],
    },
    DropTree {
        tree: TreeId,
    },
    /// In concatenated batches, other operations may follow it.
    Push {
        tree: TreeId,
        value: &'a [u8],
    },
    /// The rest of the record cannot be read.
    Malformed,
}

impl OperationRef<'_> {
    #[inline]
    pub(crate) fn is_in_memory(&self) -> bool {
        match *self {
            Self::Put { tree, .. }
            | Self::Delete { tree, .. }
            | Self::DropTree { tree }
            | Self::Push { tree, .. } => is_in_memory(tree),
            Self::Malformed => false,
        }
    }
}

/// Iterates over the operations of an encoded batch without touching its reference count.
#[derive(Clone, Debug)]
pub(crate) struct OperationRefs<'a> {
    encoded: &'a [u8],
    at: usize,
}

impl<'a> OperationRefs<'a> {
    pub(crate) fn new(encoded: &'a [u8]) -> Self {
        Self { encoded, at: 0 }
    }

    /// Where the next operation begins.
    pub(crate) fn offset(&self) -> usize {
        self.at
    }

    #[inline(always)]
    fn varint(&mut self) -> Option<u64> {
        let (number, length) = varint::read(self.encoded.get(self.at..)?).ok()?;
        self.at += length;
        Some(number)
    }

    fn take(&mut self, length: u64) -> Option<&'a [u8]> {
        let end = self.at.checked_add(usize::try_from(length).ok()?)?;
        let slice = self.encoded.get(self.at..end)?;
        self.at = end;
        Some(slice)
    }

    #[inline(always)]
    fn read(&mut self) -> Option<OperationRef<'a>> {
        let kind = *self.encoded.get(self.at)?;
        self.at += 1;
        let tree = TreeId(self.varint()?);
        match kind {
            PUT => {
                let (key_length, value_length) = (self.varint()?, self.varint()?);
                let key = self.take(key_length)?;
                Some(OperationRef::Put { tree, key, value: self.take(value_length)? })
            }
            DELETE => {
                let key_length = self.varint()?;
                Some(OperationRef::Delete { tree, key: self.take(key_length)? })
            }
            DROP => Some(OperationRef::DropTree { tree }),
            PUSH => {
                let length = self.varint()?;
                Some(OperationRef::Push { tree, value: self.take(length)? })
            }
            _ => None,
        }
    }
}

impl<'a> Iterator for OperationRefs<'a> {
    type Item = OperationRef<'a>;

    #[inline]
    fn next(&mut self) -> Option<OperationRef<'a>> {
        if self.at >= self.encoded.len() {
            return None;
        }

        self.read().or_else(|| {
            self.at = self.encoded.len();
            Some(OperationRef::Malformed)
        })
    }
}

/// The first eight bytes of a key as a number. Most keys differ in them, and missing ones count as zero, so
/// equal numbers do not imply equal keys.
fn head(key: &[u8]) -> u64 {
    match key.first_chunk() {
        Some(chunk) => u64::from_be_bytes(*chunk),
        None => key.iter().enumerate().fold(0, |head, (at, byte)| head | u64::from(*byte) << (56 - 8 * at)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::state::State;
    use crate::view::View;
    use crate::{Engine, MemoryEngine};

    #[test]
    fn batches_round_trip() {
        let mut batch = Batch::new();
        batch.put(TreeId(1), b"k", b"v");
        batch.put(TreeId(u64::MAX), vec![7; 300], vec![8; 70_000]);
        batch.delete(TreeId(300), b"");
        batch.drop_tree(TreeId(128));
        let sealed = batch.clone().seal().unwrap();
        assert_eq!(sealed.len(), batch.bytes());
        assert_eq!([1, 300, 128, 2].map(|tree| batch.changes(TreeId(tree))), [true, true, true, false]);
        let again = Batch::unseal(&sealed).unwrap();
        assert_eq!(again.len(), 4);
        assert_eq!(again.operations().collect::<Vec<_>>(), batch.into_operations().collect::<Vec<_>>());
    }

    #[test]
    fn sorting_keeps_the_order_for_each_key() {
        let mut batch = Batch::new();
        batch.put(TreeId(2), b"a", b"1");
        batch.delete(TreeId(1), b"b");
        batch.put(TreeId(1), b"b", b"2");
        batch.put(TreeId(1), b"a", b"3");
        batch.sort();
        let keys = batch.operations().map(|operation| match operation {
            Operation::Put { tree, key, value } => (tree.0, key, value),
            Operation::Delete { tree, key } => (tree.0, key, Bytes::new()),
            Operation::DropTree { tree } => (tree.0, Bytes::new(), Bytes::new()),
        });
        let expected: [(u64, &[u8], &[u8]); 4] =
            [(1, b"a", b"3"), (1, b"b", b""), (1, b"b", b"2"), (2, b"a", b"1")];
        assert!(keys.eq(expected.map(|(tree, key, value)| (tree, key.into(), value.into()))));
        assert_eq!(batch.len(), 4);

        batch.drop_tree(TreeId(1));
        let before = batch.clone();
        batch.sort();
        assert!(batch.operations().eq(before.operations()));
    }

    #[test]
    fn diverted_puts_leave_the_others_in_order() {
        let mut batch = Batch::new();
        let mut expected = Batch::new();
        for number in 0..20_u8 {
            batch.put(TreeId(u64::from(number % 3)), [number], vec![number; usize::from(number)]);
            if number % 3 != 1 {
                expected.put(TreeId(u64::from(number % 3)), [number], vec![number; usize::from(number)]);
            }
            batch.delete(TreeId(1), [number]);
            expected.delete(TreeId(1), [number]);
        }
        batch.divert(|tree, _, _| tree == TreeId(1));
        assert_eq!(batch.len(), expected.len());
        assert!(batch.operations().eq(expected.operations()));
    }

    #[test]
    fn a_cut_batch_is_malformed_and_never_panics() {
        let mut batch = Batch::new();
        batch.put(TreeId(1), b"key", b"value");
        let sealed = batch.seal().unwrap();
        for end in 1..sealed.len() {
            assert!(Batch::unseal(&sealed.slice(..end)).is_none());
        }
    }

    #[test]
    fn limits_are_checked() {
        let mut batch = Batch::new();
        batch.put(TreeId(1), vec![0; KEY_BYTES_MAX + 1], b"");
        assert!(matches!(batch.seal(), Err(StorageError::KeyTooLarge { .. })));
    }

    #[test]
    fn a_record_is_applied_whole_or_fails() {
        let mut batch = Batch::new();
        batch.put(TreeId(20), b"key", b"value");
        let put = batch.clone().seal().unwrap();
        batch.push(TreeId(21), b"without a number");

        let empty = View::behind(MemoryEngine::new().snapshot().as_ref());
        let apply = |record: Bytes| State::fork(&empty).apply(empty.position, &record);
        assert!(apply(put.clone()).is_ok());
        assert!(matches!(apply(batch.seal().unwrap()), Err(StorageError::Corrupt { .. })));
        for end in 1..put.len() {
            let cut = [put.clone(), put.slice(..end)].concat();
            assert!(matches!(apply(cut.into()), Err(StorageError::Corrupt { .. })));
        }
    }
}
