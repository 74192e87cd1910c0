//! The visible keys of a referenced table, as a changefeed knows them. With these, writers decide who receives a change.
//!
//! A feed only learns about rows that are written, so it must end when a key hides or reveals any other. That is assumed
//! for every key that leaves. A key that enters is *unverified*, until the reader has seen that all rows which refer to it
//! were written afterwards.

use std::collections::{HashMap, HashSet};
use std::hash::{BuildHasher, RandomState};
use std::sync::Arc;

use bytes::Bytes;
use parking_lot::Mutex;
use photondb_catalog::RuleField;
use photondb_datum::key::encode_long_primary;
use photondb_datum::{Datum, DatumRef};
use photondb_plan::feed_access::ShownVersions;
use photondb_table::{Change, Shards};

use crate::error::Result;
use crate::memory::{MemoryBudget, Purpose, Reservation};

/// The memory of a key in a hash table that is half full.
const KEY_BYTES: usize = 34;
/// Maximum number of unverified keys and of the rows that refer to them, together.
const UNVERIFIED_MAX: usize = 10_000;

/// Stands for a primary key. The hashes have secret keys, so users cannot find two with the same.
type Fingerprint = [u64; 2];

pub(crate) struct FollowedKeys {
    pub(super) shards: Arc<dyn Shards>,
    /// The only keys that the rows of the feed can refer to, if that is known.
    pub(crate) only: Option<Vec<Datum>>,
    hashers: [RandomState; 2],
    budget: Arc<MemoryBudget>,
    state: Mutex<State>,
}

struct State {
    phase: Phase,
    visible: HashSet<Fingerprint>,
    memory: Reservation,
    unverified: HashMap<Fingerprint, Unverified>,
    /// Counts the keys and their rows.
    unverified_count: usize,
}

enum Phase {
    /// For the keys that have changed meanwhile, the snapshot is too old.
    Loading {
        changed: HashSet<Fingerprint>,
    },
    /// Keys may enter.
    Growing,
    /// A key that enters could reveal a change that is waiting for the reader.
    Fixed,
    Outdated,
}

struct Unverified {
    key: Datum,
    /// The rows that have begun to refer to it since it has entered.
    rows: HashSet<Fingerprint>,
}

/// What a change of a referenced row means for a feed.
pub(crate) enum KeyEvent {
    Nothing,
    /// The reader has to verify a key.
    Entered,
    /// The feed has to end.
    Outdated,
}

impl FollowedKeys {
    pub(super) fn new(shards: Arc<dyn Shards>, budget: Arc<MemoryBudget>, only: Option<Vec<Datum>>) -> Self {
        let state = Mutex::new(State {
            phase: Phase::Loading { changed: HashSet::new() },
            visible: HashSet::new(),
            memory: Reservation::new(Purpose::Feeds),
            unverified: HashMap::new(),
            unverified_count: 0,
        });
        Self { shards, only, hashers: [RandomState::new(), RandomState::new()], budget, state }
    }

    fn fingerprint(&self, encoded: &Bytes) -> Fingerprint {
        self.hashers.each_ref().map(|hasher| hasher.hash_one(encoded))
    }

    fn fingerprint_of(&self, key: &Datum) -> Option<Fingerprint> {
        encode_long_primary(key).ok().map(|encoded| self.fingerprint(&encoded))
    }

    pub(super) fn contains(&self, key: DatumRef<'_>) -> bool {
        self.fingerprint_of(&key.to_datum()).is_some_and(|key| self.state.lock().visible.contains(&key))
    }

    /// Adds a key of the first snapshot.
    pub(super) fn load(&self, key: &Datum) -> Result<()> {
        let Some(key) = self.fingerprint_of(key) else { return Ok(()) };
        let mut state = self.state.lock();
        if matches!(&state.phase, Phase::Loading { changed } if !changed.contains(&key)) {
            state.memory.grow(&self.budget, KEY_BYTES)?;
            state.visible.insert(key);
        }
        Ok(())
    }

    pub(super) fn finish_loading(&self) {
        self.state.lock().phase = Phase::Growing;
    }

    /// Makes any further key end the feed.
    pub(super) fn fix(&self) {
        let mut state = self.state.lock();
        if matches!(state.phase, Phase::Growing) {
            state.phase = Phase::Fixed;
        }
    }

    /// Follows a change of a referenced row. `visible_key` is its primary key if it is visible afterwards.
    pub(crate) fn on_referenced_change(
        &self,
        change: &Change,
        visible_key: Option<DatumRef<'_>>,
    ) -> KeyEvent {
        let fingerprint = self.fingerprint(&change.key);
        let state = &mut *self.state.lock();
        let has_toggled = match visible_key {
            Some(_) => state.visible.insert(fingerprint),
            None => state.visible.remove(&fingerprint),
        };

        match (&mut state.phase, visible_key) {
            (Phase::Loading { changed }, _) => {
                changed.insert(fingerprint);
                KeyEvent::Nothing
            }
            _ if !has_toggled => KeyEvent::Nothing,
            (Phase::Growing, Some(key)) if state.unverified_count < UNVERIFIED_MAX => {
                state
                    .unverified
                    .insert(fingerprint, Unverified { key: key.to_datum(), rows: HashSet::new() });
                state.unverified_count += 1;
                KeyEvent::Entered
            }
            _ => {
                state.phase = Phase::Outdated;
                KeyEvent::Outdated
            }
        }
    }

    /// Follows a change of a referring row. Returns the versions that refer to a visible key.
    pub(super) fn on_referring_change(&self, field: &RuleField, change: &Change) -> ShownVersions {
        let key_of = |row: &Datum| self.fingerprint_of(&field.value(row.view())?.to_datum());
        let old = change.old.as_ref().and_then(key_of);
        let new = change.new.as_ref().and_then(key_of);

        // One lock, so that no key enters between the note and the decision.
        let mut state = self.state.lock();
        if !state.unverified.is_empty() {
            state.note_referring_row(self.fingerprint(&change.key), old, new);
        }
        let is_visible = |key: Fingerprint| state.visible.contains(&key);
        ShownVersions { old: old.is_some_and(is_visible), new: new.is_some_and(is_visible) }
    }

    pub(crate) fn is_outdated(&self) -> bool {
        matches!(self.state.lock().phase, Phase::Outdated)
    }

    pub(crate) fn unverified(&self) -> Vec<Datum> {
        self.state.lock().unverified.values().map(|unverified| unverified.key.clone()).collect()
    }

    pub(crate) fn has_unverified(&self) -> bool {
        !self.state.lock().unverified.is_empty()
    }

    /// Whether the feed has received the change with which a row began to refer to an unverified key.
    pub(crate) fn has_received(&self, key: &Datum, row_key: &Datum) -> bool {
        let (Some(key), Some(row)) = (self.fingerprint_of(key), self.fingerprint_of(row_key)) else {
            return false;
        };
        self.state.lock().unverified.get(&key).is_some_and(|unverified| unverified.rows.contains(&row))
    }

    pub(crate) fn mark_verified(&self, key: &Datum) -> Result<()> {
        let mut state = self.state.lock();
        if let Some(verified) = self.fingerprint_of(key).and_then(|key| state.unverified.remove(&key)) {
            state.unverified_count -= 1 + verified.rows.len();
        }
        state.memory.grow(&self.budget, KEY_BYTES)
    }
}

impl State {
    fn note_referring_row(&mut self, row: Fingerprint, old: Option<Fingerprint>, new: Option<Fingerprint>) {
        // If the row is deleted, the reader could no longer find out that it is older than the key.
        let is_older =
            old.and_then(|key| self.unverified.get(&key)).is_some_and(|key| !key.rows.contains(&row));
        if is_older || self.unverified_count >= UNVERIFIED_MAX {
            self.phase = Phase::Outdated;
            return;
        }

        if new.and_then(|key| self.unverified.get_mut(&key)).is_some_and(|key| key.rows.insert(row)) {
            self.unverified_count += 1;
        }
    }
}
