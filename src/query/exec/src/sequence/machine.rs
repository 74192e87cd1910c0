//! Executing the stages of a sequence. Each row passes through all stages before the next one.

mod column_batch;
mod column_groups;
mod column_stages;
mod contest;
mod totals;

use std::slice;
use std::sync::Arc;

use hashbrown::HashMap;
use photondb_base::inline_budget;
use photondb_datum::{Datum, DatumRef, Text};
use photondb_reql::TermId;
use photondb_table::{
    ColumnBatch, FieldPath, Flow, Program, ProgramError, Row, RowMachine, RowOrder, TableError,
};

use crate::encoding::encode_program;
use crate::environment::Environment;
use crate::error::{EvalError, Result};
use crate::function::{Function, is_true};
use crate::memory::{Purpose, Reservation};
use crate::row_expression::Fallback;
use crate::sequence::group::{GROUP_PARTS_MAX, GroupRef};
use crate::sequence::row_detacher::{Density, RowDetacher};
use crate::sequence::row_ref::{RowRef, RowWriter};
use crate::sequence::terminal::{Partial, Terminal};
use crate::sequence::{FilterDefault, GroupStage, RowTransform, Sequence, Stage, needs_only};
use crate::value::Kind;

pub(crate) use column_stages::{column_fields, is_answered_by_columns};

/// Memory of an entry in a table of groups, including free entries.
const GROUP_ENTRY_BYTES: usize = 2 * size_of::<(Datum, Partial)>();

/// Numbers that are added to an aggregation in the time of a step of computation.
const NUMBERS_PER_STEP: usize = 16;

/// The memory for groups in a run, as a fraction of the limit for a sort. Several runs are executed
/// in parallel, and the groups that leave them are sorted.
const GROUP_RUNS: usize = 4;

/// What a read returns for each row.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Output {
    /// The row, or its results.
    Rows,
    /// A pair of index value and row.
    Pairs,
    /// The index value. The row is not read.
    IndexValues,
}

/// Stages and an optional aggregation that can be executed next to the data.
pub(crate) struct Pipeline {
    pub(crate) env: Arc<Environment>,
    pub(crate) stages: Vec<Stage>,
    pub(crate) terminal: Option<Terminal>,
    /// The stages and the aggregation are only used for rows.
    pub(crate) output: Output,
    /// How rows that are kept may share memory.
    pub(crate) density: Density,
    /// Maximum number of groups, if the query specifies one.
    pub(crate) groups_max: Option<usize>,
    /// The location of errors in stages that have no location of their own.
    pub(crate) site: TermId,
    /// Whether these are rows of a table. RethinkDB processes them on the shards, where terms are
    /// not known. Errors in stages without a location, and in aggregations, therefore refer to the
    /// whole query.
    pub(crate) of_table: bool,
}

/// A pipeline that tables can execute.
pub(crate) struct PipelineProgram(pub(crate) Arc<Pipeline>);

impl Program for PipelineProgram {
    fn start(&self) -> Box<dyn RowMachine> {
        Box::new(Machine::new(Arc::clone(&self.0)))
    }

    fn encode(&self) -> Option<Vec<u8>> {
        encode_program(&self.0)
    }

    fn row_order(&self) -> RowOrder {
        match &self.0.terminal {
            None => RowOrder::Kept,
            Some(
                Terminal::Count
                | Terminal::Sum(_)
                | Terminal::Average(_)
                | Terminal::Decimals { .. }
                | Terminal::Distinct { .. },
            ) => RowOrder::Irrelevant,
            // For equal rows, the first one counts.
            Some(_) => RowOrder::Needed,
        }
    }

    fn fields(&self) -> Vec<FieldPath> {
        let Pipeline { env, stages, terminal, output: Output::Rows, of_table: true, .. } = &*self.0 else {
            return Vec::new();
        };
        column_fields(env, stages, terminal.as_ref())
    }

    fn needs_only(&self, has: &dyn Fn(&Text) -> bool) -> bool {
        self.0.output == Output::Rows && needs_only(&self.0.stages, self.0.terminal.as_ref(), has)
    }

    fn reads_documents(&self) -> bool {
        match (self.0.output, self.0.stages.as_slice(), &self.0.terminal) {
            (Output::IndexValues, ..) => false,
            (Output::Rows, [Stage::Group(group)], Some(Terminal::Count)) => !group.only_by_index(),
            _ => true,
        }
    }
}

/// The execution of a pipeline for a part of the rows.
pub(crate) struct Machine {
    pipeline: Arc<Pipeline>,
    run: Run,
}

/// The state of a run.
struct Run {
    single: Option<Partial>,
    groups: HashMap<Datum, Partial>,
    /// Number of rows in the arrays of all groups.
    grouped_rows: usize,
    /// Memory limit for groups. Above it, their partial results are returned and merged later.
    group_bytes_max: usize,
    writer: RowWriter,
    row_detacher: RowDetacher,
    memory: Reservation,
}

impl Run {
    fn new(pipeline: &Pipeline) -> Self {
        let purpose = match &pipeline.terminal {
            _ if pipeline.stages.iter().any(|stage| matches!(stage, Stage::Group(_))) => Purpose::Groups,
            Some(Terminal::Distinct { .. }) => Purpose::Distinct,
            _ => Purpose::Rows,
        };
        Self {
            single: None,
            groups: HashMap::new(),
            grouped_rows: 0,
            group_bytes_max: group_bytes_max(pipeline),
            writer: RowWriter::default(),
            row_detacher: RowDetacher::new(pipeline.density),
            memory: Reservation::new(purpose),
        }
    }

    /// Returns the partial results of all groups if they need too much memory.
    fn release_groups(&mut self, out: &mut Vec<Datum>) {
        if self.memory.used_bytes() > self.group_bytes_max {
            self.drain_groups(out);
            // Replace the map to free its capacity, which is counted, too.
            self.groups = HashMap::new();
            self.memory.shrink(usize::MAX);
        }
    }

    fn drain_groups(&mut self, out: &mut Vec<Datum>) {
        let pairs = self.groups.drain();
        out.extend(pairs.map(|(group, partial)| Datum::Array(vec![group, partial.into_datum()].into())));
    }

    /// Counts the growth of a partial result.
    fn grown(&mut self, env: &Environment, bytes: isize) -> Result<()> {
        match usize::try_from(bytes) {
            Ok(more) => self.memory.grow(&env.memory, more),
            Err(_) => {
                self.memory.shrink(bytes.unsigned_abs());
                Ok(())
            }
        }
    }
}

/// Additional data of a row.
#[derive(Clone, Copy)]
struct Companions<'a> {
    index_value: Option<&'a Datum>,
    group: Option<GroupRef<'a>>,
}

impl Machine {
    pub(crate) fn new(pipeline: Arc<Pipeline>) -> Self {
        let run = Run::new(&pipeline);
        Self { pipeline, run }
    }

    pub(super) fn pipeline(&self) -> &Pipeline {
        &self.pipeline
    }

    /// Processes a row. The result is appended to `out` or added to the aggregation.
    pub(crate) fn push(
        &mut self,
        row: RowRef<'_>,
        index_value: Option<&Datum>,
        out: &mut Vec<Datum>,
    ) -> Result<()> {
        inline_budget::before_steps(1)?;
        if self.pipeline.output != Output::Rows {
            let index_value = index_value.cloned().unwrap_or(Datum::Null);
            out.push(match self.pipeline.output {
                Output::IndexValues => index_value,
                _ => Datum::Array(vec![index_value, row.into_datum()].into()),
            });
            return Ok(());
        }
        let companions = Companions { index_value, group: None };
        let pushed = self.pipeline.stage(&mut self.run, &self.pipeline.stages, row, companions, out);
        match pushed {
            Err(error) if self.pipeline.of_table => Err(error.at(self.pipeline.site)),
            other => other,
        }
    }

    /// Adds the numbers at the start of some rows to the aggregation, if nothing else is done with them.
    /// Returns how many rows were added.
    pub(super) fn add_numbers(&mut self, rows: &[Datum]) -> Result<usize> {
        let (stages, terminal) = (&self.pipeline.stages, &self.pipeline.terminal);
        let (true, Some(terminal), Some(partial)) = (stages.is_empty(), terminal, &mut self.run.single)
        else {
            return Ok(0);
        };
        let added = terminal.add_numbers(partial, rows);
        inline_budget::before_steps(added / NUMBERS_PER_STEP)?;
        if let (Partial::Items(items), env) = (partial, &self.pipeline.env) {
            env.check_array_size(items.len())?;
            self.run.memory.grow(&env.memory, added * size_of::<Datum>())?;
        }
        Ok(added)
    }

    /// Appends the partial results: a single one, or pairs of group and partial result.
    pub(crate) fn finish_into(&mut self, out: &mut Vec<Datum>) {
        if let Some(partial) = self.run.single.take() {
            out.push(partial.into_datum());
        }
        self.run.drain_groups(out);
    }
}

impl Pipeline {
    /// Executes the first of the remaining stages, which executes the others. Rows that are only
    /// read are never copied.
    fn stage(
        &self,
        run: &mut Run,
        stages: &[Stage],
        row: RowRef<'_>,
        companions: Companions<'_>,
        out: &mut Vec<Datum>,
    ) -> Result<()> {
        let env = &self.env;
        let Some((stage, rest)) = stages.split_first() else {
            return self.emit(run, row, companions.group, out);
        };
        match stage {
            Stage::Map(function) => self.map(run, function, rest, &row, companions, out),
            Stage::Filter { predicate, default } => match keeps(env, predicate, default, &row) {
                Ok(true) => self.stage(run, rest, row, companions, out),
                Ok(false) => Ok(()),
                Err(error) => Err(error.at(self.site)),
            },
            Stage::Apply(transform) => self.apply(run, transform.as_ref(), rest, &row, companions, out),
            Stage::Repeat(count) => {
                for _ in 0..count.count(env, &row.datum(), companions.index_value)? {
                    self.stage(run, rest, row.again(), companions, out)?;
                }
                Ok(())
            }
            Stage::Meter(meter, position) => match meter.stage(*position) {
                Some(stage) => stage.run(|| self.stage(run, rest, row, companions, out)),
                None => self.stage(run, rest, row, companions, out),
            },
            Stage::ConcatMap(function) => self.concat_map(run, function, rest, &row, companions, out),
            Stage::Group(stage) => self.group(run, stage, rest, &row, companions, out),
        }
    }

    fn map(
        &self,
        run: &mut Run,
        function: &Function,
        rest: &[Stage],
        row: &RowRef<'_>,
        companions: Companions<'_>,
        out: &mut Vec<Datum>,
    ) -> Result<()> {
        let view = row.view();
        match function.answer(&self.env, &[view]) {
            Ok(mapped) if !mapped.is_tree() => {
                return self.stage(run, rest, row.part(mapped), companions, out);
            }
            _ => {}
        }
        let mapped = match run.writer.row(view, |out| function.write(&self.env, &[view], out)) {
            Some(mapped) => mapped,
            None => function.datum(&self.env, slice::from_ref(&*row.datum()))?,
        };
        self.stage(run, rest, RowRef::Owned(mapped), companions, out)
    }

    fn apply(
        &self,
        run: &mut Run,
        transform: &dyn RowTransform,
        rest: &[Stage],
        row: &RowRef<'_>,
        companions: Companions<'_>,
        out: &mut Vec<Datum>,
    ) -> Result<()> {
        let view = row.view();
        match transform.answer(view) {
            Ok(None) => return Ok(()),
            Ok(Some(next)) if !next.is_tree() => {
                return self.stage(run, rest, row.part(next), companions, out);
            }
            _ => {}
        }
        let next = match run.writer.row(view, |out| transform.write(view, out)) {
            Some(next) => Some(next),
            None => transform.apply(&self.env, &row.datum()).map_err(|error| error.at(self.site))?,
        };
        match next {
            Some(next) => self.stage(run, rest, RowRef::Owned(next), companions, out),
            None => Ok(()),
        }
    }

    fn concat_map(
        &self,
        run: &mut Run,
        function: &Function,
        rest: &[Stage],
        row: &RowRef<'_>,
        companions: Companions<'_>,
        out: &mut Vec<Datum>,
    ) -> Result<()> {
        let env = &self.env;
        match function.answer(env, &[row.view()]) {
            Ok(inner @ DatumRef::Array(items)) if !inner.is_tree() => {
                return items
                    .iter()
                    .try_for_each(|item| self.stage(run, rest, row.part(item), companions, out));
            }
            _ => {}
        }
        let inner = function.call(env, slice::from_ref(&*row.datum()))?;
        if let Kind::Datum(Datum::Array(items)) = &inner.kind {
            return items
                .iter()
                .try_for_each(|item| self.stage(run, rest, RowRef::Owned(item), companions, out));
        }
        let inner = Sequence::from_value(inner).map_err(|error| error.at(function.site))?;
        inner.for_each(env, &mut |item| self.stage(run, rest, RowRef::Owned(item), companions, out))
    }

    fn group(
        &self,
        run: &mut Run,
        stage: &GroupStage,
        rest: &[Stage],
        row: &RowRef<'_>,
        companions: Companions<'_>,
        out: &mut Vec<Datum>,
    ) -> Result<()> {
        let mut parts = [DatumRef::Null; GROUP_PARTS_MAX];
        if let Some(group) = stage.known(&self.env, row.view(), &mut parts) {
            let companions = Companions { group: Some(group), ..companions };
            return self.stage(run, rest, row.again(), companions, out);
        }
        if let Some(group) = stage.written(&self.env, row.view(), &mut run.writer) {
            let companions = Companions { group: Some(GroupRef::One(group.view())), ..companions };
            return self.stage(run, rest, row.again(), companions, out);
        }
        let mut groups = Vec::new();
        stage.groups(&self.env, &row.datum(), companions.index_value, &mut groups)?;
        for group in &groups {
            let companions = Companions { group: Some(GroupRef::One(group.view())), ..companions };
            self.stage(run, rest, row.again(), companions, out)?;
        }
        Ok(())
    }

    #[inline(always)]
    fn emit(
        &self,
        run: &mut Run,
        row: RowRef<'_>,
        group: Option<GroupRef<'_>>,
        out: &mut Vec<Datum>,
    ) -> Result<()> {
        self.emit_to(self.terminal.as_ref(), run, row, group, out)
    }

    /// Adds a row that has passed all stages to an aggregation, or to the results.
    #[inline(always)]
    fn emit_to(
        &self,
        terminal: Option<&Terminal>,
        run: &mut Run,
        row: RowRef<'_>,
        group: Option<GroupRef<'_>>,
        out: &mut Vec<Datum>,
    ) -> Result<()> {
        let env = &self.env;
        match (terminal, group) {
            (None, None) => out.push(row.into_datum()),
            (None, Some(group)) => out.push(Datum::Array(vec![group.to_datum(), row.into_datum()].into())),
            (Some(terminal), None) => {
                let partial = run.single.get_or_insert_with(|| terminal.start());
                if let Some(bytes) = terminal.add(env, &mut run.row_detacher, partial, row)?
                    && bytes != 0
                {
                    run.grown(env, bytes)?;
                }
            }
            (Some(terminal), Some(group)) => {
                if let Terminal::Collect = terminal {
                    run.grouped_rows += 1;
                    check_grouped_rows(env, run.grouped_rows)?;
                }
                if let Some(partial) = run.groups.get_mut(&group) {
                    if let Some(bytes) = terminal.add(env, &mut run.row_detacher, partial, row)?
                        && bytes != 0
                    {
                        run.grown(env, bytes)?;
                        run.release_groups(out);
                    }
                    return Ok(());
                }
                let mut partial = terminal.start();
                // A group exists only if it has a relevant row.
                if let Some(bytes) = terminal.add(env, &mut run.row_detacher, &mut partial, row)? {
                    let group = group.to_datum();
                    let entry_bytes = GROUP_ENTRY_BYTES + group.memory_bytes();
                    run.groups.insert(group, partial);
                    self.check_groups(run.groups.len())?;
                    run.grown(env, bytes.saturating_add_unsigned(entry_bytes))?;
                    run.release_groups(out);
                }
            }
        }
        Ok(())
    }

    /// As in RethinkDB, all rows without a group count as one group.
    fn check_groups(&self, count: usize) -> Result<()> {
        match self.groups_max {
            Some(max) if count >= max => {
                Err(EvalError::resource(format!("Too many groups (> {max}).")).at(self.env.ast.root()))
            }
            _ => Ok(()),
        }
    }
}

/// The array limit applies to the rows of all groups together.
fn check_grouped_rows(env: &Environment, count: usize) -> Result<()> {
    let max = env.options.array_size_max;
    if count <= max {
        return Ok(());
    }
    Err(EvalError::resource(format!(
        "Grouped data over size limit `{max}`.  Try putting a reduction (like `.reduce` or `.count`) on the end."
    ))
    .at(env.ast.root()))
}

impl RowMachine for Machine {
    fn row(&mut self, row: Row<'_>, out: &mut Vec<Datum>) -> std::result::Result<Flow, ProgramError> {
        if self.is_cancelled() {
            return Ok(Flow::Stop);
        }
        self.push(RowRef::View(row.document, Some(row.storage)), row.index_value, out)?;
        Ok(Flow::Continue)
    }

    fn batch(
        &mut self,
        batch: &mut ColumnBatch<'_>,
        out: &mut Vec<Datum>,
    ) -> std::result::Result<(usize, Flow), TableError> {
        self.push_batch(batch, out)
    }

    fn is_cancelled(&self) -> bool {
        self.pipeline.env.cancel.is_cancelled()
    }

    fn finish(&mut self, out: &mut Vec<Datum>) -> std::result::Result<(), ProgramError> {
        self.finish_into(out);
        Ok(())
    }
}

/// Memory limit for the groups of a run. There is none if groups cannot be written to temporary
/// files, or if the query limits their number.
fn group_bytes_max(pipeline: &Pipeline) -> usize {
    let env = &pipeline.env;
    if env.can_spill() && pipeline.groups_max.is_none() {
        env.memory.sort_bytes_max() / GROUP_RUNS
    } else {
        usize::MAX
    }
}

/// Whether a filter keeps a row.
pub(crate) fn keeps(
    env: &Arc<Environment>,
    predicate: &Function,
    default: &FilterDefault,
    row: &RowRef<'_>,
) -> Result<bool> {
    match (predicate.predicate_result(env, row.view()), default) {
        (Ok(held), _) => return Ok(held),
        (Err(Fallback::Absent), FilterDefault::Skip) => return Ok(false),
        (Err(Fallback::Absent), FilterDefault::Keep) => return Ok(true),
        _ => {}
    }
    let row = row.datum();
    if let FilterDefault::Skip = default {
        return predicate.holds_or_absent(env, &row);
    }
    match predicate.holds(env, &row) {
        Err(error) if error.is_absent() => match default {
            FilterDefault::Skip => Ok(false),
            FilterDefault::Keep => Ok(true),
            FilterDefault::Fail => Err(error),
            FilterDefault::Value(function) => match function.datum(env, &[]) {
                Ok(default) => Ok(is_true(&default)),
                Err(own) if own.is_empty() => Err(error),
                Err(own) => Err(own),
            },
        },
        other => other,
    }
}
