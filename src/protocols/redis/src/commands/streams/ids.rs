//! The ids of entries as arguments.

use crate::keyspace::StreamId;
use crate::reply::Reply;

/// Redis refuses longer texts, even if they are mostly zeros.
const ID_BYTES_MAX: usize = 127;

fn invalid() -> Reply {
    Reply::error("ERR Invalid stream ID specified as stream command argument")
}

/// One half of an id.
pub(super) fn half(text: &[u8]) -> Result<u64, Reply> {
    str::from_utf8(text.trim_ascii_start()).ok().and_then(|text| text.parse().ok()).ok_or_else(invalid)
}

fn numeric(text: &[u8], default_sequence: u64) -> Result<StreamId, Reply> {
    match memchr::memchr(b'-', text) {
        _ if text.len() > ID_BYTES_MAX => Err(invalid()),
        Some(dash) => Ok(StreamId::new(half(&text[..dash])?, half(&text[dash + 1..])?)),
        None => Ok(StreamId::new(half(text)?, default_sequence)),
    }
}

/// An id in digits.
pub(super) fn exact(text: &[u8]) -> Result<StreamId, Reply> {
    numeric(text, 0)
}

/// An id that may also be `-` or `+`.
pub(super) fn bound(text: &[u8], default_sequence: u64) -> Result<StreamId, Reply> {
    match text {
        b"-" => Ok(StreamId::ZERO),
        b"+" => Ok(StreamId::MAX),
        _ => numeric(text, default_sequence),
    }
}

/// The first id of a range. A parenthesis excludes the given one.
pub(super) fn first(text: &[u8]) -> Result<StreamId, Reply> {
    let Some(excluded) = text.strip_prefix(b"(") else { return bound(text, 0) };
    exact(excluded)?.next().ok_or_else(|| Reply::error("ERR invalid start ID for the interval"))
}

/// The last id of a range.
pub(super) fn last(text: &[u8]) -> Result<StreamId, Reply> {
    let Some(excluded) = text.strip_prefix(b"(") else { return bound(text, u64::MAX) };
    numeric(excluded, u64::MAX)?.previous().ok_or_else(|| Reply::error("ERR invalid end ID for the interval"))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::proptest;

    use super::*;

    proptest! {
        #[test]
        fn ids_are_read_as_printed(time_ms: u64, sequence: u64, junk in "[(+0-9 *-]{0,6}") {
            let id = StreamId::new(time_ms, sequence);
            assert_eq!(exact(id.to_string().as_bytes()), Ok(id));
            assert_eq!(first(format!("({id}").as_bytes()).ok(), id.next());
            assert_eq!(last(time_ms.to_string().as_bytes()), Ok(StreamId::new(time_ms, u64::MAX)));
            if let Ok(id) = exact(junk.as_bytes()) {
                assert_eq!(first(junk.as_bytes()), Ok(id));
            }
        }
    }
}
