//! Tables that are listed in a table directory. An entry is created when a table is first used.

use std::sync::{Arc, OnceLock, Weak};

use photondb_base::{DatabaseId, TableId};
use photondb_datum::Text;
use photondb_storage::Engine;

use crate::table_directory::TableDirectory;
use crate::table_entry::TableEntry;
use crate::table_set::TableMaps;

/// The tables of a directory, with the entries created so far.
#[derive(Debug)]
pub(crate) struct StoredTables {
    directory: TableDirectory,
    /// Indexed by the place in the directory.
    entries: Box<[OnceLock<Arc<TableEntry>>]>,
    /// Created when a table changes for the first time. Contains the same entries.
    maps: OnceLock<TableMaps>,
    /// The engine with the records. A weak reference, so that an old state does not keep the data
    /// directory locked.
    engine: Weak<dyn Engine>,
}

impl StoredTables {
    pub(crate) fn new(directory: TableDirectory, engine: Weak<dyn Engine>) -> Self {
        let entries = (0..directory.count()).map(|_| OnceLock::new()).collect();
        Self { directory, entries, maps: OnceLock::new(), engine }
    }

    pub(crate) fn find(&self, database: DatabaseId, name: &str) -> Option<&Arc<TableEntry>> {
        self.entry(self.directory.find(database, name)?)
    }

    pub(crate) fn find_id(&self, id: TableId) -> Option<&Arc<TableEntry>> {
        self.entry(self.directory.find_id(id)?)
    }

    /// The tables of a database in the order of their names.
    pub(crate) fn of_database(&self, database: DatabaseId) -> impl Iterator<Item = &Arc<TableEntry>> {
        self.directory.places(database).filter_map(|place| self.entry(place))
    }

    /// The names of the tables of a database.
    pub(crate) fn names(&self, database: DatabaseId) -> impl Iterator<Item = Text> {
        self.directory.places(database).filter_map(|place| self.directory.name(place))
    }

    /// All tables, in the order of their ids.
    pub(crate) fn all(&self) -> impl Iterator<Item = &Arc<TableEntry>> {
        self.directory.places_by_id().filter_map(|place| self.entry(place))
    }

    /// The tables with unfinished indexes or expiring documents.
    pub(crate) fn unsettled(&self) -> impl Iterator<Item = &Arc<TableEntry>> {
        self.directory.unsettled().filter_map(|place| self.entry(place))
    }

    pub(crate) fn count(&self) -> usize {
        self.directory.count()
    }

    /// Maps with the entries of all tables. Later calls return the same ones.
    pub(crate) fn maps(&self) -> &TableMaps {
        self.maps.get_or_init(|| {
            let named = |entry: &Arc<TableEntry>| (entry.name.clone(), entry.clone());
            let by_name = |database| self.of_database(database).map(named).collect();
            let databases = self.directory.databases().map(|database| (database, by_name(database)));
            TableMaps::new(databases, self.all().map(|entry| (entry.id, entry.clone())).collect())
        })
    }

    fn entry(&self, place: usize) -> Option<&Arc<TableEntry>> {
        let cell = self.entries.get(place)?;
        if let Some(entry) = cell.get() {
            return Some(entry);
        }
        let listed = self.directory.listed(place)?;
        Some(cell.get_or_init(|| Arc::new(TableEntry::listed(listed, self.engine.clone()))))
    }
}
