//! Joining increments. Their blocks are copied without being decompressed.

use bytes::Bytes;

use crate::block::{BLOCK_HEADER_BYTES, BlockHeader, BlockReader, BlockWriter};
use crate::error::BackupError;
use crate::header::{FileHeader, HEADER_BYTES, Totals};

/// Creates the blocks of an increment that has the records of several others.
pub(crate) struct Merge {
    blocks: BlockWriter,
    totals: Totals,
}

impl Merge {
    /// Begins the blocks after an encoded header.
    pub(crate) fn new(header: &[u8; HEADER_BYTES]) -> Self {
        Self { blocks: BlockWriter::new(FileHeader::seed(header)), totals: Totals::default() }
    }

    /// Checks the whole next file, and returns its blocks as those of the new one.
    pub(crate) fn add(&mut self, name: &str, file: &[u8]) -> Result<Vec<u8>, BackupError> {
        let (head, mut rest) = file.split_at(HEADER_BYTES.min(file.len()));
        let mut reader = BlockReader::new(FileHeader::decode(name, head)?.1);
        let mut copied = Vec::with_capacity(rest.len());
        loop {
            let offset = (file.len() - rest.len()) as u64;
            let damaged = |detail| BackupError::damaged(name, offset, detail);
            let truncated = || damaged("the file is truncated");
            let (head, after) = rest.split_first_chunk::<BLOCK_HEADER_BYTES>().ok_or_else(truncated)?;
            let stored_bytes = BlockHeader::decode(head).map_err(damaged)?.stored_bytes;
            let (stored, after) = after.split_at_checked(stored_bytes).ok_or_else(truncated)?;
            let header = reader.check(head, stored).map_err(damaged)?;
            if header.is_totals() {
                let totals = Totals::decode(stored).filter(|_| after.is_empty());
                self.count(&totals.ok_or_else(|| damaged("the totals are invalid"))?);
                return Ok(copied);
            }
            copied.extend_from_slice(&self.blocks.copy(&header, stored));
            rest = after;
        }
    }

    /// The last block.
    pub(crate) fn finish(mut self) -> Bytes {
        self.blocks.totals(self.totals)
    }

    fn count(&mut self, added: &Totals) {
        self.blocks.count_copies(added);
        self.totals.items += added.items;
        self.totals.content_bytes += added.content_bytes;
        if added.last_time_ms != 0 {
            self.totals.note_time(added.first_time_ms);
            self.totals.last_time_ms = added.last_time_ms;
        }
    }
}
