//! The rows of selections after their stages and joins, and which of them some changes affect.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use photondb_base::{Cancel, IndexId, TableId};
use photondb_datum::Datum;
use photondb_plan::feed::FeedScope;
use photondb_plan::live::Difference;
use photondb_reql::{ErrorKind, ReqlError};
use photondb_table::{DatumRange, ReadSnapshot, Source as ReadSource};

use super::flow::{Flow, RunningFlow};
use super::lookups::KeyPath;
use super::selection::{Hit, Selection, check_stored};
use crate::environment::Environment;
use crate::error::{EvalError, Result};
use crate::memory::{Purpose, Reservation};
use crate::sequence::{IndexRef, TableRead};
use crate::tables::{FollowedInput, Moment, Read, Undone};
use crate::terms::object;
use crate::value::TableRef;

/// A primary key or an index in which a join looks up keys.
pub(super) struct Followed {
    table: Arc<TableRef>,
    index: Option<IndexId>,
}

/// How the documents of a selection are found that look up some keys.
pub(super) enum Reverse {
    /// The keys are their values in an index, or their primary keys.
    Index(Option<IndexId>),
    /// All of them are examined. They have the key at this place, if that is known.
    Scan(Option<KeyPath>),
}

/// A selection, and what is done with its documents.
pub(super) struct Branch {
    pub(super) selection: Selection,
    pub(super) flow: Flow,
    /// For each lookup, the position of what it follows.
    pub(super) reverses: Vec<(usize, Reverse)>,
}

/// The rows of a join, or those before an aggregate.
pub(super) struct Relation {
    pub(super) env: Arc<Environment>,
    /// Cancels the query that has opened the feed, until the first result is known.
    opening: Option<Cancel>,
    pub(super) branches: Vec<Branch>,
    followed: Vec<Followed>,
    is_grouped: bool,
}

/// A document whose rows may have changed.
pub(super) struct Affected<'a> {
    /// The position of its branch.
    pub(super) branch: usize,
    pub(super) selection: &'a Selection,
    pub(super) old: &'a [Hit],
    pub(super) new: &'a [Hit],
    /// Evaluates `old`.
    pub(super) before: &'a mut RunningFlow,
    /// Evaluates `new`.
    pub(super) after: &'a mut RunningFlow,
}

/// The hits of a document before and after a step.
type Sides = (Vec<Hit>, Vec<Hit>);

impl Followed {
    pub(super) fn new(read: &TableRead) -> Result<Self> {
        check_stored(&read.table)?;
        Ok(Self { table: Arc::clone(&read.table), index: read.index.as_ref().map(IndexRef::id).transpose()? })
    }

    pub(super) fn place(&self) -> (TableId, Option<IndexId>) {
        (self.table.id, self.index)
    }

    /// Arranges changes of the table by the keys that find their documents.
    fn undo(&self, env: &Environment, changes: &[Difference]) -> Result<Arc<Undone>> {
        let (table, index, primary_key) = (self.table.id, self.index, self.table.primary_key.clone());
        let handle = env.query()?.open_table::<Read>(&self.table)?;
        let key_of = |document: &Datum| document.get(&primary_key).unwrap_or(Datum::Null);
        let keys = |document: &Datum| match index {
            None => Ok(vec![key_of(document)]),
            Some(index) => handle.index_values(index, document),
        };
        let (mut changed, mut after) = (BTreeSet::new(), BTreeMap::new());
        let mut before: BTreeMap<Datum, Vec<Datum>> = BTreeMap::new();
        for Difference { old, new } in changes {
            changed.extend(old.iter().chain(new).map(key_of));
            if let Some(old) = old {
                keys(old)?.into_iter().for_each(|key| before.entry(key).or_default().push(old.clone()));
            }
            for key in new.as_ref().map(keys).transpose()?.unwrap_or_default() {
                before.entry(key.clone()).or_default();
                *after.entry(key).or_default() += 1;
            }
        }
        before.values_mut().for_each(|documents| documents.sort_by_cached_key(key_of));
        Ok(Arc::new(Undone { table, index, primary_key, changed, before, after }))
    }
}

impl Relation {
    pub(super) fn new(
        env: &Arc<Environment>,
        branches: Vec<Branch>,
        followed: Vec<Followed>,
        is_grouped: bool,
    ) -> Self {
        Self { env: Arc::clone(env), opening: None, branches, followed, is_grouped }
    }

    /// Prepares for other readers, which must not be cancelled with the first one.
    pub(super) fn outlive_query(&mut self) {
        self.opening = Some(self.env.cancel.clone());
        self.env = Arc::new(self.env.lasting());
    }

    /// The environment for reading everything. The first time, its query can cancel that.
    pub(super) fn loading_env(&mut self) -> Arc<Environment> {
        let Some(cancel) = self.opening.take() else { return Arc::clone(&self.env) };
        let mut env = self.env.lasting();
        env.cancel = cancel;
        Arc::new(env)
    }

    /// Whether the rows are pairs of group and row.
    pub(super) fn is_grouped(&self) -> bool {
        self.is_grouped
    }

    /// The error that ends the feed. If a table or an index was dropped, it has the same text as for other feeds.
    pub(super) fn to_reql(&self, error: EvalError) -> ReqlError {
        let state = self
            .env
            .query()
            .ok()
            .filter(|_| error.kind() == ErrorKind::OpFailed)
            .map(|query| query.catalog());
        let dropped = |(table, index): (TableId, Option<IndexId>)| match state.as_ref()?.table_by_id(table) {
            None => Some("table"),
            Some(table) => {
                index.filter(|id| table.indexes.values().all(|index| index.id != *id)).map(|_| "index")
            }
        };
        match self.places().into_iter().find_map(dropped) {
            Some(what) => ReqlError::op_failed(format!("Changefeed aborted ({what} unavailable).")),
            None => error.into_reql(&self.env.ast),
        }
    }

    /// All tables and indexes that it uses.
    pub(super) fn places(&self) -> Vec<(TableId, Option<IndexId>)> {
        let mut places: Vec<_> = self.followed.iter().map(Followed::place).collect();
        for Branch { selection, reverses, .. } in &self.branches {
            places.push((selection.table.id, selection.index()));
            for (_, reverse) in reverses {
                if let Reverse::Index(index) = reverse {
                    places.push((selection.table.id, *index));
                }
            }
        }
        places
    }

    /// The inputs of the branches, and then the followed tables. Fails without the permission to read all of them.
    pub(super) fn inputs(&self) -> Result<Vec<FollowedInput>> {
        let follow = |table, scope, filter| {
            self.env.query()?.open_table::<Read>(table)?.follow(&self.env, scope, filter)
        };
        let selections = self.branches.iter().map(|Branch { selection, .. }| {
            follow(&selection.table, selection.scope.clone(), selection.filter.clone())
        });
        let whole = || FeedScope::Primary { range: DatumRange::all() };
        selections
            .chain(self.followed.iter().map(|followed| follow(&followed.table, whole(), None)))
            .collect()
    }

    /// Moves the selections with a limit to a snapshot.
    pub(super) fn refresh(&mut self, env: &Arc<Environment>, snapshot: &ReadSnapshot) -> Result<()> {
        self.branches.iter_mut().try_for_each(|branch| branch.selection.refresh(env, snapshot).map(drop))
    }

    /// An environment in which lookups read a snapshot.
    pub(super) fn at(&self, env: &Arc<Environment>, snapshot: &ReadSnapshot) -> Result<Arc<Environment>> {
        let followed = self.followed.iter().map(|followed| followed.undo(env, &[])).collect::<Result<_>>()?;
        reading(env, Moment { snapshot: snapshot.clone(), followed })
    }

    /// Visits each document that changes affect once. `changes` has an element for each of the [`Relation::inputs`].
    pub(super) fn step(
        &mut self,
        snapshot: &ReadSnapshot,
        changes: &[Vec<Difference>],
        visit: &mut dyn FnMut(Affected<'_>) -> Result<()>,
    ) -> Result<()> {
        let env = &self.env;
        let (own_changes, followed_changes) = changes.split_at(self.branches.len().min(changes.len()));
        let undone =
            self.followed.iter().zip(followed_changes).map(|(followed, changes)| followed.undo(env, changes));
        let undone: Vec<_> = undone.collect::<Result<_>>()?;
        let earlier = reading(env, Moment { snapshot: snapshot.clone(), followed: undone.clone() })?;
        let later = self.at(env, snapshot)?;
        for (position, (branch, changes)) in self.branches.iter_mut().zip(own_changes).enumerate() {
            let changed = branch.changed(env, snapshot, changes)?;
            let (mut before, mut after) = (branch.flow.start(&earlier), branch.flow.start(&later));
            let selection = &branch.selection;
            let mut visit = |old: &[Hit], new: &[Hit]| {
                visit(Affected {
                    branch: position,
                    selection,
                    old,
                    new,
                    before: &mut before,
                    after: &mut after,
                })
            };
            changed.iter().try_for_each(|(_, (old, new))| visit(old, new))?;
            if undone.iter().any(|undone| !undone.before.is_empty()) {
                let seen = changed.into_iter().map(|(key, _)| key).collect();
                branch.visit_partners(env, snapshot, &undone, seen, &mut |hits| visit(hits, hits))?;
            }
        }
        Ok(())
    }
}

fn reading(env: &Arc<Environment>, moment: Moment) -> Result<Arc<Environment>> {
    if moment.followed.is_empty() {
        return Ok(Arc::clone(env));
    }
    Ok(Arc::new(env.reading(env.query()?.services.tables.at(moment))?))
}

impl Branch {
    /// The documents whose hits have changed, with their primary keys.
    fn changed(
        &mut self,
        env: &Arc<Environment>,
        snapshot: &ReadSnapshot,
        changes: &[Difference],
    ) -> Result<Vec<(Datum, Sides)>> {
        let selection = &mut self.selection;
        if changes.is_empty() || !selection.has_limit() {
            let sides = |Difference { old, new }: &Difference| {
                let key =
                    old.as_ref().or(new.as_ref()).map_or(Datum::Null, |document| selection.key_of(document));
                Ok((key, (selection.hits_of(env, old.as_ref())?, selection.hits_of(env, new.as_ref())?)))
            };
            return changes.iter().map(sides).collect();
        }
        let mut sides: BTreeMap<Datum, Sides> = BTreeMap::new();
        for hit in selection.refresh(env, snapshot)? {
            sides.entry(selection.key_of(&hit.document)).or_default().0.push(hit);
        }
        for hit in selection.first() {
            sides.entry(selection.key_of(&hit.document)).or_default().1.push(hit.clone());
        }
        Ok(sides.into_iter().filter(|(_, (old, new))| old != new).collect())
    }

    /// Visits the hits of each document that may look up a changed one, unless its primary key has been `seen`.
    fn visit_partners(
        &self,
        env: &Arc<Environment>,
        snapshot: &ReadSnapshot,
        undone: &[Arc<Undone>],
        mut seen: BTreeSet<Datum>,
        visit: &mut dyn FnMut(&[Hit]) -> Result<()>,
    ) -> Result<()> {
        let selection = &self.selection;
        let mut limited: BTreeMap<Datum, Vec<Hit>> = BTreeMap::new();
        for hit in selection.first() {
            limited.entry(selection.key_of(&hit.document)).or_default().push(hit.clone());
        }
        let mut memory = Reservation::new(Purpose::Join);
        for (followed, reverse) in &self.reverses {
            let keys = &undone[*followed].before;
            let all_keys = || keys.keys().cloned();
            let candidates = match reverse {
                _ if keys.is_empty() => continue,
                Reverse::Scan(_) => selection.hits(env, snapshot)?,
                Reverse::Index(None) => {
                    // Values of an index can be too long for primary keys.
                    let query = env.query()?;
                    let keys = all_keys().filter(|key| query.check_key(&selection.table, key).is_ok());
                    selection.read(env, ReadSource::PrimaryKeys(keys.collect()), snapshot)?
                }
                Reverse::Index(Some(index)) => {
                    let ranges = all_keys().map(DatumRange::point).collect();
                    selection.read(env, ReadSource::Index { index: *index, ranges }, snapshot)?
                }
            };
            candidates.for_each(env, |Hit { document, .. }| {
                if matches!(reverse, Reverse::Scan(Some(path)) if !has_key(&document, path, keys)) {
                    return Ok(());
                }
                let key = super::selection::copy(&selection.key_of(&document));
                if !seen.insert(key.clone()) {
                    return Ok(());
                }
                memory.grow(&env.memory, 2 * size_of::<Datum>() + key.memory_bytes())?;
                match limited.get(&key) {
                    Some(hits) => visit(hits),
                    None => visit(&selection.hits_of(env, Some(&document))?),
                }
            })?;
        }
        Ok(())
    }
}

/// Whether a document has one of some keys at a place.
fn has_key(document: &Datum, path: &KeyPath, keys: &BTreeMap<Datum, Vec<Datum>>) -> bool {
    match path.fields.iter().try_fold(document.clone(), |value, name| object::field(&value, name)) {
        Ok(Datum::Array(list)) if path.is_list => list.iter().any(|key| keys.contains_key(&key)),
        Ok(key) => keys.contains_key(&key),
        Err(_) => false,
    }
}
