//! The method of text indexes.

use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use parking_lot::Mutex;
use photondb_datum::Datum;
use photondb_table::{
    DocumentFilter, IndexMatch, IndexMethod, IndexReader, IndexValue, KeyRange, RowError, TableError,
};

use crate::analyzer::Analyzer;
use crate::custom::{AnalyzerError, CustomAnalyzer};
use crate::highlight::Highlighter;
use crate::language::Language;
use crate::layout::{self, SKIPPED_KEY};
use crate::options::{
    self, ANALYZER, INDEX_OPTIONS, LANGUAGE, SEARCH_FIELDS, SYNONYMS, SearchOptions, WEIGHTS,
};
use crate::payload::{Decoder, Weights};
use crate::postings::Source;
use crate::query::{Query, Rules};
use crate::statistics::{Statistics, StatisticsCache};
use crate::synonyms::Synonyms;
use crate::{document, matching, ranking};

/// The field of a match that contains its excerpts.
const HIGHLIGHTS: &str = "highlights";

/// An index that finds documents by the words of their texts.
pub struct TextMethod {
    language: Option<Language>,
    weights: Weights,
    custom: Option<Arc<dyn CustomAnalyzer>>,
    synonym_option: Option<Datum>,
    /// A custom analyzer reads them for the first search, because it can fail for passing reasons.
    synonyms: OnceLock<Synonyms>,
    statistics: StatisticsCache,
    /// The last search whose matches were highlighted, so that it is not parsed for each of them.
    highlighted: Mutex<Option<(Datum, Arc<Query>)>>,
}

impl TextMethod {
    /// An index with these options: `language`, `synonyms` and `weights`.
    pub fn new(options: &Datum) -> Result<Self, RowError> {
        Self::with_analyzers(options, |_| Err(RowError::new("This server has no analyzers.")))
    }

    /// An index that can also have the option `analyzer`. `find` returns the analyzer with a name.
    pub fn with_analyzers(
        options: &Datum,
        find: impl FnOnce(&str) -> Result<Arc<dyn CustomAnalyzer>, RowError>,
    ) -> Result<Self, RowError> {
        options::check_names(options, "A text index", &INDEX_OPTIONS)?;
        let custom = match options.get(ANALYZER) {
            None => None,
            Some(_) if options.get(LANGUAGE).is_some() => {
                return Err(RowError::new("A text index cannot have both `analyzer` and `language`."));
            }
            Some(Datum::String(name)) => Some(find(&name)?),
            Some(other) => {
                return Err(RowError::new(format!(
                    "`{ANALYZER}` must be a STRING, not {}.",
                    other.type_name()
                )));
            }
        };
        let language = options.get(LANGUAGE).as_ref().map(options::language).transpose()?;
        let weights = options.get(WEIGHTS).as_ref().map(options::weights).transpose()?;
        let parse = |synonyms| Synonyms::parse(&synonyms, &mut Analyzer::new(language));
        let synonyms = options.get(SYNONYMS).map(parse).transpose()?;
        Ok(Self {
            language,
            weights: weights.unwrap_or_default(),
            synonym_option: options.get(SYNONYMS),
            synonyms: synonyms.filter(|_| custom.is_none()).map(OnceLock::from).unwrap_or_default(),
            custom,
            statistics: StatisticsCache::default(),
            highlighted: Mutex::default(),
        })
    }

    fn analyzer(&self) -> Analyzer {
        Analyzer::new(self.language).with_custom(self.custom.clone())
    }

    fn synonyms(&self) -> Result<Option<&Synonyms>, TableError> {
        let (None, Some(option)) = (self.synonyms.get(), &self.synonym_option) else {
            return Ok(self.synonyms.get());
        };
        let parsed = Synonyms::parse(option, &mut self.analyzer()).map_err(TableError::IndexQuery)?;
        Ok(Some(self.synonyms.get_or_init(|| parsed)))
    }

    /// Parses a query of `getAll`.
    fn exact_query(&self, query: &Datum) -> Result<Query, TableError> {
        Query::parse(query, &mut self.analyzer(), Rules { synonyms: self.synonyms()?, ..Rules::default() })
    }

    /// Parses a query of `getNearest`.
    fn ranked_query(&self, search: &SearchOptions) -> Result<Query, TableError> {
        let mut analyzer = self.analyzer();
        let own = search.synonyms.as_ref().map(|synonyms| Synonyms::parse(synonyms, &mut analyzer));
        let own = own.transpose().map_err(TableError::IndexQuery)?;
        let synonyms = own.as_ref().or(self.synonyms()?);
        let rules = Rules { is_ranked: true, typos: search.typos, prefix: search.prefix, synonyms };
        Query::parse(&search.text, &mut analyzer, rules)
    }

    /// The query to highlight. `None` if it is wrong, which the search has reported.
    fn highlighted_query(&self, search: &Datum) -> Option<Arc<Query>> {
        let last = self.highlighted.lock().clone();
        if let Some((_, query)) = last.filter(|(last, _)| last == search) {
            return Some(query);
        }
        let query = Arc::new(self.ranked_query(&SearchOptions::parse(search).ok()?).ok()?);
        *self.highlighted.lock() = Some((search.clone(), Arc::clone(&query)));
        Some(query)
    }
}

impl IndexMethod for TextMethod {
    fn entries(&self, value: Datum, out: &mut Vec<IndexValue>) -> Result<(), RowError> {
        document::entries(&value, self.analyzer(), out)
    }

    layout::index_lifecycle!();

    fn skipped(&self, index: &IndexReader<'_>) -> Result<Option<u64>, TableError> {
        index.count(&KeyRange::prefix(SKIPPED_KEY)).map(Some)
    }

    fn search(
        &self,
        query: &Datum,
        index: &IndexReader<'_>,
        after: Option<&[u8]>,
        matches_max: usize,
    ) -> Result<Vec<Bytes>, TableError> {
        let source = Source::new(index, Decoder { weights: self.weights });
        matching::search(&source, &self.exact_query(query)?, after, matches_max)
    }

    fn matches(&self, query: &Datum, value: &Datum) -> Result<bool, TableError> {
        let query = self.exact_query(query)?;
        let mut analyzer = self.analyzer();
        let is_match = matching::matches(&query, value, &mut analyzer);
        match analyzer.check() {
            Ok(()) => Ok(is_match),
            Err(AnalyzerError::Rejected(_)) => Ok(false),
            Err(error) => Err(TableError::IndexQuery(error.into())),
        }
    }

    fn nearest(
        &self,
        query: &Datum,
        index: &IndexReader<'_>,
        matches_max: usize,
        filter: Option<&mut DocumentFilter<'_>>,
    ) -> Result<Vec<IndexMatch>, TableError> {
        let search = SearchOptions::parse(query).map_err(TableError::IndexQuery)?;
        let of_all = self.statistics.get(index)?;
        let query = self.ranked_query(&search)?;

        let source = Source::new(index, Decoder { weights: search.weights.unwrap_or(self.weights) });
        let statistics = match index.visible() {
            None => of_all,
            Some(_) => Statistics::of_scope(source.counted())?,
        };
        ranking::nearest(&source, statistics, &query, &mut self.analyzer(), matches_max, filter)
    }

    fn ranks_by_statistics(&self) -> bool {
        true
    }

    fn query_fields(&self) -> &'static [&'static str] {
        &SEARCH_FIELDS
    }

    fn describe(&self, query: &Datum, score: f64, value: &dyn Fn() -> Option<Datum>) -> Datum {
        let score = ("score", Datum::Number(score));
        let Ok(Some(style)) = options::highlight(query) else { return Datum::object([score]) };
        let highlights = self.highlighted_query(query).map_or(Datum::Null, |query| {
            let mut highlighter = Highlighter::new(&query, self.analyzer(), &style);
            highlighter.excerpts(&value().unwrap_or(Datum::Null))
        });
        Datum::object([(HIGHLIGHTS, highlights), score])
    }
}
