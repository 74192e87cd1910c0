//! Document tables on the storage engine: primary and secondary index trees, reads and writes as
//! values, the changes that writes cause, and index builds.
//!
//! Operations and their results have a [byte form](byte_form), so that a table can be stored on other
//! servers: see [`Shards`].
//!
//! In a cluster, the tree of a table can contain [stubs](photondb_storage::stub) instead of documents. Their documents
//! are fetched from other servers, or the program of a scan is sent there.
//!
//! Invariants:
//! * One storage batch holds a document's new bytes and every index entry that changes with it, so
//!   that no crash can separate them.
//! * When an index is ready, its tree contains exactly the entries that its function returns for
//!   the documents of the primary tree.
//! * The tree of a unique index never contains the same value for two documents, not even while it
//!   is built.
//! * Subscribers of a table receive each change once, in log order.
//! * A [`Transaction`] is committed as one batch, and only if nothing that it has read has changed.
//! * A batch that changes a table contains notes for all its views and rollups, and the entries for its [`ChangeLog`]
//!   and its [`Outbox`].
//! * A [`ColumnBatch`] has exactly the values of the documents in the snapshot of its read.
//! * A row of a [cold] file is alive exactly while a stub refers to it. The batch that removes a stub notes that.
//! * A function runs once per document and write. The log contains its effects.
//! * Every document meets the current [`Declarations`] of its table. A write that concerns a foreign key is a transaction.
//! * A row begins to name a [file](files) only in a commit that has read its record, and leaves that without an expiry.
//! * [`WriteRules`] judge the stored row under its latch, before any function receives it.
//!
//! Does not know about: how a function is evaluated (the [`Evaluator`] is injected), names of
//! tables, permissions, the network.
//!
//! # A write
//!
//! 1. `exec` builds a `WriteOp`, and `table` locks the keys in their order.
//! 2. The function is evaluated once for each current document. An invalid result becomes an error in the summary, and
//!    the document stays as it is.
//! 3. The documents and index entries of one step are one batch of the storage engine, and one record of the log.
//!    Records of many writers share a sync.
//! 4. The trees change in memory, the changes are sent to the feeds in the order of the log, and the locks are
//!    released.
//! 5. The session waits once, at the end, until the log is durable up to the last position that the query has written.
//!    That is `durability: "hard"`. `"soft"` waits only until the log is written, which survives a killed process but
//!    not a power failure. Records stay in a buffer until a session waits for them, so one write and one sync serve all
//!    queries under way (`docs/decisions/009-applied-before-written.md`). A writer that is alone syncs on its own
//!    thread (`docs/decisions/030-a-lone-writer-syncs-itself.md`).
//!
//! If the table has declarations, step 2 also adds defaults before the write hook, and converts and checks the row
//! after it. Rows that concern a foreign key are written in a transaction, which also carries out the key's actions
//! (`docs/decisions/031-declarations.md`).
//!
//! # A transaction
//!
//! 1. `exec::transaction` gives the query other `Shards`: a `table::Transaction`, which reads and writes a private fork
//!    of the trees. The fork records what is read. Streams are read to their end, and an error returns to a savepoint.
//! 2. The commit takes the gates, latches and subscribers of all tables that it writes, and builds one batch from the
//!    net change of each document.
//! 3. `Engine::append_if` appends it unless something that was read has changed. From here on, it is a write like any
//!    other.
//! 4. After a conflict, the query runs again on a new fork. For a transaction of several queries, all of them are
//!    replayed, and must give the same answers (`docs/decisions/023-transactions-on-forks.md`).
//!
//! # A long scan
//!
//! 1. It asks its `Program` which fields it can use as columns.
//! 2. For each group of leaves, the scan compares the identities of the leaves in its snapshot (`storage::leaf_list`)
//!    with those of the cached chunks. It builds new chunks from the rows that are shared and the documents that are
//!    not.
//! 3. `exec::kernel` evaluates filters, mappings and keys for thousands of rows at a time. It marks the rows of which
//!    it is not sure.
//! 4. The machine applies all rows in their order: the marked ones, and those that are needed whole, from their
//!    documents (`docs/decisions/029-columns-are-a-cache.md`).
//!
//! # Views and rollups
//!
//! A write leaves notes for them in its own batch. One worker on the leader turns the notes into rows
//! (`table::local::materializer`). For a view, it evaluates the changed documents and those that join them in one
//! snapshot, with functions that `exec::view` makes from the query, and then changes the view in one batch
//! (`docs/decisions/024-views-are-evaluated-by-a-worker.md`).

#![deny(missing_docs)]

pub mod byte_form;
mod change;
mod change_log;
pub mod cold;
mod columns;
mod constraints;
mod declarations;
mod deleted_rows;
mod derivation;
mod error;
mod exact_sum;
pub mod files;
mod forwarded;
mod function;
pub mod ids;
mod index_method;
mod layout;
pub mod limits;
mod local;
mod merge;
mod outbox;
mod partitions;
mod raised_limits;
mod read;
mod receipts;
mod rollup;
mod rollup_setup;
mod shard_map;
mod shards;
pub mod timers;
mod triggers;
mod types;
mod view;
mod violation;
mod visible_documents;
mod write;
mod write_rules;

pub use byte_form::{ByteForm, ByteFormError, ByteReader, ByteWriter};
pub use change::{
    Change, ChangeSource, CloseReason, FlushedFile, IndexValues, RemoteSubscribers, Subscriber, Subscription,
};
pub use change_log::{ChangeLogLayout, ChangePosition, LoggedChange, LoggedVersion, Retention};
pub use columns::{ColumnBatch, ColumnOptions, ColumnStatistics, FieldPath};
pub use constraints::{CHECK_OF_SQL, Constraints, CopiedRows};
pub use declarations::written_digits::{keeping_digits, with_written_digits, written_digits};
pub use declarations::{
    AccessLevel, Check, Column, ColumnDefault, ColumnType, Decimal, DeclarationError, DeclarationLayout,
    Declarations, DeclaringTable, Deferral, FileLimits, ForeignKey, KeyIndex, ReferencedTable,
    ReferentialAction, Referrer, STREAM_MEMORY_MB_MAX, ScalarType, TableName, TableType, UPDATED_COLUMN,
    USER_COLUMN, UniqueKey, updated_seconds,
};
pub use deleted_rows::{DeletedRows, Deleter, RowOwners};
pub use derivation::{Derivation, Derivations, Origin};
pub use error::{ProgramError, RemoteError, RemoteErrorKind, RowError, TableError, storage_reason};
pub use exact_sum::ExactSum;
pub use forwarded::{Forwarded, ForwardedWrite, PendingWrite, collect_forwarded};
pub use function::{
    Assignment, CheckFunction, ConflictFunction, DefaultFunction, Evaluator, Flow, IndexFunction, NamedInput,
    Omission, Program, Row, RowMachine, RowOrder, WriteCondition, WriteFunction, WriteHook, WriteHookContext,
    no_index_kind,
};
pub use index_method::{
    DocumentFilter, DocumentValues, IndexDefinition, IndexEntries, IndexEntry, IndexMatch, IndexMethod,
    IndexReader, IndexValue, StoredEntry,
};
pub use layout::{ExpiryLayout, IndexLayout, TableLayout, TableLayouts};
pub use local::{Attempted, BulkLoad, CommitLocks, Precedence, Turn, repeat_after_conflicts};
pub use local::{ChangeLog, ChangeLogExtent, ChangeLogSnapshot, LoggedChanges};
pub use local::{Classifier, FieldCensus, FieldKinds, VALUE_KINDS};
pub use local::{CommitHook, Deferrals, NestedStatement, RebaseError, RowLock, RowModes};
pub use local::{
    DrawnIdentity, IndexChange, IndexUpkeep, LocalShards, LocalShardsOptions, Savepoint, StatementWrites,
    TableProblem, TableReport, Transaction, check_replacement, check_table, delete_sequences, duplicate_key,
    observe_identities, primary_key_of, take_drawn_identities,
};
pub use merge::{MergeRules, Versions};
pub use outbox::{LocalWrite, Outbox, Overwrite, PrepareOverwrite};
pub use partitions::{
    Arrival, Commit, GroupSubscription, JointCommit, Overlay, PartSummary, PartitionBy, PartitionLayout,
    PartitionView, PartitionedTable, Partitions, ReadScope, RivalScope, RootSnapshots, StoredRow, ViewKind,
};
pub use photondb_storage::{Acknowledgement, Direction, Durability, KeyRange, MemoryLoan, Seen, TreeVersion};
pub use raised_limits::index_limit_factor;
pub use read::{
    Budget, DatumRange, DocumentSet, IndexBounds, KeysOp, NarrowOp, Narrowed, NearestOp, ReadMode, ReadOp,
    ReadSnapshot, ShardStream, SnapshotToken, Source, WithinOp,
};
pub use receipts::{RECEIPT_KEEP_MS_MAX, ReceiptKey, erase_receipts, trim_receipts};
pub use rollup::{RollupError, RollupRule};
pub use rollup_setup::RollupSetup;
pub use shard_map::{SHARD_MAPS, Shard, ShardMap};
pub use shards::{
    ComputedFields, IndexFailures, IndexObserver, IndexProgress, KeyVisitor, RollupTargets, Shards,
    TableSizes, TableStatistics, Tables, WritePause,
};
pub use triggers::{Checked, Proposal, RowChange, Triggers};
pub use types::{SurveyOp, Types};
pub use view::{
    Aggregate, Contribution, GroupValue, ViewError, ViewInput, ViewLayout, ViewProgram, ViewTables,
    single_group,
};
pub use violation::{BrokenReference, DuplicateKey, FailedCheck, RefusedRow, Violation};
pub use visible_documents::{VISIBLE_DOCUMENTS_MAX, Visibility, VisibleDocuments};
pub use write::{
    ChangePair, Conflict, OwnChecks, ReturnChanges, Skip, Verb, WriteKind, WriteOp, WriteSummary,
};
pub use write_rules::{Quota, WriteRules};
