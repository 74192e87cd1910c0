//! The method of text indexes.

use std::ops::Range;

use bytes::{Bytes, BytesMut};
use photondb_datum::Datum;
use photondb_table::{
    DocumentFilter, IndexEntry, IndexMatch, IndexMethod, IndexReader, IndexValue, KeyRange, RowError,
    TableError,
};

use crate::analyzer::{ANALYZER_VERSION, Analyzer};
use crate::document::DocumentWords;
use crate::highlight::Highlighter;
use crate::language::Language;
use crate::payload::{self, WORD_END};
use crate::query::{Query, refused};
use crate::statistics::StatisticsCache;
use crate::{matching, ranking, statistics};

/// The key of the entry with the version of the analyzer. No word begins with this byte.
const VERSION_KEY: &[u8] = &[2];

/// The field of an index function with the texts, and of a query object with the query.
const TEXT: &str = "text";
/// The option of an index with the language of the texts.
const LANGUAGE: &str = "language";
/// The field of a query object that asks for excerpts, and the field of a match that contains them.
const HIGHLIGHT: &str = "highlight";
const HIGHLIGHTS: &str = "highlights";

/// An index that finds documents by the words of their texts.
pub struct TextMethod {
    language: Option<Language>,
    statistics: StatisticsCache,
}

impl TextMethod {
    /// An index with these options. The only one is `language`.
    pub fn new(options: &Datum) -> Result<Self, RowError> {
        let Datum::Object(options) = options else { return Ok(Self::of(None)) };
        if let Some(unknown) = options.keys().find(|name| name.as_str() != LANGUAGE) {
            let message = format!("A text index has no option `{unknown}`.  It can have `{LANGUAGE}`.");
            return Err(RowError::new(message));
        }
        let Some(name) = options.get(LANGUAGE) else { return Ok(Self::of(None)) };
        let language = name.as_str().and_then(Language::named);
        let language = language.ok_or_else(|| {
            let known: Vec<&str> = Language::all().iter().map(|language| language.name).collect();
            let name = name.print_truncated();
            RowError::new(format!("Unknown language {name}.  Known ones are {}.", known.join(", ")))
        })?;
        Ok(Self::of(Some(language)))
    }

    fn of(language: Option<Language>) -> Self {
        Self { language, statistics: StatisticsCache::default() }
    }

    fn analyzer(&self) -> Analyzer {
        Analyzer::new(self.language)
    }
}

/// The query in a string, or in an object with options.
fn text_of(query: &Datum) -> Datum {
    match query {
        Datum::Object(query) => query.get(TEXT).unwrap_or(Datum::Null),
        other => other.clone(),
    }
}

impl IndexMethod for TextMethod {
    fn entries(&self, value: Datum, out: &mut Vec<IndexValue>) {
        let words = DocumentWords::of(&value, &mut self.analyzer());
        let length = words.length();
        if length == 0 {
            return;
        }
        // All entries share one buffer.
        let mut buffer = BytesMut::new();
        statistics::write_keys(length, &mut buffer);
        let counts_end = buffer.len();
        let mut places: Vec<(Range<usize>, usize)> = Vec::new();
        words.each_word(&mut |word, positions| {
            let start = buffer.len();
            buffer.extend_from_slice(word.as_bytes());
            buffer.extend_from_slice(&[WORD_END]);
            let key = start..buffer.len();
            payload::write(length, positions, &mut buffer);
            places.push((key, buffer.len()));
        });
        let buffer = buffer.freeze();
        let raw = |key: Range<usize>, payload: Range<usize>| {
            IndexValue::Raw(IndexEntry::new(buffer.slice(key), buffer.slice(payload)))
        };
        let counts = (0..counts_end).step_by(statistics::KEY_BYTES);
        out.extend(counts.map(|start| raw(start..start + statistics::KEY_BYTES, 0..0)));
        out.extend(places.into_iter().map(|(key, end)| raw(key.clone(), key.end..end)));
    }

    fn build(&self, _index: &IndexReader<'_>) -> Result<Vec<IndexEntry>, TableError> {
        Ok(vec![IndexEntry::new(VERSION_KEY, vec![ANALYZER_VERSION])])
    }

    fn is_current(&self, index: &IndexReader<'_>) -> Result<bool, TableError> {
        let version = index.entries(KeyRange::prefix(VERSION_KEY)).next().transpose()?;
        Ok(version.is_some_and(|version| *version.entry.payload == [ANALYZER_VERSION]))
    }

    fn search(
        &self,
        query: &Datum,
        index: &IndexReader<'_>,
        after: Option<&[u8]>,
        matches_max: usize,
    ) -> Result<Vec<Bytes>, TableError> {
        matching::search(index, &Query::of(query, &mut self.analyzer())?, after, matches_max)
    }

    fn matches(&self, query: &Datum, value: &Datum) -> Result<bool, TableError> {
        let mut analyzer = self.analyzer();
        let query = Query::of(query, &mut analyzer)?;
        Ok(matching::matches(&query, &DocumentWords::of(value, &mut analyzer)))
    }

    fn nearest(
        &self,
        query: &Datum,
        index: &IndexReader<'_>,
        matches_max: usize,
        filter: Option<&mut DocumentFilter<'_>>,
    ) -> Result<Vec<IndexMatch>, TableError> {
        match query.get(HIGHLIGHT) {
            None | Some(Datum::Bool(_)) => {}
            Some(other) => {
                return Err(refused(format!("`{HIGHLIGHT}` must be a BOOL, not {}.", other.type_name())));
            }
        }
        let query = Query::of(&text_of(query), &mut self.analyzer())?;
        ranking::nearest(index, self.statistics.get(index)?, &query, matches_max, filter)
    }

    fn query_fields(&self) -> &'static [&'static str] {
        &[TEXT, HIGHLIGHT]
    }

    fn describe(&self, query: &Datum, score: f64, value: &dyn Fn() -> Option<Datum>) -> Datum {
        let score = ("score", Datum::Number(score));
        if query.get(HIGHLIGHT) != Some(Datum::Bool(true)) {
            return Datum::object([score]);
        }
        let mut analyzer = self.analyzer();
        let highlights = match Query::of(&text_of(query), &mut analyzer) {
            Ok(query) => Highlighter::new(&query, analyzer).excerpts(&value().unwrap_or(Datum::Null)),
            // The search has reported the error.
            Err(_) => Datum::Null,
        };
        Datum::object([(HIGHLIGHTS, highlights), score])
    }
}
