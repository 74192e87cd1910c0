//! The steps of a conversation with the mail server: how long each may take, and what its failure means.

use std::time::Duration;

use lettre::transport::smtp::Error;
use lettre::transport::smtp::response::{Response, Severity};
use tokio::time::timeout;

/// Maximum length of a server's reply in reports, in characters.
const REASON_CHARACTERS_MAX: usize = 300;

/// Why a mail was not accepted.
#[derive(Debug)]
pub(super) struct Failure {
    pub verdict: Verdict,
    pub reason: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Verdict {
    /// No mail can be sent now.
    Outage,
    /// This one is to be sent later.
    Deferred,
    /// The server has got the text, and has not answered. So the mail may arrive.
    Unconfirmed,
    /// This one will never be accepted.
    Refused,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Step {
    /// Includes connecting and `EHLO`.
    Greeting,
    StartTls,
    Login,
    Sender,
    /// `MAIL FROM` with parameters that only this recipient needs.
    InternationalSender,
    Recipient,
    Data,
    /// The text of the mail, and the reply to its end.
    Text,
}

impl Step {
    /// Does this step within its time limit.
    pub(super) async fn run<T>(self, work: impl Future<Output = Result<T, Error>>) -> Result<T, Failure> {
        match timeout(self.time_limit(), work).await {
            Ok(Ok(result)) => Ok(result),
            Ok(Err(error)) => Err(self.failure(error.status().map(u16::from), &error.to_string())),
            Err(_) => {
                Err(self.failure(None, &format!("no answer in {} seconds", self.time_limit().as_secs())))
            }
        }
    }

    /// The same for a command, whose reply must be the right one of the two positive kinds.
    pub(super) async fn command(
        self,
        work: impl Future<Output = Result<Response, Error>>,
    ) -> Result<(), Failure> {
        let code = self.run(work).await?.code();
        let expected =
            if self == Self::Data { Severity::PositiveIntermediate } else { Severity::PositiveCompletion };
        if code.severity != expected {
            return Err(self.failure(None, &format!("unexpected reply {code}")));
        }
        Ok(())
    }

    /// RFC 5321, 4.5.3.2. Giving up sooner on the text would cause duplicates.
    fn time_limit(self) -> Duration {
        Duration::from_mins(match self {
            Self::Data => 2,
            Self::Text => 10,
            _ => 5,
        })
    }

    fn name(self) -> &'static str {
        match self {
            Self::Greeting => "the greeting",
            Self::StartTls => "STARTTLS",
            Self::Login => "AUTH",
            Self::Sender | Self::InternationalSender => "MAIL FROM",
            Self::Recipient => "RCPT TO",
            Self::Data => "DATA",
            Self::Text => "the end of the text",
        }
    }

    fn failure(self, code: Option<u16>, reply: &str) -> Failure {
        let verdict = match (self, code) {
            // The server knows nothing of this mail yet.
            (Self::Greeting | Self::StartTls | Self::Login | Self::Sender, _) => Verdict::Outage,
            (Self::Text, None) => Verdict::Unconfirmed,
            (Self::Recipient | Self::Data | Self::Text, Some(code @ 500..))
                if !self.blames_setup(code, reply) =>
            {
                Verdict::Refused
            }
            (Self::InternationalSender | Self::Recipient | Self::Data | Self::Text, _) => Verdict::Deferred,
        };
        Failure { verdict, reason: format!("{} (at {})", without_addresses(reply), self.name()) }
    }

    /// Whether a permanent refusal may concern our login, sender or quota, which an operator can mend. Postfix holds back its
    /// objections to the client, the greeting and the sender until `RCPT TO`.
    fn blames_setup(self, code: u16, reply: &str) -> bool {
        match (code, enhanced_status(reply)) {
            // The protocol, the whole host (RFC 7504), or the login (RFC 4954).
            (502..=504 | 521 | 530 | 534 | 535 | 538, _) => true,
            // The sender's address, a system that is full or closed, or congestion.
            (_, Some((1, 0 | 7 | 8) | (3, 1 | 2 | 5) | (4, 5))) => true,
            // A policy. After the text, it concerns the content.
            (_, Some((7, _))) => self != Self::Text,
            // RFC 5321, 4.5.3.1.10: this is to be read as 452.
            (552, _) => self == Self::Recipient,
            _ => false,
        }
    }
}

/// The subject and the detail of a reply's status `5.SUBJECT.DETAIL` (RFC 3463).
fn enhanced_status(reply: &str) -> Option<(u16, u16)> {
    reply.split_whitespace().find_map(|word| {
        let (subject, detail) = word.strip_prefix("5.")?.split_once('.')?;
        subject.parse().ok().zip(detail.parse().ok())
    })
}

/// Replies often repeat the recipient, who belongs in no log.
fn without_addresses(reply: &str) -> String {
    let words = reply.split_whitespace().map(|word| if word.contains('@') { "(address)" } else { word });
    let text = words.collect::<Vec<_>>().join(" ");
    text.chars().filter(|character| !character.is_control()).take(REASON_CHARACTERS_MAX).collect()
}
