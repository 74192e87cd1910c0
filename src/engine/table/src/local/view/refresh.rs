//! Evaluating changed documents again, and storing the difference in the state of a view.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::sync::Arc;

use bytes::Bytes;
use photondb_base::TreeId;
use photondb_datum::{Datum, packed};
use photondb_storage::{Batch, Direction, KeyRange, Snapshot};
use rustc_hash::FxHashSet;

use super::in_groups::FETCHED_KEYS_MAX;
use super::inputs::{Evaluation, Inputs};
use super::order::{rank, row_key};
use super::state::{PENDING, Record, RecordedValue, Totals, key_of, put, ranked, skipped_document};
use super::{NOTE_PREFIX_BYTES, Update};
use crate::error::TableError;
use crate::limits::{VIEW_SEEN_KEYS_MAX, VIEW_STEP_BYTES_MAX, VIEW_STEP_OPERATIONS_MAX};
use crate::local::index_walk::malformed;
use crate::view::{Aggregate, Contribution};

/// Brings the state of documents up to one snapshot. Each batch that it commits leaves a valid state behind.
pub(super) struct Refresh<'a> {
    update: &'a Update<'a>,
    inputs: &'a mut Inputs,
    tree: TreeId,
    /// Contains all earlier batches.
    state: Arc<dyn Snapshot>,
    pub(super) batch: Batch,
    /// The groups that the batch changes, by their rows.
    groups: BTreeMap<Bytes, Totals>,
    /// Documents that are up to date. Includes all those of the batch.
    seen: FxHashSet<Bytes>,
}

impl<'a> Refresh<'a> {
    pub(super) fn new(update: &'a Update<'a>, inputs: &'a mut Inputs) -> Self {
        let (tree, state) = (update.index.tree, inputs.snapshot.clone());
        let (batch, groups, seen) = Default::default();
        Self { update, inputs, tree, state, batch, groups, seen }
    }

    /// Refreshes the documents that the notes of the snapshot concern, and deletes the notes.
    pub(super) fn follow_notes(&mut self) -> Result<(), TableError> {
        let snapshot = self.inputs.snapshot.clone();
        let has_lookups = self.update.program.has_lookups();
        for (input, layout) in self.update.view.layout.inputs.iter().enumerate() {
            let mut notes = snapshot.range(layout.notes, KeyRange::all(), Direction::Forward);
            let mut followed = FxHashSet::default();
            loop {
                let chunk = std::iter::from_fn(|| notes.next_key().transpose()).take(FETCHED_KEYS_MAX);
                let chunk: Vec<Bytes> = chunk.collect::<Result<_, _>>()?;
                if chunk.is_empty() {
                    break;
                }

                let key_in = |note: &Bytes| {
                    note.get(NOTE_PREFIX_BYTES..).map(Bytes::copy_from_slice).ok_or_else(malformed)
                };
                let keys: Vec<Bytes> = chunk.iter().map(key_in).collect::<Result<_, _>>()?;
                for (position, (note, key)) in chunk.into_iter().zip(&keys).enumerate() {
                    if input == 0 {
                        self.document(key, &keys[position..])?;
                    }
                    if has_lookups && followed.insert(key.clone()) {
                        self.dependents(input, key)?;
                    }
                    if followed.len() >= VIEW_SEEN_KEYS_MAX {
                        followed.clear();
                    }
                    self.batch.delete(layout.notes, note);
                    self.commit_if_full()?;
                }
            }
        }
        Ok(())
    }

    /// Refreshes the documents of the source whose lookups are affected by a changed document of an input.
    fn dependents(&mut self, input: usize, key: &Bytes) -> Result<(), TableError> {
        for prefix in self.inputs.affected_lookups(input, key)? {
            let length = prefix.len();
            // Documents that are missing in the snapshot's entries have been evaluated in that snapshot.
            let mut entries =
                self.inputs.snapshot.range(self.tree, KeyRange::prefix(prefix), Direction::Forward);
            while let Some(entry) = entries.next_key()? {
                self.document(&Bytes::copy_from_slice(&entry[length..]), &[])?;
            }
        }
        Ok(())
    }

    /// Replaces what a document of the source has contributed. Those in `next` will follow.
    pub(super) fn document(&mut self, key: &Bytes, next: &[Bytes]) -> Result<(), TableError> {
        if !self.seen.insert(key.clone()) {
            return Ok(());
        }
        self.update.check_running()?;
        let Evaluation { contribution, lookups } = self.inputs.evaluate(self.update.program, key, next)?;
        let old = Record::read(self.state.as_ref(), self.tree, key)?;
        let rows = contribution.as_ref().and_then(|contribution| self.stored_rows(contribution));
        let mut new = Record { lookups, is_skipped: rows.is_none(), ..Record::default() };
        old.rows.iter().for_each(|row| put(&mut self.batch, self.tree, &key_of(PENDING, row), &[]));
        for (row, stored) in rows.unwrap_or_default() {
            put(&mut self.batch, self.tree, &key_of(PENDING, &row), &packed::encode(&stored));
            new.rows.push(row);
        }
        let values = contribution.unwrap_or_default().values;
        let aggregates = self.update.program.aggregates();
        new.values.extend(values.iter().map(|value| RecordedValue {
            row: row_key(&value.group),
            aggregate: value.aggregate,
            value: match aggregates[value.aggregate] {
                Aggregate::Count => Datum::Null,
                Aggregate::Sum | Aggregate::Average => value.value.clone(),
                extreme => Datum::Binary(rank(&value.value, extreme == Aggregate::Maximum).into()),
            },
        }));
        // The result of `min` or `max` is a whole row, of which other fields may have changed.
        if old.values != new.values || aggregates.iter().any(|aggregate| aggregate.is_extreme()) {
            old.values.iter().try_for_each(|value| self.count(key, value, None))?;
            let mut added = new.values.iter().zip(&values);
            added.try_for_each(|(value, original)| self.count(key, value, Some(&original.group)))?;
        }
        if old != new {
            self.replace_record(key, &old, &new);
        }
        self.commit_if_full()
    }

    /// The rows of a contribution with their keys. `None` if one of them cannot be stored.
    fn stored_rows(&self, contribution: &Contribution) -> Option<Vec<(Bytes, Datum)>> {
        let mut bytes = 0;
        let stored = |(identity, row): &(Datum, Datum)| {
            let key = row_key(identity);
            let row = self.update.stored_row(&key, row)?;
            bytes += row.packed_bytes();
            (bytes <= crate::limits::DOCUMENT_BYTES_MAX).then_some((key, row))
        };
        contribution.rows.iter().map(stored).collect()
    }

    /// Adds a value of a document to the group in `added_to`, or else removes it.
    fn count(
        &mut self,
        key: &[u8],
        value: &RecordedValue,
        added_to: Option<&Datum>,
    ) -> Result<(), TableError> {
        let totals = match self.groups.entry(value.row.clone()) {
            Entry::Occupied(entry) => entry.into_mut(),
            Entry::Vacant(entry) => {
                let new = || Some(Totals::new(added_to?.clone(), self.update.program.aggregates().len()));
                let stored = Totals::read(self.state.as_ref(), self.tree, &value.row)?;
                entry.insert(stored.or_else(new).ok_or_else(malformed)?)
            }
        };
        let (count, sum) = totals.aggregates.get_mut(value.aggregate).ok_or_else(malformed)?;
        *count = if added_to.is_some() { *count + 1 } else { count.checked_sub(1).ok_or_else(malformed)? };
        match &value.value {
            Datum::Number(number) => sum.add(if added_to.is_some() { *number } else { -number }),
            Datum::Binary(rank) => {
                let entry = [&ranked(&value.row, value.aggregate), rank.as_ref(), key].concat();
                match added_to {
                    Some(_) => put(&mut self.batch, self.tree, &entry, &(rank.len() as u16).to_le_bytes()),
                    None => self.batch.delete(self.tree, entry),
                }
            }
            _ => {}
        }
        Ok(())
    }

    fn replace_record(&mut self, key: &[u8], old: &Record, new: &Record) {
        for lookup in old.lookups.iter().filter(|lookup| new.lookups.binary_search(lookup).is_err()) {
            self.batch.delete(self.tree, [lookup, key].concat());
        }
        for lookup in new.lookups.iter().filter(|lookup| old.lookups.binary_search(lookup).is_err()) {
            put(&mut self.batch, self.tree, &[lookup, key].concat(), &[]);
        }
        match (old.is_skipped, new.is_skipped) {
            (false, true) => put(&mut self.batch, self.tree, &skipped_document(key), &[]),
            (true, false) => self.batch.delete(self.tree, skipped_document(key)),
            _ => {}
        }
        new.put(&mut self.batch, self.tree, key);
    }

    fn commit_if_full(&mut self) -> Result<(), TableError> {
        let operations = self.batch.len() + 2 * self.groups.len();
        let is_full = operations >= VIEW_STEP_OPERATIONS_MAX || self.batch.bytes() >= VIEW_STEP_BYTES_MAX;
        if is_full { self.commit() } else { Ok(()) }
    }

    /// Stores the batch together with the changed groups.
    pub(super) fn commit(&mut self) -> Result<(), TableError> {
        for (row, totals) in std::mem::take(&mut self.groups) {
            totals.put(&mut self.batch, self.tree, &row);
            put(&mut self.batch, self.tree, &key_of(PENDING, &row), &[]);
        }
        self.update.commit(std::mem::take(&mut self.batch))?;
        self.state = self.update.engine.snapshot();
        if self.seen.len() >= VIEW_SEEN_KEYS_MAX {
            self.seen.clear();
        }
        Ok(())
    }
}
