//! Pointers into the data file, with the checksum of what is stored there.

/// Encoded length of a pointer.
pub(crate) const POINTER_BYTES: usize = 16;

const SLOTS_BIT: u32 = 1 << 31;

/// A position in the data file, with the checksum of the bytes stored there.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Pointer {
    /// Offset from the start of the file, in bytes.
    pub offset: u64,
    /// Number of stored bytes.
    pub length: u32,
    /// CRC32C of these bytes.
    pub checksum: u32,
    /// For a node: whether a value below it is stored in a slot.
    pub slots_below: bool,
}

impl Pointer {
    pub(crate) fn encode(&self) -> [u8; POINTER_BYTES] {
        let length = self.length | if self.slots_below { SLOTS_BIT } else { 0 };
        let value = u128::from(self.offset) | u128::from(length) << 64 | u128::from(self.checksum) << 96;
        value.to_le_bytes()
    }

    /// Decodes a pointer. Returns `None` for a null pointer.
    pub(crate) fn decode(bytes: [u8; POINTER_BYTES]) -> Option<Self> {
        let value = u128::from_le_bytes(bytes);
        let offset = value as u64;
        let length = (value >> 64) as u32;
        (offset != 0).then_some(Self {
            offset,
            length: length & !SLOTS_BIT,
            checksum: (value >> 96) as u32,
            slots_below: length & SLOTS_BIT != 0,
        })
    }

    /// Reads a pointer from the start of some bytes.
    pub(crate) fn decode_slice(bytes: &[u8]) -> Option<Self> {
        Self::decode(read::array_at(bytes, 0)?)
    }

    /// Encodes a pointer, or a null pointer for `None`.
    pub(crate) fn encode_optional(pointer: Option<&Self>) -> [u8; POINTER_BYTES] {
        pointer.map_or([0; POINTER_BYTES], Self::encode)
    }
}

/// Reads little-endian integers from bytes that may be too short.
pub(crate) mod read {
    pub(crate) fn u16_at(bytes: &[u8], at: usize) -> Option<u16> {
        bytes.get(at..at + 2)?.try_into().ok().map(u16::from_le_bytes)
    }

    pub(crate) fn u32_at(bytes: &[u8], at: usize) -> Option<u32> {
        bytes.get(at..at + 4)?.try_into().ok().map(u32::from_le_bytes)
    }

    pub(crate) fn u64_at(bytes: &[u8], at: usize) -> Option<u64> {
        bytes.get(at..at + 8)?.try_into().ok().map(u64::from_le_bytes)
    }

    pub(crate) fn array_at<const N: usize>(bytes: &[u8], at: usize) -> Option<[u8; N]> {
        bytes.get(at..at + N)?.try_into().ok()
    }
}
