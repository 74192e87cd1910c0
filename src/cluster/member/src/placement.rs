//! What a leader does for sharded tables: it moves their replicas when servers leave or join, and erases what is lost.

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use bytes::Bytes;
use parking_lot::Mutex;
use photondb_catalog::{Catalog, CatalogError, Principal, ReplicaMoves, ServerId, ShardConfig, State, Table};
use photondb_mesh::Evacuation;
use photondb_server::cold::ColdTier;
use photondb_server::{BackfillJob, ShardState};
use photondb_sharding::{Backfill, Removal, Sharding};
use tokio::task::spawn_blocking;

/// A server no longer counts as leaving when its removal has not been requested for so long.
const LEAVING_MAX: Duration = Duration::from_secs(15);
/// A removal is only refused after this time, because a server that has just started has few reports.
const REFUSAL_DELAY: Duration = Duration::from_secs(4);
/// Interval at which the sizes of shards are compared.
const COMPARISON_PERIOD: Duration = Duration::from_secs(10);
/// A table is rebalanced when a shard has so many times its share of the documents. A lower factor would move documents with
/// ascending keys more often.
const IMBALANCE_MAX: f64 = 1.5;
/// Smaller tables are not worth rebalancing.
const REBALANCED_ROWS_MIN: u64 = 10_000;
/// Number of lost documents that are erased together.
const ERASED_KEYS: usize = 200_000;

/// Decides where the replicas of sharded tables are.
pub(crate) struct Placement {
    pub(crate) sharding: Arc<Sharding>,
    balances: bool,
    leaving: Mutex<BTreeMap<ServerId, Departure>>,
    /// The last state in which no replica had to move.
    settled: Mutex<Option<(Arc<State>, ReplicaMoves)>>,
    /// When the sizes of shards were compared last.
    compared: Mutex<Instant>,
}

/// The requested removal of a server.
#[derive(Clone)]
struct Departure {
    /// When it was requested first and last.
    since: Instant,
    last: Instant,
    /// Whether the other servers have all cold files, or why not. Empty while that is being checked.
    cold_check: Arc<OnceLock<Result<(), String>>>,
}

impl Placement {
    /// With `balances`, servers that join get replicas, too, and shards keep similar sizes.
    pub(crate) fn new(sharding: &Arc<Sharding>, balances: bool) -> Self {
        Self {
            sharding: Arc::clone(sharding),
            balances,
            leaving: Mutex::default(),
            settled: Mutex::default(),
            compared: Mutex::new(Instant::now()),
        }
    }

    fn leaving(&self) -> Vec<ServerId> {
        let mut leaving = self.leaving.lock();
        leaving.retain(|_, departure| departure.last.elapsed() < LEAVING_MAX);
        leaving.keys().copied().collect()
    }

    /// Moves replicas away from servers that have been removed, and balances them if that is wanted.
    pub(crate) fn maintain(&self, catalog: &Catalog) {
        // A removal moves the replicas of its server itself, and may yet be refused.
        if !self.leaving().is_empty() {
            return;
        }
        let moved =
            self.move_replicas(catalog, ReplicaMoves { leaving: Vec::new(), balances: self.balances });
        if let Err(error) = moved.and_then(|_| self.rebalance(catalog)) {
            // The next check or the next leader tries again.
            tracing::debug!(%error, "shards cannot be moved");
        }
    }

    /// Rebalances the tables whose shards have very different sizes, unless their documents are still moving.
    fn rebalance(&self, catalog: &Catalog) -> Result<(), CatalogError> {
        let mut compared = self.compared.lock();
        if !self.balances || compared.elapsed() < COMPARISON_PERIOD {
            return Ok(());
        }
        *compared = Instant::now();
        let state = catalog.state();
        for map in self.sharding.maps() {
            let Some(table) = state.table_by_id(map.table) else { continue };
            let rows = catalog.rows_by_shard(table)?.unwrap_or_default();
            let (total, largest) = (rows.iter().sum::<u64>(), rows.iter().copied().max().unwrap_or(0));
            let is_uneven = largest as f64 * rows.len() as f64 > IMBALANCE_MAX * total as f64;
            let is_complete = |(shard, stored): (&ShardConfig, ShardState)| {
                shard
                    .replicas
                    .iter()
                    .all(|server| state.is_connected(*server) && !stored.incomplete.contains(server))
            };
            if total >= REBALANCED_ROWS_MIN
                && is_uneven
                && state.placement(table).iter().zip(self.shards(&state, table)).all(is_complete)
            {
                tracing::info!(table = %table.name, "the shards of a table are rebalanced");
                drop(catalog.edit().rebalance_table(table.id)?);
            }
        }
        Ok(())
    }

    /// Returns whether any has moved.
    fn move_replicas(&self, catalog: &Catalog, moves: ReplicaMoves) -> Result<bool, CatalogError> {
        let (mut settled, state) = (self.settled.lock(), catalog.state());
        if settled
            .as_ref()
            .is_some_and(|(known, for_moves)| Arc::ptr_eq(known, &state) && *for_moves == moves)
        {
            return Ok(false);
        }
        let mut has_moved = false;
        for map in self.sharding.maps() {
            has_moved |= catalog.move_replicas(map.table, &moves)?;
        }
        *settled = Some((state, moves));
        Ok(has_moved)
    }

    /// Notes a request to remove a server. The first one starts the check of the cold files.
    fn depart(&self, cold: &Arc<ColdTier>, server: ServerId) -> Departure {
        let mut all = self.leaving();
        all.push(server);
        let now = Instant::now();
        let mut leaving = self.leaving.lock();
        let departure = leaving.entry(server).or_insert_with(|| {
            let cold_check = Arc::new(OnceLock::new());
            let result = Arc::clone(&cold_check);
            let cold = Arc::clone(cold);
            spawn_blocking(move || result.set(cold.check_removal(&all).map_err(|error| error.to_string())));
            Departure { since: now, last: now, cold_check }
        });
        departure.last = now;
        departure.clone()
    }

    /// See [`Host::evacuate`](photondb_mesh::Host::evacuate). Must be called within a runtime.
    pub(crate) fn evacuate(&self, catalog: &Catalog, cold: &Arc<ColdTier>, server: ServerId) -> Evacuation {
        let Departure { since, cold_check, .. } = self.depart(cold, server);
        match cold_check.get() {
            None => return Evacuation::Running,
            Some(Ok(())) => {}
            Some(Err(reason)) => {
                self.forget(&[server]);
                return Evacuation::Refused(reason.clone());
            }
        }
        let leaving = self.leaving();
        let removal = match self.sharding.removal(&leaving.iter().map(|server| server.0).collect::<Vec<_>>())
        {
            Ok(Removal::Needed(_)) if since.elapsed() < REFUSAL_DELAY => return Evacuation::Running,
            Ok(Removal::Needed(table)) => {
                let state = catalog.state();
                let name = state
                    .table_by_id(table)
                    .map(|table| format!("{}.{}", state.database_name(table), table.name));
                Err(format!(
                    "Only servers that cannot be reached have some documents of the table `{}`. Start them, or give up these documents with `reconfigure({{emergencyRepair: 'unsafe_rollback_or_erase'}})`.",
                    name.unwrap_or_default()
                ))
            }
            removal => removal.map_err(|error| error.to_string()),
        };
        match removal {
            Ok(removal) => match self.move_replicas(catalog, ReplicaMoves { leaving, balances: false }) {
                Ok(false) if removal == Removal::Safe => Evacuation::Done,
                // After an error, another server leads soon.
                _ => Evacuation::Running,
            },
            Err(reason) => {
                self.leaving.lock().remove(&server);
                Evacuation::Refused(reason)
            }
        }
    }

    /// Notes that a server has been removed.
    pub(crate) fn forget(&self, gone: &[ServerId]) {
        self.leaving.lock().retain(|server, _| !gone.contains(server));
    }

    /// The state of each shard of a table. Empty if all servers have all of its documents.
    pub(crate) fn shards(&self, state: &State, table: &Table) -> Vec<ShardState> {
        if !self.sharding.is_used() {
            return Vec::new();
        }
        // Damaged data is an issue of its own.
        let conditions = self.sharding.conditions(table.tree, &reachable(state)).unwrap_or_default();
        let states = conditions.into_iter().map(|condition| ShardState {
            incomplete: condition.incomplete.into_iter().map(ServerId).collect(),
            is_unavailable: condition.is_unavailable,
            leader: None,
        });
        states.collect()
    }

    /// The backfills of this server.
    pub(crate) fn backfills(&self) -> Vec<BackfillJob> {
        let job = |Backfill { table, source, progress, duration }| BackfillJob {
            table,
            source: ServerId(source),
            progress,
            duration,
        };
        self.sharding.backfills().unwrap_or_default().into_iter().map(job).collect()
    }

    /// Deletes the documents of a table that no reachable server has. Blocks.
    pub(crate) fn erase_lost(
        &self,
        catalog: &Catalog,
        table: &Table,
        author: &Principal,
    ) -> Result<(), CatalogError> {
        let (mut next, mut erased) = (Some(Bytes::new()), 0);
        while let Some(start) = next {
            let keys;
            (keys, next) =
                self.sharding.lost_keys(table.tree, &reachable(&catalog.state()), start, ERASED_KEYS)?;
            if !keys.is_empty() {
                erased += keys.len();
                drop(catalog.edit_as(author).erase_documents(table.id, keys)?);
            }
        }
        tracing::warn!(table = %table.name, erased, "documents whose replicas are lost were erased");
        Ok(())
    }
}

fn reachable(state: &State) -> Vec<u128> {
    state.members().iter().filter(|member| member.is_connected).map(|member| member.id.0).collect()
}
