//! Executing a sequence: batch by batch, row by row, or to a single value.

use std::sync::Arc;

use photondb_base::inline_budget;
use photondb_base::limits::{BATCH_BYTES_MAX, BATCH_ROWS_MAX};
use photondb_datum::{Array, Datum};
use photondb_plan::feed::FeedKind;
use photondb_plan::read::Method;
use photondb_reql::TermId;
use photondb_table::{Budget, Program, ReadOp};

use crate::environment::{Environment, Observer};
use crate::error::{EvalError, Result};
use crate::explain::Expected;
use crate::feeds::{FeedInput, FeedRows};
use crate::memory::{Purpose, Reservation};
use crate::planner::FirstRowsPlan;
use crate::sequence::concat::ConcatStream;
use crate::sequence::groups;
use crate::sequence::lazy::LazyStream;
use crate::sequence::machine::{Output, Pipeline, PipelineProgram};
use crate::sequence::metered::MeteredStream;
use crate::sequence::parallel;
use crate::sequence::read::TableSource;
use crate::sequence::refined::open_refined;
use crate::sequence::row_detacher::Density;
use crate::sequence::sources::{
    Interleave, ItemsStream, MergedFeeds, RangeStream, UnionStream, WindowStream, ZipStream,
};
use crate::sequence::streams::{PipelineStream, ProgramStream, TableStream};
use crate::sequence::system_rows::system_rows;
use crate::sequence::terminal::{Partial, Terminal, TerminalAnswer};
use crate::sequence::watch::WatchedProgram;
use crate::sequence::{Sequence, Source, Stage};
use crate::sort::Interleaved;
use crate::tables::Read;

/// An open sequence.
pub(crate) trait RowStream: Send {
    /// Appends rows within the budget. Returns `false` at the end.
    fn next_batch(&mut self, budget: &Budget, out: &mut Vec<Datum>) -> Result<bool>;

    /// The kind of changefeed on which the rows are based, if any. Reading them then waits for
    /// changes and never ends. Streams that wrap another one must forward it.
    fn feed(&self) -> Option<FeedKind> {
        None
    }

    /// Takes over the changefeeds on which the rows are based. Reading then fails instead of waiting for a change. Streams
    /// that wrap a feed must forward this, and must be able to continue after such a failure in a batch of one row.
    fn take_feeds(&mut self, _inputs: &mut Vec<FeedInput>) {}

    /// Skips rows. Returns how many were skipped, which is fewer than `count` at the end. If the
    /// last skipped batch contains further rows, they are added to `surplus` and must be used next.
    fn skip(&mut self, env: &Arc<Environment>, count: u64, surplus: &mut Vec<Datum>) -> Result<u64> {
        let mut rows = Vec::new();
        let mut skipped = 0;
        while skipped < count {
            env.check_cancelled()?;
            rows.clear();
            let rows_max = usize::try_from(count - skipped).unwrap_or(usize::MAX).min(BATCH_ROWS_MAX);
            let more = self.next_batch(&Budget { rows_max, bytes_max: BATCH_BYTES_MAX }, &mut rows)?;
            skipped += rows.len() as u64;
            if skipped > count {
                let first = rows.len() - usize::try_from(skipped - count).unwrap_or(rows.len());
                surplus.extend(rows.drain(first..));
                return Ok(count);
            }
            if !more {
                break;
            }
        }
        Ok(skipped)
    }

    /// See [`ShardStream::is_short`](photondb_table::ShardStream::is_short).
    fn is_short(&self) -> bool {
        false
    }

    /// See [`Sequence::endless`]. Terms that read with [`Sequence::into_stream`] are included.
    fn endless(&self) -> Option<TermId> {
        None
    }
}

/// The budget for batches that are processed internally.
pub(crate) const INNER_BUDGET: Budget = Budget { rows_max: BATCH_ROWS_MAX, bytes_max: BATCH_BYTES_MAX };

impl Sequence {
    /// Opens the sequence to read it completely.
    pub(crate) fn open(self, env: &Arc<Environment>) -> Result<Box<dyn RowStream>> {
        self.refuse_feed()?;
        self.open_step(env)
    }

    /// The same for terms that pass rows on, or only read as many as they need. They can also read
    /// changefeeds, and wait for their rows.
    pub(crate) fn open_step(self, env: &Arc<Environment>) -> Result<Box<dyn RowStream>> {
        let site = self.site;
        if self.is_grouped() {
            return Err(EvalError::logic(
                "Cannot treat the output of `group` as a stream (did you mean to `ungroup`?).",
            )
            .at(site));
        }
        self.open_planned(env).map_err(|error| error.at(site))
    }

    /// Calls `visit` for each row. Stops at its first error.
    pub(crate) fn for_each(
        self,
        env: &Arc<Environment>,
        visit: &mut dyn FnMut(Datum) -> Result<()>,
    ) -> Result<()> {
        self.refuse_infinite()?;
        let mut stream = self.open(env)?;
        let mut rows = Vec::new();
        loop {
            env.check_cancelled()?;
            let more = stream.next_batch(&INNER_BUDGET, &mut rows)?;
            inline_budget::before_steps(rows.len())?;
            for row in rows.drain(..) {
                env.on_row(|| visit(row))?;
            }
            if !more {
                return Ok(());
            }
        }
    }

    /// The rows as a stream. It is opened with its first batch, which also reports errors.
    pub(crate) fn into_stream(self, env: &Arc<Environment>) -> Box<dyn RowStream> {
        Box::new(LazyStream::new(env, self))
    }

    /// Whether the sequence has no rows. For an infinite one, reads only the first row.
    pub(crate) fn has_no_rows(mut self, env: &Arc<Environment>) -> Result<bool> {
        self.rows_needed = Some(1);
        let mut stream = env.expecting(Expected::First, || self.open_step(env))?;
        Ok(next_row(env, stream.as_mut())?.is_none())
    }

    /// The first row after `skip` rows, if it exists.
    pub(crate) fn first(mut self, env: &Arc<Environment>, skip: u64) -> Result<Option<Datum>> {
        self.refuse_infinite()?;
        self.rows_needed = Some(skip.saturating_add(1));
        let mut stream = env.expecting(Expected::First, || self.open(env))?;
        let mut rows = Vec::new();
        if skip > 0 && stream.skip(env, skip, &mut rows)? < skip {
            return Ok(None);
        }
        match rows.into_iter().next() {
            Some(row) => Ok(Some(row)),
            None => next_row(env, stream.as_mut()),
        }
    }

    /// Aggregates all rows.
    pub(crate) fn run(mut self, env: &Arc<Environment>, terminal: Terminal) -> Result<TerminalAnswer> {
        self.refuse_infinite()?;
        let mut analysis = self.analyze(env, Some(&terminal));
        let written = analysis.as_ref().and_then(|_| self.try_clone());
        let first_rows = analysis.as_mut().map(|analysis| analysis.first_rows(&mut self, &terminal));
        let method = match first_rows.transpose()? {
            Some(FirstRowsPlan::Found(answer)) => return Ok(answer),
            Some(FirstRowsPlan::Explained) => Method::Walk,
            Some(FirstRowsPlan::Compared) | None => {
                self.plan_with(env, analysis.as_deref_mut(), Some(&terminal))?
            }
        };
        let index = analysis.and_then(|analysis| analysis.proviso().index);
        if let Some(explainer) = env.explainer() {
            return explainer.run(env, self, method, &terminal);
        }

        match (self.aggregate(env, &terminal, method), written) {
            (Err(error), Some(written)) if written.has_lost(env, index, &error) => {
                written.aggregate(env, &terminal, Method::Read { parts: 1 })
            }
            (answer, _) => answer,
        }
    }

    fn aggregate(
        self,
        env: &Arc<Environment>,
        terminal: &Terminal,
        method: Method,
    ) -> Result<TerminalAnswer> {
        if let (Method::Count, Source::Table(read)) = (method, &self.source) {
            let table = env.query()?.open_table::<Read>(&read.table)?;
            let operation = read.clone().into_operation(None)?;
            let count = env.task("Perform read on shard.", || table.count(&operation));
            let count = count.map_err(|error| EvalError::of_read(error, read.index.is_some()))?;
            return Ok(TerminalAnswer::Single(Datum::Number(count as f64)));
        }
        if let Terminal::Count = terminal
            && self.stages.is_empty()
            && !matches!(self.source, Source::Table(_))
        {
            // Count by skipping all rows.
            let count = self.open_with(env, None, Output::Rows)?.skip(env, u64::MAX, &mut Vec::new())?;
            env.check_cancelled()?;
            return Ok(TerminalAnswer::Single(Datum::Number(count as f64)));
        }
        let (grouped, site) = (self.is_grouped(), self.site);
        let parts = match method {
            Method::Read { parts } if parts > 1 => self.open_parts(env, terminal, parts)?,
            _ => vec![self.open_with(env, Some(terminal.clone()), Output::Rows)?],
        };
        if grouped {
            let count = parts.len();
            let drained = parallel::drain_all(parts, |part| groups::drain(env, site, count, part))?;
            env.check_cancelled()?;
            return Ok(TerminalAnswer::Grouped(groups::finish(env, site, terminal, drained)?));
        }
        let drained = parallel::drain_all(parts, |part| drain(env, part))?;
        env.check_cancelled()?;
        let answer = finish_single(env, terminal, drained)?;
        Ok(TerminalAnswer::Single(match (terminal, answer) {
            // It has grown in place, without a guard.
            (Terminal::Reduce(_), text @ Datum::String(_)) => env.memory.charge_new(text)?,
            (_, answer) => env.memory.charge(answer)?,
        }))
    }

    /// Opens a sequence with a `concatMap`, which may return many more rows than a batch.
    fn open_concatenated(mut self, env: &Arc<Environment>) -> Result<Box<dyn RowStream>> {
        let site = self.site;
        match self.split_at_concat() {
            None => self.open_with(env, None, Output::Rows),
            Some((function, stages)) => {
                let stream = ConcatStream::new(env, self.open_with(env, None, Output::Rows)?, function);
                Self::of_stream(Box::new(stream), stages, site).open_with(env, None, Output::Rows)
            }
        }
    }

    /// Opens the read of a large table as parallel streams.
    fn open_parts(
        mut self,
        env: &Arc<Environment>,
        terminal: &Terminal,
        parts: usize,
    ) -> Result<Vec<Box<dyn RowStream>>> {
        let Source::Table(read) = &self.source else {
            return Ok(vec![self.open_with(env, Some(terminal.clone()), Output::Rows)?]);
        };
        let read = (**read).clone();
        inline_budget::before_waiting()?;
        let index_values = self.uses_index_values();
        let meter = env.profiler().map(|profiler| self.meter(env, profiler, Some(terminal), parts));
        let pipeline = Pipeline {
            env: Arc::clone(env),
            density: self.density(),
            groups_max: self.groups_max(env),
            site: env.ast.root(),
            of_table: true,
            stages: self.stages,
            terminal: Some(terminal.clone()),
            output: Output::Rows,
        };
        let program: Arc<dyn Program> = Arc::new(PipelineProgram(Arc::new(pipeline)));
        let by_index = read.index.is_some();
        let table = Arc::clone(&read.table);
        let operation = ReadOp { index_values, ..read.into_operation(Some(program))? };
        let streams = env.query()?.open_table::<Read>(&table)?.read_split(operation, parts);
        let streams = streams.map_err(|error| EvalError::of_read(error, by_index))?;
        let streams = streams.into_iter().enumerate().map(|(part, stream)| {
            let stream: Box<dyn RowStream> = Box::new(ProgramStream { stream });
            match &meter {
                Some(meter) => Box::new(MeteredStream::new(stream, Arc::clone(meter), part)),
                None => stream,
            }
        });
        Ok(streams.collect())
    }

    fn uses_index_values(&self) -> bool {
        self.stages.iter().any(|stage| match stage {
            Stage::Group(group) => group.by_index,
            Stage::Repeat(count) => count.uses_index_value(),
            _ => false,
        })
    }

    pub(crate) fn refuse_infinite(&self) -> Result<()> {
        self.refuse_feed()?;
        if let Some(site) = self.endless() {
            return Err(EvalError::logic(
                "Cannot use an infinite stream with an aggregation function (`reduce`, `count`, etc.) or coerce \
                 it to an array.",
            )
            .at(site));
        }
        Ok(())
    }

    fn refuse_feed(&self) -> Result<()> {
        if self.is_feed() {
            return Err(EvalError::logic(
                "Cannot call a terminal (`reduce`, `count`, etc.) on an infinite stream (such as a changefeed).",
            )
            .at(self.site));
        }
        Ok(())
    }

    /// Which rows of each page are probably kept.
    fn density(&self) -> Density {
        let keeps_all = self.stages.iter().all(|stage| matches!(stage, Stage::Group(_)));
        match &self.source {
            Source::Window { inner, .. } if keeps_all && inner.is_whole_table() => Density::Complete,
            _ if self.is_sparse() => Density::Sparse,
            _ => Density::Dense,
        }
    }

    /// Whether these are all documents of a table, or of a range of its primary keys.
    fn is_whole_table(&self) -> bool {
        let is_whole = match &self.source {
            Source::Table(read) => {
                let all = matches!(read.source, TableSource::All | TableSource::Between(_));
                all && read.index.is_none() && !read.table.system
            }
            Source::Window { inner, .. } => inner.is_whole_table(),
            _ => false,
        };
        is_whole && self.stages.is_empty()
    }

    /// Whether probably only a few rows of each page are read.
    fn is_sparse(&self) -> bool {
        let scattered = match &self.source {
            Source::Table(read) => read.index.is_some() || matches!(read.source, TableSource::Keys(_)),
            _ => false,
        };
        scattered || self.stages.iter().any(|stage| matches!(stage, Stage::Filter { .. }))
    }

    /// Maximum number of groups, if the query specifies one. RethinkDB groups rows of tables one by
    /// one, so the limit only applies to the groups of a single row.
    fn groups_max(&self, env: &Environment) -> Option<usize> {
        let options = &env.options;
        let counts = !matches!(self.source, Source::Table(_)) || options.array_size_max == 1;
        (options.has_array_limit && counts).then_some(options.array_size_max)
    }

    pub(super) fn open_with(
        mut self,
        env: &Arc<Environment>,
        terminal: Option<Terminal>,
        output: Output,
    ) -> Result<Box<dyn RowStream>> {
        let profiler = match &env.observer {
            Observer::None => return self.open_unmetered(env, terminal, output),
            Observer::Explainer(explainer) => return explainer.open(env, self, output),
            Observer::Profiler(profiler) => profiler,
        };
        let meter = self.meter(env, profiler, terminal.as_ref(), 1);
        let stream = self.open_unmetered(env, terminal, output)?;
        Ok(Box::new(MeteredStream::new(stream, meter, 0)))
    }

    pub(crate) fn open_unmetered(
        self,
        env: &Arc<Environment>,
        terminal: Option<Terminal>,
        output: Output,
    ) -> Result<Box<dyn RowStream>> {
        // With an aggregation, rows need not be divided into batches.
        let in_batches = terminal.is_none() && !self.is_grouped();
        if in_batches && self.stages.iter().any(|stage| matches!(stage, Stage::ConcatMap(_))) {
            return self.open_concatenated(env);
        }
        let (density, groups_max) = (self.density(), self.groups_max(env));
        let by_index = self.uses_index_values();
        let of_table = matches!(self.source, Source::Table(_));
        let is_feed = self.is_feed();
        let bare =
            self.stages.is_empty() && terminal.is_none() && output == Output::Rows && self.watch.is_none();
        let pipeline = Arc::new(Pipeline {
            env: Arc::clone(env),
            stages: self.stages,
            terminal,
            output,
            density,
            groups_max,
            site: if of_table { env.ast.root() } else { self.site },
            of_table,
        });
        let mut array = None;
        let source: Box<dyn RowStream> = match self.source {
            Source::Table(read) if read.table.system => Box::new(ItemsStream::new(system_rows(env, &read)?)),
            Source::Table(read) => {
                let table = Arc::clone(&read.table);
                let table = env.query()?.open_table::<Read>(&table)?;
                let program: Option<Arc<dyn Program>> = match self.watch {
                    _ if bare => None,
                    None => Some(Arc::new(PipelineProgram(pipeline))),
                    Some(watch) => Some(Arc::new(WatchedProgram(PipelineProgram(pipeline), watch))),
                };
                let has_index = read.index.is_some();
                let mut operation = (*read).into_operation(program)?;
                operation.index_values = by_index || output != Output::Rows;
                let stream = table.read(operation);
                let stream = stream.map_err(|error| EvalError::of_read(error, has_index))?;
                return Ok(if bare {
                    Box::new(TableStream { stream })
                } else {
                    Box::new(ProgramStream { stream })
                });
            }
            Source::Refined(read, refinement) => open_refined(env, *read, refinement, self.site)?,
            Source::Items(items) => {
                array = (!bare).then(|| items.clone());
                Box::new(ItemsStream::new(items))
            }
            Source::Range(start, end) => Box::new(RangeStream::new(start, end)),
            // Rows that are not read cause no error.
            Source::Window { take: Some(0), .. } => Box::new(ItemsStream::new(Array::empty())),
            source @ (Source::Window { .. } | Source::Union(_, Interleave::No)) if is_feed => {
                Box::new(FeedRows::open(env, Self::new(source, false, self.site))?)
            }
            Source::Union(inputs, interleave) => {
                let inputs =
                    inputs.into_iter().map(|input| input.open_step(env)).collect::<Result<Vec<_>>>()?;
                match interleave {
                    Interleave::No => Box::new(UnionStream::new(inputs)),
                    Interleave::By(order) if is_feed => {
                        Box::new(MergedFeeds::new(Arc::clone(env), inputs, order))
                    }
                    Interleave::By(order) => {
                        Box::new(Interleaved::new(Arc::clone(env), inputs, order, self.site))
                    }
                }
            }
            Source::Window { mut inner, skip, take } => {
                let rows_max = take.map(|take| skip.saturating_add(take));
                let needed = self.rows_needed.map(|rows| rows.saturating_add(skip));
                inner.rows_needed = rows_max.into_iter().chain(needed).min();
                let inner = env.expecting(Expected::Rows(rows_max), || inner.open_step(env))?;
                Box::new(WindowStream::new(Arc::clone(env), inner, skip, take))
            }
            Source::Zip(inputs, function) => {
                let inputs =
                    inputs.into_iter().map(|input| input.open_step(env)).collect::<Result<Vec<_>>>()?;
                Box::new(ZipStream::new(Arc::clone(env), inputs, function))
            }
            Source::Join(left, joiner) => joiner.open(env, left.into_stream(env)),
            Source::Stream(stream) => stream,
            source @ Source::Feed(_) => Box::new(FeedRows::open(env, Self::new(source, false, self.site))?),
        };
        if bare {
            return Ok(source);
        }
        Ok(Box::new(PipelineStream::new(source, array, pipeline)))
    }
}

/// The next row of a stream, if there is one.
fn next_row(env: &Environment, stream: &mut dyn RowStream) -> Result<Option<Datum>> {
    let mut rows = Vec::new();
    loop {
        env.check_cancelled()?;
        let more = stream.next_batch(&Budget { rows_max: 1, bytes_max: BATCH_BYTES_MAX }, &mut rows)?;
        if !rows.is_empty() || !more {
            return Ok(rows.into_iter().next());
        }
    }
}

/// Reads all rows of a stream, and counts their memory.
pub(crate) fn drain(env: &Arc<Environment>, mut stream: Box<dyn RowStream>) -> Result<Drained> {
    let mut drained = Drained { rows: Vec::new(), memory: Reservation::new(Purpose::Rows) };
    loop {
        let before = drained.rows.len();
        let more = stream.next_batch(&INNER_BUDGET, &mut drained.rows)?;
        for row in drained.rows.get(before..).unwrap_or_default() {
            drained.memory.grow(&env.memory, size_of::<Datum>() + row.unguarded_bytes())?;
        }
        if !more {
            return Ok(drained);
        }
        env.check_cancelled()?;
    }
}

/// The rows of a stream.
pub(crate) struct Drained {
    pub(crate) rows: Vec<Datum>,
    pub(crate) memory: Reservation,
}

fn finish_single(env: &Arc<Environment>, terminal: &Terminal, parts: Vec<Drained>) -> Result<Datum> {
    let mut whole: Option<Partial> = None;
    let (rows, memory): (Vec<_>, Vec<_>) = parts.into_iter().map(|part| (part.rows, part.memory)).unzip();
    for partial in rows.into_iter().flatten() {
        let partial = terminal.partial(partial)?;
        whole = Some(match whole {
            None => partial,
            Some(left) => terminal.merge(env, left, partial)?,
        });
    }
    let whole = whole.unwrap_or_else(|| terminal.start());
    // Release the memory first, because the result is counted separately.
    drop(memory);
    terminal.finish(whole)
}
