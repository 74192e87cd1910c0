//! The rows whose last attempt has failed, or was too slow for a batch.

use std::collections::BTreeMap;
use std::time::Duration;

use photondb_datum::Datum;
use tokio::time::Instant;

/// Maximum number of such rows of a table. Further ones are only tried again when the walker reads all due rows.
const ROWS_MAX: usize = 10_000;
/// The pause after a failure doubles from the first to the last.
const PAUSE_MIN: Duration = Duration::from_secs(1);
const PAUSE_MAX: Duration = Duration::from_secs(300);
pub(super) const ERROR_CHARS_MAX: usize = 500;

#[derive(Default)]
pub(super) struct Failures(BTreeMap<Datum, Failure>);

pub(super) struct Failure {
    /// The calls that have failed. 0 if the row is only slow.
    pub(super) attempts: u32,
    pub(super) error: String,
    pub(super) phase: Phase,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Phase {
    WaitingUntil(Instant),
    Running,
}

impl Failures {
    pub(super) fn contains(&self, key: &Datum) -> bool {
        self.0.contains_key(key)
    }

    /// Those that have an error, by their keys.
    pub(super) fn failing(&self) -> impl Iterator<Item = (&Datum, &Failure)> {
        self.0.iter().filter(|(_, failure)| failure.attempts > 0)
    }

    /// Notes a call that has failed, or that was too slow for a batch if there is no error.
    pub(super) fn note(&mut self, key: &Datum, error: Option<&str>) {
        if self.0.len() >= ROWS_MAX && !self.contains(key) {
            return;
        }

        let new = Failure { attempts: 0, error: String::new(), phase: Phase::Running };
        // The key may share the memory of its row.
        let failure = self.0.entry(key.detached()).or_insert(new);
        let mut pause = Duration::ZERO;
        if let Some(error) = error {
            pause = PAUSE_MIN.saturating_mul(2_u32.saturating_pow(failure.attempts)).min(PAUSE_MAX);
            failure.attempts = failure.attempts.saturating_add(1);
            failure.error = error.chars().take(ERROR_CHARS_MAX).collect();
        }
        failure.phase = Phase::WaitingUntil(Instant::now() + pause);
    }

    /// Shows a failure that its row has stored. The error that is known for an attempt stays, since it may say more.
    pub(super) fn show(&mut self, key: &Datum, attempts: u32, error: &str, pause: Duration) {
        if self.0.len() >= ROWS_MAX && !self.contains(key) {
            return;
        }

        let known = self.0.remove(key).filter(|known| known.attempts == attempts).map(|known| known.error);
        let error = known.unwrap_or_else(|| error.chars().take(ERROR_CHARS_MAX).collect());
        self.0.insert(
            key.detached(),
            Failure { attempts, error, phase: Phase::WaitingUntil(Instant::now() + pause) },
        );
    }

    pub(super) fn remove(&mut self, key: &Datum) {
        self.0.remove(key);
    }

    /// Shortens the pause of a row that was written, which may have removed the cause. Returns whether it has one.
    pub(super) fn hasten(&mut self, key: &Datum) -> bool {
        let Some(Failure { phase: Phase::WaitingUntil(end), .. }) = self.0.get_mut(key) else { return false };
        *end = (*end).min(Instant::now() + PAUSE_MIN);
        true
    }

    /// The row whose pause ends first, with that time.
    pub(super) fn next(&self) -> Option<(Instant, Datum)> {
        let waiting = self.0.iter().filter_map(|(key, failure)| match failure.phase {
            Phase::WaitingUntil(end) => Some((end, key)),
            Phase::Running => None,
        });
        waiting.min_by_key(|(end, _)| *end).map(|(end, key)| (end, key.clone()))
    }

    pub(super) fn start(&mut self, key: &Datum) {
        if let Some(failure) = self.0.get_mut(key) {
            failure.phase = Phase::Running;
        }
    }
}
