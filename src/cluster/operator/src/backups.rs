//! Observes the CronJob that takes backups.

use k8s_openapi::api::batch::v1::{CronJob, Job};
use k8s_openapi::api::core::v1::{Pod, PodStatus};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use kube::api::ListParams;
use kube::{Api, Client};

use crate::decision::PATIENCE;
use crate::error::OperatorError;
use crate::pods::{age, reason};

#[derive(Default)]
pub(crate) struct Backups {
    pub(crate) last_success: Option<Time>,
    /// Why no backups are taken, as a sentence.
    pub(crate) problem: Option<String>,
    /// A job that cannot start with settings that have changed since. No other one begins while it exists.
    pub(crate) blocking_job: Option<Job>,
}

/// `None` if the cluster has no scheduled backups.
pub(crate) async fn observe(client: &Client, cluster: &str) -> Result<Option<Backups>, OperatorError> {
    let schedules = Api::<CronJob>::default_namespaced(client.clone());
    let Some(schedule) = schedules.get_opt(&format!("{cluster}-backup")).await? else { return Ok(None) };
    let status = schedule.status.clone().unwrap_or_default();
    let mut backups = Backups { last_success: status.last_successful_time, ..Backups::default() };

    let Some(name) = status.active.into_iter().flatten().find_map(|job| job.name) else {
        if status.last_schedule_time > backups.last_success {
            backups.problem = Some("The last backup has not succeeded; see `kubectl get jobs`.".to_owned());
        }
        return Ok(Some(backups));
    };
    let Some(job) = Api::<Job>::default_namespaced(client.clone()).get_opt(&name).await? else {
        return Ok(Some(backups));
    };

    let of_job = ListParams::default().labels(&format!("batch.kubernetes.io/job-name={name}"));
    let pods = Api::<Pod>::default_namespaced(client.clone()).list(&of_job).await?;
    let states: Vec<PodStatus> = pods.into_iter().filter_map(|pod| pod.status).collect();
    if states.iter().any(is_working) || age(job.metadata.creation_timestamp.as_ref()) < PATIENCE {
        return Ok(Some(backups));
    }

    let reason = states.iter().find_map(reason).unwrap_or_else(|| "see `kubectl describe job`".to_owned());
    backups.problem = Some(format!("The backup `{name}` does not run ({reason})."));
    let wanted = serde_json::to_value(&schedule)?;
    if serde_json::to_value(&job)?.pointer("/spec/template/spec")
        != wanted.pointer("/spec/jobTemplate/spec/template/spec")
    {
        backups.blocking_job = Some(job);
    }
    Ok(Some(backups))
}

fn is_working(pod: &PodStatus) -> bool {
    // With a bucket, an init container takes the backup while the pod is pending.
    let mut states =
        pod.init_container_statuses.iter().flatten().filter_map(|container| container.state.as_ref());
    matches!(pod.phase.as_deref(), Some("Running" | "Succeeded"))
        || states.any(|state| state.running.is_some())
}
