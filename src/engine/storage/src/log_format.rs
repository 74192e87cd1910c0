//! The binary format of log segments: header and frames.

use bytes::Bytes;

use crate::error::StorageError;
use crate::pointer::read::{u32_at, u64_at};
use crate::superblock::{FORMAT_VERSION, SEALED_VERSION, checked_version};

pub(crate) const SEGMENT_HEADER_BYTES: usize = 32;
pub(crate) const FRAME_HEADER_BYTES: usize = 32;
const MAGIC: &[u8; 8] = b"PHOTOLOG";
const RECORD: u32 = 1;
const MARKER: u32 = 2;
const TIME: u32 = 3;
const SUCCESSOR: u32 = 4;
const TIME_BYTES: usize = 8;
/// The first version whose segments may contain times.
const TIME_VERSION: u32 = 3;

/// The start of a segment. It is written and synced before the file is used, so it cannot contain
/// the segment's positions. These are in the file's name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct SegmentHeader {
    /// Format version of the frames.
    version: u32,
    /// Included in the checksum of every frame, so that neither a document nor the former content
    /// of the file can look like a frame.
    pub salt: u32,
}

/// The content of a frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Payload<'a> {
    /// A record, encoded.
    Record(&'a [u8]),
    /// Nothing except the fields of the frame header.
    Marker,
    /// The time of the records after this frame, in milliseconds since 1970.
    Time(u64),
    /// The next segment exists. This is written after the last frame and is not part of the chain.
    /// Earlier versions take it for the end of the segment, which is correct.
    Successor,
}

/// A complete frame.
pub(crate) struct Frame {
    pub position: u64,
    pub checksum: u32,
    /// `None` for a marker or a time.
    pub record: Option<Bytes>,
    /// Milliseconds since 1970. Only present in a time frame.
    pub time_ms: Option<u64>,
    /// Offset of the next frame.
    pub end: usize,
}

/// Name of the segment whose first record has this position.
pub(crate) fn segment_name(first: u64) -> String {
    format!("log-{first:016x}")
}

/// The position in the name of a segment.
pub(crate) fn segment_first(name: &str) -> Option<u64> {
    let digits = name.strip_prefix("log-")?;
    if digits.len() != 16 {
        return None;
    }
    u64::from_str_radix(digits, 16).ok().filter(|first| *first > 0)
}

impl SegmentHeader {
    /// The header of a new segment.
    pub(crate) fn new(salt: u32, is_sealed: bool) -> Self {
        Self { version: if is_sealed { SEALED_VERSION } else { FORMAT_VERSION }, salt }
    }

    /// Whether programs that support this version support time frames. Others would take the first
    /// one for the end of the log.
    pub(crate) fn may_hold_times(&self) -> bool {
        self.version >= TIME_VERSION
    }

    pub(crate) fn encode(&self) -> Vec<u8> {
        let mut out = Vec::with_capacity(SEGMENT_HEADER_BYTES);
        out.extend_from_slice(MAGIC);
        out.extend_from_slice(&self.version.to_le_bytes());
        let mut rest = vec![0; 12];
        rest.extend_from_slice(&self.salt.to_le_bytes());
        let checksum = crc32c::crc32c_append(crc32c::crc32c(&out), &rest);
        out.extend_from_slice(&checksum.to_le_bytes());
        out.extend_from_slice(&rest);
        out
    }

    /// Reads a header. Returns `Ok(None)` if it is incomplete.
    pub(crate) fn decode(name: &str, bytes: &[u8]) -> Result<Option<Self>, StorageError> {
        let Some(header) = bytes.get(..SEGMENT_HEADER_BYTES) else { return Ok(None) };
        let Some(version) = checked_version(header, MAGIC) else { return Ok(None) };
        if version > SEALED_VERSION {
            let (file, found, supported) = (name.into(), version, SEALED_VERSION);
            return Err(StorageError::NewerFormat { file, found, supported });
        }
        Ok(u32_at(header, 28).map(|salt| Self { version, salt }))
    }
}

/// The chain checksum in the first frame of a segment. Undefined if there is no frame.
pub(crate) fn first_chain(segment: &[u8]) -> u32 {
    u32_at(segment, SEGMENT_HEADER_BYTES + 24).unwrap_or(0)
}

/// Appends a frame. Returns its checksum.
pub(crate) fn put_frame(
    out: &mut Vec<u8>,
    header: &SegmentHeader,
    position: u64,
    durable: u64,
    chain: u32,
    payload: Payload<'_>,
) -> u32 {
    let time;
    let (kind, payload) = match payload {
        Payload::Record(record) => (RECORD, record),
        Payload::Marker => (MARKER, [].as_slice()),
        Payload::Successor => (SUCCESSOR, [].as_slice()),
        Payload::Time(time_ms) => {
            time = time_ms.to_le_bytes();
            (TIME, time.as_slice())
        }
    };
    let length = (payload.len() as u32).to_le_bytes();
    let mut fields = [0u8; 24];
    let packed = u128::from(position) | u128::from(durable) << 64;
    if let Some((numbers, rest)) = fields.split_first_chunk_mut::<16>() {
        *numbers = packed.to_le_bytes();
        rest.copy_from_slice(&(u64::from(chain) | u64::from(kind) << 32).to_le_bytes());
    }
    let mut checksum = crc32c::crc32c_append(header.salt, &length);
    checksum = crc32c::crc32c_append(checksum, &fields);
    checksum = crc32c::crc32c_append(checksum, payload);
    out.extend_from_slice(&length);
    out.extend_from_slice(&checksum.to_le_bytes());
    out.extend_from_slice(&fields);
    out.extend_from_slice(payload);
    out.resize(out.len().next_multiple_of(8), 0);
    checksum
}

/// The mark after the last frame of a segment, which has this position and checksum. It is written
/// when the next segment is durable.
pub(crate) fn successor_mark(header: &SegmentHeader, position: u64, chain: u32) -> Vec<u8> {
    let mut mark = Vec::with_capacity(FRAME_HEADER_BYTES);
    put_frame(&mut mark, header, position, 0, chain, Payload::Successor);
    mark
}

/// Length of a time frame in bytes.
pub(crate) const TIME_FRAME_BYTES: usize = FRAME_HEADER_BYTES + TIME_BYTES;

/// Length of a record's frame in bytes.
pub(crate) fn frame_bytes(record: &[u8]) -> usize {
    (FRAME_HEADER_BYTES + record.len()).next_multiple_of(8)
}

/// Reads the frame at an offset of a segment. Returns `None` unless it is complete and continues
/// the log after `position` with checksum `chain`.
pub(crate) fn read_frame(
    segment: &Bytes,
    header: &SegmentHeader,
    at: usize,
    position: u64,
    chain: u32,
) -> Option<Frame> {
    let (length, kind) = frame_lengths(segment, at)?;
    let expected = if kind == RECORD { position + 1 } else { position };
    if u64_at(segment, at + 8)? != expected || u32_at(segment, at + 24)? != chain {
        return None;
    }
    let end = at + FRAME_HEADER_BYTES + length;
    let checksum = frame_checksum(segment, header, at, end)?;
    // The padding has no content, so damage in it does no harm.
    let record = (kind == RECORD).then(|| segment.slice(at + FRAME_HEADER_BYTES..end));
    let time_ms = if kind == TIME { u64_at(segment, at + FRAME_HEADER_BYTES) } else { None };
    Some(Frame { position: expected, checksum, record, time_ms, end: end.next_multiple_of(8) })
}

/// Whether a complete frame somewhere after `from` records that `position` was durable.
pub(crate) fn proves_durable(segment: &Bytes, header: &SegmentHeader, from: usize, position: u64) -> bool {
    let mut at = from.next_multiple_of(8);
    while at + FRAME_HEADER_BYTES <= segment.len() {
        let says = u64_at(segment, at + 16).is_some_and(|durable| durable >= position);
        if says
            && let Some((length, _)) = frame_lengths(segment, at)
            && frame_checksum(segment, header, at, at + FRAME_HEADER_BYTES + length).is_some()
        {
            return true;
        }
        at += 8;
    }
    false
}

fn frame_lengths(segment: &[u8], at: usize) -> Option<(usize, u32)> {
    let length = u32_at(segment, at)? as usize;
    let kind = u32_at(segment, at + 28)?;
    let fits = at + FRAME_HEADER_BYTES + length <= segment.len();
    let is_known = match kind {
        RECORD => true,
        MARKER => length == 0,
        TIME => length == TIME_BYTES,
        _ => false,
    };
    (fits && is_known).then_some((length, kind))
}

/// The checksum of a frame, if it is correct.
fn frame_checksum(segment: &[u8], header: &SegmentHeader, at: usize, end: usize) -> Option<u32> {
    let stored = u32_at(segment, at + 4)?;
    let checksum = crc32c::crc32c_append(header.salt, segment.get(at..at + 4)?);
    (crc32c::crc32c_append(checksum, segment.get(at + 8..end)?) == stored).then_some(stored)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn frames_round_trip_and_flipped_bits_are_detected() {
        let header = SegmentHeader::new(0xdead_beef, false);
        let mut out = header.encode();
        assert_eq!(SegmentHeader::decode("log", &out).unwrap(), Some(header));
        let chain = put_frame(&mut out, &header, 5, 3, 77, Payload::Record(b"hello"));
        let chain = put_frame(&mut out, &header, 5, 5, chain, Payload::Marker);
        put_frame(&mut out, &header, 5, 5, chain, Payload::Time(1_700_000_000_123));
        let bytes = Bytes::from(out.clone());
        let frame = read_frame(&bytes, &header, 32, 4, 77).unwrap();
        assert_eq!(frame.record.as_deref(), Some(&b"hello"[..]));
        assert_eq!(frame.end, 32 + frame_bytes(b"hello"));
        let marker = read_frame(&bytes, &header, frame.end, 5, frame.checksum).unwrap();
        assert_eq!((marker.record, marker.time_ms), (None, None));
        let time = read_frame(&bytes, &header, marker.end, 5, marker.checksum).unwrap();
        assert_eq!((time.record, time.time_ms), (None, Some(1_700_000_000_123)));
        assert_eq!(time.end, marker.end + TIME_FRAME_BYTES);
        assert!(proves_durable(&bytes, &header, 40, 5));
        assert!(!proves_durable(&bytes, &header, 40, 6));
        let mark = successor_mark(&header, 5, time.checksum);
        assert_eq!(mark.len(), FRAME_HEADER_BYTES);
        let closed = Bytes::from([&out[..], &mark].concat());
        assert!(read_frame(&closed, &header, time.end, 5, time.checksum).is_none(), "it ends the segment");
        for at in 32..32 + 32 + 5 {
            let mut bad = out.clone();
            bad[at] ^= 0x40;
            assert!(read_frame(&Bytes::from(bad), &header, 32, 4, 77).is_none());
        }
        for at in 0..32 {
            let mut bad = out.clone();
            bad[at] ^= 0x40;
            assert_eq!(SegmentHeader::decode("log", &bad).unwrap(), None);
        }
    }
}
