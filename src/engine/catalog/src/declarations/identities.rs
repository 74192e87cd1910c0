//! The counters of all identity columns of a table, as copies of it carry them.

use photondb_datum::{Datum, Object, Text};
use photondb_table::{Column, ColumnDefault, TableError};

use crate::catalog::Catalog;
use crate::model::Table;

/// The field that has the next number of each identity column: `info` shows it, and an update of `table_config` sets it.
pub const NEXT_IDENTITIES: &str = "next_identities";

impl Table {
    /// Its identity columns, each with its declared first number.
    pub fn identities(&self) -> impl Iterator<Item = (&Text, u64)> {
        self.declarations().columns.iter().filter_map(|Column { name, default, .. }| match default {
            Some(ColumnDefault::Identity { start }) => Some((name, *start)),
            _ => None,
        })
    }
}

impl Catalog {
    /// The next number of each identity column. A follower has the end of the leader's reservation.
    pub fn next_identities(&self, table: &Table) -> Result<Object, TableError> {
        let next = |(name, start): (&Text, u64)| {
            Ok((name.clone(), Datum::Number(self.tables().peek_identity(table.id, name, start)? as f64)))
        };
        table.identities().map(next).collect()
    }
}
