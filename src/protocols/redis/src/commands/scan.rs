//! Commands that list and count keys, and the cursors of collections.

use bytes::Bytes;
use photondb_base::{Random, SeededRandom};
use photondb_server::procedures::Flow;

use super::arguments::{integer, syntax_error, value_of, word_of};
use super::{Command, Outcome};
use crate::glob;
use crate::keyspace::limits::{RANDOM_KEYS_MAX, ReplySize, SCAN_DOCUMENTS_MAX, spend};
use crate::keyspace::{Keyspace, Payload};
use crate::reply::Reply;

pub(super) const COMMANDS: &[Command] = &[
    Command::reading("keys", 2, keys).without_keys(),
    Command::reading("scan", -2, scan).without_keys().at_leader(),
    Command::reading("dbsize", 1, size).without_keys(),
    Command::reading("randomkey", 1, random_key).without_keys(),
];

/// The number of documents that `SCAN` examines without `COUNT`.
const COUNT_DEFAULT: usize = 10;
/// Up to this size, Redis returns a collection in one page, whatever its `COUNT`.
const MEMBERS_PAGE_MIN: usize = 128;

struct Options<'a> {
    pattern: &'a [u8],
    count: usize,
    kind: Option<&'a Bytes>,
}

impl<'a> Options<'a> {
    fn read(arguments: &'a [Bytes], words: &[&'static str]) -> Result<Self, Reply> {
        let mut options = Self { pattern: b"*", count: COUNT_DEFAULT, kind: None };
        let mut rest = arguments.iter();
        while let Some(option) = rest.next() {
            let value = value_of(&mut rest)?;
            match word_of(option, words).ok_or_else(syntax_error)? {
                "match" => options.pattern = value,
                "type" => options.kind = Some(value),
                _ => match integer(value)? {
                    ..1 => return Err(syntax_error()),
                    count => options.count = count.min(SCAN_DOCUMENTS_MAX as i64) as usize,
                },
            }
        }
        Ok(options)
    }
}

/// Reads a cursor as C's `strtoul` does, but without leading spaces.
fn read_cursor(argument: &[u8]) -> Result<u64, Reply> {
    let text = &argument[..memchr::memchr(0, argument).unwrap_or(argument.len())];
    let cursor = str::from_utf8(text).ok().and_then(|text| match text.strip_prefix('-') {
        Some(digits) if !digits.starts_with('+') => digits.parse().ok().map(u64::wrapping_neg),
        _ if text.is_empty() => Some(0),
        _ => text.parse().ok(),
    });
    cursor.ok_or_else(|| Reply::error("ERR invalid cursor"))
}

/// Here, a single star also matches the empty text.
fn is_match(pattern: &[u8], text: &[u8]) -> Result<bool, Reply> {
    if pattern == b"*" {
        return Ok(true);
    }
    spend(pattern.len().saturating_mul(text.len()) / 64)?;
    glob::try_match(pattern, text)
        .ok_or_else(|| Reply::Limit("the pattern takes too long to match".to_owned()))
}

fn page(cursor: u64, found: Vec<Reply>) -> Reply {
    Reply::Array(vec![Reply::bulk(cursor.to_string()), Reply::Array(found)])
}

fn keys(keyspace: &mut Keyspace<'_>, arguments: &[Bytes]) -> Outcome {
    let pattern = &arguments[1];
    let (mut found, mut size) = (Vec::new(), ReplySize::default());
    keyspace.walk(&glob::literal_prefix(pattern), None, |visited| {
        if let Some((key, _)) = visited.existing()
            && is_match(pattern, key)?
        {
            size.add(key.len())?;
            found.push(Reply::Bulk(Bytes::copy_from_slice(key)));
        }
        Ok(Flow::Continue)
    })?;
    Ok(Reply::Array(found))
}

fn scan(keyspace: &mut Keyspace<'_>, arguments: &[Bytes]) -> Outcome {
    let cursor = read_cursor(&arguments[1])?;
    let options = Options::read(&arguments[2..], &["match", "count", "type"])?;
    let (cursors, bucket) = (&keyspace.shared().cursors, keyspace.bucket().clone());
    let after = cursors.find(&bucket, cursor);
    let (mut found, mut size, mut examined, mut last_id) = (Vec::new(), ReplySize::default(), 0, None);
    let flow = keyspace.walk(&glob::literal_prefix(options.pattern), after.as_ref(), |visited| {
        // Stopping only at a further document spares the client an empty last page.
        if last_id.is_some() {
            return Ok(Flow::Stop);
        }
        if let Some((key, entry)) = visited.existing()
            && options.kind.is_none_or(|kind| kind.eq_ignore_ascii_case(entry.kind.name().as_bytes()))
            && is_match(options.pattern, key)?
        {
            size.add(key.len())?;
            found.push(Reply::Bulk(Bytes::copy_from_slice(key)));
        }
        examined += 1;
        last_id = (examined == options.count).then(|| visited.id());
        Ok(Flow::Continue)
    })?;
    let unfinished = last_id.filter(|_| flow == Flow::Stop);
    Ok(page(unfinished.map_or(0, |id| cursors.remember(&bucket, &id, keyspace.documents().random())), found))
}

/// `HSCAN`, `SSCAN` and `ZSCAN`.
pub(super) fn scan_members<P: Payload>(
    keyspace: &mut Keyspace<'_>,
    arguments: &[Bytes],
    text_of: impl Fn(P) -> Option<Bytes>,
) -> Outcome {
    let cursor = read_cursor(&arguments[2])?;
    let collection = keyspace.collection(&arguments[1])?;
    if collection.len() == 0 {
        return Ok(page(0, Vec::new()));
    }
    let options = Options::read(&arguments[3..], &["match", "count"])?;
    let (elements, next) = collection.page(keyspace, cursor, options.count.max(MEMBERS_PAGE_MIN))?;
    let mut found = Vec::new();
    for (member, payload) in elements {
        if is_match(options.pattern, &member)? {
            found.extend([Some(member), text_of(payload)].into_iter().flatten().map(Reply::Bulk));
        }
    }
    Ok(page(next, found))
}

fn size(keyspace: &mut Keyspace<'_>, _: &[Bytes]) -> Outcome {
    Ok(Reply::Integer(keyspace.count_keys()?.0 as i64))
}

fn random_key(keyspace: &mut Keyspace<'_>, _: &[Bytes]) -> Outcome {
    let random = SeededRandom::new(keyspace.documents().random().next_u64());
    let (mut chosen, mut seen) = (None, 0);
    keyspace.walk(b"", None, |visited| {
        if let Some((key, _)) = visited.existing() {
            seen += 1;
            if random.next_u64().is_multiple_of(seen as u64) {
                chosen = Some(Bytes::copy_from_slice(key));
            }
        }
        Ok(if seen < RANDOM_KEYS_MAX { Flow::Continue } else { Flow::Stop })
    })?;
    Ok(Reply::optional(chosen))
}
