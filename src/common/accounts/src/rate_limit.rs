//! Limits how often a client can create accounts, and how many mails it can cause.

use std::collections::HashMap;
use std::hash::Hash;
use std::net::{IpAddr, Ipv6Addr};

use parking_lot::Mutex;

use crate::error::{AccountError, Result};

/// Maximum number of keys within one window.
const KEYS_MAX: usize = 100_000;

/// Allows each key so many attempts within a window of time.
pub(crate) struct RateLimit<K> {
    attempts_max: u32,
    window_ms: u64,
    window: Mutex<Window<K>>,
}

struct Window<K> {
    start_ms: u64,
    counts: HashMap<K, u32>,
}

impl<K: Hash + Eq> RateLimit<K> {
    pub(crate) fn new(attempts_max: u32, window_ms: u64) -> Self {
        Self { attempts_max, window_ms, window: Mutex::new(Window { start_ms: 0, counts: HashMap::new() }) }
    }

    pub(crate) fn count(&self, key: K, now_ms: u64) -> Result<()> {
        let mut window = self.window.lock();
        if now_ms.abs_diff(window.start_ms) >= self.window_ms {
            *window = Window { start_ms: now_ms, counts: HashMap::new() };
        }
        if window.counts.len() >= KEYS_MAX || window.counts.get(&key) == Some(&self.attempts_max) {
            return Err(AccountError::TooMany((window.start_ms + self.window_ms - now_ms).div_ceil(1000)));
        }
        *window.counts.entry(key).or_default() += 1;
        Ok(())
    }
}

/// The key of a client. With IPv6, it usually controls a whole /64 network.
pub(crate) fn network_of(client: IpAddr) -> IpAddr {
    match client.to_canonical() {
        IpAddr::V6(address) => Ipv6Addr::from_bits(address.to_bits() >> 64 << 64).into(),
        address => address,
    }
}
