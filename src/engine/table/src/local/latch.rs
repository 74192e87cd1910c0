//! Latches, which prevent two writes from changing the same key at the same time.

use std::hash::Hasher;
use std::sync::Arc;

use parking_lot::{Mutex, MutexGuard};
use photondb_storage::StorageError;
use rustc_hash::{FxHashSet, FxHasher};

use super::contention::wait_for;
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
    pub(crate) fn lock<'a, K: AsRef<[u8]>>(
        &'a self,
        keys: impl Iterator<Item = K>,
    ) -> Result<Held<'a>, StorageError> {
        match self {
            Self::Striped(stripes) => {
                let mut wanted = StripeSet::default();
                keys.for_each(|key| wanted.insert(stripe_of(hash_of(key.as_ref()))));
                let mut guards =
                    Vec::with_capacity(wanted.0.iter().map(|word| word.count_ones() as usize).sum());
                wanted.lock(stripes, &mut guards)?;
                Ok(Held::Striped { _guards: guards })
            }
            Self::Exact(locks) => {
                Ok(Held::Exact { _keys: locks.lock(keys.map(|key| hash_of(key.as_ref())).collect()) })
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
    pub(crate) fn replace(&mut self, hashes: impl Iterator<Item = u64>) -> Result<(), StorageError> {
        match self {
            Self::Striped { stripes, held, guards } => {
                guards.clear();
                *held = StripeSet::default();
                hashes.for_each(|hash| held.insert(stripe_of(hash)));
                held.lock(stripes, guards)?;
            }
            Self::Exact { locks, held, guards } => {
                guards.clear();
                *held = hashes.collect();
                guards.push(locks.lock(held.iter().copied().collect()));
            }
        }
        Ok(())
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

    /// Takes these latches in ascending order.
    #[inline]
    fn lock<'a>(
        &self,
        stripes: &'a [Mutex<()>],
        guards: &mut Vec<MutexGuard<'a, ()>>,
    ) -> Result<(), StorageError> {
        for (position, mut word) in self.0.iter().copied().enumerate() {
            while word != 0 {
                let latch = &stripes[position * 64 + word.trailing_zeros() as usize];
                guards.push(match latch.try_lock() {
                    Some(guard) => guard,
                    None => wait_for(|time| latch.try_lock_for(time), || latch.lock())?,
                });
                word &= word - 1;
            }
        }
        Ok(())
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
