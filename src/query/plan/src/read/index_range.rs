//! Finding the indexes that contain all rows that filters keep.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::ops::Bound;

use photondb_base::{IndexId, IndexKind};
use photondb_datum::{Datum, Text};
use photondb_reql::index_function::IndexFunction;
use photondb_table::{DatumRange, IndexBounds};

/// A thread remembers so many index functions, of at most this size.
const KNOWN_FUNCTIONS_MAX: usize = 128;
const KNOWN_FUNCTION_BYTES_MAX: usize = 512;

thread_local! {
    /// Decoding a function costs as much as reading a document, and each filter asks for all indexes of its table.
    static KNOWN_FIELDS: RefCell<BTreeMap<Box<[u8]>, Option<Text>>> = const { RefCell::new(BTreeMap::new()) };
}

/// What is known about the fields of all rows that filters keep.
#[derive(Clone, Debug, Default)]
pub struct FieldRanges {
    /// These fields are in their ranges.
    pub all: Vec<(Text, DatumRange)>,
    /// Of each of these lists, at least one branch holds in the same way.
    pub disjunctions: Vec<Vec<Vec<(Text, DatumRange)>>>,
}

impl FieldRanges {
    /// Whether nothing is known.
    pub fn is_empty(&self) -> bool {
        self.all.is_empty() && self.disjunctions.is_empty()
    }
}

/// The field that an index contains, if it has one entry with its value for a document.
pub fn indexed_field(kind: &IndexKind, function: &[u8]) -> Option<Text> {
    if !matches!(kind, IndexKind::Ordered { multi: false, .. }) {
        return None;
    }
    if let Some(field) = KNOWN_FIELDS.with_borrow(|known| known.get(function).cloned()) {
        return field;
    }
    let field = IndexFunction::decode(function).ok()?.field();
    if function.len() <= KNOWN_FUNCTION_BYTES_MAX {
        KNOWN_FIELDS.with_borrow_mut(|known| {
            if known.len() == KNOWN_FUNCTIONS_MAX {
                known.clear();
            }
            known.insert(function.into(), field.clone());
        });
    }
    field
}

/// The parts of indexes that contain all documents whose fields are in some ranges. An index is given by its id, which the
/// primary key lacks, and by its field.
pub fn index_ranges(indexes: &[(Option<IndexId>, Text)], ranges: &[(Text, DatumRange)]) -> Vec<IndexBounds> {
    let part = |(index, field): &(Option<IndexId>, Text)| {
        let (_, range) = ranges.iter().find(|(bounded, _)| bounded == field)?;
        Some(IndexBounds { index: *index, range: range.clone(), is_covered: is_covered(range) })
    };
    indexes.iter().filter_map(part).collect()
}

/// Whether an index certainly contains each document with a value in the range. This is the case if
/// all types between the bounds can be keys.
fn is_covered(range: &DatumRange) -> bool {
    let value = |bound: &Bound<Datum>| match bound {
        Bound::Included(value) | Bound::Excluded(value) => Some(value.type_name().to_owned()),
        Bound::Unbounded => None,
    };
    let left = value(&range.left);
    left.is_some() && left == value(&range.right)
}
