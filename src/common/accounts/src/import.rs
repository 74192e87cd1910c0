//! Creating accounts for their users: one at a time, or those of another system with their uids and password hashes.

use chrono::DateTime;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::error::{AccountError, Result, invalid};
use crate::firebase_export::{FirebaseHashConfig, FirebaseUser};
use crate::language::Language;
use crate::management::{AccountView, Manager};
use crate::password::PasswordHash;
use crate::rows::{Account, Time};
use crate::store::{ID_BYTES_MAX, is_id};
use crate::{Accounts, Object, claims};

/// Maximum number of accounts in one import.
const IMPORTED_MAX: usize = 1000;

/// A request for an account with an address.
#[derive(Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct NewAccount {
    pub(crate) uid: Option<String>,
    pub(crate) email: String,
    pub(crate) email_verified: Option<bool>,
    pub(crate) password: Option<String>,
    pub(crate) password_hash: Option<String>,
    pub(crate) claims: Option<Object>,
    pub(crate) user: Option<String>,
    pub(crate) language: Option<Language>,
    pub(crate) created_at: Option<String>,
}

/// The accounts of another system.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Import {
    /// They are parsed one by one, so that a wrong one does not hold up the others.
    accounts: Option<Vec<Value>>,
    /// The same in the form of Firebase.
    users: Option<Vec<Value>>,
    /// A [`FirebaseHashConfig`] as text or as an object.
    hash_config: Option<Value>,
}

/// In which form the accounts of an import are written.
enum Form {
    Own,
    Firebase(Option<FirebaseHashConfig>),
}

impl Import {
    fn into_parts(self) -> Result<(Vec<Value>, Form)> {
        let config = match self.hash_config {
            Some(Value::String(text)) => Some(FirebaseHashConfig::parse(&text)?),
            Some(fields) => Some(FirebaseHashConfig::parse(&fields.to_string())?),
            None => None,
        };
        match (self.accounts, self.users, config) {
            (Some(accounts), None, None) => Ok((accounts, Form::Own)),
            (None, Some(users), config) => Ok((users, Form::Firebase(config))),
            _ => {
                Err(invalid("Expected either `accounts`, or the `users` and the `hash_config` of Firebase."))
            }
        }
    }
}

impl Form {
    fn read(&self, fields: Value) -> Result<NewAccount> {
        let malformed = |error| invalid(format!("The account is invalid: {error}."));
        match self {
            Self::Own => NewAccount::deserialize(fields).map_err(malformed),
            Self::Firebase(config) => {
                FirebaseUser::deserialize(fields).map_err(malformed)?.into_account(config.as_ref())
            }
        }
    }
}

/// The outcome of an import. Each account is either imported or has an error.
#[derive(Debug, Default, Serialize)]
#[non_exhaustive]
pub struct ImportReport {
    /// Number of new accounts.
    pub imported: usize,
    errors: Vec<ImportError>,
}

#[derive(Debug, Serialize)]
struct ImportError {
    index: usize,
    message: String,
}

impl Accounts {
    /// Creates an account, whether or not signing up is allowed.
    pub async fn create(&self, manager: Manager, new: NewAccount) -> Result<AccountView> {
        if new.password.is_none() && new.password_hash.is_none() {
            return Err(invalid("An account needs `password` or `password_hash`."));
        }
        self.add(manager, new).await.map(AccountView::from)
    }

    /// Creates the accounts that are valid and do not exist yet. Those without a hash get a password by resetting it.
    pub async fn import(&self, manager: Manager, import: Import) -> Result<ImportReport> {
        let (accounts, form) = import.into_parts()?;
        if accounts.len() > IMPORTED_MAX {
            return Err(invalid(format!("An import has at most {IMPORTED_MAX} accounts. Send several.")));
        }
        let mut report = ImportReport::default();
        let mut outage = None;
        for (index, fields) in accounts.into_iter().enumerate() {
            let outcome = match (&outage, form.read(fields)) {
                (Some(reason), _) => Err(invalid(format!("Not tried, after this error: {reason}"))),
                (None, Err(error)) => Err(error),
                (None, Ok(NewAccount { password: Some(_), .. })) => {
                    Err(invalid("An import takes `password_hash`, because hashing passwords is slow."))
                }
                (None, Ok(new)) => self.add(manager, new).await,
            };
            match outcome {
                Ok(_) => report.imported += 1,
                Err(error) => {
                    report.errors.push(ImportError { index, message: error.to_string() });
                    if let AccountError::Unavailable(reason) = error {
                        outage = Some(reason);
                    }
                }
            }
        }
        Ok(report)
    }

    async fn add(&self, manager: Manager, new: NewAccount) -> Result<Account> {
        let mut account = Account::guest(self.host.now_ms());
        account.set_email(&new.email)?;
        account.email_verified = new.email_verified.unwrap_or(false);
        account.claims = new.claims.unwrap_or_default();
        account.user = new.user;
        account.language = new.language;
        claims::check(&account.claims)?;
        if let Some(text) = new.created_at {
            account.created_at = parse_time(&text)?;
        }
        self.host.prepare().await?;
        if let Some(uid) = new.uid {
            self.check_uid(&uid)?;
            account.id = uid;
        }
        self.check_assignment(manager, account.user.as_deref())?;
        account.password = Some(match (new.password, new.password_hash.filter(|hash| !hash.is_empty())) {
            (Some(password), None) => self.passwords.hash(password).await?,
            (None, Some(hash)) => PasswordHash::imported(hash)?,
            (None, None) => PasswordHash::unusable(),
            (Some(_), Some(_)) => return Err(invalid("Expected either `password` or `password_hash`.")),
        });

        let insert = |stored: Option<Account>| match stored {
            Some(_) => Err(AccountError::Conflict("An account with this uid exists.".to_owned())),
            None => Ok((Some(account.clone()), ())),
        };
        self.store.change(&account.id, insert).await?;
        Ok(account)
    }

    fn check_uid(&self, uid: &str) -> Result<()> {
        // Colons separate the prefixes of providers.
        if uid.is_empty() || !is_id(uid) || uid.contains(':') {
            return Err(invalid(format!(
                "A uid has 1 to {ID_BYTES_MAX} bytes, without colons or control characters."
            )));
        }
        if self.host.standing(uid).is_some() {
            return Err(AccountError::Conflict("The uid is the name of a database user.".to_owned()));
        }
        Ok(())
    }
}

fn parse_time(text: &str) -> Result<Time> {
    // The second form is that of PostgreSQL.
    let time =
        DateTime::parse_from_rfc3339(text).or_else(|_| DateTime::parse_from_str(text, "%F %T%.f%#z")).ok();
    let milliseconds = time.and_then(|time| u64::try_from(time.timestamp_millis()).ok());
    milliseconds
        .map(Time)
        .ok_or_else(|| invalid("`created_at` must be a time such as `2024-05-01T12:00:00Z`."))
}
