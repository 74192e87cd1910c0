//! Documents for the statements of SQL. Every access goes through a table handle, so permissions and row rules apply.

mod changes;
mod erasure;
mod files;
mod horizon;
mod mutation;
mod reads;
mod retention;
mod timer;
mod truncation;
mod typed;
mod writes;

use std::sync::atomic::AtomicBool;
use std::sync::{Arc, OnceLock, Weak};

use parking_lot::Mutex;
use photondb_base::{Cancel, IdentifierFormat, TableId};
use photondb_catalog::{Principal, State, Table};
use photondb_reql::{Ast, ReqlError};
use photondb_table::{Acknowledgement, ReadSnapshot, RefusedRow, TableError, Transaction, Triggers};

pub use self::files::FileReader;
pub use self::timer::RowEdit;
pub use self::writes::StatementWriter;
use super::{AccessMode, TableHandle};
use crate::environment::{Environment, EvaluationOptions, QueryServices};
use crate::error::EvalError;
use crate::memory::{MemoryUse, Purpose, Reservation};
use crate::rules::Views;
use crate::terms::write::generated_key::KeyGenerator;
use crate::value::{DatabaseRef, TableRef};

type Result<T> = std::result::Result<T, AccessError>;

/// Why a statement could not read or write documents.
#[derive(Debug)]
pub enum AccessError {
    /// A declaration, a key, a write hook or a row rule has refused a row.
    Refused(RefusedRow),
    /// Any other error, as a query would report it.
    Query(ReqlError),
}

impl From<EvalError> for AccessError {
    fn from(error: EvalError) -> Self {
        Self::Query(error.without_location())
    }
}

impl From<RefusedRow> for AccessError {
    fn from(error: RefusedRow) -> Self {
        Self::Refused(error)
    }
}

impl From<TableError> for AccessError {
    fn from(error: TableError) -> Self {
        // The table still exists, but the statement's snapshot of it does not.
        let error = if matches!(error, TableError::Moved) { TableError::Conflict } else { error };
        EvalError::from(error).into()
    }
}

/// The tables as one statement sees them. All its reads share a snapshot, which lacks its own writes.
#[derive(Clone)]
pub struct StatementTables(Arc<Statement>);

struct Statement {
    env: Arc<Environment>,
    /// Loaded before the snapshot, so that this has all entries of the indexes that are ready here.
    catalog: OnceLock<Arc<State>>,
    snapshot: OnceLock<ReadSnapshot>,
    /// Replaces that snapshot, which planning may have used, if the statement reads partitions.
    moment: OnceLock<ReadSnapshot>,
    /// The metadata right after the snapshot, if that is newer.
    later_catalog: OnceLock<Arc<State>>,
    keys: Mutex<Option<KeyGenerator>>,
    /// The views of user tables for a principal that is not restricted.
    own_views: Views,
    warnings: Mutex<Vec<String>>,
    /// They refer to these tables.
    triggers: OnceLock<Weak<dyn Triggers>>,
    /// The `uid` whose rows the statement erases.
    erased_user: OnceLock<photondb_datum::Text>,
    is_timer: AtomicBool,
}

/// A table of a statement. Each method checks the permission that it needs.
#[derive(Clone)]
pub struct StatementTable {
    statement: Arc<Statement>,
    config: Arc<Table>,
    reference: TableRef,
    own_checks: Option<Arc<dyn photondb_table::OwnChecks>>,
    load: Option<Arc<photondb_table::BulkLoad>>,
}

/// Memory for rows that a statement collects. It counts towards the statement's limit until it is dropped.
pub struct RowMemory {
    env: Arc<Environment>,
    reservation: Reservation,
}

impl RowMemory {
    /// Adds bytes, or fails at the limit.
    pub fn grow(&mut self, bytes: usize) -> Result<()> {
        Ok(self.reservation.grow(&self.env.memory, bytes)?)
    }
}

impl StatementTables {
    /// The tables for one run of a statement.
    pub(crate) fn new(
        services: Arc<QueryServices>,
        options: Arc<EvaluationOptions>,
        principal: Principal,
        cancel: Cancel,
        usage: Arc<MemoryUse>,
    ) -> Self {
        let env = Environment::new(services, Arc::new(Ast::new()), options, principal, cancel, usage);
        Self::in_environment(Arc::new(env))
    }

    pub(crate) fn in_environment(env: Arc<Environment>) -> Self {
        Self(Arc::new(Statement {
            env,
            catalog: OnceLock::new(),
            snapshot: OnceLock::new(),
            moment: OnceLock::new(),
            later_catalog: OnceLock::new(),
            keys: Mutex::default(),
            own_views: Views::default(),
            warnings: Mutex::default(),
            triggers: OnceLock::new(),
            erased_user: OnceLock::new(),
            is_timer: AtomicBool::new(false),
        }))
    }

    /// Finds a table. Fails for a restricted principal unless its rules open it.
    pub fn open(&self, id: TableId) -> Result<StatementTable> {
        // In SQL, even an administrator only has their own rows of a user table.
        self.open_with(id, Some(&self.0.own_views))
    }

    #[inline]
    fn open_with(&self, id: TableId, own_views: Option<&Views>) -> Result<StatementTable> {
        let env = &self.0.env;
        let query = env.query()?;
        let state = self.0.catalog.get_or_init(|| query.catalog());
        let config = Arc::clone(state.table_by_id(id).ok_or(TableError::NoTable(id))?);
        let database = DatabaseRef { id: config.database, name: state.database_name(&config) };
        let views = query.views().or(own_views.filter(|_| config.declarations().is_per_user()));
        let opened = views.map(|views| views.open(env, state, &database, &config.name)).transpose()?;
        let reference = TableRef {
            id,
            database,
            name: config.name.clone(),
            primary_key: config.primary_key.clone(),
            system: false,
            identifiers: IdentifierFormat::Name,
            configuration: false,
            view: opened.map(|(_, view)| view),
            needs_caller: config.declarations().needs_caller(),
            may_fire_triggers: state.may_fire_triggers(&config),
            is_plain_view: false,
            may_lack_documents: false,
            conditions: None,
        };
        Ok(StatementTable { statement: Arc::clone(&self.0), config, reference, own_checks: None, load: None })
    }

    /// The same for a plan. It fails as if the table had been dropped, unless its columns still have this revision.
    pub fn open_planned(&self, id: TableId, revision: u64) -> Result<StatementTable> {
        let table = self.open(id)?;
        if table.config.revision() == revision { Ok(table) } else { Err(TableError::NoTable(id).into()) }
    }

    /// Takes the snapshot now, unless a read has done so. `table` is any table of the statement.
    pub fn take_snapshot(&self, table: TableId) -> Result<()> {
        if self.0.snapshot.get().is_none() {
            self.open(table)?.snapshot()?;
        }
        Ok(())
    }

    /// Makes a statement within another one read the same snapshot. `table` is any of its own tables.
    pub fn share_snapshot(&self, outer: &Self, table: TableId) -> Result<()> {
        let Statement { env, catalog, snapshot, later_catalog, .. } = outer.0.as_ref();
        let query = env.query()?;
        let state = catalog.get_or_init(|| query.catalog());
        let shared = match snapshot.get() {
            Some(shared) => shared,
            None => {
                let taken = query.services.tables.shards.lazy_snapshot(table)?;
                if query.catalog().version() != state.version() {
                    later_catalog.get_or_init(|| query.catalog());
                }
                snapshot.get_or_init(|| taken)
            }
        };

        self.0.catalog.get_or_init(|| Arc::clone(state));
        self.0.snapshot.get_or_init(|| shared.clone());
        if let Some(later) = later_catalog.get() {
            self.0.later_catalog.get_or_init(|| Arc::clone(later));
        }
        Ok(())
    }

    /// Lets the reads from now on see one moment in all partitions. A transaction keeps its own state.
    pub fn take_moment(&self, scope: photondb_table::ReadScope<'_>) -> Result<()> {
        let Statement { env, catalog, moment, later_catalog, .. } = self.0.as_ref();
        let query = env.query()?;
        let version = catalog.get_or_init(|| query.catalog()).version();
        let taken = env.cancel.scope(|| query.services.tables.shards.moment(scope))?;
        let Some(taken) = taken else { return Ok(()) };

        let state = query.catalog();
        if state.version() != version {
            later_catalog.get_or_init(|| state);
        }
        moment.get_or_init(|| taken);
        Ok(())
    }

    /// Takes the warnings about deleted rows that cannot be recovered.
    pub fn take_warnings(&self) -> Vec<String> {
        std::mem::take(&mut self.0.warnings.lock())
    }

    /// Whether the statement runs in a transaction.
    pub fn is_in_transaction(&self) -> bool {
        self.0.env.transaction().is_some()
    }

    /// The time of the statement, in seconds since 1970.
    pub fn now_seconds(&self) -> f64 {
        self.0.env.now_seconds()
    }

    /// The fork of the statement's transaction. It checks no permissions.
    pub fn fork(&self) -> Option<&Transaction> {
        self.0.env.query().ok()?.services.tables.shards.as_transaction()
    }

    /// Lets the writes within a transaction reach tables with triggers.
    pub fn fire_with(&self, triggers: Weak<dyn Triggers>) {
        self.0.triggers.get_or_init(|| triggers);
    }

    /// The triggers of the statement, if its writes can fire any.
    pub fn triggers(&self) -> Option<Arc<dyn Triggers>> {
        self.0.triggers.get()?.upgrade()
    }

    /// Ends a statement within another one. Fails if the transaction has no memory for its writes, or their rules are outdated.
    pub fn finish_nested(&self) -> Result<()> {
        let Some(transaction) = self.0.env.transaction() else { return Ok(()) };
        transaction.finish()?;
        transaction.check_rules(&self.0.env.query()?.services.catalog).map_err(AccessError::Query)
    }

    pub(crate) fn env(&self) -> &Arc<Environment> {
        &self.0.env
    }

    /// What the log must reach before the writes outside of a transaction are acknowledged.
    pub fn acknowledgement(&self) -> Acknowledgement {
        self.env().acknowledgement()
    }

    /// The memory limit of the statement, in bytes.
    pub fn memory_bytes_max(&self) -> usize {
        self.env().memory.bytes_max()
    }

    /// Begins to count the memory of some rows.
    pub fn row_memory(&self) -> RowMemory {
        RowMemory { env: Arc::clone(&self.0.env), reservation: Reservation::new(Purpose::Rows) }
    }
}

impl StatementTable {
    /// Its settings, declarations and indexes.
    pub fn config(&self) -> &Table {
        &self.config
    }

    /// The metadata in which the statement has found it.
    pub fn catalog(&self) -> &State {
        self.statement.catalog.get().expect("opening a table loads the catalog")
    }

    /// Whether the principal is restricted, and must not learn which other tables exist.
    pub fn is_restricted(&self) -> bool {
        self.statement.env.query().is_ok_and(|query| query.is_restricted())
    }

    /// Whether row rules apply to the principal.
    pub fn has_row_rules(&self) -> bool {
        self.reference.view.is_some()
    }

    fn handle<M: AccessMode>(&self) -> Result<TableHandle<'_, M>> {
        self.handle_in(&self.statement.env)
    }

    fn handle_in<'a, M: AccessMode>(&'a self, env: &'a Environment) -> Result<TableHandle<'a, M>> {
        if env.cancel.is_cancelled() {
            return Err(TableError::Cancelled.into());
        }
        Ok(env.query()?.open_table(&self.reference)?)
    }

    fn snapshot(&self) -> Result<&ReadSnapshot> {
        let Statement { env, snapshot, moment, later_catalog, .. } = self.statement.as_ref();
        let snapshot = match moment.get().or(snapshot.get()) {
            Some(snapshot) => snapshot,
            None => {
                let taken = env.query()?.services.tables.shards.lazy_snapshot(self.config.id)?;
                let state = env.query()?.catalog();
                if state.version() != self.catalog().version() {
                    later_catalog.get_or_init(|| state);
                }
                snapshot.get_or_init(|| taken)
            }
        };
        // After a change of columns, the snapshot may lack the fields of the former ones.
        let later = later_catalog.get().and_then(|state| state.table_by_id(self.config.id));
        if later.is_some_and(|later| later.revision() != self.config.revision()) {
            return Err(TableError::NoTable(self.config.id).into());
        }
        Ok(snapshot)
    }
}
