//! The entries of a document.

use std::ops::Range;

use bytes::BytesMut;
use photondb_datum::Datum;
use photondb_table::{IndexEntry, IndexValue, RowError};

use crate::analyzer::{Analyzer, Terms};
use crate::custom::AnalyzerError;
use crate::layout::{FORM_END, SKIPPED_KEY, STEM_END, TERM_MARK};
use crate::limits::DOCUMENT_TERMS_MAX;
use crate::{payload, statistics};

/// Calls `visit` for each text of an indexed value: a string, or an array of strings and further arrays.
/// Everything else is ignored.
pub(crate) fn each_text(value: &Datum, visit: &mut dyn FnMut(&str)) {
    match value {
        Datum::String(text) => visit(text.as_str()),
        Datum::Array(items) => items.iter().for_each(|item| each_text(&item, visit)),
        _ => {}
    }
}

/// Calls `visit` for each field of an indexed value with its number. The fields of an array are its elements.
pub(crate) fn each_field(value: &Datum, visit: &mut dyn FnMut(usize, &Datum)) {
    match value {
        Datum::Array(fields) => fields.iter().enumerate().for_each(|(number, field)| visit(number, &field)),
        other => visit(0, other),
    }
}

/// Calls `visit` for each word of an indexed value with its position. The positions of different texts are not
/// consecutive, so that no phrase continues in the next text.
pub(crate) fn each_word(value: &Datum, analyzer: &mut Analyzer, visit: &mut dyn FnMut(&Terms, u32)) {
    let mut position = 0u32;
    each_field(value, &mut |number, field| {
        position = position.max(payload::field_start(number));
        each_text(field, &mut |text| {
            for token in analyzer.stream(text) {
                position = position.saturating_add(1);
                visit(analyzer.terms(text, &token), position);
            }
            position = position.saturating_add(1);
        });
    });
}

/// Appends the entries of an indexed value.
pub(crate) fn entries(
    value: &Datum,
    mut analyzer: Analyzer,
    out: &mut Vec<IndexValue>,
) -> Result<(), RowError> {
    let mut terms = DocumentTerms::default();
    each_word(value, &mut analyzer, &mut |word, position| {
        word.stems().for_each(|stem| terms.add(stem, STEM_END, position));
        word.separate_form().into_iter().for_each(|form| terms.add(form, FORM_END, position));
        terms.length += 1;
    });
    let is_rejected = match analyzer.check() {
        Ok(()) => false,
        Err(AnalyzerError::Rejected(_)) => true,
        Err(error) => return Err(error.into()),
    };
    if terms.length == 0 && !is_rejected {
        return Ok(());
    }
    terms.sort();
    if is_rejected || terms.has_more_than(DOCUMENT_TERMS_MAX) {
        out.push(IndexValue::Raw(IndexEntry::new(SKIPPED_KEY, Vec::new())));
        return Ok(());
    }
    terms.write(out);
    Ok(())
}

fn head(term: &[u8]) -> u64 {
    match term.first_chunk() {
        Some(chunk) => u64::from_be_bytes(*chunk),
        None => term.iter().enumerate().fold(0, |head, (at, byte)| head | u64::from(*byte) << (56 - 8 * at)),
    }
}

/// The terms of a document with their positions.
#[derive(Default)]
struct DocumentTerms {
    /// All terms with their ends, one after the other.
    text: Vec<u8>,
    occurrences: Vec<Occurrence>,
    /// Number of words, including repetitions.
    length: u32,
}

struct Occurrence {
    /// The first eight bytes of the term as a number, in which most terms differ.
    head: u64,
    start: u32,
    length: u32,
    position: u32,
}

impl Occurrence {
    fn term<'a>(&self, text: &'a [u8]) -> &'a [u8] {
        text.get(self.start as usize..(self.start + self.length) as usize).unwrap_or_default()
    }
}

impl DocumentTerms {
    fn add(&mut self, term: &str, end: char, position: u32) {
        let start = self.text.len();
        self.text.extend_from_slice(term.as_bytes());
        self.text.push(end as u8);
        let (head, length) = (head(&self.text[start..]), term.len() as u32 + 1);
        self.occurrences.push(Occurrence { head, start: start as u32, length, position });
    }

    /// Sorts the occurrences by terms and then by positions.
    fn sort(&mut self) {
        self.occurrences.sort_unstable_by(|left, right| {
            let terms = || left.term(&self.text).cmp(right.term(&self.text));
            left.head.cmp(&right.head).then_with(terms).then(left.position.cmp(&right.position))
        });
    }

    /// The occurrences of each different term. They must be sorted.
    fn groups(&self) -> impl Iterator<Item = &[Occurrence]> {
        self.occurrences.chunk_by(|left, right| {
            left.head == right.head && left.term(&self.text) == right.term(&self.text)
        })
    }

    fn has_more_than(&self, terms: usize) -> bool {
        self.occurrences.len() > terms && self.groups().count() > terms
    }

    fn write(&self, out: &mut Vec<IndexValue>) {
        // All entries share one buffer.
        let mut buffer = BytesMut::new();
        statistics::write_keys(self.length, &mut buffer);
        let counts_end = buffer.len();
        let mut places: Vec<(Range<usize>, usize)> = Vec::new();
        for group in self.groups() {
            let start = buffer.len();
            buffer.extend_from_slice(TERM_MARK);
            buffer.extend_from_slice(group[0].term(&self.text));
            let key = start..buffer.len();
            payload::write(self.length, group.iter().map(|occurrence| occurrence.position), &mut buffer);
            places.push((key, buffer.len()));
        }
        let buffer = buffer.freeze();
        let raw = |key: Range<usize>, payload: Range<usize>| {
            IndexValue::Raw(IndexEntry::new(buffer.slice(key), buffer.slice(payload)))
        };
        let counts = (0..counts_end).step_by(statistics::KEY_BYTES);
        out.extend(counts.map(|start| raw(start..start + statistics::KEY_BYTES, 0..0)));
        out.extend(places.into_iter().map(|(key, end)| raw(key.clone(), key.end..end)));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::language::Language;

    fn stored() -> Vec<(Vec<u8>, Vec<u8>)> {
        let (value, mut out) =
            (Datum::array([Datum::string("Ships ship"), Datum::string("ship")]), Vec::new());
        entries(&value, Analyzer::new(Language::named("english")), &mut out).expect("entries");
        let bytes = |value| match value {
            IndexValue::Raw(entry) => (entry.key.to_vec(), entry.payload.to_vec()),
            other => panic!("{other:?}"),
        };
        out.into_iter().map(bytes).collect()
    }

    #[test]
    fn entries_have_the_documented_format() {
        let expected = [
            (vec![0xf9, 0, 3], vec![]),
            (b"\xfaship\0".to_vec(), vec![3, 1, 1, 0, 1]),
            (b"\xfaships\x01".to_vec(), vec![3, 1]),
        ];
        assert_eq!(stored(), expected);
    }
}
