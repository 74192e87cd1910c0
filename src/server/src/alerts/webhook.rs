//! The HTTP request of an alert.

use std::sync::Arc;
use std::time::{Duration, SystemTime};

use photondb_base::{Cancel, SystemRandom};
use photondb_datum::{Datum, json};
use photondb_exec::{FetchBody, FetchMethod, FetchRequest, Fetcher};
use photondb_fetch::HttpFetcher;

use super::format::{AlertFormat, alertmanager};
use super::observation::TrackedIssue;
use super::tracker::{Alert, Event};

const TIMEOUT: Duration = Duration::from_secs(10);
const RESPONSE_BYTES_MAX: usize = 1 << 20;

/// The receiver of alerts. Its URL is a secret, which no message contains.
pub struct Webhook {
    url: String,
    format: AlertFormat,
    fetcher: HttpFetcher,
}

impl Webhook {
    /// `None` unless this is a valid URL that begins with `http://` or `https://`.
    pub fn new(url: &str, format: AlertFormat) -> Option<Self> {
        photondb_fetch::is_web_url(url).then(|| Self {
            url: url.to_owned(),
            format,
            fetcher: HttpFetcher::with_limit(Arc::new(SystemRandom::default()), RESPONSE_BYTES_MAX),
        })
    }

    /// Sends an alert once, and returns whether it was accepted. The error is the reason to send it again. Blocks.
    pub(super) fn post(&self, alert: &Alert) -> Result<bool, String> {
        match self.send(&self.format.body(alert))? {
            200..300 => Ok(true),
            // The receiver will never accept this body, which must not hold up later alerts.
            status @ (400 | 413 | 422) => {
                tracing::error!(status, "the webhook has refused an alert, which is dropped");
                Ok(false)
            }
            status => Err(format!("status {status}")),
        }
    }

    /// Sends an alert with the event `test` once. The error is the reason why it was not accepted. Blocks.
    pub fn post_test(&self) -> Result<(), String> {
        const TEST: &str = "test";
        let description = "This alert was sent by hand, to see whether alerts arrive.";
        let row = Datum::object([
            ("critical", Datum::Bool(false)),
            ("description", Datum::from(description)),
            ("id", Datum::from(TEST)),
            ("info", Datum::object::<&str>([])),
            ("type", Datum::from(TEST)),
        ]);
        let issue = TrackedIssue { row, owner: None };
        let alert =
            Alert { event: Event::Test, issue, server_name: TEST.to_owned(), time: SystemTime::now() };
        self.send_once(&self.format.body(&alert))
    }

    /// Whether the receiver ends an alert that is not repeated.
    pub(super) fn needs_reminders(&self) -> bool {
        self.format == AlertFormat::Alertmanager
    }

    /// Repeats alerts for such a receiver. Blocks.
    pub(super) fn remind(&self, alerts: &[Alert]) -> Result<(), String> {
        self.send_once(&Datum::array(alerts.iter().flat_map(alertmanager).collect::<Vec<_>>()))
    }

    fn send_once(&self, body: &Datum) -> Result<(), String> {
        match self.send(body)? {
            200..300 => Ok(()),
            status => Err(format!("status {status}")),
        }
    }

    /// Returns the status of the response.
    fn send(&self, body: &Datum) -> Result<u16, String> {
        let body = json::to_string(body).map_err(|error| error.to_string())?;
        let request = FetchRequest {
            method: FetchMethod::Post,
            url: self.url.clone(),
            parameters: Vec::new(),
            headers: vec![("Content-Type".to_owned(), Some("application/json".to_owned()))],
            body: FetchBody::Bytes(body.into_bytes()),
            credentials: None,
            timeout: TIMEOUT,
            attempts: 1,
            redirects: 0,
            verify: true,
        };
        let response = self.fetcher.open(Cancel::default()).fetch(&request);
        Ok(response.map_err(|error| error.to_string())?.status)
    }
}
