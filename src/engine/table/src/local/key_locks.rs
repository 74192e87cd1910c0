//! Locks on exact keys, for writers that keep them until a quorum has stored their changes.
//!
//! A request joins the queues of all its keys at once. So it only waits for earlier requests: there is no deadlock, and a
//! large write cannot starve. A key is known by its 64-bit hash, and a collision only causes waiting.

use std::collections::VecDeque;
use std::collections::hash_map::Entry;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use parking_lot::{Condvar, Mutex};
use photondb_base::progress;
use rustc_hash::FxHashMap;

/// The memory for this many keys is kept after a large transaction.
const SPARE_KEYS_MAX: usize = 4096;

/// The locked keys, each with the requests that wait for it.
#[derive(Default)]
pub(crate) struct KeyLocks(Mutex<FxHashMap<u64, VecDeque<Arc<Request>>>>);

#[derive(Default)]
struct Request {
    /// Number of keys that it still waits for. Changes under the mutex.
    missing: AtomicUsize,
    granted: Condvar,
}

/// Keys that are locked until this is dropped, on any thread.
pub(crate) struct LockedKeys {
    locks: Arc<KeyLocks>,
    hashes: Vec<u64>,
}

impl KeyLocks {
    /// Waits for some keys, which may be repeated.
    pub(crate) fn lock(self: &Arc<Self>, mut hashes: Vec<u64>) -> LockedKeys {
        hashes.sort_unstable();
        hashes.dedup();
        let mut request: Option<Arc<Request>> = None;
        let mut queues = self.0.lock();
        for hash in &hashes {
            match queues.entry(*hash) {
                Entry::Vacant(free) => drop(free.insert_entry(VecDeque::new())),
                Entry::Occupied(mut queue) => {
                    let request = request.get_or_insert_default();
                    request.missing.fetch_add(1, Ordering::Relaxed);
                    queue.get_mut().push_back(Arc::clone(request));
                }
            }
        }
        if let Some(request) = request {
            let _waiting = progress::waiting_for("an earlier write of the same rows");
            request.granted.wait_while(&mut queues, |_| request.missing.load(Ordering::Relaxed) > 0);
        }
        LockedKeys { locks: Arc::clone(self), hashes }
    }

    /// Locks a key if it is free.
    pub(crate) fn try_lock(self: &Arc<Self>, hash: u64) -> Option<LockedKeys> {
        let mut queues = self.0.lock();
        let Entry::Vacant(free) = queues.entry(hash) else { return None };
        free.insert(VecDeque::new());
        Some(LockedKeys { locks: Arc::clone(self), hashes: vec![hash] })
    }
}

impl Drop for LockedKeys {
    fn drop(&mut self) {
        let mut queues = self.locks.0.lock();
        for hash in &self.hashes {
            let Entry::Occupied(mut queue) = queues.entry(*hash) else { continue };
            let Some(next) = queue.get_mut().pop_front() else {
                queue.remove();
                continue;
            };
            if next.missing.fetch_sub(1, Ordering::Relaxed) == 1 {
                next.granted.notify_one();
            }
        }
        if self.hashes.len() > SPARE_KEYS_MAX {
            queues.shrink_to(SPARE_KEYS_MAX);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::AtomicBool;
    use std::thread;

    use photondb_base::{Random, SeededRandom};

    use super::*;

    #[test]
    fn a_waiting_request_is_not_overtaken() {
        let locks = Arc::<KeyLocks>::default();
        let first = locks.lock(vec![1, 1]);
        thread::scope(|scope| {
            scope.spawn(|| drop(locks.lock(vec![1, 2])));
            while locks.0.lock().len() < 2 {
                thread::yield_now();
            }
            assert!(locks.try_lock(2).is_none() && locks.try_lock(3).is_some());
            drop(first);
        });
        assert!(locks.0.lock().is_empty());
    }

    #[test]
    fn overlapping_requests_exclude_each_other_and_end() {
        let locks = &Arc::<KeyLocks>::default();
        let is_used = &[const { AtomicBool::new(false) }; 12];
        let write = |random: &SeededRandom| {
            let locked = locks.lock((0..=random.below(5)).map(|_| random.below(12)).collect());
            for used in [true, false] {
                for key in &locked.hashes {
                    assert_ne!(is_used[*key as usize].swap(used, Ordering::Relaxed), used);
                }
                thread::yield_now();
            }
        };
        thread::scope(|scope| {
            for random in (0..6).map(SeededRandom::new) {
                scope.spawn(move || (0..100).for_each(|_| write(&random)));
            }
        });
        assert!(locks.0.lock().is_empty());
    }
}
