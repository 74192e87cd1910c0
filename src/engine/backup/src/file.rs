//! The files of a backup set: complete ones, and the one that is being written.

use std::fs::{self, File};
use std::io::{Read, Write};
use std::path::{Path, PathBuf};

use photondb_seal::{KeyRing, private};

use crate::block::{BLOCK_HEADER_BYTES, BlockReader, TOTALS_BLOCK_BYTES, last_totals};
use crate::error::BackupError;
use crate::header::{FileHeader, HEADER_BYTES, Totals};
use crate::location::{ListedFile, Location, list, list_remote};
use crate::name::{FileName, TimelineName, complete_name, partial_name};
use crate::reader::BackupReader;
use crate::sealed::{KEY_END_BYTES, Sealer, fits_keys};
use crate::timeline::Timeline;

/// Orders the files of a set from the oldest to the newest: a timestamp in milliseconds since 1970, and a number.
pub(crate) type Order = (u64, u32);

/// A complete file of a set. Only its header and its totals are read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BackupFile {
    /// Its path.
    pub path: PathBuf,
    /// Its number in the directory into which it was written.
    pub number: u32,
    /// Its header.
    pub header: FileHeader,
    /// Its totals.
    pub totals: Totals,
    /// Its length in bytes.
    pub bytes: u64,
    /// Its timeline, if it belongs to a continuous backup.
    pub timeline: Option<Timeline>,
    /// The timestamp in its name.
    pub(crate) timestamp_ms: Option<u64>,
    /// Nothing was written after its end until this time. 0 if that is unknown.
    pub(crate) idle_until_ms: u64,
    /// A position that its timeline is known to have reached after it, or 0.
    pub(crate) later_position: u64,
    location: Location,
    /// The keys with which it is read, and with which a directory is encrypted that is restored from it.
    pub(crate) keys: Option<KeyRing>,
}

/// The key that opens a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum NeededKey {
    /// The file is not encrypted.
    Plain,
    /// This one of the key file, counted from 1.
    Number(usize),
    /// One that the key file lacks.
    Missing,
}

impl BackupFile {
    /// Reads the header and the totals of a file.
    pub(crate) fn open(listed: &ListedFile) -> Result<Self, BackupError> {
        let ListedFile { path, name: FileName { number, timestamp_ms, timeline }, location, .. } = listed;
        let name = name_of(path);
        let bytes = location.length().map_err(BackupError::io("open", path))?;
        if bytes < (HEADER_BYTES + TOTALS_BLOCK_BYTES) as u64 {
            return Err(BackupError::damaged(&name, 0, "the file is truncated"));
        }
        let (header, seed) = read_header(listed)?;
        if crate::name::TimelineName::parse(&name).is_some_and(|named| named.end != header.end) {
            return Err(BackupError::damaged(&name, 0, "it has the content of another file"));
        }
        let mut last = [0; TOTALS_BLOCK_BYTES];
        let at = bytes - TOTALS_BLOCK_BYTES as u64;
        let read = location.open(at..bytes).and_then(|mut file| file.read_exact(&mut last));
        read.map_err(BackupError::io("read", path))?;
        let cut = || BackupError::damaged(&name, at, "the end of the file is missing");
        let totals = last_totals(seed, &last).ok_or_else(cut)?;
        Ok(Self {
            path: path.clone(),
            number: *number,
            header,
            totals,
            bytes,
            timeline: *timeline,
            timestamp_ms: *timestamp_ms,
            idle_until_ms: listed.idle_until_ms,
            later_position: listed.later_position,
            location: location.clone(),
            keys: None,
        })
    }

    /// The time up to which this file and its predecessors have all writes.
    pub(crate) fn complete_ms(&self) -> u64 {
        self.header.time_ms.max(self.idle_until_ms)
    }

    pub(crate) fn order(&self) -> Order {
        (self.timestamp_ms.unwrap_or(self.header.time_ms), self.number)
    }

    /// The increment into which a running server has merged this one since it was listed.
    pub(crate) fn replacement(&self) -> Result<Option<Self>, BackupError> {
        let Some(own) = TimelineName::parse(&self.name()) else { return Ok(None) };
        let files = match (&self.location, self.path.parent()) {
            (Location::File(_), Some(directory)) => list(directory)?.files,
            (Location::Remote(file), _) => list_remote(&file.directory)?,
            _ => return Ok(None),
        };
        let covering = files.iter().filter_map(|listed| {
            let name = TimelineName::parse(&name_of(&listed.path))?;
            let records = name.end.position.0 - name.start.position.0;
            let covers = name.start.position <= own.start.position && own.end.position <= name.end.position;
            let is_later = name.timeline == own.timeline && name.timestamp_ms >= own.timestamp_ms;
            (covers && is_later && records > self.header.items).then_some((records, listed))
        });
        let open = |listed| Ok(Self { keys: self.keys.clone(), ..Self::open(listed)? });
        covering.max_by_key(|(records, _)| *records).map(|(_, listed)| open(listed)).transpose()
    }

    /// Reads the whole file, or the one that has replaced it.
    pub(crate) fn verify(&self) -> Result<Totals, BackupError> {
        match self.read().and_then(|mut reader| reader.read_to_end()) {
            Err(error) if error.is_missing_file() => self.replacement()?.ok_or(error)?.verify(),
            result => result,
        }
    }

    /// Like [`BackupFile::read`], but opens the increment into which this one has been merged, if it is gone.
    pub fn read_or_replacement(&self) -> Result<BackupReader<impl Read + use<>>, BackupError> {
        match self.read() {
            Err(error) if error.is_missing_file() => self.replacement()?.ok_or(error)?.read(),
            result => result,
        }
    }

    /// Whether reading it takes requests to another machine.
    pub fn is_remote(&self) -> bool {
        matches!(self.location, Location::Remote(_))
    }

    /// The name of the file.
    pub fn name(&self) -> String {
        name_of(&self.path)
    }

    /// Opens the file to read its content.
    pub fn read(&self) -> Result<BackupReader<impl Read + use<>>, BackupError> {
        let file = self.location.open(0..self.bytes).map_err(BackupError::io("open", &self.path))?;
        BackupReader::open_with_keys(
            &self.name(),
            std::io::BufReader::with_capacity(1 << 20, file),
            self.keys.as_ref(),
        )
    }

    /// Finds out which key it needs. Reads only its first bytes.
    pub fn needed_key(&self) -> Result<NeededKey, BackupError> {
        let mut start = Vec::new();
        let read = self
            .location
            .open(0..self.bytes.min(KEY_END_BYTES))
            .and_then(|mut file| file.read_to_end(&mut start));
        match read.map_err(BackupError::io("read", &self.path)) {
            Err(error) if error.is_missing_file() => return self.replacement()?.ok_or(error)?.needed_key(),
            result => result?,
        };

        Ok(match start.split_first_chunk() {
            Some((header, sealed)) if FileHeader::is_sealed(header) => {
                let number = self.keys.as_ref().and_then(|keys| keys.number_for(sealed));
                number.map_or(NeededKey::Missing, NeededKey::Number)
            }
            _ => NeededKey::Plain,
        })
    }

    /// Whether a file with these keys may continue this one.
    pub(crate) fn fits_keys(&self, keys: Option<&KeyRing>) -> Result<bool, BackupError> {
        let start = self.location.open(0..self.bytes.min(KEY_END_BYTES));
        start.and_then(|start| fits_keys(start, keys)).map_err(BackupError::io("read", &self.path))
    }
}

/// Reads the header of a file. Also returns the initial value for the checksums of the blocks.
pub(crate) fn read_header(listed: &ListedFile) -> Result<(FileHeader, u32), BackupError> {
    let mut head = [0; HEADER_BYTES];
    let read = listed.location.open(0..HEADER_BYTES as u64).and_then(|mut file| file.read_exact(&mut head));
    read.map_err(BackupError::io("read", &listed.path))?;
    FileHeader::decode(&name_of(&listed.path), &head)
}

pub(crate) fn name_of(path: &Path) -> String {
    path.file_name().map(|name| name.to_string_lossy().into_owned()).unwrap_or_default()
}

/// A file that is being written. It becomes part of the set only when it is complete and durable.
/// Otherwise it is removed.
pub(crate) struct PendingFile {
    directory: PathBuf,
    partial: PathBuf,
    number: u32,
    /// Keeps the order of the directory's files if a clock is set back.
    timestamp_ms_min: u64,
    file: File,
    sealer: Sealer,
    header: Option<FileHeader>,
    blocks: Option<BlockReader>,
    totals: Option<Totals>,
    bytes: u64,
    /// Number of entries or records so far.
    items: u64,
}

impl PendingFile {
    pub(crate) fn create(
        directory: &Path,
        number: u32,
        timestamp_ms_min: u64,
        keys: Option<&KeyRing>,
    ) -> Result<Self, BackupError> {
        let partial = directory.join(partial_name(number));
        let file = private::create_file(&partial).map_err(BackupError::io("create", &partial))?;
        Ok(Self {
            directory: directory.to_owned(),
            partial,
            number,
            timestamp_ms_min,
            file,
            sealer: Sealer::new(keys),
            header: None,
            blocks: None,
            totals: None,
            bytes: 0,
            items: 0,
        })
    }

    /// The header, after the first piece was written.
    pub(crate) fn header(&self) -> Option<&FileHeader> {
        self.header.as_ref()
    }

    pub(crate) fn bytes(&self) -> u64 {
        self.bytes
    }

    pub(crate) fn items(&self) -> u64 {
        self.items
    }

    /// Checks a piece and writes it.
    pub(crate) fn write(&mut self, piece: &[u8]) -> Result<(), BackupError> {
        self.check(piece)?;
        let stored = self.sealer.stored(piece);
        stored
            .and_then(|stored| append(&mut self.file, &mut self.bytes, &stored))
            .map_err(BackupError::io("write", &self.partial))
    }

    fn check(&mut self, piece: &[u8]) -> Result<(), BackupError> {
        let name = name_of(&self.partial);
        let Some(blocks) = &mut self.blocks else {
            let (header, seed) = FileHeader::decode(&name, piece)?;
            (self.header, self.blocks) = (Some(header), Some(BlockReader::new(seed)));
            return Ok(());
        };
        let damaged = |detail| BackupError::damaged(&name, self.bytes, detail);
        if self.totals.is_some() {
            return Err(damaged("there is data after the end"));
        }
        let (head, stored) =
            piece.split_first_chunk::<BLOCK_HEADER_BYTES>().ok_or_else(|| damaged("a block is too short"))?;
        let header = blocks.check(head, stored).map_err(damaged)?;
        self.items += u64::from(header.items);
        if header.is_totals() {
            self.totals = Totals::decode(stored);
        }
        Ok(())
    }

    /// Makes the file durable and renames it to its final name.
    pub(crate) fn finish(mut self) -> Result<BackupFile, BackupError> {
        let (Some(header), Some(totals)) = (self.header.take(), self.totals) else {
            let detail = "the end of the backup was not received";
            return Err(BackupError::damaged(&name_of(&self.partial), self.bytes, detail));
        };
        self.file.sync_all().map_err(BackupError::io("sync", &self.partial))?;
        let timestamp_ms = header.time_ms.max(self.timestamp_ms_min);
        let path = self.directory.join(complete_name(self.number, timestamp_ms, &header));
        fs::rename(&self.partial, &path).map_err(BackupError::io("rename", &self.partial))?;
        sync_directory(&self.directory)?;
        Ok(BackupFile {
            location: Location::File(path.clone()),
            path,
            number: self.number,
            header,
            totals,
            bytes: self.bytes,
            timeline: None,
            keys: self.sealer.keys.clone(),
            timestamp_ms: Some(timestamp_ms),
            idle_until_ms: 0,
            later_position: 0,
        })
    }
}

/// Appends to a file of this length. It is synced in small steps, because a server may have its log on the same disk.
pub(crate) fn append(file: &mut File, length: &mut u64, bytes: &[u8]) -> std::io::Result<()> {
    const STEP_BYTES: u64 = 2 << 20;
    file.write_all(bytes)?;
    let steps = *length / STEP_BYTES;
    *length += bytes.len() as u64;
    if *length / STEP_BYTES > steps { file.sync_data() } else { Ok(()) }
}

impl Drop for PendingFile {
    fn drop(&mut self) {
        // A finished file has been renamed already. If removing fails, the next backup tries again.
        fs::remove_file(&self.partial).ok();
    }
}

pub(crate) fn sync_directory(directory: &Path) -> Result<(), BackupError> {
    let synced = File::open(directory).and_then(|directory| directory.sync_all());
    synced.map_err(BackupError::io("sync", directory))
}
