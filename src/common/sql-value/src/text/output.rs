//! Writes values as text.

use std::fmt::Display;
use std::io::Write;

use super::composite::{write_array, write_record};
use super::float::{float_text, real_text};
use crate::datetime::{DateText, IsoDuration, TimeText, TimestampStyle, TimestampText};
use crate::{Environment, Error, Kind, Result, Type, Value};

/// The text of a value as a client receives it. NULL has none.
pub fn to_text(value: &Value, value_type: Type, environment: &dyn Environment) -> Result<String> {
    let mut out = Vec::new();
    write_text(value, value_type, environment, &mut out)?;
    String::from_utf8(out).map_err(|error| Error::internal(error.to_string()))
}

/// Appends the text of a value in UTF-8. NULL has none.
pub fn write_text(
    value: &Value,
    value_type: Type,
    environment: &dyn Environment,
    out: &mut Vec<u8>,
) -> Result<()> {
    let kind = value_type.kind;
    match value {
        Value::Null => {}
        Value::Bool(flag) => out.push(if *flag { b't' } else { b'f' }),
        Value::Int(_) if kind.is_oid() && kind != Kind::Oid => {
            let name = environment.system_function(&format!("{kind}out"), std::slice::from_ref(value))?;
            write_text(&name, Kind::Text.into(), environment, out)?;
        }
        Value::Int(integer) => out.extend_from_slice(itoa::Buffer::new().format(*integer).as_bytes()),
        Value::Float(number) if kind == Kind::Float4 => display(real_text(*number as f32), out)?,
        Value::Float(number) => display(float_text(*number), out)?,
        Value::Numeric(number) => display(number, out)?,
        Value::Text(text) => {
            out.extend_from_slice(text.as_bytes());
            if kind == Kind::Bpchar
                && let Some(length) = value_type.length()
            {
                out.resize(out.len() + length.saturating_sub(text.chars().count()), b' ');
            }
        }
        Value::Bytes(bytes) => {
            out.extend_from_slice(b"\\x");
            out.extend(
                bytes
                    .iter()
                    .flat_map(|byte| [byte >> 4, byte & 15])
                    .map(|digit| b"0123456789abcdef"[usize::from(digit)]),
            );
        }
        Value::Date(days) => display(DateText(*days), out)?,
        Value::Time(micros) => display(TimeText(*micros), out)?,
        Value::Timestamp(micros) => {
            let zone = (kind == Kind::Timestamptz).then(|| environment.time_zone());
            display(TimestampText { micros: *micros, zone, style: TimestampStyle::Sql }, out)?;
        }
        Value::Interval(interval) if environment.writes_iso_intervals() => {
            display(IsoDuration(*interval), out)?;
        }
        Value::Interval(interval) => display(interval, out)?,
        Value::Uuid(bytes) => display(uuid::Uuid::from_bytes(*bytes), out)?,
        Value::Jsonb(json) => out.extend_from_slice(json.to_text()?.as_bytes()),
        Value::Vector(numbers) => {
            let numbers: Vec<_> = numbers.iter().copied().map(real_text).collect();
            display(format_args!("[{}]", numbers.join(",")), out)?;
        }
        Value::Array(elements) if value_type.is(Kind::Int2Vector) || value_type.is(Kind::OidVector) => {
            let numbers: Vec<_> =
                elements.iter().filter_map(Value::as_int).map(|number| number.to_string()).collect();
            display(numbers.join(" "), out)?;
        }
        Value::Array(rows) if value.is_nested_array(value_type) => {
            for (index, row) in rows.iter().enumerate() {
                out.push(if index == 0 { b'{' } else { b',' });
                write_text(row, value_type, environment, out)?;
            }
            out.push(b'}');
        }
        Value::Array(elements) => write_array(elements, value_type.element(), environment, out)?,
        Value::Record(record) => write_record(record, environment, out)?,
    }
    Ok(())
}

fn display(value: impl Display, out: &mut Vec<u8>) -> Result<()> {
    write!(out, "{value}").map_err(|error| Error::internal(error.to_string()))
}
