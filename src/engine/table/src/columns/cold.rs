//! The values of cold documents for chunks, from only the needed columns of their files.

use std::ops::{Range, RangeInclusive};

use photondb_datum::column::Column;
use photondb_storage::cold::{ColdPlace, reshapings};
use photondb_storage::{LeafGroup, StorageError};
use rustc_hash::FxHashMap;

use super::FieldPath;
use crate::cold::Storages;

/// Some fields of the cold documents among consecutive rows of a group.
#[derive(Default)]
pub(super) struct ColdColumns {
    start: usize,
    /// For each cold row, its index in `files`, and its row in the columns there.
    places: Vec<Option<(u32, u32)>>,
    /// For each file, a column for each field.
    files: Vec<Vec<Column<'static>>>,
}

/// A file, and the reshapings that its values lack.
type Source = (u32, Option<RangeInclusive<u32>>);

/// The rows that are needed of each source. Files are sorted by key, so these ascend.
#[derive(Default)]
struct WantedRows {
    rows: Vec<(Source, Vec<u32>)>,
    indexes: FxHashMap<Source, usize>,
    /// The index of the source of the last row, which is nearly always that of the next one.
    last: usize,
}

impl WantedRows {
    /// Adds the row of a cold stub, and returns the index of its source and its place among the rows of that.
    #[inline]
    fn add(&mut self, stored: &[u8]) -> Option<(u32, u32)> {
        let place = ColdPlace::of(stored)?;
        let source = (place.file, reshapings(stored));
        if self.rows.get(self.last).is_none_or(|(last, _)| *last != source) {
            self.last = *self.indexes.entry(source).or_insert_with_key(|source| {
                self.rows.push((source.clone(), Vec::new()));
                self.rows.len() - 1
            });
        }

        let rows = &mut self.rows[self.last].1;
        rows.push(place.row);
        Some((self.last as u32, rows.len() as u32 - 1))
    }
}

impl ColdColumns {
    pub(super) fn read(
        group: &mut LeafGroup,
        positions: Range<usize>,
        fields: &[&FieldPath],
    ) -> Result<Self, StorageError> {
        let start = positions.start;
        let mut places = Vec::with_capacity(positions.len());
        let mut wanted = WantedRows::default();
        let mut next = positions.start;
        while next < positions.end {
            let values = group.values(next..positions.end)?;
            if values.is_empty() {
                places.push(wanted.add(group.value(next)?.bytes));
            } else {
                places.extend(values.into_iter().map(|stored| wanted.add(stored)));
            }
            next = start + places.len();
        }

        let (snapshot, tree) = group.origin();
        let storages = Storages::of(&snapshot)?;
        let files = wanted
            .rows
            .into_iter()
            .map(|(source, rows)| storages.read_columns(&snapshot, tree, source, &rows, fields));
        Ok(Self { start, places, files: files.collect::<Result<_, _>>()? })
    }

    /// The columns with the values of a position in the group, and its row in them.
    #[inline]
    pub(super) fn get(&self, position: usize) -> Option<(&[Column<'static>], usize)> {
        let (file, row) = (*self.places.get(position.checked_sub(self.start)?)?)?;
        Some((&self.files[file as usize], row as usize))
    }

    /// Takes the columns, if one file has all rows of the group.
    pub(super) fn take_whole(&mut self, rows: usize) -> Option<Vec<Column<'static>>> {
        self.files.pop_if(|columns| columns.iter().all(|column| column.tags().len() == rows))
    }
}
