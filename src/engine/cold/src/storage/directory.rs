//! Files in a directory.

use std::fs::{self, File};
use std::io::{self, ErrorKind, Write};
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::path::{self, Component, Path, PathBuf};

use bytes::Bytes;
use photondb_seal::private;
use photondb_table::cold::ColdError;

use super::Storage;
use crate::error::FileError;

/// A deletion can remove an empty directory just before a file is created in it.
const CREATE_ATTEMPTS: usize = 8;

/// The directory that a path names, which must be the root or below it. A relative path starts at the root.
///
/// Symbolic links are followed: only the operator of the server can put them there.
pub fn directory_below(root: Option<&Path>, text: &str) -> Result<PathBuf, ColdError> {
    let root = root.and_then(|root| path::absolute(root).ok());
    let root =
        root.ok_or_else(|| ColdError("Storing files in a directory needs `--storage-root`.".into()))?;
    let text = text.strip_prefix("file://").unwrap_or(text);
    if text.contains("://") || text.contains('\0') {
        return Err(ColdError("Expected the path of a directory.".into()));
    }
    let path: PathBuf = root.join(text).components().collect();
    if path
        .strip_prefix(&root)
        .is_ok_and(|below| below.components().all(|part| matches!(part, Component::Normal(_))))
    {
        return Ok(path);
    }
    Err(ColdError(format!(
        "The directory `{text}` is not below the storage root `{}`. Use a relative path without `..`, or another `--storage-root`.",
        root.display()
    )))
}

pub(super) struct Directory {
    base: PathBuf,
}

impl Directory {
    pub(super) fn new(base: PathBuf) -> Self {
        Self { base }
    }

    /// Where a file is written before it gets its name.
    fn draft(&self, path: &str) -> PathBuf {
        self.base.join(format!("{path}.partial"))
    }

    /// The directories from that of a file up to the base, without the base.
    fn parents<'a>(&'a self, file: &'a Path) -> impl Iterator<Item = &'a Path> {
        file.ancestors().skip(1).take_while(|parent| *parent != self.base)
    }

    /// A file with its size.
    fn open(&self, path: &str) -> Result<(File, u64), FileError> {
        let file = if_present(File::open(self.base.join(path)))?.ok_or(FileError::Missing)?;
        let bytes = file.metadata()?.len();
        Ok((file, bytes))
    }
}

impl Storage for Directory {
    fn write(&self, path: &str, content: Bytes) -> Result<(), FileError> {
        let draft = self.draft(path);
        // The directories of the path, the base, and the parent of each new directory above them.
        let changed = self.parents(&draft).count()
            + 1
            + self.base.ancestors().take_while(|parent| !parent.exists()).count();
        let mut file = create(&draft)?;
        file.write_all(&content)?;
        file.sync_all()?;
        fs::rename(&draft, self.base.join(path))?;
        Ok(draft.ancestors().skip(1).take(changed).try_for_each(sync_directory)?)
    }

    fn read(&self, path: &str, bytes_max: usize) -> Result<Bytes, FileError> {
        let (file, bytes) = self.open(path)?;
        if bytes > bytes_max as u64 {
            Err(FileError::Damaged)
        } else {
            read_range(&file, &(0..bytes as usize))
        }
    }

    fn read_ranges(&self, path: &str, bytes: u64, ranges: &[Range<usize>]) -> Result<Vec<Bytes>, FileError> {
        let (file, actual_bytes) = self.open(path)?;
        if actual_bytes != bytes {
            return Err(FileError::Damaged);
        }
        ranges.iter().map(|range| read_range(&file, range)).collect()
    }

    fn delete(&self, path: &str) -> Result<(), FileError> {
        let file = self.base.join(path);
        if_present(fs::remove_file(self.draft(path)))?;
        if_present(fs::remove_file(&file))?;
        // The name of a directory can be that of an erased user.
        let remaining = self.parents(&file).find(|parent| if_present(fs::remove_dir(parent)).is_err());
        if_present(sync_directory(remaining.unwrap_or(&self.base)))?;
        Ok(())
    }
}

fn create(path: &Path) -> io::Result<File> {
    let attempt = || {
        private::create_subdirectories(path.parent().unwrap_or(path))?;
        private::create_file(path)
    };
    (1..CREATE_ATTEMPTS).find_map(|_| if_present(attempt()).transpose()).unwrap_or_else(attempt)
}

fn read_range(file: &File, range: &Range<usize>) -> Result<Bytes, FileError> {
    let mut buffer = vec![0; range.len()];
    file.read_exact_at(&mut buffer, range.start as u64)?;
    Ok(buffer.into())
}

fn sync_directory(path: &Path) -> io::Result<()> {
    File::open(path)?.sync_all()
}

/// `None` if the operation has failed because its path does not exist.
fn if_present<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::InvalidFilename) => Ok(None),
        result => result.map(Some),
    }
}
