//! Changes of the stored Raft log.

use bytes::Bytes;
use photondb_storage::{Batch, Engine, LogPosition, StorageError};

/// Changes of the stored Raft log. They must be written in the order in which the node has returned them.
#[derive(Clone, Debug)]
pub struct Save {
    /// For [`Node::saved`](crate::Node::saved), which must be called when these changes are durable, and
    /// before the messages are sent. `None` if the node does not wait for them.
    pub number: Option<u64>,
    /// The messages that promise what these changes contain, with their receivers.
    pub messages: Vec<(u64, Bytes)>,
    pub(crate) batches: Vec<Batch>,
}

impl Save {
    /// Writes the changes. They are durable when the returned position is. Can be repeated after an
    /// error.
    pub fn write(&self, log: &dyn Engine) -> Result<LogPosition, StorageError> {
        for batch in &self.batches {
            log.append(batch.clone())?;
        }
        Ok(log.applied())
    }
}
