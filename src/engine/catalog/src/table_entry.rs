//! A table in a state. Its record is decoded when the table is first used.

use std::sync::{Arc, OnceLock, Weak};

use bytes::Bytes;
use photondb_base::{DatabaseId, TableId};
use photondb_datum::Text;
use photondb_storage::{Engine, StorageError};

use crate::codec;
use crate::error::CatalogError;
use crate::model::Table;
use crate::staging::is_staged;
use crate::table_directory::Listed;

/// A table in a state. Loaded tables keep their encoded record until they are used, so a server
/// with many tables starts quickly.
#[derive(Debug)]
pub(crate) struct TableEntry {
    pub(crate) id: TableId,
    pub(crate) database: DatabaseId,
    pub(crate) name: Text,
    /// Whether all indexes are ready, no documents expire or are cold, there are no rollups or proposals and it is neither a view nor staged, so that the
    /// table need not be opened before its first use.
    pub(crate) is_settled: bool,
    record: Record,
    /// The decoded table. `None` in the cell if the record is damaged.
    table: OnceLock<Option<Arc<Table>>>,
}

/// The location of a table's record.
#[derive(Debug)]
enum Record {
    /// In memory. It shares the page from which it was loaded.
    Read(Bytes),
    /// In the storage engine. The current record still belongs to this state: commands read a table
    /// from the state before they change it.
    Stored(Weak<dyn Engine>),
    /// Not needed, because the table was created since the start.
    Made,
}

impl TableEntry {
    pub(crate) fn new(table: Arc<Table>) -> Self {
        Self {
            id: table.id,
            database: table.database,
            name: table.name.clone(),
            is_settled: table.expiry.is_none()
                && !table.indexes.values().any(|index| crate::presence::mentions_connection(&index.function))
                && table.rollups.is_empty()
                && table.file_indexes.is_empty()
                && table.timers.record().is_none()
                && table.view.is_none()
                && table.sync.change_log.is_none()
                && !table.is_tiered
                && !table.partitioning.is_used()
                && !table.declarations().is_volatile()
                && table.proposal.is_none()
                && table.leftovers().is_empty()
                && !is_staged(&table.name)
                && table.rule_indexes().iter().all(|index| index.ready)
                && table.indexes.values().all(|index| index.ready),
            record: Record::Made,
            table: OnceLock::from(Some(table)),
        }
    }

    /// A table whose record is in memory.
    pub(crate) fn stored(listed: Listed, record: Bytes) -> Self {
        Self::unread(listed, Record::Read(record))
    }

    /// A table from the table directory.
    pub(crate) fn listed(listed: Listed, engine: Weak<dyn Engine>) -> Self {
        Self::unread(listed, Record::Stored(engine))
    }

    fn unread(Listed { id, database, name, is_settled }: Listed, record: Record) -> Self {
        Self { id, database, name, is_settled, record, table: OnceLock::new() }
    }

    /// Its description for the table directory.
    pub(crate) fn to_listed(&self) -> Listed {
        Listed { id: self.id, database: self.database, name: self.name.clone(), is_settled: self.is_settled }
    }

    /// The table, unless its record is damaged or cannot be read.
    pub(crate) fn table(&self) -> Option<&Arc<Table>> {
        self.try_table().ok().flatten()
    }

    /// The table. `None` if its record is damaged. After an error of the disk, the next call tries
    /// again.
    pub(crate) fn try_table(&self) -> Result<Option<&Arc<Table>>, StorageError> {
        if let Some(read) = self.table.get() {
            return Ok(read.as_ref());
        }
        let read = self.read();
        match &read {
            // Not an error: work with a bounded run time is repeated where it may wait for the
            // disk.
            Ok(_) | Err(CatalogError::Storage(StorageError::OverBudget(_))) => {}
            Err(error) => {
                tracing::error!(table = %self.id, name = %self.name, %error, "a table cannot be served");
            }
        }
        match read {
            Err(CatalogError::Storage(error)) => Err(error),
            read => Ok(self.table.get_or_init(|| read.ok().map(Arc::new)).as_ref()),
        }
    }

    fn read(&self) -> Result<Table, CatalogError> {
        let table = match &self.record {
            Record::Read(record) => codec::decode_table(record)?,
            Record::Stored(engine) => {
                let engine = engine.upgrade().ok_or(CatalogError::Damaged("the database is closed"))?;
                codec::read_stored(engine.snapshot().as_ref(), self.id)?
            }
            Record::Made => return Err(CatalogError::Damaged("no record")),
        };
        let is_this = (table.id, table.database, &table.name) == (self.id, self.database, &self.name);
        if is_this { Ok(table) } else { Err(CatalogError::Damaged("of another table")) }
    }
}
