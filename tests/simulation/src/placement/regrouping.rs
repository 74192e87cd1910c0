//! A table of the last release that is converted from its ranges, and then grows.

use photondb_catalog::{Replicas, Table, TableOptions};
use photondb_protocol::placement::{Observation, RangeCondition, regroup};

use super::{Checked, Disk, GROUP_BYTES, ROUNDS, World, ZONES};

const NAME: &str = "ranges";
const RANGES: usize = 2;
/// So many partitions are enough for its final size.
const FINAL_PARTITIONS: usize = 8;

impl World {
    pub(super) fn create_range_table(&mut self) -> Checked {
        let (zone, servers) = ZONES[0];
        let replicas = Replicas::by_tag([(zone.into(), 2)]);
        let placement = Some(self.catalog.shards(None, RANGES, &replicas)?);
        let created = self.catalog.edit().create_table(
            "test",
            NAME,
            TableOptions { placement, ..TableOptions::default() },
        )?;

        let id = created.outcome.new.ok_or("no table")?.id;
        self.requests.insert(id, vec![(zone, servers)]);
        self.sizes.insert(id, 0);
        Ok(())
    }

    pub(super) fn grow_tables(&mut self) {
        let bytes = FINAL_PARTITIONS as u64 * GROUP_BYTES * self.round.min(ROUNDS) / ROUNDS;
        self.sizes.values_mut().for_each(|size| *size = bytes);
    }

    fn has_all_ranges(&self, table: &Table) -> bool {
        table.shards.iter().all(|shard| shard.replicas.iter().any(|server| self.is_up(*server)))
    }

    pub(super) fn convert_and_split(&mut self, observation: &Observation) -> Checked {
        let state = self.catalog.state();
        let Ok(table) = state.table("test", NAME) else { return Ok(()) };
        let condition = if self.has_all_ranges(table) {
            RangeCondition::Divided(RANGES)
        } else {
            RangeCondition::Unavailable
        };
        let ranges = Vec::from_iter(table.partitioning.home.is_none().then_some((table.id, condition)));

        if regroup(&self.catalog, observation, &ranges, |id| self.sizes.get(&id).copied())?.begun.is_none() {
            return Ok(());
        }
        if state.partitioned_tables().any(|other| state.is_moving(other)) {
            return Err("a table is regrouped while another copy is under way".into());
        }
        if ranges.is_empty() {
            self.summary.splits += 1;
        } else {
            self.summary.converted += 1;
        }
        Ok(())
    }

    pub(super) fn check_regrouped(&self) -> Checked {
        let state = self.catalog.state();
        let Ok(table) = state.table("test", NAME) else { return Ok(()) };

        // A copy may find no room on a small disk, and both replicas of a range may have been destroyed before it began.
        let may_wait = self.servers.values().any(|server| matches!(server.disk, Disk::Small(_)));
        let Some(home) = &table.partitioning.home else {
            let is_blocked = may_wait || !self.has_all_ranges(table);
            return if is_blocked { Ok(()) } else { Err("a table keeps its ranges".into()) };
        };

        let count = home.shards.len();
        if count > FINAL_PARTITIONS || count < FINAL_PARTITIONS && !may_wait {
            return Err(format!("a table that has grown ends with {count} partitions").into());
        }
        Ok(())
    }
}
