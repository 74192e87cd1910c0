//! Writing many objects that have the same fields.

use bytes::Bytes;

use super::header::{HeaderWriter, Layout};
use super::layout::object_tag;
use super::writer::Writer;
use crate::datum::Datum;
use crate::object::Object;
use crate::pseudo::REQL_TYPE;
use crate::view::DatumRef;

/// Rows share buffers of about this size.
const CHUNK_BYTES: usize = 16 << 10;

/// Packs rows from their values. The names are laid out once, and no row has an allocation of its own.
pub struct RowWriter {
    names: Vec<u8>,
    name_ends: Vec<usize>,
    /// The values of the current row, and where each begins.
    values: Writer,
    value_starts: Vec<usize>,
    /// The nesting depth of the deepest of them.
    depth: usize,
    /// The rows that are not in `rows` yet, and where each ends.
    chunk: Vec<u8>,
    row_ends: Vec<usize>,
    rows: Vec<Datum>,
}

impl RowWriter {
    /// A writer with room for some rows. `None` unless the names ascend, and make plain objects.
    pub fn new(names: &[&str], rows: usize) -> Option<Self> {
        if !names.is_sorted_by(|left, right| left < right) || names.contains(&REQL_TYPE) {
            return None;
        }

        let name_ends = names.iter().scan(0, |end, name| {
            *end += name.len();
            Some(*end)
        });
        Some(Self {
            names: names.concat().into_bytes(),
            name_ends: name_ends.collect(),
            values: Writer::new(),
            value_starts: Vec::with_capacity(names.len()),
            depth: 0,
            chunk: Vec::new(),
            row_ends: Vec::new(),
            rows: Vec::with_capacity(rows),
        })
    }

    /// Adds the value for the next name. Pseudo-types are not checked.
    #[inline]
    pub fn value(&mut self, value: DatumRef<'_>) {
        self.value_starts.push(self.values.packed_bytes());
        self.depth = self.depth.max(value.depth());
        self.values.value(value);
    }

    /// The same for a string.
    #[inline]
    pub fn string(&mut self, text: &str) {
        self.value_starts.push(self.values.packed_bytes());
        self.values.string(text);
    }

    /// The size of the values that the current row has so far.
    #[inline]
    pub fn value_bytes(&self) -> usize {
        self.values.packed_bytes()
    }

    /// Ends a row that has all its values, and returns its size.
    pub fn end_row(&mut self) -> usize {
        let count = self.name_ends.len();
        assert_eq!(self.value_starts.len(), count, "a row has a value for each name");
        let layout = Layout::of(self.names.len() + self.values.packed_bytes(), count, 2);
        if self.chunk.capacity() - self.chunk.len() < layout.total {
            self.share_chunk();
            self.chunk = Vec::with_capacity(CHUNK_BYTES.max(layout.total));
        }

        let start = self.chunk.len();
        self.chunk.resize(start + layout.header_bytes, 0);
        let depth = u16::try_from(std::mem::take(&mut self.depth) + 1).unwrap_or(u16::MAX);
        let mut header =
            HeaderWriter::begin(&mut self.chunk[start..], object_tag(None), depth, count, layout);
        for value_start in &self.value_starts {
            header.word(layout.header_bytes + self.names.len() + value_start);
        }
        for name_end in &self.name_ends {
            header.word(*name_end);
        }
        self.chunk.extend_from_slice(&self.names);
        self.chunk.extend_from_slice(self.values.written());

        self.row_ends.push(self.chunk.len());
        self.value_starts.clear();
        self.values.clear();
        layout.total
    }

    /// The rows that were ended.
    pub fn finish(mut self) -> Vec<Datum> {
        self.share_chunk();
        self.rows
    }

    fn share_chunk(&mut self) {
        let chunk = Bytes::from(std::mem::take(&mut self.chunk));
        let mut start = 0;
        for end in self.row_ends.drain(..) {
            self.rows.push(Datum::Object(Object::from_packed(chunk.slice(start..end))));
            start = end;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{packed, pseudo};

    #[test]
    fn rows_have_the_bytes_of_their_objects() {
        let nested = Datum::object([("b", Datum::array([Datum::Null])), ("a", Datum::Bool(true))]);
        let mut values = vec![Datum::Null, 7.into(), Datum::Number(0.5), pseudo::time(1.5, "+02:00")];
        values.extend([packed::decode(packed::encode(&nested)).unwrap(), nested]);
        values.extend([0, 230, 255, 256, 70_000].map(|length| Datum::string("x".repeat(length))));

        let mut writer = RowWriter::new(&["", "first", "second"], 0).unwrap();
        let mut expected = Vec::new();
        for first in &values {
            for second in &values {
                [second, first, second].into_iter().for_each(|value| writer.value(value.view()));
                let fields = [("", second.clone()), ("first", first.clone()), ("second", second.clone())];
                expected.push(packed::encode(&Datum::object(fields)));
                assert_eq!(Some(writer.end_row()), expected.last().map(Bytes::len));
            }
        }
        assert!(writer.finish().iter().map(packed::encode).eq(expected));
    }

    #[test]
    fn other_names_are_refused() {
        for names in [["b", "a"], ["a", "a"], [REQL_TYPE, "a"]] {
            assert!(RowWriter::new(&names, 0).is_none(), "{names:?}");
        }
    }
}
