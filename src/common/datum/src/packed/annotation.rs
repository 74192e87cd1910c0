//! Bytes that travel with an array or object, but are no part of its value.
//!
//! They lie just before the first value, where no offset points. So every reader skips them, a copy of the whole keeps
//! them, and a change of its children drops them.

use bytes::Bytes;

use super::header::{HeaderWriter, Layout};
use super::layout::{Header, OBJECT};
use crate::datum::Datum;
use crate::view::DatumRef;

/// Where the parts of a packed array or object are.
struct Parts<'a> {
    bytes: &'a [u8],
    header: Header,
    words_per_child: usize,
    tables_end: usize,
    names_end: usize,
    values_start: usize,
}

impl<'a> Parts<'a> {
    fn of(value: DatumRef<'a>) -> Option<Self> {
        let bytes = value.packed_composite()?;
        let is_object = bytes.first()? & 0xf0 == OBJECT;
        let words_per_child = if is_object { 2 } else { 1 };
        let (header, bytes) = Header::read(bytes, words_per_child)?;

        let tables_end = header.table() + header.count() * words_per_child * header.width.bytes();
        let mut parts = Self {
            bytes,
            header,
            words_per_child,
            tables_end,
            names_end: tables_end,
            values_start: bytes.len(),
        };
        if header.count() > 0 {
            parts.values_start = parts.word(0)?;
            if is_object {
                parts.names_end += parts.word(2 * header.count() - 1)?;
            }
        }
        (parts.names_end <= parts.values_start && parts.values_start <= bytes.len()).then_some(parts)
    }

    /// A word of the tables.
    fn word(&self, index: usize) -> Option<usize> {
        self.header.width.word(self.bytes, self.header.table() + index * self.header.width.bytes())
    }

    fn with_annotation(&self, annotation: &[u8]) -> Option<Vec<u8>> {
        let count = self.header.count();
        let names = &self.bytes[self.tables_end..self.names_end];
        let values = &self.bytes[self.values_start..];
        let layout = Layout::of(names.len() + annotation.len() + values.len(), count, self.words_per_child);

        let mut out = vec![0; layout.header_bytes];
        let mut header = HeaderWriter::begin(&mut out, self.bytes[0], self.header.depth, count, layout);
        let values_start = layout.total - values.len();
        for index in 0..count {
            header.word(values_start + self.word(index)?.checked_sub(self.values_start)?);
        }
        // The ends of the names count from the first name, so they stay.
        for index in count..count * self.words_per_child {
            header.word(self.word(index)?);
        }

        for part in [names, annotation, values] {
            out.extend_from_slice(part);
        }
        Some(out)
    }
}

/// The annotation of an array or object. Most have none.
pub fn annotation(value: DatumRef<'_>) -> Option<&[u8]> {
    let parts = Parts::of(value)?;
    Some(&parts.bytes[parts.names_end..parts.values_start]).filter(|annotation| !annotation.is_empty())
}

/// An equal value with this annotation. Only arrays and plain objects can have one; other values are returned as they are.
pub fn annotated(value: Datum, annotation: &[u8]) -> Datum {
    if value.as_array().is_none() && !value.is_plain_object() {
        return value;
    }
    let plain = super::encode(&value);
    let bytes =
        super::view(&plain).ok().and_then(Parts::of).and_then(|parts| parts.with_annotation(annotation));
    bytes.and_then(|bytes| super::decode(Bytes::from(bytes)).ok()).unwrap_or(value)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::json::{self, ParseLimits};

    fn parse(text: &str) -> Datum {
        json::parse(text.as_bytes(), ParseLimits::default()).unwrap()
    }

    #[test]
    fn the_value_stays_the_same_at_every_width() {
        for text in [
            "[]",
            "{}",
            "[1]",
            r#"{"a":null}"#,
            r#"{"b":[1,{"c":"x"}],"a":2.5,"":{}}"#,
            r#"[[],{"a":1},"s"]"#,
        ] {
            for length in [1, 200, 255, 70_000] {
                let note = vec![0xff; length];
                let plain = parse(text);
                let marked = annotated(plain.clone(), &note);
                assert_eq!(marked, plain);
                assert_eq!(json::to_string(&marked).unwrap(), json::to_string(&plain).unwrap());
                assert_eq!(annotation(marked.view()), Some(&note[..]));
                assert_eq!(annotation(plain.view()), None);

                let removed = annotated(marked, b"");
                assert_eq!(super::super::encode(&removed), super::super::encode(&plain));
            }
        }
    }

    #[test]
    fn a_copy_keeps_it_and_a_change_drops_it() {
        let marked = annotated(parse(r#"{"a":1,"z":2}"#), b"secret");
        let row = Datum::object([("id", Datum::Number(1.0)), ("form", marked.clone())]);
        let row = super::super::decode(super::super::encode(&row)).unwrap();
        let updated = row.as_object().unwrap().clone().repacked(&"id".into(), Some(Datum::Number(2.0)));
        assert_eq!(annotation(updated.view().get("form").unwrap()), Some(&b"secret"[..]));

        let fields = marked.as_object().unwrap();
        let patch = parse(r#"{"z":3}"#);
        let changes = [
            fields.clone().repacked(&"a".into(), Some(Datum::Number(3.0))),
            fields.clone().repacked(&"z".into(), None),
            fields.clone().with("m".into(), Datum::from("text")),
            fields.clone().without("a"),
            fields.clone().merged_shallow(patch.as_object().unwrap()),
        ];
        for changed in changes {
            let bytes = super::super::encode(&Datum::Object(changed));
            assert!(!bytes.windows(6).any(|window| window == b"secret"));
        }
    }
}
