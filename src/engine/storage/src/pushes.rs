//! Values that get their keys when their batch is appended, so that the keys follow the order of commits.
//!
//! The key of a pushed value is the tree's last key plus the length of the value, as a big-endian `u64`. So the difference
//! of two keys is the size of the values between them. The log only contains the resulting puts.

use bytes::Bytes;
use photondb_base::{TreeId, varint};

use crate::batch::{Batch, OperationRef, OperationRefs, malformed_record};
use crate::engine::Snapshot;
use crate::error::StorageError;
use crate::range::{Direction, KeyRange};

/// Begins an encoded push. In a sealed batch, pushes follow all other operations.
pub(crate) const PUSH: u8 = 4;
/// The bytes that a put has beyond the push that it replaces: the key and its length.
pub(crate) const KEY_BYTES: usize = 9;

/// The number in the last key of a tree of pushed values. 0 if it is empty.
pub fn last_pushed(snapshot: &dyn Snapshot, tree: TreeId) -> Result<u64, StorageError> {
    let last = snapshot.range(tree, KeyRange::all(), Direction::Backward).next_key()?;
    Ok(last.map_or(0, |key| pushed_number(&key)))
}

/// The number in the key of a pushed value.
pub fn pushed_number(key: &[u8]) -> u64 {
    key.first_chunk().map_or(0, |bytes| u64::from_be_bytes(*bytes))
}

pub(crate) fn encode(tree: TreeId, value: &[u8], out: &mut Vec<u8>) {
    out.push(PUSH);
    varint::write(tree.0, out);
    varint::write(value.len() as u64, out);
    out.extend_from_slice(value);
}

/// A sealed batch with puts in place of its pushes, which begin at `start`. `newest` must have all earlier batches.
#[inline(never)]
pub(crate) fn numbered(record: &[u8], start: usize, newest: &dyn Snapshot) -> Result<Bytes, StorageError> {
    let (others, pushes) = record.split_at(start);
    let mut batch = Batch::continuing(others, record.len() + KEY_BYTES * 4);
    let mut ends: Vec<(TreeId, u64)> = Vec::new();
    for operation in OperationRefs::new(pushes) {
        let OperationRef::Push { tree, value } = operation else { return Err(malformed_record()) };
        let last = match ends.iter().rposition(|(known, _)| *known == tree) {
            Some(position) => ends.swap_remove(position).1,
            None => last_pushed(newest, tree)?,
        };
        let number = last + value.len().max(1) as u64;
        ends.push((tree, number));
        batch.put(tree, number.to_be_bytes(), value);
    }
    batch.seal()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Engine, Fork, MemoryEngine};

    const TREE: TreeId = TreeId(20);

    #[test]
    fn concatenated_batches_have_the_effect_of_their_sequence() {
        let mut batches = [(); 3].map(|()| Batch::new());
        for (number, batch) in (0..).zip(&mut batches) {
            batch.put(TreeId(22), [number], b"");
            batch.push(TREE, &[number]);
        }
        batches[0].push(TreeId(21), b"dropped");
        batches[1].drop_tree(TreeId(21));
        let joined = Bytes::from(batches.map(|batch| batch.seal().unwrap()).concat());
        let engine = MemoryEngine::new();
        engine.append(Batch::unseal(&joined).unwrap()).unwrap();
        assert_eq!(engine.snapshot().trees().unwrap(), [(TREE, 3), (TreeId(22), 3)]);
        assert_eq!(engine.snapshot().get(TREE, &3u64.to_be_bytes()).unwrap().unwrap(), [2][..]);
    }

    #[test]
    fn pushes_keep_their_order_and_are_logged_as_puts() {
        let mut batch = Batch::new();
        batch.push(TREE, b"zz");
        batch.put(TreeId(22), b"b", b"");
        batch.push(TreeId(21), b"other");
        batch.put(TreeId(22), b"a", b"");
        batch.push(TREE, b"a");
        batch.sort();
        let sealed = batch.clone().seal().unwrap();
        assert!(Batch::unseal(&sealed.slice(..sealed.len() - 1)).is_none());
        let mut received = Batch::unseal(&sealed).unwrap();
        received.put(TreeId(22), b"c", b"");

        let engine = MemoryEngine::new();
        let mut fork = Fork::new(engine.snapshot());
        fork.apply(batch.clone()).unwrap();
        assert_eq!(fork.snapshot().trees().unwrap(), [(TreeId(22), 2)]);

        let first = engine.append(batch).unwrap();
        engine.append(received).unwrap();
        let mut cursor = engine.snapshot().range(TREE, KeyRange::all(), Direction::Forward);
        let entries = std::iter::from_fn(|| cursor.next().unwrap());
        let entries: Vec<_> = entries.map(|(key, value)| (pushed_number(&key), value.len())).collect();
        assert_eq!(entries, [(2, 2), (3, 1), (5, 2), (6, 1)]);
        assert_eq!(engine.log_since(first).unwrap().next().unwrap().unwrap().1.keys().count(), 6);
    }
}
