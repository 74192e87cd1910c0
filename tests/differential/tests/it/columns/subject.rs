//! A database whose column cache has other settings, and whose engine a test controls.

use std::sync::Arc;
use std::time::Duration;

use photondb::{Database, DatabaseOptions, Parallelism, RunError, TransactionLimits};
use photondb_datum::{Datum, json};
use photondb_reql::encode;
use photondb_reql::text::TextQuery;
use photondb_storage::{DiskEngine, MemoryEngine, OpenOptions, SimulatedDisk};
use photondb_table::{ColumnOptions, LocalShards, LocalShardsOptions, Shards};

pub const OFF: ColumnOptions = ColumnOptions { scan_rows_min: u64::MAX, bytes_max: None };
pub const ON: ColumnOptions = ColumnOptions { scan_rows_min: 1, bytes_max: None };
pub const TINY_BYTES: usize = 24 * 1024;
pub const TINY: ColumnOptions = ColumnOptions { scan_rows_min: 1, bytes_max: Some(TINY_BYTES) };

/// Keeps old snapshots open on a busy machine.
pub const PATIENT: TransactionLimits =
    TransactionLimits { idle_timeout: Duration::from_secs(3600), duration_max: Duration::from_secs(3600) };

pub struct Subject {
    pub database: Database,
    pub engine: Arc<DiskEngine>,
    pub tables: Arc<LocalShards>,
}

impl Subject {
    pub fn open(options: &DatabaseOptions, columns: ColumnOptions) -> Self {
        Self::on_disk(SimulatedDisk::new(), options, columns)
    }

    pub fn on_disk(disk: SimulatedDisk, options: &DatabaseOptions, columns: ColumnOptions) -> Self {
        let disk = Arc::new(disk);
        let engine =
            Arc::new(DiskEngine::open(OpenOptions { background: false, ..OpenOptions::new(disk) }).unwrap());
        let mut tables = None;
        let database = Database::open_on(Arc::new(MemoryEngine::new()), options, |_, evaluator, clock| {
            let options = LocalShardsOptions { columns, ..LocalShardsOptions::default() };
            Arc::clone(tables.insert(Arc::new(LocalShards::new(engine.clone(), evaluator, clock, options))))
        });
        Self { database: database.unwrap(), engine, tables: tables.unwrap() }
    }

    /// A database with the empty table `t`, which divides its scans.
    pub fn with_table(columns: ColumnOptions) -> Self {
        let parallelism = Parallelism { rows_min: 1, threads: 2 };
        let options =
            DatabaseOptions { parallelism, transaction_limits: PATIENT, ..DatabaseOptions::in_memory() };
        let subject = Self::open(&options, columns);
        subject.run("r.tableCreate('t')");
        subject
    }

    /// The first result of a query that must succeed.
    pub fn run(&self, text: &str) -> Datum {
        self.database.run(&wire(text)).unwrap_or_else(|error| panic!("{text}: {error}")).swap_remove(0)
    }

    /// The exact results of a query with options in their wire form, or its error with the backtrace.
    pub fn answer(&self, text: &str, options: &str) -> String {
        let query = format!("[1,{},{options}]", wire(text));
        shown(self.database.query(query.as_bytes()).and_then(|rows| rows.collect()))
    }

    /// How many rows of a query have needed no document.
    pub fn served(&self, text: &str) -> u64 {
        let before = self.tables.column_statistics().rows_served;
        self.run(text);
        self.tables.column_statistics().rows_served - before
    }
}

pub fn wire(text: &str) -> String {
    let query = TextQuery::parse(text).unwrap_or_else(|error| panic!("{}", error.render(text)));
    String::from_utf8(encode(&query.ast, query.ast.root())).unwrap()
}

pub fn shown(answer: Result<Vec<Datum>, RunError>) -> String {
    match answer {
        Ok(rows) => json::to_string(&Datum::from(rows)).unwrap_or_else(|error| error.to_string()),
        Err(error) => format!("{error:?}"),
    }
}
