//! Encrypted files. Their chunks have a fixed size, so that any range can be read.

use std::ops::Range;

use bytes::Bytes;
use photondb_seal::{Key, OVERHEAD_BYTES};

use super::Storage;
use crate::error::FileError;

const CHUNK_BYTES: usize = 64 * 1024;
const STORED_CHUNK_BYTES: usize = CHUNK_BYTES + OVERHEAD_BYTES;
/// Replaces a chunk with a wrong tag. The checksums inside the file then refuse exactly the rows that need it, and a repair
/// keeps the others.
const DAMAGE: u8 = 0xa5;

/// A storage as the key of one file sees it. All sizes and ranges are those of the content.
pub(crate) struct Sealed<'a> {
    pub(crate) storage: &'a dyn Storage,
    pub(crate) key: Key,
}

impl Sealed<'_> {
    pub(crate) fn stored_bytes(content_bytes: usize) -> usize {
        content_bytes + content_bytes.div_ceil(CHUNK_BYTES) * OVERHEAD_BYTES
    }

    pub(crate) fn content_bytes(stored_bytes: usize) -> usize {
        stored_bytes.saturating_sub(stored_bytes.div_ceil(STORED_CHUNK_BYTES) * OVERHEAD_BYTES)
    }

    /// Opens the chunks from the number `first` on, of a file with so much content.
    fn open(&self, stored: &[u8], first: usize, content_bytes: usize) -> Bytes {
        let mut content = Vec::with_capacity(stored.len());
        for (chunk, number) in stored.chunks(STORED_CHUNK_BYTES).zip(first..) {
            let opened = self.key.open(context(number, content_bytes).as_flattened(), chunk);
            content.append(&mut opened.unwrap_or_else(|| vec![DAMAGE; Self::content_bytes(chunk.len())]));
        }
        content.into()
    }
}

fn context(number: usize, content_bytes: usize) -> [[u8; 8]; 2] {
    [number as u64, content_bytes as u64].map(u64::to_le_bytes)
}

impl Storage for Sealed<'_> {
    fn write(&self, path: &str, content: Bytes) -> Result<(), FileError> {
        let mut stored = Vec::with_capacity(Self::stored_bytes(content.len()));
        for (number, chunk) in content.chunks(CHUNK_BYTES).enumerate() {
            stored.append(&mut self.key.seal(context(number, content.len()).as_flattened(), chunk));
        }
        self.storage.write(path, stored.into())
    }

    fn read(&self, path: &str, bytes_max: usize) -> Result<Bytes, FileError> {
        let stored = self.storage.read(path, Self::stored_bytes(bytes_max))?;
        Ok(self.open(&stored, 0, Self::content_bytes(stored.len())))
    }

    fn read_ranges(&self, path: &str, bytes: u64, ranges: &[Range<usize>]) -> Result<Vec<Bytes>, FileError> {
        let end = Self::stored_bytes(bytes as usize);
        let widen = |range: &Range<usize>| {
            range.start / CHUNK_BYTES * STORED_CHUNK_BYTES
                ..end.min(range.end.div_ceil(CHUNK_BYTES) * STORED_CHUNK_BYTES)
        };
        let stored =
            self.storage.read_ranges(path, end as u64, &ranges.iter().map(widen).collect::<Vec<_>>())?;
        let narrow = |(stored, range): (Bytes, &Range<usize>)| {
            let content = self.open(&stored, range.start / CHUNK_BYTES, bytes as usize);
            let start = range.start % CHUNK_BYTES;
            // A copy, because a slice would keep whole chunks in the cache.
            content.get(start..start + range.len()).map(Bytes::copy_from_slice).ok_or(FileError::Damaged)
        };
        stored.into_iter().zip(ranges).map(narrow).collect()
    }

    fn delete(&self, path: &str) -> Result<(), FileError> {
        self.storage.delete(path)
    }
}
