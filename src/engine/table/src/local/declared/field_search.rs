//! Finding out whether any document has a field, without reading cold documents as a whole.

use std::collections::HashMap;
use std::ops::Bound;

use photondb_base::TreeId;
use photondb_datum::column::Tag;
use photondb_datum::{Text, packed};
use photondb_storage::cold::{ColdPlace, reshapings};
use photondb_storage::stub::{Fetcher, first_keys};
use photondb_storage::{Direction, KeyRange, Snapshot};

use crate::cold::Storages;
use crate::columns::FieldPath;
use crate::error::TableError;

/// So many cold rows are examined together.
const COLD_ROWS_MAX: usize = 65_536;

/// Whether a document in a tree has one of some fields, even with the value null.
pub(crate) fn has_any_field(
    snapshot: &dyn Snapshot,
    tree: TreeId,
    names: &[Text],
) -> Result<bool, TableError> {
    let paths: Vec<FieldPath> = names.iter().map(|name| vec![name.clone()]).collect();
    let paths: Vec<&FieldPath> = paths.iter().collect();
    let mut cursor = snapshot.range(tree, KeyRange::all(), Direction::Forward);
    let mut fetcher = Fetcher::default();
    let mut is_at_end = false;
    while !is_at_end {
        let mut rows_by_source = HashMap::<_, Vec<u32>>::new();
        for _ in 0..COLD_ROWS_MAX {
            TableError::check_cancelled()?;
            let Some((key, stored)) = cursor.next()? else {
                is_at_end = true;
                break;
            };
            if let Some(place) = ColdPlace::of(&stored) {
                rows_by_source.entry((place.file, reshapings(&stored))).or_default().push(place.row);
                continue;
            }
            let rest = || KeyRange::new(Bound::Excluded(key.clone()), Bound::Unbounded);
            let upcoming = |count| first_keys(snapshot, tree, rest(), Direction::Forward, count);
            let document = fetcher.resolve(snapshot, tree, &key, stored, &upcoming)?;
            if names.iter().any(|name| packed::field(&document, name).is_some()) {
                return Ok(true);
            }
        }
        for (source, rows) in rows_by_source {
            let columns = Storages::of(snapshot)?.read_columns(snapshot, tree, source, &rows, &paths)?;
            if columns.iter().flat_map(|column| column.tags()).any(|tag| *tag != Tag::Missing) {
                return Ok(true);
            }
        }
    }
    Ok(false)
}
