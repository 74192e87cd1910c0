//! What people do by mail without being logged in: confirming an address, and asking for a new password.

use serde::Deserialize;

use crate::applicants::Proof;
use crate::codes::{Code, WRONG_CODE};
use crate::error::Result;
use crate::grants::Client;
use crate::mail::{Letter, Order};
use crate::rows::{Account, GUEST, former_login_of, login_of};
use crate::{Accounts, Settings};

/// A request for a mail with a reset code or a login link.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct MailRequest {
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
    pub async fn request_reset(&self, request: MailRequest, client: impl Into<Client>) -> Result<()> {
        let settings = self.settings().await?;
        settings.require_self_service()?;
        self.request_mail(Letter::Reset, request, &settings, &client.into()).await
    }

    pub(crate) async fn request_mail(
        &self,
        letter: Letter,
        request: MailRequest,
        settings: &Settings,
        client: &Client,
    ) -> Result<()> {
        let MailRequest { email, redirect_uri: page } = request;
        settings.check_page(page.as_ref())?;

        // No anonymous request creates the tables.
        if !self.host.has_tables().await? {
            return self.mailer().map(drop);
        }
        self.queue_mail(Order::new(letter, email.trim(), page, client)).await
    }

    /// Makes the address to which a code was sent the verified one of its account, and returns it. That begins no session:
    /// otherwise, anybody could log others into an account of their own by sending them a link.
    pub async fn confirm_address(&self, code: &str, proof: Proof) -> Result<String> {
        let code = self.check_address_code(code).await?;
        let email = code.sent_to.clone().ok_or(WRONG_CODE)?;
        let settings = self.settings().await?;
        if code.password.is_some() {
            settings.require_signup(false)?;
        }

        let now_ms = self.host.now_ms();
        let applicant = code.subject(self.store.read(&code.account).await?, now_ms)?;
        self.check_proof(proof, &code, &applicant).await?;

        let confirm = |stored: Option<Account>| {
            let former = code.subject(stored, now_ms)?;
            if code.password.is_some() && former.provider != GUEST {
                return Err(WRONG_CODE);
            }

            let mut account = former.clone();
            if account.email.as_ref() != Some(&email) {
                self.move_to_address(&mut account, &email)?;
            }
            account.email_verified = true;
            account.password = code.password.clone().or(account.password);
            account.used_code = Some(code.id.clone());
            Ok((Some(account), former))
        };
        let former = self.store.change(&code.account, confirm).await?;

        // The code is deleted last, so that it still works if the account could not be written.
        self.store.take::<Code>(&code.id).await?;
        if !former.has_address(&email) {
            self.notify(&former, Letter::AddressChanged).await;
        }
        self.forget_applicants(&email).await?;
        Ok(email)
    }

    /// Changes the address of an account. Its sessions go on, and its mailed codes end.
    pub(crate) fn move_to_address(&self, account: &mut Account, email: &str) -> Result<()> {
        account.address_changes += 1;
        self.end_address_requests(account);
        account.set_email(email)
    }

    /// Ends the codes and queued mails that would give an account another address.
    pub(crate) fn end_address_requests(&self, account: &mut Account) {
        account.address_requests += 1;
    }
}
