//! PostgreSQL's functions and operators: their signatures, the choice among overloads, and their implementations.
//!
//! Each module has a static table of [`Function`]s. The binder finds one with [`resolve_function`] or
//! [`resolve_operator`], and the executor runs it with a [`Call`].
//!
//! Invariants:
//! * A function returns PostgreSQL's result or SQLSTATE under the collation C, or refuses with 0A000.
//! * Arguments have the types of the [`Resolution`]. Others cause an internal error, never a panic.
//! * A result that can be much larger than its arguments is checked against a size limit while it is built.
//!
//! Does not know about: syntax, tables or sessions. It reaches the clock and the catalog through `Environment`.

mod aggregates;
mod arrays;
mod call;
mod datetime;
mod enums;
mod formatting;
mod function;
mod general;
mod json;
mod limits;
mod numbers;
mod patterns;
mod registry;
mod resolution;
mod search;
mod stored;
mod strings;
mod system;
mod types;
mod unsupported;
mod window;

pub use call::Call;
pub use enums::invalid_label;
pub use function::{Accumulator, Class, Function, Rows, Volatility};
pub use json::path::check_json_path;
pub use limits::MAX_RESULT_BYTES;
pub use registry::{all_functions, overloads};
pub use resolution::{BestFit, Resolution, best_fit, resolve_function, resolve_operator};
pub use stored::stored_call;
pub use strings::quoting::{name_parts, quote_identifier, quote_literal};
pub use types::TypePattern;
