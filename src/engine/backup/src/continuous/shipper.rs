//! Sending the log to a store, and deciding which job is next.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::sync::{Arc, mpsc};
use std::time::Duration;

use photondb_base::{Clock, LogPosition, Random, SystemRandom};
use photondb_seal::KeyRing;
use photondb_storage::{Engine, LogMark, StorageError, encryption_keys};

use super::cleanup::{Chain, Cleanup, Listing};
use super::idle::{IdleNotes, NOTES_KEPT, STEP_MS_MIN, SentTimes};
use super::inspection::{Findings, Inspection};
use super::job::{Job, JobResult, Outcome, Transfer, Work, can_continue, list, send};
use super::marks::{Marks, Point};
use super::{ContinuousOptions, Origin};
use crate::error::BackupError;
use crate::name::{IdleNote, NUMBER_BEFORE_BASE, NUMBER_MAX, TimelineName};
use crate::stream::{BackupStream, newest_end, now_ms};
use crate::timeline::Timeline;

/// Time between two listings of the store, in microseconds.
const LISTING_PERIOD_US: u64 = 60_000_000;
/// The pause after a job has failed doubles from the first value to the second, in microseconds.
const RETRY_PAUSES_US: (u64, u64) = (1_000_000, 30_000_000);
/// A base that fails after so many bytes is too costly to repeat that often. During an outage, no store takes as many.
const COSTLY_BYTES_MIN: u64 = 32 * 1024 * 1024;
/// The pause after such a failure grows fourfold from the first value to the second, in microseconds.
const COSTLY_PAUSES_US: (u64, u64) = (10_000_000, 3_600_000_000);
/// How long a leader waits to learn that it still leads.
const CONFIRMATION_TIMEOUT: Duration = Duration::from_secs(5);
/// Number of failed increments in a row whose marks are remembered, because they may have arrived after all.
const FAILURES_REMEMBERED: u32 = 1000;

/// The latest state that can be restored from a store.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Coverage {
    /// Everything that was written up to this time is included, and it can be restored. In milliseconds since 1970.
    pub time_ms: u64,
    /// When the server last saw that nothing is missing. While it is idle, the store learns that a few seconds later.
    pub checked_ms: u64,
    /// The position as the files count it.
    pub position: u64,
    /// The position in the log of this server.
    pub local_position: LogPosition,
}

/// The continuous backup of one engine.
pub struct LogShipper {
    marks: Marks,
    keys: Option<KeyRing>,
    clock: Arc<dyn Clock>,
    options: ContinuousOptions,
    timeline: Timeline,
    /// The end of the last file, or of the base that is being sent. `None` in a new timeline.
    end: Option<Point>,
    /// The time up to which that includes all writes, as the store shows it and as this server knows it.
    end_time_ms: u64,
    checked_ms: u64,
    idle: IdleNotes,
    sent_times: SentTimes,
    /// The last time at which this server is known to have led. Files are named after it.
    led_ms: u64,
    base: Base,
    coverage: Option<Coverage>,
    /// The timestamp and the number of the last file.
    timestamp_ms: u64,
    number: u32,
    /// The ends of the timeline's files that are known to come from this log.
    known_marks: HashSet<LogMark>,
    /// The lengths in bytes of the files that are known to be whole.
    lengths: HashMap<TimelineName, u64>,
    damaged: HashSet<TimelineName>,
    rivals: BTreeSet<Timeline>,
    cleanup: Option<Cleanup>,
    /// When the store was listed, by the monotonic clock. `None` if that is due.
    listed_us: Option<u64>,
    increments: Attempts,
    bases: Attempts,
    cleanups: Attempts,
}

/// The newest base from which increments lead to the end.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Base {
    Missing,
    /// Increments are sent meanwhile, because the log may not last until the base is complete.
    Sending,
    Stored(TimelineName),
}

/// The failures of one kind of work since it last succeeded.
#[derive(Default)]
struct Attempts {
    error: Option<String>,
    failures: u32,
    next_us: u64,
    costly_pause_us: u64,
}

impl Attempts {
    fn note(&mut self, result: Result<(), BackupError>, now_us: u64) {
        let Err(error) = result else { return *self = Self::default() };
        let (pause_us_min, pause_us_max) = RETRY_PAUSES_US;
        self.next_us = now_us + pause_us_max.min(pause_us_min << self.failures.min(16));
        self.failures = self.failures.saturating_add(1);
        self.error = Some(error.to_string());
    }

    fn note_transfer(&mut self, transfer: Transfer, now_us: u64) {
        self.note(transfer.result, now_us);
        if self.error.is_some() && transfer.bytes >= COSTLY_BYTES_MIN {
            let (pause_us_min, pause_us_max) = COSTLY_PAUSES_US;
            self.costly_pause_us = (4 * self.costly_pause_us).clamp(pause_us_min, pause_us_max);
            self.next_us = now_us + self.costly_pause_us;
        }
    }
}

impl LogShipper {
    /// Continues the newest timeline whose end is in the log of the engine, or begins a new one. Fails if the store has the
    /// timelines of another database: the backups of an empty replacement would hide those of a lost server.
    pub fn open(
        engine: Arc<dyn Engine>,
        clock: Arc<dyn Clock>,
        options: ContinuousOptions,
        origin: Origin,
    ) -> Result<Self, BackupError> {
        let led_ms = now_ms(clock.as_ref());
        engine.keep_history()?;
        let listing = list(&options.store)?;
        let names = || listing.files.iter().map(|file| file.name);
        let related = || names().filter(|name| name.timeline.database() == origin.database);
        if related().next().is_none() && !listing.files.is_empty() {
            return Err(BackupError::Source(format!(
                "{} has the continuous backup of another database. Restore that one, or choose another destination",
                options.store.address()
            )));
        }
        let mut shipper = Self {
            keys: encryption_keys(engine.snapshot().as_ref()),
            marks: Marks { engine, cluster: origin.cluster },
            clock,
            options,
            timeline: new_timeline(origin.database),
            end: None,
            end_time_ms: 0,
            checked_ms: 0,
            idle: IdleNotes::default(),
            sent_times: SentTimes::default(),
            led_ms,
            base: Base::Missing,
            coverage: None,
            timestamp_ms: names().map(|name| name.timestamp_ms).max().unwrap_or(0),
            number: names().map(|name| name.number).rfind(|number| *number > 0).unwrap_or(0),
            known_marks: HashSet::new(),
            lengths: HashMap::new(),
            damaged: HashSet::new(),
            rivals: BTreeSet::new(),
            cleanup: None,
            listed_us: None,
            increments: Attempts::default(),
            bases: Attempts::default(),
            cleanups: Attempts::default(),
        };
        let mut seen = HashSet::new();
        for last in related().rev().filter(|name| seen.insert(name.timeline)) {
            let Some(end) = shipper.marks.locate(last.end)? else { continue };
            let files: Vec<_> = listing.of(last.timeline).copied().collect();
            if !can_continue(&shipper.options.store, shipper.keys.as_ref(), &files)? {
                break;
            }
            shipper.timeline = last.timeline;
            shipper.end = Some(end);
            shipper.end_time_ms = last.timestamp_ms.min(now_ms(shipper.clock.as_ref()));
            shipper.checked_ms = shipper.end_time_ms;
            shipper.sent_times.note(last.timestamp_ms);
            for (note, _) in listing.notes_of(last.timeline).take(NOTES_KEPT) {
                shipper.idle.stored.push_front(*note);
            }
            shipper.known_marks = listing.of(last.timeline).map(|file| file.name.end).collect();
            shipper.review(&listing, last.end)?;

            // Nothing is removed before the files that replace it were inspected.
            shipper.cleanup = None;
            break;
        }
        Ok(shipper)
    }

    /// The timeline to which files are added.
    pub fn timeline(&self) -> Timeline {
        self.timeline
    }

    /// What can be restored. `None` until the first base is complete, and after files were lost.
    pub fn coverage(&self) -> Option<Coverage> {
        self.coverage
    }

    /// The timelines that other servers have written to the store since this one began. While there are any, a restore
    /// does not choose this timeline by itself.
    pub fn rivals(&self) -> &BTreeSet<Timeline> {
        &self.rivals
    }

    /// Why the last attempt of some work has failed.
    pub fn error(&self) -> Option<&str> {
        [&self.increments, &self.bases, &self.cleanups].into_iter().find_map(|work| work.error.as_deref())
    }

    /// Sends what was written since the last call, if anything.
    pub fn ship(&mut self) {
        let result = self.confirmed_time_ms().and_then(|time_ms| self.ship_all(time_ms));
        if result.is_err() {
            // The store may come back without its files.
            self.listed_us = None;
        }
        self.increments.note(result, self.clock.monotonic_us());
    }

    /// Sends the last writes, even if this server no longer leads: there may be no next leader. Returns whether the store
    /// has all of them.
    pub fn ship_last(&mut self) -> bool {
        let time_ms = now_ms(self.clock.as_ref());
        let position = self.marks.engine.applied();
        let result = if self.marks.engine.is_current() {
            self.led_ms = time_ms;
            self.idle.end_pause();
            self.ship_all(time_ms)
        } else {
            self.ship_committed(position)
        };

        self.increments.note(result, self.clock.monotonic_us());
        self.increments.error.is_none() && matches!(self.base, Base::Stored(_))
    }

    /// Makes the store complete up to a time at which this server has led.
    fn ship_all(&mut self, time_ms: u64) -> Result<(), BackupError> {
        self.ship_newest(time_ms)?;
        let (Base::Stored(_), Some(end)) = (self.base, self.end) else { return Ok(()) };

        let clock_ms = now_ms(self.clock.as_ref());
        if let Some(record) = self.sent_times.record_of_step(clock_ms) {
            self.marks.engine.commit(record)?;
            return self.ship_newest(time_ms.min(clock_ms));
        }

        let now_us = self.clock.monotonic_us();
        if self.end_time_ms != time_ms && self.idle.is_due(now_us) {
            let note = IdleNote { timeline: self.timeline, end: end.stored, until_ms: time_ms };
            self.idle.send(&self.options.store, note, now_us)?;
            self.end_time_ms = time_ms;
            self.set_base(self.base);
        }
        Ok(())
    }

    /// What a former leader has applied is committed. It only knows that it has everything up to the last of these commits.
    fn ship_committed(&mut self, position: LogPosition) -> Result<(), BackupError> {
        let Some(end) = self.end else { return Ok(()) };
        if self.marks.engine.external_trees().is_some_and(|trees| trees.exist()) {
            // Only a leader can make a cut.
            return Err(StorageError::LeadershipLost.into());
        }

        // Otherwise, the name would look like one after a step of the clock.
        self.led_ms = self.led_ms.max(self.timestamp_ms.saturating_add(2));
        match self.marks.last_commit_ms(end, position)? {
            Some(time_ms) => self.ship_until(position, time_ms),
            None => Ok(()),
        }
    }

    /// The job that is due. Must not be called before the last one is finished.
    pub fn next_job(&mut self) -> Option<Job> {
        let now_us = self.clock.monotonic_us();
        let work = match (self.base, self.end) {
            (Base::Stored(base), Some(end)) => {
                let time_ms = now_ms(self.clock.as_ref());
                let age_ms = time_ms.saturating_sub(base.timestamp_ms);

                // A base from a clock that is behind would be restored for moments before its last writes.
                let is_behind = (STEP_MS_MIN..self.options.full_after_ms)
                    .contains(&self.timestamp_ms.saturating_sub(time_ms));
                let is_base_due =
                    age_ms >= self.options.full_after_ms && base.end != end.stored && !is_behind;
                self.cleanup_work(end, now_us).or_else(|| is_base_due.then(|| self.base_work(now_us))?)
            }
            _ => self.base_work(now_us),
        };
        Some(Job { store: Arc::clone(&self.options.store), work: work?, keys: self.keys.clone() })
    }

    /// Takes the result of the last job.
    pub fn finish(&mut self, result: JobResult) {
        let now_us = self.clock.monotonic_us();
        match result.0 {
            Outcome::Base(name, transfer) => {
                match (&transfer.result, self.base) {
                    // The log after it was lost in the meantime.
                    (_, Base::Missing) => {}
                    (Ok(()), _) => self.set_base(Base::Stored(name)),
                    (Err(_), Base::Sending) => self.base = Base::Missing,
                    (Err(_), Base::Stored(_)) => {}
                }
                self.listed_us = None;
                self.bases.note_transfer(transfer, now_us);
            }
            Outcome::List(end, findings) => {
                let result = findings.and_then(|findings| self.take_findings(findings, end));
                if result.is_err() || self.cleanup.is_none() {
                    self.note_cleanup(result, now_us);
                }
            }
            Outcome::Cleanup(result) => {
                if let Err(BackupError::Damaged { file, .. }) = &result {
                    self.damaged.extend(TimelineName::parse(file));
                }
                self.note_cleanup(result, now_us);
            }
        }
    }

    /// Fails if a file is newly damaged, after planning without it.
    fn take_findings(&mut self, findings: Findings, end: LogMark) -> Result<(), BackupError> {
        // Increments were sent during the listing.
        self.lengths.retain(|name, _| name.timeline == self.timeline && name.end.position > end.position);
        self.lengths.extend(findings.lengths);
        self.damaged.extend(findings.damaged.iter().map(|(name, _)| *name));
        self.review(&findings.listing, end)?;

        let Some((_, error)) = findings.damaged.into_iter().next() else { return Ok(()) };

        // The files that take its place have not been inspected yet.
        self.cleanup = None;
        Err(error)
    }

    fn note_cleanup(&mut self, result: Result<(), BackupError>, now_us: u64) {
        if result.is_err() {
            self.listed_us = None;
        }
        self.cleanups.note(result, now_us);
    }

    /// A time at which this server has led. A former leader must not send files that look newer than those of its successor.
    fn confirmed_time_ms(&mut self) -> Result<u64, BackupError> {
        let time_ms = now_ms(self.clock.as_ref());
        let (done, confirmed) = mpsc::sync_channel(1);
        self.marks.engine.when_current(Box::new(move |result| drop(done.send(result))));
        confirmed.recv_timeout(CONFIRMATION_TIMEOUT).unwrap_or(Err(StorageError::LeadershipLost))?;
        self.led_ms = time_ms;
        Ok(time_ms)
    }

    fn ship_newest(&mut self, time_ms: u64) -> Result<(), BackupError> {
        if self.base == Base::Missing {
            return Ok(());
        }
        self.ship_until(newest_end(self.marks.engine.as_ref())?, time_ms)
    }

    fn ship_until(&mut self, position: LogPosition, time_ms: u64) -> Result<(), BackupError> {
        let Some(start) = self.end.filter(|_| self.base != Base::Missing) else { return Ok(()) };
        if position > start.local.position {
            let stream =
                match BackupStream::of_log(self.marks.engine.as_ref(), start.local, position, time_ms) {
                    Err(BackupError::Discontinued { .. }) => {
                        self.base = Base::Missing;
                        return Ok(());
                    }
                    stream => stream?,
                };
            let end = self.marks.point(stream.header().end, Some(start))?;
            let name = self.next_name(start.stored, end.stored);
            if self.increments.failures < FAILURES_REMEMBERED {
                self.known_marks.insert(end.stored);
            }
            let mut stream = stream.with_marks(start.stored, end.stored);
            let transfer = send(&self.options.store, self.keys.as_ref(), name, &mut stream, &|| false);
            transfer.result?;
            self.lengths.insert(name, transfer.bytes);
            self.known_marks.insert(end.stored);
            self.end = Some(end);
            self.end_time_ms = time_ms;
            self.idle.end_pause();
            if let Some(last_ms) = stream.last_time_ms() {
                self.sent_times.note(last_ms);
            }
        }
        self.checked_ms = time_ms;
        self.set_base(self.base);
        Ok(())
    }

    /// Also brings the coverage up to date.
    fn set_base(&mut self, base: Base) {
        self.base = base;
        if let (Base::Stored(_), Some(end)) = (base, self.end) {
            let position = end.stored.position.0;
            self.coverage = Some(Coverage {
                time_ms: self.end_time_ms,
                checked_ms: self.checked_ms,
                position,
                local_position: end.local.position,
            });
        }
    }

    fn next_name(&mut self, start: LogMark, end: LogMark) -> TimelineName {
        self.timestamp_ms = self.led_ms.max(self.timestamp_ms.saturating_add(1));
        let number = if self.base == Base::Sending {
            NUMBER_BEFORE_BASE
        } else {
            self.number = self.number % NUMBER_MAX + 1;
            self.number
        };
        TimelineName { number, timestamp_ms: self.timestamp_ms, timeline: self.timeline, start, end }
    }

    fn base_work(&mut self, now_us: u64) -> Option<Work> {
        if now_us < self.bases.next_us {
            return None;
        }
        self.begin_base().map_err(|error| self.bases.note(Err(error), now_us)).ok()
    }

    fn begin_base(&mut self) -> Result<Work, BackupError> {
        let time_ms = self.confirmed_time_ms()?;
        let stream = BackupStream::base(self.marks.engine.as_ref(), self.clock.as_ref())?;
        if stream.is_final() {
            // This reports the cause, unless that has ended.
            newest_end(self.marks.engine.as_ref())?;
            return Err(BackupError::Source("some partitions do not log their changes yet".to_owned()));
        }

        let local = stream.header().end;
        // The following increments then continue both the old base and the new one.
        self.ship_until(local.position, time_ms)?;
        let end = match (self.base, self.end) {
            (Base::Stored(_), Some(end)) => end,
            _ => self.marks.point(local, self.end)?,
        };
        let name = self.next_name(end.stored, end.stored);
        if self.base == Base::Missing {
            self.base = Base::Sending;
            self.end = Some(end);
            self.end_time_ms = stream.header().time_ms;
            self.checked_ms = time_ms;
        }
        self.known_marks.insert(end.stored);
        Ok(Work::Base(name, Box::new(stream.with_marks(end.stored, end.stored))))
    }

    fn cleanup_work(&mut self, end: Point, now_us: u64) -> Option<Work> {
        if let Some(cleanup) = self.cleanup.take() {
            return Some(Work::Cleanup(cleanup));
        }
        let is_due = self.listed_us.is_none_or(|listed_us| now_us - listed_us >= LISTING_PERIOD_US);
        (is_due && now_us >= self.cleanups.next_us).then(|| {
            self.listed_us = Some(now_us);
            Work::List(Inspection {
                timeline: self.timeline,
                end: end.stored,
                lengths: self.lengths.clone(),
                damaged: self.damaged.clone(),
            })
        })
    }

    /// Compares the store with what was sent to it up to a mark, and plans the next cleanup.
    fn review(&mut self, listing: &Listing, end: LogMark) -> Result<(), BackupError> {
        self.cleanup = None;
        self.rivals = listing.rivals_of(self.timeline);
        let timeline = self.timeline;
        let files = || listing.of(timeline).copied();
        for mark in files().map(|file| file.name.end) {
            // A late file of the former leader does no harm. Otherwise, a copy of the data directory writes here, too.
            if !self.known_marks.contains(&mark) && self.marks.locate(mark)?.is_none() {
                // The file may also be that of the next leader.
                self.confirmed_time_ms()?;
                self.timeline = new_timeline(self.timeline.database());
                self.base = Base::Missing;
                self.end = None;
                return Ok(());
            }
        }
        self.known_marks.retain(|mark| mark.position >= end.position);
        self.known_marks.extend(files().map(|file| file.name.end));
        let intact = files().filter(|file| !self.damaged.contains(&file.name));
        let chain = Chain::ending_at(intact, end);
        let Some((base, chain)) = chain.and_then(|chain| Some((chain.newest_base()?, chain))) else {
            self.base = Base::Missing;
            self.coverage = None;
            return Ok(());
        };
        // If the log after the listed files was lost in the meantime, the next increment notices that again.
        self.set_base(Base::Stored(base));
        let time_ms = now_ms(self.clock.as_ref());
        let mut cleanup = Cleanup::plan(listing, &chain, &self.damaged, time_ms, self.options.retention_ms);
        if let Some(retention_ms) = self.options.ended_retention_ms {
            cleanup.expire_ended(listing, &chain, time_ms.saturating_sub(retention_ms));
        }
        self.marks.engine.poison().enforce(cleanup.check_keeps(&chain))?;
        self.cleanup = (!cleanup.is_empty()).then_some(cleanup);
        Ok(())
    }
}

fn new_timeline(database: u32) -> Timeline {
    Timeline::new(database, SystemRandom::default().next_u64() as u32)
}
