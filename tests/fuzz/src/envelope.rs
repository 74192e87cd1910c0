//! The envelopes in which servers pass calls to their leader.

use bytes::Bytes;
use photondb_server::procedures::Call;

pub(crate) fn check(bytes: &[u8]) {
    if let Ok(call) = Call::from_envelope(&Bytes::copy_from_slice(bytes)) {
        assert_eq!(Call::from_envelope(&call.to_envelope().into()), Ok(call));
    }
}
