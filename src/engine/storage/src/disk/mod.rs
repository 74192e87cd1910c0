//! The disk as the engine uses it: named files in one flat directory.
//!
//! Guarantees of a disk: later reads see a write immediately. It survives the process once the call
//! has returned, and a power failure once `sync` of that file has returned. A creation, renaming or
//! removal of a file survives a power failure once `sync_directory` has returned.

mod keyed;
mod lock;
mod real;
mod scratch;
mod set_aside;
mod simulated;

use std::io;
use std::sync::Arc;

use photondb_seal::KeyRing;

pub use keyed::with_keys;
pub use lock::FileLock;
pub use real::{RealDisk, create_directory};
pub(crate) use scratch::ScratchDisk;
pub use set_aside::{SET_ASIDE_FOLDER, set_aside};
pub use simulated::{Cut, SimulatedDisk, SimulatedEvent};

/// A directory of files.
pub trait Disk: Send + Sync {
    /// Opens an existing file. Fails with `NotFound` if there is none.
    fn open(&self, name: &str) -> io::Result<Arc<dyn DiskFile>>;
    /// Creates a file, or truncates an existing one.
    fn create(&self, name: &str) -> io::Result<Arc<dyn DiskFile>>;
    /// Names of all files, in no particular order.
    fn list(&self) -> io::Result<Vec<String>>;
    /// Removes a file.
    fn remove(&self, name: &str) -> io::Result<()>;
    /// Renames a file atomically. A file that has the new name is replaced.
    fn rename(&self, from: &str, to: &str) -> io::Result<()>;
    /// Makes creations, removals and renames durable.
    fn sync_directory(&self) -> io::Result<()>;
    /// Bytes read and written so far, if the disk counts them.
    fn traffic(&self) -> Traffic {
        Traffic::default()
    }
    /// Releases the disk for other processes. Later operations, also those of open files, may fail.
    fn close(&self) {}
    /// The keys with which an engine encrypts what it stores here. Existing data must fit them.
    fn keys(&self) -> Option<&KeyRing> {
        None
    }
    /// The free and the total space, if they are known.
    fn space(&self) -> Option<DiskSpace> {
        None
    }
}

/// The space of a disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DiskSpace {
    /// What this process can still use, in bytes.
    pub available_bytes: u64,
    /// The size of the disk in bytes.
    pub total_bytes: u64,
}

/// Bytes read from and written to a disk.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Traffic {
    /// Bytes read.
    pub read_bytes: u64,
    /// Bytes written.
    pub written_bytes: u64,
}

/// One open file.
pub trait DiskFile: Send + Sync {
    /// Fills `buffer` from `offset`. Fails with `UnexpectedEof` if the file is too short.
    fn read_exact_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<()>;
    /// The same if the operating system has all these bytes in memory. Returns `false` instead of waiting or failing.
    fn read_from_memory(&self, _buffer: &mut [u8], _offset: u64) -> bool {
        false
    }
    /// Writes all of `bytes` at `offset`, growing the file as needed.
    fn write_all_at(&self, bytes: &[u8], offset: u64) -> io::Result<()>;
    /// Makes everything written so far durable, including the file's length.
    fn sync(&self) -> io::Result<()>;
    /// Length in bytes.
    fn length(&self) -> io::Result<u64>;
    /// The space that the file takes on the disk, in bytes. Holes take none.
    fn allocated_bytes(&self) -> io::Result<u64> {
        self.length()
    }
    /// Truncates the file, or extends it with zeros. `length` is in bytes.
    fn set_length(&self, length: u64) -> io::Result<()>;
    /// Returns the space of a range inside the file to the file system. Later reads of the range
    /// return zeros or the former bytes. Disks may ignore this.
    fn punch_hole(&self, offset: u64, length: u64) -> io::Result<()>;
}
