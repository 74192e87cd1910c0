//! `photondb admin`: maintenance of a server's files.

pub mod backup;
pub mod backup_store;
pub mod check;
pub mod cluster;
pub mod create;
pub mod encryption;
pub mod groups;
pub mod index;
pub mod index_rebuild;
pub mod jobs;
pub mod moment;
mod orphans;
pub mod restore_backup;
pub mod schema;
mod search_index;
pub mod stats;
pub mod status;
pub mod top;
pub mod user;
mod violations;

use std::path::Path;
use std::process::ExitCode;
use std::sync::Arc;

use clap::{Args, Subcommand};
use photondb::OpenError;
use photondb_datum::Datum;
use photondb_reql::COMPACT_QUERY_TYPE;
use photondb_seal::KeyRing;
use photondb_storage::{DiskEngine, Engine, OpenOptions, RealDisk, StorageError};

use crate::admin::backup::megabytes;
use crate::command_error::{self, CommandError};
use crate::output::{OutputArguments, number};
use crate::serve::alert_arguments::AlertArguments;
use crate::serve::mail_arguments::MailArguments;
use crate::session::SessionArguments;

pub const EXAMPLES: &str = "\
Examples:
  photondb admin compact
      Return unused space in the data file of a running server to the file system.
  photondb admin compact --data-dir photondb_data
      The same for a directory that no server uses.

A server also does this automatically when there are no writes and enough space is unused. Only the
user `admin` may run this command. Documents can be read and written in the meantime. Space that a
cursor or a backup still reads is not returned.";

/// Arguments of `photondb admin`.
#[derive(Debug, Args)]
pub struct AdminArguments {
    #[command(subcommand)]
    verb: AdminVerb,
    #[command(flatten)]
    output: OutputArguments,
    #[command(flatten)]
    session: SessionArguments,
}

#[derive(Debug, Subcommand)]
enum AdminVerb {
    /// Release unused space in the data file
    Compact,
    /// Post a test alert to a webhook, without a server
    TestAlert(AlertArguments),
    /// Hand a test mail to a mail server, without a server of PhotonDB
    TestMail {
        /// The recipient
        #[arg(value_name = "ADDRESS")]
        recipient: String,

        #[command(flatten)]
        mail: MailArguments,
    },
}

/// Runs the command.
pub fn run(arguments: &AdminArguments) -> ExitCode {
    command_error::run(|| match &arguments.verb {
        AdminVerb::Compact => compact(arguments),
        AdminVerb::TestAlert(alerts) => test_alert(alerts, arguments),
        AdminVerb::TestMail { recipient, mail } => test_mail(recipient, mail, arguments),
    })
}

fn test_alert(alerts: &AlertArguments, arguments: &AdminArguments) -> Result<(), CommandError> {
    let webhook = alerts.webhook().map_err(|error| CommandError::Usage(error.to_string()))?;
    let missing =
        || CommandError::Usage("name the webhook with --alert-webhook or --alert-webhook-file".to_owned());
    let posted = webhook.ok_or_else(missing)?.post_test();
    posted.map_err(|reason| {
        CommandError::Refused(format!("the webhook has not accepted the alert: {reason}"))
    })?;
    arguments.output.report("The webhook has accepted the alert.", &[("accepted", Datum::Bool(true))])
}

fn test_mail(recipient: &str, mail: &MailArguments, arguments: &AdminArguments) -> Result<(), CommandError> {
    let is_dev_mode = false;
    let mailer = mail.mailer(is_dev_mode).map_err(|error| CommandError::Usage(error.to_string()))?;
    let missing =
        || CommandError::Usage("name the mail server with --smtp-url or --smtp-url-file".to_owned());
    let mailer = mailer.ok_or_else(missing)?;

    let runtime = tokio::runtime::Runtime::new().map_err(CommandError::Thread)?;
    let sent = runtime.block_on(mailer.send_test(recipient));
    sent.map_err(|reason| CommandError::Refused(format!("the mail was not accepted: {reason}")))?;
    arguments.output.report("The mail server has accepted the mail.", &[("accepted", Datum::Bool(true))])
}

fn compact(arguments: &AdminArguments) -> Result<(), CommandError> {
    let (before, after) = match &arguments.session.data_dir {
        Some(data) => compact_directory(data, arguments.session.keys.get())?,
        None => {
            let mut connection = arguments.session.connect()?;
            let gain = connection.run_value(format!("[{COMPACT_QUERY_TYPE}]").as_bytes())?;
            let bytes = |name: &str| gain.get(name).as_ref().and_then(Datum::as_number).unwrap_or(0.0) as u64;
            (bytes("data_bytes_before"), bytes("data_bytes_after"))
        }
    };
    let sentence = match before.saturating_sub(after) {
        0 => format!("The data file has {}, with too little unused space for a compaction", megabytes(after)),
        gained => format!("The data file now has {}, {} less", megabytes(after), megabytes(gained)),
    };
    let fields = [("data_bytes_before", number(before)), ("data_bytes_after", number(after))];
    arguments.output.report(&sentence, &fields)
}

/// Compacts the data files of a server and of its groups. Returns their size before and after, in bytes.
fn compact_directory(directory: &Path, keys: Option<&KeyRing>) -> Result<(u64, u64), CommandError> {
    let (mut before, mut after) = compact_engine(directory, keys)?;
    for folder in encryption::engines(directory)?.iter().filter(|folder| *folder != directory) {
        let sizes = compact_engine(folder, keys)?;
        before += sizes.0;
        after += sizes.1;
    }
    Ok((before, after))
}

fn compact_engine(data: &Path, keys: Option<&KeyRing>) -> Result<(u64, u64), CommandError> {
    let fail = |source: StorageError| CommandError::Open {
        directory: data.to_owned(),
        source: OpenError::Storage(source),
    };
    let disk = Arc::new(RealDisk::open_existing(data, keys).map_err(fail)?);
    // Keep the whole log, because the server's own limit is unknown here.
    let options = OpenOptions { log_keep_bytes: u64::MAX, ..OpenOptions::new(disk) };
    let engine = DiskEngine::open(options).map_err(fail)?;
    let before = engine.statistics().data_bytes;
    engine.compact(&|| true).map_err(fail)?;
    let after = engine.statistics().data_bytes;
    engine.close().map_err(fail)?;
    Ok((before, after))
}
