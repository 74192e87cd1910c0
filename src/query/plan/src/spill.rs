//! The interface for temporary files.

use std::io::{self, Read, Seek, Write};

/// Creates temporary files for data that does not fit into memory. Injected, because the evaluator
/// does not access the disk.
pub trait SpillSpace: Send + Sync {
    /// Creates an empty file. Fails with `Unsupported` if temporary files are not available.
    fn file(&self) -> io::Result<Box<dyn SpillFile>>;

    /// Whether temporary files are available.
    fn is_available(&self) -> bool {
        true
    }
}

/// A temporary file. It is deleted when it is dropped or the process ends.
pub trait SpillFile: Read + Write + Seek + Send {}

impl<T: Read + Write + Seek + Send> SpillFile for T {}

/// No temporary files. Queries only have their memory.
#[derive(Debug)]
pub struct NoSpill;

impl SpillSpace for NoSpill {
    fn file(&self) -> io::Result<Box<dyn SpillFile>> {
        Err(io::ErrorKind::Unsupported.into())
    }

    fn is_available(&self) -> bool {
        false
    }
}
