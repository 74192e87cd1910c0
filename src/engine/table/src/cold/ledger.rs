//! The bookkeeping of a table's cold documents, in [`COLD_FILES`]. `docs/format.md` lists its entries.

use std::ops::{Bound, RangeInclusive};

use bytes::Bytes;
use photondb_base::{BrokenInvariant, TreeId, invariant};
use photondb_datum::{Datum, Reshaping, Text, packed};
use photondb_seal::Key;
use photondb_storage::cold::{COLD_FILES, ColdPlace, RESHAPING_KIND};
use photondb_storage::stub::hash_of;
use photondb_storage::{Batch, Direction, KeyRange, LeafGroups, Snapshot, StorageError};

use super::ColdFile;
use crate::change::FlushedFile;

/// The sizes of the files in one class differ by less than this factor. So many of them are merged.
pub(crate) const CLASS_FILES: u64 = 8;
/// The length of a tree's number and a [`Kind`].
const PREFIX_BYTES: usize = 9;

type Result<T> = std::result::Result<T, StorageError>;

/// The kinds of entries, by what follows in their keys.
#[derive(Clone, Copy)]
pub(crate) enum Kind {
    /// The key of a hot document. The value is its length.
    Hot = 1,
    /// The number of a file. The value is its record.
    File = 2,
    /// A file and a row that has lost its stub, until that is subtracted in the record.
    Dead = 3,
    /// A file that is being written or has lost rows, until it has been reviewed.
    Pending = 4,
    /// A generation, and a file that has had no stubs since.
    Retired = 5,
    /// The hash of a user, a class of sizes, and a written file that is not retired.
    Class = 6,
    /// The number of a reshaping, from 1 on. The value is its changes.
    Reshaping = RESHAPING_KIND as isize,
    /// Nothing. The value announces a flushed file to the other servers, and its batch deletes it again.
    Flushed = 8,
}

/// The entries about the documents in one tree.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Ledger(pub TreeId);

/// The figures of a table.
#[derive(Clone, Debug, Default)]
pub(crate) struct Summary {
    pub(crate) next_file: u32,
    /// The sum of the live rows in the records of the files.
    pub(crate) live_rows: u64,
    /// The size of the files that are not retired.
    pub(crate) bytes: u64,
    /// When the table got its policy.
    pub(crate) created_ms: u64,
    /// 0 before the first flush.
    pub(crate) flushed_ms: u64,
    /// The key from which on documents may lack their entries of [`Kind::Hot`].
    pub(crate) unlisted: Option<Bytes>,
}

/// What is known about a file.
#[derive(Clone, Debug)]
pub struct FileRecord {
    /// Its number among the files of its table.
    pub number: u32,
    /// The name of its storage.
    pub storage: Text,
    /// The file. Its size is 0 until it is written.
    pub file: ColdFile,
    /// The user whose documents it has.
    pub(crate) user: Option<Text>,
    pub(crate) rows: u32,
    /// Number of rows with a stub, or with an entry of [`Kind::Dead`].
    pub(crate) live_rows: u32,
    pub(crate) document_bytes: u64,
}

/// The cold part of a table.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ColdTotals {
    /// Number of documents.
    pub rows: u64,
    /// Number of files, without those that wait for their deletion.
    pub files: u64,
    /// Their size.
    pub bytes: u64,
    /// When documents were last flushed, in milliseconds since 1970.
    pub last_flush_ms: Option<u64>,
}

impl Ledger {
    /// All ledgers with entries, including those of dropped tables.
    pub fn all(snapshot: &dyn Snapshot) -> Result<Vec<Self>> {
        let mut ledgers = Vec::new();
        let mut rest = KeyRange::all();
        while let Some(key) = snapshot.nth_key(COLD_FILES, &rest, 0)? {
            let tree = u64::from_be_bytes(*key.first_chunk().ok_or_else(damaged)?);
            ledgers.push(Self(TreeId(tree)));
            rest.start = Bound::Included(Bytes::copy_from_slice(&(tree + 1).to_be_bytes()));
        }
        Ok(ledgers)
    }

    /// The figures of the cold documents.
    pub fn totals(self, snapshot: &dyn Snapshot) -> Result<ColdTotals> {
        let Some(summary) = self.summary(snapshot)? else { return Ok(ColdTotals::default()) };
        Ok(ColdTotals {
            rows: summary.live_rows.saturating_sub(self.count(snapshot, Kind::Dead)?),
            files: self.count(snapshot, Kind::Class)?,
            bytes: summary.bytes,
            last_flush_ms: Some(summary.flushed_ms).filter(|time| *time > 0),
        })
    }

    /// Whether a storage has a completely written file, even a retired one.
    pub fn has_files_in(self, snapshot: &dyn Snapshot, storage: &str) -> Result<bool> {
        for record in self.records(snapshot, 0) {
            let record = record?;
            if record.storage.as_str() == storage && record.file.bytes > 0 {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// The files that documents refer to, from a number on. Holds the snapshot.
    pub fn live_files(
        self,
        snapshot: &dyn Snapshot,
        first: u32,
    ) -> impl Iterator<Item = Result<FileRecord>> + use<> {
        self.records(snapshot, first)
            .filter(|record| !record.as_ref().is_ok_and(|record| record.live_rows == 0))
    }

    /// A file, if documents refer to it.
    pub fn live_file(self, snapshot: &dyn Snapshot, number: u32) -> Result<Option<FileRecord>> {
        Ok(self.find_file(snapshot, number)?.filter(|record| record.live_rows > 0))
    }

    fn records(
        self,
        snapshot: &dyn Snapshot,
        first: u32,
    ) -> impl Iterator<Item = Result<FileRecord>> + use<> {
        self.entries(snapshot, Kind::File, &first.to_be_bytes()).map(|entry| {
            let (key, value) = entry?;
            FileRecord::decode(file_number(&key), value).ok_or_else(damaged)
        })
    }

    /// Whether it has files that are not retired. A fork does not record this read.
    pub(crate) fn has_files(self, snapshot: &dyn Snapshot) -> Result<bool> {
        Ok(!LeafGroups::new(snapshot, COLD_FILES)?
            .positions(&KeyRange::prefix(self.key(Kind::Class, &[])))?
            .is_empty())
    }

    /// The key of the summary, with which all other keys begin.
    pub(crate) fn summary_key(self) -> [u8; 8] {
        self.0.0.to_be_bytes()
    }

    fn key(self, kind: Kind, rest: &[u8]) -> Bytes {
        [&self.summary_key()[..], &[kind as u8], rest].concat().into()
    }

    pub(crate) fn put(self, batch: &mut Batch, kind: Kind, key: &[u8], value: &[u8]) {
        batch.put(COLD_FILES, self.key(kind, key), value);
    }

    pub(crate) fn delete(self, batch: &mut Batch, kind: Kind, key: &[u8]) {
        batch.delete(COLD_FILES, self.key(kind, key));
    }

    /// Lists a document with a length as hot, or removes it from that list.
    pub(crate) fn set_hot(self, batch: &mut Batch, key: &[u8], bytes: Option<usize>) {
        match bytes {
            Some(bytes) => self.put(batch, Kind::Hot, key, &(bytes as u32).to_le_bytes()),
            None => self.delete(batch, Kind::Hot, key),
        }
    }

    /// Announces a file to the servers that apply the batch. Nothing stays stored.
    pub(crate) fn announce(self, batch: &mut Batch, file: &FlushedFile) {
        self.put(batch, Kind::Flushed, &[], &packed::encode(&file.describe()));
        self.delete(batch, Kind::Flushed, &[]);
    }

    /// The file that an entry of [`COLD_FILES`] announces for this table, if it does.
    pub(crate) fn announced(self, key: &[u8], value: &Bytes) -> Option<FlushedFile> {
        if key.strip_prefix(&self.summary_key())? != [Kind::Flushed as u8] {
            return None;
        }
        FlushedFile::read(&packed::decode(value.clone()).ok()?)
    }

    /// Notes that a stub is replaced or deleted.
    pub fn note_dead(self, batch: &mut Batch, place: ColdPlace) {
        self.put(batch, Kind::Dead, [place.file, place.row].map(u32::to_be_bytes).as_flattened(), &[]);
    }

    pub(crate) fn count(self, snapshot: &dyn Snapshot, kind: Kind) -> Result<u64> {
        snapshot.count(COLD_FILES, &KeyRange::prefix(self.key(kind, &[])))
    }

    /// The entries of a kind from a key on, without the prefix of their keys. Holds the snapshot.
    pub(crate) fn entries(
        self,
        snapshot: &dyn Snapshot,
        kind: Kind,
        start: &[u8],
    ) -> impl Iterator<Item = Result<(Bytes, Bytes)>> + use<> {
        let range =
            KeyRange::new(Bound::Included(self.key(kind, start)), KeyRange::prefix(self.key(kind, &[])).end);
        let mut cursor = snapshot.range(COLD_FILES, range, Direction::Forward);
        let entries = std::iter::from_fn(move || cursor.next().transpose());
        entries.map(|entry| entry.map(|(key, value)| (key.slice(PREFIX_BYTES..), value)))
    }

    /// The keys of the first such entries.
    pub(crate) fn keys(
        self,
        snapshot: &dyn Snapshot,
        kind: Kind,
        start: &[u8],
        count: usize,
    ) -> Result<Vec<Bytes>> {
        self.entries(snapshot, kind, start).take(count).map(|entry| Ok(entry?.0)).collect()
    }

    pub(crate) fn last_hot_key(self, snapshot: &dyn Snapshot) -> Result<Option<Bytes>> {
        let mut cursor =
            snapshot.range(COLD_FILES, KeyRange::prefix(self.key(Kind::Hot, &[])), Direction::Backward);
        Ok(cursor.next_key()?.map(|key| key.slice(PREFIX_BYTES..)))
    }

    /// The changes of some reshapings, in their order.
    pub(crate) fn reshaping(
        self,
        snapshot: &dyn Snapshot,
        numbers: RangeInclusive<u32>,
    ) -> Result<Reshaping> {
        let mut all = Reshaping::default();
        for number in numbers {
            let stored = snapshot.get(COLD_FILES, &self.key(Kind::Reshaping, &number.to_be_bytes()))?;
            all.0.extend(stored.and_then(Reshaping::decode).ok_or_else(damaged)?.0);
        }
        Ok(all)
    }

    /// The number of the last reshaping, or 0.
    pub(crate) fn last_reshaping(self, snapshot: &dyn Snapshot) -> Result<u32> {
        Ok(self.count(snapshot, Kind::Reshaping)? as u32)
    }

    pub(crate) fn summary(self, snapshot: &dyn Snapshot) -> Result<Option<Summary>> {
        let stored = snapshot.get(COLD_FILES, &self.summary_key())?;
        stored.map(|stored| Summary::decode(stored).ok_or_else(damaged)).transpose()
    }

    pub(crate) fn put_summary(self, batch: &mut Batch, summary: &Summary) {
        let record = Datum::object([
            ("next_file", whole(summary.next_file)),
            ("live_rows", whole(summary.live_rows)),
            ("bytes", whole(summary.bytes)),
            ("created_ms", whole(summary.created_ms)),
            ("flushed_ms", whole(summary.flushed_ms)),
            ("unlisted", summary.unlisted.clone().map_or(Datum::Null, Datum::Binary)),
        ]);
        batch.put(COLD_FILES, self.summary_key(), packed::encode(&record));
    }

    fn find_file(self, snapshot: &dyn Snapshot, number: u32) -> Result<Option<FileRecord>> {
        let stored = snapshot.get(COLD_FILES, &self.key(Kind::File, &number.to_be_bytes()))?;
        stored.map(|stored| FileRecord::decode(number, stored).ok_or_else(damaged)).transpose()
    }

    pub(crate) fn file(self, snapshot: &dyn Snapshot, number: u32) -> Result<FileRecord> {
        self.find_file(snapshot, number)?.ok_or_else(damaged)
    }

    pub(crate) fn put_file(self, batch: &mut Batch, record: &FileRecord) {
        let key = record.file.key.map(|key| ("key", Datum::Binary(Bytes::copy_from_slice(key.as_bytes()))));
        let fields = [
            ("storage", Datum::String(record.storage.clone())),
            ("path", Datum::from(record.file.path.as_str())),
            ("bytes", whole(record.file.bytes)),
            ("checksum", Datum::Binary(Bytes::copy_from_slice(&record.file.checksum.to_le_bytes()))),
            ("user", record.user.clone().map_or(Datum::Null, Datum::String)),
            ("rows", whole(record.rows)),
            ("live_rows", whole(record.live_rows)),
            ("document_bytes", whole(record.document_bytes)),
        ];
        let stored = Datum::object(fields.into_iter().chain(key));
        self.put(batch, Kind::File, &record.key(), &packed::encode(&stored));
    }
}

impl Summary {
    fn decode(stored: Bytes) -> Option<Self> {
        let record = packed::decode(stored).ok()?;
        Some(Self {
            next_file: read_whole(&record, "next_file")?,
            live_rows: read_whole(&record, "live_rows")?,
            bytes: read_whole(&record, "bytes")?,
            created_ms: read_whole(&record, "created_ms")?,
            flushed_ms: read_whole(&record, "flushed_ms")?,
            unlisted: read_binary(&record, "unlisted"),
        })
    }
}

impl FileRecord {
    fn decode(number: u32, stored: Bytes) -> Option<Self> {
        let record = packed::decode(stored).ok()?;
        let text = |name| record.get(name)?.as_str().map(str::to_owned);
        let key = read_binary(&record, "key").and_then(|key| Key::from_bytes(&key));
        let checksum = u128::from_le_bytes(*read_binary(&record, "checksum")?.first_chunk()?);
        Some(Self {
            number,
            storage: text("storage")?.into(),
            file: ColdFile { path: text("path")?, bytes: read_whole(&record, "bytes")?, checksum, key },
            user: text("user").map(Text::from),
            rows: read_whole(&record, "rows")?,
            live_rows: read_whole(&record, "live_rows")?,
            document_bytes: read_whole(&record, "document_bytes")?,
        })
    }

    /// Checks that the file may be deleted.
    pub(crate) fn check_unused(&self) -> std::result::Result<(), BrokenInvariant> {
        let Self { number, live_rows, .. } = self;
        invariant!(*live_rows == 0, "the cold file {number} stays while {live_rows} stubs refer to it");
        Ok(())
    }

    /// The error for a row that does not match its stub.
    pub(crate) fn damage(&self) -> StorageError {
        StorageError::Cold(format!("the file {} is damaged", self.file.path).into())
    }

    pub(crate) fn key(&self) -> [u8; 4] {
        self.number.to_be_bytes()
    }

    /// What its key of [`Kind::Class`] shares with those of the files that it can be merged with.
    pub(crate) fn class(&self) -> Vec<u8> {
        let user = self.user.as_ref().map_or(0, |user| hash_of(user.as_bytes()));
        [&user.to_be_bytes()[..], &[self.document_bytes.max(1).ilog(CLASS_FILES) as u8]].concat()
    }

    pub(crate) fn class_key(&self) -> Vec<u8> {
        [&self.class()[..], &self.key()].concat()
    }
}

/// The number of the file at the end of a key.
pub(crate) fn file_number(key: &[u8]) -> u32 {
    key.last_chunk().map_or(0, |number| u32::from_be_bytes(*number))
}

fn whole(number: impl Into<u64>) -> Datum {
    Datum::Number(number.into() as f64)
}

fn read_whole<T: TryFrom<u64>>(record: &Datum, name: &str) -> Option<T> {
    (record.get(name)?.as_number()? as u64).try_into().ok()
}

fn read_binary(record: &Datum, name: &str) -> Option<Bytes> {
    match &record.get(name)? {
        Datum::Binary(bytes) => Some(bytes.clone()),
        _ => None,
    }
}

pub(crate) fn damaged() -> StorageError {
    StorageError::Cold("the record of a file is missing or damaged".into())
}
