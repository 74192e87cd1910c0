//! Writing one snapshot of a database into a dump.

use std::collections::HashSet;
use std::path::Path;
use std::sync::Arc;

use photondb_archive::{ArchiveWriter, TableDescription, TableSpool};
use photondb_base::TableId;
use photondb_catalog::{
    AUTH_DATABASE, Database, DatabaseKind, FILES_DATABASE, State, Table, is_temporary_database,
};
use photondb_datum::{Datum, Text};
use photondb_restore::{Denials, IDENTITIES, JsonTexts, PERMISSIONS, TableName, plugins, read_grants};
use photondb_seal::{SealedWriter, private};
use photondb_server::auth::now_ms;
use photondb_sql_schema::{Host, table_error};
use photondb_sql_value::{Error, Result, SqlState};
use photondb_table::{Budget, ReadMode, ReadOp, ReadSnapshot, files};

use super::directory::{BackupDirectory, DUMP, Manifest, io_error};
use super::{Administrator, Reql, archive_error, identities};
use crate::errors::no_namespace;

/// Saves the database that the statement calls `written`.
pub(super) fn take(
    administrator: &Administrator<'_>,
    written: &str,
    directory: &BackupDirectory,
) -> Result<Manifest> {
    let host = &administrator.definer;
    let names = administrator.names();
    let name = names.any_database(written);
    if name == AUTH_DATABASE || is_temporary_database(name) {
        return Err(Error::unsupported("a backup of credentials or temporary tables"));
    }
    if name == FILES_DATABASE {
        return Err(Error::unsupported("a backup of files without their tables"));
    }
    let database = names.state.database(name).map_err(|_| no_namespace(name))?;
    if written.rsplit('.').next() != Some("public") {
        check_has_no_schemas(&names.state, database)?;
    }
    let tables: Vec<_> = names.state.tables_of(database.id).collect();
    tables.iter().try_for_each(|table| names.check_readable(table))?;
    let staged = directory.stage()?;

    let has_files = tables.iter().any(|table| !table.file_indexes.is_empty());
    let store = if has_files { names.state.file_store() } else { None };
    let parts = store.map(|store| store.parts.id);
    let ids: Vec<_> = tables.iter().map(|table| table.id).chain(parts).collect();
    let snapshot = ids
        .split_first()
        .map(|(first, others)| host.shards().delivered_snapshot(*first, others))
        .transpose()
        .map_err(table_error)?;
    // After the snapshot, so that identities continue beyond its rows.
    let descriptions = describe(host, name, &tables)?;
    let definition = |table: &Arc<Table>| (table.id, table.name.clone(), table.declared.clone());
    if !host
        .catalog()
        .state()
        .tables_of(database.id)
        .map(definition)
        .eq(tables.iter().copied().map(definition))
    {
        let message = "the tables were changed while the backup began";
        return Err(Error::new(SqlState::SERIALIZATION_FAILURE, message).with_hint("Run it again."));
    }
    let mut manifest = Manifest { database: name.to_owned(), created_at_ms: now_ms(), ..Manifest::default() };
    let file = private::create_file(&staged.path().join(DUMP)).map_err(io_error)?;
    let file = SealedWriter::new(file, directory.keys.as_ref()).map_err(io_error)?;
    let mut archive = ArchiveWriter::new(file, "photondb_dump", manifest.created_at_ms / 1000);
    let mut grants = read_grants(&mut Reql(host))?;
    grants.retain(|row| row.get("database") == Some(Datum::from(name)));
    let users = identities(host).encode().map(|users| (IDENTITIES, users));
    let access = Datum::object(users.into_iter().chain([(PERMISSIONS, Datum::array(grants))]));
    archive.add_access(&access).map_err(archive_error)?;
    for label in plugins::used_by(&descriptions) {
        match plugins::source(&mut Reql(host), &label)? {
            Some(source) => archive.add_plugin(&label, &Datum::Object(source)).map_err(archive_error)?,
            None => return Err(incomplete(format!("plugin {label} cannot be read"))),
        }
    }
    for (table, description) in tables.iter().zip(descriptions) {
        let texts = JsonTexts::for_table(&description);
        let mut files = FileSpool::new(host, parts, snapshot.as_ref(), staged.path())?;
        let documents = read(host, table, texts.as_ref(), snapshot.clone(), staged.path(), &mut files)?;
        let description = texts.iter().fold(description, |description, texts| texts.announce(description));
        manifest.rows.insert(table.name.to_string(), documents.documents());
        manifest.hidden_tables += usize::from(table.holds_deleted_rows());
        archive.add(&description, documents).map_err(archive_error)?;
        if files.spool.documents() > 0 {
            archive.add_files(&description, files.spool).map_err(archive_error)?;
        }
    }
    archive.finish().map_err(archive_error)?.finish().and_then(|file| file.sync_all()).map_err(io_error)?;
    directory.publish(staged, manifest, names.caller.cancel())
}

/// A backup has the tables of one schema.
fn check_has_no_schemas(state: &State, database: &Database) -> Result<()> {
    let mut schemas = Vec::new();
    for other in state.databases().filter(|other| !is_temporary_database(&other.name)) {
        if let DatabaseKind::Schema { parent, name } = &other.kind
            && *parent == database.id
        {
            schemas.push(format!("\"{name}\""));
        }
    }
    if schemas.is_empty() {
        return Ok(());
    }

    let name = &database.name;
    Err(Error::unsupported("a backup of a database with several schemas")
        .with_detail(format!("Besides public, database \"{name}\" has {}.", schemas.join(", ")))
        .with_hint(format!(
            "photondb dump -e {name} saves all of them. For one schema, name it, as in BACKUP DATABASE public."
        )))
}

fn incomplete(omission: String) -> Error {
    Error::new(SqlState::INSUFFICIENT_PRIVILEGE, "the backup would be incomplete").with_detail(omission)
}

fn describe(host: &dyn Host, database: &str, tables: &[&Arc<Table>]) -> Result<Vec<TableDescription>> {
    let server = &mut Reql(host);
    let denials = Denials::read(server)?
        .ok_or_else(|| incomplete("rethinkdb.permissions cannot be read".to_owned()))?;
    let describe = |table: &&Arc<Table>| {
        let described = photondb_restore::describe(server, &TableName::new(database, &table.name), &denials)?;
        match described.omissions.into_iter().next() {
            Some(omission) => Err(incomplete(omission)),
            None => Ok(described.description),
        }
    };
    tables.iter().map(describe).collect()
}

fn read(
    host: &dyn Host,
    table: &Table,
    texts: Option<&JsonTexts>,
    snapshot: Option<ReadSnapshot>,
    folder: &Path,
    files: &mut FileSpool<'_>,
) -> Result<TableSpool> {
    let mut spool = TableSpool::new(folder).map_err(archive_error)?;
    if table.declarations().is_in_memory() {
        return Ok(spool);
    }

    let mut stream = host.shards().read(ReadOp { snapshot, ..ReadOp::all(table.id) }).map_err(table_error)?;
    let mut documents = Vec::new();
    let mut has_more = true;
    while has_more {
        host.environment().check_cancelled()?;
        has_more = stream.next_batch(Budget::default(), &mut documents).map_err(table_error)?;
        for document in documents.drain(..) {
            files.add_those_of(table, &document)?;
            let document = match document.as_object() {
                Some(fields) => {
                    table.leftovers().iter().fold(fields.clone(), |fields, name| fields.without(name)).into()
                }
                None => document,
            };
            let document = texts.iter().fold(document, |document, texts| texts.detach(document));
            spool.push(&document).map_err(archive_error)?;
        }
    }
    Ok(spool)
}

/// The files that the rows of one table name, in the form that [`photondb_restore::files`] loads.
struct FileSpool<'a> {
    host: &'a dyn Host,
    parts: Option<TableId>,
    snapshot: Option<&'a ReadSnapshot>,
    added: HashSet<Text>,
    spool: TableSpool,
}

impl<'a> FileSpool<'a> {
    fn new(
        host: &'a dyn Host,
        parts: Option<TableId>,
        snapshot: Option<&'a ReadSnapshot>,
        folder: &Path,
    ) -> Result<Self> {
        Ok(Self {
            host,
            parts,
            snapshot,
            added: HashSet::new(),
            spool: TableSpool::new(folder).map_err(archive_error)?,
        })
    }

    fn add_those_of(&mut self, table: &Table, row: &Datum) -> Result<()> {
        for file in table.declarations().file_columns().flat_map(|column| files::named_in(row, &column.name))
        {
            let id = files::id_of(&file);
            if !self.added.insert(id.clone()) {
                continue;
            }

            self.spool.push(&file).map_err(archive_error)?;
            for number in 0..files::size_of(&file).div_ceil(files::PART_BYTES as u64) {
                self.host.environment().check_cancelled()?;
                let key = files::part_key(&id, number as i64);
                let part = self
                    .parts
                    .map(|parts| self.host.shards().get(parts, &key, ReadMode::Single, self.snapshot));
                let part = part.transpose().map_err(table_error)?.flatten();
                let part = part.ok_or_else(|| incomplete(format!("file {id} cannot be read")))?;
                self.spool.push(&part).map_err(archive_error)?;
            }
        }
        Ok(())
    }
}
