//! Serves the replicas of applications. Their shapes are read on the client's server, and their mutations run at the leader.

mod clients;
mod connection;
mod job;
mod mutations;
mod subscription;

use std::sync::Arc;
use std::time::Duration;

use photondb_reql::{ErrorKind, Reason, ReqlError};
use photondb_sync::{Rejection, RejectionKind, trim_receipts};
use tokio::time::sleep;

pub(crate) use self::clients::{SyncClient, SyncClients};
pub use self::connection::{SyncOutput, SyncRequest, serve};
use crate::auth::now_ms;
use crate::context::Context;
use crate::database::OpenDatabase;
use crate::process::ProcessState;

/// Interval at which the leader removes old receipts.
const TRIM_PERIOD: Duration = Duration::from_secs(600);

impl ProcessState {
    pub(crate) fn register_sync(&self) {
        self.leader_calls.register(mutations::PROCEDURE, Arc::new(mutations::Mutations));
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
                    break tracing::warn!(%error, "old receipts of replicas could not be removed");
                }
                Ok(Ok(false)) | Err(_) => break,
            }
        }
    }
}

/// The rejection for an error that a repetition would have again. Any other error only delays the replica.
fn rejection(error: ReqlError) -> Result<Rejection, ReqlError> {
    let kind = match (error.kind, error.reason) {
        (_, Reason::RateLimited | Reason::Expired | Reason::Conflict | Reason::DiskFull) => {
            return Err(error);
        }
        (ErrorKind::Permission, _) => RejectionKind::Denied,
        (_, Reason::Missing(_) | Reason::ReadOnly | Reason::TransactionTooLarge) => RejectionKind::Invalid,
        (ErrorKind::OpFailed | ErrorKind::OpIndeterminate | ErrorKind::Internal, _) => return Err(error),
        _ => RejectionKind::Invalid,
    };
    Ok(kind.with(&error.message))
}
