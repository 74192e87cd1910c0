//! Converting bytes to text.

mod encoding;
mod reader;

pub use encoding::{Encoding, EncodingError, decode};
pub use reader::{TextReader, Transcoder};

use std::io::Read;
use std::path::Path;

use crate::error::FileError;
use crate::format::refuse_binary;
use crate::source::Source;

/// Opens a text of any size in UTF-8 or UTF-16 at its start, and converts it to UTF-8. A stream is
/// stored first, so that every source can be opened again. `name` is its name for errors.
pub fn open_unicode(name: &str, source: &mut Source) -> Result<impl Read + use<>, FileError> {
    let reading = |error| FileError::reading(name, error);
    source.keep().map_err(reading)?;
    let (head, _) = source.head().map_err(reading)?;
    refuse_binary(name, &head)?;
    let encoding = Encoding::choose(&head, None).map_err(|error| not_unicode(name, error))?;
    Ok(TextReader::new(source.open().map_err(reading)?, encoding))
}

/// Reads a small text file, such as a configuration file.
pub fn read_text(path: &Path) -> Result<String, FileError> {
    let name = path.display().to_string();
    let source = Source::path(path).map_err(|error| FileError::reading(&name, error))?;
    read_text_of(&name, source)
}

/// Like [`read_text`], for any source. `name` is its name for errors.
pub fn read_text_of(name: &str, mut source: Source) -> Result<String, FileError> {
    let reading = |error| FileError::reading(name, error);
    let mut bytes = Vec::new();
    source.open().and_then(|mut input| input.read_to_end(&mut bytes)).map_err(reading)?;
    refuse_binary(name, &bytes)?;
    decode(&bytes, None).map(String::from).map_err(|error| not_unicode(name, error))
}

/// The error for commands that have no option for the encoding.
fn not_unicode(name: &str, error: EncodingError) -> FileError {
    FileError::line(name, error.line(), "the text is not UTF-8: save the file as UTF-8")
}
