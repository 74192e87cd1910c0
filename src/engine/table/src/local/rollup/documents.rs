//! The documents that a rollup stores in its target, one for each window.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use photondb_datum::{Datum, Text};

use super::index::RollupIndex;
use super::summary::Summary;
use crate::error::RowError;
use crate::function::{ConflictFunction, WriteFunction};
use crate::rollup::COUNT_FIELD;

/// Makes, replaces and deletes the documents of windows. It leaves a document alone that a user has stored under the
/// key of a window.
pub(super) struct WindowDocuments {
    rollup: Arc<RollupIndex>,
    primary_key: Text,
    has_met_foreign: AtomicBool,
}

impl WindowDocuments {
    pub(super) fn new(rollup: Arc<RollupIndex>, primary_key: Text) -> Self {
        Self { rollup, primary_key, has_met_foreign: AtomicBool::new(false) }
    }

    /// The document of a window.
    pub(super) fn describe(&self, id: Datum, summary: &Summary) -> Datum {
        let rule = &self.rollup.rule;
        let by = if let Datum::Array(parts) = &id { parts.to_vec() } else { Vec::new() };
        let by = by.into_iter().map(|key| self.rollup.setup.group_value(key));
        let mut fields: Vec<(Text, Datum)> = rule.by.iter().cloned().zip(by).collect();
        fields.push((rule.time.clone(), self.start(&id)));
        fields.push((Text::from_static(COUNT_FIELD), Datum::Number(summary.count as f64)));
        fields.extend(summary.describe(&rule.fields).map(|(name, aggregates)| (name.clone(), aggregates)));
        fields.push((self.primary_key.clone(), id));
        Datum::object(fields)
    }

    /// The inverse of [`describe`](Self::describe). Its first value precedes all others of the window, and its last one
    /// gives way to any. `None` for the document of a user.
    pub(super) fn summary(&self, stored: &Datum) -> Option<Summary> {
        let count = stored.get(COUNT_FIELD)?.as_number().filter(|_| self.is_window(stored))?;
        let values = self.rollup.rule.fields.iter().map(|name| stored.get(name));
        Some(Summary::from_result(count as u64, f64::MIN, values, true))
    }

    /// Whether a window could not be stored, because a user's document has its key.
    pub(super) fn has_met_foreign(&self) -> bool {
        self.has_met_foreign.load(Ordering::Relaxed)
    }

    /// The time at which the window with this key begins.
    fn start(&self, id: &Datum) -> Datum {
        let start = match id {
            Datum::Array(parts) => parts.get(self.rollup.rule.by.len()).and_then(|start| start.as_number()),
            start => start.as_number(),
        };
        self.rollup.setup.time(start.unwrap_or_default())
    }

    /// Whether a stored document has a count and the time that its key stands for.
    fn is_window(&self, stored: &Datum) -> bool {
        let start = stored.get(&self.primary_key).map(|id| self.start(&id));
        stored.get(COUNT_FIELD).is_some_and(|count| count.as_number().is_some())
            && stored.get(&self.rollup.rule.time) == start
    }
}

/// Replaces a window.
impl ConflictFunction for WindowDocuments {
    fn resolve(&self, old: &Datum, new: &Datum) -> Result<Datum, RowError> {
        if self.is_window(old) {
            return Ok(new.clone());
        }
        self.has_met_foreign.store(true, Ordering::Relaxed);
        Ok(old.clone())
    }
}

/// Deletes a window without documents.
impl WriteFunction for WindowDocuments {
    fn new_row(&self, old: &Datum) -> Result<Datum, RowError> {
        Ok(if self.is_window(old) { Datum::Null } else { old.clone() })
    }
}
