//! The interface of changefeeds. `exec` creates plans and `feed` executes them, without depending
//! on each other.

use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use photondb_base::{IdentifierFormat, IndexId, TableId};
use photondb_datum::{Datum, Text, json};
use photondb_reql::ReqlError;
use photondb_table::{Budget, ChangePosition, DatumRange, Direction, ReadSnapshot, Source};

use crate::feed_access::{FeedLimits, FeedView, FeedWatcher, Watch};
use crate::feed_filter::FeedFilter;
use crate::feed_order::RankingPlan;
use crate::live::LivePlan;
use crate::shapes::{ShapePlan, Shapes};

/// The plan of a changefeed on a single table. A union consists of several.
pub struct FeedPlan {
    /// The table.
    pub table: TableId,
    /// Name of the table's primary key field.
    pub primary_key: Text,
    /// The documents that the feed includes.
    pub scope: FeedScope,
    /// The documents that the reader may see. `None` for all.
    pub view: Option<Arc<dyn FeedView>>,
    /// What is known about the documents that `transform` keeps.
    pub filter: Option<Arc<FeedFilter>>,
    /// Converts a document before it is compared and delivered.
    pub transform: Option<Arc<dyn FeedTransform>>,
    /// The settings of a feed on the first documents in an order.
    pub ranking: RankingPlan,
    /// Converts each row before it is delivered.
    pub delivery: Option<Arc<dyn FeedDelivery>>,
    /// The options of `changes()`.
    pub options: FeedOptions,
    /// Whether rows of a system table refer to other objects by name or id. Ignored for other
    /// tables.
    pub identifiers: IdentifierFormat,
    /// The user, on whom some fields of system tables depend. Ignored for other tables.
    pub reader: Text,
    /// Identifies feeds that receive the same rows. `None` if the feed cannot be shared.
    pub identity: Option<FeedIdentity>,
}

impl FeedPlan {
    /// The kind of the feed.
    pub fn kind(&self) -> FeedKind {
        match self.scope {
            _ if self.ranking.sort.is_some() => FeedKind::OrderByLimit,
            FeedScope::Point { .. } => FeedKind::Atom,
            FeedScope::OrderLimit { .. } => FeedKind::OrderByLimit,
            FeedScope::Primary { .. } | FeedScope::PrimaryKeys { .. } | FeedScope::Index { .. } => {
                FeedKind::Sequence
            }
        }
    }
}

/// Identifies equal feeds. Feeds of a table with the same identity have the same rows for each
/// change, so these are evaluated once for all of them.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct FeedIdentity {
    /// The query in a canonical form. Queries that only differ in their values have the same text.
    pub text: Arc<[u8]>,
    /// The values that are not part of the text.
    pub values: Arc<[u8]>,
    /// What decides which documents its readers may see. `None` if they may see all.
    pub views: Option<Arc<[u8]>>,
    /// Identifies a feed of the query: by its term, and its number in a union.
    pub part: (usize, usize),
    /// The index to which a name in the query refers.
    pub index: Option<IndexId>,
}

/// The documents that a feed includes.
#[derive(Clone, Debug)]
pub enum FeedScope {
    /// A single document, which may not exist.
    Point {
        /// Its primary key.
        key: Datum,
    },
    /// Documents in a range of primary keys.
    Primary {
        /// The range.
        range: DatumRange,
    },
    /// Documents with these primary keys.
    PrimaryKeys {
        /// The keys.
        keys: Vec<Datum>,
    },
    /// Documents with index values in some ranges. `getAll` has a range for each value.
    Index {
        /// The index.
        index: IndexId,
        /// The ranges.
        ranges: Vec<DatumRange>,
    },
    /// The first documents in an order.
    OrderLimit {
        /// The index with the order. `None` is the primary key.
        index: Option<IndexId>,
        /// The range of values of the index or the primary key.
        range: DatumRange,
        /// The direction of the order.
        direction: Direction,
        /// Maximum number of documents.
        limit: usize,
    },
}

impl FeedScope {
    /// Reads its documents, without a limit.
    pub fn source(&self) -> Source {
        match self.clone() {
            Self::Point { key } => Source::PrimaryKeys(vec![key]),
            Self::PrimaryKeys { keys } => Source::PrimaryKeys(keys),
            Self::Primary { range } | Self::OrderLimit { index: None, range, .. } => Source::Primary(range),
            Self::Index { index, ranges } => Source::Index { index, ranges },
            Self::OrderLimit { index: Some(index), range, .. } => {
                Source::Index { index, ranges: vec![range] }
            }
        }
    }

    /// The index that the feed uses.
    pub fn index(&self) -> Option<IndexId> {
        match self {
            Self::Index { index, .. } => Some(*index),
            Self::OrderLimit { index, .. } => *index,
            Self::Point { .. } | Self::Primary { .. } | Self::PrimaryKeys { .. } => None,
        }
    }
}

/// The options of `changes()`.
#[derive(Clone, Debug)]
pub struct FeedOptions {
    /// Whether the feed starts with the current documents.
    pub include_initial: bool,
    /// Where the feed starts, if it reads the change log.
    pub since: Option<Since>,
    /// Whether the feed reports when the initial documents are complete.
    pub include_states: bool,
    /// Whether rows contain positions in the order.
    pub include_offsets: bool,
    /// Whether rows contain the type of the change.
    pub include_types: bool,
    /// Whose flushed files rows announce, if any. Only subscriptions of SQL ask for this.
    pub flushes: Option<FileOwner>,
    /// Whether several changes of a document can be combined.
    pub squash: Squash,
    /// Maximum number of pending changes for a slow reader. Above it, they are replaced by their
    /// number.
    pub queue_rows_max: usize,
    /// The limits for a restricted user.
    pub limits: Option<Arc<FeedLimits>>,
}

/// Where a feed starts in a change log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Since {
    /// After this change.
    Position(ChangePosition),
    /// With the oldest change that is kept.
    Earliest,
    /// With the next change.
    Now,
    /// With the current documents.
    Snapshot,
}

/// The user of a cold file. `None` unless it belongs to a user table.
pub type FileOwner = Option<Text>;

/// Default of `changefeedQueueSize`, as in RethinkDB.
pub const FEED_QUEUE_ROWS_DEFAULT_MAX: usize = 100_000;

impl Default for FeedOptions {
    fn default() -> Self {
        Self {
            include_initial: false,
            since: None,
            include_states: false,
            include_offsets: false,
            include_types: false,
            flushes: None,
            squash: Squash::Off,
            queue_rows_max: FEED_QUEUE_ROWS_DEFAULT_MAX,
            limits: None,
        }
    }
}

/// Whether several changes of a document can be combined.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Squash {
    /// Each change is reported.
    Off,
    /// Changes that are pending when the reader asks for them are combined.
    Ready,
    /// Changes are held back for this time and combined.
    Seconds(f64),
}

/// The filters and mappings between the table and `changes()`.
pub trait FeedTransform: Send + Sync {
    /// Converts a document. Returns `None` if it is filtered out.
    fn apply(&self, document: &Datum) -> Result<Option<Datum>, ReqlError>;

    /// The index whose search selects the documents. The feed ends when it is dropped.
    fn searched_index(&self) -> Option<IndexId> {
        None
    }
}

/// The filters and mappings after `changes()`.
pub trait FeedDelivery: Send + Sync {
    /// Converts a row and appends the results.
    fn deliver(&self, row: Datum, out: &mut Vec<Datum>) -> Result<(), ReqlError>;

    /// Whether the results depend only on the row, so that they may be computed ahead of time, and again.
    fn is_deterministic(&self) -> bool {
        true
    }

    /// Converts a row that reports lost changes. Fails with [`changes_lost`] if the reader could not recognize it then.
    fn deliver_notice(&self, notice: Datum, out: &mut Vec<FeedRow>) -> Result<(), ReqlError> {
        let convert = |row| {
            let mut rows = Vec::new();
            self.deliver(row, &mut rows).ok().map(|()| rows)
        };
        let rows = convert(notice.clone()).filter(|rows| !rows.is_empty()).ok_or_else(changes_lost)?;

        // A mapping may give the notice a form of its own. One that ignores it has the same result for an empty row.
        if !rows.contains(&notice) && convert(Datum::Object(Default::default())).as_ref() == Some(&rows) {
            return Err(changes_lost());
        }

        out.extend(rows.into_iter().map(FeedRow::notice));
        Ok(())
    }
}

/// The error that ends a feed which has lost changes, and cannot report that in a row.
pub fn changes_lost() -> ReqlError {
    ReqlError::op_failed(
        "Changefeed cache over array size limit, skipped some elements.  Open the changefeed again.",
    )
}

/// Callback that informs a reader about possible changes.
pub type Wake = Arc<dyn Fn() + Send + Sync>;

/// An open feed. It never waits: an empty batch means that there are no changes yet.
pub trait FeedStream: Send {
    /// Appends the first rows of the feed: its state and the first initial values. `next_batch`
    /// returns the rest. Called at most once, before all other functions. Returns `false` if
    /// nothing will ever follow.
    fn first_batch(&mut self, budget: &Budget, out: &mut Vec<FeedRow>) -> Result<bool, ReqlError>;

    /// Appends pending rows to `out`, within the budget. Returns `false` if nothing will ever
    /// follow, because a `limit` was reached.
    fn next_batch(&mut self, budget: &Budget, out: &mut Vec<FeedRow>) -> Result<bool, ReqlError>;

    /// Sets the callback for new changes. It is called from any thread, once after each empty
    /// batch. The reader must then call `next_batch` or `prepare`.
    fn on_ready(&mut self, wake: Wake);

    /// Evaluates pending changes without taking them. For a reader that was woken but cannot
    /// receive rows now, because other readers may wait for the result.
    fn prepare(&mut self);

    /// Whether the next batch may have to read documents, which can take long.
    fn may_block(&self) -> bool;

    /// Whether `prepare` may have to read documents, which can take long.
    fn prepares_by_reading(&self) -> bool {
        false
    }

    /// Time until the reader has to ask again, for example for changes that `squash` holds back. The callback is not
    /// called at that time. `None` if the callback is enough.
    fn due_in(&self) -> Option<Duration>;

    /// The kind of the feed, for the response notes.
    fn kind(&self) -> FeedKind;

    /// Whether the rows include states, for the response notes.
    fn includes_states(&self) -> bool;

    /// Whether the query has written before it opened the feed.
    fn follows_writes(&self) -> bool {
        false
    }
}

/// A row of a feed. It may be shared by several readers.
#[derive(Clone, Debug)]
pub enum FeedRow {
    /// A row of one reader.
    Own(Datum),
    /// A row that several readers share.
    Shared(Arc<SharedRow>),
}

impl FeedRow {
    /// A row that reports lost changes.
    pub fn notice(datum: Datum) -> Self {
        Self::Shared(Arc::new(SharedRow { is_notice: true, ..SharedRow::new(datum) }))
    }

    /// Whether this server has created the row to report lost changes. Code that drops such a row must end the feed.
    pub fn is_notice(&self) -> bool {
        matches!(self, Self::Shared(row) if row.is_notice)
    }

    /// The row as a value.
    pub fn datum(&self) -> &Datum {
        match self {
            Self::Own(datum) => datum,
            Self::Shared(row) => &row.datum,
        }
    }

    /// Converts the row to a value. Copies it if it is shared.
    pub fn into_datum(self) -> Datum {
        match self {
            Self::Own(datum) => datum,
            Self::Shared(row) => row.datum.clone(),
        }
    }

    /// The row in the form that several can hold.
    pub fn into_shared(self) -> Arc<SharedRow> {
        match self {
            Self::Own(datum) => Arc::new(SharedRow::new(datum)),
            Self::Shared(row) => row,
        }
    }

    /// Appends the row as JSON. If it cannot be expressed as JSON, fails after writing a part of
    /// it.
    pub fn write_json(&self, out: &mut Vec<u8>) -> Result<(), ReqlError> {
        match self {
            Self::Own(datum) => Ok(json::write(datum, out)?),
            Self::Shared(row) => {
                out.extend_from_slice(row.json()?);
                Ok(())
            }
        }
    }
}

/// A row that several readers share. The first one encodes it as JSON.
#[derive(Debug)]
pub struct SharedRow {
    datum: Datum,
    is_notice: bool,
    /// Number of readers that keep it after sending it.
    keepers: AtomicU32,
    json: OnceLock<Result<Box<[u8]>, ReqlError>>,
}

impl SharedRow {
    /// Creates a row that is not encoded yet.
    pub fn new(datum: Datum) -> Self {
        Self { datum, is_notice: false, keepers: AtomicU32::new(0), json: OnceLock::new() }
    }

    /// Counts a reader that keeps the row. Returns whether it is the only one, so that the memory is counted once.
    pub fn add_keeper(&self) -> bool {
        self.keepers.fetch_add(1, Ordering::Relaxed) == 0
    }

    /// Undoes [`SharedRow::add_keeper`]. Returns whether none is left.
    pub fn remove_keeper(&self) -> bool {
        self.keepers.fetch_sub(1, Ordering::Relaxed) == 1
    }

    /// The row as a value.
    pub fn datum(&self) -> &Datum {
        &self.datum
    }

    fn json(&self) -> Result<&[u8], ReqlError> {
        let written = self.json.get_or_init(|| {
            let mut out = Vec::new();
            json::write(&self.datum, &mut out)?;
            Ok(out.into())
        });
        written.as_deref().map_err(ReqlError::clone)
    }
}

/// The kind of a feed, as in response notes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FeedKind {
    /// SEQUENCE_FEED
    Sequence,
    /// ATOM_FEED
    Atom,
    /// ORDER_BY_LIMIT_FEED
    OrderByLimit,
    /// UNIONED_FEED
    Unioned,
}

impl FeedKind {
    /// The kind of two combined sequences. `None` means that a sequence is not a feed.
    pub fn joined(first: Option<Self>, second: Option<Self>) -> Option<Self> {
        match (first, second) {
            (Some(first), Some(second)) if first != second => Some(Self::Unioned),
            (first, second) => first.or(second),
        }
    }
}

/// Opens feeds. Provided to the evaluator by the crate that assembles the server.
pub trait FeedOpener: Send + Sync {
    /// Opens a feed. A union has several plans.
    fn open(&self, plans: Vec<FeedPlan>) -> Result<Box<dyn FeedStream>, ReqlError>;

    /// Opens a feed of documents without initial values. It has exactly the changes that the returned snapshot lacks.
    fn open_with_snapshot(&self, _plan: FeedPlan) -> Result<(Box<dyn FeedStream>, ReadSnapshot), ReqlError> {
        Err(ReqlError::op_failed("This server has no subscriptions."))
    }

    /// Opens the feed of an aggregate or a join.
    fn open_live(&self, _plan: LivePlan) -> Result<Box<dyn FeedStream>, ReqlError> {
        Err(ReqlError::op_failed("This server has no changefeeds on aggregates and joins."))
    }

    /// Follows the documents of several plans together. Their transformations only filter.
    fn open_shapes(&self, _plans: Vec<ShapePlan>) -> Result<Box<dyn Shapes>, ReqlError> {
        Err(ReqlError::op_failed("This server has no replicas."))
    }

    /// Passes all changes of some documents to a watcher that a read after this call does not include.
    fn watch(&self, _: TableId, _: &FeedScope, _: Arc<dyn FeedWatcher>) -> Result<Watch, ReqlError> {
        Err(ReqlError::op_failed("This server has no changefeeds under rules that read tables."))
    }
}
