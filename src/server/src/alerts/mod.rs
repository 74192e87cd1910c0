//! Posts to a webhook when an issue begins or ends.
//!
//! Each issue has one reporter. A server reports the issues of its own machine, and the leader those of the cluster.
//! Without a majority, the survivor with the lowest id reports the unreachable servers. Delivered alerts are
//! [records], so a restarted server or a new leader does not repeat them, and reports their end.

mod format;
mod observation;
mod tracker;
mod webhook;

use std::sync::Arc;
use std::time::{Duration, Instant};

use backon::{BackoffBuilder, ExponentialBuilder};
use tokio::task::spawn_blocking;
use tokio::time::sleep;

use crate::context::Context;
use crate::process::ProcessState;
use crate::records;
pub use format::AlertFormat;
use observation::Observation;
use tracker::{Alert, Tracker};
pub use webhook::Webhook;

/// Pause between two observations, and before the first retry.
const PERIOD: Duration = Duration::from_secs(1);
const RETRY_PAUSES: ExponentialBuilder =
    ExponentialBuilder::new().with_min_delay(PERIOD).with_max_delay(RETRY_PAUSE_MAX).without_max_times();
const RETRY_PAUSE_MAX: Duration = Duration::from_secs(60);
/// By default, Alertmanager ends an alert that was not repeated for five minutes.
const REMINDER_PERIOD: Duration = Duration::from_secs(60);

impl ProcessState {
    /// Makes servers that are started from now on post their issues.
    pub fn post_alerts_to(&self, webhook: Arc<Webhook>) {
        self.tasks.register("alerts", Arc::new(move |context| Box::pin(run(context, Arc::clone(&webhook)))));
    }
}

async fn run(context: Arc<Context>, webhook: Arc<Webhook>) {
    let mut tracker = Tracker::default();
    let mut pauses = RETRY_PAUSES.build();
    let mut retry_at = Instant::now();
    let mut remind_at = Instant::now();
    loop {
        sleep(PERIOD).await;
        let Some(database) = context.backend.database() else { continue };
        let Ok(observation) = context.workers.run(move || Observation::of(&database)).await else { continue };
        let is_majority_lost = observation.role.is_majority_lost();

        if webhook.needs_reminders() && Instant::now() >= remind_at {
            remind_at = Instant::now() + REMINDER_PERIOD;
            remind(tracker.ongoing(&observation), &webhook, &context).await;
        }

        tracker.observe(observation);
        if Instant::now() >= retry_at {
            match deliver(&mut tracker, &webhook, &context).await {
                Ok(()) => pauses = RETRY_PAUSES.build(),
                Err(reason) => {
                    tracing::warn!(%reason, "the webhook has not accepted an alert, which will be sent again");
                    retry_at = Instant::now() + pauses.next().unwrap_or(RETRY_PAUSE_MAX);
                }
            }
        }
        if !is_majority_lost {
            save(&mut tracker, &context).await;
        }
    }
}

async fn remind(alerts: Vec<Alert>, webhook: &Arc<Webhook>, context: &Context) {
    if alerts.is_empty() {
        return;
    }
    let webhook = Arc::clone(webhook);
    if let Ok(Err(reason)) = spawn_blocking(move || webhook.remind(&alerts)).await {
        tracing::warn!(%reason, "the webhook has not accepted the repetition of current alerts");
        context.process.metrics.webhook_failures.add(1);
    }
}

/// Posts waiting alerts in order, until the next observation is due.
async fn deliver(tracker: &mut Tracker, webhook: &Arc<Webhook>, context: &Context) -> Result<(), String> {
    let began = Instant::now();
    while began.elapsed() < PERIOD
        && let Some(alert) = tracker.next_alert()
    {
        let webhook = Arc::clone(webhook);
        // Not on a worker, for which a stopping server would wait.
        let accepted =
            spawn_blocking(move || webhook.post(&alert)).await.map_err(|error| error.to_string())?;
        if accepted != Ok(true) {
            context.process.metrics.webhook_failures.add(1);
        }
        accepted?;
        tracker.confirm_delivery();
    }
    Ok(())
}

/// Stores which alerts were delivered. If that fails, the tracker keeps them for the next attempt.
async fn save(tracker: &mut Tracker, context: &Context) {
    let changes = tracker.unsaved_changes();
    if changes.is_empty() {
        return;
    }
    let is_saved = if let Some(cluster) = context.backend.cluster() {
        cluster.store_records(changes).await
    } else if let Some(database) = context.backend.database() {
        let store = move || records::store(database.engine.as_ref(), &changes);
        matches!(context.workers.run(store).await, Ok(Ok(())))
    } else {
        false
    };
    if is_saved {
        context.backend.catch_up().await;
        tracker.confirm_saving();
    }
}
