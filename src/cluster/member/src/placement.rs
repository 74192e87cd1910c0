//! What a leader does for tables with ranges until they are converted: it moves the replicas of servers that leave, and erases what is lost.

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use bytes::Bytes;
use parking_lot::Mutex;
use photondb_base::TableId;
use photondb_catalog::{Catalog, CatalogError, Principal, ServerId, State, Table};
use photondb_mesh::Evacuation;
use photondb_protocol::placement::RangeCondition;
use photondb_server::cold::ColdTier;
use photondb_server::{BackfillJob, ShardState};
use photondb_sharding::{Backfill, Removal, Sharding};
use photondb_table::ShardMap;
use tokio::task::spawn_blocking;

/// A server no longer counts as leaving when its removal has not been requested for so long.
const LEAVING_MAX: Duration = Duration::from_secs(15);
/// A removal is only refused after this time, because a server that has just started has few reports.
const REFUSAL_DELAY: Duration = Duration::from_secs(4);
/// Number of lost documents that are erased together.
const ERASED_KEYS: usize = 200_000;

/// Decides where the replicas of sharded tables are.
pub(crate) struct Placement {
    pub(crate) sharding: Arc<Sharding>,
    leaving: Mutex<BTreeMap<ServerId, Departure>>,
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
    pub(crate) fn new(sharding: &Arc<Sharding>) -> Self {
        Self { sharding: Arc::clone(sharding), leaving: Mutex::default() }
    }

    fn leaving(&self) -> Vec<ServerId> {
        let mut leaving = self.leaving.lock();
        leaving.retain(|_, departure| departure.last.elapsed() < LEAVING_MAX);
        leaving.keys().copied().collect()
    }

    /// Moves replicas away from servers that have been removed.
    pub(crate) fn maintain(&self, catalog: &Catalog) {
        // A removal moves the replicas of its server itself, and may yet be refused.
        if self.leaving().is_empty()
            && let Err(error) = self.move_replicas(catalog, &[])
        {
            // The next check or the next leader tries again.
            tracing::debug!(%error, "shards cannot be moved");
        }
    }

    /// Returns whether any has moved.
    fn move_replicas(&self, catalog: &Catalog, leaving: &[ServerId]) -> Result<bool, CatalogError> {
        let mut has_moved = false;
        for map in self.sharding.maps() {
            has_moved |= catalog.move_replicas(map.table, leaving)?;
        }
        Ok(has_moved)
    }

    /// The tables that some server does not have completely.
    pub(crate) fn range_tables(&self, state: &State) -> Vec<(TableId, RangeCondition)> {
        let describe = |map: Arc<ShardMap>| {
            let shards = self.shards(state, state.table_by_id(map.table)?);
            let condition = match &shards[..] {
                _ if shards.iter().any(|shard| shard.is_unavailable) => RangeCondition::Unavailable,
                [] => return None,
                [whole] if whole.incomplete.iter().all(|server| state.is_full(*server)) => return None,
                [_] => RangeCondition::Gathering,
                ranges => RangeCondition::Divided(ranges.len()),
            };
            Some((map.table, condition))
        };
        self.sharding.maps().into_iter().filter_map(describe).collect()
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
            Ok(removal) => match self.move_replicas(catalog, &leaving) {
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
