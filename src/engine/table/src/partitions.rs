//! Tables whose rows are in Raft groups of their own, and the interface by which the local tables reach these groups.
//!
//! Such a table stays open on every server, with empty trees. That provides its keys, index methods, defaults and
//! identities, and evaluates the writes of transactions.

use std::sync::Arc;

use bytes::Bytes;
use photondb_base::{GroupId, GroupRange, IndexId, LogPositions, TableId};
use photondb_datum::{Datum, Text, key};
use photondb_storage::{Batch, Snapshot};
use twox_hash::XxHash3_128;

use crate::{
    DeclarationLayout, ForwardedWrite, IndexProgress, NarrowOp, Narrowed, ReadMode, ReadOp, ReturnChanges,
    RowError, ShardStream, Subscriber, SurveyOp, TableError, TableSizes, Types, WritePause, WriteSummary,
};

type Result<T> = std::result::Result<T, TableError>;

/// An encoded primary key with its document, or `None` for a deletion.
pub type StoredRow = (Bytes, Option<Datum>);

/// What is hashed to find the partition of a row.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PartitionBy {
    /// The primary key.
    Key,
    /// The first element of an array key, and other keys whole.
    Prefix,
}

impl PartitionBy {
    /// Its name in the setting `partition`.
    pub fn name(self) -> &'static str {
        match self {
            Self::Key => "key",
            Self::Prefix => "prefix",
        }
    }

    /// Whether rows with the same value of a unique index are in the same group, because that value includes their prefix.
    pub fn keeps_together(self, declared: Option<&DeclarationLayout>, index: &str) -> bool {
        let mut declarations = declared.into_iter().flat_map(DeclarationLayout::in_force);
        self == Self::Prefix
            && declarations.any(|it| {
                let mut keys = it.unique_keys.iter().filter(|key| key.name.as_str() == index);
                keys.any(|key| it.key_columns.first().is_some_and(|prefix| key.columns.contains(prefix)))
            })
    }

    /// Reads the setting `partition`, which may be null.
    pub fn parse(setting: &Datum) -> std::result::Result<Option<Self>, RowError> {
        match [Self::Key, Self::Prefix].into_iter().find(|by| setting.as_str() == Some(by.name())) {
            None if !setting.is_null() => Err(RowError::new(format!(
                "`partition` must be \"key\", \"prefix\" or null; got {}.",
                setting.print()
            ))),
            found => Ok(found),
        }
    }
}

/// The groups that have the rows of a table.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PartitionLayout {
    /// What is hashed.
    pub by: PartitionBy,
    /// The id of the first group. The others have the next ones.
    pub first: GroupId,
    /// The number of groups.
    pub count: u64,
    /// Rises with each change of the table's settings.
    pub version: u64,
    /// The move that has brought the table here, if its feeds can follow that.
    pub arrival: Option<Arrival>,
}

/// A move that has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Arrival {
    /// Distinguishes it from all other moves.
    pub attempt: u64,
    /// The first group of the former home.
    pub source: GroupId,
}

impl Arrival {
    /// The source of a table that was not partitioned.
    pub const FROM_ROOT: GroupId = GroupId(0);
}

impl PartitionLayout {
    /// The ids of the groups.
    pub fn groups(&self) -> GroupRange {
        GroupRange::new(self.first, self.count)
    }

    /// The group of an encoded primary key. This is a part of the stored format.
    pub fn group_of(&self, encoded: &[u8]) -> GroupId {
        let prefix = || key::decode(encoded).ok()?.as_array()?.get(0);
        match (self.by == PartitionBy::Prefix).then(prefix).flatten() {
            Some(prefix) => self.group_of_prefix(&prefix),
            None => self.group_of_bytes(encoded),
        }
    }

    /// The group of all array keys with a first element, if the table is partitioned by that.
    pub fn group_of_prefix(&self, prefix: &Datum) -> GroupId {
        self.group_of_bytes(&key::encode_long_primary(prefix).unwrap_or_default())
    }

    fn group_of_bytes(&self, bytes: &[u8]) -> GroupId {
        GroupId(self.first.0 + XxHash3_128::oneshot(bytes) as u64 % self.count.max(1))
    }
}

/// A table with its groups.
#[derive(Clone, Debug)]
pub struct PartitionedTable {
    /// The table.
    pub id: TableId,
    /// Name of the primary key field.
    pub primary_key: Text,
    /// Its groups.
    pub layout: PartitionLayout,
}

/// The result of a write in one group, with what is needed to restore the order of the whole write.
#[derive(Clone, Debug, Default)]
pub struct PartSummary {
    /// The result.
    pub summary: WriteSummary,
    /// For each of its changes, the position of the row in the part.
    pub changed: Vec<usize>,
    /// The position of the first refused row.
    pub first_refused: Option<usize>,
    /// Why the part has ended after some of its rows were stored.
    pub interruption: Option<String>,
}

impl PartSummary {
    /// Takes the result of a write that has returned all changes, and keeps the `wanted` ones.
    pub fn new(mut summary: WriteSummary, wanted: ReturnChanges) -> Self {
        let all = std::mem::take(&mut summary.changes);
        let first_refused = all.iter().position(|pair| pair.error.is_some());
        let kept = all.into_iter().enumerate().filter(|(_, pair)| match wanted {
            ReturnChanges::No => false,
            ReturnChanges::Yes => pair.old != pair.new,
            ReturnChanges::Always => true,
        });
        let (changed, changes) = kept.unzip();
        Self { summary: WriteSummary { changes, ..summary }, changed, first_refused, interruption: None }
    }
}

/// What a [`PartitionView`] is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ViewKind {
    /// One read.
    Read(ReadMode),
    /// Several reads, which see the same state of each group.
    Snapshot,
    /// The same for a statement whose results all come from the group that it reads first, at one moment.
    OneGroup,
    /// A snapshot whose groups record what is read.
    Transaction,
    /// A transaction of one write. It reads the newest state of each group, whatever the root has.
    Write,
}

/// The rows on which the result of a statement depends.
#[derive(Clone, Copy, Debug)]
pub enum ReadScope<'a> {
    /// Rows of one partitioned table that are all in the same group.
    OneGroup,
    /// Any rows of these tables.
    Tables(&'a [TableId]),
}

/// Takes the newest snapshot of the root.
pub type RootSnapshots<'a> = &'a dyn Fn() -> Result<Arc<dyn Snapshot>>;

/// Reaches the groups of a cluster. The methods may block, and fail with [`TableError::Moved`] if the groups do not have the
/// table as the caller knows it.
pub trait Partitions: Send + Sync {
    /// A view with exactly those joint commits that a snapshot of the root has decided.
    fn view(&self, root: Arc<dyn Snapshot>, kind: ViewKind) -> Arc<dyn PartitionView>;

    /// A view of one moment in the root and in the groups of some tables, or of all. `None` if none of them is partitioned.
    fn moment(
        &self,
        tables: Option<&[TableId]>,
        kind: ViewKind,
        snapshots: RootSnapshots<'_>,
    ) -> Result<Option<Arc<dyn PartitionView>>>;

    /// A view in which some tables are [pinned](PartitionView::pin).
    fn logged(
        &self,
        tables: &[PartitionedTable],
        snapshots: RootSnapshots<'_>,
    ) -> Result<Arc<dyn PartitionView>>;

    /// Reads where a table is, and returns true, if it may be leaving the root. On the trees of a transaction, that makes the switch a conflict.
    fn read_home(&self, root: &dyn Snapshot, table: TableId) -> Result<bool>;

    /// Executes an encoded [`WriteOp`](crate::WriteOp) in each of some groups.
    fn write(&self, table: &PartitionedTable, parts: Vec<(GroupId, Bytes)>) -> Vec<Result<PartSummary>>;

    /// The same for one group, without blocking. It is tried once.
    fn forward(&self, table: &PartitionedTable, group: GroupId, op: Bytes) -> ForwardedWrite;

    /// Sends the changes after the returned view to a subscriber, until the other result is dropped.
    fn subscribe(
        &self,
        table: &PartitionedTable,
        subscriber: Arc<dyn Subscriber>,
    ) -> Result<(Arc<dyn PartitionView>, Arc<dyn GroupSubscription>)>;

    /// The same for all changes since a table has left the root. Does not block.
    fn subscribe_from_arrival(
        &self,
        table: &PartitionedTable,
        subscriber: Arc<dyn Subscriber>,
    ) -> Arc<dyn GroupSubscription>;

    /// Waits until this server's subscribers of a table have all changes from its former homes. Returns their last positions.
    fn wait_for_arrival(&self, table: &PartitionedTable) -> Result<LogPositions>;

    /// Waits until this server's subscribers of a table have the changes up to some positions.
    fn wait_for_delivery(&self, table: TableId, positions: &LogPositions) -> Result<()>;

    /// Waits for the running writes of all servers, and holds back further ones.
    fn fence(&self, table: &PartitionedTable) -> Result<WritePause>;

    /// The progress of an index in all groups together.
    fn index_progress(&self, table: &PartitionedTable, index: IndexId) -> Result<IndexProgress>;

    /// The size as the groups have last reported it. Does not block.
    fn sizes(&self, table: &PartitionedTable) -> TableSizes;
}

/// The changes that a subscriber receives from groups, until this is dropped.
pub trait GroupSubscription: Send + Sync {
    /// Continues in the new home of its table, after the last change in the former one. Does not block.
    fn follow_move(&self, table: &PartitionedTable);
}

/// Where the rows are that may share a unique value with a row.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RivalScope {
    /// In the group of that row.
    OwnGroup,
    /// In any group of the table.
    AllGroups,
}

/// A state of the groups. Each one is pinned when it is first read.
pub trait PartitionView: Send + Sync {
    /// The state of the root that belongs to it.
    fn root(&self) -> Arc<dyn Snapshot>;

    /// Pins the groups of a table at positions of their logs, and returns these. They must not have been read before.
    fn pin(&self, table: &PartitionedTable) -> Result<LogPositions>;

    /// The documents with some encoded keys.
    fn get(&self, table: &PartitionedTable, keys: &[Bytes]) -> Result<Vec<Option<Datum>>>;

    /// Opens a read, whose rows have the same order as in a local table.
    fn read(
        &self,
        table: &PartitionedTable,
        op: ReadOp,
        overlay: Option<Arc<dyn Overlay>>,
    ) -> Result<Box<dyn ShardStream>>;

    /// See [`Shards::count`](crate::Shards::count).
    fn count(&self, table: &PartitionedTable, op: &ReadOp) -> Result<u64>;

    /// See [`Shards::estimate`](crate::Shards::estimate).
    fn estimate(&self, table: &PartitionedTable, op: &ReadOp) -> Result<u64>;

    /// See [`Shards::narrow`](crate::Shards::narrow).
    fn narrow(&self, table: &PartitionedTable, op: &NarrowOp) -> Result<Option<Narrowed>>;

    /// See [`Shards::survey`](crate::Shards::survey).
    fn survey(&self, table: &PartitionedTable, op: &SurveyOp) -> Result<Option<Types>>;

    /// See [`Shards::index_skipped`](crate::Shards::index_skipped).
    fn index_skipped(&self, table: &PartitionedTable, index: IndexId) -> Result<Option<u64>>;

    /// The keys of the documents that may share a unique value with one of some rows.
    fn rivals(&self, table: &PartitionedTable, rows: Vec<StoredRow>, scope: RivalScope)
    -> Result<Vec<Bytes>>;

    /// The number of groups that have been read.
    fn groups_read(&self) -> usize;

    /// Whether nothing that was read has changed. With `only_new`, reads that an earlier such call has accepted are ignored.
    fn validate(&self, only_new: bool) -> Result<bool>;

    /// Whether the reads of a transaction that has written nothing belong together. `is_root_unchanged` validates those of the root.
    fn validate_read_only(
        &self,
        uses_root: bool,
        is_root_unchanged: &dyn Fn() -> Result<bool>,
    ) -> Result<bool>;

    /// A view for the next attempt of a transaction. Other writers wait at the tables and groups that this one has read.
    fn holding(&self) -> Arc<dyn PartitionView>;

    /// Lets these writers go on.
    fn end_holds(&self);

    /// Stores rows unless something that was read has changed. If that takes more than one group, they are only prepared.
    fn commit(&self, commit: Commit) -> Result<Option<Box<dyn JointCommit>>>;
}

/// The part of a transaction that concerns partitioned tables.
pub struct Commit {
    /// The changed rows of each table.
    pub tables: Vec<(PartitionedTable, Vec<StoredRow>)>,
    /// Whether it has also read or written the root.
    pub uses_root: bool,
    /// Whether its caller has frozen the tables.
    pub passes_fences: bool,
}

/// A commit that all its groups have prepared.
pub trait JointCommit {
    /// Adds the decision to the root's part. The commit takes effect if that is stored.
    fn decide(&self, batch: &mut Batch);

    /// Informs the groups whether it was stored. If this is not called, they ask the root's leader.
    fn finish(self: Box<Self>, is_stored: bool);
}

/// The rows of a table that a transaction has fetched, and perhaps changed.
pub trait Overlay: Send + Sync {
    /// Whether it decides about the row with an encoded key.
    fn covers(&self, key: &[u8]) -> Result<bool>;

    /// Reads its rows.
    fn read(&self, op: ReadOp) -> Result<Box<dyn ShardStream>>;
}
