//! What operators and users do, and what fails.

use photondb_base::{Random, TableId};
use photondb_catalog::{Replicas, ServerId, TableEdit, TableOptions};
use photondb_table::PartitionBy;

use super::leader::Leader;
use super::{Checked, Disk, GROUP_BYTES, HEAL_AFTER, LEADER, RaftGroup, Server, World, ZONES, settings};

/// The table that is reconfigured. At first, it shares the groups of another one.
const SCRATCH: &str = "scratch";

impl World {
    pub(super) fn add_server(&mut self, zone: &'static str, disk: Disk) -> Checked {
        let id = ServerId(self.servers.len() as u128 + 1);
        self.servers.insert(id, Server { zone, disk, down: None });
        drop(self.catalog.register_server(settings(id, zone))?);
        Ok(())
    }

    /// Gives each zone as many sound servers as a table can ask for.
    pub(super) fn add_missing_servers(&mut self) -> Checked {
        for (zone, wanted) in ZONES {
            let is_sound = |server: &&Server| {
                let is_destroyed = server.down.is_some_and(|(_, returns_at)| returns_at == u64::MAX);
                server.zone == zone && server.disk == Disk::Sound && !is_destroyed
            };
            for _ in self.servers.values().filter(is_sound).count()..wanted {
                self.add_server(zone, Disk::Sound)?;
            }
        }
        Ok(())
    }

    pub(super) fn create_tables(&mut self) -> Checked {
        let mut zones = ZONES.map(|(zone, _)| (zone, 1));
        zones.rotate_left(self.random.below(3) as usize);
        let shards = 1 + self.random.below(4) as usize;

        for (name, shards, request) in [
            ("orders", shards, &[ZONES[0]][..]),
            (SCRATCH, shards, &[ZONES[0]][..]),
            ("zoned", 1 + self.random.below(5) as usize, &zones[..]),
        ] {
            let created = self.catalog.edit().create_table("test", name, TableOptions::default())?;
            self.configure(created.outcome.new.ok_or("no table")?.id, shards, request)?;
        }
        Ok(())
    }

    /// Does what `reconfigure` does. Nothing happens if that is refused, because servers are down.
    fn configure(&mut self, id: TableId, count: usize, request: &[(&'static str, usize)]) -> Checked {
        let state = self.catalog.state();
        let table = state.table_by_id(id).ok_or("no table")?;
        let replicas = Replicas::by_tag(request.iter().map(|(zone, count)| ((*zone).into(), *count)))
            .with_primary_tag(Some(request[0].0.into()));

        // A table of 0.1.5 has no request.
        let is_old = request.len() > 1 && self.random.below(3) == 0;
        let chosen = match is_old {
            true => self.catalog.shards(Some(table), count, &replicas),
            false => state.place_partitions(table.database, Some(table), count, &replicas),
        };
        let Ok(shards) = chosen else { return Ok(()) };
        let edit = TableEdit {
            shards: Some(shards),
            partition: Some(Some(PartitionBy::Key)),
            ..TableEdit::default()
        };
        drop(self.catalog.edit().configure_table(id, edit)?);
        self.requests.insert(id, request.to_vec());
        Ok(())
    }

    pub(super) fn any_event(&mut self) -> Checked {
        let chosen = ServerId(LEADER.0 + 1 + u128::from(self.random.below(self.servers.len() as u64 - 1)));
        let zone = ZONES[self.random.below(3) as usize].0;
        match self.random.below(10) {
            0 | 1 => self.add_server(zone, Disk::Sound)?,
            2 => self.add_server(zone, Disk::Small(self.random.below(4 * GROUP_BYTES)))?,
            3 => self.add_server(zone, Disk::Broken)?,
            4 => self.stop(chosen, self.round + 1 + self.random.below(HEAL_AFTER - 1)),
            5 => self.destroy(chosen),
            6 => {
                let returns_at = self.round + 2 * HEAL_AFTER + self.random.below(40);
                let servers =
                    self.servers.iter().filter(|(_, server)| server.zone == zone).map(|(id, _)| *id);
                servers.collect::<Vec<_>>().into_iter().for_each(|server| self.stop(server, returns_at));
            }
            7 => self.leader = Leader::default(),
            kind => {
                let id = self.catalog.state().table("test", SCRATCH)?.id;
                let replicas = if self.random.below(2) == 0 { 1 } else { ZONES[0].1 };
                self.configure(id, 1 + self.random.below(5) as usize, &[(ZONES[0].0, replicas)])?;
                if kind == 9 {
                    self.destroy(chosen);
                }
            }
        }
        Ok(())
    }

    fn stop(&mut self, server: ServerId, returns_at: u64) {
        if let Some(server) = self.servers.get_mut(&server) {
            server.down.get_or_insert((self.round, returns_at));
        }
    }

    /// Does nothing if a table could lose a group for good.
    fn destroy(&mut self, server: ServerId) {
        let survives = |group: &RaftGroup| {
            let is_whole = group.members.len() >= 3 && group.members.iter().all(|member| self.is_up(*member));
            is_whole || !(group.is_home && group.members.contains(&server))
        };
        if self.groups.values().all(survives) {
            self.stop(server, u64::MAX);
        }
    }
}
