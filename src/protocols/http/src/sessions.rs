//! Login sessions of browsers.
//!
//! A cluster stores them as [records](photondb_server::records), so that a login and a logout hold on all its servers.
//! A single server keeps them in memory, and so does a member while it reaches no leader.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use axum::http::HeaderMap;
use bytes::Bytes;
use parking_lot::Mutex;
use photondb_accounts::Raise;
use photondb_server::Context;
use photondb_server::protocol::{Identity, Logins, ProtocolState};
use photondb_server::records::{RECORDS, RecordChange, RecordKind};
use subtle::ConstantTimeEq;
use tokio::time::sleep;

use crate::cookies::Cookie;
use crate::error::HttpError;
use crate::limits::{SESSION_AGE_MAX, SESSION_IDLE_MAX, SESSION_USE_PERIOD, SESSIONS_MAX};

/// Pause before a logout is offered to the leader again.
const RETRY_PAUSE: Duration = Duration::from_secs(1);
/// Begins the record of a login with a code. Other records begin with a time, which is never that large.
const RAISED: &[u8] = &[0xff];

/// The login sessions.
pub(crate) struct Sessions {
    server: ProtocolState,
    /// The sessions that only this server knows, by the keys of their cookies.
    local: Mutex<HashMap<Bytes, Entry>>,
    /// The stored sessions that have ended here, until the leader has deleted them.
    ending: Arc<Mutex<HashSet<Bytes>>>,
}

/// A login session.
pub(crate) struct Session {
    pub identity: Identity,
    pub cookie: Cookie,
    /// Present if the login has shown a second factor.
    pub raise: Option<Raise>,
}

#[derive(Clone)]
struct Entry {
    identity: Identity,
    began_ms: u64,
    used_ms: u64,
    /// The serial number of the second factor that the login has shown.
    factor: Option<u32>,
}

impl Session {
    /// Whether this is the session's token against forged requests.
    pub(crate) fn has_csrf(&self, token: &str) -> bool {
        self.cookie.csrf().as_bytes().ct_eq(token.as_bytes()).into()
    }
}

impl Entry {
    fn is_over(&self, now_ms: u64) -> bool {
        age(self.used_ms, now_ms) > SESSION_IDLE_MAX || age(self.began_ms, now_ms) > SESSION_AGE_MAX
    }

    fn raise(&self) -> Option<Raise> {
        self.factor.map(|factor| Raise { factor, at_ms: self.began_ms })
    }

    fn session(&self, cookie: Cookie) -> Session {
        Session { identity: self.identity.clone(), cookie, raise: self.raise() }
    }

    fn encode(&self) -> Bytes {
        let factor = self.factor.map(|factor| [RAISED, &factor.to_be_bytes()].concat()).unwrap_or_default();
        [&factor[..], &self.used_ms.to_be_bytes(), &self.identity.encode()].concat().into()
    }

    fn decode(cookie: &Cookie, value: &[u8]) -> Option<Self> {
        let (factor, value) = match value.strip_prefix(RAISED) {
            Some(rest) => {
                let (factor, rest) = rest.split_first_chunk()?;
                (Some(u32::from_be_bytes(*factor)), rest)
            }
            None => (None, value),
        };
        let (used_ms, identity) = value.split_first_chunk()?;
        let identity = Identity::decode(identity)?;
        Some(Self { identity, began_ms: cookie.began_ms, used_ms: u64::from_be_bytes(*used_ms), factor })
    }
}

impl Sessions {
    pub(crate) fn new(server: ProtocolState) -> Self {
        Self { server, local: Mutex::default(), ending: Arc::default() }
    }

    /// Starts a session.
    pub(crate) async fn begin(&self, identity: Identity, raise: Option<Raise>) -> Result<Session, HttpError> {
        let now_ms = now_ms();
        let cookie = Cookie::new(now_ms);
        let factor = raise.map(|raise| raise.factor);
        let entry = Entry { identity: identity.clone(), began_ms: now_ms, used_ms: now_ms, factor };
        if !store(&self.server.context, RecordChange::Insert(cookie.key(), entry.encode())).await {
            let mut local = self.local.lock();
            if local.len() >= SESSIONS_MAX {
                local.retain(|_, entry| !entry.is_over(now_ms));
            }
            if local.len() >= SESSIONS_MAX {
                return Err(HttpError::busy(
                    format!("Too many users are logged in (over {SESSIONS_MAX})."),
                    60,
                ));
            }
            local.insert(cookie.key(), entry);
        }
        Ok(Session { identity, cookie, raise })
    }

    /// Returns the session of a request's cookie, unless its user was removed, or has a new password or second factor.
    pub(crate) async fn find(&self, headers: &HeaderMap) -> Result<Option<Session>, HttpError> {
        let cookies = Cookie::all(headers);
        if cookies.is_empty() {
            return Ok(None);
        }
        let context = &self.server.context;
        context.backend.catch_up_credentials().await;
        let now_ms = now_ms();

        let local = |cookie: &Cookie| Some((cookie.clone(), self.local.lock().get(&cookie.key())?.clone()));
        let local = cookies.iter().filter_map(local).collect();
        if let Some((cookie, entry)) = self.first_valid(local, now_ms).await? {
            self.local.lock().entry(cookie.key()).and_modify(|entry| entry.used_ms = now_ms);
            return Ok(Some(entry.session(cookie)));
        }

        let mut found = self.first_valid(self.stored(cookies.clone()).await, now_ms).await?;
        if found.is_none() {
            // The session may have just begun.
            context.backend.catch_up().await;
            found = self.first_valid(self.stored(cookies).await, now_ms).await?;
        }
        let Some((cookie, entry)) = found else { return Ok(None) };
        if age(entry.used_ms, now_ms) > SESSION_USE_PERIOD {
            let change =
                RecordChange::Update(cookie.key(), Entry { used_ms: now_ms, ..entry.clone() }.encode());
            let context = Arc::clone(context);
            // If this fails, the next request tries again.
            tokio::spawn(async move { store(&context, change).await });
        }
        Ok(Some(entry.session(cookie)))
    }

    /// A browser also sends the cookies of earlier logins at other ports.
    async fn first_valid(
        &self,
        sessions: Vec<(Cookie, Entry)>,
        now_ms: u64,
    ) -> Result<Option<(Cookie, Entry)>, HttpError> {
        let context = &self.server.context;
        for (cookie, entry) in sessions {
            if !entry.is_over(now_ms)
                && context.logins.holds(&entry.identity)
                && has_all_factors(context, &entry.identity, entry.raise()).await?
            {
                return Ok(Some((cookie, entry)));
            }
        }
        Ok(None)
    }

    /// The sessions that the cluster has stored for some cookies.
    async fn stored(&self, mut cookies: Vec<Cookie>) -> Vec<(Cookie, Entry)> {
        let context = Arc::clone(&self.server.context);
        if context.backend.cluster().is_none() {
            return Vec::new();
        }
        cookies.retain(|cookie| !self.ending.lock().contains(&cookie.key()));
        let read = move || {
            let Some(snapshot) = context.shared_records() else { return Vec::new() };
            let entry = |cookie: Cookie| {
                let value = snapshot.get(RECORDS, &cookie.key()).ok()??;
                Entry::decode(&cookie, &value).map(|entry| (cookie, entry))
            };
            cookies.into_iter().filter_map(entry).collect()
        };
        self.server.context.workers.run_urgent(read).await.unwrap_or_default()
    }

    /// Ends the sessions of a request's cookies. Without a leader, other servers learn of it when there is one again.
    pub(crate) async fn end(&self, headers: &HeaderMap) {
        let cookies = Cookie::all(headers);
        cookies.iter().for_each(|cookie| drop(self.local.lock().remove(&cookie.key())));
        for (cookie, _) in self.stored(cookies).await {
            self.ending.lock().insert(cookie.key());
            let (deleted, first_attempt) = tokio::sync::oneshot::channel();
            // The task continues if the client disconnects.
            tokio::spawn(delete(self.server.clone(), Arc::clone(&self.ending), cookie.key(), deleted));
            drop(first_attempt.await);
        }
    }

    /// Number of sessions that this server accepts, including idle ones that have not been removed yet. May block.
    pub(crate) fn len(&self) -> usize {
        let recent = RecordKind::Login.since(now_ms().saturating_sub(SESSION_AGE_MAX.as_millis() as u64));
        let stored =
            self.server.context.shared_records().and_then(|snapshot| snapshot.count(RECORDS, &recent).ok());
        self.local.lock().len() + stored.unwrap_or_default() as usize
    }

    pub(crate) fn sweep(&self) {
        let now_ms = now_ms();
        self.local.lock().retain(|_, entry| !entry.is_over(now_ms));
    }
}

/// Whether the login of a database user has shown the second factor, if that user has one. While `admin` has no password,
/// anybody could remove it.
pub(crate) async fn has_all_factors(
    context: &Context,
    identity: &Identity,
    raise: Option<Raise>,
) -> Result<bool, HttpError> {
    if context.catalog().is_some_and(|state| !Logins::required(&state)) {
        return Ok(true);
    }
    Ok(context.accounts.accepts_login(identity.user(), raise).await?)
}

/// Returns false if there is no cluster, or its leader has not confirmed the change.
async fn store(context: &Context, change: RecordChange) -> bool {
    match context.backend.cluster() {
        Some(cluster) => cluster.store_records(vec![change]).await,
        None => false,
    }
}

/// Retries to delete a stored session until that succeeds. `attempted` is dropped after the first attempt.
async fn delete(
    server: ProtocolState,
    ending: Arc<Mutex<HashSet<Bytes>>>,
    key: Bytes,
    attempted: tokio::sync::oneshot::Sender<()>,
) {
    let mut attempted = Some(attempted);
    while !store(&server.context, RecordChange::Delete(key.clone())).await {
        attempted.take();
        tokio::select! {
            () = sleep(RETRY_PAUSE) => {}
            () = server.stopped() => return,
        }
    }
    server.context.backend.catch_up().await;
    ending.lock().remove(&key);
}

fn now_ms() -> u64 {
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_millis() as u64
}

fn age(since_ms: u64, now_ms: u64) -> Duration {
    Duration::from_millis(now_ms.saturating_sub(since_ms))
}
