//! Authentication with passwords that clients send in plain text, as in HTTP.
//!
//! Deriving a key from a password is deliberately slow. So that clients can send their password
//! with every request, a salted hash of each correct password is cached until the user's password
//! changes.

use std::collections::HashMap;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Instant;

use parking_lot::Mutex;
use photondb_catalog::{ADMIN, Catalog, Principal};
use photondb_datum::Text;
use photondb_wire::ScramCredentials;
use sha2::{Digest, Sha256};
use subtle::ConstantTimeEq;
use thiserror::Error;
use tokio::sync::Semaphore;
use uuid::Uuid;

use super::throttle::Throttle;
use crate::audit::AuditLog;
use crate::workers::Workers;

/// Maximum number of cached passwords. When it is reached, the cache is cleared.
const REMEMBERED_MAX: usize = 4096;
/// Maximum length of a user name or a password, in bytes. Longer ones are rejected.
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
}

/// An authenticated user, valid until the password changes.
#[derive(Clone, PartialEq, Eq)]
pub struct Identity {
    user: Text,
    stored_key: [u8; 32],
}

impl Identity {
    /// The user's name.
    pub fn user(&self) -> &Text {
        &self.user
    }

    /// The principal for this user's queries on a connection from `client`.
    pub fn principal(&self, client: SocketAddr) -> Principal {
        Principal::remote(self.user.clone(), client)
    }
}

/// Authenticates users.
pub struct Logins {
    catalog: Arc<Catalog>,
    workers: Workers,
    /// The salt of the cached hashes.
    secret: [u8; 16],
    remembered: Mutex<HashMap<Text, ([u8; 32], Identity)>>,
    throttle: Throttle,
    turns: Semaphore,
    audit: Arc<AuditLog>,
}

impl Logins {
    pub(crate) fn new(catalog: Arc<Catalog>, workers: Workers, audit: Arc<AuditLog>) -> Self {
        let secret = Uuid::new_v4().into_bytes();
        let (remembered, throttle) = (Mutex::default(), Throttle::default());
        let turns = Semaphore::new(DERIVATIONS_MAX);
        Self { catalog, workers, secret, remembered, throttle, turns, audit }
    }

    /// Whether clients need a password, which is the case if `admin` has one.
    pub fn required(&self) -> bool {
        self.catalog.state().user(ADMIN).is_none_or(|admin| admin.has_password)
    }

    /// Returns `admin` for clients without credentials, if that is allowed.
    pub fn without_password(&self) -> Option<Identity> {
        if self.required() { None } else { self.identity(ADMIN) }
    }

    /// The identity of a user whom another server of the cluster has authenticated. `None` if there is no such user.
    pub fn identity(&self, user: &str) -> Option<Identity> {
        let state = self.catalog.state();
        let user = state.user(user)?;
        Some(Identity { user: user.name.clone(), stored_key: user.credentials.stored_key })
    }

    /// Whether an identity is still valid: the user exists and has the same password.
    pub fn holds(&self, identity: &Identity) -> bool {
        let state = self.catalog.state();
        let known = state.user(&identity.user).map(|user| user.credentials.stored_key);
        known.is_some_and(|key| bool::from(key.ct_eq(&identity.stored_key)))
    }

    /// Checks a password.
    pub async fn log_in(&self, user: &str, password: &str, client: IpAddr) -> Result<Identity, LoginError> {
        if user.len() > LOGIN_TEXT_BYTES_MAX || password.len() > LOGIN_TEXT_BYTES_MAX {
            return Err(LoginError::Wrong);
        }
        // This also applies to cached passwords. Otherwise, someone who guesses passwords would
        // notice the correct one.
        self.check_allowed(client, user)?;
        let print = self.print(user, password);
        if let Some(identity) = self.recall(user, &print) {
            return Ok(identity);
        }
        // Limits the processor time that many clients can use by trying passwords.
        let Ok(_turn) = self.turns.acquire().await else { return Err(LoginError::Stopping) };
        self.check_allowed(client, user)?;
        let known = self.catalog.state().user(user).map(|user| user.credentials.clone());
        let (credentials, exists) = match known {
            Some(credentials) => (credentials, true),
            None => (ScramCredentials::derive("", self.secret, 1), false),
        };
        let stored_key = credentials.stored_key;
        let password = password.to_owned();
        let right = self.workers.run(move || match exists {
            true => credentials.verify(&password),
            false => {
                // The response time must not reveal that the user does not exist.
                ScramCredentials::derive(&password, credentials.salt, ITERATIONS_UNKNOWN_USER);
                false
            }
        });
        if !right.await.map_err(|_| LoginError::Stopping)? {
            tracing::warn!(%client, user, "a wrong password");
            self.note_failure(client, user);
            return Err(LoginError::Wrong);
        }
        let identity = Identity { user: user.into(), stored_key };
        let mut remembered = self.remembered.lock();
        if remembered.len() >= REMEMBERED_MAX {
            remembered.clear();
        }
        remembered.insert(user.into(), (print, identity.clone()));
        Ok(identity)
    }

    /// Returns for how many seconds a client cannot log in as a user; `None` if it can.
    pub(crate) fn wait(&self, client: IpAddr, user: &str) -> Option<u64> {
        let wait = self.throttle.wait(client, user, Instant::now())?;
        Some(wait.as_secs() + 1)
    }

    /// Counts and records a failed attempt of a client.
    pub(crate) fn note_failure(&self, client: IpAddr, user: &str) {
        self.audit.note_failed_login(user, client);
        self.throttle.failed(client, user, Instant::now());
    }

    fn check_allowed(&self, client: IpAddr, user: &str) -> Result<(), LoginError> {
        self.wait(client, user).map_or(Ok(()), |seconds| Err(LoginError::TooMany(seconds)))
    }

    fn recall(&self, user: &str, print: &[u8; 32]) -> Option<Identity> {
        let identity = {
            let remembered = self.remembered.lock();
            let (known, identity) = remembered.get(user)?;
            bool::from(known.ct_eq(print)).then(|| identity.clone())?
        };
        self.holds(&identity).then_some(identity)
    }

    fn print(&self, user: &str, password: &str) -> [u8; 32] {
        let mut hash = Sha256::new();
        hash.update(self.secret);
        hash.update((user.len() as u64).to_le_bytes());
        hash.update(user);
        hash.update(password);
        hash.finalize().into()
    }
}
