//! Committing a transaction.
//!
//! Locks are taken in one order, which prevents deadlocks: the gates of all tables, their latches of quotas, keys and values,
//! and their subscribers. Within each of the three, tables are in the order of their ids.

use std::collections::BTreeMap;
use std::collections::hash_map::Entry;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use parking_lot::RwLockReadGuard;
use photondb_base::progress::{Subject, WorkKind};
use photondb_base::{TableId, inline_budget};
use photondb_datum::Datum;
use photondb_storage::{Acknowledgement, Batch, Durability, Engine, Purpose, ReadSet, StorageError};
use rustc_hash::FxHashMap;

use super::{Progress, Quotas, Transaction, Write};
use crate::declarations::TableType;
use crate::error::TableError;
use crate::local::cold::note_writes;
use crate::local::effect::{Effect, Scratch};
use crate::local::expiry::NEVER_DUE;
use crate::local::invariants::check_transaction;
use crate::local::rollup::Touched;
use crate::local::table::{OpenTable, TableState};
use crate::local::unique::{ValueHash, ValueLatches};
use crate::local::write::{Committed, SORTED_ROWS_MIN};
use crate::shards::Tables;

/// The most that an operation adds to its key and its value in a batch.
const OPERATION_BYTES: usize = 16;

/// The net changes of one table.
pub(super) struct TableChanges {
    pub(super) table: Arc<OpenTable>,
    pub(super) state: Arc<TableState>,
    pub(super) effects: Vec<Effect>,
}

impl Transaction {
    /// Stores all changes in one batch, unless something that was read has changed. It does not wait for the log. After
    /// any result, this attempt must not be used again, except to restart it.
    pub fn commit(&self) -> Result<Acknowledgement, TableError> {
        let hooks = self.progress.lock().commit_hooks.clone();
        let committed = self.with_restarted_identities(|| self.commit_documents(None));
        committed.inspect(|_| hooks.iter().for_each(|hook| hook()))
    }

    /// The same for a transaction on a branch, with the batch of its metadata. The caller has paused the served tables
    /// that this changes, and so the commit has a conflict where another one would wait. After an error it can be rebased.
    pub fn commit_with(&self, metadata: Batch) -> Result<Acknowledgement, TableError> {
        let kept = self.progress.lock().clone();
        let committed = self.with_restarted_identities(|| self.commit_documents(Some(metadata)));
        if committed.is_ok() {
            kept.commit_hooks.iter().for_each(|hook| hook());
        }
        committed.inspect_err(|_| *self.progress.lock() = kept)
    }

    fn commit_documents(&self, metadata: Option<Batch>) -> Result<Acknowledgement, TableError> {
        self.check_no_receipt()?;
        self.claim_files()?;
        let Progress { fork, writes, quotas, receipt, .. } = std::mem::take(&mut *self.progress.lock());
        let may_wait = metadata.is_none();
        let mut is_hard =
            metadata.is_some() || writes.iter().any(|write| write.durability == Durability::Hard);
        let mut changes =
            net_changes(writes).filter(|_| !self.has_conflict()).ok_or_else(|| self.conflict())?;

        let mut metadata = metadata;
        if let Some(receipt) = receipt {
            // Without changes, the answer tells what was read, and that must survive a power failure.
            is_hard |= receipt.durability == Durability::Hard || changes.is_empty();
            let new_batch = if changes.is_empty() { Batch::new } else { empty_addition };
            metadata.get_or_insert_with(new_batch).extend(&receipt.batch);
        }
        if changes.is_empty() && metadata.is_none() {
            self.validate_read_only(&fork)?;

            // It takes effect at its snapshot. What it has read there must survive a power failure.
            return Ok(Acknowledgement::of(fork.base().position(), Durability::Hard));
        }

        let locks = self.take_commit_locks()?;
        let subject = changes.first().map_or(Subject::Server, |changes| Subject::Table(changes.table.id));
        let _work = self.shards.tracker().begin(WorkKind::Commit, subject).enter();
        let reads = self.reads_with_homes(&fork)?;
        drop(fork);
        let tables: Vec<Arc<OpenTable>> = changes.iter().map(|changes| Arc::clone(&changes.table)).collect();
        let gates = match &self.closed {
            // A read replica only commits to partitions, whose groups check the versions of the tables.
            _ if self.shards.following.is_some() => Vec::new(),
            None => {
                tables
                    .iter()
                    .filter(|_| may_wait)
                    .try_for_each(|table| self.shards.builder.record_stale(table))?;
                self.enter_gates(&tables)?
            }
            Some(closed) if tables.iter().all(|table| closed.contains(&table.id)) => Vec::new(),
            // Waiting for another gate now would break the order of locks.
            Some(_) => return Err(self.conflict()),
        };
        let frozen = tables.iter().find(|table| table.is_frozen() && self.is_frozen_by_others(table));
        if let Some(frozen) = frozen.cloned().or_else(|| self.fenced_table()) {
            // The transaction that has frozen the table may need the locks.
            drop((gates, locks));
            if self.closed.is_some() {
                self.stopped_by.get_or_init(|| frozen);
            } else if may_wait {
                frozen.wait_until_thawed()?;
            }
            return Err(self.conflict());
        }
        for TableChanges { table, state, .. } in &changes {
            table.check_open()?;
            if !Arc::ptr_eq(state, &table.state()) {
                return Err(self.conflict());
            }
            state.indexes.iter().try_for_each(|index| index.check_writable())?;
        }
        if changes.iter().any(|changes| changes.state.is_recorded()) {
            let recorded: Vec<_> =
                changes.iter().map(|it| (it.state.as_ref(), it.effects.as_slice())).collect();
            self.shards.tables.recorder.record(&recorded, metadata.get_or_insert_with(empty_addition))?;
        }
        for changes in changes.iter().filter(|changes| changes.state.has_indexes_in_root()) {
            changes.add_root_part(metadata.get_or_insert_with(empty_addition), self.shards.engine())?;
        }
        let durability = if is_hard { Durability::Hard } else { Durability::Soft };
        let stored = match self.partitions.used() {
            None => {
                store(self.shards.engine(), &tables, &mut changes, (reads, &quotas), durability, metadata)?
            }
            Some(view) => self.store_with_partitions(view, changes, (reads, &quotas), metadata)?,
        };
        drop((gates, locks));
        for table in &tables {
            self.shards.builder_of(table).keep_up_table(table);
        }
        stored.ok_or_else(|| self.conflict())
    }

    /// Fails if the write has been stored before. The read makes a rival that commits meanwhile cause a conflict.
    fn check_no_receipt(&self) -> Result<(), TableError> {
        let Some(key) = self.progress.lock().receipt.as_ref().map(|receipt| receipt.key.clone()) else {
            return Ok(());
        };
        key.find(self.trees().as_ref())?.map_or(Ok(()), |_| Err(TableError::AlreadyStored))
    }

    fn enter_gates<'a>(
        &self,
        tables: &'a [Arc<OpenTable>],
    ) -> Result<Vec<RwLockReadGuard<'a, ()>>, TableError> {
        // In a cluster, others hold their latches until the followers have answered.
        if !self.shards.engine().is_replicated()
            && let Some(gates) = tables.iter().map(|table| table.gate.try_enter()).collect()
        {
            return Ok(gates);
        }
        inline_budget::before_waiting().map_err(StorageError::from)?;
        pass_gates(tables.iter(), |table| table.gate.enter_unless_paused())
    }
}

/// An addition to a commit that does not keep deletions from using the reserve of a full disk.
pub(super) fn empty_addition() -> Batch {
    let mut batch = Batch::new();
    batch.set_purpose(Purpose::Freeing);
    batch
}

/// Combines the changes of each document, and leaves out those that cancel each other. `None` if the indexes or the hook
/// of a table have changed between two writes.
pub(super) fn net_changes(writes: Vec<Write>) -> Option<Vec<TableChanges>> {
    let changed = combined(writes)?.filter_map(|mut changes| {
        changes.effects.retain(|effect| effect.is_change());
        (!changes.effects.is_empty()).then_some(changes)
    });
    Some(changed.collect())
}

/// The same with the documents that stay as they are.
pub(super) fn combined(writes: Vec<Write>) -> Option<impl Iterator<Item = TableChanges>> {
    let mut tables = BTreeMap::<TableId, (TableChanges, FxHashMap<_, usize>)>::new();
    for Write { table, state, effects, .. } in writes.into_iter().filter(|write| !write.is_dropped) {
        let (changes, positions) = tables.entry(table.id).or_insert_with(|| {
            (TableChanges { table, state: Arc::clone(&state), effects: Vec::new() }, FxHashMap::default())
        });
        if !Arc::ptr_eq(&changes.state, &state) {
            return None;
        }
        if positions.is_empty() {
            // Ascending keys, as in most loads, are all different.
            if changes
                .effects
                .last()
                .into_iter()
                .chain(&effects)
                .is_sorted_by(|left, right| left.key < right.key)
            {
                changes.effects.extend(effects);
                continue;
            }
            positions.extend(changes.effects.iter().map(|effect| effect.key.clone()).zip(0..));
        }
        for effect in effects {
            match positions.entry(effect.key.clone()) {
                Entry::Occupied(known) => changes.effects[*known.get()].extend(effect),
                Entry::Vacant(new) => {
                    new.insert(changes.effects.len());
                    changes.effects.push(effect);
                }
            }
        }
    }
    Some(tables.into_values().map(|(changes, _)| changes))
}

/// Passes the gates of some tables. `pass` fails at a paused one. Then all gates are released until it is resumed,
/// because the pause may be waiting for one of the others. Fails if the statement is cancelled meanwhile.
pub(super) fn pass_gates<'a, G>(
    tables: impl Iterator<Item = &'a Arc<OpenTable>> + Clone,
    pass: impl Fn(&'a OpenTable) -> Option<G>,
) -> Result<Vec<G>, TableError> {
    loop {
        match tables.clone().map(|table| pass(table).ok_or(table)).collect() {
            Ok(guards) => return Ok(guards),
            Err(paused) => paused.gate.wait_until_resumed()?,
        }
    }
}

/// Appends the changes of tables whose gates have been passed, and sends them to the subscribers. `None` after a conflict.
pub(super) fn store(
    engine: &dyn Engine,
    tables: &[Arc<OpenTable>],
    changes: &mut [TableChanges],
    (reads, quotas): (ReadSet, &Quotas),
    durability: Durability,
    metadata: Option<Batch>,
) -> Result<Option<Acknowledgement>, TableError> {
    // A batch that grows is copied each time that it doubles.
    let row_bytes = |effect: &Effect| {
        effect.key.len() + effect.new.as_ref().map_or(0, Datum::packed_bytes) + OPERATION_BYTES
    };
    let mut batch =
        Batch::with_capacity(changes.iter().flat_map(|changes| &changes.effects).map(row_bytes).sum());
    let mut held = Vec::with_capacity(tables.len());
    let mut notes = Vec::with_capacity(tables.len());
    for (table, changes) in tables.iter().zip(&*changes) {
        // The latches exclude other writers that have read one of the documents, values or quotas, and not appended yet.
        let keys = || changes.effects.iter().map(|effect| &effect.key);
        let owners =
            quotas.get(&table.id).map(|owners| table.quota_latches().lock(owners.iter())).transpose()?;
        let latches = table.latches.lock(keys())?;
        let mut claims = Vec::new();
        notes.push(changes.add_to(&mut batch, &mut claims, engine)?);
        let mut values = None;
        if !claims.is_empty() {
            values.insert(ValueLatches::new(table.value_latches())).wait(&claims)?;
        }
        held.push((owners, latches, values));
    }
    let effects = || changes.iter().flat_map(|changes| &changes.effects);
    if effects().all(|effect| effect.new.is_none()) {
        batch.set_purpose(Purpose::Freeing);
    } else if only_moves_to_deleted_rows(changes) || only_updates_file_records(changes) {
        batch.set_purpose(Purpose::Maintaining);
    }
    if effects().count() >= SORTED_ROWS_MIN && !changes.iter().all(TableChanges::are_in_order) {
        batch.sort();
    }
    if let Some(mut metadata) = metadata {
        if !batch.is_empty() && batch.purpose() == Purpose::Adding {
            metadata.set_purpose(Purpose::Adding);
        }
        metadata.extend(&batch);
        batch = metadata;
    }
    if durability == Durability::Hard {
        batch.expect_sync();
    }
    let rows = changes.iter().map(|changes| (changes.state.as_ref(), changes.effects.len()));
    engine.poison().enforce(check_transaction(rows, &batch))?;

    let subscribers: Vec<_> = tables.iter().map(|table| table.listeners.lock()).collect::<Result<_, _>>()?;
    let Some(position) = engine.append_if(batch, reads)? else { return Ok(None) };
    for ((changes, subscribers), committed) in changes.iter_mut().zip(&subscribers).zip(notes) {
        subscribers.deliver(engine, &changes.state, position, std::mem::take(&mut changes.effects));
        committed.note(changes.table.origin.as_ref().unwrap_or(&changes.table));
    }
    Ok(Some(Acknowledgement::of(position, durability)))
}

/// Whether the changes are deletions, and the copies that keep their rows recoverable. Together they hardly add data.
fn only_moves_to_deleted_rows(changes: &[TableChanges]) -> bool {
    let holds_copies = |changes: &&TableChanges| changes.state.table_type() == Some(TableType::DeletedRows);
    let mut originals = changes.iter().filter(|changes| !holds_copies(changes)).peekable();
    originals.peek().is_some()
        && originals.flat_map(|changes| &changes.effects).all(|effect| effect.new.is_none())
}

/// Whether the changes only update records of files. That precedes their removal, so it must work on a full disk.
fn only_updates_file_records(changes: &[TableChanges]) -> bool {
    changes.iter().all(|changes| {
        changes.state.holds_file_records() && changes.effects.iter().all(|effect| effect.old.is_some())
    })
}

impl TableChanges {
    fn are_in_order(&self) -> bool {
        self.state.indexes.is_empty() && self.effects.is_sorted_by(|left, right| left.key < right.key)
    }

    /// Adds the notes for the views and the entries for the rollups of a partitioned table to the root's part of a joint commit.
    fn add_root_part(&self, batch: &mut Batch, engine: &dyn Engine) -> Result<(), TableError> {
        let (mut scratch, mut touched) = (Scratch::default(), Touched::default());
        for effect in &self.effects {
            effect.prepare(&self.state, &mut scratch).map_err(TableError::IndexQuery)?;
            effect.apply_in_root(&self.state, batch, &scratch, &mut touched);
        }
        let number = self.table.window_changes.fetch_add(1, Ordering::Relaxed);
        touched.put(batch, &engine.snapshot(), (engine.applied(), number))
    }

    /// Adds documents, index entries and the notes for views and rollups to a batch, and the new unique values to `claims`.
    fn add_to(
        &self,
        batch: &mut Batch,
        claims: &mut Vec<ValueHash>,
        engine: &dyn Engine,
    ) -> Result<Committed, TableError> {
        let (mut scratch, mut touched) = (Scratch::default(), Touched::default());
        let mut due = NEVER_DUE;
        for effect in &self.effects {
            effect.prepare(&self.state, &mut scratch).map_err(TableError::IndexQuery)?;
            claims.extend_from_slice(&scratch.claims);
            due = due.min(effect.apply(&self.state, batch, &scratch, &mut touched, false));
        }
        self.state.check_room(engine, batch)?;
        if self.table.is_tiered.load(Ordering::Relaxed) {
            note_writes(engine, &self.state, &self.effects, batch)?;
        }
        let changes_windows = !touched.is_empty();
        if changes_windows {
            let number = self.table.window_changes.fetch_add(1, Ordering::Relaxed);
            touched.put(batch, &engine.snapshot(), (engine.applied(), number))?;
        }
        Ok(Committed { rows: self.effects.len() as u64, due, changes_windows })
    }
}
