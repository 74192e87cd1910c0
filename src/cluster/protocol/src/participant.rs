//! What the leader of a group knows beyond its log, for one term.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use photondb_base::{BrokenInvariant, invariant};
use photondb_storage::Snapshot;

use crate::barrier::Barrier;
use crate::locks::{Claim, LockId, Locks};
use crate::message::{CommitId, Decision, ViewId};
use crate::state::GroupState;
use crate::{Result, prepared};

/// After this time, the root's leader is asked about a prepared commit.
const DECISION_DELAY: Duration = Duration::from_millis(500);
/// A feed keeps decisions from being applied for at most so long.
const PAUSE_MAX: Duration = Duration::from_secs(2);

/// A group's part in a joint commit.
///
/// Prepared -> Decided or Aborted -> removed, when the group has logged that.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    Prepared { since: Duration },
    Decided { number: u64 },
    Aborted,
}

struct Commit {
    phase: Phase,
    lock: LockId,
}

/// Keeps the decisions after a number from being applied.
struct Pause {
    after: u64,
    until: Duration,
}

/// The commits that one entry of the log applies or discards.
#[derive(Default)]
pub(crate) struct Settlement {
    pub(crate) decided: Vec<Decision>,
    pub(crate) aborted: Vec<CommitId>,
}

impl Settlement {
    pub(crate) fn commits(&self) -> impl Iterator<Item = CommitId> {
        self.decided.iter().map(|decision| decision.commit).chain(self.aborted.iter().copied())
    }
}

/// A state with the rows of some prepared commits. The next reader probably needs the same.
pub(crate) struct Overlay {
    pub(crate) index: u64,
    pub(crate) commits: Vec<CommitId>,
    pub(crate) trees: Arc<dyn Snapshot>,
}

/// Changes whenever a request that waits may be able to go on. Most updates concern none of them.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Progress {
    late_grants: u64,
    barrier_turns: u64,
    settlement_turns: u64,
    is_ending: bool,
}

/// The locks, prepared commits and barrier of a group's leader. The functions of [`leader`](crate::leader) change it.
#[derive(Default)]
pub struct Participant {
    pub(crate) locks: Locks,
    pub(crate) barrier: Barrier,
    pub(crate) last_overlay: Option<Overlay>,
    commits: BTreeMap<CommitId, Commit>,
    reservations: BTreeMap<ViewId, LockId>,
    pauses: BTreeMap<ViewId, Pause>,
    /// Only one settlement is logged at a time, which keeps the decisions in order.
    is_settling: bool,
    /// How often a settlement has ended, or a pause has changed.
    settlement_turns: u64,
    is_ending: bool,
}

impl Participant {
    /// Begins a term, in a state that has the entries of all earlier ones.
    pub fn begin(state: &GroupState, now: Duration) -> Result<Self> {
        let mut participant = Self::default();
        for commit in prepared::list(state.trees.as_ref())? {
            let lock = participant.locks.inherit();
            participant.commits.insert(commit, Commit { phase: Phase::Prepared { since: now }, lock });
        }
        Ok(participant)
    }

    /// Runs a change, and then `wake` if a request that waits may now be able to go on.
    pub fn change_and_wake<T>(&mut self, change: impl FnOnce(&mut Self) -> T, wake: impl FnOnce()) -> T {
        let before = self.progress();
        let result = change(self);
        if self.progress() != before {
            wake();
        }
        result
    }

    fn progress(&self) -> Progress {
        Progress {
            late_grants: self.locks.late_grants,
            barrier_turns: self.barrier.turns,
            settlement_turns: self.settlement_turns,
            is_ending: self.is_ending,
        }
    }

    /// Declines further locks and barriers. What is under way can finish.
    pub fn end(&mut self) {
        self.is_ending = true;
        self.barrier = Barrier::default();
        self.pauses.clear();
        self.end_reservations(|_| true);
    }

    /// Whether the term should end.
    pub fn is_ending(&self) -> bool {
        self.is_ending
    }

    /// Whether no write or commit is under way.
    pub fn is_idle(&self) -> bool {
        self.locks.is_empty()
    }

    /// Whether a barrier stands.
    pub fn is_frozen(&self) -> bool {
        self.barrier.is_frozen()
    }

    /// Whether a lock on the whole group would have to wait long.
    pub fn is_held_up(&self, now: Duration) -> bool {
        self.has_reservations() || !self.overdue(now).is_empty()
    }

    pub(crate) fn request_lock(&mut self, owner: Option<ViewId>, claim: Claim) -> LockId {
        match owner.and_then(|view| self.reservations.get(&view)) {
            Some(reservation) => self.locks.request_beside(*reservation, claim),
            None => self.locks.request(claim),
        }
    }

    /// Whether a request only waits for holders that need no further lock in any group.
    pub(crate) fn cannot_deadlock(&self, request: LockId) -> bool {
        self.locks.blockers(request).all(|blocker| {
            let has_outcome =
                |commit: &Commit| commit.lock == blocker && !matches!(commit.phase, Phase::Prepared { .. });
            self.locks.is_local(blocker) && self.locks.is_granted(blocker)
                || self.commits.values().any(has_outcome)
        })
    }

    pub(crate) fn on_reserved(&mut self, view: ViewId, lock: LockId) {
        if let Some(earlier) = self.reservations.insert(view, lock) {
            self.locks.release(earlier);
        }
    }

    pub(crate) fn has_reservations(&self) -> bool {
        !self.reservations.is_empty()
    }

    /// Lets the writers go on that some views hold back.
    pub fn end_reservations(&mut self, has_ended: impl Fn(ViewId) -> bool) {
        for (_, lock) in self.reservations.extract_if(.., |view, _| has_ended(*view)) {
            self.locks.release(lock);
        }
    }

    pub(crate) fn on_prepared(
        &mut self,
        commit: CommitId,
        lock: LockId,
        now: Duration,
    ) -> Result<(), BrokenInvariant> {
        invariant!(self.locks.is_granted(lock), "a prepared commit holds its lock");
        invariant!(!self.commits.contains_key(&commit), "a commit is prepared once");

        self.commits.insert(commit, Commit { phase: Phase::Prepared { since: now }, lock });
        Ok(())
    }

    pub(crate) fn on_decisions(&mut self, decisions: &[Decision]) -> Result<(), BrokenInvariant> {
        decisions.iter().try_for_each(|it| self.on_outcome(it.commit, Phase::Decided { number: it.number }))
    }

    pub(crate) fn on_abort(&mut self, commit: CommitId) -> Result<(), BrokenInvariant> {
        self.on_outcome(commit, Phase::Aborted)
    }

    fn on_outcome(&mut self, commit: CommitId, outcome: Phase) -> Result<(), BrokenInvariant> {
        // Otherwise, this is a repetition.
        if let Some(Commit { phase, .. }) = self.commits.get_mut(&commit) {
            invariant!(
                matches!(phase, Phase::Prepared { .. }) || *phase == outcome,
                "a commit has one outcome"
            );
            *phase = outcome;
        }
        Ok(())
    }

    pub(crate) fn has_any(&self, commits: &[CommitId]) -> bool {
        commits.iter().any(|commit| self.commits.contains_key(commit))
    }

    /// The commits whose outcome should have arrived by now.
    pub(crate) fn overdue(&self, now: Duration) -> Vec<CommitId> {
        let is_overdue = |phase| matches!(phase, Phase::Prepared { since } if since + DECISION_DELAY < now);
        self.commits.iter().filter(|(_, commit)| is_overdue(commit.phase)).map(|(id, _)| *id).collect()
    }

    /// Applies no decision after a number, until the reader has its state.
    pub(crate) fn pause(&mut self, reader: ViewId, after: u64, now: Duration) {
        self.pauses.insert(reader, Pause { after, until: now + PAUSE_MAX });
        self.settlement_turns += 1;
    }

    pub(crate) fn resume(&mut self, reader: ViewId) {
        if self.pauses.remove(&reader).is_some() {
            self.settlement_turns += 1;
        }
    }

    /// The highest number among the decisions that wait to be applied.
    pub(crate) fn last_decision(&self) -> u64 {
        let number = |commit: &Commit| if let Phase::Decided { number } = commit.phase { number } else { 0 };
        self.commits.values().map(number).max().unwrap_or(0)
    }

    /// What should be logged now. The caller must report the result.
    pub(crate) fn begin_settlement(&mut self, now: Duration) -> Option<Settlement> {
        if self.is_settling {
            return None;
        }
        self.pauses.retain(|_, pause| pause.until > now);
        let last_allowed = self.pauses.values().map(|pause| pause.after).min().unwrap_or(u64::MAX);

        // Decisions arrive together with all earlier ones, so none with a lower number can follow these.
        let mut settlement = Settlement::default();
        for (&commit, Commit { phase, .. }) in &self.commits {
            match *phase {
                Phase::Decided { number } if number <= last_allowed => {
                    settlement.decided.push(Decision { number, commit })
                }
                Phase::Aborted => settlement.aborted.push(commit),
                Phase::Decided { .. } | Phase::Prepared { .. } => {}
            }
        }

        self.is_settling = settlement.commits().next().is_some();
        self.is_settling.then_some(settlement)
    }

    pub(crate) fn on_settled(&mut self, settlement: &Settlement) {
        for id in settlement.commits() {
            if let Some(commit) = self.commits.remove(&id) {
                self.locks.release(commit.lock);
            }
        }
        self.last_overlay = None;
        self.is_settling = false;
        self.settlement_turns += 1;
    }

    /// The settlement has certainly not been logged, so it can be tried again.
    pub(crate) fn on_settlement_refused(&mut self) {
        self.is_settling = false;
        self.settlement_turns += 1;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: Duration = Duration::ZERO;

    fn with_prepared(count: u128) -> Participant {
        let mut participant = Participant::default();
        for id in 1..=count {
            let lock = participant.locks.inherit();
            participant.on_prepared(CommitId(id), lock, NOW).unwrap();
        }
        participant
    }

    fn decision(number: u64) -> Decision {
        Decision { number, commit: CommitId(number.into()) }
    }

    #[test]
    fn planted_mistakes_break_the_invariants() {
        let mut participant = with_prepared(1);
        let promise = |result: Result<(), BrokenInvariant>| result.unwrap_err().promise().to_owned();

        let waiting = participant.locks.request(Claim::WholeGroup);
        assert_eq!(
            promise(participant.on_prepared(CommitId(2), waiting, NOW)),
            "a prepared commit holds its lock"
        );

        let granted = participant.locks.inherit();
        assert_eq!(promise(participant.on_prepared(CommitId(1), granted, NOW)), "a commit is prepared once");

        participant.on_decisions(&[decision(1), decision(1)]).unwrap();
        assert_eq!(promise(participant.on_abort(CommitId(1))), "a commit has one outcome");
    }

    fn wakes<T>(participant: &mut Participant, change: impl FnOnce(&mut Participant) -> T) -> bool {
        let mut has_woken = false;
        participant.change_and_wake(change, || has_woken = true);
        has_woken
    }

    #[test]
    fn only_changes_that_end_a_wait_wake_anyone() {
        let participant = &mut with_prepared(1);
        let first = participant.locks.request(Claim::WholeGroup);
        let withdrawn = participant.locks.request(Claim::WholeGroup);
        assert!(!wakes(participant, |it| it.locks.request(Claim::WholeGroup)));
        assert!(!wakes(participant, |it| it.locks.release(withdrawn)));
        assert!(!wakes(participant, |it| it.on_decisions(&[decision(1)])));
        assert!(!wakes(participant, |it| it.barrier.advance(NOW, || unreachable!("no reader waits"))));

        participant.begin_settlement(NOW).unwrap();
        assert!(wakes(participant, Participant::on_settlement_refused));
        let settlement = participant.begin_settlement(NOW).unwrap();
        assert!(wakes(participant, |it| it.on_settled(&settlement)));
        assert!(wakes(participant, |it| it.locks.release(first)));
        assert!(wakes(participant, Participant::end));
    }

    #[test]
    fn a_pause_holds_later_decisions_back_until_it_expires() {
        let mut participant = with_prepared(3);
        participant.on_decisions(&[decision(1), decision(2), decision(3)]).unwrap();
        participant.pause(ViewId { server: photondb_catalog::ServerId(1), number: 1 }, 2, NOW);

        let first = participant.begin_settlement(NOW).unwrap();
        assert_eq!(first.decided, [decision(1), decision(2)]);
        assert!(participant.begin_settlement(PAUSE_MAX).is_none(), "one at a time");

        participant.on_settled(&first);
        assert!(participant.begin_settlement(NOW).is_none());
        assert_eq!(participant.begin_settlement(PAUSE_MAX).unwrap().decided, [decision(3)]);
    }
}
