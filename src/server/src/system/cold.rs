//! `storages` and `cold_status`: the places for cold files, and how tables use them.

use std::sync::Arc;

use photondb_base::{IdentifierFormat, TableId, inline_budget};
use photondb_catalog::{State, Table};
use photondb_datum::{Datum, pseudo};
use photondb_exec::SystemWrite;
use photondb_reql::{ErrorKind, ReqlError};
use photondb_table::cold::StorageDefinition;

use super::{Sources, SystemTable, database_label, number, refused};
use crate::cold::TierError;

pub(super) struct StoragesTable(pub(super) Arc<Sources>);

impl SystemTable for StoragesTable {
    fn name(&self) -> &'static str {
        "storages"
    }

    fn rows(&self, _format: IdentifierFormat) -> Result<Vec<Datum>, ReqlError> {
        Ok(self.0.catalog.state().storages().map(|storage| storage.describe()).collect())
    }

    fn write(&self, write: &SystemWrite<'_>) -> Result<(), ReqlError> {
        inline_budget::before_waiting().map_err(|error| ReqlError::internal(error.to_string()))?;
        self.change(write).map_err(|error| match error {
            TierError::Denied(message) => ReqlError::new(ErrorKind::Permission, message),
            TierError::Catalog(error) => refused(&error),
            TierError::Table(_) | TierError::Cold(_) => ReqlError::op_failed(error.to_string()),
        })
    }
}

impl StoragesTable {
    fn change(&self, write: &SystemWrite<'_>) -> Result<(), TierError> {
        let tier = &self.0.cold;
        let state = self.0.catalog.state();
        let old = write.key.as_str().and_then(|name| state.storage(name));
        let Datum::Object(row) = write.new else {
            return old.map_or(Ok(()), |old| tier.drop_storage(write.principal, &old.name));
        };
        // A row shows `true` for its credentials, so that keeps them.
        let credentials = old.and_then(|old| old.credentials.as_deref());
        let row = Datum::object(row.iter().map(|(key, value)| {
            match (key.as_str(), value.as_bool(), credentials) {
                ("credentials", Some(true), Some(kept)) => (key, Datum::from(kept)),
                ("credentials", Some(false), _) => (key, Datum::Null),
                _ => (key, value),
            }
        }));
        let storage = StorageDefinition::parse(&row)?;
        match old {
            Some(_) => tier.alter_storage(write.principal, storage),
            None => tier.create_storage(write.principal, storage),
        }
    }
}

pub(super) struct ColdStatus(pub(super) Arc<Sources>);

impl SystemTable for ColdStatus {
    fn name(&self) -> &'static str {
        "cold_status"
    }

    fn changes_without_writes(&self) -> bool {
        true
    }

    fn rows(&self, format: IdentifierFormat) -> Result<Vec<Datum>, ReqlError> {
        let state = self.0.catalog.state();
        Ok(state.tables().filter_map(|table| self.describe(&state, table, format)).collect())
    }

    fn row(&self, key: &Datum, format: IdentifierFormat) -> Result<Datum, ReqlError> {
        let state = self.0.catalog.state();
        let table = key.as_str().and_then(TableId::parse).and_then(|id| state.table_by_id(id));
        Ok(table.and_then(|table| self.describe(&state, table, format)).unwrap_or(Datum::Null))
    }
}

impl ColdStatus {
    /// `None` for a table that does not use the cold tier, or has just been dropped.
    fn describe(&self, state: &State, table: &Table, format: IdentifierFormat) -> Option<Datum> {
        let statistics =
            (table.is_tiered || table.cold.is_some()).then(|| self.0.cold.statistics(table.id))?.ok()?;
        let last_flush = statistics.last_flush_ms.map(|at| pseudo::time(at as f64 / 1000.0, "+00:00"));
        Some(Datum::object([
            ("id", Datum::string(table.id.to_string())),
            ("db", database_label(state, table, format)),
            ("name", Datum::String(table.name.clone())),
            (
                "storage",
                table.flush_policy().map_or(Datum::Null, |policy| Datum::String(policy.storage.clone())),
            ),
            ("hot_rows", number(statistics.hot_rows)),
            ("cold_rows", number(statistics.cold_rows)),
            ("hot_bytes", number(statistics.hot_bytes)),
            ("cold_bytes", number(statistics.cold_bytes)),
            ("files", number(statistics.files)),
            ("last_flush", last_flush.unwrap_or(Datum::Null)),
            ("error", self.0.cold.problem(table).map_or(Datum::Null, Datum::string)),
        ]))
    }
}
