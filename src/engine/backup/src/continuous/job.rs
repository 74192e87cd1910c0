//! The work of a continuous backup that can take long: bases, listings and cleanups.

use std::io::BufReader;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use photondb_storage::LogMark;

use super::cleanup::{Cleanup, Listing, StoredFile};
use crate::error::BackupError;
use crate::header::{FileHeader, HEADER_BYTES};
use crate::name::TimelineName;
use crate::reader::BackupReader;
use crate::remote::{RemoteFile, RemoteReader};
use crate::store::BackupStore;
use crate::stream::{BackupStream, StoredReader};

/// Work that runs beside the [`LogShipper`](super::LogShipper), which gets its result.
pub struct Job {
    pub(super) store: Arc<dyn BackupStore>,
    pub(super) work: Work,
}

pub(super) enum Work {
    Base(TimelineName, Box<BackupStream>),
    /// All files up to this mark were sent before.
    List(LogMark),
    Cleanup(Cleanup),
}

/// What a [`Job`] has achieved.
pub struct JobResult(pub(super) Outcome);

pub(super) enum Outcome {
    Base(TimelineName, Result<(), BackupError>),
    List(LogMark, Result<Listing, BackupError>),
    Cleanup(Result<(), BackupError>),
}

impl Job {
    /// Blocks until it is done, or until `is_cancelled` returns `true`.
    pub fn run(self, is_cancelled: &dyn Fn() -> bool) -> JobResult {
        let store = &self.store;
        JobResult(match self.work {
            Work::Base(name, stream) => Outcome::Base(name, send(store, name, *stream, is_cancelled)),
            Work::List(end) => Outcome::List(end, list(store)),
            Work::Cleanup(cleanup) => Outcome::Cleanup(clean_up(store, &cleanup, is_cancelled)),
        })
    }
}

pub(super) fn list(store: &Arc<dyn BackupStore>) -> Result<Listing, BackupError> {
    store.list().map(Listing::new).map_err(BackupError::io("list", Path::new(store.address())))
}

pub(super) fn send(
    store: &Arc<dyn BackupStore>,
    name: TimelineName,
    mut stream: BackupStream,
    is_cancelled: &dyn Fn() -> bool,
) -> Result<(), BackupError> {
    let failed = |error| BackupError::io("write to", Path::new(store.address()))(error);
    let mut upload = store.create(&name.to_string()).map_err(failed)?;
    while let Some(piece) = stream.next_piece()? {
        check(is_cancelled)?;
        upload.write(&piece).map_err(failed)?;
    }
    upload.finish().map_err(failed)
}

fn clean_up(
    store: &Arc<dyn BackupStore>,
    cleanup: &Cleanup,
    is_cancelled: &dyn Fn() -> bool,
) -> Result<(), BackupError> {
    // Oldest first: if this is interrupted, what remains does not look like the end of a chain.
    let remove = |names: &[String]| {
        names.iter().try_for_each(|name| {
            check(is_cancelled)?;
            store.remove(name).map_err(BackupError::io("remove", &path(store, name)))
        })
    };
    remove(&cleanup.superseded)?;
    if let Some((oldest_kept, expired)) = &cleanup.expired {
        let mut reader = read(store, oldest_kept)?;
        while reader.next_item()?.is_some() {
            check(is_cancelled)?;
        }
        remove(expired)?;
    }
    cleanup.merges.iter().try_for_each(|run| merge(store, run, is_cancelled))
}

/// Writes one increment with the records of several. It takes the place of the last one in the order of files.
fn merge(
    store: &Arc<dyn BackupStore>,
    run: &[StoredFile],
    is_cancelled: &dyn Fn() -> bool,
) -> Result<(), BackupError> {
    let (Some(first), Some(last)) = (run.first(), run.last()) else { return Ok(()) };
    let name = TimelineName { start: first.name.start, ..last.name };
    let head = StoredFile { bytes: last.bytes.min(HEADER_BYTES as u64), ..*last };
    let items = name.end.position.0 - name.start.position.0;
    let header = FileHeader { start: name.start, items, ..*read(store, &head)?.header() };
    let source = Arc::clone(store);
    let readers = Vec::from(run).into_iter().map(move |file| read(&source, &file));
    send(store, name, BackupStream::merged(header, Box::new(readers)), is_cancelled)
}

/// Opens a file, and checks that it is what its name says.
fn read(store: &Arc<dyn BackupStore>, file: &StoredFile) -> Result<StoredReader, BackupError> {
    let name = file.name.to_string();
    let remote = RemoteFile { directory: Arc::clone(store) as _, name: name.clone() };
    let reader = BackupReader::open(&name, BufReader::new(RemoteReader::new(remote, 0..file.bytes)))?;
    if (reader.header().start, reader.header().end) != (file.name.start, file.name.end) {
        return Err(BackupError::damaged(&name, 0, "the header does not match the name"));
    }
    Ok(reader)
}

fn path(store: &Arc<dyn BackupStore>, name: &str) -> PathBuf {
    Path::new(store.address()).join(name)
}

fn check(is_cancelled: &dyn Fn() -> bool) -> Result<(), BackupError> {
    if is_cancelled() { Err(BackupError::Cancelled) } else { Ok(()) }
}
