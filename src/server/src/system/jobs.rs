//! `jobs`: running queries, open transactions, builds of indexes and views, backfills, moves and timers. Deleting the row of a
//! query or a transaction ends it.

use std::sync::Arc;

use photondb_base::TableId;
use photondb_base::{IdentifierFormat, inline_budget};
use photondb_catalog::State;
use photondb_catalog::{Permission, Scope};
use photondb_datum::Datum;
use photondb_exec::{SystemWrite, TransactionStatus};
use photondb_reql::{Query, ReqlError, decode_query};
use photondb_system::ViewStatus;
use photondb_table::IndexLayout;
use uuid::Uuid;

use super::groups::{MOVE, REPLICA_MOVE, describe_move, describe_replica_move};
use super::{Sources, SystemTable, database_label, number, table_label};
use crate::disclosure::{RecordedQuery, restrict};
use crate::jobs::Job;
use crate::peers::BackfillJob;

/// Maximum length of a query's text in characters.
const QUERY_TEXT_MAX: usize = 1000;
/// Larger queries are not decoded again, because no limit would count the memory for that.
const WIRE_BYTES_MAX: usize = 2 * 1024 * 1024;

pub(super) struct JobsTable(pub(super) Arc<Sources>);

impl SystemTable for JobsTable {
    fn name(&self) -> &'static str {
        "jobs"
    }

    fn changes_without_writes(&self) -> bool {
        true
    }

    fn rows(&self, format: IdentifierFormat) -> Result<Vec<Datum>, ReqlError> {
        self.0.rows_of_all(self, format)
    }

    fn own_rows(&self, format: IdentifierFormat) -> Result<Vec<Datum>, ReqlError> {
        // The query that reads this table is a job, too. Only queries on worker threads are listed, so
        // it starts again on one, and this result is discarded.
        if inline_budget::before_waiting().is_err() {
            return Ok(Vec::new());
        }
        let servers = Datum::array([self.0.server_label(format)]);
        let queries = self.0.process.jobs.list();
        let mut rows: Vec<Datum> =
            queries.iter().map(|job| describe_query(job, self.0.job_id(job), servers.clone())).collect();
        rows.extend(
            self.0.transactions.list().iter().map(|open| describe_transaction(open, servers.clone())),
        );
        let state = self.0.catalog.state();
        for table in state.unsettled_tables() {
            let view = ViewStatus::read(&self.0.tables, &state, table);
            rows.extend(view.and_then(|view| view.job(&state, format, &servers)));
            // The layout also has the hidden indexes, with names such as `rule on author`.
            let is_hidden = |id| table.hidden_indexes().any(|index| index.id == id);
            let is_listed = |index: &&IndexLayout| {
                is_hidden(index.id) || table.indexes.values().any(|own| own.id == index.id)
            };
            for index in table.layout().indexes.iter().filter(|index| !index.ready).filter(is_listed) {
                let Ok(progress) = self.0.shards.index_progress(table.id, index.id) else { continue };
                // A failed index build is no job.
                if progress.ready || progress.error.is_some() {
                    continue;
                }
                let id = [Datum::from("index_construction"), Datum::string(index.id.to_string())];
                let info = Datum::object([
                    ("db", database_label(&state, table, format)),
                    ("index", Datum::String(index.name.clone())),
                    ("progress", Datum::Number(progress.fraction())),
                    ("table", table_label(table, format)),
                ]);
                rows.push(Datum::object([
                    ("duration_sec", Datum::Null),
                    ("id", Datum::array(id)),
                    ("info", info),
                    ("servers", servers.clone()),
                    ("type", Datum::from("index_construction")),
                ]));
            }
        }
        rows.extend(crate::timers::job_rows(&self.0, format, &servers));
        let peers = self.0.process.peers();
        rows.extend(
            peers
                .iter()
                .flat_map(|peers| peers.moves())
                .filter_map(|job| describe_move(&self.0, job, format)),
        );
        let replica_moves = peers.as_ref().map(|peers| peers.replica_moves()).unwrap_or_default();
        rows.extend(replica_moves.iter().filter_map(|job| describe_replica_move(&state, job, format)));
        let backfills = peers.map(|peers| peers.backfills()).unwrap_or_default();
        rows.extend(backfills.iter().filter_map(|job| describe_backfill(job, &state, format)));
        Ok(rows)
    }

    fn write(&self, write: &SystemWrite<'_>) -> Result<(), ReqlError> {
        if !write.new.is_null() {
            return Err(ReqlError::op_failed(
                "The `rethinkdb.jobs` system table only allows deletions, not inserts or updates.",
            ));
        }
        let Datum::Array(id) = write.key else { return Ok(()) };
        let number = id.get(1).as_ref().and_then(Datum::as_str).and_then(|text| Uuid::parse_str(text).ok());
        match (id.get(0).as_ref().and_then(Datum::as_str), number) {
            (Some("query"), Some(number)) => {
                let peers = self.0.process.peers();
                if !self.0.stop_query(number)
                    && let Some(peers) = peers
                {
                    peers.stop_query(number);
                }
                Ok(())
            }
            (Some("transaction"), Some(id)) => {
                self.0.transactions.terminate(id);
                Ok(())
            }
            (Some(MOVE), Some(id)) => {
                let state = self.0.catalog.state();
                let Some(table) = state.table_by_id(TableId(id.as_u128())) else { return Ok(()) };
                state
                    .check_access(write.principal, Permission::Config, Scope::Table(table.database, table.id))
                    .map_err(|error| super::refused(&error))?;
                self.0.catalog.stay_home(table, write.principal).map_err(|error| super::refused(&error))
            }
            (Some(kind), Some(_)) | (Some(kind @ REPLICA_MOVE), None) => {
                Err(ReqlError::op_failed(format!("Jobs of type `{kind}` cannot be interrupted.")))
            }
            _ => Ok(()),
        }
    }
}

impl Sources {
    /// The id under which a query of this server is listed.
    pub fn job_id(&self, job: &Job) -> Uuid {
        Uuid::from_u64_pair(self.query_prefix(), job.number)
    }
}

/// `None` if the table has been dropped.
fn describe_backfill(job: &BackfillJob, state: &State, format: IdentifierFormat) -> Option<Datum> {
    let (table, own) = (state.table_by_id(job.table)?, state.server().id);
    let [source, destination] = [job.source, own].map(|server| state.server_label(server, format));
    let info = Datum::object([
        ("db", database_label(state, table, format)),
        ("destination_server", destination.clone()),
        ("progress", Datum::Number(job.progress)),
        ("source_server", source.clone()),
        ("table", table_label(table, format)),
    ]);
    let id = Uuid::new_v5(&Uuid::from_u128(own.0), &job.table.0.to_be_bytes());
    Some(Datum::object([
        ("duration_sec", Datum::Number(job.duration.as_secs_f64())),
        ("id", Datum::array([Datum::from("backfill"), Datum::string(id.to_string())])),
        ("info", info),
        ("servers", Datum::array([destination, source])),
        ("type", Datum::from("backfill")),
    ]))
}

fn describe_transaction(open: &TransactionStatus, servers: Datum) -> Datum {
    let client = open.principal.client();
    let info = Datum::object([
        ("changes", number(open.changes)),
        ("client_address", client.map_or(Datum::Null, |client| Datum::string(client.ip().to_string()))),
        ("client_port", client.map_or(Datum::Null, |client| Datum::from(u32::from(client.port())))),
        ("idle_sec", Datum::Number(open.idle.as_secs_f64())),
        ("memory_bytes", number(open.memory_bytes as u64)),
        ("queries", number(open.queries)),
        ("user", Datum::String(open.principal.user().clone())),
    ]);
    Datum::object([
        ("duration_sec", Datum::Number(open.duration.as_secs_f64())),
        ("id", Datum::array([Datum::from("transaction"), Datum::string(open.id.to_string())])),
        ("info", info),
        ("servers", servers),
        ("type", Datum::from("transaction")),
    ])
}

fn describe_query(job: &Job, id: Uuid, servers: Datum) -> Datum {
    let query = recorded_query(job);
    let client = job.principal.client();
    let info = |text: &str| {
        Datum::object([
            ("client_address", client.map_or(Datum::Null, |client| Datum::string(client.ip().to_string()))),
            ("client_port", client.map_or(Datum::Null, |client| Datum::from(u32::from(client.port())))),
            ("memory_bytes", number(job.memory.used_bytes() as u64)),
            ("memory_peak_bytes", number(job.memory.peak_bytes() as u64)),
            ("query", Datum::from(text)),
            ("user", Datum::String(job.principal.user().clone())),
        ])
    };
    let id = [Datum::from("query"), Datum::string(id.to_string())];
    let row = Datum::object([
        ("duration_sec", Datum::Number(job.started.elapsed().as_secs_f64())),
        ("id", Datum::array(id)),
        ("info", info(&query.outline)),
        ("servers", servers),
        ("type", Datum::from("query")),
    ]);
    restrict(row, Some(job.principal.user()), Datum::object([("info", info(query.text()))]))
}

fn recorded_query(job: &Job) -> RecordedQuery {
    if job.query.len() > WIRE_BYTES_MAX {
        return RecordedQuery::large(&job.query);
    }
    match decode_query(&job.query) {
        Ok(Query::Start(query)) => RecordedQuery::new(&query, &job.query, QUERY_TEXT_MAX),
        Ok(Query::Backup(_)) => RecordedQuery::described("backup"),
        Ok(Query::Compact) => RecordedQuery::described("compact"),
        _ => RecordedQuery::of_statement(&job.query, QUERY_TEXT_MAX).unwrap_or_default(),
    }
}
