//! What administrators and backends do with accounts.
//!
//! Whoever sets the password of an account can act as its database user. So each manager controls only the accounts of
//! users who may do no more than the manager.

use serde::{Deserialize, Deserializer, Serialize};

use crate::codes::{Code, RESET_CODE_MS};
use crate::error::{AccountError, Result, invalid, unavailable};
use crate::factor::Factor;
use crate::host::{Erasure, Standing};
use crate::language::Language;
use crate::mail::Letter;
use crate::provider::Provider;
use crate::rows::{Account, PASSWORD, Time};
use crate::sessions::User;
use crate::store::is_id;
use crate::verification::named_user;
use crate::{Accounts, Object, claims};

const PAGE_DEFAULT: usize = 100;
const PAGE_MAX: usize = 1000;

/// The role of a user who manages accounts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Manager {
    /// Controls the accounts of restricted users.
    Service,
    /// Controls all but those of users who may do everything.
    Dba,
    /// Controls all.
    System,
}

/// The fields of an account that are to be replaced.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AccountChange {
    email: Option<String>,
    email_verified: Option<bool>,
    password: Option<String>,
    claims: Option<Object>,
    language: Option<Language>,
    /// `null` restores the default.
    #[serde(default, deserialize_with = "present")]
    user: Option<Option<String>>,
}

impl AccountChange {
    /// The names of the fields that are replaced.
    pub fn field_names(&self) -> Vec<&'static str> {
        let fields = [
            ("email", self.email.is_some()),
            ("email_verified", self.email_verified.is_some()),
            ("password", self.password.is_some()),
            ("claims", self.claims.is_some()),
            ("language", self.language.is_some()),
            ("user", self.user.is_some()),
        ];
        fields.into_iter().filter_map(|(name, is_set)| is_set.then_some(name)).collect()
    }
}

fn present<'de, D: Deserializer<'de>>(
    deserializer: D,
) -> std::result::Result<Option<Option<String>>, D::Error> {
    Option::deserialize(deserializer).map(Some)
}

/// An account as managers see it. Its claims are those that they have set.
#[derive(Debug, Serialize)]
pub struct AccountView {
    #[serde(flatten)]
    owner: User,
    user: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    language: Option<Language>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    has_second_factor: bool,
    created_at: String,
    deleted_at: Option<String>,
}

impl AccountView {
    /// The key of the account.
    pub fn uid(&self) -> &str {
        &self.owner.uid
    }
}

impl From<Account> for AccountView {
    fn from(account: Account) -> Self {
        let Account {
            id,
            provider,
            email,
            email_verified,
            claims,
            user,
            language,
            created_at,
            deleted_at,
            ..
        } = account;
        let owner = User { uid: id, provider, email, email_verified, second_factor: None, claims };
        Self {
            owner,
            user,
            language,
            has_second_factor: false,
            created_at: created_at.to_iso8601(),
            deleted_at: deleted_at.map(Time::to_iso8601),
        }
    }
}

/// Which accounts are listed.
#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct PageRequest {
    /// A part of the uid or the address, in any case.
    search: String,
    after: String,
    limit: Option<usize>,
}

/// Accounts in the order of their uids.
#[derive(Debug, Serialize)]
pub struct Page {
    items: Vec<AccountView>,
    /// The value of `after` for the next page, if there is one.
    next: Option<String>,
}

/// A code with which the owner of an account sets a new password.
#[derive(Serialize)]
pub struct ResetCode {
    code: String,
    expires_at: String,
}

impl Accounts {
    /// Lists accounts, including deleted ones.
    pub async fn list(&self, request: &PageRequest) -> Result<Page> {
        let limit = request.limit.unwrap_or(PAGE_DEFAULT);
        if !(1..=PAGE_MAX).contains(&limit) || !is_id(&request.after) {
            return Err(invalid(format!("`limit` must be between 1 and {PAGE_MAX}, and `after` a uid.")));
        }
        let mut rows: Vec<Account> =
            self.store.list(&request.after, &request.search.to_ascii_lowercase(), limit + 1).await?;
        let next = (rows.len() > limit).then(|| rows[limit - 1].id.clone());
        rows.truncate(limit);

        let mut items = Vec::with_capacity(rows.len());
        for account in rows {
            items.push(self.view(account).await?);
        }
        Ok(Page { items, next })
    }

    /// Returns an account.
    pub async fn get(&self, uid: &str) -> Result<AccountView> {
        self.view(self.store.read(uid).await?.ok_or_else(|| no_account(uid))?).await
    }

    async fn view(&self, account: Account) -> Result<AccountView> {
        let has_second_factor = self.known_assurance(&account.id, None).await?.is_raised().is_some();
        Ok(AccountView { has_second_factor, ..account.into() })
    }

    /// Changes an account. A new address, password or database user ends its sessions. A guest that gets an address and a
    /// password keeps its uid.
    pub async fn change(&self, manager: Manager, uid: &str, change: AccountChange) -> Result<AccountView> {
        let AccountChange { email, email_verified, password, claims, language, user } = change;
        claims.as_ref().map_or(Ok(()), claims::check)?;
        self.check_assignment(manager, user.as_ref().and_then(Option::as_deref))?;
        let password = match password {
            Some(password) => Some(self.passwords.hash(password).await?),
            None => None,
        };
        let change = |account: &mut Account| {
            if account.is_external() && (email.is_some() || email_verified.is_some() || password.is_some()) {
                return Err(invalid("The address and the password of this account belong to its provider."));
            }
            refuse_purged(account)?;
            let old_login = account.login.clone();
            email.as_ref().map_or(Ok(()), |email| account.set_email(email))?;
            // Reset codes may have been sent to the old address.
            if password.is_some()
                || account.login != old_login
                || user.as_ref().is_some_and(|user| *user != account.user)
            {
                account.epoch += 1;
            }
            account.email_verified = email_verified.unwrap_or(account.email_verified);
            account.password = password.clone().or(account.password.take());
            account.claims = claims.clone().unwrap_or(std::mem::take(&mut account.claims));
            account.language = language.clone().or(account.language.take());
            account.user = user.clone().unwrap_or(account.user.take());
            if account.login.is_some() != account.password.is_some()
                || account.email_verified && account.login.is_none()
            {
                return Err(invalid("A guest needs both `email` and `password`."));
            }
            Ok(())
        };
        self.view(self.manage(manager, uid, change).await?).await
    }

    /// Marks an account as deleted, which ends its sessions and blocks its logins.
    pub async fn delete(&self, manager: Manager, uid: &str) -> Result<()> {
        let now = Time(self.host.now_ms());
        let delete = |account: &mut Account| {
            account.deleted_at.get_or_insert(now);
            account.epoch += 1;
            Ok(())
        };
        self.manage(manager, uid, delete).await.map(drop)
    }

    /// Erases an account now, with the rows that it owns. It stays deleted if that fails.
    pub async fn purge(&self, manager: Manager, uid: &str) -> Result<()> {
        let purge = |account: &mut Account| {
            account.purge();
            Ok(())
        };
        self.manage(manager, uid, purge).await?;
        self.host.erase(uid, Erasure::Everything).await.map_err(|error| {
            unavailable(format!(
                "The account is deleted, and the server tries to erase the rest every minute. {error}"
            ))
        })
    }

    /// Lets a deleted account log in again.
    pub async fn restore(&self, manager: Manager, uid: &str) -> Result<AccountView> {
        let restore = |account: &mut Account| {
            refuse_purged(account)?;
            account.deleted_at = None;
            Ok(())
        };
        self.view(self.manage(manager, uid, restore).await?).await
    }

    /// Ends all sessions of an account, and invalidates its codes.
    pub async fn end_sessions(&self, manager: Manager, uid: &str) -> Result<()> {
        let end = |account: &mut Account| {
            account.epoch += 1;
            Ok(())
        };
        self.manage(manager, uid, end).await.map(drop)
    }

    /// Removes the second factor of an account whose owner has lost it.
    pub async fn remove_second_factor(&self, manager: Manager, uid: &str) -> Result<()> {
        let account = self.manage(manager, uid, |_| Ok(())).await?;
        if self.store.take::<Factor>(uid).await?.is_some_and(|factor| factor.is_confirmed()) {
            self.notify(&account, Letter::SecondFactorChanged).await;
        }
        Ok(())
    }

    /// Issues a code for the grant `reset_code`.
    pub async fn reset_code(&self, manager: Manager, uid: &str) -> Result<ResetCode> {
        let account = self.store.read::<Account>(uid).await?.ok_or_else(|| no_account(uid))?;
        self.check_control(manager, account.user.as_deref())?;
        if account.provider != PASSWORD || account.deleted_at.is_some() {
            return Err(AccountError::Conflict("The account is deleted, or has no password.".to_owned()));
        }
        let expires_at = Time(self.host.now_ms() + RESET_CODE_MS);
        Ok(ResetCode {
            code: self.issue_code(Code::new(&account, None, expires_at)).await?,
            expires_at: expires_at.to_iso8601(),
        })
    }

    /// Changes an account that the manager controls, and deletes the sessions that have ended by that. Users who only
    /// send their provider's tokens have no row, so it is created.
    async fn manage(
        &self,
        manager: Manager,
        uid: &str,
        change: impl Fn(&mut Account) -> Result<()>,
    ) -> Result<Account> {
        let (providers, now_ms) = (self.all_providers().await?, self.host.now_ms());
        let unseen = || {
            let owner = providers
                .iter()
                .filter(|provider| provider.owns(uid) && self.host.standing(uid).is_none())
                .max_by_key(|provider| provider.uid_prefix.len());
            owner.map(|provider| Account::new(uid.to_owned(), &provider.id, now_ms))
        };
        let manage = |account: Option<Account>| {
            let mut account = account.or_else(unseen).ok_or_else(|| no_account(uid))?;
            let provider: Option<&Provider> =
                providers.iter().find(|provider| provider.id == account.provider);
            self.check_control(manager, named_user(&account, provider))?;
            change(&mut account)?;
            self.check_control(manager, named_user(&account, provider))?;
            Ok((Some(account.clone()), account))
        };
        let account = self.store.change(uid, manage).await?;
        self.host.delete_sessions(uid, account.epoch).await?;
        Ok(account)
    }

    /// Checks that a manager may control what acts as a database user. `None` is the default user.
    pub(crate) fn check_control(&self, manager: Manager, user: Option<&str>) -> Result<()> {
        let Some(user) = user else { return Ok(()) };
        let standing_max = match manager {
            Manager::Service => Standing::Restricted,
            Manager::Dba => Standing::Trusted,
            Manager::System => Standing::System,
        };
        if self.host.standing(user).unwrap_or(Standing::Trusted) <= standing_max {
            return Ok(());
        }
        Err(AccountError::Forbidden(format!("Your role may not manage what acts as the user `{user}`.")))
    }

    /// Checks that a database user exists, and that the manager may let others act as that user.
    pub(crate) fn check_assignment(&self, manager: Manager, user: Option<&str>) -> Result<()> {
        self.check_control(manager, user)?;
        match user.filter(|user| self.host.standing(user).is_none()) {
            Some(user) => Err(invalid(format!("The database user `{user}` does not exist."))),
            None => Ok(()),
        }
    }
}

fn refuse_purged(account: &Account) -> Result<()> {
    if account.is_purged() {
        return Err(AccountError::Conflict("The account is being erased.".to_owned()));
    }
    Ok(())
}

fn no_account(uid: &str) -> AccountError {
    AccountError::NotFound(format!("There is no account `{uid}`."))
}
