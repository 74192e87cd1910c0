//! The rows that a document of a selection results in.

use std::slice;
use std::sync::Arc;

use photondb_base::stack::descend;
use photondb_datum::Datum;
use photondb_reql::TermId;

use super::selection::Hit;
use crate::environment::Environment;
use crate::error::Result;
use crate::feeds::pipeline;
use crate::function::Function;
use crate::sequence::{Machine, RowRef, Sequence, Stage, TableRead, TableSource};
use crate::terms::join::pair;

/// The arguments of `eqJoin`.
#[derive(Clone)]
pub(super) struct EqualityJoin {
    pub(super) by: Arc<Function>,
    pub(super) right: TableRead,
    pub(super) is_outer: bool,
    pub(super) site: TermId,
}

/// Some stages, and the `eqJoin` after them.
#[derive(Clone)]
pub(super) struct Segment {
    pub(super) stages: Vec<Stage>,
    pub(super) join: Option<EqualityJoin>,
}

/// The stages and joins after a selection.
pub(super) struct Flow(Vec<Segment>);

/// Receives a row, and the primary keys of the documents that `eqJoin` has added to it. The rows of a grouped flow are
/// pairs of group and row.
pub(super) type Visitor<'a> = &'a mut dyn FnMut(Datum, &[Datum]) -> Result<()>;

/// A flow that reads the tables of an environment.
pub(super) struct RunningFlow {
    pub(super) env: Arc<Environment>,
    segments: Vec<(Machine, Option<EqualityJoin>)>,
}

impl Flow {
    /// The stages of a selection, followed by some segments.
    pub(super) fn new(stages: Vec<Stage>, segments: &[Segment]) -> Self {
        let mut segments = segments.to_vec();
        if let Some(first) = segments.first_mut() {
            first.stages.splice(..0, stages);
        }
        Self(segments)
    }

    /// Whether each hit is a row.
    pub(super) fn is_empty(&self) -> bool {
        self.0.iter().all(|segment| segment.stages.is_empty() && segment.join.is_none())
    }

    pub(super) fn start(&self, env: &Arc<Environment>) -> RunningFlow {
        let start =
            |segment: &Segment| (Machine::new(pipeline(env, segment.stages.clone())), segment.join.clone());
        RunningFlow { env: Arc::clone(env), segments: self.0.iter().map(start).collect() }
    }
}

impl RunningFlow {
    /// Visits the rows of a hit, in the order of the query.
    pub(super) fn run(&mut self, hit: &Hit, visit: Visitor<'_>) -> Result<()> {
        let row = (&hit.document, hit.index_value.as_ref());
        run(&self.env, &mut self.segments, row, &mut Vec::new(), visit)
    }
}

fn run(
    env: &Arc<Environment>,
    segments: &mut [(Machine, Option<EqualityJoin>)],
    (row, index_value): (&Datum, Option<&Datum>),
    partners: &mut Vec<Datum>,
    visit: Visitor<'_>,
) -> Result<()> {
    let Some(((machine, join), rest)) = segments.split_first_mut() else { return Ok(()) };
    let mut rows = Vec::new();
    machine.push(RowRef::Borrowed(row), index_value, &mut rows)?;
    let Some(EqualityJoin { by, right, is_outer, site }) = join else {
        return rows.into_iter().try_for_each(|row| visit(row, partners));
    };
    for left in rows {
        let key = match by.datum(env, slice::from_ref(&left)) {
            Err(error) if error.is_absent() => Datum::Null,
            key => key?,
        };
        let mut visit_pair = |document: Option<Datum>| {
            let partner = document.as_ref().and_then(|document| document.get(&right.table.primary_key));
            partners.push(partner.unwrap_or(Datum::Null));
            let joined = pair(left.clone(), document);
            let visited = descend(usize::MAX, || run(env, rest, (&joined, None), partners, visit));
            partners.pop();
            visited
        };

        let mut has_partner = false;
        if !key.is_null() {
            let read = TableRead { source: TableSource::Keys(vec![key]), ..right.clone() };
            Sequence::table(read, *site).for_each(env, &mut |document| {
                has_partner = true;
                visit_pair(Some(document))
            })?;
        }
        if *is_outer && !has_partner {
            visit_pair(None)?;
        }
    }
    Ok(())
}
