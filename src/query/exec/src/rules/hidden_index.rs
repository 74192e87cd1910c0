//! The function of the hidden index on a field that rules compare.

use photondb_catalog::RuleField;
use photondb_datum::{Datum, DatumRef};
use photondb_table::{IndexFunction, RowError};

/// Returns the values by which a row matches. Each occurs once, so the entries of a value can be counted as rows.
pub(crate) struct HiddenIndexFunction(pub(crate) RuleField);

impl IndexFunction for HiddenIndexFunction {
    fn value(&self, document: &Datum) -> Result<Option<Datum>, RowError> {
        let owned = |value: DatumRef<'_>| value.to_datum_sharing(document.storage());
        let Some(value) = self.0.value(document.view()) else { return Ok(None) };
        if value.as_array().is_none() {
            return Ok(Some(owned(value)));
        }
        let mut values: Vec<_> = self.0.values(document.view()).collect();
        values.sort_unstable();
        values.dedup();
        Ok(Some(Datum::array(values.into_iter().map(owned))))
    }

    fn may_read(&self, field: &str) -> bool {
        self.0.path().next().is_none_or(|first| *first == *field)
    }

    fn agree(&self, old: &Datum, new: &Datum) -> bool {
        match (self.0.value(old.view()), self.0.value(new.view())) {
            (Some(old), Some(new)) => old.is_identical(new),
            (old, new) => old.is_none() && new.is_none(),
        }
    }
}
