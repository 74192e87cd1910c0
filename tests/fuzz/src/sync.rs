//! The messages between replicas and servers, and positions in change logs.

use photondb_sync::{ClientMessage, ServerMessage};
use photondb_table::{ChangePosition, MergeRules};

pub(crate) fn check(bytes: &[u8]) {
    if let Some(position) = str::from_utf8(bytes).ok().and_then(ChangePosition::parse) {
        assert_eq!(position.to_string().as_bytes(), bytes);
    }
    if let Some(message) = ServerMessage::parse(bytes) {
        let text = message.encode().expect("what was read can be written");
        assert_eq!(ServerMessage::parse(text.as_bytes()), Some(message));
    }
    let Ok(mut message) = ClientMessage::parse(bytes) else { return };
    if let ClientMessage::Push(push) = &mut message {
        let count = push.mutations.len() + push.unreadable.len();
        assert!(push.unreadable.drain(..).all(|(position, _)| position < count));
        // Without a concurrent change, a write has the result that the replica saw.
        for write in push.mutations.iter().flat_map(|mutation| &mutation.writes) {
            if let Ok(merged) = write.apply(write.old.as_ref(), &MergeRules::default(), &[]) {
                assert_eq!(merged, write.new);
            }
        }
    }
    // A follower passes it on to the leader.
    let text = message.encode().expect("what was read can be written");
    assert_eq!(ClientMessage::parse(text.as_bytes()).ok(), Some(message));
}
