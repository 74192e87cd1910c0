//! The newest segment of the log, and the frames that are to be written to it.

use std::collections::VecDeque;
use std::sync::Arc;

use photondb_seal::Key;

use crate::disk::DiskFile;
use crate::engine::WhenReached;
use crate::error::StorageError;
use crate::log_format::{Payload, SegmentHeader, put_frame, successor_mark};
use crate::sealing::record_context;

/// A segment is extended in advance by its own length, within these bounds.
const GROW_BYTES_MIN: u64 = 16 * 1024;
const GROW_BYTES_MAX: u64 = 1024 * 1024;
/// Segments are extended with written zeros. Later syncs then only have to write data, and no file
/// metadata.
static ZEROS: [u8; 256 * 1024] = [0; 256 * 1024];

/// One file of the log.
#[derive(Clone)]
pub(crate) struct Segment {
    pub name: String,
    pub file: Arc<dyn DiskFile>,
    pub header: SegmentHeader,
    /// Position of the first record.
    pub first: u64,
    /// Checksum of the last frame in the previous segment.
    pub chain: u32,
    /// Bytes in use. In the newest segment, the written ones.
    pub end: u64,
    /// Position of the last record, for a segment that recovery did not read because the checkpoint
    /// contains all of it. `end` is then the length of the file, of which less may be in use.
    pub last: Option<u64>,
    /// The key of its records, if they are sealed.
    pub key: Option<Arc<Key>>,
}

impl Segment {
    /// Records in this closed segment that `next` exists, whose name must be durable. If the file
    /// of `next` is lost later, recovery can notice it. This is not synced: if a power failure
    /// loses the mark, the next start writes it again.
    pub(crate) fn note_successor(&self, next: &Self) {
        let mark = successor_mark(&self.header, next.first - 1, next.chain);
        if let Err(error) = self.file.write_all_at(&mark, self.end.next_multiple_of(8)) {
            tracing::debug!(file = self.name, %error, "could not write the successor mark");
        }
    }
}

/// The state for appending to the log.
pub(crate) struct Writer {
    pub segments: VecDeque<Segment>,
    /// Length of the newest file in bytes. `end` of these are in use.
    pub length: u64,
    /// Closed segments that have not been synced, and whether file names have not been.
    pub unsynced: Vec<Segment>,
    pub is_directory_unsynced: bool,
    pub position: u64,
    pub chain: u32,
    /// The highest durable position that is recorded in the log.
    pub stated: u64,
    /// The last time recorded in the newest segment, in milliseconds since 1970.
    pub time_ms: Option<u64>,
    /// Frames for the newest segment whose writing has not begun.
    pub unwritten: Vec<u8>,
    /// An empty buffer that is kept for reuse.
    pub spare_buffer: Vec<u8>,
    /// Bytes that a thread is writing at the end of the newest segment.
    pub in_flight: u64,
    pub is_writing: bool,
    /// Callbacks for the write after the current one.
    pub waiting: Vec<WhenReached>,
}

impl Writer {
    /// Continues after the last of some segments.
    pub(crate) fn new(segments: VecDeque<Segment>, position: u64, chain: u32) -> Self {
        Self {
            length: segments.back().map_or(0, |segment| segment.end),
            segments,
            unsynced: Vec::new(),
            is_directory_unsynced: false,
            position,
            chain,
            stated: 0,
            time_ms: None,
            unwritten: Vec::new(),
            spare_buffer: Vec::new(),
            in_flight: 0,
            is_writing: false,
            waiting: Vec::new(),
        }
    }

    /// The end of the newest segment when everything appended is written.
    pub(crate) fn segment_end(&self) -> u64 {
        let written = self.segments.back().map_or(0, |segment| segment.end);
        written + self.in_flight + self.unwritten.len() as u64
    }

    /// Allocates blocks of the newest segment for `bytes` more bytes. Writing them later cannot
    /// fail for lack of space, unless the file system writes all data to new blocks.
    pub(crate) fn make_room(&mut self, bytes: u64) -> Result<(), StorageError> {
        let end = self.segment_end() + bytes;
        let Some(segment) = self.segments.back() else {
            return Err(StorageError::corrupt("log", 0, "there is no segment to write to"));
        };
        if end > self.length {
            let ahead = end.clamp(GROW_BYTES_MIN, GROW_BYTES_MAX);
            // On a nearly full disk, the bytes needed now may still fit.
            self.length = grow(segment, self.length, end + ahead)
                .or_else(|_| grow(segment, self.length, end))
                .map_err(|error| StorageError::io(&segment.name, "grow", error))?;
        }
        Ok(())
    }

    /// Like [`Writer::put`], for a record that is sealed first.
    pub(crate) fn put_sealed(&mut self, position: u64, durable: u64, key: &Key, record: &[u8]) {
        let Some(segment) = self.segments.back() else { return };
        let sealed = key.seal(&record_context(segment.header.salt, position), record);
        self.put(position, durable, Payload::Record(&sealed));
    }

    /// Appends a frame whose space has been allocated.
    pub(crate) fn put(&mut self, position: u64, durable: u64, payload: Payload<'_>) {
        let Some(segment) = self.segments.back() else { return };
        self.chain = put_frame(&mut self.unwritten, &segment.header, position, durable, self.chain, payload);
        (self.position, self.stated) = (position, durable);
    }
}

/// Extends a segment to `target` bytes. Returns its length.
fn grow(segment: &Segment, mut length: u64, target: u64) -> std::io::Result<u64> {
    while length < target {
        let zeros = ZEROS.get(..(target - length) as usize).unwrap_or(&ZEROS);
        segment.file.write_all_at(zeros, length)?;
        length += zeros.len() as u64;
    }
    Ok(length)
}
