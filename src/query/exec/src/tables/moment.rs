//! The tables as the functions of a live join read them: at a snapshot, or before the changes that have led to it.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::Bound;
use std::sync::Arc;

use bytes::Bytes;
use photondb_base::{IndexId, IndexKind, LogPosition, TableId};
use photondb_datum::{Datum, Text};
use photondb_table::{
    Budget, DatumRange, Direction, Flow, IndexMethod, IndexProgress, KeyVisitor, KeysOp, NarrowOp, Narrowed,
    ProgramError, ReadMode, ReadOp, ReadSnapshot, Row, RowError, RowMachine, ShardStream, Shards, Source,
    Subscriber, Subscription, TableError, TableSizes, TableStatistics, WriteOp, WriteSummary,
};

use super::TableStore;
use crate::error::EvalError;

type Result<T> = std::result::Result<T, TableError>;
/// The keys of a read, and the changes that concern some of them.
type ChangedKeys = (Arc<Undone>, Vec<Datum>);

/// A state of the tables and indexes in which a join looks up keys.
pub(crate) struct Moment {
    pub(crate) snapshot: ReadSnapshot,
    /// The tables and indexes whose changes the join follows, each with the changes that this state lacks.
    pub(crate) followed: Vec<Arc<Undone>>,
}

/// Changes of a table that are undone for lookups in its primary key, or in an index.
pub(crate) struct Undone {
    pub(crate) table: TableId,
    pub(crate) index: Option<IndexId>,
    pub(crate) primary_key: Text,
    /// The primary keys of the changed documents.
    pub(crate) changed: BTreeSet<Datum>,
    /// For each key that finds a changed document before or after its change, the changed documents that it found
    /// before, in the order of their primary keys.
    pub(crate) before: BTreeMap<Datum, Vec<Datum>>,
    /// How many changed documents each key finds after the changes.
    pub(crate) after: BTreeMap<Datum, u64>,
}

impl TableStore {
    /// A store of the same tables that can only look up keys, at a moment.
    pub(crate) fn at(&self, moment: Moment) -> Self {
        let shards = Arc::new(ShardsAt { shards: Arc::clone(&self.shards), moment });
        Self { moment: Some(Arc::clone(&shards)), shards, feeds: Arc::clone(&self.feeds) }
    }
}

pub(super) struct ShardsAt {
    pub(super) shards: Arc<dyn Shards>,
    pub(super) moment: Moment,
}

/// The error for a table or an index that has received the name of a followed one.
fn not_followed<T>() -> Result<T> {
    let error = EvalError::failed("Changefeed aborted (a table or an index of the join was replaced).");
    Err(ProgramError::new(error).into())
}

/// The only value of a range.
fn point(range: &DatumRange) -> Result<Datum> {
    match (&range.left, &range.right) {
        (Bound::Included(left), Bound::Included(right)) if left == right => Ok(left.clone()),
        _ => not_followed(),
    }
}

impl ShardsAt {
    fn undone(&self, table: TableId, index: Option<IndexId>) -> Result<&Arc<Undone>> {
        let found = self.moment.followed.iter().find(|undone| (undone.table, undone.index) == (table, index));
        found.map_or_else(not_followed, Ok)
    }

    /// The read at the snapshot, and its keys if any of them finds a changed document.
    fn pin(&self, mut op: ReadOp) -> Result<(ReadOp, Option<ChangedKeys>)> {
        // Changes of other indexes are not undone, so their sets cannot be used.
        if let Source::Within(within) = op.source {
            op.source = within.source;
        }
        let (index, keys) = match &op.source {
            Source::PrimaryKeys(keys) => (None, keys.clone()),
            Source::Index { index, ranges } => {
                (Some(*index), ranges.iter().map(point).collect::<Result<_>>()?)
            }
            _ => return not_followed(),
        };
        let op = ReadOp { snapshot: Some(self.moment.snapshot.clone()), ..op };
        if keys.is_empty() {
            return Ok((op, None));
        }
        let undone = self.undone(op.table, index)?;
        let is_changed = keys.iter().any(|key| undone.before.contains_key(key));
        Ok((op, is_changed.then(|| (Arc::clone(undone), keys))))
    }
}

impl Shards for ShardsAt {
    fn get(
        &self,
        table: TableId,
        key: &Datum,
        mode: ReadMode,
        _: Option<&ReadSnapshot>,
    ) -> Result<Option<Datum>> {
        match self.undone(table, None)?.before.get(key) {
            Some(documents) => Ok(documents.first().cloned()),
            None => self.shards.get(table, key, mode, Some(&self.moment.snapshot)),
        }
    }

    fn read(&self, op: ReadOp) -> Result<Box<dyn ShardStream>> {
        let (op, changed) = self.pin(op)?;
        let Some((undone, mut keys)) = changed else { return self.shards.read(op) };
        if op.direction == Direction::Forward {
            keys.reverse();
        }
        let machine = op.program.as_ref().map(|program| program.start());
        let shards = Arc::clone(&self.shards);
        Ok(Box::new(EarlierStream { shards, op, undone, keys, current: None, machine, surplus: Vec::new() }))
    }

    fn read_split(&self, op: ReadOp, _: usize) -> Result<Vec<Box<dyn ShardStream>>> {
        Ok(vec![self.read(op)?])
    }

    fn count(&self, op: &ReadOp) -> Result<u64> {
        if let Source::Primary(_) = op.source.unrestricted() {
            // Only the planner counts a whole table.
            return self.shards.count(op);
        }
        let (op, changed) = self.pin(ReadOp { program: None, ..op.clone() })?;
        let mut count = self.shards.count(&op)?;
        let Some((undone, keys)) = changed else { return Ok(count) };
        for key in &keys {
            count += undone.before.get(key).map_or(0, Vec::len) as u64;
            count = count.saturating_sub(undone.after.get(key).copied().unwrap_or(0));
        }
        Ok(count)
    }

    fn narrow(&self, _: &NarrowOp) -> Result<Option<Narrowed>> {
        Ok(None)
    }

    fn snapshot(&self, _: TableId) -> Result<ReadSnapshot> {
        Ok(self.moment.snapshot.clone())
    }

    fn index_progress(&self, table: TableId, index: IndexId) -> Result<IndexProgress> {
        self.shards.index_progress(table, index)
    }

    fn is_incomplete(&self, table: TableId, index: IndexId) -> Result<bool> {
        self.shards.is_incomplete(table, index)
    }

    fn index_values(&self, table: TableId, index: IndexId, document: &Datum) -> Result<Vec<Datum>> {
        self.shards.index_values(table, index, document)
    }

    fn matches(&self, table: TableId, index: IndexId, query: &Datum, document: &Datum) -> Result<bool> {
        self.shards.matches(table, index, query, document)
    }

    fn index_method(&self, table: TableId, index: IndexId) -> Result<Arc<dyn IndexMethod>> {
        self.shards.index_method(table, index)
    }

    fn statistics(&self, table: TableId) -> Result<TableStatistics> {
        self.shards.statistics(table)
    }

    fn sizes(&self, table: TableId) -> Result<TableSizes> {
        self.shards.sizes(table)
    }

    fn has_index_kind(&self, kind: &IndexKind) -> bool {
        self.shards.has_index_kind(kind)
    }

    fn check_index(&self, kind: &IndexKind, function: &[u8]) -> std::result::Result<(), RowError> {
        self.shards.check_index(kind, function)
    }

    fn look_up(&self, _: &KeysOp, _: KeyVisitor<'_>) -> Result<()> {
        not_followed()
    }

    fn write(&self, _: WriteOp) -> Result<WriteSummary> {
        not_followed()
    }

    fn subscribe(&self, _: TableId, _: Arc<dyn Subscriber>) -> Result<Subscription> {
        not_followed()
    }

    fn sync(&self, _: TableId) -> Result<LogPosition> {
        not_followed()
    }
}

/// The documents that some keys found before the changes, in the same order as a read then.
struct EarlierStream {
    shards: Arc<dyn Shards>,
    op: ReadOp,
    undone: Arc<Undone>,
    /// The keys that have not been started, with the next one at the end.
    keys: Vec<Datum>,
    current: Option<KeyRead>,
    machine: Option<Box<dyn RowMachine>>,
    /// Documents that were read while skipping, but not skipped.
    surplus: Vec<Datum>,
}

/// The remaining documents of one key.
struct KeyRead {
    key: Datum,
    stream: Box<dyn ShardStream>,
    earlier: VecDeque<Datum>,
}

impl EarlierStream {
    fn start(&self, key: Datum) -> Result<KeyRead> {
        let source = match self.undone.index {
            None => Source::PrimaryKeys(vec![key.clone()]),
            Some(index) => Source::Index { index, ranges: vec![DatumRange::point(key.clone())] },
        };
        let stream = self.shards.read(ReadOp { source, program: None, ..self.op.clone() })?;
        let mut earlier = self.undone.before.get(&key).cloned().unwrap_or_default();
        if self.op.direction == Direction::Backward {
            earlier.reverse();
        }
        Ok(KeyRead { key, stream, earlier: earlier.into() })
    }

    /// Appends the next documents of a key. Returns `false` at its end.
    fn merge(&self, read: &mut KeyRead, budget: Budget, out: &mut Vec<Datum>) -> Result<bool> {
        let mut stored = Vec::new();
        let more = read.stream.next_batch(budget, &mut stored)?;
        let key_of = |document: &Datum| document.get(&self.undone.primary_key).unwrap_or(Datum::Null);
        for document in stored {
            let key = key_of(&document);
            if self.undone.changed.contains(&key) {
                continue;
            }
            let precedes =
                |earlier: &&Datum| (key_of(earlier) < key) == (self.op.direction == Direction::Forward);
            let count = read.earlier.iter().take_while(precedes).count();
            out.extend(read.earlier.drain(..count));
            out.push(document);
        }
        if !more {
            out.extend(read.earlier.drain(..));
        }
        Ok(more)
    }
}

impl ShardStream for EarlierStream {
    fn next_batch(&mut self, budget: Budget, out: &mut Vec<Datum>) -> Result<bool> {
        if !self.surplus.is_empty() {
            out.append(&mut self.surplus);
            return Ok(true);
        }
        let mut read = match self.current.take() {
            Some(read) => read,
            None => match self.keys.pop() {
                Some(key) => self.start(key)?,
                None => {
                    self.machine.take().map_or(Ok(()), |mut machine| machine.finish(out))?;
                    return Ok(false);
                }
            },
        };
        let mut documents = Vec::new();
        let more = self.merge(&mut read, budget, &mut documents)?;
        let index_value = self.undone.index.map(|_| &read.key);
        for document in documents {
            let Some(machine) = &mut self.machine else {
                out.push(document);
                continue;
            };
            let row = Row { document: document.view(), storage: &Bytes::new(), index_value };
            if machine.row(row, out)? == Flow::Stop {
                self.keys.clear();
                return Ok(true);
            }
        }
        self.current = more.then_some(read);
        Ok(true)
    }

    fn skip(&mut self, count: u64) -> Result<u64> {
        let (mut skipped, mut more) = (0, self.op.program.is_none());
        while more && skipped < count {
            let mut rows = Vec::new();
            more = self.next_batch(Budget::default(), &mut rows)?;
            let passed = rows.len().min(usize::try_from(count - skipped).unwrap_or(usize::MAX));
            self.surplus = rows.split_off(passed);
            skipped += passed as u64;
        }
        Ok(skipped)
    }
}
