//! Predicates on the elements of an array, as in `row('tags').contains(tag => tag.match('^a'))`.

use photondb_base::{Cancel, inline_budget};
use photondb_datum::{ArrayRef, DatumRef};
use smallvec::SmallVec;

use super::{Fallback, RowExpression};

/// Longer arrays are left to the evaluator, which checks the array limit.
pub(super) const ELEMENTS_MAX: usize = 4096;

/// An array with a predicate.
pub(crate) struct Elements {
    pub(super) array: RowExpression,
    /// Its first parameter is the element, followed by the parameters of the enclosing function.
    pub(super) predicate: RowExpression,
    pub(super) cancel: Cancel,
}

impl Elements {
    /// Like `contains`, which reports missing fields.
    pub(super) fn any<'a>(&'a self, rows: &[DatumRef<'a>]) -> Result<bool, Fallback> {
        self.results(rows)?.find(|result| *result != Ok(false)).unwrap_or(Ok(false))
    }

    /// Like `count` and `filter`, which skip elements with missing fields.
    pub(super) fn count<'a>(&'a self, rows: &[DatumRef<'a>]) -> Result<usize, Fallback> {
        self.results(rows)?
            .filter(|result| *result != Err(Fallback::Absent))
            .map(|result| result.map(usize::from))
            .sum()
    }

    fn results<'a>(
        &'a self,
        rows: &[DatumRef<'a>],
    ) -> Result<impl Iterator<Item = Result<bool, Fallback>>, Fallback> {
        let array = array(self.array.answer(rows)?)?;
        if array.len() > ELEMENTS_MAX || inline_budget::before_steps(array.len()).is_err() {
            return Err(Fallback::Unsure);
        }
        let mut parameters: SmallVec<[DatumRef<'a>; 3]> =
            [DatumRef::Null].iter().chain(rows).copied().collect();
        Ok(array.iter().map(move |element| {
            parameters[0] = element;
            if self.cancel.is_cancelled() { Err(Fallback::Unsure) } else { self.predicate.holds(&parameters) }
        }))
    }
}

/// The value as an array.
pub(super) fn array(value: DatumRef<'_>) -> Result<ArrayRef<'_>, Fallback> {
    if let DatumRef::Array(array) = value { Ok(array) } else { Err(Fallback::Unsure) }
}
