//! Searching a constant array for a value of each row.

use std::sync::Arc;

use hashbrown::HashSet;
use photondb_datum::{Array, Datum, DatumRef};

use crate::environment::Environment;
use crate::memory::{Purpose, Reservation};
use crate::sequence::KeyRef;

/// Number of elements from which a hash table is faster than comparing them one by one.
pub(super) const MEMBERS_MIN: usize = 16;

/// Memory of an element in the hash table, including free entries.
const ENTRY_BYTES: usize = 2 * size_of::<Datum>();

/// The elements of a constant array.
pub(crate) struct Members {
    elements: HashSet<Datum>,
    _memory: Reservation,
}

impl Members {
    /// Returns `None` if there is not enough memory.
    pub(crate) fn new(env: &Arc<Environment>, array: &Array) -> Option<Self> {
        let mut memory = Reservation::new(Purpose::Distinct);
        memory.grow(&env.memory, array.len() * ENTRY_BYTES).ok()?;
        Some(Self { elements: array.iter().collect(), _memory: memory })
    }

    pub(crate) fn contain(&self, value: DatumRef<'_>) -> bool {
        self.elements.contains(&KeyRef(value))
    }
}
