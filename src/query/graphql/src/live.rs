//! The fields of `Subscription`: their changefeeds, and the results that follow from the rows of these.

use photondb_datum::Datum;
use photondb_reql::{TermId, TermType as T};

use crate::error::Result;
use crate::limits::FIRST_MAX;
use crate::order::Order;
use crate::response::{Output, Selected};
use crate::rows::{Projection, document_of};
use crate::selection::{Merged, Planner};
use crate::source::Source;

const SIDES: [&str; 2] = ["old_val", "new_val"];

/// The state of a subscription between the rows of its changefeed.
pub struct LiveResult {
    /// `None` if each change is a result of its own.
    order: Option<Order>,
    /// The list, or the changes that were not taken yet.
    rows: Vec<Datum>,
    is_ready: bool,
}

/// The changefeed has skipped changes, because they were not read in time.
#[derive(Debug)]
#[non_exhaustive]
pub struct Skipped;

impl LiveResult {
    /// Whether each result is a whole list, so that another changefeed can continue the subscription.
    pub fn is_list(&self) -> bool {
        self.order.is_some()
    }

    /// Takes in a row of the changefeed.
    pub fn apply(&mut self, change: &Datum) -> std::result::Result<(), Skipped> {
        if change.get("error").is_some() {
            return Err(Skipped);
        }
        let [old, new] = SIDES.map(|side| change.get(side).unwrap_or(Datum::Null));
        let Some(order) = &self.order else {
            self.rows.push(Datum::array([old, new]));
            return Ok(());
        };
        self.is_ready |= change.get("state").is_some_and(|state| state.as_str() == Some("ready"));
        let find = |rows: &[Datum], row: &Datum| {
            rows.binary_search_by(|other| order.compare(document_of(other.view()), document_of(row.view())))
        };
        // An earlier change of the same step may have brought its successor.
        if let Ok(position) = find(&self.rows, &old)
            && self.rows[position] == old
        {
            self.rows.remove(position);
        }
        if !new.is_null() {
            match find(&self.rows, &new) {
                Ok(position) => self.rows[position] = new.detached(),
                Err(position) => self.rows.insert(position, new.detached()),
            }
        }
        Ok(())
    }

    /// The results for the [`Responder`](crate::Responder): the list once it is loaded, or the changes since the last call.
    pub fn take_results(&mut self) -> Vec<Datum> {
        let values = if self.is_list() {
            Vec::from_iter(self.is_ready.then(|| Datum::from(self.rows.clone())))
        } else {
            std::mem::take(&mut self.rows)
        };
        values.into_iter().map(|value| Datum::array([value])).collect()
    }
}

impl<'a> Planner<'a> {
    pub(crate) fn live_list(
        &self,
        source: &'a Source,
        merged: &Merged<'a>,
    ) -> Result<(TermId, Vec<Selected>, LiveResult)> {
        let tree = &self.tree;
        let order = Order::read(source, &self.arguments, &self.arguments.get(merged.field, "orderBy")?)?;
        let requested = self.first(merged.field)?;
        let first = requested.unwrap_or(FIRST_MAX + 1);
        let mut projection = Projection::new(source);
        projection.columns.extend(order.keys.iter().map(|key| key.column.clone()));
        let fields = self.object(&merged.selections, |nodes| {
            let fields = self.row(nodes, &mut projection)?;
            Ok(if requested.is_some() { Output::Nodes(first, fields) } else { Output::AllNodes(fields) })
        })?;
        self.request_rows(requested.unwrap_or(1), &projection)?;
        let rows = self.access(source, merged.field, false)?.live(&order)?;
        let limit = |rows| tree.term(T::Limit, [rows, tree.number(first)]);
        // In a changefeed, only a join can follow `limit`.
        let rows = if projection.lookups.is_empty() {
            limit(projection.stream(tree, rows))
        } else {
            projection.stream(tree, limit(rows))
        };
        let options = ["include_initial", "include_states"].map(|name| (name, tree.value(true)));
        let result = LiveResult { order: Some(order), rows: Vec::new(), is_ready: false };
        Ok((tree.with_options(T::Changes, [rows], options), fields, result))
    }

    pub(crate) fn changes(
        &self,
        source: &'a Source,
        merged: &Merged<'a>,
    ) -> Result<(TermId, Vec<Selected>, LiveResult)> {
        let tree = &self.tree;
        let mut sides = SIDES.map(|name| (name, Projection::new(source)));
        let fields = self.object(&merged.selections, |side| {
            let slot = usize::from(side.field.name == "new");
            Ok(Output::Row(slot, self.row(side, &mut sides[slot].1)?))
        })?;
        sides.iter().try_for_each(|(_, projection)| self.request_rows(1, projection))?;
        let mut feed = tree.term(T::Changes, [self.access(source, merged.field, false)?.unordered()]);
        if sides.iter().any(|(_, projection)| !projection.lookups.is_empty()) {
            feed = tree.each(T::Map, feed, |change| {
                let fetched =
                    sides.iter().map(|(name, it)| (*name, it.optional(tree, tree.field(change, name))));
                let fetched = tree.with_options(T::MakeObj, [], fetched);
                tree.term(T::Branch, [tree.has(change, "error"), tree.variable(change), fetched])
            });
        }
        Ok((feed, fields, LiveResult { order: None, rows: Vec::new(), is_ready: true }))
    }
}
