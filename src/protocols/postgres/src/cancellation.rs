//! The keys with which a client cancels its statement through a second connection.

use std::collections::HashMap;

use parking_lot::Mutex;
use photondb_server::auth::random_bytes;
use photondb_sql_session::Canceller;

#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct CancelKey {
    pub(crate) process_id: i32,
    pub(crate) secret: i32,
}

/// The sessions of a port.
#[derive(Default)]
pub(crate) struct CancelKeys(Mutex<HashMap<CancelKey, Canceller>>);

/// Keeps a key valid.
pub(crate) struct Registration<'a> {
    keys: &'a CancelKeys,
    pub(crate) key: CancelKey,
}

impl CancelKeys {
    pub(crate) fn register(&self, process_id: i32, canceller: Canceller) -> Registration<'_> {
        let key = CancelKey { process_id, secret: i32::from_be_bytes(random_bytes()) };
        self.0.lock().insert(key, canceller);
        Registration { keys: self, key }
    }

    /// Does nothing for a wrong key.
    pub(crate) fn cancel(&self, key: CancelKey) {
        if let Some(canceller) = self.0.lock().get(&key) {
            canceller.cancel();
        }
    }
}

impl Drop for Registration<'_> {
    fn drop(&mut self) {
        self.keys.0.lock().remove(&self.key);
    }
}
