//! Adding a backup to a set.

use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;
use photondb_base::Clock;
use photondb_seal::KeyRing;
use photondb_storage::{Engine, LogMark, check_key_file, encryption_keys};

use crate::error::BackupError;
use crate::file::BackupFile;
use crate::set::{BackupSet, Moment, SetWriter};
use crate::stream::BackupStream;

/// The requested kind of backup.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum BackupMode {
    /// An increment if possible, otherwise a base.
    #[default]
    Automatic,
    /// A base.
    Full,
    /// An increment. Fails if that is not possible.
    IncrementalOnly,
}

/// The source of backups: an engine in this process, or a remote server.
pub trait BackupSource {
    /// Begins a base, or an increment after a mark. Returns `false` if nothing was written since
    /// the mark. Fails with [`BackupError::Discontinued`] if an increment is not possible.
    fn begin(&mut self, after: Option<LogMark>) -> Result<bool, BackupError>;

    /// The next piece of the backup. `None` after the last one.
    fn next_piece(&mut self) -> Result<Option<Bytes>, BackupError>;

    /// The keys with which [`take`] encrypts the pieces.
    fn keys(&self) -> Option<KeyRing>;
}

/// Backs up an engine in this process.
pub struct EngineSource {
    engine: Arc<dyn Engine>,
    clock: Arc<dyn Clock>,
    stream: Option<BackupStream>,
}

/// The progress of a backup.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct BackupProgress {
    /// Number of finished entries or records.
    pub items: u64,
    /// Total number of entries or records.
    pub items_total: u64,
    /// Number of bytes written.
    pub bytes: u64,
}

/// The result of a backup.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Taken {
    /// The new file. `None` if nothing was written since the last one.
    pub file: Option<BackupFile>,
    /// Why this is a base although the set contains earlier backups.
    pub discontinued: Option<String>,
}

impl EngineSource {
    /// Backs up an engine. The clock provides the times of backups.
    pub fn new(engine: Arc<dyn Engine>, clock: Arc<dyn Clock>) -> Self {
        Self { engine, clock, stream: None }
    }
}

impl BackupSource for EngineSource {
    fn keys(&self) -> Option<KeyRing> {
        encryption_keys(self.engine.snapshot().as_ref())
    }

    fn begin(&mut self, after: Option<LogMark>) -> Result<bool, BackupError> {
        let (engine, clock) = (&*self.engine, &*self.clock);
        self.stream = match after {
            None => Some(BackupStream::base(engine, clock)?),
            Some(mark) => BackupStream::increment(engine, clock, mark)?,
        };
        Ok(self.stream.is_some())
    }

    fn next_piece(&mut self) -> Result<Option<Bytes>, BackupError> {
        self.stream.as_mut().map_or(Ok(None), BackupStream::next_piece)
    }
}

/// Adds a backup to the set in a directory, which is created if necessary. `on_progress` receives the
/// progress, and can return `false` to cancel.
pub fn take(
    directory: &Path,
    source: &mut dyn BackupSource,
    mode: BackupMode,
    on_progress: &mut dyn FnMut(BackupProgress) -> bool,
) -> Result<Taken, BackupError> {
    let keys = source.keys();
    take_with_keys(directory, source, mode, keys.as_ref(), on_progress)
}

/// Like [`take`], with other keys than those of the source.
pub fn take_with_keys(
    directory: &Path,
    source: &mut dyn BackupSource,
    mode: BackupMode,
    keys: Option<&KeyRing>,
    on_progress: &mut dyn FnMut(BackupProgress) -> bool,
) -> Result<Taken, BackupError> {
    check_key_file(keys, directory)?;
    let writer = SetWriter::open(directory)?;
    let after = match mode {
        BackupMode::Full => None,
        _ => writer.set.end(),
    };
    if mode == BackupMode::IncrementalOnly && after.is_none() {
        return Err(BackupError::NothingToContinue { directory: directory.to_owned() });
    }
    let mut discontinued = None;
    let fitting = if after.is_some() { check_keys(&writer.set, keys) } else { Ok(()) };
    let is_begun = match fitting.and_then(|()| source.begin(after)) {
        Err(BackupError::Discontinued { reason }) if mode == BackupMode::Automatic => {
            discontinued = Some(reason);
            source.begin(None)?
        }
        // The data is unchanged since the last usable backup, but a newer one is damaged and prevents restores.
        Ok(false) if mode == BackupMode::Automatic && writer.set.plan(Moment::Latest).is_err() => {
            discontinued = Some("the newest backup cannot be restored".to_owned());
            source.begin(None)?
        }
        other => other?,
    };
    if !is_begun {
        return Ok(Taken { file: None, discontinued });
    }
    let mut file = writer.begin(keys)?;
    let start = after.filter(|_| discontinued.is_none());
    while let Some(piece) = source.next_piece()? {
        file.write(&piece)?;
        let header = file.header();
        if header.is_some_and(|header| start.is_some_and(|start| header.start != start)) {
            return Err(BackupError::Source("the source sent another backup than requested".to_owned()));
        }
        let items_total = header.map_or(0, |header| header.items);
        if !on_progress(BackupProgress { items: file.items(), items_total, bytes: file.bytes() }) {
            return Err(BackupError::Cancelled);
        }
    }
    Ok(Taken { file: Some(file.finish()?), discontinued })
}

/// Fails unless the keys of an increment would be enough to restore it.
fn check_keys(set: &BackupSet, keys: Option<&KeyRing>) -> Result<(), BackupError> {
    for file in set.stretches().last().into_iter().flat_map(|stretch| &stretch.files) {
        if !file.fits_keys(keys)? {
            let reason = format!("{} does not have the same encryption key", file.name());
            return Err(BackupError::Discontinued { reason });
        }
    }
    Ok(())
}
