//! The number of documents in the sets of a view, for planners.
//!
//! Counting takes two descents for each set, and a user can have thousands of sets. So the queries that share a view share
//! its count, for as long as that is probably near the truth.

use parking_lot::Mutex;
use photondb_table::TableError;

/// Updates can move rows into a view without changing the size of the table, so a count is only used so often.
const USES_MAX: u32 = 64;
/// It is also renewed when the table has grown or shrunk by one row for so many of the view.
const VIEW_ROWS_PER_CHANGE: u64 = 4;

#[derive(Default)]
pub(super) struct ViewSize(Mutex<Option<Count>>);

struct Count {
    view_rows: u64,
    table_rows: u64,
    uses: u32,
}

impl ViewSize {
    /// The last result of `count`, or a new one. `table_rows` is the current size of the table.
    pub(super) fn get(
        &self,
        table_rows: u64,
        count: impl FnOnce() -> Result<u64, TableError>,
    ) -> Result<u64, TableError> {
        if let Some(last) = &mut *self.0.lock()
            && last.uses < USES_MAX
            && last.table_rows.abs_diff(table_rows) <= last.view_rows / VIEW_ROWS_PER_CHANGE
        {
            last.uses += 1;
            return Ok(last.view_rows);
        }

        let view_rows = count()?;
        *self.0.lock() = Some(Count { view_rows, table_rows, uses: 1 });
        Ok(view_rows)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_count_is_renewed_after_growth_and_after_many_uses() {
        let size = ViewSize::default();
        let get = |table_rows, view_rows| size.get(table_rows, || Ok(view_rows)).expect("a count");
        assert_eq!([get(1000, 100), get(1025, 125), get(1026, 126)], [100, 100, 126]);

        let uses = (0..1000).take_while(|_| get(1026, 0) == 126).count();
        assert_eq!(uses as u32, USES_MAX - 1);
    }
}
