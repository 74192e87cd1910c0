//! Looking up documents by their keys.

use std::sync::Arc;

use bytes::Bytes;
use photondb_base::TreeId;
use photondb_storage::stub::{Fetcher, Upcoming, is_stub};
use photondb_storage::{Lookup, Snapshot, StorageError};

/// Looks up documents of a table.
pub(crate) struct Documents {
    tree: TreeId,
    /// Holds the snapshot.
    lookup: Option<Lookup>,
    fetcher: Fetcher,
}

impl Documents {
    pub(crate) fn new(tree: TreeId) -> Self {
        Self { tree, lookup: None, fetcher: Fetcher::default() }
    }

    pub(crate) fn tree(&self) -> TreeId {
        self.tree
    }

    /// The document with a key. If another server has it, those of the upcoming keys are fetched with it.
    #[inline(always)]
    pub(crate) fn get(
        &mut self,
        snapshot: &Arc<dyn Snapshot>,
        key: &[u8],
        upcoming: Upcoming<'_>,
    ) -> Result<Option<Bytes>, StorageError> {
        let mut found = self.lookup.get_or_insert_with(|| snapshot.lookup(self.tree)).get(key);
        if let Ok(Some(stub)) = &found
            && is_stub(stub)
        {
            found = self.fetcher.resolve(snapshot.as_ref(), self.tree, key, stub.clone(), upcoming).map(Some);
        }
        found
    }

    /// Releases the snapshot.
    pub(crate) fn release(&mut self) {
        self.lookup = None;
    }
}

/// The first of some keys.
pub(crate) fn first<'a>(keys: impl Iterator<Item = &'a Bytes>, count: usize) -> Vec<Bytes> {
    keys.take(count).cloned().collect()
}
