//! All that a decision depends on. Servers, pods and claims are identified by their ordinal in the StatefulSet.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use photondb_protocol::maintenance::ReplicaSet;

/// The number at the end of a pod's name.
pub type Ordinal = u32;

/// A resource, its objects and its servers.
#[derive(Clone, Debug, Default)]
pub struct Observation {
    /// The name of the resource and of its StatefulSet.
    pub name: String,
    /// What the resource asks for.
    pub wanted: Wanted,
    /// The id in the status of the resource.
    pub cluster_id: Option<String>,
    /// The StatefulSet, if it exists.
    pub set: Option<StatefulSet>,
    /// Its pods.
    pub pods: BTreeMap<Ordinal, Pod>,
    /// Their volume claims, including those that have no pod.
    pub claims: BTreeMap<Ordinal, Claim>,
    /// What the last leader has recorded.
    pub record: Record,
    /// Whether a job that cannot start with outdated settings holds up further backups.
    pub is_backup_blocked: bool,
    /// Why a new pod could not use its Secrets.
    pub secret_problem: Option<String>,
}

/// The fields of a resource that do not just go into the pod template.
#[derive(Clone, Debug, Default)]
pub struct Wanted {
    /// The number of servers.
    pub replicas: u32,
    /// The least size of each claim.
    pub storage_bytes: u64,
    /// Whether the operator only reports.
    pub is_paused: bool,
    /// Whether it may delete a claim whose volume is lost.
    pub replaces_lost_claims: bool,
}

/// The two counts of a StatefulSet. They differ while it shrinks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Size {
    /// The number of pods.
    pub pods: u32,
    /// So many of them may be members. The leader retires the others, and they do not join.
    pub members: u32,
}

/// The StatefulSet of the servers.
#[derive(Clone, Debug)]
pub struct StatefulSet {
    /// Its counts.
    pub size: Size,
    /// For how long this process has seen the same `size.members`.
    pub members_age: Duration,
    /// Whether all else is as the resource asks.
    pub is_current: bool,
    /// Whether Kubernetes has computed the revision of its template.
    pub is_observed: bool,
}

/// A pod as the kubelet reports it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Phase {
    /// It has no node.
    Unscheduled,
    /// Its server has not started, or has crashed.
    NotRunning,
    /// Its server runs, but fails the readiness probe.
    NotReady,
    /// It gets clients.
    Ready,
    /// It was deleted.
    Terminating,
}

/// The pod of a server.
#[derive(Clone, Debug)]
pub struct Pod {
    /// Its state.
    pub phase: Phase,
    /// For how long it has been ready, or has not.
    pub readiness_age: Duration,
    /// Whether it has ever been ready.
    pub has_served: bool,
    /// Kubernetes' words for why it does not run.
    pub reason: Option<String>,
    /// Whether it was made from an earlier template.
    pub is_outdated: bool,
    /// The answer of its server.
    pub report: Option<Report>,
}

/// What a server says.
#[derive(Clone, Debug)]
pub struct Report {
    /// The id of its cluster.
    pub cluster_id: String,
    /// Whether it leads the root.
    pub is_leader: bool,
    /// Whether it has caught up in the root, its shards and its groups.
    pub is_healthy: bool,
    /// Whether it retires members as a leader. Versions before 0.1.5 do not.
    pub retires: bool,
    /// The members that it knows.
    pub members: BTreeSet<Ordinal>,
    /// Those that it does not reach as a leader.
    pub unreachable: BTreeSet<Ordinal>,
    /// Where all data is, with the names of pods. Only a leader knows that, from version 0.1.5 on.
    pub replica_sets: Option<Vec<ReplicaSet>>,
}

/// The state of a volume claim.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClaimState {
    /// It has no volume yet.
    Unbound,
    /// It has a volume.
    Bound,
    /// Its volume is gone, or was on nodes that have been deleted.
    Lost,
    /// It was deleted, and vanishes with its pod.
    Terminating,
}

/// A volume claim.
#[derive(Clone, Debug)]
pub struct Claim {
    /// Its state.
    pub state: ClaimState,
    /// The size that it asks for.
    pub requested_bytes: u64,
    /// The size that its volume has.
    pub capacity_bytes: u64,
}

/// The ConfigMap that the leader writes. It outlives the resource.
#[derive(Clone, Debug, Default)]
pub struct Record {
    /// The members.
    pub members: BTreeSet<Ordinal>,
    /// The servers whose retirement has begun, or is over.
    pub retired: BTreeSet<Ordinal>,
    /// Why a member cannot be retired.
    pub obstacle: Option<String>,
}

/// The ordinal in a name that Kubernetes has made of a prefix.
pub(crate) fn ordinal(prefix: &str, name: &str) -> Option<Ordinal> {
    name.strip_prefix(prefix)?.strip_prefix('-')?.parse().ok()
}

impl Observation {
    /// The name of a server's pod.
    pub fn pod_name(&self, ordinal: Ordinal) -> String {
        format!("{}-{ordinal}", self.name)
    }

    fn is_foreign(&self, report: &Report) -> bool {
        self.cluster_id.as_ref().is_some_and(|id| *id != report.cluster_id)
    }

    fn reports(&self) -> impl Iterator<Item = (Ordinal, &Report)> {
        let all = self.pods.iter().filter_map(|(ordinal, pod)| Some((*ordinal, pod.report.as_ref()?)));
        all.filter(|(_, report)| !self.is_foreign(report))
    }

    /// The leader. If two servers claim that, either may be the deposed one.
    pub(crate) fn leader(&self) -> Option<(Ordinal, &Report)> {
        let mut leaders = self.reports().filter(|(_, report)| report.is_leader);
        let first = leaders.next()?;
        if leaders.next().is_some() { None } else { Some(first) }
    }

    /// The members. Without a leader, all servers that may still be one.
    pub(crate) fn members(&self) -> BTreeSet<Ordinal> {
        if let Some((_, leader)) = self.leader() {
            return leader.members.clone();
        }

        let reported = self.reports().flat_map(|(_, report)| &report.members);
        // The record means nothing without the volumes.
        let recorded = self.record.members.iter().filter(|ordinal| self.claims.contains_key(ordinal));
        reported.chain(recorded).copied().collect()
    }

    pub(crate) fn has_ready_pod(&self) -> bool {
        self.pods.values().any(|pod| pod.phase == Phase::Ready)
    }

    /// Why the cluster cannot count on a server, as a clause.
    pub(crate) fn fault(&self, ordinal: Ordinal) -> Option<String> {
        let name = self.pod_name(ordinal);
        let Some(pod) = self.pods.get(&ordinal) else { return Some(format!("`{name}` does not exist")) };
        let fault = match (pod.phase, &pod.report) {
            (Phase::Terminating, _) => "is stopping",
            (Phase::Unscheduled, _) => "has no node",
            (Phase::NotRunning, _) => "does not run",
            (_, Some(report)) if self.is_foreign(report) => "belongs to another cluster",
            (Phase::NotReady, _) => "is not ready",
            (Phase::Ready, None) => "does not answer the operator",
            (Phase::Ready, Some(report)) if !report.is_healthy => "has not caught up",
            (Phase::Ready, Some(_)) if !self.members().contains(&ordinal) => "is no member",
            (Phase::Ready, Some(_)) => return None,
        };
        Some(match &pod.reason {
            Some(reason) => format!("`{name}` {fault} ({reason})"),
            None => format!("`{name}` {fault}"),
        })
    }

    /// The first fault among the servers below a count.
    pub(crate) fn first_fault(&self, count: u32) -> Option<String> {
        (0..count).find_map(|ordinal| self.fault(ordinal))
    }

    pub(crate) fn is_healthy(&self, pod_name: &str) -> bool {
        ordinal(&self.name, pod_name).is_some_and(|ordinal| self.fault(ordinal).is_none())
    }
}
