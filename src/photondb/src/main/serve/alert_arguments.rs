//! The flags for alerts.

use std::path::PathBuf;
use std::sync::Arc;

use clap::{Args, ValueEnum};
use photondb_server::alerts::{AlertFormat, Webhook};

use crate::secret::{self, SecretError};
use crate::serve::ServeError;

const FLAG: &str = "--alert-webhook";

/// Where issues are posted.
#[derive(Debug, Args)]
#[command(next_help_heading = "Alerts")]
pub struct AlertArguments {
    /// Post JSON to this URL when an entry of `current_issues` begins and ends; the same for all servers of a cluster
    #[arg(long, value_name = "URL", env = "PHOTONDB_ALERT_WEBHOOK", hide_env_values = true)]
    alert_webhook: Option<String>,

    /// Read the URL of the webhook from a file, which keeps it out of the list of processes
    #[arg(long, value_name = "FILE", env = "PHOTONDB_ALERT_WEBHOOK_FILE")]
    alert_webhook_file: Option<PathBuf>,

    /// The format that the receiver of the webhook expects; for pagerduty, end the URL with ?routing_key=KEY
    #[arg(long, value_name = "FORMAT", default_value = "json", env = "PHOTONDB_ALERT_FORMAT")]
    alert_format: FormatName,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum FormatName {
    Json,
    Discord,
    Pagerduty,
    Alertmanager,
}

impl AlertArguments {
    /// The webhook, if there is one. The parser of flags does not check it, because its errors quote the value.
    pub fn webhook(&self) -> Result<Option<Arc<Webhook>>, ServeError> {
        let url = match (&self.alert_webhook, self.alert_webhook_file.as_deref()) {
            (Some(_), Some(_)) => return Err(SecretError::Both { flag: FLAG }.into()),
            (Some(url), None) => Some(url.clone()),
            (None, file) => secret::read(FLAG, None, file)?,
        };
        let Some(url) = url.as_deref().map(str::trim) else { return Ok(None) };

        let (url, format) = match self.alert_format {
            FormatName::Json => (url, AlertFormat::Json),
            FormatName::Discord => (url, AlertFormat::Discord),
            FormatName::Alertmanager => (url, AlertFormat::Alertmanager),
            // The key belongs in the body. As a part of the URL, it is kept secret in the same ways.
            FormatName::Pagerduty => match url.split_once("?routing_key=") {
                Some((url, key)) if !key.is_empty() && !key.contains('&') => {
                    (url, AlertFormat::PagerDuty { routing_key: key.to_owned() })
                }
                _ => return Err(ServeError::RoutingKey),
            },
        };
        Ok(Some(Arc::new(Webhook::new(url, format).ok_or(ServeError::WebhookUrl)?)))
    }
}
