//! Rewriting a data directory under a new data key, or under none.
//!
//! A checkpoint makes the log needless. So the log can be removed, and one rename replaces everything. After a crash at any
//! point, the directory is complete in either its old form or its new one.

use std::sync::Arc;

use bytes::Bytes;
use photondb_base::TreeId;
use photondb_seal::KeyRing;

use crate::disk::{Disk, ScratchDisk, with_keys};
use crate::disk_engine::DiskEngine;
use crate::engine::{Engine, Snapshot};
use crate::error::StorageError;
use crate::load::{Loaded, load_file};
use crate::open::write_pair;
use crate::open_options::OpenOptions;
use crate::range::{Direction, KeyRange};
use crate::recovery::{all_segment_names, remove};
use crate::store::DATA;
use crate::superblock::Superblock;

/// The new data file. If it stays behind, the next start removes it with the spare files of the log.
const DRAFT: &str = "spare-data";
const CACHE_BYTES: u64 = 64 << 20;

type Entry = Result<(TreeId, Bytes, Bytes), StorageError>;

/// Encrypts a disk for the keys `target`, or decrypts it if there are none. Its data is plain, or fits its own keys.
pub fn convert(disk: &Arc<dyn Disk>, target: Option<&KeyRing>) -> Result<Loaded, StorageError> {
    let old_file = disk.open(DATA).map_err(|error| StorageError::io(DATA, "open", error))?;
    let is_plain = Superblock::find(&*old_file, None).is_ok();
    let source = with_keys(Arc::clone(disk), disk.keys().filter(|_| !is_plain));
    let engine = open(Arc::clone(&source))?;
    engine.checkpoint()?;
    let written = write_draft(engine.snapshot().as_ref(), &with_keys(Arc::clone(disk), target));
    let loaded = written.inspect_err(|_| drop(disk.remove(DRAFT)))?;
    engine.close()?;

    let old = Superblock::find(&*old_file, source.keys())?.superblock;
    write_pair(&Superblock { sequence: old.sequence + 1, has_log: false, ..old }, &*old_file)?;
    // One by one and the oldest first, so that the rest never has a gap.
    for segment in all_segment_names(disk)? {
        remove(disk, &[segment])?;
    }
    disk.rename(DRAFT, DATA).map_err(|error| StorageError::io(DATA, "replace", error))?;
    disk.sync_directory().map_err(|error| StorageError::io("directory", "sync", error))?;
    Ok(loaded)
}

fn open(disk: Arc<dyn Disk>) -> Result<DiskEngine, StorageError> {
    DiskEngine::open(OpenOptions {
        background: false,
        cache_bytes_max: CACHE_BYTES,
        log_keep_bytes: u64::MAX,
        ..OpenOptions::new(disk)
    })
}

/// Writes the new data file, and compares every entry in it with the original.
fn write_draft(original: &dyn Snapshot, disk: &Arc<dyn Disk>) -> Result<Loaded, StorageError> {
    let mut all = entries(original)?;
    let loaded = load_file(disk, DRAFT, original.position(), &mut || all.next().transpose())?;

    let preview: Arc<dyn Disk> = Arc::new(ScratchDisk::new(Arc::clone(disk)));
    remove(&preview, &all_segment_names(disk)?)?;
    preview.rename(DRAFT, DATA).map_err(|error| StorageError::io(DRAFT, "open", error))?;
    let engine = open(preview)?;
    let copy = engine.snapshot();
    let differs = || StorageError::corrupt(DRAFT, 0, "the converted data differs from the original");
    if copy.trees()? != original.trees()? {
        return Err(differs());
    }
    for (copied, expected) in entries(copy.as_ref())?.zip(entries(original)?) {
        if copied? != expected? {
            return Err(differs());
        }
    }
    Ok(loaded)
}

fn entries(snapshot: &dyn Snapshot) -> Result<impl Iterator<Item = Entry>, StorageError> {
    Ok(snapshot.trees()?.into_iter().flat_map(move |(tree, _)| {
        let mut cursor = snapshot.range(tree, KeyRange::all(), Direction::Forward);
        std::iter::from_fn(move || Some(cursor.next().transpose()?.map(|(key, value)| (tree, key, value))))
    }))
}
