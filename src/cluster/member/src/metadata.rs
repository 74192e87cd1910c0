//! Whether a database that follows another one knows its current tables and users.

use std::sync::atomic::{AtomicU64, Ordering};
use std::thread;
use std::time::Duration;

use parking_lot::Mutex;
use photondb_catalog::CatalogError;

/// Pause while a change is being applied, which usually takes less.
const APPLY_PAUSE: Duration = Duration::from_micros(100);

/// The state of the metadata.
pub(crate) struct Metadata {
    /// Grows when a change begins to be applied, and again when that is complete. So it is odd meanwhile.
    changes: AtomicU64,
    /// The number of changes that the database knows.
    known: AtomicU64,
    /// Held while the metadata is loaded.
    loading: Mutex<()>,
}

impl Default for Metadata {
    /// Something may have changed since the database was opened.
    fn default() -> Self {
        Self { changes: AtomicU64::new(2), known: AtomicU64::new(0), loading: Mutex::new(()) }
    }
}

impl Metadata {
    /// Whether the database knows all changes in snapshots that were taken before this call.
    pub(crate) fn is_known(&self) -> bool {
        self.known.load(Ordering::SeqCst) == self.changes.load(Ordering::SeqCst)
    }

    /// Calls `apply`, which applies a change of the metadata.
    pub(crate) fn change<T>(&self, apply: impl FnOnce() -> T) -> T {
        self.changes.fetch_add(1, Ordering::SeqCst);
        let applied = apply();
        self.changes.fetch_add(1, Ordering::SeqCst);
        applied
    }

    /// Calls `load`, which loads the metadata, unless the database knows everything. Returns whether it did, or whether
    /// loading has failed. Otherwise, an earlier snapshot may contain more than the database knew.
    pub(crate) fn load(&self, load: impl FnOnce() -> Result<(), CatalogError>) -> bool {
        if self.is_known() {
            return true;
        }
        let _alone = self.loading.lock();
        let changes = loop {
            match self.changes.load(Ordering::SeqCst) {
                changes if changes.is_multiple_of(2) => break changes,
                _ => thread::sleep(APPLY_PAUSE),
            }
        };
        if self.known.load(Ordering::SeqCst) == changes {
            // Another thread has loaded it.
            return false;
        }
        if let Err(error) = load() {
            tracing::warn!(%error, "the tables cannot be read again after a change");
            return true;
        }
        self.known.store(changes, Ordering::SeqCst);
        false
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn changes_are_loaded_once() {
        let metadata = Metadata::default();
        assert!(!metadata.load(|| Ok(())) && metadata.is_known());
        assert!(metadata.load(|| unreachable!("nothing has changed")));
        metadata.change(|| assert!(!metadata.is_known(), "a snapshot may contain the change already"));
        assert!(metadata.load(|| Err(CatalogError::TableGone)) && !metadata.is_known());
        thread::scope(|scope| {
            let readers = [(); 4].map(|()| scope.spawn(|| while !metadata.load(|| Ok(())) {}));
            (0..100).for_each(|_| metadata.change(|| ()));
            readers.into_iter().for_each(|reader| reader.join().expect("no panic"));
        });
        metadata.load(|| Ok(()));
        assert!(metadata.is_known());
    }
}
