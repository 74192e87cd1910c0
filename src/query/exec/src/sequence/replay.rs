//! Determining which error of several rows must be reported.

use std::sync::Arc;

use photondb_datum::{Array, Datum};
use photondb_reql::ErrorKind;

use crate::error::{EvalError, Result};
use crate::sequence::Stage;
use crate::sequence::machine::{Machine, Output, Pipeline};
use crate::sequence::row_detacher::RowDetacher;
use crate::sequence::row_ref::RowRef;

/// A row with its group, which is null before `group`.
type GroupedRow = (Datum, Datum);

/// The error to report after processing an array has failed. RethinkDB applies each stage to all
/// rows before the next one, and to the rows of one group after the other. Here, each row passes
/// through all stages, so the first error found may not be the first one in RethinkDB's order.
pub(super) fn first_error(pipeline: &Pipeline, rows: &Array, error: EvalError) -> EvalError {
    let is_of_rows =
        matches!(error.kind(), ErrorKind::QueryLogic | ErrorKind::NonExistence | ErrorKind::User);
    if !is_of_rows || pipeline.stages.len() + usize::from(pipeline.terminal.is_some()) < 2 {
        return error;
    }
    run(pipeline, rows).err().unwrap_or(error)
}

fn run(pipeline: &Pipeline, rows: &Array) -> Result<()> {
    let mut rows = rows.iter().map(|row| (Datum::Null, row)).collect();
    for stage in &pipeline.stages {
        rows = apply(pipeline, stage, rows)?;
    }
    let Some(terminal) = &pipeline.terminal else { return Ok(()) };
    let mut row_detacher = RowDetacher::new(pipeline.density);
    let (mut current, mut partial) = (Datum::Null, terminal.start());
    for (group, row) in rows {
        if group != current {
            (current, partial) = (group, terminal.start());
        }
        terminal.add(&pipeline.env, &mut row_detacher, &mut partial, RowRef::Owned(row))?;
    }
    Ok(())
}

fn apply(pipeline: &Pipeline, stage: &Stage, rows: Vec<GroupedRow>) -> Result<Vec<GroupedRow>> {
    let mut machine = Machine::new(Arc::new(Pipeline {
        env: Arc::clone(&pipeline.env),
        stages: vec![stage.clone()],
        terminal: None,
        output: Output::Rows,
        density: pipeline.density,
        groups_max: None,
        site: pipeline.site,
        of_table: false,
    }));
    let is_group = matches!(stage, Stage::Group(_));
    let (mut next, mut out) = (Vec::with_capacity(rows.len()), Vec::new());
    for (group, row) in rows {
        pipeline.env.check_cancelled()?;
        machine.push(RowRef::Owned(row), None, &mut out)?;
        for row in out.drain(..) {
            // Grouped rows are pairs of group and row.
            let pair =
                if is_group { row.as_array().and_then(|pair| pair.get(0).zip(pair.get(1))) } else { None };
            next.push(pair.unwrap_or_else(|| (group.clone(), row)));
        }
    }
    if is_group {
        next.sort_by(|(left, _), (right, _)| left.cmp(right));
    }
    Ok(next)
}
