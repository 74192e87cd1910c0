//! Which lane is served next. It has no clock, and its memory is bounded: a scan of the table finds what did not fit.

use std::collections::{BTreeSet, HashMap, HashSet, VecDeque};
use std::ops::Bound;
use std::time::Duration;

/// Maximum number of lanes that are served at the same time.
const RUNNING_MAX: usize = 64;
/// Lanes that have failed get only half of them, so those that hang leave room for the others.
const RETRIES_MAX: usize = RUNNING_MAX / 2;
const READY_MAX: usize = 10_000;
const WAITING_MAX: usize = 100_000;
/// The wall clock may jump, so no pause is longer than this.
const PAUSE_MAX: Duration = Duration::from_secs(1);

/// See [`lane_of`](photondb_table::timers::lane_of).
pub(super) type Lane = u64;

/// Why a lane is served.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Turn {
    /// It may have a new first row.
    First,
    /// Its pause has ended.
    Retry,
}

/// When a lane needs its next turn.
pub(super) enum Next {
    Now,
    /// In seconds since 1970.
    At(f64),
    /// It is empty.
    Nothing,
}

/// Invariant: a lane has at most one turn at a time.
#[derive(Default)]
pub(super) struct Agenda {
    ready: VecDeque<Lane>,
    is_ready: HashSet<Lane>,
    /// By the ends of their pauses, in milliseconds since 1970.
    waiting: BTreeSet<(u64, Lane)>,
    running: HashMap<Lane, Turn>,
    /// The running lanes that have changed since their turn began.
    changed: HashSet<Lane>,
    /// Where the running scan continues.
    scan: Option<Bound<Lane>>,
    wants_scan: bool,
}

impl Agenda {
    /// Notes that a lane has changed.
    pub(super) fn add(&mut self, lane: Lane) {
        if self.running.contains_key(&lane) {
            self.changed.insert(lane);
        } else if self.ready.len() >= READY_MAX {
            self.wants_scan |= !self.is_ready.contains(&lane);
        } else if self.is_ready.insert(lane) {
            self.ready.push_back(lane);
        }
    }

    pub(super) fn want_scan(&mut self) {
        self.wants_scan = true;
    }

    /// Where to look for further lanes, if any may be missing and there is room for them.
    pub(super) fn scan_position(&mut self) -> Option<Bound<Lane>> {
        if self.scan.is_none() && std::mem::take(&mut self.wants_scan) {
            self.scan = Some(Bound::Unbounded);
        }
        if self.ready.len() < READY_MAX / 2 { self.scan } else { None }
    }

    pub(super) fn add_scanned(&mut self, lanes: &[Lane], is_last: bool) {
        lanes.iter().for_each(|lane| self.add(*lane));
        self.scan = if is_last { None } else { lanes.last().copied().map(Bound::Excluded) };
    }

    pub(super) fn start_next(&mut self, now: f64) -> Option<(Lane, Turn)> {
        while self.next_retry().is_some_and(|end| end <= now) {
            let (_, lane) = self.waiting.pop_first()?;
            if self.start(lane, Turn::Retry) {
                return Some((lane, Turn::Retry));
            }
        }
        while self.running.len() < RUNNING_MAX {
            let lane = self.ready.pop_front()?;
            self.is_ready.remove(&lane);
            if self.start(lane, Turn::First) {
                return Some((lane, Turn::First));
            }
        }
        None
    }

    pub(super) fn finish(&mut self, lane: Lane, next: Next) {
        self.running.remove(&lane);
        if self.changed.remove(&lane) || matches!(next, Next::Now) {
            self.add(lane);
        }
        if let Next::At(end) = next {
            self.waiting.insert(((end * 1000.0).ceil() as u64, lane));
            if self.waiting.len() > WAITING_MAX {
                self.waiting.pop_last();
            }
        }
    }

    /// For how long there is nothing to do, unless a lane changes or a turn ends.
    pub(super) fn pause(&mut self, now: f64) -> Duration {
        if self.scan_position().is_some() {
            return Duration::ZERO;
        }
        let seconds = self.next_retry().map_or(f64::INFINITY, |end| end - now);
        Duration::from_secs_f64(seconds.clamp(0.0, PAUSE_MAX.as_secs_f64()))
    }

    /// When the first pause ends, if there is room for that lane.
    fn next_retry(&self) -> Option<f64> {
        let retries = self.running.values().filter(|turn| **turn == Turn::Retry).count();
        let (end_ms, _) = self.waiting.first()?;
        (retries < RETRIES_MAX && self.running.len() < RUNNING_MAX).then_some(*end_ms as f64 / 1000.0)
    }

    /// A lane that is running gets another turn afterwards.
    fn start(&mut self, lane: Lane, turn: Turn) -> bool {
        if self.running.contains_key(&lane) {
            self.changed.insert(lane);
            return false;
        }
        self.running.insert(lane, turn);
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn start_all(agenda: &mut Agenda, now: f64) -> Vec<(Lane, Turn)> {
        std::iter::from_fn(|| agenda.start_next(now)).collect()
    }

    #[test]
    fn a_change_during_a_turn_causes_one_more() {
        let mut agenda = Agenda::default();
        agenda.add(7);
        assert_eq!(start_all(&mut agenda, 0.0), [(7, Turn::First)]);
        agenda.add(7);
        agenda.add(7);
        assert_eq!(start_all(&mut agenda, 0.0), []);

        agenda.finish(7, Next::Nothing);
        assert_eq!(start_all(&mut agenda, 0.0), [(7, Turn::First)]);
        agenda.finish(7, Next::Nothing);
        assert_eq!(start_all(&mut agenda, 0.0), []);
    }

    #[test]
    fn retries_leave_room_for_other_lanes() {
        let mut agenda = Agenda::default();
        (0..1000).for_each(|lane| agenda.finish(lane, Next::At(5.0)));
        assert_eq!(
            (start_all(&mut agenda, 4.5), agenda.pause(4.5)),
            (Vec::new(), Duration::from_millis(500))
        );
        assert_eq!(start_all(&mut agenda, 5.0).len(), RETRIES_MAX);
        assert_eq!(agenda.pause(5.0), PAUSE_MAX);

        agenda.add(2000);
        assert_eq!(start_all(&mut agenda, 5.0), [(2000, Turn::First)]);
    }

    #[test]
    fn a_scan_finds_the_lanes_that_did_not_fit() {
        let mut agenda = Agenda::default();
        (0..=READY_MAX as Lane).for_each(|lane| agenda.add(lane));
        assert_eq!(agenda.scan_position(), None);
        while let Some((lane, _)) = agenda.start_next(0.0) {
            agenda.finish(lane, Next::Nothing);
        }
        assert_eq!(agenda.scan_position(), Some(Bound::Unbounded));

        agenda.add_scanned(&[READY_MAX as Lane], true);
        assert_eq!((start_all(&mut agenda, 0.0).len(), agenda.scan_position()), (1, None));
    }
}
