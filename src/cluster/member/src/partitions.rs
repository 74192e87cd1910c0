//! The Raft groups of partitioned tables as a part of a member, and their state for its system tables.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock, Weak};

use bytes::Bytes;
use photondb_base::GroupId;
use photondb_catalog::{
    CatalogError, Principal, ServerId, ShardConfig, State, StateObserver, Table, gather_partitions,
    table_names,
};
use photondb_gateway::AcceptsWrites;
use photondb_groups::{GroupReadiness, GroupStatus, Groups, HaltStatus, MoveStatus, RootLeader, Router};
use photondb_mesh::Mesh;
use photondb_protocol::placement::ServerReport;
use photondb_replica::Replica;
use photondb_server::database::OpenDatabase;
use photondb_server::{
    GroupProgress, HaltCause, HaltedReplica, MoveJob, ReplicaMoveJob, ShardState, Workers,
};
use photondb_storage::{Snapshot, encryption_keys};
use photondb_table::LocalShards;
use tokio::runtime::Handle;

use crate::backend::MemberBackend;
use crate::group_environment::{GroupEnvironment, MemberNumbers};

/// The folder in the data directory with the replicas of groups.
pub const GROUPS_FOLDER: &str = "groups";

type TableTest = dyn Fn(Option<&str>, &str) -> bool + Send + Sync;

pub(crate) struct Partitions {
    pub(crate) groups: Arc<Groups>,
    pub(crate) readiness: Arc<GroupReadiness>,
    /// Whether the catalog of a new cluster gets automatic sharding.
    pub(crate) founds_automatic: bool,
    pub(crate) backend: Arc<OnceLock<Weak<MemberBackend>>>,
    directory: PathBuf,
    numbers: Arc<MemberNumbers>,
    accepts_writes: Box<TableTest>,
}

/// Makes the groups look at each new state of the catalog at once.
struct Waker(Arc<Groups>);

impl StateObserver for Waker {
    fn changed(&self, old: &Arc<State>, new: &Arc<State>, _: Option<&Principal>) {
        if old
            .changed_tables(new)
            .into_iter()
            .any(|(old, new)| old.into_iter().chain(new).any(|table| table.partitioning.is_used()))
        {
            self.0.wake();
        }
    }
}

impl Partitions {
    /// Must be called within the runtime of the mesh.
    pub(crate) fn start(
        own: ServerId,
        directory: &Path,
        mesh: &Arc<Mesh>,
        replica: &Arc<Replica>,
        founds_automatic: bool,
        timeout_factor: f64,
    ) -> Self {
        let numbers = MemberNumbers::new(replica);
        let backend = Arc::default();
        let environment = GroupEnvironment {
            directory: directory.to_owned(),
            keys: encryption_keys(replica.engine().snapshot().as_ref()),
            mesh: Arc::clone(mesh),
            numbers: Arc::clone(&numbers),
            backend: Arc::clone(&backend),
            runtime: Handle::current(),
            workers: Workers::new(0),
            timeout_factor,
        };
        let groups = Groups::start(own, directory.join(GROUPS_FOLDER), Box::new(environment));
        let asked = Arc::clone(&groups);
        Self {
            readiness: Arc::new(GroupReadiness::new(&groups)),
            groups,
            founds_automatic,
            backend,
            directory: directory.to_owned(),
            numbers,
            accepts_writes: Box::new(move |database, table| asked.accepts_writes(database, table)),
        }
    }

    pub(crate) fn router(&self, root_term: Option<u64>) -> Arc<Router> {
        Arc::new(self.groups.router(root_term))
    }

    /// What the placement of replicas needs to know about this server.
    pub(crate) fn report(&self) -> ServerReport {
        let room_bytes = crate::disk::room_bytes(&self.directory);
        ServerReport { silence: None, room_bytes, failing: self.groups.failing_replicas() }
    }

    pub(crate) fn accepts_writes(&self) -> Option<AcceptsWrites<'_>> {
        self.groups.exist().then_some(self.accepts_writes.as_ref())
    }

    pub(crate) fn receive(&self, from: u64, to: u64, message: Bytes) {
        if let Some(sender) = self.numbers.sender(from, to) {
            self.groups.receive(sender, message);
        }
    }

    /// Directs the groups with the database of a term.
    pub(crate) fn lead(&self, database: &OpenDatabase, tables: Arc<LocalShards>) {
        database.catalog.observe(Arc::new(Waker(Arc::clone(&self.groups))));
        self.groups.set_director(Some(RootLeader {
            catalog: Arc::clone(&database.catalog),
            engine: Arc::clone(&database.engine),
            tables,
        }));
    }

    /// The state of each shard that the settings of a table name.
    pub(crate) fn shards(&self, state: &State, table: &Table) -> Vec<ShardState> {
        let statuses: Vec<_> = table
            .partitioning
            .home
            .iter()
            .flat_map(|home| home.groups())
            .map(|group| self.groups.status(group))
            .collect();
        let all = || state.servers().map(|server| server.id);
        if state.is_moving(table) {
            let is_unavailable = statuses.iter().any(|status| status.leader.is_none());
            return vec![
                ShardState { incomplete: all().collect(), is_unavailable, leader: None };
                table.shards.len()
            ];
        }
        let shard = |(status, shard): (GroupStatus, &ShardConfig)| {
            // A former replica is still being removed.
            let has_surplus = status.members.iter().any(|(server, _)| !shard.replicas.contains(server));
            let incomplete =
                all().filter(|server| has_surplus || !status.members.contains(&(*server, true))).collect();
            ShardState { incomplete, is_unavailable: status.leader.is_none(), leader: status.leader }
        };
        statuses.into_iter().zip(&state.placement(table)).map(shard).collect()
    }

    /// How many shards each server has completely, among those of the partitioned tables with several.
    pub(crate) fn complete_shards(&self, state: &State) -> BTreeMap<ServerId, u64> {
        let mut counts = BTreeMap::new();
        for table in state.partitioned_tables().filter(|table| table.shard_count() > 1) {
            for shard in table.for_each_shard(&self.shards(state, table)) {
                for server in state.servers().filter(|server| !shard.incomplete.contains(&server.id)) {
                    *counts.entry(server.id).or_default() += 1;
                }
            }
        }
        counts
    }

    pub(crate) fn group(&self, id: GroupId) -> GroupProgress {
        let GroupStatus { leader, term, members, sizes } = self.groups.status(id);
        GroupProgress {
            leader,
            term,
            members,
            rows: sizes.iter().map(|(_, sizes)| sizes.rows).sum(),
            bytes: sizes.iter().map(|(_, sizes)| sizes.document_bytes).sum(),
        }
    }

    pub(crate) fn halted_replicas(&self) -> Vec<HaltedReplica> {
        let convert = |HaltStatus { group, table, has_diverged }| {
            let cause = if has_diverged { HaltCause::Diverged } else { HaltCause::Restored };
            HaltedReplica { group, table, cause }
        };
        self.groups.halted_replicas().into_iter().map(convert).collect()
    }

    pub(crate) fn replica_moves(&self) -> Vec<ReplicaMoveJob> {
        let moves = self.groups.replica_moves().into_iter();
        moves
            .map(|it| ReplicaMoveJob { group: it.group, from: it.from, to: it.to, duration: it.duration })
            .collect()
    }

    pub(crate) fn moves(&self) -> Vec<MoveJob> {
        self.groups
            .moves()
            .into_iter()
            .map(|MoveStatus { table, rows_copied, duration, error }| MoveJob {
                table,
                rows_copied,
                duration,
                error,
            })
            .collect()
    }
}

/// The names of the tables with a group that is missing.
pub fn lacking_tables(
    root: &dyn Snapshot,
    is_missing: impl Fn(GroupId) -> bool,
) -> Result<Vec<String>, CatalogError> {
    let names = table_names(root)?;
    let lacking =
        gather_partitions(root)?.1.into_iter().filter(|table| table.layout.groups().any(&is_missing));
    Ok(lacking.filter_map(|table| table.trees.iter().find_map(|tree| names.get(tree).cloned())).collect())
}
