//! Receipts: what a server remembers of a write, so that it runs the write once however often it is sent.
//!
//! A receipt is [attached](crate::Transaction::attach) to the transaction of its write, so either both are stored or neither is.

use photondb_base::TreeId;
use photondb_datum::{Datum, packed};
use photondb_storage::{Batch, Direction, Engine, KeyRange, Purpose, Snapshot, StorageError};
use twox_hash::XxHash3_128;

/// The longest time for which a receipt can be kept.
pub const RECEIPT_KEEP_MS_MAX: u64 = 31 * 24 * 3600 * 1000;

const RECEIPTS: TreeId = TreeId(10);
/// Begins the key of a receipt.
const BY_ID: u8 = 0;
/// Begins a key with the time that is [`RECEIPT_KEEP_MS_MAX`] before the end of a receipt, and then its key.
const BY_TIME: u8 = 1;
/// The length of the part of a key that names the user.
const USER_KEY_BYTES: usize = 9;
/// Maximum number of receipts that one batch removes.
const TRIMMED_MAX: usize = 2048;

/// The place for one receipt of one user.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct ReceiptKey(Vec<u8>);

impl ReceiptKey {
    /// The key for a write that the user identifies by `id`.
    pub fn new(uid: &str, id: &[u8]) -> Self {
        Self([&user_key(uid), id].concat())
    }

    /// The stored record, if there is one.
    pub fn find(&self, trees: &dyn Snapshot) -> Result<Option<Datum>, StorageError> {
        let malformed = |_| StorageError::corrupt("receipts", 0, "a record is malformed");
        trees.get(RECEIPTS, &self.0)?.map(|stored| packed::decode(stored).map_err(malformed)).transpose()
    }

    /// The number of receipts that its user has.
    pub fn count_of_user(&self, trees: &dyn Snapshot) -> Result<u64, StorageError> {
        trees.count(RECEIPTS, &KeyRange::prefix(self.0[..USER_KEY_BYTES].to_vec()))
    }

    /// The changes that store a record until a time, which may be at most [`RECEIPT_KEEP_MS_MAX`] ahead.
    pub fn store(&self, record: &Datum, until_ms: u64) -> Batch {
        let mut batch = Batch::new();
        batch.put(RECEIPTS, &self.0, packed::encode(record));
        batch.put(RECEIPTS, [&end_key(until_ms)[..], &self.0].concat(), []);
        batch
    }
}

fn user_key(uid: &str) -> Vec<u8> {
    [&[BY_ID][..], &(XxHash3_128::oneshot(uid.as_bytes()) as u64).to_be_bytes()].concat()
}

fn end_key(until_ms: u64) -> Vec<u8> {
    [&[BY_TIME][..], &until_ms.saturating_sub(RECEIPT_KEEP_MS_MAX).to_be_bytes()].concat()
}

/// Removes a batch of expired receipts. Returns whether there were any.
pub fn trim_receipts(engine: &dyn Engine, now_ms: u64) -> Result<bool, StorageError> {
    let end = end_key(now_ms);
    let prefix_bytes = end.len();
    let mut old = engine.snapshot().range(RECEIPTS, KeyRange::half_open(end_key(0), end), Direction::Forward);
    let mut batch = Batch::new();
    batch.set_purpose(Purpose::Freeing);
    for _ in 0..TRIMMED_MAX {
        let Some(key) = old.next_key()? else { break };
        batch.delete(RECEIPTS, key.get(prefix_bytes..).unwrap_or_default());
        batch.delete(RECEIPTS, key);
    }
    drop(old);
    if batch.is_empty() { Ok(false) } else { engine.commit(batch).map(|_| true) }
}

/// Removes the receipts of an erased user, which may quote rows.
pub fn erase_receipts(engine: &dyn Engine, uid: &str) -> Result<(), StorageError> {
    let mut receipts = engine.snapshot().range(RECEIPTS, KeyRange::prefix(user_key(uid)), Direction::Forward);
    loop {
        let mut batch = Batch::new();
        batch.set_purpose(Purpose::Freeing);
        for _ in 0..TRIMMED_MAX {
            let Some(key) = receipts.next_key()? else { break };
            batch.delete(RECEIPTS, key);
        }
        if batch.is_empty() {
            return Ok(());
        }
        engine.commit(batch)?;
    }
}

#[cfg(test)]
mod tests {
    use photondb_storage::MemoryEngine;

    use super::*;

    #[test]
    fn a_receipt_lasts_until_its_time_or_the_erasure_of_its_user() {
        let engine = MemoryEngine::new();
        let now = 2 * RECEIPT_KEEP_MS_MAX;
        let keys = [("ann", b"1", 10), ("ann", b"2", 20), ("bob", b"1", 20)].map(|(uid, id, keep_ms)| {
            let key = ReceiptKey::new(uid, id);
            engine.commit(key.store(&Datum::from(uid), now + keep_ms)).unwrap();
            key
        });
        let found = || keys.each_ref().map(|key| key.find(engine.snapshot().as_ref()).unwrap().is_some());
        assert_eq!(keys[0].count_of_user(engine.snapshot().as_ref()).unwrap(), 2);

        assert!(!trim_receipts(&engine, now + 10).unwrap());
        assert!(trim_receipts(&engine, now + 11).unwrap());
        assert_eq!(found(), [false, true, true]);

        erase_receipts(&engine, "bob").unwrap();
        assert_eq!(found(), [false, true, false]);

        assert!(trim_receipts(&engine, now + 21).unwrap());
        assert_eq!(engine.snapshot().trees().unwrap(), []);
    }
}
