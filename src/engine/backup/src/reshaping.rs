//! Restoring the records that have changed the fields of cold documents. A restored table has them in its tree.

use std::collections::HashMap;

use photondb_base::TreeId;
use photondb_datum::Reshaping;
use photondb_storage::cold::{COLD_FILES, reshapings};
use photondb_storage::stub::is_stub;
use photondb_storage::{Batch, Engine, Operation, StorageError};

use crate::stream::batch_without_effect;

/// The batch with changed documents in the place of reshaped stubs. `None` if it is malformed.
pub(crate) fn with_documents(batch: Batch, engine: &dyn Engine) -> Result<Option<Batch>, StorageError> {
    if !batch.changes(COLD_FILES) {
        return Ok(Some(batch));
    }

    // In a cluster, one record can join the batches of several tables.
    let by_tree: HashMap<TreeId, Reshaping> = batch.operations().filter_map(reshaping_in).collect();
    if by_tree.is_empty() {
        return Ok(None);
    }

    let snapshot = engine.snapshot();
    let mut restored = Batch::new();
    for operation in batch.into_operations() {
        match operation {
            Operation::Put { tree: COLD_FILES, .. } => {}
            Operation::Put { tree, key, value }
                if by_tree.contains_key(&tree) && is_stub(&value) && reshapings(&value).is_some() =>
            {
                let document =
                    snapshot.get(tree, &key)?.and_then(|old| by_tree.get(&tree)?.apply_packed(old));
                let Some(document) = document else { return Ok(None) };
                restored.put(tree, key, document);
            }
            Operation::Put { tree, key, value } => restored.put(tree, key, value),
            Operation::Delete { tree, key } => restored.delete(tree, key),
            Operation::DropTree { tree } => restored.drop_tree(tree),
        }
    }
    Ok(Some(if restored.is_empty() { batch_without_effect() } else { restored }))
}

/// The reshaping that an operation stores, and the tree of its documents.
fn reshaping_in(operation: Operation) -> Option<(TreeId, Reshaping)> {
    let Operation::Put { tree: COLD_FILES, key, value } = operation else { return None };
    Some((TreeId(u64::from_be_bytes(*key.first_chunk()?)), Reshaping::decode(value)?))
}

#[cfg(test)]
mod tests {
    use photondb_datum::{Datum, FieldChange, packed};
    use photondb_storage::MemoryEngine;
    use photondb_storage::cold::reshaped;
    use photondb_storage::stub::stub_of;

    use super::*;

    #[test]
    fn each_table_of_a_joined_record_gets_its_own_reshaping() {
        let document = |n: u32| packed::encode(&Datum::object([("n", Datum::from(n))]));
        let cold = [&stub_of(&document(0))[..], &[0; 8]].concat();
        let [mut before, mut joined, mut expected] = [(); 3].map(|()| Batch::new());
        for number in [20_u32, 21] {
            let tree = TreeId(number.into());
            let reshaping = Reshaping(vec![FieldChange::Set("n".into(), number.into())]);
            before.put(tree, b"key", document(0));
            joined.put(COLD_FILES, tree.0.to_be_bytes(), reshaping.encode());
            joined.put(tree, b"key", reshaped(&cold, 1));
            expected.put(tree, b"key", document(number));
        }

        let engine = MemoryEngine::new();
        engine.commit(before).unwrap();
        assert!(with_documents(joined, &engine).unwrap().unwrap().operations().eq(expected.operations()));
    }
}
