//! Documents of which a data directory has only stubs, because other servers of a cluster store them.

use std::collections::BTreeMap;
use std::ops::Bound;

use photondb_base::TreeId;
use photondb_storage::stub::{STUB_RANGES, has_stubs, ranges_key, stub_keys};
use photondb_storage::{Batch, KeyRange, Snapshot};

use crate::catalog::CatalogEditor;
use crate::error::CatalogError;
use crate::load;
use crate::model::Table;

/// Number of keys that are held in memory together.
const KEYS_AT_ONCE: usize = 200_000;

/// A table of which some documents are absent.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct IncompleteTable {
    /// Its name, after that of its database.
    pub name: String,
    /// The tree of its documents.
    pub tree: TreeId,
}

impl IncompleteTable {
    /// Counts the absent documents.
    pub fn count(&self, snapshot: &dyn Snapshot) -> Result<u64, CatalogError> {
        let (mut start, mut count) = (Bound::Unbounded, 0);
        loop {
            let mut keys = stub_keys(snapshot, self.tree, start, KEYS_AT_ONCE)?;
            count += keys.len() as u64;
            let Some(last) = keys.pop() else { return Ok(count) };
            start = Bound::Excluded(last);
        }
    }
}

/// The tables of which a snapshot lacks documents, ordered by their names.
pub fn incomplete_tables(snapshot: &dyn Snapshot) -> Result<Vec<IncompleteTable>, CatalogError> {
    if snapshot.count(STUB_RANGES, &KeyRange::all())? == 0 {
        return Ok(Vec::new());
    }
    let Some(state) = load::load(snapshot)? else { return Ok(Vec::new()) };
    let mut tables = Vec::new();
    for table in state.tables() {
        if !stub_keys(snapshot, table.tree, Bound::Unbounded, 1)?.is_empty() {
            let name = format!("{}.{}", state.database_name(table), table.name);
            tables.push(IncompleteTable { name, tree: table.tree });
        }
    }
    tables.sort_by(|left, right| left.name.cmp(&right.name));
    Ok(tables)
}

/// The names of all tables as `DB.TABLE`, by their trees.
pub fn table_names(snapshot: &dyn Snapshot) -> Result<BTreeMap<TreeId, String>, CatalogError> {
    let Some(state) = load::load(snapshot)? else { return Ok(BTreeMap::new()) };
    Ok(state
        .tables()
        .map(|table| (table.tree, format!("{}.{}", state.database_name(table), table.name)))
        .collect())
}

impl CatalogEditor<'_> {
    /// Deletes the absent documents of a table. Only for a single server, which cannot fetch them.
    pub fn erase_absent_documents(&self, table: &Table) -> Result<(), CatalogError> {
        let engine = &self.catalog.engine;
        let mut start = Bound::Unbounded;
        while has_stubs(engine.snapshot().as_ref(), table.tree)? {
            let keys = stub_keys(engine.snapshot().as_ref(), table.tree, start.clone(), KEYS_AT_ONCE)?;
            if let Some(last) = keys.last() {
                start = Bound::Excluded(last.clone());
                drop(self.erase_documents(table.id, keys)?);
            } else {
                let mut batch = Batch::new();
                batch.delete(STUB_RANGES, ranges_key(table.tree));
                engine.append(batch)?;
            }
        }
        Ok(())
    }
}
