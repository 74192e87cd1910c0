//! The trailing zeros of plain `numeric`.
//!
//! Equal values must be equal keys, so `1.5` and `1.50` have one stored form. The spellings that end with zeros are kept in the
//! annotation of their row, which only SQL and the tools that copy tables read. Any change of the row's fields drops it, so it is never stale.

use bytes::Bytes;
use photondb_datum::{Datum, DatumRef, Object, Text, packed};

use super::{ColumnType, ScalarType};

/// Precedes the spellings. No text begins with it, so a row that is copied into a `json` column has no kept text.
const MARK: u8 = 0xff;
/// Longer spellings could have more digits after the point than `numeric` allows.
const SPELLING_BYTES_MAX: usize = 16_383;

/// An object with the spellings that a row keeps, by their columns.
#[inline]
pub fn written_digits(row: DatumRef<'_>) -> Option<Datum> {
    let spellings = packed::annotation(row)?.strip_prefix(&[MARK])?;
    packed::decode(Bytes::copy_from_slice(spellings)).ok()
}

/// A row with its spellings in the place of their stored forms. Writing that keeps them.
pub fn with_written_digits(row: &Object) -> Object {
    spelled_like(row, row.clone())
}

/// A row that keeps the result of [`written_digits`] again. What is no spelling of its field is left out.
pub fn keeping_digits(row: Datum, spellings: &Datum) -> Datum {
    let is_spelling = |(name, spelling): &(Text, Datum)| {
        let column_type =
            ColumnType { scalar: ScalarType::UnconstrainedNumeric, is_array: spelling.as_array().is_some() };
        is_worth_keeping(spelling)
            && column_type.stored_form(spelling).is_ok_and(|stored| row.get(name) == Some(stored))
    };
    let kept: Vec<_> = spellings.as_object().into_iter().flat_map(Object::iter).filter(is_spelling).collect();
    if kept.is_empty() { row } else { annotated(row, kept) }
}

impl ColumnType {
    /// The [stored form](Self::stored_form), or the value as it is if a write would keep its trailing zeros.
    pub fn written_form(self, value: &Datum) -> Result<Datum, String> {
        let stored = self.stored_form(value)?;
        let has_zeros = self.scalar == ScalarType::UnconstrainedNumeric && is_worth_keeping(value);
        Ok(if has_zeros { value.clone() } else { stored })
    }
}

/// The value of an index for a row, with the spellings of that row.
pub(crate) fn spelled_key(row: &Datum, key: &Datum) -> Datum {
    let mut kept = row.as_object().map(spellings).unwrap_or_default().into_iter();
    match (kept.find(|(name, _)| row.get(name).as_ref() == Some(key)), key) {
        (Some((_, spelling)), _) => spelling,
        (None, Datum::Array(parts)) => Datum::array(parts.iter().map(|part| spelled_key(row, &part))),
        (None, _) => key.clone(),
    }
}

/// A row with the spellings of another one, where their values are equal.
pub(crate) fn spelled_like(source: &Object, mut row: Object) -> Object {
    for (name, spelling) in spellings(source) {
        if row.get(&name) == source.get(&name) {
            row = row.with(name, spelling);
        }
    }
    row
}

/// A row that keeps the spellings of another one, where their values are equal. Also a new field inherits one: it is a column
/// that is being renamed.
pub(crate) fn keeping_digits_of(source: &Datum, row: Datum) -> Datum {
    let (Some(source), Some(fields)) = (source.as_object(), row.as_object()) else { return row };
    let mut kept = Vec::new();
    for (name, spelling) in spellings(source) {
        let heirs = fields.iter().filter(|(field, _)| *field == name || !source.contains_key(field));
        let equal = heirs.filter(|(_, value)| source.get(&name).as_ref() == Some(value));
        kept.extend(equal.map(|(field, _)| (field, spelling.clone())));
    }
    if kept.is_empty() { row } else { annotated(row, kept) }
}

/// The columns of a table that keep their digits.
pub(crate) struct DigitColumns(Vec<(Text, ColumnType)>);

impl DigitColumns {
    pub(crate) fn new(declarations: &super::Declarations) -> Option<Self> {
        let columns = declarations
            .columns
            .iter()
            .filter(|it| it.column_type.scalar == ScalarType::UnconstrainedNumeric);
        let columns: Vec<_> = columns.map(|column| (column.name.clone(), column.column_type)).collect();
        (!columns.is_empty()).then_some(Self(columns))
    }

    /// A row with these columns in their stored form, and with the spellings that it had.
    pub(crate) fn stored(&self, given: &Object) -> Datum {
        let mut row = given.clone();
        for (name, column_type) in &self.0 {
            if let Some(stored) = given.get(name).and_then(|value| column_type.stored_form(&value).ok()) {
                row = row.with(name.clone(), stored);
            }
        }
        self.noted(&Datum::Null, given, row)
    }

    /// The `stored` form of a `given` row with its spellings. A value that is given as it is stored keeps the one that it had.
    pub(crate) fn noted(&self, old: &Datum, given: &Object, stored: Object) -> Datum {
        let own = written_digits(DatumRef::Object(given.view()));
        let earlier = written_digits(old.view());
        let mut kept = Vec::new();
        for (name, _) in &self.0 {
            let value = stored.get(name);
            let spelling = match given.get(name) {
                spelled if spelled != value => spelled,
                _ if let Some(spelling) = own.as_ref().and_then(|own| own.get(name)) => Some(spelling),
                _ if old.get(name) == value => earlier.as_ref().and_then(|earlier| earlier.get(name)),
                _ => None,
            };
            kept.extend(spelling.filter(is_worth_keeping).map(|spelling| (name.clone(), spelling)));
        }
        let row = Datum::Object(stored);
        if kept.is_empty() && own.is_none() { row } else { annotated(row, kept) }
    }
}

fn spellings(row: &Object) -> Vec<(Text, Datum)> {
    let spellings = written_digits(DatumRef::Object(row.view()));
    spellings.iter().filter_map(Datum::as_object).flat_map(Object::iter).collect()
}

fn annotated(row: Datum, spellings: Vec<(Text, Datum)>) -> Datum {
    let mut annotation = Vec::new();
    if !spellings.is_empty() {
        annotation.push(MARK);
        packed::encode_into(&Datum::object(spellings), &mut annotation);
    }
    packed::annotated(row, &annotation)
}

/// Whether a spelling, or an array of them, has a zero at the end of a fraction, and no exponent that would move the point.
fn is_worth_keeping(spelling: &Datum) -> bool {
    let values = spelling.as_array().map_or_else(|| vec![spelling.clone()], |elements| elements.to_vec());
    let mut texts =
        values.iter().filter_map(Datum::as_str).map(|text| text.strip_suffix("e0").unwrap_or(text));
    texts.clone().all(|text| text.len() <= SPELLING_BYTES_MAX && !text.contains(['e', 'E']))
        && texts.any(|text| text.contains('.') && text.ends_with('0'))
}
