//! How plans read tables.

use std::ops::Bound;
use std::sync::Arc;

use photondb_sql_plan::{Field, LockStrength, LockWait, Table};
use photondb_sql_value::{Numeric, Result, Value};

/// Facts about tables for the optimizer.
pub trait Statistics {
    /// About how many rows a table has.
    fn estimated_rows(&self, table: &Table) -> u64;

    /// Whether indexes sort the values of this column or other part as SQL does. Otherwise they serve only equality.
    fn is_stored_in_order(&self, table: &Table, column: usize) -> bool;
}

/// Reads the tables of one snapshot, with the permissions and row rules of one user.
pub trait TableReader: Send + Sync {
    /// The exact number of visible rows, if that is known without reading them.
    fn count(&self, table: &Arc<Table>) -> Result<Option<u64>>;

    /// Starts to read some fields of some rows. Subqueries may call it once for each outer row.
    fn open(&self, table: &Arc<Table>, fields: &[Field], access: Access<'_>) -> Result<Box<dyn Cursor>>;

    /// About how many rows a read would visit, if that is cheap to find out. They may include hidden ones.
    fn estimate(&self, _table: &Arc<Table>, _access: Access<'_>) -> Option<u64> {
        None
    }

    /// Whether each read and each estimate is a request to other servers.
    fn is_partitioned(&self, _table: &Arc<Table>) -> bool {
        false
    }

    /// Starts to read all rows in consecutive parts of about `part_rows`, which other threads may read. `None` if one thread
    /// should read them.
    fn open_parts(
        &self,
        _table: &Arc<Table>,
        _fields: &[Field],
        _part_rows: u64,
    ) -> Result<Option<Vec<Box<dyn Cursor>>>> {
        Ok(None)
    }

    /// Starts to read the rows that any of several keys or ranges select, each of them once and in any order.
    fn open_union(
        &self,
        table: &Arc<Table>,
        fields: &[Field],
        _accesses: &[Access<'_>],
    ) -> Result<Box<dyn Cursor>> {
        self.open(table, fields, Access::All)
    }

    /// Locks the row with a [`Field::Key`]. Returns false if it has to be skipped.
    fn lock_row(&self, _table: u128, _key: &Value, _strength: LockStrength, _wait: LockWait) -> Result<bool> {
        Err(photondb_sql_value::Error::unsupported("FOR UPDATE or FOR SHARE in this place"))
    }
}

/// Which rows are read. Each `index` is a position in [`Table::indexes`].
///
/// A null in a key or a prefix stands for `IS NULL`. Its column is wrapped, or the only one of the index. Bounds are not null.
///
/// Other values are the same variant of [`Value`] as those of their column, but
/// may be too large, too long or too precise to be stored there. The reader may return more rows than they select,
/// because the plan checks its conditions again, but it returns no row twice.
#[derive(Clone, Copy, Debug)]
pub enum Access<'a> {
    /// All rows, in any order.
    All,
    /// The rows whose first columns in an ordered index equal one of several keys, in any order.
    Keys {
        /// The primary key or a secondary index.
        index: usize,
        /// Distinct keys of one length, which is at most the number of the index's columns.
        keys: &'a [Vec<Value>],
    },
    /// A range of an ordered index, in its order. The nulls of later columns are their largest values.
    Range {
        /// The primary key or a secondary index.
        index: usize,
        /// The values of its first columns, which are not all of them.
        prefix: &'a [Value],
        /// The lower bound of the next column.
        lower: Bound<&'a Value>,
        /// The upper bound of the next column.
        upper: Bound<&'a Value>,
        /// Whether the last row comes first.
        is_reverse: bool,
        /// Where the rows come whose next column is null.
        nulls: Nulls,
        /// For the primary key: a secondary index, and values for all of its columns. Only rows with those are needed.
        within: Option<(usize, &'a [Value])>,
    },
    /// At least the rows whose vectors match a query, in any order.
    Lexemes {
        /// The index of their lexemes.
        index: usize,
        /// The text of a `tsquery`. `None` if it is null or empty, so that no row matches.
        query: Option<&'a str>,
    },
    /// Exactly the rows that a text index finds.
    Search {
        /// The text index.
        index: usize,
        /// The words.
        query: &'a str,
        /// How many of the best matches are read, with [`Field::Score`]. Without it, all matches are read.
        best: Option<usize>,
    },
    /// The rows near a vector, in any order. If there are too few, the plan reads all rows instead.
    Nearest {
        /// The vector index.
        index: usize,
        /// The vector.
        vector: &'a [f32],
        /// How many rows are wanted.
        count: usize,
    },
}

/// The place of the rows with null in a range, in the order in which it is read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Nulls {
    /// They are not needed.
    Omitted,
    /// Before the others.
    First,
    /// After the others.
    Last,
}

/// A read in progress.
pub trait Cursor: Send {
    /// Delivers about `wanted` more rows, or fewer large ones, and returns how many. Only the end returns 0.
    fn read(&mut self, wanted: usize, sink: &mut dyn Sink) -> Result<usize>;
}

/// Receives values, row by row or column by column. A `column` is a position in the list of fields.
pub trait Sink {
    /// Appends a value of the column's type.
    fn push(&mut self, column: usize, value: Value);

    /// Appends a [`Value::Text`], perhaps without allocating it.
    fn push_text(&mut self, column: usize, text: &str) {
        self.push(column, Value::text(text));
    }

    /// Appends the number `digits / 10^scale` to a column of the type `numeric` with that scale.
    fn push_scaled(&mut self, column: usize, digits: i128, scale: u8) {
        self.push(column, Value::Numeric(Numeric::from_scaled(digits, scale.into())));
    }
}

/// Rows in memory, which have exactly the fields that were asked for.
impl Cursor for std::vec::IntoIter<Vec<Value>> {
    fn read(&mut self, wanted: usize, sink: &mut dyn Sink) -> Result<usize> {
        let count = wanted.min(self.len());
        for row in self.take(count) {
            row.into_iter().enumerate().for_each(|(column, value)| sink.push(column, value));
        }
        Ok(count)
    }
}
