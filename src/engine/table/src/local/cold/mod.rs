//! Moving the documents of a table between its tree and cold files. No document changes, so feeds, indexes and views are
//! not involved.

mod compaction;
mod flush;
mod sorting;

use std::sync::Arc;

use bytes::Bytes;
use photondb_datum::Text;
use photondb_seal::Key;
use photondb_storage::cold::{ColdPlace, ColdSource, reshapings};
use photondb_storage::stub::{is_same_value, value_bytes};
use photondb_storage::{Batch, Engine, Purpose, StorageError};

use super::effect::Effect;
use super::table::{OpenTable, TableState};
use crate::cold::files::STEP_ROWS;
use crate::cold::ledger::{FileRecord, Kind};
use crate::cold::{ColdError, ColdFile, Files, Ledger};
use crate::error::TableError;

/// A file takes no further documents when it has so many bytes of them, or so many rows.
const FILE_BYTES: u64 = 64 * 1024 * 1024;
const FILE_ROWS: usize = 500_000;

/// An open table whose documents can be moved.
pub struct MovableTable(pub(super) Arc<OpenTable>);

/// Moves the documents of a [tiered](crate::TableLayout::is_tiered) table.
pub struct Mover<'a> {
    /// The table.
    pub table: MovableTable,
    /// Its files.
    pub files: Files<'a>,
    /// The current time in milliseconds since 1970.
    pub now_ms: u64,
}

type NewPath<'a> = dyn Fn(Option<&str>, u32) -> Result<String, ColdError> + 'a;

/// Where new files go.
pub struct Target<'a> {
    /// The name of the storage.
    pub storage: Text,
    /// Whether primary keys begin with a user, who gets separate files.
    pub is_per_user: bool,
    /// Whether the files are encrypted.
    pub seals: bool,
    /// Returns a path that has never been used, for a user and the number of a file.
    pub path: &'a NewPath<'a>,
}

/// What a flush or a compaction has written.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Moved {
    /// Number of documents.
    pub rows: u64,
    /// Number of files.
    pub files: u64,
    /// Their size.
    pub bytes: u64,
}

/// A document that is being moved.
struct Row {
    /// Its encoded primary key.
    key: Bytes,
    /// It is packed.
    document: Bytes,
    /// Its stub, if it is cold.
    stub: Option<Bytes>,
}

/// Adds to the batch of a write which documents are hot now, and which rows of files are dead. The latches must be held.
#[cold]
pub(super) fn note_writes(
    engine: &dyn Engine,
    state: &TableState,
    effects: &[Effect],
    batch: &mut Batch,
) -> Result<(), StorageError> {
    let ledger = Ledger(state.layout.tree);
    let mut lookup = None;
    for Effect { key, old, new, .. } in effects {
        ledger.set_hot(batch, key, new.as_ref().map(|new| new.packed_bytes()));
        if old.is_some()
            && let Some(stored) = lookup.get_or_insert_with(|| engine.snapshot().lookup(ledger.0)).get(key)?
            && let Some(place) = ColdPlace::of(&stored)
        {
            ledger.note_dead(batch, place);
        }
    }
    Ok(())
}

impl Mover<'_> {
    /// Commits a batch that depends on the stored values of some keys, while no write can change them.
    fn with_latches<'k>(
        &self,
        keys: impl Iterator<Item = &'k Bytes> + Clone,
        fill: impl FnOnce(&mut Batch, Vec<Option<Bytes>>),
    ) -> Result<(), TableError> {
        self.files.check_cancelled()?;
        let table = &self.table.0;
        let engine = self.files.engine;
        let _shared = table.gate.enter();
        let _latches = table.latches.lock(keys.clone())?;
        table.check_open()?;
        let mut lookup = engine.snapshot().lookup(self.files.ledger.0);
        let stored = keys.map(|key| lookup.get(key)).collect::<Result<_, _>>()?;
        drop(lookup);
        let mut batch = Batch::new();
        batch.set_purpose(Purpose::Maintaining);
        fill(&mut batch, stored);
        batch.sort();
        Ok(engine.commit(batch).map(drop)?)
    }

    /// Makes the list of hot documents agree with what is stored for some keys.
    fn list(&self, keys: &[Bytes]) -> Result<(), TableError> {
        keys.chunks(STEP_ROWS).try_for_each(|keys| {
            self.with_latches(keys.iter(), |batch, stored| {
                for (key, stored) in keys.iter().zip(stored) {
                    let hot = stored.filter(|stored| ColdPlace::of(stored).is_none());
                    self.files.ledger.set_hot(batch, key, hot.map(|stored| value_bytes(&stored)));
                }
            })
        })
    }

    /// Moves rows with ascending keys into a new file, except those that change meanwhile.
    fn write_file(
        &self,
        target: &Target<'_>,
        user: Option<Text>,
        rows: Vec<Row>,
        moved: &mut Moved,
    ) -> Result<(), TableError> {
        if rows.is_empty() {
            return Ok(());
        }
        let documents: Vec<Bytes> = rows.iter().map(|row| row.document.clone()).collect();
        let mut record = self.announce(target, user, &documents)?;
        self.upload(&mut record, &documents)?;
        for (rows, first) in rows.chunks(STEP_ROWS).zip((0..).step_by(STEP_ROWS)) {
            self.store_stubs(&mut record, rows, first)?;
        }
        moved.rows += u64::from(record.live_rows);
        moved.files += 1;
        moved.bytes += record.file.bytes;
        Ok(())
    }

    /// Applies to rows from files the reshapings that their stubs name.
    fn reshape(&self, rows: &mut [Row]) -> Result<(), StorageError> {
        let Files { engine, storages, ledger, .. } = self.files;
        let numbers = |row: &Row| reshapings(row.stub.as_ref()?);
        for alike in rows.chunk_by_mut(|left, right| numbers(left) == numbers(right)) {
            if let Some(numbers) = numbers(&alike[0]) {
                let mut documents = alike.iter_mut().map(|row| &mut row.document);
                storages.reshape(engine.snapshot().as_ref(), ledger.0, numbers, &mut documents)?;
            }
        }
        Ok(())
    }

    /// Step 1: makes the name of a file durable, so that a crash leaves no unknown object.
    fn announce(
        &self,
        target: &Target<'_>,
        user: Option<Text>,
        documents: &[Bytes],
    ) -> Result<FileRecord, StorageError> {
        let Files { engine, ledger, .. } = self.files;
        let mut batch = Batch::new();
        let mut summary = self.files.summary()?;
        let number = summary.next_file;
        summary.next_file = number
            .checked_add(1)
            .ok_or_else(|| ColdError("the table has used all numbers of files".into()))?;
        let record = FileRecord {
            number,
            storage: target.storage.clone(),
            file: ColdFile {
                path: (target.path)(user.as_deref(), number)?,
                bytes: 0,
                checksum: 0,
                key: target.seals.then(Key::random),
            },
            user,
            rows: documents.len() as u32,
            live_rows: 0,
            document_bytes: documents.iter().map(|document| document.len() as u64).sum(),
        };
        ledger.put_summary(&mut batch, &summary);
        ledger.put_file(&mut batch, &record);
        ledger.put(&mut batch, Kind::Pending, &record.key(), &[]);
        engine.wait_durable(self.files.commit(batch)?)?;
        Ok(record)
    }

    /// Step 2: writes the file, and records its size and checksum.
    fn upload(&self, record: &mut FileRecord, documents: &[Bytes]) -> Result<(), StorageError> {
        let Files { engine, ledger, storages, .. } = self.files;
        let mut batch = Batch::new();
        let mut summary = self.files.summary()?;
        let store = storages.named(engine.snapshot().as_ref(), &record.storage)?;
        let declarations = self.table.0.state().layout.declarations.clone();
        let declared = declarations.as_ref().map_or(&[][..], |layout| &layout.current.columns);
        record.file = store.write_with_key(&record.file.path, documents, declared, record.file.key)?;
        summary.bytes += record.file.bytes;
        ledger.put_summary(&mut batch, &summary);
        ledger.put_file(&mut batch, record);
        ledger.put(&mut batch, Kind::Class, &record.class_key(), &[]);
        if let Err(error) = self.files.commit(batch) {
            // A new leader may have deleted the file before it was complete, and forgotten it.
            store.delete(&record.file.path)?;
            return Err(error);
        }
        Ok(())
    }

    /// Step 3: stores the stubs of the documents that are unchanged. They are the rows of the file from `first` on.
    fn store_stubs(&self, record: &mut FileRecord, rows: &[Row], first: u32) -> Result<(), TableError> {
        let ledger = self.files.ledger;
        let mut summary = self.files.summary()?;
        let stub = |(moved, row): (&Row, u32)| ColdPlace { file: record.number, row }.stub(&moved.document);
        let stubs: Vec<Bytes> = rows.iter().zip(first..).map(stub).collect();
        self.with_latches(rows.iter().map(|row| &row.key), |batch, stored| {
            for ((Row { key, stub: former, .. }, stub), stored) in rows.iter().zip(&stubs).zip(stored) {
                let is_unchanged = |stored: &Bytes| is_same_value(former.as_ref().unwrap_or(stub), stored);
                let Some(stored) = stored.filter(is_unchanged) else { continue };
                batch.put(ledger.0, key, stub);
                if let Some(former) = ColdPlace::of(&stored) {
                    ledger.note_dead(batch, former);
                } else {
                    ledger.set_hot(batch, key, None);
                    summary.flushed_ms = self.now_ms;
                }
                record.live_rows += 1;
                summary.live_rows += 1;
            }
            ledger.put_file(batch, record);
            ledger.put_summary(batch, &summary);
        })
    }
}
