//! What the root's leader does for the groups: it brings each table to the servers that its settings name.

pub(crate) mod moves;
mod placement;
mod repair;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use photondb_base::TableId;
use photondb_catalog::{
    CatalogError, GroupSet, PartitionStep, ReplicaMoves, ServerId, ShardConfig, State, Table,
};
use photondb_protocol::coordinator;
use photondb_table::{PartitionBy, TableError};

use crate::Result;
use crate::blocking::run;
use crate::director::moves::RunningMove;
use crate::environment::RootLeader;
use crate::groups::Groups;
use crate::router::decisions::RootCoordinator;

pub use self::repair::Departure;

/// Maximum number of tables that move at the same time.
const MOVES_MAX: usize = 16;
/// Interval at which decisions are removed, and lost quorums are looked for.
const UPKEEP_PERIOD: Duration = Duration::from_secs(1);
/// A server counts as leaving for so long after its removal was last requested.
const LEAVING_MAX: Duration = Duration::from_secs(15);

/// The work of one term of the root.
pub(crate) struct Director {
    pub(crate) root: RootLeader,
    pub(crate) moves: Mutex<BTreeMap<TableId, Arc<RunningMove>>>,
    leaving: Mutex<BTreeMap<ServerId, Instant>>,
    /// When each group was first seen with a member that it is giving up.
    replacing_since: Mutex<BTreeMap<u64, Instant>>,
    begun: Instant,
    kept_up_at: Mutex<Instant>,
    has_ended: AtomicBool,
}

/// Where a table should be. `None` is the root.
type Destination = Option<(PartitionBy, Vec<ShardConfig>)>;

fn is_at(set: Option<&Arc<GroupSet>>, destination: &Destination) -> bool {
    set.map(|set| (&set.by, &set.shards)) == destination.as_ref().map(|(by, shards)| (by, shards))
}

/// Whether there are groups on these servers which a table should share.
fn has_set(state: &State, table: &Table, shards: &[ShardConfig]) -> bool {
    let others = state.sharing_tables(table.database, shards).into_iter();
    others.flat_map(|other| other.partitioning.sets()).any(|set| set.shards == shards)
}

impl Groups {
    /// Must be called when this server begins or ceases to lead the root.
    pub fn set_director(&self, root: Option<RootLeader>) {
        self.ledger.lock().forget_acknowledgements();
        let begun = Instant::now();
        let next = root.map(|root| {
            Arc::new(Director {
                root,
                moves: Mutex::default(),
                leaving: Mutex::default(),
                replacing_since: Mutex::default(),
                begun,
                kept_up_at: Mutex::new(begun),
                has_ended: AtomicBool::new(false),
            })
        });
        let Some(ended) = std::mem::replace(&mut *self.director.write(), next) else { return };
        ended.has_ended.store(true, Ordering::Release);
        ended.moves.lock().values().for_each(|running| running.cancel.cancel());
    }

    pub(crate) fn director(&self) -> Result<Arc<Director>> {
        self.director
            .read()
            .clone()
            .ok_or_else(|| TableError::unavailable("This server does not lead the cluster."))
    }
}

impl Director {
    pub(crate) fn round(self: &Arc<Self>, groups: &Arc<Groups>) {
        if let Err(error) = self.place(groups) {
            // The next round or the next leader tries again.
            tracing::debug!(%error, "partitions cannot be placed");
        }
        let mut kept_up_at = self.kept_up_at.lock();
        if kept_up_at.elapsed() > UPKEEP_PERIOD {
            *kept_up_at = Instant::now();
            let is_reachable = |group| groups.directory().is_gone(group) || groups.leader(group).is_some();
            drop(run(coordinator::tidy(&RootCoordinator(groups), is_reachable)));
            self.repair_orphans(groups);
            if let Err(error) = self.heal_and_balance(groups) {
                tracing::debug!(%error, "a replica cannot be moved");
            }
        }
    }

    fn place(self: &Arc<Self>, groups: &Arc<Groups>) -> Result<(), CatalogError> {
        let catalog = &self.root.catalog;
        self.leaving.lock().retain(|_, asked| asked.elapsed() < LEAVING_MAX);
        let leaving: Vec<_> = self.leaving.lock().keys().copied().collect();
        // Automatic sharding balances by itself, a few replicas at a time.
        let balances =
            self.root.balances && leaving.is_empty() && catalog.state().automatic_sharding().is_none();
        let moves = ReplicaMoves { balances, leaving };
        for table in catalog.state().partitioned_tables() {
            catalog.move_replicas(table.id, &moves)?;
        }
        let destination = |state: &State, table: &Table| {
            table.partitioning.by.map(|by| (by, state.wanted_shards(table, &moves.leaving)))
        };
        let state = catalog.state();
        // If all tables of a set agree on other servers, Raft changes its members, and no table moves.
        let mut wishes = BTreeMap::<u64, Option<Vec<ShardConfig>>>::new();
        for table in state.partitioned_tables() {
            for set in table.partitioning.sets() {
                let is_enough = |(by, shards): &(PartitionBy, Vec<ShardConfig>)| {
                    *by == set.by
                        && shards.len() == set.shards.len()
                        && *shards != set.shards
                        && !(moves.leaving.is_empty() && has_set(&state, table, shards))
                };
                let wish = destination(&state, table)
                    .filter(is_enough)
                    .map(|(_, shards)| shards)
                    .filter(|_| table.partitioning.home.as_ref() == Some(set));
                wishes
                    .entry(set.first)
                    .or_insert_with(|| wish.clone())
                    .take_if(|known| wish.as_ref() != Some(known));
            }
        }
        for (first, shards) in wishes.into_iter().filter_map(|(first, wish)| Some((first, wish?))) {
            catalog.partition_step(PartitionStep::SetReplicas(first, shards))?;
        }
        let mut running = self.moves.lock();
        let state = catalog.state();
        for (id, running) in running.iter() {
            let is_wanted = |table: &Arc<Table>| {
                destination(&state, table) == running.destination
                    && !is_at(table.partitioning.home.as_ref(), &running.destination)
            };
            if !state.table_by_id(*id).is_some_and(is_wanted) {
                running.cancel.cancel();
            }
        }
        for table in state.partitioned_tables() {
            let destination = destination(&state, table);
            let is_settled =
                table.partitioning.moving.is_none() && is_at(table.partitioning.home.as_ref(), &destination);
            if !(is_settled
                || running.contains_key(&table.id)
                || running.len() >= MOVES_MAX
                || self.has_ended.load(Ordering::Acquire))
            {
                running.insert(table.id, RunningMove::start(groups, self, table.id, destination));
            }
        }
        Ok(())
    }
}
