//! Rows that are kept in memory because they are collected, grouped or sorted.

use bytes::Bytes;
use photondb_datum::{Datum, DatumRef};

use crate::sequence::row_ref::RowRef;

/// Number of rows that may share memory with their source. Later ones are copied if necessary.
const SHARING_ROWS_MAX: usize = 64;
/// Larger documents have their own memory, while smaller ones share a page.
const PAGED_BYTES_MAX: usize = 2048;
/// If all rows of a page are kept, a row may share the page unless it is less than this fraction of
/// it.
const SHARERS_MAX: usize = 16;

/// Which rows of a page are kept.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Density {
    /// Only a few.
    Sparse,
    /// Most of them, but perhaps only parts of the documents.
    Dense,
    /// All documents from the first page to the last one.
    Complete,
}

/// Copies rows out of their pages and documents. Otherwise a single field would keep its whole
/// document in memory, and a document its whole page.
#[derive(Debug)]
pub(crate) struct RowDetacher {
    density: Density,
    kept: usize,
}

impl RowDetacher {
    pub(crate) fn new(density: Density) -> Self {
        Self { density, kept: 0 }
    }

    /// Converts a row to a value that can be kept.
    pub(crate) fn keep(&mut self, row: RowRef<'_>) -> Datum {
        self.kept += 1;
        if self.kept <= SHARING_ROWS_MAX || self.density == Density::Complete {
            return row.into_datum();
        }
        match row {
            RowRef::View(view, storage) => match storage {
                Some(storage) if self.shares(view, storage) => view.to_datum_sharing([storage]),
                _ => view.to_datum(),
            },
            RowRef::Borrowed(row)
                if self.density == Density::Sparse && row.memory_bytes() <= PAGED_BYTES_MAX =>
            {
                row.detached()
            }
            RowRef::Borrowed(row) => row.clone(),
            RowRef::Owned(row) => row.detached(),
        }
    }

    /// Whether a row may share the memory that contains it.
    fn shares(&self, row: DatumRef<'_>, storage: &Bytes) -> bool {
        let Some(length) = row.packed_length() else { return false };
        let sparse = self.density == Density::Sparse;
        let sharers_max = if sparse { 2 } else { SHARERS_MAX };
        (!sparse || length > PAGED_BYTES_MAX) && length.saturating_mul(sharers_max) >= storage.len()
    }
}
