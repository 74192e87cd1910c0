//! The values of PostgreSQL's text search: `tsvector`, `tsquery` and `regconfig`.
//!
//! Each has one canonical text, which `Display` writes and `parse` reads. Tables store that text, and SQL computes with it.

mod configuration;
mod matching;
mod pieces;
mod query;
mod scanner;
mod stop_words;
mod user_queries;
mod vector;

pub use self::configuration::Configuration;
pub use self::matching::Matcher;
pub use self::pieces::{Piece, PieceKind, pieces};
pub use self::query::{Node, Operand, Operator, TsQuery};
pub use self::vector::{Lexeme, Position, TsVector, Weight};

/// The highest position of a word, which all later words have, too.
pub const POSITION_MAX: u16 = 16_383;
/// The greatest distance in a phrase.
pub const DISTANCE_MAX: u16 = 16_384;
/// Maximum length of a lexeme.
pub const LEXEME_BYTES_MAX: usize = 2046;

/// Why there is no value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Error {
    /// The text is no value of the type.
    Syntax,
    /// A distance in a phrase is above [`DISTANCE_MAX`].
    Distance,
    /// A limit is exceeded, as the message says.
    TooLarge(String),
}

fn check_lexeme(text: &str) -> Result<(), Error> {
    match text.len() {
        0 => Err(Error::Syntax),
        _ if text.contains('\0') => Err(Error::Syntax),
        1..=LEXEME_BYTES_MAX => Ok(()),
        bytes => {
            Err(Error::TooLarge(format!("word is too long ({bytes} bytes, max {LEXEME_BYTES_MAX} bytes)")))
        }
    }
}
