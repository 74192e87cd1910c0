//! `table_status`: whether tables are available, on which servers, and what their rollups leave out.
//!
//! A table is available as long as there is a leader, and the connected servers have all of its documents between them.
//! Unless it is partitioned, each of them has all.

use std::cmp::Reverse;
use std::sync::Arc;

use photondb_base::{IdentifierFormat, TableId};
use photondb_catalog::{Rollup, ServerId, ShardConfig, State, Table};
use photondb_datum::Datum;
use photondb_reql::ReqlError;
use photondb_storage::stub::has_stubs;

use super::table_views::ViewStatus;
use super::{ShardState, Sources, SystemTable, database_label};

const READY: &str = "ready";
const BACKFILLING: &str = "backfilling";
const DISCONNECTED: &str = "disconnected";

/// The table `table_status`.
pub struct TableStatus(pub Arc<Sources>);

impl SystemTable for TableStatus {
    fn name(&self) -> &'static str {
        "table_status"
    }

    fn changes_without_writes(&self) -> bool {
        let has_worker = |table: &Arc<Table>| {
            !table.rollups.is_empty() || table.view.is_some() || table.sync.change_log.is_some()
        };
        self.0.cluster.has_peers() || self.0.catalog.state().unsettled_tables().any(has_worker)
    }

    fn rows(&self, format: IdentifierFormat) -> Result<Vec<Datum>, ReqlError> {
        let state = self.0.catalog.state();
        Ok(state.tables().map(|table| describe(&self.0, &state, table, format)).collect())
    }

    fn row(&self, key: &Datum, format: IdentifierFormat) -> Result<Datum, ReqlError> {
        let state = self.0.catalog.state();
        let table = key.as_str().and_then(TableId::parse).and_then(|id| state.table_by_id(id));
        Ok(table.map_or(Datum::Null, |table| describe(&self.0, &state, table, format)))
    }
}

fn describe(sources: &Sources, state: &State, table: &Table, format: IdentifierFormat) -> Datum {
    let mut fields = vec![
        ("db", database_label(state, table, format)),
        ("id", Datum::string(table.id.to_string())),
        ("name", Datum::String(table.name.clone())),
    ];
    let availability = Availability::of(sources, state, table);
    fields.extend(availability.fields(state, format));
    if !availability.is_divided {
        fields.extend(state.whole_copy_reason(table).map(|reason| ("whole_copy", Datum::string(reason))));
    }
    if !table.rollups.is_empty() {
        let rollups = table.rollups.iter().map(|rollup| describe_rollup(sources, state, table, rollup));
        fields.push(("rollups", Datum::array(rollups)));
    }
    if let Some(view) = ViewStatus::read(sources, state, table) {
        fields.push(("view", view.describe(format)));
    }
    fields.extend(describe_change_log(sources, table).map(|log| ("change_log", log)));
    Datum::object(fields)
}

fn describe_change_log(sources: &Sources, table: &Table) -> Option<Datum> {
    table.sync.change_log?;
    let extent = sources.shards.change_log(table.id).ok()??.snapshot().extent().ok()??;
    Some(Datum::object([
        ("bytes", Datum::Number(extent.bytes as f64)),
        ("changes", Datum::Number(extent.changes as f64)),
        ("earliest", extent.earliest.to_string().into()),
        ("latest", extent.latest.to_string().into()),
        (
            "oldest_time",
            extent
                .oldest_seconds
                .map_or(Datum::Null, |seconds| photondb_datum::pseudo::time(seconds.floor(), "+00:00")),
        ),
    ]))
}

fn describe_rollup(sources: &Sources, state: &State, table: &Table, rollup: &Rollup) -> Datum {
    let skipped = skipped_documents(sources, table, rollup);
    let is_outdated = rollup.setup.is_outdated(&rollup.rule, state.source_rollup(table).is_some());
    // The worker creates the target only after the documents have been read.
    let has_had_target =
        rollup.target.is_some() || state.table(&state.database_name(table), &rollup.rule.into).is_ok();
    Datum::object([
        ("into", Datum::String(rollup.rule.into.clone())),
        ("outdated", Datum::Bool(is_outdated)),
        ("ready", Datum::Bool(skipped.is_some() && has_had_target)),
        ("skipped", skipped.map_or(Datum::Null, |count| Datum::Number(count as f64))),
    ])
}

/// The condition of a table's replicas.
pub struct Availability {
    shards: Vec<Shard>,
    /// Whether several servers store different documents of the table.
    is_divided: bool,
}

#[derive(Clone)]
struct Shard {
    /// `None` if the majority or some documents are lost.
    primary: Option<ServerId>,
    is_unavailable: bool,
    /// Whether it has one replica.
    is_single: bool,
    /// Whether it has two voting replicas, which both must run.
    has_two_voters: bool,
    /// The replicas with their states.
    replicas: Vec<(ServerId, &'static str)>,
}

impl Availability {
    /// Determines it for a table.
    pub fn of(sources: &Sources, state: &State, table: &Table) -> Self {
        let stored = sources.cluster.shards(state, table).unwrap_or_else(|| former_shards(sources, table));
        // A single state is that of a whole copy.
        let count = stored.len();
        let mut stored = stored.into_iter().cycle();
        let is_divided = (count > 1 || table.partitioning.by.is_some()) && state.members().len() > 1;
        let shard = |config: &ShardConfig| Shard::of(state, config, &stored.next().unwrap_or_default());
        let groups: Vec<_> = state.placement(table).iter().map(shard).collect();
        Self { shards: table.for_each_shard(&groups), is_divided }
    }

    /// Whether only servers that cannot be reached have some of the documents.
    pub fn has_unavailable_shard(&self) -> bool {
        self.shards.iter().any(|shard| shard.is_unavailable)
    }

    /// Whether a shard is stored on a single one of several servers.
    pub fn has_single_copy(&self) -> bool {
        self.is_divided && self.shards.iter().any(|shard| shard.is_single)
    }

    /// Whether a shard has two voting replicas.
    pub fn has_two_voters(&self) -> bool {
        self.shards.iter().any(|shard| shard.has_two_voters)
    }

    fn replicas(&self) -> impl Iterator<Item = &(ServerId, &'static str)> {
        self.shards.iter().flat_map(|shard| &shard.replicas)
    }

    /// The servers of replicas that cannot be reached.
    pub fn disconnected(&self) -> Vec<ServerId> {
        let lost = self.replicas().filter(|(_, condition)| *condition == DISCONNECTED);
        let mut lost: Vec<ServerId> = lost.map(|(server, _)| *server).collect();
        lost.sort_unstable_by_key(|server| Reverse(*server));
        lost.dedup();
        lost
    }

    /// The fields that rows of `table_status` and issues have in common.
    pub fn fields(&self, state: &State, format: IdentifierFormat) -> [(&'static str, Datum); 3] {
        let label = |server: &ServerId| state.server_label(*server, format);
        let shards = self.shards.iter().map(|shard| {
            let replicas = shard.replicas.iter().map(|(server, condition)| {
                Datum::object([("server", label(server)), ("state", Datum::from(*condition))])
            });
            Datum::object([
                ("primary_replicas", Datum::array(shard.primary.iter().map(label))),
                ("replicas", Datum::array(replicas)),
            ])
        });
        let shards = Datum::array(shards);
        let has_leader = !state.is_majority_lost();
        let is_whole = !self.has_unavailable_shard();
        let all_ready = is_whole && self.replicas().all(|(_, condition)| *condition == READY);
        let status = Datum::object([
            ("all_replicas_ready", Datum::Bool(all_ready)),
            ("ready_for_outdated_reads", Datum::Bool(is_whole)),
            ("ready_for_reads", Datum::Bool(is_whole && has_leader)),
            ("ready_for_writes", Datum::Bool(is_whole && has_leader)),
        ]);
        let leader = if has_leader { label(&state.server().id) } else { Datum::Null };
        [("raft_leader", leader), ("shards", shards), ("status", status)]
    }
}

/// The shards of a table on a single server. If its directory has belonged to a cluster, it can lack documents.
fn former_shards(sources: &Sources, table: &Table) -> Vec<ShardState> {
    // Damaged data is an issue of its own.
    match has_stubs(sources.engine.snapshot().as_ref(), table.tree).unwrap_or_default()
        || table.partitioning.home.is_some()
    {
        true => vec![
            ShardState { incomplete: Vec::new(), is_unavailable: true, leader: None };
            table.shards.len()
        ],
        false => Vec::new(),
    }
}

impl Shard {
    fn of(state: &State, shard: &ShardConfig, stored: &ShardState) -> Self {
        let is_complete = |server: &ServerId| !stored.incomplete.contains(server);
        let condition = |server: &ServerId| match condition(state, *server) {
            READY if !is_complete(server) => BACKFILLING,
            other => other,
        };
        let mut replicas: Vec<_> = shard.replicas.iter().map(|server| (*server, condition(server))).collect();
        let is_ready = |server: &ServerId| condition(server) == READY;
        let ready = std::iter::once(shard.primary).chain(shard.voting()).find(is_ready);
        let primary = stored.leader.or(ready).or_else(|| {
            // Another server has the documents: the leader, or a former replica. If several have a part each, the leader
            // fetches them.
            let leader =
                Some(state.server().id).filter(|_| !state.is_majority_lost() && !stored.is_unavailable)?;
            let other = state.servers().map(|server| server.id).find(is_ready).unwrap_or(leader);
            if !shard.replicas.contains(&other) {
                replicas.push((other, condition(&other)));
            }
            Some(other)
        });
        // RethinkDB lists the servers that it cannot reach last.
        replicas.sort_by_key(|(server, condition)| (*condition == DISCONNECTED, Reverse(*server)));
        let is_single = shard.replicas.len() == 1;
        let has_two_voters = shard.voting().count() == 2;
        Self { primary, is_unavailable: stored.is_unavailable, is_single, has_two_voters, replicas }
    }
}

/// The state of all replicas on a server.
fn condition(state: &State, server: ServerId) -> &'static str {
    match state.member(server) {
        Some(member) if member.is_connected && state.is_majority_lost() => "waiting_for_primary",
        _ if server == state.server().id => READY,
        None => DISCONNECTED,
        Some(member) if !member.is_connected => DISCONNECTED,
        // It continues as soon as there is space on its disk.
        Some(member) if member.is_full => "transitioning",
        Some(member) if member.is_ready => READY,
        // It still copies changes.
        Some(_) => BACKFILLING,
    }
}

/// The number of documents that a rollup has left out. `None` until it has read all of them.
pub fn skipped_documents(sources: &Sources, table: &Table, rollup: &Rollup) -> Option<u64> {
    sources.shards.index_progress(table.id, rollup.id).ok().filter(|progress| progress.ready)?;
    sources.shards.index_skipped(table.id, rollup.id).ok()?
}
