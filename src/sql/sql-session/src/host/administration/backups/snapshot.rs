//! Writing one snapshot of a database into a dump.

use std::path::Path;
use std::sync::Arc;

use photondb_archive::{ArchiveWriter, TableDescription, TableSpool};
use photondb_catalog::{AUTH_DATABASE, Table, is_temporary_database};
use photondb_datum::Datum;
use photondb_restore::{Denials, TableName, plugins};
use photondb_seal::{SealedWriter, private};
use photondb_server::auth::now_ms;
use photondb_sql_schema::{Host, table_error};
use photondb_sql_value::{Error, Result, SqlState};
use photondb_table::{Budget, ReadOp, ReadSnapshot};

use super::directory::{BackupDirectory, DUMP, Manifest, io_error};
use super::{Administrator, Reql, archive_error};
use crate::errors::no_namespace;

pub(super) fn take(
    administrator: &Administrator<'_>,
    name: &str,
    directory: &BackupDirectory,
) -> Result<Manifest> {
    let host = &administrator.definer;
    let names = administrator.names();
    if name == AUTH_DATABASE || is_temporary_database(name) {
        return Err(Error::unsupported("a backup of credentials or temporary tables"));
    }
    let database = names.state.database(name).map_err(|_| no_namespace(name))?;
    let tables: Vec<_> = names.state.tables_of(database.id).collect();
    tables.iter().try_for_each(|table| names.check_readable(table))?;
    let staged = directory.stage()?;

    let ids: Vec<_> = tables.iter().map(|table| table.id).collect();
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
    for label in plugins::used_by(&descriptions) {
        match plugins::source(&mut Reql(host), &label)? {
            Some(source) => archive.add_plugin(&label, &Datum::Object(source)).map_err(archive_error)?,
            None => host.notice(format!("plugin {label} is not included, because it cannot be read")),
        }
    }
    for (table, description) in tables.iter().zip(&descriptions) {
        let documents = read(host, table, snapshot.clone(), staged.path())?;
        manifest.rows.insert(table.name.to_string(), documents.documents());
        manifest.hidden_tables += usize::from(table.holds_deleted_rows());
        archive.add(description, documents).map_err(archive_error)?;
    }
    archive.finish().map_err(archive_error)?.finish().and_then(|file| file.sync_all()).map_err(io_error)?;
    directory.publish(staged, manifest, names.caller.cancel())
}

fn describe(host: &dyn Host, database: &str, tables: &[&Arc<Table>]) -> Result<Vec<TableDescription>> {
    let state = host.state();
    let own = state.database(database).ok().map(|own| own.id);
    for other in state.databases() {
        if matches!(other.kind, photondb_catalog::DatabaseKind::Schema { parent, .. } if Some(parent) == own)
        {
            host.notice(format!(
                "the schema \"{}\" is not included; it needs a backup of its own",
                other.name
            ));
        }
    }
    let server = &mut Reql(host);
    let denials = Denials::read(server)?.unwrap_or_else(|| {
        host.notice("denials are not included, because they cannot be read".to_owned());
        Denials::default()
    });
    let describe = |table: &&Arc<Table>| {
        let described = photondb_restore::describe(server, &TableName::new(database, &table.name), &denials)?;
        described.omissions.into_iter().for_each(|omission| host.notice(omission));
        Ok(described.description)
    };
    tables.iter().map(describe).collect()
}

fn read(host: &dyn Host, table: &Table, snapshot: Option<ReadSnapshot>, folder: &Path) -> Result<TableSpool> {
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
            let document = match document.as_object() {
                Some(fields) => {
                    table.leftovers().iter().fold(fields.clone(), |fields, name| fields.without(name)).into()
                }
                None => document,
            };
            spool.push(&document).map_err(archive_error)?;
        }
    }
    Ok(spool)
}
