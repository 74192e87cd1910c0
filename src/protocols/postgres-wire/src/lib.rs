//! The messages of PostgreSQL's protocol 3.0, and the text and CSV formats of `COPY`.
//!
//! Invariants: no input causes a panic, text that is not UTF-8 is refused and never repaired, and results do not depend
//! on the pieces in which bytes arrive.
//!
//! Does not know about: sockets, users, statements, tables.

mod copy;
mod opening;
mod output;
mod request;

pub use copy::{COPY_LINE_BYTES_MAX, CopyFormat, CopyReader, CopyWriter};
pub use opening::{OPENING_BYTES_MAX, Opening, Startup};
pub use output::{Output, ResultColumn, Severity};
pub use pgwire::messages;
pub use request::{Formats, Frame, Request, Target, check_text, protocol_violation};
