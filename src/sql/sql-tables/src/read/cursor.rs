//! A read of several sources, one after the other.

use std::collections::HashSet;
use std::sync::Arc;

use photondb_datum::{Datum, FieldLookup, packed};
use photondb_exec::{RowMemory, StatementTables};
use photondb_sql_exec::{Cursor, Sink};
use photondb_sql_plan::Field;
use photondb_sql_value::Result;
use photondb_table::{Budget, DatumRange, Direction, Program, ReadOp, ShardStream, Source, TableError};

use super::column_cache::{CachedScan, Chunk};
use super::nulls::{NullSearch, omitted_rows};
use super::segment::Segment;
use super::{Projection, has_expired};
use crate::error::access_error;

/// So many documents are fetched at a time, so that they are still in the processor's cache when they are decoded.
const FETCHED_ROWS_MAX: usize = 256;
/// Size of documents in bytes after which a read delivers no more.
const DELIVERED_BYTES_MAX: usize = 2 << 20;
/// A reader that begins with fewer rows probably has a limit, so the column cache would copy too many.
const CACHED_ROWS_MIN: usize = 64;
/// A table with fewer parts is read by one thread.
const PARTS_MIN: u64 = 4;
/// Larger tables get larger parts, because all are opened at once.
const PARTS_MAX: u64 = 256;

pub(super) struct DocumentCursor {
    projection: Arc<Projection>,
    segments: std::vec::IntoIter<Segment>,
    stream: Option<Box<dyn ShardStream>>,
    cached: Option<CachedScan>,
    /// The chunk of `cached` that is being delivered.
    chunk: Option<Chunk>,
    /// The primary keys of the rows so far, if segments may overlap.
    seen: Option<HashSet<Vec<u8>>>,
    /// Documents, and the numbers of chunks of `cached`.
    fetched: Vec<Datum>,
    position: usize,
    memory: RowMemory,
}

impl DocumentCursor {
    pub(super) fn new(projection: Arc<Projection>, segments: Vec<Segment>, memory: RowMemory) -> Self {
        let seen = segments.iter().any(|segment| segment.may_overlap).then(HashSet::new);
        let segments = segments.into_iter();
        Self {
            projection,
            segments,
            stream: None,
            cached: None,
            chunk: None,
            seen,
            fetched: Vec::new(),
            position: 0,
            memory,
        }
    }

    /// Replaces the fetched documents, perhaps by none. Returns `false` at the end.
    fn fetch(&mut self, wanted: usize) -> Result<bool> {
        self.fetched.clear();
        self.position = 0;
        if let Some(stream) = &mut self.stream {
            if !next_batch(stream.as_mut(), wanted, &mut self.fetched)? {
                self.stream = None;
            }
            return Ok(true);
        }
        let Some(segment) = self.segments.next() else { return Ok(false) };
        self.start(segment, wanted).map(|()| true)
    }

    fn start(&mut self, segment: Segment, wanted: usize) -> Result<()> {
        let Segment { source, direction, order, nulls_of, may_overlap } = segment;
        let stored = &self.projection.stored;
        if let Source::PrimaryKeys(keys) = &source
            && let [key] = keys.as_slice()
        {
            self.fetched.extend(stored.get(key).map_err(access_error)?);
            return Ok(());
        }
        if let Some((index, column)) = nulls_of {
            let remaining = omitted_rows(stored, index)?.unwrap_or(u64::MAX);
            if remaining > 0 {
                let field = FieldLookup::new(self.projection.table.columns[column].name.as_str().into());
                let op = ReadOp {
                    program: Some(Arc::new(NullSearch { field, remaining })),
                    ..ReadOp::all(stored.config().id)
                };
                self.stream = Some(stored.read(op).map_err(access_error)?);
            }
            return Ok(());
        }
        let is_long_scan = matches!(source, Source::Primary(_))
            && !may_overlap
            && order.is_empty()
            && wanted >= CACHED_ROWS_MIN;
        self.cached = (is_long_scan && self.projection.is_cacheable())
            .then(|| CachedScan::new(Arc::clone(&self.projection)));
        let program = self.cached.clone().map(|scan| Arc::new(scan) as Arc<dyn Program>);
        let op = ReadOp { direction, program, ..ReadOp::new(stored.config().id, source) };
        let stream = stored.read(op).map_err(access_error)?;
        if order.is_empty() {
            self.stream = Some(stream);
            return Ok(());
        }
        self.fetch_sorted(stream, &order, direction)
    }

    fn remove_seen(&mut self) -> Result<()> {
        let Some(seen) = &mut self.seen else { return Ok(()) };
        let mut bytes = 0;
        self.fetched.retain(|document| {
            let key = packed::encode(
                &document.get(&self.projection.stored.config().primary_key).unwrap_or(Datum::Null),
            )
            .to_vec();
            bytes += 2 * size_of::<Vec<u8>>() + key.len();
            seen.insert(key)
        });
        self.memory.grow(bytes).map_err(access_error)
    }

    fn fetch_sorted(
        &mut self,
        mut stream: Box<dyn ShardStream>,
        order: &[Field],
        direction: Direction,
    ) -> Result<()> {
        let keys = Projection::new(Arc::clone(&self.projection.table), self.projection.stored.clone(), order);
        let mut rows = Vec::new();
        let mut has_more = true;
        while has_more {
            has_more = next_batch(stream.as_mut(), usize::MAX, &mut self.fetched)?;
            for document in self.fetched.drain(..) {
                let mut key = Vec::new();
                for value in keys.row(&document)? {
                    key.push(u8::from(value.is_null()));
                    value.write_key(&mut key);
                }
                let bytes = size_of::<(Vec<u8>, Datum)>() + key.len() + document.packed_bytes();
                self.memory.grow(bytes).map_err(access_error)?;
                rows.push((key, document));
            }
        }
        rows.sort_by(|left, right| left.0.cmp(&right.0));
        if direction == Direction::Backward {
            rows.reverse();
        }
        self.fetched.extend(rows.into_iter().map(|(_, document)| document));
        Ok(())
    }
}

impl Cursor for DocumentCursor {
    fn read(&mut self, wanted: usize, sink: &mut dyn Sink) -> Result<usize> {
        let wanted = wanted.max(1);
        let mut count = 0;
        let mut bytes = 0;
        let horizon = self.projection.horizon()?;
        while count < wanted && bytes < DELIVERED_BYTES_MAX {
            match (self.fetched.get(self.position), &self.cached) {
                (Some(Datum::Number(number)), Some(cached)) => {
                    let chunk = self.chunk.get_or_insert_with(|| cached.take(*number));
                    count += chunk.deliver(wanted - count, &self.projection, sink);
                    self.position += usize::from(self.chunk.take_if(|chunk| chunk.has_ended()).is_some());
                }
                (Some(document), _) if has_expired(document, horizon) => self.position += 1,
                (Some(document), _) => {
                    self.projection.push(document, None, sink);
                    bytes += document.packed_bytes();
                    count += 1;
                    self.position += 1;
                }
                (None, _) => {
                    if !self.fetch(wanted - count)? {
                        break;
                    }
                    self.remove_seen()?;
                }
            }
        }
        Ok(count)
    }
}

/// Cursors for consecutive parts of a table, if several threads are worthwhile and allowed.
pub(crate) fn open_parts(
    handle: &StatementTables,
    projection: &Arc<Projection>,
    part_rows: u64,
) -> Result<Option<Vec<Box<dyn Cursor>>>> {
    let stored = &projection.stored;
    let parts = stored.estimate(Source::Primary(DatumRange::all())).unwrap_or(0) / part_rows;
    if parts < PARTS_MIN || stored.expired_until().is_some() {
        return Ok(None);
    }
    let cached = projection.is_cacheable().then(|| CachedScan::new(Arc::clone(projection)));
    let program = cached.clone().map(|scan| Arc::new(scan) as Arc<dyn Program>);
    let op = ReadOp { program, ..ReadOp::all(stored.config().id) };
    let streams = stored.read_split(op, parts.min(PARTS_MAX) as usize).map_err(access_error)?;
    if streams.iter().all(|stream| stream.is_short()) {
        return Ok(None);
    }
    let cursor = |stream| -> Box<dyn Cursor> {
        let empty = DocumentCursor::new(Arc::clone(projection), Vec::new(), handle.row_memory());
        Box::new(DocumentCursor { stream: Some(stream), cached: cached.clone(), ..empty })
    };
    Ok(Some(streams.into_iter().map(cursor).collect()))
}

/// Reads several cursors, from the last to the first.
pub(crate) struct CursorChain(pub(crate) Vec<Box<dyn Cursor>>);

impl Cursor for CursorChain {
    fn read(&mut self, wanted: usize, sink: &mut dyn Sink) -> Result<usize> {
        while let Some(cursor) = self.0.last_mut() {
            match cursor.read(wanted, sink)? {
                0 => drop(self.0.pop()),
                count => return Ok(count),
            }
        }
        Ok(0)
    }
}

/// Appends up to `wanted` results of a stream, perhaps none. Returns `false` at the end.
pub(crate) fn next_batch(stream: &mut dyn ShardStream, wanted: usize, out: &mut Vec<Datum>) -> Result<bool> {
    let budget = Budget { rows_max: wanted.min(FETCHED_ROWS_MAX), bytes_max: DELIVERED_BYTES_MAX };
    TableError::check_cancelled().and_then(|()| stream.next_batch(budget, out)).map_err(access_error)
}
