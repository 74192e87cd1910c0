//! Codes that can be used once: to reset a password, to confirm an address, or to finish a browser login.

use serde::{Deserialize, Serialize};

use crate::Accounts;
use crate::error::{AccountError, Result};
use crate::host::Table;
use crate::password::PasswordHash;
use crate::rows::{Account, Time, login_of};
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
            challenge,
            sent_to: None,
            password: None,
            is_new: false,
            expires_at,
        }
    }

    /// A code that makes an address the verified one of an account.
    pub(crate) fn for_address(account: &Account, email: &str, now_ms: u64) -> Self {
        let code = Self::new(account, Some(ADDRESS_CHALLENGE.to_owned()), Time(now_ms + ADDRESS_CODE_MS));
        Self { sent_to: Some(email.to_owned()), ..code }
    }

    /// Whether an account is still as it was when the code was issued.
    pub(crate) fn fits(&self, account: &Account) -> bool {
        let has_address = self.login.is_none() || self.login == account.login;
        account.epoch == self.epoch && account.deleted_at.is_none() && has_address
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

    /// Ends the code of an earlier sign-up, so that an account gets the password that was chosen last. `code` is a hash.
    pub(crate) async fn replace_signup(&self, email: &str, code: String) -> Result<()> {
        let expires_at = Time(self.host.now_ms() + ADDRESS_CODE_MS);
        let last = LastSignup { id: format!("!{}", login_of(email)), code, expires_at };
        let former = self
            .store
            .change(&last.id, |former: Option<LastSignup>| Ok((Some(last.clone()), former)))
            .await?;
        match former {
            Some(former) => self.store.take::<Code>(&former.code).await.map(drop),
            None => Ok(()),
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
