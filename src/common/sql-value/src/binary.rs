//! The binary form of values in PostgreSQL's protocol.

use crate::budget::{check_room, collect};
use crate::cast::apply_modifier;
use crate::datetime::{self, DAY_US, WIRE_EPOCH_DAY, is_finite_date, is_finite_timestamp};
use crate::numeric::not_finite;
use crate::text::parse_unmodified;
use crate::{
    CastContext, Error, FixedEnvironment, Interval, Kind, Numeric, Result, SqlState, Type, Value, vector,
    write_text,
};

const JSONB_VERSION: u8 = 1;
const NUMERIC_NEGATIVE: u16 = 0x4000;
/// The signs of NaN and the infinities begin here.
const NUMERIC_SPECIAL: u16 = 0xc000;

/// Appends the binary form of a value, without its length. NULL has none.
pub fn write_binary(value: &Value, value_type: Type, out: &mut Vec<u8>) -> Result<()> {
    match value {
        Value::Null => {}
        Value::Bool(flag) => out.push((*flag).into()),
        Value::Int(integer) => {
            out.extend_from_slice(&integer.to_be_bytes()[8 - value_type.size().clamp(2, 8) as usize..])
        }
        Value::Float(number) if value_type.kind == Kind::Float4 => out.extend((*number as f32).to_be_bytes()),
        Value::Float(number) => out.extend(number.to_be_bytes()),
        Value::Numeric(number) => write_numeric(number, out),
        Value::Text(text) if value_type.kind == Kind::Char => out.push(text.bytes().next().unwrap_or(0)),
        Value::Text(path) if value_type.kind == Kind::Jsonpath => {
            out.push(JSONB_VERSION);
            out.extend_from_slice(path.as_bytes());
        }
        Value::Text(text) if value_type.kind.is_text_search() => {
            crate::search::write_binary(text, value_type.kind, out)?;
        }
        Value::Text(_) => write_text(value, value_type, &FixedEnvironment::default(), out)?,
        Value::Bytes(bytes) => out.extend_from_slice(bytes),
        Value::Date(days) if is_finite_date(*days) => {
            out.extend((days - WIRE_EPOCH_DAY as i32).to_be_bytes())
        }
        Value::Date(infinity) => out.extend(infinity.to_be_bytes()),
        Value::Timestamp(micros) if is_finite_timestamp(*micros) => {
            out.extend((micros - WIRE_EPOCH_DAY * DAY_US).to_be_bytes())
        }
        Value::Time(micros) | Value::Timestamp(micros) => out.extend(micros.to_be_bytes()),
        Value::Interval(interval) => {
            out.extend(interval.micros.to_be_bytes());
            out.extend(interval.days.to_be_bytes());
            out.extend(interval.months.to_be_bytes());
        }
        Value::Uuid(bytes) => out.extend(bytes),
        Value::Jsonb(json) => {
            out.push(JSONB_VERSION);
            out.extend_from_slice(json.to_text()?.as_bytes());
        }
        Value::Vector(numbers) => {
            out.extend([numbers.len() as u16, 0].map(u16::to_be_bytes).as_flattened());
            out.extend(numbers.iter().flat_map(|number| number.to_be_bytes()));
        }
        Value::Array(_) => {
            let lengths = value.dimensions(value_type);
            let elements = value.flat_elements(lengths.len());
            let has_null = elements.iter().any(|element| element.is_null());
            out.extend(
                [lengths.len() as u32, has_null.into(), value_type.element().oid()]
                    .map(u32::to_be_bytes)
                    .as_flattened(),
            );
            for length in lengths {
                out.extend([length as u32, lower_bound(value_type)].map(u32::to_be_bytes).as_flattened());
            }
            elements.iter().try_for_each(|element| write_with_length(element, value_type.element(), out))?;
        }
        Value::Record(record) => {
            out.extend((record.values.len() as u32).to_be_bytes());
            for (value, field_type) in record.values.iter().zip(&record.types) {
                out.extend(field_type.oid().to_be_bytes());
                write_with_length(value, *field_type, out)?;
            }
        }
    }
    Ok(())
}

/// Arrays count from 1, but `int2vector` and `oidvector` from 0.
fn lower_bound(array_type: Type) -> u32 {
    array_type.is_array.into()
}

fn write_with_length(value: &Value, value_type: Type, out: &mut Vec<u8>) -> Result<()> {
    out.extend((-1i32).to_be_bytes());
    if !value.is_null() {
        let start = out.len();
        write_binary(value, value_type, out)?;
        let length = (out.len() - start) as u32;
        out[start - 4..start].copy_from_slice(&length.to_be_bytes());
    }
    check_room(out.len())
}

/// Decimals are sent in groups of four digits that are aligned at the point.
fn write_numeric(number: &Numeric, out: &mut Vec<u8>) {
    let fraction_groups = number.scale().div_ceil(4);
    let group = |digits: &[u8]| digits.iter().fold(0, |group, digit| group * 10 + u16::from(digit - b'0'));
    let mut groups: Vec<_> = number
        .shifted((4 * fraction_groups).into())
        .with_digits(|digits| digits.as_bytes().rchunks(4).rev().map(group).collect());
    while groups.pop_if(|group| *group == 0).is_some() {}
    let sign = if number.signum() < 0 { NUMERIC_NEGATIVE } else { 0 };
    let header = [groups.len() as u16, number.exponent().div_euclid(4) as u16, sign, number.scale() as u16];
    out.extend(header.into_iter().chain(groups).flat_map(u16::to_be_bytes));
}

/// Reads the binary form of a value, and applies the type's modifier as an assignment does.
pub fn parse_binary(mut bytes: &[u8], target: Type) -> Result<Value> {
    let value = read(&mut bytes, target)?;
    if bytes.is_empty() { apply_modifier(value, target, CastContext::Assignment) } else { Err(invalid()) }
}

fn read(input: &mut &[u8], target: Type) -> Result<Value> {
    Ok(match target.kind {
        _ if target.is_array => read_array(input, target)?,
        Kind::Int2Vector | Kind::OidVector => read_array(input, target)?,
        Kind::Bool => Value::Bool(take(input)? != [0]),
        Kind::Int2 => Value::Int(i16::from_be_bytes(take(input)?).into()),
        Kind::Int4 => i32::from_be_bytes(take(input)?).into(),
        Kind::Int8 => i64::from_be_bytes(take(input)?).into(),
        Kind::Oid
        | Kind::Regclass
        | Kind::Regtype
        | Kind::Regproc
        | Kind::Regprocedure
        | Kind::Regnamespace => u32::from_be_bytes(take(input)?).into(),
        Kind::Float4 => Value::Float(f32::from_be_bytes(take(input)?).into()),
        Kind::Float8 => f64::from_be_bytes(take(input)?).into(),
        Kind::Numeric => read_numeric(input)?.into(),
        Kind::Bytea => Value::Bytes(std::mem::take(input).into()),
        Kind::Date => Value::Date(match i32::from_be_bytes(take(input)?) {
            days if is_finite_date(days) => datetime::checked_date(i64::from(days) + WIRE_EPOCH_DAY)?,
            infinity => infinity,
        }),
        Kind::Time => match i64::from_be_bytes(take(input)?) {
            micros @ 0..=DAY_US => Value::Time(micros),
            _ => return Err(datetime::out_of_range("time")),
        },
        Kind::Timestamp | Kind::Timestamptz => Value::Timestamp(match i64::from_be_bytes(take(input)?) {
            micros if is_finite_timestamp(micros) => datetime::checked_timestamp(WIRE_EPOCH_DAY, micros)?,
            infinity => infinity,
        }),
        Kind::Interval => Value::Interval(Interval {
            micros: i64::from_be_bytes(take(input)?),
            days: i32::from_be_bytes(take(input)?),
            months: i32::from_be_bytes(take(input)?),
        }),
        Kind::Uuid => Value::Uuid(take(input)?),
        Kind::Tsvector | Kind::Tsquery | Kind::Regconfig => crate::search::read_binary(input, target.kind)?,
        Kind::Vector => {
            let [high, low, 0, 0] = take(input)? else { return Err(invalid()) };
            vector::collect(
                (0..u16::from_be_bytes([high, low])).map(|_| take(input).map(f32::from_be_bytes)),
            )?
        }
        Kind::Record => return Err(Error::unsupported("input of anonymous composite types")),
        Kind::Char => match take(input)? {
            [0] => Value::text(""),
            byte => read_text(&byte, target)?,
        },
        Kind::Jsonb | Kind::Jsonpath => {
            read_text(std::mem::take(input).strip_prefix(&[JSONB_VERSION]).ok_or_else(invalid)?, target)?
        }
        Kind::Unknown
        | Kind::Void
        | Kind::Text
        | Kind::Varchar
        | Kind::Bpchar
        | Kind::Name
        | Kind::Json
        | Kind::Enum => read_text(std::mem::take(input), target)?,
    })
}

fn read_text(bytes: &[u8], target: Type) -> Result<Value> {
    let text = str::from_utf8(bytes).map_err(|_| {
        Error::new(SqlState::CHARACTER_NOT_IN_REPERTOIRE, "invalid byte sequence for encoding \"UTF8\"")
    })?;
    parse_unmodified(text, target, &FixedEnvironment::default())
}

fn read_numeric(input: &mut &[u8]) -> Result<Numeric> {
    let mut next = || take(input).map(u16::from_be_bytes);
    let count = next()?;
    let weight = next()? as i16;
    let mut text = String::from(match next()? {
        0 => "0",
        NUMERIC_NEGATIVE => "-0",
        NUMERIC_SPECIAL.. => return Err(not_finite()),
        _ => return Err(invalid()),
    });
    let scale = next()?;
    for _ in 0..count {
        let group @ ..10_000 = next()? else { return Err(invalid()) };
        text.extend([1000, 100, 10, 1].map(|place| char::from(b'0' + (group / place % 10) as u8)));
    }
    let significant = text.trim_end_matches('0').len().max(2).min(text.len());
    let exponent = 4 * (i64::from(weight) + 1 - i64::from(count)) + (text.len() - significant) as i64;
    Ok(Numeric::parse(&format!("{}e{exponent}", &text[..significant]))?.truncate(scale.into()))
}

fn read_array(input: &mut &[u8], target: Type) -> Result<Value> {
    let mut next = || take(input).map(u32::from_be_bytes);
    let dimensions = next()?;
    let _has_null = next()?;
    if next()? != target.element().oid() {
        return Err(Error::new(
            SqlState::DATATYPE_MISMATCH,
            format!("the binary array does not have the type {target}"),
        ));
    }
    let length = match dimensions {
        0 => return Ok(Vec::new().into()),
        1 => next()?,
        _ => return Err(Error::unsupported("an array of several dimensions")),
    };
    if next()? != lower_bound(target) && length > 0 {
        return Err(Error::unsupported("an array with explicit bounds"));
    }
    let elements = (0..length).map(|_| match u32::from_be_bytes(take(input)?) {
        u32::MAX if target.is_array => Ok(Value::Null),
        length => parse_binary(input.split_off(..length as usize).ok_or_else(invalid)?, target.element()),
    });
    collect(elements, Value::size_bytes).map(Value::Array)
}

pub(crate) fn take<const N: usize>(input: &mut &[u8]) -> Result<[u8; N]> {
    input.split_off(..N).and_then(|bytes| bytes.try_into().ok()).ok_or_else(invalid)
}

pub(crate) fn invalid() -> Error {
    Error::new(SqlState::INVALID_BINARY_REPRESENTATION, "incorrect binary data format")
}
