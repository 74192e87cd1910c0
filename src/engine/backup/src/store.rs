//! The destinations of continuous backups, and the one that is a directory.

use std::fs::{self, File};
use std::io::{self, ErrorKind, Read, Seek, SeekFrom};
use std::ops::Range;
use std::path::PathBuf;

use photondb_seal::private;
use photondb_storage::create_directory;

use crate::name::PARTIAL;
use crate::remote::RemoteDirectory;

/// A directory or an object store that receives backups. Errors contain no credentials.
pub trait BackupStore: RemoteDirectory {
    /// The names of all files, with their lengths in bytes.
    fn list(&self) -> io::Result<Vec<(String, u64)>>;

    /// Begins a file.
    fn create(&self, name: &str) -> io::Result<Box<dyn Upload + '_>>;

    /// Removes a file if it exists.
    fn remove(&self, name: &str) -> io::Result<()>;
}

/// A file that is being written. If it is dropped, the file never appears.
pub trait Upload {
    /// Appends bytes.
    fn write(&mut self, bytes: &[u8]) -> io::Result<()>;

    /// Makes the file durable, and lets it appear completely.
    fn finish(self: Box<Self>) -> io::Result<()>;
}

/// A directory of this machine. Only listing creates it, so files are not added to one that has lost the earlier ones.
#[derive(Debug)]
pub struct DirectoryStore {
    directory: PathBuf,
    address: String,
}

struct FileUpload<'a> {
    store: &'a DirectoryStore,
    file: File,
    length: u64,
    partial: PathBuf,
    path: PathBuf,
}

impl DirectoryStore {
    /// Does not use the disk.
    pub fn new(directory: PathBuf) -> Self {
        Self { address: directory.display().to_string(), directory }
    }
}

impl RemoteDirectory for DirectoryStore {
    fn address(&self) -> &str {
        &self.address
    }

    fn names(&self) -> io::Result<Vec<String>> {
        Ok(self.list()?.into_iter().map(|(name, _)| name).collect())
    }

    fn length(&self, name: &str) -> io::Result<u64> {
        Ok(fs::metadata(self.directory.join(name))?.len())
    }

    fn read(&self, name: &str, range: Range<u64>) -> io::Result<Vec<u8>> {
        let mut file = File::open(self.directory.join(name))?;
        file.seek(SeekFrom::Start(range.start))?;
        let mut bytes = vec![0; (range.end - range.start) as usize];
        file.read_exact(&mut bytes)?;
        Ok(bytes)
    }
}

impl BackupStore for DirectoryStore {
    fn list(&self) -> io::Result<Vec<(String, u64)>> {
        create_directory(&self.directory)?;
        let mut files = Vec::new();
        for entry in fs::read_dir(&self.directory)? {
            let entry = entry?;
            match (entry.file_name().into_string(), entry.metadata()) {
                (Ok(name), Ok(metadata)) => files.push((name, metadata.len())),
                (Ok(_), Err(error)) if error.kind() != ErrorKind::NotFound => return Err(error),
                _ => {}
            }
        }
        Ok(files)
    }

    fn create(&self, name: &str) -> io::Result<Box<dyn Upload + '_>> {
        let partial = self.directory.join(format!("{name}{PARTIAL}"));
        let file = private::create_file(&partial)?;
        Ok(Box::new(FileUpload { store: self, file, length: 0, partial, path: self.directory.join(name) }))
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        match fs::remove_file(self.directory.join(name)) {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
            result => result,
        }
    }
}

impl Upload for FileUpload<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<()> {
        crate::file::append(&mut self.file, &mut self.length, bytes)
    }

    fn finish(self: Box<Self>) -> io::Result<()> {
        self.file.sync_all()?;
        fs::rename(&self.partial, &self.path)?;
        File::open(&self.store.directory)?.sync_all()
    }
}

impl Drop for FileUpload<'_> {
    fn drop(&mut self) {
        // A finished file has been renamed already. If removing fails, the next cleanup tries again.
        fs::remove_file(&self.partial).ok();
    }
}
