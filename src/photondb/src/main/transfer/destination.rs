//! A session as the destination of a restore, an import or a migration.

use clap::Args;
use photondb_client::Term;
use photondb_datum::Datum;
use photondb_restore::{
    Cause, Destination, Load, Namesakes, Report, RestoreOptions, Server, Severity, TableName, Target,
};

use crate::command_error::CommandError;
use crate::progress::Progress;
use crate::session::Session;
use crate::transfer::access::Access;

/// The tables whose documents could not be written, each with the reason.
pub type Incomplete = Vec<(TableName, String)>;

/// Options for creating tables.
#[derive(Debug, Args)]
pub struct Placement {
    /// Number of shards of created tables
    #[arg(long, value_name = "NUM")]
    shards: Option<u32>,

    /// Number of replicas of created tables
    #[arg(long, value_name = "NUM")]
    pub replicas: Option<u32>,
}

impl Placement {
    /// The options of a restore with this placement.
    pub fn options(&self, omits_indexes: bool) -> RestoreOptions {
        RestoreOptions {
            shards: self.shards,
            replicas: self.replicas,
            omits_indexes,
            ..RestoreOptions::default()
        }
    }
}

/// The option of commands that write rows with owners.
#[derive(Debug, Args)]
pub struct NamesakeOption {
    /// Give rows, keys and functions to users who have the names of their owners, but may be other persons
    #[arg(long)]
    allow_namesakes: bool,
}

impl NamesakeOption {
    /// What it means for a restore.
    pub fn policy(&self) -> Namesakes {
        if self.allow_namesakes { Namesakes::Allowed } else { Namesakes::Refused("--allow-namesakes") }
    }
}

impl Server for Session {
    type Error = CommandError;

    fn run(&mut self, term: &Term) -> Result<Datum, CommandError> {
        Self::run(self, term)
    }

    fn cause(error: &CommandError) -> Cause {
        match error.query() {
            Some(query) => Cause::of_query(query.kind, error.reason()),
            None if matches!(error, CommandError::Refused(_) | CommandError::Document { .. }) => Cause::Other,
            None => Cause::Fatal,
        }
    }

    fn refusal(message: String) -> CommandError {
        CommandError::Refused(message)
    }
}

struct Loading<'a, F> {
    session: &'a mut Session,
    progress: &'a Progress,
    load: F,
    access: Option<Access>,
    failures: Vec<String>,
}

impl<F> Server for Loading<'_, F> {
    type Error = CommandError;

    fn run(&mut self, term: &Term) -> Result<Datum, CommandError> {
        self.session.run(term)
    }

    fn cause(error: &CommandError) -> Cause {
        Session::cause(error)
    }

    fn refusal(message: String) -> CommandError {
        CommandError::Refused(message)
    }
}

impl<F: FnMut(&mut Session, &[Load<'_>]) -> Result<Incomplete, CommandError>> Destination for Loading<'_, F> {
    fn load(&mut self, tables: &[Load<'_>]) -> Result<Incomplete, CommandError> {
        (self.load)(self.session, tables)
    }

    fn created_databases(&mut self, names: &[String]) -> Result<(), CommandError> {
        self.access.as_mut().map_or(Ok(()), |access| access.grant_on_databases(self.session, names))
    }

    /// The tables are still marked, so a repeated restore sets the grants that an interrupted one has not.
    fn publish(&mut self, targets: &[Target]) -> Result<(), CommandError> {
        if let Some(access) = self.access.take() {
            self.failures = access.finish(self.session, targets)?;
        }
        Ok(())
    }

    fn announce(&mut self, step: &str) {
        self.progress.set_message(step);
    }
}

/// What a restore has achieved.
pub struct Restored {
    /// Number of indexes.
    pub indexes: u64,
    /// What the server has refused.
    pub failures: Vec<String>,
}

impl Restored {
    /// Returns the number of indexes, or an error with all failures.
    pub fn into_result(self) -> Result<u64, CommandError> {
        if self.failures.is_empty() {
            Ok(self.indexes)
        } else {
            Err(CommandError::Refused(self.failures.join("\n")))
        }
    }
}

/// Restores tables whose documents `load` writes, with the grants of `access`, and prints notes and warnings.
pub fn restore(
    session: &mut Session,
    targets: &mut [Target],
    options: &RestoreOptions,
    access: Option<Access>,
    progress: &Progress,
    load: impl FnMut(&mut Session, &[Load<'_>]) -> Result<Incomplete, CommandError>,
) -> Result<Restored, CommandError> {
    let mut loading = Loading { session, progress, load, access, failures: Vec::new() };
    let Report { indexes, remarks, .. } = photondb_restore::restore(&mut loading, targets, options)?;
    let mut failures = loading.failures;
    for remark in remarks {
        match remark.severity {
            Severity::Note => progress.note(&format!("note: {remark}")),
            Severity::Warning => progress.warn(&format!("warning: {remark}")),
            Severity::Failure => failures.push(remark.text),
        }
    }
    Ok(Restored { indexes, failures })
}
