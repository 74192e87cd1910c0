//! The header of a backup file, which describes its content, and the totals at its end.

use photondb_base::LogPosition;
use photondb_storage::LogMark;

use crate::error::BackupError;

pub(crate) const HEADER_BYTES: usize = 80;
pub(crate) const TOTALS_BYTES: usize = 48;
/// The format version of plain files.
pub(crate) const FORMAT_VERSION: u32 = 1;
/// That of encrypted files, and the highest that can be read.
const SEALED_VERSION: u32 = 2;
const MAGIC: &[u8; 8] = b"PHOTOBAK";
const BASE: u8 = 1;
const INCREMENT: u8 = 2;

/// The kind of a backup file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum BackupKind {
    /// All trees at one log position.
    Base,
    /// The log between two positions.
    Increment,
}

/// The header of a backup file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FileHeader {
    /// The kind of the file.
    pub kind: BackupKind,
    /// The mark after which it begins. For a base, the same as `end`.
    pub start: LogMark,
    /// The mark at which it ends.
    pub end: LogMark,
    /// All changes up to this time are in this file or in earlier ones. A base contains no later
    /// changes. In milliseconds since 1970.
    pub time_ms: u64,
    /// Number of tree entries or log records.
    pub items: u64,
}

/// The totals at the end of a backup file.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Totals {
    /// Number of tree entries or log records.
    pub items: u64,
    /// Number of trees with entries. 0 for an increment.
    pub trees: u64,
    /// Length of the uncompressed content in bytes.
    pub content_bytes: u64,
    /// The earliest time of a record in milliseconds since 1970. 0 if unknown.
    pub first_time_ms: u64,
    /// Time of the last record in milliseconds since 1970. 0 if unknown.
    pub last_time_ms: u64,
    /// Number of blocks before this one.
    pub blocks: u32,
    /// Checksum of the content of all blocks.
    pub checksum: u32,
}

impl BackupKind {
    /// The name of this kind.
    pub fn name(self) -> &'static str {
        match self {
            Self::Base => "base",
            Self::Increment => "increment",
        }
    }
}

impl FileHeader {
    pub(crate) fn encode(&self) -> [u8; HEADER_BYTES] {
        let mut out = [0; HEADER_BYTES];
        let kind = match self.kind {
            BackupKind::Base => BASE,
            BackupKind::Increment => INCREMENT,
        };
        put(&mut out, 0, MAGIC);
        put(&mut out, 8, &FORMAT_VERSION.to_le_bytes());
        put(&mut out, 16, &[kind]);
        let numbers = [
            self.start.position.0,
            self.start.chain,
            self.end.position.0,
            self.end.chain,
            self.time_ms,
            self.items,
        ];
        for (index, number) in numbers.into_iter().enumerate() {
            put(&mut out, 24 + 8 * index, &number.to_le_bytes());
        }
        let checksum = checksum(&out);
        put(&mut out, 12, &checksum.to_le_bytes());
        out
    }

    /// The header of the encrypted form of a file.
    pub(crate) fn sealed_copy(header: &[u8; HEADER_BYTES]) -> [u8; HEADER_BYTES] {
        let mut out = *header;
        put(&mut out, 8, &SEALED_VERSION.to_le_bytes());
        let checksum = checksum(&out);
        put(&mut out, 12, &checksum.to_le_bytes());
        out
    }

    pub(crate) fn is_sealed(header: &[u8; HEADER_BYTES]) -> bool {
        u32_at(header, 8) == SEALED_VERSION
    }

    /// The initial value for the checksums of the blocks.
    pub(crate) fn seed(header: &[u8; HEADER_BYTES]) -> u32 {
        u32_at(header, 12)
    }

    /// Decodes a header. Also returns the initial value for the checksums of the blocks.
    pub(crate) fn decode(file: &str, bytes: &[u8]) -> Result<(Self, u32), BackupError> {
        let bytes: &[u8; HEADER_BYTES] =
            bytes.try_into().map_err(|_| BackupError::damaged(file, 0, "the header is incomplete"))?;
        if !bytes.starts_with(MAGIC) {
            return Err(BackupError::damaged(file, 0, "this is not a backup"));
        }
        let seed = Self::seed(bytes);
        if checksum(bytes) != seed {
            return Err(BackupError::damaged(file, 0, "the checksum of the header does not match"));
        }
        let found = u32_at(bytes, 8);
        if found > SEALED_VERSION {
            let supported = SEALED_VERSION;
            return Err(BackupError::NewerFormat { file: file.to_owned(), found, supported });
        }
        let kind = match bytes[16] {
            BASE => BackupKind::Base,
            INCREMENT => BackupKind::Increment,
            _ => return Err(BackupError::damaged(file, 16, "the kind of the backup is unknown")),
        };
        let number = |index: usize| u64_at(bytes, 24 + 8 * index);
        let mark = |index| LogMark { position: LogPosition(number(index)), chain: number(index + 1) };
        let header = Self { kind, start: mark(0), end: mark(2), time_ms: number(4), items: number(5) };
        if header.is_sound() {
            Ok((header, seed))
        } else {
            Err(BackupError::damaged(file, 24, "the header is invalid"))
        }
    }

    fn is_sound(&self) -> bool {
        let (start, end) = (self.start.position.0, self.end.position.0);
        match self.kind {
            BackupKind::Base => self.start == self.end,
            BackupKind::Increment => start.checked_add(self.items) == Some(end) && self.items > 0,
        }
    }
}

impl Totals {
    /// Keeps the earliest time, which is that of the first record unless the clock was set back.
    pub(crate) fn note_time(&mut self, time_ms: u64) {
        if self.first_time_ms == 0 || time_ms < self.first_time_ms {
            self.first_time_ms = time_ms;
        }
    }

    pub(crate) fn encode(&self) -> [u8; TOTALS_BYTES] {
        let mut out = [0; TOTALS_BYTES];
        let numbers = [self.items, self.trees, self.content_bytes, self.first_time_ms, self.last_time_ms];
        for (index, number) in numbers.into_iter().enumerate() {
            put(&mut out, 8 * index, &number.to_le_bytes());
        }
        put(&mut out, 40, &self.blocks.to_le_bytes());
        put(&mut out, 44, &self.checksum.to_le_bytes());
        out
    }

    pub(crate) fn decode(bytes: &[u8]) -> Option<Self> {
        let bytes: &[u8; TOTALS_BYTES] = bytes.try_into().ok()?;
        let number = |index: usize| u64_at(bytes, 8 * index);
        Some(Self {
            items: number(0),
            trees: number(1),
            content_bytes: number(2),
            first_time_ms: number(3),
            last_time_ms: number(4),
            blocks: u32_at(bytes, 40),
            checksum: u32_at(bytes, 44),
        })
    }
}

fn checksum(header: &[u8; HEADER_BYTES]) -> u32 {
    crc32c::crc32c_append(crc32c::crc32c(&header[..12]), &header[16..])
}

fn put(out: &mut [u8], at: usize, bytes: &[u8]) {
    out[at..at + bytes.len()].copy_from_slice(bytes);
}

pub(crate) fn u32_at(bytes: &[u8], at: usize) -> u32 {
    let mut number = [0; 4];
    number.copy_from_slice(&bytes[at..at + 4]);
    u32::from_le_bytes(number)
}

fn u64_at(bytes: &[u8], at: usize) -> u64 {
    let mut number = [0; 8];
    number.copy_from_slice(&bytes[at..at + 8]);
    u64::from_le_bytes(number)
}
