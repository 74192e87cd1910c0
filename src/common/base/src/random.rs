//! Randomness as a trait: from the system for servers, from a seed for tests.

use std::cell::RefCell;
use std::sync::atomic::{AtomicU64, Ordering};

/// A source of random bits.
pub trait Random: Send + Sync {
    /// 64 random bits.
    fn next_u64(&self) -> u64;

    /// 128 random bits.
    fn next_u128(&self) -> u128 {
        (u128::from(self.next_u64()) << 64) | u128::from(self.next_u64())
    }

    /// A number from a uniform distribution in `[0, 1)`.
    fn next_unit(&self) -> f64 {
        (self.next_u64() >> 11) as f64 / (1u64 << 53) as f64
    }

    /// An integer from a uniform distribution in `[0, bound)`, or 0 if `bound` is 0.
    fn below(&self, bound: u64) -> u64 {
        ((u128::from(self.next_u64()) * u128::from(bound)) >> 64) as u64
    }
}

/// A generator seeded by the operating system (SplitMix64 with a random start). Suitable for ids
/// and sampling, not for secrets.
#[derive(Debug)]
pub struct SystemRandom(SeededRandom);

impl Default for SystemRandom {
    fn default() -> Self {
        let seed = getrandom::u64().unwrap_or_else(|_| crate::platform::unix_time().as_nanos() as u64);
        Self(SeededRandom::new(seed))
    }
}

impl Random for SystemRandom {
    fn next_u64(&self) -> u64 {
        self.0.next_u64()
    }

    /// From the operating system, because all 128 bits of ids must be random.
    fn next_u128(&self) -> u128 {
        RESERVE.with_borrow_mut(Vec::pop).or_else(refilled).unwrap_or_else(|| self.0.next_u128())
    }
}

/// Number of ids whose bits are read together, because each read is a system call.
const RESERVE_MAX: usize = 32;

thread_local! {
    static RESERVE: RefCell<Vec<u128>> = const { RefCell::new(Vec::new()) };
}

/// Fills the reserve and takes a number from it. `None` if the operating system has no random bits.
fn refilled() -> Option<u128> {
    let mut bytes = [0; RESERVE_MAX * size_of::<u128>()];
    getrandom::fill(&mut bytes).ok()?;
    let (numbers, _) = bytes.as_chunks();
    RESERVE.with_borrow_mut(|reserve| {
        reserve.extend(numbers.iter().map(|number| u128::from_le_bytes(*number)));
        reserve.pop()
    })
}

/// SplitMix64 (Steele, Lea, Flood 2014). The same seed produces the same numbers.
#[derive(Debug)]
pub struct SeededRandom {
    state: AtomicU64,
}

impl SeededRandom {
    /// A generator that starts at `seed`.
    pub fn new(seed: u64) -> Self {
        Self { state: AtomicU64::new(seed) }
    }
}

impl Random for SeededRandom {
    fn next_u64(&self) -> u64 {
        const GAMMA: u64 = 0x9e37_79b9_7f4a_7c15;
        let mut z = self.state.fetch_add(GAMMA, Ordering::Relaxed).wrapping_add(GAMMA);
        z = (z ^ (z >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        z ^ (z >> 31)
    }
}
