//! Comparing a row with an object that is computed from it, as in `filter(row => ({a: row('b')}))`.

use photondb_datum::{DatumRef, FieldLookup, ObjectRef};

use super::{Fallback, RowExpression};
use crate::pattern::{Match, ValuePattern};

/// Maximum number of computed values in a pattern. They are on the stack during the comparison.
pub(super) const VALUES_MAX: usize = 8;

/// A pattern with values that are computed for each row.
pub(crate) struct RowPattern {
    pub(super) fields: Vec<(FieldLookup, RowValuePattern)>,
    pub(super) values: Vec<RowExpression>,
}

/// The required value of a field.
pub(super) enum RowValuePattern {
    Constant(ValuePattern),
    /// The computed value with this number.
    Value(usize),
    /// An object with these fields.
    Object(Vec<(FieldLookup, Self)>),
}

impl RowPattern {
    /// Whether a row matches.
    pub(crate) fn holds(&self, row: DatumRef<'_>) -> Result<bool, Fallback> {
        let mut values = [DatumRef::Null; VALUES_MAX];
        let mut is_absent = false;
        // Compute all values before the first comparison, like the evaluator.
        for (value, expression) in values.iter_mut().zip(&self.values) {
            match expression.answer(&[row]) {
                Ok(computed) => *value = computed,
                Err(Fallback::Absent) => is_absent = true,
                Err(Fallback::Unsure) => return Err(Fallback::Unsure),
            }
        }
        if is_absent {
            return Err(Fallback::Absent);
        }
        matches(&self.fields, row.as_object().ok_or(Fallback::Unsure)?, &values)
    }
}

fn matches(
    fields: &[(FieldLookup, RowValuePattern)],
    object: ObjectRef<'_>,
    values: &[DatumRef<'_>],
) -> Result<bool, Fallback> {
    for (field, wanted) in fields {
        let found = field.of(object).ok_or(Fallback::Absent)?;
        let is_match = match (wanted, found) {
            (RowValuePattern::Constant(wanted), _) => match wanted.compare(found) {
                Match::Yes => true,
                Match::No => false,
                Match::Absent(_) => return Err(Fallback::Absent),
                Match::NoObject => return Err(Fallback::Unsure),
            },
            (RowValuePattern::Value(position), _) => {
                let value = values.get(*position).ok_or(Fallback::Unsure)?;
                // Objects are compared field by field, which is left to the evaluator.
                if matches!((value, found), (DatumRef::Object(_), DatumRef::Object(_))) {
                    return Err(Fallback::Unsure);
                }
                *value == found
            }
            (RowValuePattern::Object(fields), DatumRef::Object(object)) => matches(fields, object, values)?,
            (RowValuePattern::Object(_), _) => false,
        };
        if !is_match {
            return Ok(false);
        }
    }
    Ok(true)
}
