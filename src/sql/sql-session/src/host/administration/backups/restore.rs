//! Creating a database from a backup. It is filled under another name, and dropped if any step fails.

use std::collections::{BTreeMap, BTreeSet};
use std::io::Read;

use photondb_archive::{Archive, ArchiveError, Documents, TableDescription};
use photondb_base::DatabaseId;
use photondb_catalog::{AUTH_DATABASE, NameKind, Permission, SYSTEM_DATABASE, Scope, check_name};
use photondb_datum::Datum;
use photondb_exec::ExactTimes;
use photondb_sql_schema::{Host, Sequence, catalog_error, notes_in_schema, table_error};
use photondb_sql_value::{Error, Result, SqlState};
use photondb_table::{Conflict, Declarations, Durability, ReturnChanges, WriteKind, WriteOp};

use super::directory::{BackupDirectory, Manifest};
use super::{Administrator, CONFIG, IDENTITIES, archive_error, call, refusal};
use crate::host::system::SYSTEM_NAMESPACE;

/// Maximum number of documents in one write.
const BATCH_ROWS_MAX: usize = 512;
/// Size from which documents are written.
const BATCH_BYTES_MAX: u64 = 1 << 20;
const RESERVED_NAMES: [&str; 4] = [AUTH_DATABASE, SYSTEM_DATABASE, SYSTEM_NAMESPACE, "information_schema"];

struct Restorer<'a> {
    host: &'a dyn Host,
    database: DatabaseId,
    /// The current name of the database.
    name: String,
}

/// Lets a visitor of an archive fail with an error of SQL.
struct Failure(Error);

impl From<ArchiveError> for Failure {
    fn from(error: ArchiveError) -> Self {
        Self(archive_error(error))
    }
}

pub(super) fn run(
    administrator: &Administrator<'_>,
    name: &str,
    directory: &BackupDirectory,
) -> Result<Manifest> {
    let host = &administrator.definer;
    host.catalog()
        .state()
        .check_access(host.principal(), Permission::Config, Scope::Global)
        .map_err(catalog_error)?;
    check_unused(host, name)?;
    let manifest = directory.verify(administrator.runner.caller.cancel())?;
    let archive = match Archive::open(&directory.dump()) {
        Err(ArchiveError::NoTables) if manifest.rows.is_empty() => None,
        opened => Some(opened.map_err(|error| directory.damaged(error))?),
    };
    let tables: Vec<_> =
        archive.iter().flat_map(Archive::tables).filter_map(|table| table.description.as_ref()).collect();
    let database = DatabaseId(host.catalog().new_table_id().0);
    let mut restorer =
        Restorer { host, database, name: format!("{name}-restoring-{:08x}", database.0 as u32) };
    let editor = host.catalog().edit_as(host.principal());
    editor.create_database_as(database, &restorer.name).map(drop).map_err(catalog_error)?;
    let mut restore = || {
        tables.iter().try_for_each(|table| restorer.create(table))?;
        let rows = archive.as_ref().map(|archive| restorer.load_all(archive, &tables)).transpose()?;
        if rows.unwrap_or_default() != manifest.rows {
            return Err(directory.damaged("its rows differ from the manifest"));
        }
        restorer.complete(&tables, name)
    };
    // If this server cannot drop it any more, the name shows what it is.
    restore().inspect_err(|_| drop(editor.drop_database_by_id(database)))?;
    Ok(Manifest { database: name.to_owned(), ..manifest })
}

fn check_unused(host: &dyn Host, name: &str) -> Result<()> {
    if host.catalog().state().database(name).is_ok() {
        return Err(Error::new(SqlState::DUPLICATE_DATABASE, format!("database \"{name}\" already exists"))
            .with_hint("Restoring never overwrites. Choose another name, or drop the database first."));
    }
    if RESERVED_NAMES.contains(&name) || name.starts_with("pg_") {
        return Err(Error::new(SqlState::RESERVED_NAME, format!("the name \"{name}\" is reserved")));
    }
    check_name(NameKind::Database, name).map_err(catalog_error)
}

/// A field of the table's row in `table_config`.
fn setting(table: &TableDescription, name: &str) -> Option<Datum> {
    table.settings(&[CONFIG])?.get(CONFIG)?.get(name)
}

impl Restorer<'_> {
    /// Calls a method of a table. Its text can use the parameter `value`.
    fn call(&self, table: &TableDescription, method: &str, value: Datum) -> Result<()> {
        let function = format!("(db, table, value) => r.db(db).table(table).{method}");
        call(self.host, &function, [self.name.as_str().into(), table.table.as_str().into(), value]).map(drop)
    }

    fn configure(&self, table: &TableDescription, names: &[&str]) -> Result<()> {
        let settings: Vec<_> = names.iter().filter_map(|name| Some((*name, setting(table, name)?))).collect();
        if settings.is_empty() {
            Ok(())
        } else {
            self.call(table, "config().update(value)", Datum::object(settings))
        }
    }

    fn create(&self, table: &TableDescription) -> Result<()> {
        let mut fields = vec![("db", Datum::from(self.name.as_str())), ("name", table.table.as_str().into())];
        let names = ["primary_key", "long_keys", "durability", "write_acks", "data", "ttl"];
        fields.extend(names.into_iter().filter_map(|name| Some((name, setting(table, name)?))));
        let times = table.settings(&ExactTimes::SETTINGS).as_ref().and_then(ExactTimes::from_info);
        fields.extend(times.into_iter().flat_map(|times| times.options));
        call(self.host, "row => r.db('rethinkdb').table('table_config').insert(row)", [Datum::object(fields)])
            .map(drop)
    }

    /// Returns the number of documents of each table. Those of live views are computed again instead of written.
    fn load_all(&self, archive: &Archive, tables: &[&TableDescription]) -> Result<BTreeMap<String, u64>> {
        let views =
            tables.iter().filter_map(|table| Some(setting(table, "views")?.as_array()?.to_vec())).flatten();
        let views: BTreeSet<_> =
            views.filter_map(|view| view.get("into")?.as_str().map(str::to_owned)).collect();
        let mut counts = BTreeMap::new();
        let loaded = archive.each(|table, documents| {
            let count = match views.contains(&table.table) {
                true => documents.count() as u64,
                false => self.load(&table.table, documents).map_err(Failure)?,
            };
            counts.insert(table.table.clone(), count);
            Ok(())
        });
        loaded.map(|()| counts).map_err(|Failure(error)| error)
    }

    fn load(&self, name: &str, mut source: Documents<&mut dyn Read>) -> Result<u64> {
        let table = self.host.catalog().state().table(&self.name, name).map_err(catalog_error)?.id;
        let mut count = 0;
        loop {
            self.host.environment().check_cancelled()?;
            let end = source.bytes_read() + BATCH_BYTES_MAX;
            let mut documents = Vec::new();
            while documents.len() < BATCH_ROWS_MAX
                && source.bytes_read() < end
                && let Some(document) = source.next()
            {
                documents.push(document.map_err(archive_error)?);
            }
            if documents.is_empty() {
                return Ok(count);
            }
            count += documents.len() as u64;
            let insert = WriteOp {
                table,
                kind: WriteKind::Insert { documents, conflict: Conflict::Error },
                // The command that renames the database follows in the same log.
                durability: Some(Durability::Soft),
                return_changes: ReturnChanges::No,
                ignore_write_hook: true,
                now_seconds: self.host.environment().statement_time() as f64 / 1e6,
                rules: None,
                revision: None,
            };
            if let Some(message) = self.host.shards().write(insert).map_err(table_error)?.first_error {
                return Err(refusal(&message));
            }
        }
    }

    /// Foreign keys and views need the indexes of other tables, and rules may name the database.
    fn complete(&mut self, tables: &[&TableDescription], name: &str) -> Result<()> {
        tables.iter().try_for_each(|table| self.declare(table, name))?;
        tables.iter().try_for_each(|table| self.set_identities(table))?;
        tables.iter().try_for_each(|table| self.configure(table, &["foreign_keys"]))?;
        tables.iter().try_for_each(|table| self.configure(table, &["views"]))?;
        for view in self.host.catalog().state().tables_of(self.database).filter(|table| table.view.is_some())
        {
            self.host.shards().sync(view.id).map_err(table_error)?;
        }
        check_unused(self.host, name)?;
        let editor = self.host.catalog().edit_as(self.host.principal());
        editor.rename_database(self.database, name).map(drop).map_err(catalog_error)?;
        name.clone_into(&mut self.name);
        tables.iter().try_for_each(|table| self.open(table))
    }

    fn declare(&self, table: &TableDescription, final_name: &str) -> Result<()> {
        for index in &table.indexes {
            let arguments = Datum::array([index.name.as_str().into(), index.function.clone()]);
            self.call(table, "indexCreate(value(0), value(1))", arguments)?;
        }
        self.call(table, "indexWait()", Datum::Null)?;
        if let Some(hook) = &table.write_hook {
            self.call(table, "setWriteHook(value)", hook.clone())?;
        }
        let Some(Datum::Object(mut settings)) = table.settings(&Declarations::OWN_SETTINGS) else {
            return Ok(());
        };
        if let Some(notes) = settings.get("sql") {
            settings = settings.with("sql".into(), notes_in_schema(notes, &table.database, final_name)?);
        }
        self.call(table, "config().update(value)", Datum::Object(settings))
    }

    fn set_identities(&self, table: &TableDescription) -> Result<()> {
        let saved = table.settings(&[IDENTITIES]).and_then(|settings| settings.get(IDENTITIES));
        let state = self.host.catalog().state();
        let table = state.table(&self.name, &table.table).map_err(catalog_error)?;
        saved.map_or(Ok(()), |saved| Sequence::restore_all(table, self.host.catalog(), &saved))
    }

    fn open(&self, table: &TableDescription) -> Result<()> {
        let name = &table.table;
        if setting(table, "rollups").is_some() {
            self.host.notice(format!("the rollups of \"{name}\" were restored as plain tables"));
        }
        match setting(table, "cold").and_then(|policy| policy.get("storage")?.as_text().cloned()) {
            Some(storage) if self.host.catalog().state().storages().all(|known| known.name != storage) => {
                self.host.notice(format!(
                    "\"{name}\" has no flush policy, because storage \"{storage}\" does not exist"
                ));
                self.configure(table, &["rules"])
            }
            _ => self.configure(table, &["rules", "cold"]),
        }
    }
}
