//! Reading backup files, and checking every byte.

use std::io::{ErrorKind, Read};

use bytes::{Bytes, BytesMut};
use photondb_base::{LogPosition, TreeId};
use photondb_seal::KeyRing;

use crate::block::{BLOCK_HEADER_BYTES, Block, BlockHeader, BlockReader};
use crate::content::{Item, take_item};
use crate::error::BackupError;
use crate::header::{BackupKind, FileHeader, HEADER_BYTES, Totals};
use crate::sealed::{Blocks, read_error};

/// An item of a backup file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum BackupItem {
    /// In a base: an entry of a tree. Entries ascend by tree and key.
    Entry {
        /// The tree.
        tree: TreeId,
        /// The key.
        key: Bytes,
        /// The value.
        value: Bytes,
    },
    /// In an increment: a record of the log. Records have consecutive positions.
    Record {
        /// Its position in the log.
        position: LogPosition,
        /// When it was committed, in milliseconds since 1970.
        /// `None` if the log does not contain the time.
        time_ms: Option<u64>,
        /// An encoded batch.
        record: Bytes,
    },
    /// In an increment of a cluster: a commit in a partition. It does not count among the items of the file.
    Rows {
        /// The position of the next record, which may be in the next file. A restore to an earlier one leaves it out.
        position: LogPosition,
        /// When it was committed, in milliseconds since 1970.
        time_ms: u64,
        /// An encoded batch.
        record: Bytes,
    },
}

/// Reads a backup file item by item.
pub struct BackupReader<R> {
    file: String,
    input: Blocks<R>,
    offset: u64,
    header: FileHeader,
    blocks: BlockReader,
    content: BytesMut,
    tree: Option<TreeId>,
    time_ms: Option<u64>,
    /// Number of entries or records returned so far.
    items: u64,
    trees: u64,
    totals: Option<Totals>,
}

impl<R: Read> BackupReader<R> {
    /// Reads the header. `file` is the name of the file for errors.
    pub fn open(file: &str, input: R) -> Result<Self, BackupError> {
        Self::open_with_keys(file, input, None)
    }

    /// The same for a file that may be encrypted.
    pub fn open_with_keys(file: &str, input: R, keys: Option<&KeyRing>) -> Result<Self, BackupError> {
        let (bytes, input) = Blocks::open(file, input, keys)?;
        let offset = HEADER_BYTES as u64;
        let (header, seed) = FileHeader::decode(file, &bytes)?;
        Ok(Self {
            file: file.to_owned(),
            input,
            offset,
            header,
            blocks: BlockReader::new(seed),
            content: BytesMut::new(),
            tree: None,
            time_ms: None,
            items: 0,
            trees: 0,
            totals: None,
        })
    }

    pub(crate) fn is_sealed(&self) -> bool {
        matches!(self.input, Blocks::Sealed(..))
    }

    /// What the file holds.
    pub fn header(&self) -> &FileHeader {
        &self.header
    }

    /// The totals, after everything has been read.
    pub fn totals(&self) -> Option<&Totals> {
        self.totals.as_ref()
    }

    /// Number of bytes read.
    pub fn bytes_read(&self) -> u64 {
        self.offset
    }

    /// The next item. Returns `None` only after the whole file was read and found intact.
    pub fn next_item(&mut self) -> Result<Option<BackupItem>, BackupError> {
        loop {
            match take_item(&mut self.content).map_err(|detail| self.damaged(detail))? {
                Some(item) => {
                    if let Some(item) = self.place(item)? {
                        self.items += u64::from(!matches!(item, BackupItem::Rows { .. }));
                        return Ok(Some(item));
                    }
                }
                None if self.totals.is_some() => return Ok(None),
                None => self.read_block()?,
            }
        }
    }

    /// Reads and checks the rest of the file.
    pub fn read_to_end(&mut self) -> Result<Totals, BackupError> {
        while self.next_item()?.is_some() {}
        Ok(self.totals.unwrap_or_default())
    }

    /// Adds the tree or the log position to an item. Returns `None` for an item that only specifies
    /// these for the following ones.
    fn place(&mut self, item: Item) -> Result<Option<BackupItem>, BackupError> {
        match (self.header.kind, item) {
            (BackupKind::Base, Item::Tree(tree)) if self.tree.is_none_or(|before| before < tree) => {
                self.tree = Some(tree);
                self.trees += 1;
                Ok(None)
            }
            (BackupKind::Base, Item::Entry { key, value }) => {
                let tree = self.tree.ok_or_else(|| self.damaged("an entry does not belong to a tree"))?;
                Ok(Some(BackupItem::Entry { tree, key, value }))
            }
            (BackupKind::Increment, Item::Time(time_ms)) => {
                self.time_ms = Some(time_ms);
                Ok(None)
            }
            (BackupKind::Increment, Item::Record(record)) => {
                let position = self.header.start.position.0 + self.items + 1;
                if position > self.header.end.position.0 {
                    return Err(self.damaged("there are more records than positions"));
                }
                Ok(Some(BackupItem::Record {
                    position: LogPosition(position),
                    time_ms: self.time_ms,
                    record,
                }))
            }
            (BackupKind::Increment, Item::Rows { time_ms, record }) => {
                let position = LogPosition((self.header.start.position.0 + self.items).saturating_add(1));
                Ok(Some(BackupItem::Rows { position, time_ms, record }))
            }
            _ => Err(self.damaged("the content does not fit the kind of the backup")),
        }
    }

    fn read_block(&mut self) -> Result<(), BackupError> {
        let start = self.offset;
        let mut head = [0; BLOCK_HEADER_BYTES];
        self.offset = read(&self.file, &mut self.input, self.offset, &mut head)?;
        let at_start = |detail| BackupError::damaged(&self.file, start, detail);
        let header = BlockHeader::decode(&head).map_err(at_start)?;
        let mut stored = vec![0; header.stored_bytes];
        self.offset = read(&self.file, &mut self.input, self.offset, &mut stored)?;
        match self.blocks.open(&head, &stored).map_err(at_start)? {
            Block::Content(content) => self.content.extend_from_slice(&content),
            Block::Totals(totals) => self.close(totals)?,
        }
        Ok(())
    }

    fn close(&mut self, totals: Totals) -> Result<(), BackupError> {
        let is_all = self.content.is_empty()
            && (totals.items, totals.trees) == (self.items, self.trees)
            && totals.items == self.header.items;
        if !is_all {
            return Err(self.damaged("the content is incomplete"));
        }
        if !self.input.ends_with(totals).map_err(|error| read_error(&self.file, self.offset, error))? {
            return Err(self.damaged("the end of the file is incomplete or was altered"));
        }
        let mut more = [0; 1];
        match read(&self.file, &mut self.input, self.offset, &mut more) {
            Err(BackupError::Damaged { .. }) => {}
            Err(error) => return Err(error),
            Ok(_) => return Err(self.damaged("there is data after the end")),
        }
        self.totals = Some(totals);
        Ok(())
    }

    fn damaged(&self, detail: &'static str) -> BackupError {
        BackupError::damaged(&self.file, self.offset, detail)
    }
}

/// Fills a buffer from an offset. Returns the offset after it.
pub(crate) fn read(
    file: &str,
    input: &mut impl Read,
    offset: u64,
    buffer: &mut [u8],
) -> Result<u64, BackupError> {
    match input.read_exact(buffer) {
        Ok(()) => Ok(offset + buffer.len() as u64),
        Err(error) if error.kind() == ErrorKind::UnexpectedEof => {
            Err(BackupError::damaged(file, offset, "the file is truncated"))
        }
        Err(error) => Err(read_error(file, offset, error)),
    }
}
