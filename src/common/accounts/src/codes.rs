//! Codes that can be used once: to set a password, to confirm an address, or to log in.

use serde::{Deserialize, Serialize};

use crate::Accounts;
use crate::error::{AccountError, Result};
use crate::host::Table;
use crate::invitations::InvitationRef;
use crate::language::Language;
use crate::password::PasswordHash;
use crate::rows::{Account, GUEST, Time, is_zero, login_of};
use crate::secret::{hash, random_text};
use crate::store::Row;

pub(crate) const WRONG_CODE: AccountError =
    AccountError::Refused("The code is wrong, has expired or has been used.");
/// For how long a reset code is valid.
pub(crate) const RESET_CODE_MS: u64 = 3600 * 1000;
/// For how long a code for an address is valid.
pub(crate) const ADDRESS_CODE_MS: u64 = 24 * 3600 * 1000;
/// The challenge of a code for an address. No verifier has this hash, and with it no version takes the code for a reset.
const ADDRESS_CHALLENGE: &str = "address";
/// For how long the code of a login link is valid.
const LOGIN_CODE_MS: u64 = 15 * 60 * 1000;
/// The challenge of such a code.
const LOGIN_CHALLENGE: &str = "login";

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Code {
    /// The hash of the code.
    pub id: String,
    pub account: String,
    /// That of the account when the code was issued.
    pub epoch: u64,
    /// That of the account when the code was issued. Codes do not outlive the address to which they were sent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    login: Option<String>,
    #[serde(default, skip_serializing_if = "is_zero")]
    address_changes: u64,
    #[serde(default, skip_serializing_if = "is_zero")]
    address_requests: u64,
    /// The PKCE challenge of a browser login. A reset code has none.
    challenge: Option<String>,
    /// The address that the bearer of the code has proved to own.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sent_to: Option<String>,
    /// The first password, if the code finishes a sign-up.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub password: Option<PasswordHash>,
    /// Whether the account does not exist yet.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_new: bool,
    /// The language of that new account.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub language: Option<Language>,
    /// The invitation that the code accepts.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub invitation: Option<InvitationRef>,
    expires_at: Time,
}

impl Row for Code {
    const TABLE: Table = Table::Codes;

    fn id(&self) -> &str {
        &self.id
    }
}

/// Which code belongs to the last sign-up with an address.
#[derive(Clone, Serialize, Deserialize)]
struct LastSignup {
    /// `!` and the key of the address, which is the hash of no code.
    id: String,
    code: String,
    /// The id of the queued mail that had the code.
    #[serde(default)]
    mail: String,
    expires_at: Time,
}

impl Row for LastSignup {
    const TABLE: Table = Table::Codes;

    fn id(&self) -> &str {
        &self.id
    }
}

impl Code {
    /// A reset code, or with a challenge that of a browser login.
    pub(crate) fn new(account: &Account, challenge: Option<String>, expires_at: Time) -> Self {
        Self {
            id: String::new(),
            account: account.id.clone(),
            epoch: account.epoch,
            login: account.login.clone(),
            address_changes: account.address_changes,
            address_requests: account.address_requests,
            challenge,
            sent_to: None,
            password: None,
            is_new: false,
            language: None,
            invitation: None,
            expires_at,
        }
    }

    /// A code for a mail. Without an account, using it creates one.
    fn mailed(account: Option<&Account>, email: &str, challenge: Option<&str>, expires_at: Time) -> Self {
        let future_account = Account::guest(0);
        let code = Self::new(account.unwrap_or(&future_account), challenge.map(str::to_owned), expires_at);
        Self { sent_to: Some(email.to_owned()), is_new: account.is_none(), ..code }
    }

    /// A code that makes an address the verified one of an account.
    pub(crate) fn for_address(account: Option<&Account>, email: &str, now_ms: u64) -> Self {
        Self::mailed(account, email, Some(ADDRESS_CHALLENGE), Time(now_ms + ADDRESS_CODE_MS))
    }

    /// A code with which the owner of an address chooses a password.
    pub(crate) fn for_password(account: Option<&Account>, email: &str, expires_at: Time) -> Self {
        Self::mailed(account, email, None, expires_at)
    }

    /// A code that logs the owner of an address in.
    pub(crate) fn for_login(account: Option<&Account>, email: &str, now_ms: u64) -> Self {
        Self::mailed(account, email, Some(LOGIN_CHALLENGE), Time(now_ms + LOGIN_CODE_MS))
    }

    /// Whether an account is still as it was when the code was issued.
    pub(crate) fn fits(&self, account: &Account) -> bool {
        let has_moved = self.address_changes != account.address_changes
            || self.login.is_some() && self.login != account.login;
        let would_move = self.sent_to.as_ref().is_some_and(|email| !account.has_address(email));
        let is_replaced = would_move && self.address_requests != account.address_requests;
        let is_used = self.is_new || account.used_code.as_ref() == Some(&self.id);

        account.epoch == self.epoch && account.deleted_at.is_none() && !(has_moved || is_replaced || is_used)
    }

    /// The account to which the code applies, given its row. One that the code creates is still a guest.
    pub(crate) fn subject(&self, stored: Option<Account>, now_ms: u64) -> Result<Account> {
        match stored {
            Some(account) if self.fits(&account) => Ok(account),
            None if self.is_new => Ok(Account {
                language: self.language.clone(),
                ..Account::new(self.account.clone(), GUEST, now_ms)
            }),
            _ => Err(WRONG_CODE),
        }
    }

    fn holds(&self, challenge: Option<&str>, now_ms: u64) -> bool {
        self.challenge.as_deref() == challenge && now_ms < self.expires_at.0
    }
}

impl Accounts {
    /// Stores a code, and returns its secret.
    pub(crate) async fn issue_code(&self, code: Code) -> Result<String> {
        let secret = random_text();
        self.store.insert(&Code { id: hash(&secret), ..code }).await.map(|()| secret)
    }

    /// Ends the code of the same applicant's earlier sign-up. `code` is a hash, and `mail` the id of its queued mail.
    pub(crate) async fn replace_signup(&self, email: &str, code: String, mail: &str) -> Result<()> {
        // A stranger must not end the code of the address's owner.
        if self.is_contested(email).await? {
            return Ok(());
        }

        let expires_at = Time(self.host.now_ms() + ADDRESS_CODE_MS);
        let last =
            LastSignup { id: format!("!{}", login_of(email)), code, mail: mail.to_owned(), expires_at };
        let former = self
            .store
            .change(&last.id, |former: Option<LastSignup>| Ok((Some(last.clone()), former)))
            .await?;
        match former {
            // Every copy of a mail that was sent again has to work.
            Some(former) if former.mail != mail => self.store.take::<Code>(&former.code).await.map(drop),
            _ => Ok(()),
        }
    }

    /// Checks a reset code without using it up.
    pub(crate) async fn check_reset_code(&self, code: &str) -> Result<Code> {
        self.check_code(code, None).await
    }

    /// Checks a code for an address without using it up.
    pub(crate) async fn check_address_code(&self, code: &str) -> Result<Code> {
        self.check_code(code, Some(ADDRESS_CHALLENGE)).await
    }

    /// Checks the code of a login link without using it up.
    pub(crate) async fn check_login_code(&self, code: &str) -> Result<Code> {
        self.check_code(code, Some(LOGIN_CHALLENGE)).await
    }

    /// Creates the account of a mailed code, with a verified address. `equip` gives it a password.
    pub(crate) async fn create_with_code(
        &self,
        code: &Code,
        equip: impl Fn(&mut Account),
    ) -> Result<Account> {
        let email = code.sent_to.as_deref().ok_or(WRONG_CODE)?;
        let create = |stored: Option<Account>| {
            let mut account = code.subject(stored, self.host.now_ms())?;
            account.set_email(email)?;
            account.email_verified = true;
            equip(&mut account);
            self.admit(&account, None)?;
            Ok((Some(account.clone()), account))
        };
        let account = self.store.change(&code.account, create).await?;

        self.store.take::<Code>(&code.id).await?;
        self.forget_applicants(email).await?;
        Ok(account)
    }

    async fn check_code(&self, code: &str, challenge: Option<&str>) -> Result<Code> {
        // People copy codes from mails.
        let row = self.store.read::<Code>(&hash(code.trim())).await?;
        row.filter(|row| row.holds(challenge, self.host.now_ms())).ok_or(WRONG_CODE)
    }

    /// Uses up the code of a browser login, also if the verifier is wrong.
    pub(crate) async fn redeem_code(&self, code: &str, verifier: &str) -> Result<Account> {
        let row = self.store.take::<Code>(&hash(code)).await?;
        let row = row.filter(|row| row.holds(Some(&hash(verifier)), self.host.now_ms())).ok_or(WRONG_CODE)?;
        let account = self.store.read::<Account>(&row.account).await?;
        account.filter(|account| account.epoch == row.epoch).ok_or(WRONG_CODE)
    }
}
