//! `photondb check`: verifies a data directory, first the files and then the documents and indexes
//! in them.

use std::io;
use std::path::Path;
use std::process::ExitCode;
use std::sync::Arc;
use std::time::{Duration, Instant};

use photondb::{CacheSize, Database, OpenError};
use photondb_base::{Cancel, SystemClock};
use photondb_catalog::{
    CheckProgress, CheckReport, Principal, incomplete_tables, may_have_partitions, stored_state,
};
use photondb_exec::StoredFunctions;
use photondb_exec::plugin::Registry;
use photondb_member::{lacking_tables, lost_logs, member_engines};
use photondb_mesh::MemberFiles;
use photondb_seal::KeyRing;
use photondb_server::cold::TierError;
use photondb_server::database::{local_tables, open_plugins};
use photondb_storage::{Disk, DiskEngine, Engine, OpenOptions, RealDisk, StorageError, accept_loss, check};
use photondb_table::{Evaluator, TableProblem, TableReport};
use thiserror::Error;

use super::violations::Violations;
use crate::data_directory;
use crate::output::counted;

/// Interval between progress messages.
const PROGRESS_PERIOD: Duration = Duration::from_secs(2);

/// Why documents and indexes cannot be checked.
#[derive(Debug, Error)]
pub enum MeaningError {
    #[error(transparent)]
    Storage(#[from] StorageError),
    #[error(transparent)]
    Catalog(#[from] photondb_catalog::CatalogError),
    #[error(transparent)]
    System(#[from] io::Error),
    #[error(transparent)]
    Open(#[from] OpenError),
    #[error(transparent)]
    Cold(#[from] TierError),
}

/// Checks a directory and prints the result. The exit code shows whether there are problems.
pub fn run(directory: &Path, keys: Option<&KeyRing>, accepts_loss: bool) -> ExitCode {
    if let Err(error) = photondb::refuse_rethinkdb_directory(directory) {
        eprintln!("photondb: {error}");
        return ExitCode::FAILURE;
    }
    if accepts_loss && let Err(error) = accept(directory, keys) {
        eprintln!("photondb: cannot change {}: {error}", directory.display());
        return ExitCode::FAILURE;
    }
    let report = match check(directory, keys) {
        Ok(report) => report,
        Err(error) => {
            eprintln!("photondb: cannot check {}: {error}", directory.display());
            if matches!(error, StorageError::Locked { .. }) {
                eprintln!("hint: a server is using this directory; stop it first");
            }
            return ExitCode::FAILURE;
        }
    };
    print_files(directory, &report);
    let problem_count = report.problem_count + check_member(directory, keys, &report);
    if problem_count > 0 {
        let problems = counted(problem_count, "problem");
        println!("{problems} found; documents and indexes were not compared.");
        return ExitCode::FAILURE;
    }
    let is_member = MemberFiles::exist(directory);
    let cache_bytes = CacheSize::Automatic.bytes();
    let checked = check_meaning(directory, keys, cache_bytes).and_then(|(report, absent)| {
        // A member must not change its data alone.
        if accepts_loss && !is_member && report.tables.iter().any(|(_, table)| lacks_cold_files(table)) {
            give_up_cold_files(directory, keys, &report)?;
            return check_meaning(directory, keys, cache_bytes);
        }
        Ok((report, absent))
    });
    match checked {
        Ok((report, absent)) => print(&report, &absent, &Violations::find(directory, keys), is_member),
        Err(error) => {
            eprintln!("photondb: cannot read the tables in {}: {error}", directory.display());
            ExitCode::FAILURE
        }
    }
}

fn print_files(directory: &Path, report: &photondb_storage::CheckReport) {
    println!(
        "{}: {} with {}, {}, {}; checkpoint at {}, log up to {}",
        directory.display(),
        counted(report.trees, "tree"),
        counted(report.entries, "entry"),
        counted(report.nodes, "node"),
        counted(report.values, "value"),
        report.checkpoint_position,
        report.log_position
    );
    for problem in &report.problems {
        println!("  {problem}");
    }
}

/// Checks what only the server of a cluster has: its Raft logs, and its replicas of groups. Returns the number of problems.
fn check_member(directory: &Path, keys: Option<&KeyRing>, root: &photondb_storage::CheckReport) -> u64 {
    let engines = match member_engines(directory) {
        Ok(engines) => engines,
        Err(error) => {
            println!("{}: {error}", directory.display());
            return 1;
        }
    };

    let mut problem_count = 0;
    for engine in &engines {
        match check(engine, keys) {
            Ok(report) => {
                print_files(engine, &report);
                problem_count += report.problem_count;
            }
            Err(error) => {
                println!("{}: {error}", engine.display());
                problem_count += 1;
            }
        }
    }
    let group_count = engines.iter().filter(|engine| engine.ends_with("data")).count();
    if group_count > 0 {
        let groups = counted(group_count as u64, "group");
        println!(
            "{groups}: only the files were checked, so the documents of partitioned tables are not counted."
        );
    }
    // The next step opens the engines, which must not touch damaged files.
    if problem_count + root.problem_count > 0 {
        return problem_count;
    }

    let problems = lost_logs(directory, keys).unwrap_or_else(|error| vec![error.to_string()]);
    for problem in &problems {
        println!("  {problem}");
    }
    problems.len() as u64
}

/// Accepts the loss of data whose log files are missing.
fn accept(directory: &Path, keys: Option<&KeyRing>) -> Result<(), StorageError> {
    let disk: Arc<dyn Disk> = Arc::new(RealDisk::open_existing(directory, keys)?);
    let position = accept_loss(&disk)?;
    println!("{}: the log ends at position {position}", directory.display());
    Ok(())
}

fn lacks_cold_files(table: &TableReport) -> bool {
    table.problems.iter().any(|problem| matches!(problem, TableProblem::ColdFile { .. }))
}

/// Deletes the documents whose cold files are missing or damaged.
fn give_up_cold_files(
    directory: &Path,
    keys: Option<&KeyRing>,
    report: &CheckReport,
) -> Result<(), MeaningError> {
    let engine = open(Arc::new(RealDisk::open_existing(directory, keys)?), CacheSize::Automatic.bytes())?;
    let database = Database::open_on(engine, &data_directory::options(directory, keys), local_tables)?;
    let cold = database.cold_tier();
    let state = database.state();
    for table in state.tiered_tables() {
        let name = format!("{}.{}", state.database_name(table), table.name);
        if !report.tables.iter().any(|(checked, found)| *checked == name && lacks_cold_files(found)) {
            continue;
        }
        if let Some(path) = cold.absent_directory(table)? {
            println!(
                "{name}: {} does not exist; mount it, or create it to give up its files",
                path.display()
            );
            continue;
        }
        let count = cold.give_up_lost_files(table, &Principal::embedded_admin(), &Cancel::default())?;
        println!("{name}: {} of lost cold files given up", counted(count, "document"));
    }
    Ok(database.close()?)
}

pub(super) fn open(disk: Arc<dyn Disk>, cache_bytes_max: u64) -> Result<Arc<dyn Engine>, StorageError> {
    // Keep the whole log, because incremental backups may need it.
    let options = OpenOptions { cache_bytes_max, log_keep_bytes: u64::MAX, ..OpenOptions::new(disk) };
    Ok(Arc::new(DiskEngine::open(options)?))
}

/// The names of the tables in a directory whose rows are in the partitions of a cluster.
pub fn tables_in_partitions(directory: &Path, keys: Option<&KeyRing>) -> Result<Vec<String>, MeaningError> {
    let engine = open(RealDisk::open_to_check(directory, keys)?, CacheSize::Automatic.bytes())?;
    let snapshot = engine.snapshot();
    if !may_have_partitions(snapshot.as_ref()) {
        return Ok(Vec::new());
    }
    Ok(lacking_tables(snapshot.as_ref(), |_| true)?)
}

/// The database and the name of each table in a restored directory that should be partitioned, and has an unfinished index.
pub fn partitions_without_indexes(
    directory: &Path,
    keys: Option<&KeyRing>,
) -> Result<Vec<(String, String)>, MeaningError> {
    let engine = open(RealDisk::open_to_check(directory, keys)?, CacheSize::Automatic.bytes())?;
    let snapshot = engine.snapshot();
    if !may_have_partitions(snapshot.as_ref()) {
        return Ok(Vec::new());
    }

    let Some(state) = stored_state(snapshot.as_ref())? else { return Ok(Vec::new()) };
    let tables = state.partitioned_tables().filter(|table| table.indexes.values().any(|index| !index.ready));
    Ok(tables.map(|table| (state.database_name(table).to_string(), table.name.to_string())).collect())
}

/// The names of tables, each with the number of its documents that only other servers of a cluster have.
pub type AbsentDocuments = Vec<(String, u64)>;

/// Compares documents and indexes. Applies the log first, like the start of a server.
pub fn check_meaning(
    directory: &Path,
    keys: Option<&KeyRing>,
    cache_bytes: u64,
) -> Result<(CheckReport, AbsentDocuments), MeaningError> {
    let engine = open(RealDisk::open_to_check(directory, keys)?, cache_bytes)?;
    photondb_server::cold::attach(engine.as_ref(), &data_directory::options(directory, keys))?;
    let plugins = open_plugins(Registry::default(), &engine)?;
    let evaluator: Arc<dyn Evaluator> =
        Arc::new(StoredFunctions::with_plugins(Arc::new(SystemClock::default()), plugins));
    let mut last_printed = Instant::now();
    let mut progress = |progress: CheckProgress<'_>| {
        if last_printed.elapsed() >= PROGRESS_PERIOD {
            last_printed = Instant::now();
            eprintln!("  {}: {} documents so far", progress.table, progress.documents);
        }
    };
    let mut absent = Vec::new();
    for table in incomplete_tables(engine.snapshot().as_ref())? {
        absent.push((table.name.clone(), table.count(engine.snapshot().as_ref())?));
    }
    // Functions of users may be deeply nested.
    std::thread::scope(|scope| {
        let thread = std::thread::Builder::new().stack_size(photondb_base::limits::THREAD_STACK_BYTES);
        let snapshot = engine.snapshot();
        let (evaluator, progress) = (&evaluator, &mut progress);
        let check =
            thread.spawn_scoped(scope, move || photondb_catalog::check(&snapshot, evaluator, progress))?;
        match check.join() {
            Ok(report) => Ok((report?, absent)),
            Err(panic) => std::panic::resume_unwind(panic),
        }
    })
}

fn print(
    report: &CheckReport,
    absent: &AbsentDocuments,
    violations: &Violations,
    is_member: bool,
) -> ExitCode {
    let sum = |of: fn(&TableReport) -> u64| -> u64 { report.tables.iter().map(|(_, table)| of(table)).sum() };
    println!(
        "{} with {} and {}",
        counted(report.tables.len() as u64, "table"),
        counted(sum(|table| table.documents), "document"),
        counted(sum(|table| table.entries), "index entry")
    );
    let unfinished = sum(|table| table.indexes_unfinished);
    if unfinished > 0 {
        println!("{} not finished; the server completes them when it starts.", counted(unfinished, "index"));
    }
    for (name, table) in &report.tables {
        for problem in &table.problems {
            println!("  {name}: {problem}");
        }
        let left = table.problem_count - table.problems.len() as u64;
        if left > 0 {
            println!("  {name}: and {} more", counted(left, "problem"));
        }
    }
    for tree in &report.trees_unowned {
        println!("  tree {} belongs to no table", tree.0);
    }
    if report.is_directory_wrong {
        println!("  the table directory does not agree with the tables");
    }
    let remedy = match is_member {
        true => "stored on other servers of the cluster",
        false => {
            "missing, which other servers of a cluster have stored. Restore a backup of that cluster, or give them up with `reconfigure({emergencyRepair: 'unsafe_rollback_or_erase'})`"
        }
    };
    for (name, count) in absent {
        println!("  {name}: {} {remedy}", counted(*count, "document"));
    }

    let mut problem_count = report.problem_count() + violations.print();
    if !is_member {
        for name in &report.tables_in_partitions {
            println!("  {name}: unreadable, because its rows were in the partitions of a cluster");
        }
        problem_count += (absent.len() + report.tables_in_partitions.len()) as u64;
    }
    match problem_count {
        0 if violations.is_incomplete() => {
            println!("No damage found, but the check is incomplete.");
            ExitCode::FAILURE
        }
        0 => {
            println!("No problems found.");
            ExitCode::SUCCESS
        }
        count => {
            println!("{} found.", counted(count, "problem"));
            ExitCode::FAILURE
        }
    }
}
