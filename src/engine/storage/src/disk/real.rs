//! A directory of the operating system.

use std::fs::{self, File, OpenOptions, TryLockError};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::{Mutex, RwLock, RwLockReadGuard};
use photondb_seal::{FileExt, KeyRing, private};

use super::{Disk, DiskFile, FileLock, ScratchDisk, Traffic};
use crate::error::StorageError;
use crate::sealing::check_key_file;

/// Name of the lock file.
const LOCK: &str = "lock";
/// Name of the data file. A restore puts it in place last.
const DATA: &str = crate::store::DATA;
/// File descriptors held in reserve for the files of the engine.
const SPARE_DESCRIPTORS: usize = 8;

/// A directory of the operating system, locked against other processes until it is closed or dropped.
#[derive(Debug)]
pub struct RealDisk {
    directory: PathBuf,
    keys: Option<KeyRing>,
    /// Kept open, because a process without free file descriptors must still be able to sync the
    /// directory.
    handle: File,
    lock: Mutex<Option<FileLock>>,
    gate: Arc<Gate>,
    /// Closed one by one to free a descriptor when the process has none left.
    spare_descriptors: Mutex<Vec<File>>,
    is_read_only: bool,
    counts: Arc<Counts>,
}

/// Stops all access when the disk is closed, because another process may own the directory then.
#[derive(Debug, Default)]
struct Gate {
    is_closed: RwLock<bool>,
}

impl Gate {
    /// The disk stays open until the result is dropped.
    fn enter(&self) -> io::Result<RwLockReadGuard<'_, bool>> {
        let is_closed = self.is_closed.read();
        if *is_closed { Err(io::Error::other("the database is closed")) } else { Ok(is_closed) }
    }
}

/// Bytes read from and written to all files.
#[derive(Debug, Default)]
struct Counts {
    read: AtomicU64,
    written: AtomicU64,
}

impl RealDisk {
    /// The folder in a data directory in which a restore works. While it exists and the data file
    /// does not, the restore is incomplete.
    pub const RESTORING: &str = "restoring";

    /// Opens and locks an existing directory.
    pub fn open_existing(directory: impl AsRef<Path>, keys: Option<&KeyRing>) -> Result<Self, StorageError> {
        let name = directory.as_ref().display().to_string();
        fs::metadata(&directory).map_err(|error| StorageError::io(&name, "open", error))?;
        Self::open(directory, keys)
    }

    /// Opens a directory and locks it. Creates it if it does not exist. Refuses a directory with an
    /// unfinished restore. An engine encrypts what it stores there with `keys`, if there are some.
    pub fn open(directory: impl AsRef<Path>, keys: Option<&KeyRing>) -> Result<Self, StorageError> {
        let disk = Self::open_to_fill(directory, keys)?;
        if disk.directory.join(Self::RESTORING).is_dir() && !disk.directory.join(DATA).exists() {
            return Err(StorageError::Unfinished { directory: disk.directory.display().to_string() });
        }
        Ok(disk)
    }

    /// Like [`RealDisk::open`], for a restore, which fills the directory.
    pub fn open_to_fill(directory: impl AsRef<Path>, keys: Option<&KeyRing>) -> Result<Self, StorageError> {
        let directory = directory.as_ref();
        let name = directory.display().to_string();
        check_key_file(keys, directory)?;
        create_directory(directory).map_err(|error| StorageError::io(&name, "create", error))?;
        let lock = private::file_options(directory)
            .read(true)
            .create(true)
            .truncate(false)
            .open(directory.join(LOCK))
            .map_err(|error| StorageError::io(LOCK, "open", error))?;
        Self::locked(directory, keys, Some(lock), false)
    }

    /// Opens a directory for a check. If it cannot be written to, such as a mounted snapshot, it is
    /// opened for reading, and changes stay in memory.
    pub fn open_to_check(
        directory: impl AsRef<Path>,
        keys: Option<&KeyRing>,
    ) -> Result<Arc<dyn Disk>, StorageError> {
        let directory = directory.as_ref();
        match Self::open_existing(directory, keys) {
            Err(StorageError::Io { file, source, .. }) if file == LOCK && is_not_writable(&source) => {}
            other => return Ok(Arc::new(other?)),
        }
        let lock = match File::open(directory.join(LOCK)) {
            Ok(lock) => Some(lock),
            // A copy without the lock file, so no server has it open.
            Err(error) if error.kind() == io::ErrorKind::NotFound => None,
            Err(error) => return Err(StorageError::io(LOCK, "open", error)),
        };
        Ok(Arc::new(ScratchDisk::new(Arc::new(Self::locked(directory, keys, lock, true)?))))
    }

    /// Opens a directory that must not change. All changes stay in memory.
    pub fn open_unchanged(
        directory: impl AsRef<Path>,
        keys: Option<&KeyRing>,
    ) -> Result<Arc<dyn Disk>, StorageError> {
        Ok(Arc::new(ScratchDisk::new(Self::open_to_check(directory, keys)?)))
    }

    pub(crate) fn locked(
        directory: &Path,
        keys: Option<&KeyRing>,
        lock: Option<File>,
        is_read_only: bool,
    ) -> Result<Self, StorageError> {
        let name = directory.display().to_string();
        let lock = match lock.map(FileLock::acquire).transpose() {
            Ok(lock) => lock,
            Err(TryLockError::WouldBlock) => return Err(StorageError::Locked { directory: name }),
            Err(TryLockError::Error(error)) => return Err(StorageError::io(LOCK, "lock", error)),
        };
        let handle = File::open(directory).map_err(|error| StorageError::io(&name, "open", error))?;
        let disk = Self {
            directory: directory.to_path_buf(),
            keys: keys.cloned(),
            handle,
            lock: Mutex::new(lock),
            gate: Arc::default(),
            spare_descriptors: Mutex::default(),
            is_read_only,
            counts: Arc::default(),
        };
        disk.keep_descriptors();
        Ok(disk)
    }

    /// Opens a file. If the process has no free descriptor, one from the reserve is closed first.
    fn file(&self, name: &str, options: &OpenOptions) -> io::Result<Arc<dyn DiskFile>> {
        let _open = self.gate.enter()?;
        let path = self.directory.join(name);
        loop {
            match options.open(&path) {
                Ok(file) => {
                    self.keep_descriptors();
                    return Ok(Arc::new(RealFile {
                        file,
                        counts: Arc::clone(&self.counts),
                        gate: Arc::clone(&self.gate),
                    }));
                }
                Err(error) if !is_out_of_descriptors(&error) => return Err(error),
                // Another thread may take the freed descriptor, so try again until the reserve is
                // empty.
                Err(error) => drop(self.spare_descriptors.lock().pop().ok_or(error)?),
            }
        }
    }

    fn keep_descriptors(&self) {
        let mut spare = self.spare_descriptors.lock();
        while spare.len() < SPARE_DESCRIPTORS
            && let Ok(descriptor) = self.handle.try_clone()
        {
            spare.push(descriptor);
        }
    }
}

#[cfg(unix)]
impl super::DiskSpace {
    /// The space of the disk that contains a directory, if it is known.
    pub fn measure(directory: &Path) -> Option<Self> {
        Self::from_statistics(&rustix::fs::statvfs(directory).ok()?)
    }

    fn from_statistics(statistics: &rustix::fs::StatVfs) -> Option<Self> {
        let bytes = |blocks: u64| blocks.saturating_mul(statistics.f_frsize);
        // File systems without a fixed size report no blocks.
        (statistics.f_blocks > 0).then(|| Self {
            available_bytes: bytes(statistics.f_bavail),
            total_bytes: bytes(statistics.f_blocks),
        })
    }
}

/// Creates a private directory and its missing parents, durably.
pub fn create_directory(directory: &Path) -> io::Result<()> {
    let missing: Vec<&Path> =
        directory.ancestors().take_while(|path| !path.as_os_str().is_empty() && !path.exists()).collect();
    private::create_directories(directory)?;
    for created in missing {
        let parent = created.parent().filter(|path| !path.as_os_str().is_empty());
        match File::open(parent.unwrap_or(Path::new("."))) {
            Ok(parent) => parent.sync_all()?,
            Err(error) if error.kind() == io::ErrorKind::PermissionDenied => {
                tracing::debug!(directory = %created.display(), "its parent cannot be read, nor synced");
            }
            Err(error) => return Err(error),
        }
    }
    Ok(())
}

fn is_not_writable(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::ReadOnlyFilesystem | io::ErrorKind::PermissionDenied)
}

/// Whether the process or the system has no free file descriptor.
fn is_out_of_descriptors(error: &io::Error) -> bool {
    cfg_select! {
        unix => {
            use rustix::io::Errno;
            matches!(Errno::from_io_error(error), Some(Errno::MFILE | Errno::NFILE))
        }
        _ => { error.kind() == io::ErrorKind::QuotaExceeded }
    }
}

impl Disk for RealDisk {
    fn keys(&self) -> Option<&KeyRing> {
        self.keys.as_ref()
    }

    fn open(&self, name: &str) -> io::Result<Arc<dyn DiskFile>> {
        self.file(name, OpenOptions::new().read(true).write(!self.is_read_only))
    }

    fn create(&self, name: &str) -> io::Result<Arc<dyn DiskFile>> {
        self.file(name, private::file_options(&self.directory).read(true).create(true).truncate(true))
    }

    fn list(&self) -> io::Result<Vec<String>> {
        let mut names = Vec::new();
        for entry in fs::read_dir(&self.directory)? {
            let entry = entry?;
            if entry.file_type()?.is_file()
                && let Ok(name) = entry.file_name().into_string()
                && name != LOCK
            {
                names.push(name);
            }
        }
        Ok(names)
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        let _open = self.gate.enter()?;
        fs::remove_file(self.directory.join(name))
    }

    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        let _open = self.gate.enter()?;
        fs::rename(self.directory.join(from), self.directory.join(to))
    }

    fn sync_directory(&self) -> io::Result<()> {
        self.handle.sync_all()
    }

    #[cfg(unix)]
    fn space(&self) -> Option<super::DiskSpace> {
        super::DiskSpace::from_statistics(&rustix::fs::fstatvfs(&self.handle).ok()?)
    }

    fn traffic(&self) -> Traffic {
        let get = |count: &AtomicU64| count.load(Ordering::Relaxed);
        Traffic { read_bytes: get(&self.counts.read), written_bytes: get(&self.counts.written) }
    }

    fn close(&self) {
        *self.gate.is_closed.write() = true;
        *self.lock.lock() = None;
    }
}

#[derive(Debug)]
struct RealFile {
    file: File,
    counts: Arc<Counts>,
    gate: Arc<Gate>,
}

impl DiskFile for RealFile {
    fn read_exact_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<()> {
        let _open = self.gate.enter()?;
        self.counts.read.fetch_add(buffer.len() as u64, Ordering::Relaxed);
        self.file.read_exact_at(buffer, offset)
    }

    #[cfg(target_os = "linux")]
    fn read_from_memory(&self, buffer: &mut [u8], offset: u64) -> bool {
        use rustix::io::{ReadWriteFlags, preadv2};
        let Ok(_open) = self.gate.enter() else { return false };
        let length = buffer.len();
        // The read is short if only the first pages are in memory, and some file systems refuse the flag.
        let read = preadv2(&self.file, &mut [io::IoSliceMut::new(buffer)], offset, ReadWriteFlags::NOWAIT);
        self.counts.read.fetch_add(read.unwrap_or(0) as u64, Ordering::Relaxed);
        read == Ok(length)
    }

    fn write_all_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        let _open = self.gate.enter()?;
        self.counts.written.fetch_add(bytes.len() as u64, Ordering::Relaxed);
        self.file.write_all_at(bytes, offset)
    }

    fn sync(&self) -> io::Result<()> {
        self.file.sync_data()
    }

    fn length(&self) -> io::Result<u64> {
        Ok(self.file.metadata()?.len())
    }

    fn allocated_bytes(&self) -> io::Result<u64> {
        // POSIX leaves the unit open, but Linux and the BSDs count in 512 bytes.
        cfg_select! {
            unix => Ok(std::os::unix::fs::MetadataExt::blocks(&self.file.metadata()?) * 512),
            _ => self.length(),
        }
    }

    fn set_length(&self, length: u64) -> io::Result<()> {
        let _open = self.gate.enter()?;
        self.file.set_len(length)
    }

    #[cfg(target_os = "linux")]
    fn punch_hole(&self, offset: u64, length: u64) -> io::Result<()> {
        use rustix::fs::{FallocateFlags, fallocate};
        use rustix::io::Errno;
        let _open = self.gate.enter()?;
        let flags = FallocateFlags::PUNCH_HOLE | FallocateFlags::KEEP_SIZE;
        match fallocate(&self.file, flags, offset, length) {
            Ok(()) | Err(Errno::OPNOTSUPP | Errno::NOSYS) => Ok(()),
            Err(error) => Err(error.into()),
        }
    }

    #[cfg(not(target_os = "linux"))]
    fn punch_hole(&self, _offset: u64, _length: u64) -> io::Result<()> {
        Ok(())
    }
}
