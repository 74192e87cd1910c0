//! How the files of a set continue each other.
//!
//! A directory can be a merged copy of several, for example of those before and after a recovery. File numbers and log
//! positions then repeat, so only marks connect files, and only timestamps order them.

use std::collections::hash_map::Entry;
use std::collections::{HashMap, HashSet};
use std::path::Path;

use photondb_storage::LogMark;

use crate::file::{BackupFile, Order};
use crate::header::BackupKind;
use crate::set::Moment;

/// A base with the increments after it. Any log position and time from the end of the base to the
/// end of the last increment can be restored.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Stretch {
    /// The files, beginning with the base.
    pub files: Vec<BackupFile>,
}

/// Stretches that follow each other in file numbers and log positions. Another history begins when either goes back: after
/// a recovery, or with the backups of another server.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct History {
    /// The stretches, oldest first.
    pub stretches: Vec<Stretch>,
}

impl Stretch {
    /// The full backup with which it begins.
    pub fn base(&self) -> Option<&BackupFile> {
        self.files.first()
    }

    /// The mark at which it ends.
    pub fn end(&self) -> LogMark {
        self.files.last().map(|file| file.header.end).unwrap_or_default()
    }

    /// The first and the last log position that can be restored.
    pub fn positions(&self) -> (u64, u64) {
        (self.base().map_or(0, |base| base.header.end.position.0), self.end().position.0)
    }

    /// The first and the last time that can be restored, in milliseconds since 1970.
    pub fn times_ms(&self) -> (u64, u64) {
        let first_ms = self.base().map_or(0, |base| base.header.time_ms);
        (first_ms, self.files.last().map_or(0, BackupFile::complete_ms))
    }

    /// Whether it can be restored as of a moment. Every stretch has a latest state.
    pub fn covers(&self, moment: Moment) -> bool {
        let (first, last) = self.positions();
        let (first_ms, last_ms) = self.times_ms();
        match moment {
            Moment::Latest => true,
            Moment::Position(position) => (first..=last).contains(&position),
            Moment::Time(time_ms) => (first_ms..=last_ms).contains(&time_ms),
        }
    }

    /// The file that was written last.
    pub(crate) fn newest(&self) -> Option<&BackupFile> {
        self.files.iter().max_by_key(|file| file.order())
    }

    fn order(&self) -> (Option<Order>, Option<Order>) {
        (self.newest().map(BackupFile::order), self.base().map(BackupFile::order))
    }

    fn follows(&self, earlier: &Self) -> bool {
        let timeline = |stretch: &Self| stretch.newest().and_then(|file| file.timeline);
        if timeline(self).is_some() || timeline(earlier).is_some() {
            return timeline(self) == timeline(earlier);
        }
        let number = |file: Option<&BackupFile>| file.map(|file| file.number);
        let is_next =
            number(earlier.files.last()) < number(self.base()) && earlier.positions().1 <= self.positions().0;
        is_next || self.end() == earlier.end()
    }
}

impl History {
    /// Whether a file is part of it.
    pub fn contains(&self, file: &BackupFile) -> bool {
        self.stretches.iter().any(|stretch| stretch.files.contains(file))
    }
}

/// Groups stretches, which must be ordered from the oldest to the newest.
pub(crate) fn histories(stretches: Vec<Stretch>) -> Vec<History> {
    let groups = stretches.chunk_by(|earlier, later| later.follows(earlier));
    groups.map(|group| History { stretches: group.to_vec() }).collect()
}

/// The increments of a set, by the marks after which they begin.
pub(crate) struct Increments<'a>(HashMap<LogMark, Vec<&'a BackupFile>>);

impl<'a> Increments<'a> {
    pub(crate) fn new(files: &'a [BackupFile]) -> Self {
        let mut by_start: HashMap<LogMark, Vec<&BackupFile>> = HashMap::new();
        for file in files.iter().filter(|file| file.header.kind == BackupKind::Increment) {
            by_start.entry(file.header.start).or_default().push(file);
        }
        Self(by_start)
    }

    /// The paths of some bases, and of all increments that continue them.
    pub(crate) fn reachable(&self, bases: impl Iterator<Item = &'a BackupFile>) -> HashSet<&'a Path> {
        let mut pending: Vec<&BackupFile> = bases.collect();
        let mut paths = HashSet::new();
        while let Some(file) = pending.pop() {
            if paths.insert(file.path.as_path()) {
                pending.extend(self.after(file.header.end));
            }
        }
        paths
    }

    fn after(&self, mark: LogMark) -> &[&'a BackupFile] {
        self.0.get(&mark).map_or(&[], Vec::as_slice)
    }

    /// One stretch for each end that a base leads to. There are several if a copy of a data directory has continued the
    /// same log.
    fn stretches(&self, base: &'a BackupFile) -> Vec<Stretch> {
        let mut ending_at = HashMap::from([(base.header.end, base)]);
        let mut pending = vec![base.header.end];
        let mut ends = Vec::new();
        // A merged increment has the order of the last one that it replaces.
        let rank = |file: &BackupFile| (file.order(), file.header.items);
        while let Some(mark) = pending.pop() {
            if self.after(mark).is_empty() {
                ends.push(mark);
            }
            for &file in self.after(mark) {
                match ending_at.entry(file.header.end) {
                    Entry::Vacant(entry) => pending.push(entry.insert(file).header.end),
                    Entry::Occupied(mut entry) if rank(entry.get()) < rank(file) => {
                        entry.insert(file);
                    }
                    Entry::Occupied(_) => {}
                }
            }
        }
        // Every increment begins at an earlier position than it ends, so this leads back to the base.
        let previous = |file: &&BackupFile| match file.header.kind {
            BackupKind::Base => None,
            BackupKind::Increment => ending_at.get(&file.header.start).copied(),
        };
        let stretch = |end| {
            let newest_first = std::iter::successors(ending_at.get(&end).copied(), previous);
            let mut files: Vec<BackupFile> = newest_first.cloned().collect();
            files.reverse();
            Stretch { files }
        };
        ends.into_iter().map(stretch).collect()
    }
}

/// The bases among some files.
pub(crate) fn bases(files: &[BackupFile]) -> impl Iterator<Item = &BackupFile> {
    files.iter().filter(|file| file.header.kind == BackupKind::Base)
}

/// All stretches of some files. The last one contains the newest backup.
pub(crate) fn stretches(files: &[BackupFile]) -> Vec<Stretch> {
    let increments = Increments::new(files);
    let mut found: Vec<Stretch> = bases(files).flat_map(|base| increments.stretches(base)).collect();
    found.sort_by_cached_key(Stretch::order);
    found
}
