//! Streams of rows that were read from shards, and the stages that process other rows.

use std::collections::VecDeque;
use std::sync::Arc;

use photondb_datum::{Array, Datum};
use photondb_plan::feed::FeedKind;
use photondb_table::{Budget, ShardStream};

use crate::environment::Environment;
use crate::error::Result;
use crate::feeds::FeedInput;
use crate::sequence::batch::Batch;
use crate::sequence::machine::{Machine, Pipeline};
use crate::sequence::open::RowStream;
use crate::sequence::replay;
use crate::sequence::row_ref::RowRef;

/// The results of a program that is executed next to the data of a shard. Only running it shows how
/// many rows a document becomes, so skipping rows has to read them.
pub(super) struct ProgramStream {
    pub(super) stream: Box<dyn ShardStream>,
}

impl RowStream for ProgramStream {
    fn is_short(&self) -> bool {
        self.stream.is_short()
    }

    fn next_batch(&mut self, budget: &Budget, out: &mut Vec<Datum>) -> Result<bool> {
        Ok(self.stream.next_batch(*budget, out)?)
    }
}

/// The unchanged documents of a shard.
pub(super) struct TableStream {
    pub(super) stream: Box<dyn ShardStream>,
}

impl RowStream for TableStream {
    fn next_batch(&mut self, budget: &Budget, out: &mut Vec<Datum>) -> Result<bool> {
        Ok(self.stream.next_batch(*budget, out)?)
    }

    fn skip(&mut self, _env: &Arc<Environment>, count: u64, _surplus: &mut Vec<Datum>) -> Result<u64> {
        Ok(self.stream.skip(count)?)
    }
}

/// Applies stages to a stream that is not a table.
pub(super) struct PipelineStream {
    source: Box<dyn RowStream>,
    /// The rows of the source, if it is an array.
    array: Option<Array>,
    machine: Machine,
    /// Rows of the source that have not been processed.
    rows: VecDeque<Datum>,
    /// Whether the source has more rows.
    more: bool,
    ended: bool,
}

impl PipelineStream {
    pub(super) fn new(source: Box<dyn RowStream>, array: Option<Array>, pipeline: Arc<Pipeline>) -> Self {
        let (machine, rows) = (Machine::new(pipeline), VecDeque::new());
        Self { source, array, machine, rows, more: true, ended: false }
    }
}

impl RowStream for PipelineStream {
    fn feed(&self) -> Option<FeedKind> {
        self.source.feed()
    }

    fn next_batch(&mut self, budget: &Budget, out: &mut Vec<Datum>) -> Result<bool> {
        if self.ended {
            return Ok(false);
        }
        if self.rows.is_empty() && self.more {
            let mut rows = Vec::from(std::mem::take(&mut self.rows));
            self.more = self.source.next_batch(budget, &mut rows)?;
            self.rows = rows.into();
        }
        let mut batch = Batch::begin(budget, out);
        while let Some(row) = self.rows.pop_front() {
            self.machine.push(RowRef::Owned(row), None, out).map_err(|error| match &self.array {
                Some(rows) => replay::first_error(self.machine.pipeline(), rows, error),
                None => error,
            })?;
            if batch.is_full(out) {
                break;
            }
            let added = self.machine.add_numbers(self.rows.make_contiguous())?;
            if added > 0 {
                self.rows.drain(..added);
            }
        }
        if self.rows.is_empty() && !self.more {
            self.ended = true;
            self.machine.finish_into(out);
        }
        Ok(!self.ended)
    }

    fn take_feeds(&mut self, inputs: &mut Vec<FeedInput>) {
        self.source.take_feeds(inputs);
    }
}
