//! The interface of changefeeds on aggregates and joins. `exec` computes their results, and `feed` supplies the changes
//! and delivers the differences.

use std::sync::Arc;

use photondb_base::TableId;
use photondb_datum::Datum;
use photondb_reql::ReqlError;
use photondb_table::{Budget, ReadSnapshot};

use crate::feed::{FeedDelivery, FeedIdentity, FeedKind, FeedOptions, FeedScope};
use crate::feed_access::FeedView;
use crate::feed_filter::FeedFilter;

/// The plan of a changefeed on an aggregate or a join.
pub struct LivePlan {
    /// The documents on which the result depends. There is at least one input.
    pub inputs: Vec<LiveInput>,
    /// Computes the result.
    pub query: Box<dyn LiveQuery>,
    /// The kind of the feed.
    pub kind: FeedKind,
    /// Converts each row before it is delivered.
    pub delivery: Option<Arc<dyn FeedDelivery>>,
    /// The options of `changes()`.
    pub options: FeedOptions,
    /// Identifies feeds that receive the same rows. `None` if the feed cannot be shared.
    pub identity: Option<FeedIdentity>,
}

/// Documents on which a result depends.
pub struct LiveInput {
    /// The table.
    pub table: TableId,
    /// The documents of the table.
    pub scope: FeedScope,
    /// The documents that the readers may see. `None` for all.
    pub view: Option<Arc<dyn FeedView>>,
    /// What is known about the documents that can affect the result.
    pub filter: Option<Arc<FeedFilter>>,
}

/// A document or a row of a result, before and after a step.
#[derive(Clone, Debug, PartialEq)]
pub struct Difference {
    /// `None` if it did not exist.
    pub old: Option<Datum>,
    /// `None` if it does not exist.
    pub new: Option<Datum>,
}

/// A result that moves from one snapshot of the tables to the next. It keeps none of them. After an error, it is not
/// used again.
pub trait LiveQuery: Send {
    /// Computes the result for the first snapshot.
    fn start(&mut self, snapshot: &ReadSnapshot) -> Result<(), ReqlError>;

    /// Moves to a later snapshot, and returns how the result changes. `changes` has the documents of each input that
    /// have changed since the last one, each of them once.
    fn step(
        &mut self,
        snapshot: &ReadSnapshot,
        changes: &[Vec<Difference>],
    ) -> Result<Vec<Difference>, ReqlError>;

    /// Moves to a later snapshot without knowing the changes. Returns how the result changes, if that can be determined.
    fn restart(&mut self, snapshot: &ReadSnapshot) -> Result<Option<Vec<Difference>>, ReqlError>;

    /// Whether [`LiveQuery::restart`] cannot determine that, so that readers would lose changes.
    fn needs_every_change(&self) -> bool {
        false
    }

    /// The rows of the result. `snapshot` is the one to which it has moved last.
    fn rows(&self, snapshot: &ReadSnapshot) -> Result<Box<dyn LiveRows>, ReqlError>;
}

/// The rows of a result at one time.
pub trait LiveRows: Send {
    /// Appends rows within the budget. Returns `false` at the end. A batch may be empty although more rows follow.
    fn next_batch(&mut self, budget: &Budget, out: &mut Vec<Datum>) -> Result<bool, ReqlError>;
}
