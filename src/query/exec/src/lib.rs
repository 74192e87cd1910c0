//! The evaluator: executes plans on tables.
//!
//! Each family of terms has a file. [`Executor::run`] starts a query and returns a value, a stream
//! of batches or a changefeed. The caller reads batches at its own pace, with its own budget.
//!
//! Invariants: evaluation never waits for a disk sync (the result contains the log position to wait
//! for). All growth has a named limit. Errors contain the backtrace of the term that raised them. A
//! cancelled query stops at its next batch. Documents are only reached through a table handle, which has
//! checked the permission of the query's principal.
//!
//! Does not know about: sockets, sessions, the cluster.
//!
//! # Reads
//!
//! Terms that can run where the documents are stored become stages of the read. Before a read begins, `planner` moves
//! stages and chooses among the indexes, and `plan::read` decides whether counting in the tree is enough, and into how many
//! parts the read is divided.
//!
//! `explain` evaluates the query in the same way, over tables whose documents are unknown. Each read is planned and
//! recorded instead of executed, so a plan cannot differ from what happens
//! (`docs/decisions/018-explained-by-the-evaluator.md`).
//!
//! # Restricted users
//!
//! 1. `Logins` turns a password, an API key or a token into a `Principal` with an `auth` object, and a lease. Keys,
//!    accounts and sessions are rows of `photondb_auth`. Each server follows these tables, and ends a lease while it
//!    applies the change that revokes it (`docs/decisions/026-credentials-are-rows.md`).
//! 2. A restricted principal has no permission of the ordinary kind. Its queries are checked against a list of open
//!    terms, and its requests against a list of open routes, so whatever is new is closed.
//! 3. The query runs on one thread, within an allowance of time and rows (`exec::restricted`).
//! 4. Naming a table binds its rules to `auth`. The table handle passes every read, write and feed through that view,
//!    before any function of the query. A write is checked under the lock of each row, after the write hook
//!    (`docs/decisions/025-row-rules.md`).
//! 5. A writer finds feeds by the values of their views, and passes on only the versions of a document that they show
//!    (`feed::sending`). A feed subscribes to whatever its rules have read. A change of that marks its guard in log
//!    order.

mod after_writes;
mod batch_limits;
mod chain;
mod cheap;
pub mod compatibility;
mod deadlines;
mod declarations;
mod deferred;
mod encoding;
mod environment;
mod error;
mod evaluate;
mod executor;
mod explain;
mod feeds;
mod fetch;
mod frame;
mod function;
mod kept;
mod kernel;
mod live;
mod memory;
mod named_index;
mod path;
mod pattern;
mod planner;
pub mod plugin;
mod prepared;
mod profile;
mod request;
mod restricted;
mod row_expression;
mod rules;
mod sequence;
mod shared_plans;
mod sort;
mod stored_function;
mod tables;
mod terms;
mod text_function;
mod time_limit;
mod transaction;
mod typed;
mod value;
mod view;

pub use batch_limits::{BatchLimits, FEED_BATCH_ROWS_MAX};
pub use declarations::DeclarationTarget;
pub use environment::terminated;
pub use error::query_error;
pub use executor::Executor;
pub use feeds::NeededColumns;
pub use fetch::{
    AuthenticationScheme, FetchBody, FetchCredentials, FetchError, FetchMethod, FetchRequest, FetchResponse,
    FetchSession, Fetcher,
};
pub use memory::{MemoryLimits, MemoryPool, MemoryUse, ParseBudget, QUERY_MEMORY_BYTES_MIN, StatementMemory};
pub use photondb_catalog::Principal;
pub use photondb_plan::feed::FeedStream;
pub use photondb_plan::feed_filter::{Condition, DocumentField, FieldBound};
pub use photondb_plan::read::{Narrowing, Parallelism};
pub use prepared::PreparedQuery;
pub use request::{
    Answer, Failure, Outcome, Priority, Request, ResultStream, Script, ScriptFunction, ScriptLimits, Scripts,
    Services, SystemTables, SystemWrite, has_written, system_table_id,
};
pub use restricted::shape_allowance::ShapeAllowance;
pub use restricted::{RestrictedLimits, client_network, limit_error};
pub use rules::{LookedUpTable, RuleInputs, UsedNames, check_rules};
pub use sort::{NoSpill, SpillFile, SpillSpace};
pub use stored_function::{StoredFunctions, ZoneNames};
pub use tables::{
    AccessError, DocumentTable, Documents, FileReader, GroupCall, GroupOutcome, JournalState, PlannedShape,
    RowEdit, RowMemory, StatementTable, StatementTables, StatementWriter, TableSetup, WriteMark,
};
pub use terms::write::PendingResult;
pub use time_limit::{INTERNAL_CLIENT, QUERY_TIMEOUT, ServerTimeout};
pub use transaction::{
    CallMode, Digest, FunctionCall, HeldMemory, History, IdempotencyKey, KEPT_ANSWER_BYTES_MAX, Marker,
    ReplayError, SharedDigest, StatementAllowance, StatementCaller, StatementChance, StatementTransaction,
    TransactionEntry, TransactionLimits, TransactionMetrics, TransactionStatus, Transactions, TriggerRunner,
    commit_error,
};
pub use typed::{check_view_numbers, sql_keys};
pub use view::{ViewQuery, ViewTable};
