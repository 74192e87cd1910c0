//! The steps by which the leader of a group answers requests.

mod commits;
mod lock;
mod moves;
mod reads;
mod settlement;

use std::sync::Arc;
use std::time::Duration;

use photondb_base::BrokenInvariant;
use photondb_storage::{Batch, Fork};
use photondb_table::LocalShards;

pub use self::commits::{Changes, Reads, commit, prepare, validate, write};
pub use self::lock::{Lock, lock_group};
pub use self::moves::{Load, fence, lift_fences, load};
pub use self::reads::{abandon, pause, pin, set_barrier};
pub use self::settlement::{abort, apply, resolve};
use crate::records::Records;
use crate::{Answer, CommitId, Decisions, Declined, GroupState, Participant, Result, TableRows};

/// A server that leads a group, for one term.
pub trait Leader {
    /// The time since any fixed moment.
    fn now(&self) -> Duration;

    /// Reads or changes the state of the term, through [`Participant::change_and_wake`]. `change` may call the methods that return states.
    fn update<T>(&self, change: impl FnOnce(&mut Participant) -> T) -> T;

    /// Waits until a condition holds, and returns false after the timeout. It is tested after each wake-up, and several times a
    /// second, because it may depend on the time.
    async fn wait_until(&self, timeout: Duration, condition: impl FnMut(&mut Participant) -> bool) -> bool;

    /// The state after the last applied entry.
    fn newest(&self) -> GroupState;

    /// The records of that state.
    fn records(&self) -> Arc<Records> {
        self.newest().records
    }

    /// [`Leader::newest`] for a barrier: feeds get no later change while [`Participant::is_frozen`], until the next call.
    fn freeze(&self) -> GroupState;

    /// See [`History::through`](crate::History::through).
    fn earlier(&self, decision: u64) -> Option<GroupState>;

    /// The tables of the newest state.
    fn tables(&self) -> &LocalShards;

    /// Makes sure that no other leader has accepted writes so far.
    async fn confirm(&self) -> Answer<()>;

    /// Logs rows, their index entries and a batch as one, and waits until that is applied. Returns false instead if an earlier entry
    /// changes something that was read from `reads`.
    async fn log(&self, rows: &[TableRows], batch: Batch, reads: Option<Fork>) -> Result<bool>;

    /// Stops the replica, whose state is in doubt. Returns the answer for the request that has noticed it.
    fn stop(&self, broken: BrokenInvariant) -> Declined;
}

/// The root, as the leader of another group reaches it.
pub trait Root {
    /// Asks its leader for the [`outcome`](crate::coordinator::outcome) of each of some commits.
    async fn outcomes(&self, commits: &[CommitId]) -> Vec<Result<Option<u64>>>;

    /// The decisions for this group, after this server has caught up with the root's leader.
    async fn current_decisions(&self) -> Answer<Decisions>;

    /// Catches up in the same way, and makes the group log the tables that the catalog then assigns to it.
    async fn follow_current_catalog(&self) -> Answer<()>;
}

/// [`Leader::log`]. If its outcome is unknown, locks no longer show what is under way, so the term ends.
async fn log(leader: &impl Leader, rows: &[TableRows], batch: Batch, reads: Option<Fork>) -> Result<bool> {
    let logged = leader.log(rows, batch, reads).await;
    if logged.as_ref().is_err_and(|error| error.is_outcome_unknown()) {
        leader.update(Participant::end);
    }
    logged
}

/// Lets the barrier follow the time and its holders.
fn advance_barrier(leader: &impl Leader, participant: &mut Participant) {
    participant.barrier.advance(leader.now(), || leader.freeze());
}

/// Must precede each answer that reveals the newest state.
async fn wait_until_visible(leader: &impl Leader) {
    // A barrier that is set later has this state. Any other ends when the time of its holders is over.
    let mut revealed = None;
    let is_visible = |participant: &mut Participant| {
        advance_barrier(leader, participant);
        !participant.is_frozen()
            || participant.barrier.is_visible(*revealed.get_or_insert_with(|| leader.newest().index))
    };
    leader.wait_until(Duration::MAX, is_visible).await;
}
