//! The type `bytea`, its encodings as text, and hashes.

use base64::Engine;
use base64::engine::general_purpose::{GeneralPurpose, PAD};
use md5::Md5;
use photondb_sql_value::{Error, Kind, Result, SqlState, Value, parse_text};
use sha2::{Digest, Sha224, Sha256, Sha384, Sha512};

use super::slicing::{overlay_range, substring_range};
use crate::call::{Call, count_value};
use crate::function::{Function, scalar};
use crate::limits::{append, check_size};
use crate::types::{BYTEA, INT4, INT8, NAME, TEXT};

const BASE64: GeneralPurpose =
    GeneralPurpose::new(&base64::alphabet::STANDARD, PAD.with_decode_allow_trailing_bits(true));

/// The bytes that fill a line of 76 characters.
const BASE64_LINE_BYTES: usize = 57;

pub(crate) static FUNCTIONS: &[Function] = &[
    scalar("||", &[BYTEA, BYTEA], BYTEA, |call| join(&[call.bytes(0)?, call.bytes(1)?])),
    scalar("length", &[BYTEA], INT4, |call| Ok(count_value(call.bytes(0)?.len()))),
    scalar("octet_length", &[BYTEA], INT4, |call| Ok(count_value(call.bytes(0)?.len()))),
    scalar("bit_length", &[BYTEA], INT4, |call| Ok(count_value(call.bytes(0)?.len() * 8))),
    scalar("bit_count", &[BYTEA], INT8, bit_count),
    scalar("substring", &[BYTEA, INT4, INT4], BYTEA, substring).optional(1),
    scalar("substr", &[BYTEA, INT4, INT4], BYTEA, substring).optional(1),
    scalar("strpos", &[BYTEA, BYTEA], INT4, position),
    scalar("position", &[BYTEA, BYTEA], INT4, position),
    scalar("overlay", &[BYTEA, BYTEA, INT4, INT4], BYTEA, overlay).optional(1),
    scalar("get_byte", &[BYTEA, INT4], INT4, |call| Ok(i64::from(call.bytes(0)?[index(call, 1)?]).into())),
    scalar("get_bit", &[BYTEA, INT8], INT4, get_bit),
    scalar("set_byte", &[BYTEA, INT4, INT4], BYTEA, set_byte),
    scalar("encode", &[BYTEA, TEXT], TEXT, encode),
    scalar("decode", &[TEXT, TEXT], BYTEA, decode),
    scalar("convert_to", &[TEXT, NAME], BYTEA, convert_to),
    scalar("convert_from", &[BYTEA, NAME], TEXT, convert_from),
    scalar("md5", &[TEXT], TEXT, |call| Ok(hexadecimal(&Md5::digest(call.text(0)?)).into())),
    scalar("md5", &[BYTEA], TEXT, |call| Ok(hexadecimal(&Md5::digest(call.bytes(0)?)).into())),
    scalar("sha224", &[BYTEA], BYTEA, hash::<Sha224>),
    scalar("sha256", &[BYTEA], BYTEA, hash::<Sha256>),
    scalar("sha384", &[BYTEA], BYTEA, hash::<Sha384>),
    scalar("sha512", &[BYTEA], BYTEA, hash::<Sha512>),
];

fn join(parts: &[&[u8]]) -> Result<Value> {
    check_size(parts.iter().map(|part| part.len()).sum())?;
    Ok(Value::Bytes(parts.concat().into()))
}

fn hash<Algorithm: Digest>(call: &Call<'_>) -> Result<Value> {
    Ok(Value::Bytes(Algorithm::digest(call.bytes(0)?)[..].into()))
}

fn bit_count(call: &Call<'_>) -> Result<Value> {
    Ok(Value::Int(call.bytes(0)?.iter().map(|byte| i64::from(byte.count_ones())).sum()))
}

fn substring(call: &Call<'_>) -> Result<Value> {
    let bytes = call.bytes(0)?;
    let range = substring_range(call)?;
    Ok(Value::Bytes(bytes.get(range.start..range.end.min(bytes.len())).unwrap_or_default().into()))
}

fn position(call: &Call<'_>) -> Result<Value> {
    Ok(count_value(memchr::memmem::find(call.bytes(0)?, call.bytes(1)?).map_or(0, |offset| offset + 1)))
}

fn overlay(call: &Call<'_>) -> Result<Value> {
    let bytes = call.bytes(0)?;
    let range = overlay_range(call, call.bytes(1)?.len())?;
    join(&[&bytes[..range.start.min(bytes.len())], call.bytes(1)?, &bytes[range.end.min(bytes.len())..]])
}

/// The second argument as the index of a byte or a bit in the first.
fn index(call: &Call<'_>, units_per_byte: usize) -> Result<usize> {
    let count = call.bytes(0)?.len() * units_per_byte;
    let index = call.int(1)?;
    let outside =
        || Error::new(SqlState::ARRAY_SUBSCRIPT_ERROR, format!("index {index} is outside the string"));
    usize::try_from(index).ok().filter(|index| *index < count).ok_or_else(outside)
}

fn get_bit(call: &Call<'_>) -> Result<Value> {
    let bit = index(call, 8)?;
    Ok(i64::from((call.bytes(0)?[bit / 8] >> (bit % 8)) & 1).into())
}

fn set_byte(call: &Call<'_>) -> Result<Value> {
    let mut bytes = call.bytes(0)?.to_vec();
    bytes[index(call, 1)?] = call.int(2)? as u8;
    Ok(Value::Bytes(bytes.into()))
}

fn hexadecimal(bytes: &[u8]) -> String {
    bytes
        .iter()
        .flat_map(|byte| [byte >> 4, byte & 15])
        .filter_map(|digit| char::from_digit(digit.into(), 16))
        .collect()
}

fn unknown_encoding(name: &str) -> Error {
    Error::invalid_parameter(format!("unrecognized encoding: \"{name}\""))
        .with_hint("Use hex, base64 or escape.")
}

fn encode(call: &Call<'_>) -> Result<Value> {
    let bytes = call.bytes(0)?;
    let line = |chunk: &[u8]| BASE64.encode(chunk) + if chunk.len() == BASE64_LINE_BYTES { "\n" } else { "" };
    let escape = |byte: &u8| match byte {
        0 | 128.. => format!("\\{byte:03o}"),
        b'\\' => "\\\\".to_owned(),
        _ => char::from(*byte).to_string(),
    };
    let mut result = String::new();
    match call.text(1)?.to_ascii_lowercase().as_str() {
        "hex" => {
            check_size(2 * bytes.len())?;
            result = hexadecimal(bytes);
        }
        "base64" => {
            bytes.chunks(BASE64_LINE_BYTES).try_for_each(|chunk| append(&mut result, &line(chunk)))?
        }
        "escape" => bytes.iter().try_for_each(|byte| append(&mut result, &escape(byte)))?,
        other => return Err(unknown_encoding(other)),
    }
    Ok(result.into())
}

fn decode(call: &Call<'_>) -> Result<Value> {
    let text = call.text(0)?;
    match call.text(1)?.to_ascii_lowercase().as_str() {
        "hex" => parse_text(&format!("\\x{text}"), Kind::Bytea.into(), call.environment),
        "escape" if text.starts_with("\\x") => Err(Error::invalid_input(Kind::Bytea, text)),
        "escape" => parse_text(text, Kind::Bytea.into(), call.environment),
        "base64" => match BASE64.decode(text.split_ascii_whitespace().collect::<String>()) {
            Ok(bytes) => Ok(Value::Bytes(bytes.into())),
            Err(error) => Err(Error::invalid_parameter("invalid base64").with_detail(error.to_string())),
        },
        other => Err(unknown_encoding(other)),
    }
}

fn check_utf8(encoding: &str) -> Result<()> {
    match encoding.to_ascii_lowercase().as_str() {
        "utf8" | "utf-8" | "unicode" | "sql_ascii" => Ok(()),
        _ => Err(Error::unsupported(format!("the encoding \"{encoding}\"")).with_hint("Use UTF8.")),
    }
}

fn convert_to(call: &Call<'_>) -> Result<Value> {
    check_utf8(call.text(1)?)?;
    Ok(Value::Bytes(call.text(0)?.as_bytes().into()))
}

fn convert_from(call: &Call<'_>) -> Result<Value> {
    check_utf8(call.text(1)?)?;
    photondb_sql_value::parse_binary(call.bytes(0)?, Kind::Text.into())
}
