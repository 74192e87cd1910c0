//! `stats`: numbers of reads and writes, in total and per second.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use photondb_base::{IdentifierFormat, TableId};
use photondb_catalog::{ServerId, State, Table};
use photondb_datum::Datum;
use photondb_reql::ReqlError;
use photondb_storage::Statistics;
use photondb_table::TableStatistics;

use super::{Sources, SystemTable, database_label, number, table_label};

/// Minimum time over which rates are computed.
const RATE_WINDOW: Duration = Duration::from_secs(1);

/// The first part of the id of a row about a table on a server.
const TABLE_SERVER: &str = "table_server";
const READ_RATE: &str = "read_docs_per_sec";
const WRITTEN_RATE: &str = "written_docs_per_sec";

pub(super) struct Stats {
    sources: Arc<Sources>,
    rates: Mutex<HashMap<RateKey, Rate>>,
}

/// What a rate measures.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
enum RateKey {
    Queries,
    DiskRead,
    DiskWritten,
    Read(TableId),
    Written(TableId),
}

/// A counter at an earlier time, and the rate that was computed then.
struct Rate {
    at: Instant,
    total: u64,
    per_second: f64,
}

/// Numbers of rows read and written.
#[derive(Clone, Copy, Default)]
struct Traffic {
    read_total: u64,
    written_total: u64,
    read_per_second: f64,
    written_per_second: f64,
}

impl Stats {
    pub(super) fn new(sources: Arc<Sources>) -> Self {
        Self { sources, rates: Mutex::new(HashMap::new()) }
    }

    fn per_second(&self, key: RateKey, total: u64) -> f64 {
        let mut rates = self.rates.lock();
        let now = Instant::now();
        // The first rate is the average since the start.
        let uptime = self.sources.process.activity.uptime_seconds().max(RATE_WINDOW.as_secs_f64());
        let rate =
            rates.entry(key).or_insert_with(|| Rate { at: now, total, per_second: total as f64 / uptime });
        let elapsed = now.duration_since(rate.at);
        if elapsed >= RATE_WINDOW {
            rate.per_second = total.saturating_sub(rate.total) as f64 / elapsed.as_secs_f64();
            rate.at = now;
            rate.total = total;
        }
        rate.per_second
    }

    fn traffic(&self, table: TableId, statistics: &TableStatistics) -> Traffic {
        Traffic {
            read_total: statistics.rows_read,
            written_total: statistics.rows_written,
            read_per_second: self.per_second(RateKey::Read(table), statistics.rows_read),
            written_per_second: self.per_second(RateKey::Written(table), statistics.rows_written),
        }
    }

    /// Returns the numbers for all clients.
    fn client_fields(&self) -> Vec<(&'static str, Datum)> {
        let queries = self.per_second(RateKey::Queries, self.sources.process.activity.queries_total());
        let connections = self.sources.process.metrics.driver.connections.now();
        vec![
            ("client_connections", number(connections)),
            ("clients_active", number(self.sources.process.jobs.list().len() as u64)),
            ("queries_per_sec", Datum::Number(queries)),
        ]
    }

    /// The row of this server, with the numbers for all tables.
    fn server_row(&self, traffic: Traffic, format: IdentifierFormat) -> Datum {
        let mut fields = self.client_fields();
        fields.extend(traffic.rates());
        fields.push(("queries_total", number(self.sources.process.activity.queries_total())));
        fields.push(("query_memory_bytes", number(self.sources.process.memory.used_bytes() as u64)));
        fields.extend(traffic.totals());
        Datum::object([
            ("id", Datum::array([Datum::from("server"), self.sources.server_id()])),
            ("query_engine", Datum::object(fields)),
            ("server", self.sources.server_label(format)),
        ])
    }

    /// The row of a table for this server.
    fn table_server_row(
        &self,
        state: &State,
        table: &Table,
        traffic: Traffic,
        engine: &Statistics,
        format: IdentifierFormat,
    ) -> Datum {
        let id = [Datum::from(TABLE_SERVER), Datum::string(table.id.to_string()), self.sources.server_id()];
        let mut fields = traffic.rates();
        fields.extend(traffic.totals());
        Datum::object([
            ("db", database_label(state, table, format)),
            ("id", Datum::array(id)),
            ("query_engine", Datum::object(fields)),
            ("server", self.sources.server_label(format)),
            ("storage_engine", self.storage(table.id, engine)),
            ("table", table_label(table, format)),
        ])
    }

    /// The tables with what was read from them and written to them on this server, and the sum.
    fn tables<'a>(&self, state: &'a State) -> (Vec<(&'a Table, Traffic)>, Traffic) {
        let mut sum = Traffic::default();
        let mut tables = Vec::new();
        for table in state.tables() {
            // The table may have been dropped.
            let Ok(statistics) = self.sources.table_statistics(table.id) else { continue };
            let traffic = self.traffic(table.id, &statistics);
            sum.add(traffic);
            tables.push((table.as_ref(), traffic));
        }
        (tables, sum)
    }

    /// What a server without a replica of a table reads from it. The leader only adds it to the row of the table.
    fn reads_elsewhere(&self, table: &Table, traffic: Traffic) -> Datum {
        let id = [Datum::from(TABLE_SERVER), Datum::string(table.id.to_string()), self.sources.server_id()];
        Datum::object([("id", Datum::array(id)), ("query_engine", Datum::object(traffic.rates()))])
    }

    /// Returns the storage statistics of a table. The engine is shared by all tables, so some of
    /// them are estimates.
    fn storage(&self, table: TableId, engine: &Statistics) -> Datum {
        // The table may have been dropped.
        let sizes = self.sources.shards.sizes(table).unwrap_or_default();
        let space = Datum::object([
            ("data_bytes", number(engine.slot_bytes_used)),
            ("garbage_bytes", number(engine.slot_bytes_pending)),
            ("metadata_bytes", number(engine.log_bytes)),
            ("preallocated_bytes", number(engine.data_bytes.saturating_sub(engine.slot_bytes_used))),
        ]);
        let (read, written) = (engine.disk_read_bytes, engine.disk_written_bytes);
        let disk = Datum::object([
            ("read_bytes_per_sec", Datum::Number(self.per_second(RateKey::DiskRead, read))),
            ("read_bytes_total", number(read)),
            ("space_usage", space),
            ("written_bytes_per_sec", Datum::Number(self.per_second(RateKey::DiskWritten, written))),
            ("written_bytes_total", number(written)),
        ]);
        Datum::object([
            ("cache", Datum::object([("in_use_bytes", number(engine.cache_bytes))])),
            ("disk", disk),
            (
                "table",
                Datum::object([
                    ("document_bytes_estimated", number(sizes.document_bytes)),
                    ("documents", number(sizes.rows)),
                    ("index_entries", number(sizes.index_entries)),
                ]),
            ),
        ])
    }
}

impl SystemTable for Stats {
    fn name(&self) -> &'static str {
        "stats"
    }

    fn changes_without_writes(&self) -> bool {
        true
    }

    fn rows(&self, format: IdentifierFormat) -> Result<Vec<Datum>, ReqlError> {
        let state = self.sources.catalog.state();
        let (tables, sum) = self.tables(&state);
        let mut rows = vec![self.server_row(sum, format)];
        let (servers, others): (Vec<Datum>, Vec<Datum>) =
            self.sources.rows_of_peers(self.name(), format).into_iter().partition(is_server);
        rows.extend(servers);
        rows.insert(0, cluster_row(&rows));
        let mut elsewhere = Traffic::by_table(&others);
        let engine = self.sources.process.storage_statistics(self.sources.engine.as_ref());
        for (table, traffic) in tables {
            let mut of_all = traffic;
            elsewhere.remove(&table.id).into_iter().for_each(|traffic| of_all.add(traffic));
            rows.push(Datum::object([
                ("db", database_label(&state, table, format)),
                ("id", Datum::array([Datum::from("table"), Datum::string(table.id.to_string())])),
                ("query_engine", Datum::object(of_all.rates())),
                ("table", table_label(table, format)),
            ]));
            if is_placed(&state, table, state.server().id) {
                rows.push(self.table_server_row(&state, table, traffic, &engine, format));
            }
        }
        rows.extend(others.into_iter().filter(|row| row.get("storage_engine").is_some()));
        self.rates.lock().retain(|key, _| match key {
            RateKey::Queries | RateKey::DiskRead | RateKey::DiskWritten => true,
            RateKey::Read(table) | RateKey::Written(table) => state.table_by_id(*table).is_some(),
        });
        Ok(rows)
    }

    fn own_rows(&self, format: IdentifierFormat) -> Result<Vec<Datum>, ReqlError> {
        let state = self.sources.catalog.state();
        let (tables, sum) = self.tables(&state);
        let mut rows = vec![self.server_row(sum, format)];
        let engine = self.sources.process.storage_statistics(self.sources.engine.as_ref());
        rows.extend(tables.into_iter().map(|(table, traffic)| {
            match is_placed(&state, table, state.server().id) {
                true => self.table_server_row(&state, table, traffic, &engine, format),
                false => self.reads_elsewhere(table, traffic),
            }
        }));
        Ok(rows)
    }
}

/// Whether a table has a replica on a server.
fn is_placed(state: &State, table: &Table, server: ServerId) -> bool {
    state.placement(table).iter().any(|shard| shard.replicas.contains(&server))
}

fn is_server(row: &Datum) -> bool {
    let kind = row.get("id").and_then(|id| id.as_array()?.get(0));
    kind.is_some_and(|kind| kind.as_str() == Some("server"))
}

/// The sums of the rows of all servers.
fn cluster_row(servers: &[Datum]) -> Datum {
    const SUMS: [&str; 5] =
        ["client_connections", "clients_active", "queries_per_sec", READ_RATE, WRITTEN_RATE];
    let sum = |name| {
        let numbers = servers.iter().filter_map(|row| row.get("query_engine")?.get(name)?.as_number());
        (name, Datum::Number(numbers.sum()))
    };
    Datum::object([
        ("id", Datum::array([Datum::from("cluster")])),
        ("query_engine", Datum::object(SUMS.map(sum))),
    ])
}

impl Traffic {
    /// The rates in rows about tables on other servers, added up for each table.
    fn by_table(rows: &[Datum]) -> HashMap<TableId, Self> {
        let mut sums = HashMap::<TableId, Self>::new();
        for row in rows {
            let table = row.get("id").and_then(|id| TableId::parse(id.as_array()?.get(1)?.as_str()?));
            let Some(table) = table else { continue };
            let rate = |name| row.get("query_engine")?.get(name)?.as_number();
            let [read, written] = [READ_RATE, WRITTEN_RATE].map(|name| rate(name).unwrap_or_default());
            let traffic = Self { read_per_second: read, written_per_second: written, ..Self::default() };
            sums.entry(table).or_default().add(traffic);
        }
        sums
    }

    fn add(&mut self, other: Self) {
        self.read_total += other.read_total;
        self.written_total += other.written_total;
        self.read_per_second += other.read_per_second;
        self.written_per_second += other.written_per_second;
    }

    fn rates(&self) -> Vec<(&'static str, Datum)> {
        vec![
            (READ_RATE, Datum::Number(self.read_per_second)),
            (WRITTEN_RATE, Datum::Number(self.written_per_second)),
        ]
    }

    fn totals(&self) -> Vec<(&'static str, Datum)> {
        vec![("read_docs_total", number(self.read_total)), ("written_docs_total", number(self.written_total))]
    }
}
