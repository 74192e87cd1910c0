//! Messages between the Raft groups of partitioned tables. They share the connections and packets of the root's messages.

use bytes::Bytes;

use crate::delivery::Subject;
use crate::mesh::Mesh;

/// No message of the root begins with this byte, because Protocol Buffers have no field 0.
const MARK: u8 = 0;
/// The mark, and the numbers of the sender and the receiver.
const HEAD_BYTES: usize = 17;

impl Mesh {
    /// Sends a message from one member to another. It may be lost.
    pub fn send_for_groups(&self, from: u64, to: u64, subject: Subject, message: &[u8]) {
        self.enqueue(
            to,
            subject,
            vec![[&[MARK][..], &from.to_be_bytes(), &to.to_be_bytes(), message].concat().into()],
        );
    }

    /// Passes such a message on to the host. Returns false for any other.
    pub(crate) fn receive_for_groups(&self, message: &Bytes) -> bool {
        let Some((&MARK, rest)) = message.split_first() else { return false };
        if let ([from, to, ..], Some(host)) = (rest.as_chunks().0, self.host()) {
            host.handle_group_message(
                u64::from_be_bytes(*from),
                u64::from_be_bytes(*to),
                message.slice(HEAD_BYTES..),
            );
        }
        true
    }
}
