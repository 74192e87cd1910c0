//! Runs many files with several servers in parallel.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Mutex, PoisonError};

use photondb_test_support::{Server, SupportError};

use crate::replay::{Check, FileReport, play};
use crate::vector::VectorFile;

/// Maximum number of servers. Files that wait for changefeeds leave the processor to the others.
const SERVERS_MAX: usize = 4;
/// Creating a table in a cluster may take elections.
const CLUSTER_TIMEOUT_FACTOR: u32 = 6;

/// The results of all files.
#[derive(Debug)]
pub struct Report {
    /// The results by name.
    pub files: Vec<FileReport>,
}

/// Why the suite could not run.
#[derive(Debug, thiserror::Error)]
pub enum SuiteError {
    /// A server could not be started.
    #[error(transparent)]
    Support(#[from] SupportError),
    /// A data directory could not be created.
    #[error("creating a data directory: {0}")]
    Directory(std::io::Error),
}

impl Report {
    /// Number of checks.
    pub fn checks(&self) -> usize {
        self.files.iter().map(|file| file.checks.len()).sum()
    }

    /// Number of passed checks.
    pub fn passes(&self) -> usize {
        self.files.iter().map(FileReport::passes).sum()
    }

    /// Returns the number of identical backtraces, and of all recorded ones.
    pub fn backtraces(&self) -> (usize, usize) {
        self.agreement(|check| check.backtrace_agrees)
    }

    /// Returns the number of identical error messages, and of all that can be compared.
    pub fn messages(&self) -> (usize, usize) {
        self.agreement(|check| check.message_agrees)
    }

    fn agreement(&self, verdict: impl Fn(&Check) -> Option<bool>) -> (usize, usize) {
        let verdicts = self.files.iter().flat_map(|file| &file.checks).filter_map(verdict);
        verdicts.fold((0, 0), |(agree, all), verdict| (agree + usize::from(verdict), all + 1))
    }
}

/// Runs `files` one after the other with the server on a port.
pub fn run_on(port: u16, files: &[VectorFile]) -> Report {
    Report { files: files.iter().map(|file| play(port, file, 1)).collect() }
}

/// Runs a file with the cluster on a port, with longer time limits.
pub fn run_on_cluster(port: u16, file: &VectorFile) -> FileReport {
    play(port, file, CLUSTER_TIMEOUT_FACTOR)
}

/// Runs `files` with new servers.
pub fn run_all(files: &[VectorFile]) -> Result<Report, SuiteError> {
    // The longest files first, so that none of them runs alone at the end.
    let mut order: Vec<&VectorFile> = files.iter().collect();
    order.sort_by_key(|file| std::cmp::Reverse(file.vectors.len()));
    let next = AtomicUsize::new(0);
    let reports = Mutex::new(Vec::with_capacity(files.len()));
    std::thread::scope(|scope| {
        let workers: Vec<_> = (0..SERVERS_MAX.min(files.len()))
            .map(|_| scope.spawn(|| work(&order, &next, &reports)))
            .collect();
        workers.into_iter().try_for_each(|worker| worker.join().expect("a worker does not panic"))
    })?;
    let mut files = reports.into_inner().unwrap_or_else(PoisonError::into_inner);
    files.sort_by(|left, right| left.name.cmp(&right.name));
    Ok(Report { files })
}

fn work(
    order: &[&VectorFile],
    next: &AtomicUsize,
    reports: &Mutex<Vec<FileReport>>,
) -> Result<(), SuiteError> {
    let folder = Folder::create()?;
    let mut server = Server::start(&folder.data())?;
    while let Some(file) = order.get(next.fetch_add(1, Ordering::Relaxed)) {
        if !server.is_running() {
            eprintln!("the server died; its output:\n{}", server.output());
            server = Server::start(&folder.data())?;
        }
        let report = play(server.port(), file, 1);
        reports.lock().unwrap_or_else(PoisonError::into_inner).push(report);
    }
    Ok(())
}

/// A temporary folder for one server.
struct Folder(tempfile::TempDir);

impl Folder {
    fn create() -> Result<Self, SuiteError> {
        tempfile::tempdir().map(Self).map_err(SuiteError::Directory)
    }

    fn data(&self) -> std::path::PathBuf {
        self.0.path().join("data")
    }
}
