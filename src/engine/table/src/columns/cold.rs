//! The values of cold documents for chunks, from only the needed columns of their files.

use std::ops::Range;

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

impl ColdColumns {
    pub(super) fn read(
        group: &mut LeafGroup,
        positions: Range<usize>,
        fields: &[&FieldPath],
    ) -> Result<Self, StorageError> {
        let start = positions.start;
        let mut places = Vec::with_capacity(positions.len());
        // Files are sorted by key, so the rows of each ascend.
        let mut wanted = Vec::<(_, Vec<u32>)>::new();
        let mut indexes = FxHashMap::default();
        for position in positions {
            let stored = group.value(position)?.bytes;
            places.push(ColdPlace::of(stored).map(|place| {
                let index = *indexes.entry((place.file, reshapings(stored))).or_insert_with_key(|source| {
                    wanted.push((source.clone(), Vec::new()));
                    wanted.len() - 1
                });
                let rows = &mut wanted[index].1;
                rows.push(place.row);
                (index as u32, rows.len() as u32 - 1)
            }));
        }
        let (snapshot, tree) = group.origin();
        let storages = Storages::of(&snapshot)?;
        let files = wanted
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
