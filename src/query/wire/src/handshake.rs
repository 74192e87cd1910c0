//! The server's side of the handshake.

use photondb_base::limits;
use photondb_frames::Version;
use photondb_scram::{ClientFirst, NONCE_BYTES, ScramCredentials, ScramError, ServerExchange};
use serde_json::{Map, Value};

use crate::magic;

/// Maximum length of a handshake message in bytes, including its terminator.
pub const MESSAGE_BYTES_MAX: usize = 2048;
/// Maximum length of a first message whose user is a token.
pub const TOKEN_MESSAGE_BYTES_MAX: usize = 16 * 1024;
/// How such a user begins.
const TOKEN_USER: &[u8] = b",n=eyJ";
/// The user for protocol versions before 1.0. Their authorization key is the password of this user.
pub const KEY_USER: &str = "admin";
/// RethinkDB's drivers treat codes from 10 to 20 as authentication errors.
const NOT_ALLOWED_CODE: i32 = 20;

// A handshake message must not need more memory than a query.
const _: () = assert!(MESSAGE_BYTES_MAX < limits::QUERY_BYTES_MAX);

/// Provides the credentials of users.
pub trait Credentials {
    /// Why this client may currently not try to log in as a user, regardless of the password.
    fn refusal(&self, _user: &str) -> Option<HandshakeError> {
        None
    }

    /// Whether the user has been looked up. Until then, the handshake leaves the client's message in the input.
    fn is_ready(&self, _user: &str) -> bool {
        true
    }

    /// The stored credentials of a user. `None` if there is no such user.
    fn scram(&self, user: &str) -> Option<ScramCredentials>;
}

/// Why a connection was refused, with RethinkDB's codes and texts.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum HandshakeError {
    /// The first four bytes are not a known version.
    #[error(
        "Received an unsupported protocol version. This port is for RethinkDB queries. Does your client \
         driver version not match the server?"
    )]
    UnsupportedVersion,
    /// The driver uses Protocol Buffers.
    #[error("The PROTOBUF client protocol is no longer supported")]
    Protobuf,
    /// An unknown protocol.
    #[error("Unrecognized protocol specified: '{0}'")]
    UnrecognizedProtocol(i32),
    /// The announced authorization key is too long.
    #[error("Client provided an authorization key that is too long.")]
    KeyTooLong,
    /// The authorization key is wrong.
    #[error("Incorrect authorization key.")]
    IncorrectKey,
    /// `protocol_version` is not a number.
    #[error("Expected a number for `protocol_version`.")]
    ProtocolVersionType,
    /// `protocol_version` is not 0.
    #[error("Unsupported `protocol_version`.")]
    ProtocolVersion,
    /// `authentication_method` is not a string.
    #[error("Expected a string for `authentication_method`.")]
    MethodType,
    /// `authentication_method` is not SCRAM-SHA-256.
    #[error("Unsupported `authentication_method`.")]
    Method,
    /// `authentication` is not a string.
    #[error("Expected a string for `authentication`.")]
    AuthenticationType,
    /// A message is too long.
    #[error("Limited read buffer size.")]
    MessageTooLong,
    /// A message is not a JSON object.
    #[error("Invalid JSON object.")]
    InvalidJson,
    /// The client has sent too many wrong passwords.
    #[error("Too many wrong passwords. Try again in {0} seconds.")]
    TooManyFailures(u64),
    /// The server does not accept connections of this client or user.
    #[error("{0}")]
    NotAllowed(String),
    /// The authentication failed.
    #[error(transparent)]
    Scram(#[from] ScramError),
}

impl HandshakeError {
    /// The `error_code` in the response. -1 for responses that only consist of text.
    pub const fn code(&self) -> i32 {
        match self {
            Self::UnsupportedVersion
            | Self::Protobuf
            | Self::UnrecognizedProtocol(_)
            | Self::KeyTooLong
            | Self::IncorrectKey => -1,
            Self::ProtocolVersionType => 1,
            Self::ProtocolVersion => 2,
            Self::MethodType => 3,
            Self::Method => 4,
            Self::AuthenticationType => 5,
            Self::MessageTooLong => 7,
            Self::InvalidJson => 8,
            Self::TooManyFailures(_) | Self::NotAllowed(_) => NOT_ALLOWED_CODE,
            Self::Scram(error) => error.code(),
        }
    }
}

/// The result of processing the received bytes.
#[derive(Debug, PartialEq, Eq)]
pub enum Progress {
    /// More bytes are needed.
    Pending,
    /// The user is logged in, and queries can follow.
    Authenticated {
        /// The name of the user.
        user: String,
        /// The protocol version of the driver.
        version: Version,
    },
    /// The login was refused. The response is in `output`; then close the connection.
    Refused(HandshakeError),
}

enum State {
    Magic,
    KeyLength(Version),
    Key(Version, usize),
    Protocol(Version),
    FirstMessage,
    FinalMessage { user: String, exchange: Box<ServerExchange> },
    Done,
}

/// The handshake of a connection.
pub struct Handshake {
    state: State,
    server_version: String,
    nonce: [u8; NONCE_BYTES],
}

impl Handshake {
    /// A new connection. `server_version` is sent to drivers. `nonce` must contain new random
    /// bytes.
    pub fn new(server_version: impl Into<String>, nonce: [u8; NONCE_BYTES]) -> Self {
        Self { state: State::Magic, server_version: server_version.into(), nonce }
    }

    /// Processes complete messages at the start of `input`, and appends responses to `output`.
    pub fn advance(
        &mut self,
        input: &mut &[u8],
        credentials: &dyn Credentials,
        output: &mut Vec<u8>,
    ) -> Progress {
        loop {
            match self.step(input, credentials, output) {
                Ok(Some(progress)) => return progress,
                Ok(None) => {}
                Err(error) => {
                    self.refuse(&error, output);
                    return Progress::Refused(error);
                }
            }
        }
    }

    fn step(
        &mut self,
        input: &mut &[u8],
        credentials: &dyn Credentials,
        output: &mut Vec<u8>,
    ) -> Result<Option<Progress>, HandshakeError> {
        match &self.state {
            State::Magic => {
                let Some(magic) = take_u32(input) else { return Ok(Some(Progress::Pending)) };
                self.open(magic, output)?;
            }
            State::KeyLength(version) => {
                let Some(length) = take_u32(input) else { return Ok(Some(Progress::Pending)) };
                let length = length as usize;
                if length > MESSAGE_BYTES_MAX {
                    return Err(HandshakeError::KeyTooLong);
                }
                self.state = State::Key(*version, length);
            }
            State::Key(version, length) => {
                let Some((key, rest)) = input.split_at_checked(*length) else {
                    return Ok(Some(Progress::Pending));
                };
                *input = rest;
                check_allowed(credentials, KEY_USER)?;
                if !credentials.scram(KEY_USER).is_some_and(|stored| stored.verify(key)) {
                    return Err(HandshakeError::IncorrectKey);
                }
                self.state = State::Protocol(*version);
            }
            State::Protocol(version) => {
                let Some(protocol) = take_u32(input) else { return Ok(Some(Progress::Pending)) };
                match protocol {
                    magic::PROTOCOL_JSON => {}
                    magic::PROTOCOL_PROTOBUF => return Err(HandshakeError::Protobuf),
                    other => return Err(HandshakeError::UnrecognizedProtocol(other.cast_signed())),
                }
                output.extend_from_slice(b"SUCCESS\0");
                let version = *version;
                self.state = State::Done;
                return Ok(Some(Progress::Authenticated { user: KEY_USER.to_owned(), version }));
            }
            State::FirstMessage => {
                let mut rest = *input;
                let Some(message) = take_message(&mut rest)? else { return Ok(Some(Progress::Pending)) };
                let first = client_first(&message)?;
                if !credentials.is_ready(&first.user) {
                    return Ok(Some(Progress::Pending));
                }
                *input = rest;
                self.begin_exchange(first, credentials, output)?;
            }
            State::FinalMessage { user, exchange } => {
                let Some(message) = take_message(input)? else { return Ok(Some(Progress::Pending)) };
                // Check again, because many connections may have reached this step at the same
                // time.
                check_allowed(credentials, user)?;
                let server_final = exchange.finish(authentication(&message)?)?;
                write_message(output, [("success", true.into()), ("authentication", server_final.into())]);
                let user = user.clone();
                self.state = State::Done;
                return Ok(Some(Progress::Authenticated { user, version: Version::V1_0 }));
            }
            State::Done => return Ok(Some(Progress::Pending)),
        }
        Ok(None)
    }

    fn open(&mut self, magic: u32, output: &mut Vec<u8>) -> Result<(), HandshakeError> {
        self.state = match magic {
            magic::V0_3 => State::KeyLength(Version::V0_3),
            magic::V0_4 => State::KeyLength(Version::V0_4),
            magic::V1_0 => {
                write_message(
                    output,
                    [
                        ("success", true.into()),
                        ("max_protocol_version", 0.into()),
                        ("min_protocol_version", 0.into()),
                        ("server_version", self.server_version.clone().into()),
                    ],
                );
                State::FirstMessage
            }
            magic::V0_1 | magic::V0_2 => return Err(HandshakeError::Protobuf),
            _ => return Err(HandshakeError::UnsupportedVersion),
        };
        Ok(())
    }

    fn begin_exchange(
        &mut self,
        first: ClientFirst,
        credentials: &dyn Credentials,
        output: &mut Vec<u8>,
    ) -> Result<(), HandshakeError> {
        let user = first.user.clone();
        check_allowed(credentials, &user)?;
        let exchange = ServerExchange::begin(first, credentials.scram(&user), &self.nonce);
        write_message(output, [("success", true.into()), ("authentication", exchange.server_first().into())]);
        self.state = State::FinalMessage { user, exchange: Box::new(exchange) };
        Ok(())
    }

    fn refuse(&mut self, error: &HandshakeError, output: &mut Vec<u8>) {
        match self.state {
            State::FirstMessage | State::FinalMessage { .. } => write_message(
                output,
                [
                    ("error", error.to_string().into()),
                    ("error_code", error.code().into()),
                    ("success", false.into()),
                ],
            ),
            _ => {
                output.extend_from_slice(format!("ERROR: {error}\n").as_bytes());
                output.push(0);
            }
        }
        self.state = State::Done;
    }
}

fn client_first(message: &Map<String, Value>) -> Result<ClientFirst, HandshakeError> {
    match message.get("protocol_version").and_then(Value::as_f64) {
        None => return Err(HandshakeError::ProtocolVersionType),
        Some(0.0) => {}
        Some(_) => return Err(HandshakeError::ProtocolVersion),
    }
    match message.get("authentication_method").and_then(Value::as_str) {
        None => return Err(HandshakeError::MethodType),
        Some("SCRAM-SHA-256") => {}
        Some(_) => return Err(HandshakeError::Method),
    }
    Ok(ClientFirst::parse(authentication(message)?)?)
}

fn check_allowed(credentials: &dyn Credentials, user: &str) -> Result<(), HandshakeError> {
    credentials.refusal(user).map_or(Ok(()), Err)
}

fn authentication(message: &Map<String, Value>) -> Result<&str, HandshakeError> {
    message.get("authentication").and_then(Value::as_str).ok_or(HandshakeError::AuthenticationType)
}

fn take_u32(input: &mut &[u8]) -> Option<u32> {
    let (bytes, rest) = input.split_first_chunk::<4>()?;
    *input = rest;
    Some(u32::from_le_bytes(*bytes))
}

/// Removes a JSON object that ends with a zero byte from the input.
fn take_message(input: &mut &[u8]) -> Result<Option<Map<String, Value>>, HandshakeError> {
    let is_token = |start: &[u8]| start.windows(TOKEN_USER.len()).any(|part| part == TOKEN_USER);
    let bytes_max = if input.get(..MESSAGE_BYTES_MAX).is_some_and(is_token) {
        TOKEN_MESSAGE_BYTES_MAX
    } else {
        MESSAGE_BYTES_MAX
    };
    let window = input.get(..bytes_max).unwrap_or(input);
    let Some(end) = window.iter().position(|byte| *byte == 0) else {
        return if window.len() == bytes_max { Err(HandshakeError::MessageTooLong) } else { Ok(None) };
    };
    let (text, rest) = input.split_at_checked(end).ok_or(HandshakeError::InvalidJson)?;
    *input = rest.get(1..).unwrap_or_default();
    match serde_json::from_slice(text) {
        Ok(Value::Object(message)) => Ok(Some(message)),
        _ => Err(HandshakeError::InvalidJson),
    }
}

fn write_message<const N: usize>(output: &mut Vec<u8>, fields: [(&str, Value); N]) {
    let object: Map<String, Value> =
        fields.into_iter().map(|(name, value)| (name.to_owned(), value)).collect();
    output.extend_from_slice(Value::Object(object).to_string().as_bytes());
    output.push(0);
}
