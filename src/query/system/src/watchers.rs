//! Changefeeds of system tables.

use std::sync::{Arc, Weak};

use parking_lot::Mutex;
use photondb_catalog::{Principal, State, StateObserver};
use photondb_feed::Wake;

/// The callbacks of changefeeds, called after a possible change of any system table. The feeds then
/// compare the rows themselves.
#[derive(Default)]
pub struct Watchers(Mutex<Vec<Weak<dyn Fn() + Send + Sync>>>);

impl Watchers {
    /// Calls `wake` after changes for as long as it exists.
    pub fn add(&self, wake: &Wake) {
        let mut watchers = self.0.lock();
        watchers.retain(|watcher| watcher.strong_count() > 0);
        watchers.push(Arc::downgrade(wake));
    }

    /// Calls all callbacks.
    pub fn wake_all(&self) {
        let watchers: Vec<Wake> = self.0.lock().iter().filter_map(Weak::upgrade).collect();
        for wake in watchers {
            wake();
        }
    }
}

impl StateObserver for Watchers {
    fn changed(&self, _old: &Arc<State>, _new: &Arc<State>, _author: Option<&Principal>) {
        self.wake_all();
    }
}
