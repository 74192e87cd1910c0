//! Strings as arrays of bits. Bit 0 is the highest one of the first byte.

use std::ops::Range;

use bytes::Bytes;

use super::arguments::{integer, positions, syntax_error, word_of};
use super::{Command, Outcome};
use crate::keyspace::limits::{REDIS_STRING_BYTES_MAX, spend, spend_bytes};
use crate::keyspace::{Keyspace, Slot, check_string_size};
use crate::numbers::parse_integer;
use crate::reply::Reply;

pub(super) const COMMANDS: &[Command] = &[
    Command::writing("setbit", 4, set_bit),
    Command::reading("getbit", 3, |keyspace, arguments| {
        let offset = read_offset(&arguments[2], 1)?;
        Ok(Reply::flag(bit(&keyspace.slot(&arguments[1])?.string()?.unwrap_or_default(), offset)))
    }),
    Command::reading("bitcount", -2, count),
    Command::reading("bitpos", -3, find),
    Command { first_key: 2, ..Command::writing("bitop", -4, combine).with_keys_to(-1, 1) },
    Command::writing("bitfield", -2, |keyspace, arguments| fields(keyspace, arguments, true)),
    Command::reading("bitfield_ro", -2, |keyspace, arguments| fields(keyspace, arguments, false)),
];

fn bit(bytes: &[u8], offset: usize) -> bool {
    bytes.get(offset / 8).is_some_and(|byte| byte & 0x80 >> (offset % 8) != 0)
}

fn put_bit(bytes: &mut [u8], offset: usize, is_set: bool) {
    let mask = 0x80 >> (offset % 8);
    bytes[offset / 8] = if is_set { bytes[offset / 8] | mask } else { bytes[offset / 8] & !mask };
}

fn read_offset(argument: &[u8], unit_bits: usize) -> Result<usize, Reply> {
    parse_integer(argument)
        .and_then(|offset| usize::try_from(offset).ok()?.checked_mul(unit_bits))
        .filter(|offset| offset / 8 < REDIS_STRING_BYTES_MAX)
        .ok_or_else(|| Reply::error("ERR bit offset is not an integer or out of range"))
}

/// Lets `change` work on the value of a key, which is padded to a number of bits.
fn edit(
    keyspace: &mut Keyspace<'_>,
    key: &Bytes,
    bits: usize,
    change: impl FnOnce(&mut [u8]) -> Reply,
) -> Outcome {
    let slot = keyspace.slot(key)?;
    let old = slot.string()?.unwrap_or_default();
    let length = old.len().max(bits.div_ceil(8));
    check_string_size(length)?;
    let mut new = vec![0; length];
    new[..old.len()].copy_from_slice(&old);
    let reply = change(&mut new);
    if new != old {
        keyspace.write(slot.with_string(new.into())?)?;
    }
    Ok(reply)
}

fn set_bit(keyspace: &mut Keyspace<'_>, arguments: &[Bytes]) -> Outcome {
    let offset = read_offset(&arguments[2], 1)?;
    let Some(new @ (0 | 1)) = parse_integer(&arguments[3]) else {
        return Err(Reply::error("ERR bit is not an integer or out of range"));
    };
    edit(keyspace, &arguments[1], offset + 1, |bytes| {
        let old = bit(bytes, offset);
        put_bit(bytes, offset, new == 1);
        Reply::flag(old)
    })
}

/// The number of bits in the unit of a range.
fn read_unit(unit: Option<&Bytes>) -> Result<usize, Reply> {
    let word = unit.map_or(Some("byte"), |unit| word_of(unit, &["bit", "byte"]));
    Ok(if word.ok_or_else(syntax_error)? == "bit" { 1 } else { 8 })
}

/// As in `GETRANGE`, an end before the start of the string means its first unit.
fn bit_range(first: i64, last: i64, unit_bits: usize, value: &[u8]) -> Range<usize> {
    let length = 8 * value.len() / unit_bits;
    let units = positions(first, last.max(-(length as i64)), length);
    units.start * unit_bits..units.end * unit_bits
}

/// The position of each byte in a range of bits, with a mask of those bits.
fn masks(bits: Range<usize>) -> impl Iterator<Item = (usize, u8)> {
    (bits.start / 8..bits.end.div_ceil(8)).map(move |at| {
        let before = bits.start.saturating_sub(8 * at);
        let after = (8 * at + 8).saturating_sub(bits.end);
        (at, (u8::MAX >> before) & (u8::MAX << after))
    })
}

fn count(keyspace: &mut Keyspace<'_>, arguments: &[Bytes]) -> Outcome {
    let Some(value) = keyspace.slot(&arguments[1])?.string()? else { return Ok(Reply::Integer(0)) };
    let bits = match &arguments[2..] {
        [] => 0..8 * value.len(),
        [first, last] | [first, last, _] => match (integer(first)?, integer(last)?) {
            (first @ ..0, last) if first > last => 0..0,
            (first, last) => bit_range(first, last, read_unit(arguments.get(4))?, &value),
        },
        _ => return Err(syntax_error()),
    };
    spend_bytes(bits.len())?;
    Ok(Reply::count(masks(bits).map(|(at, mask)| (value[at] & mask).count_ones() as usize).sum()))
}

fn find(keyspace: &mut Keyspace<'_>, arguments: &[Bytes]) -> Outcome {
    let wanted @ (0 | 1) = integer(&arguments[2])? else {
        return Err(Reply::error("ERR The bit argument must be 1 or 0."));
    };
    let Some(value) = keyspace.slot(&arguments[1])?.string()? else { return Ok(Reply::Integer(-wanted)) };
    if arguments.len() > 6 {
        return Err(syntax_error());
    }
    let first = arguments.get(3).map_or(Ok(0), |first| integer(first))?;
    let unit_bits = read_unit(arguments.get(5))?;
    let last = arguments.get(4).map(|last| integer(last)).transpose()?;
    let bits = bit_range(first, last.unwrap_or(-1), unit_bits, &value);
    spend_bytes(bits.len())?;
    // Without an end, the string counts as padded with zeros.
    let padding = (wanted == 0 && last.is_none() && !bits.is_empty()).then_some(bits.end);
    let found = masks(bits).find_map(|(at, mask)| {
        let matching = mask & if wanted == 1 { value[at] } else { !value[at] };
        (matching != 0).then(|| 8 * at + matching.leading_zeros() as usize)
    });
    Ok(found.or(padding).map_or(Reply::Integer(-1), Reply::count))
}

fn combine(keyspace: &mut Keyspace<'_>, arguments: &[Bytes]) -> Outcome {
    let word = word_of(&arguments[1], &["and", "or", "xor", "not"]).ok_or_else(syntax_error)?;
    if word == "not" && arguments.len() > 4 {
        return Err(Reply::error("ERR BITOP NOT must be called with a single source key."));
    }
    let mut result = Vec::new();
    for (position, key) in arguments[3..].iter().enumerate() {
        let operation: fn(u8, u8) -> u8 = match word {
            "not" => |_, right| !right,
            "and" if position > 0 => |left, right| left & right,
            "xor" => |left, right| left ^ right,
            _ => |left, right| left | right,
        };
        let operand = keyspace.slot(key)?.string()?.unwrap_or_default();
        let length = result.len().max(operand.len());
        spend_bytes(8 * length)?;
        result.resize(length, 0);
        for (at, byte) in result.iter_mut().enumerate() {
            *byte = operation(*byte, operand.get(at).copied().unwrap_or(0));
        }
    }
    let length = result.len();
    let destination = Slot::unread(&arguments[2])?;
    if length > 0 {
        keyspace.write(destination.with_string(result.into())?)?;
    } else if keyspace.slot(&arguments[2])?.exists() {
        keyspace.write(destination.deletion())?;
    }
    Ok(Reply::count(length))
}

/// One operation of `BITFIELD`.
struct Field {
    bits: Range<usize>,
    is_signed: bool,
    action: Action,
    overflow: Overflow,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Action {
    Get,
    Set(i64),
    Add(i64),
}

#[derive(Clone, Copy)]
enum Overflow {
    Wrap,
    Saturate,
    Fail,
}

impl Field {
    fn read_all(mut rest: &[Bytes]) -> Result<Vec<Self>, Reply> {
        let mut fields = Vec::new();
        let mut overflow = Overflow::Wrap;
        while let [word, after @ ..] = rest {
            rest = match (word_of(word, &["get", "set", "incrby", "overflow"]), after) {
                (Some("overflow"), [mode, after @ ..]) => {
                    overflow = match word_of(mode, &["wrap", "sat", "fail"]) {
                        Some("wrap") => Overflow::Wrap,
                        Some("sat") => Overflow::Saturate,
                        Some(_) => Overflow::Fail,
                        None => return Err(Reply::error("ERR Invalid OVERFLOW type specified")),
                    };
                    after
                }
                (Some("get"), [kind, offset, after @ ..]) => {
                    fields.push(Self::read(kind, offset, overflow)?);
                    after
                }
                (Some(word), [kind, offset, number, after @ ..]) => {
                    let field = Self::read(kind, offset, overflow)?;
                    let action = if word == "set" { Action::Set } else { Action::Add };
                    fields.push(Self { action: action(integer(number)?), ..field });
                    after
                }
                _ => return Err(syntax_error()),
            };
        }
        Ok(fields)
    }

    fn read(kind: &[u8], offset: &[u8], overflow: Overflow) -> Result<Self, Reply> {
        let (is_signed, width) = match (kind.first(), kind.get(1..).and_then(parse_integer)) {
            (Some(b'i'), Some(width @ 1..=64)) => (true, width as usize),
            (Some(b'u'), Some(width @ 1..=63)) => (false, width as usize),
            _ => {
                return Err(Reply::error(
                    "ERR Invalid bitfield type. Use something like i16 u8. Note that u64 is not supported but i64 is.",
                ));
            }
        };
        let start = offset
            .strip_prefix(b"#")
            .map_or_else(|| read_offset(offset, 1), |index| read_offset(index, width))?;
        Ok(Self { bits: start..start + width, is_signed, action: Action::Get, overflow })
    }

    fn values(&self) -> Range<i128> {
        let count = 1 << self.bits.len();
        if self.is_signed { -count / 2..count / 2 } else { 0..count }
    }

    fn wrap(&self, number: i128) -> i64 {
        let Range { start, end } = self.values();
        (start + (number - start).rem_euclid(end - start)) as i64
    }

    fn get(&self, bytes: &[u8]) -> i64 {
        self.wrap(self.bits.clone().fold(0, |number, offset| number << 1 | i128::from(bit(bytes, offset))))
    }

    fn apply(&self, bytes: &mut [u8]) -> Reply {
        let old = self.get(bytes);
        let exact = match self.action {
            Action::Get => return Reply::Integer(old),
            Action::Set(number) if self.is_signed => i128::from(number),
            // For Redis, a negative number is a very large unsigned one.
            Action::Set(number) => i128::from(number as u64),
            Action::Add(number) => i128::from(old) + i128::from(number),
        };
        let values = self.values();
        let new = match self.overflow {
            Overflow::Fail if !values.contains(&exact) => return Reply::Null,
            Overflow::Saturate => exact.clamp(values.start, values.end - 1) as i64,
            Overflow::Wrap | Overflow::Fail => self.wrap(exact),
        };
        for (shift, offset) in self.bits.clone().rev().enumerate() {
            put_bit(bytes, offset, new >> shift & 1 == 1);
        }
        Reply::Integer(if matches!(self.action, Action::Set(_)) { old } else { new })
    }
}

fn fields(keyspace: &mut Keyspace<'_>, arguments: &[Bytes], may_write: bool) -> Outcome {
    spend(2 * arguments.len())?;
    let fields = Field::read_all(&arguments[2..])?;
    match fields.iter().filter(|field| field.action != Action::Get).map(|field| field.bits.end).max() {
        Some(_) if !may_write => Err(Reply::error("ERR BITFIELD_RO only supports the GET subcommand")),
        Some(bits) => edit(keyspace, &arguments[1], bits, |bytes| {
            Reply::Array(fields.iter().map(|field| field.apply(bytes)).collect())
        }),
        None => {
            let value = keyspace.slot(&arguments[1])?.string()?.unwrap_or_default();
            Ok(Reply::Array(fields.iter().map(|field| Reply::Integer(field.get(&value))).collect()))
        }
    }
}
