//! The counters of `serial` and identity columns. Only the leader can change them, and only a restart belongs to a transaction.

use std::ops::RangeInclusive;

use photondb_catalog::{Catalog, Table};
use photondb_sql_value::stored::MAX_EXACT_INTEGER;
use photondb_sql_value::{Error, Result, SqlState};
use photondb_table::{Column, ColumnDefault, ScalarType, Transaction};

use crate::errors::table_error;
use crate::host::Host;
use crate::notes::Notes;

/// The counter of a column. Its user checks permissions, and waits until the log is durable.
#[derive(Clone, Copy)]
pub struct Sequence<'a> {
    pub(crate) table: &'a Table,
    column: &'a Column,
    declared_start: u64,
    transaction: Option<&'a Transaction>,
}

impl<'a> Sequence<'a> {
    pub(crate) fn all(table: &'a Table) -> impl Iterator<Item = Self> {
        table.declarations().columns.iter().filter_map(move |column| match column.default {
            Some(ColumnDefault::Identity { start }) => {
                Some(Self { table, column, declared_start: start, transaction: None })
            }
            _ => None,
        })
    }

    /// The sequence of a column, if that has one.
    pub fn of_column(table: &'a Table, column: &str) -> Option<Self> {
        Self::all(table).find(|sequence| sequence.column.name == *column)
    }

    /// The same as a transaction sees it, which may have restarted it.
    #[must_use]
    pub fn within(self, transaction: Option<&'a Transaction>) -> Self {
        Self { transaction, ..self }
    }

    fn update_restarted(self, update: impl FnOnce(u64) -> u64) -> Option<u64> {
        self.transaction?.update_identity(self.table.id, &self.column.name, update)
    }

    /// Its name, without the schema.
    pub fn name(self) -> String {
        format!("{}_{}_seq", self.table.name, self.column.name)
    }

    fn range(self) -> RangeInclusive<i64> {
        let maximum = match self.column.column_type.scalar {
            ScalarType::SmallInt => i16::MAX.into(),
            ScalarType::Integer => i32::MAX.into(),
            // Counters are stored as doubles, and inserts must find room after this number.
            _ => MAX_EXACT_INTEGER as i64 / 2,
        };
        self.declared_start.min(1) as i64..=maximum
    }

    /// Takes the next number.
    pub fn draw(self, catalog: &Catalog) -> Result<i64> {
        let drawn = match self.update_restarted(|next| next + 1) {
            Some(number) => Ok(number),
            None => catalog.tables().next_identity(self.table.id, &self.column.name, self.declared_start),
        };
        Some(drawn.map_err(table_error)? as i64).filter(|number| number <= self.range().end()).ok_or_else(
            || {
                let message = format!("sequence \"{}\" has reached its maximum", self.name());
                Error::new(SqlState::SEQUENCE_GENERATOR_LIMIT_EXCEEDED, message)
            },
        )
    }

    /// Continues with a number, or with the one after it if it `is_used`.
    pub fn set(self, catalog: &Catalog, number: i64, is_used: bool) -> Result<()> {
        self.check(number, SqlState::NUMERIC_VALUE_OUT_OF_RANGE)?;
        let next = number as u64 + u64::from(is_used);
        if self.update_restarted(|_| next).is_some() {
            return Ok(());
        }
        catalog
            .tables()
            .set_identity(self.table.id, &self.column.name, self.declared_start, next)
            .map_err(table_error)
    }

    /// Continues with a number, or else with its first one.
    pub(crate) fn restart(self, host: &dyn Host, number: Option<i64>) -> Result<()> {
        let note = Notes::read(self.table).column(&self.column.name).identity;
        let number = number.unwrap_or(note.map_or(1, |note| note.start as i64));
        self.check(number, SqlState::INVALID_PARAMETER_VALUE)?;
        let Some(work) = host.open_work() else { return self.set(host.catalog(), number, false) };
        work.fork().restart_identity(self.table.id, &self.column.name, self.declared_start, number as u64);
        Ok(())
    }

    fn check(self, number: i64, state: SqlState) -> Result<()> {
        if self.range().contains(&number) {
            return Ok(());
        }
        let (minimum, maximum) = self.range().into_inner();
        Err(Error::new(
            state,
            format!(
                "sequence \"{}\" goes from {minimum} to {maximum}, so it cannot be {number}",
                self.name()
            ),
        ))
    }
}
