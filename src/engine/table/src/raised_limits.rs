//! Higher limits for the index entries of stored documents.
//!
//! A document was within the limits of an index function when it was written. Another version of the function's runtime may
//! count differently, and the document must still be found, changed and deleted then.

use std::cell::Cell;

use crate::error::RowError;

/// How much higher the limits are for a stored document.
const RAISED_FACTOR: u32 = 10;

thread_local! {
    static FACTOR: Cell<u32> = const { Cell::new(1) };
}

/// The factor by which an index function or method that runs on this thread should multiply its limits.
pub fn index_limit_factor() -> u32 {
    FACTOR.get()
}

/// Computes something for a stored document. If that fails, it is repeated with higher limits.
#[inline]
pub(crate) fn for_stored<T>(mut work: impl FnMut() -> Result<T, RowError>) -> Result<T, RowError> {
    work().or_else(|_| with_raised_limits(&mut work))
}

#[cold]
fn with_raised_limits<T>(work: &mut dyn FnMut() -> T) -> T {
    /// Restores the factor, also after a panic.
    struct Restore(u32);
    impl Drop for Restore {
        fn drop(&mut self) {
            FACTOR.set(self.0);
        }
    }
    let _restore = Restore(FACTOR.replace(RAISED_FACTOR));
    work()
}
