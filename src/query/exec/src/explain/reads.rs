//! Recording the reads of an explained query.

use std::sync::Arc;

use photondb_datum::Datum;
use photondb_plan::read::{Access, Method, Outcome, ReadDescription, TermRole};
use photondb_reql::{Ast, TermId, TermType};
use photondb_table::{Budget, Direction, FieldPath};

use super::{Explainer, is_certain, unknown_value};
use crate::environment::Environment;
use crate::error::Result;
use crate::sequence::{
    Groups, INNER_BUDGET, Output, RowStream, Sequence, Source, Stage, TableRead, TableSource, Terminal,
    TerminalAnswer, column_fields,
};
use crate::tables::Read;

/// What the reader of a sequence needs of it.
#[derive(Clone, Copy)]
pub(crate) enum Expected {
    /// The first row.
    First,
    /// At most this many rows.
    Rows(Option<u64>),
    /// The distinct values of the index.
    Values,
}

impl Explainer {
    /// Runs work that opens a sequence, of which it needs only a part.
    pub(crate) fn expecting<T>(&self, expected: Expected, work: impl FnOnce() -> T) -> T {
        self.state.lock().expected = Some(expected);
        let result = work();
        self.state.lock().expected = None;
        result
    }

    /// Opens a sequence.
    pub(crate) fn open(
        &self,
        env: &Arc<Environment>,
        mut sequence: Sequence,
        output: Output,
    ) -> Result<Box<dyn RowStream>> {
        let expected = self.state.lock().expected.take();
        // Later stages run where the query is evaluated.
        sequence.split_at_concat();
        if let (Source::Window { take: take @ None, .. }, Some(Expected::Rows(rows_max))) =
            (&mut sequence.source, expected)
        {
            *take = rows_max;
        }
        let source = match &sequence.source {
            Source::Table(read) => {
                let (outcome, rows_max) = match expected {
                    Some(Expected::First) => (Outcome::First, None),
                    Some(Expected::Values) => (Outcome::Values, None),
                    Some(Expected::Rows(rows_max)) => (Outcome::Rows, rows_max),
                    None => (Outcome::Rows, None),
                };
                let columns = cached_columns(env, read, &sequence.stages, None)?;
                self.record(env, read, Some(&sequence), Planned { outcome, parts: 1, rows_max, columns })?;
                None
            }
            Source::Items(_) if sequence.stages.is_empty() && output == Output::Rows => {
                return sequence.open_unmetered(env, None, Output::Rows);
            }
            Source::Items(_) | Source::Range(..) | Source::Feed(_) => None,
            _ => {
                sequence.stages.clear();
                Some(sequence.open_unmetered(env, None, Output::Rows)?)
            }
        };
        Ok(Box::new(UnknownRows { source, output }))
    }

    /// Aggregates a sequence.
    pub(crate) fn run(
        &self,
        env: &Arc<Environment>,
        mut sequence: Sequence,
        method: Method,
        terminal: &Terminal,
    ) -> Result<TerminalAnswer> {
        let is_grouped = sequence.is_grouped();
        match &sequence.source {
            Source::Table(read) => {
                let (outcome, parts) = match (method, terminal) {
                    (Method::Count, _) => (Outcome::Count, 1),
                    (Method::Walk, _) => (Outcome::Rows, 1),
                    (Method::Read { parts }, _) if is_grouped => (Outcome::Groups, parts),
                    (Method::Read { parts }, Terminal::First(_)) => (Outcome::FirstSorted, parts),
                    (Method::Read { parts }, Terminal::Collect) => (Outcome::Rows, parts),
                    (Method::Read { parts }, _) => (Outcome::Reduced, parts),
                };
                let columns = cached_columns(env, read, &sequence.stages, Some(terminal))?;
                self.record(env, read, Some(&sequence), Planned { outcome, parts, rows_max: None, columns })?;
            }
            Source::Items(items) if sequence.stages.is_empty() && matches!(terminal, Terminal::Collect) => {
                return Ok(TerminalAnswer::Single(Datum::Array(items.clone())));
            }
            Source::Items(_) | Source::Range(..) | Source::Feed(_) => {}
            _ => {
                sequence.stages.clear();
                let source = Some(sequence.open_unmetered(env, None, Output::Rows)?);
                UnknownRows { source, output: Output::Rows }.next_batch(&INNER_BUDGET, &mut Vec::new())?;
            }
        }
        let result = match terminal {
            Terminal::Collect | Terminal::First(_) | Terminal::Distinct { .. } => {
                Datum::array([unknown_value()])
            }
            _ => unknown_value(),
        };
        Ok(match is_grouped {
            true => TerminalAnswer::Grouped(Groups::Few([(unknown_value(), result)].into())),
            false => TerminalAnswer::Single(result),
        })
    }

    /// Records the lookup of rows of a table by a term of its own.
    pub(crate) fn look_up(&self, env: &Environment, read: &TableRead, outcome: Outcome) -> Result<()> {
        self.record(env, read, None, Planned { outcome, parts: 1, rows_max: None, columns: Vec::new() })
    }

    /// Records that a changefeed includes the rows of a sequence.
    pub(crate) fn watch(&self, env: &Environment, sequence: &Sequence) -> Result<()> {
        match &sequence.source {
            Source::Table(read) => {
                let planned =
                    Planned { outcome: Outcome::Changes, parts: 1, rows_max: None, columns: Vec::new() };
                self.record(env, read, Some(sequence), planned)
            }
            _ => Ok(()),
        }
    }

    /// Records a read, and what the terms of the query do for it. `sequence` contains it, unless a term
    /// reads the table itself.
    fn record(
        &self,
        env: &Environment,
        read: &TableRead,
        sequence: Option<&Sequence>,
        planned: Planned,
    ) -> Result<()> {
        env.query()?.open_table::<Read>(&read.table)?;
        let access = match planned.outcome {
            Outcome::Joined => Access::Keys,
            Outcome::Nearest => Access::Search,
            _ => access(read),
        };
        if let (Some(index), true) = (&read.index, access != Access::Nothing) {
            index.id()?;
        }
        let mut state = self.state.lock();
        let index = read.index.as_ref().map(|index| index.name.clone());
        if state.reads.iter().any(|(site, known)| *site == read.site && known.index == index) {
            return Ok(());
        }
        let last = sequence.map_or(read.site, |sequence| sequence.site);
        let reader = match state.open.last() {
            Some(open) if *open == last => Some(last),
            _ => reader(&env.ast, last),
        };
        let stages = sequence.map_or_else(Vec::new, |sequence| stage_terms(sequence, reader));
        let term = |site: TermId| env.ast.term_type(site);
        let description = ReadDescription {
            table: read.table.full_name(),
            access,
            index,
            direction: read.order,
            stages: stages.iter().map(|(site, _)| term(*site)).collect(),
            after: terms_after(&env.ast, reader, planned.outcome).map(term).collect(),
            outcome: planned.outcome,
            parts: planned.parts,
            columns: planned.columns,
            rows_max: planned.rows_max,
            reader: reader.map(term),
            within: repeating_term(&env.ast, read.site).map(term),
        };
        // The terms between the table and the stages select rows or an order.
        let is_selection = |site: &TermId| {
            Some(*site) != reader && !sequence.is_some_and(|sequence| sequence.stage_sites.contains(site))
        };
        let mut path = vec![read.site];
        if last != read.site {
            path.extend(terms_above(&env.ast, read.site).take_while(is_selection));
        }
        // The role of the reader is more important than a stage of its own.
        let mut roles: Vec<_> = reader.map(|reader| (reader, TermRole::Reads)).into_iter().collect();
        roles.extend(stages);
        for (position, site) in path.iter().enumerate() {
            let is_last = position + 1 == path.len();
            roles.push(match position {
                0 => (*site, TermRole::Table { selects: is_last }),
                _ => (*site, TermRole::Selection { is_last }),
            });
        }
        for (site, role) in roles {
            if let Some(does) = description.describe(role) {
                state.notes.entry(site).or_insert(does);
            }
        }
        state.reads.push((read.site, description));
        Ok(())
    }
}

/// The terms to which a term is the first argument, directly or through others.
fn terms_above(ast: &Ast, site: TermId) -> impl Iterator<Item = TermId> {
    let above =
        move |site: &TermId| ast.parent(*site).filter(|parent| ast.args(*parent).first() == Some(site));
    std::iter::successors(above(&site), above)
}

/// The term that receives the rows of a term, possibly from a function. `None` for the result of the query.
fn reader(ast: &Ast, site: TermId) -> Option<TermId> {
    let above = ast.parent(site)?;
    if ast.term_type(above) == TermType::Func { reader(ast, above) } else { Some(above) }
}

/// The terms that process the results of a read.
fn terms_after(ast: &Ast, reader: Option<TermId>, outcome: Outcome) -> impl Iterator<Item = TermId> {
    let is_reader_after = matches!(outcome, Outcome::Rows | Outcome::Changes);
    let first = reader.filter(|_| is_reader_after);
    first.into_iter().chain(reader.into_iter().flat_map(|reader| terms_above(ast, reader)))
}

/// The innermost term that contains another one in a function, and may call it repeatedly.
fn repeating_term(ast: &Ast, site: TermId) -> Option<TermId> {
    let mut above = std::iter::successors(ast.parent(site), |site| ast.parent(*site));
    while let Some(term) = above.next() {
        if ast.term_type(term) == TermType::Func {
            let caller = above.next()?;
            if ast.term_type(caller) != TermType::Funcall {
                return Some(caller);
            }
        }
    }
    None
}

/// How a read was planned.
struct Planned {
    outcome: Outcome,
    parts: usize,
    rows_max: Option<u64>,
    columns: Vec<String>,
}

/// The fields that a read takes from the column cache when it is repeated.
fn cached_columns(
    env: &Arc<Environment>,
    read: &TableRead,
    stages: &[Stage],
    terminal: Option<&Terminal>,
) -> Result<Vec<String>> {
    let is_scan = read.index.is_none() && matches!(read.source, TableSource::All | TableSource::Between(_));
    if !is_scan || read.table.system || read.order == Some(Direction::Backward) {
        return Ok(Vec::new());
    }
    let table = env.query()?.open_table::<Read>(&read.table)?;
    if !table.uses_columns(&read.clone().into_operation(None)?) {
        return Ok(Vec::new());
    }
    let name = |path: FieldPath| path.iter().map(|name| name.as_str()).collect::<Vec<_>>().join(".");
    Ok(column_fields(env, stages, terminal).into_iter().map(name).collect())
}

/// The terms of the stages that run where the documents are stored.
fn stage_terms(sequence: &Sequence, reader: Option<TermId>) -> Vec<(TermId, TermRole)> {
    let mut terms: Vec<(TermId, TermRole)> = Vec::new();
    for (position, stage) in sequence.stages.iter().enumerate() {
        let role = match stage {
            // A part of `getAll` and `getIntersecting`.
            Stage::Repeat(_) | Stage::Meter(..) => continue,
            Stage::Group(_) => TermRole::Groups,
            _ => TermRole::Stage,
        };
        // Terms such as `count` may have a stage of their own.
        let Some(site) = sequence.stage_sites.get(position).copied().or(reader) else { continue };
        let is_of_planner = sequence.base_read().is_some_and(|read| read.site == site);
        if !is_of_planner && terms.last().is_none_or(|(last, _)| *last != site) {
            terms.push((site, role));
        }
    }
    terms
}

fn access(read: &TableRead) -> Access {
    match &read.source {
        source if source.is_empty() => Access::Nothing,
        TableSource::All => Access::All,
        TableSource::Between(_) => Access::Range,
        TableSource::Keys(_) => Access::Keys,
        TableSource::Raw(_) => Access::Area,
        TableSource::Search(_) => Access::Search,
        TableSource::Found(found) => Access::Filtered {
            rows: (!found.is_postponed).then_some(found.keys.len() as u64),
            rows_total: found.rows_total,
        },
    }
}

/// One row with unknown content, for any number of rows.
struct UnknownRows {
    /// Its inputs are opened when it is read.
    source: Option<Box<dyn RowStream>>,
    output: Output,
}

impl RowStream for UnknownRows {
    fn next_batch(&mut self, budget: &Budget, out: &mut Vec<Datum>) -> Result<bool> {
        if let Some(mut source) = self.source.take() {
            match source.next_batch(&Budget { rows_max: 1, ..*budget }, &mut Vec::new()) {
                Err(error) if is_certain(&error) => return Err(error),
                _ => {}
            }
        }
        out.push(match self.output {
            Output::Pairs => Datum::array([unknown_value(), unknown_value()]),
            Output::Rows | Output::IndexValues => unknown_value(),
        });
        Ok(false)
    }
}
