//! Creating a database from a backup. It is filled under another name, and dropped if its rows cannot be loaded.

use std::collections::BTreeMap;
use std::io::Read;
use std::sync::Arc;

use photondb_archive::{Archive, ArchiveError, Documents, TableDescription};
use photondb_base::DatabaseId;
use photondb_catalog::{
    AUTH_DATABASE, FILES_DATABASE, NameKind, Permission, SYSTEM_DATABASE, Scope, check_name,
};
use photondb_client::Term;
use photondb_datum::Datum;
use photondb_restore::{
    Cause, Destination, Identities, JsonTexts, Load, Namesakes, PERMISSIONS, Report, RestoreOptions,
    RowOwners, SavedGrants, Server, Severity, TableName, Target, items, look,
};
use photondb_sql_schema::{Host, catalog_error, notes_in_schema, table_error};
use photondb_sql_value::{Error, Result, SqlState};
use photondb_table::{
    Conflict, ConflictFunction, Durability, ReturnChanges, RowError, Skip, WriteKind, WriteOp,
};

use super::directory::{BackupDirectory, Manifest};
use super::{Administrator, Failure, Reql, archive_error, identities, refusal};
use crate::host::system::SYSTEM_NAMESPACE;

/// Maximum number of documents in one write.
const BATCH_ROWS_MAX: usize = 512;
/// Size from which documents are written.
const BATCH_BYTES_MAX: u64 = 1 << 20;
const RESERVED_NAMES: [&str; 5] =
    [AUTH_DATABASE, FILES_DATABASE, SYSTEM_DATABASE, SYSTEM_NAMESPACE, "information_schema"];

/// A running restore.
struct Restorer<'a> {
    host: &'a dyn Host,
    directory: &'a BackupDirectory,
    manifest: &'a Manifest,
    /// `None` for a backup without tables.
    archive: Option<Archive>,
    name: &'a str,
    /// The database, as long as it has another name.
    staged: Option<DatabaseId>,
}

/// Leaves the documents that clients have changed since an interrupted restore.
struct KeepExisting;

impl ConflictFunction for KeepExisting {
    fn resolve(&self, old: &Datum, _new: &Datum) -> Result<Datum, RowError> {
        Ok(old.clone())
    }
}

pub(super) fn run(
    administrator: &Administrator<'_>,
    name: &str,
    directory: &BackupDirectory,
    pauses_expiry: Option<bool>,
    namesakes: Namesakes,
) -> Result<Manifest> {
    let host = &administrator.definer;
    host.catalog()
        .state()
        .check_access(host.principal(), Permission::Config, Scope::Global)
        .map_err(catalog_error)?;
    let is_continued = has_unfinished_tables(host, name)?;
    if !is_continued {
        check_unused(host, name)?;
    }
    let manifest = directory.verify(administrator.runner.caller.cancel())?;
    let archive = match directory.archive() {
        Err(ArchiveError::NoTables) if manifest.rows.is_empty() => None,
        opened => Some(opened.map_err(|error| directory.damaged(error))?),
    };
    let grants = match &archive {
        Some(archive) => protect_owners(host, archive, &manifest, namesakes)?,
        None => SavedGrants::default(),
    };
    let options = RestoreOptions {
        pauses_expiry,
        grants,
        needs_all_tables: true,
        final_database: Some(name.to_owned()),
        user: Some(host.principal().user().to_string()),
        plugins: archive
            .as_ref()
            .map_or(Ok(Vec::new()), |archive| archive.plugins(|_| true))
            .map_err(archive_error)?,
        ..RestoreOptions::default()
    };
    let mut restorer = Restorer { host, directory, manifest: &manifest, archive, name, staged: None };
    let mut targets = if is_continued { restorer.unfinished_targets()? } else { restorer.stage()? };
    let report = photondb_restore::restore(&mut restorer, &mut targets, &options).inspect_err(|_| {
        // If this server cannot drop it any more, the next restore does.
        drop(
            restorer
                .staged
                .map(|staged| host.catalog().edit_as(host.principal()).drop_database_by_id(staged)),
        );
    })?;
    conclude(host, name, report)?;
    Ok(Manifest { database: name.to_owned(), ..manifest })
}

/// Returns the grants of the backup.
fn protect_owners(
    host: &dyn Host,
    archive: &Archive,
    manifest: &Manifest,
    namesakes: Namesakes,
) -> Result<SavedGrants> {
    let present = identities(host);
    let access = archive.access().map_err(archive_error)?;
    let saved = match &access {
        Some(access) => Identities::saved(Some(access)),
        None => present.as_of(manifest.created_at_ms),
    };

    let mut owners = RowOwners::new(saved.clone(), present.clone(), namesakes);
    owners.add_archive(archive, |_| true).map_err(archive_error)?;
    owners.protect(&mut Reql(host))?.into_iter().for_each(|warning| host.notice(warning));

    let grants = items(access.and_then(|access| access.get(PERMISSIONS)));
    Ok(SavedGrants::new(grants, saved, present, namesakes))
}

/// Fails if the database lacks a setting. It stays, because its rows are complete.
fn conclude(host: &dyn Host, name: &str, report: Report) -> Result<()> {
    let mut failures = Vec::new();
    for remark in report.remarks {
        match remark.severity {
            Severity::Failure => failures.push(remark.text),
            Severity::Note | Severity::Warning => host.notice(remark.text),
        }
    }
    if failures.is_empty() {
        return Ok(());
    }

    let message = format!("database \"{name}\" was restored with its rows, but lacks some definitions");
    Err(Error::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, message).with_detail(failures.join("\n")))
}

/// Whether a restore has given a database its name, and was then interrupted.
fn has_unfinished_tables(host: &dyn Host, name: &str) -> Result<bool> {
    let state = host.catalog().state();
    let Ok(database) = state.database(name) else { return Ok(false) };
    for table in state.tables_of(database.id).filter(|table| !table.data.is_null()) {
        if photondb_restore::is_unfinished(&mut Reql(host), &TableName::new(name, &table.name))? {
            return Ok(true);
        }
    }
    Ok(false)
}

fn check_unused(host: &dyn Host, name: &str) -> Result<()> {
    if host.catalog().state().database(name).is_ok() {
        return Err(exists_already(name));
    }
    if RESERVED_NAMES.contains(&name) || name.starts_with("pg_") {
        return Err(Error::new(SqlState::RESERVED_NAME, format!("the name \"{name}\" is reserved")));
    }
    check_name(NameKind::Database, name).map_err(catalog_error)
}

fn exists_already(name: &str) -> Error {
    Error::new(SqlState::DUPLICATE_DATABASE, format!("database \"{name}\" already exists"))
        .with_hint("Restoring never overwrites. Choose another name, or drop the database first.")
}

/// The name of a database while it is filled. No user chooses one that contains its own id.
fn staging_name(name: &str, id: DatabaseId) -> String {
    format!("{name}-restoring-{:08x}", id.0 as u32)
}

impl Restorer<'_> {
    /// The tables of the backup in a database. Their views read the copies.
    fn targets(&self, database: &str) -> Result<Vec<Target>> {
        let target = |saved: &TableDescription| {
            let notes = saved.field("sql").map(|notes| notes_in_schema(notes, &saved.database, self.name));
            let saved =
                notes.transpose()?.into_iter().fold(saved.clone(), |saved, notes| saved.with("sql", notes));
            Ok(Target::described(TableName::new(database, &saved.table), Some(saved)))
        };
        self.archive
            .iter()
            .flat_map(Archive::tables)
            .filter_map(|table| table.description.as_ref())
            .map(target)
            .collect()
    }

    /// Creates the database under another name, in place of those that interrupted restores have left.
    fn stage(&mut self) -> Result<Vec<Target>> {
        let catalog = self.host.catalog();
        let editor = catalog.edit_as(self.host.principal());
        let id = DatabaseId(catalog.new_table_id().0);
        let name = staging_name(self.name, id);
        let targets = self.targets(&name)?;
        for left in catalog.state().databases().filter(|left| *left.name == *staging_name(self.name, left.id))
        {
            editor.drop_database_by_id(left.id).map(drop).map_err(catalog_error)?;
        }
        editor.create_database_as(id, &name).map(drop).map_err(catalog_error)?;
        self.staged = Some(id);
        Ok(targets)
    }

    /// The tables that an interrupted restore of this backup has not finished.
    fn unfinished_targets(&self) -> Result<Vec<Target>> {
        let mut targets = self.targets(self.name)?;
        look(&mut Reql(self.host), &mut targets)?;
        if !targets.iter().all(|target| target.existed) {
            return Err(exists_already(self.name));
        }
        targets.retain(|target| target.is_unfinished);
        if targets.is_empty() { Err(exists_already(self.name)) } else { Ok(targets) }
    }

    /// Returns the number of documents.
    fn load_table(&self, target: &Target, mut source: Documents<&mut dyn Read>) -> Result<u64> {
        let TableName { database, table } = &target.name;
        let table = self.host.catalog().state().table(database, table).map_err(catalog_error)?.id;
        let texts = target.description.as_ref().and_then(JsonTexts::saved);
        let mut count = 0;
        loop {
            self.host.environment().check_cancelled()?;
            let end = source.bytes_read() + BATCH_BYTES_MAX;
            let mut documents = Vec::new();
            while documents.len() < BATCH_ROWS_MAX
                && source.bytes_read() < end
                && let Some(document) = source.next()
            {
                let document = document.map_err(archive_error)?;
                documents.push(texts.iter().fold(document, |document, texts| texts.attach(document)));
            }
            if documents.is_empty() {
                return Ok(count);
            }
            count += documents.len() as u64;
            let conflict =
                if target.existed { Conflict::Function(Arc::new(KeepExisting)) } else { Conflict::Error };
            let insert = WriteOp {
                table,
                kind: WriteKind::Insert { documents, conflict },
                // The command that finishes the table follows in the same log.
                durability: Some(Durability::Soft),
                return_changes: ReturnChanges::No,
                skip: Skip::HookAndTriggers,
                now_seconds: self.host.environment().statement_time() as f64 / 1e6,
                rules: None,
                revision: None,
                // The table is new, or was left unfinished by a restore of the same backup.
                own_checks: Some(Arc::new(photondb_table::CopiedRows)),
                load: None,
            };
            if let Some(message) = self.host.shards().write(insert).map_err(table_error)?.first_error {
                return Err(refusal(&message));
            }
        }
    }
}

impl Server for Restorer<'_> {
    type Error = Failure;

    fn run(&mut self, term: &Term) -> Result<Datum, Failure> {
        Reql(self.host).run(term)
    }

    fn cause(failure: &Failure) -> Cause {
        failure.cause
    }

    fn refusal(message: String) -> Failure {
        Reql::refusal(message)
    }
}

impl Destination for Restorer<'_> {
    fn load(&mut self, tables: &[Load<'_>]) -> Result<Vec<(TableName, String)>, Failure> {
        let wanted: BTreeMap<_, _> =
            tables.iter().map(|Load { target, .. }| (&target.name.table, *target)).collect();
        let mut counts = BTreeMap::new();
        if let Some(archive) = &self.archive {
            archive.each_with_files(|table, rows| match wanted.contains_key(&table.table) {
                true => photondb_restore::files::load(&mut Reql(self.host), rows.map(|row| Ok(row?))),
                false => Ok(()),
            })?;
            archive.each(|table, documents| {
                let count = match wanted.get(&table.table) {
                    Some(target) => self.load_table(target, documents)?,
                    None => documents.count() as u64,
                };
                counts.insert(table.table.clone(), count);
                Ok::<_, Failure>(())
            })?;
        }
        if counts != self.manifest.rows {
            return Err(self.directory.damaged("its rows differ from the manifest").into());
        }
        Ok(Vec::new())
    }

    fn publish(&mut self, _targets: &[Target]) -> Result<(), Failure> {
        let Some(staged) = self.staged else { return Ok(()) };
        check_unused(self.host, self.name)?;
        self.host
            .catalog()
            .edit_as(self.host.principal())
            .rename_database(staged, self.name)
            .map(drop)
            .map_err(catalog_error)?;
        self.staged = None;
        Ok(())
    }
}
