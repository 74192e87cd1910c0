//! What identifies a span, and its text in the W3C's Trace Context.

use std::fmt;

/// The flag of a trace that is recorded.
const SAMPLED: u128 = 1;
/// The version that the standard forbids.
const INVALID_VERSION: u128 = 0xff;
/// The first byte of a context frame about a span of the same process, and of another one. Neither JSON nor the
/// envelope of a call begins with it.
const LOCAL_MARK: u8 = 4;
const REMOTE_MARK: u8 = 5;

/// Identifies a span. It is displayed as the value of a `traceparent`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct SpanContext {
    /// Shared by all spans of a trace. Never 0.
    pub trace_id: u128,
    /// Never 0.
    pub span_id: u64,
    /// Whether the span is recorded.
    pub is_sampled: bool,
    /// Whether the span belongs to another process.
    pub is_remote: bool,
}

impl SpanContext {
    /// A span of this process that is not sampled.
    pub fn new(trace_id: u128, span_id: u64) -> Self {
        Self { trace_id, span_id, is_sampled: false, is_remote: false }
    }

    /// Reads the `traceparent` of another process. `None` if it is malformed.
    pub fn parse(text: &str) -> Option<Self> {
        let mut fields = text.trim_ascii().split('-');
        let version = hexadecimal(fields.next()?, 2)?;
        let trace_id = hexadecimal(fields.next()?, 32)?;
        let span_id = u64::try_from(hexadecimal(fields.next()?, 16)?).ok()?;
        let flags = hexadecimal(fields.next()?, 2)?;

        // Only later versions may have further fields.
        if version == INVALID_VERSION || (version == 0 && fields.next().is_some()) {
            return None;
        }
        if trace_id == 0 || span_id == 0 {
            return None;
        }
        Some(Self { trace_id, span_id, is_sampled: flags & SAMPLED != 0, is_remote: true })
    }

    /// The body of the *context frame* that makes this the parent of the next request between servers.
    pub fn to_frame(self) -> Vec<u8> {
        let mark = if self.is_remote { REMOTE_MARK } else { LOCAL_MARK };
        [&[mark], self.to_string().as_bytes()].concat()
    }

    /// Reads the body of a context frame. `None` for all other frames.
    pub fn from_frame(body: &[u8]) -> Option<Self> {
        let (&mark, text) = body.split_first()?;
        if mark != LOCAL_MARK && mark != REMOTE_MARK {
            return None;
        }
        let parent = Self::parse(str::from_utf8(text).ok()?)?;
        Some(Self { is_remote: mark == REMOTE_MARK, ..parent })
    }
}

impl fmt::Display for SpanContext {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "00-{:032x}-{:016x}-{:02x}", self.trace_id, self.span_id, u8::from(self.is_sampled))
    }
}

/// Reads exactly so many digits, in lower case.
fn hexadecimal(field: &str, digits: usize) -> Option<u128> {
    if field.len() != digits || !field.bytes().all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f')) {
        return None;
    }
    u128::from_str_radix(field, 16).ok()
}
