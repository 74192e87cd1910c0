//! The numbers of identity columns.
//!
//! Numbers are reserved in blocks, outside of any transaction. A reservation precedes its rows in the log, so no recovered row
//! has a number that is handed out again.

use std::cell::RefCell;
use std::ops::Range;

use parking_lot::Mutex;
use photondb_base::{TableId, TreeId, inline_budget};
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

/// A number that an identity column has given to a row, with its table and column.
pub type DrawnIdentity = (TableId, Text, u64);

thread_local! {
    /// The last number of each column, while they are observed.
    static DRAWN: RefCell<Option<Vec<DrawnIdentity>>> = const { RefCell::new(None) };
}

/// Runs writes, and returns the last number that each identity column has given to their rows. The latest comes last.
pub fn observe_identities<T>(writes: impl FnOnce() -> T) -> (T, Vec<DrawnIdentity>) {
    let outer = DRAWN.replace(Some(Vec::new()));
    let result = writes();
    (result, DRAWN.replace(outer).unwrap_or_default())
}

/// The numbers that [`observe_identities`] has seen so far. It will not return them again.
pub fn take_drawn_identities() -> Vec<DrawnIdentity> {
    DRAWN.with_borrow_mut(|drawn| drawn.as_mut().map(std::mem::take).unwrap_or_default())
}

/// The sequences of a table, by column.
#[derive(Default)]
pub(crate) struct Sequences(Mutex<FxHashMap<Text, Block>>);

#[derive(Clone, Default)]
struct Block {
    /// The reserved numbers that have not been used.
    numbers: Range<u64>,
    /// A declared start that does not apply, because the sequence was set to a lower number.
    overridden_start: Option<u64>,
}

impl Block {
    /// Skips the numbers below `start`. If none is left, reserves `count` further ones.
    fn prepare(&mut self, record: Record<'_>, start: u64, count: u64) -> Result<(), TableError> {
        self.skip_to(start);
        if self.numbers.is_empty() {
            let mut next = record.read()?;
            next.skip_to(start);
            next.numbers.end = next.numbers.start + count;
            record.write(&next)?;
            *self = next;
        }
        Ok(())
    }

    fn skip_to(&mut self, start: u64) {
        if self.overridden_start != Some(start) {
            self.numbers.start = self.numbers.start.max(start);
        }
    }
}

impl Sequences {
    /// Takes the next number of a column, which is at least `start` unless it was set lower.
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
        block.prepare(Record { engine, documents, column }, start, IDENTITY_BLOCK_NUMBERS)?;
        block.numbers.start += 1;
        Ok(block.numbers.start - 1)
    }

    /// The number that [`Sequences::next`] would take.
    pub(crate) fn peek(
        &self,
        engine: &dyn Engine,
        documents: TreeId,
        column: &Text,
        start: u64,
    ) -> Result<u64, TableError> {
        let blocks = self.0.lock();
        let unused = blocks.get(column).filter(|block| !block.numbers.is_empty()).cloned();
        let mut block = unused.map_or_else(|| Record { engine, documents, column }.read(), Ok)?;
        block.skip_to(start);
        Ok(block.numbers.start)
    }

    /// Makes sure that no number below `start` is handed out any more.
    pub(super) fn skip_to(
        &self,
        engine: &dyn Engine,
        documents: TreeId,
        column: &Text,
        start: u64,
    ) -> Result<(), TableError> {
        let record = Record { engine, documents, column };
        let mut blocks = self.0.lock();
        let unused = blocks.remove(column).filter(|block| !block.numbers.is_empty());
        let next = unused.map_or_else(|| record.read(), Ok)?.numbers.start.max(start);
        record.write(&Block { numbers: next..next, overridden_start: None })
    }

    /// Lets a column continue with `next`, even if that is below its declared `start`.
    pub(crate) fn set(
        &self,
        engine: &dyn Engine,
        documents: TreeId,
        column: &Text,
        start: u64,
        next: u64,
    ) -> Result<(), TableError> {
        inline_budget::before_waiting().map_err(StorageError::from)?;
        let mut blocks = self.0.lock();
        blocks.remove(column);
        let block = Block { numbers: next..next, overridden_start: (next < start).then_some(start) };
        Record { engine, documents, column }.write(&block)
    }

    /// Frees the reserved numbers, so that the next opening of the table continues without a gap.
    pub(crate) fn return_unused(&self, engine: &dyn Engine, documents: TreeId) -> Result<(), TableError> {
        let mut blocks = self.0.lock();
        for (column, mut block) in blocks.drain() {
            block.numbers.end = block.numbers.start;
            Record { engine, documents, column: &column }.write(&block)?;
        }
        Ok(())
    }

    /// Notifies [`observe_identities`] that a row has got a number.
    pub(crate) fn note_drawn(table: TableId, column: &Text, number: u64) {
        DRAWN.with_borrow_mut(|drawn| {
            if let Some(drawn) = drawn {
                drawn
                    .retain(|(known_table, known_column, _)| (*known_table, known_column) != (table, column));
                drawn.push((table, column.clone(), number));
            }
        });
    }
}

/// What is stored for a column: its first free number, or `{free, overridden_start}`.
#[derive(Clone, Copy)]
struct Record<'a> {
    engine: &'a dyn Engine,
    documents: TreeId,
    column: &'a Text,
}

impl Record<'_> {
    fn all_columns(self) -> Result<Object, TableError> {
        let key = self.documents.0.to_be_bytes();
        let stored = self.engine.snapshot().get(SEQUENCES, &key)?.map(packed::decode).transpose()?;
        Ok(stored.and_then(|record| record.as_object().cloned()).unwrap_or_else(Object::empty))
    }

    /// An empty block at the first free number.
    fn read(self) -> Result<Block, TableError> {
        let stored = self.all_columns()?.get(self.column).unwrap_or(Datum::Null);
        let field = |name: &str| stored.get(name)?.as_number();
        let free = stored.as_number().or_else(|| field("free")).unwrap_or_default() as u64;
        Ok(Block {
            numbers: free..free,
            overridden_start: field("overridden_start").map(|start| start as u64),
        })
    }

    fn write(self, block: &Block) -> Result<(), TableError> {
        let free = Datum::Number(block.numbers.end as f64);
        let stored = match block.overridden_start {
            Some(start) => Datum::object([("free", free), ("overridden_start", Datum::Number(start as f64))]),
            None => free,
        };
        let record = self.all_columns()?.with(self.column.clone(), stored);
        let mut batch = Batch::new();
        batch.put(SEQUENCES, self.documents.0.to_be_bytes(), packed::encode(&Datum::Object(record)));
        self.engine.commit(batch)?;
        Ok(())
    }
}
