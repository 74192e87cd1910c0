//! Evaluates expressions for one row.

use std::borrow::Cow;
use std::cmp::Ordering;
use std::sync::Arc;

use photondb_sql_functions::{Call, Function, Volatility};
use photondb_sql_plan::Comparison;
use photondb_sql_value::budget::{Tally, check_time, measure};
use photondb_sql_value::{Environment, Error, Json, Record, Result, Type, Value, cast};
use smallvec::SmallVec;

use super::{Operation, Scalar};
use crate::Row;
use crate::scope::Scope;

/// A row, and everything else that an expression can refer to.
#[derive(Clone, Copy)]
pub(crate) struct Frame<'a> {
    pub row: &'a [Value],
    pub environment: &'a dyn Environment,
    /// Absent for an expression outside of any execution.
    pub scope: Option<&'a Scope>,
}

impl<'a> Frame<'a> {
    pub fn value(&self, scalar: &'a Scalar) -> Result<Value> {
        self.borrowed(scalar).map(Cow::into_owned)
    }

    pub fn values(&self, scalars: &'a [Scalar]) -> Result<Row> {
        let mut values = Vec::with_capacity(scalars.len());
        let mut memory = Tally::default();
        for scalar in scalars {
            let value = self.value(scalar)?;
            memory.add(value.size_bytes())?;
            values.push(value);
        }
        Ok(values)
    }

    pub fn is_true(&self, scalar: &'a Scalar) -> Result<bool> {
        Ok(self.borrowed(scalar)?.as_bool() == Some(true))
    }

    /// Tests conditions in their order, until one is not true.
    pub fn are_true(&self, conditions: &'a [Scalar]) -> Result<bool> {
        for condition in conditions {
            if !self.is_true(condition)? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Evaluates an operand that stays in memory while others are evaluated.
    #[inline]
    fn held(&self, scalar: &'a Scalar, memory: &mut Tally) -> Result<Cow<'a, Value>> {
        let value = self.borrowed(scalar)?;
        if let Cow::Owned(computed) = &value {
            memory.add(computed.size_bytes())?;
        }
        Ok(value)
    }

    fn call(&self, function: &Function, types: &[Type], scalar: &'a Scalar) -> Result<Value> {
        let mut memory = Tally::default();
        let mut arguments = SmallVec::<[Value; 3]>::new();
        for operand in &scalar.operands {
            arguments.push(self.held(operand, &mut memory)?.into_owned());
        }
        check_time(1)?;
        let call = || {
            function.call(&Call {
                arguments: &arguments,
                types,
                result: scalar.ty,
                environment: self.environment,
            })
        };
        if function.volatility == Volatility::Immutable && arguments.iter().any(may_compare_slowly) {
            Ok(measure(call)?.0)
        } else {
            call()
        }
    }

    fn borrowed(&self, scalar: &'a Scalar) -> Result<Cow<'a, Value>> {
        let operands = &scalar.operands[..];
        let stored = |value: Option<&'a Value>| {
            value.map(Cow::Borrowed).ok_or_else(|| Error::internal("an input of an expression is missing"))
        };
        let computed = match &scalar.operation {
            Operation::Literal(value) => return Ok(Cow::Borrowed(value)),
            Operation::Column(position) => return stored(self.row.get(*position)),
            Operation::Parameter(position) => {
                return stored(self.scope.and_then(|scope| scope.context().parameters.get(*position)));
            }
            Operation::Outer(position) => {
                return stored(self.scope.and_then(|scope| scope.outer.as_ref()?.get(*position)));
            }
            Operation::Constant(slot) => return self.constant(*slot, &operands[0]),
            Operation::Case => return self.case(operands, |condition| condition.as_bool() == Some(true)),
            Operation::Switch => {
                let mut memory = Tally::default();
                let value = self.held(&operands[0], &mut memory)?;
                return self.case(&operands[1..], |candidate| are_equal(&value, candidate));
            }
            Operation::NullIf => {
                let mut memory = Tally::default();
                let value = self.held(&operands[0], &mut memory)?.into_owned();
                if are_equal(&value, &*self.borrowed(&operands[1])?) { Value::Null } else { value }
            }
            Operation::Coalesce => return self.coalesce(operands),
            Operation::Cast(context) => {
                let value = self.value(&operands[0])?;
                check_time(1)?;
                cast(value, operands[0].ty, scalar.ty, *context, self.environment)?
            }
            Operation::Call(function, types) => self.call(function, types, scalar)?,
            Operation::Compare(comparison) => self.test(compare, *comparison, operands)?,
            Operation::Any(comparison) => self.test(
                |comparison, value, array| any(comparison, value, array.as_array()?),
                *comparison,
                operands,
            )?,
            Operation::AnySorted(comparison) => self.test(any_sorted, *comparison, operands)?,
            Operation::Sorted => {
                self.borrowed(&operands[0])?.as_array().map(|elements| sorted_set(elements.to_vec())).into()
            }
            Operation::And => self.connective(false, operands)?,
            Operation::Or => self.connective(true, operands)?,
            Operation::Not => self.borrowed(&operands[0])?.as_bool().map(|flag| !flag).into(),
            Operation::IsNull => self.borrowed(&operands[0])?.is_null().into(),
            Operation::Array => self.values(operands)?.into(),
            Operation::Record(names) => {
                let types = operands.iter().map(|operand| operand.ty).collect();
                Value::Record(Arc::new(Record {
                    names: names.clone(),
                    types,
                    values: self.values(operands)?,
                }))
            }
            Operation::Subquery(subquery) => {
                let scope = self.scope.ok_or_else(|| Error::unsupported("a subquery in this place"))?;
                subquery.evaluate(self.values(operands)?, scope)?
            }
        };
        Ok(Cow::Owned(computed))
    }

    fn constant(&self, slot: usize, scalar: &'a Scalar) -> Result<Cow<'a, Value>> {
        let Some(scope) = self.scope else { return self.borrowed(scalar) };
        let slot = &scope.execution.constants[slot];
        if let Some(value) = slot.get() {
            return Ok(Cow::Borrowed(value));
        }
        let value = self.value(scalar)?;
        // The cache of subqueries has accounted for their results.
        if !matches!(scalar.operation, Operation::Subquery(_)) {
            scope.execution.constant_memory.lock().grow(value.size_bytes())?;
        }
        Ok(Cow::Borrowed(slot.get_or_init(|| value)))
    }

    fn test(
        &self,
        test: impl Fn(Comparison, &Value, &Value) -> Option<bool>,
        comparison: Comparison,
        operands: &'a [Scalar],
    ) -> Result<Value> {
        check_time(1)?;
        let mut memory = Tally::default();
        let left = self.held(&operands[0], &mut memory)?;
        let right = self.borrowed(&operands[1])?;
        let test = || Ok(test(comparison, &left, &right).into());
        if may_compare_slowly(&right) { Ok(measure(test)?.0) } else { test() }
    }

    fn case(&self, operands: &'a [Scalar], is_chosen: impl Fn(&Value) -> bool) -> Result<Cow<'a, Value>> {
        for branch in operands.chunks_exact(2) {
            check_time(1)?;
            if is_chosen(&*self.borrowed(&branch[0])?) {
                return self.borrowed(&branch[1]);
            }
        }
        self.borrowed(&operands[operands.len() - 1])
    }

    fn coalesce(&self, operands: &'a [Scalar]) -> Result<Cow<'a, Value>> {
        for operand in operands {
            let value = self.borrowed(operand)?;
            if !value.is_null() {
                return Ok(value);
            }
        }
        Ok(Cow::Owned(Value::Null))
    }

    /// `AND` ends at the first false operand, and `OR` at the first true one.
    fn connective(&self, decisive: bool, operands: &'a [Scalar]) -> Result<Value> {
        let mut result = Some(!decisive);
        for operand in operands {
            match self.borrowed(operand)?.as_bool() {
                Some(flag) if flag == decisive => return Ok(Value::Bool(decisive)),
                Some(_) => {}
                None => result = None,
            }
        }
        Ok(result.into())
    }
}

#[inline]
pub(super) fn holds(comparison: Comparison, order: Ordering) -> bool {
    match comparison {
        Comparison::Equal | Comparison::NotDistinct => order.is_eq(),
        Comparison::NotEqual | Comparison::Distinct => order.is_ne(),
        Comparison::Less => order.is_lt(),
        Comparison::LessOrEqual => order.is_le(),
        Comparison::Greater => order.is_gt(),
        Comparison::GreaterOrEqual => order.is_ge(),
    }
}

fn compare(comparison: Comparison, left: &Value, right: &Value) -> Option<bool> {
    let is_known = matches!(comparison, Comparison::Distinct | Comparison::NotDistinct)
        || !(left.is_null() || right.is_null());
    is_known.then(|| holds(comparison, left.compare(right)))
}

/// Whether a value may have many numbers. Comparing those of very different scales takes long, and can only be
/// stopped at a checkpoint.
fn may_compare_slowly(value: &Value) -> bool {
    matches!(value, Value::Array(_) | Value::Record(_) | Value::Jsonb(Json::Array(_) | Json::Object(_)))
}

fn are_equal(left: &Value, right: &Value) -> bool {
    compare(Comparison::Equal, left, right) == Some(true)
}

fn any<'v>(
    comparison: Comparison,
    value: &Value,
    elements: impl IntoIterator<Item = &'v Value>,
) -> Option<bool> {
    let mut result = Some(false);
    for element in elements {
        let outcome = match element {
            Value::Array(row) if is_row_for(value, element) => any(comparison, value, &row[..]),
            _ => compare(comparison, value, element),
        };
        match outcome {
            Some(true) => return Some(true),
            Some(false) => {}
            None => result = None,
        }
    }
    result
}

/// Whether a value is compared with an array of several dimensions, of which this element is a row.
fn is_row_for(value: &Value, element: &Value) -> bool {
    matches!(element, Value::Array(_)) && !matches!(value, Value::Array(_))
}

/// Only an equal element, the smallest, the largest and a null after that can decide the result.
fn any_sorted(comparison: Comparison, value: &Value, array: &Value) -> Option<bool> {
    let elements = array.as_array()?;
    if elements.first().is_some_and(|first| is_row_for(value, first)) {
        return any(comparison, value, elements);
    }
    let equal =
        elements.binary_search_by(|element| element.compare(value)).ok().map(|position| &elements[position]);
    any(comparison, value, equal.into_iter().chain(elements.first()).chain(elements.iter().rev().take(2)))
}

/// Sorts values, with a null last, and removes duplicates.
pub(crate) fn sorted_set(mut values: Vec<Value>) -> Vec<Value> {
    values.sort_by(Value::compare);
    values.dedup_by(|next, previous| next.compare(previous).is_eq());
    values
}
