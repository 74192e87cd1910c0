//! Noting which entries a result depends on, so that it is held back until their hard writes are durable.

use std::sync::Arc;

use photondb_base::{LogPosition, TableId};
use photondb_datum::Datum;
use photondb_storage::{Engine, Entries, LeafGroups, Seen, Snapshot, StorageError};

use super::scan::Scan;
use super::stream::StreamContext;
use super::table::OpenTable;
use super::{LocalShards, read_document};
use crate::error::TableError;
use crate::read::ReadMode;
use crate::write::WriteSummary;

impl StreamContext {
    /// Notes entries that are read from a snapshot.
    #[inline]
    pub(super) fn note(
        &self,
        mode: ReadMode,
        snapshot: &dyn Snapshot,
        entries: Entries<'_>,
    ) -> Result<(), StorageError> {
        match mode {
            ReadMode::Outdated => Ok(()),
            ReadMode::Single | ReadMode::Majority => Seen::note(&self.engine, snapshot.position(), entries),
        }
    }

    /// Notes an encoded primary key, and returns its document.
    #[inline(always)]
    pub(super) fn get(
        &self,
        table: &OpenTable,
        mode: ReadMode,
        snapshot: &dyn Snapshot,
        key: &[u8],
    ) -> Result<Option<Datum>, TableError> {
        if self.engine.pending_writes().is_some() {
            self.note(mode, snapshot, Entries::Key(table.state().layout.tree, key))?;
        }
        read_document(table, snapshot, key)
    }

    /// The same snapshot, which notes all that is read from it.
    pub(super) fn watch(&self, mode: ReadMode, snapshot: Arc<dyn Snapshot>) -> Arc<dyn Snapshot> {
        match mode {
            ReadMode::Outdated => snapshot,
            ReadMode::Single | ReadMode::Majority => Seen::watch(&self.engine, snapshot),
        }
    }

    /// The snapshot that a scan reads.
    pub(super) fn watch_scan(
        &self,
        mode: ReadMode,
        snapshot: Arc<dyn Snapshot>,
        scan: &mut Scan,
    ) -> Result<Arc<dyn Snapshot>, StorageError> {
        // A range of primary keys is noted now, because the column cache or other threads may read it.
        let Some(walk) = scan.primary_walk() else { return Ok(self.watch(mode, snapshot)) };
        self.note(mode, snapshot.as_ref(), Entries::Range(walk.tree(), walk.range()))?;
        Ok(snapshot)
    }

    /// Notes what the outcome of a write reveals about earlier ones. `None` stands for an error.
    pub(super) fn note_outcome(
        &self,
        table: &OpenTable,
        summary: Option<&WriteSummary>,
    ) -> Result<(), StorageError> {
        let entries = match summary {
            Some(summary) if summary.errors == 0 && !reveals_documents(summary) => return Ok(()),
            Some(summary) if summary.errors == 0 => Entries::Tree(table.state().layout.tree),
            // The cause of a refusal can be in any table.
            Some(_) | None => Entries::All,
        };
        Seen::note(&self.engine, self.engine.applied(), entries)
    }
}

impl LocalShards {
    /// Notes all documents of a table, and returns their tree. `None` if that does not show their changes.
    pub(super) fn newest_documents(&self, table: TableId) -> Result<Option<LeafGroups>, TableError> {
        if self.branch.is_some() {
            return Ok(None);
        }
        let table = self.table(table)?;
        let Some(snapshot) = self.snapshot_for(&table, ReadMode::Single, None)? else { return Ok(None) };

        let tree = table.state().layout.tree;
        self.context.note(ReadMode::Single, snapshot.as_ref(), Entries::Tree(tree))?;
        Ok(Some(LeafGroups::new(snapshot.as_ref(), tree)?))
    }

    /// Notes all changes that the subscribers of a table have received.
    pub(super) fn note_delivered(&self, table: TableId) -> Result<(), StorageError> {
        let engine = &self.context.engine;
        if engine.pending_writes().is_none() {
            return Ok(());
        }

        // A system table has no documents, and a dropped one no longer has them. Both depend on definitions.
        let entries =
            self.table(table).map_or(Entries::All, |table| Entries::Tree(table.state().layout.tree));
        Seen::note(engine, engine.applied(), entries)
    }
}

/// Whether a summary depends on stored documents that its own acknowledgement does not cover.
fn reveals_documents(summary: &WriteSummary) -> bool {
    let is_synced_after_reads = summary.acknowledgement.durable > LogPosition::default();
    let has_old_documents = summary.changes.iter().any(|change| !change.old.is_null());
    summary.unchanged + summary.skipped > 0 || has_old_documents && !is_synced_after_reads
}

/// Waits until all hard writes so far are durable. Views and rollups do that before they store what they have derived, since
/// their own writes are soft.
pub(super) fn wait_for_hard_writes(engine: &dyn Engine) -> Result<(), StorageError> {
    engine.pending_writes().map_or(Ok(()), |pending| engine.wait_durable(pending.last()))
}
