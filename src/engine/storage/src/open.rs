//! Opening a data directory and recovering it.

use std::hash::{BuildHasher, RandomState};
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};

use photondb_base::{Clock, LogPosition};

use crate::cache_budget::CacheBudget;
use crate::checkpoint::Checkpointer;
use crate::disk::{Disk, DiskFile};
use crate::error::StorageError;
use crate::log::Log;
use crate::log_format::{SEGMENT_HEADER_BYTES, segment_first};
use crate::log_spares::Spares;
use crate::node::{NodeRef, Root};
use crate::open_options::OpenOptions;
use crate::poison::Poison;
use crate::recovery::{recover, remove_disconnected};
use crate::sealing::DataKey;
use crate::shared::Shared;
use crate::slab::{Slab, slab_offset};
use crate::slab_map::SlabMap;
use crate::space::Space;
use crate::state::State;
use crate::store::{DATA, Store};
use crate::superblock::{SUPERBLOCK_BYTES, Superblock};

/// Length of the data file before the first checkpoint.
const FRESH_BYTES: u64 = 2 * SUPERBLOCK_BYTES as u64;

pub(crate) fn open(options: OpenOptions) -> Result<Shared, StorageError> {
    let disk = options.disk.clone();
    let (file, mut superblock) = open_data(&disk)?;
    let (map, slabs) = SlabMap::read(&*file, &superblock)?;
    let cache_bytes = CacheBudget::new(options.cache_bytes_max).page_cache_bytes(0);
    let store = Arc::new(Store::new(file, cache_bytes).with_key(superblock.data_key.clone()));
    check_length(&store, &slabs)?;
    let catalog = Root { node: superblock.catalog.map(NodeRef::from), count: superblock.catalog_count };
    let tail = recover(&disk, &superblock)?;
    let (checkpoint, end) = (superblock.position, tail.position);
    let poison = Poison::default();
    let spares = Spares::new(disk.clone(), salts(options.background), options.log_spares_max())?;
    let clock = options.clock.clone();
    let log = Log::new(disk.clone(), clock, options.wal_segment_bytes, poison.clone(), tail, spares)?;
    if !superblock.has_log {
        note_log(&disk, store.file(), &mut superblock, &*options.clock)?;
    }
    if superblock.data_key.is_some() {
        photondb_seal::seal_temporary_files();
    }
    if options.rotates_key && superblock.data_key.as_mut().is_some_and(DataKey::rotate) {
        superblock.sequence += 1;
        write_pair(&superblock, store.file())?;
        tracing::info!("the data key is sealed with the new encryption key");
    }
    let state = State::new(catalog, checkpoint, Some(store.clone()));
    let checkpointer =
        Checkpointer::new(Space::from_slabs(slabs).with_poison(poison.clone()), map, superblock);
    let shared = Shared::new(options, poison, store, log, state, checkpointer);
    if end > checkpoint.0 {
        for record in shared.log.since(checkpoint)? {
            let (position, record) = record?;
            shared.replay(position, &record)?;
        }
        tracing::info!(from = checkpoint.0, to = end, "replayed the log");
    }
    Ok(shared)
}

/// Opens or creates the data file. If only one superblock is intact, repairs the other one.
fn open_data(disk: &Arc<dyn Disk>) -> Result<(Arc<dyn DiskFile>, Superblock), StorageError> {
    let file = match disk.open(DATA) {
        Ok(file) => file,
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            if has_log(disk)? {
                return Err(StorageError::corrupt(DATA, 0, "the file is missing, but there is a log"));
            }
            return create_data(disk);
        }
        Err(error) => return Err(StorageError::io(DATA, "open", error)),
    };
    let found = match Superblock::find(&*file, disk.keys()) {
        Ok(found) => found,
        // The very first start was interrupted before any data existed.
        Err(StorageError::Corrupt { .. }) if !has_log(disk)? && length(&*file)? <= FRESH_BYTES => {
            return create_data(disk);
        }
        Err(error) => return Err(error),
    };
    for (copy, is_current) in found.is_current.into_iter().enumerate() {
        if !is_current {
            tracing::warn!(copy, "a superblock is damaged or outdated; restoring it from the other copy");
            found.superblock.write(&*file, copy)?;
            file.sync().map_err(|error| StorageError::io(DATA, "sync", error))?;
        }
    }
    Ok((file, found.superblock))
}

fn create_data(disk: &Arc<dyn Disk>) -> Result<(Arc<dyn DiskFile>, Superblock), StorageError> {
    let file = disk.create(DATA).map_err(|error| StorageError::io(DATA, "create", error))?;
    let superblock = Superblock { data_key: disk.keys().map(DataKey::random), ..Superblock::default() };
    for copy in 0..2 {
        superblock.write(&*file, copy)?;
    }
    file.sync().map_err(|error| StorageError::io(DATA, "sync", error))?;
    disk.sync_directory().map_err(|error| StorageError::io("directory", "sync", error))?;
    Ok((file, superblock))
}

/// Gives up the writes that are lost with missing log files, so that the rest can be opened.
/// Returns the last remaining position.
pub fn accept_loss(disk: &Arc<dyn Disk>) -> Result<LogPosition, StorageError> {
    let file = disk.open(DATA).map_err(|error| StorageError::io(DATA, "open", error))?;
    let mut superblock = Superblock::find(&*file, disk.keys())?.superblock;
    match remove_disconnected(disk, superblock.position.0)? {
        Some(position) => Ok(LogPosition(position)),
        None => {
            superblock.sequence += 1;
            superblock.has_log = false;
            write_pair(&superblock, &*file)?;
            Ok(superblock.position)
        }
    }
}

pub(crate) fn write_pair(superblock: &Superblock, file: &dyn DiskFile) -> Result<(), StorageError> {
    for copy in 0..2 {
        superblock.write(file, copy)?;
        file.sync().map_err(|error| StorageError::io(DATA, "sync", error))?;
    }
    Ok(())
}

/// Warns if the data file is shorter than it should be. What is left of it can still be opened.
fn check_length(store: &Store, slabs: &[Slab]) -> Result<(), StorageError> {
    let length = length(store.file())?;
    let last = slabs.iter().rposition(|slab| slab.live != 0);
    if last.is_some_and(|last| length <= slab_offset(last as u32)) {
        let detail = "the file is truncated; it may be an interrupted copy";
        store.note_damage(&StorageError::corrupt(DATA, length, detail));
    }
    Ok(())
}

/// Records in the superblock that the log exists, before any write is acknowledged. From then on it
/// is an error if no segment is found.
fn note_log(
    disk: &Arc<dyn Disk>,
    file: &dyn DiskFile,
    superblock: &mut Superblock,
    clock: &dyn Clock,
) -> Result<(), StorageError> {
    disk.sync_directory().map_err(|error| StorageError::io("directory", "sync", error))?;
    if superblock.sequence == 0 {
        // Nothing is stored yet, so there is nothing to scrub.
        superblock.scrubbed_ms = (clock.now_seconds() * 1000.0) as u64;
    }
    superblock.sequence += 1;
    superblock.has_log = true;
    write_pair(superblock, file)
}

fn length(file: &dyn DiskFile) -> Result<u64, StorageError> {
    file.length().map_err(|error| StorageError::io(DATA, "measure", error))
}

/// Whether any log segment has been in use.
fn has_log(disk: &Arc<dyn Disk>) -> Result<bool, StorageError> {
    let names = disk.list().map_err(|error| StorageError::io("directory", "list", error))?;
    for name in names {
        if let Some(first) = segment_first(&name) {
            // If this segment does not start the log, there were earlier ones.
            if first > 1 {
                return Ok(true);
            }
            let io = |error| StorageError::io(&name, "open", error);
            if disk.open(&name).map_err(io)?.length().map_err(io)? > SEGMENT_HEADER_BYTES as u64 {
                return Ok(true);
            }
        }
    }
    Ok(false)
}

/// Salts for log segments. They must be unpredictable for writers of documents, or counted if runs
/// must be reproducible.
fn salts(random: bool) -> Box<dyn Fn() -> u32 + Send + Sync> {
    let count = AtomicU32::new(1);
    if random {
        let state = RandomState::new();
        return Box::new(move || state.hash_one(count.fetch_add(1, Ordering::Relaxed)) as u32);
    }
    Box::new(move || count.fetch_add(0x9e37_79b9, Ordering::Relaxed))
}
