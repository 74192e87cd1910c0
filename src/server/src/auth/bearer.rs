//! Checking API keys and tokens. Valid ones are cached, so that clients can send them with every request.

use std::collections::HashMap;
use std::sync::{Arc, Weak};

use parking_lot::Mutex;
use photondb_accounts::{SECOND_FACTOR, SECOND_FACTOR_AT};
use photondb_catalog::{ADMIN, APP, CredentialLimits, KeyScope, Role, State};
use photondb_datum::{Datum, Text};
use photondb_reql::ReqlError;
use photondb_scram::ScramCredentials;
use sha2::{Digest, Sha256};

use super::api_key::{StoredKey, key_id};
use super::lease::EXPIRED;
use super::port_key::PortKey;
use super::revocations::Subject;
use super::store::{ACCOUNTS, KEYS, is_deleted};
use super::verified_token::{TokenRefusal, VerifiedToken};
use super::{now_ms, tokens};
use crate::context::Context;
use crate::protocol::{Identity, LoginError, Proof, Rights};

/// Maximum length of a token, in bytes.
pub const TOKEN_BYTES_MAX: usize = 12 * 1024;
/// Maximum number of cached keys and tokens.
const CACHED_MAX: usize = 128 * 1024;
/// Time after which a cached token is checked again, because its issuer may have withdrawn the signing key.
const CACHED_MS: u64 = 60_000;
/// How often a credential is checked while its rows keep changing.
const ATTEMPTS_MAX: usize = 4;

/// Whether a text has the form of a JWT, which begins with `{"` in Base64.
pub(crate) fn is_token(text: &str) -> bool {
    text.starts_with("eyJ") && text.contains('.')
}

/// Checks keys and tokens.
pub(crate) struct BearerLogins {
    context: Weak<Context>,
    /// By the SHA-256 of the key or token.
    cache: Mutex<HashMap<[u8; 32], CacheEntry>>,
}

struct CacheEntry {
    identity: Identity,
    until_ms: u64,
    settings_version: u64,
}

/// What a credential proves, before it has a lease.
#[derive(Clone, PartialEq)]
struct Claim {
    user: Text,
    proof: Proof,
    limits: CredentialLimits,
    auth: Option<Datum>,
    expires_at_ms: Option<u64>,
    subjects: Vec<Subject>,
    /// For keys: what a driver's handshake needs.
    verifier: Option<ScramCredentials>,
}

/// What a client or a gateway presents.
#[derive(Clone, Copy)]
enum Presented<'a> {
    Token(&'a str),
    Key(&'a str),
    /// The id of a key whose secret the caller checks.
    KeyId(&'a str),
    PortKey(&'a PortKey),
    /// A token whose signature its protocol has checked.
    PortToken {
        text: &'a str,
        uid: &'a str,
        expires_at_ms: u64,
    },
}

impl BearerLogins {
    pub(crate) fn new(context: Weak<Context>) -> Self {
        Self { context, cache: Mutex::default() }
    }

    /// The identity for a key or token that was checked recently, and is still valid.
    pub(crate) fn recall(&self, text: &str) -> Option<Identity> {
        self.cached(Sha256::digest(text).into())
    }

    fn cached(&self, digest: [u8; 32]) -> Option<Identity> {
        let version = self.context.upgrade()?.process.revocations.settings_version();
        let now_ms = now_ms();
        self.cache
            .lock()
            .get(&digest)
            .filter(|entry| entry.is_valid(now_ms, version))
            .map(|entry| entry.identity.clone())
    }

    /// Checks a key or token, and caches it.
    pub(crate) async fn check(&self, text: &str) -> Result<Identity, TokenRefusal> {
        self.check_and_cache(text, Sha256::digest(text).into()).await
    }

    /// The identity of a session whose holder the caller has checked. It gets a token, which other servers accept.
    pub(crate) async fn check_session(&self, id: &str) -> Result<Identity, TokenRefusal> {
        // No text begins with this byte, so no client can present the entry.
        let digest = Sha256::new().chain_update([0xff]).chain_update(id).finalize().into();
        match self.cached(digest) {
            Some(identity) => Ok(identity),
            None => self.check_and_cache(&self.context()?.accounts.token_of_session(id).await?, digest).await,
        }
    }

    async fn check_and_cache(&self, text: &str, digest: [u8; 32]) -> Result<Identity, TokenRefusal> {
        let context = self.context()?;
        let settings_version = context.process.revocations.settings_version();
        let presented = if key_id(text).is_some() { Presented::Key(text) } else { Presented::Token(text) };
        let (identity, _) = identify(&context, presented).await?;
        let now_ms = now_ms();
        let entry = CacheEntry { identity: identity.clone(), until_ms: now_ms + CACHED_MS, settings_version };
        let mut cache = self.cache.lock();
        // Outdated entries are removed when the map would grow, so that the costs are amortised.
        if cache.len() >= cache.capacity().min(CACHED_MAX) {
            cache.retain(|_, entry| entry.is_valid(now_ms, settings_version));
            if cache.len() > CACHED_MAX / 4 * 3 {
                cache.clear();
            }
            let room = cache.len() / 3;
            cache.reserve(room);
        }
        cache.insert(digest, entry);
        Ok(identity)
    }

    /// The identity of whoever knows the key with this id, and the verifier for that.
    pub(crate) async fn find_key(&self, id: &str) -> Result<(Identity, ScramCredentials), TokenRefusal> {
        let (identity, verifier) = identify(&self.context()?, Presented::KeyId(id)).await?;
        Ok((identity, verifier.ok_or(TokenRefusal::Invalid)?))
    }

    /// Checks a port key.
    pub(crate) async fn check_port_key(&self, key: &PortKey) -> Result<Identity, TokenRefusal> {
        Ok(identify(&self.context()?, Presented::PortKey(key)).await?.0)
    }

    /// Checks the uid of a token that its protocol has verified.
    pub(crate) async fn check_port_token(
        &self,
        text: &str,
        uid: &str,
        expires_at_ms: u64,
    ) -> Result<Identity, TokenRefusal> {
        Ok(identify(&self.context()?, Presented::PortToken { text, uid, expires_at_ms }).await?.0)
    }

    fn context(&self) -> Result<Arc<Context>, TokenRefusal> {
        self.context.upgrade().ok_or_else(|| TokenRefusal::Unavailable(LoginError::Stopping.to_string()))
    }
}

impl CacheEntry {
    fn is_valid(&self, now_ms: u64, settings_version: u64) -> bool {
        now_ms < self.until_ms && self.settings_version == settings_version && self.identity.has_lease()
    }
}

/// Checks a credential and gives it a lease, without missing a revocation in between.
async fn identify(
    context: &Arc<Context>,
    presented: Presented<'_>,
) -> Result<(Identity, Option<ScramCredentials>), TokenRefusal> {
    let revocations = &context.process.revocations;
    let mut leased: Option<(Claim, Identity)> = None;
    for _ in 0..ATTEMPTS_MAX {
        let count = revocations.count();
        watch(context).await?;
        let claim = read_claim(context, presented).await?;
        if let Some((_, identity)) =
            leased.filter(|(before, identity)| *before == claim && identity.has_lease())
        {
            return Ok((identity, claim.verifier));
        }
        let Claim { user, proof, limits, auth, expires_at_ms, subjects, verifier } = claim.clone();
        let session = subjects.iter().find_map(|subject| match subject {
            Subject::Session(id) => Some(id.clone()),
            _ => None,
        });
        let lease = revocations.lease(subjects, expires_at_ms);
        let identity =
            Identity::with_rights(user, proof, Rights { limits: Arc::new(limits), auth, session, lease });
        if revocations.count() == count {
            return Ok((identity, verifier));
        }
        leased = Some((claim, identity));
    }
    Err(TokenRefusal::Unavailable("The credential has changed while it was checked.".to_owned()))
}

async fn watch(context: &Arc<Context>) -> Result<(), TokenRefusal> {
    if context.process.revocations.is_watching() {
        return Ok(());
    }
    let (revocations, backend) = (Arc::clone(&context.process.revocations), Arc::clone(&context.backend));
    let subscribe = move || {
        let database = backend.feed_database().ok_or("The server is starting.")?;
        revocations.watch(&database).map_err(|error| error.to_string())
    };
    context.workers.run_urgent(subscribe).await.map_err(unavailable)?.map_err(TokenRefusal::Unavailable)
}

async fn read_claim(context: &Arc<Context>, presented: Presented<'_>) -> Result<Claim, TokenRefusal> {
    let mut claim = match presented {
        Presented::Token(text) if text.len() > TOKEN_BYTES_MAX => return Err(TokenRefusal::Invalid),
        Presented::Token(text) => token_claim(text, tokens::verify(context, text).await?),
        Presented::Key(text) => key_claim(context, key_id(text).unwrap_or_default(), Some(text)).await?,
        Presented::KeyId(id) => key_claim(context, id, None).await?,
        Presented::PortKey(key) => port_key_claim(context, key).await?,
        Presented::PortToken { text, uid, expires_at_ms } => {
            let auth = Some(Datum::object([("uid", Datum::from(uid))]));
            let token = VerifiedToken { user: APP.into(), auth, expires_at_ms, session: None, account: None };
            Claim { subjects: subjects_of_uid(context, uid.into()).await?.into(), ..token_claim(text, token) }
        }
    };
    if claim.expires_at_ms.is_some_and(|expiry| expiry <= now_ms()) {
        return Err(TokenRefusal::Expired);
    }
    let is_app = claim.user.as_str() == APP;
    if is_app && state(context)?.user(APP).is_none() {
        // Dumps have the rows of credentials, but no users.
        context.auth.ensure().await.map_err(|error| unavailable(error.error))?;
    }
    let state = state(context)?;
    let user = state.active_user(&claim.user).ok_or(TokenRefusal::Revoked)?;
    claim.limits.is_restricted |= is_app || user.role == Some(Role::User);
    claim.subjects.push(Subject::User(claim.user.clone()));
    Ok(claim)
}

fn token_claim(text: &str, token: VerifiedToken) -> Claim {
    let VerifiedToken { user, auth, expires_at_ms, session, account } = token;
    let provider = auth.as_ref().and_then(|auth| auth.get("provider")?.as_text().cloned());
    let password = auth.is_none().then(|| Subject::Password(user.clone()));
    Claim {
        user,
        proof: Proof::Token(text.into()),
        limits: CredentialLimits { scope: KeyScope::ReadWriteDelete, databases: None, is_restricted: false },
        auth,
        expires_at_ms: Some(expires_at_ms),
        subjects: session
            .map(Subject::Session)
            .into_iter()
            .chain(account.map(Subject::Account))
            .chain(password)
            .chain(provider.map(Subject::Provider))
            .collect(),
        verifier: None,
    }
}

/// Reads a key, and compares its text if that is given.
async fn key_claim(context: &Context, id: &str, text: Option<&str>) -> Result<Claim, TokenRefusal> {
    let row = context.auth.get(KEYS, id).await.map_err(unavailable)?;
    let key =
        row.as_ref().and_then(StoredKey::from_row).filter(|key| text.is_none_or(|text| key.matches(text)));
    let StoredKey { user, limits, expires_at_ms, auth, verifier, .. } = key.ok_or(TokenRefusal::Invalid)?;
    let mut subjects = vec![Subject::Key(id.into())];
    if let Some(Datum::String(uid)) = auth.as_ref().and_then(|auth| auth.get("uid")) {
        subjects.extend(subjects_of_uid(context, uid).await?);
    }
    let visitor = || (user.as_str() == APP).then(|| Datum::object([("uid", Datum::Null)]));
    let auth = auth.or_else(visitor).map(|auth| match auth {
        Datum::Object(auth) => {
            // A key of an earlier release may have fields of these names.
            let auth = auth.without(SECOND_FACTOR).without(SECOND_FACTOR_AT);
            Datum::Object(if auth.contains_key("provider") {
                auth
            } else {
                auth.with("provider".into(), "key".into())
            })
        }
        auth => auth,
    });
    let proof = Proof::Key { id: id.into(), fingerprint: verifier.fingerprint() };
    Ok(Claim { user, proof, limits, auth, expires_at_ms, subjects, verifier: Some(verifier) })
}

/// A credential that acts for an account or a user ends with it.
async fn subjects_of_uid(context: &Context, uid: Text) -> Result<[Subject; 2], TokenRefusal> {
    let account = context.auth.get(ACCOUNTS, &uid).await.map_err(unavailable)?;
    if account.as_ref().is_some_and(is_deleted)
        || state(context)?.user(&uid).is_some_and(|user| user.deleted_at_ms.is_some())
    {
        return Err(TokenRefusal::Revoked);
    }
    Ok([Subject::User(uid.clone()), Subject::Account(uid)])
}

/// A port key acts as `admin`, of whose permissions its limits leave the documents of one database.
async fn port_key_claim(context: &Context, key: &PortKey) -> Result<Claim, TokenRefusal> {
    let limits = key.limits(context).await.map_err(unavailable)?.ok_or(TokenRefusal::Invalid)?;
    let (proof, subjects) = (Proof::PortKey(key.clone()), vec![Subject::Key(key.id().into())]);
    Ok(Claim { user: ADMIN.into(), proof, limits, auth: None, expires_at_ms: None, subjects, verifier: None })
}

fn state(context: &Context) -> Result<Arc<State>, TokenRefusal> {
    Ok(context.auth.database().map_err(unavailable)?.catalog.state())
}

fn unavailable(error: ReqlError) -> TokenRefusal {
    TokenRefusal::Unavailable(error.message)
}

impl From<TokenRefusal> for LoginError {
    fn from(refusal: TokenRefusal) -> Self {
        let message = match refusal {
            TokenRefusal::Expired => EXPIRED,
            TokenRefusal::Revoked => "The token or key was revoked, or its user was deleted.",
            TokenRefusal::Invalid => "The token or key is not valid.",
            TokenRefusal::Unavailable(reason) => return Self::Busy(reason),
        };
        Self::Credential(message.to_owned())
    }
}
