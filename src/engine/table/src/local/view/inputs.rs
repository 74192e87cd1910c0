//! The tables that a view reads, in one snapshot of the root and of their groups.

use std::ops::Bound;
use std::sync::Arc;

use bytes::Bytes;
use photondb_datum::{Datum, Text, packed};
use photondb_storage::stub::first_keys;
use photondb_storage::{Direction, Engine, KeyRange, Snapshot};

use super::in_groups::GroupDocuments;
use super::state::dependents;
use crate::error::TableError;
use crate::function::Flow;
use crate::limits::{DOCUMENT_BYTES_MAX, VIEW_ROWS_PER_DOCUMENT_MAX};
use crate::local::documents::{Documents, first};
use crate::local::table::{OpenIndex, OpenTable, TableState};
use crate::local::{key_lookup, keys};
use crate::read::{KeysOp, ReadMode};
use crate::view::{Contribution, ViewError, ViewInput, ViewLayout, ViewProgram, ViewTables};
use crate::{Partitions, ViewKind};

/// The inputs of a view.
pub(super) struct Inputs {
    pub(super) snapshot: Arc<dyn Snapshot>,
    tables: Vec<Input>,
    /// What the current document has looked up, as the results of [`dependents`].
    lookups: Vec<Bytes>,
    /// The size of the documents that it has found.
    found_bytes: usize,
}

struct Input {
    state: Arc<TableState>,
    /// `None` for the primary key.
    indexes: Vec<Option<Arc<OpenIndex>>>,
    documents: Documents,
    /// Takes the place of `documents` if the table is partitioned.
    in_groups: Option<GroupDocuments>,
}

/// The result for a document of the source.
#[derive(Default)]
pub(super) struct Evaluation {
    /// `None` if the query fails for it.
    pub(super) contribution: Option<Contribution>,
    /// What it has looked up, in ascending order.
    pub(super) lookups: Vec<Bytes>,
}

impl Input {
    /// Fails with [`TableError::IndexNotReady`] until writes leave notes, and the indexes are built.
    fn new(layout: &ViewInput, table: &OpenTable) -> Result<Self, TableError> {
        let state = table.state();
        let notes = ViewLayout::index_id(layout.notes);
        state.index(notes).map_err(|_| TableError::IndexNotReady(notes))?;
        let index = |name: &Text| {
            if *name == state.layout.primary_key {
                return Ok(None);
            }
            let is_named = |index: &&Arc<OpenIndex>| index.kind.is_ordered() && *index.name.read() == *name;
            let index = state.indexes.iter().find(is_named).ok_or(TableError::NoIndex(notes))?;
            state.readable_index(index.id).cloned().map(Some)
        };
        let indexes = layout.indexes.iter().map(index).collect::<Result<_, _>>()?;
        Ok(Self { documents: Documents::new(state.layout.tree), in_groups: None, state, indexes })
    }
}

impl Inputs {
    /// Takes a snapshot of the tables of a view.
    pub(super) fn new(
        engine: &dyn Engine,
        partitions: Option<&dyn Partitions>,
        layout: &ViewLayout,
        tables: &[Arc<OpenTable>],
    ) -> Result<Self, TableError> {
        let inputs = layout.inputs.iter().zip(tables).map(|(input, table)| Input::new(input, table));
        let mut inputs: Vec<_> = inputs.collect::<Result<_, _>>()?;

        // Taken last, so that it contains complete indexes, and notes exist for all later changes.
        let partitioned: Vec<_> =
            inputs.iter().filter_map(|input| Some(input.state.partitioned()?.id)).collect();
        let moment = match partitions {
            Some(partitions) if !partitioned.is_empty() => {
                partitions.moment(Some(&partitioned), ViewKind::Snapshot, &|| Ok(engine.snapshot()))?
            }
            _ => None,
        };
        let snapshot = moment.as_ref().map_or_else(|| engine.snapshot(), |moment| moment.root());

        for (input, table) in inputs.iter_mut().zip(tables) {
            match (input.state.partitioned(), &moment) {
                (Some(table), Some(moment)) => {
                    input.in_groups = Some(GroupDocuments::new(Arc::clone(moment), table))
                }
                // A table that has left the root since would look empty.
                (None, _) if table.has_rows_in(snapshot.as_ref())? => {}
                _ => return Err(TableError::Moved),
            }
        }
        Ok(Self { snapshot, tables: inputs, lookups: Vec::new(), found_bytes: 0 })
    }

    /// Up to `count` keys of the source that follow a key.
    pub(super) fn source_keys(&self, after: Bytes, count: usize) -> Result<Vec<Bytes>, TableError> {
        let Input { state, in_groups, .. } = &self.tables[0];
        if let Some(in_groups) = in_groups {
            return in_groups.keys_after(&after, count)?.iter().map(|key| Ok(state.key(key)?)).collect();
        }
        let range = KeyRange::new(Bound::Excluded(after), Bound::Unbounded);
        Ok(first_keys(self.snapshot.as_ref(), state.layout.tree, range, Direction::Forward, count)?)
    }

    /// The number of documents in the source.
    pub(super) fn source_rows(&self) -> Result<u64, TableError> {
        let Input { state, in_groups, .. } = &self.tables[0];
        match in_groups {
            Some(in_groups) => in_groups.count(),
            None => Ok(self.snapshot.count(state.layout.tree, &KeyRange::all())?),
        }
    }

    /// Applies the query to a document of the source, which may be missing. Those in `next` will be needed soon.
    pub(super) fn evaluate(
        &mut self,
        program: &dyn ViewProgram,
        key: &Bytes,
        next: &[Bytes],
    ) -> Result<Evaluation, TableError> {
        self.found_bytes = 0;
        let (Some(document), Some(key)) = (self.document(0, key, next)?, keys::decode(key)) else {
            return Ok(Evaluation { contribution: Some(Contribution::default()), lookups: Vec::new() });
        };
        let evaluated = program.evaluate(&key, document, self);
        let mut lookups = std::mem::take(&mut self.lookups);
        lookups.sort_unstable();
        lookups.dedup();
        let contribution = match evaluated {
            Ok(contribution) => Some(contribution),
            Err(ViewError::Document(_) | ViewError::Table(TableError::Limit { .. })) => None,
            Err(ViewError::Table(error)) => return Err(error),
        };
        Ok(Evaluation { contribution, lookups })
    }

    /// The lookups whose results a changed document of an input affects. A lookup by an index also counts as one of each
    /// primary key that it has found, so the former values of the document are not needed.
    pub(super) fn affected_lookups(&mut self, input: usize, key: &Bytes) -> Result<Vec<Vec<u8>>, TableError> {
        let mut lookups = vec![dependents(input, None, key)];
        if !self.tables[input].indexes.is_empty()
            && let Some(document) = self.document(input, key, &[])?
        {
            for (position, index) in self.tables[input].indexes.iter().enumerate() {
                let Some(index) = index else { continue };
                for value in index.values(&document)? {
                    lookups.push(dependents(input, Some(position), &keys::secondary(&value)?.bytes));
                }
            }
        }
        Ok(lookups)
    }

    fn document(&mut self, input: usize, key: &[u8], next: &[Bytes]) -> Result<Option<Datum>, TableError> {
        if let Some(in_groups) = &mut self.tables[input].in_groups {
            return in_groups.get(key, next);
        }
        let upcoming = |count| Ok(first(next.iter(), count));
        let found = self.tables[input].documents.get(&self.snapshot, key, &upcoming)?;
        Ok(found.map(packed::decode).transpose()?)
    }

    /// The documents with a value in an index. Ends early if there are too many.
    fn by_index(&mut self, input: usize, position: usize, key: &Datum) -> Result<Vec<Datum>, TableError> {
        self.lookups.push(dependents(input, Some(position), &keys::secondary_bound(key)?.bytes).into());
        let Input { state, indexes, in_groups, .. } = &self.tables[input];
        let index = indexes[position].as_ref().map(|index| index.id);
        let (mut documents, mut bytes) = (Vec::new(), self.found_bytes);
        let mut visit = |document: Datum| {
            bytes += document.packed_bytes();
            documents.push(document);
            let is_full = documents.len() > VIEW_ROWS_PER_DOCUMENT_MAX || bytes > DOCUMENT_BYTES_MAX;
            if is_full { Flow::Stop } else { Flow::Continue }
        };

        if let Some((in_groups, index)) = in_groups.as_ref().zip(index) {
            in_groups.look_up(index, key, visit)?;
        } else {
            let op =
                KeysOp { table: state.layout.id, index, keys: vec![key.clone()], mode: ReadMode::Single };
            key_lookup::look_up(state, &op, &self.snapshot, &mut |_, document| visit(document))?;
        }
        Ok(documents)
    }
}

impl ViewTables for Inputs {
    fn look_up(
        &mut self,
        input: usize,
        index: Option<usize>,
        key: &Datum,
    ) -> Result<Vec<(Datum, Datum)>, TableError> {
        let index = index.filter(|position| self.tables[input].indexes[*position].is_some());
        let documents = match index {
            Some(position) => self.by_index(input, position, key)?,
            None => {
                let key = self.tables[input].state.key(key)?;
                self.lookups.push(dependents(input, None, &key).into());
                self.document(input, &key, &[])?.into_iter().collect()
            }
        };
        let mut found = Vec::with_capacity(documents.len());
        for document in documents {
            let key = document.get(&self.tables[input].state.layout.primary_key).unwrap_or(Datum::Null);
            if index.is_some() {
                self.lookups.push(dependents(input, None, &self.tables[input].state.key(&key)?).into());
            }
            self.found_bytes += document.packed_bytes();
            found.push((key, document));
        }
        if self.lookups.len() > VIEW_ROWS_PER_DOCUMENT_MAX || self.found_bytes > DOCUMENT_BYTES_MAX {
            return Err(TableError::Limit { what: "joined documents", max: VIEW_ROWS_PER_DOCUMENT_MAX });
        }
        Ok(found)
    }
}
