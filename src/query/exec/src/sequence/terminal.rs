//! Aggregations that reduce many rows to one value. Rows are added to a partial result, and partial
//! results can be merged, so that parts of a table can be processed in parallel.

use std::slice;
use std::sync::Arc;

use photondb_datum::{Datum, DatumRef};

use crate::environment::Environment;
use crate::error::{EvalError, Result};
use crate::function::Function;
use crate::row_expression::Fallback;
use crate::sequence::distinct_rows::DistinctRows;
use crate::sequence::groups::Groups;
use crate::sequence::numbers::{NumberCollector, Numbers};
use crate::sequence::row_detacher::RowDetacher;
use crate::sequence::row_ref::RowRef;
use crate::sort::{FirstRows, FirstSoFar};
use crate::typed::{DecimalSum, returns_addends};
use crate::value::number;

/// The kind of aggregation.
#[derive(Clone)]
pub(crate) enum Terminal {
    Collect,
    Count,
    Sum(Option<Arc<Function>>),
    Average(Option<Arc<Function>>),
    /// The sum or the average of declared decimals or of `bigint`.
    Decimals {
        is_average: bool,
        by: Option<Arc<Function>>,
    },
    Extreme {
        maximum: bool,
        by: Option<Arc<Function>>,
    },
    Reduce(Arc<Function>),
    /// The different rows, or only their number.
    Distinct {
        counted: bool,
    },
    First(Arc<FirstRows>),
    Numbers(Arc<NumberCollector>),
}

/// The result of an aggregation, for the whole sequence or for each group.
pub(crate) enum TerminalAnswer {
    Single(Datum),
    Grouped(Groups),
}

/// The result for a part of the rows.
pub(crate) enum Partial {
    Items(Vec<Datum>),
    Count(u64),
    Sum(f64),
    Average {
        sum: f64,
        count: u64,
    },
    Decimals(Box<DecimalSum>),
    /// The lowest or highest key so far, with its row.
    Extreme(Option<(Datum, Datum)>),
    Reduced(Option<Datum>),
    /// Their order is determined at the end.
    Distinct(DistinctRows),
    /// The different rows of a part.
    DistinctPart(Vec<Datum>),
    First(FirstSoFar),
    Numbers(Numbers),
}

impl Terminal {
    pub(crate) fn sum(by: Option<Arc<Function>>) -> Self {
        match by {
            Some(by) if returns_addends(&by) => Self::Decimals { is_average: false, by: Some(by) },
            by => Self::Sum(by),
        }
    }

    pub(crate) fn average(by: Option<Arc<Function>>) -> Self {
        match by {
            Some(by) if returns_addends(&by) => Self::Decimals { is_average: true, by: Some(by) },
            by => Self::Average(by),
        }
    }

    pub(crate) fn start(&self) -> Partial {
        match self {
            Self::Collect => Partial::Items(Vec::new()),
            Self::Count => Partial::Count(0),
            Self::Sum(_) => Partial::Sum(0.0),
            Self::Average(_) => Partial::Average { sum: 0.0, count: 0 },
            Self::Decimals { .. } => Partial::Decimals(Box::new(DecimalSum::new())),
            Self::Extreme { .. } => Partial::Extreme(None),
            Self::Reduce(_) => Partial::Reduced(None),
            Self::Distinct { .. } => Partial::Distinct(DistinctRows::default()),
            Self::First(first) => Partial::First(first.start()),
            Self::Numbers(_) => Partial::Numbers(Numbers::default()),
        }
    }

    /// Adds a row. Returns the growth of the partial result in bytes, or `None` if the row is not
    /// relevant.
    pub(crate) fn add(
        &self,
        env: &Arc<Environment>,
        row_detacher: &mut RowDetacher,
        partial: &mut Partial,
        row: RowRef<'_>,
    ) -> Result<Option<isize>> {
        let mut grown = 0;
        match (self, partial) {
            (Self::Collect, Partial::Items(items)) => {
                let row = row_detacher.keep(row);
                grown = held_bytes(&row);
                items.push(row);
                env.check_array_size(items.len())?;
            }
            (Self::Count, Partial::Count(count)) => *count += 1,
            (Self::Sum(by), Partial::Sum(sum)) => match numeric(env, by.as_deref(), &row)? {
                Some(n) => *sum += n,
                None => return Ok(None),
            },
            (Self::Average(by), Partial::Average { sum, count }) => {
                match numeric(env, by.as_deref(), &row)? {
                    Some(n) => {
                        *sum += n;
                        *count += 1;
                    }
                    None => return Ok(None),
                }
            }
            (Self::Decimals { by, .. }, Partial::Decimals(sum)) => match addend(env, by.as_deref(), &row)? {
                None | Some(Datum::Null) => return Ok(None),
                Some(addend) => sum.add(&addend)?,
            },
            (Self::Extreme { maximum, by }, Partial::Extreme(best)) => {
                return add_extreme(env, *maximum, by.as_deref(), row_detacher, best, row);
            }
            (Self::Reduce(function), Partial::Reduced(value)) => {
                let before = value.as_ref().map_or(0, held_bytes);
                let next = match value.take() {
                    None => row.into_datum(),
                    Some(old) => carried(env, function, old, row)?,
                };
                grown = held_bytes(&next) - before;
                *value = Some(next);
            }
            (Self::Distinct { .. }, Partial::Distinct(rows)) => {
                if let Some(hash) = rows.hash_of_new(row.view()) {
                    let row = row_detacher.keep(row);
                    grown = held_bytes(&row);
                    rows.insert(hash, row);
                    self.check_distinct(env, rows.len())?;
                }
            }
            (Self::First(first), Partial::First(so_far)) => grown = first.offer(env, so_far, row)?,
            (Self::Numbers(collector), Partial::Numbers(numbers)) => {
                return collector.add(env, numbers, &row);
            }
            _ => return Err(mismatch()),
        }
        Ok(Some(grown))
    }

    /// Values that are only counted form no array, so only their memory is limited unless the query asks for more.
    fn check_distinct(&self, env: &Environment, count: usize) -> Result<()> {
        match self {
            Self::Distinct { counted: true } if !env.options.has_array_limit => Ok(()),
            _ => env.check_array_size(count),
        }
    }

    /// Adds the numbers at the start of some rows together, if this is possible. Returns how many rows were
    /// added. Only collected rows make the partial result larger.
    pub(super) fn add_numbers(&self, partial: &mut Partial, rows: &[Datum]) -> usize {
        match (self, partial) {
            (Self::Collect, Partial::Items(items)) => {
                for_each_number(rows, |number| items.push(Datum::Number(number)))
            }
            (Self::Sum(None), Partial::Sum(sum)) => for_each_number(rows, |number| *sum += number),
            (Self::Average(None), Partial::Average { sum, count }) => for_each_number(rows, |number| {
                *sum += number;
                *count += 1;
            }),
            (Self::Extreme { maximum, by: None }, Partial::Extreme(Some((Datum::Number(key), row)))) => {
                let added = for_each_number(rows, |number| {
                    let wins = if *maximum { number > *key } else { number < *key };
                    if wins {
                        *key = number;
                    }
                });
                *row = Datum::Number(*key);
                added
            }
            _ => 0,
        }
    }

    /// Combines two partial results. The rows of `left` are before those of `right`.
    pub(crate) fn merge(&self, env: &Arc<Environment>, left: Partial, right: Partial) -> Result<Partial> {
        Ok(match (left, right) {
            (Partial::Items(mut left), Partial::Items(mut right)) => {
                env.check_array_size(left.len() + right.len())?;
                left.append(&mut right);
                Partial::Items(left)
            }
            (Partial::Count(left), Partial::Count(right)) => Partial::Count(left + right),
            (Partial::Sum(left), Partial::Sum(right)) => Partial::Sum(left + right),
            (Partial::Average { sum, count }, Partial::Average { sum: s, count: c }) => {
                Partial::Average { sum: sum + s, count: count + c }
            }
            (Partial::Decimals(mut left), Partial::Decimals(right)) => {
                left.merge(&right);
                Partial::Decimals(left)
            }
            (Partial::Extreme(left), Partial::Extreme(right)) => Partial::Extreme(match (left, right) {
                (Some(left), Some(right)) => {
                    let Self::Extreme { maximum, .. } = self else { return Err(mismatch()) };
                    Some(if beats(*maximum, right.0.view(), left.0.view()) { right } else { left })
                }
                (left, right) => left.or(right),
            }),
            (Partial::Reduced(left), Partial::Reduced(right)) => Partial::Reduced(match (left, right) {
                (Some(left), Some(right)) => {
                    let Self::Reduce(function) = self else { return Err(mismatch()) };
                    Some(function.datum_of_own(env, [left, right])?)
                }
                (left, right) => left.or(right),
            }),
            (left @ (Partial::Distinct(_) | Partial::DistinctPart(_)), Partial::DistinctPart(right)) => {
                let mut all = match left {
                    Partial::Distinct(rows) => rows,
                    Partial::DistinctPart(rows) => DistinctRows::of(rows),
                    _ => return Err(mismatch()),
                };
                all.extend(right);
                self.check_distinct(env, all.len())?;
                Partial::Distinct(all)
            }
            (Partial::First(left), Partial::First(right)) => {
                let Self::First(first) = self else { return Err(mismatch()) };
                Partial::First(first.merge(left, right)?)
            }
            (Partial::Numbers(mut left), Partial::Numbers(right)) => {
                left.append(right);
                Partial::Numbers(left)
            }
            _ => return Err(mismatch()),
        })
    }

    /// Converts the partial result for all rows to the final value.
    pub(crate) fn finish(&self, partial: Partial) -> Result<Datum> {
        match (self, partial) {
            (_, Partial::Items(items)) => Ok(Datum::Array(items.into())),
            (_, Partial::Count(count)) => Ok(Datum::Number(count as f64)),
            (_, Partial::Sum(sum)) => finite(sum),
            (_, Partial::Average { count: 0, .. }) => Err(empty("take the average of", "avg")),
            (_, Partial::Average { sum, count }) => finite(sum / count as f64),
            (Self::Decimals { is_average: true, .. }, Partial::Decimals(sum)) => {
                finite(sum.average().ok_or_else(|| empty("take the average of", "avg"))?)
            }
            (_, Partial::Decimals(sum)) => sum.sum(),
            (_, Partial::Extreme(Some((_, row)))) => Ok(row),
            (Self::Extreme { maximum: true, .. }, _) => Err(empty("take the max of", "max")),
            (Self::Extreme { .. }, _) => Err(empty("take the min of", "min")),
            (_, Partial::Reduced(Some(value))) => Ok(value),
            (Self::Reduce(function), Partial::Reduced(None)) => {
                Err(EvalError::absent("Cannot reduce over an empty stream.").at(function.body_site()))
            }
            (Self::Distinct { counted }, Partial::Distinct(rows)) => {
                Ok(distinct(rows.into_rows().collect(), *counted))
            }
            (Self::Distinct { counted }, Partial::DistinctPart(rows)) => Ok(distinct(rows, *counted)),
            (_, Partial::First(so_far)) => Ok(Datum::array(so_far.into_rows())),
            (Self::Numbers(collector), Partial::Numbers(numbers)) => collector.finish(numbers),
            _ => Err(mismatch()),
        }
    }

    /// The inverse of `Partial::into_datum`.
    pub(crate) fn partial(&self, datum: Datum) -> Result<Partial> {
        Ok(match (self, datum) {
            (Self::Collect, Datum::Array(items)) => Partial::Items(items.into_vec()),
            (Self::Count, Datum::Number(n)) => Partial::Count(n as u64),
            (Self::Sum(_), Datum::Number(n)) => Partial::Sum(n),
            (Self::Average(_), Datum::Array(pair)) => match (pair.get(0), pair.get(1)) {
                (Some(Datum::Number(sum)), Some(Datum::Number(n))) => {
                    Partial::Average { sum, count: n as u64 }
                }
                _ => return Err(mismatch()),
            },
            (Self::Decimals { .. }, datum) => {
                Partial::Decimals(Box::new(DecimalSum::from_datum(&datum).ok_or_else(mismatch)?))
            }
            (Self::Extreme { .. }, Datum::Array(pair)) => Partial::Extreme(pair.get(0).zip(pair.get(1))),
            (Self::Reduce(_), Datum::Array(one)) => Partial::Reduced(one.get(0)),
            (Self::First(first), datum) => Partial::First(first.so_far(&datum).ok_or_else(mismatch)?),
            (Self::Distinct { .. }, Datum::Array(rows)) => Partial::DistinctPart(rows.into_vec()),
            (Self::Numbers(_), datum) => Partial::Numbers(Numbers::of_datum(&datum).ok_or_else(mismatch)?),
            _ => return Err(mismatch()),
        })
    }
}

impl Partial {
    /// Converts the partial result to data, in which form shards return it.
    pub(crate) fn into_datum(self) -> Datum {
        let list = |items: Vec<Datum>| Datum::Array(items.into());
        match self {
            Self::Items(items) => list(items),
            Self::Count(count) => Datum::Number(count as f64),
            Self::Sum(sum) => Datum::Number(sum),
            Self::Average { sum, count } => list(vec![Datum::Number(sum), Datum::Number(count as f64)]),
            Self::Decimals(sum) => sum.to_datum(),
            Self::Extreme(best) => list(best.map(|(key, row)| vec![key, row]).unwrap_or_default()),
            Self::Reduced(value) => list(value.into_iter().collect()),
            Self::Distinct(rows) => Datum::Array(rows.into_rows().collect()),
            Self::DistinctPart(rows) => list(rows),
            Self::First(so_far) => so_far.into_datum(),
            Self::Numbers(numbers) => numbers.into_datum(),
        }
    }
}

/// Calls `visit` for the numbers before the first other value. Returns how many there are.
fn for_each_number(rows: &[Datum], mut visit: impl FnMut(f64)) -> usize {
    for (position, row) in rows.iter().enumerate() {
        let Datum::Number(number) = row else { return position };
        visit(*number);
    }
    rows.len()
}

/// The result for different rows.
fn distinct(mut rows: Vec<Datum>, counted: bool) -> Datum {
    if counted {
        return Datum::Number(rows.len() as f64);
    }
    rows.sort_unstable();
    Datum::from(rows)
}

/// Memory of a value in a partial result, including its entry.
fn held_bytes(datum: &Datum) -> isize {
    (size_of::<Datum>() + datum.unguarded_bytes()).cast_signed()
}

/// The number for a row. `None` if something is missing or null.
fn numeric(env: &Arc<Environment>, by: Option<&Function>, row: &RowRef<'_>) -> Result<Option<f64>> {
    let Some(by) = by else {
        return match row.view() {
            DatumRef::Number(n) => Ok(Some(n)),
            _ => unless_absent(number(&row.datum())),
        };
    };
    if let Some(n) = by.number(env, row.view()) {
        return Ok(Some(n));
    }
    match by.answer(env, &[row.view()]) {
        Ok(DatumRef::Number(n)) => return Ok(Some(n)),
        Err(Fallback::Absent) => return Ok(None),
        Ok(_) | Err(Fallback::Unsure) => {}
    }
    unless_absent(by.datum(env, slice::from_ref(&*row.datum())).and_then(|datum| number(&datum)))
}

/// The same for a number that may be a string.
fn addend(env: &Arc<Environment>, by: Option<&Function>, row: &RowRef<'_>) -> Result<Option<Datum>> {
    let Some(by) = by else { return Ok(Some(row.datum().into_owned())) };
    match by.number(env, row.view()) {
        Some(number) => Ok(Some(Datum::Number(number))),
        None => unless_absent(by.datum(env, slice::from_ref(&*row.datum()))),
    }
}

fn unless_absent<T>(result: Result<T>) -> Result<Option<T>> {
    match result {
        Err(error) if error.is_absent() => Ok(None),
        other => other.map(Some),
    }
}

/// Adds a row to the search for the lowest or highest key. Returns the growth of the partial result
/// in bytes, or `None` if the row has no key.
fn add_extreme(
    env: &Arc<Environment>,
    maximum: bool,
    by: Option<&Function>,
    row_detacher: &mut RowDetacher,
    best: &mut Option<(Datum, Datum)>,
    row: RowRef<'_>,
) -> Result<Option<isize>> {
    let wins = |key: DatumRef<'_>| best.as_ref().is_none_or(|(old, _)| beats(maximum, key, old.view()));
    let value = by.map_or_else(|| Ok(row.view()), |by| by.answer(env, &[row.view()]));
    let key = match (value, by) {
        (Ok(key), _) if !wins(key) => return Ok(Some(0)),
        (Ok(key), _) if !key.is_tree() => key.to_datum_sharing(row.storage()),
        (Err(Fallback::Absent), _) => return Ok(None),
        (_, None) => row.datum().into_owned(),
        (_, Some(by)) => match by.datum(env, slice::from_ref(&*row.datum())) {
            Ok(key) if !wins(key.view()) => return Ok(Some(0)),
            Ok(key) => key,
            Err(error) if error.is_absent() => return Ok(None),
            Err(error) => return Err(error),
        },
    };
    let (key, row) = (row_detacher.keep(RowRef::Owned(key)), row_detacher.keep(row));
    let before = best.as_ref().map_or(0, |(key, row)| held_bytes(key) + held_bytes(row));
    let grown = held_bytes(&key) + held_bytes(&row) - before;
    *best = Some((key, row));
    Ok(Some(grown))
}

fn beats(maximum: bool, challenger: DatumRef<'_>, holder: DatumRef<'_>) -> bool {
    if maximum { challenger > holder } else { challenger < holder }
}

/// Applies the function of a `reduce` or `fold` to the previous result and another row.
pub(crate) fn carried(
    env: &Arc<Environment>,
    function: &Function,
    old: Datum,
    row: RowRef<'_>,
) -> Result<Datum> {
    match function.answer(env, &[old.view(), row.view()]) {
        Ok(DatumRef::Number(number)) => Ok(Datum::Number(number)),
        Ok(value) if !value.is_tree() => {
            Ok(value.to_datum_sharing(old.storage().into_iter().chain(row.storage())))
        }
        _ => function.datum_of_own(env, [old, row.into_datum()]),
    }
}

/// The error of an aggregation that needs at least one row.
pub(crate) fn empty(what: &str, term: &str) -> EvalError {
    EvalError::absent(format!(
        "Cannot {what} an empty stream.  (If you passed `{term}` a field name, it may be that no elements of \
         the stream had that field.)"
    ))
}

/// Fails for numbers that are not finite.
pub(crate) fn finite(n: f64) -> Result<Datum> {
    if n.is_finite() {
        return Ok(Datum::Number(n));
    }
    Err(EvalError::logic(format!(
        "Non-finite number: {}",
        if n.is_nan() {
            "nan"
        } else if n > 0.0 {
            "inf"
        } else {
            "-inf"
        }
    )))
}

pub(crate) fn mismatch() -> EvalError {
    EvalError::new(photondb_reql::ErrorKind::Internal, "A partial result does not fit its terminal.")
}
