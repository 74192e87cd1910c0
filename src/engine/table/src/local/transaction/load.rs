//! Loads: many rows with ascending keys, after all others of their table.
//!
//! None of their keys can be taken, so they are not looked up. Unless something else reads the fork, it then builds no trees.

use bytes::Bytes;

use super::{Progress, Transaction};
use crate::error::TableError;
use crate::local::effect::Effect;
use crate::local::table::TableState;

/// For fewer rows, lookups cost little.
pub(crate) const LOAD_ROWS_MIN: usize = 64;

impl Transaction {
    /// Whether some keys begin or continue a load. The commit then checks that they are still free.
    pub(crate) fn is_load(&self, state: &TableState, keys: &[&Bytes]) -> Result<bool, TableError> {
        let Some(&first) = keys.first() else { return Ok(false) };
        if state.layout.partitions.is_some() || !keys.is_sorted_by(|left, right| left < right) {
            return Ok(false);
        }

        let table = state.layout.id;
        let mut progress = self.progress.lock();
        if !progress.written.contains(&table) {
            progress.highest_keys.insert(table, Bytes::new());
        }
        let follows_own_rows = progress.highest_keys.get(&table).is_some_and(|highest| highest < first);
        Ok(follows_own_rows && progress.fork.follow_base(state.layout.tree, keys)?)
    }
}

impl Progress {
    pub(super) fn note_keys(&mut self, state: &TableState, effects: &[Effect]) {
        if let Some(highest) = self.highest_keys.get_mut(&state.layout.id)
            && let Some(key) = effects.iter().map(|effect| &effect.key).max()
            && *key > *highest
        {
            highest.clone_from(key);
        }
    }
}
