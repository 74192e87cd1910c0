//! The identities that a transaction has restarted. It counts them by itself, and sets their sequences when it commits.
//!
//! All attempts share these counters, because a replay gets the numbers that were already drawn.

use photondb_base::TableId;
use photondb_datum::Text;
use photondb_storage::{Acknowledgement, Durability};

use super::Transaction;
use crate::error::TableError;
use crate::shards::Tables;

/// The counter of a column. It hides the earlier ones of that column.
#[derive(Clone)]
pub(super) struct RestartedIdentity {
    table: TableId,
    column: Text,
    declared_start: u64,
    next: u64,
}

impl Transaction {
    /// Lets an identity continue with `next`, which others see only after the commit.
    pub fn restart_identity(&self, table: TableId, column: &Text, declared_start: u64, next: u64) {
        self.defaults.discard_unused(table, column);
        self.restarted.lock().push(RestartedIdentity { table, column: column.clone(), declared_start, next });
    }

    /// Number of calls of [`Transaction::restart_identity`] that are in force.
    pub fn identity_restarts(&self) -> usize {
        self.restarted.lock().len()
    }

    /// Undoes all restarts but the first `count`. Savepoints do not include them.
    pub fn keep_identity_restarts(&self, count: usize) {
        let undone = self.restarted.lock().split_off(count);
        for identity in undone {
            self.defaults.discard_unused(identity.table, &identity.column);
        }
    }

    /// Changes the next number of a restarted identity, and returns the former one. `None` if it was not restarted.
    pub fn update_identity(
        &self,
        table: TableId,
        column: &Text,
        update: impl FnOnce(u64) -> u64,
    ) -> Option<u64> {
        let mut restarted = self.restarted.lock();
        let identity = restarted.iter_mut().rfind(|known| known.table == table && known.column == *column)?;
        let former = identity.next;
        identity.next = update(former);
        Some(former)
    }

    /// Raises sequences before the commit and lowers them after it, so that a crash leaves none below its rows.
    pub(super) fn with_restarted_identities(
        &self,
        commit: impl FnOnce() -> Result<Acknowledgement, TableError>,
    ) -> Result<Acknowledgement, TableError> {
        let mut restarted = self.restarted.lock().clone();
        restarted.retain(|identity| !self.has_dropped(identity.table));
        if restarted.is_empty() {
            return commit();
        }
        for RestartedIdentity { table, column, declared_start, next } in &restarted {
            if self.shards.peek_identity(*table, column, *declared_start)? < *next {
                self.shards.set_identity(*table, column, *declared_start, *next)?;
            }
        }
        let acknowledgement = commit()?;
        for (position, RestartedIdentity { table, column, declared_start, next }) in
            restarted.iter().enumerate()
        {
            let is_hidden = restarted[position + 1..]
                .iter()
                .any(|later| later.table == *table && later.column == *column);
            if !is_hidden && let Err(error) = self.shards.set_identity(*table, column, *declared_start, *next)
            {
                tracing::warn!(%table, %error, "a restarted identity continues with a higher number");
            }
        }
        Ok(acknowledgement.and(Acknowledgement::of(self.engine().applied(), Durability::Hard)))
    }
}
