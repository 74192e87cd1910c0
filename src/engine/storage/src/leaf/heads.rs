//! Key heads of a leaf: a binary search compares these neighbouring numbers, and then mostly a
//! single key.
//!
//! They are computed when a leaf is changed for the second time. For a single change they would
//! cost more than they save.

use std::cmp::Ordering;

use super::Leaf;
use crate::key_heads::head;
use crate::search::{ShortPrefix, search_between};

/// For fewer keys, finding the common prefix does not pay.
pub(super) const KEYS_SHARING_MIN: usize = 8;

/// Whether the entries of a leaf know the heads of their keys.
#[derive(Clone, Copy, Debug, Default)]
pub(super) enum Heads {
    #[default]
    Unchanged,
    ChangedOnce,
    /// Heads are the bytes after the common prefix of all keys.
    Taken {
        shared: u16,
        shared_head: ShortPrefix,
    },
}

impl Leaf {
    /// The index of a key, given without the leaf's prefix, or where it would be inserted. `None`
    /// if the heads are not computed.
    pub(super) fn search_heads(&self, rest: &[u8]) -> Option<Result<usize, usize>> {
        let Heads::Taken { shared, shared_head } = self.heads else { return None };
        let shared = usize::from(shared);
        Some(match shared_head.cut(shared, rest, || self.suffix(0).get(..shared).unwrap_or_default()) {
            Ok(suffix) => {
                let head = head(suffix);
                let low = self.places.partition_point(|place| place.head < head);
                let equal = self.places.iter().skip(low).take_while(|place| place.head == head).count();
                search_between(low..low + equal, rest, |index| self.suffix(index))
            }
            Err(Ordering::Less) => Err(self.count()),
            Err(_) => Err(0),
        })
    }

    /// The head of a key that is about to be inserted.
    pub(super) fn head_of(&mut self, suffix: &[u8]) -> u32 {
        let Heads::Taken { shared, shared_head } = self.heads else { return 0 };
        let shared = usize::from(shared);
        match shared_head.cut(shared, suffix, || self.suffix(0).get(..shared).unwrap_or_default()) {
            Ok(suffix) => head(suffix),
            Err(_) => {
                // The new key shortens the common prefix, so all heads change.
                self.forget_heads();
                0
            }
        }
    }

    /// Discards the heads. The next change computes them again.
    pub(super) fn forget_heads(&mut self) {
        self.heads = Heads::ChangedOnce;
    }

    /// Computes the heads if they are missing and this is not the first change.
    pub(super) fn note_change(&mut self) {
        match self.heads {
            Heads::Unchanged => self.heads = Heads::ChangedOnce,
            Heads::ChangedOnce if self.count() >= KEYS_SHARING_MIN => {
                let shared = crate::page::shared_prefix(self.suffix(0), self.suffix(self.count() - 1));
                for index in 0..self.count() {
                    let head = head(self.suffix(index).get(shared..).unwrap_or_default());
                    if let Some(place) = self.places.get_mut(index) {
                        place.head = head;
                    }
                }
                let shared_head = ShortPrefix::of(self.suffix(0).get(..shared).unwrap_or_default());
                self.heads = Heads::Taken { shared: shared as u16, shared_head };
            }
            Heads::ChangedOnce | Heads::Taken { .. } => {}
        }
    }
}
