//! The client of the mail server.

use std::net::IpAddr;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use lettre::message::header::{ContentType, HeaderName, HeaderValue};
use lettre::message::{Mailbox, SinglePart};
use lettre::transport::smtp::authentication::{Credentials, DEFAULT_MECHANISMS};
use lettre::transport::smtp::client::{AsyncSmtpConnection, Tls, TlsParameters};
use lettre::transport::smtp::extension::{ClientId, Extension, MailBodyParameter, MailParameter};
use lettre::transport::smtp::{SMTP_PORT, SUBMISSION_PORT, SUBMISSIONS_PORT, commands};
use lettre::{Address, Message};
use percent_encoding::percent_decode_str;
use thiserror::Error;
use tokio::time::timeout;
use unicode_normalization::UnicodeNormalization;
use url::Url;
use uuid::Uuid;

use super::conversation::{Failure, Step, Verdict};
use super::letters::Mail;

/// Time limit for opening a TCP connection.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(30);
/// Time limit for `QUIT`, whose answer changes nothing.
const QUIT_TIMEOUT: Duration = Duration::from_secs(1);
/// So many characters fit into an encoded word of a header's first line, even with four bytes each.
const ENCODED_WORD_CHARACTERS: usize = 9;

/// Why the settings for mail cannot be used. No text quotes the URL, which may contain a password.
#[derive(Debug, Error, PartialEq, Eq)]
#[non_exhaustive]
pub enum MailerError {
    /// The URL is malformed.
    #[error(
        "--smtp-url needs a URL such as smtp://user:password@host:587 or smtps://user:password@host, with %-escapes in the password, and no parameter but tls=required or tls=off"
    )]
    Url,
    /// The sender is malformed.
    #[error("--mail-from needs an address, such as no-reply@example.com or \"Shop <no-reply@example.com>\"")]
    Sender,
}

pub(super) struct Smtp {
    host: String,
    port: u16,
    tls: Tls,
    /// Our name in `EHLO`.
    name: ClientId,
    credentials: Option<Credentials>,
}

impl Smtp {
    /// `None` if the URL is malformed.
    pub(super) fn new(url: &str, from: &Mailbox) -> Option<Self> {
        let url = Url::parse(url).ok().filter(|url| url.fragment().is_none())?;
        let host = url.host_str()?.trim_matches(['[', ']']);

        // Mails contain credentials, so they leave this machine encrypted unless the URL says otherwise.
        let is_local =
            host == "localhost" || host.parse::<IpAddr>().is_ok_and(|address| address.is_loopback());
        let parameters = || TlsParameters::new(host.to_owned()).ok();
        let options = url.query().filter(|query| !query.is_empty());
        let (tls, usual_port) = match (url.scheme(), options) {
            ("smtp", Some("tls=off")) => (Tls::None, SMTP_PORT),
            ("smtp", None) if is_local => (Tls::None, SMTP_PORT),
            ("smtp", None | Some("tls=required")) => (Tls::Required(parameters()?), SUBMISSION_PORT),
            ("smtps", None) => (Tls::Wrapper(parameters()?), SUBMISSIONS_PORT),
            _ => return None,
        };

        // Strict servers refuse the default name, `[127.0.0.1]`.
        let name = match url.path().trim_matches('/') {
            "" if from.email.domain().is_ascii() => ClientId::Domain(from.email.domain().to_owned()),
            "" => ClientId::default(),
            name => ClientId::Domain(name.to_owned()),
        };

        let unescape = |text: &str| percent_decode_str(text).decode_utf8().ok().map(String::from);
        let credentials = match url.password() {
            Some(password) => Some(Credentials::new(unescape(url.username())?, unescape(password)?)),
            None => None,
        };
        Some(Self { host: host.to_owned(), port: url.port().unwrap_or(usual_port), tls, name, credentials })
    }

    /// Hands one mail over, on a connection of its own.
    pub(super) async fn send(&self, from: &Mailbox, mail: &Mail) -> Result<(), Failure> {
        let malformed =
            || Failure { verdict: Verdict::Refused, reason: "the address is malformed".to_owned() };
        let to = recipient(&mail.to).ok_or_else(malformed)?;
        let text = message(from, &to, mail).ok_or_else(malformed)?.formatted();

        let mut connection = self.connect().await?;
        let outcome = transfer(&mut connection, &from.email, to, &text).await;
        drop(timeout(QUIT_TIMEOUT, connection.abort()).await);
        outcome
    }

    async fn connect(&self) -> Result<AsyncSmtpConnection, Failure> {
        let wrapper = match &self.tls {
            Tls::Wrapper(parameters) => Some(parameters.clone()),
            _ => None,
        };
        let address = (self.host.as_str(), self.port);
        let connecting =
            AsyncSmtpConnection::connect_tokio1(address, Some(CONNECT_TIMEOUT), &self.name, wrapper, None);
        let mut connection = Step::Greeting.run(Box::pin(connecting)).await?;

        if let Tls::Required(parameters) = &self.tls {
            Step::StartTls.run(Box::pin(connection.starttls(parameters.clone(), &self.name))).await?;
        }

        if let Some(credentials) = &self.credentials {
            Step::Login.command(connection.auth(DEFAULT_MECHANISMS, credentials)).await?;
        }
        Ok(connection)
    }
}

async fn transfer(
    connection: &mut AsyncSmtpConnection,
    from: &Address,
    to: Address,
    text: &[u8],
) -> Result<(), Failure> {
    let has_international_sender = !from.to_string().is_ascii();
    let has_international_recipient = !to.user().is_ascii();
    let mut parameters = Vec::new();
    if has_international_sender || has_international_recipient {
        if !connection.server_info().supports_feature(Extension::SmtpUtfEight) {
            let verdict = if has_international_sender { Verdict::Outage } else { Verdict::Refused };
            return Err(Failure {
                verdict,
                reason: "an address needs SMTPUTF8, which the server lacks".to_owned(),
            });
        }
        // All else is encoded in seven bits, but these addresses are in the headers as they are.
        parameters = vec![MailParameter::SmtpUtfEight, MailParameter::Body(MailBodyParameter::EightBitMime)];
    }

    let sender = if has_international_recipient { Step::InternationalSender } else { Step::Sender };
    sender.command(connection.command(commands::Mail::new(Some(from.clone()), parameters))).await?;
    Step::Recipient.command(connection.command(commands::Rcpt::new(to, Vec::new()))).await?;
    Step::Data.command(connection.command(commands::Data)).await?;
    Step::Text.command(connection.message(text)).await
}

/// An address as SMTP takes it, with an international domain in its ASCII form. `None` if no mail can be sent to it.
pub(super) fn recipient(email: &str) -> Option<Address> {
    let address: Address = email.nfc().collect::<String>().parse().ok()?;
    if address.domain().is_ascii() {
        return Some(address);
    }
    Address::new(address.user(), url::Host::parse(address.domain()).ok()?.to_string()).ok()
}

fn message(from: &Mailbox, to: &Address, mail: &Mail) -> Option<Message> {
    // RFC 3834: keeps out-of-office replies away.
    let automatic =
        HeaderValue::new(HeaderName::new_from_ascii_str("Auto-Submitted"), "auto-generated".into());
    Message::builder()
        .from(from.clone())
        .to(Mailbox::new(None, to.clone()))
        .raw_header(subject(&mail.content.subject))
        .message_id(Some(format!("<{}@{}>", Uuid::new_v4(), from.email.domain())))
        .raw_header(automatic)
        .singlepart(SinglePart::builder().header(ContentType::TEXT_PLAIN).body(mail.content.text.clone()))
        .ok()
}

fn subject(text: &str) -> HeaderValue {
    let name = HeaderName::new_from_ascii_str("Subject");
    if !text.contains("=?") {
        return HeaderValue::new(name, text.to_owned());
    }

    // Readers would decode what looks like an encoded word (RFC 2047), so it is encoded itself.
    let characters: Vec<char> = text.chars().collect();
    let encode = |word: &[char]| format!("=?utf-8?b?{}?=", STANDARD.encode(String::from_iter(word)));
    let words: Vec<String> = characters.chunks(ENCODED_WORD_CHARACTERS).map(encode).collect();
    HeaderValue::dangerous_new_pre_encoded(name, text.to_owned(), words.join("\r\n "))
}
