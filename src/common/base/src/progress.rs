//! Notices work that is stuck.
//!
//! Work that others wait for is listed in the [`Tracker`] of its server while it runs. It notes each step forward, and code that
//! blocks names what it waits for. Nothing here is locked during a wait, so the list can always be read.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::fmt::Display;
use std::marker::PhantomData;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use crate::clock::{Clock, SystemClock};
use crate::id::{GroupId, TableId};

/// Work counts as stuck after so long without progress. An election and the repetition of a request take less.
pub const STUCK_AFTER: Duration = Duration::from_secs(20);

thread_local! {
    /// The work that this thread is doing, from the outermost to the innermost.
    static CURRENT: RefCell<Vec<Work>> = const { RefCell::new(Vec::new()) };
}

/// The kinds of work that are tracked.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum WorkKind {
    /// Storing a write or a transaction.
    Commit,
    /// Changing the metadata, with the rows and indexes that have to follow it.
    Definition,
    /// Taking a table or a replica to other servers.
    Move,
    /// Replacing a lost replica.
    Healing,
}

impl WorkKind {
    /// All kinds.
    pub const ALL: [Self; 4] = [Self::Commit, Self::Definition, Self::Move, Self::Healing];

    /// Its name in issues and metrics.
    pub fn name(self) -> &'static str {
        match self {
            Self::Commit => "commit",
            Self::Definition => "definition",
            Self::Move => "move",
            Self::Healing => "healing",
        }
    }
}

/// What some work concerns.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Subject {
    /// Nothing more specific.
    Server,
    /// A table, or the first of several.
    Table(TableId),
    /// The Raft group with this number.
    Group(GroupId),
}

/// The work of one kind and subject that is stuck.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Stuck {
    /// Its kind.
    pub kind: WorkKind,
    /// What it concerns.
    pub subject: Subject,
    /// The longest time without progress.
    pub duration: Duration,
    /// What the work with that time waits for, if it has named that.
    pub waits_for: Option<String>,
}

/// The running work of a server.
pub struct Tracker {
    clock: Arc<dyn Clock>,
    running: Mutex<Running>,
}

#[derive(Default)]
struct Running {
    last_number: u64,
    entries: BTreeMap<u64, Entry>,
}

struct Entry {
    kind: WorkKind,
    subject: Subject,
    advanced_us: u64,
    /// See [`Work::waits_for`].
    obstacle: Option<String>,
    /// See [`waiting_for`]. The last is the innermost.
    waits: Vec<String>,
}

impl Default for Tracker {
    fn default() -> Self {
        Self::new(Arc::new(SystemClock::default()))
    }
}

impl Tracker {
    /// A tracker without work.
    pub fn new(clock: Arc<dyn Clock>) -> Self {
        Self { clock, running: Mutex::default() }
    }

    /// Lists some work until the result and its clones are dropped.
    #[must_use]
    pub fn begin(self: &Arc<Self>, kind: WorkKind, subject: Subject) -> Work {
        let advanced_us = self.clock.monotonic_us();
        let entry = Entry { kind, subject, advanced_us, obstacle: None, waits: Vec::new() };

        let mut running = self.running();
        running.last_number += 1;
        let number = running.last_number;
        running.entries.insert(number, entry);
        Work(Arc::new(Listing { tracker: Arc::clone(self), number }))
    }

    /// The work that has made no progress for [`STUCK_AFTER`], once for each kind and subject.
    pub fn stuck(&self) -> Vec<Stuck> {
        let now_us = self.clock.monotonic_us();
        let mut longest = BTreeMap::<_, Stuck>::new();
        for Entry { kind, subject, advanced_us, obstacle, waits } in self.running().entries.values() {
            let duration = Duration::from_micros(now_us.saturating_sub(*advanced_us));
            let is_longest = longest.get(&(*kind, *subject)).is_none_or(|other| duration > other.duration);
            if duration >= STUCK_AFTER && is_longest {
                let waits_for = waits.last().or(obstacle.as_ref()).cloned();
                longest
                    .insert((*kind, *subject), Stuck { kind: *kind, subject: *subject, duration, waits_for });
            }
        }
        longest.into_values().collect()
    }

    fn running(&self) -> MutexGuard<'_, Running> {
        self.running.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Work that is listed in a [`Tracker`].
#[derive(Clone)]
pub struct Work(Arc<Listing>);

struct Listing {
    tracker: Arc<Tracker>,
    number: u64,
}

impl Drop for Listing {
    fn drop(&mut self) {
        self.tracker.running().entries.remove(&self.number);
    }
}

impl Work {
    /// Notes a step towards the end. Repeating an attempt is none.
    pub fn advance(&self) {
        let now_us = self.0.tracker.clock.monotonic_us();
        self.update(|entry| {
            entry.advanced_us = now_us;
            entry.obstacle = None;
        });
    }

    /// Names what is missing, until the next [`Work::advance`]. The text continues "It waits for", and contains no keys or documents.
    pub fn waits_for(&self, what: impl Display) {
        let what = what.to_string();
        self.update(|entry| entry.obstacle = Some(what));
    }

    /// Makes [`advance`] and [`waiting_for`] on this thread concern this work, until the result is dropped.
    #[must_use]
    pub fn enter(&self) -> Entered {
        CURRENT.with_borrow_mut(|current| current.push(self.clone()));
        Entered(PhantomData)
    }

    fn update(&self, change: impl FnOnce(&mut Entry)) {
        if let Some(entry) = self.0.tracker.running().entries.get_mut(&self.0.number) {
            change(entry);
        }
    }
}

/// See [`Work::enter`]. It stays on its thread.
pub struct Entered(PhantomData<*const ()>);

impl Drop for Entered {
    fn drop(&mut self) {
        CURRENT.with_borrow_mut(Vec::pop);
    }
}

/// Notes a step forward for all work that this thread is doing.
pub fn advance() {
    CURRENT.with_borrow(|current| current.iter().for_each(Work::advance));
}

/// Names what all work of this thread is blocked by, until the result is dropped. See [`Work::waits_for`] for the text.
#[must_use]
pub fn waiting_for(what: impl Display) -> Waiting {
    let blocked = CURRENT.with_borrow(Vec::clone);
    for work in &blocked {
        let what = what.to_string();
        work.update(|entry| entry.waits.push(what));
    }
    Waiting(blocked)
}

/// See [`waiting_for`].
pub struct Waiting(Vec<Work>);

impl Drop for Waiting {
    fn drop(&mut self) {
        for work in &self.0 {
            work.update(|entry| drop(entry.waits.pop()));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::clock::ManualClock;

    const STUCK_US: u64 = STUCK_AFTER.as_micros() as u64;

    fn tracker() -> (Arc<Tracker>, Arc<ManualClock>) {
        let clock = Arc::new(ManualClock::default());
        (Arc::new(Tracker::new(clock.clone())), clock)
    }

    fn waits(tracker: &Tracker) -> Vec<Option<String>> {
        tracker.stuck().into_iter().map(|stuck| stuck.waits_for).collect()
    }

    #[test]
    fn work_is_stuck_until_it_advances_or_ends() {
        let (tracker, clock) = tracker();
        let work = tracker.begin(WorkKind::Move, Subject::Group(GroupId(3)));
        clock.advance_us(STUCK_US - 1);
        work.waits_for("a server");
        assert_eq!(tracker.stuck(), []);

        clock.advance_us(1);
        assert_eq!(waits(&tracker), [Some("a server".to_owned())]);
        work.advance();
        assert_eq!(tracker.stuck(), []);

        clock.advance_us(STUCK_US);
        assert_eq!(waits(&tracker), [None]);
        drop(work);
        assert_eq!(tracker.stuck(), []);
    }

    #[test]
    fn a_wait_concerns_all_work_of_its_thread_and_is_no_progress() {
        let (tracker, clock) = tracker();
        let _definition = tracker.begin(WorkKind::Definition, Subject::Server).enter();
        let commit = tracker.begin(WorkKind::Commit, Subject::Server).enter();
        clock.advance_us(STUCK_US);

        let waiting = waiting_for("a lock");
        assert_eq!(waits(&tracker), [Some("a lock".to_owned()), Some("a lock".to_owned())]);
        drop(waiting);
        drop(commit);
        assert_eq!(waits(&tracker), [None]);

        advance();
        assert_eq!(tracker.stuck(), []);
    }

    #[test]
    fn a_queue_is_reported_by_its_head() {
        let (tracker, clock) = tracker();
        let first = tracker.begin(WorkKind::Commit, Subject::Group(GroupId(1)));
        first.waits_for("the disk");
        clock.advance_us(5);
        let second = tracker.begin(WorkKind::Commit, Subject::Group(GroupId(1)));
        second.waits_for("the first");
        clock.advance_us(STUCK_US);
        assert_eq!(waits(&tracker), [Some("the disk".to_owned())]);
    }
}
