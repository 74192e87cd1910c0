//! `stats_history`: the measurements of the last day.

use std::sync::Arc;

use photondb_base::IdentifierFormat;
use photondb_datum::{Datum, pseudo};
use photondb_reql::ReqlError;

use super::{Sources, SystemTable, number, time};
use crate::history::{Levels, Measurement};

pub(super) struct StatsHistory(pub(super) Arc<Sources>);

impl SystemTable for StatsHistory {
    fn name(&self) -> &'static str {
        "stats_history"
    }

    fn changes_without_writes(&self) -> bool {
        true
    }

    fn rows(&self, format: IdentifierFormat) -> Result<Vec<Datum>, ReqlError> {
        let (server, id) = (self.0.server_label(format), self.0.server_id());
        let measurements = self.0.process.activity.history.measurements();
        Ok(measurements.into_iter().map(|measurement| describe(&measurement, &server, &id)).collect())
    }
}

fn describe(measurement: &Measurement, server: &Datum, server_id: &Datum) -> Datum {
    let seconds = |value: Option<f64>| value.map_or(Datum::Null, Datum::Number);
    let Levels { connections, feeds, query_memory_bytes, cache_bytes, disk_bytes } = measurement.levels;
    let at = time(measurement.at);
    let text = at.as_object().and_then(|time| pseudo::print_iso8601(time).ok()).unwrap_or_default();
    Datum::object([
        ("cache_bytes", number(cache_bytes)),
        ("client_connections", number(connections)),
        ("commits_per_sec", Datum::Number(measurement.commits_per_second)),
        ("disk_bytes", number(disk_bytes)),
        ("disk_read_bytes_per_sec", Datum::Number(measurement.disk_read_per_second)),
        ("disk_written_bytes_per_sec", Datum::Number(measurement.disk_written_per_second)),
        ("errors_per_sec", Datum::Number(measurement.errors_per_second)),
        ("feeds", number(feeds)),
        ("id", Datum::array([Datum::string(text), server_id.clone()])),
        ("latency_median_sec", seconds(measurement.latency_median_seconds)),
        ("latency_99_percent_sec", seconds(measurement.latency_tail_seconds)),
        ("queries_per_sec", Datum::Number(measurement.queries_per_second)),
        ("query_memory_bytes", number(query_memory_bytes)),
        ("server", server.clone()),
        ("time", at),
    ])
}
