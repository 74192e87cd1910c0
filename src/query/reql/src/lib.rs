//! The language: the table of terms, the syntax tree, its JSON wire form, its text form, its errors
//! and how terms are printed.
//!
//! Invariants: every fact about a term that is used in several places is in the table ([`TERMS`]).
//! A decoded tree is not deeper than [`NESTING_DEPTH_MAX`], and its numbers of arguments, options
//! and writes have been checked. Literals are packed once, when they are decoded. Backtraces are
//! only computed for errors. Reading a query takes linear time, and the size of a large tree is checked
//! before it is built ([`TreeBudget`]).
//!
//! Does not know about: execution, tables, sockets.
//!
//! [`NESTING_DEPTH_MAX`]: photondb_base::limits::NESTING_DEPTH_MAX

mod ast;
mod builtin_call;
mod check;
mod decode;
mod direct;
mod encode;
mod error;
pub mod index_function;
mod lexer;
mod literal;
mod names;
mod outcome;
mod plugin_call;
mod print;
mod scope;
mod scope_stack;
mod shape;
pub mod template;
mod term;
mod term_decoder;
mod term_table;
pub mod text;
mod transaction_mode;
mod tree_size;
mod usual;

pub use ast::{Args, Ast, Node, Optargs, TermId};
pub use builtin_call::builtin_name;
pub use check::{VARIABLE_NOT_FOUND, binds_row, check, row_mistake};
pub use decode::{
    BACKUP_QUERY_TYPE, COMPACT_QUERY_TYPE, EXACT_TIMES, EXPLAIN_QUERY_TYPE, GlobalOptions, Query,
    READING_CALL_QUERY_TYPE, StartQuery, WRITING_CALL_QUERY_TYPE, decode_query, decode_query_within,
    decode_term, decode_term_within,
};
pub use encode::{
    encode, encode_canonical, encode_canonical_shape, encode_query, encode_start, encode_value,
};
pub use error::{Backtrace, ErrorKind, Frame, ReqlError, response_type};
pub use names::NamedTable;
pub use outcome::{RUN_AGAIN, RUN_LATER, final_error, is_fault_of_server, may_write};
pub use photondb_reason::{Constraint, Entity, Reason};
pub use plugin_call::is_plugin_reference;
pub use print::{print_function, print_index_create, print_outline, print_term, print_write_hook};
pub use scope::{FreeVariables, Parameters, Variable};
pub use shape::{Bindings, Shape};
pub use term::{Arity, Determinism, Effect, Family, GLOBAL_OPTARGS, Grouping, TERMS, TermInfo, TermType};
pub use transaction_mode::{
    IDEMPOTENCY_KEY, READ_MODE, SERIALIZABLE, SNAPSHOT, TRANSACTION_FIELD, TransactionMode,
};
pub use tree_size::{NODES_UNCOUNTED, TreeBudget};
