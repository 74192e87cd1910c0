//! The messages of clients: an envelope, and a payload that is JSON text within it.

use std::borrow::Cow;

use photondb_datum::json::{JsonType, ParseLimits, Reader};
use photondb_server::procedures::Permission;

use crate::limits::RECORDS_MAX;

/// The type of a message about documents.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// `ins`
    Insert,
    /// `qry`
    Latest,
    /// `qdoc`
    History,
    /// `cols`
    Collections,
    /// `ddoc`
    DeleteDocument,
    /// `dcol`
    DeleteCollection,
    /// `drec`
    DeleteRecord,
    /// `dmrec`
    DeleteRecords,
    /// `drrng`
    DeleteRange,
    /// `sval`
    SetValue,
    /// `gval`
    Value,
    /// `gvalues`
    MatchingValues,
    /// `gvals`
    AllValues,
    /// `gkeys`
    AllKeys,
    /// `rval`
    DeleteValue,
    /// `conn`, which reads no documents, but needs the permission to.
    Connections,
}

/// All kinds with their names.
pub const KINDS: [(&str, Kind); 16] = [
    ("ins", Kind::Insert),
    ("qry", Kind::Latest),
    ("qdoc", Kind::History),
    ("cols", Kind::Collections),
    ("ddoc", Kind::DeleteDocument),
    ("dcol", Kind::DeleteCollection),
    ("drec", Kind::DeleteRecord),
    ("dmrec", Kind::DeleteRecords),
    ("drrng", Kind::DeleteRange),
    ("sval", Kind::SetValue),
    ("gval", Kind::Value),
    ("gvalues", Kind::MatchingValues),
    ("gvals", Kind::AllValues),
    ("gkeys", Kind::AllKeys),
    ("rval", Kind::DeleteValue),
    ("conn", Kind::Connections),
];

impl Kind {
    /// The kind with a name.
    pub fn named(name: &str) -> Option<Self> {
        KINDS.into_iter().find_map(|(known, kind)| (known == name).then_some(kind))
    }

    pub(crate) fn permission(self) -> Permission {
        match self {
            Self::Insert | Self::SetValue => Permission::Write,
            Self::DeleteDocument
            | Self::DeleteCollection
            | Self::DeleteRecord
            | Self::DeleteRecords
            | Self::DeleteRange
            | Self::DeleteValue => Permission::Delete,
            Self::Latest
            | Self::History
            | Self::Collections
            | Self::Value
            | Self::MatchingValues
            | Self::AllValues
            | Self::AllKeys
            | Self::Connections => Permission::Read,
        }
    }

    /// The rule of [`Kind::accepts`] in words, which fit into the frame that closes a WebSocket.
    pub(crate) fn rule(self) -> &'static str {
        match self {
            Self::Insert => {
                "Expected an array of objects with strings in col and doc, and an integer of 64 bits in ts."
            }
            Self::Collections | Self::Connections => "Expected any data.",
            Self::Latest => "Expected col, and ts > 0.",
            Self::History => "Expected col, doc, to > 0 and from <= to.",
            Self::DeleteDocument => "Expected doc.",
            Self::DeleteCollection | Self::AllValues | Self::AllKeys => "Expected col.",
            Self::DeleteRecord => "Expected col, doc and ts > 0.",
            Self::DeleteRecords => "Expected an array of objects with col, doc and ts > 0.",
            Self::DeleteRange => "Expected col, doc and 0 < fromTs <= toTs.",
            Self::SetValue => "Expected col, key and value as strings that are not empty.",
            Self::Value | Self::MatchingValues | Self::DeleteValue => "Expected col and key.",
        }
    }

    /// Whether an object of the payload has the fields that this kind needs.
    fn accepts(self, fields: &Fields<'_>) -> bool {
        let [col, doc, key] = [&fields.col, &fields.doc, &fields.key].map(|name| !name.is_empty());
        match self {
            // Two records with different times must not replace each other.
            Self::Insert => !fields.is_ts_rounded,
            Self::Collections | Self::Connections => true,
            Self::Latest => col && fields.ts > 0,
            Self::History => col && doc && fields.to > 0 && fields.from <= fields.to,
            Self::DeleteDocument => doc,
            Self::DeleteCollection | Self::AllValues | Self::AllKeys => col,
            Self::DeleteRecord | Self::DeleteRecords => col && doc && fields.ts > 0,
            Self::DeleteRange => col && doc && 0 < fields.from_ts && fields.from_ts <= fields.to_ts,
            Self::SetValue => col && key && !fields.value.is_empty(),
            Self::Value | Self::MatchingValues | Self::DeleteValue => col && key,
        }
    }
}

/// A message.
#[derive(Debug, PartialEq, Eq)]
pub struct Envelope {
    /// What the reply repeats.
    pub id: String,
    /// The field `type`.
    pub name: String,
    /// The field `data`.
    pub payload: String,
}

impl Envelope {
    /// `None` unless the text is an object in which all three fields are strings that are not empty.
    pub fn read(text: &str) -> Option<Self> {
        let [id, name, payload] = read_texts(text, ["id", "type", "data"])?.map(Cow::into_owned);
        (!id.is_empty() && !name.is_empty() && !payload.is_empty()).then_some(Self { id, name, payload })
    }
}

/// Some strings of a JSON object. Missing and mistyped ones are empty.
pub(crate) fn read_texts<'a, const N: usize>(json: &'a str, names: [&str; N]) -> Option<[Cow<'a, str>; N]> {
    let mut reader = Reader::of_text(json, ParseLimits::default());
    let mut texts = [const { Cow::Borrowed("") }; N];
    reader.begin_object().ok()?;
    while let Some(key) = reader.next_key().ok()? {
        match names.iter().position(|name| *name == key) {
            Some(position) => texts[position] = text(&mut reader)?,
            None => reader.skip().ok()?,
        }
    }
    reader.finish().ok().map(|()| texts)
}

/// The fields of any payload, under their names in the protocol. Missing and null ones are empty, 0 or false.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Fields<'a> {
    /// The name of a collection.
    pub col: Cow<'a, str>,
    /// The name of a document, or a pattern.
    pub doc: Cow<'a, str>,
    /// The key of a value, or a pattern.
    pub key: Cow<'a, str>,
    /// The text of a record, or its JSON as it is written if it is no string.
    pub data: Cow<'a, str>,
    /// The text of a value.
    pub value: Cow<'a, str>,
    /// `where`: what records must contain.
    pub wanted: Cow<'a, str>,
    /// `filter`: what they must not contain.
    pub unwanted: Cow<'a, str>,
    /// The time of a record, or the latest one of a query.
    pub ts: i64,
    /// Whether it was written with a fraction, or beyond 64 bits.
    pub is_ts_rounded: bool,
    /// The earliest time of a query.
    pub from: i64,
    /// The latest time of a history.
    pub to: i64,
    /// `fromTs`: the earliest time of a deletion.
    pub from_ts: i64,
    /// `toTs`: its latest time.
    pub to_ts: i64,
    /// The maximum number of records, if it is positive.
    pub limit: i64,
    /// Whether the latest record comes first.
    pub reverse: bool,
}

/// One of the records in a list.
#[derive(Debug, PartialEq, Eq)]
pub struct Record<'a> {
    /// The name of its collection.
    pub col: Cow<'a, str>,
    /// The name of its document.
    pub doc: Cow<'a, str>,
    /// Its time.
    pub ts: i64,
    /// Its text.
    pub data: Cow<'a, str>,
}

/// A valid payload.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Payload<'a> {
    /// The fields of an object.
    pub fields: Fields<'a>,
    /// The records of `ins`, `drec` and `dmrec`.
    pub records: Vec<Record<'a>>,
}

/// Why a payload is refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PayloadError {
    /// It breaks the rules of the protocol.
    Invalid,
    /// It has more than [`RECORDS_MAX`] records.
    TooManyRecords,
}

impl<'a> Payload<'a> {
    /// Reads and validates the payload of a kind of message.
    pub fn read(kind: Kind, json: &'a str) -> Result<Self, PayloadError> {
        use PayloadError::Invalid;
        let mut reader = Reader::of_text(json, ParseLimits::default());
        let valid =
            |reader: &mut Reader<'a>| Fields::read(reader).filter(|read| kind.accepts(read)).ok_or(Invalid);
        let record = |Fields { col, doc, ts, data, .. }| Record { col, doc, ts, data };
        let mut payload = Self::default();
        match kind {
            Kind::Collections | Kind::Connections => return Ok(payload),
            Kind::Insert | Kind::DeleteRecords => {
                reader.begin_array().map_err(|_| Invalid)?;
                while reader.next_item().map_err(|_| Invalid)? {
                    if payload.records.len() == RECORDS_MAX {
                        return Err(PayloadError::TooManyRecords);
                    }
                    payload.records.push(record(valid(&mut reader)?));
                }
            }
            Kind::DeleteRecord => payload.records.push(record(valid(&mut reader)?)),
            _ => payload.fields = valid(&mut reader)?,
        }
        reader.finish().map(|()| payload).map_err(|_| Invalid)
    }
}

impl<'a> Fields<'a> {
    fn read(reader: &mut Reader<'a>) -> Option<Self> {
        let mut fields = Self::default();
        reader.begin_object().ok()?;
        while let Some(key) = reader.next_key().ok()? {
            match &*key {
                "col" => fields.col = optional_text(reader)?,
                "doc" => fields.doc = optional_text(reader)?,
                "key" => fields.key = optional_text(reader)?,
                "data" => fields.data = text_or_json(reader)?,
                "value" => fields.value = optional_text(reader)?,
                "where" => fields.wanted = optional_text(reader)?,
                "filter" => fields.unwanted = optional_text(reader)?,
                "ts" => (fields.ts, fields.is_ts_rounded) = integer(reader)?,
                "from" => fields.from = integer(reader)?.0,
                "to" => fields.to = integer(reader)?.0,
                "fromTs" => fields.from_ts = integer(reader)?.0,
                "toTs" => fields.to_ts = integer(reader)?.0,
                "limit" => fields.limit = integer(reader)?.0,
                "reverse" => fields.reverse = flag(reader)?,
                _ => reader.skip().ok()?,
            }
        }
        Some(fields)
    }
}

fn text<'a>(reader: &mut Reader<'a>) -> Option<Cow<'a, str>> {
    match reader.peek().ok()? {
        JsonType::String => reader.string().ok(),
        _ => reader.skip().ok().map(|()| Cow::Borrowed("")),
    }
}

/// `None` for anything but a string or null. An empty name in its place could mean all collections.
fn optional_text<'a>(reader: &mut Reader<'a>) -> Option<Cow<'a, str>> {
    matches!(reader.peek().ok()?, JsonType::String | JsonType::Null).then(|| text(reader))?
}

fn text_or_json<'a>(reader: &mut Reader<'a>) -> Option<Cow<'a, str>> {
    match reader.peek().ok()? {
        JsonType::String => reader.string().ok(),
        _ => written(reader).map(Cow::Borrowed),
    }
}

/// Skips a value, and returns it as it is written.
fn written<'a>(reader: &mut Reader<'a>) -> Option<&'a str> {
    let start = reader.position();
    reader.skip().ok()?;
    Some(reader.text_between(start, reader.position()).trim_start())
}

/// A number or a string of one, without its fraction, and whether that has changed it. Beyond 64 bits, it is the nearest that fits.
fn integer(reader: &mut Reader<'_>) -> Option<(i64, bool)> {
    match reader.peek().ok()? {
        JsonType::String => parse_integer(reader.string().ok()?.trim_ascii()),
        JsonType::Number => parse_integer(written(reader)?),
        JsonType::Null => reader.skip().ok().map(|()| (0, false)),
        _ => None,
    }
}

fn parse_integer(text: &str) -> Option<(i64, bool)> {
    let nearest = text.parse::<f64>().ok().filter(|number| number.is_finite())?;
    if text.contains(['e', 'E']) {
        let integer = nearest as i64;
        return Some((integer, integer as f64 != nearest));
    }

    // A double lacks the last digits of nanoseconds.
    let (whole, fraction) = text.split_once('.').unwrap_or((text, ""));
    Some(match whole.parse() {
        Ok(integer) => (integer, fraction.bytes().any(|digit| digit != b'0')),
        Err(_) => (nearest as i64, true),
    })
}

/// `true`, or an integer other than 0.
fn flag(reader: &mut Reader<'_>) -> Option<bool> {
    let value = written(reader)?;
    Some(value == "true" || value.parse::<i64>().is_ok_and(|number| number != 0))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn inserted_time(written: &str) -> Option<i64> {
        Payload::read(Kind::Insert, &format!(r#"[{{"ts": {written} }}]"#)).ok().map(|read| read.records[0].ts)
    }

    fn earliest_time(written: &str) -> Option<i64> {
        let json = format!(r#"{{"col": "c", "ts": 1, "from": {written} }}"#);
        Payload::read(Kind::Latest, &json).ok().map(|read| read.fields.from)
    }

    #[test]
    fn a_time_is_only_rounded_in_a_query() {
        for (written, inserted, earliest) in [
            ("1.5e3", Some(1500), Some(1500)),
            (r#"" +12.0 ""#, Some(12), Some(12)),
            ("null", Some(0), Some(0)),
            ("-1.9", None, Some(-1)),
            ("1e30", None, Some(i64::MAX)),
            ("-99999999999999999999", None, Some(i64::MIN)),
            (r#""2026-01-01""#, None, None),
            (r#""12 s""#, None, None),
            (r#""inf""#, None, None),
            ("true", None, None),
            ("[1]", None, None),
        ] {
            assert_eq!((inserted_time(written), earliest_time(written)), (inserted, earliest), "{written}");
        }
    }

    #[test]
    fn data_is_kept_as_written_and_names_are_strings() {
        for data in ["20.50", r#"{"a": [true]}"#, "null"] {
            let json = format!(r#"[{{"data": {data} }}]"#);
            assert_eq!(Payload::read(Kind::Insert, &json).expect("valid").records[0].data, data);
        }
        assert_eq!(Payload::read(Kind::Insert, r#"[{"doc": 1}]"#), Err(PayloadError::Invalid));
        assert_eq!(
            Payload::read(Kind::DeleteDocument, r#"{"doc": "d", "col": 1}"#),
            Err(PayloadError::Invalid)
        );
    }

    #[test]
    fn envelopes_have_three_strings() {
        let read = Envelope::read(r#"{"x":[{}],"id":1,"id":"\u00e9","type":"t","data":"\"{}\""} "#);
        assert_eq!(read, Some(Envelope { id: "é".into(), name: "t".into(), payload: "\"{}\"".into() }));
        let deep = format!(r#"{{"id":"1","type":"t","data":"d","x":{}"#, "[".repeat(100_000));
        for text in [
            "",
            "[]",
            r#"{"id":"1","type":"t"}"#,
            r#"{"id":1,"type":"t","data":"d"}"#,
            r#"{"id":"1","type":"","data":"d"}"#,
            r#"{"id":"1","type":"t","data":{}}"#,
            r#"{"id":"1","type":"t","data":"d"}x"#,
            &deep,
        ] {
            assert_eq!(Envelope::read(text), None);
        }
    }

    proptest! {
        #[test]
        fn times_are_exact(ts: i64) {
            for written in [format!("{ts}"), format!("\"{ts}\""), format!("{ts}.00")] {
                prop_assert_eq!(inserted_time(&written), Some(ts));
            }
        }

        #[test]
        fn texts_are_read_as_written(col: String, data: String) {
            let json = serde_json::json!([{"col": col, "data": data, "doc": null}]).to_string();
            let expected = Record { col: col.into(), doc: "".into(), ts: 0, data: data.into() };
            prop_assert_eq!(Payload::read(Kind::Insert, &json).expect("valid").records, [expected]);
        }
    }
}
