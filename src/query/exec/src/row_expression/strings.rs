//! Conditions on texts, which may be concatenated or converted to another case first.

use std::borrow::Cow;

use photondb_base::inline_budget;
use photondb_datum::DatumRef;

use super::{Arithmetic, Fallback, RowExpression};
use crate::terms::string;

/// Longer texts are built by the evaluator, which counts their memory.
const BUILT_BYTES_MAX: usize = 64 * 1024;

impl RowExpression {
    /// The value, if it is a text.
    pub(super) fn text<'a>(&'a self, rows: &[DatumRef<'a>]) -> Result<Cow<'a, str>, Fallback> {
        match self {
            Self::Case(convert, operand) => {
                let mut text = operand.text(rows)?;
                before_building(text.len())?;
                convert(text.to_mut());
                Ok(text)
            }
            Self::Arithmetic(Arithmetic::Add, operands) => {
                let mut text = String::new();
                for operand in operands {
                    let part = operand.text(rows)?;
                    before_building(text.len() + part.len())?;
                    text.push_str(&part);
                }
                Ok(text.into())
            }
            value => value.answer(rows)?.as_str().map(Cow::Borrowed).ok_or(Fallback::Unsure),
        }
    }

    /// Evaluates a match or a comparison of texts. If it takes too long, or a pattern is invalid, the evaluator raises
    /// the error.
    pub(super) fn holds_for_text<'a>(&'a self, rows: &[DatumRef<'a>]) -> Result<bool, Fallback> {
        match self {
            Self::Match(subject, patterns) => {
                patterns.is_match(&subject.text(rows)?).map_err(|_| Fallback::Unsure)
            }
            Self::MatchComputed(subject, pattern) => {
                let (subject, pattern) = (subject.text(rows)?, pattern.text(rows)?);
                before_reading(subject.len())?;
                string::is_match(&pattern, &subject).map_err(|_| Fallback::Unsure)
            }
            Self::SameText(left, right) => Ok(left.text(rows)? == right.text(rows)?),
            _ => Err(Fallback::Unsure),
        }
    }
}

fn before_reading(bytes: usize) -> Result<(), Fallback> {
    inline_budget::before_steps(1 + bytes / 256).map_err(|_| Fallback::Unsure)
}

fn before_building(bytes: usize) -> Result<(), Fallback> {
    if bytes > BUILT_BYTES_MAX { Err(Fallback::Unsure) } else { before_reading(bytes) }
}

/// Creates `or`. Neighbouring matches of the same text become one match with several patterns.
pub(super) fn any_of(mut operands: Vec<RowExpression>) -> RowExpression {
    operands.dedup_by(|next, first| match (first, next) {
        (RowExpression::Match(subject, patterns), RowExpression::Match(other, more))
            if is_same(subject, other) =>
        {
            patterns.append(more);
            true
        }
        _ => false,
    });
    if operands.len() == 1 { operands.remove(0) } else { RowExpression::Or(operands) }
}

/// Whether two expressions certainly have the same value.
fn is_same(left: &RowExpression, right: &RowExpression) -> bool {
    use RowExpression::{Case, Field, Parameter};
    match (left, right) {
        (Parameter(left), Parameter(right)) => left == right,
        (Field(left, one), Field(right, other)) => one.name() == other.name() && is_same(left, right),
        (Case(one, left), Case(other, right)) => std::ptr::fn_addr_eq(*one, *other) && is_same(left, right),
        _ => false,
    }
}
