//! What ephemeral and volatile streams need beyond expiry.

use std::ops::Bound;
use std::sync::Arc;

use photondb_base::TableId;
use photondb_datum::Datum;
use photondb_storage::memory_trees::is_in_memory;
use photondb_storage::stub::first_keys;
use photondb_storage::{Direction, Durability, KeyRange};

use super::{LocalShards, keys, write};
use crate::change::RemoteSubscribers;
use crate::error::{RowError, TableError};
use crate::function::WriteFunction;
use crate::limits::EXPIRY_BATCH_ROWS_MAX;
use crate::write::{ReturnChanges, Skip, Verb, WriteKind, WriteOp};

struct Delete;

impl WriteFunction for Delete {
    fn new_row(&self, _old: &Datum) -> Result<Datum, RowError> {
        Ok(Datum::Null)
    }
}

impl LocalShards {
    /// Sets who knows the subscribers of the other servers. Until then, the ephemeral streams of a cluster discard nothing.
    pub fn set_remote_subscribers(&self, subscribers: Arc<dyn RemoteSubscribers>) {
        let is_first = self.context.remote_subscribers.set(subscribers).is_ok();
        debug_assert!(is_first, "it is set once");
    }

    /// Uses ordinary writes, so that views and the feeds of other servers follow.
    pub(super) fn expire_documents(&self, id: TableId) -> Result<(), TableError> {
        let table = self.table(id)?;
        self.builder.record_stale(&table)?;
        let tree = table.state().layout.tree;
        if is_in_memory(tree) {
            return self.drop_memory_trees(&table.state());
        }

        let mut start = Bound::Unbounded;
        loop {
            let rest = KeyRange::new(start, Bound::Unbounded);
            let snapshot = self.engine().snapshot();
            let found = first_keys(snapshot.as_ref(), tree, rest, Direction::Forward, EXPIRY_BATCH_ROWS_MAX)?;
            drop(snapshot);
            let Some(last) = found.last() else { return Ok(()) };
            start = Bound::Excluded(last.clone());
            let keys = found.iter().filter_map(|key| keys::decode(key)).collect();
            let op = WriteOp {
                table: id,
                kind: WriteKind::Replace { keys, function: Arc::new(Delete), verb: Verb::Delete },
                durability: Some(Durability::Soft),
                return_changes: ReturnChanges::No,
                skip: Skip::HookAndTriggers,
                now_seconds: 0.0,
                rules: None,
                revision: None,
                own_checks: None,
                load: None,
            };
            write::expire(self.engine(), &table, &op)?;
        }
    }
}
