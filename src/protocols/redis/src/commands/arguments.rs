//! Reading the arguments of commands.

use std::ops::Range;
use std::time::Duration;

use bytes::Bytes;

use crate::keyspace::limits::spend;
use crate::numbers::{Extended, integer_text, parse_double, parse_integer};
use crate::reply::Reply;

/// Redis refuses a timeout whose end overflows. This one leaves a century for the current time.
const TIMEOUT_MS_MAX: i64 = i64::MAX - 100 * 365 * 24 * 60 * 60 * 1000;

pub(super) fn syntax_error() -> Reply {
    Reply::error("ERR syntax error")
}

/// Whether an argument is a word, in any case.
pub(super) fn is(argument: &[u8], word: &str) -> bool {
    argument.eq_ignore_ascii_case(word.as_bytes())
}

/// The one of some words that an argument is.
pub(super) fn word_of(argument: &[u8], words: &[&'static str]) -> Option<&'static str> {
    words.iter().copied().find(|word| is(argument, word))
}

/// The next argument, which an option needs.
pub(super) fn value_of<'a>(rest: &mut impl Iterator<Item = &'a Bytes>) -> Result<&'a Bytes, Reply> {
    rest.next().ok_or_else(syntax_error)
}

pub(super) fn integer(argument: &[u8]) -> Result<i64, Reply> {
    parse_integer(argument).ok_or_else(|| Reply::error("ERR value is not an integer or out of range"))
}

/// An integer that can be negated.
pub(super) fn symmetric_integer(argument: &[u8]) -> Result<i64, Reply> {
    match integer(argument)? {
        i64::MIN => {
            Err(Reply::error(format!("ERR value is out of range, value must between -{0} and {0}", i64::MAX)))
        }
        number => Ok(number),
    }
}

/// An integer that is not negative, with one error for everything else.
pub(super) fn natural(argument: &[u8], error: &'static str) -> Result<usize, Reply> {
    parse_integer(argument).and_then(|number| number.try_into().ok()).ok_or_else(|| Reply::error(error))
}

/// The same for one above zero.
pub(super) fn positive(argument: &[u8], error: &'static str) -> Result<usize, Reply> {
    Some(natural(argument, error)?).filter(|number| *number > 0).ok_or_else(|| Reply::error(error))
}

/// A count in which 0 means all.
pub(super) fn all_if_zero(count: usize) -> usize {
    if count == 0 { usize::MAX } else { count }
}

pub(super) fn timeout_seconds(argument: &[u8]) -> Result<Duration, Reply> {
    let seconds =
        parse_double(argument).ok_or_else(|| Reply::error("ERR timeout is not a float or out of range"))?;
    timeout((seconds * 1000.0).ceil() as i64)
}

pub(super) fn timeout_ms(argument: &[u8]) -> Result<Duration, Reply> {
    timeout(
        parse_integer(argument)
            .ok_or_else(|| Reply::error("ERR timeout is not an integer or out of range"))?,
    )
}

fn timeout(milliseconds: i64) -> Result<Duration, Reply> {
    match milliseconds {
        ..0 => Err(Reply::error("ERR timeout is negative")),
        0..=TIMEOUT_MS_MAX => Ok(Duration::from_millis(milliseconds as u64)),
        _ => Err(Reply::error("ERR timeout is out of range")),
    }
}

/// The optional number of elements to remove, after the key.
pub(super) fn pop_count(arguments: &[Bytes]) -> Result<Option<usize>, Reply> {
    match &arguments[2..] {
        [] => Ok(None),
        [count] => natural(count, "ERR value is out of range, must be positive").map(Some),
        _ => Err(syntax_error()),
    }
}

pub(super) const NOT_A_FLOAT: &str = "ERR value is not a valid float";

pub(super) fn double(argument: &[u8]) -> Result<f64, Reply> {
    parse_double(argument).ok_or_else(|| Reply::error(NOT_A_FLOAT))
}

pub(super) fn extended(text: &[u8], error: &'static str) -> Result<Extended, Reply> {
    // Long numbers, and those with an exponent, can need thousands of digits.
    if text.len() > 64 || text.iter().any(u8::is_ascii_alphabetic) {
        spend(100_000)?;
    }
    Extended::parse(text).ok_or_else(|| Reply::error(error))
}

/// The sum of a counter and an increment, also as text.
pub(super) fn integer_sum(value: i64, increment: i64) -> Result<(i64, Bytes), Reply> {
    let sum = value
        .checked_add(increment)
        .ok_or_else(|| Reply::error("ERR increment or decrement would overflow"))?;
    Ok((sum, Bytes::copy_from_slice(integer_text(sum, &mut [0; 20]))))
}

pub(super) fn extended_sum(value: Extended, increment: Extended) -> Result<Bytes, Reply> {
    let sum =
        value.plus(increment).ok_or_else(|| Reply::error("ERR increment would produce NaN or Infinity"))?;
    Ok(sum.print().into())
}

/// The existing positions from `first` to `last`. Negative ones count from the end.
pub(super) fn positions(first: i64, last: i64, length: usize) -> Range<usize> {
    let length = length as i64;
    let from_start = |index: i64| if index < 0 { index + length } else { index };
    let start = from_start(first).clamp(0, length);
    start as usize..from_start(last).saturating_add(1).clamp(start, length) as usize
}
