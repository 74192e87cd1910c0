//! The common interface of all kinds of feeds. A union consists of several of them.

use photondb_plan::feed::{FeedRow, Wake};
use photondb_reql::ReqlError;
use photondb_table::{Budget, ReadSnapshot};

/// A feed of a single table.
pub(crate) trait Member: Send {
    /// Appends initial values within the budget. Returns `false` at the end. Called until then,
    /// before the first call of `changes`.
    fn initial(&mut self, budget: &Budget, out: &mut Vec<FeedRow>) -> Result<bool, ReqlError>;

    /// Takes a snapshot, and skips the changes that it includes.
    fn start(&self) -> Result<ReadSnapshot, ReqlError> {
        Err(ReqlError::internal("this changefeed cannot begin at a snapshot"))
    }

    /// Appends the rows of pending changes, within the budget.
    fn changes(&mut self, budget: &Budget, out: &mut Vec<FeedRow>) -> Result<(), ReqlError>;

    /// Sets the callback for new changes. It is called once after each time that there were none.
    fn on_ready(&mut self, wake: Wake);

    /// Time in microseconds until held-back changes can be read.
    fn due_in_us(&self) -> Option<u64>;

    /// Evaluates pending changes for other readers.
    fn prepare(&mut self) {}

    /// Whether `prepare` may have to read documents.
    fn prepares_by_reading(&self) -> bool {
        self.may_block()
    }

    /// Whether the next changes may have to read documents.
    fn may_block(&self) -> bool {
        false
    }
}
