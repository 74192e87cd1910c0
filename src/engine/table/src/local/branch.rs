//! The tables as a transaction sees them that has changed definitions.
//!
//! A branch has private copies of the changed tables, and finds all others in the served ones. It stores new tables and
//! builds new indexes in the engine like any others, because no other session uses their trees. The served originals are
//! frozen meanwhile, so those indexes stay complete.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::Ordering;
use std::sync::{Arc, OnceLock};

use parking_lot::{Mutex, RwLock};
use photondb_base::{TableId, TreeId};
use rustc_hash::FxHashMap;

use super::LocalShards;
use super::build::Builder;
use super::table::{OpenIndex, OpenTable, TableState};
use crate::deleted_rows::DeletedRows;
use crate::error::TableError;
use crate::layout::{IndexLayout, TableLayout, TableLayouts};
use crate::shards::{Tables, WritePause};

pub(super) struct Branch {
    pub(super) parent: LocalShards,
    /// The tables that differ from the served ones. `None` for a dropped one.
    tables: RwLock<FxHashMap<TableId, Option<Arc<OpenTable>>>>,
    frozen: Mutex<BTreeMap<TableId, WritePause>>,
    /// The tables whose stored documents it has changed.
    reshaped: Mutex<BTreeSet<TableId>>,
    /// Its private metadata.
    pub(super) layouts: OnceLock<Arc<dyn TableLayouts>>,
}

impl LocalShards {
    pub(super) fn new_branch(&self) -> Self {
        let builder = Builder::new(Arc::clone(&self.context.engine));
        if let Some(partitions) = self.context.partitions.get() {
            builder.partitions.get_or_init(|| Arc::clone(partitions));
        }
        let branch = Branch {
            parent: self.share(),
            tables: RwLock::default(),
            frozen: Mutex::default(),
            reshaped: Mutex::default(),
            layouts: OnceLock::new(),
        };
        Self { builder, branch: Some(Arc::new(branch)), ..self.share() }
    }

    /// Where the deleted rows of a table are kept, according to the metadata that these tables follow.
    pub(super) fn deleted_rows(&self, table: TableId) -> Option<DeletedRows> {
        let layouts = self.branch.as_ref().map_or(&self.tables.layouts, |branch| &branch.layouts);
        layouts.get()?.deleted_rows(table)
    }

    /// The table with the records of files, according to the same metadata.
    pub(super) fn file_records(&self) -> Option<TableId> {
        let layouts = self.branch.as_ref().map_or(&self.tables.layouts, |branch| &branch.layouts);
        layouts.get()?.file_records()
    }

    /// The builder that looks after the indexes of a table.
    pub(super) fn builder_of(&self, table: &OpenTable) -> &Arc<Builder> {
        match &self.branch {
            Some(branch) if !branch.is_private(table.id) => &branch.parent.builder,
            _ => &self.builder,
        }
    }

    /// Makes the writers of a served table wait, until this branch releases it or is dropped.
    pub fn hold(&self, table: TableId) -> Result<(), TableError> {
        if let Some(branch) = &self.branch {
            let pause = branch.parent.freeze(&[table])?;
            branch.frozen.lock().insert(table, pause);
        }
        Ok(())
    }

    /// Ends [`LocalShards::hold`].
    pub fn release(&self, table: TableId) {
        if let Some(branch) = &self.branch {
            branch.frozen.lock().remove(&table);
        }
    }

    /// Lets this branch use the served version of a table again, if there is one.
    pub fn revert(&self, table: TableId) {
        let removed = self.branch.as_ref().and_then(|branch| branch.tables.write().remove(&table));
        if let Some(table) = removed.flatten() {
            stop_builds(&table, &table.state(), &[]);
        }
    }

    /// Ends the background work of a branch, and returns the identities that its new tables have reserved and not used.
    pub fn settle(&self) -> Result<(), TableError> {
        let Some(branch) = &self.branch else { return Ok(()) };
        self.builder.stop();
        let tables: Vec<_> = branch.tables.read().values().flatten().cloned().collect();
        for table in tables.iter().filter(|table| table.origin.is_none()) {
            table.sequences.return_unused(self.engine(), table.state().layout.tree)?;
        }
        Ok(())
    }
}

impl Branch {
    #[inline(never)]
    pub(super) fn table(&self, id: TableId) -> Result<Arc<OpenTable>, TableError> {
        let own = self.tables.read().get(&id).cloned();
        own.map_or_else(|| self.parent.table(id), |table| table.ok_or(TableError::NoTable(id)))
    }

    /// Whether it has created, changed or dropped a table.
    pub(super) fn is_private(&self, table: TableId) -> bool {
        self.tables.read().contains_key(&table)
    }

    pub(super) fn holds(&self, table: TableId) -> bool {
        self.frozen.lock().contains_key(&table)
    }

    pub(super) fn has_reshaped(&self, table: TableId) -> bool {
        self.reshaped.lock().contains(&table)
    }

    /// The trees of the documents that it has changed in the engine.
    pub(super) fn reshaped_trees(&self) -> Vec<TreeId> {
        let tables = self.reshaped.lock().clone();
        let open = tables.into_iter().filter_map(|id| self.table(id).or_else(|_| self.parent.table(id)).ok());
        open.map(|table| table.state().layout.tree).collect()
    }

    /// The tables through which the documents of one are changed in place. Feeds and views follow the served table.
    pub(super) fn begin_reshaping<'a>(&'a self, own: &'a LocalShards, table: TableId) -> &'a LocalShards {
        self.reshaped.lock().insert(table);
        if self.holds(table) { &self.parent } else { own }
    }

    /// Gives a table a private layout, or hides it.
    pub(super) fn follow(
        &self,
        own: &LocalShards,
        id: TableId,
        layout: Option<TableLayout>,
    ) -> Result<(), TableError> {
        let Some(layout) = layout else {
            own.revert(id);
            self.tables.write().insert(id, None);
            return Ok(());
        };
        let known = self.tables.read().get(&id).cloned().flatten();
        let table = match known {
            Some(table) => table,
            None if self.holds(id) => Arc::new(OpenTable::copy_of(self.parent.table(id)?, &own.evaluator)),
            None => own.tables.open(TableLayout { indexes: Vec::new(), ..layout.clone() }, &own.evaluator),
        };
        self.tables.write().insert(id, Some(Arc::clone(&table)));
        let former = table.state();
        // The groups only know the stored versions.
        let partitions = table.origin.as_ref().and_then(|served| served.state().layout.partitions);
        let layout = TableLayout { partitions, ..layout };
        if former.corresponds_to(&layout) {
            return Ok(());
        }
        let mut unbuilt = Vec::new();
        let indexes = layout.indexes.iter().map(|index| open_index(own, &table, index, &mut unbuilt));
        let mut indexes = indexes.collect::<Result<Vec<_>, _>>()?;
        let mut state = TableState::new(TableLayout { indexes: Vec::new(), ..layout }, &own.evaluator);
        state.indexes.append(&mut indexes);
        stop_builds(&table, &former, &state.indexes);
        table.change(|current| {
            *current = state;
            Ok(())
        })?;
        for index in unbuilt {
            own.builder.build_soon(Arc::clone(&table), index);
        }
        Ok(())
    }
}

/// The index for a private layout. Those of views and rollups are only built after the commit.
fn open_index(
    own: &LocalShards,
    table: &OpenTable,
    layout: &IndexLayout,
    unbuilt: &mut Vec<Arc<OpenIndex>>,
) -> Result<Arc<OpenIndex>, TableError> {
    let states = [Some(table.state()), table.origin.as_ref().map(|origin| origin.state())];
    let known = states.iter().flatten().find_map(|state| state.index(layout.id).ok());
    if let Some(known) =
        known.filter(|known| known.has_function(&layout.function) && *known.name.read() == layout.name)
    {
        return Ok(Arc::clone(known));
    }
    let ready = layout.ready || known.is_some_and(|known| known.ready.load(Ordering::Acquire));
    let index = Arc::new(OpenIndex::new(IndexLayout { ready, ..layout.clone() }, &own.evaluator));
    if !ready && known.is_none() && !index.is_materialized() && !index.has_view_notes {
        own.clear(std::iter::once(index.tree))?;
        unbuilt.push(Arc::clone(&index));
    }
    Ok(index)
}

/// Ends the builds of the indexes that are not `kept`, unless they belong to the served table.
fn stop_builds(table: &OpenTable, former: &TableState, kept: &[Arc<OpenIndex>]) {
    let served = table.origin.as_ref().map(|origin| origin.state());
    let others = || kept.iter().chain(served.iter().flat_map(|state| &state.indexes));
    let _alone = table.gate.close();
    for index in former.indexes.iter().filter(|index| !others().any(|other| Arc::ptr_eq(index, other))) {
        index.remove();
    }
}
