//! How a group stores its prepared commits.
//!
//! Each is one entry of [`PREPARED`], under its id. A *sole* commit, which a release before cluster level 4 may have left, has an
//! entry there for each row instead, under its position, and its id is in [`PROGRESS`].

use std::collections::BTreeMap;

use photondb_base::TableId;
use photondb_storage::{Batch, Direction, KeyRange, Operation, Purpose, Snapshot, StorageError, TreeId};
use photondb_table::StoredRow;

use crate::Result;
use crate::message::{CommitId, TableRows, encoded};
use crate::records::{PROGRESS, maintenance, progress, stored};

const PREPARED: TreeId = TreeId(14);
const SOLE_COMMIT: &[u8] = b"prepared";

/// The batch that stores a commit.
pub(crate) fn store(commit: CommitId, tables: Vec<TableRows>) -> Batch {
    let mut batch = maintenance();
    if tables.iter().flat_map(|(_, rows)| rows).any(|(_, document)| document.is_some()) {
        batch.set_purpose(Purpose::Adding);
    }
    batch.put(PREPARED, commit.0.to_be_bytes(), encoded(&tables));
    batch
}

/// The commit that an operation of such a batch stores, if it does.
pub(crate) fn stored_by(operation: &Operation) -> Option<CommitId> {
    match operation {
        Operation::Put { tree: PREPARED, key, .. } => {
            key.first_chunk().map(|id| CommitId(u128::from_be_bytes(*id)))
        }
        Operation::Put { tree: PROGRESS, key, value } if key == SOLE_COMMIT => stored(value.clone()).ok(),
        _ => None,
    }
}

/// The prepared commits of a state.
pub(crate) fn list(trees: &dyn Snapshot) -> Result<Vec<CommitId>> {
    if let Some(sole) = progress(trees, SOLE_COMMIT)? {
        return Ok(vec![sole]);
    }

    let mut commits = Vec::new();
    let mut cursor = trees.range(PREPARED, KeyRange::all(), Direction::Forward);
    while let Some(key) = cursor.next_key()? {
        commits.extend(key.first_chunk().map(|id| CommitId(u128::from_be_bytes(*id))));
    }
    Ok(commits)
}

/// The rows of some prepared commits. No two of them have the same row, because each has locked its own.
pub(crate) fn rows(
    trees: &dyn Snapshot,
    commits: impl Iterator<Item = CommitId>,
) -> Result<Vec<TableRows>, StorageError> {
    let sole = progress(trees, SOLE_COMMIT)?;
    let mut tables = BTreeMap::<TableId, Vec<StoredRow>>::new();
    for commit in commits {
        if sole == Some(commit) {
            let mut cursor = trees.range(PREPARED, KeyRange::all(), Direction::Forward);
            while let Some((_, value)) = cursor.next()? {
                let (table, row) = stored(value)?;
                tables.entry(table).or_default().push(row);
            }
        } else if let Some(value) = trees.get(PREPARED, &commit.0.to_be_bytes())? {
            for (table, rows) in stored::<Vec<TableRows>>(value)? {
                tables.entry(table).or_default().extend(rows);
            }
        }
    }
    Ok(tables.into_iter().collect())
}

/// Adds the removal of a commit to a batch.
pub(crate) fn remove(trees: &dyn Snapshot, commit: CommitId, batch: &mut Batch) -> Result<()> {
    if progress(trees, SOLE_COMMIT)? == Some(commit) {
        batch.delete(PROGRESS, SOLE_COMMIT);
        for position in 0..trees.count(PREPARED, &KeyRange::all())? {
            batch.delete(PREPARED, position.to_be_bytes());
        }
    } else {
        batch.delete(PREPARED, commit.0.to_be_bytes());
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use photondb_storage::{Engine, MemoryEngine};

    use super::*;

    #[test]
    fn a_sole_commit_of_an_earlier_release_is_found_and_removed() {
        let commit = CommitId(7);
        let deletions: Vec<StoredRow> =
            vec![(Bytes::from_static(b"a"), None), (Bytes::from_static(b"b"), None)];
        let mut batch = Batch::new();
        batch.put(PROGRESS, SOLE_COMMIT, encoded(&commit));
        for (position, row) in (0_u64..).zip(&deletions) {
            batch.put(PREPARED, position.to_be_bytes(), encoded(&(TableId(1), row.clone())));
        }
        let engine = MemoryEngine::new();
        engine.commit(batch).unwrap();

        let trees = engine.snapshot();
        assert_eq!(list(trees.as_ref()).unwrap(), [commit]);
        assert_eq!(rows(trees.as_ref(), [commit].into_iter()).unwrap(), [(TableId(1), deletions)]);

        let mut removal = Batch::new();
        remove(trees.as_ref(), commit, &mut removal).unwrap();
        engine.commit(removal).unwrap();
        assert!(list(engine.snapshot().as_ref()).unwrap().is_empty());
        assert_eq!(engine.snapshot().count(PREPARED, &KeyRange::all()).unwrap(), 0);
    }
}
