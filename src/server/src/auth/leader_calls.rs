//! What accounts ask of the leader, besides queries.

use std::sync::Arc;

use bytes::Bytes;
use photondb_accounts::{AccountError, Erasure};
use photondb_base::Cancel;
use photondb_catalog::{Principal, SYSTEM_DATABASE};
use photondb_datum::Text;
use photondb_reql::ReqlError;

use super::erasure::erase_account;
use super::mail::{MAIL_STATUS, MailStatusCall};
use crate::box_future::BoxFuture;
use crate::context::Context;
use crate::procedures::{Call, LeaderCall};
use crate::process::ProcessState;
use crate::protocol::{ClientSession, is_internal};

impl ProcessState {
    pub(crate) fn register_account_calls(&self) {
        self.leader_calls.register(MAIL_STATUS, Arc::new(MailStatusCall));
        for extent in [Erasure::Rows, Erasure::Everything] {
            self.leader_calls.register(erasure_call(extent), Arc::new(EraseAccount(extent)));
        }
    }
}

/// The name of the call whose request is the uid to erase.
pub(super) fn erasure_call(extent: Erasure) -> &'static str {
    match extent {
        Erasure::Rows => "erase_rows_of_account",
        Erasure::Everything => "erase_account",
    }
}

pub(super) async fn ask_leader(
    context: &Arc<Context>,
    call: &'static str,
    request: Bytes,
) -> Result<Bytes, AccountError> {
    let session = ClientSession::internal(Arc::clone(context), SYSTEM_DATABASE);
    let reply = session.call(Call::at_leader(call, request)).await;
    reply.map_err(|error| AccountError::Unavailable(error.message.clone()))
}

pub(super) fn require_server(principal: &Principal) -> Result<(), ReqlError> {
    if is_internal(principal, SYSTEM_DATABASE) {
        return Ok(());
    }
    Err(ReqlError::permission("Only servers may make this call."))
}

/// It may be repeated, because it only erases what is due.
struct EraseAccount(Erasure);

impl LeaderCall for EraseAccount {
    fn run<'a>(
        &'a self,
        context: &'a Context,
        principal: &'a Principal,
        request: Bytes,
    ) -> BoxFuture<'a, Result<Bytes, ReqlError>> {
        Box::pin(async move {
            require_server(principal)?;
            let uid = Text::from(&*String::from_utf8_lossy(&request));
            let database =
                context.led_database().ok_or_else(|| ReqlError::op_failed("The leader has changed."))?;
            let extent = self.0;
            // A server that stops, or a client that leaves, does not wait for the end. The next round continues.
            let cancel = CancelOnDrop(Cancel::default());
            let running = cancel.0.clone();
            context.workers.run(move || erase_account(&database, &uid, extent, &running)).await??;
            Ok(Bytes::new())
        })
    }
}

struct CancelOnDrop(Cancel);

impl Drop for CancelOnDrop {
    fn drop(&mut self) {
        self.0.cancel();
    }
}
