//! Serving tables according to their layouts in the catalog.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use photondb_base::progress::Tracker;
use photondb_base::{IndexId, TableId, TreeId};
use photondb_datum::{FieldLookup, Reshaping, Text};
use photondb_storage::{Batch, KeyRange};

use super::LocalShards;
use super::cold::MovableTable;
use super::declared::has_any_field;
use super::freeze::freeze;
use super::outdated::prepare_indexes;
use super::table::{OpenIndex, OpenTable, TableState};
use super::watch::Watch;
use super::write::reshape_documents;
use crate::change::CloseReason;
use crate::declarations::Declarations;
use crate::error::{RowError, TableError};
use crate::layout::{IndexLayout, TableLayout, TableLayouts};
use crate::outbox::{Outbox, PrepareOverwrite};
use crate::shards::{ComputedFields, IndexObserver, RollupTargets, Tables, WritePause};
use crate::violation::RefusedRow;

impl Tables for LocalShards {
    fn stored_functions(&self) -> &dyn crate::Evaluator {
        self.evaluator.as_ref()
    }

    fn finish_load(&self, load: &crate::BulkLoad) -> Result<Option<RefusedRow>, TableError> {
        self.complete_load(load)
    }

    fn track_with(&self, tracker: Arc<Tracker>) {
        let is_first = self.context.tracker.set(tracker).is_ok();
        debug_assert!(is_first, "it is set once");
    }

    fn tracker(&self) -> &Arc<Tracker> {
        self.context.tracker.get_or_init(|| Arc::new(Tracker::new(Arc::clone(&self.context.clock))))
    }

    fn open_when_used(&self, layouts: Arc<dyn TableLayouts>) {
        match &self.branch {
            Some(branch) => drop(branch.layouts.set(layouts)),
            None => self.tables.open_when_used(layouts),
        }
    }

    fn follow(
        &self,
        changes: Vec<(TableId, Option<TableLayout>)>,
        pause: WritePause,
    ) -> Result<(), TableError> {
        if self.following.is_some() {
            return Ok(());
        }
        if let Some(branch) = &self.branch {
            return changes.into_iter().try_for_each(|(id, layout)| branch.follow(self, id, layout));
        }
        let (mut closed, mut added, mut result) = (Vec::new(), Vec::new(), Ok(()));
        for (id, layout) in changes {
            let changed = match (layout, self.table(id)) {
                (None, _) => {
                    closed.push(id);
                    continue;
                }
                (Some(layout), Ok(table)) => self.change(table, layout),
                (Some(layout), Err(_)) => self.open(layout),
            };
            match changed {
                Ok(indexes) => added.push(indexes),
                Err(error) => result = result.and(Err(error)),
            }
        }
        self.close(&closed);
        drop(pause);
        added.into_iter().for_each(|(table, indexes)| self.build(&table, indexes));
        result
    }

    fn pause_writes(&self, tables: &[TableId]) -> WritePause {
        // Also opens tables that are not in use, so that no query can open them meanwhile.
        let tables: Vec<Arc<OpenTable>> = tables.iter().filter_map(|table| self.table(*table).ok()).collect();
        // A writer that finds a gate paused leaves all others before it waits, so this cannot deadlock.
        tables.iter().for_each(|table| table.gate.pause());
        WritePause::new(move || tables.iter().for_each(|table| table.gate.resume()))
    }

    fn freeze(&self, tables: &[TableId]) -> Result<WritePause, TableError> {
        let tables: Vec<_> = tables.iter().map(|table| self.table(*table)).collect::<Result<_, _>>()?;
        let local = freeze(tables.clone());
        let partitioned = tables.iter().filter_map(|table| table.partitioned());
        let fences: Vec<_> =
            partitioned.map(|table| self.partitions()?.fence(&table)).collect::<Result<_, _>>()?;
        Ok(WritePause::new(move || drop((fences, local))))
    }

    fn branch(&self) -> Arc<Self> {
        Arc::new(self.new_branch())
    }

    fn set_outbox(&self, outbox: Arc<dyn Outbox>) {
        self.tables.recorder.outbox.get_or_init(|| outbox);
    }

    fn overwrite(&self, tables: &[TableId], prepare: PrepareOverwrite<'_>) -> Result<(), TableError> {
        self.overwrite_rows(tables, prepare)
    }

    fn expire_all(&self, table: TableId) -> Result<(), TableError> {
        self.expire_documents(table)
    }

    fn resend_memory_trees(&self) -> Result<(), TableError> {
        self.resend_trees()
    }

    fn has_any_field(&self, table: TableId, names: &[Text]) -> Result<bool, TableError> {
        if self.table(table)?.is_partitioned() {
            return self.has_field_in_partitions(table, names);
        }
        has_any_field(self.engine().snapshot().as_ref(), self.table(table)?.state().layout.tree, names)
    }

    fn reshape(
        &self,
        table: TableId,
        reshaping: Reshaping,
        computed: Option<ComputedFields<'_>>,
    ) -> Result<Option<RefusedRow>, TableError> {
        let shards = self.branch.as_ref().map_or(self, |branch| branch.begin_reshaping(self, table));
        reshape_documents(shards, &shards.table(table)?, reshaping, computed)
    }

    fn movable(&self, table: TableId) -> Result<MovableTable, TableError> {
        self.table(table).map(MovableTable)
    }

    fn next_identity(&self, table: TableId, column: &Text, start: u64) -> Result<u64, TableError> {
        let table = self.table(table)?;
        table.sequences.next(self.engine(), table.state().layout.tree, column, start)
    }

    fn peek_identity(&self, table: TableId, column: &Text, start: u64) -> Result<u64, TableError> {
        let table = self.table(table)?;
        table.sequences.peek(self.engine(), table.state().layout.tree, column, start)
    }

    fn set_identity(&self, table: TableId, column: &Text, start: u64, next: u64) -> Result<(), TableError> {
        let table = self.table(table)?;
        table.sequences.set(self.engine(), table.state().layout.tree, column, start, next)
    }

    fn verify_proposal(
        &self,
        table: TableId,
        proposed: &Declarations,
    ) -> Result<Option<RefusedRow>, TableError> {
        self.find_violation(table, proposed, None)
    }

    fn verify_index(&self, table: TableId, index: IndexId) -> Result<Option<RowError>, TableError> {
        self.find_unfit_for_index(table, index)
    }

    fn verify_times(
        &self,
        table: TableId,
        setting: &str,
        field: &Text,
    ) -> Result<Option<RowError>, TableError> {
        self.find_unfit_time(table, setting, field)
    }

    fn observe_indexes(&self, observer: Arc<dyn IndexObserver>) {
        self.builder.observe(observer);
    }

    fn shut_down(&self) {
        Self::shut_down(self);
    }

    fn find_rollup_targets(&self, targets: Arc<dyn RollupTargets>) {
        self.materializer.roller.set_targets(targets);
    }
}

/// A table, and indexes that were added to it.
type AddedIndexes = (Arc<OpenTable>, Vec<Arc<OpenIndex>>);

impl LocalShards {
    fn open(&self, mut layout: TableLayout) -> Result<AddedIndexes, TableError> {
        match self.clear(unfinished(&layout)) {
            Ok(()) => {}
            Err(error) if error.is_unavailable() => {
                // There is no space to restart the builds, but the rest of the table can be used.
                tracing::error!(table = %layout.id, %error, "unfinished indexes are left out until a restart");
                layout.indexes.retain(|index| index.ready);
                layout.expiry.take_if(|expiry| !expiry.ready);
            }
            Err(error) => return Err(error),
        }
        let table = self.tables.open(layout, &self.evaluator);
        prepare_indexes(&self.builder, &table)?;
        self.tables.insert(table.clone());
        let indexes = table.state().indexes.clone();
        Ok((table, indexes))
    }

    /// Changes an open table. Does nothing if it already corresponds to the layout.
    fn change(&self, table: Arc<OpenTable>, layout: TableLayout) -> Result<AddedIndexes, TableError> {
        for index in layout.indexes.iter().filter(|index| index.ready) {
            if let Ok(known) = table.state().index(index.id) {
                known.recorded.store(true, Ordering::Release);
            }
        }
        if table.is_tiered.load(Ordering::Relaxed) != layout.is_tiered {
            let _alone = table.gate.close();
            table.is_tiered.store(layout.is_tiered, Ordering::Relaxed);
        }
        if table.state().corresponds_to(&layout) {
            return Ok((table, Vec::new()));
        }
        let former = table.state().layout.partitions;
        let is_key_renamed = table.state().layout.primary_key != layout.primary_key;
        let added = table.change(|state| {
            state.key_field = FieldLookup::new(layout.primary_key.clone());
            state.layout.primary_key = layout.primary_key;
            state.indexes.retain(|index| {
                let is_kept = index.expiry || layout.indexes.iter().any(|kept| kept.id == index.id);
                if !is_kept {
                    index.remove();
                }
                is_kept
            });
            let mut added = Vec::new();
            for index in layout.indexes {
                if let Some(known) = state.indexes.iter_mut().find(|known| known.id == index.id) {
                    if known.has_function(&index.function) {
                        *known.name.write() = index.name;
                    } else {
                        // It reads a renamed column, and keeps its entries.
                        *known = Arc::new(OpenIndex::new(index, &self.evaluator));
                    }
                    continue;
                }
                self.clear((!index.ready).then_some(index.tree).into_iter())?;
                let index = Arc::new(OpenIndex::new(index, &self.evaluator));
                state.indexes.push(index.clone());
                added.push(index);
            }
            if state.layout.write_hook != layout.write_hook {
                state.set_hook(layout.write_hook, &self.evaluator);
            }
            if state.layout.declarations != layout.declarations {
                state.set_declarations(layout.declarations, &self.evaluator);
            }
            if state.expiry_id() != layout.expiry.as_ref().map(|expiry| expiry.id) {
                state.set_expiry(layout.expiry, &self.evaluator);
                added.extend(state.expiry.iter().map(|expiry| expiry.index.clone()));
            }
            state.layout.durability = layout.durability;
            state.layout.long_keys = layout.long_keys;
            state.layout.change_log = layout.change_log;
            state.layout.is_replica = layout.is_replica;
            state.layout.partitions = layout.partitions;
            Ok(added)
        })?;
        self.note_move(&table, former);
        if is_key_renamed {
            // Feeds identify their documents by the former name.
            table.listeners.close(CloseReason::TableDropped);
        }
        Ok((table, added))
    }

    /// Starts building the indexes that are not ready, deleting expired documents and changes, and updating views and rollups.
    fn build(&self, table: &Arc<OpenTable>, indexes: Vec<Arc<OpenIndex>>) {
        if indexes.iter().any(|index| index.expiry) || table.state().layout.change_log.is_some() {
            Watch::add(&self.expirer, table);
        }
        if indexes.iter().any(|index| index.is_materialized()) {
            table.has_changed_windows.store(true, Ordering::Release);
            Watch::add(&self.materializer, table);
        }
        self.builder.confirm_in_groups(table, &indexes);
        for index in indexes {
            if !index.ready.load(Ordering::Acquire) {
                self.builder.build_soon(table.clone(), index);
            }
        }
    }

    pub(super) fn close(&self, tables: &[TableId]) {
        if tables.is_empty() {
            return;
        }
        let closing: Vec<Arc<OpenTable>> =
            tables.iter().filter_map(|table| self.table(*table).ok()).collect();
        closing.iter().for_each(|table| table.close());
        self.tables.remove(tables);
        for table in closing {
            self.context.columns.forget(table.state().layout.tree);
            table.listeners.close(CloseReason::TableDropped);
        }
    }

    /// Empties the trees of indexes that will be built, before writes store entries in them.
    pub(super) fn clear(&self, trees: impl Iterator<Item = TreeId>) -> Result<(), TableError> {
        let mut trees = trees.peekable();
        if trees.peek().is_none() {
            return Ok(());
        }
        let snapshot = self.engine().snapshot();
        let mut batch = Batch::new();
        for tree in trees {
            if snapshot.count(tree, &KeyRange::all())? > 0 {
                batch.drop_tree(tree);
            }
        }
        drop(snapshot);
        if !batch.is_empty() {
            self.engine().commit(batch)?;
        }
        Ok(())
    }
}

impl TableState {
    /// Whether a layout changes nothing. Ignores which indexes are ready: the table knows better.
    pub(super) fn corresponds_to(&self, layout: &TableLayout) -> bool {
        let is_known = |index: &IndexLayout| {
            self.index(index.id)
                .is_ok_and(|known| *known.name.read() == index.name && known.has_function(&index.function))
        };
        self.indexes.iter().filter(|index| !index.expiry).count() == layout.indexes.len()
            && layout.indexes.iter().all(is_known)
            && self.expiry_id() == layout.expiry.as_ref().map(|expiry| expiry.id)
            && self.layout.write_hook == layout.write_hook
            && self.layout.declarations == layout.declarations
            && self.layout.durability == layout.durability
            && self.layout.long_keys == layout.long_keys
            && self.layout.primary_key == layout.primary_key
            && self.layout.change_log == layout.change_log
            && self.layout.is_replica == layout.is_replica
            && self.layout.partitions == layout.partitions
    }
}

/// The trees of indexes whose build is not finished.
fn unfinished(layout: &TableLayout) -> impl Iterator<Item = TreeId> {
    let indexes = layout.indexes.iter().filter(|index| !index.ready).map(|index| index.tree);
    indexes.chain(layout.expiry.iter().filter(|expiry| !expiry.ready).map(|expiry| expiry.tree))
}
