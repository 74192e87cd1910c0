//! The next step of a request.

use crate::class::{Class, Effects};
use crate::group::{GroupState, Leadership, Outage, ReplicaState};

/// What has last happened to a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stage {
    /// It has arrived.
    New,
    /// It is in a queue for the server to which it was routed.
    Queued(Target),
    /// The replica for which it waits has fallen behind.
    FellBehind,
    /// It has had no effect, because the replica lacks what it needs, or because the leader no longer leads.
    Declined(Target),
    /// It has failed at a leader that was deposed meanwhile.
    Deposed,
    /// Its server was lost before it answered.
    Lost,
    /// It begins again after [`Decision::Retry`].
    Repeated,
}

/// A database of a group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Target {
    /// The writable one, which ends with its term.
    Leader,
    /// One that applies the log, and outlives elections.
    Replica,
}

/// The next step of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Decision {
    /// Run it now, at this server.
    Run(Target),
    /// Run it when the replica has caught up, or send it when there is a leader. After
    /// [`LEADER_TIMEOUT`](crate::LEADER_TIMEOUT), it fails with the [`GroupState::outage`].
    Wait(Target),
    /// Queue it for another server.
    Forward(Target),
    /// Begin again.
    Retry,
    /// Return the error of its last attempt.
    Fail,
    /// Return an error of the router.
    Refuse(Refusal),
}

impl Decision {
    /// The database to which the request goes.
    pub fn target(self) -> Option<Target> {
        match self {
            Self::Run(target) | Self::Wait(target) | Self::Forward(target) => Some(target),
            Self::Retry | Self::Fail | Self::Refuse(_) => None,
        }
    }
}

/// Why a request gets no answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Refusal {
    /// It was not run.
    Unavailable(Outage),
    /// Its changes may or may not have taken effect.
    OutcomeUnknown,
    /// Its handle was lost with the leader. Nothing was stored.
    HandleLost,
    /// It has changed nothing, but would mean something else at another server.
    NotRepeated,
}

/// Chooses the next step of a request.
pub fn decide(class: &impl Class, group: GroupState, stage: Stage) -> Decision {
    match stage {
        Stage::New => admit(class, group),
        Stage::Queued(Target::Replica) => at_replica(class, group),
        Stage::Queued(Target::Leader) if runs_in_minority(class, group) => Decision::Run(Target::Replica),
        Stage::Queued(Target::Leader) => Decision::Wait(Target::Leader),
        Stage::FellBehind | Stage::Repeated if class.is_feed() => to_replica(class, group),
        Stage::Declined(Target::Replica) if class.is_feed() || runs_in_minority(class, group) => {
            Decision::Fail
        }
        Stage::FellBehind | Stage::Repeated | Stage::Declined(Target::Replica) => to_leader(group),
        Stage::Declined(Target::Leader) => Decision::Retry,
        Stage::Deposed | Stage::Lost => match class.effects() {
            Effects::None => Decision::Retry,
            Effects::OnHandle => Decision::Refuse(Refusal::HandleLost),
            // The error says whether the request may have taken effect.
            Effects::Some | Effects::Local if stage == Stage::Deposed => Decision::Fail,
            Effects::Some => Decision::Refuse(Refusal::OutcomeUnknown),
            Effects::Local => Decision::Refuse(Refusal::NotRepeated),
        },
    }
}

fn admit(class: &impl Class, group: GroupState) -> Decision {
    if group.is_second_database && !class.needs_no_quorum() {
        return Decision::Refuse(Refusal::Unavailable(Outage::SecondDatabase));
    }

    let prefers_replica = || group.reads_from_replica() || class.follows_pending_writes();
    let uses_replica = class.is_feed()
        || (prefers_replica() && class.is_read_of_tables())
        || (group.reads_from_replica() && class.is_write_to_partitions() && !class.follows_pending_writes());
    let decision = if uses_replica { to_replica(class, group) } else { to_leader(group) };
    let would_wait_in_vain = group.is_majority_lost
        && group.leader == Leadership::Unknown
        && !matches!(decision, Decision::Run(_));
    if would_wait_in_vain && !class.waits_for_quorum() && !runs_in_minority(class, group) {
        return Decision::Refuse(Refusal::Unavailable(group.outage()));
    }
    decision
}

fn to_leader(group: GroupState) -> Decision {
    match group.leader {
        Leadership::Here => Decision::Run(Target::Leader),
        Leadership::Elsewhere | Leadership::Unknown => Decision::Forward(Target::Leader),
    }
}

fn to_replica(class: &impl Class, group: GroupState) -> Decision {
    match group.replica {
        ReplicaState::Absent => Decision::Forward(Target::Replica),
        ReplicaState::Following | ReplicaState::Behind => at_replica(class, group),
    }
}

fn at_replica(class: &impl Class, group: GroupState) -> Decision {
    let is_current = group.has_catalog_lease && class.is_write_to_partitions();
    if !is_current && !class.accepts_old_data() && !runs_in_minority(class, group) {
        Decision::Wait(Target::Replica)
    } else if group.replica == ReplicaState::Absent {
        Decision::Forward(Target::Replica)
    } else {
        Decision::Run(Target::Replica)
    }
}

fn runs_in_minority(class: &impl Class, group: GroupState) -> bool {
    group.is_majority_lost && group.replica != ReplicaState::Absent && class.needs_no_quorum()
}
