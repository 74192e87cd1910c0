//! `BACKUP DATABASE`, `RESTORE DATABASE`, `SHOW BACKUP` and `SHOW BACKUPS`.
//!
//! A backup is a directory with a dump of one snapshot, and a manifest with the dump's checksum.

mod directory;
mod restore;
mod snapshot;

use std::fmt;
use std::sync::Arc;

use photondb_archive::ArchiveError;
use photondb_client::Term;
use photondb_datum::Datum;
use photondb_reql::decode_term;
use photondb_restore::{Cause, Identities, Namesakes, Server};
use photondb_server::backups::Backups;
use photondb_sql_exec::Row;
use photondb_sql_plan::BackupStatement;
use photondb_sql_schema::Host;
use photondb_sql_value::Kind::{Int8, Text, Timestamptz};
use photondb_sql_value::{Error, Result, SqlState};

use self::directory::{BackupDirectory, Manifest};
use super::{Administrator, Columns, Report};
use crate::errors::from_reql;
use crate::host::names::Names;
use crate::host::system::{row, timestamp};

pub(super) const COLUMNS: Columns = &[
    ("namespace", Text),
    ("path", Text),
    ("table_count", Int8),
    ("row_count", Int8),
    ("bytes", Int8),
    ("checksum", Text),
    ("created_at", Timestamptz),
    ("node_id", Text),
];

pub(super) fn run(administrator: &Administrator<'_>, statement: &BackupStatement) -> Result<Report> {
    let names = administrator.names();
    let (BackupStatement::Take { path, .. }
    | BackupStatement::Restore { path, .. }
    | BackupStatement::Show(path)) = statement;
    let backups = permitted_backups(names)?;
    let directory = BackupDirectory::resolve(&backups, path)?;
    let (tag, outcome, skipped) = match statement {
        BackupStatement::Take { database, if_exists, .. } => (
            "BACKUP DATABASE",
            snapshot::take(administrator, database, &directory),
            if_exists.then_some(SqlState::INVALID_SCHEMA_NAME),
        ),
        BackupStatement::Restore { database, if_not_exists, pauses_expiry, allows_namesakes, .. } => {
            let namesakes =
                if *allows_namesakes { Namesakes::Allowed } else { Namesakes::Refused("ALLOW NAMESAKES") };
            (
                "RESTORE DATABASE",
                restore::run(
                    administrator,
                    names.any_database(database),
                    &directory,
                    *pauses_expiry,
                    namesakes,
                ),
                if_not_exists.then_some(SqlState::DUPLICATE_DATABASE),
            )
        }
        BackupStatement::Show(_) => ("SHOW", directory.verify(names.caller.cancel()), None),
    };
    match outcome {
        Err(error) if Some(error.state()) == skipped => {
            administrator.definer.notice(format!("{}, skipping", error.message()));
            Ok(Report::done(tag))
        }
        outcome => Ok(Report { tag, rows: vec![summary(outcome?, path, &names.state.server().name)] }),
    }
}

/// Lists the backups of one database or of all, the oldest first. Their checksums are not verified.
pub(super) fn list(administrator: &Administrator<'_>, database: Option<&str>) -> Result<Vec<Row>> {
    let names = administrator.names();
    let backups = permitted_backups(names)?;
    let mut found = Vec::new();
    for directory in BackupDirectory::all(&backups, names.caller.cancel())? {
        match directory.manifest() {
            Ok(manifest) => found.push((manifest, directory.name)),
            Err(error) => administrator.definer.notice(format!("{}, skipping", error.message())),
        }
    }
    found.retain(|(manifest, _)| database.is_none_or(|name| manifest.database == names.any_database(name)));
    found.sort_by_key(|(manifest, _)| manifest.created_at_ms);
    Ok(found
        .into_iter()
        .map(|(manifest, path)| summary(manifest, &path, &names.state.server().name))
        .collect())
}

fn permitted_backups(names: &Names) -> Result<Arc<Backups>> {
    if !names.state.manages_credentials(names.caller.principal()) {
        return Err(Error::new(SqlState::INSUFFICIENT_PRIVILEGE, "permission denied for backups")
            .with_hint("Log in with the password of a user with the role dba or system."));
    }
    let backups = names.leading_database()?.sources.backups.clone();
    backups.ok_or_else(|| Error::unsupported("a backup on a server without a data directory"))
}

fn summary(manifest: Manifest, path: &str, server: &str) -> Row {
    let Manifest { database, created_at_ms, rows, bytes, sha256, .. } = manifest;
    let total = rows.values().copied().fold(0, u64::saturating_add);
    let tables = rows.len().saturating_sub(manifest.hidden_tables);
    row![database, path, tables, total, bytes, sha256, timestamp(created_at_ms), server]
}

/// The users of the server. A `dba` could not read them with ReQL.
fn identities(host: &dyn Host) -> Identities {
    Identities::of_records(host.catalog().state().users().map(|user| user.export()))
}

/// Runs ReQL with the permissions of the principal.
struct Reql<'a>(&'a dyn Host);

/// An error of SQL, as a restore sees it.
struct Failure {
    error: Error,
    cause: Cause,
}

impl Server for Reql<'_> {
    type Error = Failure;

    fn run(&mut self, term: &Term) -> Result<Datum, Failure> {
        let result = decode_term(term.wire().as_bytes()).and_then(|ast| self.0.run_reql(ast));
        result.map_err(|error| Failure {
            cause: Cause::of_query(error.kind, error.reason),
            error: from_reql(error),
        })
    }

    fn cause(failure: &Failure) -> Cause {
        failure.cause
    }

    fn refusal(message: String) -> Failure {
        Failure { error: refusal(&message), cause: Cause::Other }
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.error.detail().unwrap_or(self.error.message()))
    }
}

impl From<Error> for Failure {
    fn from(error: Error) -> Self {
        Self { error, cause: Cause::Fatal }
    }
}

impl From<ArchiveError> for Failure {
    fn from(error: ArchiveError) -> Self {
        archive_error(error).into()
    }
}

impl From<Failure> for Error {
    fn from(failure: Failure) -> Self {
        failure.error
    }
}

/// The message goes into the detail, because it may quote documents, which `system.jobs` must not show.
fn refusal(message: &str) -> Error {
    Error::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, "a table of the backup cannot be restored")
        .with_detail(message)
}

fn archive_error(error: ArchiveError) -> Error {
    Error::new(SqlState::IO_ERROR, error.to_string())
}
