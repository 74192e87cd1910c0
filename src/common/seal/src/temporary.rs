//! Temporary files, whose blocks stay on the disk after they are deleted.

use std::fs::File;
use std::io::{self, ErrorKind, Read, Seek, SeekFrom, Write};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use crate::FileExt;
use crate::key::{Key, OVERHEAD_BYTES};

/// Small, because a sort has many files open, each with two chunks in memory.
const CHUNK_BYTES: usize = 16 * 1024;
const STORED_CHUNK_BYTES: usize = CHUNK_BYTES + OVERHEAD_BYTES;

static IS_SEALING: AtomicBool = AtomicBool::new(false);

/// Seals all further temporary files of this process, which has encrypted data.
pub fn seal_temporary_files() {
    IS_SEALING.store(true, Ordering::Release);
}

/// The key for a new temporary file, if it needs one.
pub fn temporary_key() -> Option<Key> {
    IS_SEALING.load(Ordering::Acquire).then(Key::random)
}

/// A file without a name that is written at its end, and read anywhere. Clones are for reading, at positions of their own.
#[derive(Clone)]
pub struct TemporaryFile {
    file: Arc<File>,
    key: Option<Key>,
    position: u64,
    length: u64,
    /// The last chunk of a sealed file, which stays in memory.
    tail: Vec<u8>,
    /// The chunk that was read last, with its number.
    cached: Option<(u64, Vec<u8>)>,
}

impl TemporaryFile {
    /// Creates one in a folder.
    pub fn create_in(folder: &Path) -> io::Result<Self> {
        let file = Arc::new(tempfile::tempfile_in(folder)?);
        crate::private::restrict(&file, folder);
        Ok(Self { file, key: temporary_key(), position: 0, length: 0, tail: Vec::new(), cached: None })
    }

    /// The length of its content in bytes.
    pub fn length(&self) -> u64 {
        self.length
    }

    fn stored_chunks(&self) -> u64 {
        (self.length - self.tail.len() as u64) / CHUNK_BYTES as u64
    }

    fn chunk(&mut self, key: &Key, number: u64) -> io::Result<&[u8]> {
        if number == self.stored_chunks() {
            return Ok(&self.tail);
        }
        let plain = match self.cached.take() {
            Some((cached, plain)) if cached == number => plain,
            _ => {
                let mut sealed = vec![0; STORED_CHUNK_BYTES];
                self.file.read_exact_at(&mut sealed, number * STORED_CHUNK_BYTES as u64)?;
                let altered = || io::Error::new(ErrorKind::InvalidData, "a temporary file is damaged");
                key.open(&number.to_le_bytes(), &sealed).ok_or_else(altered)?
            }
        };
        Ok(&self.cached.insert((number, plain)).1)
    }

    fn append_sealed(&mut self, key: &Key, bytes: &[u8]) -> io::Result<usize> {
        if self.tail.len() == CHUNK_BYTES {
            let number = self.stored_chunks();
            let sealed = key.seal(&number.to_le_bytes(), &self.tail);
            self.file.write_all_at(&sealed, number * STORED_CHUNK_BYTES as u64)?;
            self.tail.clear();
        }
        let count = bytes.len().min(CHUNK_BYTES - self.tail.len());
        self.tail.extend_from_slice(&bytes[..count]);
        Ok(count)
    }
}

impl Write for TemporaryFile {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let count = match self.key {
            Some(key) => self.append_sealed(&key, bytes)?,
            None => self.file.write_at(bytes, self.length)?,
        };
        self.length += count as u64;
        self.position = self.length;
        Ok(count)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Read for TemporaryFile {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let position = self.position;
        let count = match self.key {
            _ if position >= self.length => 0,
            Some(key) => {
                let chunk = self.chunk(&key, position / CHUNK_BYTES as u64)?;
                (&chunk[(position % CHUNK_BYTES as u64) as usize..]).read(buffer)?
            }
            None => self.file.read_at(buffer, position)?,
        };
        self.position += count as u64;
        Ok(count)
    }
}

impl Seek for TemporaryFile {
    fn seek(&mut self, target: SeekFrom) -> io::Result<u64> {
        let position = match target {
            SeekFrom::Start(position) => Some(position),
            SeekFrom::End(distance) => self.length.checked_add_signed(distance),
            SeekFrom::Current(distance) => self.position.checked_add_signed(distance),
        };
        self.position = position.ok_or(ErrorKind::InvalidInput)?;
        Ok(self.position)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn content_is_read_at_any_position_and_is_not_on_the_disk() {
        seal_temporary_files();
        let text: Vec<u8> = (0..9000).flat_map(|number| format!("planted {number}").into_bytes()).collect();
        for length in [0, 1, CHUNK_BYTES - 1, CHUNK_BYTES, CHUNK_BYTES + 1, 3 * CHUNK_BYTES, text.len()] {
            let mut file = TemporaryFile::create_in(&std::env::temp_dir()).unwrap();
            file.write_all(&text[..length]).unwrap();
            for start in [length, length / 2, 0] {
                let mut read = Vec::new();
                file.seek(SeekFrom::End(start as i64 - length as i64)).unwrap();
                file.read_to_end(&mut read).unwrap();
                assert_eq!(read, text[start..length]);
            }
            let mut stored = Vec::new();
            (&*file.file).read_to_end(&mut stored).unwrap();
            assert!(stored.len() + CHUNK_BYTES >= length);
            assert!(!stored.windows(7).any(|bytes| bytes == b"planted"));
        }
    }
}
