//! Latches, which prevent two writes from changing the same key at the same time.

use std::hash::Hasher;
use std::sync::Arc;

use parking_lot::{Mutex, MutexGuard};
use rustc_hash::{FxHashSet, FxHasher};

use super::key_locks::{KeyLocks, LockedKeys};
use crate::limits::LATCHES;

/// The latches of a table.
pub(crate) enum Latches {
    /// The hash of a key selects one of a few. That is cheapest on a single server, where writers hold them for microseconds.
    Striped(Box<[Mutex<()>]>),
    /// Each key has its own, because the writers of a cluster hold them for a round trip.
    Exact(Arc<KeyLocks>),
}

/// Latches that are held until this value is dropped.
pub(crate) enum Held<'a> {
    Striped { _guards: Vec<MutexGuard<'a, ()>> },
    Exact { _keys: LockedKeys },
}

impl Latches {
    pub(crate) fn new(is_replicated: bool) -> Self {
        if is_replicated {
            Self::Exact(Arc::default())
        } else {
            Self::Striped((0..LATCHES).map(|_| Mutex::new(())).collect())
        }
    }

    pub(crate) fn is_exact(&self) -> bool {
        matches!(self, Self::Exact(_))
    }

    /// Takes the latches of some keys. All writers take stripes in the same order, which prevents deadlocks.
    pub(crate) fn lock<'a, K: AsRef<[u8]>>(&'a self, keys: impl Iterator<Item = K>) -> Held<'a> {
        match self {
            Self::Striped(stripes) => {
                let mut wanted = StripeSet::default();
                keys.for_each(|key| wanted.insert(stripe_of(hash_of(key.as_ref()))));
                let mut guards =
                    Vec::with_capacity(wanted.0.iter().map(|word| word.count_ones() as usize).sum());
                wanted.for_each(|stripe| guards.push(stripes[stripe].lock()));
                Held::Striped { _guards: guards }
            }
            Self::Exact(locks) => {
                Held::Exact { _keys: locks.lock(keys.map(|key| hash_of(key.as_ref())).collect()) }
            }
        }
    }

    /// Takes the latch of a key if it is free, and can be passed to another thread.
    pub(crate) fn try_lock_exact(&self, key: &[u8]) -> Option<LockedKeys> {
        match self {
            Self::Striped(_) => None,
            Self::Exact(locks) => locks.try_lock(hash_of(key)),
        }
    }
}

/// Latches that a writer takes one after the other, by the hashes of their keys.
pub(crate) enum LatchSet<'a> {
    Striped { stripes: &'a [Mutex<()>], held: StripeSet, guards: Vec<MutexGuard<'a, ()>> },
    Exact { locks: &'a Arc<KeyLocks>, held: FxHashSet<u64>, guards: Vec<LockedKeys> },
}

impl<'a> LatchSet<'a> {
    pub(crate) fn new(latches: &'a Latches) -> Self {
        match latches {
            Latches::Striped(stripes) => {
                Self::Striped { stripes, held: StripeSet::default(), guards: Vec::new() }
            }
            Latches::Exact(locks) => Self::Exact { locks, held: FxHashSet::default(), guards: Vec::new() },
        }
    }

    /// Returns whether the latch is newly taken, or `None` if another writer has it.
    pub(crate) fn try_add(&mut self, hash: u64) -> Option<bool> {
        match self {
            Self::Striped { stripes, held, guards } if !held.contains(stripe_of(hash)) => {
                guards.push(stripes[stripe_of(hash)].try_lock()?);
                held.insert(stripe_of(hash));
            }
            Self::Exact { locks, held, guards } if !held.contains(&hash) => {
                guards.push(locks.try_lock(hash)?);
                held.insert(hash);
            }
            _ => return Some(false),
        }
        Some(true)
    }

    /// Releases all latches, and waits for others.
    pub(crate) fn replace(&mut self, hashes: impl Iterator<Item = u64>) {
        match self {
            Self::Striped { stripes, held, guards } => {
                guards.clear();
                *held = StripeSet::default();
                hashes.for_each(|hash| held.insert(stripe_of(hash)));
                held.for_each(|stripe| guards.push(stripes[stripe].lock()));
            }
            Self::Exact { locks, held, guards } => {
                guards.clear();
                *held = hashes.collect();
                guards.push(locks.lock(held.iter().copied().collect()));
            }
        }
    }
}

/// A set of latches of a table.
#[derive(Default)]
pub(crate) struct StripeSet([u64; LATCHES / 64]);

impl StripeSet {
    fn contains(&self, stripe: usize) -> bool {
        self.0[stripe / 64] & (1 << (stripe % 64)) != 0
    }

    fn insert(&mut self, stripe: usize) {
        self.0[stripe / 64] |= 1 << (stripe % 64);
    }

    /// Calls `visit` for each latch, in ascending order.
    fn for_each(&self, mut visit: impl FnMut(usize)) {
        for (position, mut word) in self.0.into_iter().enumerate() {
            while word != 0 {
                visit(position * 64 + word.trailing_zeros() as usize);
                word &= word - 1;
            }
        }
    }
}

fn stripe_of(hash: u64) -> usize {
    (hash >> 32) as usize % LATCHES
}

fn hash_of(key: &[u8]) -> u64 {
    let mut hasher = FxHasher::default();
    hasher.write(key);
    hasher.finish()
}
