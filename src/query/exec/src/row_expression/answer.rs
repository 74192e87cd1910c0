//! Evaluating compiled expressions.

use photondb_datum::packed::Writer;
use photondb_datum::pseudo::{TimeParts, usual_time_parts};
use photondb_datum::{Datum, DatumRef, FieldLookup, ObjectRef, PseudoType, Text};

use super::elements::array;
use super::{Answer, Arithmetic, Comparison, Fallback, RowExpression};

/// Up to this number, all whole numbers are exact as doubles.
pub(crate) const INTEGER_MAX: f64 = 9_007_199_254_740_992.0;

impl RowExpression {
    /// The value for some rows. Expressions that have to build their value return none here, but
    /// can be [written](Self::write).
    pub(crate) fn answer<'a>(&'a self, rows: &[DatumRef<'a>]) -> Answer<'a> {
        match self {
            Self::Constant(datum) => Ok(datum.view()),
            Self::Parameter(position) => rows.get(*position).copied().ok_or(Fallback::Unsure),
            Self::Field(object, lookup) => field(object.answer(rows)?, lookup),
            Self::Item(array, index) => item(array.answer(rows)?, *index),
            Self::Comparison(comparison, operands) => {
                compare(*comparison, operands, rows).map(DatumRef::Bool)
            }
            Self::Arithmetic(Arithmetic::Modulo, operands) => modulo(operands, rows),
            Self::Arithmetic(operator, operands) => calculate(*operator, operands, rows),
            Self::Rounded(round, operand) => match operand.answer(rows)? {
                DatumRef::Number(number) => Ok(DatumRef::Number(round(number))),
                _ => Err(Fallback::Unsure),
            },
            Self::EpochTime(time) => {
                let time = time.answer(rows)?.as_object();
                let time = time.filter(|time| time.pseudo_type() == Some(PseudoType::Time));
                let time = time.ok_or(Fallback::Unsure)?;
                let usual = time.usual_time().map(|(seconds, _)| DatumRef::Number(seconds));
                usual.or_else(|| time.get("epoch_time")).ok_or(Fallback::Unsure)
            }
            Self::DatePart(part, time) => Ok(DatumRef::Number(part(&time_parts(time.answer(rows)?)?.0))),
            Self::NoString(value) => match value.answer(rows)? {
                DatumRef::String(_) => Err(Fallback::Unsure),
                other => Ok(other),
            },
            Self::Not(operand) => Ok(DatumRef::Bool(!operand.holds(rows)?)),
            Self::And(operands) => decide(operands, rows, true),
            Self::Or(operands) => decide(operands, rows, false),
            Self::Default(value, fallback) => match value.answer(rows) {
                Ok(DatumRef::Null) | Err(Fallback::Absent) => fallback.answer(rows),
                result => result,
            },
            Self::Branch(parts) => branch(parts, rows)?.answer(rows),
            Self::HasFields(object, path) => {
                Ok(DatumRef::Bool(path.is_in(plain_object(object.answer(rows)?)?)))
            }
            Self::Match(..) | Self::MatchComputed(..) => match self.holds_for_text(rows)? {
                true => Err(Fallback::Unsure),
                false => Ok(DatumRef::Null),
            },
            Self::SameText(..) => self.holds_for_text(rows).map(DatumRef::Bool),
            Self::Truth(operand) => operand.holds(rows).map(DatumRef::Bool),
            Self::Any(elements) => elements.any(rows).map(DatumRef::Bool),
            Self::CountOf(elements) => Ok(DatumRef::Number(elements.count(rows)? as f64)),
            Self::Count(operand) => Ok(DatumRef::Number(count(operand.answer(rows)?)? as f64)),
            Self::IsEmpty(operand) => Ok(DatumRef::Bool(array(operand.answer(rows)?)?.is_empty())),
            Self::Contains(array, wanted) => contains(array, wanted, rows),
            Self::Member(members, value) => Ok(DatumRef::Bool(members.contain(value.answer(rows)?))),
            Self::Case(..)
            | Self::Object(_)
            | Self::Array(_)
            | Self::Date(_)
            | Self::Pluck(..)
            | Self::Without(..)
            | Self::Merge(..) => Err(Fallback::Unsure),
        }
    }

    /// The elements of an array literal for some rows. Returns their number.
    pub(crate) fn answer_items<'a>(
        &'a self,
        rows: &[DatumRef<'a>],
        items: &mut [DatumRef<'a>],
    ) -> Result<usize, Fallback> {
        let Self::Array(expressions) = self else { return Err(Fallback::Unsure) };
        let items = items.get_mut(..expressions.len()).ok_or(Fallback::Unsure)?;
        for (expression, item) in expressions.iter().zip(items) {
            *item = expression.answer(rows)?;
        }
        Ok(expressions.len())
    }

    /// The field of the first parameter, if the expression is nothing else.
    pub(crate) fn only_field(&self) -> Option<&FieldLookup> {
        match self {
            Self::Field(object, lookup) if matches!(**object, Self::Parameter(0)) => Some(lookup),
            _ => None,
        }
    }

    /// Whether it is a parameter, or a field at any depth of one.
    pub(super) fn is_path(&self) -> bool {
        match self {
            Self::Field(object, _) => object.is_path(),
            other => matches!(other, Self::Parameter(_)),
        }
    }

    /// Whether the value for some rows is true.
    #[inline]
    pub(crate) fn holds<'a>(&'a self, rows: &[DatumRef<'a>]) -> Result<bool, Fallback> {
        match self {
            Self::Comparison(comparison, operands) => compare(*comparison, operands, rows),
            Self::Match(..) | Self::MatchComputed(..) => self.holds_for_text(rows),
            Self::Not(operand) => operand.holds(rows).map(|holds| !holds),
            Self::And(operands) => until(operands, rows, false),
            Self::Or(operands) => until(operands, rows, true),
            condition => condition.answer(rows).map(truth),
        }
    }

    /// The value for some rows, if it is a number and the expression is a field of a row. For other
    /// values and expressions, see [`answer`](Self::answer).
    #[inline]
    pub(crate) fn number(&self, rows: &[DatumRef<'_>]) -> Option<f64> {
        let Self::Field(object, lookup) = self else { return None };
        let Self::Parameter(position) = **object else { return None };
        number_field(*rows.get(position)?, lookup)
    }

    /// Writes the value for some rows. After an error, the caller must discard what was written.
    pub(crate) fn write<'a>(&'a self, rows: &[DatumRef<'a>], out: &mut Writer) -> Result<(), Fallback> {
        match self {
            Self::Object(fields) => {
                out.begin_object();
                for (name, value) in fields {
                    out.key(name);
                    value.write(rows, out).map_err(out_of_order)?;
                }
                out.end_object_as_is();
            }
            Self::Array(items) => {
                out.begin_array();
                for item in items {
                    item.write(rows, out)?;
                }
                out.end_array();
            }
            Self::Date(time) => {
                let (parts, zone) = time_parts(time.answer(rows)?)?;
                out.time(parts.midnight(), zone);
            }
            Self::Pluck(object, path) => path.write_projection(plain_object(object.answer(rows)?)?, out),
            Self::Without(object, path) => path.write_rest(plain_object(object.answer(rows)?)?, out)?,
            Self::Merge(object, fields) => merge(plain_object(object.answer(rows)?)?, fields, rows, out)?,
            Self::Branch(parts) => branch(parts, rows)?.write(rows, out)?,
            value => out.value(value.answer(rows)?),
        }
        Ok(())
    }

    /// Whether the value has to be built by [`write`](Self::write).
    pub(crate) fn builds(&self) -> bool {
        match self {
            Self::Object(_)
            | Self::Array(_)
            | Self::Date(_)
            | Self::Pluck(..)
            | Self::Without(..)
            | Self::Merge(..) => true,
            Self::Branch(parts) => parts.iter().any(Self::builds),
            _ => false,
        }
    }
}

/// Converts the error of a field in an object. The evaluator processes fields in the order in which
/// they were written, so it may raise another error first.
fn out_of_order(_: Fallback) -> Fallback {
    Fallback::Unsure
}

/// Whether a value is true in ReQL: all values except `false` and `null` are.
pub(crate) fn truth(value: DatumRef<'_>) -> bool {
    !matches!(value, DatumRef::Bool(false) | DatumRef::Null)
}

/// Reads a field like `getField`.
#[inline]
pub(crate) fn field<'a>(value: DatumRef<'a>, lookup: &FieldLookup) -> Answer<'a> {
    match value {
        DatumRef::Object(object) if object.pseudo_type().is_none() => {
            lookup.of(object).ok_or(Fallback::Absent)
        }
        DatumRef::Null => Err(Fallback::Absent),
        _ => Err(Fallback::Unsure),
    }
}

/// The value of a field, if it is a number.
#[inline]
pub(crate) fn number_field(value: DatumRef<'_>, lookup: &FieldLookup) -> Option<f64> {
    match value {
        DatumRef::Object(object) if object.pseudo_type().is_none() => lookup.number_of(object),
        _ => None,
    }
}

fn time_parts(time: DatumRef<'_>) -> Result<(TimeParts, &[u8; 6]), Fallback> {
    time.as_object().and_then(usual_time_parts).ok_or(Fallback::Unsure)
}

/// An item of an array. Negative positions count from the end.
fn item(value: DatumRef<'_>, index: i64) -> Answer<'_> {
    let DatumRef::Array(array) = value else { return Err(Fallback::Unsure) };
    let position = if index < 0 { index.saturating_add_unsigned(array.len() as u64) } else { index };
    usize::try_from(position).ok().and_then(|position| array.get(position)).ok_or(Fallback::Absent)
}

/// The number of elements of an array, or of code points in a text.
fn count(value: DatumRef<'_>) -> Result<usize, Fallback> {
    value.as_str().map_or_else(|| Ok(array(value)?.len()), |text| Ok(text.chars().count()))
}

/// The value as an object whose fields can be read.
pub(crate) fn plain_object(value: DatumRef<'_>) -> Result<ObjectRef<'_>, Fallback> {
    value.as_object().filter(|object| object.pseudo_type().is_none()).ok_or(Fallback::Unsure)
}

/// Whether each operand has the relation to the next one. Stops at the first pair that does not.
fn compare(
    comparison: Comparison,
    operands: &[RowExpression],
    rows: &[DatumRef<'_>],
) -> Result<bool, Fallback> {
    if let [left, RowExpression::Constant(Datum::Number(right))] = operands
        && let Some(left) = left.number(rows)
    {
        return Ok(comparison.holds(&left, right));
    }
    let Some((first, rest)) = operands.split_first() else { return Err(Fallback::Unsure) };
    let differs = comparison == Comparison::NotEqual;
    let relation = if differs { Comparison::Equal } else { comparison };
    let mut left = first.answer(rows)?;
    for operand in rest {
        let right = operand.answer(rows)?;
        if !relation.holds(&left, &right) {
            return Ok(differs);
        }
        left = right;
    }
    Ok(!differs)
}

impl Comparison {
    /// The relation with exchanged operands.
    pub(crate) fn mirrored(self) -> Self {
        match self {
            Self::Less => Self::Greater,
            Self::LessOrEqual => Self::GreaterOrEqual,
            Self::Greater => Self::Less,
            Self::GreaterOrEqual => Self::LessOrEqual,
            equality => equality,
        }
    }

    #[inline]
    pub(crate) fn holds<T: PartialOrd>(self, left: &T, right: &T) -> bool {
        match self {
            Self::Equal => left == right,
            Self::NotEqual => left != right,
            Self::Less => left < right,
            Self::LessOrEqual => left <= right,
            Self::Greater => left > right,
            Self::GreaterOrEqual => left >= right,
        }
    }
}

/// Combines numbers from left to right.
fn calculate<'a>(operator: Arithmetic, operands: &'a [RowExpression], rows: &[DatumRef<'a>]) -> Answer<'a> {
    let Some((first, rest)) = operands.split_first() else { return Err(Fallback::Unsure) };
    let mut result = first.answer(rows)?;
    for operand in rest {
        let right = operand.answer(rows)?;
        let (DatumRef::Number(left), DatumRef::Number(right)) = (result, right) else {
            return Err(Fallback::Unsure);
        };
        let number = match operator {
            Arithmetic::Add => left + right,
            Arithmetic::Subtract => left - right,
            Arithmetic::Multiply => left * right,
            // Division by zero returns an infinite number, which is handled below.
            Arithmetic::Divide => left / right,
            Arithmetic::Modulo => return Err(Fallback::Unsure),
        };
        if !number.is_finite() {
            return Err(Fallback::Unsure);
        }
        result = DatumRef::Number(number);
    }
    Ok(result)
}

fn modulo<'a>(operands: &'a [RowExpression], rows: &[DatumRef<'a>]) -> Answer<'a> {
    let [left, right] = operands else { return Err(Fallback::Unsure) };
    let left = integer(left.answer(rows)?)?;
    let right = integer(right.answer(rows)?)?;
    let rest = left.checked_rem(right).ok_or(Fallback::Unsure)?;
    Ok(DatumRef::Number(rest as f64))
}

fn integer(value: DatumRef<'_>) -> Result<i64, Fallback> {
    match value {
        DatumRef::Number(number) if number.fract() == 0.0 && number.abs() <= INTEGER_MAX => Ok(number as i64),
        _ => Err(Fallback::Unsure),
    }
}

/// Returns `wanted` if this is the truth of an operand. Operands after it are not evaluated.
fn until(operands: &[RowExpression], rows: &[DatumRef<'_>], wanted: bool) -> Result<bool, Fallback> {
    for operand in operands {
        if operand.holds(rows)? == wanted {
            return Ok(wanted);
        }
    }
    Ok(!wanted)
}

/// Continues as long as the truth of operands is `neutral`.
fn decide<'a>(operands: &'a [RowExpression], rows: &[DatumRef<'a>], neutral: bool) -> Answer<'a> {
    let mut last = DatumRef::Bool(neutral);
    for operand in operands {
        last = operand.answer(rows)?;
        if truth(last) != neutral {
            break;
        }
    }
    Ok(last)
}

/// The part of a branch that determines its value.
fn branch<'a>(parts: &'a [RowExpression], rows: &[DatumRef<'a>]) -> Result<&'a RowExpression, Fallback> {
    for pair in parts.chunks(2) {
        match pair {
            [test, value] if test.holds(rows)? => return Ok(value),
            [otherwise] => return Ok(otherwise),
            _ => {}
        }
    }
    Err(Fallback::Unsure)
}

/// Whether an array contains some values, each as often as it is given. Without any values, the
/// array must not be empty.
fn contains<'a>(array: &'a RowExpression, wanted: &'a [RowExpression], rows: &[DatumRef<'a>]) -> Answer<'a> {
    let array = match array.answer(rows)? {
        DatumRef::Array(array) => array,
        DatumRef::Null => return Err(Fallback::Absent),
        _ => return Err(Fallback::Unsure),
    };
    let mut all = !array.is_empty();
    for (position, expression) in wanted.iter().enumerate() {
        let value = expression.answer(rows)?;
        let mut wanted_before = 0;
        for earlier in wanted.get(..position).unwrap_or_default() {
            wanted_before += usize::from(earlier.answer(rows)? == value);
        }
        // Values after a missing one must still be evaluated.
        all = all && array.iter().filter(|item| *item == value).nth(wanted_before).is_some();
    }
    Ok(DatumRef::Bool(all))
}

/// Writes an object with some replaced fields. Values that may have to be merged recursively, or
/// contain literals, are left to the evaluator.
fn merge<'a>(
    object: ObjectRef<'a>,
    fields: &'a [(Text, RowExpression)],
    rows: &[DatumRef<'a>],
    out: &mut Writer,
) -> Result<(), Fallback> {
    let mut old = object.iter().peekable();
    out.begin_object();
    for (name, value) in fields {
        let value = value.answer(rows).map_err(out_of_order)?;
        if matches!(value, DatumRef::Array(_) | DatumRef::Object(_)) {
            return Err(Fallback::Unsure);
        }
        while let Some((old_name, kept)) = old.next_if(|(old, _)| *old < name.as_bytes()) {
            out.key_bytes(old_name);
            out.value(kept);
        }
        old.next_if(|(old, _)| *old == name.as_bytes());
        out.key(name);
        out.value(value);
    }
    for (old_name, kept) in old {
        out.key_bytes(old_name);
        out.value(kept);
    }
    out.end_object_as_is();
    Ok(())
}
