//! The trees as bytes, in the format of a base backup.

use std::io::Read;
use std::sync::Arc;

use photondb_backup::{BackupError, BackupItem, BackupKind, BackupReader, BackupStream};
use photondb_base::SystemClock;
use photondb_catalog::CatalogError;
use photondb_storage::{Batch, Engine, MemoryEngine, Snapshot, StorageError};
use thiserror::Error;

/// Size in bytes from which loaded entries are stored.
const BATCH_BYTES: usize = 64 * 1024;

/// Why bytes cannot be opened.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum OpenError {
    /// They are damaged, encrypted, or in another format.
    #[error(transparent)]
    Backup(#[from] BackupError),
    /// They contain only changes.
    #[error("the data is an incremental backup")]
    Increment,
    /// An entry cannot be stored.
    #[error(transparent)]
    Storage(#[from] StorageError),
    /// The databases and tables cannot be read.
    #[error(transparent)]
    Catalog(#[from] CatalogError),
}

/// Passes all trees to `write`, piece by piece.
pub fn export(snapshot: Arc<dyn Snapshot>, mut write: impl FnMut(&[u8])) -> Result<(), BackupError> {
    let mut stream = BackupStream::of_snapshot(snapshot, &SystemClock::default())?;
    while let Some(piece) = stream.next_piece()? {
        write(&piece);
    }
    Ok(())
}

/// Reads what [`export`] has written.
pub fn load(input: impl Read) -> Result<MemoryEngine, OpenError> {
    let mut reader = BackupReader::open("the data", input)?;
    if reader.header().kind != BackupKind::Base {
        return Err(OpenError::Increment);
    }
    let engine = MemoryEngine::after(reader.header().end.position);
    let mut batch = Batch::new();
    while let Some(item) = reader.next_item()? {
        let BackupItem::Entry { tree, key, value } = item else { return Err(OpenError::Increment) };
        batch.put(tree, key, value);
        if batch.bytes() >= BATCH_BYTES {
            engine.commit(std::mem::take(&mut batch))?;
        }
    }
    engine.commit(batch)?;
    // The copy has no log.
    Ok(engine.duplicate())
}
