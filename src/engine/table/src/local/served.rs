//! The tables that are served. Most are opened when they are first used.

use std::sync::{Arc, OnceLock};

use parking_lot::RwLock;
use photondb_base::{Clock, TableId};
use rustc_hash::{FxHashMap, FxHashSet};

use super::build::Builder;
use super::outdated::prepare_indexes;
use super::recorder::Recorder;
use super::table::{OpenIndex, OpenTable};
use crate::error::TableError;
use crate::function::Evaluator;
use crate::layout::{TableLayout, TableLayouts};

/// The tables of a server by id.
pub(crate) struct Served {
    pub(crate) recorder: Arc<Recorder>,
    is_replicated: bool,
    tables: RwLock<Tables>,
    /// Provides the layouts of tables that are not open yet.
    pub(super) layouts: OnceLock<Arc<dyn TableLayouts>>,
}

#[derive(Default)]
struct Tables {
    open: FxHashMap<TableId, Arc<OpenTable>>,
    /// Recently closed tables. Their layouts may still be available, but they must not be opened
    /// again.
    closed: FxHashSet<TableId>,
}

impl Served {
    pub(crate) fn new(clock: Arc<dyn Clock>, is_replicated: bool) -> Self {
        Self {
            recorder: Arc::new(Recorder::new(clock)),
            is_replicated,
            tables: RwLock::default(),
            layouts: OnceLock::new(),
        }
    }

    /// Serves all tables that have a layout. They are opened when they are first used.
    pub(crate) fn open_when_used(&self, layouts: Arc<dyn TableLayouts>) {
        let first = self.layouts.set(layouts).is_ok();
        debug_assert!(first, "the source of the layouts is set once");
    }

    /// Opens a table without serving it.
    pub(crate) fn open(&self, layout: TableLayout, evaluator: &Arc<dyn Evaluator>) -> Arc<OpenTable> {
        Arc::new(OpenTable::new(layout, evaluator, &self.recorder, self.is_replicated))
    }

    /// Serves an open table.
    pub(crate) fn insert(&self, table: Arc<OpenTable>) {
        self.tables.write().open.insert(table.id, table);
    }

    /// Returns a table. Opens it if this is its first use, and then also returns the indexes that must
    /// be converted or built again. Without a `writer`, another server does that.
    pub(crate) fn table(
        &self,
        id: TableId,
        evaluator: &Arc<dyn Evaluator>,
        writer: Option<&Builder>,
    ) -> Result<(Arc<OpenTable>, Vec<Arc<OpenIndex>>), TableError> {
        if let Some(table) = self.tables.read().open.get(&id) {
            return Ok((table.clone(), Vec::new()));
        }
        let layouts = self.layouts.get().ok_or(TableError::NoTable(id))?;
        // Loads the layout before taking the lock, because that may need the disk.
        layouts.layout(id).ok_or(TableError::NoTable(id))?;
        // With an exclusive lock, because a table must not be opened twice, or with an outdated
        // layout.
        let mut tables = self.tables.write();
        if let Some(table) = tables.open.get(&id) {
            return Ok((table.clone(), Vec::new()));
        }
        let layout = layouts.layout(id).filter(|_| !tables.closed.contains(&id));
        let table = self.open(layout.ok_or(TableError::NoTable(id))?, evaluator);
        let outdated = writer.map_or(Ok(Vec::new()), |builder| prepare_indexes(builder, &table))?;
        tables.open.insert(id, table.clone());
        Ok((table, outdated))
    }

    /// The tables that are open.
    pub(crate) fn opened(&self) -> Vec<Arc<OpenTable>> {
        self.tables.read().open.values().cloned().collect()
    }

    /// Lets closed tables be opened again, if they have returned.
    pub(crate) fn allow_reopening(&self, has_returned: impl Fn(TableId) -> bool) {
        self.tables.write().closed.retain(|id| !has_returned(*id));
    }

    /// Stops serving some tables.
    pub(crate) fn remove(&self, removed: &[TableId]) {
        let mut tables = self.tables.write();
        for table in removed {
            tables.open.remove(table);
        }
        tables.closed = removed.iter().copied().collect();
    }
}
