//! The method of vector indexes.

use photondb_datum::Datum;
use photondb_table::{
    DocumentFilter, IndexEntry, IndexMatch, IndexMethod, IndexReader, IndexUpkeep, IndexValue, KeyRange,
    RowError, TableError,
};

use super::search::{Query, nearest};
use super::upkeep::{self, UpkeepLimits};
use super::{keys, search};
use crate::bounds::EncodedQuery;
use crate::codes::{Coder, stamp};
use crate::input::{VectorError, read_vector};
use crate::limits::{DIMENSIONS_MAX, EFFORT_MAX, SEARCH_EFFORT};
use crate::metric::Metric;

/// The version of all entries. An index with another one is built again.
const FORMAT_VERSION: u8 = 1;

/// The field of an index function with the vector, and of a query object with the query.
const VECTOR: &str = "vector";
/// The options of an index.
const DIMENSIONS: &str = "dimensions";
const METRIC: &str = "metric";
/// The option of a search with the number of vectors that it considers.
const EFFORT: &str = "effort";

/// An index that finds documents whose vectors are near that of a query.
pub struct VectorMethod {
    coder: Coder,
    limits: UpkeepLimits,
}

impl VectorMethod {
    /// An index with these options: `dimensions`, and `metric` if it is not the cosine distance.
    pub fn new(options: &Datum) -> Result<Self, RowError> {
        let fields = options.as_object().into_iter().flat_map(|options| options.keys());
        for name in fields {
            if ![DIMENSIONS, METRIC].contains(&name.as_str()) {
                return Err(RowError::new(format!(
                    "A vector index has no option `{name}`.  It can have `{DIMENSIONS}` and `{METRIC}`."
                )));
            }
        }
        let dimensions = options.get(DIMENSIONS).ok_or_else(|| {
            RowError::new(format!(
                "A vector index needs the number of dimensions, as in {{{VECTOR}: ..., {DIMENSIONS}: 384}}."
            ))
        })?;
        let dimensions = whole_number(&dimensions, DIMENSIONS, DIMENSIONS_MAX).map_err(RowError::new)?;
        let metric = match options.get(METRIC) {
            None => Metric::default(),
            Some(name) => name.as_str().and_then(Metric::named).ok_or_else(|| {
                let (name, known) = (name.print_truncated(), Metric::NAMES.join("`, `"));
                RowError::new(format!("Unknown metric {name}.  It can be `{known}`."))
            })?,
        };
        Ok(Self { coder: Coder::new(dimensions, metric), limits: UpkeepLimits::default() })
    }

    /// Builds graphs from fewer vectors, for tests.
    #[must_use]
    pub fn with_upkeep_limits(self, limits: UpkeepLimits) -> Self {
        Self { limits, ..self }
    }

    fn query(&self, query: &Datum) -> Result<Query, TableError> {
        let (vector, effort) = match query {
            Datum::Object(fields) => (fields.get(VECTOR).unwrap_or(Datum::Null), fields.get(EFFORT)),
            other => (other.clone(), None),
        };
        let refused = |error: VectorError| search::refused(error.to_string());
        let vector = read_vector(&vector).map_err(refused)?;
        let encoded = EncodedQuery::new(self.coder, &vector).map_err(refused)?;
        let effort = match effort {
            None => SEARCH_EFFORT,
            Some(effort) => whole_number(&effort, EFFORT, EFFORT_MAX).map_err(search::refused)?,
        };
        Ok(Query { vector, encoded, effort })
    }
}

fn whole_number(value: &Datum, name: &str, max: usize) -> Result<usize, String> {
    let number =
        value.as_number().filter(|number| number.fract() == 0.0 && (1.0..=max as f64).contains(number));
    let refused =
        || format!("`{name}` must be a whole number from 1 to {max}, not {}.", value.print_truncated());
    number.map(|number| number as usize).ok_or_else(refused)
}

impl IndexMethod for VectorMethod {
    fn entries(&self, value: Datum, out: &mut Vec<IndexValue>) -> Result<(), RowError> {
        // A document without a vector is no mistake, so it does not count as skipped.
        if value.is_null() {
            return Ok(());
        }
        let codes = match read_vector(&value).and_then(|vector| self.coder.encode(&vector)) {
            Ok(codes) => codes,
            Err(error) => {
                // The entry counts a document that is older than the index.
                out.push(IndexValue::Raw(IndexEntry::new(keys::SKIPPED, &[][..])));
                out.push(IndexValue::Unfit(RowError::new(error.to_string())));
                return Ok(());
            }
        };
        let stamp = stamp(&codes);
        out.push(IndexValue::Raw(IndexEntry::new(keys::STAMP, stamp.to_le_bytes().to_vec())));
        out.push(IndexValue::Raw(IndexEntry::new(keys::recent(stamp).to_vec(), codes)));
        Ok(())
    }

    fn nearest(
        &self,
        query: &Datum,
        index: &IndexReader<'_>,
        matches_max: usize,
        filter: Option<&mut DocumentFilter<'_>>,
    ) -> Result<Vec<IndexMatch>, TableError> {
        nearest(self.coder, index, &self.query(query)?, matches_max, filter)
    }

    fn query_fields(&self) -> &'static [&'static str] {
        &[VECTOR, EFFORT]
    }

    fn has_distances(&self) -> bool {
        true
    }

    fn describe(&self, _query: &Datum, distance: f64, _value: &dyn Fn() -> Option<Datum>) -> Datum {
        Datum::object([("dist", Datum::Number(distance))])
    }

    fn build(&self, _index: &IndexReader<'_>) -> Result<Vec<IndexEntry>, TableError> {
        Ok(vec![IndexEntry::new(keys::VERSION, vec![FORMAT_VERSION])])
    }

    fn needs_upkeep(&self, index: &IndexReader<'_>) -> Result<bool, TableError> {
        upkeep::is_needed(self.coder, self.limits, index)
    }

    fn keep_up(&self, index: &IndexUpkeep<'_>) -> Result<bool, TableError> {
        upkeep::run(self.coder, self.limits, index)
    }

    fn skipped(&self, index: &IndexReader<'_>) -> Result<Option<u64>, TableError> {
        index.count(&KeyRange::prefix(keys::SKIPPED)).map(Some)
    }

    fn is_current(&self, index: &IndexReader<'_>) -> Result<bool, TableError> {
        Ok(index.get(keys::VERSION, &[])?.is_some_and(|version| *version == [FORMAT_VERSION]))
    }

    fn check(&self, entry: &IndexEntry, stored: Option<&[u8]>) -> bool {
        // The codes of a vector are removed when it is in a graph.
        let is_in_graph = stored.is_none() && keys::all_recent().contains(&entry.key);
        is_in_graph || stored == Some(&entry.payload)
    }
}
