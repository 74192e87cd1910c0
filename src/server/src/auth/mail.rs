//! Runs the queue of mails at the leader, and reports how that goes.

use std::ops::Bound;
use std::sync::Arc;
use std::time::Duration;

use backon::{BackoffBuilder, ExponentialBuilder};
use bytes::Bytes;
use photondb_accounts::{AccountError, Mailer, QUEUE_PREFIX};
use photondb_catalog::{AUTH_DATABASE, Principal};
use photondb_datum::Datum;
use photondb_reql::ReqlError;
use photondb_table::{Budget, DatumRange, ReadOp, Source, TableError};
use serde_json::Value;
use tokio::time::{sleep, timeout};

use super::leader_calls::{ask_leader, require_server};
use super::store::CODES;
use crate::box_future::BoxFuture;
use crate::context::Context;
use crate::database::OpenDatabase;
use crate::issues::Issue;
use crate::procedures::LeaderCall;
use crate::process::ProcessState;

/// The name of the call.
pub(super) const MAIL_STATUS: &str = "mail_status";
/// Interval at which the leader looks for mails that other servers have queued, and the pause before the first retry.
const PERIOD: Duration = Duration::from_secs(1);
const RETRY_PAUSES: ExponentialBuilder =
    ExponentialBuilder::new().with_min_delay(PERIOD).with_max_delay(RETRY_PAUSE_MAX).without_max_times();
const RETRY_PAUSE_MAX: Duration = Duration::from_secs(30);

impl ProcessState {
    /// Makes servers that are started from now on send the mails of accounts. Only the first call counts.
    pub fn send_mails_with(&self, mailer: Arc<Mailer>) {
        let mailer = Arc::clone(self.mailer.get_or_init(|| mailer));
        self.tasks.register("mail", Arc::new(move |context| Box::pin(deliver(context, Arc::clone(&mailer)))));
    }
}

async fn deliver(context: Arc<Context>, mailer: Arc<Mailer>) {
    let mut pauses = RETRY_PAUSES.build();
    loop {
        drop(timeout(PERIOD, mailer.until_queued()).await);
        let is_waiting = match context.led_database() {
            Some(database) => {
                !matches!(context.workers.run(move || has_mails(&database)).await, Ok(Ok(false)))
            }
            None => false,
        };
        if !is_waiting {
            mailer.note_idle();
        } else if let Err(error) = context.accounts.deliver_mails().await {
            tracing::debug!(reason = %error, "mails stay in the queue");
            sleep(pauses.next().unwrap_or(RETRY_PAUSE_MAX)).await;
            continue;
        }
        pauses = RETRY_PAUSES.build();
    }
}

/// Reads the table directly, so that an idle server runs no queries. Blocks.
fn has_mails(database: &OpenDatabase) -> Result<bool, TableError> {
    let Ok(table) = database.catalog.state().table(AUTH_DATABASE, CODES).map(|table| table.id) else {
        return Ok(false);
    };
    let queue = DatumRange::new(Bound::Included(Datum::string(QUEUE_PREFIX)), Bound::Unbounded);
    let mut stream = database.sources.shards.read(ReadOp::new(table, Source::Primary(queue)))?;
    let mut rows = Vec::new();
    let has_more = stream.next_batch(Budget::default(), &mut rows)?;
    Ok(has_more || !rows.is_empty())
}

/// The issue of a server whose mails do not get through.
pub(crate) fn mail_issue(process: &ProcessState) -> Option<Issue> {
    let reason = process.mailer.get()?.problem()?;
    let description = format!(
        "The mail server does not accept the mails of accounts: {reason}. Users cannot confirm an address or reset a password. \
         Check that server, `--smtp-url` and `--mail-from`. Mails that were not refused for good are tried again for a day."
    );
    Some(Issue {
        kind: "mail_delivery",
        is_critical: false,
        description,
        info: vec![("reason", reason.into())],
    })
}

/// Returns the leader's [`MailStatus`](photondb_accounts::MailStatus) as JSON.
pub async fn mail_status(context: &Arc<Context>) -> Result<Value, AccountError> {
    let reply = ask_leader(context, MAIL_STATUS, Bytes::new()).await?;
    serde_json::from_slice(&reply).map_err(|error| AccountError::Unavailable(error.to_string()))
}

pub(super) struct MailStatusCall;

impl LeaderCall for MailStatusCall {
    fn run<'a>(
        &'a self,
        context: &'a Context,
        principal: &'a Principal,
        _: Bytes,
    ) -> BoxFuture<'a, Result<Bytes, ReqlError>> {
        Box::pin(async move {
            require_server(principal)?;
            let status = context.accounts.mail_status().await;
            let status = status.map_err(|error| ReqlError::op_failed(error.to_string()))?;
            serde_json::to_vec(&status)
                .map(Bytes::from)
                .map_err(|error| ReqlError::internal(error.to_string()))
        })
    }
}
