//! Recovery: finding the end of the log after a crash or a normal stop.

use std::collections::VecDeque;
use std::sync::Arc;

use bytes::Bytes;

use photondb_base::LogPosition;

use crate::disk::{Disk, DiskFile};
use crate::error::StorageError;
use crate::log::Tail;
use crate::log_format::{
    FRAME_HEADER_BYTES, SEGMENT_HEADER_BYTES, SegmentHeader, first_chain, proves_durable, read_frame,
    segment_first, segment_name, successor_mark,
};
use crate::log_reader::Frames;
use crate::log_writer::Segment;
use crate::superblock::Superblock;

/// A segment, with the log up to its last complete frame.
struct Scanned {
    segment: Segment,
    bytes: Bytes,
    position: u64,
    chain: u32,
}

/// Finds the end of the log, removes a torn tail and makes the rest durable. Segments that only
/// contain records of the checkpoint are not read.
pub(crate) fn recover(disk: &Arc<dyn Disk>, superblock: &Superblock) -> Result<Tail, StorageError> {
    let checkpoint = superblock.position.0;
    let mut names = segment_names(disk, superblock)?;
    let not_passed = names.split_off(passed_segments(&names, checkpoint));
    let mut tail = read_tail(disk, not_passed, checkpoint, true)?;
    // Newest first: a damaged segment makes all earlier ones unreachable.
    while let (Some((first, name)), Some(next)) = (names.pop(), tail.segments.front()) {
        match passed_segment(disk, first, &name, next.first - 1) {
            Ok(segment) => tail.segments.push_front(segment),
            Err(error) => {
                tracing::error!(%error, "the log up to this segment is lost to incremental backups");
                break;
            }
        }
    }
    Ok(with_key(tail, superblock))
}

/// The end of the log is found by checksums alone, so that a wrong tag is never taken for a torn write.
fn with_key(mut tail: Tail, superblock: &Superblock) -> Tail {
    tail.key = superblock.key().copied().map(Arc::new);
    for segment in &mut tail.segments {
        segment.key.clone_from(&tail.key);
    }
    tail
}

/// Reads the whole log without changing it.
pub(crate) fn verify(disk: &Arc<dyn Disk>, superblock: &Superblock) -> Result<Tail, StorageError> {
    let tail = read_tail(disk, segment_names(disk, superblock)?, superblock.position.0, false)?;
    let tail = with_key(tail, superblock);
    if tail.key.is_some() {
        let mut frames = Frames::new(tail.segments.clone());
        while frames.next_frame()?.is_some() {}
    }
    Ok(tail)
}

/// Removes segments that are not connected to the data because others are missing. Returns the last
/// position that is left in the log, or `None` if there is no segment left.
pub(crate) fn remove_disconnected(
    disk: &Arc<dyn Disk>,
    checkpoint: u64,
) -> Result<Option<u64>, StorageError> {
    let names = all_segment_names(disk)?;
    let mut last: Option<Scanned> = None;
    let mut kept = 0..0;
    for (index, (first, name)) in names.iter().enumerate() {
        let before = last.as_ref().filter(|before| before.position + 1 == *first);
        // The log may begin after the checkpoint, whose trees contain everything before.
        if before.is_none() && *first > checkpoint + 1 {
            break;
        }
        kept = if before.is_some() { kept.start..index + 1 } else { index..index + 1 };
        last = Some(scan(disk, *first, name.clone(), before.map(|before| before.chain))?);
    }
    let last = last.filter(|last| last.position >= checkpoint);
    let is_kept = |index: &usize| last.is_some() && kept.contains(index);
    let lost: Vec<_> =
        names.into_iter().enumerate().filter(|(index, _)| !is_kept(index)).map(|(_, name)| name).collect();
    if let Some(last) = &last {
        // Truncating also removes the mark that another segment follows.
        last.cut()?;
        last.segment.file.sync().map_err(|error| StorageError::io(&last.segment.name, "sync", error))?;
    }
    remove(disk, &lost)?;
    Ok(last.map(|last| last.position))
}

/// Number of segments that only contain records of the checkpoint.
fn passed_segments(names: &[(u64, String)], checkpoint: u64) -> usize {
    names.iter().skip(1).take_while(|(first, _)| *first <= checkpoint).count()
}

/// A segment that is not read now. Its last position is known from the next segment.
fn passed_segment(disk: &Arc<dyn Disk>, first: u64, name: &str, last: u64) -> Result<Segment, StorageError> {
    let file = disk.open(name).map_err(|error| StorageError::io(name, "open", error))?;
    let io = |error| StorageError::io(name, "read", error);
    let mut start = vec![0; SEGMENT_HEADER_BYTES + FRAME_HEADER_BYTES];
    file.read_exact_at(&mut start, 0).map_err(io)?;
    let header = SegmentHeader::decode(name, &start)?.ok_or_else(|| header_damage(name))?;
    let (end, chain) = (file.length().map_err(io)?, first_chain(&start));
    Ok(Segment { name: name.to_owned(), file, header, first, chain, end, last: Some(last), key: None })
}

fn header_damage(name: &str) -> StorageError {
    StorageError::corrupt(name, 0, "the header of the segment is incomplete")
}

/// Reads segments up to the end of the log. Changes nothing unless `repair` is set.
fn read_tail(
    disk: &Arc<dyn Disk>,
    names: Vec<(u64, String)>,
    checkpoint: u64,
    repair: bool,
) -> Result<Tail, StorageError> {
    let mut tail = Tail { segments: VecDeque::new(), position: checkpoint, chain: 0, key: None };
    let mut last: Option<Scanned> = None;
    let mut later = names.into_iter();
    while let Some((first, name)) = later.next() {
        if let Some(before) = &last
            && first != before.position + 1
        {
            before.check_successor()?;
            let lost: Vec<_> = [(first, name)].into_iter().chain(later).collect();
            check_lost(disk, before, &lost, checkpoint)?;
            if repair {
                remove(disk, &lost)?;
            }
            break;
        }
        let scanned = scan(disk, first, name, last.as_ref().map(|before| before.chain))?;
        if last.is_none() && first > checkpoint + 1 {
            let detail = "log records before this segment are missing";
            return Err(StorageError::corrupt(&scanned.segment.name, 0, detail));
        }
        (tail.position, tail.chain) = (scanned.position, scanned.chain);
        tail.segments.push_back(scanned.segment.clone());
        last = Some(scanned);
    }
    if let Some(last) = last {
        last.check_successor()?;
        if last.position < checkpoint || last.states_durable(last.segment.end as usize + 8, last.position + 1)
        {
            return Err(last.damage());
        }
        if repair {
            last.cut()?;
            make_durable(disk, &tail.segments)?;
            for (segment, next) in tail.segments.iter().zip(tail.segments.iter().skip(1)) {
                segment.note_successor(next);
            }
        }
    }
    Ok(tail)
}

/// The segments in the order of their first positions. Fails if there is none although the
/// superblock records that the log exists.
fn segment_names(disk: &Arc<dyn Disk>, superblock: &Superblock) -> Result<Vec<(u64, String)>, StorageError> {
    let names = all_segment_names(disk)?;
    if names.is_empty() && superblock.has_log {
        return Err(StorageError::LogMissing { file: "log-*".to_owned(), position: superblock.position });
    }
    Ok(names)
}

pub(crate) fn all_segment_names(disk: &Arc<dyn Disk>) -> Result<Vec<(u64, String)>, StorageError> {
    let names = disk.list().map_err(|error| StorageError::io("directory", "list", error))?;
    let mut names: Vec<_> =
        names.into_iter().filter_map(|name| Some((segment_first(&name)?, name))).collect();
    names.sort_unstable();
    Ok(names)
}

/// Decides whether a log that continues after a gap was torn there or is damaged. A torn write is
/// possible because new segments can exist before the last records of earlier ones are durable.
fn check_lost(
    disk: &Arc<dyn Disk>,
    before: &Scanned,
    later: &[(u64, String)],
    checkpoint: u64,
) -> Result<(), StorageError> {
    for (first, name) in later {
        let scanned = scan(disk, *first, name.clone(), None)?;
        if *first <= before.position
            || before.position < checkpoint
            || scanned.states_durable(SEGMENT_HEADER_BYTES, before.position + 1)
        {
            return Err(before.damage());
        }
    }
    Ok(())
}

pub(crate) fn remove(disk: &Arc<dyn Disk>, segments: &[(u64, String)]) -> Result<(), StorageError> {
    for (_, name) in segments {
        disk.remove(name).map_err(|error| StorageError::io(name, "remove", error))?;
    }
    disk.sync_directory().map_err(|error| StorageError::io("directory", "sync", error))
}

/// Syncs all segments. A killed process may have left written records unsynced.
fn make_durable(disk: &Arc<dyn Disk>, segments: &VecDeque<Segment>) -> Result<(), StorageError> {
    for Segment { name, file, .. } in segments {
        file.sync().map_err(|error| StorageError::io(name, "sync", error))?;
    }
    disk.sync_directory().map_err(|error| StorageError::io("directory", "sync", error))
}

impl Scanned {
    fn damage(&self) -> StorageError {
        StorageError::corrupt(&self.segment.name, self.segment.end, "a log record is incomplete")
    }

    /// Fails if this segment, which is the last one, records that another one follows.
    fn check_successor(&self) -> Result<(), StorageError> {
        let mark = successor_mark(&self.segment.header, self.position, self.chain);
        let start = (self.segment.end as usize).next_multiple_of(8);
        if self.bytes.get(start..start + mark.len()) != Some(&mark) {
            return Ok(());
        }
        let (file, position) = (segment_name(self.position + 1), LogPosition(self.position));
        Err(StorageError::LogMissing { file, position })
    }

    /// Whether a complete frame at or after an offset records that a position was durable.
    fn states_durable(&self, from: usize, position: u64) -> bool {
        proves_durable(&self.bytes, &self.segment.header, from, position)
    }

    /// Truncates the file after the last complete frame.
    fn cut(&self) -> Result<(), StorageError> {
        let Segment { name, file, end, .. } = &self.segment;
        if *end < self.bytes.len() as u64 {
            file.set_length(*end).map_err(|error| StorageError::io(name, "cut", error))?;
        }
        Ok(())
    }
}

/// Reads a segment that continues a log whose last checksum is `chain`.
fn scan(disk: &Arc<dyn Disk>, first: u64, name: String, chain: Option<u32>) -> Result<Scanned, StorageError> {
    let file = disk.open(&name).map_err(|error| StorageError::io(&name, "open", error))?;
    let bytes = read_all(&name, &*file)?;
    // A file becomes a segment only after its header is durable, so a missing header is damage.
    let header = SegmentHeader::decode(&name, &bytes)?.ok_or_else(|| header_damage(&name))?;
    let first_chain = chain.unwrap_or_else(|| first_chain(&bytes));
    let (mut end, mut position, mut chain) = (SEGMENT_HEADER_BYTES, first - 1, first_chain);
    while let Some(frame) = read_frame(&bytes, &header, end, position, chain) {
        (end, position, chain) = (frame.end, frame.position, frame.checksum);
    }
    // Truncation may have removed a frame's padding.
    let end = end.min(bytes.len()) as u64;
    let segment = Segment { name, file, header, first, chain: first_chain, end, last: None, key: None };
    Ok(Scanned { segment, bytes, position, chain })
}

fn read_all(name: &str, file: &dyn DiskFile) -> Result<Bytes, StorageError> {
    let io = |error| StorageError::io(name, "read", error);
    let length = file.length().map_err(io)?;
    let mut bytes = vec![0; usize::try_from(length).unwrap_or(usize::MAX)];
    file.read_exact_at(&mut bytes, 0).map_err(io)?;
    Ok(bytes.into())
}
