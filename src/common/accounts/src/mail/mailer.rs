//! Where the mails of a server go, and how that has gone so far.

use std::collections::VecDeque;
use std::time::Duration;

use lettre::message::Mailbox;
use parking_lot::Mutex;
use serde::Serialize;
use tokio::sync::Notify;
use tokio::time::timeout;

use super::conversation::{Failure, Verdict};
use super::letters::Mail;
use super::queue::check_recipient;
use super::smtp::{MailerError, Smtp};
use super::wording::MailText;
use crate::rows::Time;

/// Number of mails that are kept for the admin interface.
const KEPT_MAX: usize = 200;
/// After so many different mails in a row were refused or deferred, the cause is probably our sender and not the recipients.
const REFUSALS_REPORTED_MIN: u32 = 3;
/// Time limit for a test mail, for which somebody waits.
const TEST_TIMEOUT: Duration = Duration::from_secs(30);
/// The sender of mails that are only kept.
const DEVELOPMENT_SENDER: &str = "no-reply@localhost";

/// Sends mails to a mail server, keeps them for a developer, or both.
pub struct Mailer {
    from: Mailbox,
    smtp: Option<Smtp>,
    keeps_mails: bool,
    state: Mutex<State>,
    queued: Notify,
}

#[derive(Default)]
struct State {
    sent: u64,
    refused: u64,
    failed_attempts: u64,
    refusals_in_a_row: u32,
    /// Whether the last attempt has found an outage.
    is_down: bool,
    /// Of the last attempt.
    error: Option<String>,
    /// Newest first.
    kept: VecDeque<KeptMail>,
}

/// A mail as the admin interface shows it.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct KeptMail {
    /// The address of the recipient.
    pub to: String,
    /// The subject.
    pub subject: String,
    /// The body.
    pub text: String,
    /// When it was sent, in ISO 8601.
    pub sent_at: String,
}

/// What has become of mails since the server started.
#[derive(Clone, Debug, Default, Serialize)]
#[non_exhaustive]
pub struct MailStatus {
    /// `smtp`, `dev` if mails are only kept, or `off`.
    pub mode: &'static str,
    /// The sender.
    pub from: Option<String>,
    /// Number of mails in the queue.
    pub waiting: usize,
    /// Number of mails that were accepted.
    pub sent: u64,
    /// Number of mails that were refused for good.
    pub refused: u64,
    /// Number of attempts after which the mail stayed in the queue.
    pub failed_attempts: u64,
    /// Why the last attempt has failed.
    pub error: Option<String>,
    /// The last mails of a server for development, newest first. They contain valid codes.
    pub items: Vec<KeptMail>,
}

impl Mailer {
    /// A mailer for the server at a URL, if there is one. Connects only when there is a mail.
    pub fn new(url: Option<&str>, from: Option<&str>, keeps_mails: bool) -> Result<Self, MailerError> {
        let from = from.or(url.is_none().then_some(DEVELOPMENT_SENDER)).ok_or(MailerError::Sender)?;
        let from: Mailbox =
            from.parse().ok().filter(|_| !from.contains(char::is_control)).ok_or(MailerError::Sender)?;
        let smtp = url.map(|url| Smtp::new(url, &from).ok_or(MailerError::Url)).transpose()?;
        Ok(Self { from, smtp, keeps_mails, state: Mutex::default(), queued: Notify::new() })
    }

    /// Sends a mail once, without the queue. The error is the reason why it was not accepted.
    pub async fn send_test(&self, to: &str) -> Result<(), String> {
        self.smtp.as_ref().ok_or("there is no mail server")?;
        self.send_by_hand(&Mail { to: to.to_owned(), content: MailText::test() }).await
    }

    /// Sends a mail of the application once. The error is the reason why it was not accepted.
    pub async fn send_text(&self, to: String, content: MailText, now_ms: u64) -> Result<(), String> {
        if check_recipient(&to).is_err() || content.subject.contains(char::is_control) {
            return Err("a mail needs one address, and a subject of one line".to_owned());
        }

        let mail = Mail { to, content };
        self.hand_over(&mail).await.map_err(|failure| failure.reason)?;
        self.keep(mail, now_ms);
        Ok(())
    }

    /// Changes no counter, because the caller learns the outcome.
    pub(super) async fn send_by_hand(&self, mail: &Mail) -> Result<(), String> {
        match timeout(TEST_TIMEOUT, self.hand_over(mail)).await {
            Ok(outcome) => outcome.map_err(|failure| failure.reason),
            Err(_) => Err(format!("no answer in {} seconds", TEST_TIMEOUT.as_secs())),
        }
    }

    /// The counters and kept mails of this server. It does not know how many wait.
    pub fn status(&self) -> MailStatus {
        let state = self.state.lock();
        MailStatus {
            mode: if self.smtp.is_some() { "smtp" } else { "dev" },
            from: Some(self.from.to_string()),
            waiting: 0,
            sent: state.sent,
            refused: state.refused,
            failed_attempts: state.failed_attempts,
            error: state.error.clone(),
            items: state.kept.iter().cloned().collect(),
        }
    }

    /// The reason, if an operator should know that mails do not get through.
    pub fn problem(&self) -> Option<String> {
        let state = self.state.lock();
        state.error.clone().filter(|_| state.is_down || state.refusals_in_a_row >= REFUSALS_REPORTED_MIN)
    }

    /// Records that no mail waits for this server, because they have expired or another server leads.
    pub fn note_idle(&self) {
        let mut state = self.state.lock();
        if std::mem::take(&mut state.is_down) {
            state.error = None;
        }
    }

    /// Waits until a request at this server has queued a mail.
    pub async fn until_queued(&self) {
        self.queued.notified().await;
    }

    pub(super) fn note_queued(&self) {
        self.queued.notify_one();
    }

    /// The name of the sender, by which mails call the application.
    pub(super) fn application(&self) -> Option<&str> {
        self.from.name.as_deref()
    }

    /// Sends a mail of the queue, which has been deferred so often, and counts the outcome.
    pub(super) async fn send(&self, mail: Mail, deferrals: u32, now_ms: u64) -> Result<(), Failure> {
        let Err(failure) = self.hand_over(&mail).await else {
            self.keep(mail, now_ms);
            let mut state = self.state.lock();
            state.sent += 1;
            state.refusals_in_a_row = 0;
            state.is_down = false;
            state.error = None;
            return Ok(());
        };

        let Failure { verdict, reason } = &failure;
        let mut state = self.state.lock();
        state.error = Some(reason.clone());
        state.is_down = *verdict == Verdict::Outage;
        if deferrals == 0 && !state.is_down {
            state.refusals_in_a_row = state.refusals_in_a_row.saturating_add(1);
        }

        let domain = mail.to.rsplit('@').next().unwrap_or_default();
        if *verdict == Verdict::Refused {
            tracing::warn!(reason, domain, "the mail server has refused a mail, which is dropped");
            state.refused += 1;
        } else {
            tracing::warn!(
                reason,
                domain,
                "the mail server has not accepted a mail, which will be sent again"
            );
            state.failed_attempts += 1;
        }
        Err(failure)
    }

    /// Keeps a mail for the admin interface, if this is a server for development.
    pub(super) fn keep(&self, mail: Mail, now_ms: u64) {
        if self.keeps_mails {
            let Mail { to, content: MailText { subject, text } } = mail;
            let mut state = self.state.lock();
            state.kept.push_front(KeptMail { to, subject, text, sent_at: Time(now_ms).to_iso8601() });
            state.kept.truncate(KEPT_MAX);
        }
    }

    async fn hand_over(&self, mail: &Mail) -> Result<(), Failure> {
        match &self.smtp {
            Some(smtp) => smtp.send(&self.from, mail).await,
            None => Ok(()),
        }
    }
}
