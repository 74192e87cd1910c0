//! The servers on which the shards of tables are placed.
//!
//! They are chosen by RethinkDB's rules. Only for a partitioned table do they decide where its documents are stored.

use std::cmp::Reverse;
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use photondb_datum::{Datum, DatumRef, Text};

use crate::error::CatalogError;
use crate::model::{Server, ServerId, ShardConfig, Table};
use crate::record::Fields;
use crate::server_record::read_tags;
use crate::state::State;

/// Maximum number of shards of a table, as in RethinkDB.
pub const SHARDS_MAX: usize = 64;

/// The initial tag of every server.
pub const DEFAULT_TAG: &str = "default";

/// Maximum number of documents in a table whose shards a repair merges.
const MERGED_ROWS_MAX: u64 = 10_000;

/// The work of a primary replica, in relation to that of another one.
const PRIMARY_WORK: u64 = 5;
const SECONDARY_WORK: u64 = 4;

/// What placing a shard on a server costs if it has no copy, a non-voting or a voting one. The primary
/// replica can stay for free. The average for several shards is computed in whole numbers.
const COPY_COST: u64 = 3 * COST_UNIT;
const NONVOTING_COST: u64 = 2 * COST_UNIT;
const VOTING_COST: u64 = COST_UNIT;
const COST_UNIT: u64 = 1 << 20;

/// Number of replicas of each shard on servers with certain tags, including primaries.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Replicas {
    counts: BTreeMap<Text, usize>,
    /// The tag of the servers for primary replicas, if specified.
    primary_tag: Option<Text>,
    /// The tags of the servers for non-voting replicas.
    nonvoting_tags: Vec<Text>,
}

impl Replicas {
    /// `count` replicas on servers with the default tag.
    pub fn count(count: usize) -> Self {
        Self::by_tag([(Text::from_static(DEFAULT_TAG), count)])
    }

    /// A number of replicas for each tag.
    pub fn by_tag(counts: impl IntoIterator<Item = (Text, usize)>) -> Self {
        Self { counts: counts.into_iter().collect(), primary_tag: None, nonvoting_tags: Vec::new() }
    }

    /// Sets the tag for primary replicas.
    #[must_use]
    pub fn with_primary_tag(mut self, tag: Option<Text>) -> Self {
        self.primary_tag = tag;
        self
    }

    /// Sets the tags for non-voting replicas.
    #[must_use]
    pub fn with_nonvoting_tags(mut self, tags: Vec<Text>) -> Self {
        self.nonvoting_tags = tags;
        self
    }

    /// The tag for which a server can have replicas.
    pub(crate) fn tag_of(&self, server: &Server) -> Option<&Text> {
        self.used().map(|(tag, _)| tag).find(|tag| server.tags.contains(tag))
    }

    /// Checks that the tags for primary and non-voting replicas have replicas.
    fn check(&self) -> Result<(), CatalogError> {
        let count = |tag: &Text| self.counts.get(tag).copied();
        if let Some(tag) = self.primary_tag.as_ref().filter(|tag| count(tag).unwrap_or(0) == 0) {
            return Err(CatalogError::NoPrimaryReplicas(tag.to_string()));
        }
        match self.nonvoting_tags.iter().find(|tag| count(tag).is_none()) {
            Some(tag) => Err(CatalogError::NoNonvotingReplicas(tag.to_string())),
            None => Ok(()),
        }
    }
}

/// How far the servers of a shard are from the replicas that were asked for. Less is better.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Shortfall {
    /// The replicas that tags lack.
    pub replicas: usize,
    /// The replicas that lead or vote against the request, or fail to.
    pub roles: usize,
}

impl Replicas {
    /// The tag of the servers for primary replicas.
    fn leading_tag(&self) -> Option<&Text> {
        let tags = || self.used().map(|(tag, _)| tag);
        let default_tag = tags().find(|tag| tag.as_str() == DEFAULT_TAG).or_else(|| tags().next());
        self.primary_tag.as_ref().or(default_tag)
    }

    /// The form that a shard [keeps](ShardConfig::request), in which equal requests are equal. `None` if any server will do.
    pub(crate) fn as_request(&self) -> Option<Arc<Self>> {
        if self.used().all(|(tag, _)| tag.as_str() == DEFAULT_TAG) {
            return None;
        }
        let counts: BTreeMap<_, _> = self.used().map(|(tag, count)| (tag.clone(), count)).collect();
        let nonvoting_tags = counts.keys().filter(|tag| self.nonvoting_tags.contains(tag)).cloned().collect();
        Some(Arc::new(Self { counts, primary_tag: self.leading_tag().cloned(), nonvoting_tags }))
    }

    /// Whether it keeps rows off the servers without certain tags.
    pub fn names_tags(&self) -> bool {
        self.as_request().is_some()
    }

    /// If it asks for two voting replicas, the ways to have a third one.
    pub(crate) fn with_third_voter(&self) -> Vec<Self> {
        let voting: Vec<_> = self.used().filter(|(tag, _)| !self.nonvoting_tags.contains(tag)).collect();
        if voting.iter().map(|(_, count)| count).sum::<usize>() != 2 {
            return Vec::new();
        }
        let with_another = |(tag, count): (&Text, usize)| {
            let mut replicas = self.clone();
            replicas.counts.insert(tag.clone(), count + 1);
            replicas
        };
        voting.into_iter().map(with_another).collect()
    }

    /// The tags that have replicas, with their numbers.
    pub fn used(&self) -> impl Iterator<Item = (&Text, usize)> {
        self.counts.iter().map(|(tag, count)| (tag, *count)).filter(|(_, count)| *count > 0)
    }

    pub(crate) fn record(&self) -> Datum {
        let tags = self.used().flat_map(|(tag, count)| std::iter::repeat_n(tag.clone(), count));
        Datum::object([
            ("nonvoting", Datum::array(self.nonvoting_tags.iter().cloned().map(Datum::String))),
            ("primary", self.primary_tag.clone().map_or(Datum::Null, Datum::String)),
            ("tags", Datum::array(tags.map(Datum::String))),
        ])
    }

    pub(crate) fn read(record: DatumRef<'_>) -> Result<Self, CatalogError> {
        let fields = Fields::of(record);
        let nonvoting_tags = read_tags(&fields, "nonvoting")?;
        let primary_tag = fields.field("primary")?.as_str().map(Text::from);

        let mut counts = BTreeMap::new();
        for tag in read_tags(&fields, "tags")? {
            *counts.entry(tag).or_default() += 1;
        }
        Ok(Self { counts, primary_tag, nonvoting_tags })
    }
}

impl State {
    /// The replicas of a shard on servers with a tag.
    pub fn replicas_with_tag(&self, shard: &ShardConfig, tag: &Text) -> usize {
        shard.replicas.iter().filter(|server| self.has_tag(**server, tag)).count()
    }

    /// Compares the servers of a shard with a request.
    pub fn shortfall(&self, shard: &ShardConfig, request: &Replicas) -> Shortfall {
        let lacking =
            request.used().map(|(tag, count)| count.saturating_sub(self.replicas_with_tag(shard, tag)));
        let has_other_vote = |server: &&ServerId| {
            let wants_no_vote = request.nonvoting_tags.iter().any(|tag| self.has_tag(**server, tag));
            wants_no_vote != shard.nonvoting.contains(server)
        };
        let has_other_primary = request.leading_tag().is_some_and(|tag| !self.has_tag(shard.primary, tag));
        Shortfall {
            replicas: lacking.sum(),
            roles: shard.replicas.iter().filter(has_other_vote).count() + usize::from(has_other_primary),
        }
    }

    /// The same if one of its replicas were on another server. Without a request, nothing is lacking.
    pub fn shortfall_after(
        &self,
        shard: &ShardConfig,
        request: Option<&Replicas>,
        from: ServerId,
        to: ServerId,
    ) -> Shortfall {
        let Some(request) = request else { return Shortfall::default() };
        let mut changed = shard.clone();
        changed.replace(from, to);
        self.shortfall(&changed, request)
    }

    /// Lets the replicas of a shard lead and vote as a request says.
    pub fn assign_roles(&self, shard: &mut ShardConfig, request: &Replicas) {
        let may_lead =
            |server: &ServerId| request.leading_tag().is_some_and(|tag| self.has_tag(*server, tag));
        let mut leaders = [shard.primary].into_iter().chain(shard.replicas.iter().copied()).filter(may_lead);
        let primary = leaders.next().unwrap_or(shard.primary);

        let wants_no_vote = |server: &ServerId| {
            *server != primary && request.nonvoting_tags.iter().any(|tag| self.has_tag(*server, tag))
        };
        shard.nonvoting = shard.replicas.iter().copied().filter(wants_no_vote).collect();
        shard.primary = primary;
    }

    fn has_tag(&self, server: ServerId, tag: &Text) -> bool {
        self.server_by_id(server).is_some_and(|server| server.tags.contains(tag))
    }

    /// Whether only the reserve is left on the disk of a server.
    pub fn is_full(&self, server: ServerId) -> bool {
        self.member(server).is_some_and(|member| member.is_full)
    }
}

/// The work of each server for the tables that are placed on it.
#[derive(Clone, Debug, Default)]
pub(crate) struct Work(BTreeMap<ServerId, u64>);

impl Work {
    pub(crate) fn add(&mut self, table: &Table) {
        each_replica(table, |server, work| *self.0.entry(server).or_default() += work);
    }

    pub(crate) fn remove(&mut self, table: &Table) {
        each_replica(table, |server, work| {
            let left = self.0.entry(server).or_default();
            *left = left.saturating_sub(work);
        });
    }
}

fn each_replica(table: &Table, mut add: impl FnMut(ServerId, u64)) {
    for shard in &table.shards {
        shard.replicas.iter().for_each(|server| add(*server, SECONDARY_WORK));
        add(shard.primary, PRIMARY_WORK - SECONDARY_WORK);
    }
}

/// A server that can get replicas of the shards of a table.
#[derive(Clone)]
struct Candidate {
    server: ServerId,
    /// Its work for this table.
    own_work: u64,
    /// Its work for other tables.
    other_work: u64,
    /// The shards that it can still get with their costs, the cheapest first.
    offers: VecDeque<(u64, usize)>,
    /// Candidates that are equal otherwise take turns.
    turn: usize,
}

impl Candidate {
    fn new(turn: usize, server: &Server, work: &Work, old: Option<&[ShardConfig]>, shards: usize) -> Self {
        let cost = |shard| old.map_or(0, |old| copy_cost(server.id, old, shard, shards));
        let mut offers: Vec<(u64, usize)> = (0..shards).map(|shard| (cost(shard), shard)).collect();
        offers.sort_unstable();
        let other_work = work.0.get(&server.id).copied().unwrap_or(0);
        Self { server: server.id, own_work: 0, other_work, offers: offers.into(), turn }
    }
}

/// The average cost of placing shard `shard` of `shards` on a server, over the former shards that it overlaps.
fn copy_cost(server: ServerId, old: &[ShardConfig], shard: usize, shards: usize) -> u64 {
    let (start, end) = range(shard, shards);
    let overlaps = |(index, _): &(usize, &ShardConfig)| {
        let (old_start, old_end) = range(*index, old.len());
        start < old_end && old_start < end
    };
    let costs = old.iter().enumerate().filter(overlaps).map(|(_, old)| match old {
        old if old.primary == server => 0,
        old if old.nonvoting.contains(&server) => NONVOTING_COST,
        old if old.replicas.contains(&server) => VOTING_COST,
        _ => COPY_COST,
    });
    let (sum, count) = costs.fold((0, 0), |(sum, count), cost| (sum + cost, count + 1));
    sum / u64::max(count, 1)
}

/// The part of the keys in a shard. RethinkDB assumes UUIDs and rounds the bounds between them, so the shards of two
/// placements overlap a little where they would otherwise have the same bound.
fn range(shard: usize, shards: usize) -> (u64, u64) {
    let bound = |shard: usize| match shard == shards {
        true => u64::MAX,
        false => u64::MAX / shards as u64 * shard as u64,
    };
    (bound(shard), bound(shard + 1))
}

/// Gives each shard `count` replicas, each time on the server with the least work for the table.
fn distribute(
    mut candidates: Vec<Candidate>,
    shards: usize,
    count: usize,
    work: u64,
    mut assign: impl FnMut(usize, ServerId),
) {
    let mut missing = vec![count; shards];
    let mut turn = candidates.len();
    while missing.iter().any(|count| *count > 0) {
        let rank = |candidate: &&mut Candidate| {
            let cheapest = candidate.offers.front().map(|(cost, _)| *cost);
            (candidate.own_work, cheapest, candidate.other_work, candidate.turn)
        };
        let open = candidates.iter_mut().filter(|candidate| !candidate.offers.is_empty());
        let Some(best) = open.min_by_key(rank) else { return };
        let Some((_, shard)) = best.offers.pop_front() else { return };
        if let Some(missing) = missing.get_mut(shard).filter(|missing| **missing > 0) {
            *missing -= 1;
            best.own_work += work;
            assign(shard, best.server);
        }
        best.turn = turn;
        turn += 1;
    }
}

/// Chooses the servers for the shards of a table. `old` is its current placement, if it exists already.
pub(crate) fn place(
    state: &State,
    work: &Work,
    old: Option<&[ShardConfig]>,
    shards: usize,
    replicas: &Replicas,
) -> Result<Vec<ShardConfig>, CatalogError> {
    if shards == 0 {
        return Err(CatalogError::NoShards);
    }
    let (Some(_), Some(primary_tag)) = (replicas.used().next(), replicas.leading_tag()) else {
        return Err(CatalogError::NoReplicas);
    };
    if shards > SHARDS_MAX {
        return Err(CatalogError::TooManyShards { max: SHARDS_MAX });
    }
    replicas.check()?;
    let servers = servers_by_tag(state, replicas)?;
    let mut placement = vec![ShardConfig::default(); shards];
    for (tag, mut count) in replicas.used() {
        let with_tag = servers.get(tag).map(Vec::as_slice).unwrap_or_default();
        if with_tag.len() < count {
            let servers = with_tag.len();
            return Err(CatalogError::TooManyReplicas { replicas: count, tag: tag.to_string(), servers });
        }
        let candidates = with_tag.iter().enumerate();
        let mut candidates: Vec<Candidate> =
            candidates.map(|(turn, server)| Candidate::new(turn, server, work, old, shards)).collect();
        if tag == primary_tag {
            // The primary replicas are placed first, so that they are on different servers if possible.
            distribute(candidates.clone(), shards, 1, PRIMARY_WORK, |shard, server| {
                placement[shard].primary = server;
                placement[shard].replicas.push(server);
                for candidate in candidates.iter_mut().filter(|candidate| candidate.server == server) {
                    candidate.own_work += PRIMARY_WORK;
                    candidate.offers.retain(|(_, other)| *other != shard);
                }
            });
            count -= 1;
        }
        let is_nonvoting = replicas.nonvoting_tags.contains(tag);
        distribute(candidates, shards, count, SECONDARY_WORK, |shard, server| {
            placement[shard].replicas.push(server);
            if is_nonvoting {
                placement[shard].nonvoting.push(server);
            }
        });
    }
    placement.iter_mut().for_each(ShardConfig::sort);
    Ok(placement)
}

/// The connected servers with each tag that has replicas. No server may have two of them. Full ones are left out if
/// the others suffice.
///
/// With automatic sharding, missing servers make up the number if the others are a majority. They return, or are replaced.
fn servers_by_tag<'a>(
    state: &'a State,
    replicas: &Replicas,
) -> Result<BTreeMap<Text, Vec<&'a Server>>, CatalogError> {
    let mut connected: Vec<&Arc<Server>> =
        state.servers().filter(|server| state.is_connected(server.id)).collect();
    connected.sort_by_key(|server| Reverse(server.id));
    let mut claimed: BTreeMap<ServerId, &Text> = BTreeMap::new();
    let mut by_tag = BTreeMap::new();
    for (tag, count) in replicas.used() {
        let has_tag = |server: &&Arc<Server>| server.tags.contains(tag);
        let mut servers: Vec<&Server> = connected.iter().copied().filter(has_tag).map(Arc::as_ref).collect();
        if state.sharding.is_some() && 2 * servers.len() > count {
            let missing = state.servers().filter(|server| !state.is_connected(server.id)).filter(has_tag);
            servers.extend(missing.take(count.saturating_sub(servers.len())).map(Arc::as_ref));
        }

        if servers.is_empty() {
            return Err(CatalogError::NoServers(tag.to_string()));
        }
        for server in &servers {
            if let Some(other) = claimed.insert(server.id, tag) {
                let (tag, other, server) = (tag.to_string(), other.to_string(), server.name.to_string());
                return Err(CatalogError::TagsOverlap { tag, other, server });
            }
        }
        if servers.iter().filter(|server| !state.is_full(server.id)).count() >= count {
            servers.retain(|server| !state.is_full(server.id));
        }
        by_tag.insert(tag.clone(), servers);
    }
    Ok(by_tag)
}

pub(crate) fn check_shards(shards: &[ShardConfig]) -> Result<(), CatalogError> {
    match shards.len() {
        0 => Err(CatalogError::NoShards),
        n if n > SHARDS_MAX => Err(CatalogError::TooManyShards { max: SHARDS_MAX }),
        _ => Ok(()),
    }
}

impl ShardConfig {
    /// Brings the replicas into the order in which RethinkDB lists them.
    pub fn sort(&mut self) {
        self.replicas.sort_unstable_by_key(|server| Reverse(*server));
        self.nonvoting.sort_unstable_by_key(|server| Reverse(*server));
    }

    /// Whether two lists of shards have the same servers in the same roles, whatever was asked for.
    pub fn have_same_servers(first: &[Self], second: &[Self]) -> bool {
        let is_same = |(first, second): (&Self, &Self)| {
            (first.primary, &first.replicas, &first.nonvoting)
                == (second.primary, &second.replicas, &second.nonvoting)
        };
        first.len() == second.len() && first.iter().zip(second).all(is_same)
    }

    /// The servers with a voting replica.
    pub fn voting(&self) -> impl Iterator<Item = ServerId> {
        self.replicas.iter().copied().filter(|server| !self.nonvoting.contains(server))
    }

    /// Keeps the primary replica if it can vote, and chooses another one otherwise.
    pub(crate) fn with_primary(mut self, wanted: ServerId) -> Self {
        let voting = self.voting().find(|server| *server == wanted).or_else(|| self.voting().next());
        self.primary = voting.unwrap_or(wanted);
        self
    }
}

impl State {
    /// The placement of a table on the servers that exist. Those that were removed from the cluster are left out.
    pub fn placement(&self, table: &Table) -> Vec<ShardConfig> {
        let exists = |server: &ServerId| self.server_by_id(*server).is_some();
        let existing = |servers: &[ServerId]| servers.iter().copied().filter(exists).collect::<Vec<_>>();
        let place = |shard: &ShardConfig| {
            let mut replicas = existing(&shard.replicas);
            if replicas.is_empty() {
                // The same on every server.
                replicas.extend(self.servers().map(|server| server.id).max());
            }
            let mut nonvoting = existing(&shard.nonvoting);
            if nonvoting.len() == replicas.len() {
                nonvoting.clear();
            }
            ShardConfig { primary: shard.primary, replicas, nonvoting, request: shard.request.clone() }
                .with_primary(shard.primary)
        };
        table.shards.iter().map(place).collect()
    }

    /// The placement of a table without the voting replicas that cannot be reached, for shards that have lost
    /// at least half of them. `None` if there are no such shards. As in RethinkDB, neighbours with the same replicas
    /// become one shard, but only if the table has so few `rows` that all servers can store it.
    pub fn repaired_placement(&self, table: &Table, rows: u64) -> Option<Vec<ShardConfig>> {
        let placement = self.placement(table);
        let mut repaired: Vec<ShardConfig> = placement.iter().map(|shard| self.repair(shard)).collect();
        if repaired == placement {
            return None;
        }
        if rows <= MERGED_ROWS_MAX {
            repaired.dedup();
        }
        Some(repaired)
    }

    fn repair(&self, shard: &ShardConfig) -> ShardConfig {
        let is_lost = |server: &ServerId| !self.is_connected(*server);
        let lost: Vec<ServerId> = shard.voting().filter(is_lost).collect();
        if lost.len() * 2 < shard.voting().count() {
            return shard.clone();
        }
        let own = self.server().id;
        let alone = ShardConfig { primary: own, replicas: vec![own], ..ShardConfig::default() };
        if shard.replicas.iter().all(is_lost) {
            return alone;
        }
        let mut nonvoting = shard.nonvoting.clone();
        nonvoting.extend(&lost);
        if nonvoting.len() == shard.replicas.len() {
            nonvoting.retain(is_lost);
        }
        let mut repaired = ShardConfig { nonvoting, ..shard.clone() }.with_primary(shard.primary);
        repaired.sort();
        repaired
    }
}
