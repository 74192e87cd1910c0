//! Writes of one row that a partition carries out while no thread waits for them.
//!
//! Inline work must not wait for another server. If such a write is the last step of a query, it can be left to the caller
//! instead, as a [`StagedWrite`](photondb_storage::StagedWrite) is. The query then ends as if there had been no row, and the caller
//! adds what has become of it.

use std::cell::RefCell;
use std::pin::Pin;

use crate::WriteSummary;

/// What has become of a forwarded write.
#[derive(Debug)]
pub enum Forwarded {
    /// Its group has stored, skipped or refused the row.
    Answered(Box<WriteSummary>),
    /// Nothing has changed, for example because the group has no leader. The query can run again, where it may wait.
    NotWritten,
    /// The answer is lost.
    OutcomeUnknown,
}

/// A write that is sent when it is first polled, within a Tokio runtime. Dropping it before discards it.
pub type ForwardedWrite = Pin<Box<dyn Future<Output = Forwarded> + Send>>;

/// A write that is left to the caller.
pub struct PendingWrite {
    /// Yields what has become of it.
    pub write: ForwardedWrite,
    /// Must get the summary of an answered write before the query does. Counts the row, and notes that the query has written.
    pub record: Box<dyn FnOnce(&mut WriteSummary) + Send>,
}

enum Stage {
    Closed,
    Empty,
    Filled(PendingWrite),
}

thread_local! {
    static STAGE: RefCell<Stage> = const { RefCell::new(Stage::Closed) };
}

/// Runs inline work that does not look at the result of its only write. Also returns that write, if it is for a partition.
pub fn collect_forwarded<T>(work: impl FnOnce() -> T) -> (T, Option<PendingWrite>) {
    /// Closes the stage, also after a panic.
    struct Close;
    impl Drop for Close {
        fn drop(&mut self) {
            STAGE.set(Stage::Closed);
        }
    }

    let _close = Close;
    STAGE.set(Stage::Empty);
    let result = work();
    match STAGE.replace(Stage::Closed) {
        Stage::Filled(write) => (result, Some(write)),
        Stage::Closed | Stage::Empty => (result, None),
    }
}

/// Leaves a write to the caller of [`collect_forwarded`]. Returns false if there is none, if it has a write already, or if `write`
/// returns none.
pub(crate) fn try_forward(write: impl FnOnce() -> Option<PendingWrite>) -> bool {
    if !STAGE.with_borrow(|stage| matches!(stage, Stage::Empty)) {
        return false;
    }
    let Some(write) = write() else { return false };
    STAGE.set(Stage::Filled(write));
    true
}
