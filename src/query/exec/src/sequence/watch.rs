//! Following a read of a table document by document, so that another plan can take over where it stops.

use std::cmp::Ordering;
use std::sync::Arc;
use std::sync::atomic::{self, AtomicU64};

use hashbrown::HashSet;
use parking_lot::Mutex;
use photondb_datum::{Datum, Text};
use photondb_table::{
    ColumnBatch, Direction, FieldPath, Flow, Program, ProgramError, Row, RowMachine, TableError,
};

use crate::environment::Environment;
use crate::error::Result;
use crate::function::Function;
use crate::sequence::machine::{Machine, PipelineProgram};

/// How far a read has come.
#[derive(Clone)]
pub(super) enum Position {
    /// This document is the next one.
    Before(Datum),
    /// This document was the last one.
    After(Datum),
}

/// A position in the terms of the order.
pub(super) struct Start {
    /// The function of the index, and its value. `None` in the order of primary keys.
    pub(super) value: Option<(Arc<Function>, Datum)>,
    pub(super) key: Datum,
    pub(super) is_included: bool,
    pub(super) direction: Direction,
}

/// What a read has to observe.
pub(super) struct Watch {
    pub(super) primary_key: Text,
    pub(super) is_in_key_order: bool,
    /// It stops after so many documents.
    pub(super) rows_max: AtomicU64,
    /// It ignores the documents before this.
    pub(super) start: Option<Start>,
    /// Its documents are added to this number.
    pub(super) ledger: Option<Arc<AtomicU64>>,
    /// Lent to the read until that is dropped.
    pub(super) progress: Mutex<Progress>,
}

#[derive(Default)]
pub(super) struct Progress {
    pub(super) rows: u64,
    pub(super) position: Option<Position>,
    /// In the order of an index, the keys of the documents that have given rows. A write between two plans could move one
    /// behind the position.
    pub(super) returned: Option<HashSet<Datum>>,
}

/// It does not run on other servers, because each of them would stop after its own rows.
pub(super) struct WatchedProgram(pub(super) PipelineProgram, pub(super) Arc<Watch>);

struct WatchedMachine {
    machine: Machine,
    watch: Arc<Watch>,
    progress: Progress,
    has_reached_start: bool,
}

impl Watch {
    fn rows_max(&self) -> u64 {
        self.rows_max.load(atomic::Ordering::Relaxed)
    }

    pub(super) fn may_stop(&self) -> bool {
        self.rows_max() < u64::MAX
    }

    /// Lets the read continue to its end.
    pub(super) fn never_stop(&self) {
        self.rows_max.store(u64::MAX, atomic::Ordering::Relaxed);
    }
}

impl Start {
    fn is_reached_by(&self, env: &Arc<Environment>, document: &Datum, key: &Datum) -> Result<bool> {
        let by_value = match &self.value {
            Some((function, value)) => function.of_row(env, document)?.cmp(value),
            None => Ordering::Equal,
        };
        Ok(match by_value.then_with(|| key.cmp(&self.key)) {
            Ordering::Equal => self.is_included,
            order => order.is_gt() == (self.direction == Direction::Forward),
        })
    }
}

impl Program for WatchedProgram {
    fn start(&self) -> Box<dyn RowMachine> {
        let Self(PipelineProgram(pipeline), watch) = self;
        Box::new(WatchedMachine {
            machine: Machine::new(Arc::clone(pipeline)),
            progress: std::mem::take(&mut watch.progress.lock()),
            has_reached_start: watch.start.is_none(),
            watch: Arc::clone(watch),
        })
    }

    fn needs_only(&self, has: &dyn Fn(&Text) -> bool) -> bool {
        let Self(program, watch) = self;
        watch.is_in_key_order && has(&watch.primary_key) && program.needs_only(has)
    }

    fn fields(&self) -> Vec<FieldPath> {
        // Columns are only read for a range of primary keys, and that begins at the start.
        if self.1.start.is_none() { self.0.fields() } else { Vec::new() }
    }
}

impl WatchedMachine {
    fn key_of(&self, document: &Datum) -> Datum {
        document.view().get(&self.watch.primary_key).map_or(Datum::Null, |key| key.to_datum())
    }

    /// Whether an earlier plan has processed a document.
    fn is_known(&mut self, document: &Datum) -> Result<bool> {
        if !self.has_reached_start
            && let Some(start) = &self.watch.start
        {
            let env = &self.machine.pipeline().env;
            self.has_reached_start = start.is_reached_by(env, document, &self.key_of(document))?;
        }
        let was_returned = |keys: &HashSet<Datum>| keys.contains(&self.key_of(document));
        Ok(!self.has_reached_start || self.progress.returned.as_ref().is_some_and(was_returned))
    }

    /// Whether the read stops before a document. A multi index may have it twice in a row, and no position is in between.
    fn stops_before(&self, document: &Datum) -> bool {
        self.progress.rows >= self.watch.rows_max()
            && !matches!(&self.progress.position, Some(Position::After(last)) if self.key_of(last) == self.key_of(document))
    }
}

impl RowMachine for WatchedMachine {
    fn row(&mut self, row: Row<'_>, out: &mut Vec<Datum>) -> std::result::Result<Flow, ProgramError> {
        let document = row.to_datum();
        if self.is_known(&document)? {
            return Ok(Flow::Continue);
        }
        if self.stops_before(&document) {
            self.progress.position = Some(Position::Before(document));
            return Ok(Flow::Stop);
        }

        let results = out.len();
        let flow = self.machine.row(row, out)?;
        if out.len() > results && self.progress.returned.is_some() && self.watch.may_stop() {
            let key = self.key_of(&document);
            self.progress.returned.get_or_insert_default().insert(key);
        }
        self.progress.rows += 1;
        self.progress.position = Some(Position::After(document));
        Ok(flow)
    }

    fn batch(
        &mut self,
        batch: &mut ColumnBatch<'_>,
        out: &mut Vec<Datum>,
    ) -> std::result::Result<(usize, Flow), TableError> {
        if self.progress.rows >= self.watch.rows_max() {
            self.progress.position = Some(Position::Before(batch.row(0)?.to_datum()));
            return Ok((0, Flow::Stop));
        }
        let (rows, flow) = self.machine.batch(batch, out)?;
        self.progress.rows += rows as u64;
        Ok((rows, flow))
    }

    fn is_cancelled(&self) -> bool {
        self.machine.is_cancelled()
    }

    fn finish(&mut self, out: &mut Vec<Datum>) -> std::result::Result<(), ProgramError> {
        self.machine.finish(out)
    }
}

impl Drop for WatchedMachine {
    fn drop(&mut self) {
        if let Some(ledger) = &self.watch.ledger {
            ledger.fetch_add(self.progress.rows, atomic::Ordering::Relaxed);
        }
        *self.watch.progress.lock() = std::mem::take(&mut self.progress);
    }
}
