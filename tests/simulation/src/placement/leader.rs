//! The root's leader: it runs the product's steps, and tells them what a server would observe.

use std::collections::BTreeMap;
use std::time::Duration;

use photondb_base::{GroupId, Random, TableId};
use photondb_catalog::{PartitionStep, ServerId};
use photondb_protocol::placement::{
    GroupReport, Healer, Member, MoveOrder, MoveSchedule, Observation, Reason, ServerReport, begin_move,
    follow_settings,
};
use photondb_storage::Poison;

use super::{Checked, Copying, FAILURES_MAX, PlacementMistake, ROUNDS, RaftGroup, World};

/// For so many rounds, the copy of a table waits for its groups.
const PATIENCE: u64 = 20;

/// What one term keeps in memory.
#[derive(Default)]
pub(super) struct Leader {
    healer: Healer,
    schedule: MoveSchedule,
    attempts: BTreeMap<TableId, Attempt>,
}

/// The copy of a table.
struct Attempt {
    rounds_left: u64,
    rounds_waited: u64,
}

impl Leader {
    pub(super) fn is_copying(&self) -> bool {
        !self.attempts.is_empty()
    }
}

impl World {
    fn now(&self) -> Duration {
        Duration::from_secs(self.round)
    }

    pub(super) fn lead(&mut self) -> Checked {
        follow_settings(&self.catalog, &[])?;
        self.move_tables()?;
        self.follow_catalog();

        let observation = self.observe();
        let round = self.leader.healer.round(&self.catalog, &Poison::default(), &observation, &[])?;
        for next in &round.moves {
            self.check_move(*next)?;
            *match next.reason {
                Reason::Healing => &mut self.summary.healed,
                Reason::FailedCopy => &mut self.summary.redirected,
                Reason::Tags => &mut self.summary.returned,
                Reason::Balancing => &mut self.summary.balanced,
                Reason::Leadership => &mut self.summary.handed_over,
            } += 1;
        }

        self.follow_catalog();
        self.check_round(&round.moves)?;
        self.convert_and_split(&observation)
    }

    fn move_tables(&mut self) -> Checked {
        let now = self.now();
        for order in self.leader.schedule.step(&self.catalog.state(), &[], now) {
            match order {
                MoveOrder::Cancel(table) => self.fail(table),
                MoveOrder::Begin { table, destination, shares_targets } => {
                    match begin_move(&self.catalog, table, &destination, shares_targets) {
                        Ok(Some(_)) => {
                            // Some tables take longer than the failures last.
                            let is_large = self.round > 1 && self.random.below(4) == 0;
                            let rounds_left = if is_large { ROUNDS } else { self.random.below(8) };
                            self.leader.attempts.insert(table, Attempt { rounds_left, rounds_waited: 0 });
                        }
                        Ok(None) => self.leader.schedule.succeeded(table),
                        Err(_) => self.fail(table),
                    }
                }
            }
        }

        self.follow_catalog();
        self.leader
            .attempts
            .keys()
            .copied()
            .collect::<Vec<_>>()
            .into_iter()
            .try_for_each(|id| self.copy_table(id))
    }

    fn copy_table(&mut self, id: TableId) -> Checked {
        let state = self.catalog.state();
        let partitioning = &state.table_by_id(id).ok_or("no table")?.partitioning;
        let has_leaders =
            partitioning.sets().flat_map(|set| set.groups()).all(|it| self.has_leader(&self.groups[&it]));
        let is_founded = |group: &RaftGroup| {
            self.receivers(group).is_empty() && 2 * group.members.len() > group.shard.replicas.len()
        };
        let mut target = partitioning.target().into_iter().flat_map(|set| set.groups());
        let can_copy = has_leaders && target.all(|group| is_founded(&self.groups[&group]));

        let attempt = self.leader.attempts.get_mut(&id).ok_or("no attempt")?;
        attempt.rounds_waited = if can_copy { 0 } else { attempt.rounds_waited + 1 };
        if attempt.rounds_waited > PATIENCE {
            self.fail(id);
        } else if can_copy && attempt.rounds_left > 0 {
            attempt.rounds_left -= 1;
        } else if can_copy {
            self.catalog.partition_step(PartitionStep::Switch(id, partitioning.version))?;
            self.leader.attempts.remove(&id);
            self.leader.schedule.succeeded(id);
            self.summary.copied_tables += 1;
        }
        Ok(())
    }

    fn fail(&mut self, table: TableId) {
        // This is refused if the attempt has not begun.
        drop(self.catalog.partition_step(PartitionStep::Cancel(table)));
        let now = self.now();
        self.leader.attempts.remove(&table);
        self.leader.schedule.failed(table, now);
    }

    fn observe(&self) -> Observation {
        let state = self.catalog.state();
        let moving = state.partitioned_tables().filter(|table| state.is_moving(table));
        let mut hidden: Vec<GroupId> = Vec::new();
        if self.makes(PlacementMistake::AwaitTableMoves) {
            hidden.extend(moving.flat_map(|table| table.partitioning.sets()).flat_map(|set| set.groups()));
        }

        let led = self.groups.iter().filter(|(id, group)| self.has_leader(group) && !hidden.contains(id));
        Observation {
            now: self.now(),
            servers: self.servers.keys().map(|id| (*id, self.server_report(*id))).collect(),
            groups: led.map(|(id, group)| (*id, self.group_report(group))).collect(),
        }
    }

    fn server_report(&self, server: ServerId) -> ServerReport {
        let silence = |(since, _)| match self.makes(PlacementMistake::HealAtOnce) {
            true => Duration::MAX,
            false => Duration::from_secs(self.round - since),
        };
        let is_failing = |group: &RaftGroup| {
            matches!(group.copies.get(&server), Some(Copying::Failing { failures }) if *failures >= FAILURES_MAX)
                && !self.makes(PlacementMistake::IgnoreFailures)
        };
        ServerReport {
            silence: self.servers[&server].down.map(silence),
            room_bytes: (!self.makes(PlacementMistake::IgnoreDisks)).then(|| self.room_bytes(server)),
            failing: self.groups.iter().filter(|(_, group)| is_failing(group)).map(|(id, _)| *id).collect(),
        }
    }

    fn group_report(&self, group: &RaftGroup) -> GroupReport {
        let servers: Vec<ServerId> = match self.makes(PlacementMistake::IgnoreCopies) {
            true => group.shard.replicas.clone(),
            false => group.members.iter().copied().collect(),
        };
        let member =
            |server| Member { server, votes: true, is_ready: self.is_up(server) && !self.lags(server) };
        GroupReport { members: servers.into_iter().map(member).collect(), bytes: group.bytes() }
    }
}
