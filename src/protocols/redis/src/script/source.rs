//! The text of a script, with its digest and the flags of its first line.

use std::fmt;

use bytes::Bytes;
use sha1::{Digest as _, Sha1};

use crate::reply::Reply;

/// Maximum size of a script in bytes. Lua's compiler cannot be interrupted, and is quadratic in long conditions.
pub(super) const SOURCE_BYTES_MAX: usize = 256 << 10;
/// Flags that only concern features of Redis that do not exist here.
const IGNORED_FLAGS: [&str; 4] = ["allow-oom", "allow-stale", "no-cluster", "allow-cross-slot-keys"];

/// A SHA-1, by which clients name scripts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Digest([u8; 20]);

impl Digest {
    pub(super) fn of(bytes: &[u8]) -> Self {
        Self(Sha1::digest(bytes).into())
    }

    /// Reads 40 hexadecimal digits in either case.
    pub(super) fn parse(text: &[u8]) -> Option<Self> {
        let mut digest = Self::default();
        hex::decode_to_slice(text, &mut digest.0).ok()?;
        Some(digest)
    }
}

impl fmt::Display for Digest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&hex::encode(self.0))
    }
}

/// What the first line of a script declares.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Writes {
    Undeclared,
    Allowed,
    Refused,
}

/// A script, which may have syntax errors.
#[derive(Clone, Debug)]
pub(super) struct Script {
    pub(super) digest: Digest,
    /// The text without a line that begins with `#!`, but with its line break.
    pub(super) code: Bytes,
    pub(super) writes: Writes,
}

impl Script {
    /// Copies the text, so that the cache does not keep a whole request.
    pub(super) fn new(text: &[u8]) -> Result<Self, Reply> {
        if text.len() > SOURCE_BYTES_MAX {
            return Err(Reply::Limit(format!("A script may have at most {} KiB", SOURCE_BYTES_MAX >> 10)));
        }
        let (mut code, mut writes) = (text, Writes::Undeclared);
        if text.starts_with(b"#!") {
            let end =
                memchr::memchr(b'\n', text).ok_or_else(|| Reply::error("ERR Invalid script shebang"))?;
            (code, writes) = (&text[end..], read_shebang(&String::from_utf8_lossy(&text[..end]))?);
        }
        Ok(Self { digest: Digest::of(text), code: Bytes::copy_from_slice(code), writes })
    }
}

fn read_shebang(line: &str) -> Result<Writes, Reply> {
    let mut words = line.split_ascii_whitespace();
    let engine = words.next().unwrap_or_default();
    if engine != "#!lua" {
        return Err(Reply::error(format!("ERR Unexpected engine in script shebang: {engine}")));
    }
    let mut writes = Writes::Allowed;
    for word in words {
        let unknown = || Reply::error(format!("ERR Unknown lua shebang option: {word}"));
        let flags = word.strip_prefix("flags=").ok_or_else(unknown)?;
        for flag in flags.split(',').filter(|_| !flags.is_empty()) {
            if flag == "no-writes" {
                writes = Writes::Refused;
            } else if !IGNORED_FLAGS.contains(&flag) {
                return Err(Reply::error(format!("ERR Unexpected flag in script shebang: {flag}")));
            }
        }
    }
    Ok(writes)
}
