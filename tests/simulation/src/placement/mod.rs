//! Simulates placement: servers join, restart and are destroyed, zones fail, disks are too small, and tables are
//! reconfigured, converted and split.
//!
//! The catalog and the steps of the root's leader are the product's. A group is reduced to its members and the progress of its
//! copies, and the copy of a table to its duration. The checks use these, not what the leader believes.

mod checks;
mod events;
mod leader;
mod regrouping;

use std::collections::{BTreeMap, BTreeSet};
use std::error::Error;
use std::sync::Arc;

use photondb_base::{GroupId, ManualClock, Random, SeededRandom, TableId};
use photondb_catalog::{
    AutomaticSharding, Catalog, CatalogOptions, ClusterMember, LEVEL, Server as Settings, ServerId,
    ShardConfig,
};
use photondb_storage::MemoryEngine;
use photondb_table::{LocalShards, LocalShardsOptions};

use self::leader::Leader;
use crate::Violation;
use crate::shards::NoFunctions;

type Checked<T = ()> = Result<T, Box<dyn Error>>;

/// The rounds with failures, and those within which the cluster must have come to rest afterwards. Each is a second.
const ROUNDS: u64 = 200;
const RESTING_ROUNDS_MAX: u64 = 2000;
/// After so many rounds, a server that is down counts as lost.
const HEAL_AFTER: u64 = 12;
const COPY_ROUNDS_MAX: u64 = 6;
/// The size of a group that is the home of a table.
const GROUP_BYTES: u64 = 100;
/// A server reports a copy after so many failures.
const FAILURES_MAX: u64 = 3;

/// The zones, each with the replicas that a table asks for there at most.
const ZONES: [(&str, usize); 3] = [("a", 3), ("b", 1), ("c", 1)];
/// The server that leads the root. It never fails, and no table asks for its tag.
const LEADER: ServerId = ServerId(1);
const LEADERS_TAG: &str = "other";

/// A rule that the simulated leader can break on purpose.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PlacementMistake {
    /// It takes a group for settled as soon as the catalog has its new servers.
    IgnoreCopies,
    /// It gives up a server as soon as that is down.
    HealAtOnce,
    /// It heals no group while one of its tables moves.
    AwaitTableMoves,
    /// It does not know the free space of disks.
    IgnoreDisks,
    /// It does not hear of copies that fail.
    IgnoreFailures,
    /// The catalog does not keep the replicas that were asked for each tag.
    ForgetRequests,
}

/// What has happened in a run without an error.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PlacementSummary {
    /// Replicas of lost servers that were rebuilt.
    pub healed: u64,
    /// Copies that were given up for another server.
    pub redirected: u64,
    /// Replicas that have returned to their zones.
    pub returned: u64,
    /// Replicas that have moved between running servers of a zone.
    pub balanced: u64,
    /// Changes of primaries.
    pub handed_over: u64,
    /// Tables that were copied to other groups.
    pub copied_tables: u64,
    /// Tables whose ranges have become partitions.
    pub converted: u64,
    /// Times that a table has got more partitions by itself.
    pub splits: u64,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Disk {
    Sound,
    /// It has room for so much.
    Small(u64),
    /// It seems to have room, but no copy succeeds.
    Broken,
}

struct Server {
    zone: &'static str,
    disk: Disk,
    /// The round in which it has stopped, and the one in which it returns.
    down: Option<(u64, u64)>,
}

#[derive(Clone, Copy)]
enum Copying {
    Running { rounds_left: u64 },
    Failing { failures: u64 },
}

struct RaftGroup {
    /// Its servers in the catalog.
    shard: ShardConfig,
    /// The servers with all data.
    members: BTreeSet<ServerId>,
    copies: BTreeMap<ServerId, Copying>,
    /// Whether a table has its rows here, and is not only moving here.
    is_home: bool,
}

struct World {
    random: SeededRandom,
    mistake: Option<PlacementMistake>,
    round: u64,
    /// While there are failures, the replicas of this server run and vote, but do not catch up.
    laggard: Option<ServerId>,
    tables: Arc<LocalShards>,
    catalog: Arc<Catalog>,
    servers: BTreeMap<ServerId, Server>,
    groups: BTreeMap<GroupId, RaftGroup>,
    /// The replicas that each table has asked for, first those in the zone of its primaries.
    requests: BTreeMap<TableId, Vec<(&'static str, usize)>>,
    /// The sizes of the tables that grow.
    sizes: BTreeMap<TableId, u64>,
    leader: Leader,
    summary: PlacementSummary,
}

/// Simulates a cluster that grows and loses servers. Returns the first error.
pub fn run_placement(seed: u64, mistake: Option<PlacementMistake>) -> Result<PlacementSummary, Violation> {
    let run = || {
        let mut world = World::new(seed, mistake)?;
        let outcome = world.run().map_err(|error| format!("round {}: {error}", world.round));
        world.tables.shut_down();
        Checked::Ok(outcome.map(|()| world.summary)?)
    };
    run().map_err(|error| Violation { seed, detail: error.to_string(), events: Vec::new() })
}

fn settings(id: ServerId, zone: &str) -> Settings {
    let tags = vec![zone.into(), photondb_catalog::DEFAULT_TAG.into()];
    Settings {
        id,
        name: format!("s{}", id.0).into(),
        tags,
        started_ms: 1,
        level: LEVEL,
        ..Settings::default()
    }
}

impl RaftGroup {
    fn bytes(&self) -> u64 {
        if self.is_home { GROUP_BYTES } else { 0 }
    }
}

impl World {
    fn new(seed: u64, mistake: Option<PlacementMistake>) -> Checked<Self> {
        let engine = Arc::new(MemoryEngine::new());
        let (clock, options) = (Arc::new(ManualClock::default()), LocalShardsOptions::default());
        let tables =
            Arc::new(LocalShards::new(Arc::clone(&engine) as _, Arc::new(NoFunctions), clock, options));
        // A cluster at the level of the last release stores no requests.
        let level = if mistake == Some(PlacementMistake::ForgetRequests) { LEVEL - 1 } else { LEVEL };
        let member = Settings { level, ..settings(LEADER, LEADERS_TAG) };
        let options = CatalogOptions { member: Some(member), ..CatalogOptions::default() };
        let catalog =
            Catalog::open(engine, Arc::clone(&tables) as _, Arc::new(SeededRandom::new(!seed)), options)?;

        let mut world = Self {
            random: SeededRandom::new(seed),
            mistake,
            round: 0,
            laggard: seed.is_multiple_of(4).then_some(ServerId(2)),
            tables,
            catalog,
            servers: BTreeMap::new(),
            groups: BTreeMap::new(),
            requests: BTreeMap::new(),
            sizes: BTreeMap::new(),
            leader: Leader::default(),
            summary: PlacementSummary::default(),
        };
        world.add_server(LEADERS_TAG, Disk::Sound)?;
        let mut sharding = AutomaticSharding::default();
        sharding.heal_after = std::time::Duration::from_secs(HEAL_AFTER);
        if level == LEVEL {
            sharding.split_above_bytes = Some(GROUP_BYTES);
        }
        drop(world.catalog.edit().set_sharding(Some(sharding))?);

        world.add_missing_servers()?;
        world.note_members();
        world.create_tables()?;
        if seed.is_multiple_of(2) && level == LEVEL {
            world.create_range_table()?;
        }
        Ok(world)
    }

    fn makes(&self, mistake: PlacementMistake) -> bool {
        self.mistake == Some(mistake)
    }

    fn is_up(&self, server: ServerId) -> bool {
        self.servers[&server].down.is_none()
    }

    fn lags(&self, server: ServerId) -> bool {
        self.laggard == Some(server) && self.round < ROUNDS
    }

    fn has_leader(&self, group: &RaftGroup) -> bool {
        2 * group.members.iter().filter(|member| self.is_up(**member)).count() > group.members.len()
    }

    /// The running servers that a group names, and that lack its data.
    fn receivers(&self, group: &RaftGroup) -> Vec<ServerId> {
        let wanted = group.shard.replicas.iter().copied();
        wanted.filter(|server| self.is_up(*server) && !group.members.contains(server)).collect()
    }

    fn room_bytes(&self, server: ServerId) -> u64 {
        let Disk::Small(bytes) = self.servers[&server].disk else { return 1 << 40 };
        let stored = self.groups.values().filter(|group| group.members.contains(&server));
        bytes.saturating_sub(stored.map(RaftGroup::bytes).sum())
    }

    fn run(&mut self) -> Checked {
        let mut busy_at = 0;
        while self.round < ROUNDS.max(busy_at) + 2 * HEAL_AFTER {
            self.round += 1;
            if self.round > ROUNDS + RESTING_ROUNDS_MAX {
                return Err("the replicas do not come to rest".into());
            }
            if self.round < ROUNDS && self.random.below(8) == 0 {
                self.any_event()?;
            }
            if self.round == ROUNDS {
                self.add_missing_servers()?;
            }

            for server in self.servers.values_mut() {
                server.down.take_if(|(_, returns_at)| *returns_at <= self.round);
            }
            self.note_members();
            self.grow_tables();
            self.advance_groups();

            let version = self.catalog.state().version();
            self.lead()?;
            let is_copying = self.groups.values().any(|group| !group.copies.is_empty());
            let will_return =
                |server: &Server| server.down.is_some_and(|(_, returns_at)| returns_at != u64::MAX);
            if self.catalog.state().version() != version
                || is_copying
                || self.leader.is_copying()
                || self.servers.values().any(will_return)
            {
                busy_at = self.round;
            }
        }
        self.check_rest()?;
        self.check_regrouped()
    }

    /// What the root knows about its members.
    fn note_members(&self) {
        let member = |(id, server): (&ServerId, &Server)| ClusterMember {
            id: *id,
            name: settings(*id, server.zone).name,
            is_leader: *id == LEADER,
            votes: true,
            is_nonvoting: false,
            is_ready: server.down.is_none(),
            is_connected: server.down.is_none(),
            is_full: self.room_bytes(*id) == 0,
        };
        self.catalog.set_members(self.servers.iter().map(member).collect());
    }

    /// Gives the groups their servers in the catalog. A new one is founded on the first of them that runs.
    fn follow_catalog(&mut self) {
        let state = self.catalog.state();
        let mut former = std::mem::take(&mut self.groups);
        for table in state.partitioned_tables() {
            for set in table.partitioning.sets() {
                for (id, shard) in set.groups().zip(&set.shards) {
                    let founder =
                        [shard.primary].into_iter().chain(shard.voting()).find(|it| self.is_up(*it));
                    let (members, copies) = match former.remove(&id) {
                        Some(group) => (group.members, group.copies),
                        None => (founder.into_iter().collect(), BTreeMap::new()),
                    };
                    let group = RaftGroup { shard: shard.clone(), members, copies, is_home: false };
                    self.groups.entry(id).or_insert(group).is_home |=
                        table.partitioning.home.as_ref() == Some(set);
                }
            }
        }
    }

    /// What Raft does: it copies to the servers that the catalog names, and then removes the others.
    fn advance_groups(&mut self) {
        for id in self.groups.keys().copied().collect::<Vec<_>>() {
            let Some(mut group) = self.groups.remove(&id) else { continue };
            let receivers = self.receivers(&group);
            group.copies.retain(|server, _| receivers.contains(server));

            if self.has_leader(&group) {
                receivers.into_iter().for_each(|server| self.advance_copy(&mut group, server));
                if group
                    .shard
                    .replicas
                    .iter()
                    .all(|server| group.members.contains(server) && self.is_up(*server))
                {
                    group.members.retain(|member| group.shard.replicas.contains(member));
                }
            }
            self.groups.insert(id, group);
        }
    }

    fn advance_copy(&self, group: &mut RaftGroup, server: ServerId) {
        let fails = self.servers[&server].disk == Disk::Broken || self.room_bytes(server) < group.bytes();
        let next = match (group.copies.remove(&server), fails) {
            (Some(Copying::Failing { failures }), true) => Copying::Failing { failures: failures + 1 },
            (_, true) => Copying::Failing { failures: 1 },
            (Some(Copying::Running { rounds_left: 0 }), false) => {
                group.members.insert(server);
                return;
            }
            (Some(Copying::Running { rounds_left }), false) => {
                Copying::Running { rounds_left: rounds_left - 1 }
            }
            (_, false) => Copying::Running { rounds_left: self.random.below(COPY_ROUNDS_MAX) },
        };
        group.copies.insert(server, next);
    }
}
