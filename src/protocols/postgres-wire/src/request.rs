//! The messages of a client after its first one.

use bytes::{Buf, BytesMut};
use pgwire::messages::copy::CopyFail;
use pgwire::messages::extendedquery::{Bind, Close, Describe, Execute, Parse};
use pgwire::messages::simplequery::Query;
use pgwire::messages::startup::{Password, SASLInitialResponse};
use pgwire::messages::{DecodeContext, Message};
use photondb_sql_value::{Error, Result, SqlState};

/// The types of all messages that clients may send.
const TAGS: &[u8] = b"BEQSPDCHXdcfFp";
/// Size of a message's length, which counts itself.
const LENGTH_BYTES: usize = 4;

/// A complete message that has not been decoded.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Frame {
    /// The letter of its type.
    pub tag: u8,
    /// The bytes after its length.
    pub body: BytesMut,
}

/// A message of a client that has logged in.
#[derive(Debug, PartialEq, Eq)]
pub enum Request {
    /// Runs statements.
    Query(String),
    /// Prepares a statement.
    Parse(Parse),
    /// Creates a portal from a statement and its parameters.
    Bind(Bind),
    /// Asks for parameter types and columns.
    Describe(Target),
    /// Runs a portal.
    Execute(Execute),
    /// Drops a statement or portal.
    Close(Target),
    /// Ends the implicit transaction, and the skipping of messages after an error.
    Sync,
    /// Asks for the pending replies.
    Flush,
    /// Ends the connection.
    Terminate,
    /// A piece of the input of `COPY`.
    CopyData(BytesMut),
    /// The end of the input of `COPY`.
    CopyDone,
    /// Aborts `COPY` for a reason.
    CopyFail(String),
}

/// What a message refers to. The unnamed ones have the empty name.
#[derive(Debug, PartialEq, Eq)]
pub enum Target {
    /// A prepared statement.
    Statement(String),
    /// A portal.
    Portal(String),
}

/// Which values of a row are binary. By default all are text.
#[derive(Clone, Debug, Default)]
pub struct Formats(Vec<i16>);

/// The error for a message that is malformed or out of place.
pub fn protocol_violation(message: impl Into<String>) -> Error {
    Error::new(SqlState::PROTOCOL_VIOLATION, message)
}

fn malformed() -> Error {
    protocol_violation("invalid message format")
}

/// Checks that bytes are UTF-8 without a zero.
pub fn check_text(bytes: &[u8]) -> Result<&str> {
    let invalid = match str::from_utf8(bytes) {
        Ok(text) if !bytes.contains(&0) => return Ok(text),
        Ok(_) => 0,
        Err(error) => bytes[error.valid_up_to()],
    };
    let message = format!("invalid byte sequence for encoding \"UTF8\": 0x{invalid:02x}");
    Err(Error::new(SqlState::CHARACTER_NOT_IN_REPERTOIRE, message))
}

/// Takes a string and the zero after it.
pub(crate) fn take_string<'a>(bytes: &mut &'a [u8]) -> Result<&'a str> {
    let text = std::ffi::CStr::from_bytes_until_nul(bytes).map_err(|_| malformed())?.to_bytes();
    bytes.advance(text.len() + 1);
    check_text(text)
}

impl Frame {
    /// Takes the first message if it is complete. After an error, no further message can be found.
    pub fn take(input: &mut BytesMut, bytes_max: usize) -> Result<Option<Self>> {
        let Some(&[tag, a, b, c, d]) = input.first_chunk() else { return Ok(None) };
        if !TAGS.contains(&tag) {
            return Err(protocol_violation(format!("invalid frontend message type {tag}")));
        }
        let length = (u32::from_be_bytes([a, b, c, d]) as usize).checked_sub(LENGTH_BYTES);
        let length = length.ok_or_else(|| protocol_violation("invalid message length"))?;
        if length > bytes_max {
            let message = format!("a message has {length} bytes, and the limit is {bytes_max}");
            return Err(Error::new(SqlState::PROGRAM_LIMIT_EXCEEDED, message));
        }
        if input.len() - 1 - LENGTH_BYTES < length {
            return Ok(None);
        }
        input.advance(1 + LENGTH_BYTES);
        Ok(Some(Self { tag, body: input.split_to(length) }))
    }

    /// Decodes a message after the login.
    pub fn into_request(self) -> Result<Request> {
        Ok(match self.tag {
            b'Q' => Request::Query(self.decode::<Query>(1)?.query),
            b'P' => Request::Parse(self.decode(2)?),
            b'B' => Request::Bind(self.decode(2)?),
            b'E' => Request::Execute(self.decode(1)?),
            b'D' => {
                let Describe { target_type, name, .. } = self.decode(1)?;
                Request::Describe(Target::new(target_type, name)?)
            }
            b'C' => {
                let Close { target_type, name, .. } = self.decode(1)?;
                Request::Close(Target::new(target_type, name)?)
            }
            b'd' => Request::CopyData(self.body),
            b'f' => Request::CopyFail(self.decode::<CopyFail>(1)?.message),
            b'F' => return Err(Error::unsupported("the function call protocol")),
            b'X' => Request::Terminate,
            b'S' if self.body.is_empty() => Request::Sync,
            b'H' if self.body.is_empty() => Request::Flush,
            b'c' if self.body.is_empty() => Request::CopyDone,
            _ => return Err(malformed()),
        })
    }

    /// Decodes a password in clear text.
    pub fn into_password(self) -> Result<String> {
        Ok(self.decode::<Password>(1)?.password)
    }

    /// Decodes the start of SASL: the mechanism, and its first message.
    pub fn into_sasl_start(self) -> Result<(String, String)> {
        let SASLInitialResponse { auth_method, data, .. } = self.decode(1)?;
        Ok((auth_method, check_text(&data.unwrap_or_default())?.to_owned()))
    }

    /// pgwire would replace invalid UTF-8, take an unterminated string for an empty one, and ignore extra bytes.
    fn decode<M: Message>(mut self, leading_strings: usize) -> Result<M> {
        let mut rest = &self.body[..];
        for _ in 0..leading_strings {
            take_string(&mut rest)?;
        }
        let length = self.body.len() + LENGTH_BYTES;
        let message = M::decode_body(&mut self.body, length, &DecodeContext::default());
        message.ok().filter(|_| self.body.is_empty()).ok_or_else(malformed)
    }
}

impl Target {
    fn new(kind: u8, name: Option<String>) -> Result<Self> {
        match kind {
            b'S' => Ok(Self::Statement(name.unwrap_or_default())),
            b'P' => Ok(Self::Portal(name.unwrap_or_default())),
            _ => Err(malformed()),
        }
    }
}

impl Formats {
    /// Checks the codes for `count` values: none, one for all, or one for each.
    pub fn new(codes: Vec<i16>, count: usize) -> Result<Self> {
        if codes.len() > 1 && codes.len() != count {
            return Err(protocol_violation(format!(
                "bind message has {} formats for {count} values",
                codes.len()
            )));
        }
        match codes.iter().find(|code| !matches!(code, 0 | 1)) {
            Some(code) => Err(Error::invalid_parameter(format!("unsupported format code: {code}"))),
            None => Ok(Self(codes)),
        }
    }

    /// Whether the value at an index is binary.
    pub fn is_binary(&self, index: usize) -> bool {
        self.0.get(index).or(self.0.first()) == Some(&1)
    }
}
