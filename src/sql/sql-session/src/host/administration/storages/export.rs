//! `EXPORT USER`: the current rows of one user as Parquet files.

use std::ops::Bound;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use photondb_catalog::{State, Table};
use photondb_cold::directory_below;
use photondb_datum::{Datum, packed};
use photondb_server::cold::Moved;
use photondb_sql_exec::Row;
use photondb_sql_schema::{Host, check_complete, table_error};
use photondb_sql_value::{Error, Result, SqlState};
use photondb_table::cold::{ColdError, ColdStore, StorageDefinition, StorageKind, escape_name};
use photondb_table::{Budget, DatumRange, ReadOp, ReadSnapshot, Source};

use super::{Administrator, Report, invalid, moved_row};
use crate::errors::cancelled;

/// Lists the files, and is written last. Readers of whole directories skip names that begin with `_`.
const MANIFEST: &str = "_export.json";
/// A file ends when its documents have this size.
const FILE_BYTES: usize = 32 * 1024 * 1024;
const CANCELLATION_PERIOD: Duration = Duration::from_millis(100);

/// Exports run one at a time. That bounds their memory, and keeps two of them from finding the same directory empty.
static RUNNING: Mutex<()> = Mutex::new(());

struct Export<'a> {
    administrator: &'a Administrator<'a>,
    user: &'a str,
    store: Arc<dyn ColdStore>,
    /// The files whose writes have begun.
    files: Vec<String>,
}

pub(super) fn run(administrator: &Administrator<'_>, user: &str, path: &str) -> Result<Report> {
    let _running = loop {
        check_cancelled(administrator)?;
        if let Some(guard) = RUNNING.try_lock_for(CANCELLATION_PERIOD) {
            break guard;
        }
    };
    let state = administrator.definer.catalog().state();
    let mut export = Export {
        administrator,
        user,
        store: open_destination(administrator, &state, path)?,
        files: Vec::new(),
    };

    let rows = export.write_tables(&state).map_err(|error| {
        match export.files.iter().try_for_each(|file| export.store.delete(file)) {
            Ok(()) => error,
            Err(_) => error.with_hint("The files of this incomplete export could not be deleted."),
        }
    })?;
    if export.files.is_empty() {
        administrator.definer.notice(format!("no user table has rows of \"{user}\""));
    }
    Ok(Report { tag: "EXPORT USER", rows })
}

/// Opens a new directory below the storage root, or a URL below that of a storage.
fn open_destination(
    administrator: &Administrator<'_>,
    state: &State,
    path: &str,
) -> Result<Arc<dyn ColdStore>> {
    let tier = &administrator.database.cold;
    let occupied = || {
        Error::new(SqlState::DUPLICATE_OBJECT, format!("\"{path}\" is not empty"))
            .with_hint("An export needs a new directory.")
    };
    let mut destination = StorageDefinition::new("export", StorageKind::Filesystem, path);
    if destination.base() != path {
        return Err(invalid("the path of an export cannot be a template"));
    }
    if path.contains("://") && !path.starts_with("file://") {
        let contains_path = |base: &str| {
            path.strip_prefix(base.trim_end_matches('/')).is_some_and(|rest| rest.starts_with('/'))
        };
        let storages = state.storages().filter(|storage| contains_path(storage.base()));
        let storage = storages
            .max_by_key(|storage| storage.base().len())
            .ok_or_else(|| invalid("the URL of an export must be below the PATH of a storage"))?;
        destination = StorageDefinition { path: path.to_owned(), ..StorageDefinition::clone(storage) };
    } else if directory_below(tier.storage_root(), path)
        .map_err(invalid)?
        .read_dir()
        .is_ok_and(|mut entries| entries.next().is_some())
    {
        return Err(occupied());
    }
    let store = tier.open_store(&destination).map_err(invalid)?;
    if store.read_probe(MANIFEST).is_ok() { Err(occupied()) } else { Ok(store) }
}

impl Export<'_> {
    fn write_tables(&mut self, state: &State) -> Result<Vec<Row>> {
        let tables = state.databases().flat_map(|database| state.tables_of(database.id));
        let tables: Vec<_> = tables
            .filter(|table| table.declarations().is_per_user() && !table.holds_deleted_rows())
            .collect();
        let shards = self.administrator.definer.shards();
        let snapshot = tables
            .split_first()
            .map(|(first, others)| {
                shards.delivered_snapshot(first.id, &Vec::from_iter(others.iter().map(|table| table.id)))
            })
            .transpose()
            .map_err(table_error)?;
        let mut rows = Vec::new();
        for table in tables {
            check_complete(state, shards, table)?;
            let namespace = state.database_name(table);
            rows.push(moved_row(&namespace, table, &self.write_table(&namespace, table, snapshot.clone())?));
        }
        let manifest = serde_json::json!({"user": self.user, "files": self.files});
        self.store.write_probe(MANIFEST, format!("{manifest:#}\n").as_bytes()).map_err(io_error)?;
        Ok(rows)
    }

    fn write_table(
        &mut self,
        namespace: &str,
        table: &Table,
        snapshot: Option<ReadSnapshot>,
    ) -> Result<Moved> {
        let user = Datum::from(self.user);
        let keys = DatumRange::new(
            Bound::Included(Datum::array([user.clone()])),
            Bound::Excluded(Datum::array([user, Datum::MaxVal])),
        );
        let read = ReadOp { snapshot, ..ReadOp::new(table.id, Source::Primary(keys)) };
        let mut stream = self.administrator.definer.shards().read(read).map_err(table_error)?;
        let mut moved = Moved::default();
        let mut has_more = true;
        loop {
            let mut documents = Vec::new();
            let mut bytes = 0;
            while has_more && bytes < FILE_BYTES {
                check_cancelled(self.administrator)?;
                let mut batch = Vec::new();
                has_more = stream.next_batch(Budget::default(), &mut batch).map_err(table_error)?;
                documents
                    .extend(batch.iter().map(packed::encode).inspect(|document| bytes += document.len()));
            }
            if documents.is_empty() {
                return Ok(moved);
            }
            let path = format!(
                "{}/{}/part-{:05}.parquet",
                escape_name(namespace),
                escape_name(&table.name),
                moved.files
            );
            self.files.push(path.clone());
            moved.bytes +=
                self.store.write(&path, &documents, &table.declarations().columns).map_err(io_error)?.bytes;
            moved.rows += documents.len() as u64;
            moved.files += 1;
        }
    }
}

fn check_cancelled(administrator: &Administrator<'_>) -> Result<()> {
    if administrator.runner.caller.cancel().is_cancelled() { Err(cancelled()) } else { Ok(()) }
}

fn io_error(error: ColdError) -> Error {
    Error::new(SqlState::IO_ERROR, error.0)
}
