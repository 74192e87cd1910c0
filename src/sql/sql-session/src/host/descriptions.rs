//! The tables of a database as SQL sees them, with a cache.
//!
//! Inferred columns reveal something about documents, so only users who see the same ones share them.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use photondb_base::{LogPosition, TableId};
use photondb_catalog::{Catalog, State, Table as StoredTable};
use photondb_datum::Text;
use photondb_exec::StatementTables;
use photondb_server::Sources;
use photondb_server::database::OpenDatabase;
use photondb_sql_plan::Table;
use photondb_sql_schema::describe;
use photondb_sql_tables::{Coverage, Misfit, sample, update_census};
use photondb_sql_value::Result;
use photondb_table::{FieldCensus, FieldKinds};
use quick_cache::Weighter;
use quick_cache::sync::Cache;

use crate::errors::check_inline_budget;

/// Maximum size of the cached descriptions, in bytes.
const DESCRIPTION_BYTES_MAX: u64 = 64 << 20;
/// Estimated memory of a description for each column, and for the rest, in bytes.
const COLUMN_BYTES: usize = 256;
const TABLE_BYTES: usize = 1024;
/// Maximum number of cached lists of misfits.
const MISFIT_LISTS_MAX: usize = 10_000;
/// How long a large sample is used after its table has changed.
const SAMPLE_AGE_MAX: Duration = Duration::from_secs(1);
/// Maximum size of the cached censuses, in bytes.
const CENSUS_BYTES_MAX: u64 = 64 << 20;
/// The expected number of censuses, and of descriptions. With few, a cache has one shard, so that a large entry fits.
const ENTRIES_EXPECTED: usize = 32;

pub(super) struct Descriptions {
    /// It owns the descriptions.
    database: Weak<OpenDatabase>,
    pub(super) catalog: Arc<Catalog>,
    pub(super) sources: Arc<Sources>,
    known: Cache<Key, Known, DescriptionSize>,
    /// The last census of each table, from which the next one starts.
    censuses: Cache<TableId, Arc<FieldCensus>, CensusSize>,
    /// The values that samples had missed, by the table and the restricted user who has met them.
    misfits: Cache<(TableId, Option<Text>), Arc<[Misfit]>>,
    /// How often such a value was met.
    corrections: AtomicU64,
}

#[derive(Clone, PartialEq, Eq, Hash)]
struct Key {
    table: TableId,
    /// The documents that were read. `None` for the declared columns.
    coverage: Option<Coverage>,
    reader: Option<RestrictedReader>,
}

/// A user under row rules, by what decides their columns.
#[derive(Clone, PartialEq, Eq, Hash)]
pub(super) struct RestrictedReader {
    pub(super) user: Text,
    /// See [`StatementTable::visibility`](photondb_exec::StatementTable::visibility).
    pub(super) visibility: Vec<u8>,
}

#[derive(Clone)]
struct DescriptionSize;

impl Weighter<Key, Known> for DescriptionSize {
    fn weight(&self, key: &Key, known: &Known) -> u64 {
        let columns: usize = known.table.columns.iter().map(|column| COLUMN_BYTES + column.name.len()).sum();
        (TABLE_BYTES + columns + key.reader.as_ref().map_or(0, |reader| reader.visibility.len())) as u64
    }
}

#[derive(Clone)]
struct CensusSize;

impl Weighter<TableId, Arc<FieldCensus>> for CensusSize {
    fn weight(&self, _: &TableId, census: &Arc<FieldCensus>) -> u64 {
        census.memory_bytes() as u64
    }
}

#[derive(Clone)]
struct Known {
    table: Arc<Table>,
    catalog_version: u64,
    /// The result of [`Sources::change_count`] before the sample.
    change_count: u64,
    sampled_rows: usize,
    /// The misfits that have completed the sample.
    misfits: Arc<[Misfit]>,
    /// The fields of all documents, if they have completed the sample.
    fields: Option<Arc<FieldKinds>>,
    /// When it expires, if the table has changed.
    expires_at: Instant,
}

/// The number of documents from which a sample is not taken again after every write.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct Tolerance(usize);

impl Tolerance {
    /// Such a sample is only a part of its table anyway.
    pub(super) const QUERIES: Self = Self(1000);
    /// Each write would make the next one take a sample.
    pub(super) const WRITES: Self = Self(100);
    pub(super) const NONE: Self = Self(usize::MAX);
}

impl Descriptions {
    pub(super) fn database(&self) -> Result<Arc<OpenDatabase>> {
        self.database.upgrade().ok_or_else(crate::errors::database_closed)
    }

    pub(super) fn new(database: &Arc<OpenDatabase>) -> Self {
        Self {
            database: Arc::downgrade(database),
            catalog: Arc::clone(&database.catalog),
            sources: Arc::clone(&database.sources),
            known: Cache::with_weighter(ENTRIES_EXPECTED, DESCRIPTION_BYTES_MAX, DescriptionSize),
            censuses: Cache::with_weighter(ENTRIES_EXPECTED, CENSUS_BYTES_MAX, CensusSize),
            misfits: Cache::new(MISFIT_LISTS_MAX),
            corrections: AtomicU64::new(0),
        }
    }

    /// Lets the next description of a table know a value. The columns of a `restricted` user depend on their own reads alone.
    pub(super) fn note_misfit(&self, table: TableId, restricted: Option<&Text>, misfit: Misfit) {
        let known = self.misfits(table, restricted);
        if !known.contains(&misfit) {
            self.misfits
                .insert((table, restricted.cloned()), known.iter().cloned().chain([misfit]).collect());
        }
        for coverage in Coverage::ALL {
            self.known.remove(&Key { table, coverage: Some(coverage), reader: None });
        }
        self.corrections.fetch_add(1, Ordering::Relaxed);
    }

    /// A number that changes with each [`Descriptions::note_misfit`].
    pub(super) fn corrections(&self) -> u64 {
        self.corrections.load(Ordering::Relaxed)
    }

    pub(super) fn misfits(&self, table: TableId, restricted: Option<&Text>) -> Arc<[Misfit]> {
        self.misfits.get(&(table, restricted.cloned())).unwrap_or_default()
    }

    /// The position of the newest state.
    pub(super) fn position(&self) -> LogPosition {
        self.sources.engine.applied()
    }

    /// Whether there may be a newer state than a transaction reads.
    pub(super) fn has_passed(&self, fork: &photondb_table::Transaction) -> bool {
        fork.position() != self.position() || fork.uses_partitions()
    }

    /// A table with its declared columns.
    pub(super) fn declared(&self, state: &State, stored: &StoredTable) -> Arc<Table> {
        let key = Key { table: stored.id, coverage: None, reader: None };
        if let Some(known) = self.known.get(&key).filter(|known| known.catalog_version == state.version()) {
            return known.table;
        }
        let table = Arc::new(describe(state, stored, &[]));
        let known = Known {
            table: Arc::clone(&table),
            catalog_version: state.version(),
            change_count: 0,
            sampled_rows: 0,
            misfits: Arc::default(),
            fields: None,
            expires_at: Instant::now(),
        };
        self.known.insert(key, known);
        table
    }

    /// The fields of all documents that some tables show.
    pub(super) fn all_fields(&self, tables: &StatementTables, id: TableId) -> Result<Arc<FieldKinds>> {
        let census = update_census(tables, id, &self.censuses.get(&id).unwrap_or_default())?;
        let fields = Arc::clone(census.fields());
        self.censuses.insert(id, Arc::new(census));
        Ok(fields)
    }

    /// A table with inferred columns. `tables` must show the committed documents that the reader sees, and no others.
    pub(super) fn inferred(
        &self,
        state: &State,
        stored: &StoredTable,
        tolerance: Tolerance,
        coverage: Coverage,
        reader: Option<RestrictedReader>,
        tables: impl FnOnce() -> StatementTables,
    ) -> Result<Arc<Table>> {
        let misfits = self.misfits(stored.id, reader.as_ref().map(|reader| &reader.user));
        let key = Key { table: stored.id, coverage: Some(coverage), reader };
        let known = self
            .known
            .get(&key)
            .filter(|known| known.catalog_version == state.version() && known.misfits == misfits);
        let is_current = |known: &&Known| {
            // A census is cheap enough to let queries see each new field at once, except in partitions.
            let may_be_stale = known.fields.is_none()
                || stored.partitioning.home.is_some()
                || tolerance == Tolerance::WRITES;
            may_be_stale && known.sampled_rows >= tolerance.0 && Instant::now() < known.expires_at
                || known.change_count == self.sources.change_count(stored.id)
        };
        if let Some(known) = known.as_ref().filter(is_current) {
            return Ok(Arc::clone(&known.table));
        }
        let change_count = self.sources.change_count(stored.id);
        let tables = tables();
        if let Some(known) = known.as_ref().filter(|known| Instant::now() < known.expires_at)
            && let Some(fields) = &known.fields
            && *fields == self.all_fields(&tables, stored.id)?
        {
            self.known.insert(key, Known { change_count, ..known.clone() });
            return Ok(Arc::clone(&known.table));
        }
        let mut fields = None;
        let all_fields = || Ok(Arc::clone(fields.insert(self.all_fields(&tables, stored.id)?)));
        let documents =
            sample(&tables, stored.id, coverage, &misfits, |some| describe(state, stored, some), all_fields)?;
        check_inline_budget()?;
        let table = describe(state, stored, &documents);
        // Plans recognize an unchanged table by its address.
        let table =
            known.map(|known| known.table).filter(|old| **old == table).unwrap_or_else(|| Arc::new(table));
        let known = Known {
            table: Arc::clone(&table),
            catalog_version: state.version(),
            change_count,
            sampled_rows: documents.len(),
            misfits,
            fields,
            expires_at: Instant::now() + SAMPLE_AGE_MAX,
        };
        self.known.insert(key, known);
        Ok(table)
    }
}
