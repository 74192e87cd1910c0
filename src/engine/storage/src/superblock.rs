//! The two superblocks, from which all other data is found.

use photondb_base::LogPosition;
use photondb_seal::{Key, KeyRing, OVERHEAD_BYTES, WRAPPED_KEY_BYTES, missing_key, needless_key};

use crate::disk::DiskFile;
use crate::error::StorageError;
use crate::pointer::Pointer;
use crate::pointer::read::{array_at, u32_at, u64_at};
use crate::sealing::DataKey;
use crate::store::DATA;

/// The format version of plain files.
pub(crate) const FORMAT_VERSION: u32 = 4;
/// That of encrypted files, and the highest that can be read.
pub(crate) const SEALED_VERSION: u32 = 5;
pub(crate) const SUPERBLOCK_BYTES: usize = 4096;
const MAGIC: &[u8; 8] = b"PHOTONDB";
const FIELDS_BYTES: usize = 96;
/// Offset of the piece that authenticates the fields and the data key after them.
const TAG_OFFSET: usize = FIELDS_BYTES + WRAPPED_KEY_BYTES;
/// Flag for [`Superblock::keeps_history`].
const KEEPS_HISTORY: u64 = 1;
/// Flag for [`Superblock::has_log`].
const HAS_LOG: u64 = 2;

/// The result of a checkpoint.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Superblock {
    pub sequence: u64,
    pub position: LogPosition,
    pub slabs: u64,
    pub catalog: Option<Pointer>,
    pub catalog_count: u64,
    pub directory: Option<Pointer>,
    /// Whether the log is kept for incremental backups.
    pub keeps_history: bool,
    /// Whether there is at least one log segment. Once set, it stays set. Earlier versions did not
    /// set it, and restored directories do not have it until their first start.
    pub has_log: bool,
    /// When the last scrub without damage ended, in milliseconds since 1970, or 0.
    pub scrubbed_ms: u64,
    /// Present if the directory is encrypted.
    pub data_key: Option<DataKey>,
}

/// Both copies as found on disk.
pub(crate) struct Found {
    pub superblock: Superblock,
    /// For each copy, whether it is intact and the newest.
    pub is_current: [bool; 2],
}

impl Superblock {
    pub(crate) fn key(&self) -> Option<&Key> {
        self.data_key.as_ref().map(|data_key| &data_key.key)
    }

    pub(crate) fn encode(&self) -> Vec<u8> {
        let mut out = Vec::with_capacity(SUPERBLOCK_BYTES);
        out.extend_from_slice(MAGIC);
        let version = if self.data_key.is_some() { SEALED_VERSION } else { FORMAT_VERSION };
        out.extend_from_slice(&version.to_le_bytes());
        let mut rest = Vec::with_capacity(SUPERBLOCK_BYTES);
        rest.extend_from_slice(&self.sequence.to_le_bytes());
        rest.extend_from_slice(&self.position.0.to_le_bytes());
        rest.extend_from_slice(&self.slabs.to_le_bytes());
        rest.extend_from_slice(&Pointer::encode_optional(self.catalog.as_ref()));
        rest.extend_from_slice(&self.catalog_count.to_le_bytes());
        rest.extend_from_slice(&Pointer::encode_optional(self.directory.as_ref()));
        let flag = |is_set: bool, bit: u64| if is_set { bit } else { 0 };
        let flags = flag(self.keeps_history, KEEPS_HISTORY) | flag(self.has_log, HAS_LOG);
        rest.extend_from_slice(&flags.to_le_bytes());
        rest.extend_from_slice(&self.scrubbed_ms.to_le_bytes());
        if let Some(DataKey { key, wrapped, .. }) = &self.data_key {
            rest.extend_from_slice(wrapped);
            rest.extend(key.seal(&rest, &[]));
        }
        rest.resize(SUPERBLOCK_BYTES - 16, 0);
        let checksum = crc32c::crc32c_append(crc32c::crc32c(&out), &rest);
        out.extend_from_slice(&checksum.to_le_bytes());
        out.extend_from_slice(&rest);
        out
    }

    /// Decodes a copy. Returns `Ok(None)` if it is not intact.
    fn decode(bytes: &[u8], keys: Option<&KeyRing>) -> Result<Option<Self>, StorageError> {
        let Some(version) = checked_version(bytes, MAGIC) else { return Ok(None) };
        if version > SEALED_VERSION {
            let (file, found, supported) = (DATA.into(), version, SEALED_VERSION);
            return Err(StorageError::NewerFormat { file, found, supported });
        }
        let decoded = match (version, keys) {
            (SEALED_VERSION, Some(ring)) => Self::authenticated(bytes, ring),
            (SEALED_VERSION, None) => Err(missing_key()),
            (_, Some(_)) => Err(needless_key()),
            (_, None) => Ok(Self::fields(bytes)),
        };
        decoded.map_err(|error| StorageError::io(DATA, "read", error))
    }

    fn authenticated(bytes: &[u8], ring: &KeyRing) -> std::io::Result<Option<Self>> {
        let part = |start: usize, end: usize| bytes.get(start..end).unwrap_or_default();
        let wrapped = part(FIELDS_BYTES, TAG_OFFSET).to_vec();
        let key = ring.unwrap_key(&wrapped)?;
        let opened = key.open(part(16, TAG_OFFSET), part(TAG_OFFSET, TAG_OFFSET + OVERHEAD_BYTES));
        let data_key = Some(DataKey { key, wrapped, ring: ring.clone() });
        Ok(opened.and(Self::fields(bytes)).map(|fields| Self { data_key, ..fields }))
    }

    fn fields(bytes: &[u8]) -> Option<Self> {
        debug_assert!(bytes.len() >= FIELDS_BYTES);
        Some(Self {
            sequence: u64_at(bytes, 16)?,
            position: LogPosition(u64_at(bytes, 24)?),
            slabs: u64_at(bytes, 32)?,
            catalog: Pointer::decode(array_at(bytes, 40)?),
            catalog_count: u64_at(bytes, 56)?,
            directory: Pointer::decode(array_at(bytes, 64)?),
            keeps_history: u64_at(bytes, 80)? & KEEPS_HISTORY != 0,
            has_log: u64_at(bytes, 80)? & HAS_LOG != 0,
            scrubbed_ms: u64_at(bytes, 88)?,
            data_key: None,
        })
    }

    /// Reads both copies from a data file and selects the newest.
    pub(crate) fn find(file: &dyn DiskFile, keys: Option<&KeyRing>) -> Result<Found, StorageError> {
        let mut copies = Vec::with_capacity(2);
        let mut refusal = None;
        for copy in 0..2 {
            let mut bytes = vec![0; SUPERBLOCK_BYTES];
            match file.read_exact_at(&mut bytes, copy * SUPERBLOCK_BYTES as u64) {
                Ok(()) => match Self::decode(&bytes, keys) {
                    // After an interrupted rotation, the copies have different keys.
                    Err(error @ StorageError::Io { .. }) => {
                        refusal = Some(error);
                        copies.push(None);
                    }
                    decoded => copies.push(decoded?),
                },
                Err(error) if error.kind() == std::io::ErrorKind::UnexpectedEof => copies.push(None),
                Err(error) => return Err(StorageError::io(DATA, "read", error)),
            }
        }
        let newest = copies.iter().flatten().max_by_key(|superblock| superblock.sequence).cloned();
        let damaged = || StorageError::corrupt(DATA, 0, "both superblocks are damaged");
        let superblock = newest.ok_or_else(|| refusal.unwrap_or_else(damaged))?;
        let is_current = |copy: usize| copies.get(copy).and_then(Option::as_ref) == Some(&superblock);
        Ok(Found { is_current: [is_current(0), is_current(1)], superblock })
    }

    /// Writes one copy.
    pub(crate) fn write(&self, file: &dyn DiskFile, copy: usize) -> Result<(), StorageError> {
        file.write_all_at(&self.encode(), (copy * SUPERBLOCK_BYTES) as u64)
            .map_err(|error| StorageError::io(DATA, "write", error))
    }
}

/// The version in a header, if its magic and its checksum (bytes 12 to 15) are correct.
pub(crate) fn checked_version(bytes: &[u8], magic: &[u8; 8]) -> Option<u32> {
    if bytes.get(..8)? != magic {
        return None;
    }
    let checksum = crc32c::crc32c_append(crc32c::crc32c(bytes.get(..12)?), bytes.get(16..)?);
    if u32_at(bytes, 12)? != checksum {
        return None;
    }
    u32_at(bytes, 8)
}
