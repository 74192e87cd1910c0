//! The library `cmsgpack`. Like that of Redis, it knows neither binary data nor extensions.

use std::fmt::Display;

use mlua::{Lua, LuaString, MultiValue, Result, Table, Value};
use rmp::{Marker, decode, encode};

use super::{Arguments, DEPTH_MAX, RESULTS_MAX, define, number_of, to_integer};
use crate::script::budget::{self, Output};
use crate::script::errors::fail;

/// Tables below this depth are packed as nil, as in Redis.
const PACKED_DEPTH_MAX: usize = 16;
/// A marker, and the longest number that follows one.
const HEADER_BYTES_MAX: usize = 9;

pub(super) fn install(lua: &Lua, library: &Table) -> Result<()> {
    define(lua, library, "pack", pack)?;
    define(lua, library, "unpack", |arguments| unpack(arguments, 0, 0))?;
    define(lua, library, "unpack_one", |arguments| unpack(arguments, 1, arguments.integer_or(2, 0)?))?;
    define(lua, library, "unpack_limit", |arguments| {
        unpack(arguments, to_integer(arguments.number(2)?), arguments.integer_or(3, 0)?)
    })
}

fn pack(arguments: &Arguments<'_>) -> Result<LuaString> {
    if arguments.count() == 0 {
        return Err(arguments.bad(0, "MessagePack pack needs input."));
    }
    let mut output = Output::default();
    arguments.values.iter().try_for_each(|value| pack_value(value, 0, &mut output))?;
    arguments.lua.create_string(output.bytes())
}

fn pack_value(value: &Value, depth: usize, output: &mut Output) -> Result<()> {
    match (value, number_of(value)) {
        (_, Some(number)) if to_integer(number) as f64 == number => {
            push(output, |out| encode::write_sint(out, number as i64))
        }
        (_, Some(number)) if f64::from(number as f32) == number => {
            push(output, |out| encode::write_f32(out, number as f32))
        }
        (_, Some(number)) => push(output, |out| encode::write_f64(out, number)),
        (Value::Boolean(flag), _) => push(output, |out| encode::write_bool(out, *flag)),
        (Value::String(text), _) => {
            let text = text.as_bytes();
            push(output, |out| encode::write_str_len(out, text.len() as u32))?;
            output.push(&text)
        }
        (Value::Table(table), _) if depth < PACKED_DEPTH_MAX => pack_table(table, depth + 1, output),
        _ => push(output, |out| encode::write_nil(out)),
    }
}

fn pack_table(table: &Table, depth: usize, output: &mut Output) -> Result<()> {
    // Finding the first key takes long in a large table that was emptied.
    budget::check()?;
    let (mut count, mut last_index) = (0, 0);
    table.for_each(|key: Value, _: Value| {
        count += 1;
        last_index = last_index.max(key.as_integer().filter(|index| *index > 0).unwrap_or(i64::MAX));
        budget::spend(1)
    })?;
    if last_index == count {
        push(output, |out| encode::write_array_len(out, count as u32))?;
        return (1..=count).try_for_each(|index| pack_value(&table.raw_get(index)?, depth, output));
    }
    push(output, |out| encode::write_map_len(out, count as u32))?;
    table.for_each(|key: Value, value: Value| {
        pack_value(&key, depth, output)?;
        pack_value(&value, depth, output)
    })
}

/// Appends what an encoder writes, within the budget of the script.
fn push<T, E: Display>(
    output: &mut Output,
    encoder: impl FnOnce(&mut &mut [u8]) -> std::result::Result<T, E>,
) -> Result<()> {
    let mut header = [0; HEADER_BYTES_MAX];
    let mut free = &mut header[..];
    encoder(&mut free).map_err(mlua::Error::runtime)?;
    let length = HEADER_BYTES_MAX - free.len();
    output.push(&header[..length])
}

/// With a limit or an offset, the first result is the next offset, or -1 at the end.
fn unpack(arguments: &Arguments<'_>, limit: i64, offset: i64) -> Result<MultiValue> {
    let text = arguments.string(1)?.as_bytes();
    let length = text.len();
    if offset < 0 || limit < 0 {
        return Err(arguments
            .fail(format!("Invalid request to unpack with offset of {offset} and limit of {limit}.")));
    }
    let too_far = || arguments.fail(format!("Start offset {offset} greater than input length {length}."));
    let mut reader = Reader { lua: arguments.lua, rest: text.get(offset as usize..).ok_or_else(too_far)? };
    let (mut values, takes_all) = (MultiValue::new(), limit == 0 && offset == 0);
    while !reader.rest.is_empty() && (takes_all || values.len() < limit as usize) {
        if values.len() == RESULTS_MAX {
            let advice = "too many return values at once; use unpack_one or unpack_limit instead.";
            return Err(arguments.fail(format!("stack overflow ({advice})")));
        }
        values.push_back(reader.value(0)?);
    }
    if !takes_all {
        values.push_front(Value::Integer(if reader.rest.is_empty() {
            -1
        } else {
            (length - reader.rest.len()) as i64
        }));
    }
    Ok(values)
}

struct Reader<'a> {
    lua: &'a Lua,
    rest: &'a [u8],
}

impl<'a> Reader<'a> {
    fn value(&mut self, depth: usize) -> Result<Value> {
        let marker = self.rest.first().copied().map(Marker::from_u8).ok_or_else(|| self.cut_off())?;
        match marker {
            Marker::Null => self.read(decode::read_nil).map(|()| Value::Nil),
            Marker::False | Marker::True => self.read(decode::read_bool).map(Value::Boolean),
            Marker::FixStr(_) | Marker::Str8 | Marker::Str16 | Marker::Str32 => {
                let length = self.read(decode::read_str_len)? as usize;
                let text = self.rest.split_off(..length).ok_or_else(|| self.cut_off())?;
                budget::spend_bytes(length)?;
                self.lua.create_string(text).map(Value::String)
            }
            Marker::FixArray(_) | Marker::Array16 | Marker::Array32 => {
                let length = self.read(decode::read_array_len)?;
                self.table(length, false, depth + 1)
            }
            Marker::FixMap(_) | Marker::Map16 | Marker::Map32 => {
                let length = self.read(decode::read_map_len)?;
                self.table(length, true, depth + 1)
            }
            _ => self.number(marker).map(Value::Number),
        }
    }

    fn number(&mut self, marker: Marker) -> Result<f64> {
        match marker {
            Marker::F32 => self.read(decode::read_f32).map(f64::from),
            Marker::F64 => self.read(decode::read_f64),
            // Redis reads these bits as a signed number.
            Marker::U64 => self.read(decode::read_u64).map(|bits| bits as i64 as f64),
            Marker::FixPos(_) | Marker::U8 | Marker::U16 | Marker::U32 => self.read(decode::read_int),
            Marker::FixNeg(_) | Marker::I8 | Marker::I16 | Marker::I32 | Marker::I64 => {
                self.read(decode::read_int)
            }
            _ => Err(fail(self.lua, "Bad data format in input.")),
        }
    }

    fn table(&mut self, length: u32, is_map: bool, depth: usize) -> Result<Value> {
        if depth > DEPTH_MAX {
            return Err(fail(self.lua, "Too many nested data structures in input."));
        }
        let table = self.lua.create_table()?;
        for index in 1..=length {
            let key = if is_map { self.value(depth)? } else { Value::Number(index.into()) };
            let value = self.value(depth)?;
            if key.is_nil() || key.as_number().is_some_and(f64::is_nan) {
                return Err(fail(
                    self.lua,
                    format!("table index is {}", if key.is_nil() { "nil" } else { "NaN" }),
                ));
            }
            table.raw_set(key, value)?;
        }
        Ok(Value::Table(table))
    }

    /// Calls the decoder for the next marker, which can only fail at the end of the input.
    fn read<T, E>(&mut self, decoder: impl FnOnce(&mut &'a [u8]) -> std::result::Result<T, E>) -> Result<T> {
        let value = decoder(&mut self.rest).map_err(|_| self.cut_off())?;
        budget::spend_bytes(HEADER_BYTES_MAX).map(|()| value)
    }

    fn cut_off(&self) -> mlua::Error {
        fail(self.lua, "Missing bytes in input.")
    }
}
