//! The filters and mappings of a feed, and the rows for a change. All readers of a channel share
//! them.

use std::borrow::Cow;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use bytes::Bytes;
use photondb_base::{IndexId, TableId};
use photondb_datum::Datum;
use photondb_plan::feed::{FeedDelivery, FeedRow, FeedTransform, FileOwner};
use photondb_plan::feed_access::{FeedLimits, FeedView, FeedWatcher, within_steps};
use photondb_plan::feed_filter::FeedFilter;
use photondb_reql::{ErrorKind, ReqlError};
use photondb_table::{Budget, Change, DatumRange, IndexValues, NarrowOp, ReadOp, ShardStream, Source};

use crate::backlog::NoRoom;
use crate::context::FeedContext;
use crate::error::failed;
use crate::interest::Interest;
use crate::limits::{RECENT_EVENTS_MAX, STEP_BYTES_MAX};
use crate::row::RowFormat;

/// Determines which documents are in a feed, and how they appear in it.
#[derive(Clone)]
pub(crate) struct Expression {
    pub(crate) context: Arc<FeedContext>,
    pub(crate) table: TableId,
    /// The relevant changes, and how often each document appears in the feed.
    pub(crate) interest: Interest,
    pub(crate) filter: Option<Arc<FeedFilter>>,
    pub(crate) audience: Audience,
    pub(crate) product: Product,
    pub(crate) limits: Option<Arc<FeedLimits>>,
    pub(crate) transform: Option<Arc<dyn FeedTransform>>,
    pub(crate) delivery: Option<Arc<dyn FeedDelivery>>,
    /// Replaces `delivery` if the stages must run exactly once for a row, when it is read.
    pub(crate) late_delivery: Option<Arc<dyn FeedDelivery>>,
    pub(crate) format: Arc<RowFormat>,
    /// Whether a document that appears several times causes a single row, as in feeds with
    /// `squash`.
    pub(crate) joins_hits: bool,
    /// Whether a filter that exceeds a limit is an error, because the reader relies on having every document.
    pub(crate) reports_limits: bool,
    /// Whose flushed files rows announce, if any.
    pub(crate) flushes: Option<FileOwner>,
}

/// What the readers of a channel take from it.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Product {
    /// The rows of a feed.
    Rows,
    /// Changes, a few at a time.
    Changes,
    /// All changes up to a snapshot at once.
    Steps,
}

/// Who receives the changes of a channel.
#[derive(Clone)]
pub(crate) enum Audience {
    /// Readers who may see all documents.
    Unrestricted,
    /// Readers who may only see some.
    Restricted(Arc<dyn FeedView>),
    /// The changes are passed on at once, and none is kept.
    Watcher(Arc<dyn FeedWatcher>),
}

/// Documents that a feed reads.
pub(crate) struct Documents {
    stream: Box<dyn ShardStream>,
    rows: u64,
    rows_max: u64,
}

impl Documents {
    /// Returns documents within the budget, and whether more may follow.
    pub(crate) fn next_batch(&mut self, budget: Budget) -> Result<(Vec<Datum>, bool), ReqlError> {
        let mut documents = Vec::new();
        let more = self.stream.next_batch(budget, &mut documents).map_err(|error| failed(&error))?;
        self.rows += documents.len() as u64;
        if self.rows > self.rows_max {
            let message =
                format!("Limit reached: a changefeed may read at most {} rows at once.", self.rows_max);
            return Err(ReqlError::resource_limit(message));
        }
        Ok((documents, more))
    }
}

/// A document before or after a change, as it appears in the feed.
#[derive(Clone, Debug, Default)]
pub(crate) struct Side {
    /// `None` if the document is not in the feed.
    pub(crate) view: Option<Datum>,
    /// How often it appears.
    pub(crate) hits: usize,
}

impl Expression {
    /// All changes of some documents as they are.
    pub(crate) fn plain(
        context: &Arc<FeedContext>,
        table: TableId,
        interest: Interest,
        format: &Arc<RowFormat>,
    ) -> Self {
        Self {
            context: Arc::clone(context),
            table,
            interest,
            filter: None,
            audience: Audience::Unrestricted,
            product: Product::Rows,
            limits: None,
            transform: None,
            delivery: None,
            late_delivery: None,
            format: Arc::clone(format),
            joins_hits: false,
            reports_limits: false,
            flushes: None,
        }
    }

    /// The same for the readers of a view. Writers test a filter on whole documents, where it could tell hidden values.
    pub(crate) fn within(self, view: Option<Arc<dyn FeedView>>, filter: Option<Arc<FeedFilter>>) -> Self {
        let filter = filter.filter(|_| view.as_ref().is_none_or(|view| !view.hides_fields()));
        Self { filter, audience: view.map_or(Audience::Unrestricted, Audience::Restricted), ..self }
    }

    /// The documents that the readers may see. `None` for all.
    pub(crate) fn restriction(&self) -> Option<&Arc<dyn FeedView>> {
        if let Audience::Restricted(view) = &self.audience { Some(view) } else { None }
    }

    /// False only if a change cannot affect the feed. It calls no function, so writers can ask.
    pub(crate) fn concerns(&self, change: &Change) -> bool {
        let may_keep =
            |filter: &Arc<FeedFilter>| change.old.iter().chain(&change.new).any(|it| filter.may_keep(it));
        self.filter.as_ref().is_none_or(may_keep) && self.interest.includes(change)
    }

    /// Opens a read of the documents that the readers may see. It may omit those that the filters drop.
    pub(crate) fn read(&self, mut operation: ReadOp) -> Result<Documents, ReqlError> {
        let shards = self.context.shards.as_ref();
        if let Some(narrowing) = self.filter.as_ref().and_then(|filter| filter.narrowing.as_deref()) {
            let narrowing = NarrowOp { snapshot: operation.snapshot.clone(), ..narrowing.clone() };
            let found = match self.restriction() {
                Some(view) => view.narrow(shards, &narrowing),
                None => shards.narrow(&narrowing),
            };
            if let Some(found) = found.map_err(|error| failed(&error))? {
                operation.source = Source::StoredKeys(found.keys);
            }
        }

        let stream = match self.restriction() {
            Some(view) => Arc::clone(view).read(shards, operation),
            None => shards.read(operation),
        };
        let rows_max = self.limits.as_ref().map_or(u64::MAX, |limits| limits.rows_read_max);
        Ok(Documents { stream: stream.map_err(|error| failed(&error))?, rows: 0, rows_max })
    }

    /// Maximum size of the changes that are kept for a slow reader, in bytes.
    #[inline]
    pub(crate) fn queue_bytes_max(&self) -> u64 {
        match &self.limits {
            Some(limits) => limits.queue_bytes_max as u64,
            None if self.product == Product::Steps => STEP_BYTES_MAX as u64,
            None => u64::MAX,
        }
    }

    /// Fails if a list of events has to be dropped, because all lists together use too much memory. Those of restricted
    /// users go first.
    pub(crate) fn check_list_room(&self, events: usize) -> Result<(), NoRoom> {
        let gauge = &self.context.list_gauge;
        let is_full = if self.limits.is_some() { gauge.is_half_full() } else { gauge.is_full() };
        if is_full && events > RECENT_EVENTS_MAX { Err(NoRoom) } else { Ok(()) }
    }

    /// Counts changes that a client will not receive. The readers of other channels read their tables again instead.
    pub(crate) fn count_dropped(&self, changes: u64) {
        if self.product == Product::Rows {
            self.context.dropped_changes.fetch_add(changes, Ordering::Relaxed);
        }
    }

    /// See [`within_steps`].
    #[inline]
    pub(crate) fn within_steps<T>(
        &self,
        changes: usize,
        work: impl FnOnce() -> Result<T, ReqlError>,
    ) -> Result<T, ReqlError> {
        within_steps(self.limits.as_deref(), changes, work)
    }

    /// The document as it appears in the feed. `None` if it is filtered out.
    pub(crate) fn view(&self, document: &Datum) -> Result<Option<Datum>, ReqlError> {
        match &self.transform {
            Some(transform) => self.within_steps(1, || transform.apply(document)),
            None => Ok(Some(document.clone())),
        }
    }

    /// A document before or after a change. If the filters and mappings fail for it, it is not in
    /// the feed. Indexes treat documents in the same way if their function fails.
    /// `index_values` are those of the change, if it has them.
    pub(crate) fn side(
        &self,
        key: &Bytes,
        document: Option<&Datum>,
        index_values: Option<&[Datum]>,
    ) -> Result<Side, ReqlError> {
        let Some(document) = document else { return Ok(Side::default()) };
        if let Some(index) = self.transform.as_ref().and_then(|transform| transform.searched_index()) {
            self.context.shards.index_method(self.table, index).map_err(|error| failed(&error))?;
        }
        let hits = self.hits(key, document, index_values)?;
        let side = self.seen(document, if self.joins_hits { hits.min(1) } else { hits })?;
        // A null row means that the document is not in the feed.
        Ok(if side.view.as_ref().is_some_and(Datum::is_null) { Side::default() } else { side })
    }

    /// How often a read of the feed's documents finds one.
    pub(crate) fn hits(
        &self,
        key: &Bytes,
        document: &Datum,
        index_values: Option<&[Datum]>,
    ) -> Result<usize, ReqlError> {
        Ok(match &self.interest {
            // Once: the channel only receives changes of relevant keys.
            Interest::All | Interest::Point(_) | Interest::Range(_) => 1,
            // As often as the query contains its key.
            Interest::Keys(keys) => keys.get(key).copied().unwrap_or(0),
            // As often as it appears in the ranges. Each value of a multi index counts.
            Interest::Index { index, ranges } => {
                let values = self.index_values(*index, document, index_values)?;
                let found = |range: &DatumRange| values.iter().filter(|value| range.contains(value)).count();
                ranges.iter().map(found).sum()
            }
        })
    }

    /// A document that appears `hits` times.
    pub(crate) fn seen(&self, document: &Datum, hits: usize) -> Result<Side, ReqlError> {
        let view = if hits > 0 { self.unless_omitted(self.view(document))?.flatten() } else { None };
        Ok(Side { hits: if view.is_some() { hits } else { 0 }, view })
    }

    /// The result of a function for a document. `None` if its error only keeps that document out of the feed.
    pub(crate) fn unless_omitted<T>(&self, result: Result<T, ReqlError>) -> Result<Option<T>, ReqlError> {
        match result {
            // Something is unavailable, such as a removed plugin, so it is unknown whether the document belongs to the feed.
            Err(error) if error.kind == ErrorKind::OpFailed => Err(error),
            Err(error) if error.kind == ErrorKind::ResourceLimit && self.reports_limits => Err(error),
            result => Ok(result.ok()),
        }
    }

    /// The values of an index for a document. `known` are those of a change, if it has them.
    pub(crate) fn index_values<'a>(
        &self,
        index: IndexId,
        document: &Datum,
        known: Option<&'a [Datum]>,
    ) -> Result<Cow<'a, [Datum]>, ReqlError> {
        match known {
            Some(values) => Ok(Cow::Borrowed(values)),
            None => {
                let values = self.context.shards.index_values(self.table, index, document);
                Ok(Cow::Owned(values.map_err(|error| failed(&error))?))
            }
        }
    }

    /// The values of the index by which the feed selects documents, before and after a change.
    pub(crate) fn values_of<'a>(&self, change: &'a Change) -> Option<&'a IndexValues> {
        match &self.interest {
            Interest::Index { index, .. } => change.index_values(*index),
            _ => None,
        }
    }

    /// The rows that lead from a document before one change to the same after another. `None` if the feed has it in the
    /// same form at both times.
    pub(crate) fn rows_between(
        &self,
        first: &Change,
        last: &Change,
    ) -> Result<Option<Vec<Datum>>, ReqlError> {
        self.within_steps(1, || {
            let old_values = self.values_of(first).map(|values| values.old.as_slice());
            let old = self.side(&first.key, first.old.as_ref(), old_values)?;
            let new_values = self.values_of(last).map(|values| values.new.as_slice());
            let new = self.side(&last.key, last.new.as_ref(), new_values)?;

            let mut rows = Vec::new();
            self.rows(&old, &new, &mut rows)?;
            let has_changed = !rows.is_empty() || old.view != new.view;
            Ok(has_changed.then_some(rows))
        })
    }

    /// Appends the rows for a change between two states of a document.
    fn rows(&self, old: &Side, new: &Side, out: &mut Vec<Datum>) -> Result<(), ReqlError> {
        let (old_view, new_view) = (old.view.as_ref(), new.view.as_ref());
        let both = old.hits.min(new.hits);
        if old_view != new_view {
            self.repeat(old_view, new_view, both, out)?;
        }
        // Additional rows if the document appears less or more often than before.
        self.repeat(old_view, None, old.hits - both, out)?;
        self.repeat(None, new_view, new.hits - both, out)
    }

    /// Applies the stages after `changes()` to a row, and appends the result.
    pub(crate) fn deliver(&self, row: Datum, out: &mut Vec<Datum>) -> Result<(), ReqlError> {
        match &self.delivery {
            Some(delivery) => delivery.deliver(row, out),
            None => {
                out.push(row);
                Ok(())
            }
        }
    }

    /// Applies the stages that have waited for the reader to a row, and appends the result.
    pub(crate) fn deliver_late(&self, row: FeedRow, out: &mut Vec<FeedRow>) -> Result<(), ReqlError> {
        let Some(delivery) = &self.late_delivery else {
            out.push(row);
            return Ok(());
        };

        let mut rows = Vec::new();
        delivery.deliver(row.into_datum(), &mut rows)?;
        out.extend(rows.into_iter().map(FeedRow::Own));
        Ok(())
    }

    /// Appends the row that reports `count` lost changes. Fails if the stages after `changes()` would hide it.
    pub(crate) fn skipped(&self, count: u64, out: &mut Vec<FeedRow>) -> Result<(), ReqlError> {
        let notice = self.format.skipped(count);
        let Some(delivery) = self.delivery.as_ref().or(self.late_delivery.as_ref()) else {
            out.push(FeedRow::notice(notice));
            return Ok(());
        };
        delivery.deliver_notice(notice, out)
    }

    fn repeat(
        &self,
        old: Option<&Datum>,
        new: Option<&Datum>,
        count: usize,
        out: &mut Vec<Datum>,
    ) -> Result<(), ReqlError> {
        if count == 0 {
            return Ok(());
        }
        let row = self.format.change(old, new);
        for _ in 1..count {
            self.deliver(row.clone(), out)?;
        }
        self.deliver(row, out)
    }
}
