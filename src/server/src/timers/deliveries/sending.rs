//! One attempt to send a request: over HTTP as the Standard Webhooks specification says, or as a mail.

use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use hmac::{Hmac, KeyInit, Mac};
use photondb_accounts::MailText;
use photondb_base::SystemRandom;
use photondb_catalog::REQUEST_BODY;
use photondb_datum::{Datum, Text};
use photondb_exec::{FetchBody, FetchMethod, FetchRequest, Fetcher};
use photondb_fetch::HttpFetcher;
use photondb_reql::ReqlError;
use photondb_sql_value::{Kind, Type, Value, stored};
use sha2::Sha256;

use super::destinations::{Destination, MAIL};
use super::request::Request;
use crate::auth::now_ms;
use crate::context::Context;
use crate::database::OpenDatabase;
use crate::timers::statement::CancelOnDrop;

/// Maximum size of an answer.
const ANSWER_BYTES_MAX: usize = 4 << 20;

/// Why an attempt has failed. All who may read the row see that, so it quotes neither the destination nor its answer.
pub(super) struct Refusal {
    pub(super) reason: String,
    /// What only the owner of the function and administrators see instead.
    pub(super) detail: Option<String>,
    /// For how long the receiver wants to be left alone.
    pub(super) pause_seconds: f64,
}

impl Refusal {
    /// The error of a function may quote the answer.
    pub(super) fn of_function(error: String) -> Self {
        let reason = "The answer could not be stored. The page Jobs has the error.".to_owned();
        Self { detail: Some(error), ..reason.into() }
    }
}

impl From<String> for Refusal {
    fn from(reason: String) -> Self {
        Self { reason, detail: None, pause_seconds: 0.0 }
    }
}

impl From<ReqlError> for Refusal {
    fn from(error: ReqlError) -> Self {
        error.message.into()
    }
}

pub(super) struct Sender(Arc<HttpFetcher>);

impl Sender {
    pub(super) fn new() -> Self {
        Self(Arc::new(HttpFetcher::with_limit(Arc::new(SystemRandom::default()), ANSWER_BYTES_MAX)))
    }

    /// Returns the answer.
    pub(super) async fn send(
        &self,
        context: &Context,
        database: &Arc<OpenDatabase>,
        to: &Text,
        request: &Request,
    ) -> Result<String, Refusal> {
        let body = request.body().ok_or_else(|| format!("The row has no `{REQUEST_BODY}`."))?;
        if to.as_str() == MAIL {
            return Ok(send_mail(context, &body).await.map(|()| String::new())?);
        }

        let sources = Arc::clone(&database.sources);
        let name = to.clone();
        let destination = context.workers.run(move || Destination::find(&sources, &name)).await??;
        let body = json_text(&body).ok_or_else(|| format!("The `{REQUEST_BODY}` has no form in JSON."))?;
        let post = signed(destination, &request.id(&body), database.clock.now_seconds() as i64, body);

        // A receiver may take minutes, for which no worker of queries should wait.
        let stop = CancelOnDrop::default();
        let cancel = stop.0.clone();
        let fetcher = Arc::clone(&self.0);
        let response = tokio::task::spawn_blocking(move || fetcher.open(cancel).fetch(&post)).await;
        let response = response.map_err(|_| ReqlError::stopping())?;
        let response = response.map_err(|error| format!("The request has failed: {error}."))?;

        if !(200..300).contains(&response.status) {
            let now = database.clock.now_seconds();
            let pause_seconds =
                response.header("retry-after").and_then(|text| retry_after(text, now)).unwrap_or(0.0);
            return Err(Refusal {
                pause_seconds,
                ..format!("The answer has the status {}.", response.status).into()
            });
        }
        // The request has succeeded, so no byte of its answer may make it fail. SQL's texts cannot have a zero.
        Ok(String::from_utf8_lossy(&response.body).replace('\0', "\u{fffd}"))
    }
}

/// The text that SQL has for a value as `jsonb`. Unlike ReQL's, it has long numbers and times in their usual forms.
fn json_text(body: &Datum) -> Option<String> {
    match stored::from_datum(body, Type::new(Kind::Jsonb))? {
        Value::Jsonb(json) => json.to_text().ok(),
        _ => None,
    }
}

fn signed(destination: Destination, id: &str, timestamp: i64, body: String) -> FetchRequest {
    let own = [
        ("webhook-signature", signature(&destination.key, id, timestamp, &body)),
        ("webhook-id", id.to_owned()),
        ("webhook-timestamp", timestamp.to_string()),
        ("idempotency-key", id.to_owned()),
        ("content-type", "application/json".to_owned()),
    ];
    let headers = own.into_iter().map(|(name, value)| (name.to_owned(), value)).chain(destination.headers);
    FetchRequest {
        method: FetchMethod::Post,
        url: destination.url,
        parameters: Vec::new(),
        headers: headers.map(|(name, value)| (name, Some(value))).collect(),
        body: FetchBody::Bytes(body.into_bytes()),
        credentials: None,
        timeout: destination.timeout,
        attempts: 1,
        redirects: 0,
        verify: true,
    }
}

fn signature(key: &[u8], id: &str, timestamp: i64, body: &str) -> String {
    // HMAC takes a key of any length.
    let Ok(mac) = Hmac::<Sha256>::new_from_slice(key) else { return String::new() };
    let tag = mac.chain_update(format!("{id}.{timestamp}.")).chain_update(body).finalize().into_bytes();
    format!("v1,{}", STANDARD.encode(tag))
}

/// The header has either seconds or a date.
fn retry_after(text: &str, now: f64) -> Option<f64> {
    let date = || jiff::fmt::rfc2822::DateTimeParser::new().parse_timestamp(text.trim()).ok();
    let seconds = text.trim().parse::<u64>().ok().map(|seconds| seconds as f64);
    seconds.or_else(|| Some(date()?.as_second() as f64 - now))
}

async fn send_mail(context: &Context, body: &Datum) -> Result<(), String> {
    let mailer = context
        .process
        .mailer
        .get()
        .ok_or("This server sends no mail. Start it with --smtp-url, or with --dev-mode.")?;
    let field = |name| {
        let text = body.get(name).as_ref().and_then(Datum::as_str).map(str::to_owned);
        text.ok_or_else(|| {
            format!("The `{REQUEST_BODY}` of a mail needs the strings `to`, `subject` and `text`.")
        })
    };
    let content = MailText { subject: field("subject")?, text: field("text")? };
    let sent = mailer.send_text(field("to")?, content, now_ms()).await;
    sent.map_err(|reason| format!("The mail was not accepted: {reason}."))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn retry_after_has_seconds_or_a_date() {
        assert_eq!(retry_after(" 120", 0.0), Some(120.0));
        assert_eq!(retry_after("Thu, 01 Jan 1970 00:01:00 GMT", 15.0), Some(45.0));
        for text in ["", "-1", "1e9", "NaN", "soon"] {
            assert_eq!(retry_after(text, 0.0), None, "{text}");
        }
    }
}
