//! The queue of mails. Its rows are in the table of codes, where they expire in the same way.

use std::mem::Discriminant;
use std::net::IpAddr;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::letters::Letter;
use super::mailer::{MailStatus, Mailer};
use super::smtp::recipient;
use crate::error::{AccountError, Result, invalid};
use crate::grants::Client;
use crate::host::Table;
use crate::language::Language;
use crate::rate_limit::{RateLimit, network_of};
use crate::rows::{Account, Time, check_email, login_of};
use crate::secret::random_text;
use crate::store::Row;
use crate::{Accounts, Settings};

/// The ids of queued mails begin with this, and so follow those of all codes.
pub const QUEUE_PREFIX: &str = "~";
const HOUR_MS: u64 = 3600 * 1000;
/// For how long the delivery of a mail is tried.
pub(crate) const QUEUE_MS: u64 = 24 * HOUR_MS;
/// Maximum numbers of mails that are queued at one server in an hour.
const MAILS_OF_KIND_TO_ADDRESS_MAX: u32 = 5;
const MAILS_OF_CLIENT_MAX: u32 = 200;
const MAILS_MAX: u32 = 20_000;
/// The share of members' invitations, which thus cannot crowd out sign-ups and resets.
const INVITATIONS_MAX: u32 = 2000;
/// Maximum number of one member's invitations at one server in a day.
const INVITATIONS_OF_MEMBER_MAX: u32 = 20;

pub(crate) struct MailLimits {
    clients: RateLimit<IpAddr>,
    addresses: RateLimit<(String, Discriminant<Letter>)>,
    total: RateLimit<()>,
    inviters: RateLimit<String>,
    invitations: RateLimit<()>,
}

impl Default for MailLimits {
    fn default() -> Self {
        Self {
            clients: RateLimit::new(MAILS_OF_CLIENT_MAX, HOUR_MS),
            addresses: RateLimit::new(MAILS_OF_KIND_TO_ADDRESS_MAX, HOUR_MS),
            total: RateLimit::new(MAILS_MAX, HOUR_MS),
            inviters: RateLimit::new(INVITATIONS_OF_MEMBER_MAX, 24 * HOUR_MS),
            invitations: RateLimit::new(INVITATIONS_MAX, HOUR_MS),
        }
    }
}

impl MailLimits {
    pub(super) fn count_client(&self, client: IpAddr, now_ms: u64) -> Result<()> {
        self.clients.count(network_of(client), now_ms)
    }

    pub(crate) fn count_invitation(&self, uid: &str, now_ms: u64) -> Result<()> {
        self.inviters.count(uid.to_owned(), now_ms)?;
        self.invitations.count((), now_ms)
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
    /// They follow the language of the recipient's account.
    pub languages: Vec<Language>,
}

impl<'a> Order<'a> {
    pub(crate) fn new(letter: Letter, to: &'a str, page: Option<String>, client: &Client) -> Self {
        Self { letter, to, page, client: Some(client.address), languages: client.languages.clone() }
    }
}

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Queued {
    pub id: String,
    pub letter: Letter,
    pub to: String,
    pub page: Option<String>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub languages: Vec<Language>,
    pub deferrals: u32,
    pub due_at: Time,
    pub expires_at: Time,
}

impl Queued {
    pub(super) fn is_due(&self, now_ms: u64) -> bool {
        (self.due_at..self.expires_at).contains(&Time(now_ms))
    }
}

pub(super) fn check_recipient(to: &str) -> Result<()> {
    check_email(to)?;
    recipient(to).map(drop).ok_or_else(|| invalid("No mail can be sent to an address of this form."))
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
        self.host.mailer().ok_or_else(|| AccountError::Conflict(message.to_owned()))
    }

    /// Stores a mail in the queue. Does the same for every address, whether or not it has an account.
    pub(crate) async fn queue_mail(&self, order: Order<'_>) -> Result<()> {
        self.enqueue(&self.admit_mail(order)?).await
    }

    /// Checks an order, and counts it against the limits.
    pub(crate) fn admit_mail(&self, order: Order<'_>) -> Result<Queued> {
        self.mailer()?;
        let Order { letter, to, page, client, languages } = order;
        check_recipient(to)?;

        let now_ms = self.host.now_ms();
        if let Some(client) = client {
            self.mail_limits.count_client(client, now_ms)?;
        }
        self.mail_limits.addresses.count((login_of(to), letter.kind()), now_ms)?;
        self.mail_limits.total.count((), now_ms)?;

        Ok(Queued {
            id: format!("{QUEUE_PREFIX}{now_ms:015}{}", random_text()),
            letter,
            to: to.to_owned(),
            page,
            languages,
            deferrals: 0,
            due_at: Time(0),
            expires_at: Time(now_ms + QUEUE_MS),
        })
    }

    pub(crate) async fn enqueue(&self, mail: &Queued) -> Result<()> {
        self.store.insert(mail).await?;
        self.mailer()?.note_queued();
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
            let languages = Vec::from_iter(account.language.clone());
            self.try_to_queue_mail(Order { letter, to, page: None, client: None, languages }).await;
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
