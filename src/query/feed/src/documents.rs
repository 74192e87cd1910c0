//! A feed of documents: a single one, a range, some keys, or the whole table, by primary key or by
//! the values of an index.

use photondb_plan::feed::{FeedRow, Wake};
use photondb_reql::ReqlError;
use photondb_table::{Budget, ReadSnapshot};

use crate::hub::Reader;
use crate::initial::Initial;
use crate::member::Member;
use crate::reading::Reading;

/// A feed of documents.
pub(crate) struct DocumentsFeed {
    reader: Reader,
    initial: Option<Box<Initial>>,
    reading: Reading,
}

impl DocumentsFeed {
    /// A feed that begins with initial values, or with the next change.
    pub(crate) fn new(reader: Reader, initial: Option<Initial>) -> Self {
        Self { reader, initial: initial.map(Box::new), reading: Reading::default() }
    }
}

impl Member for DocumentsFeed {
    fn initial(&mut self, budget: &Budget, out: &mut Vec<FeedRow>) -> Result<bool, ReqlError> {
        let Some(initial) = &mut self.initial else { return Ok(false) };
        let mut rows = Vec::new();
        let more = initial.next_batch(&self.reader, budget, &mut rows)?;
        out.extend(rows.into_iter().map(FeedRow::Own));
        if !more {
            self.initial = None;
        }
        Ok(more)
    }

    fn start(&self) -> Result<ReadSnapshot, ReqlError> {
        self.reader.start()
    }

    fn changes(&mut self, budget: &Budget, out: &mut Vec<FeedRow>) -> Result<(), ReqlError> {
        self.reading.next_rows(self.reader.channel(), self.reader.id(), budget, out)
    }

    fn on_ready(&mut self, wake: Wake) {
        self.reader.on_ready(wake);
    }

    fn due_in_us(&self) -> Option<u64> {
        self.reader.due_in_us()
    }

    fn prepare(&mut self) {
        self.reader.prepare();
    }

    fn may_block(&self) -> bool {
        self.reader.channel().is_far_behind(self.reader.id())
    }

    fn prepares_by_reading(&self) -> bool {
        false
    }
}
