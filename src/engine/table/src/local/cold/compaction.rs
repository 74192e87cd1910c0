//! Rewriting files that are half dead or small, and bringing documents back into the tree.

use photondb_datum::packed;
use photondb_storage::cold::{ColdPlace, ColdSource};
use photondb_storage::stub::is_value_of;
use photondb_storage::{Batch, Purpose};

use super::{FILE_BYTES, FILE_ROWS, Moved, Mover, Row, Target};
use crate::cold::Files;
use crate::cold::files::STEP_ROWS;
use crate::cold::ledger::{CLASS_FILES, FileRecord, Kind};
use crate::error::TableError;
use crate::limits::WRITE_CHUNK_BYTES_MAX;

/// Files with fewer bytes of documents are merged without a request. It is the lower bound of a class.
const SMALL_FILE_BYTES: u64 = 16 * 1024 * 1024;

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

    /// Moves the live rows of some files of one user into a new one.
    fn rewrite(&self, target: &Target<'_>, records: &[FileRecord]) -> Result<(), TableError> {
        let mut rows = Vec::new();
        for record in records {
            rows.append(&mut self.live_rows(record)?);
        }
        rows.sort_by(|left, right| left.0.cmp(&right.0));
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
        let mut rows = Vec::new();
        for (document, row) in
            storages.read(snapshot.as_ref(), ledger.0, record.number, &all)?.into_iter().zip(all)
        {
            let key = packed::decode(document.clone())
                .ok()
                .and_then(|document| document.get(&state.layout.primary_key));
            let key = key.and_then(|key| state.key(&key).ok()).ok_or_else(|| record.damage())?;
            match lookup
                .get(&key)?
                .filter(|stored| ColdPlace::of(stored) == Some(ColdPlace { file: record.number, row }))
            {
                Some(stub) if is_value_of(&stub, &document) => rows.push((key, document)),
                Some(_) => return Err(record.damage().into()),
                None => {}
            }
        }
        Ok(rows)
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
            let rows = self.live_rows(&record)?;
            let longest = rows.iter().map(|(_, document)| document.len()).max().unwrap_or(1);
            rows.chunks((WRITE_CHUNK_BYTES_MAX / longest).clamp(1, STEP_ROWS))
                .try_for_each(|rows| self.store_documents(rows))?;
            self.files.subtract_dead_rows()
        })
    }

    fn store_documents(&self, rows: &[Row]) -> Result<(), TableError> {
        let ledger = self.files.ledger;
        self.with_latches(rows.iter().map(|(key, _)| key), |batch, stored| {
            batch.set_purpose(Purpose::Adding);
            for ((key, document), stored) in rows.iter().zip(stored) {
                // Only this thread stores stubs, so a document that is still cold is unchanged.
                let Some(place) = stored.as_deref().and_then(ColdPlace::of) else { continue };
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
