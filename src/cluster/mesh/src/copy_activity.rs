//! Whether new servers still copy the data. They answer no requests meanwhile, so the leader only knows it from their copies.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use parking_lot::Mutex;

/// A new server counts as unreachable if it has neither answered nor received data for so long.
const SILENCE_MAX: Duration = Duration::from_secs(10);

/// When each new server has last received data, or was first asked about.
#[derive(Default)]
pub(crate) struct CopyActivity(Mutex<BTreeMap<u64, Instant>>);

impl CopyActivity {
    pub(crate) fn note(&self, server: u64, now: Instant) {
        self.0.lock().insert(server, now);
    }

    pub(crate) fn is_recent(&self, server: u64, now: Instant) -> bool {
        now.saturating_duration_since(*self.0.lock().entry(server).or_insert(now)) < SILENCE_MAX
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn servers_count_as_copying_until_they_have_been_silent_for_long() {
        let (activity, begun) = (CopyActivity::default(), Instant::now());
        assert!(activity.is_recent(4, begun));
        activity.note(5, begun + SILENCE_MAX / 2);
        assert_eq!([4, 5].map(|server| activity.is_recent(server, begun + SILENCE_MAX)), [false, true]);
    }
}
