//! Values as MessagePack: binary data has its own type, whole numbers are integers, and
//! pseudo-types are maps, as in JSON.

use photondb_base::limits::{ARRAY_SIZE_DEFAULT_MAX, VALUE_BYTES_MAX};
use photondb_base::stack::descend;
use rmp::{Marker, decode, encode};

use crate::datum::Datum;
use crate::error::DatumError;
use crate::packed::{Duplicates, Writer};
use crate::pseudo::Literals;
use crate::view::DatumRef;

/// Maximum nesting of a value.
const NESTING_DEPTH_MAX: usize = 500;
/// Whole numbers are exact up to this size.
const EXACT_MAX: f64 = 9_007_199_254_740_992.0;

/// Appends a value. Fails for `r.minval` and `r.maxval`.
pub fn write(datum: &Datum, out: &mut Vec<u8>) -> Result<(), DatumError> {
    write_ref(datum.view(), out)
}

/// Appends the header of a map with `fields` fields. Names and values must follow.
pub fn write_map(fields: usize, out: &mut Vec<u8>) {
    appended(encode::write_map_len(out, fields as u32));
}

/// Appends the header of an array with `items` elements.
pub fn write_array(items: usize, out: &mut Vec<u8>) {
    appended(encode::write_array_len(out, items as u32));
}

/// Appends a string.
pub fn write_text(text: &str, out: &mut Vec<u8>) {
    write_bytes_of_text(text.as_bytes(), out);
}

/// Appends a number. Whole numbers take as few bytes as possible.
pub fn write_number(number: f64, out: &mut Vec<u8>) {
    let is_negative_zero = number == 0.0 && number.is_sign_negative();
    if number.fract() != 0.0 || number.abs() > EXACT_MAX || is_negative_zero {
        appended(encode::write_f64(out, number));
    } else if number > f64::from(u32::MAX) {
        // Clients in languages without unsigned integers read this form as an ordinary number.
        appended(encode::write_i64(out, number as i64));
    } else {
        appended(encode::write_sint(out, number as i64));
    }
}

fn write_ref(value: DatumRef<'_>, out: &mut Vec<u8>) -> Result<(), DatumError> {
    match value {
        DatumRef::Null => appended(encode::write_nil(out)),
        DatumRef::Bool(value) => appended(encode::write_bool(out, value)),
        DatumRef::Number(number) => write_number(number, out),
        DatumRef::String(bytes) => write_bytes_of_text(bytes, out),
        DatumRef::Binary(bytes) => appended(encode::write_bin(out, bytes)),
        DatumRef::Array(items) => {
            write_array(items.len(), out);
            descend(items.depth(), || items.iter().try_for_each(|item| write_ref(item, out)))?;
        }
        DatumRef::Object(object) => {
            write_map(object.len(), out);
            descend(object.depth(), || {
                object.iter().try_for_each(|(name, field)| {
                    write_bytes_of_text(name, out);
                    write_ref(field, out)
                })
            })?;
        }
        DatumRef::MinVal => return Err(DatumError::ExtremumToJson("minval")),
        DatumRef::MaxVal => return Err(DatumError::ExtremumToJson("maxval")),
    }
    Ok(())
}

fn write_bytes_of_text(bytes: &[u8], out: &mut Vec<u8>) {
    appended(encode::write_str_len(out, bytes.len() as u32));
    out.extend_from_slice(bytes);
}

fn appended<T, E>(result: Result<T, E>) {
    debug_assert!(result.is_ok(), "writing to a vector cannot fail");
}

/// Parses a single value directly into packed form. The recursion needs stack for the nesting, as
/// when reading JSON.
pub fn parse(bytes: &[u8]) -> Result<Datum, MessagePackError> {
    parse_within(bytes, VALUE_BYTES_MAX)
}

/// Like [`parse`], but stops as soon as the packed form exceeds `packed_bytes_max`. It can be eight times as long as
/// the input.
pub fn parse_within(bytes: &[u8], packed_bytes_max: usize) -> Result<Datum, MessagePackError> {
    let mut reader = Reader { rest: bytes, packed_bytes_max };
    let value = Writer::lent(|writer| -> Read<Datum> {
        reader.value(writer)?;
        Ok(writer.take_datum()?)
    })?;
    if reader.rest.is_empty() { Ok(value) } else { Err(MessagePackError::Trailing(reader.rest.len())) }
}

/// Whether some bytes begin with an array.
pub fn is_array(bytes: &[u8]) -> bool {
    matches!(first_marker(bytes), Ok(Marker::FixArray(_) | Marker::Array16 | Marker::Array32))
}

/// Bytes that are not a valid MessagePack value.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
pub enum MessagePackError {
    /// The bytes end within the value.
    #[error("the data ends within a value")]
    Short,
    /// Something follows the value.
    #[error("{0} bytes follow the value")]
    Trailing(usize),
    /// An unsupported marker, such as those of extensions.
    #[error("the marker {0:#04x} is not a value")]
    Marker(u8),
    /// A field name is not a string.
    #[error("a field name is not a string")]
    Name,
    /// A string is not UTF-8.
    #[error("a string is not UTF-8")]
    Utf8,
    /// A field name is repeated.
    #[error("the field `{0}` is duplicated")]
    Duplicate(String),
    /// The packed form is longer than this many bytes.
    #[error("it takes more than {0} bytes when it is stored")]
    TooLarge(usize),
    /// The value is not valid.
    #[error("{0}")]
    Value(#[from] DatumError),
}

type Read<T> = std::result::Result<T, MessagePackError>;

fn first_marker(bytes: &[u8]) -> Read<Marker> {
    bytes.first().copied().map(Marker::from_u8).ok_or(MessagePackError::Short)
}

struct Reader<'a> {
    rest: &'a [u8],
    packed_bytes_max: usize,
}

impl<'a> Reader<'a> {
    fn value(&mut self, writer: &mut Writer) -> Read<()> {
        if writer.open_depth() > NESTING_DEPTH_MAX {
            return Err(DatumError::NestingTooDeep { max: NESTING_DEPTH_MAX }.into());
        }
        match first_marker(self.rest)? {
            Marker::Null => {
                self.read(decode::read_nil)?;
                writer.null();
            }
            Marker::False | Marker::True => writer.bool(self.read(decode::read_bool)?),
            Marker::Bin8 | Marker::Bin16 | Marker::Bin32 => {
                let length = self.read(decode::read_bin_len)?;
                writer.binary(self.take(length)?);
            }
            Marker::FixStr(_) | Marker::Str8 | Marker::Str16 | Marker::Str32 => writer.string(self.text()?),
            Marker::FixArray(_) | Marker::Array16 | Marker::Array32 => self.items(writer)?,
            Marker::FixMap(_) | Marker::Map16 | Marker::Map32 => self.fields(writer)?,
            marker => writer.number(self.number(marker)?),
        }
        if writer.packed_bytes() > self.packed_bytes_max {
            return Err(MessagePackError::TooLarge(self.packed_bytes_max));
        }
        Ok(writer.check_copied()?)
    }

    fn number(&mut self, marker: Marker) -> Read<f64> {
        let number = match marker {
            Marker::F32 => f64::from(self.read(decode::read_f32)?),
            Marker::F64 => self.read(decode::read_f64)?,
            _ => decode::read_int(&mut self.rest).map_err(|error| match error {
                decode::NumValueReadError::TypeMismatch(marker) => MessagePackError::Marker(marker.to_u8()),
                _ => MessagePackError::Short,
            })?,
        };
        if number.is_finite() { Ok(number) } else { Err(DatumError::NonFiniteNumber(number).into()) }
    }

    fn items(&mut self, writer: &mut Writer) -> Read<()> {
        let length = self.read(decode::read_array_len)? as usize;
        if length > ARRAY_SIZE_DEFAULT_MAX {
            return Err(DatumError::ArrayTooLarge { max: ARRAY_SIZE_DEFAULT_MAX }.into());
        }
        writer.begin_array();
        for _ in 0..length {
            self.value(writer)?;
        }
        writer.end_array();
        Ok(())
    }

    fn fields(&mut self, writer: &mut Writer) -> Read<()> {
        let length = self.read(decode::read_map_len)?;
        let refused = |error| match error {
            DatumError::DuplicateKey(name) => MessagePackError::Duplicate(name),
            other => other.into(),
        };
        writer.begin_object();
        for _ in 0..length {
            writer.unique_key(self.text()?).map_err(refused)?;
            self.value(writer)?;
        }
        writer.end_object(Duplicates::Reject, Literals::Refused).map_err(refused)
    }

    /// Reads a string. Only the name of a field can turn out to be something else.
    fn text(&mut self) -> Read<&'a str> {
        let length = decode::read_str_len(&mut self.rest).map_err(|error| match error {
            decode::ValueReadError::TypeMismatch(_) => MessagePackError::Name,
            _ => MessagePackError::Short,
        })?;
        std::str::from_utf8(self.take(length)?).map_err(|_| MessagePackError::Utf8)
    }

    /// Calls the decoder for the next marker, which can only fail at the end of the input.
    fn read<T, E>(&mut self, decoder: impl FnOnce(&mut &'a [u8]) -> Result<T, E>) -> Read<T> {
        decoder(&mut self.rest).map_err(|_| MessagePackError::Short)
    }

    fn take(&mut self, bytes: u32) -> Read<&'a [u8]> {
        let (taken, rest) = self.rest.split_at_checked(bytes as usize).ok_or(MessagePackError::Short)?;
        self.rest = rest;
        Ok(taken)
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use photondb_base::limits::THREAD_STACK_BYTES;

    use super::*;
    use crate::json;

    fn of_json(text: &str) -> Datum {
        json::parse(text.as_bytes(), json::ParseLimits::default()).expect("JSON")
    }

    #[test]
    fn the_packed_size_is_limited_while_reading() {
        let mut bytes = Vec::new();
        write(&of_json(&format!("[{}[]]", "[0,0,0],".repeat(1000))), &mut bytes).expect("it can be written");
        assert!(parse_within(&bytes, 100_000).is_ok());
        // The missing end is never reached.
        bytes.pop();
        assert_eq!(parse_within(&bytes, 5000), Err(MessagePackError::TooLarge(5000)));
    }

    #[test]
    fn values_round_trip() {
        let long = format!("[\"{}\",{}]", "é".repeat(40_000), "[1],".repeat(70_000) + "2");
        for text in [
            "null",
            "true",
            "false",
            "0",
            "-1",
            "-32",
            "-33",
            "127",
            "128",
            "-129",
            "32768",
            "-32769",
            "2147483648",
            "4294967296",
            "9007199254740991",
            "1.5",
            "1e300",
            "-0",
            "\"\"",
            "\"é\"",
            "[]",
            "{}",
            "[[[]]]",
            "{\"a\":{\"b\":[1,null,\"x\"]}}",
            &format!("\"{}\"", "x".repeat(31)),
            &format!("\"{}\"", "x".repeat(32)),
            &format!("\"{}\"", "x".repeat(256)),
            &long,
            r#"{"$reql_type$":"TIME","epoch_time":1.5,"timezone":"+01:00"}"#,
        ] {
            let value = of_json(text);
            let mut bytes = Vec::new();
            write(&value, &mut bytes).expect("it can be written");
            assert_eq!(parse(&bytes), Ok(value), "{}", &text[..text.len().min(60)]);
        }
        let binary = Datum::Binary(Bytes::from(vec![7; 300]));
        let mut bytes = Vec::new();
        write(&binary, &mut bytes).expect("it can be written");
        assert_eq!(parse(&bytes), Ok(binary));
    }

    #[test]
    fn bytes_follow_the_specification() {
        let mut bytes = Vec::new();
        write(&of_json(r#"{"a":[1,-1,300,"xy",null,true,0.5]}"#), &mut bytes).expect("it can be written");
        let expected = [
            0x81, 0xa1, b'a', 0x97, 0x01, 0xff, 0xcd, 0x01, 0x2c, 0xa2, b'x', b'y', 0xc0, 0xc3, 0xcb, 0x3f,
            0xe0, 0, 0, 0, 0, 0, 0,
        ];
        assert_eq!(bytes, expected);
    }

    #[test]
    fn malformed_bytes_are_refused() {
        assert_eq!(parse(&[]), Err(MessagePackError::Short));
        assert_eq!(parse(&[0xa5, b'x']), Err(MessagePackError::Short));
        assert_eq!(parse(&[1, 2]), Err(MessagePackError::Trailing(1)));
        assert_eq!(parse(&[0xc1]), Err(MessagePackError::Marker(0xc1)));
        assert_eq!(parse(&[0xa1, 0xff]), Err(MessagePackError::Utf8));
        assert_eq!(parse(&[0x81, 1, 1]), Err(MessagePackError::Name));
        assert_eq!(
            parse(&[0x82, 0xa1, b'a', 1, 0xa1, b'a', 2]),
            Err(MessagePackError::Duplicate("a".into()))
        );
        assert!(parse(&[0xdd, 0xff, 0xff, 0xff, 0xff]).is_err(), "it announces more than there is");
        assert!(parse(&[0xdf, 0xff, 0xff, 0xff, 0xff]).is_err());
        assert!(parse(&[0xcb, 0x7f, 0xf8, 0, 0, 0, 0, 0, 0]).is_err(), "not a number");
    }

    #[test]
    fn values_are_packed_while_they_are_read() {
        let bytes = [vec![0xdc, 0x27, 0x10], vec![0x90; 10_000]].concat();
        assert!(parse(&bytes).expect("an array").memory_bytes() < 8 * bytes.len());
    }

    #[test]
    fn repeated_names_are_found_before_the_end_of_a_large_map() {
        // The map announces more fields than it has.
        let bytes =
            [vec![0xdf, 0xff, 0xff, 0xff, 0xff], [0xa1, b'a', 0, 0xa1, b'b', 0].repeat(40_000)].concat();
        assert_eq!(parse(&bytes), Err(MessagePackError::Duplicate("a".into())));
    }

    #[test]
    fn nesting_is_limited() {
        let deep = |depth: usize| {
            let bytes = [vec![0x91; depth], vec![0xc0]].concat();
            let thread = std::thread::Builder::new().stack_size(THREAD_STACK_BYTES);
            let parsed = thread.spawn(move || parse(&bytes).map(|value| value.depth())).expect("starts");
            parsed.join().expect("does not crash")
        };
        assert!(deep(500).is_ok());
        assert!(deep(501).is_err());
        assert!(deep(1_000_000).is_err());
    }
}
