//! Collecting numbers of rows for statistics that need all of them at once.

use std::slice;
use std::sync::Arc;

use photondb_datum::{Datum, DatumRef, PseudoType};

use crate::environment::Environment;
use crate::error::Result;
use crate::function::Function;
use crate::row_expression::Fallback;
use crate::sequence::row_ref::RowRef;
use crate::value::wrong_type;

/// Computes the result of a term from the numbers of all rows.
pub(crate) trait Statistic: Send + Sync {
    fn compute(&self, numbers: Numbers) -> Result<Datum>;
}

/// Collects some numbers of each row.
pub(crate) struct NumberCollector {
    /// Each returns a number or a time. Without functions, the row itself is the number.
    pub(crate) functions: Vec<Arc<Function>>,
    /// Applied to the numbers of each group. Without it, the result is [`Numbers::into_datum`].
    pub(crate) statistic: Option<Arc<dyn Statistic>>,
}

/// The numbers of some rows, one row after the other. Times are seconds since 1970.
#[derive(Default)]
pub(crate) struct Numbers {
    pub(crate) list: Vec<f64>,
    /// Whether any of the first numbers of the rows is a time.
    pub(crate) has_times: bool,
}

impl NumberCollector {
    /// Adds the numbers of a row. Returns their size in bytes, or `None` if one is missing or null.
    pub(super) fn add(
        &self,
        env: &Arc<Environment>,
        numbers: &mut Numbers,
        row: &RowRef<'_>,
    ) -> Result<Option<isize>> {
        let before = numbers.list.len();
        if self.functions.is_empty() {
            let Some((number, is_time)) = number_of(row.view())? else { return Ok(None) };
            numbers.list.push(number);
            numbers.has_times |= is_time;
        }
        for (position, function) in self.functions.iter().enumerate() {
            let Some((number, is_time)) = number_for(env, function, row)? else {
                numbers.list.truncate(before);
                return Ok(None);
            };
            numbers.list.push(number);
            numbers.has_times |= is_time && position == 0;
        }
        Ok(Some(((numbers.list.len() - before) * size_of::<f64>()).cast_signed()))
    }

    pub(super) fn finish(&self, numbers: Numbers) -> Result<Datum> {
        match &self.statistic {
            Some(statistic) => statistic.compute(numbers),
            None => Ok(numbers.into_datum()),
        }
    }
}

/// The number that a function returns for a row. `None` if it is missing or null.
fn number_for(env: &Arc<Environment>, function: &Function, row: &RowRef<'_>) -> Result<Option<(f64, bool)>> {
    if let Some(number) = function.number(env, row.view()) {
        return Ok(Some((number, false)));
    }
    match function.answer(env, &[row.view()]) {
        Ok(found) => return number_of(found),
        Err(Fallback::Absent) => return Ok(None),
        Err(Fallback::Unsure) => {}
    }
    match function.datum(env, slice::from_ref(&*row.datum())) {
        Ok(found) => number_of(found.view()),
        Err(error) if error.is_absent() => Ok(None),
        Err(error) => Err(error),
    }
}

/// A number, or the seconds of a time and `true`. `None` for null.
fn number_of(value: DatumRef<'_>) -> Result<Option<(f64, bool)>> {
    let time = |value: DatumRef<'_>| {
        let object = value.as_object().filter(|object| object.pseudo_type() == Some(PseudoType::Time))?;
        object.get("epoch_time")?.as_number()
    };
    match value {
        DatumRef::Number(number) => Ok(Some((number, false))),
        DatumRef::Null => Ok(None),
        other => match time(other) {
            Some(seconds) => Ok(Some((seconds, true))),
            None => Err(wrong_type("NUMBER", &other.to_datum())),
        },
    }
}

impl Numbers {
    /// Appends the numbers of later rows.
    pub(super) fn append(&mut self, mut later: Self) {
        self.list.append(&mut later.list);
        self.has_times |= later.has_times;
    }

    /// The form in which they leave a shard.
    pub(super) fn into_datum(self) -> Datum {
        let bytes: Vec<u8> = self.list.iter().flat_map(|number| number.to_le_bytes()).collect();
        Datum::Array(vec![Datum::Bool(self.has_times), Datum::Binary(bytes.into())].into())
    }

    /// The inverse of [`into_datum`](Self::into_datum).
    pub(crate) fn of_datum(datum: &Datum) -> Option<Self> {
        let DatumRef::Array(pair) = datum.view() else { return None };
        let (has_times, DatumRef::Binary(bytes)) = (pair.get(0)?.as_bool()?, pair.get(1)?) else {
            return None;
        };
        let (numbers, _) = bytes.as_chunks::<8>();
        Some(Self { list: numbers.iter().map(|number| f64::from_le_bytes(*number)).collect(), has_times })
    }
}
