//! Works off the queue of mails.
//!
//! Mails go out one after the other, since mail servers limit the connections of a client. But a mail that takes long goes on
//! beside the next ones, and one that fails waits for its own next attempt. So no recipient holds up another.

use std::collections::HashSet;
use std::pin::pin;
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::future::BoxFuture;
use futures_util::stream::FuturesUnordered;
use tokio::time::timeout;

use super::conversation::Verdict;
use super::letters::Letter;
use super::mailer::Mailer;
use super::queue::{QUEUE_PREFIX, Queued};
use crate::Accounts;
use crate::codes::Code;
use crate::error::{AccountError, Result, unavailable};
use crate::rows::{Time, normalized};
use crate::secret::hash;

/// Number of rows that are read together.
const PAGE_ROWS: usize = 1000;
/// For how long the next mail waits for its predecessor.
const HEAD_START: Duration = Duration::from_millis(250);
const CONNECTIONS_MAX: usize = 40;
/// A deferred mail is sent again only below this number, which keeps the other connections for new mails.
const CONNECTIONS_FOR_RETRIES_MAX: usize = CONNECTIONS_MAX / 2;
/// While slow mails are under way, the queue is read again after these pauses.
const PAUSE: Duration = Duration::from_secs(1);
const PAUSE_AFTER_OUTAGE: Duration = Duration::from_secs(5);
/// The pause before a mail that the server has deferred is sent again. It doubles, up to the maximum.
const DEFERRAL_MS: u64 = 5000;
const DEFERRAL_MS_MAX: u64 = 10 * 60 * 1000;

/// The mails that are under way.
#[derive(Default)]
struct Attempts<'a> {
    running: FuturesUnordered<BoxFuture<'a, Finished>>,
    /// Each has one mail under way, so that a slow one takes one connection.
    recipients: HashSet<String>,
    outage: Option<AccountError>,
}

struct Finished {
    recipient: String,
    outcome: Result<()>,
}

impl<'a> Attempts<'a> {
    fn have_room_for(&self, mail: &Queued) -> bool {
        let limit = if mail.deferrals == 0 { CONNECTIONS_MAX } else { CONNECTIONS_FOR_RETRIES_MAX };
        self.running.len() < limit && !self.recipients.contains(&normalized(&mail.to))
    }

    fn start(&mut self, to: &str, attempt: BoxFuture<'a, Result<()>>) {
        let recipient = normalized(to);
        self.recipients.insert(recipient.clone());
        self.running.push(Box::pin(async move { Finished { recipient, outcome: attempt.await } }));
    }

    /// Lets them run until one ends, or for some time.
    async fn wait(&mut self, patience: Duration) {
        if let Ok(Some(finished)) = timeout(patience, self.running.next()).await {
            self.note(finished);
        }
    }

    /// Lets them run during other work, which may need a lock that one of them holds.
    async fn alongside<T>(&mut self, work: impl Future<Output = T>) -> T {
        let mut work = pin!(work);
        loop {
            tokio::select! {
                result = &mut work => return result,
                Some(finished) = self.running.next() => self.note(finished),
            }
        }
    }

    fn note(&mut self, finished: Finished) {
        self.recipients.remove(&finished.recipient);
        if let Err(error) = finished.outcome {
            self.outage = Some(error);
        }
    }

    /// Fails if one has found an outage since the last call.
    fn check(&mut self) -> Result<()> {
        self.outage.take().map_or(Ok(()), Err)
    }
}

impl Accounts {
    /// Sends the mails that are due, the oldest first, until none is under way. Fails at an outage.
    pub async fn deliver_mails(&self) -> Result<()> {
        let mailer = self.mailer()?;
        let mut attempts = Attempts::default();
        loop {
            let outcome = self.start_due_mails(&mailer, &mut attempts).await;

            // Not even an outage breaks off the other conversations, whose mails would arrive twice.
            if attempts.running.is_empty() {
                return outcome;
            }
            attempts.wait(if outcome.is_ok() { PAUSE } else { PAUSE_AFTER_OUTAGE }).await;
        }
    }

    async fn start_due_mails<'a>(&'a self, mailer: &'a Mailer, attempts: &mut Attempts<'a>) -> Result<()> {
        let mut after = QUEUE_PREFIX.to_owned();
        loop {
            let page: Vec<Queued> = attempts.alongside(self.store.list(&after, "", PAGE_ROWS)).await?;
            attempts.check()?;

            for mail in &page {
                if mail.is_due(self.host.now_ms()) && attempts.have_room_for(mail) && self.host.is_leader() {
                    attempts.start(&mail.to, Box::pin(self.attempt(mailer, mail.id.clone())));
                    attempts.wait(HEAD_START).await;
                    attempts.check()?;
                }
            }

            match page.last() {
                Some(last) if page.len() == PAGE_ROWS => after.clone_from(&last.id),
                _ => return Ok(()),
            }
        }
    }

    /// Sends a mail once, and then removes or defers its row.
    async fn attempt(&self, mailer: &Mailer, id: String) -> Result<()> {
        // An earlier attempt may have ended since the queue was read.
        let row = self.store.read::<Queued>(&id).await?;
        let Some(row) = row.filter(|row| row.is_due(self.host.now_ms())) else { return Ok(()) };

        match self.send_queued(mailer, &row).await {
            Ok(None | Some(Verdict::Refused)) => self.store.take::<Queued>(&id).await.map(drop),
            Ok(Some(Verdict::Deferred | Verdict::Unconfirmed)) => self.defer(&row).await,
            Ok(Some(Verdict::Outage)) => Err(unavailable("The mail server accepts no mail.")),
            // A malformed account or template must not stop the other mails.
            Err(error) => {
                tracing::warn!(reason = %error, "a mail will be tried again");
                self.defer(&row).await
            }
        }
    }

    /// Writes a mail and hands it over. Returns a verdict if the mail server has not accepted it.
    async fn send_queued(&self, mailer: &Mailer, row: &Queued) -> Result<Option<Verdict>> {
        let Some(draft) = self.draft(row).await? else { return Ok(None) };
        let secret = match &draft.code {
            Some(code) => Some(self.issue_code(code.clone()).await?),
            None => None,
        };
        let mail = self.write_mail(draft, row, secret.as_deref()).await?;

        let outcome = mailer.send(mail, row.deferrals, self.host.now_ms()).await;
        let verdict = outcome.err().map(|failure| failure.verdict);

        // A mail that may have arrived keeps its code.
        match (verdict, secret.map(hash), &row.letter) {
            (Some(Verdict::Outage | Verdict::Deferred | Verdict::Refused), Some(code), _) => {
                self.store.take::<Code>(&code).await?;
            }
            (_, Some(code), Letter::SignUp { .. }) => self.replace_signup(&row.to, code, &row.id).await?,
            // Whoever has an account has nothing to accept.
            (None, None, Letter::Invitation(invitation)) => self.close_invitation(invitation).await?,
            _ => {}
        }
        Ok(verdict)
    }

    async fn defer(&self, row: &Queued) -> Result<()> {
        let pause_ms = DEFERRAL_MS.saturating_mul(2_u64.saturating_pow(row.deferrals));
        let due_at = Time(self.host.now_ms() + pause_ms.min(DEFERRAL_MS_MAX));
        let defer = |row: Queued| Queued { deferrals: row.deferrals + 1, due_at, ..row };
        self.store.change(&row.id, |row: Option<Queued>| Ok((row.map(defer), ()))).await
    }
}
