//! Arrays and sets.

use std::collections::HashSet;
use std::ops::Range;
use std::sync::{Arc, OnceLock};

use photondb_datum::{Array, Datum};
use photondb_plan::Determinism;
use photondb_reql::TermId;

use crate::deferred::Deferred;
use crate::encoding::{Decoded, Decoder, Encoder, part};
use crate::environment::Environment;
use crate::error::{EvalError, Result};
use crate::evaluate::Invocation;
use crate::function::{Function, NativeFunction};
use crate::memory::{Purpose, Reservation};
use crate::sequence::{FilterDefault, Sequence, Stage};
use crate::terms::comparison::operand;
use crate::terms::object::answer_nested;
use crate::value::{Value, integer, to_count, wrong_type};

/// Memory of an entry in a set, including free entries.
const SET_ENTRY_BYTES: usize = 2 * size_of::<Datum>();

/// The bounds of a slice as given by the user. Negative ones count from the end.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Bounds {
    pub(crate) left: i64,
    pub(crate) right: i64,
    pub(crate) left_open: bool,
    pub(crate) right_open: bool,
}

impl Bounds {
    /// The positions within the bounds for a list of length `len`.
    pub(crate) fn resolve(self, len: usize) -> Range<usize> {
        let size = i128::try_from(len).unwrap_or(i128::MAX);
        let place = |index: i64| if index < 0 { size + i128::from(index) } else { i128::from(index) };
        let mut start = place(self.left);
        if start < 0 {
            start = 0;
        } else if self.left_open {
            start += 1;
        }
        let mut end = place(self.right);
        if end < 0 {
            return 0..0;
        }
        if !self.right_open {
            end += 1;
        }
        let start = usize::try_from(start.min(size)).unwrap_or(len);
        let end = usize::try_from(end.min(size)).unwrap_or(len);
        start..end.max(start)
    }
}

/// Whether a bound is exclusive, according to an optional argument.
pub(crate) fn is_open(call: &Invocation<'_>, name: &str, default: bool) -> Result<bool> {
    let Some(bound) = call.option_text(name)? else { return Ok(default) };
    match bound.as_str() {
        "open" => Ok(true),
        "closed" => Ok(false),
        _ => Err(EvalError::logic(format!(
            "Expected `open` or `closed` for optarg `{name}` (got `{}`).",
            Datum::String(bound.clone()).print_truncated()
        ))),
    }
}

/// The part of an array within the bounds.
pub(crate) fn slice_array(array: Array, bounds: Bounds) -> Array {
    let range = bounds.resolve(array.len());
    array.slice(range)
}

/// An argument that must be an array. Errors refer to the term.
fn array(call: &Invocation<'_>, position: usize) -> Result<Array> {
    into_array(call.datum(position)?)
}

pub(super) fn into_array(datum: Datum) -> Result<Array> {
    match datum {
        Datum::Array(array) => Ok(array),
        other => Err(wrong_type("ARRAY", &other)),
    }
}

/// The arguments of a term that takes an array and a value. Both are evaluated before their types
/// are checked.
fn array_and_item(call: &Invocation<'_>) -> Result<(Array, Datum)> {
    let (target, item) = (call.datum(0)?, call.datum(1)?);
    Ok((into_array(target)?, item))
}

/// Returns a new array, after checking its length and nesting.
fn answer(call: &Invocation<'_>, items: Vec<Datum>) -> Result<Value> {
    answer_array(call, items.into())
}

fn answer_array(call: &Invocation<'_>, array: Array) -> Result<Value> {
    call.env.check_array_size(array.len())?;
    answer_nested(call, Datum::Array(array))
}

pub(crate) fn make_array(call: &Invocation<'_>) -> Result<Value> {
    answer(call, call.data_from(0)?)
}

pub(crate) fn append(call: &Invocation<'_>) -> Result<Value> {
    let (array, item) = array_and_item(call)?;
    let end = array.len();
    insert(call, array, end, item)
}

fn insert(call: &Invocation<'_>, mut array: Array, index: usize, item: Datum) -> Result<Value> {
    call.env.check_array_size(array.len() + 1)?;
    array.insert(index, item);
    answer_nested(call, Datum::Array(array))
}

pub(crate) fn prepend(call: &Invocation<'_>) -> Result<Value> {
    let (array, item) = array_and_item(call)?;
    insert(call, array, 0, item)
}

/// The meaning of positions in `insertAt` and similar terms.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Places {
    Elements,
    /// The gaps between elements, including the one at the end.
    Gaps,
}

/// Converts a position to one from the start.
fn canonical(index: &Datum, len: usize, places: Places) -> Result<usize> {
    let index = integer(index)?;
    let size = if places == Places::Gaps { len + 1 } else { len } as i64;
    let position = if index < 0 { index + size } else { index };
    to_count(position).ok_or_else(|| EvalError::absent(format!("Index out of bounds: {index}")))
}

fn out_of_bounds(index: usize, len: usize) -> EvalError {
    EvalError::absent(format!("Index `{index}` out of bounds for array of size: `{len}`."))
}

pub(crate) fn insert_at(call: &Invocation<'_>) -> Result<Value> {
    let array = array(call, 0)?;
    let index = canonical(&*operand(call, 1)?, array.len(), Places::Gaps)?;
    let item = call.datum(2)?;
    if index > array.len() {
        return Err(out_of_bounds(index, array.len()));
    }
    insert(call, array, index, item)
}

pub(crate) fn splice_at(call: &Invocation<'_>) -> Result<Value> {
    let target = array(call, 0)?;
    let index = canonical(&*operand(call, 1)?, target.len(), Places::Gaps)?;
    let inserted = call.datum(2)?;
    if index > target.len() {
        return Err(out_of_bounds(index, target.len()));
    }
    let inserted = into_array(inserted)?;
    if index == target.len() {
        return answer_array(call, target.concatenated(inserted));
    }
    let mut items = target.into_vec();
    items.splice(index..index, inserted.into_vec());
    answer(call, items)
}

pub(crate) fn delete_at(call: &Invocation<'_>) -> Result<Value> {
    let array = array(call, 0)?;
    let len = array.len();
    let start = canonical(&*operand(call, 1)?, len, Places::Elements)?;
    let mut items = array.into_vec();
    if call.count() == 2 {
        if start >= len {
            return Err(out_of_bounds(start, len));
        }
        items.remove(start);
    } else {
        let end = canonical(&*operand(call, 2)?, len, Places::Elements)?;
        if start > len {
            return Err(out_of_bounds(start, len));
        }
        if end > len {
            return Err(out_of_bounds(end, len));
        }
        if start > end {
            return Err(EvalError::logic(format!(
                "Start index `{start}` is greater than end index `{end}`."
            )));
        }
        items.drain(start..end);
    }
    call.answer(Datum::from(items))
}

pub(crate) fn change_at(call: &Invocation<'_>) -> Result<Value> {
    let mut array = array(call, 0)?;
    let index = canonical(&*operand(call, 1)?, array.len(), Places::Elements)?;
    let item = call.datum(2)?;
    if index >= array.len() {
        return Err(out_of_bounds(index, array.len()));
    }
    array.replace(index, item);
    answer_array(call, array)
}

/// Two arrays, in the order of the arguments.
fn pair(call: &Invocation<'_>) -> Result<(Array, Array)> {
    let (left, right) = array_and_item(call)?;
    Ok((left, into_array(right)?))
}

/// `difference` as a filter: keeps the rows that are not in the second sequence, including
/// repetitions.
pub(crate) fn difference(call: &Invocation<'_>) -> Result<Value> {
    let removed = Deferred::new(call.expression(1)?, call.frame);
    let predicate = IsKept { removed, rows: OnceLock::new(), site: call.site };
    let predicate = Arc::new(Function::native(Arc::new(predicate), call.site));
    call.answer_sequence(call.sequence(0)?.with(Stage::Filter { predicate, default: FilterDefault::Skip }))
}

/// Whether `difference` keeps a row. The second sequence is read when the first row is processed.
pub(crate) struct IsKept {
    removed: Deferred,
    rows: OnceLock<Result<RemovedRows>>,
    site: TermId,
}

struct RemovedRows {
    rows: HashSet<Datum>,
    _memory: Reservation,
}

impl IsKept {
    pub(crate) fn decode(input: &mut Decoder<'_>) -> Decoded<Self> {
        Ok(Self { removed: Deferred::decode(input)?, rows: OnceLock::new(), site: input.site()? })
    }

    fn read(&self, env: &Arc<Environment>) -> Result<RemovedRows> {
        let mut rows = HashSet::new();
        let mut memory = Reservation::new(Purpose::Distinct);
        Sequence::from_value(self.removed.value(env)?)?.for_each(env, &mut |row| {
            if !rows.contains(&row) {
                let row = row.detached();
                memory.grow(&env.memory, SET_ENTRY_BYTES + row.memory_bytes())?;
                rows.insert(row);
            }
            Ok(())
        })?;
        Ok(RemovedRows { rows, _memory: memory })
    }
}

impl NativeFunction for IsKept {
    fn call(&self, env: &Arc<Environment>, arguments: &[Datum]) -> Result<Datum> {
        let removed = self.rows.get_or_init(|| self.read(env).map_err(|error| error.at(self.site)));
        let removed = removed.as_ref().map_err(EvalError::clone)?;
        Ok(Datum::Bool(!arguments.iter().any(|row| removed.rows.contains(row))))
    }

    fn determinism(&self) -> Determinism {
        self.removed.determinism()
    }

    fn encode(&self, out: &mut Encoder<'_>) -> Option<()> {
        out.byte(part::IS_KEPT);
        self.removed.write(out)?;
        out.site(self.site)
    }
}

pub(crate) fn set_insert(call: &Invocation<'_>) -> Result<Value> {
    let (mut array, item) = array_and_item(call)?;
    array.extend_set([item]);
    answer_array(call, array)
}

pub(crate) fn set_union(call: &Invocation<'_>) -> Result<Value> {
    let (mut left, right) = pair(call)?;
    left.extend_set(&right);
    answer_array(call, left)
}

pub(crate) fn set_intersection(call: &Invocation<'_>) -> Result<Value> {
    let (left, right) = pair(call)?;
    let mut shared: HashSet<Datum> = left.iter().collect();
    call.answer(Datum::Array(right.iter().filter(|item| shared.remove(item)).collect()))
}

pub(crate) fn set_difference(call: &Invocation<'_>) -> Result<Value> {
    let (left, right) = (call.datum(0)?, call.datum(1)?);
    // The type of the second argument is checked first.
    let mut seen: HashSet<Datum> = into_array(right)?.iter().collect();
    let left = into_array(left)?;
    call.answer(Datum::Array(left.iter().filter(|item| seen.insert(item.clone())).collect()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn numbers(items: &[i32]) -> Array {
        items.iter().map(|n| Datum::from(*n)).collect()
    }

    #[test]
    fn slices_respect_open_and_closed_bounds() {
        let bounds = |left, right| Bounds { left, right, left_open: false, right_open: true };
        let cases = [
            (bounds(1, 3), 1..3),
            (bounds(1, -3), 1..2),
            (bounds(1, -1), 1..4),
            (Bounds { right_open: false, ..bounds(1, -1) }, 1..5),
            (Bounds { left_open: true, ..bounds(1, 3) }, 2..3),
            (Bounds { left_open: true, ..bounds(-9, 2) }, 0..2),
            (bounds(-9, -9), 0..0),
            (bounds(3, 1), 3..3),
            (bounds(7, 9), 5..5),
            (bounds(i64::MIN, i64::MAX), 0..5),
        ];
        for (bounds, range) in cases {
            assert_eq!(bounds.resolve(5), range, "{bounds:?}");
        }
        assert_eq!(slice_array(numbers(&[1, 2, 3]), bounds(-2, 9)), numbers(&[2, 3]));
    }

    #[test]
    fn positions_count_from_both_ends() {
        let cases = [
            (0, Places::Elements, 0),
            (-1, Places::Elements, 2),
            (-1, Places::Gaps, 3),
            (7, Places::Gaps, 7),
        ];
        for (index, places, expected) in cases {
            assert_eq!(canonical(&Datum::from(index), 3, places).unwrap(), expected, "{index}");
        }
        let error = canonical(&Datum::from(-5), 3, Places::Gaps).unwrap_err();
        assert!(error.is_absent());
        assert_eq!(error.message(), "Index out of bounds: -5");
    }
}
