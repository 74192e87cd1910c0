//! Which files of a timeline are merged and removed. Their names are enough to decide that.

use std::collections::{BTreeSet, HashMap, HashSet};

use photondb_base::{BrokenInvariant, invariant};
use photondb_storage::LogMark;

use super::idle::NOTES_KEPT;
use crate::name::{IdleNote, PARTIAL, TimelineName};
use crate::timeline::Timeline;

const MINUTE_MS: u64 = 60_000;
const HOUR_MS: u64 = 60 * MINUTE_MS;
/// Larger increments are not merged: that would take more work than it saves.
const SMALL_BYTES_MAX: u64 = 2 * 1024 * 1024;
/// Maximum number of increments in one merge.
const MERGED_FILES_MAX: usize = 64;
/// The incomplete first base of another timeline counts as abandoned at this age.
const ABANDONED_MS: u64 = 24 * HOUR_MS;

/// A complete file of a store.
#[derive(Clone, Copy, Debug)]
pub(super) struct StoredFile {
    pub name: TimelineName,
    pub bytes: u64,
}

/// The files of all timelines in a store. Other files are left out.
pub(super) struct Listing {
    /// Oldest first.
    pub files: Vec<StoredFile>,
    partial: Vec<TimelineName>,
    /// Oldest first, with the names of their files, which may be partial.
    notes: Vec<(IdleNote, String)>,
}

/// The files that lead to a mark: a base, and then increments and later bases in their order.
pub(super) struct Chain(Vec<StoredFile>);

/// What has to be done in a store.
#[derive(Default)]
pub(super) struct Cleanup {
    /// Files that are incomplete, or whose content other files have.
    pub superseded: Vec<String>,
    /// A base that is kept, and the files that are removed if it is intact.
    pub expired: Option<(StoredFile, Vec<String>)>,
    /// Runs of increments that become one file each.
    pub merges: Vec<Vec<StoredFile>>,
}

impl Listing {
    pub(super) fn new(names: Vec<(String, u64)>) -> Self {
        let mut listing = Self { files: Vec::new(), partial: Vec::new(), notes: Vec::new() };
        for (name, bytes) in names {
            if let Some(note) = IdleNote::parse(name.strip_suffix(PARTIAL).unwrap_or(&name)) {
                listing.notes.push((note, name));
                continue;
            }
            match name.strip_suffix(PARTIAL) {
                Some(name) => listing.partial.extend(TimelineName::parse(name)),
                None => {
                    listing.files.extend(TimelineName::parse(&name).map(|name| StoredFile { name, bytes }))
                }
            }
        }
        listing.files.sort_by_key(|file| (file.name.timestamp_ms, file.name.end.position));
        listing.notes.sort_by_key(|(note, _)| (note.end.position, note.until_ms));
        listing
    }

    /// Newest first.
    pub(super) fn notes_of(&self, timeline: Timeline) -> impl Iterator<Item = &(IdleNote, String)> {
        self.notes.iter().rev().filter(move |(note, _)| note.timeline == timeline)
    }

    /// The notes that failures have left behind, and those of removed timelines.
    fn stale_notes(&self, own: Timeline) -> impl Iterator<Item = String> {
        // One more may be on its way.
        let replaced = self.notes_of(own).skip(NOTES_KEPT + 1);
        let orphaned = self.notes.iter().filter(move |(note, _)| {
            note.timeline.database() == own.database() && self.of(note.timeline).next().is_none()
        });
        replaced.chain(orphaned).map(|(_, name)| name.clone())
    }

    pub(super) fn of(&self, timeline: Timeline) -> impl Iterator<Item = &StoredFile> {
        self.files.iter().filter(move |file| file.name.timeline == timeline)
    }

    /// The other timelines that have got files since one began. A restore would prefer them, or could not choose.
    pub(super) fn rivals_of(&self, own: Timeline) -> BTreeSet<Timeline> {
        let timelines = self.files.iter().map(|file| file.name.timeline);
        timelines.skip_while(|timeline| *timeline != own).filter(|timeline| *timeline != own).collect()
    }

    fn abandoned(&self, own: Timeline, now_ms: u64) -> impl Iterator<Item = String> {
        let is_abandoned = move |name: &&TimelineName| {
            let is_old = now_ms.saturating_sub(name.timestamp_ms) > ABANDONED_MS;
            let never_began =
                || name.timeline.database() == own.database() && self.of(name.timeline).count() == 0;
            name.timeline == own || is_old && never_began()
        };
        self.partial.iter().filter(is_abandoned).map(|name| format!("{name}{PARTIAL}"))
    }
}

impl Chain {
    /// Follows the longest increments back from a mark. `None` if they lead to no base.
    pub(super) fn ending_at(files: impl Iterator<Item = StoredFile>, end: LogMark) -> Option<Self> {
        let mut bases = HashMap::new();
        let mut increments: HashMap<LogMark, StoredFile> = HashMap::new();
        for file in files {
            let TimelineName { start, end, .. } = file.name;
            if file.name.is_base() {
                bases.insert(end, file);
            } else if increments.get(&end).is_none_or(|other| start.position <= other.name.start.position) {
                increments.insert(end, file);
            }
        }
        let mut chain = Vec::new();
        let mut mark = end;
        loop {
            chain.extend(bases.get(&mark));
            let Some(increment) = increments.get(&mark) else { break };
            chain.push(*increment);
            mark = increment.name.start;
        }
        chain.truncate(chain.iter().rposition(|file| file.name.is_base())? + 1);
        chain.reverse();
        Some(Self(chain))
    }

    pub(super) fn newest_base(&self) -> Option<TimelineName> {
        self.0.iter().map(|file| file.name).rfind(TimelineName::is_base)
    }

    /// The files that the latest state needs.
    pub(super) fn since_newest_base(&self) -> &[StoredFile] {
        &self.0[self.0.iter().rposition(|file| file.name.is_base()).unwrap_or(0)..]
    }

    /// The first increment after each step of the clock. A restore finds the steps by these names, so they are kept.
    fn clock_steps(&self) -> HashSet<TimelineName> {
        let runs = self.0.chunk_by(|one, next| next.name.shows_clock_step(&one.name));
        runs.filter_map(|run| Some(run.get(1)?.name)).collect()
    }

    /// The small increments of each past minute, and later those of each past hour. No run crosses a base, which needs an
    /// increment that begins at its mark.
    fn merges(&self, now_ms: u64) -> Vec<Vec<StoredFile>> {
        let clock_steps = self.clock_steps();
        let period = |file: &StoredFile| {
            let time_ms = file.name.timestamp_ms;
            let length_ms = [HOUR_MS, MINUTE_MS].into_iter().find(|ms| time_ms / ms < now_ms / ms)?;
            let is_small = !file.name.is_base() && file.bytes <= SMALL_BYTES_MAX;
            (is_small && !clock_steps.contains(&file.name)).then_some((length_ms, time_ms / length_ms))
        };
        let runs = self.0.chunk_by(|one, next| period(one).is_some() && period(one) == period(next));
        let runs = runs.flat_map(|run| run.chunks(MERGED_FILES_MAX));
        runs.filter(|run| run.len() > 1).map(<[_]>::to_vec).collect()
    }
}

impl Cleanup {
    /// Keeps the newest base that is older than the retention, and everything after it.
    pub(super) fn plan(
        listing: &Listing,
        chain: &Chain,
        damaged: &HashSet<TimelineName>,
        now_ms: u64,
        retention_ms: u64,
    ) -> Self {
        let (Some(first), Some(last)) = (chain.0.first(), chain.0.last()) else { return Self::default() };
        let timeline = first.name.timeline;
        let positions = first.name.end.position..=last.name.end.position;
        let needed: HashSet<TimelineName> = chain.0.iter().map(|file| file.name).collect();
        let is_superseded = |name: &TimelineName| {
            let is_covered =
                positions.contains(&name.start.position) && positions.contains(&name.end.position);
            !name.is_base() && is_covered && !needed.contains(name)
        };
        let names = || listing.of(timeline).map(|file| file.name);
        let superseded = names().filter(is_superseded).map(|name| name.to_string());
        let superseded = superseded
            .chain(listing.abandoned(timeline, now_ms))
            .chain(listing.stale_notes(timeline))
            .collect();

        let can_be_oldest = |StoredFile { name, .. }: &&StoredFile| {
            let is_usable = needed.contains(name) || name.end.position < *positions.start();
            let is_old = name.timestamp_ms.saturating_add(retention_ms) <= now_ms;
            name.is_base() && is_usable && is_old && !damaged.contains(name)
        };
        let oldest = listing.of(timeline).filter(can_be_oldest).last();
        let expired = oldest.map(|oldest| {
            let is_before = |name: &TimelineName| {
                name.end.position <= oldest.name.end.position && name.timestamp_ms < oldest.name.timestamp_ms
            };
            (*oldest, names().filter(is_before).map(|name| name.to_string()).collect::<Vec<_>>())
        });
        let kept_from = oldest.map_or(*positions.start(), |oldest| oldest.name.end.position);
        let mut merges = chain.merges(now_ms);
        merges.retain(|run| run.iter().all(|file| file.name.start.position >= kept_from));
        Self { superseded, expired: expired.filter(|(_, names)| !names.is_empty()), merges }
    }

    /// Also removes the earlier timelines of the database that have got no file after a time.
    pub(super) fn expire_ended(&mut self, listing: &Listing, chain: &Chain, until_ms: u64) {
        let Some(base) = chain.since_newest_base().first() else { return };
        let own = base.name.timeline;
        let names = || listing.files.iter().map(|file| file.name);

        let mut kept = listing.rivals_of(own);
        kept.insert(own);
        kept.extend(names().filter(|name| name.timestamp_ms > until_ms).map(|name| name.timeline));

        for name in names()
            .filter(|name| name.timeline.database() == own.database() && !kept.contains(&name.timeline))
        {
            // Like other expired files, they stay until a base of this timeline was read back.
            let (_, expired) = self.expired.get_or_insert_with(|| (*base, Vec::new()));
            expired.push(name.to_string());
        }
    }

    /// Checks that the latest state can still be restored afterwards.
    pub(super) fn check_keeps(&self, chain: &Chain) -> Result<(), BrokenInvariant> {
        let expired = self.expired.iter().flat_map(|(_, names)| names);
        let removed: HashSet<&String> = self.superseded.iter().chain(expired).collect();
        for StoredFile { name, .. } in chain.since_newest_base() {
            invariant!(
                !removed.contains(&name.to_string()),
                "{name} is kept, because the latest state needs it"
            );
        }
        Ok(())
    }

    pub(super) fn is_empty(&self) -> bool {
        self.superseded.is_empty() && self.expired.is_none() && self.merges.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn removing_the_only_base_is_noticed() {
        let end = LogMark::default();
        let base =
            TimelineName { number: 1, timestamp_ms: 1, timeline: Timeline::new(1, 1), start: end, end };
        let listing = Listing::new(vec![(base.to_string(), 100)]);
        let chain = Chain::ending_at(listing.files.iter().copied(), end).unwrap();
        let mut cleanup = Cleanup::plan(&listing, &chain, &HashSet::new(), HOUR_MS, MINUTE_MS);
        assert_eq!(cleanup.check_keeps(&chain), Ok(()));

        cleanup.expired = Some((listing.files[0], vec![base.to_string()]));
        assert!(cleanup.check_keeps(&chain).unwrap_err().promise().contains("the latest state needs it"));
    }
}
