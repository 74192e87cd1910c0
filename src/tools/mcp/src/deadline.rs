//! The time that a call has.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

/// How long a changefeed is followed, unless its call asks for another time.
pub(crate) const FEED_TIME: Duration = Duration::from_secs(3);

/// Tells a running call when to stop: at its time limit, or when nobody waits for it any more.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Deadline {
    began: Instant,
    limit: Duration,
    feed_limit: Duration,
    is_cancelled: Arc<AtomicBool>,
}

impl Deadline {
    /// Begins now. A call may ask for less time than the maximum.
    pub(crate) fn new(wanted: Option<Duration>, time_max: Duration) -> Self {
        Self {
            began: Instant::now(),
            limit: wanted.unwrap_or(time_max).min(time_max),
            feed_limit: wanted.unwrap_or(FEED_TIME).min(time_max),
            is_cancelled: Arc::default(),
        }
    }

    /// The deadline of this call if its result is a changefeed, which would always use up all the time.
    #[must_use]
    pub fn for_feed(&self) -> Self {
        Self { limit: self.feed_limit, ..self.clone() }
    }

    /// The time from the beginning of the call until the deadline.
    pub fn limit(&self) -> Duration {
        self.limit
    }

    /// The time that is left.
    pub fn remaining(&self) -> Duration {
        self.limit.saturating_sub(self.began.elapsed())
    }

    /// Whether the call has to stop.
    pub fn has_passed(&self) -> bool {
        self.remaining().is_zero() || self.is_cancelled.load(Ordering::Relaxed)
    }

    pub(crate) fn cancel(&self) {
        self.is_cancelled.store(true, Ordering::Relaxed);
    }
}
