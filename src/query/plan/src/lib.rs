//! Converts syntax trees to plans that can be evaluated without looking up names.
//!
//! Numbers of arguments and options have already been checked. Lowering resolves the variables to
//! slots, and determines facts about each expression that the evaluator needs in advance: whether
//! it is deterministic, and whether it may return grouped data. [`read`] decides how tables are read, from
//! facts that the evaluator supplies.
//!
//! Invariants: plans never refer to variables by name. Every expression knows its term, from which
//! errors get their backtrace. Lowering never fails for a valid query, and never panics for an
//! invalid one.
//!
//! Does not know about: where data is stored, how an expression is evaluated.

mod captured_parts;
mod explain;
mod expression;
pub mod feed;
pub mod feed_access;
pub mod feed_filter;
pub mod feed_order;
mod last_uses;
pub mod live;
mod lower;
pub mod read;
pub mod shapes;
pub mod shared_values;
pub mod spill;
pub mod split_map;

pub use explain::{TermNotes, explain};
pub use expression::{
    Arguments, Call, Capture, Constancy, Expression, FunctionTemplate, Input, Operation, Plan, Slot,
};
pub use lower::{
    KEPT_MAX, allows_literal, lower, lower_expression, lower_function, lower_part, lower_with_placeholders,
};
pub use photondb_reql::Determinism;
