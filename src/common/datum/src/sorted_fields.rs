//! The fields of an object that is a tree.

use std::cmp::Ordering;

use crate::datum::Datum;
use crate::text::Text;

type Field = (Text, Datum);

/// An insertion shifts at most this many fields. Above that, only their positions are kept in order, which are much smaller.
const SHIFTED_MAX: usize = 256;

/// The byte order. Most names differ in their first byte, which saves a call.
#[inline]
pub(crate) fn compare_names(left: &[u8], right: &[u8]) -> Ordering {
    left.first().cmp(&right.first()).then_with(|| left.cmp(right))
}

/// Fields that are accessed in the byte order of their names.
#[derive(Clone, Default)]
pub(crate) struct SortedFields {
    stored: Vec<Field>,
    /// The positions in `stored`, in the order of names. Empty if `stored` is sorted itself.
    order: Vec<u32>,
}

impl SortedFields {
    pub(crate) fn new(sorted: Vec<Field>) -> Self {
        debug_assert!(sorted.is_sorted_by(|a, b| a.0 < b.0));
        Self { stored: sorted, order: Vec::new() }
    }

    #[inline]
    pub(crate) fn len(&self) -> usize {
        self.stored.len()
    }

    #[inline]
    fn stored_at(&self, index: usize) -> usize {
        self.order.get(index).map_or(index, |at| *at as usize)
    }

    #[inline]
    pub(crate) fn get(&self, index: usize) -> Option<&Field> {
        self.stored.get(self.stored_at(index))
    }

    pub(crate) fn value_mut(&mut self, index: usize) -> &mut Datum {
        let at = self.stored_at(index);
        &mut self.stored[at].1
    }

    /// The index of a field, or where it would be inserted.
    pub(crate) fn position(&self, name: &[u8]) -> Result<usize, usize> {
        match self.order.is_empty() {
            true => self.stored.binary_search_by(|(other, _)| compare_names(other.as_bytes(), name)),
            false => self.order.binary_search_by(|at| self.stored[*at as usize].0.as_bytes().cmp(name)),
        }
    }

    pub(crate) fn find(&self, name: &str) -> Option<&Datum> {
        self.get(self.position(name.as_bytes()).ok()?).map(|(_, value)| value)
    }

    /// Inserts a field at the index that [`position`](Self::position) has returned.
    pub(crate) fn insert(&mut self, index: usize, field: Field) {
        if self.order.is_empty() && self.len() - index <= SHIFTED_MAX {
            return self.stored.insert(index, field);
        }
        let end = u32::try_from(self.len()).expect("the memory of a query limits the fields of an object");
        if self.order.is_empty() {
            self.order = (0..end).collect();
        }
        self.order.insert(index, end);
        self.stored.push(field);
    }

    pub(crate) fn remove(&mut self, index: usize) {
        let last = self.stored.last().filter(|_| !self.order.is_empty());
        match last.and_then(|(name, _)| self.position(name.as_bytes()).ok()) {
            Some(last) => {
                self.order[last] = self.order[index];
                self.stored.swap_remove(self.order.remove(index) as usize)
            }
            None => self.stored.remove(index),
        };
    }

    pub(crate) fn into_vec(mut self) -> Vec<Field> {
        if self.order.is_empty() {
            return self.stored;
        }
        let take = |at: u32| std::mem::replace(&mut self.stored[at as usize], (Text::default(), Datum::Null));
        self.order.into_iter().map(take).collect()
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    #[test]
    fn fields_stay_sorted_through_insertions_and_removals() {
        let (mut fields, mut model) = (SortedFields::default(), BTreeMap::new());
        for step in 0..5000_u32 {
            let name = Text::from((step * 7919 % 1009).to_string());
            match fields.position(name.as_bytes()) {
                Ok(index) if step % 3 == 0 => {
                    fields.remove(index);
                    model.remove(&name);
                    continue;
                }
                Ok(index) => *fields.value_mut(index) = step.into(),
                Err(index) => fields.insert(index, (name.clone(), step.into())),
            }
            assert_eq!(fields.find(&name), Some(&step.into()));
            model.insert(name, Datum::from(step));
        }
        let expected: Vec<Field> = model.into_iter().collect();
        assert!(!fields.order.is_empty());
        assert!((0..).map_while(|index| fields.get(index)).eq(&expected));
        assert_eq!(fields.into_vec(), expected);
    }
}
