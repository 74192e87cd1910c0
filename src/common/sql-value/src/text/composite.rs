//! The text of arrays and records.

use crate::budget::{Tally, check_room};
use crate::{Environment, Error, Record, Result, Scanner, SqlState, Type, Value, write_text};

/// Maximum length of the text of a record. Each level of nesting doubles the quotes.
const MAX_RECORD_BYTES: usize = 128 << 20;

pub(super) fn parse_array(text: &str, parse_element: &dyn Fn(&str) -> Result<Value>) -> Result<Value> {
    let malformed = || {
        Error::new(SqlState::INVALID_TEXT_REPRESENTATION, format!("malformed array literal: \"{text:.200}\""))
    };
    let input = &mut Scanner(text.trim_ascii());
    if input.peek() == Some('[') && text.contains("]=") {
        return Err(Error::unsupported("an array with explicit bounds"));
    } else if !input.eat('{') {
        return Err(malformed());
    } else if input.skip_spaces().eat('{') {
        return Err(Error::unsupported("an array of several dimensions"));
    }
    let mut elements = Vec::new();
    let mut memory = Tally::default();
    while !input.skip_spaces().eat('}') {
        if !elements.is_empty() && !input.eat(',') {
            return Err(malformed());
        }
        let start = *input.skip_spaces();
        let element = read_element(input).ok_or_else(malformed)?;
        let is_null = input.since(start).trim_ascii_end().eq_ignore_ascii_case("null");
        let value = if is_null { Value::Null } else { parse_element(&element)? };
        memory.add(value.size_bytes())?;
        elements.push(value);
    }
    if input.is_empty() { Ok(elements.into()) } else { Err(malformed()) }
}

fn read_element(input: &mut Scanner<'_>) -> Option<String> {
    let is_quoted = input.eat('"');
    let stops: &[char] = if is_quoted { &['\\', '"'] } else { &['\\', '"', ',', '{', '}'] };
    let mut text = String::new();
    loop {
        let piece = input.take_while(|character| !stops.contains(&character));
        if input.eat('\\') {
            text.push_str(piece);
            text.push(input.advance()?);
        } else if is_quoted {
            return input.eat('"').then(|| text + piece);
        } else {
            return Some(text + piece.trim_ascii_end()).filter(|text| !text.is_empty());
        }
    }
}

pub(super) fn write_array(
    elements: &[Value],
    element_type: Type,
    environment: &dyn Environment,
    out: &mut Vec<u8>,
) -> Result<()> {
    out.push(b'{');
    for (index, element) in elements.iter().enumerate() {
        out.extend((index > 0).then_some(b','));
        let start = out.len();
        write_text(element, element_type, environment, out)?;
        if element.is_null() {
            out.extend_from_slice(b"NULL");
        } else if needs_quotes(&out[start..], b"{}") || out[start..].eq_ignore_ascii_case(b"null") {
            quote(out, start, |_| b'\\');
        }
        check_room(out.len())?;
    }
    out.push(b'}');
    Ok(())
}

pub(super) fn write_record(record: &Record, environment: &dyn Environment, out: &mut Vec<u8>) -> Result<()> {
    let end_max = out.len() + MAX_RECORD_BYTES;
    out.push(b'(');
    for (index, (value, field_type)) in record.values.iter().zip(&record.types).enumerate() {
        out.extend((index > 0).then_some(b','));
        let start = out.len();
        write_text(value, *field_type, environment, out)?;
        if !value.is_null() && needs_quotes(&out[start..], b"()") {
            quote(out, start, |byte| byte);
        }
        if out.len() > end_max {
            let message = format!("the text of a record can have at most {MAX_RECORD_BYTES} bytes");
            return Err(Error::new(SqlState::PROGRAM_LIMIT_EXCEEDED, message));
        }
        check_room(out.len())?;
    }
    out.push(b')');
    Ok(())
}

fn needs_quotes(text: &[u8], brackets: &[u8; 2]) -> bool {
    text.is_empty()
        || text
            .iter()
            .any(|byte| matches!(byte, b'"' | b'\\' | b',' | b' ' | b'\t'..=b'\r') || brackets.contains(byte))
}

/// Quotes everything from `start` on. `escape` gives the byte to put before a quote or a backslash.
fn quote(out: &mut Vec<u8>, start: usize, escape: fn(u8) -> u8) {
    let text = out.split_off(start);
    out.push(b'"');
    for byte in text {
        if matches!(byte, b'"' | b'\\') {
            out.push(escape(byte));
        }
        out.push(byte);
    }
    out.push(b'"');
}
