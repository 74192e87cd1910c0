//! The change log of a table: its settings, its positions, and the format of its entries.
//!
//! The log is a tree of [pushed](photondb_storage::Batch::push) entries. The first one is a *marker*, which has a position
//! but no documents. Entries are only removed from the front, so a reader whose position still exists has missed nothing.

use std::fmt;
use std::hash::{BuildHasher, RandomState};

use bytes::Bytes;
use photondb_base::platform::IS_WASM;
use photondb_base::{Random, SystemRandom, TreeId, varint};
use photondb_datum::{Datum, packed};
use photondb_storage::{Batch, StorageError, pushed_number};

use crate::error::RowError;

const KEEP_SECONDS_DEFAULT: f64 = 7.0 * 24.0 * 3600.0;
const KEEP_BYTES_DEFAULT: f64 = (1u64 << 30) as f64;

const ENDS_COMMIT: u8 = 1;
const OLD_ERASED: u8 = 2;
const NEW_ERASED: u8 = 4;

/// How much of a change log is kept. An entry is removed when it exceeds either limit.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Retention {
    /// The maximum age of an entry.
    pub keep_seconds: f64,
    /// The maximum size of all entries.
    pub keep_bytes: f64,
}

impl Retention {
    /// Parses the setting `change_log`. Returns `None` for null.
    pub fn parse(setting: &Datum) -> Result<Option<Self>, RowError> {
        if setting.is_null() {
            return Ok(None);
        }
        let usage = "`change_log` is null, or an object that may have `keep_seconds` and `keep_bytes`";
        let fields = setting.as_object().filter(|fields| !fields.is_pseudo());
        let fields =
            fields.ok_or_else(|| RowError::new(format!("{usage} (got {}).", setting.type_name())))?;
        let mut retention = Self { keep_seconds: KEEP_SECONDS_DEFAULT, keep_bytes: KEEP_BYTES_DEFAULT };
        for (name, value) in fields.iter() {
            let limit = match name.as_str() {
                "keep_seconds" => &mut retention.keep_seconds,
                "keep_bytes" => &mut retention.keep_bytes,
                _ => return Err(RowError::new(format!("Unexpected key `{name}`: {usage}."))),
            };
            let invalid = || RowError::new(format!("`{name}` in `change_log` must be a number above 0."));
            *limit = value.as_number().filter(|number| *number > 0.0).ok_or_else(invalid)?;
        }
        Ok(Some(retention))
    }

    /// The setting `change_log`.
    pub fn describe(&self) -> Datum {
        Datum::object([
            ("keep_bytes", Datum::Number(self.keep_bytes)),
            ("keep_seconds", Datum::Number(self.keep_seconds)),
        ])
    }
}

/// Where the change log of a table is stored.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct ChangeLogLayout {
    /// The tree of its entries.
    pub tree: TreeId,
    /// How much is kept.
    pub retention: Retention,
}

impl ChangeLogLayout {
    /// Begins a log in an empty tree.
    pub fn create(tree: TreeId, retention: Retention, batch: &mut Batch) -> Self {
        LoggedChange::marker(ChangePosition::of_new_commit()).put(tree, batch);
        Self { tree, retention }
    }
}

/// The place of an entry in a change log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ChangePosition {
    /// The key of the entry.
    pub(crate) number: u64,
    /// Random for each commit. Another log, or the same one after a restore, has other tags at the same numbers.
    tag: u64,
}

impl ChangePosition {
    pub(crate) fn of_new_commit() -> Self {
        // `RandomState` has no random seed in WebAssembly.
        let tag = if IS_WASM { SystemRandom::default().next_u64() } else { RandomState::new().hash_one(0) };
        Self { number: 0, tag }
    }

    /// Reads the text that readers receive.
    pub fn parse(text: &str) -> Option<Self> {
        let (number, tag) = text.split_once('-')?;
        let position =
            Self { number: u64::from_str_radix(number, 16).ok()?, tag: u64::from_str_radix(tag, 16).ok()? };
        (position.to_string() == text).then_some(position)
    }
}

impl fmt::Display for ChangePosition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}-{:016x}", self.number, self.tag)
    }
}

/// A document before or after a logged change.
#[derive(Clone, Debug, PartialEq)]
pub struct LoggedVersion {
    /// The document, or only its primary key if it is erased.
    pub document: Datum,
    /// Whether its owner has been erased.
    pub is_erased: bool,
}

/// An entry of a change log. A marker has neither version.
#[derive(Clone, Debug, PartialEq)]
pub struct LoggedChange {
    /// Its place.
    pub position: ChangePosition,
    /// The time of its commit, in seconds since 1970.
    pub time_seconds: f64,
    /// Whether it is the last change of this table in its commit.
    pub ends_commit: bool,
    /// The encoded primary key.
    pub key: Bytes,
    /// The document before.
    pub old: Option<LoggedVersion>,
    /// The document after.
    pub new: Option<LoggedVersion>,
}

impl LoggedChange {
    pub(crate) fn marker(position: ChangePosition) -> Self {
        Self { position, time_seconds: 0.0, ends_commit: true, key: Bytes::new(), old: None, new: None }
    }

    /// The size of its documents.
    pub fn bytes(&self) -> usize {
        self.old.iter().chain(&self.new).map(|version| version.document.packed_bytes()).sum()
    }

    /// Replaces the entry at its position.
    pub(crate) fn put(&self, tree: TreeId, batch: &mut Batch) {
        batch.put(tree, self.position.number.to_be_bytes(), self.encode());
    }

    pub(crate) fn encode(&self) -> Vec<u8> {
        let is_erased = |version: &Option<LoggedVersion>| version.as_ref().is_some_and(|it| it.is_erased);
        let flags = [
            (self.ends_commit, ENDS_COMMIT),
            (is_erased(&self.old), OLD_ERASED),
            (is_erased(&self.new), NEW_ERASED),
        ];
        let mut out = Vec::with_capacity(32 + self.key.len() + self.bytes());
        out.push(flags.iter().filter(|(is_set, _)| *is_set).map(|(_, flag)| flag).sum());
        out.extend_from_slice(&self.position.tag.to_le_bytes());
        out.extend_from_slice(&self.time_seconds.to_le_bytes());
        let pack = |version: &Option<LoggedVersion>| {
            version.as_ref().map(|version| packed::encode(&version.document)).unwrap_or_default()
        };
        for part in [&self.key, &pack(&self.old), &pack(&self.new)] {
            varint::write(part.len() as u64, &mut out);
            out.extend_from_slice(part);
        }
        out
    }

    /// Reads a stored entry.
    pub fn decode(key: &[u8], value: &Bytes) -> Result<Self, StorageError> {
        let number = pushed_number(key);
        Self::read(number, value)
            .ok_or_else(|| StorageError::corrupt("change log", number, "an entry is malformed"))
    }

    fn read(number: u64, value: &Bytes) -> Option<Self> {
        let (flags, rest) = value.split_first()?;
        let (tag, rest) = rest.split_first_chunk()?;
        let (time, mut rest) = rest.split_first_chunk()?;
        let mut part = || {
            let (length, start) = varint::read(rest).ok()?;
            let (part, after) = rest.get(start..)?.split_at_checked(length.try_into().ok()?)?;
            rest = after;
            Some(value.slice_ref(part))
        };
        let version = |bytes: Bytes, erased: u8| {
            let document = (!bytes.is_empty()).then(|| packed::decode(bytes)).transpose().ok()?;
            Some(document.map(|document| LoggedVersion { document, is_erased: flags & erased != 0 }))
        };
        Some(Self {
            position: ChangePosition { number, tag: u64::from_le_bytes(*tag) },
            time_seconds: f64::from_le_bytes(*time),
            ends_commit: flags & ENDS_COMMIT != 0,
            key: part()?,
            old: version(part()?, OLD_ERASED)?,
            new: version(part()?, NEW_ERASED)?,
        })
    }
}
