//! The interface between queries and the shards that store documents.

use std::sync::Arc;

use photondb_base::progress::Tracker;
use photondb_base::{GroupId, IndexId, IndexKind, LogPosition, TableId};
use photondb_datum::{Datum, Reshaping, Text};
use photondb_storage::Acknowledgement;

use crate::change::{Subscriber, Subscription};
use crate::cold::MovableTable;
use crate::columns::ColumnStatistics;
use crate::declarations::Declarations;
use crate::error::{RowError, TableError};
use crate::function::Flow;
use crate::index_method::IndexMethod;
use crate::layout::{TableLayout, TableLayouts};
use crate::local::{ChangeLog, Transaction};
use crate::outbox::{Outbox, PrepareOverwrite};
use crate::read::{KeysOp, NarrowOp, Narrowed, ReadMode, ReadOp, ReadSnapshot, ShardStream};
use crate::types::{SurveyOp, Types};
use crate::violation::RefusedRow;
use crate::write::{WriteOp, WriteSummary};

/// Receives a document and the positions of the keys that lead to it, in ascending order. Returns
/// whether it needs more.
pub type KeyVisitor<'a> = &'a mut dyn FnMut(&[usize], Datum) -> Flow;

/// Access to the documents of all tables, wherever they are stored.
///
/// Operations have a [byte form](crate::byte_form), so that an implementation can send them to other servers.
/// An implementation with several shards must merge their rows where the order matters: see
/// [`Program::row_order`](crate::Program::row_order). Functions without a byte form run on rows that it
/// fetches.
pub trait Shards: Send + Sync {
    /// Returns the document with a primary key.
    fn get(
        &self,
        table: TableId,
        key: &Datum,
        mode: ReadMode,
        snapshot: Option<&ReadSnapshot>,
    ) -> Result<Option<Datum>, TableError>;

    /// Looks up many keys. The implementation chooses the order of the keys. The documents of a key
    /// are in index order. A document with several matching entries is visited several times.
    fn look_up(&self, op: &KeysOp, visit: KeyVisitor<'_>) -> Result<(), TableError>;

    /// Searches for an index that avoids reading all documents. Returns `None` if none is
    /// worthwhile.
    fn narrow(&self, op: &NarrowOp) -> Result<Option<Narrowed>, TableError>;

    /// The types that a field has in all documents. `None` if they are not known. Transactions never know them, because
    /// any write of another client could add one without a conflict.
    fn survey(&self, _op: &SurveyOp) -> Result<Option<Types>, TableError> {
        Ok(None)
    }

    /// Whether a planner may read through an index, or the primary key, that the query has not named. If so, the index is
    /// complete in all snapshots that are taken from now on.
    fn may_choose_index(&self, _table: TableId, _index: Option<IndexId>) -> bool {
        false
    }

    /// Opens a read.
    fn read(&self, op: ReadOp) -> Result<Box<dyn ShardStream>, TableError>;

    /// Opens a read as up to `parts` streams over the same snapshot, which can be read in parallel.
    /// Each runs the program separately. Their concatenated rows are those of `read`, in the same
    /// order.
    fn read_split(&self, op: ReadOp, parts: usize) -> Result<Vec<Box<dyn ShardStream>>, TableError>;

    /// Number of rows of a read. Ignores its program. Reads no documents if the counts in the trees
    /// are sufficient.
    fn count(&self, op: &ReadOp) -> Result<u64, TableError>;

    /// Like [`Shards::count`], for a planner. The result of a query must not depend on it.
    fn estimate(&self, op: &ReadOp) -> Result<u64, TableError> {
        self.count(op)
    }

    /// Begins a transaction on the newest state. `None` if these shards have none.
    fn begin(self: Arc<Self>) -> Option<Transaction> {
        None
    }

    /// The transaction whose tables these are, if any.
    fn as_transaction(&self) -> Option<&Transaction> {
        None
    }

    /// Executes a write. Does not wait for the log: see [`WriteSummary::acknowledgement`].
    fn write(&self, op: WriteOp) -> Result<WriteSummary, TableError>;

    /// Like [`Shards::write`]. An error comes with the log positions of the rows that were committed before it.
    fn write_in_parts(&self, op: WriteOp) -> Result<WriteSummary, (TableError, Acknowledgement)> {
        self.write(op).map_err(|error| (error, Acknowledgement::default()))
    }

    /// Subscribes to the changes of a table.
    fn subscribe(&self, table: TableId, subscriber: Arc<dyn Subscriber>) -> Result<Subscription, TableError>;

    /// The group that has an encoded primary key, if the table is partitioned.
    fn partition_of(&self, _table: TableId, _key: &[u8]) -> Result<Option<GroupId>, TableError> {
        Ok(None)
    }

    /// Like [`Shards::snapshot`] for a reader of one partition. The others need not be available.
    fn partition_snapshot(&self, table: TableId, _group: GroupId) -> Result<ReadSnapshot, TableError> {
        self.snapshot(table)
    }

    /// The change log of a table, if it has one.
    fn change_log(&self, _table: TableId) -> Result<Option<ChangeLog>, TableError> {
        Ok(None)
    }

    /// The newest state of all tables.
    fn snapshot(&self, table: TableId) -> Result<ReadSnapshot, TableError>;

    /// The same for a caller that needs no positions. Partitions are only asked when they are read.
    fn lazy_snapshot(&self, table: TableId) -> Result<ReadSnapshot, TableError> {
        self.snapshot(table)
    }

    /// A state in which partitions and the root are at one moment. `None` if [`Shards::lazy_snapshot`] is as good.
    fn moment(&self, _scope: crate::ReadScope<'_>) -> Result<Option<ReadSnapshot>, TableError> {
        Ok(None)
    }

    /// The newest state of all tables. Before it is returned, the subscribers of `table` and `others` have received all
    /// changes that it contains. May wait for a commit.
    fn delivered_snapshot(&self, table: TableId, _others: &[TableId]) -> Result<ReadSnapshot, TableError> {
        self.snapshot(table)
    }

    /// The highest position of the log. Everything written so far is durable when this position is. If the table is a
    /// view or the target of a rollup, first waits until it includes all earlier writes.
    fn sync(&self, table: TableId) -> Result<LogPosition, TableError>;

    /// Notes that a result depends on changes of a table that a subscriber has received. Like that of a read, the result is
    /// [held back](crate::Seen) until those of hard writes are durable.
    fn note_changes(&self, _table: TableId) -> Result<(), TableError> {
        Ok(())
    }

    /// The version of the newest documents of a table. `None` if it is empty or partitioned, and in transactions, which must
    /// know what they have read.
    fn version(&self, _table: TableId) -> Result<Option<crate::TreeVersion>, TableError> {
        Ok(None)
    }

    /// Whether a table certainly still has the documents of a version, so that the result of a read can be used again. It
    /// is then [held back](crate::Seen) like that read.
    fn has_version(&self, _table: TableId, _version: &crate::TreeVersion) -> Result<bool, TableError> {
        Ok(false)
    }

    /// Whether tables can have indexes of this kind.
    fn has_index_kind(&self, kind: &IndexKind) -> bool;

    /// Checks the options in the stored function of an index that will be created.
    fn check_index(&self, kind: &IndexKind, function: &[u8]) -> Result<(), RowError>;

    /// The method of an index, which knows the form of its queries.
    fn index_method(&self, table: TableId, index: IndexId) -> Result<Arc<dyn IndexMethod>, TableError>;

    /// Whether a search of an index finds a document. See [`IndexMethod::matches`].
    fn matches(
        &self,
        table: TableId,
        index: IndexId,
        query: &Datum,
        document: &Datum,
    ) -> Result<bool, TableError>;

    /// The progress of building an index.
    fn index_progress(&self, table: TableId, index: IndexId) -> Result<IndexProgress, TableError>;

    /// Whether the results of the view or the rollup with a hidden index lack a stored document, or a value of one.
    fn is_incomplete(&self, table: TableId, index: IndexId) -> Result<bool, TableError>;

    /// Number of documents that an index omits because their value is wrong for it, such as a vector of
    /// another length. `None` if this kind of index does not count them.
    fn index_skipped(&self, _table: TableId, _index: IndexId) -> Result<Option<u64>, TableError> {
        Ok(None)
    }

    /// The errors of an index's function, if it fails for a large share of the documents.
    fn index_failures(&self, _table: TableId, _index: IndexId) -> Result<Option<IndexFailures>, TableError> {
        Ok(None)
    }

    /// All such indexes of the tables that are open. This waits for no other server, so for a partitioned table it repeats
    /// the last result of [`index_failures`](Self::index_failures).
    fn failing_indexes(&self) -> Vec<(TableId, IndexId, IndexFailures)> {
        Vec::new()
    }

    /// Figures for system tables and `info`.
    fn statistics(&self, table: TableId) -> Result<TableStatistics, TableError>;

    /// The figures of the column cache.
    fn column_statistics(&self) -> ColumnStatistics {
        ColumnStatistics::default()
    }

    /// The size of a table. Reads a sample of documents if many have changed since the last call.
    fn sizes(&self, table: TableId) -> Result<TableSizes, TableError>;

    /// The values that an index has for a document. Values that cannot be keys are omitted. Changes
    /// contain them: see [`Subscription::include_index`].
    fn index_values(
        &self,
        table: TableId,
        index: IndexId,
        document: &Datum,
    ) -> Result<Vec<Datum>, TableError>;
}

/// How often the function of an index fails in a sample of the documents.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct IndexFailures {
    /// Number of documents in the sample.
    pub sampled: usize,
    /// Number of those for which the function fails.
    pub failed: usize,
    /// The first error, which may quote a document.
    pub error: String,
}

/// Opening, changing and closing tables. The catalog calls it.
pub trait Tables: Send + Sync {
    /// What loads their stored functions.
    fn stored_functions(&self) -> &dyn crate::Evaluator;

    /// Lists the work on these tables in the tracker of a server. Called once, before anything is served.
    fn track_with(&self, tracker: Arc<Tracker>);

    /// Where the work on these tables is listed.
    fn tracker(&self) -> &Arc<Tracker>;

    /// Serves the tables of `layouts`, whose indexes must be ready and whose documents must not
    /// expire; all others must be open. Each is opened when it is first used, with its layout at that
    /// time. Called once, before anything is served.
    fn open_when_used(&self, layouts: Arc<dyn TableLayouts>);

    /// Serves tables according to new layouts, which have been stored: opens new tables, adds and
    /// removes indexes, changes settings, and closes the tables without a layout. Indexes that are
    /// not ready are built; `pause` ends before that, because builds write, too. Streams, subscriptions
    /// and builds of what was removed end. The layouts of [`Tables::open_when_used`] may contain closed
    /// tables until tables are closed again.
    fn follow(
        &self,
        changes: Vec<(TableId, Option<TableLayout>)>,
        pause: WritePause,
    ) -> Result<(), TableError>;

    /// Waits until no write runs in some tables, and holds back further ones until the result is
    /// dropped. Called before trees of these tables are dropped. Ignores tables that are not served.
    fn pause_writes(&self, tables: &[TableId]) -> WritePause;

    /// Waits until no write runs in some tables, and makes further ones wait until the result is dropped. Reads and
    /// changes of the metadata go on.
    fn freeze(&self, tables: &[TableId]) -> Result<WritePause, TableError>;

    /// The same tables for one transaction, whose layouts can change without effect on these.
    fn branch(&self) -> Arc<crate::local::LocalShards>;

    /// Whether a document has one of some fields, even with the value null.
    fn has_any_field(&self, table: TableId, names: &[Text]) -> Result<bool, TableError>;

    /// Changes the fields of all documents of a table with declarations, in batches, even if it is frozen. Returns the
    /// first document that an index or a limit refuses. Cold documents stay cold, unless they get `computed` fields or
    /// other index entries.
    fn reshape(
        &self,
        table: TableId,
        reshaping: Reshaping,
        computed: Option<ComputedFields<'_>>,
    ) -> Result<Option<RefusedRow>, TableError>;

    /// Stores the rest of a load. Afterwards, its rows are as durable as the next record of the log will be. Returns the
    /// error of a duplicate that no write has refused. The table must be dropped then, and after an error.
    fn finish_load(&self, load: &crate::BulkLoad) -> Result<Option<RefusedRow>, TableError>;

    /// Makes the replica tables writable. Only the first call has an effect.
    fn set_outbox(&self, outbox: Arc<dyn Outbox>);

    /// Holds back the writers of some replica tables, and stores the result of `prepare` with soft durability.
    fn overwrite(&self, tables: &[TableId], prepare: PrepareOverwrite<'_>) -> Result<(), TableError>;

    /// Deletes all documents of a table as if they had expired.
    fn expire_all(&self, table: TableId) -> Result<(), TableError>;

    /// Sends the trees that are only in memory to all servers again, because one of them has started without them.
    fn resend_memory_trees(&self) -> Result<(), TableError>;

    /// Opens a table in order to move its documents to or from cold files.
    fn movable(&self, table: TableId) -> Result<MovableTable, TableError>;

    /// Takes the next number of an identity column, which is at least `start` unless it was set lower.
    fn next_identity(&self, table: TableId, column: &Text, start: u64) -> Result<u64, TableError>;

    /// The number that [`Tables::next_identity`] would take.
    fn peek_identity(&self, table: TableId, column: &Text, start: u64) -> Result<u64, TableError>;

    /// Lets an identity column continue with `next`, even if that is below its declared `start`. Does not wait for the log.
    fn set_identity(&self, table: TableId, column: &Text, start: u64, next: u64) -> Result<(), TableError>;

    /// Waits for the indexes of a table's proposed declarations, and checks the existing documents against them. Returns the
    /// first violation, which quotes documents. May take as long as reading the table.
    fn verify_proposal(
        &self,
        table: TableId,
        proposed: &Declarations,
    ) -> Result<Option<RefusedRow>, TableError>;

    /// Returns the first document for which a unique index has no key, although it has a value. Reads the table.
    fn verify_index(&self, table: TableId, index: IndexId) -> Result<Option<RowError>, TableError>;

    /// The same for a document that has something else than a time or null in the field that a future setting names.
    fn verify_times(
        &self,
        table: TableId,
        setting: &str,
        field: &Text,
    ) -> Result<Option<RowError>, TableError>;

    /// Sets the observer of index builds. Called once, before tables are opened.
    fn observe_indexes(&self, observer: Arc<dyn IndexObserver>);

    /// Ends subscriptions and index builds. Called before the process ends.
    fn shut_down(&self) {}

    /// Sets who finds the tables that rollups are written to. Called once, before tables are opened.
    fn find_rollup_targets(&self, _targets: Arc<dyn RollupTargets>) {}
}

/// Finds the tables that rollups are written to. The catalog implements it.
pub trait RollupTargets: Send + Sync {
    /// The target of a rollup of `source`. Creates it if it does not exist. `last` is the table that the rollup has last
    /// been written to.
    fn target(&self, source: TableId, rollup: IndexId, last: Option<TableId>) -> Result<TableId, RowError>;

    /// The table and the rollup that write to a table.
    fn source(&self, target: TableId) -> Option<(TableId, IndexId)>;
}

/// Holds back writes until it is dropped. The default is no pause.
#[derive(Default)]
#[must_use]
pub struct WritePause(Option<Box<dyn FnOnce() + Send>>);

impl WritePause {
    /// A pause that ends with a call of `resume`.
    pub fn new(resume: impl FnOnce() + Send + 'static) -> Self {
        Self(Some(Box::new(resume)))
    }
}

impl Drop for WritePause {
    fn drop(&mut self) {
        if let Some(resume) = self.0.take() {
            resume();
        }
    }
}

/// Receives the results of index builds. The catalog implements it to store them.
pub trait IndexObserver: Send + Sync {
    /// The index is complete, and the log contains all its entries.
    fn index_ready(&self, table: TableId, index: IndexId);

    /// The tree of the index is out of date, because its function cannot be loaded and writes
    /// ignore the index. It must be rebuilt before it is used again. Returns whether the log contains that.
    fn index_stale(&self, table: TableId, index: IndexId) -> bool;
}

/// The progress of building an index.
#[derive(Clone, Debug, PartialEq)]
pub struct IndexProgress {
    /// Whether it can be read.
    pub ready: bool,
    /// Number of processed documents during a build.
    pub rows_processed: u64,
    /// Number of documents to process during a build.
    pub rows_total: u64,
    /// Whether searches use the entries of an earlier format. Only a server of 0.1.5 reports that.
    pub outdated: bool,
    /// Why the index cannot be used: its function cannot be loaded, or its build has failed. If it is ready, why its
    /// view or rollup is not updated. It quotes no documents.
    pub error: Option<String>,
    /// The error with the values and keys that have caused it. Only for users who may read the table.
    pub error_with_values: Option<RefusedRow>,
}

impl IndexProgress {
    /// The finished fraction, from 0 to 1.
    pub fn fraction(&self) -> f64 {
        if self.ready || self.rows_total == 0 {
            return if self.ready { 1.0 } else { 0.0 };
        }
        (self.rows_processed as f64 / self.rows_total as f64).min(1.0)
    }
}

/// The size of a table.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct TableSizes {
    /// Number of documents.
    pub rows: u64,
    /// Total size of all documents and their keys in bytes. Estimated from a sample, and exact for
    /// tables with few documents. They take more space on disk, because pages and slots are not
    /// full and indexes have their own entries.
    pub document_bytes: u64,
    /// Number of entries of all indexes.
    pub index_entries: u64,
}

/// Figures about a table.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct TableStatistics {
    /// Number of documents.
    pub rows: u64,
    /// Rows returned by reads since the table was opened.
    pub rows_read: u64,
    /// Rows changed by writes since the table was opened.
    pub rows_written: u64,
    /// Number of subscribers.
    pub subscribers: u64,
}

/// Returns further fields for the next document, or `None` to cancel.
pub type ComputedFields<'a> = &'a mut dyn FnMut() -> Option<Vec<(Text, Datum)>>;
