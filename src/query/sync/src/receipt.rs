//! The receipts with which a server runs each mutation once.

use photondb_storage::{Batch, Durability, Snapshot, StorageError};
use photondb_table::{RECEIPT_KEEP_MS_MAX, ReceiptKey, Transaction};

use crate::limits::REPEAT_AGE_MS_MAX;
use crate::mutation::{Answer, RejectionKind, describe_answer, read_answer};

// The rest allows for wrong clocks.
const _: () = assert!(REPEAT_AGE_MS_MAX < RECEIPT_KEEP_MS_MAX);

/// The place for the answer to one mutation of one user.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub struct Receipt(ReceiptKey);

impl Receipt {
    /// The receipt of a mutation.
    pub fn of(uid: &str, mutation: u128) -> Self {
        Self(ReceiptKey::new(uid, &mutation.to_be_bytes()))
    }

    /// The answer for a mutation that must not run again. It was first sent `age_ms` ago.
    pub fn find(&self, trees: &dyn Snapshot, age_ms: u64) -> Result<Option<Answer>, StorageError> {
        let Some(record) = self.0.find(trees)? else {
            let message = "The write was first sent to another server, or more than 30 days ago. It may have been applied.";
            return Ok((age_ms > REPEAT_AGE_MS_MAX).then(|| Err(RejectionKind::OutcomeUnknown.with(message))));
        };
        read_answer(&record)
            .map(Some)
            .ok_or_else(|| StorageError::corrupt("receipts", 0, "an answer is malformed"))
    }

    /// Stores an answer with the transaction that has found none.
    pub fn attach(self, transaction: &Transaction, answer: &Answer, now_ms: u64) {
        transaction.attach(self.0, &describe_answer(answer), now_ms + RECEIPT_KEEP_MS_MAX, Durability::Hard);
    }

    /// The same as changes, for a server that has no transactions.
    pub fn store(&self, answer: &Answer, now_ms: u64) -> Batch {
        self.0.store(&describe_answer(answer), now_ms + RECEIPT_KEEP_MS_MAX)
    }
}

#[cfg(test)]
mod tests {
    use photondb_storage::{Engine, MemoryEngine};
    use photondb_table::trim_receipts;

    use super::*;

    #[test]
    fn an_answer_is_repeated_to_its_user_until_it_becomes_unknown() {
        let engine = MemoryEngine::new();
        let answer = Err(RejectionKind::Denied.with("No."));
        engine.commit(Receipt::of("ann", 7).store(&answer, 5)).unwrap();
        let find = |uid, age_ms| Receipt::of(uid, 7).find(engine.snapshot().as_ref(), age_ms).unwrap();
        assert_eq!(find("bob", REPEAT_AGE_MS_MAX), None);

        assert!(!trim_receipts(&engine, RECEIPT_KEEP_MS_MAX).unwrap());
        assert_eq!(find("ann", RECEIPT_KEEP_MS_MAX), Some(answer));

        assert!(trim_receipts(&engine, RECEIPT_KEEP_MS_MAX + 6).unwrap());
        assert_eq!(
            find("ann", RECEIPT_KEEP_MS_MAX).unwrap().unwrap_err().kind,
            RejectionKind::OutcomeUnknown
        );
    }
}
