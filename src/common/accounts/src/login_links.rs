//! Logging in with a code that comes by mail.

use crate::Accounts;
use crate::addresses::MailRequest;
use crate::codes::{Code, WRONG_CODE};
use crate::error::Result;
use crate::grants::Client;
use crate::mail::Letter;
use crate::password::PasswordHash;
use crate::rows::{Account, normalized};
use crate::settings::require;

impl Accounts {
    /// Queues a mail with a login code, which is sent if the address has an account or anybody may sign up.
    pub async fn request_login_link(&self, request: MailRequest, client: impl Into<Client>) -> Result<()> {
        let settings = self.settings().await?;
        require(settings.login_links, "login_links")?;
        self.request_mail(Letter::Login, request, &settings, &client.into()).await
    }

    pub(crate) async fn redeem_login_code(&self, code: &str, email: &str) -> Result<Account> {
        let settings = self.settings().await?;
        require(settings.login_links, "login_links")?;

        // The link lacks the address. Otherwise, anybody could log others into an account of their own by forwarding one.
        let code = self.check_login_code(code).await?;
        if code.sent_to.as_deref().map(normalized) != Some(normalized(email.trim())) {
            return Err(WRONG_CODE);
        }

        if code.is_new {
            settings.require_signup(false)?;
            return self
                .create_with_code(&code, |account| account.password = Some(PasswordHash::unusable()))
                .await;
        }

        self.store.take::<Code>(&code.id).await?.ok_or(WRONG_CODE)?;
        let verify = |stored: Option<Account>| {
            let mut account = code.subject(stored, self.host.now_ms())?;
            if !account.email_verified {
                // A stranger may have signed up with this address, and must not keep a way in.
                account.password = Some(PasswordHash::unusable());
                account.epoch += 1;
                account.email_verified = true;
            }
            Ok((Some(account.clone()), account))
        };
        let account = self.store.change(&code.account, verify).await?;

        self.host.delete_sessions(&account.id, account.epoch).await?;
        Ok(account)
    }
}
