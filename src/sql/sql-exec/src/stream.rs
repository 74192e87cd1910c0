//! How rows flow from one operator to the next.

use std::sync::Arc;

use photondb_sql_value::Result;
use photondb_sql_value::budget::check_room;

use crate::Row;
use crate::columnar::Batch;
use crate::memory::row_bytes;
use crate::node::Node;
use crate::scope::Scope;

/// How many rows an operator asks for when it needs all of them as arrays.
pub(crate) const BATCH_ROWS: usize = 4096;
/// How many rows an operator asks for when it needs all of them as values.
pub(crate) const CHUNK_ROWS: usize = 1024;
/// Operators return fewer rows than were asked for, to stay near this size.
pub(crate) const CHUNK_BYTES: usize = 1 << 20;

/// Some rows, in the form in which they were made.
#[derive(Clone)]
pub(crate) enum Chunk {
    Rows(Vec<Row>),
    Batch(Batch),
}

impl Chunk {
    pub fn len(&self) -> usize {
        match self {
            Self::Rows(rows) => rows.len(),
            Self::Batch(batch) => batch.len,
        }
    }

    /// The memory of a copy in which no values share their bytes.
    pub fn expanded_bytes(&self) -> usize {
        match self {
            Self::Rows(rows) => rows.iter().map(|row| row_bytes(row)).sum(),
            Self::Batch(batch) => batch.expanded_bytes(),
        }
    }

    /// Keeps the first rows, and returns the others.
    fn split_off(&mut self, count: usize) -> Self {
        match self {
            Self::Rows(rows) => Self::Rows(rows.split_off(count)),
            Self::Batch(batch) => {
                let rest = batch.slice(count, batch.len - count);
                *batch = batch.slice(0, count);
                Self::Batch(rest)
            }
        }
    }
}

/// A running operator. Its argument is the number of rows wanted, but it may return more, fewer or none. `None` is the end.
pub(crate) type Source = Box<dyn FnMut(usize) -> Result<Option<Chunk>> + Send>;

/// Returns chunks that are known already.
pub(crate) fn replay(chunks: Vec<Chunk>) -> Source {
    let mut chunks = chunks.into_iter();
    Box::new(move |_| Ok(chunks.next()))
}

/// Makes chunks from a function that returns one row at a time.
pub(crate) fn from_rows(mut next: impl FnMut() -> Result<Option<Row>> + Send + 'static) -> Source {
    let mut is_done = false;
    Box::new(move |wanted| {
        let mut rows = Vec::new();
        let mut bytes = 0;
        while !is_done && rows.len() < wanted && bytes < CHUNK_BYTES {
            match next()? {
                Some(row) => {
                    bytes += row_bytes(&row);
                    rows.push(row);
                }
                None => is_done = true,
            }
        }
        Ok((!rows.is_empty()).then_some(Chunk::Rows(rows)))
    })
}

/// The output of a node. Reading it notices cancellation.
pub(crate) struct Stream {
    node: Arc<Node>,
    pub scope: Scope,
    /// Dropped at the end, which frees the operator's memory.
    source: Option<Source>,
    /// Rows that were produced but not yet wanted. The last chunk comes first.
    pending: Vec<Chunk>,
}

impl Stream {
    pub fn new(node: &Arc<Node>, scope: &Scope, source: Source) -> Self {
        Self { node: Arc::clone(node), scope: scope.clone(), source: Some(source), pending: Vec::new() }
    }

    /// At least one and at most `wanted` rows, or `None` at the end.
    pub fn next(&mut self, wanted: usize) -> Result<Option<Chunk>> {
        loop {
            let mut chunk = match (self.pending.pop(), &mut self.source) {
                (Some(chunk), _) => chunk,
                (None, None) => return Ok(None),
                (None, Some(source)) => {
                    self.scope.environment().check_cancelled()?;
                    let Some(chunk) = source(wanted)? else {
                        self.source = None;
                        return Ok(None);
                    };
                    chunk
                }
            };
            if chunk.len() > wanted {
                self.pending.push(chunk.split_off(wanted));
            }
            if chunk.len() > 0 {
                return Ok(Some(if self.scope.context().uses_fast_path {
                    chunk
                } else {
                    Chunk::Batch(self.batch(chunk)?)
                }));
            }
        }
    }

    /// At most `wanted` rows as arrays, of about [`CHUNK_BYTES`] at most.
    pub fn next_batch(&mut self, wanted: usize) -> Result<Option<Batch>> {
        self.next_bounded(wanted)?.map(|chunk| self.batch(chunk)).transpose()
    }

    /// At most `wanted` rows as values.
    pub fn next_rows(&mut self, wanted: usize) -> Result<Option<Vec<Row>>> {
        match self.next_bounded(wanted)? {
            Some(Chunk::Batch(batch)) => {
                (0..batch.len).map(|row| batch.row(row)).collect::<Result<_>>().map(Some)
            }
            Some(Chunk::Rows(rows)) => Ok(Some(rows)),
            None => Ok(None),
        }
    }

    /// Reads ahead, and returns how many of the next `count` rows exist.
    pub fn peek(&mut self, count: usize) -> Result<usize> {
        let mut memory = self.scope.reservation();
        let mut chunks = Vec::new();
        let mut found = 0;
        while found < count
            && let Some(chunk) = self.next(count - found)?
        {
            memory.grow_in_flight(chunk.expanded_bytes())?;
            found += chunk.len();
            chunks.push(chunk);
        }
        self.pending.extend(chunks.into_iter().rev());
        Ok(found)
    }

    /// All remaining rows, if they are one batch of at most `rows_max`. Otherwise they stay unread.
    pub fn only_batch(&mut self, rows_max: usize) -> Result<Option<Batch>> {
        let Some(batch) = self.next_batch(BATCH_ROWS)? else {
            return self.batch(Chunk::Rows(Vec::new())).map(Some);
        };
        if batch.len <= rows_max && self.peek(1)? == 0 {
            return Ok(Some(batch));
        }
        self.pending.push(Chunk::Batch(batch));
        Ok(None)
    }

    /// Puts the batches back that were read last.
    pub fn unread(&mut self, batches: Vec<Batch>) {
        self.pending.extend(batches.into_iter().rev().map(Chunk::Batch));
    }

    /// About how many rows have this size together, to judge by the next ones.
    pub fn rows_within(&mut self, bytes: usize) -> Result<usize> {
        let Some(batch) = self.next_batch(BATCH_ROWS)? else { return Ok(BATCH_ROWS) };
        let count = bytes * batch.len / batch.expanded_bytes().max(1);
        self.pending.push(Chunk::Batch(batch));
        Ok(count.clamp(1, BATCH_ROWS))
    }

    pub fn into_source(mut self) -> Source {
        Box::new(move |wanted| self.next(wanted))
    }

    /// Returns one row at a time. It reads ahead at most as many rows as it has returned.
    pub fn into_rows(mut self) -> impl FnMut() -> Result<Option<Row>> + Send + 'static {
        let mut rows = Vec::new().into_iter();
        let mut wanted = 1;
        move || {
            if rows.len() == 0 {
                rows = self.next_rows(wanted)?.unwrap_or_default().into_iter();
                wanted = CHUNK_ROWS.min(2 * wanted);
            }
            Ok(rows.next())
        }
    }

    /// Limits the size of a chunk before it is converted, since that copies the values that rows share.
    fn next_bounded(&mut self, wanted: usize) -> Result<Option<Chunk>> {
        let Some(mut chunk) = self.next(wanted)? else { return Ok(None) };
        while chunk.len() > 1 && chunk.expanded_bytes() > CHUNK_BYTES {
            self.pending.push(chunk.split_off(chunk.len() / 2));
        }
        if chunk.len() == 1 {
            check_room(chunk.expanded_bytes())?;
        }
        Ok(Some(chunk))
    }

    fn batch(&self, chunk: Chunk) -> Result<Batch> {
        match chunk {
            Chunk::Rows(rows) => Batch::from_rows(&self.node.columns, &rows),
            Chunk::Batch(batch) => Ok(batch),
        }
    }
}
