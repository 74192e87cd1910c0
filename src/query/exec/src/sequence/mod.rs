//! Sequences: a source of rows, and the stages that process them.
//!
//! Nothing is executed until a sequence is opened for reading batches, or is combined with an
//! aggregation. The stages then process row by row. If the source is a table, this happens next to
//! the data.

mod batch;
mod concat;
mod distinct_rows;
mod editing;
mod group;
mod groups;
mod lazy;
mod machine;
mod metered;
mod needed_fields;
mod numbers;
mod open;
mod parallel;
mod plan;
mod read;
mod refined;
mod replay;
mod revised;
mod row_detacher;
mod row_ref;
mod sources;
mod streams;
mod system_rows;
mod terminal;
mod watch;

use std::sync::Arc;

use photondb_datum::packed::Writer;
use photondb_datum::{Array, Datum, DatumRef, Text};
use photondb_plan::feed::FeedKind;
use photondb_reql::{ErrorKind, TermId};

use crate::encoding::Encoder;
use crate::environment::{Environment, Observer};
use crate::error::{EvalError, Result};
use crate::function::Function;
use crate::planner::{JoinShape, Reshaping};
use crate::profile::SequenceMeter;
use crate::row_expression::Fallback;
use crate::tables::TableFeed;
use crate::value::{Kind, TableRef, Value, wrong_type};

pub(crate) use batch::Batch;
pub(crate) use group::{GroupStage, into_grouped_datum};
pub(crate) use groups::Groups;
pub(crate) use machine::{
    Machine, Output, Pipeline, PipelineProgram, column_fields, is_answered_by_columns, keeps,
};
pub(crate) use needed_fields::{field_of_parameter, needs_only};
pub(crate) use numbers::{NumberCollector, Numbers, Statistic};
pub(crate) use open::{INNER_BUDGET, RowStream};
pub(crate) use read::{FoundRows, IndexRef, TableRead, TableSource};
pub(crate) use row_detacher::{Density, RowDetacher};
pub(crate) use row_ref::{KeyRef, RowRef};
pub(crate) use sources::Interleave;
pub(crate) use terminal::{Partial, Terminal, TerminalAnswer, carried, empty, finite};

/// The planner looks through a chain of at most so many joins.
const JOINS_PLANNED_MAX: usize = 8;

/// A sequence of rows that has not been read.
pub(crate) struct Sequence {
    pub(crate) source: Source,
    pub(crate) stages: Vec<Stage>,
    /// The terms that the stages belong to, if known. Only used for profiles and explained queries.
    pub(crate) stage_sites: Vec<TermId>,
    /// Whether the sequence is based on arrays. It becomes an array when its term is evaluated.
    pub(crate) eager: bool,
    /// The table, if the rows are still its documents.
    pub(crate) table: Option<Arc<TableRef>>,
    /// The location of errors about rows: the last term that has converted them.
    pub(crate) site: TermId,
    /// Whether the rows are unchanged rows of another sequence, whose location is kept.
    is_part: bool,
    /// Number of rows that are needed, if they are probably not all.
    pub(crate) rows_needed: Option<u64>,
    /// Number of documents that were read under earlier plans.
    pub(crate) rows_read: u64,
    /// Follows the read of its table, if that may have to be revised.
    watch: Option<Arc<watch::Watch>>,
}

/// The source of rows.
pub(crate) enum Source {
    Items(Array),
    Table(Box<TableRead>),
    /// `r.range`: start (inclusive) and end (exclusive).
    Range(i64, Option<i64>),
    Union(Vec<Sequence>, Interleave),
    Window {
        inner: Box<Sequence>,
        skip: u64,
        take: Option<u64>,
    },
    /// `map` over several sequences.
    Zip(Vec<Sequence>, Arc<Function>),
    /// The order of an index, with further sort keys.
    Refined(Box<TableRead>, Arc<dyn Refinement>),
    /// A join whose left side starts from a table, and which the planner can still change.
    Join(Box<Sequence>, Arc<dyn Joiner>),
    Stream(Box<dyn RowStream>),
    Feed(Vec<TableFeed>),
}

/// Finds the partners of the rows on the left side of a join.
pub(crate) trait Joiner: Send + Sync {
    fn open(self: Arc<Self>, env: &Arc<Environment>, left: Box<dyn RowStream>) -> Box<dyn RowStream>;

    /// How it finds them. `None` if that cannot be known before the join runs.
    fn shape(&self, env: &Arc<Environment>) -> Option<JoinShape>;

    /// Whether rows without a partner are returned, too.
    fn is_outer(&self) -> bool;
}

/// Sorts rows with equal index values.
pub(crate) trait Refinement: Send + Sync {
    fn sort(&self, env: &Arc<Environment>, rows: &mut Vec<Datum>) -> Result<()>;
}

/// A stage that processes a row.
#[derive(Clone)]
pub(crate) enum Stage {
    Map(Arc<Function>),
    Filter {
        predicate: Arc<Function>,
        default: FilterDefault,
    },
    ConcatMap(Arc<Function>),
    /// A term that is implemented in Rust. It returns `None` to drop the row.
    Apply(Arc<dyn RowTransform>),
    /// Repeats the row for each match in it.
    Repeat(Arc<dyn RowCount>),
    Group(Arc<GroupStage>),
    /// Counts and times the stages after it, for a profile. The number is its position.
    Meter(Arc<SequenceMeter>, usize),
}

/// A mapping of rows that is implemented in Rust. It returns `None` to drop the row.
pub(crate) trait RowTransform: Send + Sync {
    fn apply(&self, env: &Arc<Environment>, row: &Datum) -> Result<Option<Datum>>;

    /// The result for a stored row, if it is a part of the row.
    fn answer<'a>(&'a self, _row: DatumRef<'a>) -> std::result::Result<Option<DatumRef<'a>>, Fallback> {
        Err(Fallback::Unsure)
    }

    /// The name of a field, if it only returns that field of the objects that have it.
    fn field(&self) -> Option<&Text> {
        None
    }

    /// Whether every object is kept, with this field unchanged.
    fn keeps(&self, _field: &str) -> bool {
        false
    }

    /// What it does, as the planner sees it.
    fn reshaping(&self) -> Reshaping<'_> {
        self.field().map_or(Reshaping::Other, Reshaping::Field)
    }

    /// Writes the result for a stored row.
    fn write(&self, _row: DatumRef<'_>, _out: &mut Writer) -> std::result::Result<(), Fallback> {
        Err(Fallback::Unsure)
    }

    /// Encodes the mapping for another server. `None` if it can only run in this process.
    fn encode(&self, _out: &mut Encoder<'_>) -> Option<()> {
        None
    }
}

/// Counts the matches in a row.
pub(crate) trait RowCount: Send + Sync {
    /// The number of matches. `index_value` is the value of the index entry by which the row was
    /// read, if the read provides it.
    fn count(&self, env: &Arc<Environment>, row: &Datum, index_value: Option<&Datum>) -> Result<usize>;

    /// Whether rows have to be read together with their index values.
    fn uses_index_value(&self) -> bool {
        false
    }

    /// See [`RowTransform::encode`].
    fn encode(&self, _out: &mut Encoder<'_>) -> Option<()> {
        None
    }
}

/// How `filter` handles rows without the required fields.
#[derive(Clone)]
pub(crate) enum FilterDefault {
    Skip,
    Keep,
    /// Raises the error of the predicate.
    Fail,
    /// Calls a function without arguments for such a row. `r.error()` in it raises the error of the
    /// predicate.
    Value(Arc<Function>),
}

impl Sequence {
    pub(crate) fn new(source: Source, eager: bool, site: TermId) -> Self {
        Self {
            source,
            stages: Vec::new(),
            stage_sites: Vec::new(),
            eager,
            table: None,
            site,
            is_part: false,
            rows_needed: None,
            rows_read: 0,
            watch: None,
        }
    }

    /// A range of another sequence's rows.
    pub(crate) fn window(self, skip: u64, take: Option<u64>) -> Self {
        let (eager, table, site) = (self.eager, self.table.clone(), self.site);
        let source = Source::Window { inner: Box::new(self), skip, take };
        Self { table, is_part: true, ..Self::new(source, eager, site) }
    }

    /// The rows of another sequence that a term selects. Errors about them still refer to `site`,
    /// the term that created them.
    pub(crate) fn found(stream: Box<dyn RowStream>, eager: bool, site: TermId) -> Self {
        Self { is_part: true, ..Self::new(Source::Stream(stream), eager, site) }
    }

    /// The pairs of its rows and their partners.
    pub(crate) fn join(self, env: &Arc<Environment>, joiner: Arc<dyn Joiner>, site: TermId) -> Self {
        let eager = self.eager;
        let source = match self.base_read() {
            Some(_) if !self.is_grouped() && self.joins() < JOINS_PLANNED_MAX => {
                Source::Join(Box::new(self), joiner)
            }
            _ => Source::Stream(joiner.open(env, self.into_stream(env))),
        };
        Self::new(source, eager, site)
    }

    pub(crate) fn table(read: TableRead, site: TermId) -> Self {
        let table = Some(Arc::clone(&read.table));
        Self { table, ..Self::new(Source::Table(Box::new(read)), false, site) }
    }

    /// The rows of a value. Fails for data that is not an array.
    pub(crate) fn from_value(value: Value) -> Result<Self> {
        let site = value.site;
        match value.kind {
            Kind::Datum(datum) => Self::from_datum(datum, site),
            Kind::Table(read) | Kind::TableSlice(read) => Ok(Self::table(*read, site)),
            Kind::Selection(_, sequence) | Kind::Sequence(sequence) => Ok(*sequence),
            Kind::SelectionArray(table, rows) => {
                let mut sequence = Self::new(Source::Items(rows), true, site);
                sequence.table = Some(table);
                Ok(sequence)
            }
            kind => Err(Value::new(kind, site).type_error("SEQUENCE")),
        }
    }

    /// The array, if these are its unchanged elements.
    pub(crate) fn as_items(&self) -> Option<&Array> {
        match &self.source {
            Source::Items(items) if self.stages.is_empty() => Some(items),
            _ => None,
        }
    }

    /// The same by value.
    pub(crate) fn into_items(self) -> Option<Array> {
        match self.source {
            Source::Items(items) if self.stages.is_empty() => Some(items),
            _ => None,
        }
    }

    fn from_datum(datum: Datum, site: TermId) -> Result<Self> {
        match datum {
            Datum::Array(items) => Ok(Self::new(Source::Items(items), true, site)),
            other => {
                let message = format!("Cannot convert {} to SEQUENCE", other.type_name());
                Err(if other.is_null() { EvalError::absent(message) } else { EvalError::logic(message) })
            }
        }
    }

    /// The same rows with an additional stage.
    pub(crate) fn with(mut self, stage: Stage) -> Self {
        if !matches!(stage, Stage::Filter { .. } | Stage::Repeat(_)) {
            self.table = None;
        }
        self.note_filter(&stage);
        self.stages.push(stage);
        self.is_part = false;
        self
    }

    /// Removes stages from the end that can also be executed after a lookup of documents by some of
    /// their fields: they keep all documents, and these fields unchanged.
    pub(crate) fn take_last_stages(&mut self, fields: &[&Text]) -> Vec<Arc<dyn RowTransform>> {
        let mut taken = Vec::new();
        let is_filter = |stage: &Stage| matches!(stage, Stage::Filter { .. });
        let Some(first) = self.stages.iter().position(|stage| !is_filter(stage)) else { return taken };
        let keeps = |stage: &Stage| match stage {
            Stage::Apply(transform) => fields.iter().all(|field| transform.keeps(field)),
            _ => false,
        };
        if matches!(self.source, Source::Table(_)) && self.stages.iter().skip(first).all(keeps) {
            taken.extend(self.stages.drain(first..).filter_map(|stage| match stage {
                Stage::Apply(transform) => Some(transform),
                _ => None,
            }));
        }
        taken
    }

    pub(crate) fn is_grouped(&self) -> bool {
        self.stages.iter().any(|stage| matches!(stage, Stage::Group(_)))
    }

    /// Whether the sequence is infinite.
    pub(crate) fn is_infinite(&self) -> bool {
        match &self.source {
            Source::Range(_, end) => end.is_none(),
            Source::Feed(_) => true,
            Source::Union(inputs, _) => inputs.iter().any(Self::is_infinite),
            Source::Zip(inputs, _) => inputs.iter().all(Self::is_infinite),
            Source::Window { inner, take, .. } => take.is_none() && inner.is_infinite(),
            Source::Stream(stream) => stream.endless().is_some() || stream.feed().is_some(),
            _ => false,
        }
    }

    /// The term that makes the sequence infinite, if any of its sources is. Terms that need all
    /// rows fail with a reference to it, even if there is a `limit` in between.
    pub(crate) fn endless(&self) -> Option<TermId> {
        match &self.source {
            Source::Range(_, None) => Some(self.site),
            Source::Window { take: Some(0), .. } => None,
            Source::Window { inner, .. } => inner.endless(),
            Source::Union(inputs, _) => inputs.iter().find_map(Self::endless),
            // All inputs are read batch by batch, so the first one that ends is sufficient.
            Source::Zip(inputs, _) => inputs.iter().all(Self::is_infinite).then_some(self.site),
            Source::Stream(stream) => stream.endless(),
            _ => None,
        }
    }

    pub(crate) fn is_feed(&self) -> bool {
        self.feed_kind().is_some()
    }

    /// The kind of changefeed on which the sequence is based, if any.
    pub(crate) fn feed_kind(&self) -> Option<FeedKind> {
        match &self.source {
            Source::Feed(plans) => {
                plans.iter().fold(None, |kind, plan| FeedKind::joined(kind, Some(plan.kind())))
            }
            Source::Stream(stream) => stream.feed(),
            Source::Window { inner, .. } => inner.feed_kind(),
            Source::Union(inputs, _) | Source::Zip(inputs, _) => {
                inputs.iter().fold(None, |kind, input| FeedKind::joined(kind, input.feed_kind()))
            }
            _ => None,
        }
    }

    /// Converts the sequence to the value of a term.
    pub(crate) fn into_value(mut self, env: &Arc<Environment>, site: TermId) -> Result<Value> {
        if !self.is_part {
            self.site = site;
        }
        if !matches!(env.observer, Observer::None) {
            self.stage_sites.resize(self.stages.len(), site);
        }
        if self.is_grouped() {
            return Ok(Value::new(Kind::Sequence(Box::new(self)), site));
        }
        let table = self.table.clone();
        if self.eager {
            let rows = self.into_rows(env)?;
            return Ok(match table {
                Some(table) => Value::new(Kind::SelectionArray(table, rows), site),
                None => Value::datum(Datum::Array(rows), site),
            });
        }
        let sequence = Box::new(self);
        Ok(match table {
            Some(table) => Value::new(Kind::Selection(table, sequence), site),
            None => Value::new(Kind::Sequence(sequence), site),
        })
    }

    /// Collects all rows, within the array limit. The error for too many rows refers to the whole
    /// query.
    pub(crate) fn collect(self, env: &Arc<Environment>) -> Result<Array> {
        self.into_rows(env).map_err(|error| match error.kind() {
            ErrorKind::ResourceLimit => error.at(env.ast.root()),
            _ => error,
        })
    }

    fn into_rows(self, env: &Arc<Environment>) -> Result<Array> {
        match self.run(env, Terminal::Collect)? {
            TerminalAnswer::Single(Datum::Array(rows)) => Ok(rows),
            TerminalAnswer::Single(other) => Err(wrong_type("ARRAY", &other)),
            TerminalAnswer::Grouped(groups) => Ok(vec![groups.into_datum(env)?].into()),
        }
    }
}
