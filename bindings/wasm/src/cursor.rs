//! Results that are read in batches.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use photondb_base::Cancel;
use photondb_base::platform::Instant;
use photondb_datum::Datum;
use photondb_exec::{BatchLimits, ResultStream, terminated};
use photondb_frames::ResponseNote;
use photondb_plan::feed::{FeedKind, FeedRow, FeedStream};
use photondb_reql::{ErrorKind, ReqlError};

/// An open sequence or changefeed.
pub(crate) struct Cursor {
    source: Source,
    pub(crate) cancel: Cancel,
    /// Whether the host waits for a batch.
    is_requested: bool,
    /// Whether there may be work.
    is_woken: Arc<AtomicBool>,
    /// When a feed that has had no rows wants to be read again.
    due: Option<Instant>,
    is_first: bool,
    limits: BatchLimits,
}

pub(crate) enum Source {
    Stream(Box<dyn ResultStream>),
    Feed(Box<dyn FeedStream>),
}

pub(crate) struct Batch {
    pub(crate) rows: Vec<Datum>,
    pub(crate) has_more: bool,
}

impl Cursor {
    /// A cursor whose first batch is requested.
    pub(crate) fn new(source: Source, limits: BatchLimits, cancel: Cancel) -> Self {
        Self {
            source,
            cancel,
            is_requested: true,
            is_woken: Arc::new(AtomicBool::new(true)),
            due: None,
            is_first: true,
            limits,
        }
    }

    pub(crate) fn request(&mut self) {
        self.is_requested = true;
        self.is_woken.store(true, Ordering::Relaxed);
    }

    /// The time until [`Cursor::advance`] has work, unless a write comes first.
    pub(crate) fn due_in(&self) -> Option<Duration> {
        if self.is_woken.load(Ordering::Relaxed) {
            return Some(Duration::ZERO);
        }
        self.due.map(|due| due.saturating_duration_since(Instant::now()))
    }

    /// Returns the requested batch, unless a feed has to wait for it.
    pub(crate) fn advance(&mut self) -> Result<Option<Batch>, ReqlError> {
        self.is_woken.store(false, Ordering::Relaxed);
        let mut changes = Vec::new();
        let mut batch = Batch { rows: Vec::new(), has_more: true };
        match &mut self.source {
            Source::Stream(stream) => {
                let limits = if self.is_first { self.limits.first() } else { self.limits };
                batch.has_more = limits.pull(stream.as_mut(), &self.cancel, &mut batch.rows)?;
            }
            Source::Feed(feed) if self.is_first => {
                batch.has_more = feed.first_batch(&self.limits.budget(), &mut changes)?;
                let is_woken = Arc::clone(&self.is_woken);
                feed.on_ready(Arc::new(move || is_woken.store(true, Ordering::Relaxed)));
            }
            Source::Feed(feed) if self.is_requested => {
                batch.has_more = feed.next_batch(&self.limits.budget(), &mut changes)?
            }
            // Feeds of the same query may wait for this one.
            Source::Feed(feed) => feed.prepare(),
        }
        if self.is_requested && self.cancel.is_terminated() {
            return Err(terminated(ErrorKind::OpFailed));
        }
        batch.rows.extend(changes.into_iter().map(FeedRow::into_datum));
        let is_ready = std::mem::take(&mut self.is_first) || !batch.has_more || !batch.rows.is_empty();
        self.is_requested &= !is_ready;
        self.due = match &self.source {
            Source::Feed(feed) if self.is_requested => feed.due_in().map(|pause| Instant::now() + pause),
            _ => None,
        };
        Ok(is_ready.then_some(batch))
    }

    /// The properties of a feed. Empty for other results.
    pub(crate) fn notes(&self) -> Vec<ResponseNote> {
        let Source::Feed(feed) = &self.source else { return Vec::new() };
        let mut notes = vec![match feed.kind() {
            FeedKind::Sequence => ResponseNote::SequenceFeed,
            FeedKind::Atom => ResponseNote::AtomFeed,
            FeedKind::OrderByLimit => ResponseNote::OrderByLimitFeed,
            FeedKind::Unioned => ResponseNote::UnionedFeed,
        }];
        notes.extend(feed.includes_states().then_some(ResponseNote::IncludesStates));
        notes
    }
}
