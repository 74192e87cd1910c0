//! Turns for statements that would lock rows in PostgreSQL, and return them.
//!
//! Two transactions that run the same `SELECT … FOR UPDATE` with the same values would almost certainly conflict. So the
//! second one waits until the first has ended. This only avoids errors: commits are validated as always, and a transaction
//! that has waited too long goes on without its turn, so there are no deadlocks.

use std::collections::HashMap;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use photondb_exec::StatementCaller;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::timeout;
use twox_hash::XxHash3_128;

use crate::request::{Execution, SessionFacts};

/// How long a transaction waits for one holder of a turn.
const WAIT_MAX: Duration = Duration::from_secs(5);
/// The same if it holds other turns, for which that holder may be waiting.
const HOLDING_WAIT_MAX: Duration = Duration::from_secs(1);
/// Interval at which it checks whether it was cancelled.
const CANCEL_POLL: Duration = Duration::from_millis(50);
/// Maximum number of turns of a transaction.
const HELD_MAX: usize = 1000;

/// The queues that have a member, by a hash of their statement.
#[derive(Default)]
pub(super) struct Turns(Mutex<HashMap<u128, (Arc<Queue>, usize)>>);

struct Queue {
    turn: Arc<Semaphore>,
    handovers: AtomicU64,
}

/// The turns of a transaction.
#[derive(Default)]
pub(super) struct HeldTurns(Mutex<HashMap<u128, Place>>);

/// A member of a queue.
struct Place {
    turns: Arc<Turns>,
    key: u128,
    permit: Option<OwnedSemaphorePermit>,
}

impl Turns {
    /// Waits for the turn of a statement. Restricted users hold no turns.
    pub(super) async fn take(
        self: &Arc<Self>,
        held: &HeldTurns,
        caller: &StatementCaller,
        facts: &SessionFacts,
        execution: &Execution,
    ) {
        let key = key(caller, facts, execution);
        let count = held.0.lock().len();
        if !facts.settings.is_read_committed()
            || caller.restricted_limits().is_some()
            || count >= HELD_MAX
            || held.0.lock().contains_key(&key)
        {
            return;
        }
        let (queue, mut place) = self.join(key);
        let wait_max = if count == 0 { WAIT_MAX } else { HOLDING_WAIT_MAX };
        let mut acquired = pin!(Arc::clone(&queue.turn).acquire_owned());
        let mut handovers = queue.handovers.load(Ordering::Relaxed);
        let mut since = Instant::now();
        while since.elapsed() < wait_max && !caller.cancel().is_cancelled() {
            if let Ok(permit) = timeout(CANCEL_POLL, &mut acquired).await {
                queue.handovers.fetch_add(1, Ordering::Relaxed);
                place.permit = permit.ok();
                break;
            }
            if std::mem::replace(&mut handovers, queue.handovers.load(Ordering::Relaxed)) != handovers {
                since = Instant::now();
            }
        }
        held.0.lock().insert(key, place);
    }

    fn join(self: &Arc<Self>, key: u128) -> (Arc<Queue>, Place) {
        let mut queues = self.0.lock();
        let new = || (Arc::new(Queue { turn: Arc::new(Semaphore::new(1)), handovers: AtomicU64::new(0) }), 0);
        let (queue, members) = queues.entry(key).or_insert_with(new);
        *members += 1;
        (Arc::clone(queue), Place { turns: Arc::clone(self), key, permit: None })
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        let mut queues = self.turns.0.lock();
        match queues.get_mut(&self.key) {
            Some((_, members @ 2..)) => *members -= 1,
            _ => drop(queues.remove(&self.key)),
        }
    }
}

fn key(caller: &StatementCaller, facts: &SessionFacts, execution: &Execution) -> u128 {
    let path = facts.settings.search_path().join(",");
    let mut bytes = [caller.principal().user().as_str(), &facts.database, &path, execution.statement.text()]
        .join("\0")
        .into_bytes();
    execution.inputs.parameters.iter().for_each(|value| value.pack(&mut bytes));
    XxHash3_128::oneshot(&bytes)
}
