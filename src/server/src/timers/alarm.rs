//! The time at which a walker has to look at its table again.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::Notify;

/// The wall clock may jump, so no sleep is longer than this.
const SLEEP_MAX: Duration = Duration::from_secs(1);

/// Invariant: no row that the walker has yet to see has an earlier time than the alarm, once its write has been delivered.
pub(super) struct Alarm {
    /// In seconds since 1970.
    earliest: Mutex<f64>,
    has_changed: Notify,
    /// Whether the changes of the table no longer arrive.
    is_cut_off: AtomicBool,
}

impl Alarm {
    pub(super) fn new() -> Arc<Self> {
        let earliest = Mutex::new(f64::NEG_INFINITY);
        Arc::new(Self { earliest, has_changed: Notify::new(), is_cut_off: AtomicBool::new(false) })
    }

    pub(super) fn lower_to(&self, time: f64) {
        let mut earliest = self.earliest.lock();
        if time < *earliest {
            *earliest = time;
            self.has_changed.notify_one();
        }
    }

    /// Makes the walker look at all due rows.
    pub(super) fn ring(&self) {
        self.lower_to(f64::NEG_INFINITY);
    }

    /// Returns its time if that has come. The caller then reads from there, and lowers it to the first time after `now`.
    pub(super) fn take(&self, now: f64) -> Option<f64> {
        let mut earliest = self.earliest.lock();
        (*earliest <= now).then(|| std::mem::replace(&mut *earliest, f64::INFINITY))
    }

    /// Returns at its time, or earlier.
    pub(super) async fn wait(&self, now: f64) {
        let seconds = (*self.earliest.lock() - now).clamp(0.0, SLEEP_MAX.as_secs_f64());
        drop(tokio::time::timeout(Duration::from_secs_f64(seconds), self.has_changed.notified()).await);
    }

    pub(super) fn cut_off(&self) {
        self.is_cut_off.store(true, Ordering::Release);
        self.has_changed.notify_one();
    }

    /// Whether it was cut off since the last call.
    pub(super) fn was_cut_off(&self) -> bool {
        self.is_cut_off.swap(false, Ordering::AcqRel)
    }
}
