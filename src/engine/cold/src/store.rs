//! The implementation of the traits through which tables use this crate.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use bytes::Bytes;
use photondb_datum::Text;
use photondb_datum::column::Column as ValueColumn;
use photondb_seal::Key;
use photondb_table::cold::{
    ColdError, ColdFile, ColdStore, ColdStores, Depth, Loss, StorageDefinition, StoreLocation,
};
use photondb_table::{Column, FieldPath};

use crate::error::FileError;
use crate::format::{self, Footer};
use crate::reader::{Caches, FileReader, damaged_rows};
use crate::storage::{self, Sealed, Storage};

const LOSS_ADVICE: &str = "Put it back, or give up its documents with `reconfigure({emergencyRepair: 'unsafe_rollback_or_erase'})` on its table.";

/// Opens storages of Parquet files. They share their caches.
#[derive(Default)]
pub struct ParquetStores {
    caches: Arc<Caches>,
    next_number: AtomicU64,
}

impl ColdStores for ParquetStores {
    fn open(
        &self,
        definition: &StorageDefinition,
        root: Option<&Path>,
    ) -> Result<Arc<dyn ColdStore>, ColdError> {
        let storage = storage::open(definition, root)?;
        Ok(Arc::new(ParquetStore {
            name: definition.name.clone(),
            number: self.next_number.fetch_add(1, Ordering::Relaxed),
            storage,
            location: storage::location(definition, root)?,
            caches: Arc::clone(&self.caches),
        }))
    }

    fn check_new(&self, definition: &StorageDefinition) -> Result<(), ColdError> {
        storage::check_new(definition)
    }

    fn limit_caches(&self, bytes_max: u64) -> u64 {
        self.caches.limit(bytes_max)
    }
}

struct ParquetStore {
    name: Text,
    number: u64,
    storage: Box<dyn Storage>,
    location: StoreLocation,
    caches: Arc<Caches>,
}

impl ParquetStore {
    /// Runs an operation on a file if its path stays within the storage, and names both in an error.
    fn on_file<T>(
        &self,
        verb: &str,
        path: &str,
        operation: impl FnOnce() -> Result<T, FileError>,
    ) -> Result<T, ColdError> {
        let is_valid = path.split('/').all(|part| !matches!(part, "" | "." | ".."));
        let result = if is_valid { operation() } else { Err(FileError::Path) };
        result.map_err(|error| self.error(verb, path, &error))
    }

    fn error(&self, verb: &str, path: &str, error: &FileError) -> ColdError {
        ColdError(format!("Cannot {verb} the file `{path}` of storage `{}`: {error}.", self.name))
    }

    /// Runs an operation on the content of a file, which may be encrypted.
    fn on_content<T>(&self, file: &ColdFile, operation: impl FnOnce(&dyn Storage, &ColdFile) -> T) -> T {
        let Some(key) = file.key else { return operation(&*self.storage, file) };
        let content = ColdFile { bytes: Sealed::content_bytes(file.bytes as usize) as u64, ..file.clone() };
        operation(&Sealed { storage: &*self.storage, key }, &content)
    }

    /// Reads documents. If the file is lost, the error says how to go on.
    fn read<T>(
        &self,
        file: &ColdFile,
        read: impl FnOnce(FileReader<'_>) -> Result<T, FileError>,
    ) -> Result<T, ColdError> {
        let mut is_lost = false;
        let result = self.on_file("read", &file.path, || {
            self.on_content(file, |storage, file| {
                read(FileReader::open(storage, self.number, &self.caches, file)?)
            })
            .inspect_err(|error| is_lost = error.is_loss())
        });
        result.map_err(|error| if is_lost { ColdError(format!("{error} {LOSS_ADVICE}")) } else { error })
    }
}

/// Reads the last byte of a new file. Queries read ranges, which some services and proxies do not support.
fn check_ranged_read(storage: &dyn Storage, path: &str, content: &[u8]) -> Result<(), FileError> {
    let Some(last) = content.len().checked_sub(1) else { return Ok(()) };
    let range = last..content.len();
    match storage.read_ranges(path, content.len() as u64, std::slice::from_ref(&range)) {
        Ok(parts) if parts == [&content[range]] => Ok(()),
        Ok(_) => Err(FileError::Damaged),
        Err(FileError::Service(reason)) => {
            Err(FileError::Service(format!("queries need range requests, but one has failed: {reason}")))
        }
        Err(error) => Err(error),
    }
}

impl ColdStore for ParquetStore {
    fn write_with_key(
        &self,
        path: &str,
        documents: &[Bytes],
        declared: &[Column],
        key: Option<Key>,
    ) -> Result<ColdFile, ColdError> {
        self.on_file("write", path, || {
            let content = format::encode(documents, declared)?;
            let file = ColdFile {
                path: path.to_owned(),
                bytes: if key.is_some() { Sealed::stored_bytes(content.len()) } else { content.len() } as u64,
                key,
                checksum: Footer::checksum(&content)?,
            };
            self.on_content(&file, |storage, _| {
                storage.write(path, content.clone())?;
                if storage.read(path, content.len())? != content {
                    return Err(FileError::Damaged);
                }
                check_ranged_read(storage, path, &content)
            })?;
            Ok(file)
        })
    }

    fn read_rows(&self, file: &ColdFile, rows: &[u32]) -> Result<Vec<Bytes>, ColdError> {
        self.read(file, |reader| reader.documents(rows))
    }

    fn read_columns(
        &self,
        file: &ColdFile,
        rows: &[u32],
        fields: &[&FieldPath],
    ) -> Result<Vec<ValueColumn<'static>>, ColdError> {
        self.read(file, |reader| reader.columns(rows, fields))
    }

    fn verify(&self, file: &ColdFile, depth: Depth) -> Result<Option<Loss>, ColdError> {
        let loss = |error, rows| Some(Loss { reason: self.error("read", &file.path, &error), rows });
        let damaged = || self.on_content(file, |storage, file| damaged_rows(storage, file, depth));
        self.on_file("read", &file.path, || match damaged() {
            Ok(rows) if rows.is_empty() => Ok(None),
            Ok(rows) => Ok(loss(FileError::Damaged, Some(rows))),
            Err(error) if error.is_loss() => Ok(loss(error, None)),
            Err(error) => Err(error),
        })
    }

    fn location(&self) -> &StoreLocation {
        &self.location
    }

    fn delete(&self, path: &str) -> Result<(), ColdError> {
        self.on_file("delete", path, || self.storage.delete(path))
    }

    fn write_probe(&self, path: &str, content: &[u8]) -> Result<(), ColdError> {
        self.on_file("write", path, || {
            self.storage.write(path, Bytes::copy_from_slice(content))?;
            check_ranged_read(&*self.storage, path, content).inspect_err(|_| drop(self.storage.delete(path)))
        })
    }

    fn read_probe(&self, path: &str) -> Result<Bytes, ColdError> {
        const PROBE_BYTES_MAX: usize = 1024 * 1024;
        self.on_file("read", path, || self.storage.read(path, PROBE_BYTES_MAX))
    }
}
