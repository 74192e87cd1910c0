//! Ending the connections of a user at gateways and proxies.
//!
//! Members learn of a disconnection from the user's record. A proxy has no catalog, so it asks the leader how long ago the
//! users of its clients were disconnected. Their clocks need not agree for that.

use std::future::pending;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use photondb_catalog::{Principal, SYSTEM_DATABASE};
use photondb_datum::{Datum, Text, packed};
use photondb_reql::ReqlError;
use tokio::time::sleep;

use super::leader_calls::require_server;
use super::{SessionLease, Subject, now_ms};
use crate::box_future::BoxFuture;
use crate::context::Context;
use crate::procedures::{Call, LeaderCall};
use crate::process::ProcessState;
use crate::protocol::{ClientSession, Ticket};

/// The name of the call, and of the task that makes it.
const DISCONNECTIONS: &str = "disconnections";
/// Interval at which a proxy with clients asks.
const PROXY_CHECK_PERIOD: Duration = Duration::from_secs(1);

impl ProcessState {
    pub(crate) fn register_disconnections(&self) {
        // Like every credential, this session reaches no system table.
        self.accept_internal_sessions(SYSTEM_DATABASE);
        self.leader_calls.register(DISCONNECTIONS, Arc::new(Disconnections));
        self.tasks.register(DISCONNECTIONS, Arc::new(|context| Box::pin(follow_at_proxy(context))));
    }

    /// A lease for a login that another server has checked. It ends when the user is disconnected.
    pub fn lease_of_user(&self, user: &Text) -> SessionLease {
        SessionLease::new(self.revocations.lease([Subject::User(user.clone())], None))
    }

    /// Waits until the user of a ticket is disconnected, and returns the reason for the client.
    pub async fn until_disconnected(&self, ticket: &[u8]) -> &'static str {
        let Some(ticket) = Ticket::decode(ticket) else { return pending().await };
        let lease = self.lease_of_user(ticket.identity.user());
        let reason = lease.ended().await;
        if lease.is_disconnected() { reason } else { pending().await }
    }
}

async fn follow_at_proxy(context: Arc<Context>) {
    let session = ClientSession::internal(Arc::clone(&context), SYSTEM_DATABASE);
    let revocations = &context.process.revocations;
    while context.backend.database().is_none() {
        sleep(PROXY_CHECK_PERIOD).await;
        let users = revocations.users();
        if users.is_empty() {
            continue;
        }
        let request = packed::encode(&Datum::array(users.iter().cloned().map(Datum::String)));
        let asked_at = Instant::now();
        // Without an answer, the next round finds the same disconnections.
        let Ok(reply) = session.call(Call::at_leader(DISCONNECTIONS, request)).await else { continue };
        let Ok(Datum::Array(ages_ms)) = packed::decode(reply) else { continue };
        for (user, age_ms) in users.iter().zip(ages_ms.iter()) {
            let age = age_ms.as_number().map(|age_ms| Duration::from_millis(age_ms as u64));
            if let Some(until) = age.and_then(|age| asked_at.checked_sub(age)) {
                revocations.disconnect(user, until);
            }
        }
    }
}

/// Returns for each name of a user the milliseconds since its last disconnection, or null.
struct Disconnections;

impl LeaderCall for Disconnections {
    fn run<'a>(
        &'a self,
        context: &'a Context,
        principal: &'a Principal,
        request: Bytes,
    ) -> BoxFuture<'a, Result<Bytes, ReqlError>> {
        Box::pin(async move {
            require_server(principal)?;
            let Ok(Datum::Array(users)) = packed::decode(request) else {
                return Err(ReqlError::client("Expected the names of users."));
            };
            let state = context.auth.database()?.catalog.state();
            let age_ms = |name: Datum| {
                let at_ms = state.user(name.as_str()?)?.profile.disconnected_at_ms?;
                Some(Datum::Number(now_ms().checked_sub(at_ms)? as f64))
            };
            Ok(packed::encode(&Datum::array(users.iter().map(|name| age_ms(name).unwrap_or(Datum::Null)))))
        })
    }
}
