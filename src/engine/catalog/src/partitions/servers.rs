//! How the servers of partitions are chosen, beyond the rules for all shards.

use std::collections::BTreeMap;
use std::sync::Arc;

use photondb_base::{DatabaseId, GroupId};
use photondb_datum::Text;
use photondb_table::PartitionBy;

use super::checks::root_feature;
use super::{Result, implied_partition};
use crate::placement::place;
use crate::{DEFAULT_TAG, Replicas, ServerId, ShardConfig, Shortfall, State, Table};

/// Beyond so many groups on a server, databases share theirs. That leaves room for tables with other shards and replicas.
const UNSHARED_GROUPS_MAX: usize = 16;
/// The fewest replicas that survive a failure.
pub(super) const DEFAULT_REPLICAS: usize = 3;

/// The number of groups that some sets have on each server.
pub(super) fn group_counts<'a>(sets: impl Iterator<Item = &'a [ShardConfig]>) -> BTreeMap<ServerId, usize> {
    let mut counts = BTreeMap::new();
    for server in sets.flatten().flat_map(|shard| &shard.replicas) {
        *counts.entry(*server).or_default() += 1;
    }
    counts
}

impl State {
    /// What a table is partitioned by if a statement gives it shards and replicas, and does not say. Tags always imply partitions,
    /// because the root is on every server. Several shards do so in a cluster, if the table can have them.
    pub fn partition_for(&self, table: &Table, shards: usize, names_tags: bool) -> Option<PartitionBy> {
        let is_implied = names_tags || shards > 1 && self.is_member && root_feature(self, table).is_none();
        let implied = is_implied.then(|| implied_partition(table.declarations().is_per_user()));
        table.partitioning.by.or(implied)
    }

    /// Why every server of a cluster stores all of a table, although it has several shards. `None` for other tables.
    pub fn whole_copy_reason(&self, table: &Table) -> Option<String> {
        if !self.is_member || table.partitioning.is_used() || table.shards.len() == 1 {
            return None;
        }
        Some(match root_feature(self, table) {
            Some(feature) => format!("Every server stores the whole table, because {feature} not possible across partitions."),
            None => "Every server stores the whole table, because it is not partitioned. Reconfigure it without `partition: null` to divide it.".to_owned(),
        })
    }

    /// Chooses the servers for the partitions of a new table of a database, or of an existing one.
    ///
    /// Two voting replicas survive no failure, so they get a third one if their tags have a further server.
    pub fn place_partitions(
        &self,
        database: DatabaseId,
        table: Option<&Table>,
        count: usize,
        replicas: &Replicas,
    ) -> Result<Vec<ShardConfig>> {
        let work = self.work_without(table);
        let old = table.map(|table| self.placement(table));
        let current =
            table.filter(|table| table.partitioning.by.is_some()).map_or(&[][..], |table| &table.shards);
        let placed = |replicas: &Replicas| {
            let chosen = place(self, &work, old.as_deref(), count, replicas)?;
            Ok(self.shared_shards(database, chosen, replicas, current))
        };

        // The errors are about what was asked for.
        let asked = placed(replicas)?;
        let with_three = replicas.with_third_voter().iter().find_map(|replicas| Result::ok(placed(replicas)));
        Ok(with_three.unwrap_or(asked))
    }

    /// The tables whose groups a table of a database should use if they fit, instead of new groups for some shards. Those of the
    /// database come first. The others only follow if a server would have too many groups.
    pub fn sharing_tables(&self, database: DatabaseId, shards: &[ShardConfig]) -> Vec<&Arc<Table>> {
        let sets = self.partitioned_tables().flat_map(|table| table.partitioning.sets());
        let sets: BTreeMap<GroupId, &[ShardConfig]> =
            sets.map(|set| (set.first, set.shards.as_slice())).collect();
        let counts = group_counts(sets.into_values().chain([shards]));
        let is_crowded = shards
            .iter()
            .flat_map(|shard| &shard.replicas)
            .any(|server| counts[server] > UNSHARED_GROUPS_MAX);
        let mut tables: Vec<&Arc<Table>> =
            self.partitioned_tables().filter(|table| is_crowded || table.database == database).collect();
        // New databases go to the groups with the fewest tables.
        let first_group = |table: &Table| table.partitioning.home.as_ref().map(|home| home.first);
        let mut table_counts = BTreeMap::<Option<GroupId>, usize>::new();
        for table in &tables {
            *table_counts.entry(first_group(table)).or_default() += 1;
        }
        tables.sort_by_key(|table| (table.database != database).then(|| table_counts[&first_group(table)]));
        tables
    }

    /// Whether the groups of a table also have tables of other databases.
    pub fn shares_groups_across_databases(&self, table: &Table) -> bool {
        let Some(home) = &table.partitioning.home else { return false };
        self.partitioned_tables()
            .filter(|other| other.database != table.database)
            .any(|other| other.partitioning.sets().any(|set| set.first == home.first))
    }

    /// Replaces the shards that were `chosen` for some replicas by those of one of the [sharing tables](Self::sharing_tables), if these
    /// fit as well. `current` are the shards that the table is meant to leave. The result keeps the [request](ShardConfig::request).
    fn shared_shards(
        &self,
        database: DatabaseId,
        chosen: Vec<ShardConfig>,
        replicas: &Replicas,
        current: &[ShardConfig],
    ) -> Vec<ShardConfig> {
        let shape = |shards: &[ShardConfig]| -> Vec<_> {
            shards
                .iter()
                .map(|shard| roles(shard, |server| replicas.tag_of(self.server_by_id(server)?)))
                .collect()
        };
        let wanted = shape(&chosen);
        let request = replicas.as_request().filter(|_| self.is_upgraded());
        let keeps_request = |shards: &[ShardConfig]| request.is_none() || self.request_of(shards) == request;

        // Asking for the same shape again spreads a table over the present servers, which the groups of others would not do.
        let is_spread = shape(current) == wanted;
        let others = self.sharing_tables(database, &chosen).into_iter().filter(|other| {
            other.partitioning.by.is_some()
                && other.shards != current
                && (other.database == database || !is_spread)
        });
        let mut fitting = others.map(|other| &other.shards).filter(|shards| shape(shards) == wanted);
        if let Some(shared) = fitting.find(|shards| keeps_request(shards)) {
            return shared.clone();
        }

        let mut shards = self.evened_out(chosen, replicas);
        // Only storing the request would make the table leave the groups that it shares.
        if request.is_some() && keeps_request(current) && ShardConfig::have_same_servers(&shards, current) {
            return current.to_vec();
        }
        shards.iter_mut().for_each(|shard| shard.request.clone_from(&request));
        shards
    }

    /// The request that some shards keep. Those whose servers were named, or chosen by 0.1.5, have the one that their tags suggest.
    pub fn request_of(&self, shards: &[ShardConfig]) -> Option<Arc<Replicas>> {
        if let Some(request) = &shards.first()?.request {
            return Some(Arc::clone(request));
        }

        // No request gives only some replicas of a tag a vote, but `table_config` can.
        let suggested = self.replicas_like(shards, None).as_request()?;
        shards
            .iter()
            .all(|shard| self.shortfall(shard, &suggested) == Shortfall::default())
            .then_some(suggested)
    }

    /// Stores the [request](Self::request_of) of some shards after their servers have changed, if these no longer suggest it.
    pub fn keep_request(&self, shards: &mut [ShardConfig], request: Option<&Arc<Replicas>>) {
        let Some(request) = request.filter(|_| self.is_upgraded()) else { return };
        if shards.iter().any(|shard| self.shortfall(shard, request) != Shortfall::default()) {
            shards.iter_mut().for_each(|shard| shard.request = Some(Arc::clone(request)));
        }
    }

    /// Moves secondary replicas between servers with the same tag, until no move makes their numbers more equal.
    fn evened_out(&self, mut shards: Vec<ShardConfig>, replicas: &Replicas) -> Vec<ShardConfig> {
        while let Some((number, from, to)) = self.evening_move(&shards, replicas) {
            let shard = &mut shards[number];
            let servers = shard.replicas.iter_mut().chain(&mut shard.nonvoting);
            servers.filter(|server| **server == from).for_each(|server| *server = to);
            shard.sort();
        }
        shards
    }

    /// A shard, one of its secondary replicas, and a server with at least two replicas fewer.
    fn evening_move(
        &self,
        shards: &[ShardConfig],
        replicas: &Replicas,
    ) -> Option<(usize, ServerId, ServerId)> {
        let load = |server| shards.iter().filter(|shard| shard.replicas.contains(&server)).count();
        let connected = self.servers().filter(|server| self.is_connected(server.id));
        let loads: Vec<_> = connected.map(|server| (server, load(server.id))).collect();
        let mut pairs = loads.iter().flat_map(|from| loads.iter().map(move |to| (from, to)));
        pairs.find_map(|((from, more), (to, fewer))| {
            if *more < fewer + 2 || replicas.tag_of(from) != replicas.tag_of(to) {
                return None;
            }
            let can_move = |shard: &ShardConfig| {
                shard.primary != from.id
                    && shard.replicas.contains(&from.id)
                    && !shard.replicas.contains(&to.id)
            };
            Some((shards.iter().position(can_move)?, from.id, to.id))
        })
    }

    /// The replicas for a request that names no tags. They keep the tags that the `current` shards were asked for, or evidently
    /// placed by.
    pub fn replicas_like(&self, current: &[ShardConfig], count: Option<usize>) -> Replicas {
        let Some(first) = current.first() else {
            return Replicas::count(count.unwrap_or_else(|| self.default_partition_replicas()));
        };
        let count = count.unwrap_or(first.replicas.len());
        if let Some(request) = &first.request {
            match request.used().collect::<Vec<_>>()[..] {
                [(tag, _)] => return Replicas::by_tag([(tag.clone(), count)]),
                ref counts if counts.iter().map(|(_, count)| count).sum::<usize>() == count => {
                    return Replicas::clone(request);
                }
                _ => {}
            }
        }

        let tags = |server| {
            self.server_by_id(server)
                .into_iter()
                .flat_map(|server| &server.tags)
                .filter(|tag| tag.as_str() != DEFAULT_TAG)
        };
        let roles_of = |shard| roles(shard, |server| tags(server).next());
        let pattern = roles_of(first);
        if count == pattern.len()
            && pattern.iter().all(|role| role.tag.is_some())
            && current.iter().all(|shard| roles_of(shard) == pattern)
        {
            let mut counts = BTreeMap::new();
            pattern
                .iter()
                .filter_map(|role| role.tag)
                .for_each(|tag| *counts.entry(tag.clone()).or_default() += 1);
            let nonvoting =
                pattern.iter().filter(|role| role.is_nonvoting).filter_map(|role| role.tag.cloned());
            return Replicas::by_tag(counts)
                .with_primary_tag(tags(first.primary).next().cloned())
                .with_nonvoting_tags(nonvoting.collect());
        }
        let is_common = |tag: &&Text| {
            current
                .iter()
                .flat_map(|shard| &shard.replicas)
                .all(|server| tags(*server).any(|own| own == *tag))
        };
        tags(first.primary)
            .find(is_common)
            .map_or_else(|| Replicas::count(count), |tag| Replicas::by_tag([(tag.clone(), count)]))
    }

    /// The replicas of each partition if none are given: three, as far as there are servers.
    pub fn default_partition_replicas(&self) -> usize {
        let tagged = || self.servers().filter(|server| server.tags.iter().any(|tag| *tag == *DEFAULT_TAG));
        let connected = tagged().filter(|server| self.is_connected(server.id)).count();

        // A table would otherwise keep two replicas for good, only because a server was restarting.
        let is_healed = self.sharding.is_some() && connected >= 2;
        let servers = if is_healed { tagged().count() } else { connected };
        servers.clamp(1, DEFAULT_REPLICAS)
    }
}

/// A replica without the identity of its server.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Role<'a> {
    tag: Option<&'a Text>,
    is_primary: bool,
    is_nonvoting: bool,
}

fn roles<'a>(shard: &ShardConfig, tag: impl Fn(ServerId) -> Option<&'a Text>) -> Vec<Role<'a>> {
    let role = |server: &ServerId| Role {
        tag: tag(*server),
        is_primary: *server == shard.primary,
        is_nonvoting: shard.nonvoting.contains(server),
    };
    let mut roles: Vec<_> = shard.replicas.iter().map(role).collect();
    roles.sort();
    roles
}
