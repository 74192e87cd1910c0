//! The work of a continuous backup that can take long: bases, listings and cleanups.

use std::io::{self, Read};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use photondb_storage::LogMark;

use super::cleanup::{Cleanup, Listing, StoredFile};
use crate::error::BackupError;
use crate::header::{FileHeader, HEADER_BYTES};
use crate::merge::Merge;
use crate::name::TimelineName;
use crate::reader::BackupReader;
use crate::remote::{RemoteFile, RemoteReader};
use crate::store::BackupStore;
use crate::stream::BackupStream;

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
    let failed = write_error(store);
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
        let mut reader = BackupReader::open(&oldest_kept.name.to_string(), open(store, oldest_kept))?;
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
    let (Some(first), Some((last, earlier))) = (run.first(), run.split_last()) else { return Ok(()) };
    let name = TimelineName { start: first.name.start, ..last.name };
    let items = name.end.position.0 - name.start.position.0;
    let last_file = read(store, last)?;
    let header = FileHeader { start: name.start, items, ..header_of(last, &last_file)? }.encode();
    let mut merge = Merge::new(&header);
    let failed = write_error(store);
    let mut upload = store.create(&name.to_string()).map_err(failed)?;
    upload.write(&header).map_err(failed)?;
    for file in earlier {
        check(is_cancelled)?;
        let bytes = read(store, file)?;
        header_of(file, &bytes)?;
        upload.write(&merge.add(&file.name.to_string(), &bytes)?).map_err(failed)?;
    }
    upload.write(&merge.add(&last.name.to_string(), &last_file)?).map_err(failed)?;
    upload.write(&merge.finish()).map_err(failed)?;
    upload.finish().map_err(failed)
}

fn open(store: &Arc<dyn BackupStore>, file: &StoredFile) -> RemoteReader {
    let remote = RemoteFile { directory: Arc::clone(store) as _, name: file.name.to_string() };
    RemoteReader::new(remote, 0..file.bytes)
}

/// All bytes of a small file.
fn read(store: &Arc<dyn BackupStore>, file: &StoredFile) -> Result<Vec<u8>, BackupError> {
    let mut bytes = Vec::with_capacity(file.bytes as usize);
    let read = open(store, file).read_to_end(&mut bytes);
    read.map_err(BackupError::io("read", &path(store, &file.name.to_string())))?;
    Ok(bytes)
}

/// The header of a file, which must be what its name says.
fn header_of(file: &StoredFile, bytes: &[u8]) -> Result<FileHeader, BackupError> {
    let name = file.name.to_string();
    let (header, _) = FileHeader::decode(&name, bytes.get(..HEADER_BYTES).unwrap_or_default())?;
    if (header.start, header.end) != (file.name.start, file.name.end) {
        return Err(BackupError::damaged(&name, 0, "the header does not match the name"));
    }
    Ok(header)
}

fn write_error(store: &Arc<dyn BackupStore>) -> impl Fn(io::Error) -> BackupError + Copy {
    |error| BackupError::io("write to", Path::new(store.address()))(error)
}

fn path(store: &Arc<dyn BackupStore>, name: &str) -> PathBuf {
    Path::new(store.address()).join(name)
}

fn check(is_cancelled: &dyn Fn() -> bool) -> Result<(), BackupError> {
    if is_cancelled() { Err(BackupError::Cancelled) } else { Ok(()) }
}
