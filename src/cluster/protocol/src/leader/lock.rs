//! Waiting for a lock, and releasing it.

use std::time::Duration;

use super::Leader;
use crate::locks::{Claim, LockId};
use crate::{Answer, Declined, Participant, ViewId};

/// A request that has waited so long is declined.
const WAIT_MAX: Duration = Duration::from_secs(5);

/// A lock or the request for one, until it is dropped.
pub struct Lock<'a, L: Leader> {
    leader: &'a L,
    id: LockId,
}

impl<'a, L: Leader> Lock<'a, L> {
    pub(super) fn request(leader: &'a L, owner: Option<ViewId>, claim: Claim) -> Self {
        Self { leader, id: leader.update(|participant| participant.request_lock(owner, claim)) }
    }

    pub(super) async fn acquire(leader: &'a L, owner: Option<ViewId>, claim: Claim) -> Answer<Self> {
        let lock = Self::request(leader, owner, claim);
        lock.wait().await?;
        Ok(lock)
    }

    pub(super) fn cannot_deadlock(&self) -> bool {
        self.leader.update(|participant| participant.cannot_deadlock(self.id))
    }

    pub(super) async fn wait(&self) -> Answer<()> {
        let mut is_ending = false;
        let is_over = |participant: &mut Participant| {
            is_ending = participant.is_ending();
            is_ending || participant.locks.is_granted(self.id)
        };
        let is_in_time = self.leader.wait_until(WAIT_MAX, is_over).await;
        if is_in_time && !is_ending { Ok(()) } else { Err(Declined::Retry) }
    }

    /// Lets the lock outlive its request. The participant releases it.
    pub(super) fn keep(self) -> LockId {
        std::mem::ManuallyDrop::new(self).id
    }
}

impl<L: Leader> Drop for Lock<'_, L> {
    fn drop(&mut self) {
        self.leader.update(|participant| participant.locks.release(self.id));
    }
}

/// Waits for all running writes and prepared commits, and holds back further ones.
pub async fn lock_group<L: Leader>(leader: &L) -> Answer<Lock<'_, L>> {
    Lock::acquire(leader, None, Claim::WholeGroup).await
}
