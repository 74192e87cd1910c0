//! Deriving bounds for single fields from a predicate.

use std::ops::Bound;

use photondb_datum::{Datum, PseudoType, Text};
use photondb_plan::read::FieldRanges;
use photondb_table::DatumRange;

use super::{Comparison, RowExpression};
use crate::explain::is_unknown;

/// A disjunction with more branches gives no bounds.
const BRANCHES_MAX: usize = 1000;

/// Bounds that follow from a predicate.
#[derive(Debug, Default)]
pub(crate) struct Bounds {
    /// In each row for which the predicate is true, all these fields are in their ranges. For rows
    /// with a field outside of its range, the predicate is false and raises no error except for
    /// missing fields.
    pub(crate) fields: FieldRanges,
    /// Whether this holds for all rows, because no part of the predicate can fail.
    pub(crate) never_fails: bool,
}

impl Bounds {
    /// Combines the bounds of two predicates, the second of which is only evaluated for rows that
    /// satisfy the first one.
    pub(crate) fn and(&mut self, second: Self) {
        if !self.never_fails {
            return;
        }
        for (field, range) in second.fields.all {
            self.add(field, range);
        }
        self.fields.disjunctions.extend(second.fields.disjunctions);
        self.never_fails = second.never_fails;
    }

    fn add(&mut self, field: Text, range: DatumRange) {
        match self.fields.all.iter_mut().find(|(known, _)| *known == field) {
            Some((_, known)) => *known = known.intersection(&range),
            None => self.fields.all.push((field, range)),
        }
    }

    /// The bounds for a field that equals a value.
    pub(crate) fn equal(field: Text, value: &Datum) -> Self {
        let all = is_bound(value).then(|| (field, DatumRange::point(value.clone()))).into_iter().collect();
        Self { fields: FieldRanges { all, disjunctions: Vec::new() }, never_fails: true }
    }

    /// The bounds of a predicate that is true if one of several is.
    fn any(alternatives: impl Iterator<Item = Self>) -> Self {
        let mut never_fails = true;
        let mut branches = Vec::new();
        for mut bounds in alternatives {
            never_fails &= bounds.never_fails;
            match bounds.fields.disjunctions.pop() {
                Some(nested) if bounds.fields.all.is_empty() => branches.extend(nested),
                _ => branches.push(bounds.fields.all),
            }
        }
        let is_bounded = (1..=BRANCHES_MAX).contains(&branches.len()) && !branches.iter().any(Vec::is_empty);
        let disjunctions = is_bounded.then_some(branches).into_iter().collect();
        Self { fields: FieldRanges { all: Vec::new(), disjunctions }, never_fails }
    }
}

impl RowExpression {
    /// The bounds that follow from the expression, as a predicate of its first parameter.
    pub(crate) fn bounds(&self) -> Bounds {
        match self {
            Self::And(operands) => {
                let mut all = Bounds { never_fails: true, ..Bounds::default() };
                operands.iter().for_each(|operand| all.and(operand.bounds()));
                all
            }
            Self::Or(operands) => Bounds::any(operands.iter().map(Self::bounds)),
            Self::Member(members, value) => among(value, members.values()),
            Self::Contains(list, values) => match (&**list, &values[..]) {
                (Self::Constant(Datum::Array(list)), [value]) => among(value, list.iter()),
                _ => Bounds::default(),
            },
            Self::Comparison(comparison, operands) => compared(*comparison, operands),
            _ => Bounds::default(),
        }
    }

    /// The name of the field, if this is a field of the row.
    pub(super) fn row_field(&self) -> Option<&Text> {
        match self {
            Self::Field(row, lookup) if matches!(**row, Self::Parameter(0)) => Some(lookup.name()),
            _ => None,
        }
    }
}

/// The bounds for a value that is one of some constants.
fn among(value: &RowExpression, members: impl Iterator<Item = Datum>) -> Bounds {
    let Some(field) = value.row_field() else { return Bounds::default() };
    Bounds::any(members.take(BRANCHES_MAX + 1).map(|member| Bounds::equal(field.clone(), &member)))
}

/// The bounds that follow from a comparison. Values of any type can be compared.
fn compared(comparison: Comparison, operands: &[RowExpression]) -> Bounds {
    let is_plain = |operand: &RowExpression| {
        matches!(operand, RowExpression::Constant(_)) || operand.row_field().is_some()
    };
    let mut bounds = Bounds { never_fails: operands.iter().all(is_plain), ..Bounds::default() };
    if !bounds.never_fails {
        return bounds;
    }
    for pair in operands.windows(2) {
        let [left, right] = pair else { continue };
        let found = match (left, right) {
            (field, RowExpression::Constant(value)) => range(comparison, value).zip(field.row_field()),
            (RowExpression::Constant(value), field) => {
                range(comparison.mirrored(), value).zip(field.row_field())
            }
            _ => None,
        };
        if let Some((range, field)) = found {
            bounds.add(field.clone(), range);
        }
    }
    bounds
}

/// The range of values that have a relation to `value`.
fn range(comparison: Comparison, value: &Datum) -> Option<DatumRange> {
    if !is_bound(value) {
        return None;
    }
    let value = || value.clone();
    Some(match comparison {
        Comparison::Equal => DatumRange::point(value()),
        Comparison::NotEqual => return None,
        Comparison::Less => DatumRange::new(Bound::Unbounded, Bound::Excluded(value())),
        Comparison::LessOrEqual => DatumRange::new(Bound::Unbounded, Bound::Included(value())),
        Comparison::Greater => DatumRange::new(Bound::Excluded(value()), Bound::Unbounded),
        Comparison::GreaterOrEqual => DatumRange::new(Bound::Included(value()), Bound::Unbounded),
    })
}

/// Whether the order of a value among index keys is certain.
fn is_bound(value: &Datum) -> bool {
    match value {
        Datum::Bool(_) | Datum::Number(_) | Datum::String(_) => true,
        Datum::Object(object) => object.pseudo_type() == Some(PseudoType::Time),
        value => is_unknown(value),
    }
}
