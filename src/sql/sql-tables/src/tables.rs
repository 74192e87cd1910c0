//! The tables of one statement.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};

use parking_lot::Mutex;
use photondb_base::TableId;
use photondb_datum::Datum;
use photondb_exec::{StatementTable, StatementTables};
use photondb_sql_exec::{Access, Cursor, Row, Statistics, TableReader};
use photondb_sql_plan::{Field, LockStrength, LockWait, RowSet, Table, TableKind};
use photondb_sql_value::{Error, Result, Value};
use photondb_table::{DatumRange, Source};

use crate::error::access_error;
use crate::read::{self, CursorChain, ExactCursor, Projection};
use crate::sample::Misfit;

/// The estimate for system tables, and for those that the user cannot read.
const UNKNOWN_ROWS: u64 = 100;
/// The estimate for user tables. All users share a plan, so it must not depend on the rows of one.
const USER_ROWS: u64 = 1000;

/// Returns all rows of a system table, with all their columns.
pub type SystemRows = Box<dyn Fn(&Table) -> Result<Vec<Row>> + Send + Sync>;

/// Locks the row with a primary key. Returns false if it has to be skipped.
pub type RowLocker = Box<dyn Fn(TableId, &Datum, LockStrength, LockWait) -> Result<bool> + Send + Sync>;

/// The tables as one run of a statement sees them.
pub struct Tables {
    pub(crate) handle: StatementTables,
    system_rows: SystemRows,
    locker: OnceLock<RowLocker>,
    /// Joins open the same fields once for each row.
    projections: Mutex<Vec<Arc<Projection>>>,
    is_serial: AtomicBool,
    writes_singly: AtomicBool,
}

impl Tables {
    /// The tables of a handle, and the system tables.
    pub fn new(handle: StatementTables, system_rows: SystemRows) -> Self {
        Self {
            handle,
            system_rows,
            locker: OnceLock::new(),
            projections: Mutex::default(),
            is_serial: AtomicBool::new(false),
            writes_singly: AtomicBool::new(false),
        }
    }

    /// Sets what `FOR UPDATE` does. Without it, such a query is refused.
    pub fn lock_rows_with(&self, locker: RowLocker) {
        self.locker.get_or_init(|| locker);
    }

    /// Locks a row as an update would, for a write that leaves it as it is. Outside of a transaction, that has no effect.
    pub(crate) fn lock_unchanged(&self, table: &Table, key: &Datum) -> Result<()> {
        let Some(locker) = self.locker.get() else { return Ok(()) };
        locker(TableId(table.id), key, LockStrength::NoKeyUpdate, LockWait::Wait).map(drop)
    }

    /// Makes scans stay on the thread of the statement.
    pub fn read_serially(&self) {
        self.is_serial.store(true, Ordering::Relaxed);
    }

    /// Makes writes store each row before they compute the next. A volatile function has to see the earlier ones.
    pub fn write_singly(&self) {
        self.writes_singly.store(true, Ordering::Relaxed);
    }

    pub(crate) fn writes_singly(&self) -> bool {
        self.writes_singly.load(Ordering::Relaxed)
    }

    /// The values on which reads have failed, because they do not fit their inferred columns.
    pub fn misfits(&self) -> Vec<(TableId, Misfit)> {
        self.projections.lock().iter().flat_map(|projection| projection.misfits()).collect()
    }

    /// The warnings of the statement that no earlier call has returned.
    pub fn take_warnings(&self) -> Vec<String> {
        let mut warnings = self.handle.take_warnings();
        warnings.sort();
        warnings.dedup();
        warnings
    }

    pub(crate) fn stored(&self, table: &Table) -> Result<StatementTable> {
        self.handle.open_planned(TableId(table.id), table.revision).map_err(access_error)
    }

    /// Prepares to read some fields. Fails unless the user may read the table.
    pub(crate) fn projection(&self, table: &Arc<Table>, fields: &[Field]) -> Result<Arc<Projection>> {
        let mut projections = self.projections.lock();
        if let Some(known) = projections.iter().find(|known| known.is_for(table, fields)) {
            return Ok(Arc::clone(known));
        }
        let stored = self.stored(table)?;
        stored.check_read().map_err(access_error)?;
        let projection = Arc::new(Projection::new(Arc::clone(table), stored, fields));
        projections.push(Arc::clone(&projection));
        Ok(projection)
    }

    /// Reads deleted rows, and perhaps all others.
    fn open_with_deleted(
        &self,
        table: &Arc<Table>,
        fields: &[Field],
        access: Access<'_>,
    ) -> Result<Box<dyn Cursor>> {
        let live = self.projection(table, fields)?;
        let mut cursors = Vec::new();
        if let Some(deleted) = self.stored(table)?.deleted_rows() {
            let deleted = Arc::new(Projection::new(Arc::clone(table), deleted, fields));
            cursors.push(checked(read::open(&self.handle, Arc::clone(&deleted), access)?, &deleted));
        }
        if table.rows == RowSet::All {
            cursors.push(checked(read::open(&self.handle, Arc::clone(&live), Access::All)?, &live));
        }
        Ok(Box::new(CursorChain(cursors)))
    }

    fn open_system(&self, table: &Table, fields: &[Field]) -> Result<Box<dyn Cursor>> {
        let project = |row: Row| {
            let value = |field: &Field| match field {
                Field::Column(position) => Ok(row[*position].clone()),
                _ => Err(Error::unsupported("a hidden column of a system table")),
            };
            fields.iter().map(value).collect()
        };
        let rows = (self.system_rows)(table)?.into_iter().map(project).collect::<Result<Vec<Row>>>()?;
        Ok(Box::new(rows.into_iter()))
    }
}

impl Statistics for Tables {
    fn estimated_rows(&self, table: &Table) -> u64 {
        if table.is_per_user() {
            return USER_ROWS;
        }
        let stored = self.handle.open(TableId(table.id));
        stored.and_then(|stored| stored.estimate(Source::Primary(DatumRange::all()))).unwrap_or(UNKNOWN_ROWS)
    }

    fn is_stored_in_order(&self, table: &Table, column: usize) -> bool {
        read::is_stored_in_order(table.part(column))
            && table.computed_part(column).is_none_or(|part| part.case.is_none())
    }
}

impl TableReader for Tables {
    fn lock_row(&self, table: u128, key: &Value, strength: LockStrength, wait: LockWait) -> Result<bool> {
        let locker =
            self.locker.get().ok_or_else(|| Error::unsupported("FOR UPDATE or FOR SHARE in this place"))?;
        locker(TableId(table), &read::decode_key(key)?, strength, wait)
    }

    fn count(&self, table: &Arc<Table>) -> Result<Option<u64>> {
        if !is_plain(table) {
            return Ok(None);
        }
        let stored = self.stored(table)?;
        if stored.expired_until().is_some() {
            return Ok(None);
        }
        stored.count(Source::Primary(DatumRange::all())).map(Some).map_err(access_error)
    }

    fn open(&self, table: &Arc<Table>, fields: &[Field], access: Access<'_>) -> Result<Box<dyn Cursor>> {
        match table.kind {
            TableKind::System => self.open_system(table, fields),
            _ if table.rows != RowSet::Live => self.open_with_deleted(table, fields, access),
            _ => {
                let projection = self.projection(table, fields)?;
                Ok(checked(read::open(&self.handle, Arc::clone(&projection), access)?, &projection))
            }
        }
    }

    fn estimate(&self, table: &Arc<Table>, access: Access<'_>) -> Option<u64> {
        is_plain(table).then(|| read::estimate(table, &self.stored(table).ok()?, access))?
    }

    fn is_partitioned(&self, table: &Arc<Table>) -> bool {
        is_plain(table) && self.stored(table).is_ok_and(|stored| stored.config().partitioning.home.is_some())
    }

    fn open_parts(
        &self,
        table: &Arc<Table>,
        fields: &[Field],
        part_rows: u64,
    ) -> Result<Option<Vec<Box<dyn Cursor>>>> {
        if !is_plain(table) || self.is_serial.load(Ordering::Relaxed) {
            return Ok(None);
        }
        let projection = self.projection(table, fields)?;
        let parts = read::open_parts(&self.handle, &projection, part_rows)?;
        Ok(parts.map(|parts| parts.into_iter().map(|part| checked(part, &projection)).collect()))
    }

    fn open_union(
        &self,
        table: &Arc<Table>,
        fields: &[Field],
        accesses: &[Access<'_>],
    ) -> Result<Box<dyn Cursor>> {
        if !is_plain(table) {
            return self.open(table, fields, Access::All);
        }
        let projection = self.projection(table, fields)?;
        Ok(checked(read::open_union(&self.handle, Arc::clone(&projection), accesses)?, &projection))
    }
}

fn checked(cursor: Box<dyn Cursor>, projection: &Arc<Projection>) -> Box<dyn Cursor> {
    Box::new(ExactCursor(cursor, Arc::clone(projection)))
}

/// Whether the rows of a table are the documents of one stored table.
fn is_plain(table: &Table) -> bool {
    table.kind != TableKind::System && table.rows == RowSet::Live
}
