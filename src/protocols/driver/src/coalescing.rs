//! Reads the requests for more rows of several changefeeds together.
//!
//! A client with many feeds on one connection sends a request for each of them, each in a network
//! packet of its own. Reading and answering them one by one is a large part of the cost of a
//! change. If several reads in a row return a single such request, each for another feed than the
//! one before, the next read is delayed a little, so that it returns many requests. Network cards
//! coalesce interrupts in the same way. Reads are never delayed for a client with a single feed.

use std::time::{Duration, Instant};

use photondb_wire::Token;

/// Number of consecutive reads with a single request after which the next read is delayed.
const LONE_READS_MAX: u32 = 4;
/// Maximum time between consecutive reads.
const ROW_GAP_MAX: Duration = Duration::from_micros(200);
/// Delay of the next read. Timers do not support a shorter one.
const PAUSE: Duration = Duration::from_millis(1);

/// What the last reads of a connection returned.
#[derive(Default)]
pub(crate) struct Coalescing {
    /// Number of queries in the current read, and the feed of the last request for more rows.
    queries: u32,
    request: Option<Token>,
    /// The previous read, if it returned a single request.
    before: Option<LoneRead>,
    lone_reads: u32,
}

/// A read that returned a single request.
struct LoneRead {
    request: Token,
    /// When the request had been handled.
    at: Instant,
}

impl Coalescing {
    /// Counts a query. `request` is the feed if the query asks for more rows of one.
    pub(crate) fn note(&mut self, request: Option<Token>) {
        self.queries += 1;
        self.request = request;
    }

    /// Called when all queries of a read have been handled. Returns the delay of the next read.
    pub(crate) fn pause(&mut self) -> Option<Duration> {
        match (std::mem::take(&mut self.queries), self.request) {
            (1, Some(request)) => self.lone_read(LoneRead { request, at: Instant::now() }),
            _ => {
                (self.before, self.lone_reads) = (None, 0);
                None
            }
        }
    }

    fn lone_read(&mut self, read: LoneRead) -> Option<Duration> {
        let is_in_row = |before: &LoneRead| {
            before.request != read.request && read.at.duration_since(before.at) <= ROW_GAP_MAX
        };
        self.lone_reads = if self.before.as_ref().is_some_and(is_in_row) { self.lone_reads + 1 } else { 0 };
        self.before = Some(read);
        if self.lone_reads < LONE_READS_MAX {
            return None;
        }
        self.lone_reads = 0;
        Some(PAUSE)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the number of delays for requests of several feeds in turn, with a time distance
    /// between them.
    fn pauses(reads: u32, feeds: u64, distance: Duration) -> usize {
        let (mut coalescing, start) = (Coalescing::default(), Instant::now());
        let pauses = (0..reads).map(|read| {
            let request = Token(u64::from(read) % feeds);
            coalescing.lone_read(LoneRead { request, at: start + distance * read })
        });
        pauses.flatten().count()
    }

    #[test]
    fn only_fast_requests_of_different_feeds_are_coalesced() {
        let fast = Duration::from_micros(10);
        assert_eq!(pauses(5, 50, fast), 1);
        assert_eq!(pauses(50, 50, fast), 12);
        assert_eq!(pauses(50, 1, fast), 0);
        assert_eq!(pauses(50, 50, Duration::from_micros(300)), 0);
    }

    #[test]
    fn other_queries_end_the_coalescing() {
        let mut coalescing = Coalescing::default();
        for round in 0..20 {
            coalescing.note((round % 4 < 3).then_some(Token(round)));
            assert_eq!(coalescing.pause(), None);
        }
        // Several requests in one read need no delay.
        for round in 0..20 {
            coalescing.note(Some(Token(round)));
            coalescing.note(Some(Token(round + 100)));
            assert_eq!(coalescing.pause(), None);
        }
    }
}
