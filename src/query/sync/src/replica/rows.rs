//! The rows of a replica: their digests, staging them, and merging the outbox into them.

use std::collections::{BTreeMap, BTreeSet};

use photondb_datum::{Datum, packed};
use photondb_storage::{Batch, KeyRange, Snapshot};
use photondb_table::TableError;

use super::pending::Pending;
use super::records::{
    BASE, Entry, OwnShape, Progress, REJECTED, STAGED, STATE, damaged, decode_row, encode_row, row_key,
    row_of_key, scan,
};
use super::{Replica, Result, SyncError, inserts};
use crate::columns::stored_row;
use crate::digest::{Digests, HASH_DIGITS, KEY_HASHES};
use crate::facts::TableFacts;
use crate::limits::{BUCKET_ROWS, CHECKPOINT_BYTES_MAX};
use crate::local::{RowId, RowUpdate};
use crate::message::{FollowedShape, Rows, SentRow, number};
use crate::mutation::{Answer, ENVELOPE_BYTES, OUTBOX, RowWrite};

/// Maximum number of operations in a batch that takes rows out of a shape.
const REMOVALS_MAX: usize = 20_000;

/// New versions of rows from the server. `None` for a row that no shape has.
pub(super) type Received = BTreeMap<RowId, Option<Datum>>;

impl Replica {
    /// The shapes with their digests. Buckets grow as far as the size of a message requires.
    pub(super) fn digests(&self) -> Result<Vec<FollowedShape>> {
        let shapes = &self.settings.shapes;
        let snapshot = self.engine.snapshot();
        let entries = || {
            self.settings.tables.keys().flat_map(|table| Entry::within(snapshot.as_ref(), table, KEY_HASHES))
        };
        let mut counts = BTreeMap::<u32, usize>::new();
        for entry in entries() {
            for id in entry?.shapes {
                *counts.entry(id).or_default() += 1;
            }
        }
        // Escaping can double the length of a query.
        let other_bytes: usize = shapes.iter().map(|own| 2 * own.shape.query.len() + ENVELOPE_BYTES).sum();
        let buckets_max = (self.settings.limits.bytes_max.saturating_sub(other_bytes) / HASH_DIGITS).max(1);
        let bucket_rows = counts.values().sum::<usize>().div_ceil(buckets_max).max(BUCKET_ROWS);
        let mut digests: BTreeMap<_, _> =
            counts.into_iter().map(|(id, rows)| (id, Digests::new(rows.div_ceil(bucket_rows)))).collect();
        for entry in entries() {
            let Entry { key_hash, hash, shapes, .. } = entry?;
            for id in shapes {
                digests.entry(id).and_modify(|digests| digests.toggle(key_hash, hash));
            }
        }
        let followed = |own: &OwnShape| FollowedShape {
            query: own.shape.query.clone(),
            digests: digests.remove(&own.id).unwrap_or_else(|| Digests::new(1)),
        };
        Ok(shapes.iter().map(followed).collect())
    }

    /// Keeps rows of a shape until the next checkpoint.
    pub(super) fn stage(&self, own: &OwnShape, Rows { ranges, rows, removed, .. }: Rows) -> Result<()> {
        let table = &own.shape.table;
        let facts = self.settings.tables.get(table).ok_or_else(damaged)?;
        let snapshot = self.engine.snapshot();
        let entry_of = |key_hash, key: Option<Datum>| {
            let row = key.and_then(|key| RowId::new(table, &key).ok()).ok_or(SyncError::Protocol)?;
            Ok(Entry::load(snapshot.as_ref(), row, key_hash)?)
        };
        let mut batch = Batch::new();
        let mut present = BTreeSet::new();
        for SentRow { key_hash, hash, document } in rows {
            let mut entry = entry_of(key_hash, document.get(&facts.primary_key))?;
            if entry.hash != hash || entry.shapes.is_empty() {
                batch.put(STATE, row_key(STAGED, &entry.row), packed::encode(&document));
            }
            entry.hash = hash;
            entry.shapes.retain(|id| *id != own.id);
            entry.shapes.push(own.id);
            entry.store(&mut batch);
            present.insert(entry.row.key);
        }
        let listed = removed.into_iter().map(|(key_hash, key)| entry_of(key_hash, Some(key)));
        let in_ranges = ranges.into_iter().flat_map(|range| Entry::within(snapshot.as_ref(), table, range));
        for entry in listed.chain(in_ranges.map(|entry| entry.map_err(SyncError::from))) {
            let mut entry = entry?;
            if !present.contains(&entry.row.key) && entry.leave(own.id, &mut batch) {
                batch.put(STATE, row_key(STAGED, &entry.row), encode_row(None));
            }
            if batch.len() >= REMOVALS_MAX {
                self.engine.append(std::mem::take(&mut batch))?;
            }
        }
        drop(snapshot);
        Ok(self.engine.commit(batch).map(drop)?)
    }

    /// Takes all rows out of a shape at once, without a checkpoint. Returns whether it had any.
    pub(super) fn empty(&mut self, own: &OwnShape) -> Result<bool> {
        let mut entries =
            Entry::within(self.engine.snapshot().as_ref(), &own.shape.table, KEY_HASHES).peekable();
        let mut had_rows = false;
        while entries.peek().is_some() {
            let mut batch = Batch::new();
            let mut gone = Received::new();
            while let Some(mut entry) = entries.next_if(|_| batch.len() < REMOVALS_MAX).transpose()? {
                if entry.leave(own.id, &mut batch) {
                    gone.insert(entry.row, None);
                }
            }
            had_rows |= !batch.is_empty();
            self.rebase(gone, 0, batch)?;
        }
        Ok(had_rows)
    }

    /// Applies the staged rows, and removes the answered mutations.
    pub(super) fn apply_checkpoint(&mut self, answers: &[Answer], now_ms: u64) -> Result<()> {
        let progress = Progress {
            sent: self.progress.sent.saturating_sub(answers.len()),
            answered: self.progress.answered + answers.len() as u64,
            synced_at_ms: now_ms,
            ..self.progress
        };
        let mut batch = Batch::new();
        progress.store(&mut batch);
        let mut received = self.staged_part()?;
        for (order, (queued, answer)) in
            (self.progress.answered..).zip(self.pending.queue.iter().zip(answers))
        {
            batch.delete(OUTBOX, &queued.key);
            if let Err(rejection) = answer {
                let record = Datum::array([number(order), queued.mutation.describe(), rejection.describe()]);
                batch.put(STATE, rejected_key(queued.mutation.id), packed::encode(&record));
            }
            // Their rows belong into the first part, or the writes would disappear for a moment.
            for row in &queued.rows {
                if let Some(staged) = self.engine.snapshot().get(STATE, &row_key(STAGED, row))? {
                    received.insert(row.clone(), decode_row(staged)?);
                }
            }
        }
        self.rebase(received, answers.len(), batch)?;
        self.progress = progress;
        while let Some(rest) = Some(self.staged_part()?).filter(|rest| !rest.is_empty()) {
            self.rebase(rest, 0, Batch::new())?;
        }
        Ok(())
    }

    /// As many staged rows as one commit applies.
    fn staged_part(&self) -> Result<Received> {
        let mut received = Received::new();
        let mut bytes = 0;
        for record in scan(self.engine.snapshot().as_ref(), KeyRange::prefix(vec![STAGED])) {
            let (key, value) = record?;
            bytes += key.len() + value.len();
            received.insert(row_of_key(&key).ok_or_else(damaged)?, decode_row(value)?);
            if bytes >= CHECKPOINT_BYTES_MAX {
                break;
            }
        }
        Ok(received)
    }

    /// Commits a batch together with new versions from the server, which contain the first `answered` mutations. The other
    /// mutations are merged into them.
    pub(super) fn rebase(&mut self, received: Received, answered: usize, mut batch: Batch) -> Result<()> {
        let Self { engine, tables, pending, settings, .. } = self;
        for row in received.keys() {
            batch.delete(STATE, row_key(STAGED, row));
        }
        tables.update(&mut || {
            let snapshot = engine.snapshot();
            pending.refresh(snapshot.as_ref())?;
            for queued in pending.queue.iter().take(answered) {
                inserts::forget(snapshot.as_ref(), queued, &mut batch)?;
            }
            let update = RowUpdate { rows: Vec::new(), batch: std::mem::take(&mut batch) };
            let mut rebase = Rebase { snapshot: snapshot.as_ref(), pending, answered, update };
            let written = pending.queue.iter().take(answered).flat_map(|queued| &queued.rows);
            for row in received.keys().chain(written).collect::<BTreeSet<_>>() {
                rebase.row(row, received.get(row), settings.tables.get(&row.table).ok_or_else(damaged)?)?;
            }
            Ok(rebase.update)
        })?;
        pending.remove_first(answered);
        Ok(())
    }
}

pub(super) fn rejected_key(id: u128) -> Vec<u8> {
    [&[REJECTED][..], &id.to_be_bytes()].concat()
}

struct Rebase<'a> {
    snapshot: &'a dyn Snapshot,
    pending: &'a Pending,
    answered: usize,
    update: RowUpdate,
}

impl Rebase<'_> {
    fn row(
        &mut self,
        row: &RowId,
        received: Option<&Option<Datum>>,
        facts: &TableFacts,
    ) -> std::result::Result<(), TableError> {
        let mut writes = self.pending.writes_of(row).peekable();
        let Some(&(first_position, first)) = writes.peek() else {
            self.update.rows.push((row.clone(), received.cloned().flatten()));
            return Ok(());
        };
        let base_key = row_key(BASE, row);
        // Until a base is stored, the first write has changed the server's own version.
        let former =
            self.snapshot.get(STATE, &base_key)?.map_or_else(|| Ok(first.old.clone()), decode_row)?;
        let base = received.unwrap_or(&former).clone();
        // A write that the server will reject has no effect.
        let merge = |current: Option<Datum>, (_, write): (usize, &RowWrite)| {
            // A sum may need rounding. The key stays as it is, because the row is stored under it.
            let columns = facts.columns.iter().filter(|column| column.name != facts.primary_key);
            match write.apply(current.as_ref(), &facts.merge, &facts.columns) {
                Ok(merged) if write.has_primary_key(&facts.primary_key) => {
                    merged.map(|row| stored_row(&row, columns))
                }
                _ => current,
            }
        };
        let answered = std::iter::from_fn(|| writes.next_if(|(position, _)| *position < self.answered));
        let expected = answered.fold(former, merge);
        if writes.peek().is_none() {
            self.update.batch.delete(STATE, base_key);
        } else {
            self.update.batch.put(STATE, base_key, encode_row(base.as_ref()));
            // Otherwise, many writes of one row would be merged again after each push.
            if first_position < self.answered && expected == base {
                return Ok(());
            }
        }
        self.update.rows.push((row.clone(), writes.fold(base, merge)));
        Ok(())
    }
}
