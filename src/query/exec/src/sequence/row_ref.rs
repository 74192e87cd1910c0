//! Rows that are passed between stages.

use std::borrow::Cow;

use bytes::{Bytes, BytesMut};
use hashbrown::Equivalent;
use photondb_datum::packed::Writer;
use photondb_datum::{Datum, DatumRef};

use crate::row_expression::Fallback;

/// Size of the buffers that computed rows share.
const CHUNK_BYTES: usize = 4 * 1024;
/// For longer rows, the result is built from shared parts instead of being copied.
const COPIED_ROW_BYTES_MAX: usize = 4 * 1024;

/// A row that is passed between two stages. It is borrowed as long as it is only read.
pub(crate) enum RowRef<'a> {
    /// A stored row or a part of a result, with the buffer that contains it if an owned row can
    /// share it.
    View(DatumRef<'a>, Option<&'a Bytes>),
    Borrowed(&'a Datum),
    Owned(Datum),
}

impl<'a> RowRef<'a> {
    pub(crate) fn view(&self) -> DatumRef<'_> {
        match self {
            Self::View(view, _) => *view,
            Self::Borrowed(datum) => datum.view(),
            Self::Owned(datum) => datum.view(),
        }
    }

    /// The row as a value.
    pub(crate) fn datum(&self) -> Cow<'_, Datum> {
        match self {
            Self::View(view, storage) => Cow::Owned(view.to_datum_sharing(*storage)),
            Self::Borrowed(datum) => Cow::Borrowed(datum),
            Self::Owned(datum) => Cow::Borrowed(datum),
        }
    }

    pub(crate) fn into_datum(self) -> Datum {
        match self {
            Self::View(view, storage) => view.to_datum_sharing(storage),
            Self::Borrowed(datum) => datum.clone(),
            Self::Owned(datum) => datum,
        }
    }

    /// A second reference to the same row.
    pub(crate) fn again(&self) -> RowRef<'_> {
        match self {
            Self::View(view, storage) => RowRef::View(*view, *storage),
            Self::Borrowed(datum) => RowRef::Borrowed(datum),
            Self::Owned(datum) => RowRef::Borrowed(datum),
        }
    }

    /// A part of this row, as a row.
    pub(crate) fn part<'b>(&'b self, part: DatumRef<'b>) -> RowRef<'b> {
        RowRef::View(part, self.storage())
    }

    /// The buffer that contains the row.
    pub(crate) fn storage(&self) -> Option<&Bytes> {
        match self {
            Self::View(_, storage) => *storage,
            Self::Borrowed(datum) => datum.storage(),
            Self::Owned(datum) => datum.storage(),
        }
    }
}

/// A value as a key for lookups in hash tables.
#[derive(Hash)]
pub(crate) struct KeyRef<'a>(pub(crate) DatumRef<'a>);

impl Equivalent<Datum> for KeyRef<'_> {
    fn equivalent(&self, key: &Datum) -> bool {
        self.0 == key.view()
    }
}

/// Whether a row is packed and short, or a pair of such rows from a join. The size of other trees is not known at once.
fn is_cheap_to_copy(row: DatumRef<'_>) -> bool {
    let is_short =
        |value: DatumRef<'_>| value.packed_length().is_some_and(|bytes| bytes <= COPIED_ROW_BYTES_MAX);
    match row {
        DatumRef::Object(pair) if row.is_tree() => {
            pair.len() <= 2 && pair.iter().all(|(_, side)| is_short(side))
        }
        DatumRef::Object(_) | DatumRef::Array(_) => is_short(row),
        _ => true,
    }
}

/// Writes computed rows into shared buffers.
#[derive(Default)]
pub(crate) struct RowWriter {
    writer: Writer,
    chunk: BytesMut,
}

impl RowWriter {
    /// Computes a row from another one. Returns `None` if this is not possible or not worthwhile.
    pub(crate) fn row(
        &mut self,
        source: DatumRef<'_>,
        write: impl FnOnce(&mut Writer) -> Result<(), Fallback>,
    ) -> Option<Datum> {
        if !is_cheap_to_copy(source) {
            return None;
        }
        if write(&mut self.writer).is_err() {
            self.writer.clear();
            return None;
        }
        if self.chunk.capacity() == 0 {
            // The previous buffer is full. Further rows probably have the same size.
            self.chunk = BytesMut::with_capacity(CHUNK_BYTES);
        }
        let row = self.writer.take_datum_into(&mut self.chunk).ok()?;
        // The evaluator raises the error for rows that are nested too deeply.
        row.check_depth().is_ok().then_some(row)
    }
}
