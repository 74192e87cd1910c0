//! Bytes that arrive in parts, for readers that must not block while they wait.

use std::collections::VecDeque;
use std::io::{self, Read};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// A buffer between the receiver of a file and its reader. Clones share the buffer.
///
/// Reading an empty pipe fails with [`io::ErrorKind::WouldBlock`], which
/// [`FileError::is_pending`](crate::FileError::is_pending) recognises. JSON can be read in this
/// way. Tables cannot, because they are read several times.
#[derive(Clone, Default)]
pub struct Pipe(Arc<Mutex<Buffer>>);

#[derive(Default)]
struct Buffer {
    bytes: VecDeque<u8>,
    is_closed: bool,
}

impl Pipe {
    /// Appends bytes.
    pub fn push(&self, part: &[u8]) {
        self.buffer().bytes.extend(part);
    }

    /// Number of bytes that were not read yet.
    pub fn unread_bytes(&self) -> usize {
        self.buffer().bytes.len()
    }

    /// Declares that no more bytes follow.
    pub fn close(&self) {
        self.buffer().is_closed = true;
    }

    fn buffer(&self) -> MutexGuard<'_, Buffer> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Read for Pipe {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        let mut buffer = self.buffer();
        if buffer.bytes.is_empty() && !buffer.is_closed {
            return Err(io::ErrorKind::WouldBlock.into());
        }
        buffer.bytes.read(out)
    }
}
