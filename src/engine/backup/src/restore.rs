//! Restoring a data directory from a set.

use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::Bytes;
use photondb_base::{LogPosition, TreeId};
use photondb_storage::{Batch, Disk, DiskEngine, Engine, OpenOptions, RealDisk, check_key_file, load};

use crate::clock_check::{Boundary, Setback, check_clock};
use crate::error::BackupError;
use crate::file::{BackupFile, name_of, sync_directory};
use crate::reader::BackupItem;
use crate::set::{Moment, RestorePlan};

/// Memory for the trees while the log is applied, in bytes.
const CACHE_BYTES: u64 = 512 * 1024 * 1024;
/// Number of entries or records between two progress reports.
const PROGRESS_ITEMS: u64 = 1024;
/// What file systems themselves put into the root of an empty volume.
const VOLUME_FOLDERS: [&str; 7] =
    ["lost+found", ".snapshot", ".snapshots", ".zfs", ".fseventsd", ".Spotlight-V100", ".Trashes"];

/// The progress of a restore.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RestoreProgress {
    /// Number of backup bytes read.
    pub bytes: u64,
    /// Number of bytes in the required files. Fewer are read if the restore ends before the last
    /// record.
    pub bytes_total: u64,
}

/// The result of a restore.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Restored {
    /// The last log position in the restored data.
    pub position: LogPosition,
    /// The time of the restored state in milliseconds since 1970: all changes up to then are
    /// included.
    pub time_ms: u64,
    /// Number of entries in the base.
    pub entries: u64,
    /// Number of log records applied after the base.
    pub records: u64,
}

/// Lets a restore leave out entries of the base, which its caller reads later.
pub trait Sieve {
    /// Whether to store an entry of the base. They come in the order of their trees and keys.
    fn keeps(&mut self, _tree: TreeId, _key: &Bytes, _value: &Bytes) -> bool {
        true
    }

    /// Sees each batch of the increments before it is applied, and may add to it.
    fn follow(&mut self, _batch: &mut Batch) {}
}

/// Keeps everything.
struct NoSieve;

impl Sieve for NoSieve {}

struct Restore<'a> {
    plan: &'a RestorePlan,
    sieve: &'a mut dyn Sieve,
    on_progress: &'a mut dyn FnMut(RestoreProgress) -> bool,
    /// Total length of the files before the current one.
    bytes_before: u64,
    items_unreported: u64,
    is_base_sealed: bool,
    /// The commits of partitions so far. They take positions in the new log, but have none in the files.
    row_commits: u64,
    setback: Setback,
    restored: Restored,
}

/// Restores into a directory, which must be empty or missing, or contain the remains of an
/// interrupted restore. A server can only be started on it when everything is complete and durable.
/// `on_progress` receives the progress, and can return `false` to cancel.
pub fn restore_directory(
    plan: &RestorePlan,
    directory: &Path,
    on_progress: &mut dyn FnMut(RestoreProgress) -> bool,
) -> Result<Restored, BackupError> {
    let base = plan.files.first();
    let keys = base.and_then(|base| base.keys.as_ref());
    check_key_file(keys, directory)?;
    leftovers(directory)?;
    if let Some(base) = base
        && !base.fits_keys(keys)?
    {
        // Fails before anything is created, unless the file is plain.
        base.read()?;
    }
    // The lock keeps servers and other restores out until the end.
    let _lock = RealDisk::open_to_fill(directory, keys)?;
    let unfinished = directory.join(RealDisk::RESTORING);
    for path in leftovers(directory)? {
        remove(&path)?;
    }
    let restored = {
        let disk: Arc<dyn Disk> = Arc::new(RealDisk::open(&unfinished, keys)?);
        let result = restore(plan, &disk, on_progress);
        if result.is_err() {
            drop(disk);
            fs::remove_dir_all(&unfinished).map_err(BackupError::io("remove", &unfinished))?;
        }
        result?
    };
    publish(&unfinished, directory)?;
    Ok(restored)
}

/// Finds the remains of an interrupted restore. Fails if there are other files.
fn leftovers(directory: &Path) -> Result<Vec<PathBuf>, BackupError> {
    let entries = match fs::read_dir(directory) {
        Ok(entries) => entries,
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Vec::new()),
        Err(error) => return Err(BackupError::io("list", directory)(error)),
    };
    let mut paths = Vec::new();
    for entry in entries {
        paths.push(entry.map_err(BackupError::io("list", directory))?.path());
    }
    // The log files are moved to their place before the data file.
    let is_leftover =
        |path: &PathBuf| path.ends_with(RealDisk::RESTORING) || name_of(path).starts_with("log-");
    // A member of a cluster keeps its folder and the server's other files when its data is copied anew.
    if paths.iter().any(|path| path.ends_with("cluster")) {
        paths.retain(|path| path.ends_with("data") || is_leftover(path));
    }
    paths.retain(|path| !path.ends_with("lock") && !VOLUME_FOLDERS.iter().any(|name| path.ends_with(name)));
    let is_interrupted = paths.iter().any(|path| path.ends_with(RealDisk::RESTORING));
    match paths.is_empty() || is_interrupted && paths.iter().all(is_leftover) {
        true => Ok(paths),
        false => Err(BackupError::NotEmpty { directory: directory.to_owned() }),
    }
}

fn remove(path: &Path) -> Result<(), BackupError> {
    let removed = if path.is_dir() { fs::remove_dir_all(path) } else { fs::remove_file(path) };
    removed.map_err(BackupError::io("remove", path))
}

/// Moves the restored files to their final place. The data file is last, because nothing can be
/// opened without it.
fn publish(from: &Path, to: &Path) -> Result<(), BackupError> {
    let mut names = Vec::new();
    for entry in fs::read_dir(from).map_err(BackupError::io("list", from))? {
        names.push(entry.map_err(BackupError::io("list", from))?.file_name());
    }
    names.sort_by_key(|name| name == "data");
    for name in names.iter().filter(|name| *name != "lock") {
        let path = from.join(name);
        fs::rename(&path, to.join(name)).map_err(BackupError::io("move", &path))?;
    }
    fs::remove_dir_all(from).map_err(BackupError::io("remove", from))?;
    sync_directory(to)
}

/// Restores onto an empty disk.
pub fn restore(
    plan: &RestorePlan,
    disk: &Arc<dyn Disk>,
    on_progress: &mut dyn FnMut(RestoreProgress) -> bool,
) -> Result<Restored, BackupError> {
    restore_with_cache(plan, disk, CACHE_BYTES, on_progress)
}

/// The same with another limit for the memory of the trees, in bytes.
pub fn restore_with_cache(
    plan: &RestorePlan,
    disk: &Arc<dyn Disk>,
    cache_bytes_max: u64,
    on_progress: &mut dyn FnMut(RestoreProgress) -> bool,
) -> Result<Restored, BackupError> {
    restore_through(plan, disk, cache_bytes_max, &mut NoSieve, on_progress)
}

/// The same without the entries that a sieve leaves out.
pub fn restore_through(
    plan: &RestorePlan,
    disk: &Arc<dyn Disk>,
    cache_bytes_max: u64,
    sieve: &mut dyn Sieve,
    on_progress: &mut dyn FnMut(RestoreProgress) -> bool,
) -> Result<Restored, BackupError> {
    let nothing = || BackupError::NotCovered("the plan has no files".to_owned());
    let (base, increments) = plan.files.split_first().ok_or_else(nothing)?;
    let restored = Restored::default();
    let mut restore = Restore {
        plan,
        sieve,
        on_progress,
        bytes_before: 0,
        items_unreported: 0,
        is_base_sealed: false,
        row_commits: 0,
        setback: Setback::after(base),
        restored,
    };
    restore.base(base, disk)?;
    if !increments.is_empty() {
        restore.increments(increments, disk, cache_bytes_max)?;
    }
    if let Moment::Time(wanted_ms) = plan.moment {
        restore.setback.check(wanted_ms, restore.restored.position)?;
    }
    Ok(restore.restored)
}

impl Restore<'_> {
    fn base(&mut self, base: &BackupFile, disk: &Arc<dyn Disk>) -> Result<(), BackupError> {
        let mut reader = base.read()?;
        self.is_base_sealed = reader.is_sealed();
        let next = &mut || loop {
            self.report_progress(reader.bytes_read())?;
            match reader.next_item()? {
                Some(BackupItem::Entry { tree, key, value }) if self.sieve.keeps(tree, &key, &value) => {
                    return Ok(Some((tree, key, value)));
                }
                Some(BackupItem::Entry { .. }) => {}
                Some(BackupItem::Record { .. } | BackupItem::Rows { .. }) => {
                    return Err(BackupError::damaged(&base.name(), 0, "a base was expected"));
                }
                None => return Ok(None),
            }
        };
        let position = base.header.end.position;
        let loaded = load::<BackupError>(disk, position, next)?;
        self.bytes_before += base.bytes;
        self.restored =
            Restored { position, time_ms: base.header.time_ms, entries: loaded.entries, records: 0 };
        Ok(())
    }

    fn increments(
        &mut self,
        increments: &[BackupFile],
        disk: &Arc<dyn Disk>,
        cache_bytes_max: u64,
    ) -> Result<(), BackupError> {
        let engine = DiskEngine::open(OpenOptions {
            cache_bytes_max,
            log_keep_bytes: 0,
            scrub_bytes_per_second: 0,
            ..OpenOptions::new(Arc::clone(disk))
        })?;
        for increment in increments {
            let is_applied = increment.header.end.position <= self.restored.position;
            if !is_applied && !self.increment_or_replacement(increment, &engine)? {
                break;
            }
        }
        engine.wait_durable(engine.applied())?;
        engine.checkpoint()?;
        Ok(engine.close()?)
    }

    /// The server that writes a continuous backup may merge its increments during a restore.
    fn increment_or_replacement(
        &mut self,
        increment: &BackupFile,
        engine: &DiskEngine,
    ) -> Result<bool, BackupError> {
        match self.increment(increment, engine) {
            Err(error) if error.is_missing_file() => {
                self.increment_or_replacement(&increment.replacement()?.ok_or(error)?, engine)
            }
            result => result,
        }
    }

    /// Applies the new records of an increment. Returns `false` if the restore ends within it.
    fn increment(&mut self, increment: &BackupFile, engine: &DiskEngine) -> Result<bool, BackupError> {
        let name = increment.name();
        let damaged = |reader_at, detail| BackupError::damaged(&name, reader_at, detail);
        let mut reader = increment.read()?;
        if self.is_base_sealed && !reader.is_sealed() {
            return Err(damaged(0, "it is plain, but continues an encrypted backup"));
        }
        while let Some(item) = reader.next_item()? {
            self.report_progress(reader.bytes_read())?;
            let (position, time_ms, record, is_rows) = match item {
                BackupItem::Record { position, time_ms, record } => (position, time_ms, record, false),
                BackupItem::Rows { position, time_ms, record } => (position, Some(time_ms), record, true),
                BackupItem::Entry { .. } => return Err(damaged(0, "an increment was expected")),
            };
            if position <= self.restored.position {
                continue;
            }
            let is_behind = match self.plan.moment {
                Moment::Latest => false,
                Moment::Position(last) => position.0 > last,
                Moment::Time(last_ms) => time_ms.is_some_and(|time_ms| time_ms > last_ms),
            };
            if is_behind {
                if let (Moment::Time(wanted_ms), Some(time_ms)) = (self.plan.moment, time_ms) {
                    let boundary = if is_rows {
                        Boundary::of_rows(position, wanted_ms)
                    } else {
                        Boundary { position, time_ms }
                    };
                    check_clock(&self.plan.files, wanted_ms, boundary)?;
                }
                return Ok(false);
            }

            let malformed = || damaged(reader.bytes_read(), "a record is invalid");
            let batch = Batch::unseal(&record).ok_or_else(malformed)?;
            let mut batch = crate::reshaping::with_documents(batch, engine)?.ok_or_else(malformed)?;
            self.sieve.follow(&mut batch);
            let committed = engine.commit(batch)?;
            if is_rows {
                self.row_commits += 1;
                self.restored.time_ms = self.restored.time_ms.max(time_ms.unwrap_or(0));
                self.restored.records += 1;
                continue;
            }

            if committed.0 != position.0 + self.row_commits {
                return Err(damaged(reader.bytes_read(), "a record is out of order"));
            }
            if let Some(time_ms) = time_ms {
                self.setback.note(position, time_ms);
            }
            self.restored.position = position;
            self.restored.time_ms = time_ms.unwrap_or(self.restored.time_ms);
            self.restored.records += 1;
        }
        self.bytes_before += increment.bytes;
        // There were no further changes up to this time.
        self.restored.time_ms = match self.plan.moment {
            Moment::Time(last_ms) => increment.complete_ms().min(last_ms),
            _ => increment.header.time_ms,
        };
        Ok(true)
    }

    fn report_progress(&mut self, bytes_read: u64) -> Result<(), BackupError> {
        self.items_unreported += 1;
        if self.items_unreported < PROGRESS_ITEMS {
            return Ok(());
        }
        self.items_unreported = 0;
        let bytes_total = self.plan.files.iter().map(|file| file.bytes).sum();
        let progress = RestoreProgress { bytes: self.bytes_before + bytes_read, bytes_total };
        if (self.on_progress)(progress) { Ok(()) } else { Err(BackupError::Cancelled) }
    }
}
