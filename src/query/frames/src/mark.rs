//! The first byte of the binary frames with which servers call procedures. No JSON text begins with one of them.

use photondb_reql::ReqlError;

use crate::frame::{Token, begin_frame, end_frame};
use crate::response::write_error;

/// What a binary frame contains. A gateway needs to read no more than this.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub enum BinaryMark {
    /// The envelope and the body of a call that can be repeated.
    ReadingCall = 1,
    /// Those of a call that may write.
    WritingCall = 2,
    /// The body of a reply. A call that fails gets the error response of a query instead, which has its reason.
    Reply = 3,
}

impl BinaryMark {
    /// The mark of a frame's body. `None` for JSON.
    #[inline]
    pub fn of(body: &[u8]) -> Option<Self> {
        let first = *body.first()?;
        [Self::ReadingCall, Self::WritingCall, Self::Reply].into_iter().find(|mark| *mark as u8 == first)
    }
}

/// Appends the reply to a call in an envelope, or an error if no frame can contain it.
pub fn write_binary_reply(token: Token, reply: &[u8], output: &mut Vec<u8>) {
    let start = begin_frame(token, output);
    output.push(BinaryMark::Reply as u8);
    output.extend_from_slice(reply);

    if !end_frame(start, output) {
        output.truncate(start);
        write_error(token, &ReqlError::resource_limit("A reply must be smaller than 4 GiB."), None, output);
    }
}
