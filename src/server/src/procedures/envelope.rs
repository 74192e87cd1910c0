//! The binary form of a call between servers: a [`BinaryMark`], the `Envelope` of `cluster.capnp`, and the request.
//!
//! The request is not a field of the envelope, so the leader takes it from the frame without a copy.

use bytes::Bytes;
use capnp::message::{Builder, HeapAllocator, ReaderOptions};
use capnp::serialize::{read_message, write_message_to_words};
use photondb_datum::Text;
use photondb_frames::BinaryMark;
use photondb_proto::cluster_capnp::envelope;
use photondb_reql::{Reason, ReqlError};

use super::Call;

/// The unit of Cap'n Proto's sizes.
const WORD_BYTES: usize = 8;
/// Room for an envelope with usual names.
const USUAL_WORDS: u32 = 16;

/// How a call has reached the leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CallForm {
    /// As Base64 within a query: from the command line, or from a server of 0.1.5 that is starting.
    Query,
    /// In a binary envelope.
    Envelope,
}

impl Call {
    /// The body of a frame with this call.
    pub fn to_envelope(&self) -> Vec<u8> {
        let mut message = Builder::new(HeapAllocator::new().first_segment_words(USUAL_WORDS));
        let mut envelope = message.init_root::<envelope::Builder<'_>>();
        envelope.set_procedure(self.procedure.as_str());
        if let Some(queue) = &self.queue {
            envelope.set_queue(queue.as_str());
        }

        [&[self.mark() as u8][..], &write_message_to_words(&message), &self.request].concat()
    }

    /// Reads the body of such a frame. Fails if it is malformed, or its request is too large.
    pub fn from_envelope(frame: &Bytes) -> Result<Self, ReqlError> {
        let malformed =
            || ReqlError::client("Expected the envelope of a call.").because(Reason::UnreadableMessage);
        let call = read(frame).map_err(|_| malformed())?;

        // The gateway has judged by the mark whether the call can be repeated.
        if BinaryMark::of(frame) != Some(call.mark()) {
            return Err(malformed());
        }
        call.check_size()?;
        Ok(call)
    }

    fn mark(&self) -> BinaryMark {
        if self.writes() { BinaryMark::WritingCall } else { BinaryMark::ReadingCall }
    }
}

fn read(frame: &Bytes) -> capnp::Result<Call> {
    let mut rest = frame.get(1..).unwrap_or_default();

    // The reader allocates the announced size, unless that exceeds this limit.
    let mut options = ReaderOptions::new();
    options.traversal_limit_in_words(Some(rest.len() / WORD_BYTES + USUAL_WORDS as usize));
    let message = read_message(&mut rest, options)?;

    let envelope = message.get_root::<envelope::Reader<'_>>()?;
    let procedure = Text::from(envelope.get_procedure()?.to_str()?);
    let queue = if envelope.has_queue() { Some(Text::from(envelope.get_queue()?.to_str()?)) } else { None };
    Ok(Call::received(procedure, queue, frame.slice_ref(rest)))
}

#[cfg(test)]
mod tests {
    use photondb_reql::ErrorKind;

    use super::*;
    use crate::procedures::CALL_BYTES_MAX;

    #[test]
    fn calls_are_read_as_written() {
        for request in [Bytes::new(), Bytes::from_static(b"\0\xff\"noreply")] {
            let writing = |queue: &str| Call::writing("p", queue.into(), request.clone());
            for call in [Call::at_leader("p", request.clone()), writing(""), writing(&"q\0".repeat(500))] {
                assert_eq!(Call::from_envelope(&call.to_envelope().into()), Ok(call));
            }
        }
    }

    #[test]
    fn malformed_and_large_envelopes_are_refused() {
        let refusal = |frame: Vec<u8>| Call::from_envelope(&frame.into()).expect_err("refused");
        let mut write = Call::writing("p", "q".into(), Bytes::new()).to_envelope();
        for length in 0..write.len() {
            assert_eq!(refusal(write[..length].to_vec()).reason, Reason::UnreadableMessage);
        }
        write[0] = BinaryMark::ReadingCall as u8;
        assert_eq!(refusal(write).reason, Reason::UnreadableMessage);

        let large = Call::at_leader("p", vec![0; CALL_BYTES_MAX + 1].into());
        assert_eq!(refusal(large.to_envelope()).kind, ErrorKind::ResourceLimit);
    }
}
