//! The text form of values, which literals, casts to and from strings, and clients use.

mod composite;
mod float;
mod input;
mod output;
pub(crate) mod scanner;

pub use float::float_text;
pub use input::{parse_bool, parse_text};
pub(crate) use input::{parse_float, parse_unmodified};
pub use output::{to_text, write_text};
