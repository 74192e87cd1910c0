//! Runs a round whenever a resource, its StatefulSet or one of its pods changes, and at intervals.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures_util::StreamExt;
use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::Pod;
use kube::api::{ListParams, Patch, PatchParams};
use kube::{Api, Client, Config, ResourceExt};
use kube_runtime::controller::{self, Controller};
use kube_runtime::reflector::ObjectRef;
use kube_runtime::watcher;
use parking_lot::Mutex;
use serde_json::{Value, json};
use tokio::time::timeout;

use crate::actions::{carry_out, describe};
use crate::decision::{Decision, decide};
use crate::error::OperatorError;
use crate::objects;
use crate::resource::{Cluster, Status, api_resource};
use crate::snapshot::Snapshot;

/// The time between two rounds while nothing is to do. Secrets are only polled, so the role needs no right to list them.
const IDLE_PERIOD: Duration = Duration::from_secs(15);
/// The time between two rounds otherwise. Kubernetes reports no event when a server catches up.
const BUSY_PERIOD: Duration = Duration::from_secs(4);
/// Events within this time cause one round.
const DEBOUNCE_TIME: Duration = Duration::from_secs(1);
/// A round ends after this time, so that no action rests on an older observation.
const ROUND_TIMEOUT: Duration = Duration::from_secs(20);
/// What is remembered of a resource without a round for so long is dropped.
const MEMORY_AGE_MAX: Duration = Duration::from_secs(120);

/// Maintains the clusters in the namespace of this pod, until the process gets SIGTERM or SIGINT.
pub fn run() -> Result<(), OperatorError> {
    tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(watch())
}

async fn watch() -> Result<(), OperatorError> {
    let mut config = Config::infer().await.map_err(|error| OperatorError::NoKubernetes(error.to_string()))?;
    // An eviction that was refused must not be repeated without a new observation.
    config.default_retry = false;
    let client = Client::try_from(config)?;

    let clusters: Api<Cluster> = Api::default_namespaced_with(client.clone(), &api_resource());
    if let Err(error) = clusters.list(&ListParams::default().limit(1)).await {
        return Err(OperatorError::NotInstalled(Box::new(error.into())));
    }
    tracing::info!(namespace = client.default_namespace(), "the operator has started");

    let servers = watcher::Config::default().labels("app.kubernetes.io/name=photondb");
    let controller = Controller::new_with(clusters.clone(), watcher::Config::default(), api_resource())
        .owns(Api::<StatefulSet>::default_namespaced(client.clone()), servers.clone())
        .watches(Api::<Pod>::default_namespaced(client.clone()), servers, resource_of)
        .with_config(controller::Config::default().debounce(DEBOUNCE_TIME))
        .shutdown_on_signal();

    let operator = Arc::new(Operator { client, clusters, memories: Mutex::default() });
    let retry = |_, _: &OperatorError, _| controller::Action::requeue(BUSY_PERIOD);
    let mut rounds = std::pin::pin!(controller.run(reconcile, retry, operator));
    while let Some(round) = rounds.next().await {
        match round {
            // The pods of a release without the operator have no resource.
            Ok(_) | Err(controller::Error::ObjectNotFound(_)) => {}
            Err(controller::Error::ReconcilerFailed(OperatorError::Conflict, _)) => {}
            Err(error) => tracing::warn!(error = &error as &dyn std::error::Error, "trying again"),
        }
    }
    Ok(())
}

/// A resource has the name of its StatefulSet.
fn resource_of(pod: Pod) -> Option<ObjectRef<Cluster>> {
    Some(ObjectRef::new_with(&pod.owner_references().first()?.name, api_resource()).within(&pod.namespace()?))
}

async fn reconcile(
    cached: Arc<Cluster>,
    operator: Arc<Operator>,
) -> Result<controller::Action, OperatorError> {
    let round = timeout(ROUND_TIMEOUT, operator.round(&cached.name_any())).await;
    round.map_err(|_| OperatorError::Api("no answer in time".to_owned()))?
}

struct Operator {
    client: Client,
    clusters: Api<Cluster>,
    /// By the uid of the resource, with the end of its last round.
    memories: Mutex<HashMap<String, (Memory, Instant)>>,
}

/// What is kept between the rounds of a resource.
#[derive(Default)]
struct Memory {
    /// The count of members in the StatefulSet, and since when.
    members: Option<(u32, Instant)>,
    /// The objects that were last applied, and when.
    applied: Option<(Vec<Value>, Instant)>,
}

impl Operator {
    async fn round(&self, name: &str) -> Result<controller::Action, OperatorError> {
        let cluster = match self.clusters.get_opt(name).await? {
            Some(cluster) if cluster.metadata.deletion_timestamp.is_none() => cluster,
            _ => return Ok(controller::Action::await_change()),
        };

        let uid = cluster.uid().unwrap_or_default();
        let mut memory = self.take_memory(&uid);
        let mut status = Status::unknown(&cluster);
        let outcome = self.maintain(&cluster, &mut memory, &mut status).await;
        self.memories.lock().insert(uid, (memory, Instant::now()));

        match &outcome {
            Ok(()) | Err(OperatorError::Conflict) => {}
            Err(error) => status.note_error(error),
        }
        let is_ready = status.conclude(cluster.status.as_ref());
        if Some(&status) != cluster.status.as_ref() {
            let change =
                json!({"metadata": {"resourceVersion": cluster.resource_version()}, "status": status});
            self.clusters.patch_status(name, &PatchParams::default(), &Patch::Merge(change)).await?;
        }

        outcome?;
        Ok(controller::Action::requeue(if is_ready { IDLE_PERIOD } else { BUSY_PERIOD }))
    }

    fn take_memory(&self, uid: &str) -> Memory {
        let mut memories = self.memories.lock();
        memories.retain(|_, (_, used_at)| used_at.elapsed() < MEMORY_AGE_MAX);
        memories.remove(uid).map(|(memory, _)| memory).unwrap_or_default()
    }

    async fn maintain(
        &self,
        cluster: &Cluster,
        memory: &mut Memory,
        status: &mut Status,
    ) -> Result<(), OperatorError> {
        let begun = Instant::now();
        let snapshot = Snapshot::read(&self.client, cluster).await?;
        let applied = self.apply_objects(&snapshot, memory).await;

        let mut seen = snapshot.observe().await;
        memory.members.take_if(|(count, _)| seen.set.as_ref().is_none_or(|set| set.size.members != *count));
        if let Some(set) = &mut seen.set {
            let (_, since) = memory.members.get_or_insert((set.size.members, Instant::now()));
            set.members_age = begun.saturating_duration_since(*since);
        }
        status.note_observation(&seen);
        status.note_backups(snapshot.backups.as_ref());

        // No server may start without its Services, or stop without its budget.
        applied?;
        let decision = decide(&seen);
        status.note_decision(&decision, &seen.name);
        if let Decision::Act(action) = &decision {
            carry_out(&snapshot, action).await?;
            tracing::info!("{}", describe(action, &seen.name));
        }
        Ok(())
    }

    async fn apply_objects(&self, snapshot: &Snapshot<'_>, memory: &mut Memory) -> Result<(), OperatorError> {
        let Snapshot { cluster, manifest, .. } = snapshot;
        let is_recent = |(objects, at): &(Vec<Value>, Instant)| {
            *objects == manifest.objects && at.elapsed() < IDLE_PERIOD
        };
        if cluster.spec.paused || cluster.spec.from_chart || memory.applied.as_ref().is_some_and(is_recent) {
            return Ok(());
        }

        objects::apply(&self.client, cluster, &manifest.objects).await?;
        memory.applied = Some((manifest.objects.clone(), Instant::now()));
        Ok(())
    }
}
