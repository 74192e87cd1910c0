//! Keeping materialised views up to date.
//!
//! A write only notes the keys of its documents, in its own batch. An update of the view takes one snapshot, and evaluates
//! the documents of the source that its notes concern: the changed ones, and those that have looked up a changed one
//! ([`refresh`]). It stores what each has contributed ([`state`]), so it can take that back without reading the rest of the
//! group. Each batch deletes the notes that it has dealt with, so a crash loses nothing and repeats nothing.
//!
//! The table itself changes only when no note of the snapshot is left, and then in one batch ([`publish`]). It therefore
//! shows a state that its inputs have had.
//!
//! The notes of a partitioned input are in the root, too. They are stored with the decision of each of its commits.

mod in_groups;
mod inputs;
mod order;
mod publish;
mod refresh;
mod state;

use std::ops::Bound;
use std::sync::atomic::Ordering;
use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use parking_lot::Mutex;
use photondb_base::platform::Instant;
use photondb_base::{LogPosition, TreeId};
use photondb_datum::{Datum, Text};
use photondb_storage::{Batch, Direction, Engine, KeyRange, Snapshot};

use self::inputs::Inputs;
use self::order::row_key;
use self::publish::Publisher;
use self::refresh::Refresh;
use self::state::{PENDING, PROGRESS, Progress, SKIPPED, key_of, put};
use super::build::first_keys;
use super::materializer::Materializer;
use super::table::{OpenIndex, OpenTable};
use super::{keys, row};
use crate::error::{RowError, TableError};
use crate::function::{Evaluator, IndexFunction};
use crate::index_method::{IndexMethod, IndexReader, IndexValue};
use crate::limits::VIEW_FILL_ROWS_MAX;
use crate::view::{ViewLayout, ViewProgram, single_group};

/// The length of what precedes the primary key in a note.
const NOTE_PREFIX_BYTES: usize = 16;

/// Notes that a document has changed. The position and the number are those of the batch.
pub(crate) fn put_note(batch: &mut Batch, tree: TreeId, (position, number): (LogPosition, u64), key: &[u8]) {
    put(batch, tree, &[&position.0.to_be_bytes(), &number.to_be_bytes(), key].concat(), &[]);
}

/// The function and the method of the hidden indexes of views, in which documents have no entries.
pub(crate) struct NoEntries;

impl IndexFunction for NoEntries {
    fn value(&self, _document: &Datum) -> Result<Option<Datum>, RowError> {
        Ok(None)
    }

    fn may_read(&self, _field: &str) -> bool {
        false
    }
}

impl IndexMethod for NoEntries {
    fn entries(&self, _value: Datum, _out: &mut Vec<IndexValue>) -> Result<(), RowError> {
        Ok(())
    }

    /// The documents and groups for which the query fails. `None` unless the view is complete.
    fn skipped(&self, index: &IndexReader<'_>) -> Result<Option<u64>, TableError> {
        let progress = index.get(&[PROGRESS], &[])?.and_then(|payload| Progress::decode(&payload));
        (progress == Some(Progress::Ready)).then(|| index.count(&KeyRange::prefix(vec![SKIPPED]))).transpose()
    }

    fn is_incomplete(&self, index: &IndexReader<'_>) -> Result<bool, TableError> {
        Ok(index.count(&KeyRange::prefix(vec![SKIPPED]))? > 0)
    }
}

/// A view whose table is open.
pub(crate) struct OpenView {
    pub(crate) layout: ViewLayout,
    program: OnceLock<Result<Arc<dyn ViewProgram>, RowError>>,
    /// Held during an update. Contains the position of the log at which the view last had nothing to do.
    pub(crate) updating: Mutex<Option<LogPosition>>,
}

impl OpenView {
    pub(crate) fn new(layout: ViewLayout) -> Self {
        Self { layout, program: OnceLock::new(), updating: Mutex::default() }
    }

    pub(crate) fn program(&self, evaluator: &dyn Evaluator) -> Result<&dyn ViewProgram, RowError> {
        let program = self.program.get_or_init(|| evaluator.view(&self.layout.query));
        program.as_deref().map_err(RowError::clone)
    }
}

/// One update of a view. Its lock must be held.
#[derive(Clone, Copy)]
pub(crate) struct Update<'a> {
    pub(crate) engine: &'a dyn Engine,
    pub(crate) worker: &'a Materializer,
    pub(crate) table: &'a OpenTable,
    pub(crate) primary_key: &'a Text,
    pub(crate) index: &'a OpenIndex,
    pub(crate) view: &'a OpenView,
    pub(crate) program: &'a dyn ViewProgram,
    /// The tables of the layout's inputs.
    pub(crate) inputs: &'a [Arc<OpenTable>],
}

impl Update<'_> {
    /// Makes the view include all earlier writes. Returns `false` if it is new, and still being filled at `deadline`.
    pub(crate) fn run(&self, deadline: Instant) -> Result<bool, TableError> {
        loop {
            // Only this update changes the progress, and looking at the root alone spares idle groups a snapshot.
            let root = self.engine.snapshot();
            match Progress::read(root.as_ref(), self.index.tree)? {
                Progress::Clearing(after) => self.clear(after)?,
                Progress::Filling(after) => self.fill(after)?,
                Progress::Ready if !self.has_work(root.as_ref())? => return Ok(true),
                Progress::Ready | Progress::Publishing => return self.catch_up().map(|()| true),
            }
            if Instant::now() >= deadline {
                return Ok(false);
            }
        }
    }

    fn snapshot_inputs(&self) -> Result<Inputs, TableError> {
        let partitions = self.worker.builder.partitions.get().map(Arc::as_ref);
        Inputs::new(self.engine, partitions, &self.view.layout, self.inputs)
    }

    fn has_work(&self, root: &dyn Snapshot) -> Result<bool, TableError> {
        let notes = self.view.layout.inputs.iter().map(|input| (input.notes, KeyRange::all()));
        for (tree, range) in notes.chain([(self.index.tree, KeyRange::prefix(vec![PENDING]))]) {
            if root.range(tree, range, Direction::Forward).next_key()?.is_some() {
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn catch_up(&self) -> Result<(), TableError> {
        let inputs = &mut self.snapshot_inputs()?;
        let mut refresh = Refresh::new(self, inputs);
        refresh.follow_notes()?;
        refresh.commit()?;
        drop(refresh);
        while !Publisher::new(self, inputs).run()? {}
        Ok(())
    }

    /// Marks some rows that the table already has. They are deleted unless the query returns them, too.
    fn clear(&self, after: Bytes) -> Result<(), TableError> {
        let range = KeyRange::new(Bound::Excluded(after), Bound::Unbounded);
        let rows = first_keys(self.engine, self.table.state().layout.tree, range, VIEW_FILL_ROWS_MAX)?;
        let single = self.program.has_single_group().then(|| row_key(&single_group()));
        let mut batch = Batch::new();
        rows.iter()
            .chain(&single)
            .for_each(|row| put(&mut batch, self.index.tree, &key_of(PENDING, row), &[]));
        let progress = rows.last().cloned().map_or(Progress::Filling(Bytes::new()), Progress::Clearing);
        progress.put(&mut batch, self.index.tree);
        self.commit(batch)
    }

    /// Evaluates some more documents of the source. Those that change afterwards have notes.
    fn fill(&self, after: Bytes) -> Result<(), TableError> {
        if after.is_empty() {
            self.fence_inputs()?;
            self.index.rows_processed.store(0, Ordering::Relaxed);
        }

        let inputs = &mut self.snapshot_inputs()?;
        let keys = inputs.source_keys(after, VIEW_FILL_ROWS_MAX)?;
        self.index.rows_processed.fetch_add(keys.len() as u64, Ordering::Relaxed);
        self.index.rows_total.store(inputs.source_rows()?, Ordering::Relaxed);
        let mut refresh = Refresh::new(self, inputs);
        for (position, key) in keys.iter().enumerate() {
            refresh.document(key, &keys[position..])?;
        }
        let progress = keys.last().cloned().map_or(Progress::Publishing, Progress::Filling);
        progress.put(&mut refresh.batch, self.index.tree);
        refresh.commit()
    }

    /// Until their groups have followed the catalog, partitioned inputs accept writes that leave no notes.
    fn fence_inputs(&self) -> Result<(), TableError> {
        let Some(partitions) = self.worker.builder.partitions.get() else { return Ok(()) };
        for (layout, input) in self.view.layout.inputs.iter().zip(self.inputs) {
            let state = input.state();
            let notes = ViewLayout::index_id(layout.notes);
            state.index(notes).map_err(|_| TableError::IndexNotReady(notes))?;
            if let Some(table) = state.partitioned() {
                drop(partitions.fence(&table)?);
            }
        }
        Ok(())
    }

    /// A row with its primary key, in the stored form. `None` if it cannot be stored.
    fn stored_row(&self, key: &[u8], row: &Datum) -> Option<Datum> {
        let fields = row.as_object().filter(|_| row.is_plain_object())?.iter();
        let others = fields.filter(|(name, _)| name != self.primary_key);
        row::to_stored(Datum::object(others.chain([(self.primary_key.clone(), keys::decode(key)?)]))).ok()
    }

    /// Fails if the view was removed, the server stops, or the query that waits for the view was cancelled.
    fn check_running(&self) -> Result<(), TableError> {
        self.index.check_present()?;
        self.worker.check_wanted(self.table)
    }

    /// Stores changes of the state and of the notes. All their trees are dropped together, while the gate is paused.
    fn commit(&self, batch: Batch) -> Result<(), TableError> {
        let _shared = self.table.gate.enter();
        self.check_running()?;
        if !batch.is_empty() {
            self.engine.commit(batch)?;
        }
        Ok(())
    }
}
