//! The shapes of a replica.

use std::sync::Arc;

use photondb_datum::key::encode_long_primary;
use photondb_datum::{Datum, Text};
use photondb_plan::feed::{FeedPlan, Wake};
use photondb_plan::live::{Difference, LiveInput, LiveRows};
use photondb_plan::shapes::Shapes;
use photondb_reql::ReqlError;
use photondb_table::{ReadMode, ReadSnapshot};

use crate::context::FeedContext;
use crate::error::failed;
use crate::expression::Expression;
use crate::hub::Hubs;
use crate::interest::Interest;
use crate::live_inputs::{Inputs, Progress, without_input};
use crate::row::RowFormat;
use crate::selection::Selection;

pub(crate) struct FollowedShapes {
    inputs: Inputs,
    shapes: Vec<Shape>,
    snapshot: Option<ReadSnapshot>,
}

struct Shape {
    selection: Selection,
    primary_key: Text,
}

impl FollowedShapes {
    pub(crate) fn open(
        hubs: &Hubs,
        context: &Arc<FeedContext>,
        format: &Arc<RowFormat>,
        plans: Vec<FeedPlan>,
    ) -> Result<Self, ReqlError> {
        let first = plans.first().ok_or_else(without_input)?;
        let rows_max = first.options.queue_rows_max;
        let limits = first.options.limits.clone();
        let plain = Expression { limits, ..Expression::plain(context, first.table, Interest::All, format) };
        let mut shapes = Vec::new();
        let mut inputs = Vec::new();
        for plan in plans {
            shapes.push(Shape {
                selection: Selection::new(context, &plan, format)?,
                primary_key: plan.primary_key,
            });
            inputs.push(LiveInput {
                table: plan.table,
                scope: plan.scope,
                view: plan.view,
                filter: plan.filter,
            });
        }
        Ok(Self { inputs: Inputs::open(hubs, &plain, &inputs, rows_max)?, shapes, snapshot: None })
    }

    fn snapshot(&self) -> Result<&ReadSnapshot, ReqlError> {
        self.snapshot.as_ref().ok_or_else(|| ReqlError::internal("a shape was read without a snapshot"))
    }
}

impl Shape {
    /// A visible document, if it belongs to the shape.
    fn select(&self, document: Option<Datum>) -> Result<Option<Datum>, ReqlError> {
        let key = document.as_ref().and_then(|row| encode_long_primary(&row.get(&self.primary_key)?).ok());
        Ok(self.selection.expression.side(&key.unwrap_or_default(), document.as_ref(), None)?.view)
    }

    fn differences(&self, changes: Vec<Difference>) -> Result<Vec<Difference>, ReqlError> {
        let mut differences = Vec::new();
        for Difference { old, new } in changes {
            let selected = Difference { old: self.select(old)?, new: self.select(new)? };
            if selected.old.is_some() || selected.new.is_some() {
                differences.push(selected);
            }
        }
        Ok(differences)
    }
}

impl Shapes for FollowedShapes {
    fn on_ready(&mut self, wake: Wake) {
        self.inputs.on_ready(&wake);
    }

    fn advance(&mut self) -> Result<Option<Vec<Vec<Difference>>>, ReqlError> {
        let Progress { snapshot, changes } = self.inputs.advance()?;
        self.snapshot = Some(snapshot);
        let Ok(changes) = changes else { return Ok(None) };
        self.shapes.iter().zip(changes).map(|(shape, changes)| shape.differences(changes).map(Some)).collect()
    }

    fn is_behind(&self) -> bool {
        self.inputs.is_behind()
    }

    fn scan(&self, shape: usize) -> Result<Box<dyn LiveRows>, ReqlError> {
        self.shapes[shape].selection.scan(self.snapshot()?.clone())
    }

    fn get(&self, shape: usize, key: &Datum) -> Result<Option<Datum>, ReqlError> {
        let Expression { context, table, .. } = &self.shapes[shape].selection.expression;
        context
            .shards
            .get(*table, key, ReadMode::Single, Some(self.snapshot()?))
            .map_err(|error| failed(&error))
    }

    fn release(&mut self) {
        self.snapshot = None;
    }
}
