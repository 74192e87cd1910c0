//! Latches, which prevent two writes from changing the same key at the same time.

use std::hash::Hasher;

use parking_lot::{Mutex, MutexGuard};
use rustc_hash::FxHasher;

use crate::limits::LATCHES;

/// The latches of a table. The hash of a key selects one of them.
pub(crate) struct Latches {
    stripes: Box<[Mutex<()>]>,
}

impl Latches {
    pub(crate) fn new() -> Self {
        Self { stripes: (0..LATCHES).map(|_| Mutex::new(())).collect() }
    }

    /// Takes the latches of some keys. All writers take latches in the same order, which prevents
    /// deadlocks.
    pub(crate) fn lock<'a, K: AsRef<[u8]>>(&'a self, keys: impl Iterator<Item = K>) -> Held<'a> {
        let mut wanted = StripeSet::default();
        keys.for_each(|key| wanted.insert(stripe_of(key.as_ref())));
        let mut guards = Vec::with_capacity(wanted.0.iter().map(|word| word.count_ones() as usize).sum());
        wanted.for_each(|stripe| guards.push(self.stripes[stripe].lock()));
        Held { _guards: guards }
    }

    /// Takes the latch of a key if it is free.
    pub(crate) fn try_lock(&self, key: &[u8]) -> Option<MutexGuard<'_, ()>> {
        self.try_lock_stripe(stripe_of(key))
    }

    /// The number of the latch for a hash.
    pub(crate) fn stripe_of_hash(hash: u64) -> usize {
        (hash >> 32) as usize % LATCHES
    }

    pub(crate) fn lock_stripe(&self, stripe: usize) -> MutexGuard<'_, ()> {
        self.stripes[stripe].lock()
    }

    /// Takes a latch if it is free.
    pub(crate) fn try_lock_stripe(&self, stripe: usize) -> Option<MutexGuard<'_, ()>> {
        self.stripes[stripe].try_lock()
    }
}

/// Latches that are held until this value is dropped.
pub(crate) struct Held<'a> {
    _guards: Vec<MutexGuard<'a, ()>>,
}

/// A set of latches of a table.
#[derive(Default)]
pub(crate) struct StripeSet([u64; LATCHES / 64]);

impl StripeSet {
    pub(crate) fn contains(&self, stripe: usize) -> bool {
        self.0[stripe / 64] & (1 << (stripe % 64)) != 0
    }

    pub(crate) fn insert(&mut self, stripe: usize) {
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

fn stripe_of(key: &[u8]) -> usize {
    let mut hasher = FxHasher::default();
    hasher.write(key);
    Latches::stripe_of_hash(hasher.finish())
}
