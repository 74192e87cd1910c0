//! The pure function from an observation to the next action.

use std::cmp::Reverse;
use std::time::Duration;

use photondb_protocol::maintenance::{Quorum, stop_obstacle};

use crate::observation::{ClaimState, Observation, Ordinal, Phase, Pod, Size, StatefulSet};

/// Within this time, the servers have read a new count of members, and have ended the attempts to join that it forbids.
const SETTLING_TIME: Duration = Duration::from_secs(15);
/// Clients can reconnect to a replaced server before the next one stops.
const READY_TIME_MIN: Duration = Duration::from_secs(10);
/// A pod that has not been ready for so long does not just wait for an election, or for a node that registers anew.
pub(crate) const PATIENCE: Duration = Duration::from_secs(60);

/// One call of the API of Kubernetes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Action {
    /// Creates, adopts or changes the StatefulSet. That replaces no pod.
    ApplyStatefulSet(Size),
    /// Writes the id of the cluster into the status. No pod founds or serves another one afterwards.
    RecordCluster(String),
    /// Stops a healthy server through the disruption budget, so that no drain stops another one at the same time.
    EvictPod(Ordinal),
    /// Deletes a pod that does not serve.
    DeletePod(Ordinal),
    /// Asks for the wanted size.
    EnlargeClaim(Ordinal),
    /// Gives up a volume.
    DeleteClaim(Ordinal),
    /// Makes way for a backup with the present settings.
    DeleteBackupJob,
}

/// What to do next.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Decision {
    /// This action is safe now.
    Act(Action),
    /// Work remains, and the sentence names its obstacle.
    Wait(String),
    /// No work remains.
    Done,
}

use Decision::{Act, Done, Wait};

/// Decides on the next action.
pub fn decide(seen: &Observation) -> Decision {
    match next_step(seen) {
        Act(_) if seen.wanted.is_paused => Wait("Changes wait while `spec.paused` is set.".to_owned()),
        decision => decision,
    }
}

fn next_step(seen: &Observation) -> Decision {
    if let Some(problem) = &seen.secret_problem {
        return Wait(problem.clone());
    }
    let Some(set) = &seen.set else {
        // The volumes may belong to a larger cluster, which has to start as a whole before it shrinks.
        let count = seen.wanted.replicas.max(pods_needed(seen));
        return Act(Action::ApplyStatefulSet(Size { pods: count, members: count }));
    };
    if !set.is_current {
        return Act(Action::ApplyStatefulSet(set.size));
    }
    if !set.is_observed {
        return Wait("Kubernetes has not processed the StatefulSet yet.".to_owned());
    }

    // A job that waits holds up no other one, which may be its cure. Enlarging is last, because a storage class may refuse
    // it for ever.
    let decisions = [
        record_cluster(seen),
        if seen.is_backup_blocked { Act(Action::DeleteBackupJob) } else { Done },
        grow(seen, set),
        replace_lost_claim(seen, set),
        replace_broken_pod(seen, set),
        shrink(seen, set),
        replace_healthy_pod(seen, set),
        enlarge_claim(seen, set),
    ];
    let action = decisions.iter().find(|decision| matches!(decision, Act(_)));
    let obstacle = decisions.iter().find(|decision| matches!(decision, Wait(_)));
    action.or(obstacle).cloned().unwrap_or(Done)
}

/// The number of pods with which every member has one.
fn pods_needed(seen: &Observation) -> u32 {
    seen.members().last().map_or(0, |highest| highest + 1)
}

fn record_cluster(seen: &Observation) -> Decision {
    match seen.leader() {
        _ if seen.cluster_id.is_some() => Done,
        // A server is only ready if it agrees with the record of its StatefulSet.
        Some((ordinal, leader)) if seen.fault(ordinal).is_none() => {
            Act(Action::RecordCluster(leader.cluster_id.clone()))
        }
        _ => {
            let fault =
                seen.first_fault(seen.wanted.replicas).unwrap_or_else(|| "there is no leader".to_owned());
            Wait(format!("The cluster is starting: {fault}."))
        }
    }
}

fn grow(seen: &Observation, set: &StatefulSet) -> Decision {
    let members = set.size.members.max(seen.wanted.replicas);
    let size = Size { members, pods: set.size.pods.max(members).max(pods_needed(seen)) };
    if size != set.size {
        return Act(Action::ApplyStatefulSet(size));
    }

    let members = seen.members();
    let mut newcomers = (0..seen.wanted.replicas).filter(|ordinal| !members.contains(ordinal));
    match newcomers.find_map(|ordinal| seen.fault(ordinal)) {
        Some(fault) => Wait(format!("A server has yet to join: {fault}.")),
        None => Done,
    }
}

/// Lowers the count of members, lets the leader retire the others, and only then removes their pods.
fn shrink(seen: &Observation, set: &StatefulSet) -> Decision {
    let wanted = seen.wanted.replicas;
    let needed = pods_needed(seen).max(wanted);
    if set.size.pods <= wanted {
        return Done;
    }

    // If there is no room for its pods, a smaller cluster may be the only one that can be founded.
    let is_unfounded = seen.cluster_id.is_none() && !seen.has_ready_pod() && needed == wanted;
    match seen.leader() {
        None if !is_unfounded => return Wait("Shrinking needs a leader.".to_owned()),
        Some((ordinal, leader)) if !leader.retires && needed > wanted => {
            // The rollout has to come first.
            if set.size.members < needed && seen.pods[&ordinal].is_outdated {
                return Act(Action::ApplyStatefulSet(Size { members: needed, ..set.size }));
            }
            return Wait("Shrinking needs a leader of version 0.1.5 or later.".to_owned());
        }
        _ => {}
    }

    if set.size.members > wanted {
        return match retirement_obstacle(seen) {
            Some(obstacle) => Wait(format!("Shrinking waits, because {obstacle}.")),
            None => Act(Action::ApplyStatefulSet(Size { members: wanted, ..set.size })),
        };
    }
    if set.size.pods > needed && set.members_age >= SETTLING_TIME {
        return Act(Action::ApplyStatefulSet(Size { pods: needed, ..set.size }));
    }
    let last = seen.pod_name(set.size.pods - 1);
    Wait(
        seen.record
            .obstacle
            .clone()
            .unwrap_or_else(|| format!("The leader is retiring `{last}`, and moves its data to the others.")),
    )
}

fn retirement_obstacle(seen: &Observation) -> Option<String> {
    if pods_needed(seen) <= seen.wanted.replicas {
        return None;
    }

    // The leader would count on a server that still answers, but is about to stop.
    let stopping = seen.pods.iter().find(|(_, pod)| pod.phase == Phase::Terminating && pod.report.is_some());
    seen.first_fault(seen.wanted.replicas).or_else(|| seen.fault(*stopping?.0))
}

fn claim_state(seen: &Observation, ordinal: Ordinal) -> Option<ClaimState> {
    seen.claims.get(&ordinal).map(|claim| claim.state)
}

/// Why the cluster cannot do without the volume of a server for good.
fn loss_obstacle(seen: &Observation, ordinal: Ordinal) -> Option<String> {
    let Some(sets) = seen.leader().and_then(|(_, leader)| leader.replica_sets.as_ref()) else {
        return Some("no leader confirms that other servers have its data".to_owned());
    };

    // A server that is down may also have data for which it is not listed, so all data must be available without it.
    let name = seen.pod_name(ordinal);
    sets.iter().find_map(|set| {
        let mut others = set.current.iter().filter(|other| **other != name && seen.is_healthy(other));
        let is_available = match set.quorum {
            Quorum::Majority => {
                others.filter(|other| set.servers.contains(other)).count() > set.servers.len() / 2
            }
            Quorum::One => others.next().is_some(),
        };
        if is_available { None } else { Some(format!("{} is not available without it", set.name)) }
    })
}

fn replace_lost_claim(seen: &Observation, set: &StatefulSet) -> Decision {
    if !seen.wanted.replaces_lost_claims {
        return Done;
    }

    let mut pods = seen.pods.range(..set.size.members);
    let lost = pods.find(|(ordinal, pod)| {
        pod.phase == Phase::Unscheduled
            && pod.readiness_age >= PATIENCE
            && claim_state(seen, **ordinal) == Some(ClaimState::Lost)
    });
    let Some((&ordinal, _)) = lost else { return Done };
    match loss_obstacle(seen, ordinal) {
        Some(obstacle) => {
            Wait(format!("The lost volume of `{}` is kept, because {obstacle}.", seen.pod_name(ordinal)))
        }
        None => Act(Action::DeleteClaim(ordinal)),
    }
}

/// Why deleting a pod would destroy data. A claim that someone has deleted only lasts as long as its pod.
fn deletion_obstacle(seen: &Observation, ordinal: Ordinal) -> Option<String> {
    if claim_state(seen, ordinal) != Some(ClaimState::Terminating) {
        return None;
    }
    Some(format!("its volume claim is being deleted, and {}", loss_obstacle(seen, ordinal)?))
}

/// Why the root, a group or a shard cannot do without a running server now.
fn absence_obstacle(seen: &Observation, set: &StatefulSet, ordinal: Ordinal) -> Option<String> {
    let Some((_, leader)) = seen.leader() else { return Some("there is no leader".to_owned()) };
    if set.members_age < SETTLING_TIME {
        return Some("the members may still be changing".to_owned());
    }
    if !leader.members.contains(&ordinal) {
        return None;
    }

    // The quorum must also hold after a retirement, which goes on when the count of members is raised again.
    let is_leaving = |member: &&Ordinal| **member >= set.size.members || seen.record.retired.contains(member);
    if let Some(leaving) = leader.members.iter().find(is_leaving) {
        return Some(format!("`{}` is being retired", seen.pod_name(*leaving)));
    }
    match &leader.replica_sets {
        Some(sets) => stop_obstacle(sets, &seen.pod_name(ordinal), |name| seen.is_healthy(name)),
        // Any other server may be needed.
        None => leader.members.iter().filter(|other| **other != ordinal).find_map(|other| seen.fault(*other)),
    }
}

/// Whether a running server has long been of no use to the cluster. Its old settings may be the cause.
fn is_stuck(seen: &Observation, ordinal: Ordinal) -> bool {
    if seen.pods[&ordinal].readiness_age < PATIENCE {
        return false;
    }
    let Some((_, leader)) = seen.leader() else {
        // The settings of a pod that has served are not the cause, and the election may need it. Nor may the new settings take
        // away the outdated reads of one server after the other.
        let is_waiting = |pod: &Pod| {
            pod.phase == Phase::NotReady && !pod.report.as_ref().is_some_and(|report| report.is_healthy)
        };
        return !seen.pods[&ordinal].has_served && seen.pods.values().all(is_waiting);
    };

    // The leader of a group may still reach it.
    let name = seen.pod_name(ordinal);
    leader.unreachable.contains(&ordinal)
        && !leader.replica_sets.iter().flatten().any(|set| set.current.contains(&name))
}

fn replace_broken_pod(seen: &Observation, set: &StatefulSet) -> Decision {
    for (&ordinal, pod) in seen.pods.range(..set.size.pods) {
        // Kubernetes makes a new claim together with a new pod.
        let lacks_claim = matches!(claim_state(seen, ordinal), None | Some(ClaimState::Terminating));
        let is_replaceable = match pod.phase {
            Phase::Unscheduled | Phase::NotRunning => pod.is_outdated || lacks_claim,
            Phase::NotReady => {
                pod.is_outdated && (absence_obstacle(seen, set, ordinal).is_none() || is_stuck(seen, ordinal))
            }
            Phase::Ready | Phase::Terminating => false,
        };
        if is_replaceable && deletion_obstacle(seen, ordinal).is_none() {
            return Act(Action::DeletePod(ordinal));
        }
    }
    Done
}

fn replace_healthy_pod(seen: &Observation, set: &StatefulSet) -> Decision {
    // The leader is last, so that there is only one election.
    let leader = seen.leader().map(|(ordinal, _)| ordinal);
    let outdated =
        seen.pods.range(..set.size.members).filter(|(_, pod)| pod.is_outdated).map(|(ordinal, _)| *ordinal);
    let Some(next) = outdated.min_by_key(|ordinal| (Some(*ordinal) == leader, Reverse(*ordinal))) else {
        return Done;
    };

    if seen.pods[&next].phase == Phase::Terminating {
        return Wait(format!("Replacing `{}`.", seen.pod_name(next)));
    }

    let recent_start = || {
        let (ordinal, _) =
            seen.pods.range(..set.size.members).find(|(_, pod)| pod.readiness_age < READY_TIME_MIN)?;
        Some(format!("`{}` has only just become ready", seen.pod_name(*ordinal)))
    };
    // Five servers could do without two, but the first one may be down because of the new settings.
    let obstacle = seen
        .first_fault(set.size.members)
        .or_else(recent_start)
        .or_else(|| absence_obstacle(seen, set, next))
        .or_else(|| deletion_obstacle(seen, next));
    match obstacle {
        Some(obstacle) => Wait(format!("Replacing `{}` waits, because {obstacle}.", seen.pod_name(next))),
        None => Act(Action::EvictPod(next)),
    }
}

fn enlarge_claim(seen: &Observation, set: &StatefulSet) -> Decision {
    let wanted = seen.wanted.storage_bytes;
    let mut decision = Done;
    for (&ordinal, claim) in seen.claims.range(..set.size.members) {
        if claim.state != ClaimState::Bound || claim.capacity_bytes >= wanted {
            continue;
        }
        if claim.requested_bytes < wanted {
            return Act(Action::EnlargeClaim(ordinal));
        }
        let name = seen.pod_name(ordinal);
        decision = Wait(format!(
            "The volume of `{name}` has not grown yet; see `kubectl describe pvc data-{name}`."
        ));
    }
    decision
}
