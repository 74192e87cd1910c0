//! Reads as values.

use std::any::Any;
use std::cmp::Ordering;
use std::fmt;
use std::ops::Bound;
use std::sync::Arc;

use bytes::Bytes;
use photondb_base::limits::{BATCH_BYTES_MAX, BATCH_ROWS_MAX};
use photondb_base::{IndexId, LogPositions, TableId};
use photondb_datum::Datum;
use photondb_storage::{Direction, KeyRange};

use crate::error::TableError;
use crate::function::Program;

/// A read of one table.
#[derive(Clone, Debug)]
pub struct ReadOp {
    /// The table.
    pub table: TableId,
    /// Which documents to read, and how they are found.
    pub source: Source,
    /// The order of the keys. `PrimaryKeys` and several index ranges are read in the given order.
    /// `Backward` reverses both the list and each range.
    pub direction: Direction,
    /// How current and how durable the data must be.
    pub mode: ReadMode,
    /// Reads this snapshot instead of the newest state, and does not change to newer ones.
    pub snapshot: Option<ReadSnapshot>,
    /// Processes the documents next to the data. Without it, the documents are the result.
    pub program: Option<Arc<dyn Program>>,
    /// Whether rows of an index read include the index value by which they were found.
    pub index_values: bool,
}

impl ReadOp {
    /// All documents of a table in key order.
    pub fn all(table: TableId) -> Self {
        Self::new(table, Source::Primary(DatumRange::all()))
    }

    /// A read of the newest state, forward, without a program.
    pub fn new(table: TableId, source: Source) -> Self {
        Self {
            table,
            source,
            direction: Direction::Forward,
            mode: ReadMode::Single,
            snapshot: None,
            program: None,
            index_values: false,
        }
    }
}

/// A lookup of many keys.
#[derive(Clone, Debug)]
pub struct KeysOp {
    /// The table.
    pub table: TableId,
    /// The index in which to look up the keys. `None` for primary keys.
    pub index: Option<IndexId>,
    /// The keys, in any order, possibly with repetitions.
    pub keys: Vec<Datum>,
    /// How current and how durable the data must be.
    pub mode: ReadMode,
}

/// A search for an index that avoids reading all documents of a table.
#[derive(Clone, Debug)]
pub struct NarrowOp {
    /// The table.
    pub table: TableId,
    /// Index ranges, each of which contains all relevant documents.
    pub candidates: Vec<IndexBounds>,
    /// The same for each branch of a disjunction, or empty. One range of each branch together contain all relevant documents.
    pub branches: Vec<Vec<IndexBounds>>,
    /// The search is only worthwhile if the table has at least this many documents per collected
    /// key.
    pub rows_per_key_min: u64,
    /// How current and how durable the data must be.
    pub mode: ReadMode,
    /// Searches this snapshot instead of the newest state. The indexes must have been complete before it was taken.
    pub snapshot: Option<ReadSnapshot>,
}

/// A range of an ordered index.
#[derive(Clone, Debug)]
pub struct IndexBounds {
    /// The index, or `None` for the primary key.
    pub index: Option<IndexId>,
    /// The values.
    pub range: DatumRange,
    /// Whether the index certainly contains every document with such a value. If not, it can only
    /// be used if it has as many entries as the table has documents, so it must not be a multi index.
    pub is_covered: bool,
}

/// The result of a [`NarrowOp`].
#[derive(Clone, Debug)]
pub struct Narrowed {
    /// The secondary index that has found them, or the first of several.
    pub index: Option<IndexId>,
    /// The encoded primary keys of the documents in ascending order, for [`Source::StoredKeys`].
    pub keys: Vec<Bytes>,
    /// Number of all documents in the table.
    pub rows_total: u64,
}

/// The documents of a read.
#[derive(Clone, Debug)]
pub enum Source {
    /// Documents in a range of primary keys, in their order.
    Primary(DatumRange),
    /// Documents with these primary keys, in the given order. Repeated keys return their document
    /// repeatedly.
    PrimaryKeys(Vec<Datum>),
    /// The same for encoded keys, as in [`Narrowed`].
    StoredKeys(Vec<Bytes>),
    /// Documents in ranges of an index. The ranges are read one after the other, each in index
    /// order, and in the order of primary keys for equal values. A document with several entries is
    /// returned several times.
    Index {
        /// The index.
        index: IndexId,
        /// The ranges of values.
        ranges: Vec<DatumRange>,
    },
    /// Documents in ranges of raw entries, such as geometry cells. Each document is returned once.
    RawIndex {
        /// The index.
        index: IndexId,
        /// Ranges of raw entry keys; use [`KeyRange::prefix`] for one cell.
        ranges: Vec<KeyRange>,
    },
    /// The documents that match a query of an index's own, always in ascending order of their primary
    /// keys. See [`IndexMethod::search`](crate::IndexMethod::search).
    Search {
        /// The index.
        index: IndexId,
        /// The query. Its form depends on the kind of the index.
        query: Datum,
    },
    /// The documents that match a query best, always with the best one first.
    Nearest(NearestOp),
    /// The documents of another source, of which only those in some sets are needed.
    Within(Box<WithinOp>),
}

impl Source {
    /// The source without the sets of [`Source::Within`].
    pub fn unrestricted(&self) -> &Self {
        match self {
            Self::Within(op) => op.source.unrestricted(),
            other => other,
        }
    }
}

/// A source that may omit the documents that are in none of some sets. The others keep their order.
///
/// A [range of primary keys](Source::Primary) certainly omits them, unless a value is too long for the keys of an index.
/// Other sources do if that saves work.
#[derive(Clone, Debug)]
pub struct WithinOp {
    /// The source.
    pub source: Source,
    /// The sets, which may overlap.
    pub sets: Arc<[DocumentSet]>,
}

/// Documents that a tree lists in the order of their primary keys.
#[derive(Clone, Debug)]
pub enum DocumentSet {
    /// Those in a range of primary keys.
    Keys(DatumRange),
    /// Those with a value in an ordered index.
    IndexValue {
        /// The index, which must not have the same value twice for a document.
        index: IndexId,
        /// The value.
        value: Datum,
    },
}

/// A search for the documents that match a query of an index's own best. Their index values are what
/// [`IndexMethod::describe`](crate::IndexMethod::describe) returns.
#[derive(Clone, Debug)]
pub struct NearestOp {
    /// The index.
    pub index: IndexId,
    /// The query. Its form depends on the kind of the index.
    pub query: Datum,
    /// Maximum number of documents.
    pub matches_max: usize,
    /// Only documents for which this program returns a row are found.
    pub filter: Option<Arc<dyn Program>>,
    /// The encoded primary keys of all documents that the filter can accept, in ascending order, if they
    /// are known from another index.
    pub candidates: Option<Arc<[Bytes]>>,
}

/// A range of values. As bounds, `r.minval` and `r.maxval` include all values.
#[derive(Clone, Debug)]
pub struct DatumRange {
    /// The lower bound.
    pub left: Bound<Datum>,
    /// The upper bound.
    pub right: Bound<Datum>,
}

impl DatumRange {
    /// Every value.
    pub fn all() -> Self {
        Self { left: Bound::Unbounded, right: Bound::Unbounded }
    }

    /// A single value.
    pub fn point(value: Datum) -> Self {
        Self { left: Bound::Included(value.clone()), right: Bound::Included(value) }
    }

    /// A range between two bounds.
    pub fn new(left: Bound<Datum>, right: Bound<Datum>) -> Self {
        Self { left, right }
    }

    /// The value of a range that contains only one.
    pub fn as_point(&self) -> Option<&Datum> {
        match (&self.left, &self.right) {
            (Bound::Included(left), Bound::Included(right)) if left == right => Some(left),
            _ => None,
        }
    }

    /// The values that are in both ranges.
    #[must_use]
    pub fn intersection(&self, other: &Self) -> Self {
        let tighter = |one: &Bound<Datum>, two: &Bound<Datum>, inwards: Ordering| match (one, two) {
            (Bound::Unbounded, bound) | (bound, Bound::Unbounded) => bound.clone(),
            (
                Bound::Included(first) | Bound::Excluded(first),
                Bound::Included(second) | Bound::Excluded(second),
            ) => {
                let second_is_tighter = match second.cmp(first) {
                    Ordering::Equal => matches!(two, Bound::Excluded(_)),
                    order => order == inwards,
                };
                if second_is_tighter { two.clone() } else { one.clone() }
            }
        };
        Self::new(
            tighter(&self.left, &other.left, Ordering::Greater),
            tighter(&self.right, &other.right, Ordering::Less),
        )
    }

    /// Whether the range contains a value.
    pub fn contains(&self, value: &Datum) -> bool {
        let after_left = match &self.left {
            Bound::Unbounded => true,
            Bound::Included(left) => value >= left,
            Bound::Excluded(left) => value > left,
        };
        after_left
            && match &self.right {
                Bound::Unbounded => true,
                Bound::Included(right) => value <= right,
                Bound::Excluded(right) => value < right,
            }
    }
}

/// How current and how durable the data of a read must be.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub enum ReadMode {
    /// The newest state, once the hard writes that were read are durable.
    #[default]
    Single,
    /// Only durable data, also where the writes were soft.
    Majority,
    /// Any state. Local shards return the newest one at once.
    Outdated,
}

/// The state of a table at a position of each shard. It keeps deleted data on disk until it is
/// dropped.
#[derive(Clone)]
pub struct ReadSnapshot {
    positions: LogPositions,
    state: Arc<dyn Any + Send + Sync>,
}

impl ReadSnapshot {
    /// A snapshot at some positions. Only the shards that made it know `state`, with which they read
    /// it. They can release its data when `state` is dropped.
    pub fn new(positions: LogPositions, state: Arc<dyn Any + Send + Sync>) -> Self {
        Self { positions, state }
    }

    /// The snapshot contains everything up to these positions, and nothing after them.
    pub fn positions(&self) -> &LogPositions {
        &self.positions
    }

    /// The state, if it has this type.
    pub fn state<T: Any>(&self) -> Option<&T> {
        self.state.downcast_ref()
    }
}

/// The state of a snapshot that another process keeps under this number. Only snapshots with this state
/// have a [byte form](crate::ByteForm).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SnapshotToken(pub u64);

impl fmt::Debug for ReadSnapshot {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "ReadSnapshot({:?})", self.positions)
    }
}

/// Limits for a batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Budget {
    /// Maximum number of rows.
    pub rows_max: usize,
    /// Size in bytes after which the batch is full. The last row may exceed it.
    pub bytes_max: usize,
}

impl Default for Budget {
    fn default() -> Self {
        Self { rows_max: BATCH_ROWS_MAX, bytes_max: BATCH_BYTES_MAX }
    }
}

/// An open read.
pub trait ShardStream: Send {
    /// Appends results to `out`, within the budget. Returns `false` at the end. A batch may be
    /// empty although more rows follow: check for cancellation and call it again.
    fn next_batch(&mut self, budget: Budget, out: &mut Vec<Datum>) -> Result<bool, TableError>;

    /// Skips `n` results, without reading them if the counts in the trees allow that. Returns how
    /// many were skipped, which is less than `n` at the end. Returns 0 for a read with a program.
    fn skip(&mut self, n: u64) -> Result<u64, TableError>;

    /// Whether all parts of its read together are probably too little work for several threads.
    fn is_short(&self) -> bool {
        false
    }
}
