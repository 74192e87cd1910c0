//! Finding the stored documents that a new unique index or a new `ttl` or `due` could not handle.
//!
//! Builds cannot refuse these documents: they also renew indexes that are older than that rule.

use photondb_base::{IndexId, TableId, inline_budget};
use photondb_datum::{Datum, Text};
use photondb_storage::StorageError;

use super::key_search::visit_all;
use crate::error::{RowError, TableError};
use crate::function::Flow;
use crate::local::LocalShards;
use crate::local::entry::entries_of;
use crate::local::unique::shown;
use crate::raised_limits::for_stored;
use crate::read::{Budget, ReadOp};
use crate::timers::unfit_time;

/// Stands for the primary key in entries that are never stored.
const ANY_KEY: &[u8] = &[0];

impl LocalShards {
    /// See [`Tables::verify_index`](crate::Tables::verify_index).
    pub(crate) fn find_unfit_for_index(
        &self,
        id: TableId,
        index: IndexId,
    ) -> Result<Option<RowError>, TableError> {
        let state = self.table(id)?.state();
        let index = state.index(index)?;
        let mut values = Vec::new();
        let mut entries = Vec::new();
        self.find_unfit(id, |document| {
            entries.clear();
            for_stored(|| entries_of(index, ANY_KEY, document, &mut values, &mut entries))
                .map_err(TableError::IndexQuery)
        })
    }

    /// See [`Tables::verify_times`](crate::Tables::verify_times).
    pub(crate) fn find_unfit_time(
        &self,
        id: TableId,
        setting: &str,
        field: &Text,
    ) -> Result<Option<RowError>, TableError> {
        self.find_unfit(id, |document| {
            Ok(document.get(field).and_then(|value| unfit_time(setting, field, &value)))
        })
    }

    fn find_unfit(
        &self,
        id: TableId,
        mut judge: impl FnMut(&Datum) -> Result<Option<RowError>, TableError>,
    ) -> Result<Option<RowError>, TableError> {
        inline_budget::before_waiting().map_err(StorageError::from)?;
        let state = self.table(id)?.state();
        let mut found = None;
        visit_all(self, ReadOp::all(id), Budget::default().rows_max, |document| {
            let Some(reason) = judge(&document)? else { return Ok(Flow::Continue) };
            let key = shown(&document.get(&state.layout.primary_key).unwrap_or(Datum::Null));
            found = Some(RowError::new(format!(
                "In the document with the primary key `{key}`: {}",
                reason.message
            )));
            Ok(Flow::Stop)
        })?;
        Ok(found)
    }
}
