//! The queue of mails. Its rows are in the table of codes, where they expire in the same way.

use std::mem::Discriminant;
use std::net::IpAddr;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::letters::Letter;
use super::mailer::{MailStatus, Mailer};
use super::smtp::{Failure, recipient};
use crate::codes::Code;
use crate::error::{AccountError, Result, invalid, unavailable};
use crate::host::Table;
use crate::rate_limit::{RateLimit, network_of};
use crate::rows::{Account, Time, check_email, login_of};
use crate::secret::{hash, random_text};
use crate::store::Row;
use crate::{Accounts, Settings};

/// The ids of queued mails begin with this, and so follow those of all codes.
pub const QUEUE_PREFIX: &str = "~";
const HOUR_MS: u64 = 3600 * 1000;
/// For how long the delivery of a mail is tried.
const QUEUE_MS: u64 = 24 * HOUR_MS;
/// Maximum numbers of mails that are queued at one server in an hour.
const MAILS_OF_KIND_TO_ADDRESS_MAX: u32 = 5;
const MAILS_OF_CLIENT_MAX: u32 = 200;
const MAILS_MAX: u32 = 20_000;
/// Number of rows that are read together.
const PAGE_ROWS: usize = 1000;
/// The pause before a mail that the server has deferred is sent again. It doubles, up to the maximum.
const DEFERRAL_MS: u64 = 5000;
const DEFERRAL_MS_MAX: u64 = 10 * 60 * 1000;

pub(crate) struct MailLimits {
    clients: RateLimit<IpAddr>,
    addresses: RateLimit<(String, Discriminant<Letter>)>,
    total: RateLimit<()>,
}

impl Default for MailLimits {
    fn default() -> Self {
        Self {
            clients: RateLimit::new(MAILS_OF_CLIENT_MAX, HOUR_MS),
            addresses: RateLimit::new(MAILS_OF_KIND_TO_ADDRESS_MAX, HOUR_MS),
            total: RateLimit::new(MAILS_MAX, HOUR_MS),
        }
    }
}

/// A request for a mail.
pub(crate) struct Order<'a> {
    pub letter: Letter,
    pub to: &'a str,
    /// The page to which the link leads. [`Settings::check_page`] has accepted it.
    pub page: Option<String>,
    /// Who has asked for it.
    pub client: Option<IpAddr>,
}

#[derive(Clone, Serialize, Deserialize)]
struct Queued {
    id: String,
    letter: Letter,
    to: String,
    page: Option<String>,
    deferrals: u32,
    due_at: Time,
    expires_at: Time,
}

impl Row for Queued {
    const TABLE: Table = Table::Codes;

    fn id(&self) -> &str {
        &self.id
    }
}

impl Settings {
    /// Links lead only to the application's own pages, because they contain a credential.
    pub(crate) fn check_page(&self, page: Option<&String>) -> Result<()> {
        if page.is_some_and(|page| !self.redirect_urls.contains(page)) {
            return Err(invalid("`redirect_uri` is not listed in the setting `redirect_urls`."));
        }
        Ok(())
    }
}

impl Accounts {
    /// The mailer, or why there can be no mail.
    pub(crate) fn mailer(&self) -> Result<Arc<Mailer>> {
        let message = "This server sends no mail. Start it with --smtp-url, or with --dev-mode.";
        let mailer = self.host.mailer().ok_or_else(|| AccountError::Conflict(message.to_owned()))?;
        self.require_upgrade("Mails").map(|()| mailer)
    }

    /// Stores a mail in the queue. Does the same for every address, whether or not it has an account.
    pub(crate) async fn queue_mail(&self, order: Order<'_>) -> Result<()> {
        let mailer = self.mailer()?;
        let Order { letter, to, page, client } = order;
        check_email(to)?;
        recipient(to).ok_or_else(|| invalid("No mail can be sent to an address of this form."))?;
        let now_ms = self.host.now_ms();
        if let Some(client) = client {
            self.mail_limits.clients.count(network_of(client), now_ms)?;
        }
        self.mail_limits.addresses.count((login_of(to), letter.kind()), now_ms)?;
        self.mail_limits.total.count((), now_ms)?;
        let row = Queued {
            id: format!("{QUEUE_PREFIX}{now_ms:015}{}", random_text()),
            letter,
            to: to.to_owned(),
            page,
            deferrals: 0,
            due_at: Time(0),
            expires_at: Time(now_ms + QUEUE_MS),
        };
        self.store.insert(&row).await?;
        mailer.note_queued();
        Ok(())
    }

    /// Queues a mail about something that is done already, and stays so without it.
    pub(crate) async fn try_to_queue_mail(&self, order: Order<'_>) {
        if self.mailer().is_ok()
            && let Err(error) = self.queue_mail(order).await
        {
            tracing::warn!(reason = %error, "a mail about an account was not queued");
        }
    }

    /// Tells the verified address of an account about a change.
    pub(crate) async fn notify(&self, account: &Account, letter: Letter) {
        if let Some(to) = account.email.as_deref().filter(|_| account.email_verified) {
            self.try_to_queue_mail(Order { letter, to, page: None, client: None }).await;
        }
    }

    /// Sends the mails that are due, the oldest first. Fails at an outage. One server of a cluster does this at a time.
    pub async fn deliver_mails(&self) -> Result<()> {
        let mailer = self.mailer()?;
        let mut after = QUEUE_PREFIX.to_owned();
        loop {
            let page: Vec<Queued> = self.store.list(&after, "", PAGE_ROWS).await?;
            for row in &page {
                if (row.due_at..row.expires_at).contains(&Time(self.host.now_ms())) {
                    self.deliver(&mailer, row).await?;
                }
            }
            match page.last() {
                Some(last) if page.len() == PAGE_ROWS => after.clone_from(&last.id),
                _ => return Ok(()),
            }
        }
    }

    async fn deliver(&self, mailer: &Mailer, row: &Queued) -> Result<()> {
        let Some(draft) = self.draft(&row.letter, &row.to).await? else {
            return self.store.take::<Queued>(&row.id).await.map(drop);
        };
        let secret = match &draft.code {
            Some((code, ..)) => Some(self.issue_code(code.clone()).await?),
            None => None,
        };
        let mail = draft.finish(secret.as_deref(), row.page.as_deref(), mailer.application());
        let outcome = mailer.send(mail, row.deferrals > 0, self.host.now_ms()).await;
        match secret.map(hash) {
            Some(code) if outcome.is_err() => drop(self.store.take::<Code>(&code).await?),
            Some(code) if matches!(row.letter, Letter::SignUp { .. }) => {
                self.replace_signup(&row.to, code).await?
            }
            _ => {}
        }
        match outcome {
            Ok(()) | Err(Failure::Refused(_)) => self.store.take::<Queued>(&row.id).await.map(drop),
            Err(Failure::Outage(reason)) => Err(unavailable(reason)),
            Err(Failure::Deferred(_)) => {
                let pause_ms = DEFERRAL_MS.saturating_mul(2_u64.saturating_pow(row.deferrals));
                let due_at = Time(self.host.now_ms() + pause_ms.min(DEFERRAL_MS_MAX));
                let defer = |row: Queued| Queued { deferrals: row.deferrals + 1, due_at, ..row };
                self.store.change(&row.id, |row: Option<Queued>| Ok((row.map(defer), ()))).await
            }
        }
    }

    /// The state of this server's mailer, and the length of the queue.
    pub async fn mail_status(&self) -> Result<MailStatus> {
        let off = || MailStatus { mode: "off", ..MailStatus::default() };
        let mut status = self.host.mailer().map_or_else(off, |mailer| mailer.status());
        status.waiting = self.host.count(Table::Codes, QUEUE_PREFIX).await?;
        Ok(status)
    }
}
