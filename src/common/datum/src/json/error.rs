//! Syntax errors in JSON, with RethinkDB's texts.

/// A syntax error in JSON.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum JsonErrorKind {
    /// There is only white space.
    #[error("The document is empty.")]
    Empty,
    /// Text follows the value.
    #[error("The document root must not follow by other values.")]
    Trailing,
    /// A value is expected, but something else is found.
    #[error("Invalid value.")]
    Value,
    /// A field name is expected, but something else is found.
    #[error("Missing a name for object member.")]
    Name,
    /// There is no colon after a field name.
    #[error("Missing a colon after a name of object member.")]
    Colon,
    /// An object neither continues nor ends.
    #[error("Missing a comma or '}}' after an object member.")]
    ObjectEnd,
    /// An array neither continues nor ends.
    #[error("Missing a comma or ']' after an array element.")]
    ArrayEnd,
    /// `\u` without four hexadecimal digits.
    #[error("Incorrect hex digit after \\u escape in string.")]
    Hex,
    /// Half a surrogate pair.
    #[error("The surrogate pair in string is invalid.")]
    Surrogate,
    /// An unknown escape sequence, or a control character.
    #[error("Invalid escape character in string.")]
    Escape,
    /// A string without an end.
    #[error("Missing a closing quotation mark in string.")]
    Quote,
    /// Bytes that are not UTF-8.
    #[error("Invalid encoding in string.")]
    Encoding,
    /// A number that is too large for a double.
    #[error("Number too big to be stored in double.")]
    NumberTooBig,
    /// A decimal point without digits after it.
    #[error("Miss fraction part in number.")]
    Fraction,
    /// An exponent without digits.
    #[error("Miss exponent in number.")]
    Exponent,
}
