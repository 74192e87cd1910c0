//! Aggregates whose result contains all their values.

use photondb_sql_value::{Error, Kind, Result, SqlState, Value};

use super::start;
use crate::call::{Call, count_value, to_count, wrong_type};
use crate::function::{Accumulator, Function, aggregate};
use crate::json::construction::{array, object};
use crate::limits::check_size;
use crate::types::{ANY, ARRAY, BYTEA, ELEMENT, JSON, JSONB, TEXT};

pub(crate) static FUNCTIONS: &[Function] = &[
    aggregate("string_agg", &[TEXT, TEXT], TEXT, start::<Concatenation>),
    aggregate("string_agg", &[BYTEA, BYTEA], BYTEA, start::<Concatenation>),
    aggregate("array_agg", &[ELEMENT], ARRAY, || collect(array_of_values)),
    aggregate("json_agg", &[ELEMENT], JSON, || collect(|values, call| array(values, call, "\n "))).stable(),
    aggregate("jsonb_agg", &[ELEMENT], JSONB, || collect(|values, call| array(values, call, ""))).stable(),
    aggregate("json_object_agg", &[ANY, ANY], JSON, || collect(|values, call| object(values, call, " ")))
        .stable(),
    aggregate("jsonb_object_agg", &[ANY, ANY], JSONB, || collect(|values, call| object(values, call, "")))
        .stable(),
];

/// Maximum number of dimensions of an array, as in PostgreSQL.
const DIMENSIONS_MAX: usize = 6;

/// The result of `array_agg`. Arrays of one shape become the rows of an array with a further dimension.
fn array_of_values(values: &[Value], call: &Call<'_>) -> Result<Value> {
    let ty = call.type_at(0)?;
    if !ty.is_array {
        return Ok(Value::Array(values.into()));
    }

    let shape = values.first().map(|first| first.dimensions(ty)).unwrap_or_default();
    for value in values {
        let (state, problem) = if value.is_null() {
            (SqlState::NULL_VALUE_NOT_ALLOWED, "null arrays")
        } else if shape.is_empty() {
            (SqlState::ARRAY_SUBSCRIPT_ERROR, "empty arrays")
        } else if shape.len() >= DIMENSIONS_MAX {
            (SqlState::PROGRAM_LIMIT_EXCEEDED, "arrays of so many dimensions")
        } else if value.dimensions(ty) != shape {
            (SqlState::ARRAY_SUBSCRIPT_ERROR, "arrays of different dimensionality")
        } else {
            continue;
        };
        return Err(Error::new(state, format!("cannot accumulate {problem}")));
    }
    Ok(Value::Array(values.into()))
}

/// Values with a running total of their size.
#[derive(Debug, Default)]
pub(super) struct Buffer {
    pub values: Vec<Value>,
    used_bytes: usize,
}

impl Buffer {
    pub fn extend(&mut self, values: &[Value]) {
        self.used_bytes += values.iter().map(Value::size_bytes).sum::<usize>();
        self.values.extend_from_slice(values);
    }

    pub fn heap_bytes(&self) -> usize {
        self.used_bytes + (self.values.capacity() - self.values.len()) * size_of::<Value>()
    }
}

type Finish = fn(&[Value], &Call<'_>) -> Result<Value>;

/// The arguments of all rows, including nulls.
#[derive(Debug)]
struct Collection {
    buffer: Buffer,
    finish: Finish,
}

fn collect(finish: Finish) -> Box<dyn Accumulator> {
    Box::new(Collection { buffer: Buffer::default(), finish })
}

impl Accumulator for Collection {
    fn update(&mut self, call: &Call<'_>) -> Result<()> {
        self.merge(call.arguments)
    }

    fn result(&self, call: &Call<'_>) -> Result<Value> {
        if self.buffer.values.is_empty() { Ok(Value::Null) } else { (self.finish)(&self.buffer.values, call) }
    }

    fn state(&self) -> Vec<Value> {
        self.buffer.values.clone()
    }

    fn merge(&mut self, state: &[Value]) -> Result<()> {
        self.buffer.extend(state);
        check_size(self.buffer.used_bytes)
    }

    fn size_bytes(&self) -> usize {
        size_of::<Self>() + self.buffer.heap_bytes()
    }
}

/// Strings, each after its delimiter. The first delimiter is not in the result, but merging needs it.
#[derive(Debug, Default)]
struct Concatenation {
    bytes: Vec<u8>,
    first_delimiter_bytes: Option<usize>,
}

fn as_bytes(value: &Value) -> Option<&[u8]> {
    if let Value::Bytes(bytes) = value { Some(bytes) } else { value.as_text().map(str::as_bytes) }
}

impl Concatenation {
    fn push(&mut self, bytes: &[u8]) -> Result<()> {
        check_size(self.bytes.len() + bytes.len()).map(|()| self.bytes.extend_from_slice(bytes))
    }
}

impl Accumulator for Concatenation {
    fn update(&mut self, call: &Call<'_>) -> Result<()> {
        let Some(string) = as_bytes(call.value(0)?) else { return Ok(()) };
        let delimiter = as_bytes(call.value(1)?).unwrap_or_default();
        self.first_delimiter_bytes.get_or_insert(delimiter.len());
        self.push(delimiter)?;
        self.push(string)
    }

    fn result(&self, call: &Call<'_>) -> Result<Value> {
        match self.first_delimiter_bytes.and_then(|start| self.bytes.get(start..)) {
            None => Ok(Value::Null),
            Some(bytes) if call.result.kind == Kind::Bytea => Ok(Value::Bytes(bytes.into())),
            Some(bytes) => str::from_utf8(bytes).map(Value::text).map_err(|_| wrong_type()),
        }
    }

    fn state(&self) -> Vec<Value> {
        vec![Value::Bytes(self.bytes[..].into()), self.first_delimiter_bytes.map(count_value).into()]
    }

    fn merge(&mut self, state: &[Value]) -> Result<()> {
        let [Value::Bytes(bytes), delimiter_bytes] = state else { return Err(wrong_type()) };
        self.first_delimiter_bytes = self.first_delimiter_bytes.or(delimiter_bytes.as_int().map(to_count));
        self.push(bytes)
    }

    fn size_bytes(&self) -> usize {
        size_of::<Self>() + self.bytes.capacity()
    }
}
