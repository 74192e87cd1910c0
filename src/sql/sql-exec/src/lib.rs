//! Optimizes the plans of SQL queries, and runs them on the calling thread. Others only help to read large tables.
//!
//! Operators pull chunks from their inputs. A chunk holds rows of values or Arrow arrays. On the fast path, rows that
//! come from an index stay values. Joins, groups and large sorts run on DataFusion's physical operators, which only
//! ever compare keys: all expressions and aggregates have PostgreSQL's meaning, from `photondb-sql-functions`.
//!
//! Invariants:
//! * A prepared query holds no time, parameter or setting, so it can be cached and run by many threads at once.
//! * Indexes and the keys of joins only narrow a read. Every condition is still tested.
//! * Rows that an operator keeps count towards the memory budget. Above it, they spill or the query fails with 53200.
//! * Cancellation is noticed between any two chunks.
//!
//! Does not know about: syntax, documents, permissions or transactions. It reads tables through [`TableReader`].

mod columnar;
mod compiler;
mod context;
mod expression;
mod fusion;
mod memory;
mod node;
mod operators;
mod optimizer;
mod prepared;
mod reader;
mod scope;
mod stream;

pub use context::{Context, MemoryBudget};
pub use optimizer::{SingleRow, single_row};
pub use prepared::{
    Evaluator, FixedKey, NoStatistics, PreparedExpressions, PreparedQuery, RowExpression, Rows,
    evaluate_constant,
};
pub use reader::{Access, Cursor, Nulls, Sink, Statistics, TableReader};

/// The values of one row.
pub type Row = Vec<photondb_sql_value::Value>;
