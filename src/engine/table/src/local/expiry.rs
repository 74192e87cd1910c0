//! Expiring documents: a hidden index by expiry time, and a thread that deletes expired documents
//! with ordinary writes.

use std::collections::BinaryHeap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use photondb_base::{Clock, TreeId};
use photondb_datum::{Datum, Text, packed};
use photondb_storage::{Direction, Durability, Engine, KeyRange, stub};

use super::build::Builder;
use super::change_log::ChangeLog;
use super::entry::FoundEntry;
use super::keys;
use super::table::{OpenIndex, OpenTable};
use super::watch::{Watch, Watcher};
use super::write;
use crate::declarations::TableType;
use crate::error::{RowError, TableError};
use crate::function::{IndexFunction, WriteFunction};
use crate::index_method::{IndexEntry, IndexMethod, IndexValue};
use crate::limits::{EXPIRY_BATCH_ROWS_MAX, EXPIRY_SWEEP_MS};
use crate::timers::{seconds_of, unfit_time};
use crate::write::{ReturnChanges, Skip, Verb, WriteKind, WriteOp};

/// Later than any expiry time.
pub(crate) const NEVER_DUE: u64 = u64::MAX;

/// How the documents of a table expire.
pub(crate) struct Expiry {
    pub(crate) index: Arc<OpenIndex>,
    pub(crate) rule: Arc<ExpiryRule>,
}

/// When a document expires: some time after the time in one of its fields.
pub(crate) struct ExpiryRule {
    pub(crate) field: Text,
    pub(crate) after_seconds: f64,
}

impl ExpiryRule {
    /// Whether a document has expired.
    pub(super) fn is_due(&self, document: &Datum, now_seconds: f64) -> bool {
        document
            .get(&self.field)
            .and_then(|time| self.due(&time))
            .is_some_and(|due| due <= ordered(now_seconds))
    }

    /// The expiry time as a number for the hidden index, given the value of the field. `None` if the
    /// document never expires.
    fn due(&self, time: &Datum) -> Option<u64> {
        Some(ordered(seconds_of(time)? + self.after_seconds))
    }

    /// The time in a document's field as an ordered number. Unlike expiry times, these are not rounded by a long delay.
    fn start(&self, document: &Datum) -> Option<u64> {
        seconds_of(&document.get(&self.field)?).map(ordered)
    }
}

impl IndexFunction for ExpiryRule {
    fn value(&self, document: &Datum) -> Result<Option<Datum>, RowError> {
        Ok(document.get(&self.field))
    }

    fn may_read(&self, field: &str) -> bool {
        self.field == *field
    }
}

impl IndexMethod for ExpiryRule {
    fn entries(&self, time: Datum, out: &mut Vec<IndexValue>) -> Result<(), RowError> {
        match self.due(&time) {
            Some(due) => {
                let key = Bytes::copy_from_slice(&due.to_be_bytes());
                out.push(IndexValue::Raw(IndexEntry::new(key, Bytes::new())));
            }
            None => out.extend(unfit_time("ttl", &self.field, &time).map(IndexValue::Unfit)),
        }
        Ok(())
    }
}

/// The expiry time in an entry of the hidden index.
pub(crate) fn due_of(secondary: &[u8]) -> u64 {
    secondary.try_into().map_or(NEVER_DUE, u64::from_be_bytes)
}

/// Converts seconds to an integer with the same order.
pub(crate) fn ordered(seconds: f64) -> u64 {
    let bits = seconds.to_bits();
    if bits >> 63 == 0 { bits | 1 << 63 } else { !bits }
}

/// Which documents are deleted.
#[derive(Clone, Copy)]
enum Cutoff {
    /// Those that expire up to this time.
    Due(u64),
    /// Those whose [start](ExpiryRule::start) is not later.
    Start(u64),
}

/// Deletes a document if it is still within the cutoff when its latch is held.
struct DeleteDue {
    expiry: Arc<Expiry>,
    cutoff: Cutoff,
}

impl WriteFunction for DeleteDue {
    fn new_row(&self, old: &Datum) -> Result<Datum, RowError> {
        let rule = &self.expiry.rule;
        let is_due = match self.cutoff {
            Cutoff::Due(now) => {
                old.get(&rule.field).and_then(|time| rule.due(&time)).is_some_and(|due| due <= now)
            }
            Cutoff::Start(last) => rule.start(old).is_some_and(|start| start <= last),
        };
        // If the table has another rule by now, nothing is deleted.
        Ok(if is_due && self.expiry.index.check_present().is_ok() { Datum::Null } else { old.clone() })
    }
}

/// Deletes expired documents of all tables that have an expiry rule, and trims change logs.
pub(crate) struct Expirer {
    engine: Arc<dyn Engine>,
    clock: Arc<dyn Clock>,
    builder: Arc<Builder>,
    watch: Watch,
}

impl Watcher for Expirer {
    fn watch(&self) -> &Watch {
        &self.watch
    }

    fn concerns(&self, table: &OpenTable) -> bool {
        let state = table.state();
        state.expiry.is_some() || state.layout.change_log.is_some()
    }

    /// Deletes all expired documents: one batch of each table in turn, until nothing is left.
    fn work(&self, mut tables: Vec<Arc<OpenTable>>) -> Duration {
        self.trim_logs(&tables);
        let now = ordered(self.clock.now_seconds());
        while !tables.is_empty() && !self.watch.is_stopped() {
            tables.retain(|table| match self.sweep_table(table, now) {
                Ok(more) => more,
                Err(TableError::NoTable(_)) => false,
                Err(error) => {
                    table.due.fetch_min(0, Ordering::AcqRel);
                    tracing::warn!(table = %table.id, %error, "expired documents could not be deleted");
                    false
                }
            });
        }
        Duration::from_millis(EXPIRY_SWEEP_MS)
    }
}

impl Expirer {
    pub(crate) fn new(engine: Arc<dyn Engine>, clock: Arc<dyn Clock>, builder: Arc<Builder>) -> Arc<Self> {
        Arc::new(Self { engine, clock, builder, watch: Watch::new("expiry") })
    }

    fn trim_logs(&self, tables: &[Arc<OpenTable>]) {
        let now_seconds = self.clock.now_seconds();
        let mut logs: Vec<_> = tables.iter().filter_map(|table| ChangeLog::of(&self.engine, table)).collect();
        while !logs.is_empty() && !self.watch.is_stopped() {
            logs.retain(|log| {
                let trimmed = log.trim(now_seconds);
                trimmed
                    .inspect_err(|error| tracing::warn!(%error, "a change log could not be trimmed"))
                    .unwrap_or(false)
            });
        }
    }

    /// Deletes a batch of a table's expired documents. Returns whether there may be more.
    fn sweep_table(&self, table: &Arc<OpenTable>, now: u64) -> Result<bool, TableError> {
        let state = table.state();
        let Some(expiry) = &state.expiry else { return Ok(false) };
        // Only the index of a rollup keeps the numbers of expired documents. As long as a restart would
        // build it again, from the documents that exist then, none may expire.
        let is_at_risk = |index: &Arc<OpenIndex>| {
            index.rollup.is_some() && !index.recorded.load(Ordering::Acquire) && index.error().is_none()
        };
        if state.indexes.iter().any(is_at_risk) {
            return Ok(false);
        }
        if let Some(TableType::Stream { rows_max: Some(rows_max), .. }) = state.table_type() {
            let surplus = self.surplus(state.layout.tree, expiry, rows_max)?;
            if let Some(&(last, _)) = surplus.last() {
                let keys = surplus.iter().filter_map(|(_, key)| keys::decode(key)).collect();
                if self.delete(table, expiry, keys, Cutoff::Start(last))?
                    && surplus.len() == EXPIRY_BATCH_ROWS_MAX
                {
                    return Ok(true);
                }
            }
        }
        // While the index is built, `due` does not include all documents, so always search the
        // tree.
        let is_ready = expiry.index.ready.load(Ordering::Acquire);
        if is_ready && table.due.load(Ordering::Acquire) > now {
            return Ok(false);
        }
        // Reset it first. Writers lower it after they commit, so changes after the snapshot are not
        // missed.
        table.due.store(NEVER_DUE, Ordering::Release);
        let (keys, next) = self.due_keys(&expiry.index, now)?;
        table.due.fetch_min(next, Ordering::AcqRel);
        Ok(!keys.is_empty() && self.delete(table, expiry, keys, Cutoff::Due(now))? && next <= now)
    }

    /// Returns whether any document was deleted.
    fn delete(
        &self,
        table: &Arc<OpenTable>,
        expiry: &Arc<Expiry>,
        keys: Vec<Datum>,
        cutoff: Cutoff,
    ) -> Result<bool, TableError> {
        let op = WriteOp {
            table: table.id,
            kind: WriteKind::Replace {
                keys,
                function: Arc::new(DeleteDue { expiry: expiry.clone(), cutoff }),
                verb: Verb::Delete,
            },
            durability: Some(Durability::Soft),
            return_changes: ReturnChanges::No,
            skip: Skip::HookAndTriggers,
            now_seconds: 0.0,
            rules: None,
            revision: None,
            own_checks: None,
            load: None,
        };
        self.builder.record_stale(table)?;
        let summary = write::expire(self.engine.as_ref(), table, &op)?;
        if let Some(error) = summary.first_error {
            let detail = table.may_be_quoted().then_some(error);
            tracing::warn!(table = %table.id, detail, "an expired document could not be deleted");
        }
        Ok(summary.deleted > 0)
    }

    /// The starts and keys of a batch of the oldest documents, which must go early so that `rows_max` remain.
    fn surplus(&self, tree: TreeId, expiry: &Expiry, rows_max: u64) -> Result<Vec<(u64, Bytes)>, TableError> {
        let Expiry { index, rule } = expiry;
        if !index.ready.load(Ordering::Acquire) {
            return Ok(Vec::new());
        }
        let snapshot = self.engine.snapshot();
        let surplus = snapshot.count(index.tree, &KeyRange::all())?.saturating_sub(rows_max);
        let count = surplus.min(EXPIRY_BATCH_ROWS_MAX as u64) as usize;
        let mut cursor = snapshot.range(index.tree, KeyRange::all(), Direction::Forward);
        let mut oldest = BinaryHeap::new();
        let mut last_due = None;
        while let Some((key, value)) = cursor.next()? {
            let Some(entry) = FoundEntry::parse(key, &value) else { continue };
            let due = Some(due_of(&entry.secondary()));
            // Entries with equal expiry times are in the order of their keys, so any of them may be the oldest.
            if oldest.len() == count && due != last_due {
                break;
            }
            last_due = due;
            let key = entry.primary();
            let document = stub::get(snapshot.as_ref(), tree, &key)?.map(packed::decode).transpose()?;
            oldest.extend(document.and_then(|document| rule.start(&document)).map(|start| (start, key)));
            if oldest.len() > count {
                oldest.pop();
            }
        }
        Ok(oldest.into_sorted_vec())
    }

    /// The keys of a batch of expired documents, and the expiry time of the next one.
    fn due_keys(&self, index: &OpenIndex, now: u64) -> Result<(Vec<Datum>, u64), TableError> {
        let snapshot = self.engine.snapshot();
        let mut cursor = snapshot.range(index.tree, KeyRange::all(), Direction::Forward);
        let mut keys = Vec::new();
        while let Some((key, value)) = cursor.next()? {
            let Some(entry) = FoundEntry::parse(key, &value) else { continue };
            let due = due_of(&entry.secondary());
            if due > now || keys.len() >= EXPIRY_BATCH_ROWS_MAX {
                return Ok((keys, due));
            }
            keys.extend(keys::decode(&entry.primary()));
        }
        Ok((keys, NEVER_DUE))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_keep_the_order_of_times() {
        let seconds = [f64::MIN, -1e9, -1.5, -0.0, 0.0, 0.001, 1.0, 1e9, 1e12, f64::MAX];
        assert!(seconds.windows(2).all(|pair| ordered(pair[0]) <= ordered(pair[1])));
        assert!(seconds.iter().all(|seconds| ordered(*seconds) < NEVER_DUE));
        assert_eq!(due_of(&ordered(3.5).to_be_bytes()), ordered(3.5));
    }
}
