//! The effects of writes on documents and index trees.

use std::cmp::Ordering;
use std::sync::Arc;

use bytes::Bytes;
use photondb_datum::{Datum, packed};
use photondb_storage::{Batch, Snapshot};

use super::entry::{Entry, entries_of};
use super::expiry::{self, NEVER_DUE};
use super::rollup::Touched;
use super::table::{OpenIndex, TableState};
use super::unique::{Duplicate, ValueHash, duplicate};
use crate::derivation::Origin;
use crate::error::{RowError, TableError};
use crate::index_method::IndexValue;
use crate::raised_limits::for_stored;

/// A document before and after a write. Both are packed.
#[derive(Clone, Debug)]
pub(crate) struct Effect {
    /// The encoded primary key.
    pub(crate) key: Bytes,
    pub(crate) old: Option<Datum>,
    pub(crate) new: Option<Datum>,
    /// Only for a write to the table of an application's replica.
    pub(crate) origin: Option<Arc<Origin>>,
}

/// Index entries of a document before and after a write. The buffers are reused for the next
/// document.
#[derive(Default)]
pub(crate) struct Scratch {
    values: Vec<IndexValue>,
    /// One for each index of the table.
    sets: Vec<EntrySets>,
    /// Values of unique indexes that the document will have and may not have had before.
    pub(crate) claims: Vec<ValueHash>,
    /// The same, and those that it will no longer have.
    pub(crate) moved: Vec<ValueHash>,
    /// The error for a new value that an index cannot handle. A document may keep one that is older than the index.
    pub(crate) unfit: Option<RowError>,
}

#[derive(Default)]
struct EntrySets {
    old: Vec<Entry>,
    new: Vec<Entry>,
}

/// Whether two equal rows have other texts for their `json` columns, or other trailing zeros. These are annotations of the
/// values, of their elements, or of the rows.
pub(crate) fn differ_in_json_texts(old: &Datum, new: &Datum) -> bool {
    if packed::annotation(old.view()) != packed::annotation(new.view()) {
        return true;
    }
    let (Some(old), Some(new)) = (old.as_object(), new.as_object()) else { return false };
    let differ = |(old, new)| packed::annotation(old) != packed::annotation(new);
    old.view().iter().zip(new.view().iter()).any(|((_, old), (_, new))| {
        let elements = old.as_array().zip(new.as_array());
        differ((old, new)) || elements.is_some_and(|(old, new)| old.iter().zip(new.iter()).any(differ))
    })
}

impl Effect {
    /// Adds a later change of the same document.
    pub(crate) fn extend(&mut self, later: Self) {
        if let Some((own, other)) = self.origin.as_ref().zip(later.origin) {
            let rows = [&self.old, &self.new, &later.new].map(Option::as_ref);
            self.origin = Some(Arc::new(own.then(&other, rows)));
        }
        self.new = later.new;
    }

    /// Whether it leaves its row other than it was.
    pub(crate) fn is_change(&self) -> bool {
        let versions = self.old.as_ref().zip(self.new.as_ref());
        self.old != self.new || versions.is_some_and(|(old, new)| differ_in_json_texts(old, new))
    }

    /// Computes the entries of the document in every index.
    pub(crate) fn prepare(&self, state: &TableState, scratch: &mut Scratch) -> Result<(), RowError> {
        scratch.claims.clear();
        scratch.moved.clear();
        scratch.unfit = None;
        if scratch.sets.len() < state.indexes.len() {
            scratch.sets.resize_with(state.indexes.len(), EntrySets::default);
        }
        for (index, sets) in state.indexes.iter().zip(&mut scratch.sets) {
            sets.old.clear();
            sets.new.clear();
            if let (Some(old), Some(new)) = (&self.old, &self.new)
                && index.definition().is_ok_and(|definition| definition.function.agree(old, new))
            {
                continue;
            }
            let mut was_unfit = false;
            if let Some(old) = &self.old {
                let entries = || entries_of(index, &self.key, old, &mut scratch.values, &mut sets.old);
                was_unfit = for_stored(entries)?.is_some();
            }
            if let Some(new) = &self.new
                && let Some(reason) = entries_of(index, &self.key, new, &mut scratch.values, &mut sets.new)?
                && !(was_unfit && self.keeps_value(index))
            {
                scratch.unfit = Some(unfit_error(index, &reason));
            }
            if index.unique {
                let hash = |entry: &Entry| ValueHash::new(index.tree, entry.secondary());
                claimed(sets, |entry| scratch.claims.push(hash(entry)));
                difference(&sets.old, &sets.new, |entry| scratch.moved.push(hash(entry)));
            }
        }
        scratch.moved.extend_from_slice(&scratch.claims);
        Ok(())
    }

    /// Whether the function of an index returns the same for both versions.
    fn keeps_value(&self, index: &OpenIndex) -> bool {
        let value = |row: &Option<Datum>| index.definition().ok()?.function.value(row.as_ref()?).ok()?;
        value(&self.old) == value(&self.new)
    }

    /// A unique value that the document should get although another one has it, with the position
    /// of the index. The latches of the claimed values must have been taken before the snapshot.
    pub(crate) fn duplicate<'a>(
        &self,
        state: &'a TableState,
        scratch: &Scratch,
        snapshot: &Arc<dyn Snapshot>,
    ) -> Result<Option<(&'a OpenIndex, Duplicate)>, TableError> {
        let Some(new) = &self.new else { return Ok(None) };
        for (index, sets) in state.indexes.iter().zip(&scratch.sets).filter(|(index, _)| index.unique) {
            let mut result = Ok(None);
            claimed(sets, |entry| {
                if let Ok(None) = result {
                    result = duplicate(snapshot, state.layout.tree, index, entry, &self.key, new);
                }
            });
            if let Some(found) = result? {
                return Ok(Some((index, found)));
            }
        }
        Ok(None)
    }

    /// Adds the changes of the document's tree and of all indexes with different entries to a
    /// batch, and the notes for views and rollups. `is_expired` is whether the document is deleted because it
    /// has expired. The entries must have been prepared. Returns the time at which the document expires.
    pub(crate) fn apply(
        &self,
        state: &TableState,
        batch: &mut Batch,
        scratch: &Scratch,
        touched: &mut Touched,
        is_expired: bool,
    ) -> u64 {
        let mut due = NEVER_DUE;
        match &self.new {
            Some(new) => match new.view().as_packed() {
                Some(bytes) => batch.put(state.layout.tree, &self.key, bytes),
                None => batch.put(state.layout.tree, &self.key, packed::encode(new)),
            },
            None => batch.delete(state.layout.tree, &self.key),
        }
        for (index, sets) in state.indexes.iter().zip(&scratch.sets) {
            // The commit of a partitioned table has added those by `apply_in_root`.
            if state.layout.partitions.is_none() || !index.stays_in_root() {
                due = due.min(self.apply_to_index(index, sets, batch, touched, is_expired));
            }
        }
        due
    }

    /// The part of [`Effect::apply`] that the groups of a partitioned table leave to the root.
    pub(crate) fn apply_in_root(
        &self,
        state: &TableState,
        batch: &mut Batch,
        scratch: &Scratch,
        touched: &mut Touched,
    ) {
        for (index, sets) in
            state.indexes.iter().zip(&scratch.sets).filter(|(index, _)| index.stays_in_root())
        {
            self.apply_to_index(index, sets, batch, touched, false);
        }
    }

    #[inline(always)]
    fn apply_to_index(
        &self,
        index: &OpenIndex,
        sets: &EntrySets,
        batch: &mut Batch,
        touched: &mut Touched,
        is_expired: bool,
    ) -> u64 {
        let mut due = NEVER_DUE;
        if index.has_view_notes {
            touched.note_document(index, &self.key);
        }
        if index.changed.is_tracked() && self.old.is_some() && sets.old != sets.new {
            index.changed.add(&self.key);
        }
        // A new entry with the same key replaces the old one.
        let replaces = |old: &Entry, new: &Entry| old.key.cmp(&new.key);
        difference_by(&sets.old, &sets.new, replaces, |entry| {
            if is_expired {
                touched.expire(index, entry, batch);
            } else {
                touched.change(index, entry);
            }
            batch.delete(index.tree, &entry.key);
        });
        difference(&sets.new, &sets.old, |entry| {
            if index.expiry {
                due = due.min(expiry::due_of(entry.secondary()));
            }
            match self.old {
                None => touched.add(index, entry, batch),
                Some(_) => touched.change(index, entry),
            }
            entry.put(batch, index.tree);
        });
        if is_expired {
            touched.expire_skipped(index, &sets.old);
        }
        due
    }
}

#[cold]
fn unfit_error(index: &OpenIndex, reason: &RowError) -> RowError {
    if index.expiry {
        return reason.clone();
    }
    RowError::new(format!("Index `{}` cannot hold the document: {}", index.name.read(), reason.message))
}

/// Computes the entries of a document in one index.
pub(crate) fn entries_for(
    index: &OpenIndex,
    key: &Bytes,
    document: &Datum,
    scratch: &mut Scratch,
) -> Result<(), RowError> {
    if scratch.sets.is_empty() {
        scratch.sets.push(EntrySets::default());
    }
    let sets = &mut scratch.sets[0];
    sets.new.clear();
    entries_of(index, key, document, &mut scratch.values, &mut sets.new)?;
    scratch.claims.clear();
    if index.unique {
        scratch.claims.extend(sets.new.iter().map(|entry| ValueHash::new(index.tree, entry.secondary())));
    }
    Ok(())
}

impl Scratch {
    /// The result of [`entries_for`].
    pub(crate) fn entries(&self) -> &[Entry] {
        self.sets.first().map_or(&[], |sets| &sets.new)
    }
}

/// Calls `each` for the entries whose values the document may not have had before. These include
/// all truncated entries, because equal ones can have different values.
fn claimed(sets: &EntrySets, mut each: impl FnMut(&Entry)) {
    difference(&sets.new, &sets.old, &mut each);
    for entry in sets.new.iter().filter(|entry| entry.is_truncated()) {
        each(entry);
    }
}

/// Calls `each` for the entries of `these` that are not in `those`. Both must be sorted.
fn difference(these: &[Entry], those: &[Entry], each: impl FnMut(&Entry)) {
    difference_by(these, those, Entry::cmp, each);
}

/// The same, with another definition of equal entries. Both must be sorted by it.
fn difference_by(
    these: &[Entry],
    those: &[Entry],
    compare: impl Fn(&Entry, &Entry) -> Ordering,
    mut each: impl FnMut(&Entry),
) {
    let mut others = those.iter().peekable();
    for entry in these {
        let mut found = false;
        while let Some(other) = others.peek() {
            match compare(other, entry) {
                Ordering::Less => {
                    others.next();
                }
                order => {
                    found = order == Ordering::Equal;
                    break;
                }
            }
        }
        if !found {
            each(entry);
        }
    }
}
