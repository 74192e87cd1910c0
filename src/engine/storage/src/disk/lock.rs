//! The lock that keeps other processes out of a directory.

use std::fs::{File, TryLockError};

/// An exclusive lock on a file, until this is dropped.
#[derive(Debug)]
pub struct FileLock(File);

impl FileLock {
    /// Locks a file without waiting.
    pub fn acquire(file: File) -> Result<Self, TryLockError> {
        file.try_lock()?;
        Ok(Self(file))
    }
}

impl Drop for FileLock {
    /// Closing the file is not enough: a child process that another thread is starting has a copy of the descriptor,
    /// which would keep the lock until the child has loaded its program.
    fn drop(&mut self) {
        if let Err(error) = self.0.unlock() {
            tracing::warn!(%error, "a lock could not be released");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn copies_of_the_descriptor_do_not_keep_the_lock() {
        let file = tempfile::NamedTempFile::new().expect("a file");
        let open = || file.reopen().expect("opens");
        let original = open();
        let _inherited = original.try_clone().expect("a copy");
        let lock = FileLock::acquire(original).expect("free");
        assert!(matches!(FileLock::acquire(open()), Err(TryLockError::WouldBlock)));
        drop(lock);
        FileLock::acquire(open()).expect("free again");
    }
}
