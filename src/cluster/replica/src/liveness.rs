//! Messages that keep a leader in office, and elect another one.

use raft::eraftpb::MessageType;

/// The tag of the first field of an encoded message, which is its type.
const TYPE_TAG: u8 = 8;

/// Whether an encoded message is about leadership, not about changes. Such a message is small, and must not wait
/// behind large changes. Its order among the others is irrelevant.
pub fn is_about_leadership(message: &[u8]) -> bool {
    let [TYPE_TAG, kind, ..] = message else { return false };
    let kinds = [
        MessageType::MsgHeartbeat,
        MessageType::MsgHeartbeatResponse,
        MessageType::MsgRequestPreVote,
        MessageType::MsgRequestPreVoteResponse,
        MessageType::MsgRequestVote,
        MessageType::MsgRequestVoteResponse,
    ];
    kinds.iter().any(|known| *known as i32 == i32::from(*kind))
}

#[cfg(test)]
mod tests {
    use raft::eraftpb::Message;

    use super::*;
    use crate::format::encoded;

    #[test]
    fn types_are_recognised() {
        let message = |kind: MessageType| {
            encoded(&Message { msg_type: kind, from: 1, to: 2, term: 3, ..Message::default() })
        };
        for (kind, expected) in [
            (MessageType::MsgHeartbeat, true),
            (MessageType::MsgRequestPreVoteResponse, true),
            (MessageType::MsgAppend, false),
            (MessageType::MsgAppendResponse, false),
            (MessageType::MsgHup, false),
        ] {
            assert_eq!(is_about_leadership(&message(kind)), expected, "{kind:?}");
        }
        assert!(!is_about_leadership(&[]));
    }
}
