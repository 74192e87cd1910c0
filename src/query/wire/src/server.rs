//! The server's side of a connection: processes received bytes into events, and produces responses.

use bytes::{Buf, BytesMut};
use photondb_base::limits::QUERY_BYTES_MAX;
use photondb_frames::{Frame, FrameTooLarge, HEADER_BYTES, Version, take_frame, write_error};
use photondb_reql::ReqlError;
use photondb_scram::NONCE_BYTES;

use crate::handshake::{Credentials, Handshake, HandshakeError, Progress};

/// A query above the limit is received completely before it is refused, because a client that is
/// still sending when the connection closes gets a broken pipe instead of the error. Longer queries
/// than this are refused immediately.
const DISCARDED_BYTES_MAX: u32 = 1024 * 1024 * 1024;

/// An event on a connection.
#[derive(Debug, PartialEq, Eq)]
pub enum Event {
    /// The user is logged in.
    Authenticated {
        /// The name of the user.
        user: String,
        /// The protocol version. Before 0.4, queries must be answered one at a time.
        version: Version,
    },
    /// A frame with a query, or with a request to continue or stop one.
    Query(Frame),
    /// The handshake failed. Send the output and close the connection.
    Refused(HandshakeError),
    /// A frame was too long. Send the output and close the connection.
    TooLarge,
}

enum State {
    Handshake(Box<Handshake>),
    Open,
    /// Receiving the rest of a query that is too long.
    Refusing {
        error: FrameTooLarge,
        bytes_left: usize,
    },
    Closed,
}

/// The protocol state of a connection.
pub struct ServerProtocol {
    state: State,
    input: BytesMut,
    query_bytes_max: usize,
}

impl ServerProtocol {
    /// A new connection. `nonce` must contain new random bytes.
    pub fn new(server_version: impl Into<String>, nonce: [u8; NONCE_BYTES]) -> Self {
        Self {
            state: State::Handshake(Box::new(Handshake::new(server_version, nonce))),
            input: BytesMut::new(),
            // RethinkDB refuses queries of exactly this length, too.
            query_bytes_max: QUERY_BYTES_MAX - 1,
        }
    }

    /// Starts without a handshake, because the client has logged in already.
    #[must_use]
    pub fn logged_in(mut self) -> Self {
        self.state = State::Open;
        self
    }

    /// Sets another limit for the length of a query, in bytes.
    #[must_use]
    pub fn with_query_bytes_max(mut self, query_bytes_max: usize) -> Self {
        self.query_bytes_max = query_bytes_max;
        self
    }

    /// Adds received bytes.
    pub fn receive(&mut self, bytes: &[u8]) {
        self.input.extend_from_slice(bytes);
    }

    /// The input buffer, so that a socket can append to it directly.
    pub fn input(&mut self) -> &mut BytesMut {
        &mut self.input
    }

    /// Whether the connection has ended.
    pub fn is_closed(&self) -> bool {
        matches!(self.state, State::Closed)
    }

    /// The next event. `None` if more bytes are needed. Responses that the protocol creates itself
    /// are appended to `output`.
    pub fn next_event(&mut self, credentials: &dyn Credentials, output: &mut Vec<u8>) -> Option<Event> {
        match &mut self.state {
            State::Handshake(handshake) => {
                let mut rest: &[u8] = &self.input;
                let progress = handshake.advance(&mut rest, credentials, output);
                let taken = self.input.len() - rest.len();
                drop(self.input.split_to(taken));
                match progress {
                    Progress::Pending => None,
                    Progress::Authenticated { user, version } => {
                        self.state = State::Open;
                        Some(Event::Authenticated { user, version })
                    }
                    Progress::Refused(error) => {
                        self.close();
                        Some(Event::Refused(error))
                    }
                }
            }
            State::Open => match take_frame(&mut self.input, self.query_bytes_max) {
                Ok(frame) => frame.map(Event::Query),
                Err(error) if error.size < DISCARDED_BYTES_MAX => {
                    self.state = State::Refusing { error, bytes_left: HEADER_BYTES + error.size as usize };
                    self.next_event(credentials, output)
                }
                Err(error) => Some(self.refuse(&error, output)),
            },
            State::Refusing { error, bytes_left } => {
                let discarded = self.input.len().min(*bytes_left);
                self.input.advance(discarded);
                *bytes_left -= discarded;
                let error = *error;
                (*bytes_left == 0).then(|| self.refuse(&error, output))
            }
            State::Closed => {
                self.input.clear();
                None
            }
        }
    }

    fn refuse(&mut self, error: &FrameTooLarge, output: &mut Vec<u8>) -> Event {
        write_error(error.token, &ReqlError::client(error.to_string()), None, output);
        self.close();
        Event::TooLarge
    }

    fn close(&mut self) {
        self.state = State::Closed;
        self.input = BytesMut::new();
    }
}
