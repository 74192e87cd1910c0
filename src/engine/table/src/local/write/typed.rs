//! The rows of a table that has a [`TableType`].

use std::sync::atomic::Ordering;

use photondb_datum::{Datum, Text, pseudo};

use super::Writer;
use super::declared::plain_object;
use crate::declarations::{TableType, UPDATED_COLUMN, updated_seconds};
use crate::error::{RowError, TableError};
use crate::local::Transaction;
use crate::local::declared::OpenDeclarations;
use crate::local::table::TableState;

impl TableState {
    #[inline]
    pub(crate) fn table_type(&self) -> Option<TableType> {
        self.declarations.as_ref()?.layout.current.table_type
    }
}

impl Writer<'_> {
    /// Sets `_updated` in a valid row. In a stream, even a write that changes nothing renews its row.
    #[inline(never)]
    pub(super) fn stamped(
        &self,
        declared: &OpenDeclarations,
        old: &Datum,
        new: Datum,
    ) -> Result<Datum, RowError> {
        let Some(table_type) = declared.layout.current.table_type.filter(|_| !self.expires) else {
            return Ok(new);
        };
        let Some(row) = plain_object(&new) else { return Ok(new) };
        let name = Text::from_static(UPDATED_COLUMN);
        let may_set_time = self.op.rules.as_ref().is_none_or(|rules| rules.may_set_time());
        if old.is_null() && may_set_time && updated_seconds(&new).is_some() {
            return Ok(new);
        }
        if let Some(time) = old.get(UPDATED_COLUMN).filter(|_| table_type.keeps_deleted_rows())
            && Datum::Object(row.clone().with(name.clone(), time)) == *old
        {
            return Ok(old.clone());
        }
        let compute = || Ok::<_, RowError>(declared.next_time(self.op.now_seconds));
        let time = match self.transaction {
            Some(transaction) => transaction.defaults.repeat_or((self.table.id, &name), compute),
            None => compute(),
        }?;
        Ok(Datum::Object(row.with(name, time)))
    }

    /// Whether a row of a stream only waits for its deletion, so that an insert may take its key.
    pub(super) fn has_expired(&self, state: &TableState, row: &Datum) -> bool {
        matches!(state.table_type(), Some(TableType::Stream { .. }))
            && state.expiry.as_ref().is_some_and(|expiry| expiry.rule.is_due(row, self.op.now_seconds))
    }

    /// Whether new rows are dropped for lack of subscribers.
    #[inline]
    pub(super) fn discards_inserts(&mut self, state: &TableState) -> Result<bool, TableError> {
        if matches!(state.table_type(), Some(TableType::Stream { is_ephemeral: true, .. })) {
            self.lacks_subscribers()
        } else {
            Ok(false)
        }
    }

    /// The other servers are asked once for each write.
    #[inline(never)]
    fn lacks_subscribers(&mut self) -> Result<bool, TableError> {
        if self.table.listeners.len()? > 0 {
            return Ok(false);
        }
        if !self.engine.is_replicated() {
            return Ok(true);
        }
        if self.has_remote_subscribers.is_none() {
            let shards = self.shards.or(self.transaction.map(Transaction::shards));
            let remote = shards.and_then(|shards| shards.context.remote_subscribers.get());
            self.has_remote_subscribers = remote.map(|remote| remote.may_exist(self.table.id)).transpose()?;
        }
        Ok(self.has_remote_subscribers == Some(false))
    }
}

impl OpenDeclarations {
    /// The current time, or else a microsecond after the last result.
    fn next_time(&self, now_seconds: f64) -> Datum {
        // The time of a query is rounded to milliseconds, and the result must not be in the future.
        const ROUNDING_US: u64 = 500;
        self.updated_us
            .fetch_max(((now_seconds * 1e6).round() as u64).saturating_sub(ROUNDING_US), Ordering::Relaxed);
        let seconds = self.updated_us.fetch_add(1, Ordering::Relaxed) as f64 / 1e6;
        match pseudo::time(seconds, "+00:00") {
            Datum::Object(rounded) => {
                Datum::Object(rounded.with("epoch_time".into(), Datum::Number(seconds)))
            }
            other => other,
        }
    }
}
