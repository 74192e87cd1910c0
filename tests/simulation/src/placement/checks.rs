//! What must hold for each move, after each round, and when the cluster has come to rest.

use std::collections::BTreeSet;

use photondb_base::GroupId;
use photondb_catalog::{ServerId, Table};
use photondb_protocol::placement::{COPIES_MAX, COPIES_PER_SERVER_MAX, Reason, ReplicaMove};

use super::{Checked, Disk, HEAL_AFTER, RaftGroup, World, ZONES};

impl World {
    fn is_lost(&self, server: ServerId) -> bool {
        self.servers[&server].down.is_some_and(|(since, _)| self.round - since > HEAL_AFTER)
    }

    /// The receivers of a group that can complete their copies.
    fn sound_receivers(&self, group: &RaftGroup) -> Vec<ServerId> {
        let mut receivers = self.receivers(group);
        receivers.retain(|server| self.servers[server].disk == Disk::Sound && self.has_leader(group));
        receivers
    }

    /// Must be called before the groups follow the catalog.
    pub(super) fn check_move(&self, next: ReplicaMove) -> Checked {
        let group = &self.groups[&next.group];
        if !self.is_up(next.from) && !self.is_lost(next.from) {
            return Err(format!("{next:?} copies the replica of a server that only restarts").into());
        }
        if !self.sound_receivers(group).is_empty() {
            return Err(format!("{next:?} changes a group that is still copying").into());
        }
        if !group.members.contains(&next.to) && self.room_bytes(next.to) < group.bytes() {
            return Err(format!("{next:?} chooses a server without room").into());
        }
        Ok(())
    }

    pub(super) fn check_round(&self, moves: &[ReplicaMove]) -> Checked {
        let state = self.catalog.state();
        for table in state.partitioned_tables() {
            for (id, group) in self.groups_of(table) {
                self.check_servers(table, group).map_err(|error| format!("group {id} {error}"))?;
            }
        }

        // A server that returns resumes its copies, so the limits only hold for the moment at which a further one begins.
        let copies: Vec<_> = self.groups.values().flat_map(|group| self.sound_receivers(group)).collect();
        if let Some(next) =
            moves.last().filter(|next| matches!(next.reason, Reason::Balancing | Reason::Tags))
        {
            let own = copies.iter().filter(|server| **server == next.to).count();
            if copies.len() > COPIES_MAX || own > COPIES_PER_SERVER_MAX {
                return Err(format!("too many replicas are copied at once: {copies:?}").into());
            }
        }

        if moves.is_empty() && self.groups.values().all(|group| self.receivers(group).is_empty()) {
            self.groups.iter().try_for_each(|(id, group)| self.check_healed(*id, group))?;
        }
        Ok(())
    }

    fn groups_of<'a>(&'a self, table: &'a Table) -> impl Iterator<Item = (GroupId, &'a RaftGroup)> {
        table.partitioning.sets().flat_map(|set| set.groups()).map(|id| (id, &self.groups[&id]))
    }

    fn check_servers(&self, table: &Table, group: &RaftGroup) -> Checked {
        let distinct: BTreeSet<_> = group.shard.replicas.iter().collect();
        if distinct.len() != group.shard.replicas.len() || !distinct.contains(&group.shard.primary) {
            return Err(format!("has the servers {:?}", group.shard).into());
        }

        let is_allowed = |server: &&ServerId| {
            self.requests[&table.id].iter().any(|(zone, _)| *zone == self.servers[*server].zone)
        };
        match distinct.into_iter().find(|server| !is_allowed(server)) {
            Some(server) => Err(format!("has rows on {server}, which has another tag").into()),
            None => Ok(()),
        }
    }

    /// While nothing is copied, no group may be waiting for a replica that a server could take.
    fn check_healed(&self, id: GroupId, group: &RaftGroup) -> Checked {
        let replicas = &group.shard.replicas;
        let has_successor = |lost: &ServerId| {
            self.servers.iter().any(|(other, server)| {
                let is_fit = server.disk == Disk::Sound && server.down.is_none();
                is_fit && server.zone == self.servers[lost].zone && !replicas.contains(other)
            })
        };
        if self.has_leader(group)
            && !replicas.iter().any(|server| self.lags(*server))
            && replicas.iter().any(|server| self.is_lost(*server) && has_successor(server))
        {
            return Err(format!("group {id} is not healed").into());
        }
        Ok(())
    }

    pub(super) fn check_rest(&self) -> Checked {
        let state = self.catalog.state();
        for table in state.partitioned_tables() {
            if state.is_moving(table) {
                return Err(format!("the table {} has not arrived", table.name).into());
            }

            let request = &self.requests[&table.id];
            for (id, group) in self.groups_of(table) {
                let running = group.members.iter().filter(|member| self.is_up(**member));
                let zones: Vec<_> = running.map(|member| self.servers[member].zone).collect();
                let has_count =
                    |(zone, count): &(&str, usize)| zones.iter().filter(|it| *it == zone).count() == *count;
                let leading_zone = self.servers[&group.shard.primary].zone;
                if !request.iter().all(has_count)
                    || zones.len() != group.members.len()
                    || leading_zone != request[0].0
                {
                    return Err(
                        format!("group {id} ends in the zones {zones:?}, led from {leading_zone}").into()
                    );
                }
            }
            self.check_even(&self.groups_of(table).map(|(_, group)| group).collect::<Vec<_>>())?;
        }
        self.check_even(&self.groups.values().collect::<Vec<_>>())
    }

    fn check_even(&self, groups: &[&RaftGroup]) -> Checked {
        for (zone, _) in ZONES {
            let sound =
                self.servers.iter().filter(|(_, server)| server.disk == Disk::Sound && server.down.is_none());
            let load = |id| groups.iter().filter(|group| group.members.contains(id)).count();
            let loads: Vec<_> =
                sound.filter(|(_, server)| server.zone == zone).map(|(id, _)| load(id)).collect();
            if loads.iter().max().zip(loads.iter().min()).is_some_and(|(most, fewest)| most - fewest > 1) {
                return Err(format!("the servers of zone {zone} end with {loads:?} replicas").into());
            }
        }
        Ok(())
    }
}
