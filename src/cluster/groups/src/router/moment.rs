//! Views whose groups are pinned together: at one moment, or at positions of their logs with the same decisions.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::SystemTime;

use photondb_base::TableId;
use photondb_protocol::moment::{self, Attempt};
use photondb_protocol::{BarrierRequest, Cut};
use photondb_router::LEADER_TIMEOUT;
use photondb_storage::Snapshot;
use photondb_table::{ByteForm, PartitionView, PartitionedTable, RootSnapshots, TableError, ViewKind};

use super::view::View;
use crate::Result;
use crate::blocking::run;
use crate::calls::{Call, Target};
use crate::director::moves::has_majority;
use crate::gossip::SILENCE_MAX;
use crate::groups::Groups;
use crate::message::Request;

/// How often a feed or a backup tries to find positions with the same decisions.
const LOGGED_ATTEMPTS_MAX: usize = 16;

/// The groups of a moment.
#[derive(Default, PartialEq, Eq)]
pub(super) struct Extent {
    pub(super) included: BTreeSet<u64>,
    /// Those that have lost their quorum. They must not fail the queries that only need others.
    pub(super) left_out: BTreeSet<u64>,
}

impl Extent {
    /// The homes of some tables, or of all.
    pub(super) fn of_tables(groups: &Groups, tables: Option<&[TableId]>) -> Self {
        let mut directory = groups.directory();
        if directory.version() < groups.env.catalog_version() {
            directory = groups.load_directory();
        }

        let is_wanted = |id| tables.is_none_or(|tables| tables.contains(&id));
        let homes = directory.groups.iter().filter(|(_, config)| {
            config.tables.iter().any(|(table, attempt)| *attempt == 0 && is_wanted(table.id))
        });
        let gossip = groups.gossip.read();
        let mut extent = Self::default();
        for (&group, config) in homes {
            let may_elect = has_majority(&config.shard, |server| gossip.is_connected(server));
            let patience = if may_elect { LEADER_TIMEOUT } else { SILENCE_MAX };
            let side =
                if gossip.outage(group) < patience { &mut extent.included } else { &mut extent.left_out };
            side.insert(group);
        }
        extent
    }
}

struct MomentAttempt<'a> {
    view: View,
    extent: Extent,
    current_extent: &'a dyn Fn() -> Extent,
    snapshots: RootSnapshots<'a>,
}

impl Attempt for MomentAttempt<'_> {
    fn ticket(&self) -> u64 {
        SystemTime::UNIX_EPOCH.elapsed().map_or(0, |time| time.as_micros() as u64)
    }

    async fn set_barriers(&mut self, request: BarrierRequest) -> Result<Vec<u64>> {
        let request = Request::Barrier((self.view.id(), self.view.catalog, request));
        hold(&self.view, &self.extent.included, &request)
    }

    async fn current_root(&mut self) -> Result<Arc<dyn Snapshot>> {
        current_root(&self.view.groups, self.snapshots)
    }

    async fn pin(&mut self, root: Arc<dyn Snapshot>) -> Result<Vec<u64>> {
        if (self.current_extent)() != self.extent {
            return Err(TableError::Conflict);
        }
        self.view.root = root;
        self.view.pin_groups_at(&Cut::AtBarrier, None, self.extent.included.iter().copied())?;

        // Pinning has ended the barriers.
        self.view.holds.lock().clear();
        Ok(self.view.indexes().into_values().collect())
    }
}

/// Pins some groups at one moment, together with the root.
pub(super) fn take(
    groups: &Arc<Groups>,
    kind: ViewKind,
    current_extent: &dyn Fn() -> Extent,
    snapshots: RootSnapshots<'_>,
) -> Result<View> {
    let new_attempt = || MomentAttempt {
        view: View::new(groups, kind, groups.env.root_snapshot()),
        extent: current_extent(),
        current_extent,
        snapshots,
    };
    loop {
        let extent = current_extent();
        match run(moment::take(new_attempt)) {
            Ok(MomentAttempt { mut view, extent, .. }) => {
                view.moment = Some(extent);
                return Ok(view);
            }
            // A table has moved meanwhile, or a group has lost its quorum.
            Err(_) if current_extent() != extent => TableError::check_cancelled()?,
            Err(error) => return Err(error),
        }
    }
}

/// Pins the groups of some tables at positions of their logs that have the same decisions as the root.
pub(super) fn logged(
    groups: &Arc<Groups>,
    tables: &[PartitionedTable],
    snapshots: RootSnapshots<'_>,
) -> Result<View> {
    let all = || tables.iter().flat_map(|table| table.layout.groups()).collect();
    let pin = |view: &mut View| tables.iter().try_for_each(|table| view.pin(table).map(drop));
    Ok(pin_logged(groups, &all, snapshots, pin)?.0)
}

/// Repeats `pin` with new views until it has no conflict. From the second attempt on, some groups are paused first.
pub(super) fn pin_logged<T>(
    groups: &Arc<Groups>,
    paused: &dyn Fn() -> BTreeSet<u64>,
    snapshots: RootSnapshots<'_>,
    pin: impl Fn(&mut View) -> Result<T>,
) -> Result<(View, T)> {
    for attempt in 0..LOGGED_ATTEMPTS_MAX {
        let mut view = View::new(groups, ViewKind::Snapshot, snapshots()?);
        if attempt > 0 {
            if groups.has_parallel_commits() {
                hold::<()>(&view, &paused(), &Request::Pause(view.id()))?;
            }
            view.root = current_root(groups, snapshots)?;
        }

        match pin(&mut view) {
            Ok(pinned) => {
                // Pinning has ended the pauses.
                view.holds.lock().clear();
                return Ok((view, pinned));
            }
            Err(TableError::Conflict) => {}
            Err(error) => return Err(error),
        }
    }
    Err(TableError::Conflict)
}

/// Sends a request that holds something back to the leaders of some groups. The view ends that when it is dropped.
fn hold<T: ByteForm>(view: &View, groups: &BTreeSet<u64>, request: &Request) -> Result<Vec<T>> {
    let calls: Vec<_> = groups.iter().map(|group| Call::new(*group, Target::Leader, request)).collect();
    let results = view.groups.call_all::<T>(&calls);
    for (group, result) in groups.iter().zip(&results) {
        if let Ok((server, _)) = result {
            view.holds.lock().insert(*group, *server);
        }
    }
    results.into_iter().map(|result| Ok(result?.1)).collect()
}

fn current_root(groups: &Groups, snapshots: RootSnapshots<'_>) -> Result<Arc<dyn Snapshot>> {
    wait_for_root(groups)?;
    snapshots()
}

/// Waits until this server has all changes that the root has now, also through an election.
pub(super) fn wait_for_root(groups: &Groups) -> Result<()> {
    let begun = crate::blocking::now();
    while !groups.catch_up_with_root() {
        TableError::check_cancelled()?;
        if groups.is_stopped() || crate::blocking::now() - begun > LEADER_TIMEOUT {
            return Err(TableError::unavailable(
                "Cannot perform read: the cluster has no leader. Run the query again.",
            ));
        }
    }
    Ok(())
}
