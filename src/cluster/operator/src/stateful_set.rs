//! Observes, creates and adopts the StatefulSet of a resource.

use std::collections::BTreeMap;
use std::time::Duration;

use k8s_openapi::api::apps::v1 as api;
use kube::api::{Patch, PatchParams};
use kube::{Api, Client, ResourceExt};
use photondb_discovery::record::{CLUSTER_ANNOTATION, MEMBERS_ANNOTATION};
use serde_json::{Value, json};

use crate::error::OperatorError;
use crate::objects::FIELD_MANAGER;
use crate::observation::{Size, StatefulSet};
use crate::pod_template::digest;
use crate::resource::{Cluster, INSTANCE_LABEL, instance, owner_references};

/// The hash of the template as it was written. Kubernetes adds defaults to it, and `kubectl rollout restart` an annotation.
const TEMPLATE_ANNOTATION: &str = "photondb.io/template";

fn labels(cluster: &Cluster) -> Value {
    json!({"app.kubernetes.io/name": "photondb", INSTANCE_LABEL: instance(cluster)})
}

fn annotations(cluster: &Cluster, template: &Value, size: Size) -> BTreeMap<String, String> {
    let id = cluster.status.as_ref().and_then(|status| status.cluster_id.clone());
    BTreeMap::from([
        (TEMPLATE_ANNOTATION.to_owned(), digest(template)),
        (MEMBERS_ANNOTATION.to_owned(), size.members.to_string()),
        (CLUSTER_ANNOTATION.to_owned(), id.unwrap_or_default()),
    ])
}

fn is_owned(cluster: &Cluster, set: &api::StatefulSet) -> bool {
    set.owner_references().iter().any(|owner| Some(&owner.uid) == cluster.metadata.uid.as_ref())
}

/// Refuses a StatefulSet that only shares its name with the resource.
pub(crate) fn check_adoptable(cluster: &Cluster, set: &api::StatefulSet) -> Result<(), OperatorError> {
    let selector = set.spec.as_ref().map(|spec| &spec.selector.match_labels);
    let reason = if set.metadata.deletion_timestamp.is_some() {
        "is being deleted"
    } else if is_owned(cluster, set) {
        return Ok(());
    } else if !set.owner_references().is_empty() {
        "has another owner"
    } else if set.annotations().contains_key("meta.helm.sh/release-name") && !cluster.spec.from_chart {
        "belongs to a release of Helm. Delete this resource, and upgrade the release with `--set operator.enabled=true`"
    } else if json!(selector) != labels(cluster) {
        "runs other pods. Give this resource another name"
    } else {
        return Ok(());
    };
    Err(OperatorError::Refused(format!("The StatefulSet `{}` {reason}", set.name_any())))
}

pub(crate) fn observe(cluster: &Cluster, template: &Value, set: &api::StatefulSet) -> StatefulSet {
    let spec = set.spec.as_ref();
    let pods = spec.and_then(|spec| spec.replicas).unwrap_or(1).unsigned_abs();
    let members = set.annotations().get(MEMBERS_ANNOTATION).and_then(|count| count.parse().ok());
    let size = Size { pods, members: members.unwrap_or(pods) };

    let strategy = spec.and_then(|spec| spec.update_strategy.as_ref()?.type_.as_deref());
    let is_annotated = annotations(cluster, template, size)
        .iter()
        .all(|(key, value)| set.annotations().get(key) == Some(value));
    StatefulSet {
        size,
        members_age: Duration::ZERO,
        is_current: is_owned(cluster, set) && is_annotated && strategy == Some("OnDelete"),
        is_observed: set
            .status
            .as_ref()
            .is_some_and(|status| status.observed_generation == set.metadata.generation),
    }
}

pub(crate) async fn apply(
    client: &Client,
    cluster: &Cluster,
    template: &Value,
    present: Option<&api::StatefulSet>,
    size: Size,
) -> Result<(), OperatorError> {
    let patch = match present {
        None => Patch::Apply(new_set(cluster, template, size)),
        Some(present) => Patch::Json(serde_json::from_value(changes(cluster, template, present, size))?),
    };
    let sets: Api<api::StatefulSet> = Api::default_namespaced(client.clone());
    sets.patch(&cluster.name_any(), &PatchParams::apply(FIELD_MANAGER).validation_strict(), &patch).await?;
    Ok(())
}

fn new_set(cluster: &Cluster, template: &Value, size: Size) -> Value {
    let name = cluster.name_any();
    let storage = &cluster.spec.storage;
    json!({
        "apiVersion": "apps/v1",
        "kind": "StatefulSet",
        "metadata": {
            "name": name,
            "labels": labels(cluster),
            "annotations": annotations(cluster, template, size),
            "ownerReferences": owner_references(cluster),
        },
        "spec": {
            "serviceName": format!("{name}-servers"),
            "replicas": size.pods,
            // A server only becomes ready when a majority runs.
            "podManagementPolicy": "Parallel",
            "updateStrategy": {"type": "OnDelete"},
            "selector": {"matchLabels": labels(cluster)},
            "template": template,
            "volumeClaimTemplates": [{
                "metadata": {"name": "data"},
                "spec": {
                    "accessModes": ["ReadWriteOnce"],
                    "storageClassName": storage.class_name,
                    "resources": {"requests": {"storage": storage.size}},
                },
            }],
        },
    })
}

/// A JSON Patch, because applying would keep the fields that Helm has set, such as the hook `preStop`.
fn changes(cluster: &Cluster, template: &Value, present: &api::StatefulSet, size: Size) -> Value {
    let mut all_annotations = present.annotations().clone();
    all_annotations.extend(annotations(cluster, template, size));

    let mut fields = vec![
        ("/metadata/resourceVersion", json!(present.metadata.resource_version)),
        ("/metadata/annotations", json!(all_annotations)),
        ("/metadata/ownerReferences", owner_references(cluster)),
        ("/spec/replicas", json!(size.pods)),
        ("/spec/updateStrategy", json!({"type": "OnDelete"})),
    ];
    if present.annotations().get(TEMPLATE_ANNOTATION) != all_annotations.get(TEMPLATE_ANNOTATION) {
        fields.push(("/spec/template", template.clone()));
    }
    fields.into_iter().map(|(path, value)| json!({"op": "add", "path": path, "value": value})).collect()
}
