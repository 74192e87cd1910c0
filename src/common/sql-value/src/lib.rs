//! PostgreSQL's types and values: their order, their text and binary forms, casts, and their stored forms.
//!
//! A [`Value`] does not carry its [`Type`]: callers know it from the plan and pass both.
//!
//! Invariants:
//!
//! * Values are in the range of their type, and decimals are finite. Stored arrays have one dimension.
//! * Strings are ordered by their bytes.
//! * Bad input gives an [`Error`] with PostgreSQL's SQLSTATE.
//!
//! Does not know about: statements, tables or connections.

mod binary;
pub mod budget;
mod cast;
mod coercion;
pub mod datetime;
mod environment;
mod error;
pub mod json;
mod key;
mod numeric;
mod packing;
pub mod search;
mod state;
pub mod stored;
mod text;
mod types;
mod value;
mod vector;

pub use binary::{parse_binary, write_binary};
pub use cast::{cast, check_integer};
pub use coercion::{CastContext, cast_context, common_type};
pub use datetime::{Interval, TimeZone};
pub use environment::{Environment, FixedEnvironment, RoutineCall};
pub use error::{Error, ErrorFields, Result};
pub use json::Json;
pub use numeric::Numeric;
pub use photondb_reason::{Entity, Reason};
pub use state::SqlState;
pub use text::scanner::Scanner;
pub use text::{float_text, parse_bool, parse_text, to_text, write_text};
pub use types::{Category, ENUM_OIDS, Kind, Type};
pub use value::{Record, Value};
pub use vector::MAX_VECTOR_DIMENSIONS;
