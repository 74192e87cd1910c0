//! The names that are visible at a place in a query.

use std::borrow::Borrow;
use std::collections::BTreeMap;

/// Maximum number of names that are visible at one place. Plans number them with 16 bits.
pub(crate) const PARAMETERS_MAX: usize = 1 << 16;
/// The outermost names are searched one by one, which is faster for the few of a usual query.
const UNINDEXED: usize = 16;

/// The error for more than [`PARAMETERS_MAX`] names.
pub(crate) fn too_many_parameters() -> String {
    format!("A function and those around it have more than {PARAMETERS_MAX} parameters and variables.")
}

/// A stack of names with values, in which later names shadow earlier ones.
pub(crate) struct ScopeStack<K, V> {
    entries: Vec<Entry<K, V>>,
    /// The latest position of each name after the first [`UNINDEXED`].
    index: BTreeMap<K, usize>,
}

struct Entry<K, V> {
    name: K,
    value: V,
    /// The position that the index had for this name before.
    shadowed: Option<usize>,
}

impl<K: Copy + Ord, V> ScopeStack<K, V> {
    pub(crate) const fn new() -> Self {
        Self { entries: Vec::new(), index: BTreeMap::new() }
    }

    pub(crate) fn len(&self) -> usize {
        self.entries.len()
    }

    pub(crate) fn push(&mut self, name: K, value: V) {
        let position = self.len();
        let shadowed = if position < UNINDEXED { None } else { self.index.insert(name, position) };
        self.entries.push(Entry { name, value, shadowed });
    }

    /// The position and the value of the innermost entry with a name.
    pub(crate) fn find<Q: Ord + ?Sized>(&self, name: &Q) -> Option<(usize, &V)>
    where
        K: Borrow<Q>,
    {
        let outermost = || self.entries.iter().take(UNINDEXED).rposition(|entry| entry.name.borrow() == name);
        let position = self.index.get(name).copied().or_else(outermost)?;
        Some((position, &self.entries[position].value))
    }

    /// Removes all entries except the first `len`.
    pub(crate) fn truncate(&mut self, len: usize) {
        for Entry { name, shadowed, .. } in self.entries.drain(len..).rev() {
            match shadowed {
                Some(position) => self.index.insert(name, position),
                None => self.index.remove(&name),
            };
        }
    }

    /// All entries, outermost first.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (K, &V)> {
        self.entries.iter().map(|entry| (entry.name, &entry.value))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_innermost_entry_is_found() {
        let mut stack = ScopeStack::new();
        (0..100).for_each(|position| stack.push(position % 7, position));
        for len in (0..=100).rev() {
            stack.truncate(len);
            for name in 0..8 {
                let expected = (0..len).rfind(|position| position % 7 == name);
                assert_eq!(stack.find(&name).map(|(_, value)| *value), expected, "{name} of {len}");
            }
        }
    }
}
