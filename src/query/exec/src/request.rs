//! The interface between sessions and the evaluator.

use std::sync::Arc;
use std::time::Duration;

use photondb_base::{Cancel, Clock, IdentifierFormat, Random, TableId};
use photondb_catalog::{Catalog, Principal, SYSTEM_DATABASE_ID, Table};
use photondb_datum::Datum;
use photondb_plan::feed::{FeedOpener, FeedStream};
use photondb_reql::{ReqlError, StartQuery};
use photondb_table::{Acknowledgement, Budget, Shards};

use crate::fetch::Fetcher;
use crate::memory::{MemoryPool, MemoryUse};
use crate::sort::SpillSpace;

/// The services that the evaluator uses. Created once for a server.
#[derive(Clone)]
pub struct Services {
    /// The databases, tables and users.
    pub catalog: Arc<Catalog>,
    /// The documents of the tables.
    pub shards: Arc<dyn Shards>,
    /// Opens changefeeds.
    pub feeds: Arc<dyn FeedOpener>,
    /// The tables of the `rethinkdb` database.
    pub system_tables: Arc<dyn SystemTables>,
    /// Runs `r.js`.
    pub scripts: Arc<dyn Scripts>,
    /// Sends the requests of `r.http`.
    pub fetcher: Arc<dyn Fetcher>,
    /// The time for `r.now`.
    pub clock: Arc<dyn Clock>,
    /// Random numbers and generated keys.
    pub random: Arc<dyn Random>,
    /// The memory that all queries share.
    pub memory: Arc<MemoryPool>,
    /// Temporary files for sorts and groups.
    pub spill: Arc<dyn SpillSpace>,
}

/// The id of a table in the `rethinkdb` database. Changefeeds refer to it.
pub fn system_table_id(name: &str) -> TableId {
    let database = uuid::Uuid::from_u128(SYSTEM_DATABASE_ID.0);
    TableId(uuid::Uuid::new_v5(&database, name.as_bytes()).as_u128())
}

/// A write to a row of a system table. `old` and `new` are null if the row does not exist.
pub struct SystemWrite<'a> {
    /// The primary key.
    pub key: &'a Datum,
    /// Whether the primary key was generated.
    pub key_is_generated: bool,
    /// The row before the write.
    pub old: &'a Datum,
    /// The requested row.
    pub new: &'a Datum,
    /// Whether the rows refer to other objects by name or id.
    pub identifiers: IdentifierFormat,
    /// The writer, whose permission to write to the table has been checked.
    pub principal: &'a Principal,
}

/// The tables of the `rethinkdb` database, which are not stored on disk.
pub trait SystemTables: Send + Sync {
    /// Returns the rows of a table as `reader` may see them, or `None` if there is no such table. `format` selects
    /// whether they refer to other objects by name or id.
    fn rows(
        &self,
        table: &str,
        format: IdentifierFormat,
        reader: &Principal,
    ) -> Option<Result<Vec<Datum>, ReqlError>>;
    /// Returns the row with a primary key as `reader` may see it, or null if it does not exist. `None` if there is no
    /// such table.
    fn row(
        &self,
        table: &str,
        key: &Datum,
        format: IdentifierFormat,
        reader: &Principal,
    ) -> Option<Result<Datum, ReqlError>>;
    /// Writes a row. Returns its new state, which is null if it does not exist.
    fn write(&self, table: &str, write: SystemWrite<'_>) -> Result<Datum, ReqlError>;
    /// Returns the name of a table's primary key field.
    fn primary_key(&self, table: &str) -> Option<&'static str>;
    /// The sorted names of all system tables.
    fn names(&self) -> &'static [&'static str];

    /// Records that a query has written rows which decide about access: credentials, or the rules of a tree.
    fn note_access_write(&self, _author: &Principal, _table: &str) {}

    /// Makes this server the only one of a cluster that has lost its majority. May block.
    fn repair_cluster(&self, _may_give_up_shards: bool) -> Result<(), ReqlError> {
        Err(ReqlError::op_failed("This server belongs to no cluster."))
    }

    /// Whether that has happened, and no server has joined since.
    fn is_cluster_repaired(&self) -> bool {
        false
    }

    /// Repairs the partitions of a table that have no quorum. Returns whether there are any. May block.
    fn repair_partitions(
        &self,
        _table: &Table,
        _may_erase: bool,
        _is_dry_run: bool,
    ) -> Result<bool, ReqlError> {
        Ok(false)
    }

    /// Whether some documents of a table are in lost cold files, or only on servers that cannot be reached. May block.
    fn has_lost_documents(&self, _table: &Table) -> Result<bool, ReqlError> {
        Ok(false)
    }

    /// Deletes these documents. May block.
    fn erase_lost_documents(&self, _table: &Table, _author: &Principal) -> Result<(), ReqlError> {
        Err(ReqlError::op_failed("This server belongs to no cluster."))
    }
}

/// A START query of a session.
pub struct Request {
    /// The query.
    pub query: Box<StartQuery>,
    /// On whose behalf the query runs.
    pub principal: Principal,
    /// Cancels the query.
    pub cancel: Cancel,
    /// Receives the memory use of the query, for other threads.
    pub memory: Arc<MemoryUse>,
}

/// The immediate result of a query. `outcome` provides the rows.
pub struct Answer {
    /// The result.
    pub outcome: Outcome,
    /// The log positions that must be reached before the response is sent.
    pub acknowledgement: Acknowledgement,
    /// The profile, if it was requested.
    pub profile: Option<Datum>,
}

/// A failed query. Its earlier writes remain, and must be waited for, too.
#[derive(Debug)]
pub struct Failure {
    /// The error.
    pub error: ReqlError,
    /// The log positions that must be reached before the response is sent.
    pub acknowledgement: Acknowledgement,
}

impl Failure {
    /// The end of a query whose writes have reached these log positions.
    pub fn new(error: ReqlError, acknowledgement: Acknowledgement) -> Self {
        Self { error: photondb_reql::final_error(error, has_written(acknowledgement)), acknowledgement }
    }
}

/// Whether a query that waits for these log positions has written.
pub fn has_written(acknowledgement: Acknowledgement) -> bool {
    acknowledgement != Acknowledgement::default()
}

/// The result of a query.
pub enum Outcome {
    /// A single value: SUCCESS_ATOM.
    Atom(Datum),
    /// A stream of batches: SUCCESS_PARTIAL, and SUCCESS_SEQUENCE for the last one.
    Stream(Box<dyn ResultStream>),
    /// A changefeed: SUCCESS_PARTIAL until the client stops it.
    Feed(Box<dyn FeedStream>),
}

/// A finite stream of rows.
pub trait ResultStream: Send {
    /// Appends rows to `out`, within the budget. Returns `false` at the end. May block for long.
    fn next_batch(&mut self, budget: &Budget, out: &mut Vec<Datum>) -> Result<bool, ReqlError>;

    /// Whether the query has written before it opened the stream.
    fn follows_writes(&self) -> bool {
        false
    }

    /// How urgently its batches need a thread.
    fn priority(&self) -> Priority {
        Priority::Normal
    }
}

/// How urgently a query needs a thread.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Priority {
    /// It waits while all threads are busy.
    Normal,
    /// It lists or ends the queries that keep them busy.
    Urgent,
}

/// Runs the JavaScript of `r.js`. Injected, because a JavaScript engine is a large dependency.
pub trait Scripts: Send + Sync {
    /// Evaluates a source text within its limits.
    fn evaluate(&self, source: &str, limits: ScriptLimits) -> Result<Script, ReqlError>;
}

/// Limits of a script. They also apply to later calls of its function.
#[derive(Clone, Debug)]
pub struct ScriptLimits {
    /// Time limit for the evaluation, and for each call.
    pub timeout: Duration,
    /// Maximum length of arrays in a result.
    pub array_size_max: usize,
    /// Stops the script when its query is cancelled.
    pub cancel: Cancel,
}

/// The result of evaluating a source text.
pub enum Script {
    /// A value.
    Value(Datum),
    /// A function.
    Function(Arc<dyn ScriptFunction>),
}

/// A function that a script has returned.
pub trait ScriptFunction: Send + Sync {
    /// Calls the function within the limits of its script.
    fn call(&self, arguments: &[Datum]) -> Result<Datum, ReqlError>;
}
