//! The numbers of identity columns.
//!
//! Numbers are reserved in blocks, outside of any transaction. A reservation precedes its rows in the log, so no recovered row
//! has a number that is handed out again.

use std::ops::Range;

use parking_lot::Mutex;
use photondb_base::{TreeId, inline_budget};
use photondb_datum::{Datum, Object, Text, packed};
use photondb_storage::{Batch, Engine, StorageError};
use rustc_hash::FxHashMap;

use crate::error::TableError;
use crate::limits::IDENTITY_BLOCK_NUMBERS;

/// Has a record for each table with identities, by the tree of its documents: the first free number of each column.
const SEQUENCES: TreeId = TreeId(5);

/// Removes the sequences of the table whose documents are in a tree.
pub fn delete_sequences(batch: &mut Batch, documents: TreeId) {
    batch.delete(SEQUENCES, documents.0.to_be_bytes());
}

/// The reserved numbers of a table that have not been used, by column.
#[derive(Default)]
pub(crate) struct Sequences(Mutex<FxHashMap<Text, Range<u64>>>);

impl Sequences {
    /// Takes the next number of a column, which is at least `start`.
    pub(crate) fn next(
        &self,
        engine: &dyn Engine,
        documents: TreeId,
        column: &Text,
        start: u64,
    ) -> Result<u64, TableError> {
        // Inline work may begin again, and would then skip numbers.
        inline_budget::before_waiting().map_err(StorageError::from)?;
        let mut blocks = self.0.lock();
        let block = blocks.entry(column.clone()).or_default();
        block.start = block.start.max(start);
        if block.is_empty() {
            *block = reserve(engine, documents, column, start, IDENTITY_BLOCK_NUMBERS)?;
        }
        block.start += 1;
        Ok(block.start - 1)
    }

    /// Makes sure that no number below `start` is handed out any more.
    pub(super) fn skip_to(
        &self,
        engine: &dyn Engine,
        documents: TreeId,
        column: &Text,
        start: u64,
    ) -> Result<(), TableError> {
        let mut blocks = self.0.lock();
        let block = blocks.entry(column.clone()).or_default();
        block.start = block.start.max(start);
        if block.is_empty() {
            *block = reserve(engine, documents, column, start, 0)?;
        }
        Ok(())
    }
}

/// Reserves the next free numbers from `start` on.
fn reserve(
    engine: &dyn Engine,
    documents: TreeId,
    column: &Text,
    start: u64,
    count: u64,
) -> Result<Range<u64>, TableError> {
    let key = documents.0.to_be_bytes();
    let stored = engine.snapshot().get(SEQUENCES, &key)?.map(packed::decode).transpose()?;
    let record = stored.and_then(|record| record.as_object().cloned()).unwrap_or_else(Object::empty);
    let free = record.get(column).and_then(|free| free.as_number()).unwrap_or_default() as u64;
    let first = free.max(start);
    let record = record.with(column.clone(), Datum::Number((first + count) as f64));
    let mut batch = Batch::new();
    batch.put(SEQUENCES, key, packed::encode(&Datum::Object(record)));
    engine.commit(batch)?;
    Ok(first..first + count)
}
