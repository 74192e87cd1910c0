//! Checks of rows before they are stored, with RethinkDB's errors.

use photondb_datum::{Datum, DatumRef, FieldLookup, Object, ObjectRef, packed};

use super::storable;
use crate::error::RowError;
use crate::limits::DOCUMENT_BYTES_MAX;
use crate::violation::{DuplicateKey, RefusedRow, Violation};

/// The primary key of a row.
pub fn primary_key_of(row: &Datum, primary_key: &str) -> Result<Datum, RefusedRow> {
    as_fields(row)?.get(primary_key).ok_or_else(|| no_primary_key(row, primary_key))
}

/// Like [`primary_key_of`], for many rows.
pub(crate) fn find_primary_key(row: &Datum, primary_key: &FieldLookup) -> Result<Datum, RefusedRow> {
    as_fields(row)?.find(primary_key).ok_or_else(|| no_primary_key(row, primary_key.name()))
}

/// A field of a row. Fails if the row is not an object.
pub(crate) fn field_of(row: &Datum, name: &str) -> Result<Option<Datum>, RowError> {
    Ok(as_fields(row)?.get(name))
}

fn no_primary_key(row: &Datum, primary_key: &str) -> RefusedRow {
    let message = format!("Inserted object must have primary key `{primary_key}`:\n{}", row.print());
    RefusedRow::new(Violation::NotNull(primary_key.into()), message)
}

/// The fields of an object or of a pseudo-type.
fn as_fields(row: &Datum) -> Result<&Object, RowError> {
    match row {
        Datum::Object(object) => Ok(object),
        other => Err(RowError::new(format!("Expected type OBJECT but found {}.", other.type_name()))),
    }
}

/// Checks the result of a function or write hook: it must be null or an object with the same
/// primary key.
pub fn check_replacement(old: &Datum, new: &Datum, key: &Datum, primary_key: &str) -> Result<(), RefusedRow> {
    let object = match new {
        Datum::Null => return Ok(()),
        Datum::Object(object) => object,
        other => return Err(not_an_object(other).into()),
    };
    if object.view().get(primary_key) == Some(key.view()) {
        return Ok(());
    }
    // Returns the error for a missing primary key.
    primary_key_of(new, primary_key)?;
    Err(RowError::new(match old {
        Datum::Null => format!("Primary key `{primary_key}` cannot be changed (null -> {})", new.print()),
        old => {
            format!("Primary key `{primary_key}` cannot be changed (`{}` -> `{}`).", old.print(), new.print())
        }
    })
    .into())
}

fn not_an_object(row: &Datum) -> RowError {
    RowError::new(format!("Inserted value must be an OBJECT (got {}):\n{}", row.type_name(), row.print()))
}

/// Converts a row to its stored form. It is packed, so that the batch, the changes and the feeds
/// can share its bytes. Fails if the row cannot be stored.
pub(crate) fn to_stored(row: Datum) -> Result<Datum, RefusedRow> {
    if row.pseudo_type().is_some() {
        return Err(not_an_object(&row).into());
    }
    let row = if row.view().is_tree() {
        row.check_depth()?;
        packed::decode(packed::encode(&row))?
    } else {
        row
    };
    check_packed(row.view())?;
    Ok(row)
}

/// Whether [`to_stored`] would return a row as it is.
#[inline]
pub(crate) fn is_stored_form(row: ObjectRef<'_>) -> bool {
    let view = DatumRef::Object(row);
    row.pseudo_type().is_none() && !view.is_tree() && check_packed(view).is_ok()
}

#[inline]
fn check_packed(view: DatumRef<'_>) -> Result<(), RefusedRow> {
    view.check_storable()?;
    storable::check(view)?;
    let bytes = view.packed_bytes();
    if bytes > DOCUMENT_BYTES_MAX {
        let message = format!("Document too large ({bytes} bytes, the limit is {DOCUMENT_BYTES_MAX}).");
        return Err(RefusedRow::new(Violation::TooLarge, message));
    }
    Ok(())
}

/// The error for an insert whose primary key exists.
pub fn duplicate_key(primary_key: &str, old: &Datum, new: &Datum) -> RefusedRow {
    let message = format!("Duplicate primary key `{primary_key}`:\n{}\n{}", old.print(), new.print());
    RefusedRow::new(Violation::Unique(DuplicateKey { index: None, key: old.get(primary_key) }), message)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn one(name: &str, value: Datum) -> Datum {
        Datum::object([(name, value)])
    }

    #[test]
    fn texts() {
        let error = primary_key_of(&Datum::from(2), "id").unwrap_err();
        assert_eq!(error.message, "Expected type OBJECT but found NUMBER.");
        let error = check_replacement(&Datum::Null, &2.into(), &1.into(), "id").unwrap_err();
        assert_eq!(error.message, "Inserted value must be an OBJECT (got NUMBER):\n2");
        let error = primary_key_of(&one("a", 1.into()), "id").unwrap_err();
        assert_eq!(error.message, "Inserted object must have primary key `id`:\n{\n\t\"a\":\t1\n}");
        let (old, new) = (one("id", 1.into()), one("id", 2.into()));
        let error = check_replacement(&old, &new, &1.into(), "id").unwrap_err();
        assert_eq!(
            error.message,
            "Primary key `id` cannot be changed (`{\n\t\"id\":\t1\n}` -> `{\n\t\"id\":\t2\n}`)."
        );
        let error = check_replacement(&Datum::Null, &new, &1.into(), "id").unwrap_err();
        assert_eq!(error.message, "Primary key `id` cannot be changed (null -> {\n\t\"id\":\t2\n})");
        let error = to_stored(one("a", Datum::MinVal)).unwrap_err();
        assert_eq!(error.message, "`r.minval` and `r.maxval` cannot be written to disk.");
    }
}
