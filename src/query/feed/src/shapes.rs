//! The shapes of a replica.

use std::cell::RefCell;
use std::collections::{BTreeSet, HashSet};
use std::sync::Arc;

use bytes::Bytes;
use photondb_datum::key::encode_long_primary;
use photondb_datum::{Datum, Text};
use photondb_plan::feed::Wake;
use photondb_plan::live::{Difference, LiveInput, LiveRows};
use photondb_plan::shapes::{ShapePlan, Shapes};
use photondb_reql::ReqlError;
use photondb_table::{Budget, ReadMode, ReadSnapshot};

use crate::context::FeedContext;
use crate::error::failed;
use crate::expression::Expression;
use crate::hub::Hubs;
use crate::interest::Interest;
use crate::limits::{RELATION_BYTES_MAX, STEP_BYTES_MAX};
use crate::live_inputs::{Inputs, Progress, without_input};
use crate::related::RelatedKeys;
use crate::row::RowFormat;
use crate::selection::Selection;

pub(crate) struct FollowedShapes {
    /// One for each shape, which is followed by those of its ancestors.
    inputs: Inputs,
    shapes: Vec<Shape>,
    snapshot: Option<ReadSnapshot>,
    relation_bytes_max: usize,
}

struct Shape {
    selection: Selection,
    primary_key: Text,
    parent: Option<Box<Parent>>,
}

/// The selection to whose rows those of a shape are related.
struct Parent {
    shape: Shape,
    /// A scan collects them.
    keys: RefCell<RelatedKeys>,
}

impl FollowedShapes {
    pub(crate) fn open(
        hubs: &Hubs,
        context: &Arc<FeedContext>,
        format: &Arc<RowFormat>,
        plans: Vec<ShapePlan>,
    ) -> Result<Self, ReqlError> {
        let first = &plans.first().ok_or_else(without_input)?.rows;
        let rows_max = first.options.queue_rows_max;
        let limits = first.options.limits.clone();
        let relation_bytes_max =
            limits.as_ref().map_or(RELATION_BYTES_MAX, |limits| limits.ranking_bytes_max);
        let plain = Expression { limits, ..Expression::plain(context, first.table, Interest::All, format) };

        let mut inputs = Vec::new();
        let shapes = plans.into_iter().map(|plan| Shape::new(context, format, plan, &mut inputs));
        let shapes = shapes.collect::<Result<_, _>>()?;
        Ok(Self {
            inputs: Inputs::open(hubs, &plain, &inputs, rows_max)?,
            shapes,
            snapshot: None,
            relation_bytes_max,
        })
    }

    fn snapshot(&self) -> Result<&ReadSnapshot, ReqlError> {
        self.snapshot.as_ref().ok_or_else(|| ReqlError::internal("a shape was read without a snapshot"))
    }

    fn relation_bytes(&self) -> usize {
        self.shapes.iter().map(Shape::relation_bytes).sum()
    }
}

impl Shape {
    fn new(
        context: &Arc<FeedContext>,
        format: &Arc<RowFormat>,
        plan: ShapePlan,
        inputs: &mut Vec<LiveInput>,
    ) -> Result<Self, ReqlError> {
        let ShapePlan { rows, relation } = plan;
        let selection = Selection::new(context, &rows, format)?;
        inputs.push(LiveInput { table: rows.table, scope: rows.scope, view: rows.view, filter: rows.filter });

        let mut shape = Self { selection, primary_key: rows.primary_key, parent: None };
        if let Some(relation) = relation {
            shape.parent = Some(Box::new(Parent {
                keys: RefCell::new(RelatedKeys::new(&relation)),
                shape: Self::new(context, format, relation.parent, inputs)?,
            }));

            // The keys find the rows, instead of an index that suits the filters.
            shape.selection.expression.filter = None;
        }
        Ok(shape)
    }

    fn ancestors(&self) -> impl Iterator<Item = &Parent> {
        std::iter::successors(self.parent.as_deref(), |parent| parent.shape.parent.as_deref())
    }

    fn relation_bytes(&self) -> usize {
        self.ancestors().map(|parent| parent.keys.borrow().bytes()).sum()
    }

    /// Holds back the result of a step until the hard writes of its tables are durable.
    fn note_changes(&self) -> Result<(), ReqlError> {
        let shapes = std::iter::once(self).chain(self.ancestors().map(|parent| &parent.shape));
        self.selection.expression.context.note_changes(shapes.map(|shape| shape.selection.expression.table))
    }

    fn forget_keys(&self) {
        self.ancestors().for_each(|parent| parent.keys.borrow_mut().clear());
    }

    fn key_of(&self, row: &Datum) -> Bytes {
        row.get(&self.primary_key).and_then(|key| encode_long_primary(&key).ok()).unwrap_or_default()
    }

    /// Opens a read of the rows. The keys of its ancestors must be empty, and may grow to `bytes_max` together.
    fn scan(&self, snapshot: &ReadSnapshot, bytes_max: usize) -> Result<Box<dyn LiveRows>, ReqlError> {
        let Some(parent) = &self.parent else { return self.selection.scan(snapshot.clone()) };
        let rows = parent.shape.scan(snapshot, bytes_max)?;

        parent.shape.visit_once(rows, HashSet::new(), |row| {
            parent.keys.borrow_mut().add(&row);
            if self.relation_bytes() <= bytes_max { Ok(()) } else { Err(too_many_related()) }
        })?;
        self.selection.scan_in(parent.keys.borrow().source(), snapshot.clone())
    }

    /// Visits each row whose primary key has not been `seen`. A read of an index can return a row several times.
    fn visit_once(
        &self,
        mut rows: Box<dyn LiveRows>,
        mut seen: HashSet<Bytes>,
        mut visit: impl FnMut(Datum) -> Result<(), ReqlError>,
    ) -> Result<(), ReqlError> {
        loop {
            let mut batch = Vec::new();
            let has_more = rows.next_batch(&Budget::default(), &mut batch)?;
            batch.into_iter().filter(|row| seen.insert(self.key_of(row))).try_for_each(&mut visit)?;
            if !has_more {
                return Ok(());
            }
        }
    }

    /// A visible document, if it belongs to the shape apart from the relation.
    fn select(&self, document: Option<&Datum>) -> Result<Option<Datum>, ReqlError> {
        let Some(row) = document else { return Ok(None) };
        Ok(self.selection.expression.side(&self.key_of(row), Some(row), None)?.view)
    }

    /// How the rows have changed up to a snapshot. Takes the changes of its own input, and those of its ancestors.
    fn differences(
        &self,
        inputs: &mut dyn Iterator<Item = Vec<Difference>>,
        snapshot: &ReadSnapshot,
    ) -> Result<Vec<Difference>, ReqlError> {
        let mut differences = Vec::new();
        for Difference { old, new } in inputs.next().ok_or_else(without_input)? {
            differences.push(Difference { old: self.select(old.as_ref())?, new: self.select(new.as_ref())? });
        }

        if let Some(parent) = &self.parent {
            let mut keys = parent.keys.borrow_mut();
            let toggled = keys.apply(&parent.shape.differences(inputs, snapshot)?);
            self.add_unchanged_rows(&keys, &toggled, snapshot, &mut differences)?;

            for Difference { old, new } in &mut differences {
                self.keep_related(old, &keys, |key| keys.contains(key) != toggled.contains(key))?;
                self.keep_related(new, &keys, |key| keys.contains(key))?;
            }
        }

        differences.retain(|difference| difference.old != difference.new);
        Ok(differences)
    }

    /// Adds the rows that may enter or leave the shape only because their keys have come or gone.
    fn add_unchanged_rows(
        &self,
        keys: &RelatedKeys,
        toggled: &BTreeSet<Datum>,
        snapshot: &ReadSnapshot,
        differences: &mut Vec<Difference>,
    ) -> Result<(), ReqlError> {
        if toggled.is_empty() {
            return Ok(());
        }
        let changed =
            differences.iter().filter_map(|it| it.new.as_ref()).map(|row| self.key_of(row)).collect();
        let rows = self.selection.scan_in(keys.source_of(toggled.iter()), snapshot.clone())?;

        // Above this size, the replica loads the rows instead, which takes bounded memory.
        let limits = self.selection.expression.limits.as_ref();
        let mut bytes_left = limits.map_or(STEP_BYTES_MAX, |limits| limits.queue_bytes_max);
        self.visit_once(rows, changed, |row| {
            bytes_left = bytes_left.checked_sub(row.packed_bytes()).ok_or_else(too_many_related)?;
            differences.push(Difference { old: Some(row.clone()), new: Some(row) });
            Ok(())
        })
    }

    /// Removes a row unless a wanted key finds it.
    fn keep_related(
        &self,
        row: &mut Option<Datum>,
        keys: &RelatedKeys,
        is_wanted: impl Fn(&Datum) -> bool,
    ) -> Result<(), ReqlError> {
        let Some(document) = row.as_ref() else { return Ok(()) };
        let is_related = match keys.index {
            Some(index) => {
                self.selection.expression.index_values(index, document, None)?.iter().any(is_wanted)
            }
            None => document.get(&self.primary_key).as_ref().is_some_and(is_wanted),
        };
        if !is_related {
            *row = None;
        }
        Ok(())
    }
}

fn too_many_related() -> ReqlError {
    ReqlError::resource_limit("Limit reached: the shapes of a replica are related to too many rows.")
}

impl Shapes for FollowedShapes {
    fn on_ready(&mut self, wake: Wake) {
        self.inputs.on_ready(&wake);
    }

    fn advance(&mut self) -> Result<Option<Vec<Vec<Difference>>>, ReqlError> {
        let Progress { snapshot, changes } = self.inputs.advance()?;
        let snapshot = &*self.snapshot.insert(snapshot);
        let Ok(changes) = changes else { return Ok(None) };

        self.shapes.iter().try_for_each(Shape::note_changes)?;

        let mut inputs = changes.into_iter();
        let differences = self.shapes.iter().map(|shape| shape.differences(&mut inputs, snapshot));
        let differences = differences.collect::<Result<_, _>>()?;

        // Loading again refuses the shape that has grown too large.
        Ok((self.relation_bytes() <= self.relation_bytes_max).then_some(differences))
    }

    fn is_behind(&self) -> bool {
        self.inputs.is_behind()
    }

    fn scan(&self, shape: usize) -> Result<Box<dyn LiveRows>, ReqlError> {
        let shape = &self.shapes[shape];
        shape.forget_keys();

        let bytes_left = self.relation_bytes_max.saturating_sub(self.relation_bytes());
        shape.scan(self.snapshot()?, bytes_left).inspect_err(|_| shape.forget_keys())
    }

    fn get(&self, shape: usize, key: &Datum) -> Result<Option<Datum>, ReqlError> {
        let expression = &self.shapes[shape].selection.expression;
        let Expression { context, table, .. } = expression;
        let document = context.shards.get(*table, key, ReadMode::Single, Some(self.snapshot()?));
        Ok(document.map_err(|error| failed(&error))?.map(|document| match expression.restriction() {
            Some(view) => view.readable(document),
            None => document,
        }))
    }

    fn release(&mut self) {
        self.snapshot = None;
    }
}
