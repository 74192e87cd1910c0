//! The proof that a server still leads. Without it, reads could miss the writes of a new leader.

use std::collections::VecDeque;
use std::time::Duration;

/// How long a confirmation is valid. The servers that have confirmed the leader elect no other one for 11
/// ticks, which is 550 ms. The rest allows for clocks that run at different speeds.
const LEASE: Duration = Duration::from_millis(400);

/// Until when a server may answer reads without another confirmation.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Lease {
    /// The term in which it leads.
    pub term: u64,
    /// The end, on the clock that is passed to [`Node::tick`](crate::Node::tick).
    pub until: Duration,
}

/// The confirmations that a leader has asked a majority of the servers for.
#[derive(Default)]
pub(crate) struct Confirmations {
    last: u64,
    /// Those without an answer, with the time of the request.
    open: VecDeque<(u64, Duration)>,
    valid_until: Duration,
}

impl Confirmations {
    /// Returns the number of a new request.
    pub(crate) fn begin(&mut self, now: Duration) -> u64 {
        self.last += 1;
        self.open.push_back((self.last, now));
        self.last
    }

    /// Notes that a majority has confirmed a request, and thereby all earlier ones.
    pub(crate) fn end(&mut self, number: u64) {
        while let Some((_, asked)) = self.open.pop_front_if(|(open, _)| *open <= number) {
            self.valid_until = self.valid_until.max(asked + LEASE);
        }
    }

    /// Discards everything, because the server no longer leads.
    pub(crate) fn clear(&mut self) {
        self.open.clear();
        self.valid_until = Duration::ZERO;
    }

    pub(crate) fn valid_until(&self) -> Duration {
        self.valid_until
    }
}
