//! A database on a simulated disk, with Parquet files in a temporary directory.

use std::ops::Deref;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use photondb::{Database, DatabaseOptions, Parallelism};
use photondb_base::{Cancel, TableId};
use photondb_catalog::stored_storage;
use photondb_cold::ParquetStores;
use photondb_server::cold::{ColdStatistics, ColdTier, Moved};
use photondb_server::database::local_tables;
use photondb_storage::{Engine, SimulatedDisk};
use photondb_table::ColumnOptions;
use photondb_table::cold::Storages;
use tempfile::TempDir;

use crate::columns::subject::{ON, PATIENT, Subject};

pub struct Tiered {
    subject: Subject,
    pub tier: Arc<ColdTier>,
    pub disk: SimulatedDisk,
    pub root: TempDir,
}

/// Opens a database whose metadata is on the disk, too. It shares the column cache of the subject's tables.
pub fn open(disk: SimulatedDisk, root: &Path, options: &DatabaseOptions, columns: ColumnOptions) -> Subject {
    let subject = Subject::on_disk(disk, options, columns);
    let stores = Arc::new(ParquetStores::default());
    Storages::attach(subject.engine.snapshot().as_ref(), stores, Some(root.into()), stored_storage);
    Subject { database: Database::open_on(subject.engine.clone(), options, local_tables).unwrap(), ..subject }
}

pub fn tier_of(database: &Database) -> Arc<ColdTier> {
    Arc::clone(&database.server_context().backend.database().unwrap().cold)
}

impl Tiered {
    pub fn open(disk: SimulatedDisk, root: TempDir, columns: ColumnOptions) -> Self {
        let parallelism = Parallelism { rows_min: 1, threads: 2 };
        let options =
            DatabaseOptions { parallelism, transaction_limits: PATIENT, ..DatabaseOptions::in_memory() };
        let subject = open(disk.clone(), root.path(), &options, columns);
        Self { tier: tier_of(&subject.database), subject, disk, root }
    }

    /// A database with the empty table `t`, which is flushed on request.
    pub fn with_table(columns: ColumnOptions) -> Self {
        let tiered = Self::open(SimulatedDisk::new(), TempDir::new().unwrap(), columns);
        tiered.run("r.tableCreate('t')");
        tiered.set_policy("{}");
        tiered
    }

    /// The same with some hot documents.
    pub fn with_rows(count: u32) -> Self {
        let tiered = Self::with_table(ON);
        tiered.insert(0, count);
        tiered
    }

    pub fn insert(&self, start: u32, end: u32) {
        self.write(&format!(
            "r.table('t').insert(r.range({start}, {end}).map(id => ({{id: id, n: id.mod(10)}})))"
        ));
    }

    /// Runs a write that must change something.
    pub fn write(&self, text: &str) {
        let summary = self.run(text);
        let has = |name| summary.get(name) != Some(0.into());
        assert!(
            !has("errors") && ["inserted", "replaced", "deleted"].into_iter().any(has),
            "{text}: {summary:?}"
        );
    }

    pub fn json(&self, text: &str) -> String {
        self.answer(text, "{}")
    }

    pub fn set_policy(&self, policy: &str) {
        self.write(&format!("r.table('t').config().update({{cold: r.literal({policy})}})"));
    }

    pub fn table(&self) -> TableId {
        self.database.state().table("test", "t").unwrap().id
    }

    pub fn flush(&self) -> Moved {
        self.tier.flush(self.table(), &Cancel::default()).unwrap()
    }

    pub fn compact(&self) -> Moved {
        self.tier.compact(self.table(), &Cancel::default()).unwrap()
    }

    pub fn statistics(&self) -> ColdStatistics {
        self.tier.statistics(self.table()).unwrap()
    }

    pub fn files(&self) -> Vec<PathBuf> {
        files_below(self.root.path())
    }
}

impl Deref for Tiered {
    type Target = Subject;

    fn deref(&self) -> &Subject {
        &self.subject
    }
}

/// The files at any depth, in order. Those that are being deleted may be left out.
pub fn files_below(directory: &Path) -> Vec<PathBuf> {
    let entries = std::fs::read_dir(directory).into_iter().flatten().flatten().map(|entry| entry.path());
    let mut files: Vec<_> =
        entries.flat_map(|path| if path.is_file() { vec![path] } else { files_below(&path) }).collect();
    files.sort();
    files
}

#[track_caller]
pub fn eventually(mut condition: impl FnMut() -> bool) {
    let deadline = Instant::now() + Duration::from_secs(60);
    while !condition() {
        assert!(Instant::now() < deadline, "the background thread has not done its work");
        std::thread::sleep(Duration::from_millis(10));
    }
}
