//! Counters of queries and connections. Counting takes only one or two atomic additions, so that it
//! does not slow down queries. The HTTP endpoint publishes them.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;

/// Upper bounds of the histogram's buckets in microseconds; one more bucket counts the rest.
pub const LATENCY_BOUNDS_US: [u64; 15] = [
    25, 50, 100, 250, 500, 1_000, 2_500, 5_000, 10_000, 25_000, 50_000, 100_000, 500_000, 2_500_000,
    10_000_000,
];

/// The metrics of all protocols.
#[derive(Debug, Default)]
pub struct Metrics {
    /// The driver protocol.
    pub driver: Arc<ProtocolMetrics>,
    /// HTTP.
    pub http: Arc<ProtocolMetrics>,
    /// Cap'n Proto.
    pub rpc: Arc<ProtocolMetrics>,
    /// Posts of alerts that have failed or were refused.
    pub webhook_failures: Count,
    others: Mutex<Vec<(&'static str, Arc<ProtocolMetrics>)>>,
}

impl Metrics {
    /// The protocols with their names in the metrics.
    pub fn protocols(&self) -> Vec<(&'static str, Arc<ProtocolMetrics>)> {
        let own = [("driver", &self.driver), ("http", &self.http), ("rpc", &self.rpc)];
        let own = own.into_iter().map(|(name, metrics)| (name, Arc::clone(metrics)));
        own.chain(self.others.lock().iter().cloned()).collect()
    }

    /// The metrics of a protocol. They exist from the first call on.
    pub fn protocol(&self, name: &'static str) -> Arc<ProtocolMetrics> {
        if let Some((_, known)) = self.protocols().into_iter().find(|(known, _)| *known == name) {
            return known;
        }
        let new = Arc::<ProtocolMetrics>::default();
        self.others.lock().push((name, Arc::clone(&new)));
        new
    }
}

/// The metrics of one protocol.
#[derive(Debug, Default)]
pub struct ProtocolMetrics {
    latencies: [Latencies; QueryKind::ALL.len()],
    /// Number of rows sent, including those of feeds.
    pub rows: Count,
    /// The times from a change reaching a feed until its reader takes the rows.
    pub deliveries: Latencies,
    /// Running queries and open cursors, without feeds.
    pub queries: Arc<Gauge>,
    /// Open feeds.
    pub feeds: Arc<Gauge>,
    /// Open connections.
    pub connections: Arc<Gauge>,
}

/// The kind of a query's result.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum QueryKind {
    /// A single value.
    Value,
    /// A sequence.
    Sequence,
    /// A changefeed.
    Feed,
    /// An error.
    Error,
}

/// A counter that only increases.
#[derive(Debug, Default)]
pub struct Count(AtomicU64);

/// Counts existing items, and all items since the start.
#[derive(Debug, Default)]
pub struct Gauge {
    now: AtomicU64,
    total: AtomicU64,
}

/// An item counted by a [`Gauge`]. It exists until this is dropped.
#[derive(Debug)]
pub struct Counted(Arc<Gauge>);

/// A histogram of times, such as those until queries return their first result.
#[derive(Debug, Default)]
pub struct Latencies {
    classes: [AtomicU64; LATENCY_BOUNDS_US.len() + 1],
    total_us: AtomicU64,
}

impl QueryKind {
    /// All kinds.
    pub const ALL: [Self; 4] = [Self::Value, Self::Sequence, Self::Feed, Self::Error];

    /// The value of the metrics' label.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Value => "value",
            Self::Sequence => "sequence",
            Self::Feed => "feed",
            Self::Error => "error",
        }
    }
}

impl ProtocolMetrics {
    /// Counts a finished query.
    pub fn record(&self, kind: QueryKind, elapsed: Duration) {
        self.latencies(kind).record(elapsed);
    }

    /// The histogram of a kind of queries.
    pub fn latencies(&self, kind: QueryKind) -> &Latencies {
        // There is one for each kind, in the order of their declaration.
        &self.latencies[kind as usize]
    }
}

impl Count {
    /// Increases the counter.
    pub fn add(&self, count: usize) {
        self.0.fetch_add(count as u64, Ordering::Relaxed);
    }

    /// The current value.
    pub fn get(&self) -> u64 {
        self.0.load(Ordering::Relaxed)
    }
}

impl Gauge {
    /// Counts an item until the returned value is dropped.
    pub fn enter(self: &Arc<Self>) -> Counted {
        self.now.fetch_add(1, Ordering::Relaxed);
        self.total.fetch_add(1, Ordering::Relaxed);
        Counted(Arc::clone(self))
    }

    /// Number of existing items.
    pub fn now(&self) -> u64 {
        self.now.load(Ordering::Relaxed)
    }

    /// Number of items since the start.
    pub fn total(&self) -> u64 {
        self.total.load(Ordering::Relaxed)
    }
}

impl Drop for Counted {
    fn drop(&mut self) {
        self.0.now.fetch_sub(1, Ordering::Relaxed);
    }
}

impl Latencies {
    pub(crate) fn record(&self, elapsed: Duration) {
        let elapsed_us = u64::try_from(elapsed.as_micros()).unwrap_or(u64::MAX);
        let class = LATENCY_BOUNDS_US.partition_point(|bound| *bound < elapsed_us);
        self.classes[class].fetch_add(1, Ordering::Relaxed);
        self.total_us.fetch_add(elapsed_us, Ordering::Relaxed);
    }

    /// Number of queries in each bucket.
    pub fn classes(&self) -> [u64; LATENCY_BOUNDS_US.len() + 1] {
        std::array::from_fn(|class| self.classes[class].load(Ordering::Relaxed))
    }

    /// Sum of all times in seconds.
    pub fn total_seconds(&self) -> f64 {
        self.total_us.load(Ordering::Relaxed) as f64 / 1e6
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn latencies_are_counted_in_their_bucket() {
        let metrics = ProtocolMetrics::default();
        for elapsed_us in [0, 25, 26, 10_000_000, 10_000_001] {
            metrics.record(QueryKind::Value, Duration::from_micros(elapsed_us));
        }
        let classes = metrics.latencies(QueryKind::Value).classes();
        assert_eq!((classes[0], classes[1], classes[14], classes[15]), (2, 1, 1, 1));
        assert_eq!(metrics.latencies(QueryKind::Value).total_seconds(), 20.000_052);
        assert_eq!(metrics.latencies(QueryKind::Error).classes(), [0; 16]);
    }

    #[test]
    fn gauges_count_current_objects() {
        let gauge = Arc::new(Gauge::default());
        let one = gauge.enter();
        drop(gauge.enter());
        assert_eq!((gauge.now(), gauge.total()), (1, 2));
        drop(one);
        assert_eq!((gauge.now(), gauge.total()), (0, 2));
    }
}
