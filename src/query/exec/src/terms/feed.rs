//! `changes`: converting a read to the plan of a changefeed.

mod sorted;

use std::ops::Bound;
use std::sync::Arc;

use photondb_base::stack::descend;
use photondb_base::{IndexId, TableId};
use photondb_datum::{Datum, Text};
use photondb_plan::feed::{FeedOptions, FeedScope, FeedTransform, Squash};
use photondb_plan::feed_order::{FeedSort, RankingPlan};
use photondb_reql::{Ast, Node, ReqlError, TermId, TermType};
use photondb_table::DatumRange;

use self::sorted::Sort;
use crate::environment::Environment;
use crate::error::{EvalError, Result};
use crate::evaluate::Invocation;
use crate::feeds::{self, SharedQuery};
use crate::function::{Function, is_true};
use crate::live;
use crate::sequence::{
    FilterDefault, IndexRef, Interleave, RowRef, RowTransform, Sequence, Source, Stage, TableRead,
    TableSource, keeps,
};
use crate::tables::{DocumentsFeed, FeedStages, Read, TableFeed};
use crate::terms::nearest;
use crate::value::{Kind, Row, RowOrigin, TableRef, Value, to_count};

pub(crate) fn changes(call: &Invocation<'_>) -> Result<Value> {
    if let Some(feed) = live::changes(call)? {
        return Ok(feed);
    }
    // In RethinkDB's order, which determines the reported error if there are several.
    let (value, sort) = sorted::argument(call)?;
    let options = options(call)?;
    let query = SharedQuery::of(call.env);
    // If the feed is shared, it must not be cancelled with its first reader.
    let env = if query.is_some() { Arc::new(call.env.lasting()) } else { Arc::clone(call.env) };
    let site = value.site;
    let mut feed_site = call.site;
    let mut planner = Planner {
        env,
        opening: Arc::clone(call.env),
        options,
        sort,
        plans: Vec::new(),
        searched: Vec::new(),
    };
    match value.kind {
        Kind::Row(row) => {
            feed_site = site;
            planner.row(*row)?;
        }
        kind @ (Kind::Function(_) | Kind::Database(_)) => {
            return Err(Value::new(kind, site).type_error("SELECTION"));
        }
        kind => {
            let sequence = Sequence::from_value(Value::new(kind, site))?;
            if matches!(sequence.source, Source::Stream(_) | Source::Join(..)) {
                refuse_join(call)?;
            }
            let is_array = sequence.eager;
            planner.sequence(sequence).or_else(|error| match is_array && nearest::is_search(call, 0)? {
                true => Err(EvalError::logic(
                    "Cannot call `changes` on the result of get_nearest.  Call it on the result of get_all, which \
                     contains all matches in a text index.",
                )),
                false => Err(error),
            })?;
            check_arguments(&call.env.ast, call.expression(0)?.site)?;
        }
    }
    let mut plans = planner.plans;
    if let Some(query) = query {
        for (position, plan) in plans.iter_mut().enumerate() {
            let index = plan.scope().index().or(planner.searched.get(position).copied().flatten());
            plan.share(query.identity((call.site.index(), position), index));
        }
    }
    let plans = plans.into_iter().map(|plan| TableFeed::Documents(Box::new(plan))).collect();
    // Errors about the feed of a row refer to the row.
    let sequence = Sequence::new(Source::Feed(plans), false, feed_site);
    Ok(Value::new(Kind::Sequence(Box::new(sequence)), call.site))
}

/// The options of `changes`.
pub(crate) fn options(call: &Invocation<'_>) -> Result<FeedOptions> {
    let squash = match call.option("squash")? {
        None => Squash::Off,
        Some(value) => {
            let site = value.site;
            squash(&value.into_datum()?).map_err(|error| error.at(site))?
        }
    };
    let flag = |name| -> Result<bool> { Ok(call.option_datum(name)?.is_some_and(|value| is_true(&value))) };
    let include_states = flag("include_states")?;
    let include_types = flag("include_types")?;
    let initial = call.option_datum("include_initial")?.unwrap_or(Datum::Bool(false));
    let mut options = FeedOptions {
        squash,
        include_states,
        include_types,
        include_initial: is_true(&initial),
        since: feeds::since::parse(call.env, &initial, squash)?,
        include_offsets: flag("include_offsets")?,
        limits: feeds::limits(call.env),
        ..FeedOptions::default()
    };
    if let Some(size) = call.option("changefeed_queue_size")? {
        let size = size.into_integer()?;
        options.queue_rows_max = to_count(size).filter(|size| *size > 0).ok_or_else(|| {
            EvalError::logic(format!("Illegal changefeed queue size `{size}`.  (Must be >= 1.)"))
        })?;
    }
    Ok(options)
}

fn squash(datum: &Datum) -> Result<Squash> {
    match datum {
        Datum::Bool(false) => Ok(Squash::Off),
        Datum::Bool(true) => Ok(Squash::Ready),
        Datum::Number(seconds) if *seconds == 0.0 => Ok(Squash::Ready),
        Datum::Number(seconds) if *seconds > 0.0 => Ok(Squash::Seconds(*seconds)),
        Datum::Number(_) => {
            Err(EvalError::logic("Expected BOOL or a positive NUMBER but found a negative NUMBER."))
        }
        other => Err(EvalError::logic(format!("Expected BOOL or NUMBER but found {}.", other.type_name()))),
    }
}

pub(crate) fn eager() -> EvalError {
    EvalError::logic("Cannot call `changes` on an eager stream.")
}

pub(crate) fn undetermined(site: TermId) -> EvalError {
    EvalError::logic("Cannot call `changes` after a non-deterministic function.").at(site)
}

/// Raises RethinkDB's specific error for joins.
fn refuse_join(call: &Invocation<'_>) -> Result<()> {
    let ast = &call.env.ast;
    let join = call.expression(0)?.site;
    let is_join = matches!(ast.term_type(join), TermType::InnerJoin | TermType::OuterJoin);
    let left = ast.args(join).first().map(|left| ast.term_type(*left));
    let of_table = left.is_some_and(|left| {
        matches!(left, TermType::Table | TermType::GetAll | TermType::Between | TermType::Filter)
    });
    if is_join && of_table {
        return Err(EvalError::logic("Cannot call `changes` after `concat_map`."));
    }
    Ok(())
}

/// Refuses arguments of terms before `changes` that may have another value for each row. Functions
/// are checked where they are called.
pub(crate) fn check_arguments(ast: &Ast, id: TermId) -> Result<()> {
    let Node::Term { term, args, optargs } = ast.node(id) else { return Ok(()) };
    let is_applied = match term {
        TermType::Merge
        | TermType::Pluck
        | TermType::Without
        | TermType::HasFields
        | TermType::WithFields
        | TermType::GetField
        | TermType::Bracket => true,
        TermType::Zip => return Err(EvalError::logic("Cannot call `changes` after `zip`.")),
        TermType::Map | TermType::Filter | TermType::Limit | TermType::Skip | TermType::Slice => false,
        TermType::Union => {
            // Without interleaving, the second input would never be read, because the first one
            // never ends.
            let one_by_one = |(name, value): &(Text, TermId)| {
                name.as_str() == "interleave" && ast.constant(*value) == Some(&Datum::Bool(false))
            };
            if optargs.iter().any(one_by_one) {
                return Err(eager().at(id));
            }
            return args.iter().try_for_each(|input| check_arguments(ast, *input));
        }
        _ => return Ok(()),
    };
    let Some((input, others)) = args.split_first() else { return Ok(()) };
    if is_applied && let Some(other) = others.iter().find(|other| !ast.determinism(**other).allows_folding())
    {
        return Err(undetermined(*other));
    }
    descend(ast.len(), || check_arguments(ast, *input))
}

/// Creates a plan for each table in the sequence.
struct Planner {
    env: Arc<Environment>,
    /// The environment of the query, which can be cancelled.
    opening: Arc<Environment>,
    options: FeedOptions,
    /// The order of the rows before their limit, unless they are read in it.
    sort: Option<Sort>,
    plans: Vec<DocumentsFeed>,
    /// The index that each plan searches, if any.
    searched: Vec<Option<IndexId>>,
}

/// The rows that `skip`, `limit` and `slice` select.
#[derive(Clone, Copy)]
struct Page {
    skip: u64,
    take: Option<u64>,
}

impl Page {
    /// The same rows, counted from the start of the input of another page.
    fn within(self, outer: Self) -> Self {
        let available = outer.take.map(|take| take.saturating_sub(self.skip));
        Self {
            skip: self.skip.saturating_add(outer.skip),
            take: self.take.into_iter().chain(available).min(),
        }
    }
}

impl Planner {
    fn row(&mut self, row: Row) -> Result<()> {
        if let RowOrigin::First(read) = row.origin {
            let scope = first_rows(&read, 1)?;
            return self.add(&row.table, scope, FeedStages::default());
        }
        self.refuse_offsets("point")?;
        self.add(&row.table, FeedScope::Point { key: row.key }, FeedStages::default())
    }

    fn sequence(&mut self, sequence: Sequence) -> Result<()> {
        let site = sequence.site;
        // `distinct` on a table returns unchanged documents, but not a selection.
        let is_distinct = sequence.table.is_none() && sequence.stages.is_empty();
        if sequence.eager || (is_distinct && matches!(sequence.source, Source::Table(_))) {
            return Err(eager().at(site));
        }
        if let Some(explainer) = self.env.explainer() {
            explainer.watch(&self.env, &sequence)?;
        }
        match sequence.source {
            Source::Table(read) => {
                let stages = self.stages(&read, sequence.stages)?;
                let scope = read.feed_scope()?;
                self.refuse_offsets(if is_empty(&read.source) { "empty" } else { "range" })?;
                self.add(&read.table, scope, stages)
            }
            Source::Window { inner, skip, take } => {
                let is_filter = |stage: &Stage| matches!(stage, Stage::Filter { .. } | Stage::Meter(..));
                if !sequence.stages.iter().all(is_filter) {
                    return Err(EvalError::logic(
                        "Changefeeds are not supported on queries that have a transformation following a `limit` \
                         term.  Transformations include terms such as `filter`, `map`, `pluck`, etc.  Consider \
                         moving the transformation before the `limit` term.",
                    )
                    .at(site));
                }
                self.page(*inner, Page { skip, take }, sequence.stages, site)
            }
            Source::Union(inputs, Interleave::No) => inputs.into_iter().try_for_each(|mut input| {
                input.stages.extend(sequence.stages.iter().cloned());
                self.sequence(input)
            }),
            _ => Err(eager().at(site)),
        }
    }

    /// Plans a page of a sequence, and the filters after it.
    fn page(&mut self, mut inner: Sequence, mut page: Page, filters: Vec<Stage>, site: TermId) -> Result<()> {
        while inner.stages.is_empty()
            && let Source::Window { inner: input, skip, take } = inner.source
        {
            page = page.within(Page { skip, take });
            inner = *input;
        }
        let Page { skip, take: Some(limit) } = page else { return Err(eager().at(site)) };

        if let Some(explainer) = self.env.explainer() {
            explainer.watch(&self.env, &inner)?;
        }
        let read = match inner.source {
            Source::Table(read) => read,
            Source::Union(..) => {
                return Err(EvalError::logic("Cannot call `changes` on a slice of a union.").at(site));
            }
            _ => return Err(eager().at(site)),
        };
        if skip > 0 && read.order.is_none() && self.sort.is_none() {
            return Err(eager().at(site));
        }
        let stages = self.stages(&read, inner.stages)?;
        let filter_after_limit = self.transform(filters, None)?;

        // The feed also keeps the skipped rows.
        checked_limit(&self.env, skip.saturating_add(limit))?;
        let sort =
            self.sort.take().map(|sort| FeedSort { keys: sort.into_keys(&self.env), limit: limit as usize });
        let scope = if sort.is_some() { read.feed_scope()? } else { limited_scope(&self.env, &read, limit)? };

        let ranking = RankingPlan { sort, skip: skip as usize, filter_after_limit };
        self.add(&read.table, scope, FeedStages { ranking, ..stages })
    }

    /// Plans what happens to each document of a read.
    fn stages(&self, read: &TableRead, mut stages: Vec<Stage>) -> Result<FeedStages> {
        let mut searched = None;
        let filter = feeds::filter_of(&self.opening, read, &stages)?;
        if let (Some(index), TableSource::Search(query)) = (&read.index, &read.source) {
            let matching = Matching::new(&self.env, read.table.id, index.id()?, query)?;
            searched = Some(matching.index);
            stages.insert(0, Stage::Apply(Arc::new(matching)));
        }
        Ok(FeedStages { filter, transform: self.transform(stages, searched)?, ..FeedStages::default() })
    }

    /// Only feeds of the first rows in an order have offsets.
    fn refuse_offsets(&self, kind: &str) -> Result<()> {
        if self.options.include_offsets {
            return Err(EvalError::logic(format!("Cannot include offsets for {kind} subs.")));
        }
        Ok(())
    }

    fn add(&mut self, table: &TableRef, scope: FeedScope, stages: FeedStages) -> Result<()> {
        let has_limit = matches!(scope, FeedScope::OrderLimit { .. }) || stages.ranking.sort.is_some();
        if table.system && has_limit {
            return Err(EvalError::failed("System tables don't support changefeeds on `.limit()`."));
        }
        if self.options.since.is_some() && (table.system || !self.plans.is_empty() || has_limit) {
            return Err(feeds::since::unsupported());
        }
        let table = self.env.query()?.open_table::<Read>(table)?;
        self.searched.push(stages.transform.as_ref().and_then(|transform| transform.searched_index()));
        self.plans.push(table.subscribe(&self.env, scope, stages, self.options.clone())?);
        Ok(())
    }

    /// Converts stages to a transformation of documents, if possible.
    fn transform(
        &self,
        stages: Vec<Stage>,
        searched: Option<IndexId>,
    ) -> Result<Option<Arc<dyn FeedTransform>>> {
        if stages.is_empty() {
            return Ok(None);
        }
        stages.iter().try_for_each(check_stage)?;
        Ok(Some(Arc::new(StageTransform { env: Arc::clone(&self.env), stages: stages.into(), searched })))
    }
}

/// Refuses a stage that does not convert each row to at most one, or not always to the same.
pub(crate) fn check_stage(stage: &Stage) -> Result<()> {
    match stage {
        Stage::Map(function) => check_function(function),
        Stage::Filter { predicate, default: FilterDefault::Value(function) } => {
            check_function(predicate).and_then(|()| check_function(function))
        }
        Stage::Filter { predicate, .. } => check_function(predicate),
        Stage::Apply(_) | Stage::Repeat(_) | Stage::Meter(..) => Ok(()),
        Stage::ConcatMap(_) => Err(EvalError::logic("Cannot call `changes` after `concat_map`.")),
        Stage::Group(_) => Err(EvalError::logic("Cannot call `changes` after `group`.")),
    }
}

/// Changes are evaluated once for all readers, and the old document may be evaluated again later.
/// Functions must have the same result each time.
pub(crate) fn check_function(function: &Function) -> Result<()> {
    if !function.determinism().allows_folding() {
        return Err(undetermined(function.body_site()));
    }
    Ok(())
}

/// Refuses to keep more rows of an order than an array may have.
fn checked_limit(env: &Environment, limit: u64) -> Result<usize> {
    let limit = usize::try_from(limit).unwrap_or(usize::MAX);
    let limit_max = env.options.array_size_max;
    if limit > limit_max {
        return Err(EvalError::resource(format!(
            "Array size limit `{limit_max}` exceeded.  (`.limit(X).changes()` is illegal if X is larger than the \
             array size limit.)"
        )));
    }
    Ok(limit)
}

/// The scope for a read with a `limit`.
pub(crate) fn limited_scope(env: &Environment, read: &TableRead, limit: u64) -> Result<FeedScope> {
    let limit = checked_limit(env, limit)?;
    if read.order.is_none() {
        return Err(EvalError::logic("Cannot get changes on the first elements of an unordered stream."));
    }
    first_rows(read, limit)
}

/// The scope for the first rows in the order of an index.
fn first_rows(read: &TableRead, limit: usize) -> Result<FeedScope> {
    let (Some(direction), TableSource::All | TableSource::Between(_)) = (read.order, &read.source) else {
        return Err(eager());
    };
    let range = match &read.source {
        TableSource::Between(range) => range.clone(),
        _ => DatumRange::all(),
    };
    let index = read.index.as_ref().map(IndexRef::id).transpose()?;
    Ok(FeedScope::OrderLimit { index, range, direction, limit })
}

/// Whether there can never be a matching row.
fn is_empty(source: &TableSource) -> bool {
    match source {
        TableSource::Keys(keys) => keys.is_empty(),
        TableSource::Between(DatumRange { left, right }) => match (left, right) {
            (Bound::Included(left), Bound::Included(right)) => left > right,
            (
                Bound::Included(left) | Bound::Excluded(left),
                Bound::Included(right) | Bound::Excluded(right),
            ) => left >= right,
            _ => false,
        },
        _ => false,
    }
}

/// Selects the documents that a search of an index finds.
pub(crate) struct Matching {
    table: TableId,
    pub(crate) index: IndexId,
    query: Datum,
}

impl Matching {
    pub(crate) fn new(env: &Arc<Environment>, table: TableId, index: IndexId, query: &Datum) -> Result<Self> {
        // Report a wrong query now.
        env.query()?.services.tables.index_method(table, index)?.matches(query, &Datum::Null)?;
        Ok(Self { table, index, query: query.clone() })
    }

    /// Whether the search finds a document.
    pub(crate) fn finds(&self, env: &Environment, document: &Datum) -> Result<bool> {
        env.query()?.services.tables.matches(self.table, self.index, &self.query, document)
    }
}

impl RowTransform for Matching {
    fn apply(&self, env: &Arc<Environment>, row: &Datum) -> Result<Option<Datum>> {
        Ok(self.finds(env, row)?.then(|| row.clone()))
    }
}

/// The stages between a table and `changes()`.
struct StageTransform {
    env: Arc<Environment>,
    stages: Box<[Stage]>,
    /// The index that the first stage searches.
    searched: Option<IndexId>,
}

impl StageTransform {
    fn run(&self, document: &Datum) -> Result<Option<Datum>> {
        let mut row = document.clone();
        for stage in &self.stages {
            match stage {
                Stage::Map(function) => row = function.datum(&self.env, &[row])?,
                Stage::Filter { predicate, default } => {
                    if !keeps(&self.env, predicate, default, &RowRef::Borrowed(&row))? {
                        return Ok(None);
                    }
                }
                Stage::Apply(transform) => match transform.apply(&self.env, &row)? {
                    Some(next) => row = next,
                    None => return Ok(None),
                },
                Stage::Repeat(count) => {
                    if count.count(&self.env, &row, None)? == 0 {
                        return Ok(None);
                    }
                }
                Stage::Meter(..) => {}
                Stage::ConcatMap(_) | Stage::Group(_) => return Err(eager()),
            }
        }
        Ok(Some(row))
    }
}

impl FeedTransform for StageTransform {
    fn apply(&self, document: &Datum) -> std::result::Result<Option<Datum>, ReqlError> {
        self.run(document).map_err(|error| error.into_reql(&self.env.ast))
    }

    fn searched_index(&self) -> Option<IndexId> {
        self.searched
    }
}
