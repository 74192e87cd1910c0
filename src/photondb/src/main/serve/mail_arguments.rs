//! The flags for the mails of accounts.

use std::path::PathBuf;
use std::sync::Arc;

use clap::Args;
use photondb_server::auth::Mailer;

use crate::secret::{self, SecretError};
use crate::serve::ServeError;

const FLAG: &str = "--smtp-url";

/// How mails are sent.
#[derive(Debug, Args)]
#[command(next_help_heading = "Mail")]
pub struct MailArguments {
    /// Send the mails of accounts through this server, such as smtp://user:password@host:587; the same for all servers of a cluster
    #[arg(long, value_name = "URL", env = "PHOTONDB_SMTP_URL", hide_env_values = true)]
    smtp_url: Option<String>,

    /// Read the URL of the mail server from a file, which keeps it out of the list of processes
    #[arg(long, value_name = "FILE", env = "PHOTONDB_SMTP_URL_FILE")]
    smtp_url_file: Option<PathBuf>,

    /// The sender of these mails, such as "Shop <no-reply@example.com>"
    #[arg(long, value_name = "ADDRESS", env = "PHOTONDB_MAIL_FROM")]
    mail_from: Option<String>,
}

impl MailArguments {
    /// The mailer, if there is one. The parser of flags does not check the URL, because its errors quote the value.
    pub fn mailer(&self, is_dev_mode: bool) -> Result<Option<Arc<Mailer>>, ServeError> {
        let url = match (&self.smtp_url, self.smtp_url_file.as_deref()) {
            (Some(_), Some(_)) => return Err(SecretError::Both { flag: FLAG }.into()),
            (Some(url), None) => Some(url.clone()),
            (None, file) => secret::read(FLAG, None, file)?,
        };
        if url.is_none() && !is_dev_mode {
            return if self.mail_from.is_some() { Err(ServeError::SenderWithoutServer) } else { Ok(None) };
        }
        let mailer = Mailer::new(url.as_deref().map(str::trim), self.mail_from.as_deref(), is_dev_mode)?;
        Ok(Some(Arc::new(mailer)))
    }
}
