//! Sessions and their refresh tokens.
//!
//! A refresh token has two parts. The first is the same for the whole session, and its hash is the session's id; it proves
//! that a client has had one of the session's tokens. The second, its secret, changes with each use. It is a number that
//! the server has signed. So the server can repeat its last answer, and after a restore it can tell a token that is newer than the
//! stored session from an old one that was stolen.
//!
//! The first secret is random. In a stored session without a number, the newest one is derived from its predecessor and a salt.

use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::error::{AccountError, Result};
use crate::grants::Client;
use crate::host::Table;
use crate::provider::Provider;
use crate::rows::{Account, Time, is_zero};
use crate::second_factor::{Assurance, Raise};
use crate::secret::{hash, is_same, mac, random_text};
use crate::signing_keys::SigningKeys;
use crate::store::Row;
use crate::verification::OWN_ISSUER;
use crate::{Accounts, Object};

/// For how long a session lasts after the last use of a refresh token, in milliseconds.
pub const SESSION_MS: u64 = 30 * 24 * 3600 * 1000;
const PREFIX: &str = "pdr_";
/// A download keeps such a token until its end.
const SERVER_TOKEN_LIFETIME_SEC: u64 = 24 * 3600;

pub(crate) const ENDED: AccountError = AccountError::Revoked("The session has ended.");

/// The result of a login.
#[derive(Serialize)]
pub struct Tokens {
    /// A JSON Web Token for requests.
    pub access_token: String,
    /// Always `Bearer`.
    pub token_type: &'static str,
    /// The lifetime of the access token in seconds.
    pub expires_in: u64,
    /// Obtains the next tokens.
    pub refresh_token: String,
    /// Who has logged in.
    pub user: User,
}

/// An account as its owner sees it.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct User {
    /// The identifier that row rules compare.
    pub uid: String,
    /// `password`, `guest`, `database`, or the name of an identity provider.
    pub provider: String,
    /// The e-mail address.
    pub email: Option<String>,
    /// Whether the user of an account with a password has confirmed it.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub email_verified: bool,
    /// Whether a code has raised the session. `None` without a second factor.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub second_factor: Option<bool>,
    /// The other fields of `auth`.
    pub claims: Object,
}

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Session {
    pub id: String,
    /// The uid of an account, or the name of a database user.
    pub account: String,
    /// That of the account when its credential was checked.
    pub epoch: u64,
    /// Present if the session belongs to a database user. It ends when the password changes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub password_version: Option<String>,
    /// The hash of the newest secret, which has not been used yet.
    current: String,
    previous: Option<Rotation>,
    /// The number of the newest secret, or 0 if it has none.
    #[serde(default, skip_serializing_if = "is_zero")]
    generation: u64,
    /// The last code of a second factor.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub raise: Option<Raise>,
    /// By which its owner recognizes the device.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub user_agent: Option<String>,
    pub created_at: Time,
    pub expires_at: Time,
}

/// How the newest secret was made.
#[derive(Clone, Serialize, Deserialize)]
struct Rotation {
    /// The hash of its predecessor.
    hash: String,
    salt: String,
}

impl Row for Session {
    const TABLE: Table = Table::Sessions;

    fn id(&self) -> &str {
        &self.id
    }
}

impl Session {
    pub(crate) fn raised_by(self, raise: Raise) -> Self {
        Self { raise: Some(raise), ..self }
    }

    /// Adds the second factor to the user. No rule could hold back a database user, so its session ends without the code.
    pub(crate) fn describe(&self, user: User, assurance: Assurance) -> Result<User> {
        if self.password_version.is_some() && assurance == Assurance::Unraised {
            return Err(ENDED);
        }
        Ok(User { second_factor: assurance.is_raised(), ..user })
    }

    /// Uses a secret, and returns its successor. `None` if the session has to end.
    fn rotate(mut self, secret: &str, key: &str, now_ms: u64) -> Option<(Self, String)> {
        if self.expires_at.0 <= now_ms {
            return None;
        }

        // A restore has taken the row back to before this secret was issued.
        let used = hash(secret);
        if let Some(generation) = self.generation_of(secret, key)
            && generation > self.generation
        {
            self.generation = generation;
            self.current.clone_from(&used);
        }

        if is_same(&used, &self.current) {
            self.generation = self.generation.checked_add(1)?;
            self.previous = Some(Rotation { hash: used, salt: random_text() });
            self.current = hash(self.successor_of(secret, key)?);
            self.expires_at = Time(now_ms + SESSION_MS);
        }

        let successor = self.successor_of(secret, key)?;
        Some((self, successor))
    }

    /// The newest secret, if this is its predecessor.
    fn successor_of(&self, secret: &str, key: &str) -> Option<String> {
        let rotation = self.previous.as_ref().filter(|rotation| is_same(&hash(secret), &rotation.hash))?;
        Some(match self.generation {
            0 => mac(secret, &rotation.salt),
            generation => self.numbered_secret(generation, key),
        })
    }

    fn numbered_secret(&self, generation: u64, key: &str) -> String {
        // The key also signs the states of browser logins, which have no spaces.
        format!("{generation}_{}", mac(key, &format!("refresh {} {generation}", self.id)))
    }

    /// The number of a secret, if it was issued for this session.
    fn generation_of(&self, secret: &str, key: &str) -> Option<u64> {
        let generation = secret.split_once('_')?.0.parse().ok()?;
        is_same(secret, &self.numbered_secret(generation, key)).then_some(generation)
    }
}

/// Splits a refresh token into the part of its session and its secret.
fn split(refresh_token: &str) -> Result<(&str, &str)> {
    let parts = refresh_token.strip_prefix(PREFIX).and_then(|parts| parts.split_once('.'));
    parts.ok_or(AccountError::Refused("The refresh token is malformed."))
}

impl Accounts {
    /// Begins a session for an account whose credential has been checked against this version of its row.
    pub(crate) async fn begin_session(&self, account: &Account, client: Client) -> Result<Tokens> {
        self.begin_raised_session(account, client, None).await
    }

    /// The same in place of another session, whose code still counts.
    pub(crate) async fn begin_raised_session(
        &self,
        account: &Account,
        client: Client,
        raise: Option<Raise>,
    ) -> Result<Tokens> {
        let user = self.admitted_user(account).await?;
        let describe =
            |session| Session { epoch: account.epoch, raise, user_agent: client.user_agent, ..session };
        self.store_session(&account.id, user, describe).await
    }

    /// Begins a session for a database user who has proved the password with this [version](crate::Host::password_version),
    /// and whom [`Accounts::admit_user`] has admitted.
    pub async fn begin_user_session(
        &self,
        name: &str,
        password_version: String,
        raise: Option<Raise>,
    ) -> Result<Tokens> {
        let user = self.database_user(name, &password_version)?;
        let describe = |session| Session { password_version: Some(password_version), raise, ..session };
        self.store_session(name, user, describe).await
    }

    async fn store_session(
        &self,
        account: &str,
        user: User,
        describe: impl FnOnce(Session) -> Session,
    ) -> Result<Tokens> {
        let (family, secret, now_ms) = (random_text(), random_text(), self.host.now_ms());
        let session = describe(Session {
            id: hash(&family),
            account: account.to_owned(),
            epoch: 0,
            password_version: None,
            current: hash(&secret),
            previous: None,
            generation: 0,
            raise: None,
            user_agent: None,
            created_at: Time(now_ms),
            expires_at: Time(now_ms + SESSION_MS),
        });
        let tokens = self.tokens(&self.signing_keys().await?, &session, user, &family, &secret).await?;
        self.store.insert(&session).await?;
        Ok(tokens)
    }

    pub(crate) async fn refresh(&self, refresh_token: &str) -> Result<Tokens> {
        let ((family, secret), now_ms) = (split(refresh_token)?, self.host.now_ms());
        let keys = match self.existing_signing_keys().await? {
            Some(keys) => keys,
            // No anonymous request creates the keys.
            None if self.store.read::<Session>(&hash(family)).await?.is_none() => return Err(ENDED),
            None => self.signing_keys().await?,
        };

        let rotate = |session: Option<Session>| {
            let rotated = session.and_then(|session| session.rotate(secret, &keys.state_secret, now_ms));
            Ok((rotated.as_ref().map(|(session, _)| session.clone()), rotated))
        };
        let (session, successor) = self.store.change(&hash(family), rotate).await?.ok_or(ENDED)?;
        let user = match &session.password_version {
            Some(version) => self.database_user(&session.account, version)?,
            None => {
                let account = self.store.read::<Account>(&session.account).await?;
                self.admitted_user(&account.filter(|account| account.epoch == session.epoch).ok_or(ENDED)?)
                    .await?
            }
        };
        self.tokens(&keys, &session, user, family, &successor).await
    }

    /// Ends the session of a refresh token, unless it has ended already.
    pub async fn log_out(&self, refresh_token: &str) -> Result<()> {
        self.end_session(&hash(split(refresh_token)?.0)).await
    }

    /// Ends the session with an id, unless it has ended already.
    pub async fn end_session(&self, id: &str) -> Result<()> {
        self.store.take::<Session>(id).await.map(drop)
    }

    /// Describes a database user, unless its password has changed.
    pub(crate) fn database_user(&self, name: &str, password_version: &str) -> Result<User> {
        self.host.password_version(name).filter(|current| is_same(current, password_version)).ok_or(ENDED)?;
        Ok(User {
            uid: name.to_owned(),
            provider: "database".to_owned(),
            email: None,
            email_verified: false,
            second_factor: None,
            claims: Object::new(),
        })
    }

    pub(crate) async fn admitted_user(&self, account: &Account) -> Result<User> {
        let provider = match account.is_external() {
            true => self.store.read::<Provider>(&account.provider).await?,
            false => None,
        };
        Ok(self.admit(account, provider.as_ref())?.1)
    }

    async fn tokens(
        &self,
        keys: &SigningKeys,
        session: &Session,
        user: User,
        family: &str,
        secret: &str,
    ) -> Result<Tokens> {
        let user = session.describe(user, self.assurance(session).await?)?;
        let lifetime_sec = self.settings().await?.token_lifetime_sec;
        let access_token = self.access_token(keys, &session.account, &session.id, lifetime_sec)?;
        let refresh_token = format!("{PREFIX}{family}.{secret}");
        Ok(Tokens { access_token, token_type: "Bearer", expires_in: lifetime_sec, refresh_token, user })
    }

    /// A token for the server's own use, once it has other proof that a request belongs to a session.
    pub async fn token_of_session(&self, id: &str) -> Result<String> {
        let session = self.store.peek::<Session>(id).await?;
        let session = session.filter(|session| session.expires_at.0 > self.host.now_ms()).ok_or(ENDED)?;
        let keys = self.existing_signing_keys().await?.ok_or(ENDED)?;
        self.access_token(&keys, &session.account, id, SERVER_TOKEN_LIFETIME_SEC)
    }

    fn access_token(
        &self,
        keys: &SigningKeys,
        account: &str,
        session: &str,
        lifetime_sec: u64,
    ) -> Result<String> {
        let now_ms = self.host.now_ms();
        keys.sign(&json!({
            "iss": OWN_ISSUER,
            "aud": OWN_ISSUER,
            "sub": account,
            "sid": session,
            "iat": now_ms / 1000,
            "exp": now_ms.div_ceil(1000) + lifetime_sec,
        }))
    }
}
