//! The field `next_identities` in an update of `table_config`, which sets the counters of identity columns.

use photondb_catalog::{NEXT_IDENTITIES, Permission, Scope, State, Table};
use photondb_datum::{Datum, Text};
use photondb_exec::SystemWrite;
use photondb_reql::ReqlError;

use super::Sources;
use super::table_permissions::require;

/// Counters are stored as doubles, and inserts must find room after this number.
const NEXT_MAX: f64 = (1_u64 << 52) as f64;

/// The numbers with which some identity columns continue.
pub(super) struct NextIdentities(Vec<Counter>);

struct Counter {
    column: Text,
    declared_start: u64,
    next: u64,
}

impl NextIdentities {
    /// Reads the field of a row. Its columns must be identities already.
    pub(super) fn parse(state: &State, write: &SystemWrite<'_>, table: &Table) -> Result<Self, ReqlError> {
        let Some(numbers) = write.new.get(NEXT_IDENTITIES) else { return Ok(Self(Vec::new())) };
        require(state, write, Permission::Write, Scope::Table(table.database, table.id))?;
        let invalid = |what: String| ReqlError::op_failed(format!("In `{NEXT_IDENTITIES}`: {what}."));
        let numbers = numbers.as_object().ok_or_else(|| invalid("Expected an object".to_owned()))?;
        let counter = |(column, next): (Text, Datum)| {
            let (_, declared_start) = table
                .identities()
                .find(|(name, _)| **name == column)
                .ok_or_else(|| invalid(format!("`{column}` is not an identity column")))?;
            let next = next
                .as_number()
                .filter(|next| next.fract() == 0.0 && (0.0..=NEXT_MAX).contains(next))
                .ok_or_else(|| invalid(format!("`{column}` must be a whole number from 0 to {NEXT_MAX}")))?;
            Ok(Counter { column, declared_start, next: next as u64 })
        };
        numbers.iter().map(counter).collect::<Result<_, _>>().map(Self)
    }

    /// Sets the counters. The change of the table's settings follows in the same log.
    pub(super) fn set(&self, sources: &Sources, table: &Table) -> Result<(), ReqlError> {
        let tables = sources.catalog.tables();
        self.0
            .iter()
            .try_for_each(|Counter { column, declared_start, next }| {
                tables.set_identity(table.id, column, *declared_start, *next)
            })
            .map_err(|error| ReqlError::op_failed(error.to_string()))
    }
}
