//! Reads of which probably only the first rows are needed.
//!
//! Collecting all keys that an index finds for a filter takes time for each of them. If the query needs
//! only a few rows, the beginning of the table usually contains enough. The index is used for the rest.

use std::sync::Arc;

use photondb_datum::{Datum, Text};
use photondb_plan::read::BEGINNING_ROWS_MAX;
use photondb_table::{Budget, Direction, Flow, Program, ProgramError, Row, RowMachine};

use crate::environment::Environment;
use crate::error::{EvalError, Result};
use crate::sequence::machine::{Machine, Output, Pipeline, PipelineProgram};
use crate::sequence::open::RowStream;
use crate::sequence::row_detacher::Density;
use crate::sequence::streams::ProgramStream;
use crate::sequence::{Sequence, Source};
use crate::tables::Read;

/// The description of the filter in an explained query.
const SEARCHES_BEGINNING: &str = "runs for each row where the documents are stored; the index is only used if the \
                                  beginning of the table has too few rows";

impl Sequence {
    /// Opens a read of a whole table with filters.
    pub(super) fn open_beginning(mut self, env: &Arc<Environment>) -> Result<Box<dyn RowStream>> {
        self.rows_needed = None;
        let Source::Table(read) = &self.source else { return self.open_step(env) };
        if let Some(explainer) = env.explainer() {
            explainer.note(self.site, SEARCHES_BEGINNING);
            return self.open_step(env);
        }
        let table = env.query()?.open_table::<Read>(&read.table)?;
        let pipeline = Pipeline {
            env: Arc::clone(env),
            stages: self.stages.clone(),
            terminal: None,
            output: Output::Rows,
            density: Density::Sparse,
            groups_max: None,
            site: env.ast.root(),
            of_table: true,
        };
        let program = Beginning(PipelineProgram(Arc::new(pipeline)));
        let operation = read.as_ref().clone().into_operation(Some(Arc::new(program)))?;
        let stream = table.read(operation);
        let stream = stream.map_err(|error| EvalError::of_read(error, false))?;
        Ok(Box::new(BeginningFirst {
            env: Arc::clone(env),
            primary_key: read.table.primary_key.clone(),
            order: read.order,
            beginning: Some(ProgramStream { stream }),
            rest: Rest::Closed(Box::new(self)),
            last: None,
        }))
    }
}

/// A program that ends after some rows. It does not run on other servers, because each of them would end
/// after its own rows.
struct Beginning(PipelineProgram);

struct BeginningMachine {
    machine: Machine,
    rows_left: usize,
}

impl Program for Beginning {
    fn start(&self) -> Box<dyn RowMachine> {
        let machine = Machine::new(Arc::clone(&self.0.0));
        Box::new(BeginningMachine { machine, rows_left: BEGINNING_ROWS_MAX })
    }
}

impl RowMachine for BeginningMachine {
    fn row(&mut self, row: Row<'_>, out: &mut Vec<Datum>) -> std::result::Result<Flow, ProgramError> {
        if self.rows_left == 0 {
            return Ok(Flow::Stop);
        }
        self.rows_left -= 1;
        self.machine.row(row, out)
    }

    fn finish(&mut self, out: &mut Vec<Datum>) -> std::result::Result<(), ProgramError> {
        self.machine.finish(out)
    }
}

/// The documents at the beginning of a table that filters keep, and then all others.
struct BeginningFirst {
    env: Arc<Environment>,
    primary_key: Text,
    order: Option<Direction>,
    beginning: Option<ProgramStream>,
    rest: Rest,
    /// The primary key of the last document from the beginning.
    last: Option<Datum>,
}

/// All documents that the filters keep.
enum Rest {
    Closed(Box<Sequence>),
    Open(Box<dyn RowStream>),
    /// Opening has failed.
    Failed,
}

impl BeginningFirst {
    /// Reads the rest, without the documents that were returned already.
    fn read_rest(&mut self, budget: &Budget, out: &mut Vec<Datum>) -> Result<bool> {
        if let Rest::Closed(_) = self.rest
            && let Rest::Closed(sequence) = std::mem::replace(&mut self.rest, Rest::Failed)
        {
            self.rest = Rest::Open(sequence.open_step(&self.env)?);
        }
        let Rest::Open(stream) = &mut self.rest else { return Ok(false) };
        let start = out.len();
        let more = stream.next_batch(budget, out)?;
        if let Some(last) = &self.last {
            let is_known = |row: &Datum| match self.order {
                Some(Direction::Backward) => row.get(&self.primary_key).is_some_and(|key| key >= *last),
                _ => row.get(&self.primary_key).is_some_and(|key| key <= *last),
            };
            let known = out.iter().skip(start).take_while(|row| is_known(row)).count();
            out.drain(start..start + known);
            if out.len() > start {
                self.last = None;
            }
        }
        Ok(more)
    }
}

impl RowStream for BeginningFirst {
    fn next_batch(&mut self, budget: &Budget, out: &mut Vec<Datum>) -> Result<bool> {
        let Some(beginning) = &mut self.beginning else { return self.read_rest(budget, out) };
        let start = out.len();
        let more = beginning.next_batch(budget, out)?;
        let found = out.len() - start;
        if found > 0 {
            self.last = out.last().and_then(|row| row.get(&self.primary_key));
        }
        if more {
            return Ok(true);
        }
        self.beginning = None;
        if found >= budget.rows_max {
            return Ok(true);
        }
        self.read_rest(&Budget { rows_max: budget.rows_max - found, ..*budget }, out)
    }
}
