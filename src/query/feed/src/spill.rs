//! The temporary files that all feeds share.
//!
//! Records are appended to the newest file. A file is deleted when nothing refers to its records. At the limit of disk
//! space the oldest file is deleted early, so the readers who are furthest behind lose changes, and no others.

use std::collections::VecDeque;
use std::io::{self, SeekFrom};
use std::sync::{Arc, Weak};

use bytes::Bytes;
use parking_lot::Mutex;
use photondb_plan::spill::{SpillFile, SpillSpace};

/// Size at which the next file is begun, in bytes.
const FILE_BYTES_MAX: u64 = 64 * 1024 * 1024;
/// A small limit is divided among this many files, so that deleting one loses little.
const FILES_MIN: u64 = 16;
/// Records are collected until they have this size, in bytes.
const BUFFER_BYTES: usize = 64 * 1024;

/// Returns how many bytes the files may have, given how many they have now.
pub type DiskLimit = Box<dyn Fn(u64) -> u64 + Send + Sync>;

pub(crate) struct Spill {
    space: Arc<dyn SpillSpace>,
    limit: DiskLimit,
    /// Oldest first.
    files: Mutex<VecDeque<Weak<SharedFile>>>,
}

/// `None` after it was deleted early.
type SharedFile = Mutex<Option<File>>;

struct File {
    handle: Box<dyn SpillFile>,
    /// The space that was set aside for it, in bytes.
    capacity: u64,
    written: u64,
    /// The records after the written ones.
    buffer: Vec<u8>,
}

/// A record in a temporary file.
#[derive(Clone)]
pub(crate) struct Extent {
    file: Arc<SharedFile>,
    offset: u32,
    length: u32,
}

/// A record that does not keep its file from being deleted. The default refers to none.
#[derive(Clone, Default)]
pub(crate) struct WeakExtent {
    file: Weak<SharedFile>,
    offset: u32,
    length: u32,
}

impl Spill {
    pub(crate) fn new(space: Arc<dyn SpillSpace>, limit: DiskLimit) -> Self {
        Self { space, limit, files: Mutex::default() }
    }

    /// Size of all files, in bytes.
    pub(crate) fn bytes(&self) -> u64 {
        self.files.lock().iter().map(length_of).sum()
    }

    /// Stores a record. `None` if the disk fails or has no room.
    pub(crate) fn write(&self, record: &[u8]) -> Option<Extent> {
        let length = u32::try_from(record.len()).ok()?;
        let has_room = |file: &File| file.length() + u64::from(length) <= file.capacity;

        let mut files = self.files.lock();
        let file = match files.back().and_then(Weak::upgrade) {
            Some(newest) if newest.lock().as_ref().is_some_and(has_room) => newest,
            _ => self.add_file(&mut files, length.into())?,
        };

        let offset = file.lock().as_mut()?.append(record).ok()?;
        Some(Extent { file, offset: u32::try_from(offset).ok()?, length })
    }

    fn add_file(&self, files: &mut VecDeque<Weak<SharedFile>>, bytes_min: u64) -> Option<Arc<SharedFile>> {
        if let Some(newest) = files.back().and_then(Weak::upgrade) {
            // While the disk refuses writes, further files would only add buffers.
            newest.lock().as_mut().map_or(Ok(()), File::flush).ok()?;
        }

        files.retain(|file| file.strong_count() > 0);
        let mut used: u64 = files.iter().map(length_of).sum();
        let limit = (self.limit)(used);
        if bytes_min > limit {
            return None;
        }
        let capacity = (limit / FILES_MIN).min(FILE_BYTES_MAX).max(bytes_min);
        let handle = self.space.file().ok()?;

        while used + capacity > limit
            && let Some(oldest) = files.pop_front()
        {
            if let Some(oldest) = oldest.upgrade() {
                *oldest.lock() = None;
            }
            used = files.iter().map(length_of).sum();
        }

        let file = Arc::new(Mutex::new(Some(File { handle, capacity, written: 0, buffer: Vec::new() })));
        files.push_back(Arc::downgrade(&file));
        Some(file)
    }
}

fn length_of(file: &Weak<SharedFile>) -> u64 {
    file.upgrade().map_or(0, |file| file.lock().as_ref().map_or(0, File::length))
}

impl File {
    fn length(&self) -> u64 {
        self.written + self.buffer.len() as u64
    }

    /// Returns the offset of the record.
    fn append(&mut self, record: &[u8]) -> io::Result<u64> {
        if self.buffer.len() >= BUFFER_BYTES {
            self.flush()?;
        }

        let offset = self.length();
        self.buffer.extend_from_slice(record);
        Ok(offset)
    }

    /// Writes the buffer. After a failure it stays readable, and the next call continues where this one has stopped.
    fn flush(&mut self) -> io::Result<()> {
        let done = self.handle.seek(SeekFrom::End(0))?.saturating_sub(self.written);
        self.handle.write_all(self.buffer.get(done as usize..).unwrap_or_default())?;
        self.written = self.length();
        self.buffer = Vec::new();
        Ok(())
    }

    fn read(&mut self, offset: u64, length: usize) -> Option<Bytes> {
        if let Some(start) = offset.checked_sub(self.written) {
            return self.buffer.get(start as usize..)?.get(..length).map(Bytes::copy_from_slice);
        }

        let mut record = vec![0; length];
        self.handle.seek(SeekFrom::Start(offset)).ok()?;
        self.handle.read_exact(&mut record).ok()?;
        Some(record.into())
    }
}

impl WeakExtent {
    pub(crate) fn upgrade(&self) -> Option<Extent> {
        let file = self.file.upgrade().filter(|file| file.lock().is_some())?;
        Some(Extent { file, offset: self.offset, length: self.length })
    }
}

impl Extent {
    pub(crate) fn downgrade(&self) -> WeakExtent {
        WeakExtent { file: Arc::downgrade(&self.file), offset: self.offset, length: self.length }
    }

    /// `None` if its file was deleted early or cannot be read.
    pub(crate) fn read(&self) -> Option<Bytes> {
        self.file.lock().as_mut()?.read(self.offset.into(), self.length as usize)
    }
}
