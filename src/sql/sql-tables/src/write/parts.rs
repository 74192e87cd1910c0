//! Writing many rows, part by part: all in the statement's transaction, or else each part in its own.

use std::collections::BTreeSet;

use photondb_datum::Datum;
use photondb_exec::StatementWriter;
use photondb_sql_exec::Row;
use photondb_sql_value::{Result, Value};

use super::Written;
use super::destination::Destination;

/// Maximum number of rows in a part.
const PART_ROWS_MAX: usize = 4096;
/// The memory that is allowed for a stored row whose size is not known yet.
const UNKNOWN_ROW_BYTES: usize = 512 << 10;

/// What one attempt to write a part has done.
pub(super) struct Part<'a> {
    pub(super) written: Written,
    marked: BTreeSet<Datum>,
    marked_before: &'a BTreeSet<Datum>,
}

impl Part<'_> {
    /// Whether the statement has marked the row with this key.
    pub(super) fn is_marked(&self, key: &Datum) -> bool {
        self.marked.contains(key) || self.marked_before.contains(key)
    }

    /// Marks a row as written. Returns whether this is the first time.
    pub(super) fn mark(&mut self, key: &Datum) -> bool {
        !self.marked_before.contains(key) && self.marked.insert(key.clone().detached())
    }
}

impl Destination<'_> {
    /// How many new rows are computed before they are stored.
    pub(super) fn inserted_rows_max(&self) -> usize {
        if self.writes_singly { 1 } else { PART_ROWS_MAX }
    }

    /// How many stored rows are changed at once. A transaction counts their memory only afterwards.
    pub(super) fn modified_rows_max(&self) -> usize {
        if self.writes_singly {
            1
        } else if self.handle.is_in_transaction() {
            self.handle.memory_bytes_max() / UNKNOWN_ROW_BYTES
        } else {
            PART_ROWS_MAX
        }
    }

    /// Calls `write` for all items of `batches`. It may be called again for a part that had a conflict.
    pub(super) fn write_parts<T>(
        &self,
        mut batches: impl Iterator<Item = Result<Vec<T>>>,
        write: impl Fn(&mut StatementWriter<'_>, &[T], &mut Part<'_>) -> Result<()>,
    ) -> Result<Written> {
        let mut write_all = |mut shared: Option<&mut StatementWriter<'_>>| {
            let mut total = Written::default();
            let mut marked_before = BTreeSet::new();
            let mut memory = self.handle.row_memory();
            for batch in &mut batches {
                for items in batch?.chunks(PART_ROWS_MAX) {
                    let attempt = |writer: &mut StatementWriter<'_>| {
                        let mut part = Part {
                            written: Written::default(),
                            marked: BTreeSet::new(),
                            marked_before: &marked_before,
                        };
                        write(writer, items, &mut part).map(|()| (part.written, part.marked))
                    };
                    let (written, marked) = match &mut shared {
                        Some(writer) => attempt(writer),
                        None => self.checked(self.stored.write_together(attempt))?,
                    }?;
                    let key_bytes = marked.iter().map(|key| size_of::<Datum>() + key.packed_bytes());
                    self.checked(
                        memory.grow(written.rows.iter().map(|row| row_bytes(row)).chain(key_bytes).sum()),
                    )?;
                    total.count += written.count;
                    total.rows.extend(written.rows);
                    marked_before.extend(marked);
                }
            }
            Ok(total)
        };
        if !self.handle.is_in_transaction() {
            return write_all(None);
        }
        self.checked(self.stored.write_together(|writer| write_all(Some(writer))))?
    }
}

fn row_bytes(row: &[Value]) -> usize {
    size_of::<Row>() + row.iter().map(Value::size_bytes).sum::<usize>()
}
