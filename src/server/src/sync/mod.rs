//! Serves the replicas of applications. Their shapes are read on the client's server, and their mutations run at the leader.

mod clients;
mod connection;
mod description;
mod job;
mod mutations;
mod subscription;
mod writes;

use std::sync::Arc;
use std::time::Duration;

use photondb_table::trim_receipts;
use rustix::time::{ClockId, clock_gettime};
use tokio::time::sleep;

pub(crate) use self::clients::{SyncClient, SyncClients};
pub use self::connection::{SyncRequest, serve};
pub use self::description::describe_table;
use crate::auth::now_ms;
use crate::context::Context;
use crate::database::OpenDatabase;
use crate::process::ProcessState;

/// Interval at which the leader removes old receipts.
const TRIM_PERIOD: Duration = Duration::from_secs(600);

impl ProcessState {
    pub(crate) fn register_sync(&self) {
        self.leader_calls.register(mutations::PROCEDURE, Arc::new(mutations::Mutations::default()));
        self.leader_calls.register(description::PROCEDURE, Arc::new(description::Descriptions));
        self.register_leader_task("receipts", |context, database| {
            Box::pin(trim_regularly(context, database))
        });
    }
}

async fn trim_regularly(context: Arc<Context>, database: Arc<OpenDatabase>) {
    loop {
        sleep(TRIM_PERIOD).await;
        loop {
            let engine = Arc::clone(&database.engine);
            match context.workers.run(move || trim_receipts(engine.as_ref(), now_ms())).await {
                Ok(Ok(true)) => {}
                Ok(Err(error)) => {
                    break tracing::warn!(%error, "old receipts of writes could not be removed");
                }
                Ok(Ok(false)) | Err(_) => break,
            }
        }
    }
}

/// How long this thread has computed.
fn processor_time() -> Duration {
    Duration::try_from(clock_gettime(ClockId::ThreadCPUTime)).unwrap_or_default()
}
