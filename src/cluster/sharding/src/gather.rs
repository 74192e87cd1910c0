//! Preparing a server for continuing alone, because the other survivors of a cluster stop after its repair.

use bytes::Bytes;
use photondb_storage::StorageError;
use photondb_storage::stub::is_shard_stub;

use crate::key_set::KeySet;
use crate::mover::Step;
use crate::sharding::Sharding;

impl Sharding {
    /// Backfills all documents that the reporting servers have, wherever they are placed. Returns when they are durable. Fails if
    /// one of these servers stops answering.
    pub fn gather_documents(&self) -> Result<(), StorageError> {
        let _alone = self.mover.lock();
        let mut survivors = self.network.members().map(|(_, others)| others).unwrap_or_default();
        survivors.retain(|server| self.recent_report(*server).is_some());
        for (tree, _) in KeySet::all_stubs(self.engine.snapshot().as_ref())? {
            let mut next = Some(Bytes::new());
            while let Some(start) = next.take() {
                let snapshot = self.engine.snapshot();
                let left = KeySet::stubs(snapshot.as_ref(), tree)?.and(&KeySet::range(start, None));
                let Some((start, end)) = left.ranges().next() else { break };
                let step = Step::read(snapshot.as_ref(), tree, (start.clone(), end), is_shard_stub)?;
                drop(snapshot);
                let documents = self.fetch_from_all(tree, &step.entries, &survivors)?;
                let examined = KeySet::range(start, step.end.clone());
                self.store_documents(tree, &examined, step.entries.into_iter().zip(documents))?;
                next = step.end;
            }
        }
        self.engine.wait_durable(self.engine.applied())
    }
}
