//! The local tables that hold the rows of a replica.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use parking_lot::{Mutex, RwLock};
use photondb_base::{IndexId, Scheduler, TableId};
use photondb_catalog::{
    Catalog, Command, Definition, IndexOptions, SyncEdit, Table, TableEdit, TableOptions,
};
use photondb_datum::key::encode_long_primary;
use photondb_datum::{Datum, DatumError, Object, Text};
use photondb_plan::feed::Wake;
use photondb_storage::{Batch, Engine};
use photondb_table::{
    Change, CloseReason, LocalWrite, Outbox, Overwrite, ReadMode, RemoteError, RemoteErrorKind, Shards,
    Subscriber, Subscription, TableError,
};

use crate::facts::{IndexFacts, TableFacts};
use crate::mutation::{Mutation, MutationLimits, RowWrite};
use crate::replica::SyncError;
use crate::shape::TableName;

/// Interval at which a replica checks the build of a copied index.
const BUILD_CHECK_INTERVAL: Duration = Duration::from_millis(2);

/// Identifies a row of a replica.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct RowId {
    /// Its table.
    pub table: TableName,
    /// Its encoded primary key.
    pub key: Bytes,
}

impl RowId {
    /// Fails if the value cannot be a primary key.
    pub fn new(table: &TableName, key: &Datum) -> Result<Self, DatumError> {
        Ok(Self { table: table.clone(), key: encode_long_primary(key)? })
    }
}

/// What a replica changes in one commit.
#[derive(Default)]
pub struct RowUpdate {
    /// The rows that the application will see. `None` deletes one.
    pub rows: Vec<(RowId, Option<Datum>)>,
    /// Changes of the replica's own trees.
    pub batch: Batch,
}

/// The tables that an application reads and writes. Each of its commits must [enqueue](Mutation::enqueue) a mutation.
pub trait LocalTables: Send {
    /// Creates a table, or changes it to agree with the server's.
    fn define(&mut self, table: &TableName, facts: &TableFacts) -> Result<(), SyncError>;

    /// Sets the limits of further commits.
    fn set_limits(&mut self, limits: MutationLimits);

    /// The row that the application sees.
    fn row(&self, table: &TableName, key: &Datum) -> Result<Option<Datum>, TableError>;

    /// Holds back all of the application's writes, and commits the result of `prepare`.
    fn update(&self, prepare: &mut dyn FnMut() -> Result<RowUpdate, TableError>) -> Result<(), TableError>;
}

/// Local tables in a database of this process.
pub struct CatalogTables {
    catalog: Arc<Catalog>,
    shards: Arc<dyn Shards>,
    outbox: Arc<TableOutbox>,
    tables: BTreeMap<TableName, (TableId, Subscription)>,
}

struct TableOutbox {
    engine: Arc<dyn Engine>,
    tables: RwLock<BTreeMap<TableId, (TableName, TableFacts)>>,
    limits: Mutex<MutationLimits>,
    new_id: fn() -> u128,
    changed: Wake,
}

impl CatalogTables {
    /// The tables of a database, which are read-only at first. `new_id` returns random numbers, and `changed` is called
    /// after rows have changed.
    pub fn new(
        catalog: Arc<Catalog>,
        shards: Arc<dyn Shards>,
        engine: Arc<dyn Engine>,
        new_id: fn() -> u128,
        changed: Wake,
    ) -> Self {
        let outbox =
            TableOutbox { engine, tables: RwLock::default(), limits: Mutex::default(), new_id, changed };
        Self { catalog, shards, outbox: Arc::new(outbox), tables: BTreeMap::new() }
    }

    /// The outbox with which the database lets the application write to them.
    pub fn outbox(&self) -> Arc<dyn Outbox> {
        self.outbox.clone()
    }

    fn create_or_adopt(&self, table: &TableName, primary_key: &Text) -> Result<(), SyncError> {
        let state = self.catalog.state();
        let editor = self.catalog.edit();
        let sync = SyncEdit { replica_key: Some(primary_key.clone()), ..SyncEdit::default() };
        let Ok(existing) = state.table(&table.database, &table.name) else {
            if state.database(&table.database).is_err() {
                drop(editor.create_database(&table.database)?);
            }
            let options = TableOptions { long_keys: true, sync, ..TableOptions::default() };
            return Ok(editor.create_table(&table.database, &table.name, options).map(drop)?);
        };
        if existing.sync.is_replica && existing.primary_key == *primary_key {
            return Ok(());
        }
        let _frozen = self.catalog.tables().freeze(&[existing.id])?;
        if !existing.sync.is_replica && self.shards.statistics(existing.id)?.rows > 0 {
            return Err(SyncError::Invalid(format!(
                "Cannot follow `{table}`: a local table of this name has rows."
            )));
        }
        let edit = TableEdit { allows_long_keys: true, sync, ..TableEdit::default() };
        Ok(editor.configure_table(existing.id, edit).map(drop)?)
    }

    /// The rows are not verified: those of another type are replaced at the next checkpoint.
    fn copy_columns(&self, table: &Table, facts: &TableFacts) -> Result<(), SyncError> {
        let declarations = facts.declarations();
        if *table.declarations() == declarations {
            return Ok(());
        }
        let definition = Box::new(Definition { declarations, indexes: Vec::new() });
        Ok(self.catalog.edit().execute_all(vec![Command::SetDeclarations { table: table.id, definition }])?)
    }

    /// The application's own indexes stay, also under the name of one of the server.
    fn copy_indexes(&self, table: &Table, facts: &TableFacts) -> Result<(), SyncError> {
        let editor = self.catalog.edit();
        let mut missing: Vec<_> = facts.indexes.iter().filter_map(IndexFacts::options).collect();
        for index in table.indexes.values() {
            let is_same =
                |wanted: &IndexOptions| wanted.name == index.name && wanted.function == index.function;
            if index.is_copied() && !missing.iter().any(is_same) {
                drop(editor.drop_index(table.id, &index.name)?);
            } else {
                missing.retain(|wanted| wanted.name != index.name);
            }
        }

        for options in missing {
            let index = editor.create_index(table.id, options)?.outcome;

            // It may need a plugin that only the server has. Queries then fail, because there is no such index.
            if !self.wait_for_build(table.id, index.id)? {
                drop(editor.drop_index(table.id, &index.name)?);
            }
        }
        Ok(())
    }

    /// Returns whether the build has succeeded.
    fn wait_for_build(&self, table: TableId, index: IndexId) -> Result<bool, TableError> {
        loop {
            let progress = self.shards.index_progress(table, index)?;
            if progress.ready || progress.error.is_some() {
                return Ok(progress.ready);
            }
            Scheduler::current().wait(BUILD_CHECK_INTERVAL);
        }
    }
}

impl LocalTables for CatalogTables {
    fn define(&mut self, table: &TableName, facts: &TableFacts) -> Result<(), SyncError> {
        self.create_or_adopt(table, &facts.primary_key)?;
        let local = Arc::clone(self.catalog.state().table(&table.database, &table.name)?);
        self.copy_columns(&local, facts)?;
        self.copy_indexes(&local, facts)?;

        let id = local.id;
        self.tables.insert(
            table.clone(),
            (id, self.shards.subscribe(id, self.outbox.clone()).map(without_snapshot)?),
        );
        self.outbox.tables.write().insert(id, (table.clone(), facts.clone()));
        Ok(())
    }

    fn set_limits(&mut self, limits: MutationLimits) {
        *self.outbox.limits.lock() = limits;
    }

    fn row(&self, table: &TableName, key: &Datum) -> Result<Option<Datum>, TableError> {
        let Some((id, _)) = self.tables.get(table) else { return Ok(None) };
        self.shards.get(*id, key, ReadMode::Single, None)
    }

    fn update(&self, prepare: &mut dyn FnMut() -> Result<RowUpdate, TableError>) -> Result<(), TableError> {
        let ids: Vec<_> = self.tables.values().map(|(id, _)| *id).collect();
        self.catalog.tables().overwrite(&ids, &mut || {
            let RowUpdate { rows, batch } = prepare()?;
            let place =
                |(row, document): (RowId, _)| Some((self.tables.get(&row.table)?.0, row.key, document));
            Ok(Overwrite { rows: rows.into_iter().filter_map(place).collect(), batch })
        })
    }
}

fn without_snapshot(mut subscription: Subscription) -> Subscription {
    subscription.take_snapshot();
    subscription
}

fn is_uuid(key: &Datum) -> bool {
    key.as_str().is_some_and(|text| text.split('-').map(str::len).eq([8, 4, 4, 4, 12]))
}

impl Outbox for TableOutbox {
    fn add(&self, writes: Vec<LocalWrite>, batch: &mut Batch) -> Result<(), TableError> {
        let tables = self.tables.read();
        let named = |LocalWrite { table, key, old, new, origin }| {
            let (name, facts) = tables.get(&table).ok_or(TableError::NoTable(table))?;
            if facts.needs_key && old.is_none() && is_uuid(&key) {
                let message = format!(
                    "An insert into `{name}` needs the primary key `{}`: a replica generates only UUIDs, which this key cannot hold.",
                    facts.primary_key
                );
                return Err(RemoteError { kind: RemoteErrorKind::Logic, message }.into());
            }

            // The server fills these in again, with its own clock.
            let is_estimate = |(name, _): &(Text, Datum)| {
                origin.defaulted.contains(name) && facts.estimates.contains_key(name)
            };
            let fields = new.iter().filter_map(Datum::as_object).flat_map(Object::iter);
            let (estimates, given): (Vec<_>, Vec<_>) = match origin.defaulted.is_empty() {
                true => Default::default(),
                false => fields.partition(is_estimate),
            };
            let estimates = Datum::object(estimates).as_object().filter(|it| !it.is_empty()).cloned();
            let new = if estimates.is_some() { Some(Datum::object(given)) } else { new };
            Ok(RowWrite {
                derivations: origin.derivations,
                estimates,
                ..RowWrite::new(name.clone(), key, old, new)
            })
        };
        let writes = writes.into_iter().map(named).collect::<Result<_, TableError>>()?;
        let limits = *self.limits.lock();
        Mutation::new((self.new_id)(), writes).enqueue(limits, self.engine.snapshot().as_ref(), batch)
    }
}

impl Subscriber for TableOutbox {
    fn change(&self, _change: &Arc<Change>) {
        (self.changed)();
    }

    fn closed(&self, _why: CloseReason) {}
}
