//! Values as bytes that can be compared and hashed in their place.

use crate::{Json, Numeric, Value};

/// Ends a list or a string. It is less than the start of any element.
const END: u8 = 0;

impl Value {
    /// Appends bytes whose order and equality are those of [`Value::compare`]. No key is the start of another,
    /// so keys can be concatenated, and inverted for descending order.
    pub fn write_key(&self, out: &mut Vec<u8>) {
        out.push(self.tag());
        match self {
            Self::Null => {}
            Self::Bool(flag) => out.push((*flag).into()),
            Self::Int(number) | Self::Time(number) | Self::Timestamp(number) => {
                out.extend((number ^ i64::MIN).to_be_bytes())
            }
            Self::Float(number) => {
                let bits = if number.is_nan() { i64::MAX } else { (number + 0.0).to_bits() as i64 };
                out.extend(if bits < 0 { !bits } else { bits ^ i64::MIN }.to_be_bytes());
            }
            Self::Numeric(number) => write_numeric(number, out),
            Self::Text(text) => write_bytes(text.as_bytes(), out),
            Self::Bytes(bytes) => write_bytes(bytes, out),
            Self::Date(days) => out.extend((days ^ i32::MIN).to_be_bytes()),
            Self::Interval(interval) => out.extend((interval.span() ^ i128::MIN).to_be_bytes()),
            Self::Uuid(bytes) => out.extend(bytes),
            Self::Jsonb(json) => {
                out.push((!json.is_empty_array()).into());
                write_json(json, out);
            }
            Self::Vector(numbers) => {
                numbers.iter().for_each(|number| Self::Float((*number).into()).write_key(out));
                out.push(END);
            }
            Self::Array(elements) => write_list(elements, out),
            Self::Record(record) => write_list(&record.values, out),
        }
    }
}

fn write_list(values: &[Value], out: &mut Vec<u8>) {
    values.iter().for_each(|value| value.write_key(out));
    out.push(END);
}

/// The bytes 0 and 1 are written after a 1, so that 0 can end the string.
fn write_bytes(mut bytes: &[u8], out: &mut Vec<u8>) {
    while let Some(index) = bytes.iter().position(|byte| *byte <= 1) {
        out.extend_from_slice(&bytes[..index]);
        out.extend([1, bytes[index]]);
        bytes = &bytes[index + 1..];
    }
    out.extend_from_slice(bytes);
    out.push(END);
}

fn write_numeric(number: &Numeric, out: &mut Vec<u8>) {
    out.push((number.signum() + 1) as u8);
    let start = out.len();
    out.extend((number.exponent() as i32 ^ i32::MIN).to_be_bytes());
    number.with_digits(|digits| out.extend_from_slice(digits.trim_end_matches('0').as_bytes()));
    out.push(END);
    if number.signum() < 0 {
        out[start..].iter_mut().for_each(|byte| *byte = !*byte);
    }
}

fn write_json(json: &Json, out: &mut Vec<u8>) {
    out.push(json.rank());
    match json {
        Json::Null => {}
        Json::Bool(flag) => out.push((*flag).into()),
        Json::Number(number) => write_numeric(number, out),
        Json::String(text) => write_bytes(text.as_bytes(), out),
        Json::Array(elements) => {
            out.extend((elements.len() as u32).to_be_bytes());
            elements.iter().for_each(|element| write_json(element, out));
        }
        Json::Object(fields) => {
            out.extend((fields.len() as u32).to_be_bytes());
            for (name, value) in fields.iter() {
                write_bytes(name.as_bytes(), out);
                write_json(value, out);
            }
        }
    }
}
