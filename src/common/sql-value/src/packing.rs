//! Values as bytes without loss, for operators that only know bytes and for other servers of a cluster.

use std::sync::Arc;

use bigdecimal::num_bigint::BigInt;
use photondb_base::varint;
use photondb_datum::packed;

use crate::{Error, Interval, Json, Numeric, Record, Result, Type, Value, json};

/// Maximum nesting of arrays, records and JSON together.
const MAX_DEPTH: usize = 2 * json::MAX_DEPTH;

// Keys begin with these tags too, so none is 0 and NULL has the greatest.
const BOOL: u8 = 1;
const INT: u8 = 2;
const FLOAT: u8 = 3;
const NUMERIC: u8 = 4;
const TEXT: u8 = 5;
const BYTES: u8 = 6;
const DATE: u8 = 7;
const TIME: u8 = 8;
const TIMESTAMP: u8 = 9;
const INTERVAL: u8 = 10;
const UUID: u8 = 11;
const JSONB: u8 = 12;
const VECTOR: u8 = 13;
const ARRAY: u8 = 14;
const RECORD: u8 = 15;
const NULL: u8 = u8::MAX;

/// What happens to the times and binary data for which strings of JSON stand.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Originals {
    Kept,
    Dropped,
}

impl Value {
    pub(crate) fn tag(&self) -> u8 {
        match self {
            Self::Null => NULL,
            Self::Bool(_) => BOOL,
            Self::Int(_) => INT,
            Self::Float(_) => FLOAT,
            Self::Numeric(_) => NUMERIC,
            Self::Text(_) => TEXT,
            Self::Bytes(_) => BYTES,
            Self::Date(_) => DATE,
            Self::Time(_) => TIME,
            Self::Timestamp(_) => TIMESTAMP,
            Self::Interval(_) => INTERVAL,
            Self::Uuid(_) => UUID,
            Self::Jsonb(_) => JSONB,
            Self::Vector(_) => VECTOR,
            Self::Array(_) => ARRAY,
            Self::Record(_) => RECORD,
        }
    }

    /// Appends bytes from which [`Value::unpack`] makes an identical value.
    pub fn pack(&self, out: &mut Vec<u8>) {
        self.pack_with(Originals::Kept, out);
    }

    /// The same for a parameter or a result of a client, which has no use for what the strings of JSON stand for.
    pub fn pack_for_client(&self, out: &mut Vec<u8>) {
        self.pack_with(Originals::Dropped, out);
    }

    fn pack_with(&self, originals: Originals, out: &mut Vec<u8>) {
        let pack = |value: &Self, out: &mut Vec<u8>| value.pack_with(originals, out);
        out.push(self.tag());
        match self {
            Self::Null => {}
            Self::Bool(flag) => out.push((*flag).into()),
            Self::Int(number) | Self::Time(number) | Self::Timestamp(number) => {
                out.extend(number.to_le_bytes())
            }
            Self::Float(number) => out.extend(number.to_le_bytes()),
            Self::Numeric(number) => {
                out.extend((number.scale() as u16).to_le_bytes());
                match number.small() {
                    Some(units) => pack_bytes(&units.to_le_bytes(), out),
                    None => pack_bytes(&number.large().to_signed_bytes_le(), out),
                }
            }
            Self::Text(text) => pack_bytes(text.as_bytes(), out),
            Self::Bytes(bytes) => pack_bytes(bytes, out),
            Self::Date(days) => out.extend(days.to_le_bytes()),
            Self::Interval(interval) => {
                out.extend(interval.months.to_le_bytes());
                out.extend(interval.days.to_le_bytes());
                out.extend(interval.micros.to_le_bytes());
            }
            Self::Uuid(bytes) => out.extend(bytes),
            Self::Jsonb(json) => pack_json(json, originals, out),
            Self::Vector(numbers) => pack_list(numbers, out, |number, out| out.extend(number.to_le_bytes())),
            Self::Array(elements) => pack_list(elements, out, pack),
            Self::Record(record) => {
                pack_list(&record.names, out, |name, out| pack_bytes(name.as_bytes(), out));
                pack_list(&record.types, out, |field_type, out| {
                    out.extend(field_type.oid().to_le_bytes());
                    out.extend(field_type.modifier.to_le_bytes());
                });
                pack_list(&record.values, out, pack);
            }
        }
    }

    /// Takes a value that [`Value::pack`] wrote from the start of the input.
    pub fn unpack(input: &mut &[u8]) -> Result<Self> {
        let mut reader = Reader { input, depth: 0 };
        let value = reader.value();
        *input = reader.input;
        value.ok_or_else(|| Error::internal("a packed value is damaged or nested too deeply"))
    }
}

fn pack_bytes(bytes: &[u8], out: &mut Vec<u8>) {
    varint::write(bytes.len() as u64, out);
    out.extend_from_slice(bytes);
}

fn pack_list<T>(items: &[T], out: &mut Vec<u8>, pack: impl Fn(&T, &mut Vec<u8>)) {
    varint::write(items.len() as u64, out);
    items.iter().for_each(|item| pack(item, out));
}

fn pack_json(json: &Json, originals: Originals, out: &mut Vec<u8>) {
    match json {
        Json::Null => Value::Null.pack(out),
        Json::Bool(flag) => Value::Bool(*flag).pack(out),
        Json::Number(number) => Value::Numeric(number.clone()).pack(out),
        Json::String(text) => {
            let original = if originals == Originals::Kept { text.original() } else { None };
            out.push(if original.is_some() { BYTES } else { TEXT });
            pack_bytes(text.as_bytes(), out);
            if let Some(original) = original {
                pack_bytes(&packed::encode(original), out);
            }
        }
        Json::Array(elements) => {
            out.push(ARRAY);
            pack_list(elements, out, |element, out| pack_json(element, originals, out));
        }
        Json::Object(fields) => {
            out.push(RECORD);
            pack_list(fields, out, |(name, value), out| {
                pack_bytes(name.as_bytes(), out);
                pack_json(value, originals, out);
            });
        }
    }
}

struct Reader<'a> {
    input: &'a [u8],
    depth: usize,
}

impl<'a> Reader<'a> {
    fn value(&mut self) -> Option<Value> {
        Some(match *self.input.split_off_first()? {
            NULL => Value::Null,
            BOOL => Value::Bool(self.take()? != [0]),
            INT => Value::Int(i64::from_le_bytes(self.take()?)),
            FLOAT => Value::Float(f64::from_le_bytes(self.take()?)),
            NUMERIC => Value::Numeric(self.numeric()?),
            TEXT => Value::text(self.text()?),
            BYTES => Value::Bytes(self.bytes()?.into()),
            DATE => Value::Date(i32::from_le_bytes(self.take()?)),
            TIME => Value::Time(i64::from_le_bytes(self.take()?)),
            TIMESTAMP => Value::Timestamp(i64::from_le_bytes(self.take()?)),
            INTERVAL => Value::Interval(Interval {
                months: i32::from_le_bytes(self.take()?),
                days: i32::from_le_bytes(self.take()?),
                micros: i64::from_le_bytes(self.take()?),
            }),
            UUID => Value::Uuid(self.take()?),
            JSONB => Value::Jsonb(self.json()?),
            VECTOR => Value::Vector(self.list(|reader| reader.take().map(f32::from_le_bytes))?.into()),
            ARRAY => self.list(Self::value)?.into(),
            RECORD => Value::Record(Arc::new(Record {
                names: self.list(|reader| reader.text().map(str::to_owned))?,
                types: self.list(Self::field_type)?,
                values: self.list(Self::value)?,
            })),
            _ => return None,
        })
    }

    fn json(&mut self) -> Option<Json> {
        Some(match *self.input.split_off_first()? {
            NULL => Json::Null,
            BOOL => Json::Bool(self.take()? != [0]),
            NUMERIC => Json::Number(self.numeric()?),
            TEXT => Json::String(self.text()?.into()),
            BYTES => {
                let text = json::JsonString::from(self.text()?);
                Json::String(text.standing_for(packed::decode(self.bytes()?.to_vec().into()).ok()?))
            }
            ARRAY => Json::Array(self.list(Self::json)?.into()),
            RECORD => Json::Object(self.list(|reader| Some((reader.text()?.into(), reader.json()?)))?.into()),
            _ => return None,
        })
    }

    fn field_type(&mut self) -> Option<Type> {
        let unmodified = Type::from_oid(u32::from_le_bytes(self.take()?))?;
        Some(Type { modifier: i32::from_le_bytes(self.take()?), ..unmodified })
    }

    fn numeric(&mut self) -> Option<Numeric> {
        let scale = u16::from_le_bytes(self.take()?).into();
        let units = self.bytes()?;
        Some(match units.try_into() {
            Ok(units) => Numeric::from_scaled(i128::from_le_bytes(units), scale),
            Err(_) => Numeric::from_large(BigInt::from_signed_bytes_le(units), scale),
        })
    }

    fn list<T>(&mut self, item: impl Fn(&mut Self) -> Option<T>) -> Option<Vec<T>> {
        self.depth = Some(self.depth + 1).filter(|depth| *depth <= MAX_DEPTH)?;
        let mut items = Vec::new();
        for _ in 0..self.length()? {
            items.push(item(self)?);
        }
        self.depth -= 1;
        Some(items)
    }

    fn text(&mut self) -> Option<&'a str> {
        str::from_utf8(self.bytes()?).ok()
    }

    fn bytes(&mut self) -> Option<&'a [u8]> {
        let length = self.length()?;
        self.input.split_off(..length)
    }

    fn length(&mut self) -> Option<usize> {
        let (length, size) = varint::read(self.input).ok()?;
        self.input = &self.input[size..];
        length.try_into().ok()
    }

    fn take<const N: usize>(&mut self) -> Option<[u8; N]> {
        self.input.split_off(..N)?.try_into().ok()
    }
}
