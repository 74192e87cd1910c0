//! Promises that the code checks while it runs, also in release builds.

use std::fmt;
use std::panic::Location;

/// Returns a [`BrokenInvariant`] from the current function unless the condition holds.
///
/// The text states the promise, and can name values as `format!` does. It reaches logs and issues, so it must not contain
/// keys or documents.
///
/// This is for mistakes of our own code: the error stops the engine whose state is in doubt. A panic would be caught, and that
/// state would go on serving. Whatever a client, a file or a peer can cause is an ordinary error instead.
#[macro_export]
macro_rules! invariant {
    ($condition:expr, $($promise:tt)+) => {
        let holds: bool = $condition;
        if !holds {
            return Err($crate::BrokenInvariant::new(format_args!($($promise)+)).into());
        }
    };
}

/// A promise of our own code did not hold. See [`invariant!`].
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("an internal check failed at {}:{}: {}", .0.location.file(), .0.location.line(), .0.promise)]
pub struct BrokenInvariant(Box<Details>);

// Boxed, so that a check that passes returns one word.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Details {
    promise: String,
    location: &'static Location<'static>,
}

impl BrokenInvariant {
    /// Records that `promise` did not hold at the caller's line.
    #[cold]
    #[track_caller]
    pub fn new(promise: fmt::Arguments<'_>) -> Self {
        Self(Box::new(Details { promise: promise.to_string(), location: Location::caller() }))
    }

    /// What should have been true.
    pub fn promise(&self) -> &str {
        &self.0.promise
    }
}

#[cfg(test)]
mod tests {
    use super::BrokenInvariant;

    fn advance(from: u64, to: u64) -> Result<u64, BrokenInvariant> {
        invariant!(to > from, "position {to} follows {from}");
        Ok(to)
    }

    #[test]
    fn a_broken_promise_is_returned_with_its_place() {
        assert_eq!(advance(1, 2), Ok(2));

        let broken = advance(2, 1).unwrap_err();
        assert_eq!(broken.promise(), "position 1 follows 2");
        assert!(broken.to_string().contains("invariant.rs:"));
    }
}
