//! Checking stored files: each one that a row names is there and has its hash, and all bytes belong to a record.

use photondb_datum::key::encode_primary;
use photondb_datum::{Datum, Text, packed};
use photondb_storage::{Direction, KeyRange, Snapshot, StorageError, stub};
use photondb_table::TableProblem;
use photondb_table::files::{self, DATA, EXPIRES_AT, PART_BYTES};
use sha2::{Digest, Sha256};

use super::FileStore;
use crate::model::Table;
use crate::state::State;

type Result<T> = std::result::Result<T, StorageError>;

/// A row as this server has it.
enum Row {
    Found(Datum),
    Missing,
    /// Another server or a cold file has it. The check of its table reports damage.
    Elsewhere,
}

/// Reports the problems of the files that a table names or stores.
pub(crate) fn check_files(
    snapshot: &dyn Snapshot,
    state: &State,
    table: &Table,
    report: &mut dyn FnMut(TableProblem),
) -> Result<()> {
    let store = state.file_store();
    let mut report = |id: Text, problem| report(TableProblem::File { id, problem });

    match store {
        Some(store) if table.id == store.records.id => each_row(snapshot, table, |record| {
            // An upload or a restore may not have stored all parts yet.
            if record.get(EXPIRES_AT).is_none() && !has_its_hash(snapshot, store, record)? {
                report(files::id_of(record), "lacks bytes, or does not have its hash");
            }
            Ok(())
        }),
        Some(store) if table.id == store.parts.id => each_row(snapshot, table, |part| {
            let id = part.get("id").and_then(|key| key.as_array()?.iter().next()).unwrap_or(Datum::Null);
            if matches!(find(snapshot, store.records, &id)?, Row::Missing) {
                report(id.as_text().cloned().unwrap_or_default(), "has bytes, but no record");
            }
            Ok(())
        }),
        _ if table.file_indexes.is_empty() => Ok(()),
        _ => each_row(snapshot, table, |row| {
            for file in table.file_indexes.iter().flat_map(|index| files::named_in(row, &index.field)) {
                let id = files::id_of(&file);
                let record = store.map(|store| find(snapshot, store.records, &id.clone().into()));
                match record.transpose()?.unwrap_or(Row::Missing) {
                    Row::Found(record) if files::value_of(&record).as_ref() == Some(&file) => {}
                    Row::Elsewhere => {}
                    _ => report(id, "is named by a row, but is missing or differs"),
                }
            }
            Ok(())
        }),
    }
}

/// Also true if that cannot be told here.
fn has_its_hash(snapshot: &dyn Snapshot, store: FileStore<'_>, record: &Datum) -> Result<bool> {
    let id = files::id_of(record);
    let mut hash = Sha256::new();
    for number in 0..files::size_of(record).div_ceil(PART_BYTES as u64) {
        match find(snapshot, store.parts, &files::part_key(&id, number as i64))? {
            Row::Found(part) if let Some(Datum::Binary(data)) = part.get(DATA) => hash.update(data),
            Row::Elsewhere => return Ok(true),
            _ => return Ok(false),
        }
    }
    Ok(record.get("sha256") == Some(hex::encode(hash.finalize()).into()))
}

fn each_row(
    snapshot: &dyn Snapshot,
    table: &Table,
    mut visit: impl FnMut(&Datum) -> Result<()>,
) -> Result<()> {
    let mut keys = snapshot.range(table.tree, KeyRange::all(), Direction::Forward);
    while let Some(key) = keys.next_key()? {
        if let Row::Found(row) = read(snapshot, table, &key)? {
            visit(&row)?;
        }
    }
    Ok(())
}

fn find(snapshot: &dyn Snapshot, table: &Table, key: &Datum) -> Result<Row> {
    match encode_primary(key) {
        _ if table.partitioning.home.is_some() => Ok(Row::Elsewhere),
        Ok(key) => read(snapshot, table, &key),
        Err(_) => Ok(Row::Missing),
    }
}

fn read(snapshot: &dyn Snapshot, table: &Table, key: &[u8]) -> Result<Row> {
    match stub::get(snapshot, table.tree, key) {
        Err(StorageError::Unreachable | StorageError::Cold(_)) => Ok(Row::Elsewhere),
        stored => Ok(stored?.and_then(|stored| packed::decode(stored).ok()).map_or(Row::Missing, Row::Found)),
    }
}
