//! The locks of a leader, each with a fair queue.
//!
//! The locks of one session never exclude each other. A wait that would close a cycle is refused at once.

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};

use hashbrown::{HashMap, HashSet};
use parking_lot::Mutex;
use photondb_exec::MemoryUse;
use smallvec::SmallVec;
use tokio::sync::oneshot;
use uuid::Uuid;

use super::modes::{Lock, Target};

/// So many locks are released before other threads get their turn.
const RELEASED_AT_ONCE: usize = 4096;

#[derive(Default)]
pub(in crate::host) struct LockTable {
    state: Mutex<State>,
    next_set: AtomicU64,
    /// Number of sets that may keep queries out of a table. Without any, queries need not look for locks.
    sealing_sets: AtomicUsize,
    /// Number of workers that wait for a lock.
    blocked_workers: AtomicUsize,
}

#[derive(Default)]
struct State {
    queues: HashMap<Target, Queue>,
    /// What each set has gained, in that order.
    sets: HashMap<u64, Vec<Lock>>,
    /// What each session waits for.
    waiting: HashMap<u64, Target>,
}

#[derive(Default)]
struct Queue {
    holders: SmallVec<[(Arc<Holder>, u16); 1]>,
    waiters: VecDeque<Waiter>,
}

struct Waiter {
    holder: Arc<Holder>,
    lock: Lock,
    /// Identifies the job of its statement.
    memory: Arc<MemoryUse>,
    granted: oneshot::Sender<()>,
}

/// Who has a set of locks.
#[derive(Debug)]
pub(in crate::host) struct Holder {
    set: u64,
    session: u64,
    pub(in crate::host) process_id: i32,
    pub(in crate::host) transaction: Option<Uuid>,
}

/// Locks that end together. Dropping it releases them.
pub(in crate::host) struct LockSet {
    table: Arc<LockTable>,
    holder: Arc<Holder>,
    /// Whether it counts among the sealing sets.
    may_seal: AtomicBool,
}

/// A place in a queue. Dropping it leaves that, and keeps a lock that was granted.
pub(in crate::host) struct Ticket<'a> {
    set: &'a LockSet,
    target: Target,
    pub(in crate::host) granted: oneshot::Receiver<()>,
}

/// Counts a worker as blocked until it is dropped.
pub(super) struct BlockedWorker<'a>(&'a LockTable);

/// A lock that is held or waited for.
pub(in crate::host) struct LockStatus {
    pub(in crate::host) lock: Lock,
    pub(in crate::host) holder: Arc<Holder>,
    /// For a wait: the memory of its statement, and who is ahead of it.
    pub(in crate::host) wait: Option<(Arc<MemoryUse>, Vec<Arc<Holder>>)>,
}

impl LockTable {
    /// A set without locks. One that names no session is a session of its own.
    pub(in crate::host) fn new_set(
        self: &Arc<Self>,
        session: Option<u64>,
        process_id: i32,
        transaction: Option<Uuid>,
    ) -> LockSet {
        let set = self.next_set.fetch_add(1, Ordering::Relaxed);
        let holder = Holder { set, session: session.unwrap_or(set), process_id, transaction };
        LockSet { table: Arc::clone(self), holder: Arc::new(holder), may_seal: AtomicBool::new(false) }
    }

    /// Whether a table may be closed to queries.
    pub(in crate::host) fn may_be_sealed(&self) -> bool {
        self.sealing_sets.load(Ordering::Acquire) > 0
    }

    /// Whether workers wait for locks. There may be none left for the requests that release these.
    pub(in crate::host) fn blocks_workers(&self) -> bool {
        self.blocked_workers.load(Ordering::Relaxed) > 0
    }

    /// All waits, and all locks but those on rows.
    pub(in crate::host) fn list(&self) -> Vec<LockStatus> {
        let mut all = Vec::new();
        for (target, queue) in &self.state.lock().queues {
            for (holder, modes) in queue.holders.iter().filter(|_| !matches!(target, Target::Row(..))) {
                all.push(LockStatus {
                    lock: Lock { target: *target, modes: *modes },
                    holder: Arc::clone(holder),
                    wait: None,
                });
            }
            for (position, Waiter { holder, lock, memory, .. }) in queue.waiters.iter().enumerate() {
                let blockers = queue.blockers(holder.session, *lock, position).cloned().collect();
                all.push(LockStatus {
                    lock: *lock,
                    holder: Arc::clone(holder),
                    wait: Some((Arc::clone(memory), blockers)),
                });
            }
        }
        all
    }
}

impl Queue {
    /// The holders that exclude a lock, and those of the first `ahead` waiters that do. A session that has the target
    /// already passes the waiters, which may be waiting for it.
    fn blockers(&self, session: u64, lock: Lock, ahead: usize) -> impl Iterator<Item = &Arc<Holder>> {
        let excluded = lock.excluded();
        let passes = ahead > 0 && self.holders.iter().any(|(holder, _)| holder.session == session);
        let holders =
            self.holders.iter().filter(move |(_, modes)| modes & excluded != 0).map(|(holder, _)| holder);
        let waiters = self.waiters.iter().take(if passes { 0 } else { ahead });
        let waiters =
            waiters.filter(move |waiter| waiter.lock.modes & excluded != 0).map(|waiter| &waiter.holder);
        holders.chain(waiters).filter(move |holder| holder.session != session)
    }

    fn grant(&mut self, sets: &mut HashMap<u64, Vec<Lock>>, holder: &Arc<Holder>, lock: Lock) {
        let position =
            self.holders.iter().position(|(known, _)| known.set == holder.set).unwrap_or_else(|| {
                self.holders.push((Arc::clone(holder), 0));
                self.holders.len() - 1
            });
        let held = &mut self.holders[position].1;
        let gained = lock.modes & !*held;
        if gained != 0 {
            *held |= gained;
            sets.entry(holder.set).or_default().push(Lock { modes: gained, ..lock });
        }
    }
}

impl State {
    /// Grants the waiters of a target what they can have. Unless it `is_fair`, they may pass each other.
    fn wake(&mut self, target: Target, is_fair: bool) {
        let Some(queue) = self.queues.get_mut(&target) else { return };
        let mut position = 0;
        while let Some(Waiter { holder, lock, .. }) = queue.waiters.get(position) {
            if queue.blockers(holder.session, *lock, if is_fair { position } else { 0 }).next().is_some() {
                position += 1;
            } else if let Some(Waiter { holder, lock, granted, .. }) = queue.waiters.remove(position) {
                queue.grant(&mut self.sets, &holder, lock);
                self.waiting.remove(&holder.session);
                // A waiter that has left keeps the lock until its set ends.
                granted.send(()).unwrap_or_default();
            }
        }
        if queue.holders.is_empty() && queue.waiters.is_empty() {
            self.queues.remove(&target);
        }
    }

    fn release(&mut self, set: u64, lock: Lock) {
        if let Some(queue) = self.queues.get_mut(&lock.target) {
            queue.holders.retain_mut(|(holder, modes)| {
                *modes &= if holder.set == set { !lock.modes } else { u16::MAX };
                *modes != 0
            });
            self.wake(lock.target, true);
        }
    }

    /// The targets of the sessions for which one waits, if it is among them. The order of queues counts if it `is_fair`.
    fn cycle(&self, start: u64, is_fair: bool) -> Option<Vec<Target>> {
        let mut seen = HashSet::new();
        let mut unvisited = vec![start];
        let mut targets = Vec::new();
        while let Some(session) = unvisited.pop() {
            let Some(queue) = self.waiting.get(&session).and_then(|target| self.queues.get(target)) else {
                continue;
            };
            let Some(position) = queue.waiters.iter().position(|waiter| waiter.holder.session == session)
            else {
                continue;
            };
            let lock = queue.waiters[position].lock;
            targets.push(lock.target);
            let blockers = queue.blockers(session, lock, if is_fair { position } else { 0 });
            unvisited.extend(blockers.map(|holder| holder.session).filter(|other| seen.insert(*other)));
        }
        seen.contains(&start).then_some(targets)
    }
}

impl LockSet {
    /// Makes queries look for locks until this set ends.
    pub(in crate::host) fn announce_seal(&self) {
        if !self.may_seal.swap(true, Ordering::Relaxed) {
            self.table.sealing_sets.fetch_add(1, Ordering::AcqRel);
        }
    }

    /// Takes a lock if that needs no wait.
    pub(in crate::host) fn try_take(&self, lock: Lock) -> bool {
        let State { queues, sets, .. } = &mut *self.table.state.lock();
        let queue = queues.entry(lock.target).or_default();
        let is_free = queue.blockers(self.holder.session, lock, queue.waiters.len()).next().is_none();
        if is_free {
            queue.grant(sets, &self.holder, lock);
        }
        is_free
    }

    /// Whether it could take a lock without a wait.
    pub(super) fn is_free(&self, lock: Lock) -> bool {
        let state = self.table.state.lock();
        let is_free =
            |queue: &Queue| queue.blockers(self.holder.session, lock, queue.waiters.len()).next().is_none();
        state.queues.get(&lock.target).is_none_or(is_free)
    }

    pub(super) fn block_worker(&self) -> BlockedWorker<'_> {
        self.table.blocked_workers.fetch_add(1, Ordering::Relaxed);
        BlockedWorker(&self.table)
    }

    /// Whether another set has all the locks that it has gained after the first `count`.
    pub(super) fn is_covered_by(&self, count: usize, other: &Self) -> bool {
        let state = self.table.state.lock();
        let mut gained = state.sets.get(&self.holder.set).into_iter().flatten().skip(count);
        gained.all(|lock| {
            let mut holders = state.queues.get(&lock.target).into_iter().flat_map(|queue| &queue.holders);
            holders.any(|(holder, modes)| holder.set == other.holder.set && modes & lock.modes == lock.modes)
        })
    }

    /// Joins the queue of a lock. `None` if that would be a deadlock.
    pub(in crate::host) fn enqueue(&self, lock: Lock, memory: Arc<MemoryUse>) -> Option<Ticket<'_>> {
        let (sender, granted) = oneshot::channel();
        let ticket = Ticket { set: self, target: lock.target, granted };
        let session = self.holder.session;
        let mut state = self.table.state.lock();
        let waiter = Waiter { holder: Arc::clone(&self.holder), lock, memory, granted: sender };
        state.queues.entry(lock.target).or_default().waiters.push_back(waiter);
        state.waiting.insert(session, lock.target);
        state.wake(lock.target, true);
        if state.cycle(session, false).is_some() {
            // No other session may see this wait, or the cycle would have two victims.
            state.leave(self.holder.as_ref(), lock.target);
            drop(state);
            return None;
        }
        // Only the order of some queues closes such a cycle.
        for target in state.cycle(session, true).into_iter().flatten() {
            state.wake(target, false);
        }
        drop(state);
        Some(ticket)
    }

    /// Whether it has one of the modes of a lock.
    pub(in crate::host) fn has(&self, lock: Lock) -> bool {
        let state = self.table.state.lock();
        let mut holders = state.queues.get(&lock.target).into_iter().flat_map(|queue| &queue.holders);
        holders.any(|(holder, modes)| holder.set == self.holder.set && modes & lock.modes != 0)
    }

    /// The number of locks that it has gained.
    pub(in crate::host) fn len(&self) -> usize {
        self.table.state.lock().sets.get(&self.holder.set).map_or(0, Vec::len)
    }

    pub(in crate::host) fn release(&self, lock: Lock) {
        let mut state = self.table.state.lock();
        if let Some(held) = state.sets.get_mut(&self.holder.set)
            && let Some(position) = held.iter().rposition(|known| *known == lock)
        {
            held.swap_remove(position);
            state.release(self.holder.set, lock);
        }
    }

    /// A set with its locks on tables that belongs to no session, and so excludes its own session too.
    pub(in crate::host) fn detached_table_locks(&self) -> Self {
        let detached = self.table.new_set(None, self.holder.process_id, self.holder.transaction);
        let State { queues, sets, .. } = &mut *self.table.state.lock();
        let held = sets.get(&self.holder.set).into_iter().flatten();
        let on_tables: Vec<Lock> =
            held.filter(|lock| matches!(lock.target, Target::Table(_))).copied().collect();
        for lock in on_tables {
            queues.entry(lock.target).or_default().grant(sets, &detached.holder, lock);
        }
        detached
    }

    /// Releases all locks but the first `count`. An `heir` of the same session gets them instead of the waiters.
    pub(in crate::host) fn keep_first(&self, count: usize, heir: Option<&Self>) {
        loop {
            let state = &mut *self.table.state.lock();
            let Some(held) = state.sets.get_mut(&self.holder.set).filter(|held| held.len() > count) else {
                return;
            };
            let released = held.split_off(count.max(held.len().saturating_sub(RELEASED_AT_ONCE)));
            for lock in released {
                if let Some((heir, queue)) = heir.zip(state.queues.get_mut(&lock.target)) {
                    queue.grant(&mut state.sets, &heir.holder, lock);
                }
                state.release(self.holder.set, lock);
            }
        }
    }
}

impl State {
    fn leave(&mut self, holder: &Holder, target: Target) {
        if let Some(queue) = self.queues.get_mut(&target)
            && let Some(position) = queue.waiters.iter().position(|waiter| waiter.holder.set == holder.set)
        {
            queue.waiters.remove(position);
            self.waiting.remove(&holder.session);
            self.wake(target, true);
        }
    }
}

impl Drop for BlockedWorker<'_> {
    fn drop(&mut self) {
        self.0.blocked_workers.fetch_sub(1, Ordering::Relaxed);
    }
}

impl Drop for Ticket<'_> {
    fn drop(&mut self) {
        self.set.table.state.lock().leave(&self.set.holder, self.target);
    }
}

impl Drop for LockSet {
    fn drop(&mut self) {
        self.keep_first(0, None);
        self.table.state.lock().sets.remove(&self.holder.set);
        if *self.may_seal.get_mut() {
            self.table.sealing_sets.fetch_sub(1, Ordering::AcqRel);
        }
    }
}

#[cfg(test)]
mod tests {
    use photondb_base::DatabaseId;

    use super::*;

    fn lock(key: i64, is_shared: bool) -> Lock {
        Lock::new(Target::Advisory(DatabaseId(1), key, false), is_shared)
    }

    fn sets<const N: usize>(table: &Arc<LockTable>) -> [LockSet; N] {
        std::array::from_fn(|_| table.new_set(None, 0, None))
    }

    #[test]
    fn waiters_get_a_lock_in_their_order() {
        let table = Arc::default();
        let [first, second, third] = sets(&table);
        assert!(first.try_take(lock(1, true)));
        let mut writer = second.enqueue(lock(1, false), Arc::default()).expect("no deadlock");
        assert!(!third.try_take(lock(1, true)), "a reader does not pass a waiting writer");
        drop(first);
        assert!(writer.granted.try_recv().is_ok());
        drop(writer);
        drop((second, third));
        let state = table.state.lock();
        assert!(state.queues.is_empty() && state.sets.is_empty() && state.waiting.is_empty());
    }

    #[test]
    fn the_wait_that_closes_a_cycle_is_refused() {
        let table = Arc::default();
        let [first, second] = sets(&table);
        assert!(first.try_take(lock(1, false)) && second.try_take(lock(2, false)));
        let mut waiting = first.enqueue(lock(2, false), Arc::default()).expect("no deadlock");
        assert!(second.enqueue(lock(1, false), Arc::default()).is_none());
        drop(second);
        assert!(waiting.granted.try_recv().is_ok());
    }

    #[test]
    fn a_cycle_through_the_order_of_a_queue_is_no_deadlock() {
        let table = Arc::default();
        let [reader, writer, late] = sets(&table);
        assert!(reader.try_take(lock(1, true)) && late.try_take(lock(2, false)));
        let _writer = writer.enqueue(lock(1, false), Arc::default()).expect("no deadlock");
        let mut passed = late.enqueue(lock(1, true), Arc::default()).expect("no deadlock");
        let _reader = reader.enqueue(lock(2, false), Arc::default()).expect("no deadlock");
        assert!(passed.granted.try_recv().is_ok());
    }
}
