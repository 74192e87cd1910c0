//! Measurements of the last day, one for each minute, for the system table `stats_history`. They are
//! kept in memory.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::{Duration, Instant, SystemTime};

use parking_lot::Mutex;
use photondb_storage::Engine;
use tokio::sync::watch;
use tokio::time::{MissedTickBehavior, interval};

use crate::context::Context;
use crate::metrics::{LATENCY_BOUNDS_US, ProtocolMetrics, QueryKind};
use crate::process::ProcessState;

/// Time between measurements.
const PERIOD: Duration = Duration::from_secs(60);
/// Number of measurements of a day.
const MEASUREMENTS_MAX: usize = 24 * 60;

const LATENCY_CLASSES: usize = LATENCY_BOUNDS_US.len() + 1;

/// A measurement. Rates and latencies are those since the previous one.
#[derive(Clone, Debug)]
pub struct Measurement {
    /// When it was taken.
    pub at: SystemTime,
    /// Completed queries per second.
    pub queries_per_second: f64,
    /// Failed queries per second.
    pub errors_per_second: f64,
    /// Records written to the log per second.
    pub commits_per_second: f64,
    /// Bytes read from the disk per second.
    pub disk_read_per_second: f64,
    /// Bytes written to the disk per second.
    pub disk_written_per_second: f64,
    /// Median time until queries returned their first result, in seconds. `None` if there were no
    /// queries.
    pub latency_median_seconds: Option<f64>,
    /// The time that 99 % of the queries did not exceed.
    pub latency_tail_seconds: Option<f64>,
    /// What exists at this time.
    pub levels: Levels,
}

/// Values that increase and decrease.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Levels {
    /// Open connections.
    pub connections: u64,
    /// Open changefeeds.
    pub feeds: u64,
    /// Memory of running queries in bytes.
    pub query_memory_bytes: u64,
    /// Size of the cache in bytes.
    pub cache_bytes: u64,
    /// Size of the data file and the log in bytes.
    pub disk_bytes: u64,
}

/// Counters that only increase.
#[derive(Clone, Copy, Debug, Default)]
struct Totals {
    /// Completed queries by their time until the first result.
    latencies: [u64; LATENCY_CLASSES],
    errors: u64,
    commits: u64,
    disk_read_bytes: u64,
    disk_written_bytes: u64,
}

/// The measurements of the last day.
#[derive(Debug, Default)]
pub struct History {
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    last: Option<(Instant, Totals)>,
    measurements: VecDeque<Measurement>,
}

/// Takes measurements until the server stops.
pub(crate) async fn measure(context: Arc<Context>, mut stopping: watch::Receiver<bool>) {
    let mut minutes = interval(PERIOD);
    minutes.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        tokio::select! {
            _ = minutes.tick() => {}
            () = async { drop(stopping.wait_for(|stop| *stop).await) } => return,
        }
        let measured = Arc::clone(&context);
        // The statistics of the engine may wait for a write to the log.
        let taken = context.workers.run(move || {
            let Some(database) = measured.backend.database() else { return };
            let (totals, levels) = read(&measured.process, database.engine.as_ref());
            measured.process.activity.history.add(Instant::now(), totals, levels);
        });
        if let Err(error) = taken.await {
            tracing::debug!(%error, "no measurement was taken");
        }
    }
}

fn read(process: &ProcessState, engine: &dyn Engine) -> (Totals, Levels) {
    let engine = process.storage_statistics(engine);
    let protocols = process.metrics.protocols();
    let sum = |count: fn(&ProtocolMetrics) -> u64| -> u64 {
        protocols.iter().map(|(_, metrics)| count(metrics)).sum()
    };
    let mut latencies = [0; LATENCY_CLASSES];
    for (protocol, kind) in
        protocols.iter().flat_map(|(_, protocol)| QueryKind::ALL.map(|kind| (protocol, kind)))
    {
        let classes = protocol.latencies(kind).classes();
        latencies.iter_mut().zip(classes).for_each(|(total, count)| *total += count);
    }
    let totals = Totals {
        latencies,
        errors: sum(|metrics| metrics.latencies(QueryKind::Error).classes().iter().sum()),
        commits: engine.commits,
        disk_read_bytes: engine.disk_read_bytes,
        disk_written_bytes: engine.disk_written_bytes,
    };
    let levels = Levels {
        connections: sum(|metrics| metrics.connections.now()),
        feeds: sum(|metrics| metrics.feeds.now()),
        query_memory_bytes: process.memory.used_bytes() as u64,
        cache_bytes: engine.cache_bytes,
        disk_bytes: engine.data_bytes + engine.log_bytes,
    };
    (totals, levels)
}

impl History {
    fn add(&self, now: Instant, totals: Totals, levels: Levels) {
        let mut state = self.state.lock();
        // Rates need two readings, so the first one is no measurement.
        let Some((earlier, before)) = state.last.replace((now, totals)) else { return };
        let seconds = now.duration_since(earlier).as_secs_f64().max(f64::EPSILON);
        let rate = |count: fn(&Totals) -> u64| count(&totals).saturating_sub(count(&before)) as f64 / seconds;
        let latencies: [u64; LATENCY_CLASSES] =
            std::array::from_fn(|class| totals.latencies[class].saturating_sub(before.latencies[class]));
        if state.measurements.len() >= MEASUREMENTS_MAX {
            state.measurements.pop_front();
        }
        state.measurements.push_back(Measurement {
            at: SystemTime::now(),
            queries_per_second: rate(|totals| totals.latencies.iter().sum()),
            errors_per_second: rate(|totals| totals.errors),
            commits_per_second: rate(|totals| totals.commits),
            disk_read_per_second: rate(|totals| totals.disk_read_bytes),
            disk_written_per_second: rate(|totals| totals.disk_written_bytes),
            latency_median_seconds: quantile(&latencies, 0.5),
            latency_tail_seconds: quantile(&latencies, 0.99),
            levels,
        });
    }

    /// Returns the measurements, the oldest first.
    pub fn measurements(&self) -> Vec<Measurement> {
        self.state.lock().measurements.iter().cloned().collect()
    }
}

/// Estimates a quantile in seconds, as if the values of a class were spread evenly over it. Above
/// the last bound, returns that bound.
fn quantile(classes: &[u64; LATENCY_CLASSES], part: f64) -> Option<f64> {
    let wanted = classes.iter().sum::<u64>() as f64 * part;
    let (mut below, mut low_us) = (0.0, 0.0);
    for (count, bound_us) in classes.iter().zip(LATENCY_BOUNDS_US) {
        let (count, bound_us) = (*count as f64, bound_us as f64);
        if count > 0.0 && below + count >= wanted {
            return Some((low_us + (bound_us - low_us) * (wanted - below) / count) / 1e6);
        }
        below += count;
        low_us = bound_us;
    }
    (wanted > 0.0).then_some(low_us / 1e6)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn totals(fast: u64, slow: u64) -> Totals {
        let mut latencies = [0; LATENCY_CLASSES];
        (latencies[0], latencies[LATENCY_CLASSES - 1]) = (fast, slow);
        Totals {
            latencies,
            errors: slow,
            commits: fast * 2,
            disk_read_bytes: 0,
            disk_written_bytes: 600 * fast,
        }
    }

    #[test]
    fn measurements_are_rates_since_the_previous_one() {
        let (history, start) = (History::default(), Instant::now());
        let levels = Levels { connections: 3, ..Levels::default() };
        history.add(start, totals(1000, 5), levels);
        assert!(history.measurements().is_empty());
        history.add(start + PERIOD, totals(1057, 8), levels);
        history.add(start + PERIOD * 2, totals(1057, 8), levels);
        let [first, second] = &history.measurements()[..] else { panic!("two measurements") };
        assert_eq!((first.queries_per_second, first.errors_per_second), (1.0, 0.05));
        assert_eq!((first.commits_per_second, first.disk_written_per_second), (1.9, 570.0));
        assert_eq!(first.levels, levels);
        assert!(first.latency_median_seconds.is_some_and(|median| median < 25e-6));
        assert_eq!(first.latency_tail_seconds, Some(10.0));
        assert_eq!((second.queries_per_second, second.latency_median_seconds), (0.0, None));
    }

    #[test]
    fn only_the_last_day_is_kept() {
        let (history, start) = (History::default(), Instant::now());
        for minute in 0..=MEASUREMENTS_MAX as u32 + 1 {
            let levels = Levels { feeds: minute.into(), ..Levels::default() };
            history.add(start + PERIOD * minute, Totals::default(), levels);
        }
        let kept = history.measurements();
        assert_eq!((kept.len(), kept[0].levels.feeds), (MEASUREMENTS_MAX, 2));
    }
}
