//! Describes a round in the status of its resource.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, Time};
use k8s_openapi::jiff::Timestamp;

use crate::actions::describe;
use crate::backups::Backups;
use crate::decision::{Action, Decision};
use crate::error::OperatorError;
use crate::observation::{ClaimState, Observation};
use crate::resource::{Cluster, MemberStatus, Status, selector};

const AVAILABLE: &str = "Available";
const PROGRESSING: &str = "Progressing";
const DEGRADED: &str = "Degraded";
/// Sums up the other three, for `helm --wait` and `kubectl wait`.
const READY: &str = "Ready";
/// Does not count for [`READY`], or an upgrade that mends the backups would wait for the next one.
const BACKUP_FAILING: &str = "BackupFailing";

const NO_LEADER: &str = "The cluster has no leader that is ready. It elects one by itself when more than half of its servers \
    run with their volumes, and reach each other.";
const NO_ANSWER: &str = "Pods are ready, but no leader answers the operator. If that lasts, check that it may reach \
    UDP port 29015, and that the servers have the present secret of the cluster.";

impl Status {
    /// The status before anything was observed in this round.
    pub(crate) fn unknown(cluster: &Cluster) -> Self {
        let mut status = cluster.status.clone().unwrap_or_default();
        status.observed_generation = cluster.metadata.generation;
        status.selector = selector(cluster);
        for kind in [AVAILABLE, PROGRESSING, DEGRADED, READY] {
            status.set(kind, "Unknown", "NotObserved", "The operator has not asked the servers.");
        }
        status
    }

    pub(crate) fn note_observation(&mut self, seen: &Observation) {
        let member =
            |ordinal| MemberStatus { name: seen.pod_name(ordinal), healthy: seen.fault(ordinal).is_none() };
        self.members = seen.members().into_iter().map(member).collect();
        self.leader = seen.leader().map(|(ordinal, _)| seen.pod_name(ordinal));
        self.replicas = seen.pods.len();

        match seen.leader() {
            Some((_, leader)) if seen.has_ready_pod() => {
                match leader.replica_sets.iter().flatten().find(|set| !set.is_available()) {
                    Some(set) => self.set(
                        AVAILABLE,
                        "False",
                        "DataUnavailable",
                        &format!("Too few servers run for {}.", set.name),
                    ),
                    None => self.set(AVAILABLE, "True", "Serving", "The cluster serves clients."),
                }
            }
            None if seen.has_ready_pod() => self.set(AVAILABLE, "Unknown", "NoAnswer", NO_ANSWER),
            _ if seen.cluster_id.is_none() => {
                self.set(AVAILABLE, "False", "Starting", "The cluster has not started yet.")
            }
            _ => self.set(AVAILABLE, "False", "NoLeader", NO_LEADER),
        }

        let deleted_claim = || {
            let (ordinal, _) = seen
                .claims
                .range(..seen.wanted.replicas)
                .find(|(_, claim)| claim.state == ClaimState::Terminating)?;
            Some(format!(
                "`{}` loses its volume when it stops, because its claim was deleted",
                seen.pod_name(*ordinal)
            ))
        };
        let mut servers = (0..seen.wanted.replicas).chain(seen.members());
        match servers.find_map(|ordinal| seen.fault(ordinal)).or_else(deleted_claim) {
            Some(fault) => self.set(DEGRADED, "True", "ServerUnhealthy", &format!("{fault}.")),
            None => self.set(DEGRADED, "False", "Healthy", "All servers are healthy."),
        }
    }

    pub(crate) fn note_backups(&mut self, backups: Option<&Backups>) {
        self.last_backup = backups.and_then(|backups| backups.last_success.clone());
        match backups.map(|backups| &backups.problem) {
            Some(Some(problem)) => self.set(BACKUP_FAILING, "True", "JobFailing", problem),
            Some(None) => self.set(BACKUP_FAILING, "False", "Scheduled", "The last job has not failed."),
            None => self.conditions.retain(|condition| condition.type_ != BACKUP_FAILING),
        }
    }

    pub(crate) fn note_decision(&mut self, decision: &Decision, name: &str) {
        match decision {
            Decision::Act(action) => self.set(PROGRESSING, "True", "Acting", &describe(action, name)),
            Decision::Wait(obstacle) => self.set(PROGRESSING, "True", "Waiting", obstacle),
            Decision::Done => self.set(PROGRESSING, "False", "Done", "The operator has nothing to do."),
        }
        if let Decision::Act(Action::RecordCluster(id)) = decision {
            self.cluster_id = Some(id.clone());
        }
    }

    pub(crate) fn note_error(&mut self, error: &OperatorError) {
        self.set(PROGRESSING, "True", "Failed", &format!("{error}."));
    }

    /// Sets the condition `Ready`, and returns it.
    pub(crate) fn conclude(&mut self, earlier: Option<&Self>) -> bool {
        let unmet = [(PROGRESSING, "False"), (AVAILABLE, "True"), (DEGRADED, "False")].into_iter().find_map(
            |(kind, good)| self.condition(kind).filter(|condition| condition.status != good).cloned(),
        );
        let backup_failure =
            self.condition(BACKUP_FAILING).filter(|condition| condition.status == "True").cloned();
        match (&unmet, backup_failure) {
            (Some(cause), _) => self.set(READY, "False", &cause.reason, &cause.message),
            (None, Some(failure)) => self.set(READY, "True", BACKUP_FAILING, &failure.message),
            (None, None) => self.set(READY, "True", "Ready", "The cluster is as its resource describes it."),
        }

        for condition in &mut self.conditions {
            let before = earlier.and_then(|earlier| earlier.condition(&condition.type_));
            if let Some(same) = before.filter(|before| before.status == condition.status) {
                condition.last_transition_time = same.last_transition_time.clone();
            }
        }
        unmet.is_none()
    }

    fn condition(&self, kind: &str) -> Option<&Condition> {
        self.conditions.iter().find(|condition| condition.type_ == kind)
    }

    fn set(&mut self, kind: &str, status: &str, reason: &str, message: &str) {
        let condition = Condition {
            type_: kind.to_owned(),
            status: status.to_owned(),
            reason: reason.to_owned(),
            message: message.to_owned(),
            observed_generation: self.observed_generation,
            last_transition_time: Time(Timestamp::now()),
        };
        match self.conditions.iter_mut().find(|present| present.type_ == kind) {
            Some(present) => *present = condition,
            None => self.conditions.push(condition),
        }
    }
}
