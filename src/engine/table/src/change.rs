//! Changes of documents, and subscribers that receive them.

use std::fmt;
use std::sync::Arc;

use bytes::Bytes;
use photondb_base::{GroupId, IndexId, LogId, LogPosition, LogPositions, TableId};
use photondb_datum::{Datum, Text};

use crate::error::TableError;
use crate::read::ReadSnapshot;

/// The change of a document. At least one of `old` and `new` is present.
#[derive(Clone, Debug, PartialEq)]
pub struct Change {
    /// The table.
    pub table: TableId,
    /// The log of its shard.
    pub log: LogId,
    /// Its position there. Changes of one write may share a position.
    pub position: LogPosition,
    /// The encoded primary key.
    pub key: Bytes,
    /// The document before.
    pub old: Option<Datum>,
    /// The document after.
    pub new: Option<Datum>,
    /// The values of the indexes that the subscribers asked for. An index is missing if it cannot be
    /// used.
    pub index_values: Vec<IndexValues>,
}

impl Change {
    /// The values of an index for the document before and after.
    pub fn index_values(&self, index: IndexId) -> Option<&IndexValues> {
        self.index_values.iter().find(|values| values.index == index)
    }
}

/// The values under which an index lists a document before and after a change. Values that cannot be
/// keys are omitted.
#[derive(Clone, Debug, PartialEq)]
pub struct IndexValues {
    /// The index.
    pub index: IndexId,
    /// The values of the document before. Empty if it did not exist.
    pub old: Vec<Datum>,
    /// The values of the document after. Empty if it does not exist.
    pub new: Vec<Datum>,
}

/// Receives the changes of a table. Writers call it while they hold a lock that orders the table's
/// changes. It must be quick, must not block, and must not write or subscribe to the same table.
pub trait Subscriber: Send + Sync {
    /// Receives the next change, in log order.
    fn change(&self, change: &Arc<Change>);

    /// Documents have moved to a cold file, which changes none of them. It arrives in log order, too.
    fn flushed(&self, _file: &FlushedFile) {}

    /// The group whose changes are enough, if the table is partitioned. The others then need not be available.
    fn partition(&self) -> Option<GroupId> {
        None
    }

    /// No further changes will follow.
    fn closed(&self, why: CloseReason);
}

/// A file that a flush has completed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FlushedFile {
    /// The number of documents that have moved into it.
    pub rows: u64,
    /// Its size.
    pub bytes: u64,
    /// Their owner, if it belongs to a user table.
    pub user: Option<Text>,
}

impl FlushedFile {
    /// The field of a feed's row that announces such a file.
    pub const FIELD: &str = "flushed";

    /// Its form in the log and in feeds.
    pub fn describe(&self) -> Datum {
        Datum::object([
            ("rows", Datum::Number(self.rows as f64)),
            ("bytes", Datum::Number(self.bytes as f64)),
            ("user", self.user.clone().map_or(Datum::Null, Datum::String)),
        ])
    }

    /// Reads what [`FlushedFile::describe`] returns.
    pub fn read(record: &Datum) -> Option<Self> {
        Some(Self {
            rows: record.get("rows")?.as_number()? as u64,
            bytes: record.get("bytes")?.as_number()? as u64,
            user: record.get("user")?.as_text().cloned(),
        })
    }
}

/// The subscribers that the leader's own tables do not know: those of the read replicas of all servers.
pub trait RemoteSubscribers: Send + Sync {
    /// False only if no server has a subscriber of the table that has subscribed before this call. Fails instead of
    /// blocking inline work.
    fn may_exist(&self, table: TableId) -> Result<bool, TableError>;
}

/// Why a subscription ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CloseReason {
    /// The table was dropped, or a shard that a change needs cannot be reached.
    TableDropped,
    /// An index of the table was dropped. Feeds that use the index report this, not the table.
    IndexDropped,
    /// The server is shutting down.
    Shutdown,
}

/// The changes that a subscription receives, as the shards control them.
pub trait ChangeSource: Send + Sync {
    /// Adds the values of an index to all further changes.
    fn include_index(&self, index: IndexId);

    /// Stops sending changes. Called once.
    fn end(&self);
}

/// A subscription. Dropping it ends it. The subscriber receives exactly the changes after
/// [`Subscription::positions`].
pub struct Subscription {
    positions: LogPositions,
    snapshot: Option<ReadSnapshot>,
    source: Box<dyn ChangeSource>,
}

impl Subscription {
    /// A subscription to the changes after a snapshot.
    pub fn new(snapshot: ReadSnapshot, source: impl ChangeSource + 'static) -> Self {
        Self { positions: snapshot.positions().clone(), snapshot: Some(snapshot), source: Box::new(source) }
    }

    /// The positions after which changes are received. The snapshot contains everything up to them.
    pub fn positions(&self) -> &LogPositions {
        &self.positions
    }

    /// The state before the first change. Can be taken once. It keeps deleted data on disk until it
    /// is dropped.
    pub fn take_snapshot(&mut self) -> Option<ReadSnapshot> {
        self.snapshot.take()
    }

    /// Adds the values of an index to all changes after snapshots that are taken from now on.
    pub fn include_index(&self, index: IndexId) {
        self.source.include_index(index);
    }
}

impl Drop for Subscription {
    fn drop(&mut self) {
        self.source.end();
    }
}

impl fmt::Debug for Subscription {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Subscription").field("positions", &self.positions).finish_non_exhaustive()
    }
}
