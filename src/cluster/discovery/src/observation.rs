//! A StatefulSet and the record of its cluster, and what follows from them for its pods.

use std::collections::BTreeMap;
use std::time::Duration;

use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::ConfigMap;
use kube::api::{Patch, PatchParams};
use kube::{Api, Client};
use tokio::time::timeout;

use crate::{DiscoveryError, find, record, runtime};

/// How long the API may take to answer.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);

/// A StatefulSet and the record of its cluster, as they were read.
pub struct Observation {
    name: String,
    /// `None` if it is missing, or is being deleted. Its volumes outlast it.
    set: Option<StatefulSet>,
    record: BTreeMap<String, String>,
}

impl Observation {
    /// Combines what was read.
    pub fn new(name: &str, mut set: Option<StatefulSet>, record: BTreeMap<String, String>) -> Self {
        set.take_if(|set| set.metadata.deletion_timestamp.is_some());
        Self { name: name.to_owned(), set, record }
    }

    /// The value of a key of the record, unless it is empty.
    pub fn recorded(&self, key: &str) -> Option<&str> {
        self.record.get(key).map(|value| value.trim()).filter(|value| !value.is_empty())
    }

    /// An annotation of the StatefulSet, unless it is empty.
    pub fn annotation(&self, key: &str) -> Option<&str> {
        let annotations = self.set.as_ref()?.metadata.annotations.as_ref()?;
        annotations.get(key).map(String::as_str).filter(|value| !value.is_empty())
    }

    /// The uid of the StatefulSet.
    pub fn uid(&self) -> Option<&str> {
        self.set.as_ref()?.metadata.uid.as_deref()
    }

    /// The id of the only cluster that the pods may serve.
    pub fn cluster(&self) -> Option<&str> {
        if let Some(required) = self.annotation(record::CLUSTER_ANNOTATION) {
            return Some(required);
        }
        let is_installed_again =
            self.uid().is_some_and(|uid| self.recorded(record::STATEFUL_SET) != Some(uid));
        if is_installed_again { None } else { self.recorded(record::ID) }
    }

    /// The ordinal in the name of a pod. `None` if the StatefulSet gives no such name.
    pub fn ordinal(&self, pod: &str) -> Option<i32> {
        pod.strip_prefix(&self.name)?.strip_prefix('-')?.parse().ok()
    }

    /// Whether the cluster was scaled down, and has no place for a pod any more.
    pub fn is_surplus(&self, pod: &str) -> bool {
        let Some(spec) = self.set.as_ref().and_then(|set| set.spec.as_ref()) else { return false };
        let start = spec.ordinals.as_ref().and_then(|ordinals| ordinals.start).unwrap_or(0);
        let of_operator = self.annotation(record::MEMBERS_ANNOTATION).and_then(|count| count.parse().ok());
        let count = of_operator.or(spec.replicas).unwrap_or(1);

        // A StatefulSet without pods was only stopped.
        count > 0 && self.ordinal(pod).is_some_and(|ordinal| ordinal >= start + count)
    }

    /// Whether a pod that stops has to wait for its peers, because no disruption budget has protected them.
    pub fn must_wait(&self, pod: &str, revision: &str) -> bool {
        let Some(set) = &self.set else { return false };
        let is_stopped = set.spec.as_ref().is_some_and(|spec| spec.replicas == Some(0));
        if is_stopped || self.is_surplus(pod) {
            return false;
        }

        // The controller deletes the first pod of an update before it writes the status.
        let is_updated = set.status.as_ref().is_some_and(|status| {
            status.observed_generation != set.metadata.generation
                || status.update_revision.as_deref() != Some(revision)
        });
        // The budget counts pods, and misses members that have none.
        is_updated || self.recorded(record::OBSTACLE).is_some()
    }
}

/// Reads a StatefulSet and writes its record, over a connection that stays open.
pub struct Observer {
    name: String,
    client: Client,
}

impl Observer {
    /// Uses the service account of this pod.
    pub async fn connect(stateful_set: &str) -> Result<Self, DiscoveryError> {
        let name = stateful_set.to_owned();
        match Client::try_default().await {
            Ok(client) => Ok(Self { name, client }),
            Err(source) => Err(DiscoveryError::StatefulSet { name, source: Box::new(source) }),
        }
    }

    /// Reads the present state.
    pub async fn observe(&self) -> Result<Observation, DiscoveryError> {
        let set = timeout(ANSWER_TIMEOUT, find(self.client.clone(), &self.name)).await??;
        let found = timeout(ANSWER_TIMEOUT, self.config_maps().get_opt(&record::name(&self.name))).await?;
        let found = found.map_err(|source| self.failed(source))?;
        Ok(Observation::new(&self.name, set, found.and_then(|map| map.data).unwrap_or_default()))
    }

    /// Sets keys of the record, and removes those without a value.
    pub async fn record(&self, changes: BTreeMap<String, Option<String>>) -> Result<(), DiscoveryError> {
        let name = record::name(&self.name);
        let patch = Patch::Merge(BTreeMap::from([("data", changes)]));
        let patched =
            timeout(ANSWER_TIMEOUT, self.config_maps().patch(&name, &PatchParams::default(), &patch)).await?;
        patched.map(drop).map_err(|source| self.failed(source))
    }

    fn config_maps(&self) -> Api<ConfigMap> {
        Api::default_namespaced(self.client.clone())
    }

    fn failed(&self, source: kube::Error) -> DiscoveryError {
        DiscoveryError::Record { name: record::name(&self.name), source: Box::new(source) }
    }
}

/// Reads a StatefulSet and its record once. Must not be called within a runtime.
pub fn observe(stateful_set: &str) -> Result<Observation, DiscoveryError> {
    runtime()?.block_on(async { Observer::connect(stateful_set).await?.observe().await })
}
