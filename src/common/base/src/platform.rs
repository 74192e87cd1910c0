//! What differs in WebAssembly, where the standard library has no clocks. Core crates take [`Instant`] from here.

pub use system::{Instant, unix_time};

/// Whether this is the build for WebAssembly, which has one thread, and a small call stack that cannot grow.
pub const IS_WASM: bool = cfg!(target_arch = "wasm32");

#[cfg(not(target_arch = "wasm32"))]
mod system {
    pub use std::time::Instant;
    use std::time::{Duration, SystemTime, UNIX_EPOCH};

    /// The time since 1970.
    #[inline]
    pub fn unix_time() -> Duration {
        SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default()
    }
}

#[cfg(target_arch = "wasm32")]
mod system {
    use std::ops::Add;
    use std::time::Duration;

    // SAFETY: these take no pointers, and any number is a valid result.
    #[allow(unsafe_code)]
    #[link(wasm_import_module = "host")]
    unsafe extern "C" {
        safe fn unix_ms() -> f64;
        safe fn monotonic_ms() -> f64;
    }

    /// The time since 1970.
    pub fn unix_time() -> Duration {
        Duration::from_millis(unix_ms() as u64)
    }

    /// A reading of the host's monotonic clock.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
    pub struct Instant(Duration);

    impl Instant {
        /// Reads the clock.
        pub fn now() -> Self {
            Self(Duration::from_micros((monotonic_ms() * 1000.0) as u64))
        }

        /// The time since this reading.
        pub fn elapsed(&self) -> Duration {
            Self::now().saturating_duration_since(*self)
        }

        /// The time from another reading to this one, or zero.
        pub fn saturating_duration_since(&self, earlier: Self) -> Duration {
            self.0.saturating_sub(earlier.0)
        }
    }

    impl Add<Duration> for Instant {
        type Output = Self;

        fn add(self, duration: Duration) -> Self {
            Self(self.0.saturating_add(duration))
        }
    }
}
