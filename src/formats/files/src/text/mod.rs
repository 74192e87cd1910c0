//! Converting text in any common encoding to UTF-8.

mod code_page;
mod encoding;
mod reader;

pub use encoding::Encoding;
pub use reader::{EncodingError, TextReader, Transcoder};

use std::path::Path;

use crate::error::FileError;
use crate::source::Source;

/// Reads a small text file, such as a configuration file.
pub fn read_text(path: &Path) -> Result<String, FileError> {
    let name = path.display().to_string();
    let source = Source::path(path).map_err(|error| FileError::reading(&name, error))?;
    read_text_of(&name, source)
}

/// Like [`read_text`], for any source. `name` is its name for errors.
pub fn read_text_of(name: &str, mut source: Source) -> Result<String, FileError> {
    let reading = |error| FileError::reading(name, error);
    source.keep().map_err(reading)?;
    let text = Encoding::find(name, &mut source, None).and_then(|encoding| {
        let reader = TextReader::new(source.open().map_err(reading)?, encoding);
        std::io::read_to_string(reader).map_err(reading)
    });
    // The commands that read such files have no option for the encoding.
    text.map_err(|error| match error.line_number() {
        Some(line) => FileError::line(name, line, "the text is not UTF-8: save the file as UTF-8"),
        None => error,
    })
}
