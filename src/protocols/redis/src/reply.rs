//! Replies, and their bytes in both versions of RESP.

use bytes::Bytes;
use photondb_reql::{ErrorKind, ReqlError};

use crate::numbers::{write_double, write_integer};

/// Number of bytes of a name, and of its arguments, that Redis repeats in an error.
pub(crate) const QUOTED_BYTES_MAX: usize = 128;
/// What a part of a reply takes at least, apart from its text, in bytes.
const PART_BYTES: usize = 3;

/// The version of RESP that a connection speaks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Version {
    Resp2,
    Resp3,
}

/// A reply. RESP2 has plainer forms for the types of RESP3.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Reply {
    /// A simple string, such as `OK`.
    Status(Bytes),
    /// An error, beginning with its code: `ERR syntax error`.
    Error(Bytes),
    /// The error for a limit that Redis lacks, without the code `ERR`. Programs do not expect it, so it undoes the whole
    /// transaction or script.
    Limit(String),
    Integer(i64),
    Bulk(Bytes),
    /// Text for people, such as that of `INFO`.
    Verbatim(Bytes),
    /// Text with another format than `txt`. Only scripts return this and the next two.
    Formatted([u8; 3], Bytes),
    Boolean(bool),
    /// Digits, without line breaks.
    BigNumber(Bytes),
    Null,
    /// The null of commands that otherwise return an array.
    NullArray,
    Double(f64),
    Array(Vec<Reply>),
    Set(Vec<Reply>),
    Map(Vec<(Reply, Reply)>),
    /// Members with their scores: a flat array in RESP2, and an array of pairs in RESP3.
    Pairs(Vec<(Reply, Reply)>),
    /// Keys with their results: an array of pairs in RESP2, and a map in RESP3.
    ByKey(Vec<(Reply, Reply)>),
    /// A message that no request has asked for, or the confirmation of a subscription.
    Push(Vec<Reply>),
}

impl Reply {
    /// The status `OK`.
    pub(crate) const fn ok() -> Self {
        Self::status("OK")
    }

    /// A simple string.
    pub(crate) const fn status(text: &'static str) -> Self {
        Self::Status(Bytes::from_static(text.as_bytes()))
    }

    /// An error. The text begins with its code.
    pub(crate) fn error(text: impl Into<Bytes>) -> Self {
        Self::Error(text.into())
    }

    /// A bulk string.
    pub(crate) fn bulk(bytes: impl Into<Bytes>) -> Self {
        Self::Bulk(bytes.into())
    }

    /// A number of things.
    pub(crate) fn count(count: usize) -> Self {
        Self::Integer(i64::try_from(count).unwrap_or(i64::MAX))
    }

    /// 1 or 0.
    pub(crate) fn flag(is_set: bool) -> Self {
        Self::Integer(is_set.into())
    }

    /// A bulk string, or null.
    pub(crate) fn optional(bytes: Option<Bytes>) -> Self {
        bytes.map_or(Self::Null, Self::Bulk)
    }

    /// An array of bulk strings.
    pub(crate) fn bulks(items: impl IntoIterator<Item = Bytes>) -> Self {
        Self::Array(items.into_iter().map(Self::Bulk).collect())
    }

    /// The reply to the subcommand `HELP`.
    pub(crate) fn help(command: &str, subcommands: impl Iterator<Item = &'static str>) -> Self {
        let title = format!("{} <subcommand> [<argument> ...]. The subcommands are:", command.to_uppercase());
        let lines = std::iter::once(title).chain(subcommands.map(str::to_uppercase));
        Self::Array(lines.map(|line| Self::Status(line.into())).collect())
    }

    /// About its size in RESP.
    pub(crate) fn size_bytes(&self) -> usize {
        PART_BYTES
            + match self {
                Self::Status(text)
                | Self::Error(text)
                | Self::Bulk(text)
                | Self::Verbatim(text)
                | Self::Formatted(_, text)
                | Self::BigNumber(text) => text.len(),
                Self::Array(items) | Self::Set(items) => items.iter().map(Self::size_bytes).sum(),
                Self::Map(pairs) | Self::Pairs(pairs) | Self::ByKey(pairs) => {
                    pairs.iter().map(|(first, second)| first.size_bytes() + second.size_bytes()).sum()
                }
                _ => 0,
            }
    }

    /// Appends its bytes.
    pub(crate) fn write(&self, version: Version, out: &mut Vec<u8>) {
        let is_resp3 = version == Version::Resp3;
        let marker = |own, plain| if is_resp3 { own } else { plain };
        match self {
            Self::Status(text) => write_line(b'+', text, out),
            Self::Error(text) => write_line(b'-', text, out),
            Self::Limit(text) => write_line(b'-', format!("ERR {text}").as_bytes(), out),
            Self::Integer(number) => write_header(b':', *number, out),
            Self::Verbatim(text) if is_resp3 => write_string(b'=', b"txt:", text, out),
            Self::Formatted([a, b, c], text) if is_resp3 => {
                write_string(b'=', &[*a, *b, *c, b':'], text, out)
            }
            Self::BigNumber(digits) if is_resp3 => write_line(b'(', digits, out),
            Self::Bulk(bytes)
            | Self::Verbatim(bytes)
            | Self::Formatted(_, bytes)
            | Self::BigNumber(bytes) => {
                write_string(b'$', b"", bytes, out);
            }
            Self::Boolean(flag) if is_resp3 => write_line(b'#', if *flag { b"t" } else { b"f" }, out),
            Self::Boolean(flag) => write_header(b':', (*flag).into(), out),
            Self::Null | Self::NullArray if is_resp3 => out.extend_from_slice(b"_\r\n"),
            Self::Null => out.extend_from_slice(b"$-1\r\n"),
            Self::NullArray => out.extend_from_slice(b"*-1\r\n"),
            Self::Double(number) => {
                let mut text = Vec::new();
                write_double(*number, &mut text);
                if is_resp3 { write_line(b',', &text, out) } else { write_string(b'$', b"", &text, out) }
            }
            Self::Array(items) => write_items(b'*', items, version, out),
            Self::Set(items) => write_items(marker(b'~', b'*'), items, version, out),
            Self::Push(items) => write_items(marker(b'>', b'*'), items, version, out),
            Self::Map(pairs) | Self::Pairs(pairs) | Self::ByKey(pairs) => {
                let is_nested =
                    if is_resp3 { matches!(self, Self::Pairs(_)) } else { matches!(self, Self::ByKey(_)) };
                let count = if is_resp3 || is_nested { pairs.len() } else { 2 * pairs.len() };
                write_header(if is_nested { b'*' } else { marker(b'%', b'*') }, count as i64, out);
                for (first, second) in pairs {
                    if is_nested {
                        write_header(b'*', 2, out);
                    }
                    first.write(version, out);
                    second.write(version, out);
                }
            }
        }
    }
}

impl From<ReqlError> for Reply {
    fn from(error: ReqlError) -> Self {
        match error.kind {
            ErrorKind::ResourceLimit => Self::Limit(error.message),
            ErrorKind::Permission => Self::error(format!("NOPERM {}", error.message)),
            // Redis has no codes for the reasons of these.
            ErrorKind::Client
            | ErrorKind::Compile
            | ErrorKind::Internal
            | ErrorKind::QueryLogic
            | ErrorKind::NonExistence
            | ErrorKind::OpFailed
            | ErrorKind::OpIndeterminate
            | ErrorKind::User => Self::error(format!("ERR {}", error.message)),
        }
    }
}

/// Line breaks become spaces, or the text of a user could forge replies.
fn write_line(marker: u8, text: &[u8], out: &mut Vec<u8>) {
    out.push(marker);
    out.extend(text.iter().map(|&byte| if matches!(byte, b'\r' | b'\n') { b' ' } else { byte }));
    out.extend_from_slice(b"\r\n");
}

/// Appends an integer, or the start of a string or an aggregate.
pub(crate) fn write_header(marker: u8, number: i64, out: &mut Vec<u8>) {
    out.push(marker);
    write_integer(number, out);
    out.extend_from_slice(b"\r\n");
}

fn write_string(marker: u8, prefix: &[u8], bytes: &[u8], out: &mut Vec<u8>) {
    out.reserve(bytes.len() + 32);
    write_header(marker, (prefix.len() + bytes.len()) as i64, out);
    out.extend_from_slice(prefix);
    out.extend_from_slice(bytes);
    out.extend_from_slice(b"\r\n");
}

fn write_items(marker: u8, items: &[Reply], version: Version, out: &mut Vec<u8>) {
    write_header(marker, items.len() as i64, out);
    for item in items {
        item.write(version, out);
    }
}

/// An error that repeats an argument between two texts.
pub(crate) fn error_about(before: &str, argument: &[u8], after: &str) -> Reply {
    Reply::error([before.as_bytes(), quotable(argument, QUOTED_BYTES_MAX), after.as_bytes()].concat())
}

/// The start of an argument. Redis formats it as a string of C, which ends at a zero.
pub(crate) fn quotable(argument: &[u8], bytes_max: usize) -> &[u8] {
    &argument[..argument.iter().take(bytes_max).take_while(|byte| **byte != 0).count()]
}
