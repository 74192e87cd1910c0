//! The document of a key: `{id, value, type?, expires_at?}`, and whatever ReQL has added.

use std::str::FromStr;

use bytes::Bytes;
use photondb_datum::{Datum, DatumRef, Object, ObjectBuilder, Text, json, pseudo};

use super::ids::{KEY, bytes_of, datum_of, id_of, is_cut};
use super::limits::{REDIS_STRING_BYTES_MAX, STRING_BYTES_MAX, spend_bytes};
use super::owners::Ownership;
use super::rows::{damaged, parsed};
use super::spread::{Head, SPREAD};
use crate::numbers::parse_integer;
use crate::reply::Reply;

pub(super) const VALUE: &str = "value";
const TYPE: &str = "type";
pub(super) const EXPIRES_AT: &str = "expires_at";
/// The milliseconds as text, for an expiry so far away that a time cannot hold them.
const EXPIRES_AT_MS: &str = "expires_at_ms";
/// The fields that have a meaning here.
pub(super) const FIELDS: [&str; 5] = [KEY, VALUE, TYPE, EXPIRES_AT, EXPIRES_AT_MS];

/// The type of a value.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Kind {
    String,
    Hash,
    List,
    Set,
    SortedSet,
    Stream,
}

impl Kind {
    /// The name in documents and replies.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::String => "string",
            Self::Hash => "hash",
            Self::List => "list",
            Self::Set => "set",
            Self::SortedSet => "zset",
            Self::Stream => "stream",
        }
    }

    /// The type for the field `type` of a document.
    pub(crate) fn named(name: Option<&str>) -> Self {
        let collections = [Self::Hash, Self::List, Self::Set, Self::SortedSet, Self::Stream];
        collections.into_iter().find(|kind| Some(kind.name()) == name).unwrap_or(Self::String)
    }
}

/// A key that exists.
pub(crate) struct Entry {
    pub(super) document: Datum,
    /// The bytes that contain the value, so that replies can share them.
    storage: Option<Bytes>,
    pub(crate) kind: Kind,
    /// Present if the collection is spread.
    pub(super) head: Option<Head>,
    /// The last millisecond since 1970 in which it exists.
    pub(crate) expires_at_ms: Option<i64>,
}

impl Entry {
    /// `None` if the document has expired, or is an empty collection.
    pub(super) fn of(document: Datum, now_ms: i64) -> Option<Self> {
        let named = Kind::named(document.view().get(TYPE).and_then(DatumRef::as_str));
        let head = if named == Kind::String { None } else { Head::of(document.view()) };
        // ReQL may give any `type` to a document of its own.
        let kind = if named == Kind::Stream && head.is_none() { Kind::String } else { named };
        let expires_at_ms = expiry_of(&document);
        // A document that this group has written is not packed yet, but its value is.
        let storage = document.storage().cloned().or_else(|| document.get(VALUE)?.storage().cloned());
        let entry = Self { document, storage, kind, head, expires_at_ms };
        let is_empty = kind != Kind::String
            && match entry.value() {
                DatumRef::Array(elements) => elements.is_empty(),
                DatumRef::Object(fields) => fields.is_empty(),
                _ => false,
            };
        (!is_empty && expires_at_ms.is_none_or(|time| time >= now_ms)).then_some(entry)
    }

    pub(super) fn value(&self) -> DatumRef<'_> {
        self.document.view().get(VALUE).unwrap_or(DatumRef::Null)
    }

    /// The bytes of a part of the document. What is neither a string nor binary data becomes JSON.
    pub(super) fn text(&self, value: DatumRef<'_>) -> Result<Bytes, Reply> {
        if let Some(bytes) = bytes_of(value) {
            let stored = self.storage.as_ref().filter(|all| all.as_ptr_range().contains(&bytes.as_ptr()));
            return Ok(stored.map_or_else(|| Bytes::copy_from_slice(bytes), |all| all.slice_ref(bytes)));
        }
        spend_bytes(8 * value.packed_bytes())?;
        let mut text = Vec::new();
        json::write_ref(value, &mut text).map_err(|error| Reply::error(format!("ERR {error}")))?;
        Ok(text.into())
    }

    fn fields(&self) -> ObjectBuilder {
        self.document.as_object().cloned().map(Object::into_builder).unwrap_or_default()
    }
}

fn time_of(milliseconds: i64) -> Datum {
    pseudo::time(milliseconds as f64 / 1000.0, pseudo::TIME_ZONE_UTC)
}

fn milliseconds_of(time: &Datum) -> Option<i64> {
    let time = time.as_object().filter(|_| time.is_time())?;
    Some((pseudo::epoch_time(time) * 1000.0).round() as i64)
}

pub(super) fn expiry_of(document: &Datum) -> Option<i64> {
    let time = document.get(EXPIRES_AT)?;
    let exact = document.view().get(EXPIRES_AT_MS).and_then(bytes_of).and_then(parse_integer);
    // ReQL may have changed the time alone.
    exact.filter(|exact| time_of(*exact) == time).or_else(|| milliseconds_of(&time))
}

/// A key, with its entry if it exists. Changes that start from the entry keep its expiry and its other fields.
pub(crate) struct Slot {
    pub(super) key: Bytes,
    pub(super) id: Datum,
    pub(crate) entry: Option<Entry>,
    pub(super) replaced: Replaced,
}

/// What is known about the document that a write replaces.
#[derive(Clone, Copy)]
pub(super) enum Replaced {
    Unread,
    Read(Option<Ownership>),
}

/// A write that has been checked, but not made.
#[must_use]
pub(crate) struct Change {
    pub(super) id: Datum,
    /// The new document, perhaps without its primary key. `None` deletes it.
    pub(super) fields: Option<ObjectBuilder>,
    pub(super) replaced: Replaced,
}

impl Slot {
    /// A key whose document is to be replaced, without reading it.
    pub(crate) fn unread(key: &Bytes) -> Result<Self, Reply> {
        spend_bytes(256 + 4 * key.len())?;
        Ok(Self { key: key.clone(), id: id_of(key), entry: None, replaced: Replaced::Unread })
    }

    /// The same key, for replacing its document.
    pub(crate) fn emptied(self) -> Self {
        Self { entry: None, ..self }
    }

    pub(crate) fn exists(&self) -> bool {
        self.entry.is_some()
    }

    pub(crate) fn expires_at_ms(&self) -> Option<i64> {
        self.entry.as_ref()?.expires_at_ms
    }

    /// The entry. Fails if it has another type.
    pub(crate) fn entry_of(&self, kind: Kind) -> Result<Option<&Entry>, Reply> {
        match &self.entry {
            Some(entry) if entry.kind != kind => {
                Err(Reply::error("WRONGTYPE Operation against a key holding the wrong kind of value"))
            }
            entry => Ok(entry.as_ref()),
        }
    }

    /// The head, if the key has a spread collection. Fails if it has another type.
    pub(super) fn head(&self, kind: Kind) -> Result<Option<Head>, Reply> {
        Ok(self.entry_of(kind)?.and_then(|entry| entry.head))
    }

    /// One of the fields that the head has for its type.
    pub(super) fn spread_field<T: FromStr>(&self, field: &str) -> Result<T, Reply> {
        let state = self.entry.as_ref().and_then(|entry| entry.document.view().get(SPREAD));
        parsed(state.ok_or_else(damaged)?, field)
    }

    /// The value, which must be a string.
    pub(crate) fn string(&self) -> Result<Option<Bytes>, Reply> {
        self.entry_of(Kind::String)?.map(|entry| entry.text(entry.value())).transpose()
    }

    /// Sets the value of a key that is absent or has a string.
    pub(crate) fn with_string(self, value: Bytes) -> Result<Change, Reply> {
        check_string_size(value.len())?;
        Ok(self.with_value(Kind::String, datum_of(value)))
    }

    pub(super) fn with_value(self, kind: Kind, value: Datum) -> Change {
        let mut fields = self.entry.as_ref().map_or_else(|| ObjectBuilder::with_capacity(4), Entry::fields);
        if kind != Kind::String {
            fields.remove(SPREAD);
            fields.insert(Text::from_static(TYPE), Text::from_static(kind.name()).into());
        }
        fields.insert(Text::from_static(VALUE), value);
        self.with_fields(fields)
    }

    pub(super) fn with_spread_state(self, kind: Kind, state: Datum) -> Change {
        let mut fields = self.entry.as_ref().map_or_else(ObjectBuilder::default, Entry::fields);
        fields.remove(VALUE);
        fields.insert(Text::from_static(TYPE), Text::from_static(kind.name()).into());
        fields.insert(Text::from_static(SPREAD), state);
        self.with_fields(fields)
    }

    /// Gives this key the document of another one.
    pub(crate) fn with_copy_of(self, source: &Self) -> Change {
        let Some(mut fields) = source.entry.as_ref().map(Entry::fields) else { return self.deletion() };
        if is_cut(&source.key) {
            fields.remove(KEY);
        }
        self.with_fields(fields)
    }

    fn with_fields(self, mut fields: ObjectBuilder) -> Change {
        if is_cut(&self.key) {
            fields.insert(Text::from_static(KEY), datum_of(self.key));
        }
        Change { id: self.id, fields: Some(fields), replaced: self.replaced }
    }

    /// Writes the document as it is.
    pub(crate) fn rewrite(self) -> Change {
        Change { fields: self.entry.as_ref().map(Entry::fields), id: self.id, replaced: self.replaced }
    }

    pub(crate) fn deletion(self) -> Change {
        Change { id: self.id, fields: None, replaced: self.replaced }
    }
}

impl Change {
    /// Also sets or removes the expiry.
    pub(crate) fn expiring(mut self, expires_at_ms: Option<i64>) -> Self {
        let Some(fields) = &mut self.fields else { return self };
        fields.remove(EXPIRES_AT);
        fields.remove(EXPIRES_AT_MS);
        if let Some(milliseconds) = expires_at_ms {
            let time = time_of(milliseconds);
            if milliseconds_of(&time) != expires_at_ms {
                fields.insert(Text::from_static(EXPIRES_AT_MS), milliseconds.to_string().into());
            }
            fields.insert(Text::from_static(EXPIRES_AT), time);
        }
        self
    }
}

/// Must be called before a string of this length is built.
pub(crate) fn check_string_size(bytes: usize) -> Result<(), Reply> {
    const TOO_LONG: &str = "string exceeds maximum allowed size (proto-max-bulk-len)";
    if bytes > REDIS_STRING_BYTES_MAX {
        return Err(Reply::error(format!("ERR {TOO_LONG}")));
    }
    if bytes > STRING_BYTES_MAX {
        return Err(Reply::Limit(TOO_LONG.to_owned()));
    }
    spend_bytes(bytes)
}
