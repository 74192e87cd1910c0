//! Reading tokens and values from JSON.

use std::borrow::Cow;

use photondb_base::stack::descend;

use super::ParseLimits;
use super::error::JsonErrorKind;
use super::write::{escape_marks, plain_prefix};
use crate::datum::Datum;
use crate::error::DatumError;
use crate::packed::{Duplicates, Writer};
use crate::pseudo::Literals;

/// The type of the next value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum JsonType {
    /// `null`
    Null,
    /// `true` or `false`
    Bool,
    /// A number.
    Number,
    /// A string.
    String,
    /// An array.
    Array,
    /// An object.
    Object,
}

/// A position in the text to which the reader can return.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Position {
    at: usize,
    fresh: bool,
    depth: usize,
}

/// Reads tokens and values from JSON. Allocates only for values that are requested.
///
/// To read an array, call `begin_array`, and then [`next_item`](Self::next_item) before each item
/// until it returns `false`. Objects work the same way with `begin_object` and
/// [`next_key`](Self::next_key).
pub struct Reader<'a> {
    text: &'a str,
    at: usize,
    /// An array or object has just begun, so there is no comma before its first child.
    fresh: bool,
    depth: usize,
    limits: ParseLimits,
    /// Whether times in their usual form keep fractions of a millisecond.
    pub(super) keeps_exact_times: bool,
}

/// Maximum length of the text that errors quote, in bytes.
const QUOTED_BYTES_MAX: usize = 500;
/// Whole numbers below the last of these powers are exact as doubles.
const POWERS_OF_TEN: [f64; 16] =
    [1e0, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8, 1e9, 1e10, 1e11, 1e12, 1e13, 1e14, 1e15];

impl<'a> Reader<'a> {
    /// Reads text with the default limits. Fails if it is not UTF-8.
    pub fn new(text: &'a [u8]) -> Result<Self, DatumError> {
        Self::with_limits(text, ParseLimits::default())
    }

    /// Reads text with some limits. Fails if it is not UTF-8.
    pub fn with_limits(text: &'a [u8], limits: ParseLimits) -> Result<Self, DatumError> {
        match std::str::from_utf8(text) {
            Ok(text) => Ok(Self::of_text(text, limits)),
            Err(error) => Err(DatumError::Json {
                text: quote(&String::from_utf8_lossy(text)),
                kind: JsonErrorKind::Encoding,
                offset: error.valid_up_to(),
            }),
        }
    }

    /// Reads text that is known to be UTF-8.
    pub fn of_text(text: &'a str, limits: ParseLimits) -> Self {
        Self { text, at: 0, fresh: false, depth: 0, limits, keeps_exact_times: false }
    }

    /// The current position. Must be called between values.
    pub fn position(&self) -> Position {
        Position { at: self.at, fresh: self.fresh, depth: self.depth }
    }

    /// Returns to a position.
    pub fn rewind(&mut self, position: Position) {
        self.at = position.at;
        self.fresh = position.fresh;
        self.depth = position.depth;
    }

    /// Number of bytes read so far.
    pub fn offset(&self) -> usize {
        self.at
    }

    /// The text between two positions.
    pub fn text_between(&self, start: Position, end: Position) -> &'a str {
        self.text.get(start.at..end.at).unwrap_or_default()
    }

    /// Consumes some bytes if they are next.
    #[inline]
    pub(super) fn take<const LENGTH: usize>(&mut self, wanted: &[u8; LENGTH]) -> bool {
        let is_next = self.upcoming() == Some(wanted);
        self.at += if is_next { LENGTH } else { 0 };
        is_next
    }

    /// The next bytes, if there are enough.
    #[inline]
    pub(super) fn upcoming<const LENGTH: usize>(&self) -> Option<&'a [u8; LENGTH]> {
        self.bytes().get(self.at..)?.first_chunk()
    }

    /// Whether an array or object may begin here.
    pub(super) fn can_deepen(&self) -> bool {
        self.depth < self.limits.depth_max
    }

    fn bytes(&self) -> &'a [u8] {
        self.text.as_bytes()
    }

    #[inline]
    fn byte(&self) -> Option<u8> {
        self.bytes().get(self.at).copied()
    }

    #[inline]
    fn skip_space(&mut self) {
        while let Some(b' ' | b'\n' | b'\r' | b'\t') = self.byte() {
            self.at += 1;
        }
    }

    #[cold]
    fn error(&self, kind: JsonErrorKind) -> DatumError {
        DatumError::Json { text: quote(self.text), kind, offset: self.at }
    }

    /// The type of the next value.
    pub fn peek(&mut self) -> Result<JsonType, DatumError> {
        self.skip_space();
        match self.byte() {
            Some(b'"') => Ok(JsonType::String),
            Some(b'-' | b'0'..=b'9') => Ok(JsonType::Number),
            Some(b'{') => Ok(JsonType::Object),
            Some(b'[') => Ok(JsonType::Array),
            Some(b't' | b'f') => Ok(JsonType::Bool),
            Some(b'n') => Ok(JsonType::Null),
            None if self.depth == 0 && self.text.trim_ascii().is_empty() => {
                Err(self.error(JsonErrorKind::Empty))
            }
            _ => Err(self.error(JsonErrorKind::Value)),
        }
    }

    fn expect(&mut self, expected: JsonType) -> Result<(), DatumError> {
        if self.peek()? == expected { Ok(()) } else { Err(self.error(JsonErrorKind::Value)) }
    }

    fn word(&mut self, word: &str) -> Result<(), DatumError> {
        if self.bytes()[self.at..].starts_with(word.as_bytes()) {
            self.at += word.len();
            Ok(())
        } else {
            Err(self.error(JsonErrorKind::Value))
        }
    }

    /// Reads `null`.
    pub fn null(&mut self) -> Result<(), DatumError> {
        self.expect(JsonType::Null)?;
        self.word("null")
    }

    /// Reads `true` or `false`.
    pub fn bool(&mut self) -> Result<bool, DatumError> {
        self.expect(JsonType::Bool)?;
        let value = self.byte() == Some(b't');
        self.word(if value { "true" } else { "false" })?;
        Ok(value)
    }

    /// Reads a number.
    pub fn number(&mut self) -> Result<f64, DatumError> {
        self.expect(JsonType::Number)?;
        self.number_here()
    }

    fn number_here(&mut self) -> Result<f64, DatumError> {
        let start = self.at;
        let negative = self.byte() == Some(b'-');
        if negative {
            self.at += 1;
        }
        let whole_start = self.at;
        let mut whole = 0u64;
        while let Some(digit @ b'0'..=b'9') = self.byte() {
            whole = whole.wrapping_mul(10).wrapping_add(u64::from(digit - b'0'));
            self.at += 1;
            if self.bytes()[whole_start] == b'0' {
                break;
            }
        }
        let digits = self.at - whole_start;
        if digits == 0 {
            return Err(self.error(JsonErrorKind::Value));
        }
        // 19 digits fit into the integer, and its conversion rounds correctly.
        let is_whole = !matches!(self.byte(), Some(b'.' | b'e' | b'E'));
        if is_whole && digits <= 19 {
            let number = whole as f64;
            return Ok(if negative { -number } else { number });
        }
        if self.byte() == Some(b'.') {
            self.at += 1;
            let fraction_start = self.at;
            let scaled = self.digits(whole, JsonErrorKind::Fraction)?;
            let decimals = self.at - fraction_start;
            if digits + decimals < POWERS_OF_TEN.len() && !matches!(self.byte(), Some(b'e' | b'E')) {
                // Both operands are exact, so the quotient is rounded correctly.
                let number = scaled as f64 / POWERS_OF_TEN[decimals];
                return Ok(if negative { -number } else { number });
            }
        }
        if let Some(b'e' | b'E') = self.byte() {
            self.at += 1;
            if let Some(b'+' | b'-') = self.byte() {
                self.at += 1;
            }
            self.digits(0, JsonErrorKind::Exponent)?;
        }
        match self.text[start..self.at].parse::<f64>() {
            Ok(number) if number.is_finite() => Ok(number),
            Ok(_) => {
                self.at = start;
                Err(self.error(JsonErrorKind::NumberTooBig))
            }
            Err(_) => Err(self.error(JsonErrorKind::Value)),
        }
    }

    /// Reads at least one digit. Returns `number` with the digits appended, which wraps around if it is too large.
    fn digits(&mut self, mut number: u64, missing: JsonErrorKind) -> Result<u64, DatumError> {
        let start = self.at;
        while let Some(digit @ b'0'..=b'9') = self.byte() {
            number = number.wrapping_mul(10).wrapping_add(u64::from(digit - b'0'));
            self.at += 1;
        }
        if self.at == start { Err(self.error(missing)) } else { Ok(number) }
    }

    /// Reads a string.
    pub fn string(&mut self) -> Result<Cow<'a, str>, DatumError> {
        self.expect(JsonType::String)?;
        self.string_here()
    }

    /// Reads the string that begins with the next character.
    fn string_here(&mut self) -> Result<Cow<'a, str>, DatumError> {
        self.at += 1;
        let start = self.at;
        self.skip_plain();
        match self.byte() {
            Some(b'"') => {
                let plain = &self.text[start..self.at];
                self.at += 1;
                Ok(Cow::Borrowed(plain))
            }
            _ => self.escaped_string(start).map(Cow::Owned),
        }
    }

    /// Moves to the next quote, backslash or control character.
    #[inline]
    fn skip_plain(&mut self) {
        let rest = self.bytes().get(self.at..).unwrap_or(&[]);
        // Names and short values end within the first bytes.
        let marks = rest.first_chunk().map_or(0, |first| escape_marks(u64::from_le_bytes(*first)));
        self.at += if marks == 0 { plain_prefix(rest) } else { marks.trailing_zeros() as usize / 8 };
    }

    /// Reads the rest of a string, from the first character that needs special treatment.
    fn escaped_string(&mut self, start: usize) -> Result<String, DatumError> {
        let mut out = self.text[start..self.at].to_owned();
        loop {
            match self.byte() {
                Some(b'"') => {
                    self.at += 1;
                    return Ok(out);
                }
                Some(b'\\') => {
                    self.at += 1;
                    let character = self.escape()?;
                    out.push(character);
                }
                None => return Err(self.error(JsonErrorKind::Quote)),
                Some(..0x20) => return Err(self.error(JsonErrorKind::Escape)),
                Some(_) => {
                    let start = self.at;
                    self.skip_plain();
                    out.push_str(&self.text[start..self.at]);
                }
            }
        }
    }

    /// Reads an escape sequence after its backslash.
    fn escape(&mut self) -> Result<char, DatumError> {
        let character = match self.byte() {
            Some(b'"') => '"',
            Some(b'\\') => '\\',
            Some(b'/') => '/',
            Some(b'b') => '\u{8}',
            Some(b'f') => '\u{c}',
            Some(b'n') => '\n',
            Some(b'r') => '\r',
            Some(b't') => '\t',
            Some(b'u') => {
                self.at += 1;
                return self.unicode_escape();
            }
            None => return Err(self.error(JsonErrorKind::Quote)),
            Some(_) => return Err(self.error(JsonErrorKind::Escape)),
        };
        self.at += 1;
        Ok(character)
    }

    fn unicode_escape(&mut self) -> Result<char, DatumError> {
        let first = self.hex()?;
        let code = match first {
            0xd800..0xdc00 => {
                if !self.bytes()[self.at..].starts_with(b"\\u") {
                    return Err(self.error(JsonErrorKind::Surrogate));
                }
                self.at += 2;
                let second = self.hex()?;
                if !(0xdc00..0xe000).contains(&second) {
                    return Err(self.error(JsonErrorKind::Surrogate));
                }
                0x10000 + ((first - 0xd800) << 10) + (second - 0xdc00)
            }
            other => other,
        };
        char::from_u32(code).ok_or_else(|| self.error(JsonErrorKind::Surrogate))
    }

    fn hex(&mut self) -> Result<u32, DatumError> {
        let mut code = 0;
        for _ in 0..4 {
            let digit = self.byte().and_then(|byte| char::from(byte).to_digit(16));
            let digit = digit.ok_or_else(|| self.error(JsonErrorKind::Hex))?;
            code = code << 4 | digit;
            self.at += 1;
        }
        Ok(code)
    }

    fn deepen(&mut self) -> Result<(), DatumError> {
        self.depth += 1;
        if self.depth > self.limits.depth_max {
            return Err(DatumError::NestingTooDeep { max: self.limits.depth_max });
        }
        self.at += 1;
        self.fresh = true;
        Ok(())
    }

    /// Reads the `[` of an array.
    pub fn begin_array(&mut self) -> Result<(), DatumError> {
        self.expect(JsonType::Array)?;
        self.deepen()
    }

    /// Returns whether the array has another item, which can be read next. At the end of the array,
    /// also reads the `]`.
    pub fn next_item(&mut self) -> Result<bool, DatumError> {
        self.skip_space();
        let fresh = std::mem::replace(&mut self.fresh, false);
        match self.byte() {
            Some(b']') => {
                self.at += 1;
                self.depth -= 1;
                Ok(false)
            }
            _ if fresh => Ok(true),
            Some(b',') => {
                self.at += 1;
                Ok(true)
            }
            _ => Err(self.error(JsonErrorKind::ArrayEnd)),
        }
    }

    /// Reads the `{` of an object.
    pub fn begin_object(&mut self) -> Result<(), DatumError> {
        self.expect(JsonType::Object)?;
        self.deepen()
    }

    /// Returns the name of the next field, whose value can be read next. At the end of the object,
    /// also reads the `}` and returns `None`.
    pub fn next_key(&mut self) -> Result<Option<Cow<'a, str>>, DatumError> {
        self.skip_space();
        let fresh = std::mem::replace(&mut self.fresh, false);
        match self.byte() {
            Some(b'}') => {
                self.at += 1;
                self.depth -= 1;
                return Ok(None);
            }
            _ if fresh => {}
            Some(b',') => {
                self.at += 1;
                self.skip_space();
            }
            _ => return Err(self.error(JsonErrorKind::ObjectEnd)),
        }
        if self.byte() != Some(b'"') {
            return Err(self.error(JsonErrorKind::Name));
        }
        let key = self.string_here()?;
        self.skip_space();
        if self.byte() != Some(b':') {
            return Err(self.error(JsonErrorKind::Colon));
        }
        self.at += 1;
        Ok(Some(key))
    }

    /// Reads any value into packed form. Pseudo-types are checked and normalised.
    pub fn value_into(&mut self, writer: &mut Writer) -> Result<(), DatumError> {
        match self.peek()? {
            JsonType::Null => {
                self.word("null")?;
                writer.null();
            }
            JsonType::Bool => writer.bool(self.bool()?),
            JsonType::Number => writer.number(self.number_here()?),
            JsonType::String => writer.string(&self.string_here()?),
            JsonType::Array => {
                self.deepen()?;
                writer.begin_array();
                descend(self.depth, || self.items_into(writer))?;
                writer.end_array();
                writer.check_copied()?;
            }
            JsonType::Object if self.usual_time_into(writer) => {}
            JsonType::Object => {
                self.deepen()?;
                writer.begin_object();
                descend(self.depth, || self.fields_into(writer))?;
                writer.end_object(self.limits.duplicates, Literals::Allowed)?;
                writer.check_copied()?;
            }
        }
        Ok(())
    }

    fn items_into(&mut self, writer: &mut Writer) -> Result<(), DatumError> {
        let mut items = 0;
        while self.next_item()? {
            items += 1;
            crate::limits::check_array_size(items, self.limits.array_size_max)?;
            self.value_into(writer)?;
        }
        Ok(())
    }

    fn fields_into(&mut self, writer: &mut Writer) -> Result<(), DatumError> {
        while let Some(key) = self.next_key()? {
            match self.limits.duplicates {
                Duplicates::Reject => writer.unique_key(&key)?,
                Duplicates::LastWins => writer.key(&key),
            }
            self.value_into(writer)?;
        }
        Ok(())
    }

    /// Reads any value.
    pub fn value(&mut self) -> Result<Datum, DatumError> {
        Writer::lent(|writer| {
            self.value_into(writer)?;
            writer.take_datum()
        })
    }

    /// Skips a value.
    pub fn skip(&mut self) -> Result<(), DatumError> {
        match self.peek()? {
            JsonType::Null => self.word("null"),
            JsonType::Bool => self.bool().map(drop),
            JsonType::Number => self.number_here().map(drop),
            JsonType::String => self.string_here().map(drop),
            JsonType::Array => {
                self.deepen()?;
                descend(self.depth, || {
                    while self.next_item()? {
                        self.skip()?;
                    }
                    Ok(())
                })
            }
            JsonType::Object => {
                self.deepen()?;
                descend(self.depth, || {
                    while self.next_key()?.is_some() {
                        self.skip()?;
                    }
                    Ok(())
                })
            }
        }
    }

    /// Fails if more than white space is left.
    pub fn finish(&mut self) -> Result<(), DatumError> {
        self.skip_space();
        if self.at == self.text.len() { Ok(()) } else { Err(self.error(JsonErrorKind::Trailing)) }
    }
}

fn quote(text: &str) -> String {
    let mut end = text.len().min(QUOTED_BYTES_MAX);
    while !text.is_char_boundary(end) {
        end -= 1;
    }
    text[..end].to_owned()
}
