//! Writing the pending rows of a view to its table.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use bytes::Bytes;
use photondb_datum::{Datum, packed};
use photondb_storage::{Batch, Direction, KeyRange, Snapshot};

use super::Update;
use super::inputs::Inputs;
use super::order::{RANK_BYTES_MAX, row_key};
use super::state::{PENDING, Progress, Totals, put, ranked, skipped_group};
use crate::error::TableError;
use crate::limits::{VIEW_PUBLISHED_BYTES_MAX, VIEW_PUBLISHED_ROWS_MAX};
use crate::local::documents::Documents;
use crate::local::effect::{Effect, Scratch};
use crate::local::entry::payload_of;
use crate::local::index_walk::malformed;
use crate::local::rollup::Touched;
use crate::local::seen::wait_for_hard_writes;
use crate::view::{Aggregate, GroupValue};

/// Publishes the state of a view, which must be that of the snapshot of its inputs.
pub(super) struct Publisher<'a> {
    update: &'a Update<'a>,
    inputs: &'a mut Inputs,
    /// Contains the state, and the rows of the table.
    state: Arc<dyn Snapshot>,
    batch: Batch,
}

impl<'a> Publisher<'a> {
    pub(super) fn new(update: &'a Update<'a>, inputs: &'a mut Inputs) -> Self {
        Self { update, inputs, state: update.engine.snapshot(), batch: Batch::new() }
    }

    /// Writes as many pending rows as fit into one batch. Returns whether these were all.
    pub(super) fn run(mut self) -> Result<bool, TableError> {
        let Update { engine, table, index, .. } = *self.update;
        // Takes the place of the rows' latches, which only builds of indexes compete for.
        let _alone = table.gate.enter_alone();
        self.update.check_running()?;
        let state = table.state();
        let mut rows = Documents::new(state.layout.tree);
        let (mut scratch, mut touched) = (Scratch::default(), Touched::default());
        let (mut effects, mut old_bytes) = (Vec::new(), 0);
        let mut pending = self.state.range(index.tree, KeyRange::prefix(vec![PENDING]), Direction::Forward);
        let mut progress = Progress::Ready;
        while let Some((entry, value)) = pending.next()? {
            self.update.check_running()?;
            if self.batch.bytes() + old_bytes >= VIEW_PUBLISHED_BYTES_MAX
                || effects.len() >= VIEW_PUBLISHED_ROWS_MAX
            {
                progress = Progress::Publishing;
                break;
            }
            let key = entry.slice(1..);
            let new = self.row(&key, payload_of(&value))?;
            let old = rows.get(&self.state, &key, &|_| Ok(Vec::new()))?;
            self.batch.delete(index.tree, entry);
            // Equal rows can differ in the zones of their times.
            if old != new.as_ref().map(packed::encode) {
                old_bytes += old.as_ref().map_or(0, Bytes::len);
                let effect = Effect { key, old: old.map(packed::decode).transpose()?, new, origin: None };
                effect.prepare(&state, &mut scratch).map_err(TableError::IndexQuery)?;
                effect.apply(&state, &mut self.batch, &scratch, &mut touched, false);
                effects.push(effect);
            }
        }
        if Progress::read(self.state.as_ref(), index.tree)? != progress {
            progress.put(&mut self.batch, index.tree);
        }
        let number = table.window_changes.fetch_add(1, Ordering::Relaxed);
        touched.put(&mut self.batch, &self.state, (engine.applied(), number))?;
        drop((pending, rows, self.state));
        if !self.batch.is_empty() {
            let count = effects.len() as u64;
            wait_for_hard_writes(engine)?;
            table.listeners.append(engine, &state, self.batch, effects)?;
            table.has_changed_windows.store(true, Ordering::Release);
            table.rows_written.fetch_add(count, Ordering::Relaxed);
        }
        Ok(progress == Progress::Ready)
    }

    /// The row for a pending entry. `None` if the view does not have it.
    fn row(&mut self, key: &Bytes, payload: Bytes) -> Result<Option<Datum>, TableError> {
        let Update { program, index, .. } = *self.update;
        if program.aggregates().is_empty() {
            return Ok((!payload.is_empty()).then(|| packed::decode(payload)).transpose()?);
        }
        let single = super::single_group();
        let empty = (program.has_single_group() && *key == row_key(&single))
            .then(|| Totals::new(single, program.aggregates().len()));
        let (row, is_skipped) = match Totals::read(self.state.as_ref(), index.tree, key)?.or(empty) {
            None => (None, false),
            Some(totals) => {
                let results = self.results(key, &totals)?;
                match results.map(|results| program.group_row(totals.group, results)) {
                    Some(Ok(None)) => (None, false),
                    Some(Ok(Some(row))) => {
                        self.update.stored_row(key, &row).map_or((None, true), |row| (Some(row), false))
                    }
                    Some(Err(_)) | None => (None, true),
                }
            }
        };
        let skipped = skipped_group(key);
        if is_skipped {
            put(&mut self.batch, index.tree, &skipped, &[]);
        } else if self.state.get(index.tree, &skipped)?.is_some() {
            self.batch.delete(index.tree, skipped);
        }
        Ok(row)
    }

    /// The results of a group's aggregates. `None` if a sum is too large for a number.
    fn results(&mut self, row: &Bytes, totals: &Totals) -> Result<Option<Vec<Datum>>, TableError> {
        let mut results = Vec::with_capacity(totals.aggregates.len());
        let aggregates = self.update.program.aggregates().iter().zip(&totals.aggregates);
        for (position, (aggregate, (count, sum))) in aggregates.enumerate() {
            let result = match aggregate {
                Aggregate::Count => Datum::Number(*count as f64),
                Aggregate::Sum => Datum::Number(sum.value()),
                _ if *count == 0 => Datum::Null,
                Aggregate::Average => Datum::Number(sum.value() / *count as f64),
                extreme => self.best_row(row, position, *extreme == Aggregate::Maximum)?,
            };
            if result.as_number().is_some_and(f64::is_infinite) {
                return Ok(None);
            }
            results.push(result);
        }
        Ok(Some(results))
    }

    /// The row with the lowest or highest value in a group, and of equal ones the first. Only the first document in the
    /// order of ranks is read, unless its rank is cut off.
    fn best_row(&mut self, row: &Bytes, aggregate: usize, is_maximum: bool) -> Result<Datum, TableError> {
        let prefix = ranked(row, aggregate);
        let range = KeyRange::prefix(prefix.clone());
        let mut entries = self.state.range(self.update.index.tree, range, Direction::Forward);
        let mut best: Option<GroupValue> = None;
        let mut first_rank: Option<Bytes> = None;
        while let Some((entry, value)) = entries.next()? {
            let length =
                payload_of(&value).first_chunk().map(|bytes| usize::from(u16::from_le_bytes(*bytes)));
            let end = length.map(|length| prefix.len() + length).filter(|end| *end < entry.len());
            let end = end.ok_or_else(malformed)?;
            if *first_rank.get_or_insert_with(|| entry.slice(..end)) != entry[..end] {
                break;
            }
            let evaluation = self.inputs.evaluate(self.update.program, &entry.slice(end..), &[])?;
            for value in evaluation.contribution.unwrap_or_default().values {
                let beats = |best: &GroupValue| {
                    if is_maximum { value.value > best.value } else { value.value < best.value }
                };
                if value.aggregate == aggregate
                    && row_key(&value.group) == *row
                    && best.as_ref().is_none_or(beats)
                {
                    best = Some(value);
                }
            }
            if length != Some(RANK_BYTES_MAX) {
                break;
            }
        }
        Ok(best.map_or(Datum::Null, |best| best.row))
    }
}
