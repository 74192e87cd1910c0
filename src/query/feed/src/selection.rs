//! The documents of a plan, for readers that share no channel.

use std::sync::Arc;

use photondb_datum::Datum;
use photondb_plan::feed::{FeedKind, FeedPlan};
use photondb_plan::live::LiveRows;
use photondb_reql::ReqlError;
use photondb_table::{Budget, ReadOp, ReadSnapshot, Source};

use crate::context::FeedContext;
use crate::expression::{Documents, Expression};
use crate::interest::Interest;
use crate::row::RowFormat;

/// Selects documents from snapshots and from changes.
pub(crate) struct Selection {
    pub(crate) expression: Expression,
    source: Source,
}

impl Selection {
    pub(crate) fn new(
        context: &Arc<FeedContext>,
        plan: &FeedPlan,
        format: &Arc<RowFormat>,
    ) -> Result<Self, ReqlError> {
        if plan.kind() == FeedKind::OrderByLimit {
            return Err(ReqlError::internal("a selection with a limit"));
        }
        let expression = Expression {
            limits: plan.options.limits.clone(),
            transform: plan.transform.clone(),
            delivery: plan.delivery.clone(),
            joins_hits: true,
            reports_limits: true,
            ..Expression::plain(context, plan.table, Interest::of(&plan.scope)?, format)
                .within(plan.view.clone(), plan.filter.clone())
        };
        Ok(Self { expression, source: plan.scope.source() })
    }

    /// The selected documents of a snapshot. As in changes, one for which a filter fails is left out.
    pub(crate) fn scan(&self, snapshot: ReadSnapshot) -> Result<Box<dyn LiveRows>, ReqlError> {
        self.scan_in(self.source.clone(), snapshot)
    }

    /// The same for a source that replaces the scope of the plan.
    pub(crate) fn scan_in(
        &self,
        source: Source,
        snapshot: ReadSnapshot,
    ) -> Result<Box<dyn LiveRows>, ReqlError> {
        let read = ReadOp { snapshot: Some(snapshot), ..ReadOp::new(self.expression.table, source) };
        Ok(Box::new(Scan { documents: self.expression.read(read)?, expression: self.expression.clone() }))
    }
}

struct Scan {
    expression: Expression,
    documents: Documents,
}

impl LiveRows for Scan {
    fn next_batch(&mut self, budget: &Budget, out: &mut Vec<Datum>) -> Result<bool, ReqlError> {
        let (documents, has_more) = self.documents.next_batch(*budget)?;
        for document in &documents {
            out.extend(self.expression.seen(document, 1)?.view.filter(|row| !row.is_null()));
        }
        Ok(has_more)
    }
}
