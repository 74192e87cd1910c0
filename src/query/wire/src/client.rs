//! The client's side of the handshake, for protocol version 1.0.

use photondb_scram::{ClientExchange, NONCE_BYTES, ScramError};
use serde_json::{Map, Value, json};

use crate::handshake::MESSAGE_BYTES_MAX;
use crate::magic;

/// Why a handshake failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ClientHandshakeError {
    /// The server refused the connection.
    #[error("{message}")]
    Refused {
        /// The message of the server.
        message: String,
        /// The error code. 10 to 20 are authentication errors.
        code: i64,
    },
    /// The server sent an invalid response.
    #[error("the server's response is invalid: {0}")]
    Malformed(String),
    /// The server sent an invalid SCRAM message.
    #[error("the server could not be authenticated: {0}")]
    Scram(#[from] ScramError),
    /// The server could not prove that it knows the password.
    #[error("the server does not know the password")]
    ServerNotAuthentic,
}

enum State {
    Version,
    ServerFirst(ClientExchange),
    ServerFinal(String),
    Done,
}

/// The handshake of a connection.
pub struct ClientHandshake {
    state: State,
    user: String,
    password: String,
    nonce: [u8; NONCE_BYTES],
}

impl ClientHandshake {
    /// Starts the handshake and appends the first message to `output`. `nonce` must contain new
    /// random bytes.
    pub fn begin(
        user: impl Into<String>,
        password: impl Into<String>,
        nonce: [u8; NONCE_BYTES],
        output: &mut Vec<u8>,
    ) -> Self {
        output.extend_from_slice(&magic::V1_0.to_le_bytes());
        Self { state: State::Version, user: user.into(), password: password.into(), nonce }
    }

    /// Processes complete messages at the start of `input`, and appends responses to `output`.
    /// Returns `true` when the connection is ready for queries.
    pub fn advance(&mut self, input: &mut &[u8], output: &mut Vec<u8>) -> Result<bool, ClientHandshakeError> {
        loop {
            if matches!(self.state, State::Done) {
                return Ok(true);
            }
            let Some(message) = take_message(input)? else { return Ok(false) };
            self.step(&message, output)?;
        }
    }

    fn step(
        &mut self,
        message: &Map<String, Value>,
        output: &mut Vec<u8>,
    ) -> Result<(), ClientHandshakeError> {
        match &self.state {
            State::Version => {
                let number = |name| message.get(name).and_then(Value::as_i64).unwrap_or(0);
                if number("min_protocol_version") > 0 {
                    return Err(ClientHandshakeError::Malformed("it only supports newer versions".into()));
                }
                let exchange = ClientExchange::begin(&self.user, &self.password, &self.nonce);
                write_message(
                    output,
                    &json!({
                        "protocol_version": 0,
                        "authentication_method": "SCRAM-SHA-256",
                        "authentication": exchange.client_first(),
                    }),
                );
                self.state = State::ServerFirst(exchange);
            }
            State::ServerFirst(exchange) => {
                let (client_final, expected) = exchange.finish(authentication(message)?)?;
                write_message(output, &json!({ "authentication": client_final }));
                self.state = State::ServerFinal(expected);
            }
            State::ServerFinal(expected) => {
                if authentication(message)? != expected {
                    return Err(ClientHandshakeError::ServerNotAuthentic);
                }
                self.state = State::Done;
            }
            State::Done => {}
        }
        Ok(())
    }
}

fn authentication(message: &Map<String, Value>) -> Result<&str, ClientHandshakeError> {
    message
        .get("authentication")
        .and_then(Value::as_str)
        .ok_or_else(|| ClientHandshakeError::Malformed("it sent no `authentication`".into()))
}

fn take_message(input: &mut &[u8]) -> Result<Option<Map<String, Value>>, ClientHandshakeError> {
    let window = input.get(..MESSAGE_BYTES_MAX).unwrap_or(input);
    let Some(end) = window.iter().position(|byte| *byte == 0) else {
        return if window.len() == MESSAGE_BYTES_MAX {
            Err(ClientHandshakeError::Malformed("it does not end".into()))
        } else {
            Ok(None)
        };
    };
    let (text, rest) = input.split_at_checked(end).unwrap_or((input, &[]));
    *input = rest.get(1..).unwrap_or_default();
    let Ok(Value::Object(message)) = serde_json::from_slice(text) else {
        // Servers that do not support this version respond with plain text.
        let message = String::from_utf8_lossy(text).trim_end().to_owned();
        return Err(ClientHandshakeError::Refused { message, code: -1 });
    };
    if message.get("success").and_then(Value::as_bool) != Some(true) {
        let text = message.get("error").and_then(Value::as_str).unwrap_or("refused").to_owned();
        let code = message.get("error_code").and_then(Value::as_i64).unwrap_or(-1);
        return Err(ClientHandshakeError::Refused { message: text, code });
    }
    Ok(Some(message))
}

fn write_message(output: &mut Vec<u8>, message: &Value) {
    output.extend_from_slice(message.to_string().as_bytes());
    output.push(0);
}
