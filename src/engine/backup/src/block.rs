//! Blocks: compressed content with a checksum that depends on the file and the block's number.

use bytes::Bytes;

use crate::header::{TOTALS_BYTES, Totals, u32_at};

/// Maximum length of a block's content in bytes.
pub(crate) const CONTENT_BYTES_MAX: usize = 256 * 1024;
pub(crate) const BLOCK_HEADER_BYTES: usize = 24;
/// Maximum length of the stored form. Content that compression does not shorten is stored
/// uncompressed.
const STORED_BYTES_MAX: usize = CONTENT_BYTES_MAX;

const PLAIN: u8 = 0;
const LZ4: u8 = 1;
const TOTALS: u8 = 2;

/// Creates the blocks of a file in order.
pub(crate) struct BlockWriter {
    seed: u32,
    number: u32,
    content_checksum: u32,
}

/// Reads the blocks of a file in order.
pub(crate) struct BlockReader {
    seed: u32,
    number: u32,
    content_checksum: u32,
    content_bytes: u64,
}

/// The header of a block.
#[derive(Clone, Copy, Debug)]
pub(crate) struct BlockHeader {
    /// Length of the stored content in bytes.
    pub stored_bytes: usize,
    checksum: u32,
    number: u32,
    content_bytes: usize,
    form: u8,
    /// Number of entries or records that begin in this block.
    pub items: u32,
}

/// The content of a block.
#[derive(Debug)]
pub(crate) enum Block {
    Content(Bytes),
    /// The last block of a file.
    Totals(Totals),
}

impl BlockWriter {
    pub(crate) fn new(seed: u32) -> Self {
        Self { seed, number: 0, content_checksum: 0 }
    }

    /// Creates a block with content, in which `items` items begin.
    pub(crate) fn content(&mut self, content: &[u8], items: u32) -> Bytes {
        self.content_checksum = crc32c::crc32c_append(self.content_checksum, content);
        let compressed = lz4_flex::block::compress(content);
        if compressed.len() < content.len() {
            self.block(LZ4, content.len(), items, &compressed)
        } else {
            self.block(PLAIN, content.len(), items, content)
        }
    }

    /// Creates a block with the stored content of a block of another file.
    pub(crate) fn copy(&mut self, header: &BlockHeader, stored: &[u8]) -> Bytes {
        self.block(header.form, header.content_bytes, header.items, stored)
    }

    /// Must be called after all blocks of a file were copied.
    pub(crate) fn count_copies(&mut self, totals: &Totals) {
        let length = totals.content_bytes as usize;
        self.content_checksum = crc32c::crc32c_combine(self.content_checksum, totals.checksum, length);
    }

    /// The last block.
    pub(crate) fn totals(&mut self, totals: Totals) -> Bytes {
        let totals = Totals { blocks: self.number, checksum: self.content_checksum, ..totals };
        self.block(TOTALS, TOTALS_BYTES, 0, &totals.encode())
    }

    fn block(&mut self, form: u8, content_bytes: usize, items: u32, stored: &[u8]) -> Bytes {
        let mut out = Vec::with_capacity(BLOCK_HEADER_BYTES + stored.len());
        out.extend_from_slice(&(stored.len() as u32).to_le_bytes());
        out.extend_from_slice(&[0; 4]);
        out.extend_from_slice(&self.number.to_le_bytes());
        out.extend_from_slice(&(content_bytes as u32).to_le_bytes());
        out.extend_from_slice(&[form, 0, 0, 0]);
        out.extend_from_slice(&items.to_le_bytes());
        out.extend_from_slice(stored);
        let checksum = checksum(self.seed, &out, &[]);
        out[4..8].copy_from_slice(&checksum.to_le_bytes());
        self.number += 1;
        out.into()
    }
}

impl BlockReader {
    pub(crate) fn new(seed: u32) -> Self {
        Self { seed, number: 0, content_checksum: 0, content_bytes: 0 }
    }

    /// Checks the next block. Returns the error if it is damaged.
    pub(crate) fn check(
        &mut self,
        head: &[u8; BLOCK_HEADER_BYTES],
        stored: &[u8],
    ) -> Result<BlockHeader, &'static str> {
        let header = BlockHeader::decode(head)?;
        if header.stored_bytes != stored.len() || checksum(self.seed, head, stored) != header.checksum {
            return Err("the checksum of a block does not match");
        }
        if header.number != self.number {
            return Err("a block is out of order");
        }
        self.number += 1;
        Ok(header)
    }

    /// Checks and decompresses the next block.
    pub(crate) fn open(
        &mut self,
        head: &[u8; BLOCK_HEADER_BYTES],
        stored: &[u8],
    ) -> Result<Block, &'static str> {
        let header = self.check(head, stored)?;
        let content = match header.form {
            PLAIN => Bytes::copy_from_slice(stored),
            LZ4 => lz4_flex::block::decompress(stored, header.content_bytes)
                .map_err(|_| "a block cannot be decompressed")?
                .into(),
            _ => {
                let totals = Totals::decode(stored).ok_or("the totals are invalid")?;
                return if self.is_all(&totals) {
                    Ok(Block::Totals(totals))
                } else {
                    Err("blocks are missing")
                };
            }
        };
        if content.len() != header.content_bytes {
            return Err("a block has a wrong length");
        }
        self.content_checksum = crc32c::crc32c_append(self.content_checksum, &content);
        self.content_bytes += content.len() as u64;
        Ok(Block::Content(content))
    }

    fn is_all(&self, totals: &Totals) -> bool {
        totals.blocks + 1 == self.number
            && totals.checksum == self.content_checksum
            && totals.content_bytes == self.content_bytes
    }
}

impl BlockHeader {
    pub(crate) fn decode(head: &[u8; BLOCK_HEADER_BYTES]) -> Result<Self, &'static str> {
        let header = Self {
            stored_bytes: u32_at(head, 0) as usize,
            checksum: u32_at(head, 4),
            number: u32_at(head, 8),
            content_bytes: u32_at(head, 12) as usize,
            form: head[16],
            items: u32_at(head, 20),
        };
        let is_known = matches!(header.form, PLAIN | LZ4 | TOTALS);
        if !is_known || header.stored_bytes > STORED_BYTES_MAX || header.content_bytes > CONTENT_BYTES_MAX {
            return Err("the header of a block is invalid");
        }
        Ok(header)
    }

    pub(crate) fn is_totals(&self) -> bool {
        self.form == TOTALS
    }
}

/// Length of the last block of a file in bytes.
pub(crate) const TOTALS_BLOCK_BYTES: usize = BLOCK_HEADER_BYTES + TOTALS_BYTES;

/// The last block of an encrypted file. It lacks the checksum of the content, with which guesses could be tested.
pub(crate) fn readable_totals(seed: u32, totals: Totals) -> Bytes {
    BlockWriter { seed, number: totals.blocks, content_checksum: 0 }.totals(totals)
}

/// The totals from the last block of a file, without reading the blocks before it.
pub(crate) fn last_totals(seed: u32, block: &[u8]) -> Option<Totals> {
    let (head, stored) = block.split_first_chunk::<BLOCK_HEADER_BYTES>()?;
    let header = BlockHeader::decode(head).ok()?;
    let is_whole = header.is_totals() && checksum(seed, head, stored) == header.checksum;
    if is_whole { Totals::decode(stored) } else { None }
}

/// The checksum of a block that is given in two parts. Excludes the four bytes of the checksum
/// itself.
fn checksum(seed: u32, head: &[u8], rest: &[u8]) -> u32 {
    let checksum = crc32c::crc32c_append(seed, &head[..4]);
    crc32c::crc32c_append(crc32c::crc32c_append(checksum, &head[8..]), rest)
}
