//! The locked state of the trees, with a snapshot that readers share until the next change.

use std::sync::Arc;

use parking_lot::{MappedMutexGuard, Mutex, MutexGuard};

use crate::state::State;
use crate::view::TreeSnapshot;

/// The newest version of all trees, for many threads.
pub(crate) struct StateCell(Mutex<Shared>);

struct Shared {
    state: State,
    /// Created by the first reader after a change. Creating a snapshot costs more than looking up a
    /// key.
    snapshot: Option<Arc<TreeSnapshot>>,
}

impl StateCell {
    pub(crate) fn new(state: State) -> Self {
        Self(Mutex::new(Shared { state, snapshot: None }))
    }

    /// Locks the state, to change it or to inspect its references. Drops the shared snapshot first:
    /// otherwise changes would have to copy every node that it contains.
    pub(crate) fn lock(&self) -> MappedMutexGuard<'_, State> {
        let mut shared = self.0.lock();
        shared.snapshot = None;
        MutexGuard::map(shared, |shared| &mut shared.state)
    }

    /// A snapshot of the current trees.
    pub(crate) fn snapshot(&self) -> Arc<TreeSnapshot> {
        self.0.lock().snapshot()
    }

    /// The same, or `None` if another thread holds the lock.
    pub(crate) fn try_snapshot(&self) -> Option<Arc<TreeSnapshot>> {
        Some(self.0.try_lock()?.snapshot())
    }
}

impl Shared {
    fn snapshot(&mut self) -> Arc<TreeSnapshot> {
        let make = || Arc::new(TreeSnapshot(Arc::new(self.state.view())));
        self.snapshot.get_or_insert_with(make).clone()
    }
}
