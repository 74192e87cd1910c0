//! A set: the backup files in a directory, and what can be restored from them.

use std::cmp::Reverse;
use std::collections::{BTreeMap, HashSet};
use std::fs::{self, TryLockError};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::{panic, thread};

use photondb_seal::{KeyRing, private};
use photondb_storage::{FileLock, LogMark, create_directory};

use crate::error::BackupError;
use crate::file::{BackupFile, PendingFile, name_of, read_header, sync_directory};
use crate::header::{BackupKind, Totals};
use crate::history::{History, Increments, Stretch, bases, histories, stretches};
use crate::location::{ListedFile, list, list_remote, names};
use crate::name::{FileName, NUMBER_BEFORE_BASE, NUMBER_MAX, TimelineName, is_partial};
use crate::remote::RemoteDirectory;
use crate::restore::{RestoreProgress, Restored, restore_directory};
use crate::selection::retain_needed;
use crate::time_text::time_text;
use crate::timeline::Timeline;

/// Locked while the set is changed.
const LOCK: &str = "lock";
/// Number of attempts to open a set whose files are being merged.
const LISTINGS_MAX: usize = 4;
/// Number of remote files whose headers are requested at the same time.
const REMOTE_READERS: usize = 8;

/// The backup files of a directory, a tar file or a remote directory.
#[derive(Debug)]
pub struct BackupSet {
    directory: PathBuf,
    /// Oldest first.
    files: Vec<BackupFile>,
    unreadable: Vec<Unreadable>,
    /// Present if only some of its files were opened.
    whole: Option<RemoteSet>,
}

/// The files of a remote directory, or those of one of its timelines.
#[derive(Clone, Debug)]
struct RemoteSet {
    directory: Arc<dyn RemoteDirectory>,
    timeline: Option<Timeline>,
}

/// A file with a damaged header or end, or in which a restore has found damage.
#[derive(Debug)]
pub struct Unreadable {
    /// Its path.
    pub path: PathBuf,
    /// Its number in the directory into which it was written.
    pub number: u32,
    /// From its name or its header, if one of them has it.
    timestamp_ms: Option<u64>,
    timeline: Option<Timeline>,
    /// The state that it would lead to, if that is known.
    end: Option<LogMark>,
    /// The error.
    pub error: BackupError,
}

/// The state to restore.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Moment {
    /// The latest state in the set.
    Latest,
    /// A position of the log.
    Position(u64),
    /// The state at a time in milliseconds since 1970.
    Time(u64),
}

/// The files that are needed to restore a state.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RestorePlan {
    /// The base and the required increments.
    pub files: Vec<BackupFile>,
    /// The state at which to stop in the last file.
    pub moment: Moment,
}

impl BackupSet {
    /// Opens the set in a directory, which may be empty, or in an uncompressed tar file.
    pub fn open(directory: impl Into<PathBuf>) -> Result<Self, BackupError> {
        let directory = directory.into();
        Self::open_settled(|| Self::read_directory(directory.clone()))
    }

    /// Opens the set in a directory on another machine. Only the first and the last bytes of each file are read.
    pub fn open_remote(directory: &Arc<dyn RemoteDirectory>) -> Result<Self, BackupError> {
        let remote = RemoteSet { directory: Arc::clone(directory), timeline: None };
        Self::open_settled(|| Self::read_remote(&remote, None))
    }

    /// The same for restoring one moment, optionally of one timeline. The files of other moments are only opened if
    /// something is wrong with those of this one.
    pub fn open_remote_for(
        directory: &Arc<dyn RemoteDirectory>,
        moment: Moment,
        timeline: Option<Timeline>,
    ) -> Result<Self, BackupError> {
        let remote = RemoteSet { directory: Arc::clone(directory), timeline };
        let set = Self::open_settled(|| Self::read_remote(&remote, Some(moment)))?;
        if !set.is_partial() || set.unreadable.is_empty() && set.plan(moment).is_ok() {
            return Ok(set);
        }
        Self::open_settled(|| Self::read_remote(&remote, None))
    }

    /// Whether [`BackupSet::open_remote_for`] has left files out.
    pub fn is_partial(&self) -> bool {
        self.whole.is_some()
    }

    /// Reads a set again if a continuous backup has removed a file between the listing and its opening.
    fn open_settled(read: impl Fn() -> Result<Self, BackupError>) -> Result<Self, BackupError> {
        let was_removed = |file: &Unreadable| file.timeline.is_some() && file.error.is_missing_file();
        for _ in 1..LISTINGS_MAX {
            let set = read()?;
            // A listing can also miss a file that is added meanwhile, and have the note after it.
            let lacks_end =
                set.files.last().is_some_and(|last| last.later_position > last.header.end.position.0);
            if !lacks_end && !set.unreadable.iter().any(was_removed) {
                return Ok(set);
            }
        }
        read()
    }

    fn read_directory(directory: PathBuf) -> Result<Self, BackupError> {
        let listing = list(&directory)?;
        let mut set = Self { files: Vec::new(), unreadable: Vec::new(), directory, whole: None };
        for listed in &listing.files {
            set.add(listed, BackupFile::open(listed));
        }
        if let Some(error) = listing.damage {
            // The missing files may be the newest.
            let path = set.directory.clone();
            let timestamp_ms = Some(u64::MAX);
            set.unreadable.push(Unreadable {
                path,
                number: NUMBER_MAX,
                timestamp_ms,
                timeline: None,
                end: None,
                error,
            });
        }
        Ok(set.sorted())
    }

    fn read_remote(remote: &RemoteSet, moment: Option<Moment>) -> Result<Self, BackupError> {
        let RemoteSet { directory, timeline } = remote;
        let mut listing = list_remote(directory)?;
        listing.retain(|listed| timeline.is_none() || listed.name.timeline == *timeline);

        let count = listing.len();
        if let Some(moment) = moment {
            retain_needed(&mut listing, moment);
        }
        let whole = (listing.len() < count).then(|| remote.clone());

        // The newest files are the next to be merged.
        listing.sort_by_key(|listed| Reverse(listed.name.timestamp_ms));
        let open_all = |files: &[ListedFile]| -> Result<Vec<_>, BackupError> {
            let open = |listed| match BackupFile::open(listed) {
                // A failed transfer says nothing about the file, which may be the one to restore.
                Err(error @ BackupError::Io { .. }) if !error.is_missing_file() => Err(error),
                opened => Ok(opened),
            };
            files.iter().map(open).collect()
        };
        let parts = listing.chunks(listing.len().div_ceil(REMOTE_READERS).max(1));
        let opened = thread::scope(|scope| {
            let readers: Vec<_> = parts.map(|part| scope.spawn(|| open_all(part))).collect();
            let results = readers.into_iter().map(|reader| reader.join());
            results
                .map(|result| result.unwrap_or_else(|cause| panic::resume_unwind(cause)))
                .collect::<Result<Vec<_>, _>>()
        })?;
        let mut set =
            Self { files: Vec::new(), unreadable: Vec::new(), directory: directory.address().into(), whole };
        for (listed, opened) in listing.iter().zip(opened.into_iter().flatten()) {
            set.add(listed, opened);
        }
        Ok(set.sorted())
    }

    fn add(&mut self, listed: &ListedFile, opened: Result<BackupFile, BackupError>) {
        match opened {
            Ok(file) => self.files.push(file),
            Err(error) => {
                let from_header = || read_header(listed).ok().map(|(header, _)| header.time_ms);
                let timestamp_ms = listed.name.timestamp_ms.or_else(from_header);
                let FileName { number, timeline, .. } = listed.name;
                self.unreadable.push(Unreadable {
                    path: listed.path.clone(),
                    number,
                    timestamp_ms,
                    timeline,
                    end: TimelineName::parse(&name_of(&listed.path)).map(|name| name.end),
                    error,
                });
            }
        }
    }

    fn sorted(mut self) -> Self {
        self.files.sort_by(|one, other| (one.order(), &one.path).cmp(&(other.order(), &other.path)));
        self.unreadable.sort_by_key(|file| (file.timestamp_ms, file.number));
        self
    }

    /// Reads its files with these keys. They also encrypt what is restored.
    #[must_use]
    pub fn with_keys(mut self, keys: Option<&KeyRing>) -> Self {
        for file in &mut self.files {
            file.keys = keys.cloned();
        }
        self
    }

    /// Leaves out all files but those of one timeline, or of none.
    pub fn select_timeline(&mut self, timeline: Option<Timeline>) {
        self.files.retain(|file| file.timeline == timeline);
        self.unreadable.retain(|file| file.timeline == timeline || file.path == self.directory);
    }

    /// Whether a directory or a tar file contains backups.
    pub fn is_set(path: &Path) -> bool {
        list(path).is_ok_and(|listing| !listing.files.is_empty())
    }

    /// The directory of the set.
    pub fn directory(&self) -> &Path {
        &self.directory
    }

    /// The files, oldest first.
    pub fn files(&self) -> &[BackupFile] {
        &self.files
    }

    /// Files with a damaged header or end.
    pub fn unreadable(&self) -> &[Unreadable] {
        &self.unreadable
    }

    /// Total length of all files in bytes.
    pub fn bytes(&self) -> u64 {
        self.files.iter().map(|file| file.bytes).sum()
    }

    /// The states that can be restored: at least one stretch for each base, oldest first.
    pub fn stretches(&self) -> Vec<Stretch> {
        stretches(&self.files)
    }

    /// The stretches, grouped into histories. The last one contains the newest backup.
    pub fn histories(&self) -> Vec<History> {
        histories(self.stretches())
    }

    /// The end of the newest backup, from which an increment can continue.
    pub fn end(&self) -> Option<LogMark> {
        self.stretches().last().map(Stretch::end)
    }

    /// The files that are needed to restore a state. If several histories cover it, the newest one is
    /// used. If none does, the error says which states are available.
    pub fn plan(&self, moment: Moment) -> Result<RestorePlan, BackupError> {
        let stretches = self.stretches();
        let Some(newest) = stretches.last() else { return Err(self.no_stretch()) };
        if moment == Moment::Latest {
            self.check_newest(newest)?;
        }
        let is_inside = |stretch: &&Stretch| stretch.covers(moment);
        let Some(stretch) = stretches.iter().rev().find(is_inside) else {
            let mut text = not_covered(moment, &stretches);
            for file in &self.unreadable {
                text.push_str(&format!("; {}", file.error));
            }
            return Err(BackupError::NotCovered(text));
        };
        self.check_single_writer(stretch, moment)?;

        // A base whose name is later than the moment was taken after the clock had gone back, and may have later writes.
        let has_earlier_name = |other: &&Stretch| match moment {
            Moment::Time(time_ms) => other.base().is_some_and(|base| base.order().0 <= time_ms),
            _ => true,
        };
        let alike = stretches.iter().rev().filter(|other| other.end() == stretch.end());
        let stretch = alike.filter(is_inside).find(has_earlier_name).unwrap_or(stretch);

        let mut files = stretch.files.clone();
        if let Moment::Position(position) = moment {
            files.retain(|file| {
                file.header.kind == BackupKind::Base || file.header.start.position.0 < position
            });
        }
        Ok(RestorePlan { files, moment })
    }

    /// Restores a state like [`restore_directory`], and returns the plan that has succeeded. A file that turns out to be
    /// damaged becomes [unreadable](Self::unreadable()), and is only an error if no other files lead to the same state.
    pub fn restore_into(
        &mut self,
        moment: Moment,
        directory: &Path,
        on_progress: &mut dyn FnMut(RestoreProgress) -> bool,
    ) -> Result<(RestorePlan, Restored), BackupError> {
        let mut plan = self.plan(moment)?;
        loop {
            match restore_directory(&plan, directory, on_progress) {
                Ok(restored) => return Ok((plan, restored)),
                Err(error) => plan = self.plan_around(&plan, &error)?.ok_or(error)?,
            }
        }
    }

    /// Another plan for the state of one that has failed, if the reason was a damaged file.
    fn plan_around(
        &mut self,
        failed: &RestorePlan,
        error: &BackupError,
    ) -> Result<Option<RestorePlan>, BackupError> {
        let BackupError::Damaged { file: name, offset, detail } = error else { return Ok(None) };
        let Some(damaged) = failed.files.iter().find(|file| file.name() == *name) else { return Ok(None) };
        if let Some(remote) = self.whole.take() {
            *self = Self::open_settled(|| Self::read_remote(&remote, None))?.with_keys(damaged.keys.as_ref());
        }

        let history = self.histories().into_iter().rfind(|history| history.contains(damaged));
        self.files.retain(|file| file.path != damaged.path);
        self.unreadable.push(Unreadable {
            path: damaged.path.clone(),
            number: damaged.number,
            timestamp_ms: Some(damaged.order().0),
            timeline: damaged.timeline,
            end: Some(damaged.header.end),
            error: BackupError::damaged(name, *offset, detail),
        });

        // In another history, the same position or time is another state.
        let (Some(history), Ok(plan)) = (history, self.plan(failed.moment)) else { return Ok(None) };
        let is_of_history = |file: &BackupFile| match file.timeline {
            Some(_) => file.timeline == damaged.timeline,
            None => history.contains(file),
        };
        Ok(plan.files.last().is_some_and(is_of_history).then_some(plan))
    }

    /// Fails if another server has written a timeline at the same time as that of a stretch. Which of them has the newest
    /// file is then a matter of chance.
    fn check_single_writer(&self, stretch: &Stretch, moment: Moment) -> Result<(), BackupError> {
        let mut periods: BTreeMap<Timeline, (u64, u64)> = BTreeMap::new();
        for file in &self.files {
            if let (Some(timeline), (time_ms, _)) = (file.timeline, file.order()) {
                // A server that was only idle had a state of its own at that time, too.
                let last_ms = match moment {
                    Moment::Time(_) => time_ms.max(file.idle_until_ms),
                    _ => time_ms,
                };
                periods.entry(timeline).or_insert((time_ms, time_ms)).1 = last_ms;
            }
        }
        let chosen = stretch.newest().and_then(|file| periods.get(&file.timeline?));
        let (first_ms, last_ms) = match (chosen, moment) {
            (None, _) => return Ok(()),
            (Some(_), Moment::Time(time_ms)) => (time_ms, time_ms),
            (Some(period), _) => *period,
        };
        periods.retain(|_, period| period.0 <= last_ms && first_ms <= period.1);
        if periods.len() < 2 {
            return Ok(());
        }
        let described = |(timeline, (first_ms, last_ms))| {
            format!("{timeline} ({} to {})", time_text(first_ms), time_text(last_ms))
        };
        Err(BackupError::NotCovered(format!(
            "several servers have written these backups at the same time; choose one with --timeline: {}",
            periods.into_iter().map(described).collect::<Vec<_>>().join(", ")
        )))
    }

    /// The error for a set from which nothing can be restored.
    fn no_stretch(&self) -> BackupError {
        let directory = self.directory.clone();
        let mut reasons: Vec<String> = self.unreadable.iter().map(|file| file.error.to_string()).collect();
        if let Some(file) = self.files.first() {
            reasons.push(format!("the full backup before {} is missing", file.name()));
        }
        match reasons.is_empty() {
            true => BackupError::NoBackup { directory },
            false => BackupError::NoReadableBackup { directory, reason: reasons.join("; ") },
        }
    }

    /// Whether an unreadable file may have been written after another file.
    fn may_be_newer(&self, lost: &Unreadable, file: &BackupFile) -> bool {
        match lost.timestamp_ms {
            Some(timestamp_ms) => (timestamp_ms, lost.number) > file.order(),
            // Only an earlier version has written names without timestamps.
            None if file.timestamp_ms.is_some() => false,
            // Numbers of different directories cannot be compared.
            None => lost.number > file.number || self.files.iter().any(|other| other.number == lost.number),
        }
    }

    /// Checks that the files added after the newest stretch continue it. Otherwise the latest state
    /// that can be restored is older than users expect.
    fn check_newest(&self, newest: &Stretch) -> Result<(), BackupError> {
        let Some(last) = newest.newest() else { return Ok(()) };
        let until = newest.positions().1;
        let has_later_state =
            |lost: &&Unreadable| lost.end != Some(newest.end()) && self.may_be_newer(lost, last);
        if let Some(lost) = self.unreadable.iter().find(has_later_state) {
            return Err(BackupError::NotCovered(format!(
                "{}; the backups before it end at position {until}, which can still be restored",
                lost.error
            )));
        }
        let reachable = Increments::new(&self.files).reachable(bases(&self.files));
        let is_orphan = |file: &&BackupFile| {
            let awaited_its_base = file.timeline.is_some() && file.number == NUMBER_BEFORE_BASE;
            !reachable.contains(file.path.as_path()) && !awaited_its_base
        };
        let orphan = self.files.iter().filter(is_orphan).find(|file| file.order() > last.order());
        match orphan {
            Some(orphan) => Err(BackupError::NotCovered(format!(
                "{}, which starts after position {}, has no predecessor; the backups before it end at position {until}, which can still be restored",
                orphan.name(),
                orphan.header.start.position
            ))),
            None if last.later_position > until => Err(BackupError::NotCovered(format!(
                "the newest files, up to position {}, are missing; the backups before them end at position {until}, which can still be restored",
                last.later_position
            ))),
            None => Ok(()),
        }
    }

    /// Reads all files completely. `on_progress` receives the result for each file, and can return `false`
    /// to stop. Returns what can be restored from the intact files.
    pub fn verify(
        &self,
        on_progress: &mut dyn FnMut(&BackupFile, Result<Totals, BackupError>) -> bool,
    ) -> Result<Vec<Stretch>, BackupError> {
        let mut whole = Vec::new();
        for file in &self.files {
            let result = file.verify();
            if result.is_ok() {
                whole.push(file.clone());
            }
            if !on_progress(file, result) {
                return Err(BackupError::Cancelled);
            }
        }
        Ok(stretches(&whole))
    }

    /// Keeps the `count` bases that lead to the newest backups, with their increments, and removes the other backups.
    /// Returns the removed files, except for unreadable ones. Continuous backups are left alone. Removes nothing if the
    /// files of the newest state are damaged.
    pub fn retain(&mut self, count: usize) -> Result<Vec<BackupFile>, BackupError> {
        let _lock = lock(&self.directory)?;
        self.select_timeline(None);
        let stretches = self.stretches();
        let mut seen = HashSet::new();
        let newest_first = stretches.iter().rev().filter_map(Stretch::base);
        let kept: Vec<&BackupFile> =
            newest_first.filter(|base| seen.insert(&base.path)).take(count.max(1)).collect();
        let oldest = kept.iter().min_by_key(|base| base.order());
        let Some(oldest) = oldest.filter(|_| kept.len() >= count) else { return Ok(Vec::new()) };
        let increments = Increments::new(&self.files);
        let needed = increments.reachable(kept.iter().copied());
        let reachable = increments.reachable(bases(&self.files));
        // A newer increment without a predecessor stays, because the missing file may still arrive.
        let is_old = |file: &&BackupFile| match reachable.contains(file.path.as_path()) {
            true => !needed.contains(file.path.as_path()),
            false => file.order() < oldest.order(),
        };
        let old: Vec<BackupFile> = self.files.iter().filter(is_old).cloned().collect();
        let lost = self.unreadable.iter().filter(|lost| !self.may_be_newer(lost, oldest));

        // So far, only the ends of the kept files were read. An old backup may be the last intact one.
        if !old.is_empty() {
            for file in stretches.last().into_iter().flat_map(|newest| &newest.files) {
                file.verify()?;
            }
        }

        // Newest first: if this is interrupted, the remaining files can still be restored.
        for path in lost.map(|file| &file.path).chain(old.iter().rev().map(|file| &file.path)) {
            fs::remove_file(path).map_err(BackupError::io("remove", path))?;
        }
        sync_directory(&self.directory)?;
        *self = Self::open(self.directory.clone())?;
        Ok(old)
    }
}

fn not_covered(moment: Moment, stretches: &[Stretch]) -> String {
    let mut text = match moment {
        Moment::Time(_) => "the backups do not cover this time; they cover".to_owned(),
        _ => "the backups do not cover this position; they cover".to_owned(),
    };
    for (index, stretch) in stretches.iter().enumerate() {
        let ((first, last), (first_ms, last_ms)) = (stretch.positions(), stretch.times_ms());
        let separator = if index == 0 { "" } else { "," };
        text.push_str(&match moment {
            Moment::Time(_) => format!("{separator} {} to {}", time_text(first_ms), time_text(last_ms)),
            _ => format!("{separator} {first} to {last}"),
        });
    }
    text
}

fn lock(directory: &Path) -> Result<FileLock, BackupError> {
    let path = directory.join(LOCK);
    match FileLock::acquire(private::create_file(&path).map_err(BackupError::io("open", &path))?) {
        Ok(lock) => Ok(lock),
        Err(TryLockError::WouldBlock) => Err(BackupError::Busy { directory: directory.to_owned() }),
        Err(TryLockError::Error(error)) => Err(BackupError::io("lock", &path)(error)),
    }
}

/// A set that is locked against changes by others.
pub(crate) struct SetWriter {
    pub set: BackupSet,
    _lock: FileLock,
}

impl SetWriter {
    /// Opens and locks a set. Creates its directory if necessary.
    pub(crate) fn open(directory: &Path) -> Result<Self, BackupError> {
        create_directory(directory).map_err(BackupError::io("create", directory))?;
        let lock = lock(directory)?;
        for name in names(directory)?.into_iter().filter(|name| is_partial(name)) {
            let path = directory.join(name);
            fs::remove_file(&path).map_err(BackupError::io("remove", &path))?;
        }
        let mut set = BackupSet::open(directory)?;
        // The files of a continuous backup cannot be continued, because they are merged.
        set.select_timeline(None);
        Ok(Self { set, _lock: lock })
    }

    /// Begins the next file.
    pub(crate) fn begin(&self, keys: Option<&KeyRing>) -> Result<PendingFile, BackupError> {
        let numbers = self.set.files.iter().map(|file| file.number);
        let last = numbers.chain(self.set.unreadable.iter().map(|file| file.number)).max().unwrap_or(0);
        if last >= NUMBER_MAX {
            return Err(BackupError::NotCovered(format!(
                "a directory can contain {NUMBER_MAX} backups; use a new one"
            )));
        }
        let readable = self.set.files.iter().map(|file| file.order().0);
        let newest_ms = readable.chain(self.set.unreadable.iter().filter_map(|file| file.timestamp_ms)).max();
        PendingFile::create(
            &self.set.directory,
            last + 1,
            newest_ms.map_or(0, |ms| ms.saturating_add(1)),
            keys,
        )
    }
}
