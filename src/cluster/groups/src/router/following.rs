//! A subscription to all groups of a table. It asks each leader for the changes after an index of the Raft log.
//!
//! When the table moves, the subscription first takes the last changes of each former group. Then it asks the new ones at which
//! index they have begun to serve the table, and goes on from there.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Weak};
use std::thread::sleep;
use std::time::{Duration, Instant};

use parking_lot::{Condvar, Mutex};
use photondb_base::{BrokenInvariant, Cancel, GroupId, LogId, LogPosition, LogPositions, TableId, invariant};
use photondb_catalog::ServerId;
use photondb_table::{Change, CloseReason, GroupSubscription, PartitionedTable, Subscriber, TableError};

use crate::Result;
use crate::environment::Lane;
use crate::message::{ChangeBatch, FollowRequest, Frame, Request};
use crate::peers::Peers;

/// A request is repeated after this time, because it or its answer may be lost.
const REPEAT_PERIOD: Duration = Duration::from_secs(1);
/// The subscription ends if a group has not answered for so long.
const SILENCE_MAX: Duration = Duration::from_secs(20);
const CHECK_PERIOD: Duration = Duration::from_millis(100);
const ARRIVAL_POLL: Duration = Duration::from_millis(5);

/// The subscriptions of this server, by their ids.
#[derive(Default)]
pub(crate) struct Followings(Mutex<BTreeMap<u64, (TableId, Weak<Following>)>>);

impl Followings {
    pub(super) fn of_table(&self, table: TableId) -> Vec<Arc<Following>> {
        let all = self.0.lock();
        let of_table = all.values().filter(|(followed, _)| *followed == table);
        of_table.filter_map(|(_, following)| following.upgrade()).collect()
    }

    /// See [`Following::receive`].
    pub(crate) fn deliver(&self, batch: ChangeBatch, is_last: bool) {
        let following = self.0.lock().get(&batch.request.id).and_then(|(_, following)| following.upgrade());
        if let Some(following) = following {
            following.receive(batch, is_last);
        }
    }

    /// See [`Following::check`].
    pub(crate) fn check(&self) {
        let all: Vec<_> = self.0.lock().values().filter_map(|(_, following)| following.upgrade()).collect();
        all.iter().for_each(|following| following.check());
    }
}

pub(crate) struct Following {
    followings: Arc<Followings>,
    peers: Arc<Peers>,
    own: Weak<Self>,
    id: u64,
    table: TableId,
    subscriber: Arc<dyn Subscriber>,
    /// Locked during a delivery.
    progress: Mutex<Progress>,
    advanced: Condvar,
    /// The homes after the current one. They are added without waiting for a delivery.
    next_homes: Mutex<VecDeque<PartitionedTable>>,
}

/// Following -> Arriving -> Following, for each move. Either can end.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Phase {
    Following,
    Arriving,
    Ended,
}

struct Progress {
    phase: Phase,
    /// The groups of the current home that may have further changes.
    cursors: BTreeMap<GroupId, Cursor>,
    /// The attempt of the move that has brought the table there.
    arrival: u64,
    /// The last positions in the groups that the table has left.
    former: LogPositions,
    /// When a group has last ceased to have the table.
    departed_at: Instant,
}

struct Cursor {
    /// The subscriber has all changes up to this index.
    index: u64,
    /// The index that a snapshot waits for.
    wanted: u64,
    epoch: u64,
    asked: Option<(ServerId, Instant)>,
    answered_at: Instant,
}

impl Cursor {
    fn after(peers: &Peers, group: GroupId, index: u64) -> Self {
        let epoch =
            peers.leader(group).map_or_else(|| peers.directory().epoch(group), |(_, report)| report.epoch);
        Self { index, wanted: 0, epoch, asked: None, answered_at: Instant::now() }
    }
}

fn arrival_of(table: &PartitionedTable) -> u64 {
    table.layout.arrival.map_or(0, |arrival| arrival.attempt)
}

impl Following {
    /// Follows a table after some positions.
    pub(super) fn start(
        peers: &Arc<Peers>,
        followings: &Arc<Followings>,
        table: &PartitionedTable,
        positions: &LogPositions,
        subscriber: Arc<dyn Subscriber>,
    ) -> Arc<Self> {
        let cursor = |group| (group, Cursor::after(peers, group, positions.get(LogId(group.0)).0));
        let cursors = table.layout.groups().map(cursor).collect();
        let following = Self::register(peers, followings, table.id, cursors, arrival_of(table), subscriber);
        following.check();
        following
    }

    /// Follows a table that has just left the root.
    pub(super) fn from_arrival(
        peers: &Arc<Peers>,
        followings: &Arc<Followings>,
        table: &PartitionedTable,
        subscriber: Arc<dyn Subscriber>,
    ) -> Arc<Self> {
        let following = Self::register(peers, followings, table.id, BTreeMap::new(), 0, subscriber);
        following.follow_move(table);
        following
    }

    fn register(
        peers: &Arc<Peers>,
        followings: &Arc<Followings>,
        table: TableId,
        cursors: BTreeMap<GroupId, Cursor>,
        arrival: u64,
        subscriber: Arc<dyn Subscriber>,
    ) -> Arc<Self> {
        let progress = Progress {
            phase: Phase::Following,
            cursors,
            arrival,
            former: LogPositions::default(),
            departed_at: Instant::now(),
        };
        let following = Arc::new_cyclic(|own| Self {
            followings: Arc::clone(followings),
            peers: Arc::clone(peers),
            own: Weak::clone(own),
            id: peers.new_id(),
            table,
            subscriber,
            progress: Mutex::new(progress),
            advanced: Condvar::new(),
            next_homes: Mutex::default(),
        });
        followings.0.lock().insert(following.id, (table, Arc::downgrade(&following)));
        following
    }

    fn ask(&self, group: GroupId, cursor: &mut Cursor, waits: bool) {
        // After a repair, the same indexes mean other entries.
        if let Some((leader, _)) = self.peers.leader(group).filter(|(_, report)| report.epoch == cursor.epoch)
        {
            cursor.asked = Some((leader, Instant::now()));
            let request = FollowRequest { id: self.id, group, table: self.table, after: cursor.index, waits };
            self.peers.send(leader, Lane::Calls, Frame::Follow(request));
        }
    }

    /// Repeats unanswered requests, and ends the subscription if a group is missing or was repaired.
    pub(crate) fn check(&self) {
        let Some(mut progress) = self.progress.try_lock() else { return };
        if progress.phase != Phase::Following {
            return;
        }

        // A repair may have lost delivered changes. Waiting on would leave the feed silent while others write.
        let is_repaired = |(group, cursor): (&GroupId, &Cursor)| {
            self.peers.leader(*group).is_some_and(|(_, report)| report.epoch > cursor.epoch)
        };
        if progress.cursors.iter().any(is_repaired) {
            return self.close(&mut progress, "a partition was repaired");
        }

        let heard_at = progress.cursors.values().map(|cursor| cursor.answered_at).min();
        if heard_at.unwrap_or(progress.departed_at).elapsed() > SILENCE_MAX {
            return self.close(&mut progress, "a partition does not answer");
        }

        for (group, cursor) in &mut progress.cursors {
            let leader = self.peers.leader(*group).map(|(leader, _)| leader);
            if cursor.asked.is_none_or(|(server, at)| Some(server) != leader || at.elapsed() > REPEAT_PERIOD)
            {
                self.ask(*group, cursor, false);
            }
        }
    }

    fn close(&self, progress: &mut Progress, cause: &str) {
        // Clients get RethinkDB's message, which names no cause.
        tracing::info!(table = %self.table, cause, "changefeeds have ended");
        progress.phase = Phase::Ended;
        progress.cursors.clear();
        self.subscriber.closed(CloseReason::TableDropped);
        self.advanced.notify_all();
    }

    /// Delivers the changes of a group. After its last ones, the table has left it. May block.
    pub(crate) fn receive(&self, batch: ChangeBatch, is_last: bool) {
        let ChangeBatch { request, until, decided, changes } = batch;
        // Rights that were taken away before these changes must be known, and later snapshots must contain them.
        let has_changes = changes.as_ref().is_some_and(|changes| !changes.is_empty());
        if has_changes
            && (self.peers.env.has_guarded_feeds() || self.peers.lacks_decision(decided))
            && !self.peers.env.catch_up()
        {
            return;
        }

        let mut progress = self.progress.lock();
        let Some(cursor) = progress.cursors.get_mut(&request.group) else { return };
        let is_next = cursor.index == request.after;
        let changes = match changes {
            Some(changes) if is_next || until > cursor.index => changes,
            None if is_next => {
                return self.close(&mut progress, "a partition no longer has the next changes");
            }
            _ => return,
        };

        if let Err(broken) = check_continues(cursor.index, request.after, until, &changes) {
            tracing::error!(%broken, "changefeeds are given up");
            return self.close(&mut progress, "the changes of a partition are out of order");
        }

        let delivered = std::mem::replace(&mut cursor.index, until);
        cursor.answered_at = Instant::now();
        if is_last {
            progress.cursors.remove(&request.group);
            progress.former.raise(LogId(request.group.0), LogPosition(until));
            progress.departed_at = Instant::now();
        } else {
            self.ask(request.group, cursor, cursor.wanted <= until);
        }

        for change in changes.into_iter().filter(|change| change.position.0 > delivered) {
            self.subscriber.change(&Arc::new(change));
        }
        self.advanced.notify_all();
        drop(progress);

        if is_last {
            self.arrive();
        }
    }

    /// Goes on in the next home, if that is known and the current one has no further changes. Blocks.
    fn arrive(&self) {
        let mut progress = self.progress.lock();
        if progress.phase != Phase::Following || !progress.cursors.is_empty() {
            return;
        }
        let Some(home) = self.next_homes.lock().pop_front() else { return };
        progress.phase = Phase::Arriving;
        drop(progress);

        let request = Request::Arrival(((&home).into(), arrival_of(&home)));
        let starts = self.peers.call_each::<Option<u64>>(home.layout, &request);
        let starts = starts.ok().and_then(|starts| starts.into_iter().collect::<Option<Vec<_>>>());

        let mut progress = self.progress.lock();
        let Some(starts) = starts else {
            return self
                .close(&mut progress, "the partitions to which the table has moved lack its first changes");
        };
        progress.phase = Phase::Following;
        progress.arrival = arrival_of(&home);
        for (group, index) in home.layout.groups().zip(starts) {
            let mut cursor = Cursor::after(&self.peers, group, index);
            self.ask(group, &mut cursor, false);
            progress.cursors.insert(group, cursor);
        }
    }

    /// Waits until the subscriber has the changes up to some positions, or knows that it has ended.
    pub(super) fn wait_for(&self, positions: &LogPositions) -> Result<()> {
        let is_behind = |(group, cursor): (&GroupId, &Cursor)| cursor.index < positions.get(LogId(group.0)).0;
        let mut progress = self.progress.lock();
        for (group, cursor) in
            progress.cursors.iter_mut().filter(|(group, cursor)| is_behind((group, cursor)))
        {
            cursor.wanted = cursor.wanted.max(positions.get(LogId(group.0)).0);
            self.ask(*group, cursor, false);
        }
        while progress.cursors.iter().any(is_behind) {
            check_waiting(&self.peers)?;
            self.peers.env.block(&mut || {
                self.advanced.wait_for(&mut progress, CHECK_PERIOD);
            });
        }
        Ok(())
    }

    /// The last positions in former homes, unless the subscription has yet to reach the home of a move.
    fn positions_before(&self, arrival: u64) -> Option<LogPositions> {
        let progress = self.progress.lock();
        (progress.arrival >= arrival || progress.phase == Phase::Ended).then(|| progress.former.clone())
    }
}

impl GroupSubscription for Following {
    fn follow_move(&self, table: &PartitionedTable) {
        self.next_homes.lock().push_back(table.clone());
        let own = Weak::clone(&self.own);
        self.peers.in_background(move |_| own.upgrade().iter().for_each(|following| following.arrive()));
    }
}

impl Drop for Following {
    fn drop(&mut self) {
        self.followings.0.lock().remove(&self.id);
    }
}

/// Waits until all subscriptions of a table are in its present home. Returns their last positions in former ones.
pub(super) fn wait_for_arrival(
    peers: &Peers,
    followings: &Followings,
    table: &PartitionedTable,
) -> Result<LogPositions> {
    let Some(arrival) = table.layout.arrival else { return Ok(LogPositions::default()) };
    loop {
        // Looked up anew each time, because a subscription that has been given up never arrives.
        let all =
            followings.of_table(table.id).into_iter().try_fold(LogPositions::default(), |all, following| {
                Some(all.max(&following.positions_before(arrival.attempt)?))
            });
        if let Some(positions) = all {
            return Ok(positions);
        }

        photondb_base::inline_budget::before_waiting().map_err(photondb_storage::StorageError::from)?;
        check_waiting(peers)?;
        peers.blocking(|| sleep(ARRIVAL_POLL));
    }
}

/// Checks the changes after an index and `until` another one, before those beyond `delivered` are passed on.
fn check_continues(
    delivered: u64,
    after: u64,
    until: u64,
    changes: &[Change],
) -> Result<(), BrokenInvariant> {
    invariant!(after <= delivered, "a feed skips no entry between {delivered} and {after}");
    invariant!(delivered <= until, "a feed does not go back from entry {delivered} to {until}");
    let positions = changes.iter().map(|change| change.position.0);
    invariant!(positions.chain([until]).is_sorted(), "the changes up to entry {until} are in order");
    Ok(())
}

fn check_waiting(peers: &Peers) -> Result<()> {
    if peers.is_stopped() || Cancel::is_current_cancelled() { Err(TableError::Cancelled) } else { Ok(()) }
}
