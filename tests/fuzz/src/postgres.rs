//! The messages of PostgreSQL's clients.

use bytes::BytesMut;
use photondb_postgres_wire::{Frame, Opening, Request};
use photondb_sql_value::Error;

use crate::pieces::cuttings;

const MESSAGE_BYTES_MAX: usize = 256;
const HEADER_BYTES: usize = 5;

pub(crate) fn check(bytes: &[u8]) {
    if let Ok(Opening::Startup(startup)) = Opening::decode(bytes) {
        assert!(!startup.user.is_empty());
    }
    let [whole, single_bytes, uneven] = cuttings(bytes).map(|pieces| split(&pieces));
    assert_eq!(whole, single_bytes);
    assert_eq!(whole, uneven);
    for frame in whole.0 {
        drop(frame.clone().into_password());
        drop(frame.clone().into_sasl_start());
        if let Ok(Request::Query(text)) = frame.clone().into_request() {
            assert_eq!([text.as_bytes(), b"\0"].concat(), frame.body);
        }
    }
}

fn split(pieces: &[&[u8]]) -> (Vec<Frame>, Option<Error>) {
    let mut input = BytesMut::new();
    let mut frames = Vec::new();
    for piece in pieces {
        input.extend_from_slice(piece);
        while let Some(frame) = Frame::take(&mut input, MESSAGE_BYTES_MAX).transpose() {
            match frame {
                Ok(frame) => frames.push(frame),
                Err(error) => return (frames, Some(error)),
            }
        }
        assert!(input.len() < HEADER_BYTES + MESSAGE_BYTES_MAX);
    }
    (frames, None)
}
