//! Verifies the tokens that clients present: our own, and those of providers.

use serde_json::{Value, json};

use crate::claims::{SECOND_FACTOR, SECOND_FACTOR_AT, select};
use crate::error::{AccountError, Result};
use crate::host::Standing;
use crate::jwt::{Jwt, MALFORMED, WRONG_SIGNATURE};
use crate::provider::Provider;
use crate::provider_claims::Purpose;
use crate::rows::{Account, Time, normalized};
use crate::sessions::{ENDED, Session, User};
use crate::{Accounts, Object};

/// The issuer and the audience of our own tokens.
pub const OWN_ISSUER: &str = "photondb";
/// The database user of accounts for which no other one is set.
const DEFAULT_USER: &str = "app";

/// The bearer of a valid token.
#[derive(Clone, Debug, PartialEq)]
pub struct Verified {
    /// The database user as which queries run.
    pub database_user: String,
    /// The account. That of a provider's token need not be stored.
    pub user: User,
    /// The key of the account. It is the uid, unless the account is linked to a database user.
    pub account: String,
    /// From when on the token is refused, in milliseconds since 1970.
    pub expires_at_ms: u64,
    /// The id of the session, if the token is our own.
    pub session: Option<String>,
    /// False if the bearer is the database user itself.
    pub is_account: bool,
    /// When a code has raised the session, in milliseconds since 1970.
    pub raised_at_ms: Option<u64>,
}

impl Verified {
    /// The object that row rules see.
    pub fn auth(&self) -> Object {
        let mut auth = self.user.auth();
        auth.extend(self.raised_at_ms.map(|at_ms| (SECOND_FACTOR_AT.to_owned(), json!(Time(at_ms)))));
        auth
    }
}

impl User {
    fn of(account: &Account, provider: Option<&Provider>) -> Self {
        // The list may have become shorter since the last login.
        let mut claims =
            select(&account.provider_claims, provider.into_iter().flat_map(Provider::claim_names));
        if let Some(email) = account.email.as_deref().filter(|_| account.email_verified) {
            claims.insert("email".to_owned(), normalized(email).into());
        }
        claims.extend(account.claims.clone());
        // An earlier release may have stored claims of these names.
        claims.retain(|name, _| name != SECOND_FACTOR && name != SECOND_FACTOR_AT);
        Self {
            uid: account.id.clone(),
            provider: account.provider.clone(),
            email: account.email.clone(),
            email_verified: account.email_verified,
            second_factor: None,
            claims,
        }
    }

    /// The user of the rows of an account and its provider. `None` if the account is deleted or malformed.
    pub fn from_row(row: Value, provider: Option<Value>) -> Option<Self> {
        let account: Account = serde_json::from_value(row).ok()?;
        let provider: Option<Provider> = provider.map(serde_json::from_value).transpose().ok()?;
        account.deleted_at.is_none().then(|| Self::of(&account, provider.as_ref()))
    }

    /// The object that row rules see.
    pub fn auth(&self) -> Object {
        let mut auth = self.claims.clone();
        auth.insert("uid".to_owned(), Value::from(self.uid.as_str()));
        auth.insert("provider".to_owned(), Value::from(self.provider.as_str()));
        auth.extend(self.second_factor.map(|is_raised| (SECOND_FACTOR.to_owned(), is_raised.into())));
        auth
    }
}

impl Accounts {
    /// Verifies a token against this server's copy of the sessions and accounts.
    pub async fn verify(&self, token: &str) -> Result<Verified> {
        let token = Jwt::parse(token)?;
        if token.text("iss") == Some(OWN_ISSUER) {
            return self.verify_own(&token).await;
        }
        let provider = self.provider_of(&token).await?;
        let (subject, expires_at_ms) = self.check_token(&provider, &token, Purpose::Access).await?;
        let account = subject.account(&provider, self.store.peek(&subject.uid).await?, self.host.now_ms())?;
        let (database_user, user) = self.admit(&account, Some(&provider))?;

        // A provider's token has no session that a code could raise.
        let second_factor = self.known_assurance(&account.id, None).await?.is_raised();
        Ok(Verified {
            database_user,
            user: User { second_factor, ..user },
            account: account.id,
            expires_at_ms,
            session: None,
            is_account: true,
            raised_at_ms: None,
        })
    }

    /// The e-mail address of a provider's account, and whether it was verified here.
    pub async fn email_of(&self, uid: &str, provider: &str) -> Result<Option<(String, bool)>> {
        let account = self.store.peek::<Account>(uid).await?;
        Ok(account
            .filter(|account| account.provider == provider)
            .and_then(|account| Some((account.email?, account.email_verified))))
    }

    /// When an account was created, in milliseconds since 1970.
    pub async fn created_at_ms(&self, uid: &str) -> Result<Option<u64>> {
        Ok(self.store.peek::<Account>(uid).await?.map(|account| account.created_at.0))
    }

    async fn verify_own(&self, token: &Jwt<'_>) -> Result<Verified> {
        if !self.own_keys().await?.has_signed(token) {
            return Err(WRONG_SIGNATURE);
        }
        let expires_at_ms = token.check_times(self.host.now_ms(), 0)?;
        let (uid, id) = token.text("sub").zip(token.text("sid")).ok_or(MALFORMED)?;
        let session =
            self.store.peek::<Session>(id).await?.filter(|session| session.account == uid).ok_or(ENDED)?;

        let (database_user, user) = match &session.password_version {
            Some(version) => (uid.to_owned(), self.database_user(uid, version)?),
            None => {
                let account = self.store.peek::<Account>(uid).await?;
                let account = account.filter(|account| account.epoch == session.epoch).ok_or(ENDED)?;
                let provider =
                    if account.is_external() { self.store.peek(&account.provider).await? } else { None };
                self.admit(&account, provider.as_ref())?
            }
        };

        let assurance = self.known_assurance(uid, session.raise).await?;
        Ok(Verified {
            database_user,
            user: session.describe(user, assurance)?,
            account: uid.to_owned(),
            expires_at_ms,
            session: Some(id.to_owned()),
            is_account: session.password_version.is_none(),
            raised_at_ms: assurance.raise().map(|raise| raise.at_ms),
        })
    }

    /// Decides whether an account may act now, and returns its database user.
    pub(crate) fn admit(&self, account: &Account, provider: Option<&Provider>) -> Result<(String, User)> {
        let refuse = |reason| Err(AccountError::Revoked(reason));
        if account.deleted_at.is_some() {
            return refuse("The account is deleted.");
        }
        if account.is_external() && provider.is_none() {
            return refuse("The provider of the account has been removed.");
        }
        let linked = provider.and_then(|provider| {
            self.host.linked_user(&provider.id, account.id.strip_prefix(&provider.uid_prefix)?)
        });
        if linked.is_none() && self.host.standing(&account.id).is_some() {
            return refuse("The uid is the name of a database user.");
        }
        let database_user =
            linked.as_deref().or_else(|| named_user(account, provider)).unwrap_or(DEFAULT_USER);
        match self.host.standing(database_user) {
            None => return refuse("The database user of the account does not exist."),
            Some(_) if self.host.is_deleted(database_user) => {
                return refuse("The database user of the account is deleted.");
            }
            // Whoever configures a provider can log in as any of its accounts.
            Some(Standing::System) if provider.is_some_and(|provider| !provider.is_set_by_system) => {
                return refuse(
                    "The provider was configured by a user with fewer rights than the account has.",
                );
            }
            Some(_) => {}
        }
        let uid = linked.as_ref().unwrap_or(&account.id).clone();
        Ok((database_user.to_owned(), User { uid, ..User::of(account, provider) }))
    }
}

/// The database user of an account, unless it is the default one.
pub(crate) fn named_user<'a>(account: &'a Account, provider: Option<&'a Provider>) -> Option<&'a str> {
    account.user.as_deref().or_else(|| provider?.user.as_deref())
}
