//! Values that are only known when a query runs. They exist while a query is explained.
//!
//! To the evaluator they are binary data, so few terms accept them. The value of a term that fails is
//! unknown, too.

use std::cell::Cell;
use std::ops::Bound;

use bytes::Bytes;
use photondb_datum::Datum;
use photondb_table::DatumRange;

/// The first bytes of an unknown value. Its number follows.
const MARK: &[u8] = b"unknown until the query runs: ";

thread_local! {
    /// Number of unknown values. `None` if this thread explains no query, so that data of a query that
    /// runs is never mistaken for an unknown value.
    static COUNT: Cell<Option<u64>> = const { Cell::new(None) };
}

/// Ends the time in which unknown values exist, also after a panic.
struct End;

impl Drop for End {
    fn drop(&mut self) {
        COUNT.set(None);
    }
}

/// Runs work that uses unknown values.
pub(super) fn with_unknown_values<T>(work: impl FnOnce() -> T) -> T {
    COUNT.set(Some(0));
    let _end = End;
    work()
}

/// An unknown value. It is equal to no other one.
pub(crate) fn unknown_value() -> Datum {
    let number = COUNT.get().unwrap_or_default();
    COUNT.set(Some(number + 1));
    Datum::Binary(Bytes::from([MARK, &number.to_be_bytes()].concat()))
}

/// Whether a value is unknown.
pub(crate) fn is_unknown(datum: &Datum) -> bool {
    matches!(datum, Datum::Binary(bytes) if COUNT.get().is_some() && bytes.starts_with(MARK))
}

/// Whether a bound of a range is unknown.
pub(crate) fn is_unknown_range(range: &DatumRange) -> bool {
    [&range.left, &range.right].into_iter().any(|bound| match bound {
        Bound::Included(value) | Bound::Excluded(value) => is_unknown(value),
        Bound::Unbounded => false,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unknown_values_exist_only_while_a_query_is_explained() {
        let value = with_unknown_values(|| {
            let value = unknown_value();
            assert!(is_unknown(&value) && !is_unknown(&Datum::Binary(Bytes::from_static(b"data"))));
            assert!(is_unknown_range(&DatumRange::point(value.clone())));
            assert_ne!(value, unknown_value());
            value
        });
        assert!(!is_unknown(&value));
    }
}
