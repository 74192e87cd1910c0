//! Decides whether a failure lasts. A rejection is final, so anything that may pass only delays a replica.

use std::collections::BTreeMap;
use std::time::Duration;

use photondb_reql::{Constraint, ErrorKind, Reason, ReqlError};

use crate::limits::{CODE_WAIT_MS, DOUBT_ATTEMPTS_MIN, DOUBT_MS, DOUBTS_MAX, STALL_MIN};
use crate::mutation::{Rejection, RejectionKind};
use crate::receipt::Receipt;

/// What a repetition of a failed request would meet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// The same error, because the request itself is at fault.
    Lasting(RejectionKind),
    /// Success, sooner or later: this is an outage, a conflict or a shared limit.
    Passing,
    /// It depends on an operator, who may be replacing an index, or may have dropped it for good.
    Doubtful,
}

impl Verdict {
    /// Judges the error of a request whose own table exists.
    pub fn of(error: &ReqlError) -> Self {
        match error.reason {
            Reason::Violation(Constraint::Rule) => Self::Lasting(RejectionKind::Denied),
            Reason::Violation(Constraint::PrimaryKey | Constraint::Unique) => {
                Self::Lasting(RejectionKind::Conflict)
            }
            Reason::Violation(Constraint::ForeignKey | Constraint::Other)
            | Reason::NameTaken
            | Reason::ReadOnly
            | Reason::TransactionTooLarge
            | Reason::OutOfMemory
            | Reason::AcrossPartitions
            | Reason::Unterminated
            | Reason::KeyReused
            | Reason::NotTransactional => Self::Lasting(RejectionKind::Invalid),

            Reason::Conflict
            | Reason::NoTransaction
            | Reason::Cancelled
            | Reason::Stopping
            | Reason::LeaderLost
            | Reason::NoProcedure
            | Reason::RateLimited
            | Reason::Expired
            | Reason::Overloaded
            | Reason::Paused
            | Reason::RulesChanged
            | Reason::AlreadyStored
            | Reason::DiskFull
            | Reason::Io
            | Reason::OutdatedStatement
            | Reason::PositionLost
            | Reason::NeedsLeader
            | Reason::TransactionLost
            | Reason::TemporaryTablesLost
            | Reason::UnreadableMessage => Self::Passing,

            Reason::Missing(_) | Reason::Dropped(_) => Self::Doubtful,

            Reason::Other => match error.kind {
                ErrorKind::Permission => Self::Lasting(RejectionKind::Denied),
                ErrorKind::OpIndeterminate => Self::Passing,
                ErrorKind::OpFailed | ErrorKind::Internal => Self::Doubtful,
                _ => Self::Lasting(RejectionKind::Invalid),
            },
        }
    }
}

/// The time that a failed attempt of a mutation has taken.
#[derive(Clone, Copy, Debug)]
pub struct AttemptTime {
    /// By the clock on the wall, which is the one that interrupts work.
    pub elapsed: Duration,
    /// By the processor's clock.
    pub computed: Duration,
}

impl AttemptTime {
    /// Whether it has reached its `deadline` only because the server stood still or was busy. It may compute for `limit`.
    pub fn is_cut_short(self, deadline: Duration, limit: Duration) -> bool {
        self.elapsed >= deadline && self.computed < limit
    }

    /// Whether it has waited long enough for the own time limit of a plugin to strike.
    pub fn has_stalled(self) -> bool {
        self.elapsed.saturating_sub(self.computed) >= STALL_MIN
    }
}

/// The mutations that have failed for a [doubtful](Verdict::Doubtful) reason. Forgetting one only prolongs its wait.
#[derive(Default)]
pub struct Doubts(BTreeMap<Receipt, Doubt>);

struct Doubt {
    first_ms: u64,
    last_ms: u64,
    attempts: u64,
}

impl Doubts {
    /// The rejection for the error of a mutation, or the same error if the replica should send it again.
    pub fn judge(
        &mut self,
        mutation: Receipt,
        error: ReqlError,
        now_ms: u64,
    ) -> Result<Rejection, ReqlError> {
        match Verdict::of(&error) {
            Verdict::Lasting(kind) => Ok(kind.with(&error.message)),
            Verdict::Doubtful if self.gives_up(mutation, now_ms) => {
                Ok(RejectionKind::Invalid.with(&error.message))
            }
            Verdict::Doubtful | Verdict::Passing => Err(error),
        }
    }

    /// Counts a doubtful failure. Returns whether the mutation has held up its outbox for long enough.
    pub fn gives_up(&mut self, mutation: Receipt, now_ms: u64) -> bool {
        let doubt = self.count(mutation, now_ms);

        // Time alone proves nothing, because the device may have been offline between two short troubles.
        doubt.attempts >= DOUBT_ATTEMPTS_MIN && now_ms.saturating_sub(doubt.first_ms) >= DOUBT_MS
    }

    /// Counts a refusal that the code of a second factor may end. Returns whether the user may still be typing one.
    pub fn waits_for_code(&mut self, mutation: Receipt, now_ms: u64) -> bool {
        now_ms.saturating_sub(self.count(mutation, now_ms).first_ms) < CODE_WAIT_MS
    }

    fn count(&mut self, mutation: Receipt, now_ms: u64) -> &Doubt {
        if self.0.len() >= DOUBTS_MAX && !self.0.contains_key(&mutation) {
            let oldest_ms = self.0.values().map(|doubt| doubt.last_ms).min();
            self.0.retain(|_, doubt| Some(doubt.last_ms) != oldest_ms);
        }

        let doubt =
            self.0.entry(mutation).or_insert(Doubt { first_ms: now_ms, last_ms: now_ms, attempts: 0 });
        doubt.last_ms = now_ms;
        doubt.attempts += 1;
        doubt
    }
}

#[cfg(test)]
mod tests {
    use photondb_reql::Entity;

    use super::*;

    /// The number of the first attempt that is rejected, if they follow each other at an interval.
    fn first_rejection(reason: Reason, interval_ms: u64) -> Option<u64> {
        let mut doubts = Doubts::default();
        let error = ReqlError::op_failed("No.").because(reason);
        (1..2000)
            .find(|attempt| doubts.judge(Receipt::of("ann", 1), error.clone(), attempt * interval_ms).is_ok())
    }

    #[test]
    fn a_doubtful_failure_becomes_a_rejection_after_a_day_of_attempts() {
        assert_eq!(first_rejection(Reason::Missing(Entity::Index), DOUBT_MS / 1000), Some(1001));
        assert_eq!(first_rejection(Reason::Missing(Entity::Index), DOUBT_MS), Some(DOUBT_ATTEMPTS_MIN));
        assert_eq!(first_rejection(Reason::Overloaded, DOUBT_MS), None);
        assert_eq!(first_rejection(Reason::OutOfMemory, 1), Some(1));
    }

    #[test]
    fn a_write_waits_two_minutes_for_a_code() {
        let mut doubts = Doubts::default();
        let waits = [5, 120_004, 120_005].map(|now_ms| doubts.waits_for_code(Receipt::of("ann", 1), now_ms));
        assert_eq!(waits, [true, true, false]);
    }

    #[test]
    fn the_number_of_doubts_is_limited() {
        let mut doubts = Doubts::default();
        for number in 0..DOUBTS_MAX as u64 + 5 {
            assert!(!doubts.gives_up(Receipt::of("ann", number.into()), number));
        }
        assert_eq!(doubts.0.len(), DOUBTS_MAX);
    }
}
