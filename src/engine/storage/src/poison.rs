//! Stopping an engine for good, after a failure of its disk or a broken invariant.

use std::sync::{Arc, OnceLock};

use photondb_base::BrokenInvariant;

use crate::error::StorageError;

/// Why an engine has stopped writing, if it has. Clones belong to the same engine, and the default belongs to none.
#[derive(Clone, Debug, Default)]
pub struct Poison(Arc<Causes>);

#[derive(Debug, Default)]
struct Causes {
    first: OnceLock<Arc<str>>,
    broken: OnceLock<BrokenInvariant>,
}

impl Poison {
    /// Fails if the engine has stopped.
    pub fn check(&self) -> Result<(), StorageError> {
        match self.0.first.get() {
            Some(reason) => Err(StorageError::Poisoned { reason: reason.clone() }),
            None => Ok(()),
        }
    }

    /// Stops the engine if a check has failed. This is how a [`BrokenInvariant`] becomes a [`StorageError`]: there is no
    /// conversion for `?`, which would leave the engine running.
    #[inline]
    pub fn enforce(&self, checked: Result<(), BrokenInvariant>) -> Result<(), StorageError> {
        match checked {
            Ok(()) => Ok(()),
            Err(broken) => Err(self.stop_for(broken)),
        }
    }

    /// The first invariant that was broken.
    pub fn broken(&self) -> Option<&BrokenInvariant> {
        self.0.broken.get()
    }

    pub(crate) fn reason(&self) -> Option<Arc<str>> {
        self.0.first.get().cloned()
    }

    #[cold]
    pub(crate) fn stop_for(&self, broken: BrokenInvariant) -> StorageError {
        let reason: Arc<str> = broken.to_string().into();
        self.0.first.get_or_init(|| Arc::clone(&reason));

        // Background work retries, and would fill the log with the same failure.
        if self.0.broken.set(broken).is_ok() {
            tracing::error!(%reason, "storage stops writing");
        }
        StorageError::Poisoned { reason }
    }

    /// Stops all writing because of an error. Returns that error.
    pub(crate) fn set(&self, error: StorageError) -> StorageError {
        let reason = error.to_string();
        tracing::error!(%reason, "storage stops writing");
        self.0.first.get_or_init(|| reason.into());
        error
    }
}
