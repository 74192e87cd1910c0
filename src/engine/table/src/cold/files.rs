//! The end of cold files: counting their dead rows, retiring them, and deleting them.

use std::collections::BTreeMap;
use std::ops::Bound;

use bytes::Bytes;
use photondb_datum::Text;
use photondb_storage::cold::{COLD_FILES, ColdPlace, next_generation};
use photondb_storage::stub::first_keys;
use photondb_storage::{Batch, Direction, Engine, KeyRange, LogPosition, Purpose, StorageError};

use super::ledger::{FileRecord, Kind, Summary, damaged, file_number};
use super::{Ledger, Loss, Storages};
use crate::error::TableError;

/// Number of documents or entries that one batch changes.
pub(crate) const STEP_ROWS: usize = 512;

/// The missing and damaged files of a table, by their numbers.
pub type Losses = BTreeMap<u32, Loss>;

/// The files of a table, which may have been dropped. Only one thread at a time may work on them.
#[derive(Clone, Copy)]
pub struct Files<'a> {
    /// The engine, which must accept writes.
    pub engine: &'a dyn Engine,
    /// Its storages.
    pub storages: &'a Storages,
    /// The table's ledger.
    pub ledger: Ledger,
    /// Asked between steps.
    pub is_cancelled: &'a dyn Fn() -> bool,
}

impl Files<'_> {
    pub(crate) fn check_cancelled(&self) -> Result<(), TableError> {
        if (self.is_cancelled)() { Err(TableError::Cancelled) } else { Ok(()) }
    }

    /// Stores bookkeeping, which is needed to free space on a full disk, too.
    pub(crate) fn commit(&self, mut batch: Batch) -> Result<LogPosition, StorageError> {
        batch.set_purpose(Purpose::Maintaining);
        self.engine.commit(batch)
    }

    pub(crate) fn summary(&self) -> Result<Summary, StorageError> {
        self.ledger.summary(self.engine.snapshot().as_ref())?.ok_or_else(damaged)
    }

    pub(crate) fn count(&self, kind: Kind) -> Result<u64, StorageError> {
        self.ledger.count(self.engine.snapshot().as_ref(), kind)
    }

    /// The keys of a kind for the next step.
    pub(crate) fn keys(&self, kind: Kind, start: &[u8]) -> Result<Vec<Bytes>, TableError> {
        self.check_cancelled()?;
        Ok(self.ledger.keys(self.engine.snapshot().as_ref(), kind, start, STEP_ROWS)?)
    }

    /// The file whose number ends a key.
    pub(crate) fn record(&self, key: &[u8]) -> Result<FileRecord, StorageError> {
        self.ledger.file(self.engine.snapshot().as_ref(), file_number(key))
    }

    /// Visits the file of each entry of a kind. `visit` may change the entries.
    pub(crate) fn for_each(
        &self,
        kind: Kind,
        mut visit: impl FnMut(FileRecord) -> Result<(), TableError>,
    ) -> Result<(), TableError> {
        let mut start = Bytes::new();
        loop {
            self.check_cancelled()?;
            let next = self.ledger.keys(self.engine.snapshot().as_ref(), kind, &start, 1)?.pop();
            let Some(key) = next else { return Ok(()) };
            visit(self.record(&key)?)?;
            start = after(&key);
        }
    }

    /// Subtracts the rows that have lost their stubs. Their files become pending, or are retired if they have no others.
    pub fn subtract_dead_rows(&self) -> Result<(), TableError> {
        let mut start = Bytes::new();
        loop {
            let keys = self.keys(Kind::Dead, &start)?;
            let Some(last) = keys.last() else { return Ok(()) };
            start = after(last);
            let mut batch = Batch::new();
            let mut summary = self.summary()?;
            let mut empty = Vec::new();
            for of_file in keys.chunk_by(|left, right| left.first_chunk::<4>() == right.first_chunk()) {
                let mut record = self.record(of_file[0].first_chunk::<4>().ok_or_else(damaged)?)?;
                record.live_rows = record.live_rows.checked_sub(of_file.len() as u32).ok_or_else(damaged)?;
                of_file.iter().for_each(|key| self.ledger.delete(&mut batch, Kind::Dead, key));
                self.ledger.put_file(&mut batch, &record);
                self.ledger.put(&mut batch, Kind::Pending, &record.key(), &[]);
                empty.extend((record.live_rows == 0).then_some(record));
            }
            summary.live_rows = summary.live_rows.saturating_sub(keys.len() as u64);
            self.ledger.put_summary(&mut batch, &summary);
            self.commit(batch)?;
            empty.into_iter().try_for_each(|record| self.retire(record))?;
        }
    }

    /// Up to `count` keys of lost documents, in order and beginning at `start`.
    pub fn lost_keys(
        &self,
        losses: &Losses,
        start: Bound<Bytes>,
        count: usize,
    ) -> Result<Vec<Bytes>, TableError> {
        let is_lost = |place: ColdPlace| losses.get(&place.file).is_some_and(|loss| loss.includes(place.row));
        let rest = KeyRange::new(start, Bound::Unbounded);
        let mut cursor = self.engine.snapshot().range(self.ledger.0, rest, Direction::Forward);
        let mut keys = Vec::new();
        while keys.len() < count
            && let Some((key, stored)) = cursor.next()?
        {
            self.check_cancelled()?;
            if ColdPlace::of(&stored).is_some_and(is_lost) {
                // A copy, because a slice would keep the whole page in memory.
                keys.push(Bytes::copy_from_slice(&key));
            }
        }
        Ok(keys)
    }

    /// Whether a file that is not retired has rows that were deleted or replaced.
    pub fn has_dead_rows(&self) -> Result<bool, TableError> {
        let mut found = self.count(Kind::Dead)? > 0;
        self.for_each(Kind::Class, |record| {
            found |= record.live_rows < record.rows;
            Ok(())
        })?;
        Ok(found)
    }

    /// Queues a file for deletion. The newest snapshot must have no stub for it.
    pub(crate) fn retire(&self, mut record: FileRecord) -> Result<(), TableError> {
        let _alone = self.storages.retiring.lock();
        let mut batch = Batch::new();
        let mut summary = self.summary()?;
        let generation = next_generation(self.engine.snapshot().as_ref(), &mut batch)?;
        summary.bytes = summary.bytes.saturating_sub(record.file.bytes);
        summary.live_rows = summary.live_rows.saturating_sub(std::mem::take(&mut record.live_rows).into());
        self.ledger.put_summary(&mut batch, &summary);
        self.ledger.put_file(&mut batch, &record);
        self.ledger.delete(&mut batch, Kind::Pending, &record.key());
        self.ledger.delete(&mut batch, Kind::Class, &record.class_key());
        self.ledger.put(
            &mut batch,
            Kind::Retired,
            &[&generation.to_be_bytes()[..], &record.key()].concat(),
            &[],
        );
        Ok(self.commit(batch).map(drop)?)
    }

    /// Retires all files, if the table has been dropped.
    pub fn retire_all(&self) -> Result<(), TableError> {
        // The catalog also omits a table whose record cannot be read.
        if self.engine.snapshot().count(self.ledger.0, &KeyRange::all())? > 0 {
            return Ok(());
        }
        [Kind::Class, Kind::Pending]
            .into_iter()
            .try_for_each(|kind| self.for_each(kind, |record| self.retire(record)))
    }

    /// Deletes the retired files that no snapshot can read. `oldest` returns the lowest generation of any snapshot on any
    /// server. A storage that fails does not hold up the others.
    pub fn delete_retired(
        &self,
        oldest: impl FnOnce() -> Result<u64, StorageError>,
    ) -> Result<(), TableError> {
        if self.count(Kind::Retired)? == 0 {
            return Ok(());
        }
        // Otherwise, a power failure could bring their stubs back.
        self.engine.wait_durable(self.engine.applied())?;
        let oldest = oldest()?.to_be_bytes();
        let mut start = Bytes::new();
        let mut failures = Vec::<(Text, StorageError)>::new();
        loop {
            let mut keys = self.keys(Kind::Retired, &start)?;
            keys.retain(|key| key.first_chunk() <= Some(&oldest));
            let Some(last) = keys.last() else {
                return failures.pop().map_or(Ok(()), |(_, error)| Err(error.into()));
            };
            start = after(last);
            for key in keys {
                self.check_cancelled()?;
                let record = self.record(&key)?;
                if failures.iter().all(|(storage, _)| *storage != record.storage)
                    && let Err(error) = self.delete(&key, &record)
                {
                    failures.push((record.storage, error));
                }
            }
        }
    }

    fn delete(&self, retired: &[u8], record: &FileRecord) -> Result<(), StorageError> {
        self.engine.poison().enforce(record.check_unused())?;

        // A storage can be dropped if all writes to it have failed.
        if self.storages.exists(self.engine.snapshot().as_ref(), &record.storage)? {
            let store = self.storages.named(self.engine.snapshot().as_ref(), &record.storage)?;
            store.delete(&record.file.path)?;
        }
        let mut batch = Batch::new();
        self.ledger.delete(&mut batch, Kind::Retired, retired);
        self.ledger.delete(&mut batch, Kind::File, &record.key());
        self.commit(batch).map(drop)
    }

    /// Removes the ledger if it has no files. Returns whether that is so. The summary goes first, so an interrupted
    /// removal does not look like a complete list of hot documents.
    pub fn remove_ledger(&self) -> Result<bool, TableError> {
        if self.count(Kind::File)? > 0 {
            return Ok(false);
        }
        let all = KeyRange::prefix(self.ledger.summary_key().to_vec());
        loop {
            self.check_cancelled()?;
            let keys = first_keys(
                self.engine.snapshot().as_ref(),
                COLD_FILES,
                all.clone(),
                Direction::Forward,
                STEP_ROWS,
            )?;
            let mut batch = Batch::new();
            keys.iter().for_each(|key| batch.delete(COLD_FILES, key));
            self.commit(batch)?;
            if keys.len() < STEP_ROWS {
                return Ok(true);
            }
        }
    }
}

/// The smallest key after a key.
pub(crate) fn after(key: &[u8]) -> Bytes {
    [key, &[0]].concat().into()
}

#[cfg(test)]
mod tests {
    use std::path::Path;
    use std::sync::Arc;

    use photondb_base::TreeId;
    use photondb_storage::{DiskEngine, OpenOptions, SimulatedDisk};

    use super::*;
    use crate::cold::{ColdError, ColdFile, ColdStore, ColdStores, StorageDefinition};

    struct NoStores;

    impl ColdStores for NoStores {
        fn open(&self, _: &StorageDefinition, _: Option<&Path>) -> Result<Arc<dyn ColdStore>, ColdError> {
            Err(ColdError("there are no stores".into()))
        }

        fn check_new(&self, _: &StorageDefinition) -> Result<(), ColdError> {
            Ok(())
        }

        fn limit_caches(&self, _: u64) -> u64 {
            0
        }
    }

    #[test]
    fn a_file_that_was_retired_with_a_live_row_is_not_deleted() {
        let engine = DiskEngine::open(OpenOptions::new(Arc::new(SimulatedDisk::new()))).unwrap();
        Storages::attach(engine.snapshot().as_ref(), Arc::new(NoStores), None, |_, _| Ok(None));
        let storages = Storages::of(engine.snapshot().as_ref()).unwrap();
        let ledger = Ledger(TreeId(20));
        let files = Files { engine: &engine, storages: &storages, ledger, is_cancelled: &|| false };

        let file = ColdFile { path: "0.parquet".into(), bytes: 100, checksum: 0, key: None };
        let record = FileRecord {
            number: 0,
            storage: "local".into(),
            file,
            user: None,
            rows: 2,
            live_rows: 1,
            document_bytes: 50,
        };
        let mut batch = Batch::new();
        ledger.put_file(&mut batch, &record);
        ledger.put(&mut batch, Kind::Retired, &[0; 12], &[]);
        files.commit(batch).unwrap();

        assert!(files.delete_retired(|| Ok(1)).is_err());
        assert!(engine.poison().broken().unwrap().promise().contains("the cold file 0 stays"));
        assert_eq!(files.count(Kind::File).unwrap(), 1);
    }
}
