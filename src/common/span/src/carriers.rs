//! Where clients put a `traceparent`: in an option of a ReQL query, or in a comment of SQL.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use memchr::memmem::Finder;
use serde_json::value::RawValue;

use crate::context::SpanContext;

/// The name of the header, of the option, and of the key in a comment.
pub const TRACEPARENT: &str = "traceparent";
/// Maximum size of all options of a query that has this one. They are at its end.
const OPTIONS_BYTES_MAX: usize = 4096;

/// Removes the option from a query in its wire form, `[1, term, options]`. `None` if the query has none, or is malformed.
///
/// Nothing else knows the option. So it does not defeat the cache of plans, and no earlier version gets it.
#[inline]
pub fn without_option(query: &[u8]) -> Option<(Vec<u8>, Option<SpanContext>)> {
    static NAME: LazyLock<Finder<'_>> = LazyLock::new(|| Finder::new("\"traceparent\""));
    NAME.find(&query[query.len().saturating_sub(OPTIONS_BYTES_MAX)..])?;
    rewrite(query)
}

#[cold]
fn rewrite(query: &[u8]) -> Option<(Vec<u8>, Option<SpanContext>)> {
    let (kind, term, options): (u64, &RawValue, &RawValue) = serde_json::from_slice(query).ok()?;
    // The memory for the map is taken from no budget.
    if options.get().len() > OPTIONS_BYTES_MAX {
        return None;
    }

    let mut options: BTreeMap<String, &RawValue> = serde_json::from_str(options.get()).ok()?;
    let option = options.remove(TRACEPARENT)?;
    Some((serde_json::to_vec(&(kind, term, options)).ok()?, parent_in_option(option.get())))
}

/// Reads the value of the option, which is given as JSON.
pub fn parent_in_option(json: &str) -> Option<SpanContext> {
    SpanContext::parse(&serde_json::from_str::<String>(json).ok()?)
}

/// Reads the comment of sqlcommenter, `/*key='value',traceparent='…'*/`, at the end or at the beginning of SQL.
///
/// In other places, it could be a part of a string.
pub fn parent_in_comment(sql: &str) -> Option<SpanContext> {
    let sql = sql.trim_matches(|character: char| character == ';' || character.is_ascii_whitespace());
    let last = || Some(sql.strip_suffix("*/")?.rsplit_once("/*")?.1);
    let first = || Some(sql.strip_prefix("/*")?.split_once("*/")?.0);
    last().and_then(parent_in_pairs).or_else(|| parent_in_pairs(first()?))
}

/// Commas within values are percent-encoded.
fn parent_in_pairs(comment: &str) -> Option<SpanContext> {
    let mut pairs = comment.split(',').filter_map(|pair| pair.split_once('='));
    let (_, quoted) = pairs.find(|(key, _)| key.trim_ascii() == TRACEPARENT)?;
    SpanContext::parse(quoted.trim_ascii().strip_prefix('\'')?.strip_suffix('\'')?)
}
