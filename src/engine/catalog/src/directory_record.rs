//! Storing the table directory in the metadata tree.

use bytes::Bytes;
use photondb_storage::{Batch, KeyRange, Snapshot};

use crate::codec::{HEADER, METADATA_TREE};
use crate::error::CatalogError;
use crate::state::State;
use crate::table_directory::TableDirectory;

/// After the header, where versions without table directories do not read.
const DIRECTORY_KEY: [u8; 2] = [HEADER, 1];

type Result<T> = std::result::Result<T, CatalogError>;

/// The directory, if there is one for this version of the state.
pub(crate) fn read(snapshot: &dyn Snapshot, version: u64) -> Result<Option<TableDirectory>> {
    let Some(record) = snapshot.get(METADATA_TREE, &DIRECTORY_KEY)? else { return Ok(None) };
    if TableDirectory::version_of(&record)? != version {
        return Ok(None);
    }
    TableDirectory::read(record).map(Some)
}

/// Whether there is a directory that is damaged, or that differs from the state although it has its
/// version.
pub(crate) fn is_wrong(snapshot: &dyn Snapshot, state: &State) -> bool {
    let Ok(found) = snapshot.get(METADATA_TREE, &DIRECTORY_KEY) else { return true };
    let Some(found) = found else { return false };
    match TableDirectory::version_of(&found) {
        Ok(version) if version == state.version => record_of(state) != Some(found),
        // A directory with another version is ignored.
        Ok(_) => false,
        Err(_) => true,
    }
}

/// Stores the directory of a state. Returns whether there is one.
pub(crate) fn put(batch: &mut Batch, state: &State) -> bool {
    let Some(record) = record_of(state) else { return false };
    batch.put(METADATA_TREE, DIRECTORY_KEY, record);
    true
}

fn record_of(state: &State) -> Option<Bytes> {
    TableDirectory::record(state.version, state.tables.all().map(|entry| entry.to_listed()).collect())
}

/// Deletes the directory. Returns whether there was one.
pub(crate) fn delete(batch: &mut Batch, snapshot: &dyn Snapshot) -> Result<bool> {
    let exists = snapshot.count(METADATA_TREE, &KeyRange::prefix(DIRECTORY_KEY.to_vec()))? > 0;
    if exists {
        batch.delete(METADATA_TREE, DIRECTORY_KEY);
    }
    Ok(exists)
}
