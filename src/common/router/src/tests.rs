//! The invariants, for every class and every stage that it can reach. The group may change in any way between two steps.

use super::*;

const NO_QUORUM: GroupState = GroupState {
    leader: Leadership::Unknown,
    replica: ReplicaState::Following,
    is_majority_lost: true,
    is_cut_off: false,
    has_catalog_lease: false,
    is_second_database: false,
};

#[derive(Clone, Copy, Debug)]
struct AnyClass {
    access: Access,
    effects: Effects,
    /// One bit for each further property.
    flags: u8,
}

impl Class for AnyClass {
    fn effects(&self) -> Effects {
        self.effects
    }

    fn is_feed(&self) -> bool {
        self.access.is_feed()
    }

    fn is_read_of_tables(&self) -> bool {
        self.access.is_read_of_tables()
    }

    fn accepts_old_data(&self) -> bool {
        self.flags & 1 != 0
    }

    fn needs_no_quorum(&self) -> bool {
        self.flags & 2 != 0
    }

    fn waits_for_quorum(&self) -> bool {
        self.flags & 4 != 0
    }

    fn follows_pending_writes(&self) -> bool {
        self.flags & 8 != 0
    }
}

fn classes() -> impl Iterator<Item = AnyClass> {
    let accesses = [Access::Read, Access::Feed, Access::AtLeader, Access::Write, Access::Pinned];
    let kinds = accesses.map(|access| (access, access.effects()));
    let kinds = kinds.into_iter().chain([(Access::AtLeader, Effects::Local)]);
    kinds.flat_map(|(access, effects)| (0..16).map(move |flags| AnyClass { access, effects, flags }))
}

fn groups() -> Vec<GroupState> {
    let mut groups = Vec::new();
    for leader in [Leadership::Here, Leadership::Elsewhere, Leadership::Unknown] {
        for replica in [ReplicaState::Following, ReplicaState::Behind, ReplicaState::Absent] {
            for (is_majority_lost, is_cut_off) in [(false, false), (false, true), (true, false), (true, true)]
            {
                groups.push(GroupState {
                    leader,
                    replica,
                    is_majority_lost,
                    is_cut_off,
                    has_catalog_lease: !(is_cut_off || is_majority_lost),
                    is_second_database: false,
                });
            }
        }
    }
    groups
}

/// Everything that can follow a decision, apart from an answer.
fn next_stages(decision: Decision) -> Vec<Stage> {
    let Some(target) = decision.target() else {
        return if decision == Decision::Retry { vec![Stage::Repeated] } else { Vec::new() };
    };
    let mut stages = vec![Stage::Declined(target), Stage::Lost];
    match decision {
        Decision::Run(Target::Leader) => stages.push(Stage::Deposed),
        Decision::Run(Target::Replica) => {}
        Decision::Wait(Target::Replica) => stages.extend([Stage::Queued(target), Stage::FellBehind]),
        _ => stages.push(Stage::Queued(target)),
    }
    stages
}

#[derive(Debug)]
struct Step {
    class: AnyClass,
    group: GroupState,
    stage: Stage,
    /// Whether an earlier attempt may have had its effects.
    may_have_run: bool,
    decision: Decision,
}

impl Step {
    fn is_in_minority(&self) -> bool {
        self.group.is_majority_lost && self.class.needs_no_quorum()
    }
}

/// Checks that some reachable steps meet a condition, and that all of them have a property.
#[track_caller]
fn whenever(condition: impl Fn(&Step) -> bool, property: impl Fn(&Step) -> bool) {
    let mut checked = 0;
    for class in classes() {
        let mut reached = vec![(Stage::New, false)];
        let mut pending = reached.clone();
        while let Some((stage, may_have_run)) = pending.pop() {
            for group in groups() {
                let step = Step { class, group, stage, may_have_run, decision: decide(&class, group, stage) };
                if condition(&step) {
                    assert!(property(&step), "{step:?}");
                    checked += 1;
                }
                for next in next_stages(step.decision) {
                    let next = (next, may_have_run || matches!(next, Stage::Lost | Stage::Deposed));
                    if !reached.contains(&next) {
                        reached.push(next);
                        pending.push(next);
                    }
                }
            }
        }
    }
    assert!(checked > 0, "no step meets the condition");
}

#[test]
fn a_request_with_effects_is_never_repeated() {
    whenever(
        |step| step.may_have_run && step.class.effects != Effects::None,
        |step| matches!(step.decision, Decision::Fail | Decision::Refuse(_)),
    );
}

#[test]
fn exactly_the_lost_writes_have_an_unknown_outcome() {
    let is_lost_write = |step: &Step| step.stage == Stage::Lost && step.class.access == Access::Write;
    let is_unknown = |step: &Step| step.decision == Decision::Refuse(Refusal::OutcomeUnknown);
    whenever(is_lost_write, is_unknown);
    whenever(is_unknown, is_lost_write);
}

#[test]
fn handles_end_with_their_leader() {
    let has_lost_leader = |step: &Step| step.may_have_run && step.class.access == Access::Pinned;
    let has_lost_handle = |step: &Step| step.decision == Decision::Refuse(Refusal::HandleLost);
    whenever(has_lost_leader, has_lost_handle);
    whenever(has_lost_handle, has_lost_leader);
}

#[test]
fn an_election_fails_nothing_that_can_be_repeated() {
    let is_retried = |step: &Step| step.decision == Decision::Retry;
    whenever(|step| step.stage == Stage::Declined(Target::Leader), is_retried);
    whenever(
        |step| matches!(step.stage, Stage::Lost | Stage::Deposed) && step.class.effects == Effects::None,
        is_retried,
    );
    whenever(|step| step.stage == Stage::Repeated, |step| step.decision.target().is_some());
}

#[test]
fn only_new_requests_are_refused_for_a_lost_quorum() {
    whenever(
        |step| matches!(step.decision, Decision::Refuse(Refusal::Unavailable(_))),
        |step| {
            let has_no_quorum = step.group.is_majority_lost && step.group.leader == Leadership::Unknown;
            has_no_quorum && step.stage == Stage::New && !step.class.waits_for_quorum()
        },
    );
    for access in [Access::Read, Access::Feed, Access::AtLeader, Access::Write, Access::Pinned] {
        let refusal = Refusal::Unavailable(Outage::NoLeader);
        assert_eq!(decide(&access, NO_QUORUM, Stage::New), Decision::Refuse(refusal));
    }
}

#[test]
fn a_second_database_neither_reads_nor_writes() {
    let refusal = Decision::Refuse(Refusal::Unavailable(Outage::SecondDatabase));
    for group in groups() {
        let group = GroupState { is_second_database: true, ..group };
        for access in [Access::Read, Access::OutdatedRead, Access::Feed, Access::Write, Access::Pinned] {
            assert_eq!(decide(&access, group, Stage::New), refusal);
        }
    }
}

#[test]
fn a_minority_answers_what_it_can() {
    let is_new = |step: &Step| step.group == NO_QUORUM && step.stage == Stage::New;
    let runs = |step: &Step| step.decision == Decision::Run(Target::Replica);
    whenever(|step| is_new(step) && step.class.is_read_of_tables() && step.class.accepts_old_data(), runs);
    whenever(|step| is_new(step) && step.is_in_minority(), |step| step.decision.target().is_some());
    whenever(
        |step| step.group == NO_QUORUM && step.is_in_minority() && matches!(step.stage, Stage::Queued(_)),
        runs,
    );
}

#[test]
fn replicas_only_read_and_catch_up_first() {
    whenever(
        |step| step.decision.target() == Some(Target::Replica),
        |step| matches!(step.class.access, Access::Read | Access::Feed) || step.is_in_minority(),
    );
    whenever(
        |step| step.decision == Decision::Run(Target::Replica),
        |step| step.class.accepts_old_data() || step.is_in_minority(),
    );
}

#[test]
fn requests_run_only_on_databases_that_the_server_has() {
    whenever(
        |step| step.decision == Decision::Run(Target::Leader),
        |step| step.group.leader == Leadership::Here,
    );
    whenever(
        |step| step.decision == Decision::Forward(Target::Leader),
        |step| step.group.leader != Leadership::Here,
    );
    whenever(
        |step| step.decision == Decision::Run(Target::Replica),
        |step| step.group.replica != ReplicaState::Absent,
    );
}

#[test]
fn feeds_never_use_the_database_of_a_term() {
    whenever(|step| step.class.is_feed(), |step| step.decision.target() != Some(Target::Leader));
}

#[test]
fn followers_read_unless_they_are_behind_or_decline() {
    whenever(
        |step| {
            step.class.is_read_of_tables()
                && step.stage == Stage::New
                && step.group.leader == Leadership::Elsewhere
        },
        |step| {
            let uses_replica =
                step.group.replica == ReplicaState::Following || step.class.follows_pending_writes();
            step.decision.target() == Some(if uses_replica { Target::Replica } else { Target::Leader })
        },
    );
    whenever(
        |step| matches!(step.stage, Stage::FellBehind | Stage::Declined(Target::Replica)),
        |step| {
            step.decision.target() == Some(Target::Leader) || step.class.is_feed() || step.is_in_minority()
        },
    );
}

#[test]
fn only_a_failed_attempt_has_an_error_to_return() {
    whenever(
        |step| step.decision == Decision::Fail,
        |step| matches!(step.stage, Stage::Deposed | Stage::Declined(Target::Replica)),
    );
}

#[test]
fn a_leader_asks_for_nothing_that_needs_decoding() {
    struct Undecoded;

    impl Class for Undecoded {
        fn effects(&self) -> Effects {
            panic!("the request is decoded")
        }

        fn is_feed(&self) -> bool {
            false
        }

        fn is_read_of_tables(&self) -> bool {
            panic!("the request is decoded")
        }

        fn needs_no_quorum(&self) -> bool {
            panic!("the request is decoded")
        }
    }

    for group in groups().into_iter().filter(|group| group.leader == Leadership::Here) {
        assert_eq!(decide(&Undecoded, group, Stage::New), Decision::Run(Target::Leader));
    }
}

#[test]
fn a_follower_writes_to_partitions_when_it_knows_the_catalog() {
    struct ToPartitions;
    impl Class for ToPartitions {
        fn effects(&self) -> Effects {
            Effects::Some
        }
        fn is_feed(&self) -> bool {
            false
        }
        fn is_read_of_tables(&self) -> bool {
            false
        }
        fn is_write_to_partitions(&self) -> bool {
            true
        }
    }
    let follower = GroupState {
        leader: Leadership::Elsewhere,
        replica: ReplicaState::Following,
        ..GroupState::default()
    };
    let leased = GroupState { has_catalog_lease: true, ..follower };
    assert_eq!(decide(&ToPartitions, follower, Stage::New), Decision::Wait(Target::Replica));
    assert_eq!(decide(&ToPartitions, leased, Stage::New), Decision::Run(Target::Replica));
    assert_eq!(
        decide(&ToPartitions, leased, Stage::Declined(Target::Replica)),
        Decision::Forward(Target::Leader)
    );
    assert_eq!(decide(&ToPartitions, leased, Stage::Lost), Decision::Refuse(Refusal::OutcomeUnknown));
}
