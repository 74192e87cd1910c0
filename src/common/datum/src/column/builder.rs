//! Building a column from documents, and from rows of an earlier column.

use std::borrow::Cow;
use std::hash::BuildHasher;
use std::ops::Range;

use hashbrown::{DefaultHashBuilder, HashTable};

use super::{Column, Dictionary, Tag};
use crate::field_lookup::FieldLookup;
use crate::pseudo::{self, PseudoType};
use crate::view::DatumRef;

/// Longer strings are not kept.
const STRING_BYTES_MAX: usize = 256;
/// A dictionary of this size takes no further strings.
const DICTIONARY_BYTES_MAX: usize = 1024 * 1024;

/// Builds a [`Column`] row by row.
pub struct ColumnBuilder {
    tags: Vec<Tag>,
    payloads: Vec<f64>,
    dictionary: Dictionary,
    codes: HashTable<u32>,
    hasher: DefaultHashBuilder,
    /// The new code for each code of the column from which rows are copied.
    translations: Vec<Option<u32>>,
    bounds: (f64, f64),
}

impl ColumnBuilder {
    /// A builder with room for some rows.
    pub fn new(rows: usize) -> Self {
        Self {
            tags: Vec::with_capacity(rows),
            payloads: Vec::with_capacity(rows),
            dictionary: Dictionary::default(),
            codes: HashTable::new(),
            hasher: DefaultHashBuilder::default(),
            translations: Vec::new(),
            bounds: (f64::INFINITY, f64::NEG_INFINITY),
        }
    }

    /// Number of rows so far.
    #[inline]
    pub fn rows(&self) -> usize {
        self.tags.len()
    }

    /// Appends the field of a document to which some names lead.
    pub fn push_field(&mut self, document: DatumRef<'_>, path: &[FieldLookup]) {
        let field = path.iter().try_fold(document, |parent, name| match parent {
            DatumRef::Object(object) if object.pseudo_type().is_none() => name.of(object).ok_or(Tag::Missing),
            _ => Err(Tag::Unknown),
        });
        match field {
            Ok(value) => self.push(value),
            Err(tag) => self.push_tag(tag),
        }
    }

    /// The same for each of some documents.
    pub fn push_fields(&mut self, documents: &[DatumRef<'_>], path: &[FieldLookup]) {
        if let Some(first) = path.first() {
            first.touch(documents);
        }
        for document in documents {
            // Most scanned fields are numbers at the top level, and these are read without a view.
            if let ([field], DatumRef::Object(object)) = (path, document)
                && self.tags.last() == Some(&Tag::Number)
                && object.pseudo_type().is_none()
                && let Some(number) = field.number_of(*object)
            {
                self.push_number(number);
            } else {
                self.push_field(*document, path);
            }
        }
    }

    /// Appends a value.
    pub fn push(&mut self, value: DatumRef<'_>) {
        match value {
            DatumRef::Number(number) => self.push_parts(Tag::Number, number),
            DatumRef::Bool(value) => self.push_tag(value.into()),
            DatumRef::Null => self.push_tag(Tag::Null),
            DatumRef::String(text) => match self.code(text) {
                Some(code) => self.push_parts(Tag::String, f64::from_bits(code.into())),
                None => self.push_tag(Tag::Other),
            },
            DatumRef::Object(time) if time.pseudo_type() == Some(PseudoType::Time) => {
                self.push_parts(Tag::Time, pseudo::epoch_time_of(time));
            }
            _ => self.push_tag(Tag::Other),
        }
    }

    /// Appends a number.
    #[inline]
    pub fn push_number(&mut self, number: f64) {
        self.push_parts(Tag::Number, number);
    }

    /// Appends a time, in seconds since 1970.
    #[inline]
    pub fn push_time(&mut self, seconds: f64) {
        self.push_parts(Tag::Time, seconds);
    }

    /// Appends a tag that has no payload.
    #[inline]
    pub fn push_tag(&mut self, tag: Tag) {
        self.push_parts(tag, 0.0);
    }

    /// Appends a row of any column.
    #[inline]
    pub fn push_row(&mut self, source: &Column<'_>, row: usize) {
        match source.value(row) {
            Some(text @ DatumRef::String(_)) => self.push(text),
            _ => self.push_parts(source.tags[row], source.payloads[row]),
        }
    }

    /// Appends rows of a column, which must be the same in all calls.
    pub fn copy(&mut self, source: &Column<'_>, rows: Range<usize>) {
        let start = self.rows();
        self.tags.extend_from_slice(&source.tags[rows.clone()]);
        self.payloads.extend_from_slice(&source.payloads[rows]);
        self.bounds = (self.bounds.0.min(source.bounds.0), self.bounds.1.max(source.bounds.1));
        if source.code_count() == 0 {
            return;
        }
        // New codes, so that strings which no row has any more are left behind.
        self.translations.resize(source.code_count(), None);
        for row in start..self.rows() {
            if self.tags[row] != Tag::String {
                continue;
            }
            let old = self.payloads[row].to_bits() as usize;
            if self.translations[old].is_none() {
                self.translations[old] = self.code(source.dictionary.get(old));
            }
            match self.translations[old] {
                Some(code) => self.payloads[row] = f64::from_bits(code.into()),
                None => self.tags[row] = Tag::Other,
            }
        }
    }

    /// The column.
    pub fn finish(mut self) -> Column<'static> {
        self.dictionary.bytes.shrink_to_fit();
        self.dictionary.ends.shrink_to_fit();
        Column {
            dictionary: Cow::Owned(self.dictionary),
            bounds: self.bounds,
            ..Column::new(self.tags, self.payloads)
        }
    }

    #[inline]
    fn push_parts(&mut self, tag: Tag, payload: f64) {
        if matches!(tag, Tag::Number | Tag::Time) {
            self.bounds = (self.bounds.0.min(payload), self.bounds.1.max(payload));
        }
        self.tags.push(tag);
        self.payloads.push(payload);
    }

    /// The code of a string. `None` if it is not kept.
    fn code(&mut self, text: &[u8]) -> Option<u32> {
        let Self { dictionary, codes, hasher, .. } = self;
        if text.len() > STRING_BYTES_MAX {
            return None;
        }
        let hash = hasher.hash_one(text);
        let known = codes.find(hash, |code| dictionary.get(*code as usize) == text).copied();
        if known.is_some() || dictionary.bytes.len() >= DICTIONARY_BYTES_MAX {
            return known;
        }
        let code = dictionary.ends.len() as u32;
        dictionary.bytes.extend_from_slice(text);
        dictionary.ends.push(dictionary.bytes.len() as u32);
        codes.insert_unique(hash, code, |code| hasher.hash_one(dictionary.get(*code as usize)));
        Some(code)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_dictionary_keeps_no_further_strings() {
        let text = |row: usize| format!("{row:0STRING_BYTES_MAX$}");
        let kept = DICTIONARY_BYTES_MAX / STRING_BYTES_MAX;
        let mut builder = ColumnBuilder::new(0);
        (0..=kept).chain([0]).for_each(|row| builder.push(DatumRef::String(text(row).as_bytes())));
        let full = builder.finish();
        assert_eq!(full.tags()[kept - 1..], [Tag::String, Tag::Other, Tag::String]);

        let mut builder = ColumnBuilder::new(0);
        builder.copy(&full, kept - 1..kept + 2);
        let copy = builder.finish();
        assert_eq!(copy.code_count(), 2);
        assert_eq!(copy.value(2).and_then(DatumRef::as_str), Some(text(0).as_str()));
    }
}
