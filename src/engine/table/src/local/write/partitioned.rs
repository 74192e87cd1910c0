//! Writes to partitioned tables, outside of transactions.
//!
//! The rows are divided by their groups. A part with a byte form is evaluated by its group's leader. Any other is evaluated
//! here, in a transaction of its own.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use bytes::Bytes;
use photondb_base::{GroupId, inline_budget};
use photondb_datum::Datum;
use photondb_storage::{Acknowledgement, Durability, KeyRange, LogPosition, StorageError};

use super::foreign_keys::halves;
use super::{Task, TaskKind, Writer, insert_key};
use crate::forwarded::try_forward;
use crate::limits::{WRITE_CHUNK_BYTES_MAX, WRITE_CHUNK_ROWS_MAX};
use crate::local::declared::visit_all;
use crate::local::effect::Effect;
use crate::local::partitioned::{REROUTE_PAUSE, not_leading};
use crate::local::table::{OpenTable, TableState};
use crate::local::{LocalShards, Precedence, Transaction, keys};
use crate::{
    Budget, ChangePair, Column, Conflict, DatumRange, Flow, PartSummary, PartitionedTable, PendingWrite,
    Quota, ReadOp, RefusedRow, ReturnChanges, RivalScope, Shards, Source, TableError, Verb, WriteKind,
    WriteOp, WriteSummary, byte_form,
};

type Result<T> = std::result::Result<T, TableError>;

/// The positions of some rows in their chunk, and what has become of them.
type Part = (Vec<usize>, Result<PartSummary>);

impl TableState {
    /// Whether a write may use other groups, or the identities, change logs, views and rollups of the root.
    pub(crate) fn needs_root_leader(&self, op: &WriteOp) -> bool {
        self.layout.partitions.is_none()
            || op.rules.as_ref().is_some_and(|rules| rules.quota().is_some())
            || self.reaches_beyond_group(&op.kind, |_| true)
    }

    /// Whether it is partitioned, and its commits leave notes or entries in the root.
    pub(crate) fn has_indexes_in_root(&self) -> bool {
        self.layout.partitions.is_some() && self.indexes.iter().any(|index| index.stays_in_root())
    }

    fn reaches_beyond_group(&self, kind: &WriteKind, lacks: impl Fn(&Column) -> bool) -> bool {
        if self.has_indexes_in_root() {
            return true;
        }

        // The root has the change log, so that it has one order, and stays where it is when the table moves.
        let is_deletion = matches!(kind, WriteKind::Replace { verb: Verb::Delete, .. });
        if self.layout.change_log.is_some() || !is_deletion && self.rival_scope() == RivalScope::AllGroups {
            return true;
        }

        let Some(declared) = &self.declarations else { return false };
        let may_add = !matches!(kind, WriteKind::Replace { verb: Verb::Update | Verb::Delete, .. });
        let mut columns = declared.layout.in_force().flat_map(|declarations| &declarations.columns);
        declared.has_triggers
            || declared.has_sql_constraints
            || declared.concerns_foreign_keys(kind)
            || self.may_keep_rows_of(kind)
            || may_add && columns.any(|column| column.is_identity() && lacks(column))
    }
}

impl Writer<'_> {
    #[cold]
    pub(super) fn chunk_in_partitions(&mut self, tasks: &[Task<'_>]) -> Result<()> {
        if let [task] = tasks
            && try_forward(|| self.forwarded(task))
        {
            return Ok(());
        }

        inline_budget::before_waiting().map_err(StorageError::from)?;
        let shards = self.shards.ok_or(TableError::ReadOnly)?;
        let _work = self.track();
        let mut changes = BTreeMap::new();
        let mut refusals = BTreeMap::<usize, RefusedRow>::new();
        let mut left = Vec::new();
        for (position, task) in tasks.iter().enumerate() {
            let Err(error) = &task.key else {
                left.push(position);
                continue;
            };
            self.summary.errors += 1;
            if self.op.return_changes != ReturnChanges::No {
                changes.insert(
                    position,
                    ChangePair { old: Datum::Null, new: Datum::Null, error: Some(error.message.clone()) },
                );
            }
        }
        while !left.is_empty() {
            let mut failures = Vec::new();
            for (positions, result) in self.write_parts(shards, tasks, std::mem::take(&mut left))? {
                match result {
                    Ok(PartSummary { mut summary, changed, first_refused, interruption }) => {
                        changes.extend(
                            changed
                                .into_iter()
                                .filter_map(|row| positions.get(row).copied())
                                .zip(summary.changes.drain(..)),
                        );
                        refusals.extend(
                            first_refused.and_then(|row| positions.get(row).copied()).zip(summary.refusal()),
                        );
                        failures.extend(interruption.map(TableError::unavailable));
                        self.add_part(summary);
                    }
                    Err(TableError::Moved) => left.extend(positions),
                    Err(error) => failures.push(error),
                }
            }
            failures.into_iter().max_by_key(TableError::is_outcome_unknown).map_or(Ok(()), Err)?;
            if !left.is_empty() {
                left.sort_unstable();
                TableError::check_cancelled()?;
                std::thread::sleep(REROUTE_PAUSE);
                // On a read replica, this loads the metadata.
                drop(shards.context.snapshot());
            }
        }
        refusals.values().for_each(|refusal| self.summary.note_refusal(refusal));
        changes.into_values().try_for_each(|pair| self.report_change(pair))
    }

    /// Asks the groups about the unique values of all inserted rows at once. Values that defaults or hooks change are asked for
    /// again when their row is written.
    pub(super) fn fetch_rivals_ahead(
        &self,
        transaction: &Transaction,
        state: &TableState,
        tasks: &[Task<'_>],
    ) -> Result<()> {
        let as_given = |task: &Task<'_>| match (&task.key, &task.kind) {
            (Ok(key), TaskKind::Insert(document, _)) if document.is_plain_object() => {
                Some(Effect { key: key.clone(), old: None, new: Some(Datum::clone(document)), origin: None })
            }
            _ => None,
        };
        if !state.has_unique() {
            return Ok(());
        }
        transaction.fetch_rivals(self.table, state, &tasks.iter().filter_map(as_given).collect::<Vec<_>>())
    }

    /// The write of one row, if its group can evaluate it and only the counts of its result are needed.
    fn forwarded(&self, task: &Task<'_>) -> Option<PendingWrite> {
        let shards = self.shards?;
        let state = self.table.state();
        if self.op.return_changes != ReturnChanges::No
            || self.table.is_frozen()
            || self.table.check_open().is_err()
            || state.needs_root_leader(self.op)
        {
            return None;
        }

        let partitioned = state.partitioned()?;
        let group = partitioned.layout.group_of(task.key.as_ref().ok()?);
        let op = self.encode_part(&state, std::slice::from_ref(task))?;
        let write = shards.partitions().ok()?.forward(&partitioned, group, op);

        let table = Arc::clone(self.table);
        let applied = self.engine.applied();
        let record = Box::new(move |summary: &mut WriteSummary| {
            count_rows(&table, summary);
            acknowledge_at(applied, summary);
        });
        Some(PendingWrite { write, record })
    }

    fn add_part(&mut self, mut summary: WriteSummary) {
        acknowledge_at(self.engine.applied(), &mut summary);
        self.summary.absorb(WriteSummary { first_error: None, first_violation: None, ..summary });
    }

    /// Writes the rows at some positions, according to the current layout.
    fn write_parts(
        &self,
        shards: &LocalShards,
        tasks: &[Task<'_>],
        positions: Vec<usize>,
    ) -> Result<Vec<Part>> {
        if self.reshapes.is_none() {
            self.table.wait_until_thawed()?;
        }
        self.table.check_open()?;
        let state = self.table.state();
        if shards.following.is_some() && state.needs_root_leader(self.op) {
            return Err(not_leading());
        }
        let mut by_group = BTreeMap::<GroupId, Vec<usize>>::new();
        for position in positions {
            let group = state
                .layout
                .partitions
                .zip(tasks[position].key.as_ref().ok())
                .map_or(GroupId::default(), |(layout, key)| layout.group_of(key));
            by_group.entry(group).or_default().push(position);
        }
        let rows = |positions: &[usize]| {
            positions.iter().map(|position| tasks[*position].clone()).collect::<Vec<_>>()
        };
        let encode = |(group, positions): (&GroupId, &Vec<usize>)| {
            Some((*group, self.encode_part(&state, &rows(positions))?))
        };
        if let Some(table) = state.partitioned()
            && let Some(encoded) = by_group.iter().map(encode).collect()
        {
            return Ok(by_group.into_values().zip(self.send_parts(shards, &table, encoded)?).collect());
        }
        let mut parts = Vec::new();
        let mut waiting: Vec<_> = by_group.into_values().collect();
        if state.reaches_beyond_group(&self.op.kind, |_| false) {
            // The rows may refer to each other.
            waiting = vec![waiting.concat()];
            waiting[0].sort_unstable();
        }
        while let Some(positions) = waiting.pop() {
            match self.evaluate_part(shards, &rows(&positions)) {
                Err(TableError::Limit { .. }) if positions.len() > 1 => {
                    waiting.extend(halves(&positions).into_iter().rev().map(<[_]>::to_vec))
                }
                result @ (Ok(_) | Err(TableError::Moved)) => parts.push((positions, result)),
                failed => {
                    parts.push((positions, failed));
                    break;
                }
            }
        }
        Ok(parts)
    }

    fn send_parts(
        &self,
        shards: &LocalShards,
        table: &PartitionedTable,
        encoded: Vec<(GroupId, Bytes)>,
    ) -> Result<Vec<Result<PartSummary>>> {
        let results = shards.partitions()?.write(table, encoded);
        for PartSummary { summary, .. } in results.iter().flatten() {
            count_rows(self.table, summary);
        }
        Ok(results)
    }

    /// The write of some rows in its byte form, if their group can evaluate it.
    fn encode_part(&self, state: &TableState, tasks: &[Task<'_>]) -> Option<Bytes> {
        let revision = state.layout.declarations.as_ref().map(|declared| declared.revision);
        // The revision has no other effect on new rows, and the group checks the version of the table.
        let is_plain_insert = matches!(self.op.kind, WriteKind::Insert { conflict: Conflict::Error, .. })
            && self.op.revision == revision;

        // A transaction with definitions has fenced its tables, and only its commits pass that.
        if self.reshapes.is_some()
            || self.shards.is_some_and(|shards| shards.branch.is_some())
            || self.op.rules.is_some()
            || self.op.revision.is_some() && !is_plain_insert
            || state.reaches_beyond_group(&self.op.kind, |column| column.name != state.layout.primary_key)
        {
            return None;
        }
        let kind = match &self.op.kind {
            WriteKind::Insert { conflict, .. } => {
                let document = |task: &Task<'_>| match task.kind {
                    TaskKind::Insert(document, own)
                        if std::mem::discriminant(own) == std::mem::discriminant(conflict) =>
                    {
                        Some(document.clone())
                    }
                    _ => None,
                };
                WriteKind::Insert {
                    documents: tasks.iter().map(document).collect::<Option<_>>()?,
                    conflict: conflict.clone(),
                }
            }
            WriteKind::Replace { function, verb, .. } => WriteKind::Replace {
                keys: tasks.iter().map(|task| task.key_datum.clone()).collect(),
                function: Arc::clone(function),
                verb: *verb,
            },
        };
        let own_checks = self.op.own_checks.clone();
        byte_form::encode(&WriteOp { kind, rules: None, revision: None, own_checks, load: None, ..*self.op })
            .map(Bytes::from)
    }

    /// Writes some rows in a transaction, and repeats it after a conflict.
    fn evaluate_part(&self, shards: &LocalShards, tasks: &[Task<'_>]) -> Result<PartSummary> {
        // The tasks have the rows.
        let kind = match &self.op.kind {
            WriteKind::Insert { conflict, .. } => {
                WriteKind::Insert { documents: Vec::new(), conflict: conflict.clone() }
            }
            WriteKind::Replace { function, verb, .. } => {
                WriteKind::Replace { keys: Vec::new(), function: Arc::clone(function), verb: *verb }
            }
        };
        let op = WriteOp {
            kind,
            return_changes: ReturnChanges::Always,
            rules: self.op.rules.clone(),
            own_checks: self.op.own_checks.clone(),
            load: None,
            ..*self.op
        };
        let writer = || Writer {
            reshapes: self.reshapes,
            are_foreign_keys_enforced: true,
            ..Writer::new(self.engine, self.table, &op)
        };
        let attempt = |transaction: &Transaction| -> Result<PartSummary> {
            transaction.table(self.table.id)?;
            let mut summary = if self.are_foreign_keys_enforced {
                let mut on_fork = Writer { transaction: Some(transaction), ..writer() };
                on_fork.chunk(tasks)?;
                on_fork.summary
            } else {
                writer().enforced_rows(transaction, tasks)?
            };
            let has_changes = transaction.changes() > 0;
            let acknowledgement = transaction.commit()?;
            if has_changes {
                summary.acknowledgement = acknowledgement;
            }
            Ok(PartSummary::new(summary, self.op.return_changes))
        };
        let first = Transaction::of_one_write(Arc::new(shards.share()), self.reshapes.is_some());
        Arc::new(first).repeat(Precedence::AfterConflicts, |transaction, _| attempt(transaction).into())?
    }
}

fn count_rows(table: &OpenTable, summary: &WriteSummary) {
    table.rows_written.fetch_add(summary.inserted + summary.replaced + summary.deleted, Ordering::Relaxed);
}

/// The rows of a group's summary are durable. Instead of its position, one of the local log shows that the query has written.
fn acknowledge_at(local: LogPosition, summary: &mut WriteSummary) {
    if summary.acknowledgement != Acknowledgement::default() {
        summary.acknowledgement = Acknowledgement::of(local, Durability::Soft);
    }
}

/// Number of rows of a quota's owner among those of a read. It may be too high if `added_max` more rows fit anyway.
pub(super) fn owned_rows(
    transaction: &Transaction,
    state: &TableState,
    op: ReadOp,
    quota: &dyn Quota,
    added_max: usize,
) -> Result<u64> {
    let at_most = transaction.count_stored(&op)? + transaction.changes() as u64;
    if at_most.saturating_add(added_max as u64) <= quota.rows_max() {
        return Ok(at_most);
    }
    let mut keys = BTreeSet::new();
    visit_all(transaction as &dyn Shards, op, Budget::default().rows_max, |row| {
        keys.extend(insert_key(&row, state).ok().filter(|_| quota.counts(&row)).map(|(_, key)| key));
        Ok(Flow::Continue)
    })?;
    Ok(keys.len() as u64)
}

/// The first keys after the start of a range, as many as suit one batch.
pub(super) fn next_keys(shards: &LocalShards, table: &OpenTable, range: KeyRange) -> Result<Vec<Bytes>> {
    let left = range.start.map(|key| keys::decode(&key).unwrap_or(Datum::MaxVal));
    let op = ReadOp::new(table.id, Source::Primary(DatumRange::new(left, Bound::Unbounded)));
    let state = table.state();
    let mut keys = Vec::new();
    let mut bytes = 0;
    visit_all(shards, op, WRITE_CHUNK_ROWS_MAX, |row| {
        bytes += row.packed_bytes();
        keys.extend(insert_key(&row, &state).ok().map(|(_, key)| key));
        Ok(if keys.len() < WRITE_CHUNK_ROWS_MAX && bytes < WRITE_CHUNK_BYTES_MAX {
            Flow::Continue
        } else {
            Flow::Stop
        })
    })?;
    Ok(keys)
}
