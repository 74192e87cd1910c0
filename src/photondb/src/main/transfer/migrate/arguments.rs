//! The command line of `photondb migrate`.

use std::path::PathBuf;

use clap::Args;
use photondb_catalog::ADMIN;
use photondb_client::Options;

use super::difference::Action;
use crate::command_error::CommandError;
use crate::password;
use crate::printable::printable;
use crate::session::Address;
use crate::transfer::destination::Placement;
use crate::transfer::table_choice::{DatabaseOption, TableChoice};
use crate::transfer::tool_arguments::ToolArguments;

pub const EXAMPLES: &str = "\
Examples:
  photondb migrate --from old.example --check
      Report what will differ or cannot be moved, and how much space the copy needs.
  photondb migrate --from old.example --users --follow
      Copy everything to the server on localhost, and apply changes. To switch, stop the writers and press Ctrl-C.
  photondb migrate --from old.example --users --follow --resume
      Continue after the command was interrupted.
  photondb migrate --from old.example --users --verify
      Compare both servers, and name what differs.
  photondb migrate --from new.example --connect old.example --users --follow --delete
      Keep the old server current after the switch, as a way back.
  photondb migrate --from old.example --from-password-file old.txt -i shop --data-dir photondb_data
      Copy one database once, to a directory that no server uses.

Tables are copied with their primary key, indexes, write hook, settings and documents, and are then
compared with their source. Whatever still differs is listed at the end, and the exit code is 1.

RethinkDB does not reveal passwords. With --users, each new user with a password gets another one, which
is printed once, even with --quiet. Users that you create beforehand keep theirs.";

/// Arguments of `photondb migrate`.
#[derive(Debug, Args)]
pub struct MigrateArguments {
    /// Address and driver port of the source, which is RethinkDB or PhotonDB
    #[arg(long, value_name = "HOST:PORT")]
    pub(super) from: Address,

    /// User name at the source
    #[arg(long, value_name = "NAME", default_value = ADMIN)]
    from_user: String,

    /// File with that user's password on its first line; empty by default
    #[arg(long, value_name = "FILE")]
    from_password_file: Option<PathBuf>,

    /// Connect to the source with TLS, and trust the certificates in this PEM file
    #[arg(long, value_name = "FILE")]
    from_tls_cert: Option<PathBuf>,

    /// Client certificate, for a source that requires one
    #[arg(long, value_name = "FILE", requires_all = ["from_tls_cert", "from_tls_client_key"])]
    from_tls_client_cert: Option<PathBuf>,

    /// Private key of that certificate, without a password
    #[arg(long, value_name = "FILE", requires = "from_tls_client_cert")]
    from_tls_client_key: Option<PathBuf>,

    /// Write nothing; report what will differ or cannot be moved, and the space that is needed
    #[arg(long, conflicts_with_all = ["follow", "verify"])]
    pub(super) check: bool,

    /// After the copy, apply changes until Ctrl-C or SIGTERM; then catch up and exit
    #[arg(long, conflicts_with = "verify")]
    pub(super) follow: bool,

    /// Write nothing; compare documents, indexes with their entries, write hooks, settings and permissions
    #[arg(long, conflicts_with = "delete")]
    pub(super) verify: bool,

    /// Migrate only this database or table; may be repeated
    #[arg(short, long, value_name = "DB|DB.TABLE")]
    import: Vec<TableChoice>,

    #[command(flatten)]
    db: DatabaseOption,

    /// Continue an earlier run: complete the tables that exist. With --follow, also repeat the
    /// source's deletions in the tables that `migrate` has created
    #[arg(long)]
    resume: bool,

    /// Write to existing tables, and replace documents with the same key
    #[arg(long, conflicts_with = "resume")]
    force: bool,

    /// Like --force, and delete the documents, indexes, copied tables and, with --users, the users
    /// that the source does not have
    #[arg(long)]
    pub(super) delete: bool,

    /// Do not create or compare secondary indexes
    #[arg(long)]
    pub(super) no_secondary_indexes: bool,

    /// Also migrate users and their permissions
    #[arg(long)]
    pub(super) users: bool,

    /// Maximum number of inserts at the same time
    #[arg(long, value_name = "NUM", default_value_t = 8, value_parser = clap::value_parser!(u16).range(1..))]
    pub(super) clients: u16,

    #[command(flatten)]
    pub(super) placement: Placement,

    #[command(flatten)]
    pub(super) tool: ToolArguments,
}

impl MigrateArguments {
    /// How to connect to the source.
    pub(super) fn source_options(&self) -> Result<Options, CommandError> {
        let password = self.from_password_file.as_deref().map(password::from_file).transpose()?;
        let mut options = Options::new(&self.from.host, self.from.port)
            .with_user(&self.from_user, password.unwrap_or_default());
        options.trusted_certificates.clone_from(&self.from_tls_cert);
        if let (Some(certificate), Some(key)) = (&self.from_tls_client_cert, &self.from_tls_client_key) {
            options = options.with_client_certificate(certificate, key);
        }
        Ok(options)
    }

    /// The chosen databases and tables. Without any, all are chosen.
    pub(super) fn choices(&self) -> Result<Vec<TableChoice>, CommandError> {
        self.db.choices(&self.import)
    }

    /// Whether the destination may already have a copy.
    pub(super) fn expects_copy(&self) -> bool {
        self.resume || self.force || self.delete || self.verify
    }

    /// What the run may do to things that the destination had before.
    pub(super) fn action(&self) -> Action {
        if self.verify {
            Action::Compare
        } else if self.delete {
            Action::Mirror
        } else {
            Action::Write
        }
    }

    /// Prints a line on the standard error, unless the command is quiet.
    pub(super) fn note(&self, text: &str) {
        if !self.tool.quiet {
            eprintln!("{}", printable(text));
        }
    }
}
