//! Documents for procedures: Rust functions of protocols, which decide what to read and write as they run.

mod group;
mod journal;
mod setup;
mod watches;
mod writes;

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use photondb_base::{Cancel, Random, inline_budget};
use photondb_catalog::{CatalogError, Permission, Principal, Scope, State, Table};
use photondb_datum::key::encode_primary_in;
use photondb_datum::{Datum, DatumError, Text};
use photondb_reql::{ErrorKind, ReqlError};
use photondb_table::{Budget, DatumRange, Direction, Flow, ReadMode, ReadOp, ReadSnapshot, Shards, Source};

pub use group::{GroupCall, GroupOutcome};
pub use journal::JournalState;
pub use setup::TableSetup;
pub(crate) use watches::Watches;
pub use writes::WriteMark;
use writes::Writes;

use crate::environment::{QueryServices, terminated};
use crate::error::EvalError;
use crate::executor::Executor;

type Result<T> = std::result::Result<T, ReqlError>;

/// The factor by which the batches of a scan grow. Most scans of procedures need one row.
const BATCH_GROWTH: usize = 8;

/// The documents as one call of a procedure sees them: a snapshot, with the writes of the call and of the earlier ones in
/// its group. Every method checks the permissions of the principal.
pub struct Documents {
    services: Arc<QueryServices>,
    state: Arc<State>,
    principal: Principal,
    now_ms: u64,
    access: Access,
    cancel: Option<Cancel>,
}

enum Access {
    /// The snapshot is taken by the first read.
    Reading(Option<ReadSnapshot>),
    Writing(Box<Writes>),
}

/// A table that [`Documents`] has found. It is valid during that call.
#[derive(Clone, Debug)]
pub struct DocumentTable(Arc<Table>);

impl DocumentTable {
    /// Its name within its database.
    pub fn name(&self) -> &Text {
        &self.0.name
    }

    /// The name of its primary key field.
    pub fn primary_key(&self) -> &Text {
        &self.0.primary_key
    }

    /// Fails unless the table's documents can have this primary key.
    pub fn check_key(&self, key: &Datum) -> Result<()> {
        self.encode(key).map(drop)
    }

    /// Whether it takes long keys, and has nothing that refuses or changes documents by their shape.
    pub fn stores_any_document(&self) -> bool {
        self.0.long_keys && self.0.declared.is_none() && self.0.write_hook.is_none()
    }

    fn encode(&self, key: &Datum) -> Result<Bytes> {
        encode_primary_in(key, || self.0.long_keys).map_err(|error| reql(DatumError::from(error)))
    }
}

impl Executor {
    /// Runs a procedure that only reads, on one snapshot.
    pub fn read_documents<T>(
        &self,
        principal: &Principal,
        work: impl FnOnce(&mut Documents) -> Result<T>,
    ) -> Result<T> {
        let services = self.services();
        let state = services.catalog.state();
        let mut documents = Documents::new(services, state, principal.clone(), Access::Reading(None));
        documents.begin_call()?;
        work(&mut documents)
    }
}

impl Documents {
    fn new(services: Arc<QueryServices>, state: Arc<State>, principal: Principal, access: Access) -> Self {
        Self { services, state, principal, now_ms: 0, access, cancel: None }
    }

    fn begin_call(&mut self) -> Result<()> {
        if self.state.is_restricted(&self.principal) {
            return Err(ReqlError::permission("Users to whom row rules apply cannot use this protocol."));
        }
        self.now_ms = (self.services.clock.now_seconds() * 1000.0) as u64;
        Ok(())
    }

    /// Sets the flag after which all reads and writes of the call fail.
    pub fn set_cancel(&mut self, cancel: Cancel) {
        self.cancel = Some(cancel);
    }

    fn check_cancel(&self) -> Result<()> {
        if self.cancel.as_ref().is_some_and(Cancel::is_cancelled) {
            return Err(terminated(ErrorKind::OpFailed));
        }
        Ok(())
    }

    /// On whose behalf the call runs.
    pub fn principal(&self) -> &Principal {
        &self.principal
    }

    /// When the call began, in milliseconds since 1970.
    pub fn now_ms(&self) -> u64 {
        self.now_ms
    }

    /// Random numbers, which are not fit for secrets.
    pub fn random(&self) -> &dyn Random {
        self.services.random.as_ref()
    }

    /// Finds a table. `None` if it or its database does not exist. Fails for an invalid name.
    pub fn table(&self, database: &str, name: &str) -> Result<Option<DocumentTable>> {
        match self.state.table(database, name) {
            Ok(table) => Ok(Some(DocumentTable(Arc::clone(table)))),
            Err(CatalogError::NoTable { .. } | CatalogError::NoDatabase(_)) => Ok(None),
            Err(error) => Err(reql(error)),
        }
    }

    /// The names of the tables in a database, in alphabetical order.
    pub fn table_names(&self, database: &str) -> Vec<Text> {
        let database = self.state.database(database).ok();
        database.map(|database| self.state.table_names(database.id).collect()).unwrap_or_default()
    }

    /// Fails unless the principal has a permission. For calls that must be refused before they know what they would change.
    pub fn check(&self, table: &DocumentTable, permission: Permission) -> Result<()> {
        self.check_cancel()?;
        let scope = Scope::Table(table.0.database, table.0.id);
        self.state.check_access(&self.principal, permission, scope).map_err(reql)
    }

    /// The document with a primary key.
    pub fn get(&mut self, table: &DocumentTable, key: &Datum) -> Result<Option<Datum>> {
        self.check(table, Permission::Read)?;
        self.lookup(table, key)
    }

    /// Like [`Documents::get`], for the bookkeeping of a write. It needs only `write`, so the client must not see the result.
    pub fn get_for_write(&mut self, table: &DocumentTable, key: &Datum) -> Result<Option<Datum>> {
        self.check(table, Permission::Write)?;
        self.lookup(table, key)
    }

    fn lookup(&mut self, table: &DocumentTable, key: &Datum) -> Result<Option<Datum>> {
        if let Access::Writing(writes) = &self.access
            && let Some(deferred) = writes.deferred(table, key)?
        {
            return Ok(deferred);
        }
        let (shards, snapshot) = self.shards(table)?;
        shards.get(table.0.id, key, ReadMode::Single, snapshot).map_err(reql)
    }

    /// Visits the documents in a range of primary keys, in their order, until `visit` has enough.
    pub fn scan(
        &mut self,
        table: &DocumentTable,
        range: DatumRange,
        direction: Direction,
        visit: impl FnMut(Datum) -> Flow,
    ) -> Result<()> {
        self.scan_ranks(table, range, direction, 0..usize::MAX, visit)
    }

    /// Like [`Documents::scan`], for the documents at some ranks in that direction. It does not read those before them.
    pub fn scan_ranks(
        &mut self,
        table: &DocumentTable,
        range: DatumRange,
        direction: Direction,
        ranks: Range<usize>,
        mut visit: impl FnMut(Datum) -> Flow,
    ) -> Result<()> {
        let mut left @ 1.. = ranks.len() else { return Ok(()) };
        let (shards, op) = self.read_op(table, range)?;
        let mut stream = shards.read(ReadOp { direction, ..op }).map_err(reql)?;
        if ranks.start > 0 {
            stream.skip(ranks.start as u64).map_err(reql)?;
        }
        let (mut budget, mut rows) = (Budget { rows_max: 1, ..Budget::default() }, Vec::new());
        loop {
            let more = stream.next_batch(budget, &mut rows).map_err(reql)?;
            rows.truncate(left);
            left -= rows.len();
            if rows.drain(..).any(|row| visit(row) == Flow::Stop) || !more || left == 0 {
                return Ok(());
            }
            self.check_cancel()?;
            budget.rows_max = (budget.rows_max * BATCH_GROWTH).min(Budget::default().rows_max).min(left);
        }
    }

    /// The first document of a range of primary keys, or the last.
    pub fn first(
        &mut self,
        table: &DocumentTable,
        range: DatumRange,
        direction: Direction,
    ) -> Result<Option<Datum>> {
        let mut first = None;
        self.scan(table, range, direction, |document| {
            first = Some(document);
            Flow::Stop
        })?;
        Ok(first)
    }

    /// The number of documents in a range of primary keys. Does not read them.
    pub fn count(&mut self, table: &DocumentTable, range: DatumRange) -> Result<u64> {
        let (shards, op) = self.read_op(table, range)?;
        shards.count(&op).map_err(reql)
    }

    /// The number of committed documents that the table will expire. Does not read them.
    pub fn count_expiring(&self, table: &DocumentTable) -> Result<u64> {
        self.check(table, Permission::Read)?;
        self.services.catalog.count_expiring(&table.0).map_err(reql)
    }

    /// Inserts a document, or replaces the one with its primary key. The table's write hook and indexes apply.
    pub fn put(&mut self, table: &DocumentTable, document: Datum) -> Result<()> {
        self.check(table, Permission::Write)?;
        let key = document.get(table.primary_key()).ok_or_else(|| {
            let (name, field) = (table.name(), table.primary_key());
            ReqlError::op_failed(format!(
                "Table `{name}` has the primary key `{field}`, which this protocol lacks."
            ))
        })?;
        self.writes()?.write(table, key, Some(document))
    }

    /// Deletes the document with a primary key, if there is one.
    pub fn delete(&mut self, table: &DocumentTable, key: &Datum) -> Result<()> {
        self.check(table, Permission::Write)?;
        self.check(table, Permission::Delete)?;
        self.writes()?.write(table, key.clone(), None)
    }

    /// Deletes a document that holds a part of a value. For the client that is an update, so it needs only `write`.
    pub fn delete_part(&mut self, table: &DocumentTable, key: &Datum) -> Result<()> {
        self.check(table, Permission::Write)?;
        self.writes()?.write(table, key.clone(), None)
    }

    /// The current point, to which [`Documents::undo`] returns. A call that fails is undone without it.
    pub fn mark(&self) -> WriteMark {
        match &self.access {
            Access::Reading(_) => WriteMark::default(),
            Access::Writing(writes) => writes.mark(),
        }
    }

    /// Undoes the writes after a mark. If there are any, the whole group may run again.
    pub fn undo(&mut self, mark: WriteMark) {
        if let Access::Writing(writes) = &mut self.access {
            writes.undo(mark);
        }
    }

    /// Whether the group will run again whatever this call returns. A long procedure should then give up.
    pub fn is_void(&self) -> bool {
        inline_budget::before_steps(1).is_err()
            || matches!(&self.access, Access::Writing(writes) if writes.is_void())
    }

    fn writes(&mut self) -> Result<&mut Writes> {
        match &mut self.access {
            Access::Reading(_) => Err(ReqlError::internal("A call without a queue has tried to write.")),
            Access::Writing(writes) => Ok(writes),
        }
    }

    fn shards(&mut self, table: &DocumentTable) -> Result<(&dyn Shards, Option<&ReadSnapshot>)> {
        match &mut self.access {
            Access::Writing(writes) => Ok((writes.transaction(), None)),
            Access::Reading(snapshot) => {
                let shards = self.services.tables.shards.as_ref();
                if snapshot.is_none() {
                    *snapshot = Some(shards.snapshot(table.0.id).map_err(reql)?);
                }
                Ok((shards, snapshot.as_ref()))
            }
        }
    }

    fn read_op(&mut self, table: &DocumentTable, range: DatumRange) -> Result<(&dyn Shards, ReadOp)> {
        self.check(table, Permission::Read)?;
        if let Access::Writing(writes) = &mut self.access {
            writes.flush_table(table)?;
        }
        let (shards, snapshot) = self.shards(table)?;
        Ok((
            shards,
            ReadOp { snapshot: snapshot.cloned(), ..ReadOp::new(table.0.id, Source::Primary(range)) },
        ))
    }
}

/// The error as a query would report it.
fn reql(error: impl Into<EvalError>) -> ReqlError {
    error.into().without_location()
}
