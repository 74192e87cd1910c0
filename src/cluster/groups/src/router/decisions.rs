//! The decisions about joint commits, which the root logs. A commit without one is aborted, unless it is still pending.

use std::collections::BTreeSet;
use std::sync::Arc;

use parking_lot::Mutex;
use photondb_catalog::ServerId;
use photondb_replica::Role;
use photondb_storage::{Batch, Direction, KeyRange, Purpose, Snapshot, TreeId, last_pushed, pushed_number};
use photondb_table::{JointCommit, TableError};
use uuid::Uuid;

use crate::Result;
use crate::calls::{Answer, Call, Declined, Target};
use crate::environment::RootLeader;
use crate::groups::Groups;
use crate::message::{Request, decoded, encoded};

/// The tree of the root with the decisions, in their order. Each is the id of a commit and its groups.
pub(super) const DECISIONS: TreeId = TreeId(13);

/// What the root's leader knows beyond the log.
#[derive(Default)]
pub(crate) struct Decisions {
    /// The joint commits and fences of this server that have not ended.
    pending: Mutex<BTreeSet<u128>>,
    /// The commits that all their groups have applied.
    applied: Mutex<BTreeSet<u128>>,
}

/// Until it is dropped, groups that ask about its id keep waiting.
pub(super) struct Pending {
    groups: Arc<Groups>,
    pub(super) id: u128,
}

impl Pending {
    pub(super) fn begin(groups: &Arc<Groups>) -> Self {
        let id = Uuid::new_v4().as_u128();
        groups.decisions.pending.lock().insert(id);
        Self { groups: Arc::clone(groups), id }
    }
}

impl Drop for Pending {
    fn drop(&mut self) {
        self.groups.decisions.pending.lock().remove(&self.id);
    }
}

pub(super) struct Joint {
    pub(super) pending: Pending,
    pub(super) prepared: Vec<u64>,
}

impl JointCommit for Joint {
    fn decide(&self, batch: &mut Batch) {
        batch.push(DECISIONS, &encoded(&(self.pending.id, self.prepared.clone())));
    }

    fn finish(self: Box<Self>, is_stored: bool) {
        let Self { pending, prepared } = *self;
        let groups = Arc::clone(&pending.groups);
        let id = pending.id;
        drop(pending);
        // Reads and writes wait for a prepared commit, so its client need not.
        groups.in_background(move |groups| {
            let number = if is_stored {
                number_of(groups.env.root_snapshot().as_ref(), id).ok().flatten()
            } else {
                None
            };
            if number.is_some() == is_stored && announce(groups, id, number, &prepared) && is_stored {
                groups.decisions.applied.lock().insert(id);
            }
        });
    }
}

/// Sends a decision to some groups. Returns whether none needs it any more.
fn announce(groups: &Arc<Groups>, id: u128, number: Option<u64>, prepared: &[u64]) -> bool {
    let calls: Vec<_> = prepared
        .iter()
        .map(|group| Call::new(*group, Target::Leader, &Request::Decide((id, number))))
        .collect();
    groups
        .call_all::<()>(&calls)
        .iter()
        .zip(prepared)
        .all(|(result, group)| result.is_ok() || groups.directory().is_gone(*group))
}

fn number_of(root: &dyn Snapshot, wanted: u128) -> Result<Option<u64>> {
    let mut cursor = root.range(DECISIONS, KeyRange::all(), Direction::Backward);
    while let Some((key, value)) = cursor.next()? {
        if decoded::<(u128, Vec<u64>)>(value)?.0 == wanted {
            return Ok(Some(pushed_number(&key)));
        }
    }
    Ok(None)
}

impl Decisions {
    /// The number of the decision with an id, or `None` if there will never be one. It is declined while that is open.
    pub(crate) fn outcome(&self, root: &RootLeader, id: u128) -> Answer<Option<u64>> {
        if self.pending.lock().contains(&id) {
            return Err(Declined::Retry);
        }
        // After an entry of its own, this leader has all earlier ones that will ever be committed.
        let mut barrier = Batch::new();
        barrier.delete(DECISIONS, 0_u64.to_be_bytes());
        barrier.set_purpose(Purpose::Maintaining);
        root.engine.commit(barrier)?;
        Ok(number_of(root.engine.snapshot().as_ref(), id)?)
    }

    /// Removes the decisions that all their groups have applied. The last one stays, because it numbers the next.
    pub(crate) fn trim(&self, groups: &Arc<Groups>, root: &RootLeader) -> Result<()> {
        let applied = std::mem::take(&mut *self.applied.lock());
        let directory = groups.directory();
        let mut cursor = root.engine.snapshot().range(DECISIONS, KeyRange::all(), Direction::Backward);
        cursor.next_key()?;
        let mut batch = Batch::new();
        batch.set_purpose(Purpose::Freeing);
        while let Some((key, value)) = cursor.next()? {
            let (id, prepared): (u128, Vec<u64>) = decoded(value)?;
            let is_reachable =
                || prepared.iter().all(|group| directory.is_gone(*group) || groups.leader(*group).is_some());
            if applied.contains(&id)
                || is_reachable() && announce(groups, id, Some(pushed_number(&key)), &prepared)
            {
                batch.delete(DECISIONS, key);
            }
        }
        Ok(root.engine.commit(batch).map(drop)?)
    }
}

impl Groups {
    /// Asks the root's leader for [`Decisions::outcome`].
    pub(crate) fn ask_outcome(self: &Arc<Self>, id: u128) -> Result<Option<u64>> {
        let status = self.env.root_status();
        let number = if let Role::Follower { leader } = status.role { leader } else { status.own };
        let (leader, _) = status.members.by_number.get(&number).ok_or(TableError::Conflict)?;
        self.call(0, Target::Server(ServerId(leader.id.as_u128())), &Request::Outcome(id))
    }

    /// Whether this server's replica of the root lacks a decision.
    pub(crate) fn lacks_decision(&self, number: u64) -> bool {
        number > 0
            && last_pushed(self.env.root_snapshot().as_ref(), DECISIONS).is_ok_and(|last| last < number)
    }

    /// Whether the root's leader lacks it, too, as after an emergency repair.
    pub(crate) fn has_lost_decision(&self, number: u64) -> bool {
        self.lacks_decision(number) && self.env.catch_up() && self.lacks_decision(number)
    }
}
