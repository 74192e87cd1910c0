//! The rows in the database of files. Nothing here checks a permission.

use std::sync::Arc;

use bytes::Bytes;
use photondb_base::TableId;
use photondb_catalog::{FILE_PARTS, FILE_RECORDS, FILES_DATABASE, Table};
use photondb_datum::{Datum, Object, pseudo};
use photondb_reql::ReqlError;
use photondb_table::files::{self, DATA, EXPIRES_AT};
use photondb_table::{Precedence, ReadMode, ReadOp, Shards, Transaction};

use super::{FileError, Result};
use crate::auth::{now_ms, random_bytes};
use crate::database::OpenDatabase;
use crate::own_rows;

/// The table with the key of links, in the row [`LINK_KEY`].
const SETTINGS: &str = "settings";
const LINK_KEY: &str = "link_key";
/// The field of a record whose parts are being deleted.
const REMOVED: &str = "removed";

/// The tables of files, in their newest state or in a transaction.
pub(super) struct Store<'a> {
    shards: &'a dyn Shards,
    pub(super) records: Arc<Table>,
    pub(super) parts: TableId,
}

impl<'a> Store<'a> {
    pub(super) fn open(database: &'a OpenDatabase) -> Result<Self> {
        Self::on(database, database.sources.shards.as_ref())
    }

    fn on(database: &OpenDatabase, shards: &'a dyn Shards) -> Result<Self> {
        let state = database.catalog.state();
        let store = state.file_store().ok_or(FileError::NotFound)?;
        Ok(Self { shards, records: Arc::clone(store.records), parts: store.parts.id })
    }

    /// The record of a file, also of one that is incomplete or being removed.
    pub(super) fn record(&self, id: &str) -> Result<Option<Datum>> {
        if uuid::Uuid::try_parse(id).is_err() {
            return Ok(None);
        }
        Ok(self.shards.get(self.records.id, &id.into(), ReadMode::Single, None)?)
    }

    pub(super) fn part(&self, id: &str, number: i64) -> Result<Option<Datum>> {
        Ok(self.shards.get(self.parts, &files::part_key(id, number), ReadMode::Single, None)?)
    }

    /// The bytes of a part. Empty if it is missing.
    pub(super) fn bytes(&self, id: &str, number: i64) -> Result<Bytes> {
        Ok(match self.part(id, number)?.and_then(|part| part.get(DATA)) {
            Some(Datum::Binary(bytes)) => bytes,
            _ => Bytes::new(),
        })
    }

    /// The read of the records that a user has uploaded, and that no row has claimed.
    pub(super) fn uploads_of(&self, uid: &str) -> Result<ReadOp> {
        let missing = || ReqlError::op_failed("The records of files lack their index. Try again.");
        let index = self.records.file_indexes.first().filter(|index| index.ready).ok_or_else(missing)?;
        Ok(self.records.rows_under(index, uid))
    }

    /// The first rows of a read.
    pub(super) fn first(&self, op: ReadOp, count: usize) -> Result<Vec<Datum>> {
        Ok(own_rows::first(self.shards, op, count)?)
    }

    pub(super) fn put_record(&self, record: Object) -> Result<()> {
        self.put(self.records.id, Datum::Object(record))
    }

    /// Stores a part, whose `content` is usually its [`DATA`].
    pub(super) fn put_part(&self, id: &str, number: i64, content: (&str, Datum)) -> Result<()> {
        self.put(self.parts, Datum::object([("id", files::part_key(id, number)), content]))
    }

    /// Replaces a record by one that no row can name, and that only waits for the deletion of its parts.
    pub(super) fn condemn(&self, id: &str) -> Result<()> {
        let fields = [("id", id.into()), (EXPIRES_AT, time(now_ms())), (REMOVED, Datum::Bool(true))];
        self.put(self.records.id, Datum::object(fields))
    }

    pub(super) fn delete(&self, table: TableId, keys: Vec<Datum>) -> Result<()> {
        Ok(own_rows::delete(self.shards, table, keys)?)
    }

    fn put(&self, table: TableId, row: Datum) -> Result<()> {
        Ok(own_rows::put(self.shards, table, row)?)
    }
}

/// Runs a transaction, also again after a conflict, and waits until it is durable.
pub(super) fn transact<T>(
    database: &OpenDatabase,
    mut work: impl FnMut(&Store<'_>) -> Result<T>,
) -> Result<T> {
    let mut attempt = |transaction: &Transaction| -> Result<_> {
        let result = work(&Store::on(database, transaction)?)?;
        Ok((result, transaction.commit()?))
    };
    let first = Arc::clone(&database.sources.shards).begin();
    let first = Arc::new(first.ok_or_else(|| ReqlError::internal("The tables have no transactions."))?);
    let (result, acknowledgement) = first
        .repeat(Precedence::AfterConflicts, |transaction, _| transaction.attempted(attempt(transaction)))??;

    let durable = acknowledgement.wait(database.engine.as_ref());
    durable.map_err(|error| ReqlError::op_indeterminate(error.to_string()))?;
    Ok(result)
}

/// Creates what is missing of the tables and of the key of links, unless no table has a column of files.
pub(super) fn prepare(database: &OpenDatabase) -> Result<()> {
    let state = database.catalog.state();
    if state.tables_with_files()?.is_empty() {
        return Err(FileError::NotFound);
    }
    if state.file_store().is_some() && link_key(database)?.is_some() {
        return Ok(());
    }

    for name in [FILE_RECORDS, FILE_PARTS] {
        own_rows::table(&database.catalog, FILES_DATABASE, name)?;
    }
    let settings = own_rows::table(&database.catalog, FILES_DATABASE, SETTINGS)?;
    transact(database, |store| {
        if store.shards.get(settings, &LINK_KEY.into(), ReadMode::Single, None)?.is_some() {
            return Ok(());
        }
        let key = Datum::Binary(random_bytes::<32>().to_vec().into());
        store.put(settings, Datum::object([("id", LINK_KEY.into()), ("key", key)]))
    })
}

/// The key that seals links, once there is one.
pub(super) fn link_key(database: &OpenDatabase) -> Result<Option<[u8; 32]>> {
    let Ok(settings) = database.catalog.state().table(FILES_DATABASE, SETTINGS).map(|table| table.id) else {
        return Ok(None);
    };
    let row = database.sources.shards.get(settings, &LINK_KEY.into(), ReadMode::Single, None)?;
    Ok(row.and_then(|row| row.get("key")?.as_binary()?[..].try_into().ok()))
}

pub(super) fn is_condemned(record: &Datum) -> bool {
    record.get(REMOVED).is_some()
}

/// The time in [`EXPIRES_AT`], in milliseconds since 1970.
pub(super) fn expiry_ms(record: &Datum) -> Option<u64> {
    let time = record.get(EXPIRES_AT).filter(Datum::is_time)?;
    Some((pseudo::epoch_time(time.as_object()?) * 1000.0) as u64)
}

pub(super) fn time(ms: u64) -> Datum {
    pseudo::time(ms as f64 / 1000.0, pseudo::TIME_ZONE_UTC)
}
