//! Compiled expressions.
//!
//! The evaluator for rows defines what an expression means. The one for batches uses a kernel only where that gives
//! the same values, and leaves everything else, and every error, to the evaluator for rows.

mod batches;
mod compilation;
mod kernels;
mod rows;
mod subquery;

use std::sync::Arc;

use photondb_sql_functions::Function;
use photondb_sql_plan::Comparison;
use photondb_sql_value::{CastContext, Type, Value};

pub(crate) use rows::{Frame, sorted_set};
pub(crate) use subquery::{Subplan, Subquery, SubqueryCache};

/// An expression whose columns are positions.
pub(crate) struct Scalar {
    pub operation: Operation,
    pub operands: Vec<Scalar>,
    pub ty: Type,
    pub variability: Variability,
}

/// How often the value of an expression can change.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Variability {
    /// Not within an execution.
    Constant,
    /// With the row of an enclosing query.
    Outer,
    /// With the row.
    Row,
    /// It is volatile or runs a subquery, so it is only evaluated for the rows that reach it.
    Call,
}

/// What is done with the operands.
pub(crate) enum Operation {
    Literal(Value),
    Parameter(usize),
    Column(usize),
    Outer(usize),
    /// Evaluates its operand when it is first needed, and keeps the value in this slot.
    Constant(usize),
    Cast(CastContext),
    Call(&'static Function, Vec<Type>),
    Compare(Comparison),
    Any(Comparison),
    /// `ANY` for an array that is sorted and has no duplicates.
    AnySorted(Comparison),
    /// Sorts an array and removes its duplicates.
    Sorted,
    And,
    Or,
    Not,
    IsNull,
    /// The operands are pairs of a condition and a result, and then the default.
    Case,
    /// The operands are a value, pairs of a candidate and a result, and then the default.
    Switch,
    NullIf,
    Coalesce,
    Array,
    Record(Vec<String>),
    /// The operands are the outer values of the subquery.
    Subquery(Arc<Subquery>),
}
