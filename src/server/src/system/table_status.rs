//! `table_status`: whether tables are available, and on which servers.
//!
//! Every server has the data of all tables, and the leader runs their queries. So a table is available whatever
//! happens to its replicas, as long as there is a leader. The states of replicas are the states of their servers.

use std::cmp::Reverse;
use std::sync::Arc;

use photondb_base::{IdentifierFormat, TableId};
use photondb_catalog::{ServerId, ShardConfig, State, Table};
use photondb_datum::Datum;
use photondb_reql::ReqlError;

use super::{Sources, SystemTable, database_label};

const READY: &str = "ready";
const DISCONNECTED: &str = "disconnected";

pub(super) struct TableStatus(pub(super) Arc<Sources>);

impl SystemTable for TableStatus {
    fn name(&self) -> &'static str {
        "table_status"
    }

    fn changes_without_writes(&self) -> bool {
        self.0.peers.read().is_some()
    }

    fn rows(&self, format: IdentifierFormat) -> Result<Vec<Datum>, ReqlError> {
        let state = self.0.catalog.state();
        Ok(state.tables().map(|table| describe(&state, table, format)).collect())
    }

    fn row(&self, key: &Datum, format: IdentifierFormat) -> Result<Datum, ReqlError> {
        let state = self.0.catalog.state();
        let table = key.as_str().and_then(TableId::parse).and_then(|id| state.table_by_id(id));
        Ok(table.map_or(Datum::Null, |table| describe(&state, table, format)))
    }
}

fn describe(state: &State, table: &Table, format: IdentifierFormat) -> Datum {
    let mut fields = vec![
        ("db", database_label(state, table, format)),
        ("id", Datum::string(table.id.to_string())),
        ("name", Datum::String(table.name.clone())),
    ];
    fields.extend(Availability::of(state, table).fields(state, format));
    Datum::object(fields)
}

/// The condition of a table's replicas.
pub(super) struct Availability {
    shards: Vec<Shard>,
}

struct Shard {
    /// `None` if the majority is lost.
    primary: Option<ServerId>,
    /// The replicas with their states.
    replicas: Vec<(ServerId, &'static str)>,
}

impl Availability {
    pub(super) fn of(state: &State, table: &Table) -> Self {
        Self { shards: state.placement(table).iter().map(|shard| Shard::of(state, shard)).collect() }
    }

    fn replicas(&self) -> impl Iterator<Item = &(ServerId, &'static str)> {
        self.shards.iter().flat_map(|shard| &shard.replicas)
    }

    /// The servers of replicas that cannot be reached.
    pub(super) fn disconnected(&self) -> Vec<ServerId> {
        let lost = self.replicas().filter(|(_, condition)| *condition == DISCONNECTED);
        let mut lost: Vec<ServerId> = lost.map(|(server, _)| *server).collect();
        lost.sort_unstable_by_key(|server| Reverse(*server));
        lost.dedup();
        lost
    }

    /// The fields that rows of `table_status` and issues have in common.
    pub(super) fn fields(&self, state: &State, format: IdentifierFormat) -> [(&'static str, Datum); 3] {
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
        let all_ready = self.replicas().all(|(_, condition)| *condition == READY);
        let status = Datum::object([
            ("all_replicas_ready", Datum::Bool(all_ready)),
            ("ready_for_outdated_reads", Datum::Bool(true)),
            ("ready_for_reads", Datum::Bool(has_leader)),
            ("ready_for_writes", Datum::Bool(has_leader)),
        ]);
        let leader = if has_leader { label(&state.server().id) } else { Datum::Null };
        [("raft_leader", leader), ("shards", shards), ("status", status)]
    }
}

impl Shard {
    fn of(state: &State, shard: &ShardConfig) -> Self {
        let with_state = |server: &ServerId| (*server, condition(state, *server));
        let mut replicas: Vec<_> = shard.replicas.iter().map(with_state).collect();
        let is_ready = |server: &ServerId| condition(state, *server) == READY;
        let ready = std::iter::once(shard.primary).chain(shard.voting()).find(is_ready);
        let primary = ready.or_else(|| {
            // The leader has the data, too.
            let leader = Some(state.server().id).filter(|_| !state.is_majority_lost())?;
            if !shard.replicas.contains(&leader) {
                replicas.push((leader, READY));
            }
            Some(leader)
        });
        // RethinkDB lists the servers that it cannot reach last.
        replicas.sort_by_key(|(server, condition)| (*condition == DISCONNECTED, Reverse(*server)));
        Self { primary, replicas }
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
        Some(_) => "backfilling",
    }
}
