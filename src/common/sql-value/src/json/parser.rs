//! Reads JSON. Unlike general parsers, it keeps all digits of numbers and the text of nested values.

use std::borrow::Cow;
use std::sync::Arc;

use super::{Json, MAX_DEPTH, too_deep};
use crate::budget::{Tally, check_time};
use crate::text::scanner::Scanner;
use crate::{Error, Numeric, Result, SqlState};

/// How much memory the numbers of one text may need beyond its length, since exponents make short ones huge.
const MAX_EXPANSION_BYTES: usize = 1 << 20;
/// Bytes that are read in one step of the inline budget.
const STEP_BYTES: usize = 16;

impl Json {
    /// Parses the text of one value.
    pub fn parse(text: &str) -> Result<Self> {
        parse_all(text, Parser::value)
    }
}

/// The text of each element as it is written, or `None` if the value is not an array.
pub fn raw_elements(text: &str) -> Result<Option<Vec<&str>>> {
    text.trim_ascii_start()
        .starts_with('[')
        .then(|| parse_all(text, |parser| parser.list('[', ']', Parser::raw)))
        .transpose()
}

/// The name and the text of each field as it is written, or `None` if the value is not an object.
pub fn raw_fields<'a>(text: &'a str) -> Result<Option<Vec<(String, &'a str)>>> {
    let field = |parser: &mut Parser<'a>| Ok((parser.name()?.into_owned(), parser.raw()?));
    text.trim_ascii_start()
        .starts_with('{')
        .then(|| parse_all(text, |parser| parser.list('{', '}', field)))
        .transpose()
}

pub(crate) fn validate(text: &str) -> Result<()> {
    parse_all(text, Parser::raw).map(drop)
}

fn parse_all<'a, T>(text: &'a str, parse: impl FnOnce(&mut Parser<'a>) -> Result<T>) -> Result<T> {
    check_time(text.len() / STEP_BYTES)?;
    let mut parser = Parser {
        input: Scanner(text),
        depth: 0,
        number_bytes_left: text.len() + MAX_EXPANSION_BYTES,
        memory: Tally::default(),
    };
    let result = parse(&mut parser)?;
    if parser.input.skip_spaces().is_empty() { Ok(result) } else { Err(parser.invalid()) }
}

struct Parser<'a> {
    input: Scanner<'a>,
    depth: usize,
    number_bytes_left: usize,
    memory: Tally,
}

impl<'a> Parser<'a> {
    fn value(&mut self) -> Result<Json> {
        Ok(match self.input.skip_spaces().peek() {
            Some('[') => Json::Array(self.list('[', ']', Self::value)?.into()),
            Some('{') => Json::object(self.list('{', '}', |parser| {
                let name = parser.name()?;
                Ok((parser.copy(&name)?, parser.value()?))
            })?),
            Some('"') => {
                let text = self.string()?;
                Json::String(self.copy(&text)?.into())
            }
            _ if self.input.eat_text("null") => Json::Null,
            _ if self.input.eat_text("true") => Json::Bool(true),
            _ if self.input.eat_text("false") => Json::Bool(false),
            _ => {
                let number = Numeric::parse(self.number()?)?;
                self.memory.add(number.heap_bytes())?;
                let left =
                    self.number_bytes_left.checked_sub(number.heap_bytes() + number.scale() as usize / 4);
                self.number_bytes_left = left.ok_or_else(|| {
                    Error::new(
                        SqlState::PROGRAM_LIMIT_EXCEEDED,
                        "the numbers of the JSON value have too many digits",
                    )
                })?;
                Json::Number(number)
            }
        })
    }

    fn copy(&mut self, text: &str) -> Result<Arc<str>> {
        self.memory.add(size_of::<Arc<str>>() + text.len())?;
        Ok(text.into())
    }

    fn raw(&mut self) -> Result<&'a str> {
        let start = *self.input.skip_spaces();
        match start.peek() {
            Some('[') => self.list('[', ']', |parser| parser.raw().map(drop)).map(drop),
            Some('{') => {
                self.list('{', '}', |parser| parser.name().and_then(|_| parser.raw()).map(drop)).map(drop)
            }
            Some('"') => self.string().map(drop),
            Some('-' | '0'..='9') => self.number().map(drop),
            _ => self.value().map(drop),
        }?;
        Ok(self.input.since(start))
    }

    fn list<T>(&mut self, open: char, close: char, item: impl Fn(&mut Self) -> Result<T>) -> Result<Vec<T>> {
        self.expect(open)?;
        self.depth += 1;
        if self.depth > MAX_DEPTH {
            return Err(too_deep());
        }
        let mut items = Vec::new();
        while !self.input.skip_spaces().eat(close) {
            if !items.is_empty() {
                self.expect(',')?;
            }
            self.memory.add(size_of::<T>())?;
            items.push(item(self)?);
        }
        self.depth -= 1;
        Ok(items)
    }

    fn name(&mut self) -> Result<Cow<'a, str>> {
        let name = self.string()?;
        self.expect(':')?;
        Ok(name)
    }

    fn number(&mut self) -> Result<&'a str> {
        let input = &mut self.input;
        let start = *input;
        input.eat('-');
        let mut is_valid =
            (input.eat('0') || !input.digits().is_empty()) && (!input.eat('.') || !input.digits().is_empty());
        if is_valid && (input.eat('e') || input.eat('E')) {
            input.sign();
            is_valid = !input.digits().is_empty();
        }
        if is_valid { Ok(input.since(start)) } else { Err(self.invalid()) }
    }

    fn string(&mut self) -> Result<Cow<'a, str>> {
        self.expect('"')?;
        let mut text = Cow::Borrowed("");
        loop {
            text += self.input.take_while(|character| !matches!(character, '"' | '\\' | ..' '));
            if self.input.eat('"') {
                return Ok(text);
            }
            match self.escape().ok_or_else(|| self.invalid())? {
                '\0' => {
                    return Err(Error::new(
                        SqlState::UNTRANSLATABLE_CHARACTER,
                        "text cannot contain \\u0000",
                    ));
                }
                character => text.to_mut().push(character),
            }
        }
    }

    fn escape(&mut self) -> Option<char> {
        match self.input.eat('\\').then(|| self.input.advance())?? {
            character @ ('"' | '\\' | '/') => Some(character),
            'b' => Some('\x08'),
            'f' => Some('\x0c'),
            'n' => Some('\n'),
            'r' => Some('\r'),
            't' => Some('\t'),
            'u' => {
                let first = self.code_unit()?;
                char::from_u32(first.into()).or_else(|| {
                    let second = self.input.eat_text("\\u").then(|| self.code_unit())??;
                    char::decode_utf16([first, second]).next()?.ok()
                })
            }
            _ => None,
        }
    }

    fn code_unit(&mut self) -> Option<u16> {
        (0..4).try_fold(0, |unit, _| Some(unit << 4 | self.input.advance()?.to_digit(16)? as u16))
    }

    fn expect(&mut self, character: char) -> Result<()> {
        if self.input.skip_spaces().eat(character) { Ok(()) } else { Err(self.invalid()) }
    }

    fn invalid(&self) -> Error {
        let detail = match self.input.0 {
            "" => "The text ends too early.".to_owned(),
            rest => format!("The error is near \"{rest:.30}\"."),
        };
        Error::new(SqlState::INVALID_TEXT_REPRESENTATION, "invalid input syntax for type json")
            .with_detail(detail)
    }
}
