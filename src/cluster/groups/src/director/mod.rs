//! What the root's leader does for the groups: it brings each table to the servers that its settings name.
//!
//! `photondb_protocol::placement` decides. This gives it observations, and threads for the copies of tables.

pub(crate) mod moves;
mod placement;
mod regrouping;
mod repair;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use photondb_base::progress::Work;
use photondb_base::{GroupId, TableId};
use photondb_catalog::{CatalogError, ServerId};
use photondb_protocol::coordinator;
use photondb_protocol::placement::{Healer, MoveOrder, MoveSchedule, follow_settings};

use crate::Result;
use crate::blocking::{now, run};
use crate::director::moves::RunningMove;
use crate::environment::RootLeader;
use crate::host::Host;
use crate::peers::Peers;
use crate::router::decisions::RootCoordinator;

pub use self::placement::ReplicaMoveStatus;
pub use self::repair::Departure;

/// Interval at which decisions are removed, and lost quorums are looked for.
const UPKEEP_PERIOD: Duration = Duration::from_secs(1);
/// A server counts as leaving for so long after its removal was last requested.
const LEAVING_MAX: Duration = Duration::from_secs(15);

/// The work of one term of the root.
pub(crate) struct Director {
    root: RootLeader,
    host: Arc<Host>,
    pub(crate) moves: Mutex<BTreeMap<TableId, Arc<RunningMove>>>,
    /// Never locked during a command of the catalog.
    schedule: Mutex<MoveSchedule>,
    healer: Mutex<Healer>,
    /// The groups that should replace a replica, and cannot.
    blocked_healings: Mutex<BTreeMap<GroupId, Work>>,
    /// The tables that should be converted or split, and lack the room.
    blocked_tables: Mutex<BTreeMap<TableId, Work>>,
    leaving: Mutex<BTreeMap<ServerId, Instant>>,
    /// When each group was first seen with a member that it is giving up.
    replacing_since: Mutex<BTreeMap<GroupId, Instant>>,
    begun: Instant,
    kept_up_at: Mutex<Instant>,
    has_ended: AtomicBool,
}

impl Director {
    pub(crate) fn new(root: RootLeader, host: &Arc<Host>) -> Self {
        let begun = Instant::now();
        Self {
            root,
            host: Arc::clone(host),
            moves: Mutex::default(),
            schedule: Mutex::default(),
            healer: Mutex::default(),
            blocked_healings: Mutex::default(),
            blocked_tables: Mutex::default(),
            leaving: Mutex::default(),
            replacing_since: Mutex::default(),
            begun,
            kept_up_at: Mutex::new(begun),
            has_ended: AtomicBool::new(false),
        }
    }

    /// Must be called when its term has ended.
    pub(crate) fn end(&self) {
        self.has_ended.store(true, Ordering::Release);
        std::mem::take(&mut *self.moves.lock()).values().for_each(|running| running.cancel());
        self.blocked_healings.lock().clear();
        self.blocked_tables.lock().clear();
    }

    pub(crate) fn round(self: &Arc<Self>, peers: &Arc<Peers>) {
        if let Err(error) = self.place(peers) {
            // The next round or the next leader tries again.
            tracing::debug!(%error, "partitions cannot be placed");
        }
        let mut kept_up_at = self.kept_up_at.lock();
        if kept_up_at.elapsed() > UPKEEP_PERIOD {
            *kept_up_at = Instant::now();
            let is_reachable = |group| peers.directory().is_gone(group) || peers.leader(group).is_some();
            drop(run(coordinator::tidy(&RootCoordinator(peers), is_reachable)));
            self.repair_orphans(peers);
            if let Err(error) = self.heal_and_balance(peers) {
                tracing::debug!(%error, "a replica cannot be moved");
            }
            if let Err(error) = self.convert_and_split(peers) {
                tracing::debug!(%error, "a table cannot be converted or split");
            }
        }
    }

    /// The servers that are being removed.
    fn leaving(&self) -> Vec<ServerId> {
        let mut leaving = self.leaving.lock();
        leaving.retain(|_, asked| asked.elapsed() < LEAVING_MAX);
        leaving.keys().copied().collect()
    }

    fn place(self: &Arc<Self>, peers: &Arc<Peers>) -> Result<(), CatalogError> {
        let catalog = &self.root.catalog;
        let leaving = self.leaving();
        follow_settings(catalog, &leaving)?;

        // `end` cancels all attempts that began before it has taken this lock.
        let mut moves = self.moves.lock();
        if self.has_ended.load(Ordering::Acquire) {
            return Ok(());
        }
        let mut schedule = self.schedule.lock();
        for order in schedule.step(&catalog.state(), &leaving, now()) {
            match order {
                MoveOrder::Begin { table, destination, shares_targets } => {
                    let running = moves.entry(table).or_insert_with(|| RunningMove::new(catalog, table));
                    running.begin_attempt(peers, self, destination, shares_targets);
                }
                MoveOrder::Cancel(table) => moves.get(&table).iter().for_each(|running| running.cancel()),
            }
        }
        moves.retain(|table, _| schedule.contains(*table));
        Ok(())
    }

    fn end_attempt(&self, table: TableId, result: &Result<()>) {
        let mut moves = self.moves.lock();
        let mut schedule = self.schedule.lock();
        match result {
            Ok(()) => schedule.succeeded(table),
            Err(_) => schedule.failed(table, now()),
        }
        moves.retain(|table, _| schedule.contains(*table));
    }
}
