//! The resource `PhotonDBCluster`. Its definition in `k8s/operator.yaml` has the defaults, and validates the fields.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, Time};
use kube::ResourceExt;
use kube::core::{ApiResource, GroupVersionKind, Object};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

/// A resource, with its metadata.
pub type Cluster = Object<Spec, Status>;

pub(crate) const KIND: &str = "PhotonDBCluster";
/// The label with the name of the chart's release.
pub(crate) const INSTANCE_LABEL: &str = "app.kubernetes.io/instance";

pub(crate) fn api_resource() -> ApiResource {
    ApiResource::from_gvk(&GroupVersionKind::gvk("photondb.io", "v1alpha1", KIND))
}

/// The value of [`INSTANCE_LABEL`] in the objects of a cluster.
pub(crate) fn instance(cluster: &Cluster) -> String {
    match cluster.labels().get(INSTANCE_LABEL) {
        Some(release) if cluster.spec.from_chart => release.clone(),
        // Argo CD gives all resources of an application the same label.
        _ => cluster.name_any(),
    }
}

/// Selects the pods of the servers, and their claims.
pub(crate) fn selector(cluster: &Cluster) -> String {
    format!("app.kubernetes.io/name=photondb,{INSTANCE_LABEL}={}", instance(cluster))
}

/// Makes Kubernetes delete an object together with the resource.
pub(crate) fn owner_references(cluster: &Cluster) -> Value {
    json!([{
        "apiVersion": api_resource().api_version,
        "kind": KIND,
        "name": cluster.name_any(),
        "uid": cluster.uid(),
        "controller": true,
    }])
}

/// What the user wants.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Spec {
    pub(crate) replicas: u32,
    pub(crate) image: String,
    pub(crate) storage: Storage,
    pub(crate) secrets: Secrets,
    pub(crate) backup: Option<Backup>,
    pub(crate) restore: Option<Restore>,
    pub(crate) paused: bool,
    pub(crate) pod_template: Option<Value>,
    /// The pod template is complete, and Helm makes all objects but the StatefulSet.
    pub(crate) from_chart: bool,
}

#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(rename_all = "camelCase", default)]
pub(crate) struct Storage {
    pub(crate) size: String,
    pub(crate) class_name: Option<String>,
    pub(crate) decrypt: bool,
    pub(crate) replace_lost_claims: bool,
}

#[derive(Clone, Debug, Default, Deserialize, Serialize)]
pub(crate) struct Secrets {
    pub(crate) admin: Option<String>,
    pub(crate) cluster: Option<String>,
    pub(crate) encryption: Option<String>,
    pub(crate) tls: Option<String>,
}

#[derive(Clone, Debug, Default, Deserialize, Serialize)]
pub(crate) struct Backup {
    pub(crate) schedule: String,
    pub(crate) claim: String,
}

#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(default)]
pub(crate) struct Restore {
    pub(crate) claim: String,
    pub(crate) to: String,
}

/// What the operator has last seen.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Status {
    pub(crate) observed_generation: Option<i64>,
    pub(crate) cluster_id: Option<String>,
    pub(crate) leader: Option<String>,
    pub(crate) members: Vec<MemberStatus>,
    pub(crate) replicas: usize,
    pub(crate) selector: String,
    pub(crate) last_backup: Option<Time>,
    pub(crate) conditions: Vec<Condition>,
}

#[derive(Clone, Debug, PartialEq, Deserialize, Serialize)]
pub(crate) struct MemberStatus {
    pub(crate) name: String,
    pub(crate) healthy: bool,
}
