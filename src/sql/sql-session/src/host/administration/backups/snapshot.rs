//! Writing one snapshot of a database into a dump.

use std::fs::File;
use std::path::Path;
use std::sync::Arc;

use photondb_archive::{ArchiveWriter, TableDescription, TableSpool};
use photondb_base::IdentifierFormat;
use photondb_catalog::{AUTH_DATABASE, State, Table, is_temporary_database};
use photondb_datum::{Datum, Text};
use photondb_server::auth::now_ms;
use photondb_sql_schema::{Host, Sequence, table_error};
use photondb_sql_value::{Error, FixedEnvironment, Kind, Result, SqlState, Type, Value, stored, to_text};
use photondb_table::{Budget, ReadOp, ReadSnapshot, ScalarType};

use super::directory::{BackupDirectory, DUMP, Manifest, io_error};
use super::{Administrator, CONFIG, IDENTITIES, archive_error, call};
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
    host.commit_open_work()?;
    let snapshot =
        tables.first().map(|table| host.shards().snapshot(table.id)).transpose().map_err(table_error)?;
    // After the snapshot, so that identities continue beyond its rows.
    let descriptions: Vec<_> =
        tables.iter().map(|table| describe(host, &names.state, table)).collect::<Result<_>>()?;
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
    let file = File::create_new(staged.path().join(DUMP)).map_err(io_error)?;
    let mut archive = ArchiveWriter::new(file, "photondb_dump", manifest.created_at_ms / 1000);
    for (table, description) in tables.iter().zip(&descriptions) {
        let documents = read(host, table, snapshot.clone(), staged.path())?;
        manifest.rows.insert(table.name.to_string(), documents.documents());
        manifest.hidden_tables += usize::from(table.holds_deleted_rows());
        archive.add(description, documents).map_err(archive_error)?;
    }
    archive.finish().map_err(archive_error)?.sync_all().map_err(io_error)?;
    directory.publish(staged, manifest, names.caller.cancel())
}

fn describe(host: &dyn Host, state: &State, table: &Table) -> Result<TableDescription> {
    let ask = |method: &str| {
        let names = [state.database_name(table), table.name.clone()].map(Datum::String);
        call(host, &format!("(db, table) => r.db(db).table(table).{method}()"), names)
    };
    let info = ask("info")?.as_object().cloned().unwrap_or_default();
    let info = info.with(IDENTITIES.into(), Sequence::save_all(table, host.catalog())?);
    let info = Datum::Object(info.with(CONFIG.into(), state.describe_table(table, IdentifierFormat::Name)));
    TableDescription::new(&info, ask("indexStatus")?, ask("getWriteHook")?).map_err(archive_error)
}

fn read(host: &dyn Host, table: &Table, snapshot: Option<ReadSnapshot>, folder: &Path) -> Result<TableSpool> {
    let columns = table.declarations().columns.iter();
    let times: Vec<&Text> = columns
        .filter(|column| matches!(column.column_type.scalar, ScalarType::Timestamp | ScalarType::TimestampTz))
        .map(|column| &column.name)
        .collect();
    let mut spool = TableSpool::new(folder).map_err(archive_error)?;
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
            spool.push(&with_exact_times(document, table, &times)).map_err(archive_error)?;
        }
    }
    Ok(spool)
}

/// Gives a document the form that [`photondb_exec::ExactTimes`] describes.
fn with_exact_times(document: Datum, table: &Table, times: &[&Text]) -> Datum {
    let Some(object) = document.as_object().filter(|_| !times.is_empty()) else { return document };
    let mut fields = object.clone().into_builder();
    for name in times {
        if let Some(value) = object.get(name) {
            fields.insert((*name).clone(), exact_time(value));
        }
        if table.declarations().key_columns.contains(name) {
            fields.remove(&table.primary_key);
        }
    }
    Datum::Object(fields.build())
}

fn exact_time(value: Datum) -> Datum {
    if let Datum::Array(items) = &value {
        return Datum::array(items.iter().map(exact_time));
    }
    let ty = Type::new(Kind::Timestamp);
    let time =
        stored::from_datum(&value, ty).filter(|time| matches!(time, Value::Timestamp(us) if us % 1000 != 0));
    let text = time.and_then(|time| to_text(&time, ty, &FixedEnvironment::default()).ok());
    text.map_or(value, |text| Datum::from(text.replace(' ', "T") + "Z"))
}
