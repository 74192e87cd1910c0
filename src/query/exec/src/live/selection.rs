//! The documents of one table with which an aggregate or a join begins.

use std::ops::Bound;
use std::sync::Arc;

use photondb_base::IndexId;
use photondb_datum::Datum;
use photondb_plan::feed::FeedScope;
use photondb_plan::feed_filter::FeedFilter;
use photondb_table::{
    Budget, DatumRange, Direction, Flow, NarrowOp, Program, ProgramError, ReadOp, ReadSnapshot, Row,
    RowMachine, ShardStream, Source as ReadSource,
};

use crate::environment::Environment;
use crate::error::{EvalError, Result};
use crate::feeds::{filter_of, pipeline};
use crate::memory::{Purpose, Reservation};
use crate::sequence::{Interleave, Machine, RowRef, Sequence, Source, Stage, TableRead, TableSource};
use crate::tables::Read;
use crate::terms::feed::{Matching, eager, limited_scope};
use crate::value::{Kind, TableRef, Value};

/// A document as a read finds it. A read of an index or of repeated keys can find it several times.
#[derive(Clone, PartialEq)]
pub(super) struct Hit {
    pub(super) document: Datum,
    pub(super) index_value: Option<Datum>,
}

/// Some documents of a table.
pub(super) struct Selection {
    pub(super) table: Arc<TableRef>,
    pub(super) scope: FeedScope,
    pub(super) direction: Direction,
    /// The read of the query, until the filter is known.
    planned_read: Option<Box<TableRead>>,
    /// What is known about the documents that can result in rows.
    pub(super) filter: Option<Arc<FeedFilter>>,
    /// The search of an index that selects documents of the scope.
    search: Option<Arc<Matching>>,
    /// The stages before a `limit`. Documents that they drop do not count.
    before_limit: Vec<Stage>,
    /// The current documents of a selection with a `limit`.
    first: Vec<Hit>,
    memory: Reservation,
}

/// Hits that are being read.
pub(super) enum Hits {
    Stored { stream: Box<dyn ShardStream>, has_values: bool, search: Option<Arc<Matching>> },
    Known(std::vec::IntoIter<Hit>),
}

/// Refuses system tables, whose changes are not in the log.
pub(super) fn check_stored(table: &TableRef) -> Result<()> {
    if table.system {
        return Err(EvalError::failed("System tables don't support changefeeds on aggregates and joins."));
    }
    Ok(())
}

impl Selection {
    /// The selections of a value, each with the stages after it. A union has several.
    pub(super) fn all_of(env: &Arc<Environment>, value: Value) -> Result<Vec<(Self, Vec<Stage>)>> {
        if let Kind::Row(row) = value.kind {
            let scope = FeedScope::PrimaryKeys { keys: vec![row.key] };
            return Ok(vec![(Self::new(row.table, scope, None)?, Vec::new())]);
        }
        let (mut selections, mut left) = (Vec::new(), vec![Sequence::from_value(value)?]);
        while let Some(mut sequence) = left.pop() {
            match &mut sequence.source {
                Source::Union(inputs, Interleave::No) if !inputs.iter().any(Sequence::is_grouped) => {
                    inputs.iter_mut().for_each(|input| input.stages.extend(sequence.stages.iter().cloned()));
                    left.extend(inputs.drain(..).rev());
                }
                _ => selections.push(Self::of_sequence(env, sequence)?),
            }
        }
        Ok(selections)
    }

    fn of_sequence(env: &Arc<Environment>, sequence: Sequence) -> Result<(Self, Vec<Stage>)> {
        let (inner, limit, after) = match sequence.source {
            Source::Window { inner, skip: 0, take: Some(limit) } => (*inner, Some(limit), sequence.stages),
            _ => (sequence, None, Vec::new()),
        };
        let is_distinct = inner.table.is_none() && inner.stages.is_empty();
        let (Source::Table(read), false) = (&inner.source, inner.eager || is_distinct) else {
            return Err(eager().at(inner.site));
        };
        if let Some(explainer) = env.explainer() {
            explainer.watch(env, &inner)?;
        }
        let scope = limit.map_or_else(|| read.feed_scope(), |limit| limited_scope(env, read, limit))?;
        let mut selection = Self::new(Arc::clone(&read.table), scope, read.order)?;
        if let (Some(index), TableSource::Search(query)) = (&read.index, &read.source) {
            selection.search = Some(Arc::new(Matching::new(env, read.table.id, index.id()?, query)?));
        }
        selection.planned_read = Some(read.clone());
        if limit.is_some() {
            selection.before_limit.clone_from(&inner.stages);
        }
        Ok((selection, [inner.stages, after].concat()))
    }

    fn new(table: Arc<TableRef>, mut scope: FeedScope, order: Option<Direction>) -> Result<Self> {
        check_stored(&table)?;
        if let FeedScope::Index { ranges, .. } = &mut scope {
            // A stage repeats the documents of repeated keys.
            ranges.dedup_by(|one, other| (&one.left, &one.right) == (&other.left, &other.right));
        }
        let (direction, memory) = (order.unwrap_or(Direction::Forward), Reservation::new(Purpose::Rows));
        Ok(Self {
            table,
            scope,
            direction,
            planned_read: None,
            filter: None,
            search: None,
            before_limit: Vec::new(),
            first: Vec::new(),
            memory,
        })
    }

    /// Examines the stages that its documents pass before any join.
    pub(super) fn learn_filter(&mut self, env: &Arc<Environment>, stages: &[Stage]) -> Result<()> {
        // A document that a filter after the limit drops still takes the place of another.
        let stages = if self.has_limit() { &self.before_limit } else { stages };
        if let Some(read) = self.planned_read.take() {
            self.filter = filter_of(env, &read, stages)?;
        }
        Ok(())
    }

    /// The indexes that it uses.
    pub(super) fn index(&self) -> Option<IndexId> {
        self.scope.index().or(self.search.as_ref().map(|search| search.index))
    }

    /// Whether the query limits the number of its documents.
    pub(super) fn is_short(&self) -> bool {
        matches!(self.scope, FeedScope::PrimaryKeys { .. } | FeedScope::OrderLimit { .. })
    }

    /// Whether it is short, or has the documents of some index values.
    pub(super) fn is_bounded(&self) -> bool {
        let is_point =
            |range: &DatumRange| matches!(range.left, Bound::Included(_)) && range.left == range.right;
        self.is_short()
            || matches!(&self.scope, FeedScope::Index { ranges, .. } if ranges.iter().all(is_point))
    }

    pub(super) fn has_limit(&self) -> bool {
        matches!(self.scope, FeedScope::OrderLimit { .. })
    }

    /// The primary key of a document.
    pub(super) fn key_of(&self, document: &Datum) -> Datum {
        document.get(&self.table.primary_key).unwrap_or(Datum::Null)
    }

    fn operation(&self, source: ReadSource, snapshot: &ReadSnapshot) -> ReadOp {
        let snapshot = Some(snapshot.clone());
        ReadOp { snapshot, direction: self.direction, ..ReadOp::new(self.table.id, source) }
    }

    /// The documents of the scope, without a limit. It may omit those that result in no rows.
    fn source(&self, env: &Environment, snapshot: &ReadSnapshot) -> Result<ReadSource> {
        let Some(narrowing) = self.filter.as_ref().and_then(|filter| filter.narrowing.as_deref()) else {
            return Ok(self.scope.source());
        };
        let narrowing = NarrowOp { snapshot: Some(snapshot.clone()), ..narrowing.clone() };
        let found = env.query()?.open_table::<Read>(&self.table)?.narrow(&narrowing)?;
        Ok(found.map_or_else(|| self.scope.source(), |found| ReadSource::StoredKeys(found.keys)))
    }

    /// Number of hits, if the trees know it.
    pub(super) fn count(&self, env: &Environment, snapshot: &ReadSnapshot) -> Result<Option<u64>> {
        if self.has_limit() || self.search.is_some() {
            return Ok(None);
        }
        let table = env.query()?.open_table::<Read>(&self.table)?;
        Ok(Some(table.count(&self.operation(self.scope.source(), snapshot))?))
    }

    /// All hits. With a limit, `snapshot` must be that of the last [`Selection::refresh`].
    pub(super) fn hits(&self, env: &Environment, snapshot: &ReadSnapshot) -> Result<Hits> {
        if self.has_limit() {
            return Ok(Hits::Known(self.first.clone().into_iter()));
        }
        self.read(env, self.source(env, snapshot)?, snapshot)
    }

    /// The hits of a read of the table, regardless of the scope.
    pub(super) fn read(
        &self,
        env: &Environment,
        source: ReadSource,
        snapshot: &ReadSnapshot,
    ) -> Result<Hits> {
        let has_values = matches!(source, ReadSource::Index { .. });
        let program = has_values.then(|| Arc::new(WithIndexValues) as Arc<dyn Program>);
        let operation = ReadOp { program, index_values: has_values, ..self.operation(source, snapshot) };
        let stream = env.query()?.open_table::<Read>(&self.table)?.read(operation);
        let stream = stream.map_err(|error| EvalError::of_read(error, has_values))?;
        Ok(Hits::Stored { stream, has_values, search: self.search.clone() })
    }

    /// The hits that a selection without a limit has for a document.
    pub(super) fn hits_of(&self, env: &Arc<Environment>, document: Option<&Datum>) -> Result<Vec<Hit>> {
        let Some(document) = document else { return Ok(Vec::new()) };
        if let Some(search) = &self.search
            && !search.finds(env, document)?
        {
            return Ok(Vec::new());
        }
        let hit = |index_value| Hit { document: document.clone(), index_value };
        let key = self.key_of(document);
        let count = match &self.scope {
            FeedScope::Point { key: wanted } => usize::from(*wanted == key),
            FeedScope::Primary { range } => usize::from(range.contains(&key)),
            // `getAll` has sorted them.
            FeedScope::PrimaryKeys { keys } => {
                keys.partition_point(|other| *other <= key) - keys.partition_point(|other| *other < key)
            }
            FeedScope::Index { index, ranges } => {
                let mut values =
                    env.query()?.open_table::<Read>(&self.table)?.index_values(*index, document)?;
                values.retain(|value| ranges.iter().any(|range| range.contains(value)));
                values.sort();
                return Ok(values.into_iter().map(Some).map(hit).collect());
            }
            FeedScope::OrderLimit { .. } => 0,
        };
        Ok(vec![hit(None); count])
    }

    /// The hits of a selection with a limit.
    pub(super) fn first(&self) -> &[Hit] {
        &self.first
    }

    /// Reads a selection with a limit again, and returns its earlier hits.
    pub(super) fn refresh(&mut self, env: &Arc<Environment>, snapshot: &ReadSnapshot) -> Result<Vec<Hit>> {
        let FeedScope::OrderLimit { limit, .. } = self.scope else { return Ok(Vec::new()) };
        let mut hits = self.read(env, self.source(env, snapshot)?, snapshot)?;
        let mut stages = Machine::new(pipeline(env, self.before_limit.clone()));
        let (mut first, mut more) = (Vec::new(), true);
        self.memory.shrink(usize::MAX);
        while more && first.len() < limit {
            env.check_cancelled()?;
            let mut batch = Vec::new();
            more = hits.next_batch(
                env,
                Budget { rows_max: limit - first.len(), ..Budget::default() },
                &mut batch,
            )?;
            for Hit { document, index_value } in batch {
                let mut rows = Vec::new();
                stages.push(RowRef::Borrowed(&document), index_value.as_ref(), &mut rows)?;
                if !rows.is_empty() {
                    let hit = Hit { document: copy(&document), index_value: index_value.as_ref().map(copy) };
                    self.memory.grow(&env.memory, size_of::<Hit>() + hit.document.memory_bytes())?;
                    first.push(hit);
                }
            }
        }
        Ok(std::mem::replace(&mut self.first, first))
    }
}

impl Hits {
    /// Appends hits within the budget. Returns `false` at the end.
    pub(super) fn next_batch(
        &mut self,
        env: &Arc<Environment>,
        budget: Budget,
        out: &mut Vec<Hit>,
    ) -> Result<bool> {
        let (stream, has_values, search) = match self {
            Self::Stored { stream, has_values, search } => (stream, *has_values, search),
            Self::Known(hits) => {
                out.extend(hits.by_ref().take(budget.rows_max.max(1)));
                return Ok(hits.len() > 0);
            }
        };
        let mut rows = Vec::new();
        let more = stream.next_batch(budget, &mut rows)?;
        for row in rows {
            let hit = match row {
                Datum::Array(pair) if has_values => {
                    Hit { document: pair.get(1).unwrap_or(Datum::Null), index_value: pair.get(0) }
                }
                document => Hit { document, index_value: None },
            };
            if search.as_ref().map_or(Ok(true), |search| search.finds(env, &hit.document))? {
                out.push(hit);
            }
        }
        Ok(more)
    }

    /// Calls `visit` for each hit. Stops at its first error.
    pub(super) fn for_each(
        mut self,
        env: &Arc<Environment>,
        mut visit: impl FnMut(Hit) -> Result<()>,
    ) -> Result<()> {
        let (mut batch, mut more) = (Vec::new(), true);
        while more {
            env.check_cancelled()?;
            more = self.next_batch(env, Budget::default(), &mut batch)?;
            batch.drain(..).try_for_each(&mut visit)?;
        }
        Ok(())
    }
}

/// A copy of a value that is kept for long. The original may be part of a page.
pub(super) fn copy(datum: &Datum) -> Datum {
    datum.view().to_datum()
}

/// Returns pairs of index value and document.
struct WithIndexValues;

impl Program for WithIndexValues {
    fn start(&self) -> Box<dyn RowMachine> {
        Box::new(Self)
    }
}

impl RowMachine for WithIndexValues {
    fn row(&mut self, row: Row<'_>, out: &mut Vec<Datum>) -> std::result::Result<Flow, ProgramError> {
        out.push(Datum::Array(vec![row.index_value.cloned().unwrap_or(Datum::Null), row.to_datum()].into()));
        Ok(Flow::Continue)
    }

    fn finish(&mut self, _: &mut Vec<Datum>) -> std::result::Result<(), ProgramError> {
        Ok(())
    }
}
