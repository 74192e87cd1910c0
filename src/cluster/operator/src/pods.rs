//! Observes pods, and asks their servers.

use std::net::SocketAddr;
use std::time::Duration;

use k8s_openapi::api::core::v1::{self as api, ContainerStatus, PodCondition, PodStatus};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;
use photondb_mesh::{Credentials, MemberStatus, ServerHealth, health};
use tokio::task::spawn_blocking;

use crate::observation::{Phase, Pod, Report, ordinal};
use crate::pod_template::SERVER_CONTAINER;

const CLUSTER_PORT: u16 = 29015;

/// Observes a pod of the StatefulSet with this name and newest revision.
pub(crate) async fn observe(
    pod: &api::Pod,
    set: &str,
    revision: Option<&String>,
    credentials: Option<&Credentials>,
) -> Pod {
    let status = pod.status.clone().unwrap_or_default();
    let health = ask(&status, credentials).await;
    let readiness = condition(&status, "Ready");
    let mut containers = status.container_statuses.iter().flatten();
    let server = containers.find(|container| container.name == SERVER_CONTAINER);
    let is_running = server.and_then(|server| server.state.as_ref()?.running.as_ref()).is_some();

    let phase = if pod.metadata.deletion_timestamp.is_some() {
        Phase::Terminating
    } else if readiness.is_some_and(|ready| ready.status == "True") {
        Phase::Ready
    } else if is_running || health.is_some() {
        Phase::NotReady
    } else if pod.spec.as_ref().is_some_and(|spec| spec.node_name.is_some()) {
        Phase::NotRunning
    } else {
        Phase::Unscheduled
    };

    let since = readiness.and_then(|ready| ready.last_transition_time.clone()).or(pod.creation_timestamp());
    let readiness_age = age(since.as_ref());
    // The kubelet first sets the condition together with the start time. Both have whole seconds.
    let has_changed = since
        .zip(status.start_time.as_ref())
        .is_some_and(|(since, start)| since.0.duration_since(start.0).as_secs() > 1);
    Pod {
        has_served: has_changed || phase == Phase::Ready,
        phase,
        readiness_age,
        reason: reason(&status),
        is_outdated: pod.labels().get("controller-revision-hash") != revision,
        report: health.and_then(|health| report(health, pod, set)),
    }
}

/// The time since a moment.
pub(crate) fn age(since: Option<&Time>) -> Duration {
    since.and_then(|since| Timestamp::now().duration_since(since.0).try_into().ok()).unwrap_or_default()
}

fn condition<'a>(status: &'a PodStatus, kind: &str) -> Option<&'a PodCondition> {
    status.conditions.iter().flatten().find(|condition| condition.type_ == kind)
}

/// Why a pod has no node, or why one of its containers has failed or waits.
pub(crate) fn reason(status: &PodStatus) -> Option<String> {
    let of_container = |container: &ContainerStatus| {
        let name = &container.name;
        let state = container.state.as_ref().filter(|state| state.running.is_none())?;
        let last_end =
            state.terminated.as_ref().or_else(|| container.last_state.as_ref()?.terminated.as_ref());
        Some(match last_end.filter(|end| end.exit_code != 0) {
            Some(end) => {
                let reason = end.reason.as_deref().unwrap_or("Error");
                format!("container `{name}` has failed: {reason}; see `kubectl logs -c {name}`")
            }
            None => format!("container `{name}`: {}", state.waiting.as_ref()?.reason.as_ref()?),
        })
    };
    let mut containers = status.init_container_statuses.iter().chain(&status.container_statuses).flatten();
    containers.find_map(of_container).or_else(|| condition(status, "PodScheduled")?.message.clone())
}

async fn ask(status: &PodStatus, credentials: Option<&Credentials>) -> Option<ServerHealth> {
    let address = SocketAddr::new(status.pod_ip.as_ref()?.parse().ok()?, CLUSTER_PORT).to_string();
    let credentials = credentials?.clone();
    let answer = spawn_blocking(move || health(&credentials, &address)).await.ok()?;
    answer.inspect_err(|error| tracing::debug!(%error, "a server does not answer")).ok()
}

fn report(health: ServerHealth, pod: &api::Pod, set: &str) -> Option<Report> {
    // A server can be renamed, but its address still begins with the name of its pod.
    let pod_of = |name: &str| {
        let member = health.members.iter().find(|other| other.member.name == name);
        let host = member.and_then(|member| member.member.address.split('.').next());
        host.filter(|host| ordinal(set, host).is_some()).unwrap_or(name).to_owned()
    };
    // Another pod may have got the IP address.
    if pod_of(&health.name) != pod.name_any() {
        return None;
    }

    let mut replica_sets = health.replica_sets;
    for replicas in replica_sets.iter_mut().flatten() {
        for name in replicas.servers.iter_mut().chain(&mut replicas.current) {
            *name = pod_of(name);
        }
    }

    let mut variables =
        pod.spec.as_ref()?.containers.iter().flat_map(|container| container.env.iter().flatten());
    let ordinal_of = |other: &MemberStatus| ordinal(set, &pod_of(&other.member.name));
    Some(Report {
        cluster_id: health.cluster?.to_string(),
        is_leader: health.is_leader,
        is_healthy: health.is_healthy,
        retires: replica_sets.is_some() && variables.any(|variable| variable.name == "PHOTONDB_STATEFUL_SET"),
        members: health.members.iter().filter_map(ordinal_of).collect(),
        unreachable: health
            .members
            .iter()
            .filter(|other| !other.is_connected)
            .filter_map(ordinal_of)
            .collect(),
        replica_sets,
    })
}
