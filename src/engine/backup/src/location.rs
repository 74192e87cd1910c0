//! Where the files of a set are: in a directory, or in a tar file or a remote directory, which are read in place.

use std::collections::HashMap;
use std::fs::{self, File};
use std::io::{self, Read, Seek, SeekFrom};
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::error::BackupError;
use crate::file::name_of;
use crate::name::{FileName, IdleNote, TimelineName};
use crate::remote::{RemoteDirectory, RemoteFile, RemoteReader};

/// Block size of tar files in bytes. An empty block follows the last member.
const TAR_BLOCK_BYTES: u64 = 512;

/// The bytes of a backup file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Location {
    File(PathBuf),
    Member { archive: PathBuf, offset: u64, bytes: u64 },
    Remote(RemoteFile),
}

/// A backup file that has not been read yet.
pub(crate) struct ListedFile {
    /// For a member of an archive, its path below that of the archive.
    pub path: PathBuf,
    pub name: FileName,
    pub location: Location,
    /// The time of the newest [`IdleNote`] about its end, or 0.
    pub idle_until_ms: u64,
    /// The highest position that a later note of its timeline names, or 0.
    pub later_position: u64,
}

/// The backup files of a directory or an archive.
#[derive(Default)]
pub(crate) struct Listing {
    pub files: Vec<ListedFile>,
    /// Why further files may be missing.
    pub damage: Option<BackupError>,
}

impl Location {
    /// The number of bytes that are there.
    pub(crate) fn length(&self) -> io::Result<u64> {
        match self {
            Self::File(path) => Ok(fs::metadata(path)?.len()),
            Self::Member { archive, offset, bytes } => {
                Ok(fs::metadata(archive)?.len().saturating_sub(*offset).min(*bytes))
            }
            Self::Remote(file) => file.directory.length(&file.name),
        }
    }

    /// Opens a range of the bytes.
    pub(crate) fn open(&self, range: Range<u64>) -> io::Result<Box<dyn Read + Send + Sync>> {
        let (path, offset) = match self {
            Self::File(path) => (path, 0),
            Self::Member { archive, offset, .. } => (archive, *offset),
            Self::Remote(file) => return Ok(Box::new(RemoteReader::new(file.clone(), range))),
        };
        let mut file = File::open(path)?;
        file.seek(SeekFrom::Start(offset + range.start))?;
        Ok(Box::new(file.take(range.end.saturating_sub(range.start))))
    }
}

/// Lists a directory on another machine.
pub(crate) fn list_remote(directory: &Arc<dyn RemoteDirectory>) -> Result<Vec<ListedFile>, BackupError> {
    let path = Path::new(directory.address());
    let names = directory.names().map_err(BackupError::io("list", path))?;
    let files = names.iter().filter_map(|name| remote_file(directory, name.clone())).collect();
    Ok(with_idle_notes(files, &names))
}

fn with_idle_notes(mut files: Vec<ListedFile>, names: &[String]) -> Vec<ListedFile> {
    let mut newest = HashMap::new();
    for note in names.iter().filter_map(|name| IdleNote::parse(name)) {
        let until_ms = newest.entry((note.timeline, note.end)).or_insert(0);
        *until_ms = note.until_ms.max(*until_ms);
    }

    for file in &mut files {
        let Some(name) = TimelineName::parse(&name_of(&file.path)) else { continue };
        file.idle_until_ms = newest.get(&(name.timeline, name.end)).copied().unwrap_or(0);

        let later = newest
            .iter()
            .filter(|((timeline, _), until_ms)| *timeline == name.timeline && **until_ms > name.timestamp_ms);
        file.later_position = later.map(|((_, end), _)| end.position.0).max().unwrap_or(0);
    }
    files
}

/// A file of a directory on another machine. `None` if its name is not that of a backup.
pub(crate) fn remote_file(directory: &Arc<dyn RemoteDirectory>, name: String) -> Option<ListedFile> {
    Some(ListedFile {
        path: Path::new(directory.address()).join(&name),
        name: FileName::parse(&name)?,
        location: Location::Remote(RemoteFile { directory: Arc::clone(directory), name }),
        idle_until_ms: 0,
        later_position: 0,
    })
}

/// Lists a directory, which need not exist, or a tar file.
pub(crate) fn list(path: &Path) -> Result<Listing, BackupError> {
    if path.is_file() {
        return list_archive(path).map_err(BackupError::io("read", path));
    }
    let listed = |name: &String| {
        let path = path.join(name);
        Some(ListedFile {
            name: FileName::parse(name)?,
            location: Location::File(path.clone()),
            path,
            idle_until_ms: 0,
            later_position: 0,
        })
    };
    let names = names(path)?;
    Ok(Listing { files: with_idle_notes(names.iter().filter_map(listed).collect(), &names), damage: None })
}

fn list_archive(path: &Path) -> io::Result<Listing> {
    let file = File::open(path)?;
    let length = file.metadata()?.len();
    let mut listing = Listing::default();
    let mut names = Vec::new();
    let mut end = 0;
    let mut is_intact = true;
    for entry in tar::Archive::new(file).entries_with_seek()? {
        let Ok(entry) = entry else {
            is_intact = false;
            break;
        };
        let (offset, bytes) = (entry.raw_file_position(), entry.size());
        end = offset.saturating_add(bytes).checked_next_multiple_of(TAR_BLOCK_BYTES).unwrap_or(u64::MAX);
        let member = entry.path()?;
        names.push(name_of(&member));
        let name = FileName::parse(&name_of(&member)).filter(|_| entry.header().entry_type().is_file());
        let location = Location::Member { archive: path.to_owned(), offset, bytes };
        listing.files.extend(name.map(|name| ListedFile {
            path: path.join(member),
            name,
            location,
            idle_until_ms: 0,
            later_position: 0,
        }));
    }
    listing.files = with_idle_notes(listing.files, &names);

    // An interrupted download can end between two members.
    if !listing.files.is_empty() && (!is_intact || length.saturating_sub(end) < TAR_BLOCK_BYTES) {
        let detail = "the rest of the archive is missing or unreadable";
        listing.damage = Some(BackupError::damaged(&name_of(path), end.min(length), detail));
    }
    Ok(listing)
}

/// The names in a directory, which need not exist.
pub(crate) fn names(directory: &Path) -> Result<Vec<String>, BackupError> {
    let entries = match fs::read_dir(directory) {
        Ok(entries) => entries,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        Err(error) => return Err(BackupError::io("list", directory)(error)),
    };
    let mut names = Vec::new();
    for entry in entries {
        names.extend(entry.map_err(BackupError::io("list", directory))?.file_name().into_string());
    }
    Ok(names)
}
