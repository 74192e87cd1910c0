//! The problems of an engine, for operators.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::Mutex;
use photondb_base::BrokenInvariant;

use crate::error::StorageError;
use crate::poison::Poison;

/// The current problems of an engine. All fields are empty if there are none.
#[derive(Clone, Debug, Default)]
pub struct Health {
    /// Why the engine has stopped writing. A restart recovers.
    pub stopped: Option<Arc<str>>,
    /// The check that has failed, if a mistake of the program has stopped it. What it has in memory is then in doubt.
    pub broken_invariant: Option<BrokenInvariant>,
    /// Why the last write was refused. Reset by the next successful one.
    pub refused_write: Option<StorageError>,
    /// Why the last checkpoint failed. Reset by the next successful one. Until then the log keeps
    /// growing.
    pub failed_checkpoint: Option<StorageError>,
    /// The last damage that a query or a scrub found. Reset by the next scrub that finds none.
    pub damage: Option<StorageError>,
}

/// The last failure of each kind of repeated work.
#[derive(Default)]
pub(crate) struct Failures {
    pub append: LastFailure,
    pub checkpoint: LastFailure,
}

impl Failures {
    /// Combines all failures with the reason for stopping and the damage, if any.
    pub(crate) fn health(&self, poison: &Poison, damage: Option<StorageError>) -> Health {
        let stopped = poison.reason();

        // If the engine has stopped, that is why everything else fails.
        let unless_stopped = |failure: &LastFailure| failure.get().filter(|_| stopped.is_none());
        Health {
            refused_write: unless_stopped(&self.append),
            failed_checkpoint: unless_stopped(&self.checkpoint),
            damage,
            stopped,
            broken_invariant: poison.broken().cloned(),
        }
    }

    /// Why the last checkpoint failed.
    pub(crate) fn of_checkpoint(&self) -> StorageError {
        let unknown = || StorageError::Full { file: "data".into(), operation: "checkpoint" };
        self.checkpoint.get().unwrap_or_else(unknown)
    }
}

/// The last failure of one kind of work. Reset when the work succeeds.
#[derive(Default)]
pub(crate) struct LastFailure {
    /// Avoids the lock in the usual case that there is no failure to reset.
    is_there: AtomicBool,
    error: Mutex<Option<StorageError>>,
}

impl LastFailure {
    /// Records a failure, or resets the previous one.
    pub(crate) fn note<T>(&self, outcome: &Result<T, StorageError>) {
        let error = match outcome {
            Ok(_) if !self.is_there.load(Ordering::Relaxed) => return,
            Ok(_) => None,
            Err(error) => Some(error.clone()),
        };
        let mut place = self.error.lock();
        self.is_there.store(error.is_some(), Ordering::Relaxed);
        *place = error;
    }

    /// The failure, if the last attempt failed.
    pub(crate) fn get(&self) -> Option<StorageError> {
        self.error.lock().clone()
    }
}
