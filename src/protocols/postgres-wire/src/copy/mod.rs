//! The formats of `COPY`.

mod binary;
mod encoding;
mod fields;
mod format;
mod lines;
mod reader;
mod writer;

use photondb_sql_value::{Error, SqlState};

pub use self::format::CopyFormat;
pub use self::lines::COPY_LINE_BYTES_MAX;
pub use self::reader::CopyReader;
pub use self::writer::CopyWriter;

/// A line with only this ends the data.
const END_MARKER: &[u8] = b"\\.";
/// The letters that follow a backslash in the text format, and the characters for which they stand.
const ESCAPES: [(u8, u8); 6] = [(b'b', 8), (b't', 9), (b'n', 10), (b'v', 11), (b'f', 12), (b'r', 13)];

fn bad_format(message: impl Into<String>) -> Error {
    Error::new(SqlState::BAD_COPY_FILE_FORMAT, message)
}
