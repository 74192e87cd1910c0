//! Converts tables with ranges, and splits those that have grown. `photondb_protocol::placement` decides, and this reports.

use std::sync::atomic::Ordering;

use photondb_base::TableId;
use photondb_base::progress::{Subject, WorkKind};
use photondb_catalog::{CatalogError, Regrouping};
use photondb_protocol::placement::{Regrouped, regroup};
use photondb_table::Shards;

use super::Director;
use super::placement::{observe, stored_bytes};
use crate::gossip::SILENCE_MAX;
use crate::peers::Peers;

impl Director {
    /// Begins the next conversion or split. Must be called about once a second.
    pub(super) fn convert_and_split(&self, peers: &Peers) -> Result<(), CatalogError> {
        // A new leader has yet to hear how much room the others have.
        if self.begun.elapsed() < SILENCE_MAX || !self.leaving().is_empty() {
            return Ok(());
        }

        let state = self.root.catalog.state();
        let ranges = peers.env.range_tables(&state);
        let bytes_of = |table| Some(stored_bytes(&self.root.tables.sizes(table).ok()?));
        let Regrouped { begun, lacking_room } =
            regroup(&self.root.catalog, &observe(peers, &state), &ranges, bytes_of)?;
        match begun {
            Some((table, Regrouping::Partitions(_, shards))) => {
                tracing::info!(table = %table.name, partitions = shards.len(), "a table gets new partitions");
            }
            Some((table, Regrouping::WholeCopies)) => {
                tracing::info!(table = %table.name, "every server gets a whole copy of a table with ranges");
            }
            None => {}
        }
        self.note_lack_of_room(&lacking_room);
        Ok(())
    }

    fn note_lack_of_room(&self, tables: &[TableId]) {
        let mut blocked = self.blocked_tables.lock();
        if self.has_ended.load(Ordering::Acquire) {
            return;
        }

        blocked.retain(|table, _| tables.contains(table));
        for table in tables {
            let begin = || self.root.catalog.tracker().begin(WorkKind::Move, Subject::Table(*table));
            blocked
                .entry(*table)
                .or_insert_with(begin)
                .waits_for("room on the disks for a second copy; the table stays in use meanwhile");
        }
    }
}
