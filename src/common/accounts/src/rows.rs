//! The rows of accounts, and the values in them.

use chrono::{DateTime, SecondsFormat};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::json;
use unicode_normalization::UnicodeNormalization;
use uuid::Uuid;

use crate::Object;
use crate::error::{Result, invalid};
use crate::host::Table;
use crate::language::Language;
use crate::password::PasswordHash;
use crate::secret::hash;
use crate::store::Row;

/// The provider of accounts with an e-mail address and a password.
pub(crate) const PASSWORD: &str = "password";
/// The provider of accounts that have nothing but their session.
pub(crate) const GUEST: &str = "guest";
const EMAIL_BYTES_MAX: usize = 254;

/// Milliseconds since 1970. Stored as a time of ReQL, which `ttl` needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Time(pub u64);

impl Time {
    pub(crate) fn to_iso8601(self) -> String {
        let time = i64::try_from(self.0).ok().and_then(DateTime::from_timestamp_millis);
        time.unwrap_or(DateTime::UNIX_EPOCH).to_rfc3339_opts(SecondsFormat::Millis, true)
    }
}

impl Serialize for Time {
    fn serialize<S: Serializer>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error> {
        json!({ "$reql_type$": "TIME", "epoch_time": self.0 as f64 / 1000.0, "timezone": "+00:00" })
            .serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for Time {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> std::result::Result<Self, D::Error> {
        #[derive(Deserialize)]
        struct Stored {
            epoch_time: f64,
        }
        Ok(Self((Stored::deserialize(deserializer)?.epoch_time * 1000.0).round() as u64))
    }
}

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Account {
    /// The uid.
    pub id: String,
    pub provider: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub email: Option<String>,
    /// Whether its user has shown that the address is theirs.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub email_verified: bool,
    /// [`login_of`] the address, if the account has a password.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub login: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub password: Option<PasswordHash>,
    #[serde(default)]
    pub claims: Object,
    /// The claims that were copied from the provider at the last login.
    #[serde(default, skip_serializing_if = "Object::is_empty")]
    pub provider_claims: Object,
    /// The database user, unless it is the provider's or the default one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub user: Option<String>,
    /// Sessions and codes hold only while this is what it was when their credential was checked. So a login that
    /// overlaps a change of the password does not survive it.
    #[serde(default)]
    pub epoch: u64,
    /// Grows with each new address, so that no code revives when the account returns to a former one.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub address_changes: u64,
    /// Grows with each request for another address. Only the code of the last one can change it.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub address_requests: u64,
    /// The id of the last code that has confirmed an address. So one write both uses a code and ends it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub used_code: Option<String>,
    /// The language of its mails.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub language: Option<Language>,
    pub created_at: Time,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deleted_at: Option<Time>,
}

impl Row for Account {
    const TABLE: Table = Table::Accounts;
    const TAKEN: &'static str = "An account with this e-mail address exists.";

    fn id(&self) -> &str {
        &self.id
    }
}

impl Account {
    pub(crate) fn new(uid: String, provider: &str, now_ms: u64) -> Self {
        Self {
            id: uid,
            provider: provider.to_owned(),
            email: None,
            email_verified: false,
            login: None,
            password: None,
            claims: Object::new(),
            provider_claims: Object::new(),
            user: None,
            epoch: 0,
            address_changes: 0,
            address_requests: 0,
            used_code: None,
            language: None,
            created_at: Time(now_ms),
            deleted_at: None,
        }
    }

    pub(crate) fn guest(now_ms: u64) -> Self {
        Self::new(Uuid::new_v4().to_string(), GUEST, now_ms)
    }

    /// Whether an identity provider vouches for the account.
    pub(crate) fn is_external(&self) -> bool {
        ![PASSWORD, GUEST].contains(&self.provider.as_str())
    }

    /// Checks an address, and makes it the name under which the account logs in.
    pub(crate) fn set_email(&mut self, email: &str) -> Result<()> {
        check_email(email)?;
        let login = Some(login_of(email));
        self.email_verified &= self.login == login;
        self.provider = PASSWORD.to_owned();
        self.email = Some(email.to_owned());
        self.login = login;
        Ok(())
    }

    /// Whether this is its present address, in any spelling.
    pub(crate) fn has_address(&self, email: &str) -> bool {
        self.email.as_deref().map(normalized) == Some(normalized(email))
    }

    /// Leaves only what the erasure needs. The account counts as deleted in 1970, so that is due, and its address is free.
    pub(crate) fn purge(&mut self) {
        *self = Self {
            epoch: self.epoch + 1,
            user: self.user.take(),
            deleted_at: Some(Time(0)),
            ..Self::new(self.id.clone(), &self.provider, self.created_at.0)
        };
    }

    pub(crate) fn is_purged(&self) -> bool {
        self.deleted_at == Some(Time(0))
    }
}

pub(crate) fn is_zero(counter: &u64) -> bool {
    *counter == 0
}

pub(crate) fn check_email(email: &str) -> Result<()> {
    let has_parts =
        email.rsplit_once('@').is_some_and(|(name, domain)| !name.is_empty() && !domain.is_empty());
    let is_odd = |character: char| character.is_whitespace() || character.is_control();
    if !has_parts || email.len() > EMAIL_BYTES_MAX || email.contains(is_odd) {
        return Err(invalid(format!(
            "An e-mail address has the form name@domain, without spaces, and at most {EMAIL_BYTES_MAX} bytes."
        )));
    }
    Ok(())
}

/// An address in the form that is compared: in lower case, with composed characters.
pub(crate) fn normalized(email: &str) -> String {
    email.to_lowercase().nfc().collect()
}

/// The key under which an address is unique. It is a hash because keys are shorter than addresses.
pub(crate) fn login_of(email: &str) -> String {
    hash(normalized(email))
}

/// The key of an address in rows of version 0.1.0, which did not compose characters.
pub(crate) fn former_login_of(email: &str) -> String {
    hash(email.to_lowercase())
}
