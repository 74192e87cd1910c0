//! The indexes of partitioned tables. Each group builds its own part, but the root builds the entries of a rollup from all of them.

use std::collections::VecDeque;
use std::ops::Bound;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use photondb_base::{Cancel, Scheduler, Task};
use photondb_datum::Datum;
use photondb_storage::Batch;

use super::{Build, Builder};
use crate::local::effect::{Scratch, entries_for};
use crate::local::partitioned::unique::find_duplicate;
use crate::local::table::{BuildFailure, OpenIndex, OpenTable};
use crate::{
    Budget, DatumRange, IndexProgress, PartitionedTable, Partitions, ReadMode, ReadOp, RowError, Source,
    TableError, ViewKind,
};

/// Interval at which the groups are asked for their progress.
const POLL_PERIOD: Duration = Duration::from_millis(30);
/// A build fails when its groups have said so often that they lack the index. They can lag behind the catalog for a moment.
const DENIALS_MAX: u64 = 300;
/// The rows that the build of a rollup reads while writes wait.
const COVERED: Budget = Budget { rows_max: 2048, bytes_max: 2 << 20 };
/// Pause after groups could not confirm an index yet.
const CONFIRMATION_PAUSE: Duration = Duration::from_secs(1);

/// The indexes that the catalog has as ready, and whose groups have not said so to this leader. They have a task of their own,
/// because a group that is down must not hold up the builds of other tables.
#[derive(Default)]
pub(super) struct Unconfirmed {
    indexes: VecDeque<(Arc<OpenTable>, Arc<OpenIndex>)>,
    is_running: bool,
    task: Option<Task>,
    cancel: Cancel,
}

impl Unconfirmed {
    /// Interrupts the task, and returns it.
    pub(super) fn stop(&mut self) -> Option<Task> {
        self.cancel.cancel();
        self.task.take()
    }
}

fn failure_of(progress: IndexProgress) -> Option<BuildFailure> {
    let error = RowError::new(progress.error?);
    Some(BuildFailure { error, with_values: progress.error_with_values })
}

impl Builder {
    /// Whether all groups of a table have an index. If they are not finished, the build is queued again.
    pub(super) fn is_built_in_partitions(
        self: &Arc<Self>,
        table: &Arc<OpenTable>,
        index: &Arc<OpenIndex>,
    ) -> bool {
        let Some(partitioned) = table.partitioned() else { return true };
        let Some(partitions) = self.partitions.get() else { return false };

        let build = Build { builder: self, table, index };
        let is_built = match index.stays_in_root() {
            true => build.cover_groups(partitions.as_ref(), &partitioned).map(|()| true),
            false => build.poll_groups(partitions.as_ref(), &partitioned),
        };
        match is_built {
            Ok(true) => return true,
            Ok(false) => {}
            Err(error) => {
                tracing::debug!(table = %table.id, %error, "the groups cannot report on an index yet")
            }
        }

        if self.is_wanted(table, index) && index.failure().is_none() {
            if Scheduler::current().has_threads() {
                std::thread::sleep(POLL_PERIOD);
            }
            self.enqueue(super::Job::Build { table: Arc::clone(table), index: Arc::clone(index) });
        }
        false
    }

    /// Asks the groups in the background whether they have the ready ones among some indexes. A group that builds a committed
    /// index can still fail, and then the index has failed as a whole.
    pub(crate) fn confirm_in_groups(self: &Arc<Self>, table: &Arc<OpenTable>, indexes: &[Arc<OpenIndex>]) {
        if !table.is_partitioned() {
            return;
        }

        let mut unconfirmed = self.unconfirmed.lock();
        let ready =
            indexes.iter().filter(|index| index.ready.load(Ordering::Acquire) && !index.stays_in_root());
        unconfirmed.indexes.extend(ready.map(|index| (Arc::clone(table), Arc::clone(index))));
        if unconfirmed.indexes.is_empty() || unconfirmed.is_running || unconfirmed.cancel.is_cancelled() {
            return;
        }

        // The builder owns the task, so the task must not keep it alive.
        let builder = Arc::downgrade(self);
        let cancel = unconfirmed.cancel.clone();
        let step = move || cancel.scope(|| builder.upgrade()?.confirm_next());
        match Scheduler::current().repeat("index-confirm", Duration::ZERO, step) {
            Ok(task) => (unconfirmed.task, unconfirmed.is_running) = (Some(task), true),
            Err(error) => tracing::error!(%error, "could not start a thread that checks indexes"),
        }
    }

    /// Asks about one index. Returns the pause before the next one, or `None` if there is none.
    fn confirm_next(&self) -> Option<Duration> {
        let (table, index) = {
            let mut unconfirmed = self.unconfirmed.lock();
            unconfirmed.is_running = !unconfirmed.indexes.is_empty();
            unconfirmed.indexes.pop_front()?
        };
        let (Some(partitioned), Some(partitions)) = (table.partitioned(), self.partitions.get()) else {
            return Some(Duration::ZERO);
        };
        if !self.is_wanted(&table, &index) {
            return Some(Duration::ZERO);
        }

        let progress = partitions.index_progress(&partitioned, index.id).ok();
        if progress.as_ref().is_some_and(|progress| progress.ready) {
            return Some(Duration::ZERO);
        }
        let Some(failure) = progress.and_then(failure_of) else {
            self.unconfirmed.lock().indexes.push_back((table, index));
            return Some(CONFIRMATION_PAUSE);
        };

        tracing::error!(table = %table.id, index = %index.id, error = %failure.error, "a group cannot build an index");
        drop(Build { builder: self, table: &table, index: &index }.give_up(failure));
        index.ready.store(false, Ordering::Release);
        if let Some(observer) = self.observer() {
            observer.index_stale(table.id, index.id);
        }
        Some(Duration::ZERO)
    }

    /// Gives a partitioned table the local trees of an empty one, so that its rows can be copied there.
    pub(crate) fn reset_trees(&self, table: &OpenTable) -> Result<(), TableError> {
        let state = table.state();
        let mut batch = Batch::new();
        batch.drop_tree(state.layout.tree);
        let moving = || state.indexes.iter().filter(|index| !index.stays_in_root());
        moving().for_each(|index| batch.drop_tree(index.tree));
        let alone = table.gate.enter_alone();
        if !table.is_partitioned() {
            return Err(TableError::Moved);
        }
        self.engine.commit(batch)?;
        drop(alone);
        for index in moving().filter(|index| index.error().is_none()) {
            Build { builder: self, table, index }.complete(index.usable_definition()?.method.as_ref())?;
        }
        Ok(())
    }
}

impl Build<'_> {
    /// Stores the entries for the rows of all groups in the root. After an error it begins again, which does no harm.
    fn cover_groups(&self, partitions: &dyn Partitions, table: &PartitionedTable) -> Result<(), TableError> {
        // Until the groups have followed the catalog, they accept writes that pass the root by.
        drop(partitions.fence(table)?);

        let engine = &self.builder.engine;
        let index = self.index;
        let mut rest = DatumRange::all();
        let mut scratch = Scratch::default();
        index.rows_processed.store(0, Ordering::Relaxed);
        index.rows_total.store(partitions.sizes(table).rows, Ordering::Relaxed);
        loop {
            // All commits pass this gate, so none changes a row between its read and the storing of its entries.
            let _alone = self.table.gate.enter_alone();
            self.check_wanted()?;
            let state = self.table.state();
            let table = state.partitioned().ok_or(TableError::Moved)?;
            let view = partitions.view(engine.snapshot(), ViewKind::Read(ReadMode::Single));
            let mut documents = Vec::new();
            let has_more = view
                .read(&table, ReadOp::new(table.id, Source::Primary(rest.clone())), None)?
                .next_batch(COVERED, &mut documents)?;

            let mut batch = Batch::new();
            for document in &documents {
                let key = document.get(&table.primary_key).unwrap_or(Datum::Null);
                entries_for(index, &state.key(&key)?, document, &mut scratch)
                    .map_err(TableError::IndexQuery)?;
                scratch.entries().iter().for_each(|entry| entry.put(&mut batch, index.tree));
                rest.left = Bound::Excluded(key);
            }
            engine.commit(batch)?;
            index.rows_processed.fetch_add(documents.len() as u64, Ordering::Relaxed);
            if !has_more {
                return Ok(());
            }
        }
    }

    /// Asks the groups once whether they are finished, and gives the index up if they never will be.
    fn poll_groups(&self, partitions: &dyn Partitions, table: &PartitionedTable) -> Result<bool, TableError> {
        let index = self.index;
        let progress = match partitions.index_progress(table, index.id) {
            Err(TableError::NoIndex(_)) if index.denials.fetch_add(1, Ordering::Relaxed) >= DENIALS_MAX => {
                let error = RowError::new("Its build failed: a partition does not have it.");
                return self.give_up(BuildFailure { error, with_values: None }).map(|()| false);
            }
            progress => progress?,
        };
        index.rows_processed.store(progress.rows_processed, Ordering::Relaxed);
        index.rows_total.store(progress.rows_total, Ordering::Relaxed);

        if !progress.ready {
            return failure_of(progress).map_or(Ok(()), |failure| self.give_up(failure)).map(|()| false);
        }
        if !self.table.state().is_unique_across_groups(index) {
            return Ok(true);
        }

        let root = || self.builder.engine.snapshot();
        let is_wanted = || self.builder.is_wanted(self.table, index);
        match find_duplicate(partitions, table, index, root, is_wanted)? {
            None => Ok(true),
            Some(duplicate) => self.fail_for(&duplicate).map(|_| false),
        }
    }
}
