//! The locks of a group's leader. A request waits for the earlier ones with which it conflicts, so none starves.

use std::collections::{BTreeMap, BTreeSet};

use crate::footprint::Footprint;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct LockId(u64);

/// What a lock is for.
pub(crate) enum Claim {
    /// An operation that needs no other group.
    Local(Footprint),
    /// A joint commit, until it is applied or aborted.
    Joint(Footprint),
    /// The tables of a transaction that has had too many conflicts.
    Reservation(Footprint),
    /// A change of tables or fences, or a commit whose footprint is unknown.
    WholeGroup,
}

impl Claim {
    fn conflicts_with(&self, other: &Self) -> bool {
        use Claim::{Joint, Local, Reservation, WholeGroup};
        match (self, other) {
            (WholeGroup, _) | (_, WholeGroup) => true,
            // The tables and the engine order these.
            (Local(_), Local(_)) => false,
            // A reservation writes nothing before its commit, which takes a lock of its own.
            (Local(local), Reservation(reserved)) | (Reservation(reserved), Local(local)) => {
                local.disturbs(reserved)
            }
            (
                Local(left) | Joint(left) | Reservation(left),
                Local(right) | Joint(right) | Reservation(right),
            ) => left.disturbs(right) || right.disturbs(left),
        }
    }
}

struct Request {
    claim: Claim,
    /// It is granted when none is left.
    blockers: BTreeSet<LockId>,
}

#[derive(Default)]
pub(crate) struct Locks {
    requests: BTreeMap<LockId, Request>,
    next_id: u64,
    /// How many requests have been granted after a wait.
    pub(crate) late_grants: u64,
}

impl Locks {
    pub(crate) fn request(&mut self, claim: Claim) -> LockId {
        let conflicting = self.requests.iter().filter(|(_, earlier)| earlier.claim.conflicts_with(&claim));
        let blockers = conflicting.map(|(id, _)| *id).collect();
        self.insert(Request { claim, blockers })
    }

    /// A request by the holder of a lock. It overtakes those that wait, because they may be waiting for that lock.
    pub(crate) fn request_beside(&mut self, held: LockId, claim: Claim) -> LockId {
        let new = LockId(self.next_id);
        let mut blockers = BTreeSet::new();
        for (id, other) in &mut self.requests {
            if *id == held || !other.claim.conflicts_with(&claim) {
                continue;
            }
            if other.blockers.is_empty() {
                blockers.insert(*id);
            } else {
                other.blockers.insert(new);
            }
        }
        self.insert(Request { claim, blockers })
    }

    /// The lock of a commit that an earlier leader has prepared, perhaps beside others.
    pub(crate) fn inherit(&mut self) -> LockId {
        self.insert(Request { claim: Claim::WholeGroup, blockers: BTreeSet::new() })
    }

    fn insert(&mut self, request: Request) -> LockId {
        let id = LockId(self.next_id);
        self.next_id += 1;
        self.requests.insert(id, request);
        id
    }

    /// Releases a lock, or withdraws its request.
    pub(crate) fn release(&mut self, id: LockId) {
        self.requests.remove(&id);
        for later in self.requests.values_mut() {
            if later.blockers.remove(&id) && later.blockers.is_empty() {
                self.late_grants += 1;
            }
        }
    }

    pub(crate) fn is_granted(&self, id: LockId) -> bool {
        self.requests.get(&id).is_some_and(|request| request.blockers.is_empty())
    }

    pub(crate) fn is_local(&self, id: LockId) -> bool {
        matches!(self.requests.get(&id), Some(Request { claim: Claim::Local(_), .. }))
    }

    pub(crate) fn blockers(&self, id: LockId) -> impl Iterator<Item = LockId> {
        self.requests.get(&id).into_iter().flat_map(|request| request.blockers.iter().copied())
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.requests.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use photondb_storage::{Batch, Fork, KeyRange, TreeId};

    use super::*;

    const TREE: TreeId = TreeId(20);

    fn footprint(read_prefix: &'static str, written_key: &str) -> Footprint {
        let fork = Fork::default();
        fork.snapshot().count(TREE, &KeyRange::prefix(bytes::Bytes::from(read_prefix))).unwrap();
        let mut batch = Batch::new();
        batch.put(TREE, written_key, "");
        Footprint::of_commit(fork.read_set(), &batch)
    }

    #[test]
    fn commits_conflict_only_on_their_keys_and_ranges() {
        for (read, written, is_granted) in
            [("a", "y", true), ("b", "y", true), ("b", "a1", false), ("x", "y", false), ("b", "x", false)]
        {
            for claim in [Claim::Joint, Claim::Local] {
                let mut locks = Locks::default();
                let first = locks.request(Claim::Joint(footprint("a", "x")));
                let second = locks.request(claim(footprint(read, written)));
                assert_eq!(locks.is_granted(second), is_granted, "reads {read}, writes {written}");

                locks.release(first);
                assert!(locks.is_granted(second));
            }
        }
    }

    #[test]
    fn later_requests_do_not_overtake_a_fence() {
        let mut locks = Locks::default();
        let first = locks.request(Claim::Local(footprint("a", "a")));
        let fence = locks.request(Claim::WholeGroup);
        let later = locks.request(Claim::Local(footprint("b", "b")));

        locks.release(first);
        assert!(locks.is_granted(fence) && !locks.is_granted(later));
    }

    #[test]
    fn the_commit_of_a_reservation_precedes_the_writers_that_wait() {
        let mut locks = Locks::default();
        let reservation = locks.request(Claim::Reservation(Footprint::of_trees([TREE].into())));
        let writer = locks.request(Claim::Local(footprint("a", "a")));
        let commit = locks.request_beside(reservation, Claim::Joint(footprint("a", "a")));

        locks.release(reservation);
        assert!(locks.is_granted(commit) && !locks.is_granted(writer));
    }
}
