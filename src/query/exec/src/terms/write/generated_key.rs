//! Primary keys for documents without one: random UUIDs that begin with the time (version 7).
//!
//! The tree stores new documents next to each other, and so do indexes on times that lead to them. With keys in no
//! order, each insert would change another page.

use photondb_base::Random;
use photondb_table::ids::{LOW_BITS, RANDOM_BITS, STEP_BITS, uuid_from_bits};
use uuid::Uuid;

/// Generates the keys of one insert, in ascending order.
#[derive(Default)]
pub(crate) struct KeyGenerator {
    /// The time in milliseconds and the random bits of the last key.
    last: u128,
}

impl KeyGenerator {
    /// For keys that also follow those of earlier inserts in the same millisecond.
    pub(crate) fn starting_at(now_seconds: f64, random: &dyn Random) -> Self {
        let time = (now_seconds * f64::from(1000 << (RANDOM_BITS - LOW_BITS))) as u128;
        Self { last: (time << LOW_BITS) | (random.next_u128() >> (u128::BITS - LOW_BITS)) }
    }

    /// The key for the next document, given the current time in seconds since 1970.
    pub(crate) fn next(&mut self, now_seconds: f64, random: &dyn Random) -> Uuid {
        let bits = random.next_u128();
        self.last = match self.last {
            0 => (((now_seconds * 1000.0) as u128) << RANDOM_BITS) | (bits >> (u128::BITS - RANDOM_BITS)),
            last => last + 1 + (bits >> (u128::BITS - STEP_BITS)),
        };
        uuid_from_bits(self.last)
    }
}

#[cfg(test)]
mod tests {
    use photondb_base::SeededRandom;

    use super::*;

    #[test]
    fn keys_are_ascending_uuids_of_the_time() {
        let random = SeededRandom::new(1);
        let mut keys = Vec::new();
        for second in 1_700_000_000..1_700_000_020 {
            let mut generator = KeyGenerator::default();
            keys.extend((0..50).map(|_| generator.next(f64::from(second) + 0.25, &random)));
        }
        assert!(keys.is_sorted_by(|left, right| left < right));
        for (position, uuid) in keys.iter().enumerate() {
            assert_eq!((uuid.get_version_num(), uuid.get_variant()), (7, uuid::Variant::RFC4122));
            let seconds = uuid.get_timestamp().expect("a time").to_unix();
            assert_eq!(seconds, (1_700_000_000 + position as u64 / 50, 250_000_000));
        }
    }
}
