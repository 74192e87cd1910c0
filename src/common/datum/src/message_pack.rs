//! Values as MessagePack: binary data has its own type, whole numbers are integers, and
//! pseudo-types are maps, as in JSON.

use photondb_base::limits::{ARRAY_SIZE_DEFAULT_MAX, VALUE_BYTES_MAX};
use photondb_base::stack::descend;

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
    write_length(fields, [0x80, 16], None, [0xde, 0xdf], out);
}

/// Appends the header of an array with `items` elements.
pub fn write_array(items: usize, out: &mut Vec<u8>) {
    write_length(items, [0x90, 16], None, [0xdc, 0xdd], out);
}

/// Appends a string.
pub fn write_text(text: &str, out: &mut Vec<u8>) {
    write_bytes_of_text(text.as_bytes(), out);
}

/// Appends a number. Whole numbers take as few bytes as possible.
pub fn write_number(number: f64, out: &mut Vec<u8>) {
    if number.fract() != 0.0 || number.abs() > EXACT_MAX || (number == 0.0 && number.is_sign_negative()) {
        out.push(0xcb);
        out.extend_from_slice(&number.to_be_bytes());
        return;
    }
    let integer = number as i64;
    match integer {
        0..=0x7f => out.push(integer as u8),
        -32..=-1 => out.push(integer as i8 as u8),
        _ => match (i8::try_from(integer), i16::try_from(integer), i32::try_from(integer)) {
            (Ok(small), ..) => out.extend_from_slice(&[0xd0, small as u8]),
            (_, Ok(small), _) => {
                out.push(0xd1);
                out.extend_from_slice(&small.to_be_bytes());
            }
            (_, _, Ok(small)) => {
                out.push(0xd2);
                out.extend_from_slice(&small.to_be_bytes());
            }
            _ => {
                out.push(0xd3);
                out.extend_from_slice(&integer.to_be_bytes());
            }
        },
    }
}

fn write_ref(value: DatumRef<'_>, out: &mut Vec<u8>) -> Result<(), DatumError> {
    match value {
        DatumRef::Null => out.push(0xc0),
        DatumRef::Bool(value) => out.push(if value { 0xc3 } else { 0xc2 }),
        DatumRef::Number(number) => write_number(number, out),
        DatumRef::String(bytes) => write_bytes_of_text(bytes, out),
        DatumRef::Binary(bytes) => {
            write_length(bytes.len(), [0, 0], Some(0xc4), [0xc5, 0xc6], out);
            out.extend_from_slice(bytes);
        }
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
    write_length(bytes.len(), [0xa0, 32], Some(0xd9), [0xda, 0xdb], out);
    out.extend_from_slice(bytes);
}

/// Writes a marker with a length. `short` is the marker that contains short lengths, and the first
/// length that is too long for it. The other markers are followed by one, two or four bytes. Values
/// are much smaller than 4 GiB.
fn write_length(length: usize, short: [u8; 2], one: Option<u8>, more: [u8; 2], out: &mut Vec<u8>) {
    let [marker, end] = short;
    match (length, one) {
        (length, _) if length < usize::from(end) => out.push(marker | length as u8),
        (length @ ..=0xff, Some(one)) => out.extend_from_slice(&[one, length as u8]),
        (length @ ..=0xffff, _) => {
            out.push(more[0]);
            out.extend_from_slice(&(length as u16).to_be_bytes());
        }
        (length, _) => {
            out.push(more[1]);
            out.extend_from_slice(&(length as u32).to_be_bytes());
        }
    }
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
    matches!(bytes.first(), Some(0x90..=0x9f | 0xdc | 0xdd))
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

struct Reader<'a> {
    rest: &'a [u8],
    packed_bytes_max: usize,
}

impl<'a> Reader<'a> {
    fn value(&mut self, writer: &mut Writer) -> Read<()> {
        if writer.open_depth() > NESTING_DEPTH_MAX {
            return Err(DatumError::NestingTooDeep { max: NESTING_DEPTH_MAX }.into());
        }
        let marker = self.take(1)?[0];
        match marker {
            0xc0 => writer.null(),
            0xc2 | 0xc3 => writer.bool(marker == 0xc3),
            0xc4..=0xc6 => {
                let length = self.length(1 << (marker - 0xc4))?;
                writer.binary(self.take(length)?);
            }
            0xa0..=0xbf | 0xd9..=0xdb => writer.string(self.text(marker)?),
            0x90..=0x9f => self.items(usize::from(marker & 0x0f), writer)?,
            0xdc | 0xdd => {
                let length = self.length(2 << (marker - 0xdc))?;
                self.items(length, writer)?;
            }
            0x80..=0x8f => self.fields(usize::from(marker & 0x0f), writer)?,
            0xde | 0xdf => {
                let length = self.length(2 << (marker - 0xde))?;
                self.fields(length, writer)?;
            }
            _ => writer.number(self.number(marker)?),
        }
        if writer.packed_bytes() > self.packed_bytes_max {
            return Err(MessagePackError::TooLarge(self.packed_bytes_max));
        }
        Ok(writer.check_copied()?)
    }

    fn number(&mut self, marker: u8) -> Read<f64> {
        let number = match marker {
            0xca => f64::from(f32::from_be_bytes(self.array()?)),
            0xcb => f64::from_be_bytes(self.array()?),
            0x00..=0x7f => f64::from(marker),
            0xe0..=0xff => f64::from(marker as i8),
            0xcc..=0xcf => self.unsigned(1 << (marker - 0xcc))? as f64,
            0xd0 => f64::from(i8::from_be_bytes(self.array()?)),
            0xd1 => f64::from(i16::from_be_bytes(self.array()?)),
            0xd2 => f64::from(i32::from_be_bytes(self.array()?)),
            0xd3 => i64::from_be_bytes(self.array()?) as f64,
            _ => return Err(MessagePackError::Marker(marker)),
        };
        if number.is_finite() { Ok(number) } else { Err(DatumError::NonFiniteNumber(number).into()) }
    }

    fn items(&mut self, length: usize, writer: &mut Writer) -> Read<()> {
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

    fn fields(&mut self, length: usize, writer: &mut Writer) -> Read<()> {
        let refused = |error| match error {
            DatumError::DuplicateKey(name) => MessagePackError::Duplicate(name),
            other => other.into(),
        };
        writer.begin_object();
        for _ in 0..length {
            let name = match self.take(1)?[0] {
                marker @ (0xa0..=0xbf | 0xd9..=0xdb) => self.text(marker)?,
                _ => return Err(MessagePackError::Name),
            };
            writer.unique_key(name).map_err(refused)?;
            self.value(writer)?;
        }
        writer.end_object(Duplicates::Reject, Literals::Refused).map_err(refused)
    }

    fn text(&mut self, marker: u8) -> Read<&'a str> {
        let length = match marker {
            0xa0..=0xbf => usize::from(marker & 0x1f),
            _ => self.length(1 << (marker - 0xd9))?,
        };
        std::str::from_utf8(self.take(length)?).map_err(|_| MessagePackError::Utf8)
    }

    /// Reads a length that takes `bytes` bytes.
    fn length(&mut self, bytes: usize) -> Read<usize> {
        Ok(self.unsigned(bytes)? as usize)
    }

    fn unsigned(&mut self, bytes: usize) -> Read<u64> {
        Ok(self.take(bytes)?.iter().fold(0, |number, byte| number << 8 | u64::from(*byte)))
    }

    fn array<const N: usize>(&mut self) -> Read<[u8; N]> {
        self.take(N)?.try_into().map_err(|_| MessagePackError::Short)
    }

    fn take(&mut self, bytes: usize) -> Read<&'a [u8]> {
        let (taken, rest) = self.rest.split_at_checked(bytes).ok_or(MessagePackError::Short)?;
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
            0x81, 0xa1, b'a', 0x97, 0x01, 0xff, 0xd1, 0x01, 0x2c, 0xa2, b'x', b'y', 0xc0, 0xc3, 0xcb, 0x3f,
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
