//! A subscription to all groups of a table. It asks each leader for the changes after an index of the Raft log.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::{Condvar, Mutex};
use photondb_base::{Cancel, LogId, LogPositions, TableId};
use photondb_catalog::ServerId;
use photondb_table::{CloseReason, PartitionedTable, Subscriber, TableError};

use crate::Result;
use crate::environment::Lane;
use crate::groups::Groups;
use crate::message::{ChangeBatch, FollowRequest, Frame};

/// A request is repeated after this time, because it or its answer may be lost.
const REPEAT_PERIOD: Duration = Duration::from_secs(1);
/// The subscription ends if a group has not answered for so long.
const SILENCE_MAX: Duration = Duration::from_secs(20);
const CHECK_PERIOD: Duration = Duration::from_millis(100);

pub(crate) struct Following {
    groups: Arc<Groups>,
    id: u64,
    table: TableId,
    subscriber: Arc<dyn Subscriber>,
    /// Locked during a delivery. Empty after the end.
    cursors: Mutex<BTreeMap<u64, Cursor>>,
    advanced: Condvar,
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

impl Following {
    pub(super) fn start(
        groups: &Arc<Groups>,
        table: &PartitionedTable,
        positions: &LogPositions,
        subscriber: Arc<dyn Subscriber>,
    ) -> Arc<Self> {
        let epoch = |group| {
            groups.leader(group).map_or_else(|| groups.directory().epoch(group), |(_, report)| report.epoch)
        };
        let cursor = |group| Cursor {
            index: positions.get(LogId(group)).0,
            wanted: 0,
            epoch: epoch(group),
            asked: None,
            answered_at: Instant::now(),
        };
        let cursors = Mutex::new(table.layout.groups().map(|group| (group, cursor(group))).collect());
        let following = Arc::new(Self {
            groups: Arc::clone(groups),
            id: groups.new_id(),
            table: table.id,
            subscriber,
            cursors,
            advanced: Condvar::new(),
        });
        groups.followings.lock().insert(following.id, (table.id, Arc::downgrade(&following)));
        following.check();
        following
    }

    fn ask(&self, group: u64, cursor: &mut Cursor, waits: bool) {
        // After a repair, the same indexes mean other entries.
        if let Some((leader, _)) =
            self.groups.leader(group).filter(|(_, report)| report.epoch == cursor.epoch)
        {
            cursor.asked = Some((leader, Instant::now()));
            self.groups.send(
                leader,
                Lane::Calls,
                Frame::Follow(FollowRequest {
                    id: self.id,
                    group,
                    table: self.table,
                    after: cursor.index,
                    waits,
                }),
            );
        }
    }

    /// Repeats unanswered requests, and ends the subscription if a group is missing.
    pub(crate) fn check(&self) {
        let Some(mut cursors) = self.cursors.try_lock() else { return };
        if cursors.values().any(|cursor| cursor.answered_at.elapsed() > SILENCE_MAX) {
            return self.close(&mut cursors);
        }
        for (group, cursor) in cursors.iter_mut() {
            let leader = self.groups.leader(*group).map(|(leader, _)| leader);
            if cursor.asked.is_none_or(|(server, at)| Some(server) != leader || at.elapsed() > REPEAT_PERIOD)
            {
                self.ask(*group, cursor, false);
            }
        }
    }

    fn close(&self, cursors: &mut BTreeMap<u64, Cursor>) {
        cursors.clear();
        self.subscriber.closed(CloseReason::TableDropped);
        self.advanced.notify_all();
    }

    pub(crate) fn receive(&self, batch: ChangeBatch) {
        let ChangeBatch { request, until, decided, changes } = batch;
        // Rights that were taken away before these changes must be known, and later snapshots must contain them.
        let has_changes = changes.as_ref().is_some_and(|changes| !changes.is_empty());
        if has_changes
            && (self.groups.env.has_guarded_feeds() || self.groups.lacks_decision(decided))
            && !self.groups.env.catch_up()
        {
            return;
        }
        let mut cursors = self.cursors.lock();
        let Some(cursor) = cursors.get_mut(&request.group) else { return };
        let is_next = cursor.index == request.after;
        match changes {
            None if is_next => self.close(&mut cursors),
            Some(changes) if is_next || until > cursor.index => {
                let delivered = std::mem::replace(&mut cursor.index, until);
                cursor.answered_at = Instant::now();
                self.ask(request.group, cursor, cursor.wanted <= until);
                changes
                    .into_iter()
                    .filter(|change| change.position.0 > delivered)
                    .for_each(|change| self.subscriber.change(&Arc::new(change)));
                self.advanced.notify_all();
            }
            _ => {}
        }
    }

    /// Waits until the subscriber has the changes up to some positions, or knows that it has ended.
    pub(super) fn wait_for(&self, positions: &LogPositions) -> Result<()> {
        let is_behind = |(group, cursor): (&u64, &Cursor)| cursor.index < positions.get(LogId(*group)).0;
        let mut cursors = self.cursors.lock();
        for (group, cursor) in cursors.iter_mut().filter(|(group, cursor)| is_behind((group, cursor))) {
            cursor.wanted = cursor.wanted.max(positions.get(LogId(*group)).0);
            self.ask(*group, cursor, false);
        }
        while cursors.iter().any(is_behind) {
            if self.groups.is_stopped() || Cancel::is_current_cancelled() {
                return Err(TableError::Cancelled);
            }
            self.groups.env.block(&mut || {
                self.advanced.wait_for(&mut cursors, CHECK_PERIOD);
            });
        }
        Ok(())
    }
}

impl Drop for Following {
    fn drop(&mut self) {
        self.groups.followings.lock().remove(&self.id);
    }
}
