//! Changing the fields of all documents of a table, in place. Feeds, indexes and views see ordinary updates.
//!
//! A cold document stays in its file. Its stub gets the number of the reshaping, which reads apply.

use std::ops::Bound;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use bytes::Bytes;
use photondb_datum::{Datum, FieldChange, Reshaping, Text, packed};
use photondb_storage::cold::{is_cold, reshaped};
use photondb_storage::stub::{Fetcher, value_bytes};
use photondb_storage::{Batch, Direction, Durability, KeyRange, Purpose, Snapshot, StorageError};
use rustc_hash::FxHashMap;

use super::{Committed, Task, TaskKind, Writer};
use crate::change::CloseReason;
use crate::cold::Ledger;
use crate::cold::ledger::Kind;
use crate::error::{RowError, TableError};
use crate::function::WriteFunction;
use crate::limits::{WRITE_CHUNK_BYTES_MAX, WRITE_CHUNK_ROWS_MAX};
use crate::local::LocalShards;
use crate::local::effect::Effect;
use crate::local::expiry::NEVER_DUE;
use crate::local::rollup::Touched;
use crate::local::table::{OpenIndex, OpenTable, TableState};
use crate::local::transaction::Transaction;
use crate::shards::ComputedFields;
use crate::violation::RefusedRow;
use crate::write::{ReturnChanges, Skip, Verb, WriteKind, WriteOp};

/// Changes one document.
struct RowChange {
    reshaping: Arc<Reshaping>,
    computed: Vec<(Text, Datum)>,
}

impl WriteFunction for RowChange {
    fn new_row(&self, old: &Datum) -> Result<Datum, RowError> {
        let Some(old) = old.as_object() else { return Ok(old.clone()) };
        let computed = self.computed.iter().cloned();
        Ok(Datum::Object(
            computed.fold(self.reshaping.apply(old.clone()), |row, (name, value)| row.with(name, value)),
        ))
    }
}

/// One pass over a table.
struct Pass<'a> {
    shards: &'a LocalShards,
    /// The transaction whose own documents are changed instead of the stored ones.
    transaction: Option<&'a Transaction>,
    table: &'a Arc<OpenTable>,
    reshaping: Arc<Reshaping>,
    /// Its number in the ledger, from the first cold document on.
    number: Option<u32>,
    purpose: Purpose,
}

/// See [`Tables::reshape`](crate::Tables::reshape).
pub(crate) fn reshape_documents(
    shards: &LocalShards,
    table: &Arc<OpenTable>,
    reshaping: Reshaping,
    mut computed: Option<ComputedFields<'_>>,
) -> Result<Option<RefusedRow>, TableError> {
    let only_removes = reshaping.0.iter().all(|change| matches!(change, FieldChange::Remove(_)));
    // A change that has filled the disk must be undone nevertheless.
    let purpose = if only_removes && computed.is_none() { Purpose::Freeing } else { Purpose::Adding };
    let mut pass =
        Pass { shards, transaction: None, table, reshaping: Arc::new(reshaping), number: None, purpose };
    shards.builder.record_stale(table)?;
    let mut rest = KeyRange::all();
    loop {
        TableError::check_cancelled()?;
        let keys = pass.next_keys(rest.clone())?;
        let Some(last) = keys.last() else { return Ok(None) };
        rest.start = Bound::Excluded(last.clone());
        // A flush can make a document cold at any time. Then the write brings it back.
        let written = if computed.is_some() { keys } else { pass.change_stubs(keys)? };
        let mut functions = Vec::with_capacity(written.len());
        for _ in &written {
            let computed = match computed.as_mut().map(|compute| compute()) {
                Some(None) => return Err(TableError::Cancelled),
                values => values.flatten().unwrap_or_default(),
            };
            functions.push(Arc::new(RowChange { reshaping: Arc::clone(&pass.reshaping), computed }) as _);
        }
        if !written.is_empty()
            && let Some(refusal) = pass.write(written, &functions)?
        {
            return Ok(Some(refusal));
        }
    }
}

/// Changes the documents with some keys on the fork of a transaction.
pub(crate) fn reshape_on_fork(
    transaction: &Transaction,
    table: &Arc<OpenTable>,
    reshaping: Reshaping,
    keys: &[Bytes],
) -> Result<Option<RefusedRow>, TableError> {
    let reshaping = Arc::new(reshaping);
    let function: Arc<dyn WriteFunction> =
        Arc::new(RowChange { reshaping: Arc::clone(&reshaping), computed: Vec::new() });
    let shards = transaction.shards();
    let pass = Pass {
        shards,
        transaction: Some(transaction),
        table,
        reshaping,
        number: None,
        purpose: Purpose::Adding,
    };
    for keys in keys.chunks(WRITE_CHUNK_ROWS_MAX) {
        if let Some(refusal) = pass.write(keys.to_vec(), &vec![Arc::clone(&function); keys.len()])? {
            return Ok(Some(refusal));
        }
    }
    Ok(None)
}

impl Pass<'_> {
    /// The first keys of a range, as many as suit one batch.
    fn next_keys(&self, range: KeyRange) -> Result<Vec<Bytes>, TableError> {
        if self.table.is_partitioned() {
            return super::partitioned::next_keys(self.shards, self.table, range);
        }
        let tree = self.table.state().layout.tree;
        let mut cursor = self.shards.engine().snapshot().range(tree, range, Direction::Forward);
        let mut keys = Vec::new();
        let mut bytes = 0;
        while keys.len() < WRITE_CHUNK_ROWS_MAX
            && bytes < WRITE_CHUNK_BYTES_MAX
            && let Some((key, stored)) = cursor.next()?
        {
            bytes += value_bytes(&stored);
            keys.push(Bytes::copy_from_slice(&key));
        }
        self.table.check_open()?;
        Ok(keys)
    }

    /// Writes each document with its function.
    fn write(
        &self,
        keys: Vec<Bytes>,
        functions: &[Arc<dyn WriteFunction>],
    ) -> Result<Option<RefusedRow>, TableError> {
        let op = WriteOp {
            table: self.table.id,
            kind: WriteKind::Replace {
                keys: Vec::new(),
                function: Arc::clone(&functions[0]),
                verb: Verb::Update,
            },
            // The command that ends the change follows in the same log.
            durability: Some(Durability::Soft),
            return_changes: ReturnChanges::No,
            skip: Skip::HookAndTriggers,
            now_seconds: 0.0,
            rules: None,
            revision: None,
            own_checks: None,
            load: None,
        };
        let tasks: Vec<_> = keys
            .into_iter()
            .zip(functions)
            .map(|(key, function)| Task {
                key: Ok(key),
                key_datum: Datum::Null,
                kind: TaskKind::Replace(function, Verb::Update),
            })
            .collect();
        let mut writer = Writer {
            reshapes: Some(self.purpose),
            shards: Some(self.shards),
            transaction: self.transaction,
            are_foreign_keys_enforced: true,
            ..Writer::new(self.shards.engine(), self.table, &op)
        };
        writer.chunk(&tasks)?;
        self.shards.builder_of(self.table).keep_up_table(self.table);
        Ok(writer.summary.refusal())
    }

    /// Changes the stubs of the cold documents among some keys. Returns the keys of those that have to be written.
    fn change_stubs(&mut self, keys: Vec<Bytes>) -> Result<Vec<Bytes>, TableError> {
        let table = self.table;
        if !table.is_tiered.load(Ordering::Relaxed) {
            return Ok(keys);
        }
        let engine = self.shards.engine();
        let _shared = table.gate.enter();
        let _latches = table.latches.lock(keys.iter())?;
        table.check_open()?;
        let state = table.state();
        let snapshot = engine.snapshot();
        let mut lookup = snapshot.lookup(state.layout.tree);
        let mut stubs = Vec::new();
        let mut written = Vec::new();
        for key in &keys {
            match lookup.get(key)?.filter(|stored| is_cold(stored)) {
                Some(stub) => stubs.push((key.clone(), stub)),
                None => written.push(key.clone()),
            }
        }
        let mut effects = FxHashMap::default();
        if state.is_recorded() || self.may_change_entries(&state) {
            effects = self.effects(snapshot.as_ref(), &state, &stubs)?;
            let changes_entries = |(key, _): &mut (Bytes, Bytes)| {
                effects.get(key).is_some_and(|effect| changes_entries(&state, effect))
            };
            written.extend(stubs.extract_if(.., changes_entries).map(|(key, _)| key));
        }
        if !stubs.is_empty() {
            self.store_stubs(&snapshot, &state, &stubs, effects)?;
        }
        Ok(written)
    }

    fn may_change_entries(&self, state: &TableState) -> bool {
        let mut functions = state.indexes.iter().filter_map(|index| Some(&index.definition().ok()?.function));
        functions.any(|function| self.reshaping.0.iter().any(|change| function.may_read(change.target())))
    }

    /// Reads cold documents, and returns the changes of those that change.
    fn effects(
        &self,
        snapshot: &dyn Snapshot,
        state: &TableState,
        stubs: &[(Bytes, Bytes)],
    ) -> Result<FxHashMap<Bytes, Effect>, TableError> {
        let mut fetcher = Fetcher::default();
        let mut effects = FxHashMap::default();
        for (position, (key, stub)) in stubs.iter().enumerate() {
            let upcoming =
                |count| Ok(stubs[position..].iter().take(count).map(|(key, _)| key.clone()).collect());
            let old = fetcher.resolve(snapshot, state.layout.tree, key, stub.clone(), &upcoming)?;
            if let Some(new) = self.reshaping.apply_packed(old.clone()).filter(|new| *new != old) {
                let old = Some(packed::decode(old)?);
                effects.insert(
                    key.clone(),
                    Effect { key: key.clone(), old, new: Some(packed::decode(new)?), origin: None },
                );
            }
        }
        Ok(effects)
    }

    /// Commits changed stubs. Their documents are only read for subscribers, unless `effects` has them.
    fn store_stubs(
        &mut self,
        snapshot: &Arc<dyn Snapshot>,
        state: &TableState,
        stubs: &[(Bytes, Bytes)],
        mut effects: FxHashMap<Bytes, Effect>,
    ) -> Result<(), TableError> {
        let table = self.table;
        let engine = self.shards.engine();
        let mut batch = self.batch_with_reshaping(Ledger(state.layout.tree))?;
        let mut touched = Touched::default();
        for (key, stub) in stubs {
            batch.put(state.layout.tree, key, reshaped(stub, self.number.unwrap_or_default()));
            for index in state.indexes.iter().filter(|index| index.has_view_notes) {
                touched.note_document(index, key);
            }
        }
        let changes_windows = !touched.is_empty();
        if changes_windows {
            let number = table.window_changes.fetch_add(1, Ordering::Relaxed);
            touched.put(&mut batch, snapshot, (engine.applied(), number))?;
        }
        // No subscriber may be added between this decision and the commit.
        let listeners = table.listeners.lock()?;
        let mut is_incomplete = false;
        if listeners.has_any() && effects.is_empty() {
            match self.effects(snapshot.as_ref(), state, stubs) {
                Err(TableError::Storage(StorageError::Cold(_))) => is_incomplete = true,
                read => effects = read?,
            }
        }
        let effects: Vec<_> = stubs.iter().filter_map(|(key, _)| effects.remove(key)).collect();
        table.recorder.log(state, &effects, &mut batch);
        let position = engine.append(batch)?;
        listeners.deliver(engine, state, position, effects);
        drop(listeners);
        if is_incomplete {
            // Feeds report that the table is unavailable.
            table.listeners.close(CloseReason::TableDropped);
        }
        Committed { rows: stubs.len() as u64, due: NEVER_DUE, changes_windows }.note(table);
        Ok(())
    }

    /// A batch that stores the reshaping. The first one is preceded by another, so that followers find it beforehand.
    fn batch_with_reshaping(&mut self, ledger: Ledger) -> Result<Batch, TableError> {
        let engine = self.shards.engine();
        let number = match self.number {
            Some(number) => number,
            None => ledger.last_reshaping(engine.snapshot().as_ref())? + 1,
        };
        let new_batch = || {
            let mut batch = Batch::new();
            batch.set_purpose(self.purpose);
            ledger.put(&mut batch, Kind::Reshaping, &number.to_be_bytes(), &self.reshaping.encode());
            batch
        };
        if self.number.is_none() {
            engine.commit(new_batch())?;
        }
        let batch = new_batch();
        self.number = Some(number);
        Ok(batch)
    }
}

/// Whether an index may have other entries for a changed document.
fn changes_entries(state: &TableState, effect: &Effect) -> bool {
    let Effect { old: Some(old), new: Some(new), .. } = effect else { return true };
    let differs = |index: &Arc<OpenIndex>| {
        index.definition().is_ok_and(|definition| {
            let function = &definition.function;
            !function.agree(old, new) && !function.value(old).is_ok_and(|old| function.value(new) == Ok(old))
        })
    };
    state.indexes.iter().any(differs)
}
