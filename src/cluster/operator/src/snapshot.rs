//! Reads the objects of a resource. They come from the API server, because a cache may lack the operator's own last action.

use std::collections::BTreeMap;

use futures_util::future::join_all;
use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::{ConfigMap, PersistentVolumeClaim, Pod};
use kube::api::ListParams;
use kube::{Api, Client, Resource, ResourceExt};
use photondb_discovery::record;

use crate::backups::{self, Backups};
use crate::error::OperatorError;
use crate::manifest::Manifest;
use crate::observation::{ClaimState, Observation, Ordinal, Phase, Record, Wanted, ordinal};
use crate::resource::{Cluster, selector};
use crate::secrets::{self, Secrets};
use crate::{claims, pods, stateful_set};

/// The objects of a resource as they should be, and as they were read.
pub(crate) struct Snapshot<'a> {
    pub(crate) client: &'a Client,
    pub(crate) cluster: &'a Cluster,
    pub(crate) manifest: Manifest,
    pub(crate) set: Option<StatefulSet>,
    pub(crate) pods: BTreeMap<Ordinal, Pod>,
    pub(crate) claims: BTreeMap<Ordinal, PersistentVolumeClaim>,
    pub(crate) backups: Option<Backups>,
    record: BTreeMap<String, String>,
    secrets: Secrets,
}

fn by_ordinal<K: Resource>(prefix: &str, objects: Vec<K>) -> BTreeMap<Ordinal, K> {
    objects.into_iter().filter_map(|object| Some((ordinal(prefix, &object.name_any())?, object))).collect()
}

impl<'a> Snapshot<'a> {
    pub(crate) async fn read(client: &'a Client, cluster: &'a Cluster) -> Result<Self, OperatorError> {
        let name = cluster.name_any();
        let mut manifest = Manifest::of(cluster);
        let secrets = secrets::read(client, &mut manifest.pod_template).await?;

        let set = Api::<StatefulSet>::default_namespaced(client.clone()).get_opt(&name).await?;
        if let Some(set) = &set {
            stateful_set::check_adoptable(cluster, set)?;
        }

        // In this order, no new pod is seen without its claim. A claim that a person has made may lack the labels.
        let servers = ListParams::default().labels(&selector(cluster));
        let pods = Api::<Pod>::default_namespaced(client.clone()).list(&servers).await?;
        let claims = Api::<PersistentVolumeClaim>::default_namespaced(client.clone())
            .list(&ListParams::default())
            .await?;

        let record =
            Api::<ConfigMap>::default_namespaced(client.clone()).get_opt(&record::name(&name)).await?;
        let backups = backups::observe(client, &name).await?;
        Ok(Self {
            client,
            cluster,
            manifest,
            set,
            pods: by_ordinal(&name, pods.items),
            claims: by_ordinal(&format!("data-{name}"), claims.items),
            backups,
            record: record.and_then(|map| map.data).unwrap_or_default(),
            secrets,
        })
    }

    /// Asks all servers at once, and reduces everything to what decisions depend on.
    pub(crate) async fn observe(&self) -> Observation {
        let name = self.cluster.name_any();
        let spec = &self.cluster.spec;
        let revision = self.set.as_ref().and_then(|set| set.status.as_ref()?.update_revision.as_ref());
        let mut calls = Vec::new();
        for pod in self.pods.values() {
            calls.push(pods::observe(pod, &name, revision, self.secrets.credentials.as_ref()));
        }
        let pods = join_all(calls).await;

        let mut seen = Observation {
            wanted: Wanted {
                replicas: spec.replicas,
                storage_bytes: claims::quantity_bytes(&spec.storage.size).unwrap_or_default(),
                is_paused: spec.paused,
                replaces_lost_claims: spec.storage.replace_lost_claims,
            },
            cluster_id: self.cluster.status.as_ref().and_then(|status| status.cluster_id.clone()),
            set: self
                .set
                .as_ref()
                .map(|set| stateful_set::observe(self.cluster, &self.manifest.pod_template, set)),
            pods: self.pods.keys().copied().zip(pods).collect(),
            claims: self.claims.iter().map(|(ordinal, claim)| (*ordinal, claims::observe(claim))).collect(),
            record: self.observe_record(&name),
            is_backup_blocked: self.backups.as_ref().is_some_and(|backups| backups.blocking_job.is_some()),
            secret_problem: self.secrets.problem.clone(),
            name,
        };
        if seen.wanted.replaces_lost_claims {
            self.find_lost_claims(&mut seen).await;
        }
        seen
    }

    fn observe_record(&self, name: &str) -> Record {
        let members = self.record.get(record::MEMBERS).map(String::as_str).unwrap_or_default();
        Record {
            members: members.split(' ').filter_map(|pod| ordinal(name, pod)).collect(),
            retired: self.record.keys().filter_map(|key| ordinal(&record::retired(name), key)).collect(),
            obstacle: self.record.get(record::OBSTACLE).cloned(),
        }
    }

    async fn find_lost_claims(&self, seen: &mut Observation) {
        for (ordinal, pod) in &mut seen.pods {
            let Some(claim) = seen.claims.get_mut(ordinal) else { continue };
            if pod.phase != Phase::Unscheduled || claim.state != ClaimState::Bound {
                continue;
            }

            match claims::has_lost_its_nodes(self.client, &self.claims[ordinal]).await {
                Ok(true) => claim.state = ClaimState::Lost,
                Ok(false) => {}
                // The other jobs do not need these rights.
                Err(error) => {
                    pod.reason = Some(format!(
                        "`replaceLostClaims` needs the ClusterRole photondb-operator-volumes. {error}"
                    ));
                }
            }
        }
    }
}
