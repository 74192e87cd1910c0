//! Views whose groups are pinned together: at one moment, or at positions of their logs with the same decisions.

use std::collections::BTreeSet;

use photondb_base::GroupId;
use photondb_table::{RootSnapshots, TableError, ViewKind};

use crate::session::{Session, Shared};
use crate::view::View;
use crate::{BarrierRequest, Cut, Result};

/// How long groups wait for the reader in each attempt. A reader that fails delays their answers for so long.
const DURATIONS_MS: [u64; 8] = [500, 1000, 1000, 2000, 2000, 4000, 4000, 4000];
/// How often a feed or a backup tries to find positions with the same decisions.
const LOGGED_ATTEMPTS_MAX: usize = 16;

/// The groups of a moment.
#[derive(Default, PartialEq, Eq)]
pub struct Extent {
    /// Those that are pinned.
    pub included: BTreeSet<GroupId>,
    /// Those that have lost their quorum. They must not fail the queries that only need others.
    pub left_out: BTreeSet<GroupId>,
}

/// Pins some groups at one moment, together with the root.
pub async fn take<S: Session>(
    origin: &S,
    kind: ViewKind,
    current_extent: &dyn Fn() -> Extent,
    snapshots: RootSnapshots<'_>,
) -> Result<View<S>> {
    loop {
        let extent = current_extent();
        match take_in_time(origin, kind, current_extent, snapshots).await {
            // A table has moved meanwhile, or a group has lost its quorum.
            Err(_) if current_extent() != extent => TableError::check_cancelled()?,
            result => return result,
        }
    }
}

/// Gives the barriers more time after each attempt in which one has expired.
async fn take_in_time<S: Session>(
    origin: &S,
    kind: ViewKind,
    current_extent: &dyn Fn() -> Extent,
    snapshots: RootSnapshots<'_>,
) -> Result<View<S>> {
    for duration_ms in DURATIONS_MS {
        let mut view = View::new(origin, kind, origin.newest_root());
        let extent = current_extent();
        let request = BarrierRequest { ticket: origin.ticket(), duration_ms };
        let results = view.session.set_barriers(&extent.included, view.catalog, request).await;
        let frozen = view.note_holds(&extent.included, results)?;

        // This is the moment.
        origin.wait_for_root().await?;
        view.root = snapshots()?;
        if current_extent() != extent {
            continue;
        }

        match view.pin_at(&Cut::AtBarrier, None, extent.included.iter().copied()).await {
            // Pinning has ended the barriers.
            Ok(()) => view.holds.lock().clear(),
            Err(TableError::Conflict) => continue,
            Err(error) => return Err(error),
        }

        // After a barrier has expired, a late repetition of its request can have frozen another state.
        if view.indexes().into_values().eq(frozen) {
            view.moment = Some(extent);
            return Ok(view);
        }
    }
    Err(TableError::unavailable(
        "Cannot perform read: the partitions do not answer quickly enough to be read at one moment. Run the query again.",
    ))
}

/// Repeats `pin`, which pins groups at positions of their logs, with new views until it has no conflict. From the second attempt
/// on, some groups are paused first.
pub async fn logged<S: Session, T>(
    origin: &S,
    paused: &dyn Fn() -> BTreeSet<GroupId>,
    snapshots: RootSnapshots<'_>,
    pin: impl AsyncFn(&mut View<S>) -> Result<T>,
) -> Result<(View<S>, T)> {
    for attempt in 0..LOGGED_ATTEMPTS_MAX {
        let mut view = View::new(origin, ViewKind::Snapshot, snapshots()?);
        if attempt > 0 {
            let groups = paused();
            let results = view.session.pause(&groups).await;
            view.note_holds(&groups, results)?;

            // The snapshot needs all decisions that the groups have applied before they paused.
            origin.wait_for_root().await?;
            view.root = snapshots()?;
        }

        match pin(&mut view).await {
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
