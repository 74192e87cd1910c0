//! Finding the indexes that contain all rows that filters keep.

use std::ops::Bound;

use photondb_base::IndexKind;
use photondb_datum::{Datum, Text};
use photondb_reql::index_function::IndexFunction;
use photondb_table::DatumRange;

/// The part of an index that filters need.
#[derive(Clone, Debug)]
pub struct IndexRange {
    /// The values.
    pub range: DatumRange,
    /// Whether the index certainly contains every document with such a value.
    pub is_covered: bool,
}

/// The range of an index that contains all documents whose fields are in some ranges. `None` if the index
/// does not help, because it is not an index on one of these fields.
pub fn index_range(
    kind: &IndexKind,
    function: &[u8],
    field_ranges: &[(Text, DatumRange)],
) -> Option<IndexRange> {
    if !matches!(kind, IndexKind::Ordered { multi: false, .. }) {
        return None;
    }
    let field = IndexFunction::decode(function).ok()?.field()?;
    let (_, range) = field_ranges.iter().find(|(bounded, _)| *bounded == field)?;
    Some(IndexRange { range: range.clone(), is_covered: is_covered(range) })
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
