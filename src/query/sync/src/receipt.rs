//! Receipts: the stored answers with which a server runs each mutation once.

use photondb_base::TreeId;
use photondb_datum::packed;
use photondb_storage::{Batch, Direction, Engine, KeyRange, Purpose, Snapshot, StorageError};
use twox_hash::XxHash3_128;

use crate::limits::{RECEIPT_KEEP_MS, REPEAT_AGE_MS_MAX};
use crate::mutation::{Answer, RejectionKind, describe_answer, read_answer};

const RECEIPTS: TreeId = TreeId(10);
/// Begins the key of a receipt.
const BY_ID: u8 = 0;
/// Begins a key with the time of a receipt, and then its key.
const BY_TIME: u8 = 1;
/// Maximum number of receipts that one batch removes.
const TRIMMED_MAX: usize = 2048;

/// The place for the answer to one mutation of one user.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub struct Receipt(Vec<u8>);

impl Receipt {
    /// The receipt of a mutation.
    pub fn of(uid: &str, mutation: u128) -> Self {
        Self([&user_key(uid)[..], &mutation.to_be_bytes()].concat())
    }

    /// The answer for a mutation that must not run again. It was first sent `age_ms` ago.
    pub fn find(&self, trees: &dyn Snapshot, age_ms: u64) -> Result<Option<Answer>, StorageError> {
        let Some(stored) = trees.get(RECEIPTS, &self.0)? else {
            let message = "The write was first sent to another server, or more than 30 days ago. It may have been applied.";
            return Ok((age_ms > REPEAT_AGE_MS_MAX).then(|| Err(RejectionKind::OutcomeUnknown.with(message))));
        };
        let answer = packed::decode(stored).ok().and_then(|record| read_answer(&record));
        answer.map(Some).ok_or_else(|| StorageError::corrupt("receipts", 0, "an answer is malformed"))
    }

    /// Stores an answer. The batch belongs into the transaction that has found none.
    pub fn store(&self, answer: &Answer, now_ms: u64) -> Batch {
        let mut batch = Batch::new();
        batch.put(RECEIPTS, &self.0, packed::encode(&describe_answer(answer)));
        batch.put(RECEIPTS, [&time_key(now_ms)[..], &self.0].concat(), []);
        batch
    }
}

fn user_key(uid: &str) -> Vec<u8> {
    [&[BY_ID][..], &(XxHash3_128::oneshot(uid.as_bytes()) as u64).to_be_bytes()].concat()
}

fn time_key(time_ms: u64) -> Vec<u8> {
    [&[BY_TIME][..], &time_ms.to_be_bytes()].concat()
}

/// Removes a batch of old receipts. Returns whether there were any.
pub fn trim_receipts(engine: &dyn Engine, now_ms: u64) -> Result<bool, StorageError> {
    let end = time_key(now_ms.saturating_sub(RECEIPT_KEEP_MS));
    let prefix_bytes = end.len();
    let mut old =
        engine.snapshot().range(RECEIPTS, KeyRange::half_open(time_key(0), end), Direction::Forward);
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

/// Removes the receipts of an erased user, whose rejections may quote rows.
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
    fn an_answer_is_repeated_to_its_user_until_it_becomes_unknown() {
        let engine = MemoryEngine::new();
        let answer = Err(RejectionKind::Denied.with("No."));
        engine.commit(Receipt::of("ann", 7).store(&answer, 5)).unwrap();
        let find = |uid, age_ms| Receipt::of(uid, 7).find(engine.snapshot().as_ref(), age_ms).unwrap();
        engine.commit(Receipt::of("bob", 8).store(&answer, 5)).unwrap();
        erase_receipts(&engine, "bob").unwrap();
        assert_eq!(Receipt::of("bob", 8).find(engine.snapshot().as_ref(), 0).unwrap(), None);
        assert_eq!(find("bob", REPEAT_AGE_MS_MAX), None);
        assert!(!trim_receipts(&engine, RECEIPT_KEEP_MS).unwrap());
        assert_eq!(find("ann", RECEIPT_KEEP_MS), Some(answer));
        assert!(trim_receipts(&engine, RECEIPT_KEEP_MS + 6).unwrap());
        assert_eq!(find("ann", RECEIPT_KEEP_MS).unwrap().unwrap_err().kind, RejectionKind::OutcomeUnknown);
        assert_eq!(engine.snapshot().trees().unwrap(), []);
    }
}
