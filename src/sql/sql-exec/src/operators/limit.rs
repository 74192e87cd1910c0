//! `OFFSET` and `LIMIT`.

use std::sync::Arc;

use photondb_sql_plan::{Limit, Plan};
use photondb_sql_value::{Error, Result, SqlState};

use crate::compiler::{Compiler, Demand};
use crate::expression::Scalar;
use crate::node::{Hints, Node, Operator};
use crate::scope::Scope;
use crate::stream::{CHUNK_ROWS, Source, replay};

struct Slice {
    offset: Option<Scalar>,
    count: Option<Scalar>,
}

impl Compiler<'_> {
    pub fn limit(&mut self, input: &Plan, limit: &Limit, demand: Demand) -> Result<Arc<Node>> {
        let input = self.node(input, Demand { is_limited: limit.count.is_some(), ..demand })?;
        let offset = self.scalars(&limit.offset, &[])?.pop();
        let count = self.scalars(&limit.count, &[])?.pop();
        Ok(self.finish(Slice { offset, count }, input.columns.clone(), vec![input]))
    }
}

impl Operator for Slice {
    fn open(self: Arc<Self>, node: &Node, scope: &Scope, hints: Hints) -> Result<Source> {
        let mut offset = row_count(
            self.offset.as_ref(),
            "OFFSET",
            SqlState::INVALID_ROW_COUNT_IN_RESULT_OFFSET_CLAUSE,
            scope,
        )?
        .unwrap_or(0);
        let count =
            row_count(self.count.as_ref(), "LIMIT", SqlState::INVALID_ROW_COUNT_IN_LIMIT_CLAUSE, scope)?;
        if count == Some(0) {
            return Ok(replay(Vec::new()));
        }
        let row_limit = count.map(|count| count.saturating_add(offset));
        let mut input = node.inputs[0]
            .open(scope, Hints { row_limit, prefers_batches: hints.prefers_batches, ..Hints::default() })?;
        let mut remaining = count.unwrap_or(usize::MAX);
        Ok(Box::new(move |wanted| {
            while offset > 0 {
                let Some(skipped) = input.next(offset.min(CHUNK_ROWS))? else { return Ok(None) };
                offset -= skipped.len();
            }
            if remaining == 0 {
                return Ok(None);
            }
            Ok(input.next(wanted.min(remaining))?.inspect(|chunk| remaining -= chunk.len()))
        }))
    }

    fn describe(&self) -> String {
        "Limit".into()
    }

    fn is_cheap(&self) -> bool {
        true
    }
}

/// Evaluates a number of rows. Null counts as absent, and a negative number is an error.
pub(super) fn row_count(
    scalar: Option<&Scalar>,
    name: &str,
    state: SqlState,
    scope: &Scope,
) -> Result<Option<usize>> {
    let Some(scalar) = scalar else { return Ok(None) };
    let count = scope.frame(&[]).value(scalar)?.as_int().map(usize::try_from);
    count.transpose().map_err(|_| Error::new(state, format!("{name} must not be negative")))
}
