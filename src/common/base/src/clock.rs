//! Time as a trait, so that tests and simulations can control it.

use std::sync::atomic::{AtomicU64, Ordering};

use crate::platform::{Instant, unix_time};

/// A source of time.
pub trait Clock: Send + Sync {
    /// Seconds since the Unix epoch, with a fraction.
    fn now_seconds(&self) -> f64;
    /// Microseconds since an arbitrary start. Never decreases.
    fn monotonic_us(&self) -> u64;
}

/// The clock of the operating system.
#[derive(Debug)]
pub struct SystemClock {
    start: Instant,
}

impl Default for SystemClock {
    fn default() -> Self {
        Self { start: Instant::now() }
    }
}

impl Clock for SystemClock {
    fn now_seconds(&self) -> f64 {
        unix_time().as_secs_f64()
    }

    fn monotonic_us(&self) -> u64 {
        u64::try_from(self.start.elapsed().as_micros()).unwrap_or(u64::MAX)
    }
}

/// A clock that only advances on request.
#[derive(Debug, Default)]
pub struct ManualClock {
    now_us: AtomicU64,
}

impl ManualClock {
    /// Advances the clock.
    pub fn advance_us(&self, us: u64) {
        self.now_us.fetch_add(us, Ordering::SeqCst);
    }
}

impl Clock for ManualClock {
    fn now_seconds(&self) -> f64 {
        self.now_us.load(Ordering::SeqCst) as f64 / 1e6
    }

    fn monotonic_us(&self) -> u64 {
        self.now_us.load(Ordering::SeqCst)
    }
}
