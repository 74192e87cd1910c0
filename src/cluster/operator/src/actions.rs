//! Carries out an action, provided that its object is still the one that was observed.

use k8s_openapi::api::batch::v1::Job;
use k8s_openapi::api::core::v1::{PersistentVolumeClaim, Pod};
use kube::api::{DeleteParams, Patch, PatchParams, PostParams, Preconditions};
use kube::{Api, Resource, ResourceExt};
use serde_json::{Value, json};

use crate::decision::Action;
use crate::error::OperatorError;
use crate::snapshot::Snapshot;
use crate::stateful_set;

fn if_unchanged(object: &impl Resource) -> DeleteParams {
    DeleteParams::background()
        .preconditions(Preconditions { uid: object.uid(), resource_version: object.resource_version() })
}

pub(crate) async fn carry_out(snapshot: &Snapshot<'_>, action: &Action) -> Result<(), OperatorError> {
    let Snapshot { client, cluster, .. } = *snapshot;
    let pods: Api<Pod> = Api::default_namespaced(client.clone());
    let claims: Api<PersistentVolumeClaim> = Api::default_namespaced(client.clone());

    match action {
        Action::ApplyStatefulSet(size) => {
            stateful_set::apply(
                client,
                cluster,
                &snapshot.manifest.pod_template,
                snapshot.set.as_ref(),
                *size,
            )
            .await?;
        }
        // It is written with the rest of the status.
        Action::RecordCluster(_) => {}
        Action::EvictPod(ordinal) => {
            // The eviction itself changes the version of the pod, by adding a condition.
            let pod = &snapshot.pods[ordinal];
            let eviction = json!({
                "apiVersion": "policy/v1",
                "kind": "Eviction",
                "metadata": {"name": pod.name_any()},
                "deleteOptions": {"preconditions": {"uid": pod.uid()}},
            });
            pods.create_subresource::<Value, Value>(
                "eviction",
                &pod.name_any(),
                &PostParams::default(),
                &eviction,
            )
            .await?;
        }
        Action::DeletePod(ordinal) => {
            let pod = &snapshot.pods[ordinal];
            pods.delete_opt(&pod.name_any(), &if_unchanged(pod)).await?;
        }
        Action::EnlargeClaim(ordinal) => {
            let claim = &snapshot.claims[ordinal];
            let change = json!({
                "metadata": {"resourceVersion": claim.resource_version()},
                "spec": {"resources": {"requests": {"storage": cluster.spec.storage.size}}},
            });
            claims.patch(&claim.name_any(), &PatchParams::default(), &Patch::Merge(change)).await?;
        }
        Action::DeleteBackupJob => {
            if let Some(job) = snapshot.backups.as_ref().and_then(|backups| backups.blocking_job.as_ref()) {
                Api::<Job>::default_namespaced(client.clone())
                    .delete_opt(&job.name_any(), &if_unchanged(job))
                    .await?;
            }
        }
        Action::DeleteClaim(ordinal) => {
            let claim = &snapshot.claims[ordinal];
            claims.delete_opt(&claim.name_any(), &if_unchanged(claim)).await?;
        }
    }
    Ok(())
}

/// A sentence for the log and the status.
pub(crate) fn describe(action: &Action, name: &str) -> String {
    match action {
        Action::ApplyStatefulSet(size) => {
            format!("Applying the StatefulSet (pods: {}, members: {}).", size.pods, size.members)
        }
        Action::DeleteBackupJob => {
            "Deleting a backup job that cannot start with its old settings.".to_owned()
        }
        Action::RecordCluster(id) => format!("Recording the cluster {id}."),
        Action::EvictPod(ordinal) => format!("Replacing `{name}-{ordinal}`."),
        Action::DeletePod(ordinal) => format!("Replacing `{name}-{ordinal}`, which does not serve."),
        Action::EnlargeClaim(ordinal) => format!("Enlarging the volume of `{name}-{ordinal}`."),
        Action::DeleteClaim(ordinal) => format!("Giving up the lost volume of `{name}-{ordinal}`."),
    }
}
