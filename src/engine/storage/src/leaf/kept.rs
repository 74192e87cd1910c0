//! The longer values of a leaf. Each is a separate allocation, or a slice of the page from which
//! the leaf was unpacked. To change one entry of a page, the other values need not be copied.

use bytes::Bytes;

use crate::store::allocated_bytes;

/// Shorter values are stored in the cells.
pub(super) const KEPT_BYTES_MIN: usize = 512;

/// Memory that sharing a value costs in addition to its bytes.
const SHARING_BYTES: usize = 32;

/// A value outside the cells.
#[derive(Clone, Debug)]
pub(super) struct Kept {
    pub bytes: Bytes,
    /// Whether this is a slice of the original page, whose memory is counted as a whole.
    pub is_of_page: bool,
}

/// Values by number. Removed ones leave a gap.
#[derive(Clone, Debug, Default)]
pub(super) struct KeptValues {
    values: Vec<Option<Kept>>,
    /// Total length of the values.
    bytes: usize,
    /// Memory of the values that are not slices of the page.
    own_memory_bytes: usize,
    count: usize,
}

impl Kept {
    fn memory_bytes(&self) -> usize {
        if self.is_of_page { 0 } else { allocated_bytes(self.bytes.len()) + SHARING_BYTES }
    }
}

impl KeptValues {
    pub(super) fn with_capacity(values: usize) -> Self {
        Self { values: Vec::with_capacity(values), ..Self::default() }
    }

    /// Stores a value. Returns its number.
    pub(super) fn put(&mut self, value: Kept) -> usize {
        self.bytes += value.bytes.len();
        self.own_memory_bytes += value.memory_bytes();
        self.count += 1;
        if self.count <= self.values.len()
            && let Some(number) = self.values.iter().position(Option::is_none)
            && let Some(gap) = self.values.get_mut(number)
        {
            *gap = Some(value);
            return number;
        }
        self.values.push(Some(value));
        self.values.len() - 1
    }

    pub(super) fn get(&self, number: usize) -> Option<&Bytes> {
        self.values.get(number)?.as_ref().map(|kept| &kept.bytes)
    }

    pub(super) fn take(&mut self, number: usize) -> Option<Kept> {
        let value = self.values.get_mut(number)?.take()?;
        self.bytes -= value.bytes.len();
        self.own_memory_bytes -= value.memory_bytes();
        self.count -= 1;
        Some(value)
    }

    pub(super) fn count(&self) -> usize {
        self.count
    }

    /// Total length of the values.
    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    /// Memory use in bytes, without that of the page.
    pub(super) fn memory_bytes(&self) -> usize {
        self.values.capacity() * size_of::<Option<Kept>>() + self.own_memory_bytes
    }
}
