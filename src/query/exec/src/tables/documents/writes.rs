//! The writes of one attempt of a group.
//!
//! They are usually deferred: only the last version of each document is kept, and written at the end. Then a write cannot
//! fail for its own call, nor be undone. If either turns out to be necessary, the attempt is void, and the next one writes
//! every document at once.

use std::collections::HashMap;
use std::sync::Arc;

use bytes::Bytes;
use photondb_datum::Datum;
use photondb_table::{
    Conflict, ReturnChanges, RowError, Savepoint, Shards, Skip, Transaction, Verb, WriteFunction, WriteKind,
    WriteOp,
};

use super::journal::Event;
use super::setup::Creations;
use super::{DocumentTable, Result, reql};
use crate::error::EvalError;

/// Size of the deferred documents from which they are written, in bytes. The transaction limits its own size.
const DEFERRED_BYTES_MAX: usize = 4 << 20;

pub(super) struct Writes {
    transaction: Arc<Transaction>,
    now_seconds: f64,
    defers: bool,
    deferred: Vec<(DocumentTable, Versions)>,
    deferred_bytes: usize,
    count: usize,
    /// Size of all documents and events, in bytes.
    pub(super) bytes: usize,
    pub(super) events: Vec<Event>,
    /// The hashes of the touched names, each with the number of writes up to its first one.
    pub(super) touched: HashMap<u64, usize>,
    /// Whether the next attempt must not defer its writes.
    pub(super) needs_direct_writes: bool,
    pub(super) creations: Creations,
}

/// The last version of each document with its key, by the encoded key. `None` deletes it.
type Versions = HashMap<Bytes, (Datum, Option<Datum>)>;

/// A point in the writes of a call.
#[derive(Default)]
pub struct WriteMark {
    count: usize,
    events: usize,
    savepoint: Option<Savepoint>,
}

struct Deletion;

impl WriteFunction for Deletion {
    fn new_row(&self, _old: &Datum) -> std::result::Result<Datum, RowError> {
        Ok(Datum::Null)
    }
}

impl Writes {
    pub(super) fn new(
        transaction: Arc<Transaction>,
        now_seconds: f64,
        defers: bool,
        creations: Creations,
    ) -> Self {
        Self {
            transaction,
            now_seconds,
            defers,
            deferred: Vec::new(),
            deferred_bytes: 0,
            count: 0,
            bytes: 0,
            events: Vec::new(),
            touched: HashMap::new(),
            needs_direct_writes: false,
            creations,
        }
    }

    pub(super) fn transaction(&self) -> &Transaction {
        &self.transaction
    }

    pub(super) fn is_void(&self) -> bool {
        self.needs_direct_writes || self.creations.is_waiting() || self.transaction.has_conflict()
    }

    /// The deferred version of a document, if there is one.
    pub(super) fn deferred(&self, table: &DocumentTable, key: &Datum) -> Result<Option<Option<Datum>>> {
        let Some(position) = self.position(table) else { return Ok(None) };
        Ok(self.deferred[position].1.get(&table.encode(key)?).map(|(_, document)| document.clone()))
    }

    pub(super) fn write(&mut self, table: &DocumentTable, key: Datum, document: Option<Datum>) -> Result<()> {
        let encoded = table.encode(&key)?;
        let bytes = encoded.len() + document.as_ref().map_or(0, Datum::packed_bytes);
        // Hooks, declarations and unique indexes must see every version.
        let sees_versions = || {
            table.0.write_hook.is_some()
                || table.0.declared.is_some()
                || table.0.indexes.values().any(|index| index.kind.is_unique())
        };
        if !self.defers || sees_versions() {
            self.apply(table, std::iter::once((key, document)))?;
        } else {
            let position = self.position(table).unwrap_or_else(|| {
                self.deferred.push((table.clone(), Versions::new()));
                self.deferred.len() - 1
            });
            self.deferred[position].1.insert(encoded, (key, document));
            self.deferred_bytes += bytes;
        }
        self.count += 1;
        self.bytes += bytes;
        if self.deferred_bytes > DEFERRED_BYTES_MAX { self.flush() } else { Ok(()) }
    }

    pub(super) fn touch(&mut self, name: u64) {
        self.touched.entry(name).or_insert(self.count);
    }

    pub(super) fn mark(&self) -> WriteMark {
        let savepoint = (!self.defers).then(|| self.transaction.savepoint());
        WriteMark { count: self.count, events: self.events.len(), savepoint }
    }

    pub(super) fn undo(&mut self, mark: WriteMark) {
        self.events.truncate(mark.events);
        if self.count != mark.count {
            self.touched.retain(|_, count| *count <= mark.count);
        }
        match mark.savepoint {
            Some(savepoint) => self.transaction.roll_back_to(savepoint),
            None => self.needs_direct_writes |= self.count != mark.count,
        }
    }

    /// Writes all deferred documents.
    pub(super) fn flush(&mut self) -> Result<()> {
        self.deferred_bytes = 0;
        (0..self.deferred.len()).try_for_each(|_| self.flush_at(0))
    }

    pub(super) fn flush_table(&mut self, table: &DocumentTable) -> Result<()> {
        self.position(table).map_or(Ok(()), |position| self.flush_at(position))
    }

    fn flush_at(&mut self, position: usize) -> Result<()> {
        let (table, versions) = self.deferred.swap_remove(position);
        let applied = self.apply(&table, versions.into_values());
        self.needs_direct_writes |= applied.is_err();
        applied
    }

    fn position(&self, table: &DocumentTable) -> Option<usize> {
        self.deferred.iter().position(|(other, _)| other.0.id == table.0.id)
    }

    fn apply(
        &self,
        table: &DocumentTable,
        versions: impl Iterator<Item = (Datum, Option<Datum>)>,
    ) -> Result<()> {
        let (mut documents, mut keys) = (Vec::new(), Vec::new());
        for (key, document) in versions {
            match document {
                Some(document) => documents.push(document),
                None => keys.push(key),
            }
        }
        if !keys.is_empty() {
            self.execute(
                table,
                WriteKind::Replace { keys, function: Arc::new(Deletion), verb: Verb::Delete },
            )?;
        }
        if !documents.is_empty() {
            self.execute(table, WriteKind::Insert { documents, conflict: Conflict::Replace })?;
        }
        Ok(())
    }

    fn execute(&self, table: &DocumentTable, kind: WriteKind) -> Result<()> {
        let op = WriteOp {
            table: table.0.id,
            kind,
            durability: None,
            return_changes: ReturnChanges::No,
            skip: Skip::Nothing,
            now_seconds: self.now_seconds,
            rules: None,
            revision: None,
            own_checks: None,
            load: None,
        };
        let summary = self.transaction.write(op).map_err(|error| reql(EvalError::of_write(error)))?;
        summary.refusal().map_or(Ok(()), |refusal| Err(reql(refusal)))
    }
}
