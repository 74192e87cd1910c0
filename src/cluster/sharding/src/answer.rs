//! Answering the messages of other servers.

use std::sync::Arc;

use bytes::Bytes;
use photondb_base::TreeId;
use photondb_storage::stub::{Stubbed, is_value_of};
use photondb_storage::{Snapshot, StorageError};
use photondb_table::byte_form::{decode, encode};

use crate::message::Message;
use crate::sharding::Sharding;

impl Sharding {
    /// Handles a message from another server. Returns `None` if there is no answer. Blocks.
    pub fn answer(&self, from: u128, message: Bytes) -> Option<Vec<u8>> {
        match decode(message, self.evaluator.as_ref()).ok()? {
            Message::Report(report) => {
                self.note_report(from, report);
                None
            }
            Message::Fetch { tree, stubs } => encode(&self.find(tree, &stubs).ok()?),
            Message::Wanted { tree, start } => encode(&self.wanted(tree, &start).ok()?),
            Message::HandBack { tree, keys, documents } => {
                encode(&self.take_back(tree, keys, documents).ok()?)
            }
        }
    }

    /// The documents of stubs, as far as this server has them now or in a retained state.
    pub(crate) fn find(&self, tree: TreeId, stubs: &[Stubbed]) -> Result<Vec<Option<Bytes>>, StorageError> {
        let mut found = vec![None; stubs.len()];
        let mut search = |snapshot: Arc<dyn Snapshot>| {
            let mut lookup = snapshot.lookup(tree);
            for ((key, stub), found) in stubs.iter().zip(&mut found).filter(|(_, found)| found.is_none()) {
                *found = lookup.get(key)?.filter(|stored| is_value_of(stub, stored));
            }
            Ok::<_, StorageError>(found.iter().all(Option::is_some))
        };
        // In this order, because a state is retained before it is changed.
        if !search(self.engine.snapshot())? {
            let retained = self.retained.lock().snapshots();
            for snapshot in retained {
                if search(snapshot)? {
                    break;
                }
            }
        }
        Ok(found)
    }
}
