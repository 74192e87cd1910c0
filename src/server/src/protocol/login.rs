//! Authentication with passwords that clients send in plain text, as in HTTP.
//!
//! Deriving a key from a password is deliberately slow. So that clients can send their password
//! with every request, a salted hash of each correct password is cached until the user's password
//! changes.

use std::collections::HashMap;
use std::net::{IpAddr, SocketAddr};
use std::sync::{Arc, Weak};
use std::time::Instant;

use parking_lot::Mutex;
use photondb_accounts::{AccountError, Accounts, Grant};
use photondb_catalog::{ADMIN, State};
use photondb_datum::Text;
use photondb_scram::ScramCredentials;
use sha2::{Digest, Sha256};
use subtle::ConstantTimeEq;
use thiserror::Error;
use tokio::sync::Semaphore;
use uuid::Uuid;

use super::bearer_login::loggable_name;
use super::identity::Identity;
use super::throttle::Throttle;
use crate::access::{Access, ClientPlace};
use crate::audit::AuditLog;
use crate::auth::{BearerLogins, EXPIRED, MasterKeys, Revocations, TOKEN_BYTES_MAX, key_id};
use crate::backend::Backend;
use crate::context::Context;
use crate::procedures::Registry;
use crate::process::ProcessState;
use crate::workers::Workers;

/// Maximum number of cached passwords. When it is reached, the cache is cleared.
const REMEMBERED_MAX: usize = 4096;
/// Maximum length of a password, in bytes. Longer ones are rejected.
pub const LOGIN_TEXT_BYTES_MAX: usize = 4096;
/// Maximum number of passwords that are checked at the same time.
const DERIVATIONS_MAX: usize = 4;
/// Number of hash iterations for unknown users, so that they take as long as existing ones.
const ITERATIONS_UNKNOWN_USER: u32 = 4096;

/// Why a login failed.
#[derive(Clone, Debug, Error, PartialEq, Eq)]
pub enum LoginError {
    /// The user does not exist or the password is wrong.
    #[error("Wrong user name or password.")]
    Wrong,
    /// Too many failed attempts.
    #[error("Too many wrong passwords. Try again in {0} seconds.")]
    TooMany(u64),
    /// The server is stopping and cannot check passwords.
    #[error("The server is shutting down.")]
    Stopping,
    /// This server is a proxy, and reaches no leader that could check the password.
    #[error("The cluster has no leader. More than half of its servers must be running and reach each other.")]
    Unavailable,
    /// No client at this address is accepted, for this reason.
    #[error("{0}")]
    Refused(String),
    /// A key, token or ticket is not accepted, for this reason.
    #[error("{0}")]
    Credential(String),
    /// A key or token cannot be checked at the moment, for this reason.
    #[error("{0}")]
    Busy(String),
}

impl LoginError {
    /// Whether a key or a token was valid until it expired.
    pub fn is_expired(&self) -> bool {
        matches!(self, Self::Credential(message) if message == EXPIRED)
    }
}

/// What a client logs in with.
#[derive(Clone, Copy)]
pub struct Password<'a> {
    /// The user's name.
    pub user: &'a str,
    /// The password in plain text.
    pub password: &'a str,
}

/// Authenticates users.
pub struct Logins {
    pub(super) backend: Arc<dyn Backend>,
    pub(super) bearers: BearerLogins,
    pub(crate) master_keys: MasterKeys,
    pub(super) revocations: Arc<Revocations>,
    pub(super) internal_databases: Arc<Registry<()>>,
    workers: Workers,
    /// The salt of the cached hashes.
    secret: [u8; 16],
    remembered: Mutex<HashMap<Text, ([u8; 32], Identity)>>,
    throttle: Throttle,
    turns: Semaphore,
    audit: Arc<AuditLog>,
    access: Arc<Access>,
}

impl Logins {
    pub(crate) fn new(
        context: Weak<Context>,
        backend: Arc<dyn Backend>,
        workers: Workers,
        access: &Arc<Access>,
        process: &ProcessState,
    ) -> Self {
        let bearers = BearerLogins::new(context);
        let revocations = Arc::clone(&process.revocations);
        let audit = Arc::clone(&process.audit);
        let secret = Uuid::new_v4().into_bytes();
        let (remembered, throttle) = (Mutex::default(), Throttle::default());
        let turns = Semaphore::new(DERIVATIONS_MAX);
        let master_keys = MasterKeys::default();
        Self {
            backend,
            bearers,
            master_keys,
            revocations,
            internal_databases: Arc::clone(&process.internal_databases),
            workers,
            secret,
            remembered,
            throttle,
            turns,
            audit,
            access: Arc::clone(access),
        }
    }

    /// The users that this server knows. A proxy knows none.
    pub(super) fn state(&self) -> Option<Arc<State>> {
        self.backend.database().map(|database| database.catalog.state())
    }

    /// Whether clients need a password, which is the case if `admin` has one.
    pub fn required(state: &State) -> bool {
        state.user(ADMIN).is_none_or(|admin| admin.has_password)
    }

    /// Fails for a client elsewhere while `admin` has no password, as far as this server knows now. At a proxy, the members
    /// check that.
    pub fn check_place(&self, place: ClientPlace) -> Result<(), LoginError> {
        if place == ClientPlace::ThisMachine {
            return Ok(());
        }
        let Some(state) = self.state() else { return Ok(()) };
        self.access.check_place(place, &state).map_err(|error| LoginError::Refused(error.to_string()))
    }

    /// The same for a request that may need no login, and so has not brought the users up to date.
    pub async fn admit(&self, place: ClientPlace) -> Result<(), LoginError> {
        if self.state().is_none_or(|state| !self.access.is_closed_to(place, &state)) {
            return Ok(());
        }

        // A follower may not have heard of the password yet.
        self.backend.catch_up_credentials().await;
        self.check_place(place)
    }

    /// Returns `admin` for clients without credentials, if that is allowed.
    pub async fn without_password(&self, client: SocketAddr) -> Result<Identity, LoginError> {
        self.backend.catch_up_credentials().await;
        let Some(state) = self.state() else { return self.backend.log_in_at_peer(None, client).await };
        if Self::required(&state) {
            return Err(LoginError::Wrong);
        }
        let admitted = self.access.check_place(ClientPlace::of(client.ip()), &state);
        admitted.map_err(|error| LoginError::Refused(error.to_string()))?;
        Identity::current(&state, ADMIN).ok_or(LoginError::Wrong)
    }

    /// Whether an identity is still valid, as far as this server knows: the user exists and has the same password, or
    /// the key or token holds.
    pub fn holds(&self, identity: &Identity) -> bool {
        self.state().is_none_or(|state| identity.is_valid(&state))
    }

    /// Checks a password. The user may also be `pdb_<id>` with an API key as the password, or a token without one.
    pub async fn log_in(&self, password: Password<'_>, client: SocketAddr) -> Result<Identity, LoginError> {
        if password.user.len() > TOKEN_BYTES_MAX || password.password.len() > LOGIN_TEXT_BYTES_MAX {
            return Err(LoginError::Wrong);
        }
        // The user may be new, or have a new password.
        self.backend.catch_up_credentials().await;
        let state = self.state();
        self.check_place(ClientPlace::of(client.ip()))?;
        match state {
            Some(state) => match password.bearer(&state) {
                Some(bearer) => self.check_bearer(bearer, client.ip()).await,
                None if password.user.len() > LOGIN_TEXT_BYTES_MAX => Err(LoginError::Wrong),
                None => self.check(&state, password, client.ip()).await,
            },
            None => self.backend.log_in_at_peer(Some(password), client).await,
        }
    }

    async fn check(
        &self,
        state: &State,
        password: Password<'_>,
        client: IpAddr,
    ) -> Result<Identity, LoginError> {
        let Password { user, password } = password;
        // This also applies to cached passwords. Otherwise, someone who guesses passwords would
        // notice the correct one.
        self.check_allowed(client, user)?;
        let print = self.print(user, password);
        if let Some(identity) =
            self.recall(user, &print).filter(|identity| identity.is_password() && identity.is_valid(state))
        {
            return Ok(identity);
        }
        // Limits the processor time that many clients can use by trying passwords.
        let Ok(_turn) = self.turns.acquire().await else { return Err(LoginError::Stopping) };
        self.check_allowed(client, user)?;
        let known =
            self.state().and_then(|state| state.active_user(user).map(|user| user.credentials.clone()));
        // The password may have been removed during the wait.
        self.check_place(ClientPlace::of(client))?;
        let (credentials, exists) = match known {
            Some(credentials) => (credentials, true),
            None => (ScramCredentials::derive("", self.secret, 1), false),
        };
        let fingerprint = credentials.fingerprint();
        let password = password.to_owned();
        let right = self.workers.run_urgent(move || match exists {
            true => credentials.verify(&password),
            false => {
                // The response time must not reveal that the user does not exist.
                ScramCredentials::derive(&password, credentials.salt, ITERATIONS_UNKNOWN_USER);
                false
            }
        });
        if !right.await.map_err(|_| LoginError::Stopping)? {
            tracing::warn!(%client, user = loggable_name(user), "a wrong password");
            self.note_failure(client, user);
            return Err(LoginError::Wrong);
        }
        let identity = Identity::with_password(user.into(), fingerprint);
        Ok(self.remember(user, print, identity))
    }

    /// Checks the e-mail address and the password of an account. Its requests share a session until the token expires.
    pub async fn log_in_account(
        &self,
        accounts: &Accounts,
        password: Password<'_>,
        client: SocketAddr,
    ) -> Result<Identity, LoginError> {
        self.check_place(ClientPlace::of(client.ip()))?;
        let email = password.user.to_lowercase();
        self.check_allowed(client.ip(), &email)?;
        let print = self.print(&email, password.password);
        if let Some(identity) = self.recall(&email, &print) {
            if identity.has_lease() {
                return Ok(identity);
            }
            // No client has its refresh token, so the session is of no further use.
            if let Some(session) = identity.session() {
                accounts.end_session(session).await.map_err(|error| LoginError::Busy(error.to_string()))?;
            }
        }
        let grant = Grant::Password { email: email.clone(), password: password.password.to_owned() };
        let tokens = accounts.log_in(grant, client.ip()).await.map_err(|error| match error {
            AccountError::TooMany(seconds) => LoginError::TooMany(seconds),
            AccountError::Unavailable(reason) => LoginError::Busy(reason),
            _ => LoginError::Wrong,
        })?;
        Ok(self.remember(&email, print, self.log_in_bearer(&tokens.access_token, client).await?))
    }

    fn remember(&self, user: &str, print: [u8; 32], identity: Identity) -> Identity {
        let mut remembered = self.remembered.lock();
        if remembered.len() >= REMEMBERED_MAX {
            remembered.clear();
        }
        remembered.insert(user.into(), (print, identity.clone()));
        identity
    }

    /// Returns for how many seconds a client cannot log in as a user; `None` if it can.
    pub fn wait(&self, client: IpAddr, user: &str) -> Option<u64> {
        let wait = self.throttle.wait(client, user, Instant::now())?;
        Some(wait.as_secs() + 1)
    }

    /// Counts and records a failed attempt of a client.
    pub fn note_failure(&self, client: IpAddr, user: &str) {
        self.audit.note_failed_login(&loggable_name(user), client);
        // A key cannot be guessed, and devices that repeat a revoked one must not lock out their address.
        let is_key = key_id(user).is_some() && self.state().is_some_and(|state| state.user(user).is_none());
        if !is_key {
            self.throttle.failed(client, user, Instant::now());
        }
    }

    pub(super) fn check_allowed(&self, client: IpAddr, user: &str) -> Result<(), LoginError> {
        self.wait(client, user).map_or(Ok(()), |seconds| Err(LoginError::TooMany(seconds)))
    }

    fn recall(&self, user: &str, print: &[u8; 32]) -> Option<Identity> {
        let remembered = self.remembered.lock();
        let (known, identity) = remembered.get(user)?;
        bool::from(known.ct_eq(print)).then(|| identity.clone())
    }

    pub(super) fn print(&self, user: &str, password: &str) -> [u8; 32] {
        let mut hash = Sha256::new();
        hash.update(self.secret);
        hash.update((user.len() as u64).to_le_bytes());
        hash.update(user);
        hash.update(password);
        hash.finalize().into()
    }
}
