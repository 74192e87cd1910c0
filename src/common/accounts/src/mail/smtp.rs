//! The client of the mail server.

use std::net::IpAddr;
use std::time::Duration;

use lettre::message::header::{ContentType, HeaderName, HeaderValue};
use lettre::message::{Mailbox, SinglePart};
use lettre::{Address, AsyncSmtpTransport, AsyncTransport, Message, Tokio1Executor};
use thiserror::Error;
use tokio::time::timeout;
use unicode_normalization::UnicodeNormalization;
use url::Url;
use uuid::Uuid;

use super::letters::Mail;

/// Time limit for connecting and handing over one mail.
const SEND_TIMEOUT: Duration = Duration::from_secs(30);
/// The replies that concern the connection or our login, and so every mail (RFC 5321 and RFC 4954).
const REPLIES_OF_OUTAGES: [u16; 7] = [421, 432, 454, 530, 534, 535, 538];
/// Maximum length of a server's reply in reports, in characters.
const REASON_CHARACTERS_MAX: usize = 300;

/// Why the settings for mail cannot be used. No text quotes the URL, which may contain a password.
#[derive(Debug, Error, PartialEq, Eq)]
#[non_exhaustive]
pub enum MailerError {
    /// The URL is malformed.
    #[error(
        "--smtp-url needs a URL such as smtp://user:password@host:587 or smtps://user:password@host, with %-escapes in the password, and no parameter but tls=required, tls=opportunistic or tls=off"
    )]
    Url,
    /// The sender is malformed.
    #[error("--mail-from needs an address, such as no-reply@example.com or \"Shop <no-reply@example.com>\"")]
    Sender,
}

/// Why a mail was not accepted.
#[derive(Debug)]
pub(super) enum Failure {
    /// No mail can be sent now.
    Outage(String),
    /// The server asks to send this one later.
    Deferred(String),
    /// This one will never be accepted.
    Refused(String),
}

pub(super) struct Smtp(AsyncSmtpTransport<Tokio1Executor>);

impl Smtp {
    pub(super) fn new(url: &str, from: &Mailbox) -> Result<Self, MailerError> {
        let mut url = with_default_tls(url).ok_or(MailerError::Url)?;
        // The path is the name in the greeting, where strict servers refuse the default `[127.0.0.1]`.
        if url.path().len() <= 1 && from.email.domain().is_ascii() {
            url.set_path(from.email.domain());
        }
        let builder =
            AsyncSmtpTransport::<Tokio1Executor>::from_url(url.as_str()).map_err(|_| MailerError::Url)?;
        Ok(Self(builder.timeout(Some(SEND_TIMEOUT)).build()))
    }

    pub(super) async fn send(&self, from: &Mailbox, mail: &Mail) -> Result<(), Failure> {
        let message =
            message(from, mail).ok_or_else(|| Failure::Refused("the address is malformed".into()))?;
        let error = match timeout(SEND_TIMEOUT, self.0.send(message)).await {
            Ok(Ok(_)) => return Ok(()),
            Ok(Err(error)) => error,
            Err(_) => {
                return Err(Failure::Outage(format!("no answer in {} seconds", SEND_TIMEOUT.as_secs())));
            }
        };
        let reason = without_addresses(&error.to_string());
        Err(match error.status().map(u16::from) {
            Some(code) if REPLIES_OF_OUTAGES.contains(&code) => Failure::Outage(reason),
            Some(_) if error.is_transient() => Failure::Deferred(reason),
            Some(_) => Failure::Refused(reason),
            // The server lacks SMTPUTF8.
            None if error.is_client() && !mail.to.is_ascii() => Failure::Refused(reason),
            None => Failure::Outage(reason),
        })
    }
}

/// Mails contain credentials, so they leave this machine encrypted unless the URL says otherwise.
fn with_default_tls(url: &str) -> Option<Url> {
    let mut url = Url::parse(url).ok()?;
    let host = url.host_str()?.trim_matches(['[', ']']);
    let is_local = host == "localhost" || host.parse::<IpAddr>().is_ok_and(|address| address.is_loopback());
    match (url.scheme(), url.query()) {
        ("smtp", Some("tls=off")) => url.set_query(None),
        ("smtp", None) if !is_local => url.set_query(Some("tls=required")),
        ("smtp", _) | ("smtps", None) => {}
        _ => return None,
    }
    Some(url)
}

/// An address as SMTP takes it, with an international domain in its ASCII form. `None` if no mail can be sent to it.
pub(super) fn recipient(email: &str) -> Option<Address> {
    let address: Address = email.nfc().collect::<String>().parse().ok()?;
    if address.domain().is_ascii() {
        return Some(address);
    }
    Address::new(address.user(), url::Host::parse(address.domain()).ok()?.to_string()).ok()
}

fn message(from: &Mailbox, mail: &Mail) -> Option<Message> {
    // RFC 3834: keeps out-of-office replies away.
    let automatic =
        HeaderValue::new(HeaderName::new_from_ascii_str("Auto-Submitted"), "auto-generated".into());
    Message::builder()
        .from(from.clone())
        .to(Mailbox::new(None, recipient(&mail.to)?))
        .subject(mail.subject.as_str())
        .message_id(Some(format!("<{}@{}>", Uuid::new_v4(), from.email.domain())))
        .raw_header(automatic)
        .singlepart(SinglePart::builder().header(ContentType::TEXT_PLAIN).body(mail.text.clone()))
        .ok()
}

/// Replies often repeat the recipient, who belongs in no log.
fn without_addresses(reply: &str) -> String {
    let words = reply.split_whitespace().map(|word| if word.contains('@') { "(address)" } else { word });
    let text = words.collect::<Vec<_>>().join(" ");
    text.chars().filter(|character| !character.is_control()).take(REASON_CHARACTERS_MAX).collect()
}
