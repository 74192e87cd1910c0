//! The items of an array that is a tree.

use std::ops::Deref;

use crate::datum::Datum;

/// Shorter lists shift their items to insert one at the start.
const PADDED_MIN: usize = 64;

/// A list that grows at both ends in amortized constant time. Unlike a `VecDeque`, it is always one slice.
#[derive(Default)]
pub(crate) struct Items {
    slots: Vec<Datum>,
    /// Number of unused slots before the first item.
    padding: usize,
}

impl Items {
    pub(crate) fn new(items: Vec<Datum>) -> Self {
        Self { slots: items, padding: 0 }
    }

    pub(crate) fn insert(&mut self, index: usize, item: Datum) {
        if index > 0 || self.len() < PADDED_MIN {
            return self.slots.insert(self.padding + index, item);
        }
        if self.padding == 0 {
            self.padding = self.slots.len() / 4;
            self.slots.splice(..0, std::iter::repeat_n(Datum::Null, self.padding));
        }
        self.padding -= 1;
        self.slots[self.padding] = item;
    }

    pub(crate) fn replace(&mut self, index: usize, item: Datum) -> Datum {
        std::mem::replace(&mut self.slots[self.padding + index], item)
    }

    /// Moves all items out.
    pub(crate) fn take(&mut self) -> Vec<Datum> {
        let Self { mut slots, padding } = std::mem::take(self);
        slots.drain(..padding);
        slots
    }
}

impl Deref for Items {
    type Target = [Datum];

    #[inline]
    fn deref(&self) -> &[Datum] {
        self.slots.get(self.padding..).unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn items_are_inserted_anywhere() {
        let (mut items, mut model) = (Items::default(), Vec::new());
        for step in 0..500_u32 {
            let index = [0, model.len(), 0, model.len() / 2][step as usize % 4];
            items.insert(index, step.into());
            model.insert(index, Datum::from(step));
            assert_eq!(*items, model);
        }
        assert_eq!(items.take(), model);
    }
}
