//! Separating the structure of JSON text from its strings and comments, byte by byte.

/// The part of the text to which a byte belongs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Lexeme {
    /// The quote that opens a string.
    StringStart,
    /// The rest of a string, with its closing quote.
    String,
    /// White space or a comment.
    Blank,
    /// Brackets, commas, colons, numbers and words.
    Plain,
}

/// The state between two bytes.
#[derive(Clone, Copy, Debug, Default)]
pub enum Lexer {
    #[default]
    Plain,
    String,
    Escape,
    Slash,
    LineComment,
    BlockComment,
    StarInComment,
}

impl Lexer {
    /// Classifies the next byte.
    pub fn push(&mut self, byte: u8) -> Lexeme {
        let (next, lexeme) = match (*self, byte) {
            (Self::String, b'\\') => (Self::Escape, Lexeme::String),
            (Self::String, b'"') => (Self::Plain, Lexeme::String),
            (Self::String | Self::Escape, _) => (Self::String, Lexeme::String),
            (Self::LineComment, b'\n') | (Self::StarInComment, b'/') => (Self::Plain, Lexeme::Blank),
            (Self::Slash, b'/') | (Self::LineComment, _) => (Self::LineComment, Lexeme::Blank),
            (Self::BlockComment | Self::StarInComment, b'*') => (Self::StarInComment, Lexeme::Blank),
            (Self::Slash, b'*') | (Self::BlockComment | Self::StarInComment, _) => {
                (Self::BlockComment, Lexeme::Blank)
            }
            (_, b'/') => (Self::Slash, Lexeme::Blank),
            (_, b'"') => (Self::String, Lexeme::StringStart),
            _ if byte.is_ascii_whitespace() => (Self::Plain, Lexeme::Blank),
            _ => (Self::Plain, Lexeme::Plain),
        };
        *self = next;
        lexeme
    }
}
