//! Rewriting files that are half dead or small, and bringing documents back into the tree.

use bytes::Bytes;
use photondb_datum::{FieldChange, Text, packed};
use photondb_storage::cold::{ColdPlace, ColdSource};
use photondb_storage::stub::has_hash_of;
use photondb_storage::{Batch, Purpose};

use super::{FILE_BYTES, FILE_ROWS, Moved, Mover, Row, Target};
use crate::cold::Files;
use crate::cold::files::STEP_ROWS;
use crate::cold::ledger::{CLASS_FILES, FileRecord, Kind};
use crate::error::TableError;
use crate::limits::WRITE_CHUNK_BYTES_MAX;

/// Files with fewer bytes of documents are merged without a request. It is the lower bound of a class.
const SMALL_FILE_BYTES: u64 = 16 * 1024 * 1024;
/// After so many files, other tables and flushes get their turn.
const SEALED_FILES_PER_STEP: usize = 16;

impl Mover<'_> {
    /// Looks at the files that are new or have lost rows. Retires the empty ones, which includes those of interrupted
    /// flushes, rewrites those that are half dead, and merges small ones of similar size. So a row is rewritten only a few
    /// times.
    pub fn review(&self, target: &Target<'_>) -> Result<(), TableError> {
        self.files.subtract_dead_rows()?;
        let mut outcome = Ok(());
        self.files.for_each(Kind::Pending, |record| {
            if record.live_rows == 0 {
                return self.files.retire(record);
            }
            // Empty files are still retired after a failure.
            if outcome.is_ok() {
                outcome = self.review_file(target, record);
            }
            Ok(())
        })?;
        outcome
    }

    fn review_file(&self, target: &Target<'_>, record: FileRecord) -> Result<(), TableError> {
        let Files { engine, ledger, .. } = self.files;
        if record.live_rows <= record.rows / 2 {
            return self.rewrite(target, &[record]);
        }
        let class = record.class();
        let mut similar =
            ledger.keys(engine.snapshot().as_ref(), Kind::Class, &class, CLASS_FILES as usize)?;
        similar.retain(|key| key.starts_with(&class));
        if record.document_bytes < SMALL_FILE_BYTES && similar.len() as u64 == CLASS_FILES {
            let records: Vec<_> =
                similar.iter().map(|key| self.files.record(key)).collect::<Result<_, _>>()?;
            let merged = smallest_that_fit(records);
            if merged.len() > 1 {
                self.rewrite(target, &merged)?;
            }
        }
        let mut batch = Batch::new();
        ledger.delete(&mut batch, Kind::Pending, &record.key());
        Ok(self.files.commit(batch).map(drop)?)
    }

    /// Rewrites each file that has dead rows now, so that their values leave the storage.
    pub fn remove_dead_rows(&self, target: &Target<'_>) -> Result<(), TableError> {
        self.files.subtract_dead_rows()?;
        let end = self.files.summary()?.next_file;
        self.files.for_each(Kind::Class, |record| match record.live_rows {
            0 => self.files.retire(record),
            live_rows if live_rows < record.rows && record.number < end => self.rewrite(target, &[record]),
            _ => Ok(()),
        })
    }

    /// Rewrites some of the plain files, for a target that encrypts. Returns whether there were none.
    pub fn seal_plain_files(&self, target: &Target<'_>) -> Result<bool, TableError> {
        let mut plain = Vec::new();
        self.files.for_each(Kind::Class, |record| {
            if record.file.key.is_none() && record.live_rows > 0 && plain.len() < SEALED_FILES_PER_STEP {
                plain.push(record);
            }
            Ok(())
        })?;

        plain.chunks(1).try_for_each(|file| self.rewrite(target, file))?;
        Ok(plain.is_empty())
    }

    /// Moves the live rows of some files of one user into a new one.
    fn rewrite(&self, target: &Target<'_>, records: &[FileRecord]) -> Result<(), TableError> {
        let mut rows = Vec::new();
        for record in records {
            rows.append(&mut self.live_rows(record)?);
        }
        rows.sort_by(|left, right| left.key.cmp(&right.key));
        let user = records.first().and_then(|record| record.user.clone());
        self.write_file(target, user, rows, &mut Moved::default())?;
        self.files.subtract_dead_rows()
    }

    /// The rows of a file to which stubs refer.
    fn live_rows(&self, record: &FileRecord) -> Result<Vec<Row>, TableError> {
        let Files { engine, storages, ledger, .. } = self.files;
        self.files.check_cancelled()?;
        if record.live_rows == 0 {
            return Ok(Vec::new());
        }
        let snapshot = engine.snapshot();
        let state = self.table.0.state();
        let all: Vec<u32> = (0..record.rows).collect();
        let mut lookup = snapshot.lookup(ledger.0);
        let key_fields = self.key_fields(&state.layout.primary_key)?;
        let mut rows = Vec::new();
        for (document, row) in
            storages.read(snapshot.as_ref(), ledger.0, record.number, &all)?.into_iter().zip(all)
        {
            let fields = packed::decode(document.clone()).map_err(|_| record.damage())?;
            let keys: Vec<_> =
                key_fields.iter().filter_map(|name| state.key(&fields.get(name)?).ok()).collect();
            if keys.is_empty() {
                return Err(record.damage().into());
            }
            let is_own =
                |stored: &Bytes| ColdPlace::of(stored) == Some(ColdPlace { file: record.number, row });
            for key in keys {
                let Some(stub) = lookup.get(&key)?.filter(is_own) else { continue };
                if !has_hash_of(&stub, &document) {
                    return Err(record.damage().into());
                }
                // A copy, because a slice would keep the whole page in memory.
                rows.push(Row { key, document, stub: Some(Bytes::copy_from_slice(&stub)) });
                break;
            }
        }
        self.reshape(&mut rows)?;
        Ok(rows)
    }

    /// The name of the primary key, and those that it has had.
    fn key_fields(&self, primary_key: &Text) -> Result<Vec<Text>, TableError> {
        let Files { engine, ledger, .. } = self.files;
        let snapshot = engine.snapshot();
        let history = ledger.reshaping(snapshot.as_ref(), 1..=ledger.last_reshaping(snapshot.as_ref())?)?;
        let mut names = vec![primary_key.clone()];
        for change in history.0.into_iter().rev() {
            if let FieldChange::Copy { from, to } = change
                && names.contains(&to)
            {
                names.push(from);
            }
        }
        Ok(names)
    }

    /// Brings cold documents back into the tree and retires their files, while `is_wanted` returns `true`.
    pub fn recall(&self, is_wanted: impl Fn() -> bool) -> Result<(), TableError> {
        self.files.subtract_dead_rows()?;
        self.files.for_each(Kind::Pending, |record| {
            if record.live_rows == 0 { self.files.retire(record) } else { Ok(()) }
        })?;
        self.files.for_each(Kind::Class, |record| {
            if !is_wanted() {
                return Err(TableError::Cancelled);
            }
            self.make_hot(&self.live_rows(&record)?)?;
            self.files.subtract_dead_rows()
        })
    }

    /// Stores cold rows in the tree, except those that have changed since they were read.
    pub(super) fn make_hot(&self, rows: &[Row]) -> Result<(), TableError> {
        let longest = rows.iter().map(|row| row.document.len()).max().unwrap_or(1);
        rows.chunks((WRITE_CHUNK_BYTES_MAX / longest).clamp(1, STEP_ROWS))
            .try_for_each(|rows| self.store_documents(rows))
    }

    fn store_documents(&self, rows: &[Row]) -> Result<(), TableError> {
        let ledger = self.files.ledger;
        self.with_latches(rows.iter().map(|row| &row.key), |batch, stored| {
            batch.set_purpose(Purpose::Adding);
            for (Row { key, document, stub }, stored) in rows.iter().zip(stored) {
                let Some(place) = stored.as_deref().and_then(ColdPlace::of).filter(|_| stored == *stub)
                else {
                    continue;
                };
                batch.put(ledger.0, key, document);
                ledger.set_hot(batch, key, Some(document.len()));
                ledger.note_dead(batch, place);
            }
        })
    }
}

/// As many of the files as fit into one.
fn smallest_that_fit(mut records: Vec<FileRecord>) -> Vec<FileRecord> {
    records.sort_by_key(|record| record.document_bytes);
    let mut bytes = 0;
    let mut rows = 0;
    records.retain(|record| {
        bytes += record.document_bytes;
        rows += record.live_rows as usize;
        bytes <= FILE_BYTES && rows <= FILE_ROWS
    });
    records
}
