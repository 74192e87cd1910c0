//! Files for future segments, created before they are needed.
//!
//! A spare file has a durable header and becomes a segment by being renamed. Files of old segments
//! are reused: their blocks are allocated, so syncing new content does not have to update file
//! metadata.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::Mutex;

use crate::disk::{Disk, DiskFile};
use crate::error::StorageError;
use crate::log_format::SegmentHeader;
use crate::log_writer::Segment;

/// Prefix of the names of spare files.
const PREFIX: &str = "spare-";

/// A file that can become a segment.
pub(crate) struct Spare {
    pub name: String,
    pub file: Arc<dyn DiskFile>,
    pub header: SegmentHeader,
    /// Allocated length in bytes. Writes up to here do not grow the file.
    pub length: u64,
}

/// The spare files of a log.
pub(crate) struct Spares {
    disk: Arc<dyn Disk>,
    salt: Box<dyn Fn() -> u32 + Send + Sync>,
    ready: Mutex<Vec<Spare>>,
    ready_max: usize,
    next_number: AtomicU64,
}

impl Spares {
    /// Starts without spare files and removes those of an earlier process.
    pub(crate) fn new(
        disk: Arc<dyn Disk>,
        salt: Box<dyn Fn() -> u32 + Send + Sync>,
        ready_max: usize,
    ) -> Result<Self, StorageError> {
        let names = disk.list().map_err(|error| StorageError::io("directory", "list", error))?;
        for name in names.iter().filter(|name| name.starts_with(PREFIX)) {
            disk.remove(name).map_err(|error| StorageError::io(name, "remove", error))?;
        }
        Ok(Self { disk, salt, ready: Mutex::default(), ready_max, next_number: AtomicU64::new(0) })
    }

    /// Returns a file for the next segment.
    pub(crate) fn take(&self) -> Result<Spare, StorageError> {
        let ready = self.ready.lock().pop();
        ready.map_or_else(|| self.make(), Ok)
    }

    /// Creates a spare file if there is none.
    pub(crate) fn prepare(&self) -> Result<(), StorageError> {
        if self.ready.lock().is_empty() {
            let spare = self.make()?;
            self.ready.lock().push(spare);
        }
        Ok(())
    }

    /// Reuses the files of old segments, and removes those in excess of the limit. Segments are
    /// removed in the order of their positions, so a power failure in between leaves the later
    /// ones.
    pub(crate) fn take_back(&self, segments: Vec<Segment>) {
        let mut renamed = Vec::new();
        for Segment { name, file, end, .. } in segments {
            let is_wanted = self.ready.lock().len() + renamed.len() < self.ready_max;
            // Readers that still use the file must find its former content.
            let is_free = Arc::strong_count(&file) == 1;
            let spare_name = self.next_name();
            let result = if is_wanted && is_free {
                self.disk.rename(&name, &spare_name).map(|()| renamed.push((spare_name, file, end)))
            } else {
                self.disk.remove(&name)
            };
            // The next start tries again to remove it.
            if let Err(error) = result {
                tracing::warn!(file = name, %error, "could not remove a log segment");
            }
        }
        if renamed.is_empty() {
            return;
        }
        // Sync first: the file must never appear under its old name with a new header.
        let result = self.disk.sync_directory();
        for (name, file, length) in renamed {
            let ready = result.as_ref().is_ok_and(|()| self.reuse(&name, &file, length).is_ok());
            if !ready && let Err(error) = self.disk.remove(&name) {
                tracing::warn!(file = name, %error, "could not remove a spare file of the log");
            }
        }
    }

    /// Removes all spare files except `count`.
    pub(crate) fn keep(&self, count: usize) {
        let surplus = {
            let mut ready = self.ready.lock();
            let count = count.min(ready.len());
            ready.split_off(count)
        };
        for spare in surplus {
            if let Err(error) = self.disk.remove(&spare.name) {
                tracing::warn!(file = spare.name, %error, "could not remove a spare file of the log");
            }
        }
    }

    /// Whether the next segment would have to wait for its file.
    pub(crate) fn is_empty(&self) -> bool {
        self.ready.lock().is_empty()
    }

    fn next_name(&self) -> String {
        format!("{PREFIX}{}", self.next_number.fetch_add(1, Ordering::Relaxed))
    }

    fn make(&self) -> Result<Spare, StorageError> {
        let name = self.next_name();
        let file = self.disk.create(&name).map_err(|error| StorageError::io(&name, "create", error))?;
        let header = self.write_header(&name, &file)?;
        Ok(Spare { name, file, header, length: header.encode().len() as u64 })
    }

    fn reuse(&self, name: &str, file: &Arc<dyn DiskFile>, length: u64) -> Result<(), StorageError> {
        let header = self.write_header(name, file)?;
        self.ready.lock().push(Spare { name: name.to_owned(), file: file.clone(), header, length });
        Ok(())
    }

    fn write_header(&self, name: &str, file: &Arc<dyn DiskFile>) -> Result<SegmentHeader, StorageError> {
        let header = SegmentHeader::new((self.salt)(), self.disk.keys().is_some());
        file.write_all_at(&header.encode(), 0).map_err(|error| StorageError::io(name, "write", error))?;
        file.sync().map_err(|error| StorageError::io(name, "sync", error))?;
        Ok(header)
    }
}
