//! What the cold tier needs from a file format and from the places that keep the files.

use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::Bytes;
use photondb_datum::column::Column as ValueColumn;
use photondb_seal::Key;
use thiserror::Error;

use super::StorageDefinition;
use crate::columns::FieldPath;
use crate::declarations::Column;

/// Why a storage, a file or a setting cannot be used. The text contains no credentials and no values of documents.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("{0}")]
pub struct ColdError(pub String);

/// A completely written file. It never changes, and its path is never used again.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct ColdFile {
    /// Its path below the [base](StorageDefinition::base) of its storage. The parts are separated by `/`, are neither `.`
    /// nor `..`, and consist of ASCII letters, digits and `-_.=!`.
    pub path: String,
    /// Its size.
    pub bytes: u64,
    /// A checksum whose meaning the store decides.
    pub checksum: u128,
    /// Its own key, if it is encrypted.
    pub key: Option<Key>,
}

/// Where a store keeps its files, regardless of who accesses them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StoreLocation {
    /// An absolute path.
    Directory(PathBuf),
    /// The service, the bucket and the prefix, in a form that is only for comparing.
    Service(String),
}

/// How much of a file is verified.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Depth {
    /// Its size and its metadata.
    Footer,
    /// All of it.
    Content,
}

/// What a missing or damaged file lacks.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Loss {
    /// Names the file and its condition.
    pub reason: ColdError,
    /// The rows that cannot be read, if others can.
    pub rows: Option<Vec<Range<u32>>>,
}

impl Loss {
    /// Whether a row cannot be read.
    pub fn includes(&self, row: u32) -> bool {
        self.rows.as_ref().is_none_or(|ranges| ranges.iter().any(|range| range.contains(&row)))
    }
}

/// Opens storages.
pub trait ColdStores: Send + Sync {
    /// Validates a definition, without using the network. Directories must be below `root`, which may not exist yet, and
    /// relative ones start there. Without a root, they are refused.
    fn open(&self, storage: &StorageDefinition, root: Option<&Path>)
    -> Result<Arc<dyn ColdStore>, ColdError>;

    /// Checks what only a new or changed definition must satisfy.
    fn check_new(&self, storage: &StorageDefinition) -> Result<(), ColdError>;

    /// Limits the memory of the caches that its storages share, and returns how much they take now.
    fn limit_caches(&self, bytes_max: u64) -> u64;
}

/// The files of one storage. Methods block for a limited time, and may be called on any thread. Documents are packed.
/// Row numbers count from 0, and requests have them in strictly ascending order.
pub trait ColdStore: Send + Sync {
    /// Writes documents in their order, makes the file durable, and verifies it. `declared` may be empty.
    fn write(&self, path: &str, documents: &[Bytes], declared: &[Column]) -> Result<ColdFile, ColdError> {
        self.write_with_key(path, documents, declared, None)
    }

    /// The same for a file that is encrypted if it has a key.
    fn write_with_key(
        &self,
        path: &str,
        documents: &[Bytes],
        declared: &[Column],
        key: Option<Key>,
    ) -> Result<ColdFile, ColdError>;

    /// The document of each row, byte for byte as it was written.
    fn read_rows(&self, file: &ColdFile, rows: &[u32]) -> Result<Vec<Bytes>, ColdError>;

    /// For each field, the column that `ColumnBuilder::push_field` builds from the documents of these rows. The caller
    /// cannot verify it, so the store must detect damage.
    fn read_columns(
        &self,
        file: &ColdFile,
        rows: &[u32],
        fields: &[&FieldPath],
    ) -> Result<Vec<ValueColumn<'static>>, ColdError>;

    /// Reads a file past the caches, and returns `None` if it is intact. A storage that cannot be reached is an error, and
    /// no loss.
    fn verify(&self, file: &ColdFile, depth: Depth) -> Result<Option<Loss>, ColdError>;

    /// Where its files are.
    fn location(&self) -> &StoreLocation;

    /// Deletes a file or a probe, what an interrupted write of it has left, and directories that become empty. Succeeds if
    /// there is none.
    fn delete(&self, path: &str) -> Result<(), ColdError>;

    /// Writes a small object, to test the storage.
    fn write_probe(&self, path: &str, content: &[u8]) -> Result<(), ColdError>;

    /// Reads such an object.
    fn read_probe(&self, path: &str) -> Result<Bytes, ColdError>;
}
