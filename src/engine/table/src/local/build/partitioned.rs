//! The indexes of partitioned tables. Each group builds its own part.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use photondb_storage::Batch;

use super::{Build, Builder};
use crate::local::partitioned::unique::find_duplicate;
use crate::local::table::{BuildFailure, OpenIndex, OpenTable};
use crate::{RowError, TableError};

/// Interval at which the groups are asked for their progress.
const POLL_PERIOD: Duration = Duration::from_millis(30);

impl Builder {
    /// Whether all groups of a table have an index. If they are not finished, the build is queued again.
    pub(super) fn is_built_in_partitions(
        self: &Arc<Self>,
        table: &Arc<OpenTable>,
        index: &Arc<OpenIndex>,
    ) -> bool {
        let Some(partitioned) = table.partitioned() else { return true };
        let Some(partitions) = self.partitions.get() else { return false };
        if let Ok(progress) = partitions.index_progress(&partitioned, index.id) {
            index.rows_processed.store(progress.rows_processed, Ordering::Relaxed);
            index.rows_total.store(progress.rows_total, Ordering::Relaxed);
            if progress.ready && !table.state().is_unique_across_groups(index) {
                return true;
            }
            if progress.ready {
                let is_wanted = || self.is_wanted(table, index);
                match find_duplicate(
                    partitions.as_ref(),
                    &partitioned,
                    index,
                    || self.engine.snapshot(),
                    is_wanted,
                ) {
                    Ok(None) => return true,
                    Ok(Some(duplicate)) => {
                        drop(Build { builder: self, table, index }.fail_for(&duplicate));
                        return false;
                    }
                    Err(error) => {
                        tracing::debug!(table = %table.id, %error, "a unique index cannot be verified yet")
                    }
                }
            }
            if let Some(error) = progress.error {
                let failure =
                    BuildFailure { error: RowError::new(error), with_values: progress.error_with_values };
                drop(Build { builder: self, table, index }.give_up(failure));
                return false;
            }
        }
        if self.is_wanted(table, index) {
            std::thread::sleep(POLL_PERIOD);
            self.build(Arc::clone(table), Arc::clone(index));
        }
        false
    }

    /// Gives a partitioned table the local trees of an empty one, so that its rows can be copied there.
    pub(crate) fn reset_trees(&self, table: &OpenTable) -> Result<(), TableError> {
        let state = table.state();
        let mut batch = Batch::new();
        batch.drop_tree(state.layout.tree);
        state.indexes.iter().for_each(|index| batch.drop_tree(index.tree));
        let alone = table.gate.enter_alone();
        if !table.is_partitioned() {
            return Err(TableError::Moved);
        }
        self.engine.commit(batch)?;
        drop(alone);
        for index in state.indexes.iter().filter(|index| index.error().is_none()) {
            Build { builder: self, table, index }.complete(index.usable_definition()?.method.as_ref())?;
        }
        Ok(())
    }
}
