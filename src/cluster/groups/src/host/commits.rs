//! How the leader of a group changes rows: writes, commits, prepared commits, and the rows of moves. Fences hold them back.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use photondb_base::{Cancel, TableId};
use photondb_storage::{Acknowledgement, Direction, Fork, KeyRange, Purpose, StorageError};
use photondb_table::{PartSummary, ReturnChanges, Shards, StoredRow, TableError, WriteOp, WriteSummary};

use crate::Result;
use crate::calls::{Answer, Declined};
use crate::groups::Groups;
use crate::host::reads::Pin;
use crate::host::term::Term;
use crate::host::turns::Turn;
use crate::message::{CommitRequest, LoadRequest, TableVersion, encoded};

use super::records::{self, DECIDED, LOADED, PREPARED, PREPARED_ROWS, PROGRESS, RECORDS};
use super::term::maintenance;
use crate::message::decoded_with;

/// After this time, the root's leader is asked about a prepared commit.
const DECISION_DELAY: Duration = Duration::from_millis(500);

impl Term {
    pub(super) fn write(&self, groups: &Groups, table: TableVersion, op: Bytes) -> Answer<PartSummary> {
        self.catch_up(groups, Some(table), 0)?;
        let mut op: WriteOp = decoded_with(op, self.writer.evaluator().as_ref())?;
        let wanted = std::mem::replace(&mut op.return_changes, ReturnChanges::Always);
        let _turn = self.turn(false)?;
        self.store.records().check_writable(table, false)?;
        // A leader that is cut off would leave the outcome unknown.
        self.confirm()?;
        match self.writer.write_in_parts(op) {
            Ok(summary) => Ok(PartSummary::new(summary, wanted)),
            Err((error, stored)) if stored == Acknowledgement::default() => Err(error.into()),
            Err((error, acknowledgement)) => Ok(PartSummary {
                summary: WriteSummary { acknowledgement, ..WriteSummary::default() },
                interruption: Some(error.to_string()),
                ..PartSummary::default()
            }),
        }
    }

    pub(super) fn validate(&self, pin: &Pin, only_new: bool) -> Answer<bool> {
        let fork = pin.fork.as_ref().ok_or(TableError::Conflict)?;
        let mut reads = if only_new { fork.reads_since_mark() } else { fork.read_set() };
        let newest = self.store.settled(None)?;
        let is_valid = pin.has_same_tables(&newest.records) && reads.validate(newest.trees.as_ref())?;
        self.confirm()?;
        if is_valid && only_new {
            fork.mark_reads();
        }
        Ok(is_valid)
    }

    /// Stores or prepares the rows of a transaction, unless something that it has read has changed.
    pub(super) fn commit(&self, groups: &Arc<Groups>, pin: &Pin, request: &CommitRequest) -> Answer<()> {
        let fork = pin.fork.clone().ok_or(TableError::Conflict)?;
        let is_fenced = !request.passes_fences
            && request.tables.iter().any(|(table, _)| self.store.records().is_fenced(table.id));
        let turn = match pin.take_turn().filter(|turn| self.turns.has_granted(turn) && !is_fenced) {
            Some(held) => held,
            None => {
                if is_fenced {
                    // Its owner does not wait until a fence is lifted, and a transaction has only a few attempts.
                    self.lift_fences(groups)?;
                }
                request.tables.iter().try_for_each(|(table, _)| self.catch_up(groups, Some(*table), 0))?;
                self.turn(request.joint.is_some())?
            }
        };
        let records = self.store.records();
        request
            .tables
            .iter()
            .try_for_each(|(table, _)| records.check_writable(*table, request.passes_fences))?;
        self.confirm()?;
        if !pin.has_same_tables(&records) {
            return Err(TableError::Conflict.into());
        }
        let rows: Vec<_> = request.tables.iter().map(|(table, rows)| (table.id, rows.as_slice())).collect();
        let is_stored = match request.joint {
            Some(id) => self.prepare(id, &fork, &rows, turn)?,
            None => self.writer.store_rows(fork, &rows, None)?,
        };
        if is_stored { Ok(()) } else { Err(TableError::Conflict.into()) }
    }

    fn prepare(&self, id: u128, fork: &Fork, tables: &[(TableId, &[StoredRow])], turn: Turn) -> Result<bool> {
        let mut batch = maintenance();
        batch.put(PROGRESS, PREPARED, encoded(&id));
        let rows = tables.iter().flat_map(|(table, rows)| rows.iter().map(|row| (*table, row.clone())));
        for (position, row) in (0_u64..).zip(rows) {
            if row.1.1.is_some() {
                batch.set_purpose(Purpose::Adding);
            }
            batch.put(PREPARED_ROWS, position.to_be_bytes(), encoded(&row));
        }
        let logged = self.engine.append_if(batch, fork.read_set());
        if matches!(logged, Ok(Some(_)) | Err(StorageError::LeadershipLost)) {
            *self.prepared.lock() = Some((id, Instant::now(), turn));
        }
        Ok(logged?.is_some())
    }

    /// Applies a prepared commit with the number of its decision, or else discards it. Can be repeated.
    pub(super) fn decide(&self, id: u128, number: Option<u64>) -> Answer<()> {
        let mut prepared = self.prepared.lock();
        if prepared.as_ref().is_none_or(|(known, ..)| *known != id) {
            drop(prepared);
            if self.store.prepared() == Some(id) {
                // This term is ending. After a confirmation, the root would forget the decision that the next one needs.
                return Err(Declined::Retry);
            }
            // A later leader may have prepared it.
            return self.confirm();
        }
        let mut batch = maintenance();
        batch.delete(PROGRESS, PREPARED);
        let mut tables = BTreeMap::<TableId, Vec<StoredRow>>::new();
        let mut cursor = self.engine.snapshot().range(PREPARED_ROWS, KeyRange::all(), Direction::Forward);
        while let Some((key, value)) = cursor.next()? {
            batch.delete(PREPARED_ROWS, key);
            let (table, row) = records::stored(value)?;
            tables.entry(table).or_default().push(row);
        }
        drop(cursor);
        match number {
            Some(number) => batch.put(PROGRESS, DECIDED, encoded(&number)),
            None => tables.clear(),
        }
        let rows: Vec<_> = tables.iter().map(|(table, rows)| (*table, rows.as_slice())).collect();
        Cancel::default().scope(|| self.writer.force_rows(&rows, &batch))?;
        *prepared = None;
        Ok(())
    }

    /// Finishes a prepared commit whose decision has not arrived.
    pub(super) fn resolve(&self, groups: &Arc<Groups>) -> Answer<()> {
        let overdue = self
            .prepared
            .lock()
            .as_ref()
            .filter(|(_, since, _)| since.elapsed() > DECISION_DELAY)
            .map(|(id, ..)| *id);
        overdue.map_or(Ok(()), |id| self.decide(id, groups.ask_outcome(id)?))
    }

    pub(super) fn fence(&self, groups: &Groups, table: TableVersion, id: u128) -> Answer<()> {
        self.catch_up(groups, Some(table), 0)?;
        let _alone = self.turn(true)?;
        self.store.records().served(table.id)?;
        let mut batch = maintenance();
        batch.put(RECORDS, records::fence_key(table.id, id), encoded(&(table.id, id)));
        Ok(self.engine.commit(batch).map(drop)?)
    }

    /// Removes the fences that have ended, after following what the catalog has changed behind them.
    pub(crate) fn lift_fences(&self, groups: &Arc<Groups>) -> Answer<()> {
        for (table, id) in &self.store.records().fences {
            if groups.ask_outcome(*id).is_ok() && groups.env.catch_up() {
                let directory = groups.load_directory();
                if !directory.groups.contains_key(&self.store.id) {
                    break;
                }
                self.follow(groups, &directory)?;
                let mut batch = maintenance();
                batch.delete(RECORDS, records::fence_key(*table, *id));
                self.engine.commit(batch)?;
            }
        }
        Ok(())
    }

    pub(super) fn load(&self, groups: &Groups, request: &LoadRequest) -> Answer<()> {
        let LoadRequest { table, attempt, number, rows } = request;
        self.catch_up(groups, Some(*table), 0)?;
        let _alone = self.turn(true)?;
        if self.store.records().tables.get(&table.id).is_none_or(|record| record.attempt != *attempt) {
            return Err(TableError::Moved.into());
        }
        let key = records::key(LOADED, table.id);
        if records::progress(self.engine.snapshot().as_ref(), &key)? < Some(*number) {
            let mut batch = maintenance();
            batch.put(PROGRESS, key, encoded(number));
            self.writer.force_rows(&[(table.id, rows)], &batch)?;
        }
        Ok(())
    }
}
