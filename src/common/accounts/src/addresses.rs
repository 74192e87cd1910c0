//! What people do by mail without being logged in: confirming an address, and asking for a new password.

use std::net::IpAddr;

use serde::Deserialize;

use crate::Accounts;
use crate::codes::{Code, WRONG_CODE};
use crate::error::Result;
use crate::mail::{Letter, Order};
use crate::rows::{Account, GUEST, former_login_of, login_of};

/// A request for a mail with a reset code.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ResetRequest {
    email: String,
    redirect_uri: Option<String>,
}

impl Accounts {
    /// The account that logs in with an address, also if it is deleted.
    pub(crate) async fn account_with_address(&self, email: &str) -> Result<Option<Account>> {
        let (login, former_login) = (login_of(email), former_login_of(email));
        if former_login != login
            && let Some(account) = self.store.find(&former_login).await?
        {
            return Ok(Some(account));
        }
        self.store.find(&login).await
    }

    /// Queues a mail with a reset code, which is sent if the address has an account.
    pub async fn request_reset(&self, request: ResetRequest, client: IpAddr) -> Result<()> {
        let ResetRequest { email, redirect_uri: page } = request;
        let settings = self.settings().await?;
        settings.require_self_service()?;
        settings.check_page(page.as_ref())?;
        // No anonymous request creates the tables.
        if !self.host.has_tables().await? {
            return self.mailer().map(drop);
        }
        self.queue_mail(Order { letter: Letter::Reset, to: email.trim(), page, client: Some(client) }).await
    }

    /// Makes the address to which a code was sent the verified one of its account, and returns it. That begins no session:
    /// otherwise, anybody could log others into an account of their own by sending them a link.
    pub async fn confirm_address(&self, code: &str) -> Result<String> {
        let code = self.check_address_code(code).await?;
        let email = code.sent_to.clone().ok_or(WRONG_CODE)?;
        if code.password.is_some() {
            self.settings().await?.require_signup(false)?;
        }
        let now_ms = self.host.now_ms();
        let confirm = |stored: Option<Account>| {
            let former = match stored {
                None if code.is_new => Account::new(code.account.clone(), GUEST, now_ms),
                Some(account) if !code.is_new && code.fits(&account) => account,
                _ => return Err(WRONG_CODE),
            };
            if code.password.is_some() && former.provider != GUEST {
                return Err(WRONG_CODE);
            }
            let mut account = former.clone();
            if account.email.as_ref() != Some(&email) {
                account.set_email(&email)?;
            }
            account.email_verified = true;
            account.password = code.password.clone().or(account.password);
            let has_moved = account.login != former.login;
            Ok((Some(account), has_moved.then_some(former)))
        };
        // The code is deleted last, so that it still works if the account could not be written.
        let former = self.store.change(&code.account, confirm).await?;
        self.store.take::<Code>(&code.id).await?;
        if let Some(former) = former {
            self.notify(&former, Letter::AddressChanged).await;
        }
        Ok(email)
    }
}
