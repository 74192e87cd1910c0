//! Applies the objects around the StatefulSet: Services, the role, policies and jobs. No change of them stops a server.

use kube::api::{DeleteParams, ListParams, Patch, PatchParams};
use kube::core::{ApiResource, DynamicObject, GroupVersionKind};
use kube::{Api, Client, ResourceExt};
use serde_json::Value;

use crate::error::OperatorError;
use crate::resource::{Cluster, INSTANCE_LABEL, instance, owner_references};

pub(crate) const FIELD_MANAGER: &str = "photondb-operator";
/// The kinds of the objects that only backups and restores need.
const OPTIONAL_KINDS: [(&str, &str); 4] = [
    ("batch/v1", "CronJob"),
    ("batch/v1", "Job"),
    ("v1", "Service"),
    ("networking.k8s.io/v1", "NetworkPolicy"),
];

fn api(client: &Client, api_version: &str, kind: &str) -> Api<DynamicObject> {
    let (group, version) = api_version.split_once('/').unwrap_or(("", api_version));
    Api::default_namespaced_with(
        client.clone(),
        &ApiResource::from_gvk(&GroupVersionKind::gvk(group, version, kind)),
    )
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

/// Applies these objects, and deletes the other ones of the resource.
pub(crate) async fn apply(
    client: &Client,
    cluster: &Cluster,
    objects: &[Value],
) -> Result<(), OperatorError> {
    for object in objects {
        let api = api(client, text(&object["apiVersion"]), text(&object["kind"]));
        let name = text(&object["metadata"]["name"]);
        if let Some(present) = api.get_metadata_opt(name).await?
            && present.labels().get(INSTANCE_LABEL) != Some(&instance(cluster))
        {
            let kind = text(&object["kind"]);
            return Err(OperatorError::Refused(format!(
                "The {kind} `{name}` belongs to something else. Give this resource another name"
            )));
        }

        // The record of the cluster stays with the volumes.
        let mut owned = object.clone();
        if object["metadata"]["annotations"]["helm.sh/resource-policy"] != "keep" {
            owned["metadata"]["ownerReferences"] = owner_references(cluster);
        }
        api.patch(name, &PatchParams::apply(FIELD_MANAGER).force(), &Patch::Apply(owned)).await?;
    }
    delete_others(client, cluster, objects).await
}

async fn delete_others(client: &Client, cluster: &Cluster, objects: &[Value]) -> Result<(), OperatorError> {
    let selection = ListParams::default().labels(&format!("{INSTANCE_LABEL}={}", instance(cluster)));
    for (api_version, kind) in OPTIONAL_KINDS {
        let api = api(client, api_version, kind);
        for present in api.list_metadata(&selection).await? {
            let name = present.name_any();
            let is_owned = present
                .owner_references()
                .iter()
                .any(|owner| Some(&owner.uid) == cluster.metadata.uid.as_ref());
            let is_wanted =
                objects.iter().any(|object| object["kind"] == kind && object["metadata"]["name"] == name);
            if is_owned && !is_wanted {
                api.delete_opt(&name, &DeleteParams::background()).await?;
            }
        }
    }
    Ok(())
}
