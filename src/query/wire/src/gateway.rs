//! What a gateway needs to know about the frames that it passes on. A gateway keeps the connections of
//! clients while the leader of a cluster changes.

use bytes::Bytes;
use photondb_frames::{Frame, ResponseType, Token, write_frame};

use crate::handshake::MESSAGE_BYTES_MAX;
use crate::magic;

/// A message from a server to a gateway. It is a frame like the responses to the client, whose text always
/// begins with a brace.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Notice {
    /// The server's part of a handshake, for the client.
    Handshake(Bytes),
    /// The client is logged in. The gateway can present the ticket to another server instead of a password.
    LoggedIn(Bytes),
    /// The ticket is not accepted, or the login has ended, for this reason.
    Refused(Bytes),
    /// Another server will lead soon. This one still answers the queries that it has received.
    Leaving,
}

impl Notice {
    /// Appends the message to `output`.
    pub fn write(&self, output: &mut Vec<u8>) {
        self.write_as(Token(0), output);
    }

    /// Like [`Notice::write`], with a token that tells newer gateways something more.
    pub fn write_as(&self, token: Token, output: &mut Vec<u8>) {
        let (mark, content): (u8, &[u8]) = match self {
            Self::Handshake(bytes) => (b'H', bytes),
            Self::LoggedIn(ticket) => (b'T', ticket),
            Self::Refused(reason) => (b'R', reason),
            Self::Leaving => (b'L', &[]),
        };
        write_frame(token, &[&[mark], content].concat(), output);
    }

    /// Reads a message. `None` if the frame is a response to the client.
    pub fn of(frame: &Frame) -> Option<Self> {
        let content = || frame.body.slice(1..);
        match frame.body.first()? {
            b'H' => Some(Self::Handshake(content())),
            b'T' => Some(Self::LoggedIn(content())),
            b'R' => Some(Self::Refused(content())),
            b'L' => Some(Self::Leaving),
            _ => None,
        }
    }
}

/// What a client asks for with a frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RequestKind {
    /// The next rows of a query.
    Continue,
    /// The end of a query.
    Stop,
    /// An answer when all queries with `noreply` have ended.
    NoreplyWait,
    /// A new query, or a malformed one.
    Other,
}

impl RequestKind {
    /// Reads the number at the beginning of a request: `[2]`.
    pub fn of(body: &[u8]) -> Self {
        let mut significant = body.iter().filter(|byte| !byte.is_ascii_whitespace());
        match (significant.next(), significant.next(), significant.next()) {
            (Some(b'['), Some(number), Some(b',' | b']')) => match number {
                b'2' => Self::Continue,
                b'3' => Self::Stop,
                b'4' => Self::NoreplyWait,
                _ => Self::Other,
            },
            _ => Self::Other,
        }
    }
}

/// The beginning of a response, as [`ResponseWriter`](crate::ResponseWriter) writes it.
const RESPONSE_START: &[u8] = b"{\"t\":";
/// The type of a runtime error, and the beginning of its code.
const RUNTIME_ERROR: &[u8] = b"18,\"e\":";
/// The list of notes before its first number.
const NOTES: &[u8] = b"\"n\":[";
/// Maximum length of the list of notes.
const NOTES_BYTES_MAX: usize = 32;

/// The type of a response of this server.
pub fn response_type(body: &[u8]) -> Option<ResponseType> {
    let rest = body.strip_prefix(RESPONSE_START)?;
    let digits = rest.iter().take(3).take_while(|byte| byte.is_ascii_digit());
    ResponseType::from_number(
        digits.fold(0, |number: u8, digit| number.saturating_mul(10).saturating_add(digit - b'0')),
    )
}

/// The code of a runtime error. `None` for all other responses.
pub fn error_code(body: &[u8]) -> Option<u32> {
    let rest = body.strip_prefix(RESPONSE_START)?.strip_prefix(RUNTIME_ERROR)?;
    let digits = rest.iter().take_while(|byte| byte.is_ascii_digit());
    Some(digits.fold(0, |code: u32, digit| code.saturating_mul(10).saturating_add(u32::from(digit - b'0'))))
}

/// Whether a response of this server contains rows of a changefeed.
pub fn is_of_feed(body: &[u8]) -> bool {
    let end = body.get(body.len().saturating_sub(NOTES_BYTES_MAX)..).unwrap_or_default();
    let notes = end.windows(NOTES.len()).rposition(|bytes| bytes == NOTES);
    let first = notes.and_then(|start| end.get(start + NOTES.len()));
    first.is_some_and(u8::is_ascii_digit)
}

/// The length of the client's part of a handshake at the beginning of `input`. `None` if it is incomplete,
/// or if the server will refuse it.
pub fn handshake_length(input: &[u8]) -> Option<usize> {
    let (version, rest) = input.split_first_chunk::<4>()?;
    let length = match u32::from_le_bytes(*version) {
        magic::V0_3 | magic::V0_4 => {
            let (key_length, _) = rest.split_first_chunk::<4>()?;
            let key_length = u32::from_le_bytes(*key_length) as usize;
            if key_length > MESSAGE_BYTES_MAX {
                return None;
            }
            // The length of the key, the key, and the number of the protocol.
            4 + 4 + key_length + 4
        }
        magic::V1_0 => {
            let mut ends = rest.iter().enumerate().filter(|(_, byte)| **byte == 0);
            4 + ends.nth(1)?.0 + 1
        }
        _ => return None,
    };
    (length <= input.len()).then_some(length)
}

/// Whether a part of a server's handshake refuses the client.
pub fn is_refusal(answer: &[u8]) -> bool {
    answer.split(|byte| *byte == 0).any(|part| match part {
        [b'{', ..] => serde_json::from_slice::<serde_json::Value>(part)
            .is_ok_and(|fields| fields.get("success") == Some(&false.into())),
        // The older versions of the protocol have one word for success.
        b"" | b"SUCCESS" => false,
        _ => true,
    })
}

#[cfg(test)]
mod tests {
    use bytes::BytesMut;
    use photondb_datum::Datum;
    use photondb_frames::{ResponseNote, ResponseWriter, take_frame, write_atom, write_error};
    use photondb_reql::ReqlError;

    use super::*;

    fn body(bytes: &[u8]) -> Bytes {
        take_frame(&mut BytesMut::from(bytes), 1000).expect("small").expect("whole").body
    }

    #[test]
    fn notices_differ_from_responses() {
        let text = Bytes::from_static(b"{x");
        let notices = [
            Notice::Handshake(text.clone()),
            Notice::LoggedIn(text.clone()),
            Notice::Refused(text),
            Notice::Leaving,
        ];
        for notice in notices {
            let mut bytes = Vec::new();
            notice.write(&mut bytes);
            assert_eq!(Notice::of(&Frame { token: Token(0), body: body(&bytes) }), Some(notice));
        }
        let mut bytes = Vec::new();
        write_atom(Token(0), &Datum::string("H"), None, &mut bytes);
        assert_eq!(Notice::of(&Frame { token: Token(0), body: body(&bytes) }), None);
    }

    #[test]
    fn requests() {
        for (text, kind) in [
            ("[2]", RequestKind::Continue),
            (" [ 3 ]", RequestKind::Stop),
            ("[4,{}]", RequestKind::NoreplyWait),
            ("[1,[39,[]],{}]", RequestKind::Other),
            ("[20]", RequestKind::Other),
            ("[2", RequestKind::Other),
            ("", RequestKind::Other),
        ] {
            assert_eq!(RequestKind::of(text.as_bytes()), kind, "{text}");
        }
    }

    #[test]
    fn responses() {
        let write = |kind, notes: &[ResponseNote]| {
            let mut bytes = Vec::new();
            let mut response = ResponseWriter::begin(Token(1), kind, &mut bytes);
            response.row(&Datum::string("\"n\":[1]")).expect("text");
            response.finish(Some(notes), None);
            body(&bytes)
        };
        let rows = write(ResponseType::SuccessPartial, &[]);
        assert_eq!((response_type(&rows), is_of_feed(&rows)), (Some(ResponseType::SuccessPartial), false));
        let feed =
            write(ResponseType::SuccessPartial, &[ResponseNote::AtomFeed, ResponseNote::IncludesStates]);
        assert!(is_of_feed(&feed));
        let mut bytes = Vec::new();
        write_error(Token(1), &ReqlError::compile("x"), None, &mut bytes);
        let error = body(&bytes);
        assert_eq!((response_type(&error), error_code(&error)), (Some(ResponseType::CompileError), None));
        bytes.clear();
        write_error(Token(1), &ReqlError::op_failed("x"), None, &mut bytes);
        assert_eq!(error_code(&body(&bytes)), Some(4_100_000));
        assert_eq!(response_type(b"{}"), None);
    }

    #[test]
    fn handshakes_end_before_the_first_query() {
        let old = [
            &magic::V0_4.to_le_bytes()[..],
            &3u32.to_le_bytes(),
            b"key",
            &magic::PROTOCOL_JSON.to_le_bytes(),
        ];
        let new = [&magic::V1_0.to_le_bytes()[..], b"{\"a\":1}\0", b"{}\0"];
        for parts in [&old[..], &new] {
            let mut bytes = parts.concat();
            let length = bytes.len();
            for missing in 1..=length {
                assert_eq!(handshake_length(&bytes[..length - missing]), None);
            }
            bytes.extend_from_slice(b"\0\0query\0");
            assert_eq!(handshake_length(&bytes), Some(length));
        }
        assert_eq!(handshake_length(b"GET / HTTP/1.1\0\0\0"), None);
        let endless = [&magic::V0_3.to_le_bytes()[..], &u32::MAX.to_le_bytes(), b"key"].concat();
        assert_eq!(handshake_length(&endless), None);
    }
}
