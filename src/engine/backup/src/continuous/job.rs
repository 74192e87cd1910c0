//! The work of a continuous backup that can take long: bases, listings and cleanups.

use std::io::{self, Read};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use photondb_seal::KeyRing;
use photondb_storage::LogMark;

use super::cleanup::{Cleanup, Listing, StoredFile};
use super::inspection::{Findings, Inspection};
use crate::error::BackupError;
use crate::header::{FileHeader, HEADER_BYTES};
use crate::merge::Merge;
use crate::name::TimelineName;
use crate::reader::BackupReader;
use crate::remote::{RemoteFile, RemoteReader};
use crate::sealed::{Blocks, KEY_END_BYTES, Sealer, fits_keys, read_error};
use crate::store::{BackupStore, Upload};
use crate::stream::BackupStream;

/// Work that runs beside the [`LogShipper`](super::LogShipper), which gets its result.
pub struct Job {
    pub(super) store: Arc<dyn BackupStore>,
    pub(super) work: Work,
    pub(super) keys: Option<KeyRing>,
}

pub(super) enum Work {
    Base(TimelineName, Box<BackupStream>),
    List(Inspection),
    Cleanup(Cleanup),
}

/// What a [`Job`] has achieved.
pub struct JobResult(pub(super) Outcome);

pub(super) enum Outcome {
    Base(TimelineName, Transfer),
    List(LogMark, Result<Findings, BackupError>),
    Cleanup(Result<(), BackupError>),
}

/// An attempt to send a file.
pub(super) struct Transfer {
    /// How much the store has taken, also if it has failed in the end.
    pub bytes: u64,
    pub result: Result<(), BackupError>,
}

impl Job {
    /// Blocks until it is done, or until `is_cancelled` returns `true`.
    pub fn run(self, is_cancelled: &dyn Fn() -> bool) -> JobResult {
        let store = &self.store;
        let keys = self.keys.as_ref();
        JobResult(match self.work {
            Work::Base(name, mut stream) => {
                Outcome::Base(name, send(store, keys, name, &mut stream, is_cancelled))
            }
            Work::List(inspection) => Outcome::List(inspection.end, inspection.run(store, is_cancelled)),
            Work::Cleanup(cleanup) => Outcome::Cleanup(clean_up(store, keys, &cleanup, is_cancelled)),
        })
    }
}

pub(super) fn list(store: &Arc<dyn BackupStore>) -> Result<Listing, BackupError> {
    store.list().map(Listing::new).map_err(BackupError::io("list", Path::new(store.address())))
}

pub(super) fn send(
    store: &Arc<dyn BackupStore>,
    keys: Option<&KeyRing>,
    name: TimelineName,
    stream: &mut BackupStream,
    is_cancelled: &dyn Fn() -> bool,
) -> Transfer {
    let failed = write_error(store);
    let mut bytes = 0;
    let result = SealedUpload::begin(store, keys, name).map_err(failed).and_then(|mut upload| {
        while let Some(piece) = stream.next_piece()? {
            check(is_cancelled)?;
            bytes += upload.write(&piece).map_err(failed)?;
        }
        upload.finish().map_err(failed)
    });
    Transfer { bytes, result }
}

fn clean_up(
    store: &Arc<dyn BackupStore>,
    keys: Option<&KeyRing>,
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
        let mut reader =
            BackupReader::open_with_keys(&oldest_kept.name.to_string(), open(store, oldest_kept), keys)?;
        while reader.next_item()?.is_some() {
            check(is_cancelled)?;
        }
        remove(expired)?;
    }
    cleanup.merges.iter().try_for_each(|run| merge(store, keys, run, is_cancelled))
}

/// Writes one increment with the records of several. It takes the place of the last one in the order of files.
fn merge(
    store: &Arc<dyn BackupStore>,
    keys: Option<&KeyRing>,
    run: &[StoredFile],
    is_cancelled: &dyn Fn() -> bool,
) -> Result<(), BackupError> {
    let (Some(first), Some((last, earlier))) = (run.first(), run.split_last()) else { return Ok(()) };
    let name = TimelineName { start: first.name.start, ..last.name };
    let items = name.end.position.0 - name.start.position.0;
    let last_file = read(store, keys, last)?;
    let header = FileHeader { start: name.start, items, ..header_of(last, &last_file)? }.encode();
    let mut merge = Merge::new(&header);
    let failed = write_error(store);
    let mut upload = SealedUpload::begin(store, keys, name).map_err(failed)?;
    upload.write(&header).map_err(failed)?;
    for file in earlier {
        check(is_cancelled)?;
        let bytes = read(store, keys, file)?;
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

/// All bytes of a small file in its plain form.
fn read(
    store: &Arc<dyn BackupStore>,
    keys: Option<&KeyRing>,
    file: &StoredFile,
) -> Result<Vec<u8>, BackupError> {
    let mut bytes = Vec::with_capacity(file.bytes as usize);
    let read = open(store, file).read_to_end(&mut bytes);
    read.map_err(BackupError::io("read", &path(store, &file.name.to_string())))?;
    if keys.is_none() {
        return Ok(bytes);
    }
    let name = file.name.to_string();
    let (header, mut blocks @ Blocks::Sealed(..)) = Blocks::open(&name, bytes.as_slice(), keys)? else {
        return Err(BackupError::damaged(&name, 0, "it is plain, but continues an encrypted backup"));
    };
    let mut plain = header.to_vec();
    blocks.read_to_end(&mut plain).map_err(|error| read_error(&name, 0, error))?;
    Ok(plain)
}

/// Whether files with these keys may continue a timeline. Keys are replaced in order, so its ends decide.
pub(super) fn can_continue(
    store: &Arc<dyn BackupStore>,
    keys: Option<&KeyRing>,
    timeline: &[StoredFile],
) -> Result<bool, BackupError> {
    for file in timeline.first().into_iter().chain(timeline.last()) {
        let start = open(store, &StoredFile { bytes: file.bytes.min(KEY_END_BYTES), ..*file });
        if !fits_keys(start, keys).map_err(BackupError::io("read", &path(store, &file.name.to_string())))? {
            return Ok(false);
        }
    }
    Ok(true)
}

/// An upload that takes the pieces of a plain file.
struct SealedUpload<'a> {
    upload: Box<dyn Upload + 'a>,
    sealer: Sealer,
}

impl<'a> SealedUpload<'a> {
    fn begin(
        store: &'a Arc<dyn BackupStore>,
        keys: Option<&KeyRing>,
        name: TimelineName,
    ) -> io::Result<Self> {
        Ok(Self { upload: store.create(&name.to_string())?, sealer: Sealer::new(keys) })
    }

    /// Returns the number of bytes that the piece takes in the store.
    fn write(&mut self, piece: &[u8]) -> io::Result<u64> {
        let stored = self.sealer.stored(piece)?;
        self.upload.write(&stored)?;
        Ok(stored.len() as u64)
    }

    fn finish(self) -> io::Result<()> {
        self.upload.finish()
    }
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

pub(super) fn write_error(store: &Arc<dyn BackupStore>) -> impl Fn(io::Error) -> BackupError + Copy {
    |error| BackupError::io("write to", Path::new(store.address()))(error)
}

fn path(store: &Arc<dyn BackupStore>, name: &str) -> PathBuf {
    Path::new(store.address()).join(name)
}

pub(super) fn check(is_cancelled: &dyn Fn() -> bool) -> Result<(), BackupError> {
    if is_cancelled() { Err(BackupError::Cancelled) } else { Ok(()) }
}
