//! Runs the steps of `photondb-protocol` on the calling thread.

use std::pin::pin;
use std::sync::LazyLock;
use std::task::{Context, Poll, Waker};
use std::time::{Duration, Instant};

/// Runs some steps to their end. Their traits must be implemented by calls that block, so that they are never suspended.
pub(crate) fn run<T>(steps: impl Future<Output = T>) -> T {
    match pin!(steps).poll(&mut Context::from_waker(Waker::noop())) {
        Poll::Ready(result) => result,
        Poll::Pending => unreachable!("a step of a protocol was suspended"),
    }
}

/// The time for these steps.
pub(crate) fn now() -> Duration {
    static ORIGIN: LazyLock<Instant> = LazyLock::new(Instant::now);
    ORIGIN.elapsed()
}
