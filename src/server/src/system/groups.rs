//! `groups`: the Raft groups of partitioned tables. It is empty on a single server.

use std::collections::BTreeMap;
use std::sync::Arc;

use photondb_base::GroupId;
use photondb_catalog::{ShardConfig, State, Table};
use photondb_datum::Datum;
use photondb_reql::ReqlError;

use super::{IdentifierFormat, Sources, SystemTable, database_label, number, table_label};
use crate::peers::{GroupProgress, MoveJob, ReplicaMoveJob};

/// The type of the job of a table that moves.
pub(super) const MOVE: &str = "table_move";
/// The same for a replica of a group.
pub(super) const REPLICA_MOVE: &str = "replica_move";

pub(super) struct GroupsTable(pub(super) Arc<Sources>);

struct Group<'a> {
    /// Its position among the shards of its tables.
    position: u64,
    shard: &'a ShardConfig,
    tables: Vec<&'a Table>,
    /// Whether a table is served from it, and not only copied there.
    is_home: bool,
}

impl SystemTable for GroupsTable {
    fn name(&self) -> &'static str {
        "groups"
    }

    fn changes_without_writes(&self) -> bool {
        true
    }

    fn rows(&self, format: IdentifierFormat) -> Result<Vec<Datum>, ReqlError> {
        Ok(self.0.groups(format))
    }
}

impl Sources {
    /// The rows of `groups`, as this server knows them. Does not block.
    pub fn groups(&self, format: IdentifierFormat) -> Vec<Datum> {
        let Some(peers) = self.process.peers() else { return Vec::new() };
        let state = self.catalog.state();
        let mut groups = BTreeMap::new();
        for table in state.partitioned_tables() {
            for set in table.partitioning.sets() {
                for (id, shard) in set.groups().zip(&set.shards) {
                    let group = groups.entry(id).or_insert(Group {
                        position: id.0 - set.first.0,
                        shard,
                        tables: Vec::new(),
                        is_home: false,
                    });
                    group.tables.push(table);
                    group.is_home |= table.partitioning.home.as_ref() == Some(set);
                }
            }
        }
        groups.into_iter().map(|(id, group)| group.describe(id, &peers.group(id), &state, format)).collect()
    }
}

impl Group<'_> {
    fn describe(
        &self,
        id: GroupId,
        progress: &GroupProgress,
        state: &State,
        format: IdentifierFormat,
    ) -> Datum {
        let GroupProgress { leader, term, members, rows, bytes } = progress;
        let wanted = &self.shard.replicas;
        let has_members =
            members.len() == wanted.len() && members.iter().all(|(server, _)| wanted.contains(server));
        let condition = match leader {
            _ if !self.is_home => "filling",
            None => "unavailable",
            Some(_) if !wanted.iter().all(|server| state.is_connected(*server)) => "degraded",
            Some(_) if !has_members => "moving",
            Some(_) if members.iter().all(|(_, is_ready)| *is_ready) => "ready",
            Some(_) => "degraded",
        };
        let label = |server: &_| state.server_label(*server, format);
        let sorted = |mut labels: Vec<Datum>| {
            labels.sort();
            Datum::array(labels)
        };
        let reported = |figure: u64| leader.map_or(Datum::Null, |_| number(figure));
        // The tables of other databases than `db` are named with theirs.
        let is_own =
            |table: &Table| self.tables.first().is_some_and(|first| first.database == table.database);
        let table_name = |table: &&Table| match format {
            IdentifierFormat::Name if !is_own(table) => {
                Datum::string(format!("{}.{}", state.database_name(table), table.name))
            }
            _ => table_label(table, format),
        };
        Datum::object([
            ("bytes", reported(*bytes)),
            ("db", self.tables.first().map_or(Datum::Null, |table| database_label(state, table, format))),
            ("id", number(id.0)),
            ("leader", leader.as_ref().map_or(Datum::Null, label)),
            (
                "ready_replicas",
                sorted(
                    members
                        .iter()
                        .filter(|(_, is_ready)| *is_ready)
                        .map(|(server, _)| label(server))
                        .collect(),
                ),
            ),
            ("replicas", sorted(wanted.iter().map(label).collect())),
            ("rows", reported(*rows)),
            ("shard", number(self.position)),
            ("state", condition.into()),
            ("tables", sorted(self.tables.iter().map(table_name).collect())),
            ("term", term.map_or(Datum::Null, number)),
        ])
    }
}

/// The row of a move in `jobs`. `None` if its table has been dropped.
pub(super) fn describe_move(sources: &Sources, job: MoveJob, format: IdentifierFormat) -> Option<Datum> {
    let state = sources.catalog.state();
    let table = state.table_by_id(job.table)?;
    let rows = sources.shards.statistics(table.id).ok()?.rows;
    let info = Datum::object([
        ("db", database_label(&state, table, format)),
        ("error", job.error.map_or(Datum::Null, Datum::string)),
        ("progress", Datum::Number((job.rows_copied as f64 / rows.max(1) as f64).min(1.0))),
        ("table", table_label(table, format)),
    ]);
    Some(Datum::object([
        ("duration_sec", Datum::Number(job.duration.as_secs_f64())),
        ("id", Datum::array([Datum::from(MOVE), Datum::string(table.id.to_string())])),
        ("info", info),
        ("servers", Datum::array([sources.server_label(format)])),
        ("type", MOVE.into()),
    ]))
}

/// The row of a replica's move in `jobs`. `None` if its group is gone.
pub(super) fn describe_replica_move(
    state: &State,
    job: &ReplicaMoveJob,
    format: IdentifierFormat,
) -> Option<Datum> {
    let has_group =
        |table: &&Arc<Table>| table.partitioning.sets().any(|set| set.groups().contains(&job.group));
    let table = state.partitioned_tables().find(has_group)?;
    let [from, to] = [job.from, job.to].map(|server| state.server_label(server, format));
    let info = Datum::object([
        ("db", database_label(state, table, format)),
        ("destination_server", to.clone()),
        ("group", number(job.group.0)),
        ("reason", if state.is_connected(job.from) { "balancing" } else { "healing" }.into()),
        ("source_server", from.clone()),
        ("table", table_label(table, format)),
    ]);
    Some(Datum::object([
        ("duration_sec", Datum::Number(job.duration.as_secs_f64())),
        ("id", Datum::array([Datum::from(REPLICA_MOVE), number(job.group.0)])),
        ("info", info),
        ("servers", Datum::array([from, to])),
        ("type", REPLICA_MOVE.into()),
    ]))
}
