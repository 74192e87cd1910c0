//! What the changefeeds of restricted users may see and use. `exec` knows the rules, and `feed` applies them.

use std::sync::Arc;

use photondb_base::inline_budget::run_with_steps;
use photondb_datum::Datum;
use photondb_reql::ReqlError;
use photondb_table::{Change, NarrowOp, Narrowed, ReadOp, ShardStream, Shards, TableError};

use crate::feed::Wake;
use crate::feed_filter::FieldRoute;

/// The documents of a table that the readers of a feed may see. All others do not exist for the feed.
pub trait FeedView: Send + Sync {
    /// Whether the readers may see a document, as far as that is known without calling functions.
    fn may_show(&self, document: &Datum) -> bool;

    /// The same for both versions of a changed document. Writers call this in the order of the log.
    fn may_show_change(&self, change: &Change) -> ShownVersions {
        ShownVersions::of(change, |document| self.may_show(document))
    }

    /// Whether functions have to confirm [`FeedView::may_show`].
    fn has_functions(&self) -> bool {
        false
    }

    /// Whether the readers may see a document. The caller must limit the steps of the functions.
    fn shows(&self, document: &Datum) -> Result<bool, ReqlError> {
        Ok(self.may_show(document))
    }

    /// The same for a caller that can wait. Fails after the time limit of the readers' queries, or when the current work is
    /// cancelled.
    fn shows_in_time(&self, document: &Datum) -> Result<bool, ReqlError> {
        self.shows(document)
    }

    /// Whether the readers may not see all fields of the documents that they see.
    fn hides_fields(&self) -> bool {
        false
    }

    /// A visible document without its hidden fields.
    fn readable(&self, document: Datum) -> Datum {
        document
    }

    /// Values of which each visible document has at least one. `None` if there are no such values. The result is the
    /// same each time.
    fn routes(&self) -> Option<Vec<FieldRoute>>;

    /// Opens a read of the visible documents.
    fn read(self: Arc<Self>, shards: &dyn Shards, op: ReadOp) -> Result<Box<dyn ShardStream>, TableError>;

    /// Searches for an index that finds fewer documents than a read of the view would visit.
    fn narrow(&self, shards: &dyn Shards, op: &NarrowOp) -> Result<Option<Narrowed>, TableError> {
        shards.narrow(op)
    }
}

/// The versions of a changed document that exist, and that readers may see.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ShownVersions {
    /// The document before the change.
    pub old: bool,
    /// The document after it.
    pub new: bool,
}

impl ShownVersions {
    /// Decides about each version by itself.
    pub fn of(change: &Change, shows: impl Fn(&Datum) -> bool) -> Self {
        Self { old: change.old.as_ref().is_some_and(&shows), new: change.new.as_ref().is_some_and(&shows) }
    }

    /// The versions that either of them has.
    #[must_use]
    pub fn or(self, other: Self) -> Self {
        Self { old: self.old || other.old, new: self.new || other.new }
    }
}

/// Learns about changes in the order of the log, before later ones reach any feed. It must not block. The caller invokes
/// the returned callback after releasing its locks.
pub trait FeedWatcher: Send + Sync {
    /// Receives a change of the watched documents.
    fn change(&self, change: &Change) -> Option<Wake>;

    /// No further changes will follow.
    fn closed(&self) -> Option<Wake>;
}

/// The subscription of a [`FeedWatcher`]. Dropping it ends it.
pub type Watch = Box<dyn Send + Sync>;

/// The limits of a restricted user's feed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FeedLimits {
    /// Maximum size of the pending changes for a slow reader, in bytes. Above it, they are replaced by their number.
    pub queue_bytes_max: usize,
    /// Maximum size of the first documents in an order, in bytes.
    pub ranking_bytes_max: usize,
    /// Maximum number of documents that are read for the initial values, or to find the first ones in an order.
    pub rows_read_max: u64,
    /// Maximum number of steps that the functions of the query may compute for one change.
    pub steps_max: u64,
}

/// Evaluates the functions of a feed for some changes or documents. Fails if they need more steps than `limits` allow.
#[inline]
pub fn within_steps<T>(
    limits: Option<&FeedLimits>,
    changes: usize,
    work: impl FnOnce() -> Result<T, ReqlError>,
) -> Result<T, ReqlError> {
    let Some(FeedLimits { steps_max, .. }) = limits else { return work() };
    run_with_steps(steps_max.saturating_mul(changes.max(1) as u64), work).unwrap_or_else(|_| {
        Err(ReqlError::resource_limit(format!(
            "Limit reached: the functions of a changefeed may take at most {steps_max} steps for each change."
        )))
    })
}
