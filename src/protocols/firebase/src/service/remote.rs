//! Logins at a proxy, which has neither credentials nor grants, and so asks the leader about them again and again.

use std::collections::HashMap;
use std::future::pending;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use parking_lot::Mutex;
use photondb_catalog::Principal;
use photondb_datum::Datum;
use photondb_reql::ReqlError;
use photondb_server::access::ClientPlace;
use photondb_server::auth::{SessionLease, TOKEN_BYTES_MAX};
use photondb_server::procedures::{Call, LeaderCall};
use photondb_server::protocol::{LoginError, is_internal};
use photondb_server::{BoxFuture, Context, RestrictedLimits};
use tokio::time::sleep;

use super::Trees;
use super::login::{Login, PortTokens, Warrant};
use super::standing::Rights;
use crate::error::{Result, TreeError};
use crate::store::{DATABASE, Wire, wire_struct};

/// The name of the call that checks a credential at the leader.
pub(super) const LOGINS: &str = "tree_logins";
/// For how long requests rely on an answer of the leader.
const FRESH: Duration = Duration::from_secs(1);
/// Interval at which a login that only listens is confirmed.
const IDLE_PERIOD: Duration = Duration::from_secs(2);
/// Maximum number of cached logins. When it is reached, the cache is cleared.
const CACHED_MAX: usize = 4096;

/// The logins that new requests can share.
#[derive(Default)]
pub(super) struct RemoteLogins(Mutex<HashMap<Presented, Login>>);

/// A namespace, a credential and the address from which it comes.
type Presented = (String, Option<String>, IpAddr);

struct Question {
    namespace: String,
    credential: Option<String>,
    client: String,
}
wire_struct!(Question { namespace, credential, client });

struct Answer {
    user: String,
    auth: Datum,
    expires_at_ms: Option<u64>,
    rights: Rights,
    limits: RestrictedLimits,
}
wire_struct!(Answer { user, auth, expires_at_ms, rights, limits });

/// What the leader has last said about a credential.
pub(super) struct RemoteLogin {
    question: Bytes,
    /// Present if there is a credential. It ends when the user is disconnected.
    pub(super) lease: Option<SessionLease>,
    pub(super) limits: RestrictedLimits,
    /// An error is final.
    rights: Mutex<(Result<Rights>, Instant)>,
}

impl RemoteLogin {
    pub(super) async fn log_in(
        trees: &Trees,
        namespace: &str,
        credential: Option<&str>,
        client: SocketAddr,
    ) -> Result<Login> {
        if credential.is_some_and(|text| text.len() > TOKEN_BYTES_MAX) {
            return Err(LoginError::from(photondb_server::auth::TokenRefusal::Invalid).into());
        }
        let (namespace, credential) = (namespace.to_owned(), credential.map(str::to_owned));
        let (cache, key) = (&trees.0.remote_logins.0, (namespace.clone(), credential.clone(), client.ip()));
        let is_fresh =
            |login: &&Login| matches!(&login.warrant, Warrant::Remote(remote) if remote.is_fresh());
        if let Some(login) = cache.lock().get(&key).filter(is_fresh) {
            return login.check_validity().map(|()| login.clone());
        }
        let has_credential = credential.is_some();
        let question = Question { namespace, credential, client: client.to_string() }.to_bytes();
        let asked_at = Instant::now();
        let Answer { user, auth, expires_at_ms, rights, limits } = ask(trees, &question).await?;
        let lease = has_credential.then(|| trees.context().process.lease_of_user(&user.as_str().into()));
        let remote = Self { question, lease, limits, rights: Mutex::new((Ok(rights), asked_at)) };
        let principal = Principal::remote(user, client).with_auth(auth.clone());
        let login = Login { auth, principal, expires_at_ms, warrant: Warrant::Remote(Arc::new(remote)) };
        let mut cache = cache.lock();
        if cache.len() >= CACHED_MAX {
            cache.clear();
        }
        cache.insert(key, login.clone());
        Ok(login)
    }

    pub(super) fn rights(&self) -> Result<Rights> {
        if let Some(lease) = &self.lease {
            lease.check().map_err(TreeError::of_credential)?;
        }
        self.rights.lock().0.clone()
    }

    fn is_fresh(&self) -> bool {
        self.rights.lock().1.elapsed() < FRESH
            && !self.lease.as_ref().is_some_and(SessionLease::is_disconnected)
    }

    /// Asks the leader, unless its last answer is recent. Fails only if there is no answer.
    pub(super) async fn confirm(&self, trees: &Trees) -> Result<()> {
        if self.lease.is_none() || self.is_fresh() || self.rights().is_err() {
            return Ok(());
        }
        let asked_at = Instant::now();
        let rights = match ask(trees, &self.question).await {
            Err(error) if !error.is_refusal() => return Err(error),
            answer => answer.map(|answer| answer.rights),
        };
        let mut known = self.rights.lock();
        if known.0.is_ok() && known.1 <= asked_at {
            *known = (rights, asked_at);
        }
        Ok(())
    }

    /// Waits until the leader refuses the credential. Without a leader there are no changes that it could reveal.
    pub(super) async fn ended(&self, trees: &Trees) -> TreeError {
        if self.lease.is_none() {
            return pending().await;
        }
        loop {
            if let Err(error) = self.rights() {
                return error;
            }
            // The time counts from the last answer, because callers drop this future and create it again.
            let age = self.rights.lock().1.elapsed();
            sleep(IDLE_PERIOD.saturating_sub(age)).await;
            if self.confirm(trees).await.is_err() {
                sleep(IDLE_PERIOD).await;
            }
        }
    }
}

async fn ask(trees: &Trees, question: &Bytes) -> Result<Answer> {
    trees.send(Call::at_leader(LOGINS, question.clone())).await
}

/// Answers the questions of proxies.
#[derive(Default)]
pub(super) struct LeaderLogins(PortTokens);

impl LeaderLogins {
    async fn answer(&self, context: &Context, question: &[u8]) -> Result<Answer> {
        let Question { namespace, credential, client } = Wire::from_bytes(question)?;
        let client: SocketAddr =
            client.parse().map_err(|_| TreeError::Internal("An address is malformed.".to_owned()))?;
        // A proxy has no settings for access.
        let allowed = context.access.check_network(|options| &options.http_networks, client.ip());
        allowed.map_err(|error| LoginError::Refused(error.to_string()))?;
        context.logins.check_place(ClientPlace::of(client.ip()))?;
        let login = Login::check_here(context, &self.0, &namespace, credential.as_deref(), client).await?;
        Ok(Answer {
            user: login.principal.user().as_str().to_owned(),
            rights: login.rights(context, &namespace)?,
            limits: login.limits(context),
            expires_at_ms: login.expires_at_ms,
            auth: login.auth,
        })
    }
}

impl LeaderCall for LeaderLogins {
    fn run<'a>(
        &'a self,
        context: &'a Context,
        principal: &'a Principal,
        request: Bytes,
    ) -> BoxFuture<'a, std::result::Result<Bytes, ReqlError>> {
        Box::pin(async move {
            check_server(principal)?;
            Ok(self.answer(context, &request).await.to_bytes())
        })
    }
}

/// Fails unless a call comes from the internal session of a server.
pub(super) fn check_server(principal: &Principal) -> std::result::Result<(), ReqlError> {
    if is_internal(principal, DATABASE) {
        Ok(())
    } else {
        Err(ReqlError::permission("Only servers may make this call."))
    }
}

/// Only the limits that apply to trees.
impl Wire for RestrictedLimits {
    fn put(&self, out: &mut Vec<u8>) {
        ((self.request_bytes_max, self.memory_bytes_max), (self.feeds_max, self.feed_queue_bytes_max))
            .put(out);
        (self.queries_per_second_max, self.concurrent_queries_max).put(out);
        (self.rows_read_max, self.rows_written_max).put(out);
        u64::try_from(self.duration_max.as_millis()).unwrap_or(u64::MAX).put(out);
    }

    fn take(input: &mut &[u8]) -> Result<Self> {
        let mut limits = Self::default();
        (limits.request_bytes_max, limits.memory_bytes_max) = Wire::take(input)?;
        (limits.feeds_max, limits.feed_queue_bytes_max) = Wire::take(input)?;
        (limits.queries_per_second_max, limits.concurrent_queries_max) = Wire::take(input)?;
        (limits.rows_read_max, limits.rows_written_max) = Wire::take(input)?;
        limits.duration_max = Duration::from_millis(Wire::take(input)?);
        Ok(limits)
    }
}
