//! The flags for alerts.

use std::path::PathBuf;
use std::sync::Arc;

use clap::Args;
use photondb_server::alerts::Webhook;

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

    /// Read that URL from a file, which keeps it out of the list of processes
    #[arg(long, value_name = "FILE", env = "PHOTONDB_ALERT_WEBHOOK_FILE")]
    alert_webhook_file: Option<PathBuf>,
}

impl AlertArguments {
    /// The webhook, if there is one. The parser of flags does not check it, because its errors quote the value.
    pub fn webhook(&self) -> Result<Option<Arc<Webhook>>, ServeError> {
        let url = match (&self.alert_webhook, self.alert_webhook_file.as_deref()) {
            (Some(_), Some(_)) => return Err(SecretError::Both { flag: FLAG }.into()),
            (Some(url), None) => Some(url.clone()),
            (None, file) => secret::read(FLAG, None, file)?,
        };
        url.map(|url| Webhook::new(url.trim()).map(Arc::new).ok_or(ServeError::WebhookUrl)).transpose()
    }
}
