//! The rows that clients write, as lists of numbers.

use std::collections::BTreeMap;

use photondb_storage::{Batch, Direction, Engine, KeyRange, Snapshot, StorageError, TreeId};

/// The tree with the rows.
const ROWS: TreeId = TreeId(20);
/// A tree with other data, so that the logs become longer.
const BALLAST: TreeId = TreeId(21);

pub(crate) fn read(snapshot: &dyn Snapshot, row: u64) -> Result<Vec<u64>, StorageError> {
    Ok(decode_list(&snapshot.get(ROWS, &row.to_be_bytes())?.unwrap_or_default()))
}

pub(crate) fn decode_list(value: &[u8]) -> Vec<u64> {
    value.as_chunks().0.iter().map(|number| u64::from_be_bytes(*number)).collect()
}

pub(crate) fn encode_list(list: &[u64]) -> Vec<u8> {
    list.iter().flat_map(|number| number.to_be_bytes()).collect()
}

/// The batch that sets a row.
pub(crate) fn batch(row: u64, list: &[u64], ballast_bytes: usize) -> Batch {
    let mut batch = Batch::new();
    batch.put(ROWS, row.to_be_bytes(), encode_list(list));
    batch.put(BALLAST, (ballast_bytes as u64 % 50).to_be_bytes(), vec![7; ballast_bytes]);
    batch
}

type Content = BTreeMap<(u64, Vec<u8>), Vec<u8>>;

/// All keys and values of all trees.
pub(crate) fn content(snapshot: &dyn Snapshot) -> Result<Content, StorageError> {
    let mut content = Content::new();
    for (tree, _) in snapshot.trees()? {
        let mut cursor = snapshot.range(tree, KeyRange::all(), Direction::Forward);
        while let Some((key, value)) = cursor.next()? {
            content.insert((tree.0, key.to_vec()), value.to_vec());
        }
    }
    Ok(content)
}

/// The keys and values that clients have written.
pub(crate) fn written(snapshot: &dyn Snapshot) -> Result<Content, StorageError> {
    let mut content = content(snapshot)?;
    content.retain(|(tree, _), _| [ROWS, BALLAST].contains(&TreeId(*tree)));
    Ok(content)
}

/// Copies all trees into an empty engine, durably.
pub(crate) fn copy(from: &dyn Snapshot, to: &dyn Engine) -> Result<(), StorageError> {
    for ((tree, key), value) in content(from)? {
        let mut batch = Batch::new();
        batch.put(TreeId(tree), key, value);
        to.append(batch)?;
    }
    to.wait_durable(to.applied())
}
