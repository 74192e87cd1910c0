//! Keeping the documents of a server whose data is replaced by a copy of another server's.

use photondb_storage::stub::{is_shard_stub, is_value_of};
use photondb_storage::{Engine, Snapshot, StorageError};

use crate::key_set::KeySet;
use crate::mover::Step;

/// Replaces the stubs in a copy by the documents that the old data has, because no other server may have them. Returns when
/// they are durable. Can be interrupted and repeated.
pub fn rescue_documents(old: &dyn Snapshot, copy: &dyn Engine) -> Result<(), StorageError> {
    for (tree, all) in KeySet::all_stubs(copy.snapshot().as_ref())? {
        let (mut lookup, mut left) = (old.lookup(tree), all.clone());
        // Steps end at the bounds of the old data's ranges, so that complete ranges are recognised.
        let lacked = KeySet::stubs(old, tree)?;
        for (start, end) in all.without(&lacked).ranges().chain(all.and(&lacked).ranges()) {
            let mut next = Some(start);
            while let Some(start) = next {
                let step =
                    Step::read(copy.snapshot().as_ref(), tree, (start.clone(), end.clone()), is_shard_stub)?;
                let (count, mut documents) = (step.entries.len(), Vec::new());
                for (key, stub) in step.entries {
                    match lookup.get(&key) {
                        Ok(Some(stored)) if is_value_of(&stub, &stored) => documents.push((key, stored)),
                        Ok(_) | Err(StorageError::Corrupt { .. }) => {}
                        Err(error) => return Err(error),
                    }
                }
                if documents.len() == count {
                    left = left.without(&KeySet::range(start, step.end.clone()));
                }
                let mut batch = left.begin_exchange(tree);
                documents.into_iter().for_each(|(key, document)| batch.put(tree, key, document));
                copy.append(batch)?;
                next = step.end.filter(|next| Some(next) != end.as_ref());
            }
        }
    }
    copy.wait_durable(copy.applied())
}
