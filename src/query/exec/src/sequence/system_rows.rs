//! The rows of system tables.

use std::sync::Arc;

use photondb_base::inline_budget;
use photondb_datum::{Array, Datum};

use crate::environment::Environment;
use crate::error::Result;
use crate::sequence::read::{TableRead, TableSource};
use crate::tables::Read;

/// Number of tables up to which reading a system table is quick.
const FEW_TABLES_MAX: usize = 64;

/// The rows of a system table that a read selects.
pub(super) fn system_rows(env: &Arc<Environment>, read: &TableRead) -> Result<Array> {
    let table = env.query()?.open_table::<Read>(&read.table)?;
    if let Some(index) = &read.index {
        index.id()?;
    }
    if env.query()?.catalog().table_count() > FEW_TABLES_MAX {
        // Most system tables have a row for each table.
        inline_budget::before_waiting()?;
    }
    let key = |row: &Datum| row.get(&read.table.primary_key).unwrap_or(Datum::Null);
    let mut rows: Vec<Datum> = match &read.source {
        TableSource::All => table.system_rows()?,
        TableSource::Between(range) => {
            let rows = table.system_rows()?;
            rows.into_iter().filter(|row| range.contains(&key(row))).collect()
        }
        TableSource::Keys(keys) => {
            let rows = keys.iter().map(|key| table.system_row(key));
            rows.filter(|row: &Result<Datum>| !matches!(row, Ok(Datum::Null))).collect::<Result<_>>()?
        }
        // System tables have no indexes.
        TableSource::Raw(_) | TableSource::Search(_) | TableSource::Found(_) => Vec::new(),
    };
    if let Some(direction) = read.order {
        rows.sort_by_cached_key(key);
        if direction == photondb_table::Direction::Backward {
            rows.reverse();
        }
    }
    Ok(rows.into())
}
