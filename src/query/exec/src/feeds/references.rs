//! Following the tables to which the rules of a changefeed refer. [`FollowedKeys`] has the state.

use std::ops::Bound;
use std::sync::Arc;

use photondb_base::inline_budget::{before_steps, run_with_steps};
use photondb_base::{Cancel, IndexKind};
use photondb_catalog::{RuleField, Table};
use photondb_datum::{Datum, Text};
use photondb_plan::feed::{FeedScope, Wake};
use photondb_plan::feed_access::{FeedView, FeedWatcher, Watch};
use photondb_plan::feed_filter::FeedFilter;
use photondb_reql::index_function::IndexFunction;
use photondb_table::{Budget, Change, DatumRange, ReadOp, Shards};

use super::guard::{Guard, rules_changed};
use crate::environment::QueryContext;
use crate::error::Result;
use crate::rules::{FollowedKeys, KeyEvent, RowView, ViewClause};

/// A clause with `references` whose keys a feed follows.
pub(super) struct FollowedReference {
    /// The table with the clause.
    table: Arc<Table>,
    clause: ViewClause,
    keys: Arc<FollowedKeys>,
    _watch: Watch,
}

/// Passes the changes of a referenced table to its keys.
struct KeyWatcher {
    guard: Arc<Guard>,
    view: Arc<RowView>,
    primary_key: Text,
    keys: Arc<FollowedKeys>,
    /// Writers evaluate `where`. If it needs more steps, the feed ends.
    steps_max: u64,
}

impl FollowedReference {
    /// Begins to follow the references in the view of a table, and those of the referenced tables.
    pub(super) fn start_all(
        query: &QueryContext,
        guard: &Arc<Guard>,
        table: &Arc<Table>,
        view: &RowView,
    ) -> Result<Vec<Self>> {
        let store = &query.services.tables;
        let mut followed = Vec::new();
        for clause in view.clauses() {
            let Some(reference) = &clause.reference else { continue };
            guard.add_reference(&query.catalog(), reference);

            // The watcher needs the keys of the next table, so those are loaded first.
            let Some(target) = &reference.view else { continue };
            followed.extend(Self::start_all(query, guard, &reference.table, target)?);

            // A table that the feed only reads has lookups instead.
            let Some(keys) = reference.followed() else { continue };
            let scope = match &keys.only {
                Some(only) => FeedScope::PrimaryKeys { keys: only.clone() },
                None => FeedScope::Primary { range: DatumRange::all() },
            };
            let watcher = KeyWatcher {
                guard: Arc::clone(guard),
                view: Arc::clone(target),
                primary_key: reference.table.primary_key.clone(),
                keys: Arc::clone(keys),
                steps_max: query.restricted_limits().unwrap_or_default().feed_steps_max,
            };
            let watch = store.watch(reference.table.id, &scope, Arc::new(watcher))?;

            reference.load_followed(&store.unchecked().delivered_snapshot(reference.table.id, &[])?)?;
            followed.push(Self {
                table: Arc::clone(table),
                clause: clause.clone(),
                keys: Arc::clone(keys),
                _watch: watch,
            });
        }
        Ok(followed)
    }

    pub(super) fn has_unverified_keys(&self) -> bool {
        self.keys.has_unverified()
    }

    /// Fails if a key has revealed a row that the feed has not received.
    pub(super) fn verify(&self, shards: &dyn Shards) -> Result<()> {
        let unverified = self.keys.unverified();
        if !unverified.is_empty() {
            let snapshot = shards.delivered_snapshot(self.table.id, &[])?;
            for key in &unverified {
                let source = self.clause.rows_with(key).ok_or_else(rules_changed)?;
                let read = ReadOp { snapshot: Some(snapshot.clone()), ..ReadOp::new(self.table.id, source) };
                self.verify_key(shards, key, read)?;
            }
        }

        if self.keys.is_outdated() { Err(rules_changed().into()) } else { Ok(()) }
    }

    fn verify_key(&self, shards: &dyn Shards, key: &Datum, referring_rows: ReadOp) -> Result<()> {
        let refers =
            |row: &&Datum| self.clause.field().and_then(|field| field.value(row.view())) == Some(key.view());
        let is_received = |row: &Datum| {
            row.get(&self.table.primary_key).is_some_and(|row_key| self.keys.has_received(key, &row_key))
        };

        let mut stream = shards.read(referring_rows)?;
        loop {
            let mut rows = Vec::new();
            let has_more = stream.next_batch(Budget::default(), &mut rows)?;
            if !rows.iter().filter(refers).all(is_received) {
                return Err(rules_changed().into());
            }
            if !has_more {
                return self.keys.mark_verified(key);
            }
        }
    }
}

impl KeyWatcher {
    /// Whether the row is visible after a change. `None` if deciding that takes too many steps.
    fn shows_new(&self, change: &Change) -> Option<bool> {
        let may_show = self.view.may_show_change(change).new;
        if !may_show || !self.view.clauses().iter().any(ViewClause::has_condition) {
            return Some(may_show);
        }

        let decide = || {
            let is_visible = change.new.as_ref().is_some_and(|row| self.view.is_visible(row));
            // Within other limited work, only this shows that the steps have run out.
            before_steps(1).map(|()| is_visible)
        };
        // The query that is writing may be cancelled.
        Cancel::default().scope(|| run_with_steps(self.steps_max, decide)).flatten().ok()
    }
}

impl FeedWatcher for KeyWatcher {
    fn change(&self, change: &Change) -> Option<Wake> {
        self.guard.verdict().ok()?;
        let visible_key = match self.shows_new(change) {
            None => return self.closed(),
            Some(true) => change.new.as_ref().and_then(|row| row.view().get(&self.primary_key)),
            Some(false) => None,
        };

        match self.keys.on_referenced_change(change, visible_key) {
            KeyEvent::Nothing => None,
            KeyEvent::Entered => self.guard.waker(),
            KeyEvent::Outdated => self.closed(),
        }
    }

    fn closed(&self) -> Option<Wake> {
        self.guard.end(rules_changed())
    }
}

/// The values that a field can have in the rows of a feed. `None` if they are not known.
pub(crate) fn selected_values(
    table: &Table,
    field: &RuleField,
    scope: &FeedScope,
    filter: Option<&FeedFilter>,
) -> Option<Vec<Datum>> {
    let path: Vec<Text> = field.path().cloned().collect();
    let values = match filter.and_then(|filter| filter.required_value(&path)) {
        Some(value) => vec![value],
        None => indexed_values(table, &path, scope)?,
    };

    // An index of one field could also have made the array itself.
    values.iter().all(|value| value.as_array().is_none()).then_some(values)
}

/// The same for the ranges of an index that begins with the field.
fn indexed_values(table: &Table, path: &[Text], scope: &FeedScope) -> Option<Vec<Datum>> {
    let (id, ranges) = match scope {
        FeedScope::Index { index, ranges } => (index, ranges.as_slice()),
        FeedScope::OrderLimit { index: Some(index), range, .. } => (index, std::slice::from_ref(range)),
        _ => return None,
    };
    let index = table.indexes.values().find(|index| index.id == *id)?;
    let fields = IndexFunction::decode(&index.function).ok()?.fields()?;
    if !matches!(index.kind, IndexKind::Ordered { multi: false, .. }) || fields.get(..1)? != path {
        return None;
    }

    let first_field = |bound: &Bound<Datum>| match bound {
        Bound::Included(key) | Bound::Excluded(key) if fields.len() == 1 => Some(key.clone()),
        Bound::Included(key) | Bound::Excluded(key) => key.as_array()?.get(0),
        Bound::Unbounded => None,
    };
    let only_value = |range: &DatumRange| {
        let value = first_field(&range.left)?;
        (value == first_field(&range.right)?).then_some(value)
    };
    ranges.iter().map(only_value).collect()
}
