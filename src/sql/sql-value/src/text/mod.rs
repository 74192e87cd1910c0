//! The text form of values, which literals, casts to and from strings, and clients use.

mod composite;
mod input;
mod output;
pub(crate) mod scanner;

pub use input::{parse_bool, parse_text};
pub(crate) use input::{parse_float, parse_unmodified};
pub use output::{float_text, to_text, write_text};
