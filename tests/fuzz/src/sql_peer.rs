//! The calls and answers with which servers forward SQL to their leader.

use photondb_sql_session::reencode_peer_message;

pub(crate) fn check(bytes: &[u8]) {
    for is_answer in [false, true] {
        if let Some(encoded) = reencode_peer_message(bytes, is_answer) {
            assert_eq!(reencode_peer_message(&encoded, is_answer), Some(encoded));
        }
    }
}
