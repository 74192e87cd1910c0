//! Columns with cells that the numbers and times of ReQL cannot hold.

use photondb_table::ScalarType;

use super::column::{Column, Reading};
use super::declared::DeclaredCells;
use super::facts::{ColumnFacts, Sample};
use crate::ReadOptions;
use crate::declared::DeclaredColumn;
use crate::destination::Destination;
use crate::error::FileError;
use crate::message::{Advice, Message};
use crate::value::ColumnType;

/// A cell that the detected type of its column would change.
struct Loss<'a> {
    cell: &'a Sample,
    /// The type of a declared column that holds all cells.
    holder: Option<ScalarType>,
    /// The type that the user can name to have the cells rounded.
    rounding: Option<ColumnType>,
}

impl<'a> Loss<'a> {
    fn find(reading: Reading, facts: &'a ColumnFacts) -> Option<Self> {
        let (rounded, kind) = match reading {
            Reading::Text | Reading::Literal => return None,
            Reading::Number(_) => (facts.imprecise.as_deref(), ColumnType::Number),
            Reading::Time(..) => (facts.fine_time.as_deref(), ColumnType::Time),
            Reading::Json => (facts.rounded.as_deref(), ColumnType::Json),
            Reading::Truth => (None, ColumnType::Bool),
        };
        match (rounded, facts.infinite.as_deref()) {
            (None, None) => None,
            (Some(cell), None) => {
                let has_microseconds = kind == ColumnType::Time && !facts.has_nanoseconds;
                Some(Self {
                    cell,
                    holder: has_microseconds.then_some(ScalarType::TimestampTz),
                    rounding: Some(kind),
                })
            }
            (_, Some(cell)) => {
                let are_doubles = kind == ColumnType::Number && rounded.is_none();
                Some(Self { cell, holder: are_doubles.then_some(ScalarType::Double), rounding: None })
            }
        }
    }
}

/// Changes a column whose detected type would lose something, and returns the note about that. A new table declares the
/// column if it can. Otherwise the column is text, unless the table has values of the detected type, which never equal text.
pub fn keep_values(
    file: &str,
    column: &mut Column,
    facts: &ColumnFacts,
    options: &ReadOptions,
) -> Result<Option<Message>, FileError> {
    let name = column.name.clone();
    let Some(loss) = Loss::find(column.reading, facts).filter(|_| options.wants(&name)) else {
        return Ok(None);
    };
    let destination = options.destination.as_ref();

    // A declared column would refuse cells such as `n/a`.
    let can_declare = destination.is_some_and(Destination::is_planned) && facts.missing == 0;
    if can_declare && let Some(scalar) = loss.holder {
        let declared = DeclaredColumn::new(&name, photondb_table::ColumnType { scalar, is_array: false });
        let note = declared.needed_note();
        column.is_given = true;
        column.declared =
            Some(DeclaredCells { column: declared, keeps_blanks: false, has_text_marks: false });
        return Ok(Some(note));
    }

    let kind = column.type_name();
    let Sample { text, line } = loss.cell;
    let rounding =
        Vec::from_iter(loss.rounding.map(|kind| Advice::column_type(&name, kind, "round the values")));
    if destination.and_then(|table| table.only_type(&name)) == Some(kind) {
        let text = format!(
            "`{name}` has the type {kind} in the table, which only holds `{text}` in a declared column"
        );
        let message = Message { text, advice: rounding }.with(Advice::keep_text(&name));
        return Err(FileError::advised(file, *line, message));
    }

    column.reading = Reading::Text;
    let text = format!("`{name}` is text because the type {kind} cannot hold `{text}` on line {line}");
    Ok(Some(Message { text, advice: rounding }))
}
