//! Conversions between the values of Lua and the commands and replies of Redis.

use bytes::Bytes;
use mlua::{IntoLua, Lua, MultiValue, Result, Table, Value};

use super::budget;
use super::errors::{error_table, until_zero};
use super::libraries::{DEPTH_MAX, number_of, to_integer};
use crate::numbers::{write_double, write_integer};
use crate::reply::{Reply, Version};

/// Greater integers are passed to commands in the notation of doubles.
const PLAIN_INTEGER_MAX: f64 = (1u64 << 62) as f64;

/// The words of a command, or the reply for values that are none.
pub(super) fn to_command(values: &MultiValue) -> Result<std::result::Result<Vec<Bytes>, Reply>> {
    if values.is_empty() {
        return Ok(Err(Reply::error("ERR Please specify at least one argument for this redis lib call")));
    }
    let (mut words, mut bytes) = (Vec::with_capacity(values.len()), 0);
    for value in values {
        let mut word = Vec::new();
        match (value, number_of(value)) {
            (Value::String(text), _) => word.extend_from_slice(&text.as_bytes()),
            (_, Some(number)) if number.fract() == 0.0 && number.abs() <= PLAIN_INTEGER_MAX => {
                write_integer(number as i64, &mut word);
            }
            (_, Some(number)) => write_double(number, &mut word),
            _ => {
                return Ok(Err(Reply::error(
                    "ERR Lua redis lib command arguments must be strings or integers",
                )));
            }
        }
        bytes += word.len();
        budget::check_size(bytes)?;
        budget::spend_bytes(word.len())?;
        words.push(word.into());
    }
    Ok(Ok(words))
}

/// The value that a script gets for a reply. The version is that of `redis.setresp`.
pub(super) fn to_value(lua: &Lua, reply: &Reply, version: Version) -> Result<Value> {
    budget::spend(1)?;
    let is_resp3 = version == Version::Resp3;
    let string = |bytes: &[u8]| {
        budget::spend_bytes(bytes.len()).and_then(|()| lua.create_string(bytes).map(Value::String))
    };
    match reply {
        Reply::Status(text) => tagged(lua, "ok", string(text)?),
        Reply::Error(text) => error_table(lua, text).map(Value::Table),
        Reply::Limit(_) => Err(budget::stop(budget::Stop::Limit)),
        Reply::Integer(number) => Ok(Value::Number(*number as f64)),
        Reply::Boolean(flag) => {
            Ok(if is_resp3 { Value::Boolean(*flag) } else { Value::Integer((*flag).into()) })
        }
        Reply::Null | Reply::NullArray => Ok(if is_resp3 { Value::Nil } else { Value::Boolean(false) }),
        Reply::Double(number) if is_resp3 => tagged(lua, "double", *number),
        Reply::Double(number) => {
            let mut text = Vec::new();
            write_double(*number, &mut text);
            string(&text)
        }
        Reply::BigNumber(digits) if is_resp3 => tagged(lua, "big_number", string(digits)?),
        Reply::Verbatim(text) if is_resp3 => verbatim(lua, b"txt", text),
        Reply::Formatted(format, text) if is_resp3 => verbatim(lua, format, text),
        Reply::Bulk(bytes)
        | Reply::Verbatim(bytes)
        | Reply::Formatted(_, bytes)
        | Reply::BigNumber(bytes) => string(bytes),
        Reply::Set(items) if is_resp3 => {
            let set = lua.create_table()?;
            items.iter().try_for_each(|item| set.raw_set(to_value(lua, item, version)?, true))?;
            tagged(lua, "set", set)
        }
        Reply::Array(items) | Reply::Set(items) | Reply::Push(items) => {
            array(lua, items.iter().map(|item| to_value(lua, item, version)))
        }
        Reply::Map(pairs) | Reply::ByKey(pairs) if is_resp3 => {
            let map = lua.create_table()?;
            for (key, value) in pairs {
                map.raw_set(to_value(lua, key, version)?, to_value(lua, value, version)?)?;
            }
            tagged(lua, "map", map)
        }
        Reply::Pairs(pairs) | Reply::ByKey(pairs) if is_resp3 || matches!(reply, Reply::ByKey(_)) => {
            let pair = |first, second| {
                array(lua, [first, second].into_iter().map(|item| to_value(lua, item, version)))
            };
            array(lua, pairs.iter().map(|(first, second)| pair(first, second)))
        }
        Reply::Map(pairs) | Reply::Pairs(pairs) | Reply::ByKey(pairs) => {
            let items = pairs.iter().flat_map(|(first, second)| [first, second]);
            array(lua, items.map(|item| to_value(lua, item, version)))
        }
    }
}

fn tagged(lua: &Lua, tag: &str, value: impl IntoLua) -> Result<Value> {
    lua.create_table_from([(tag, value)]).map(Value::Table)
}

fn verbatim(lua: &Lua, format: &[u8], text: &[u8]) -> Result<Value> {
    let fields = [("string", lua.create_string(text)?), ("format", lua.create_string(format)?)];
    tagged(lua, "verbatim_string", lua.create_table_from(fields)?)
}

fn array(lua: &Lua, items: impl Iterator<Item = Result<Value>>) -> Result<Value> {
    let table = lua.create_table_with_capacity(items.size_hint().0, 0)?;
    items.enumerate().try_for_each(|(index, item)| table.raw_seti(index + 1, item?))?;
    Ok(Value::Table(table))
}

/// The reply for the text of an error of a script.
pub(super) fn error_reply(text: &[u8]) -> Reply {
    let text = until_zero(text);
    let line_breaks = text.iter().rev().take_while(|byte| matches!(byte, b'\r' | b'\n')).count();
    Reply::error(text[..text.len() - line_breaks].to_vec())
}

/// The reply for the result of a script. The version is that of `redis.setresp`, not that of the client.
pub(super) fn to_reply(value: &Value, version: Version) -> Result<Reply> {
    ReplyBuilder { version, bytes: 0 }.reply(value, 0)
}

struct ReplyBuilder {
    version: Version,
    /// The size so far. A small table can expand without bounds, because it may contain another one many times.
    bytes: usize,
}

impl ReplyBuilder {
    fn reply(&mut self, value: &Value, depth: usize) -> Result<Reply> {
        self.count(size_of::<Reply>())?;
        Ok(match value {
            Value::String(text) => Reply::Bulk(self.copy(&text.as_bytes())?),
            Value::Boolean(flag) if self.version == Version::Resp3 => Reply::Boolean(*flag),
            Value::Boolean(true) => Reply::Integer(1),
            Value::Integer(number) => Reply::Integer(to_integer(*number as f64)),
            Value::Number(number) => Reply::Integer(to_integer(*number)),
            Value::Table(_) if depth >= DEPTH_MAX => Reply::error("ERR reached lua stack limit"),
            Value::Table(table) => match self.tagged_scalar(table)? {
                Some(reply) => reply,
                None => self.aggregate(table, depth + 1)?,
            },
            _ => Reply::Null,
        })
    }

    fn tagged_scalar(&mut self, table: &Table) -> Result<Option<Reply>> {
        budget::spend(8)?;
        if let Value::String(text) = table.raw_get("err")? {
            return Ok(Some(error_reply(&self.copy(&text.as_bytes())?)));
        }
        if let Value::String(text) = table.raw_get("ok")? {
            return Ok(Some(Reply::Status(self.copy(until_zero(&text.as_bytes()))?)));
        }
        if let Some(number) = number_of(&table.raw_get("double")?) {
            return Ok(Some(Reply::Double(number)));
        }
        if let Value::String(digits) = table.raw_get("big_number")? {
            let mut digits = Vec::from(self.copy(&digits.as_bytes())?);
            digits.iter_mut().filter(|byte| matches!(byte, b'\r' | b'\n')).for_each(|byte| *byte = b' ');
            return Ok(Some(Reply::BigNumber(digits.into())));
        }
        if let Value::Table(fields) = table.raw_get("verbatim_string")?
            && let Value::String(name) = fields.raw_get("format")?
            && let Value::String(text) = fields.raw_get("string")?
        {
            let mut format = *b"   ";
            format.iter_mut().zip(until_zero(&name.as_bytes())).for_each(|(place, byte)| *place = *byte);
            return Ok(Some(Reply::Formatted(format, self.copy(&text.as_bytes())?)));
        }
        Ok(None)
    }

    fn aggregate(&mut self, table: &Table, depth: usize) -> Result<Reply> {
        if let Value::Table(map) = table.raw_get("map")? {
            let mut pairs = Vec::new();
            for pair in map.pairs::<Value, Value>() {
                let (key, value) = pair?;
                pairs.push((self.reply(&key, depth)?, self.reply(&value, depth)?));
            }
            return Ok(Reply::Map(pairs));
        }
        let mut items = Vec::new();
        if let Value::Table(set) = table.raw_get("set")? {
            for pair in set.pairs::<Value, Value>() {
                items.push(self.reply(&pair?.0, depth)?);
            }
            return Ok(Reply::Set(items));
        }
        loop {
            match table.raw_get(items.len() + 1)? {
                Value::Nil => return Ok(Reply::Array(items)),
                value => items.push(self.reply(&value, depth)?),
            }
        }
    }

    fn copy(&mut self, bytes: &[u8]) -> Result<Bytes> {
        self.count(bytes.len()).map(|()| Bytes::copy_from_slice(bytes))
    }

    fn count(&mut self, bytes: usize) -> Result<()> {
        self.bytes += bytes;
        budget::check_size(self.bytes)?;
        budget::spend_bytes(bytes)
    }
}
