//! Writes a table as a Parquet file.

use std::fs::File;

use photondb_client::Term;
use photondb_datum::Datum;
use photondb_files::DeclaredColumn;
use photondb_parquet::{DECIMAL_DIGITS_MAX, FileColumn, ParquetWriter};
use photondb_table::{ColumnType, ScalarType};

use super::FileWriter;
use super::fields::{BOOL, INTEGER, NUMBER, STRING, TIME};
use super::losses::Losses;
use super::table_file::TableFile;
use crate::command_error::CommandError;
use crate::session::Session;

/// The highest precision that all programs read as a decimal.
const USUAL_DIGITS_MAX: u32 = 38;
const BINARY: &str = "PTYPE<BINARY>";

/// Chooses the types of the columns. Those of plain `numeric` columns follow from their values.
pub fn columns(session: &mut Session, file: &TableFile<'_>) -> Result<Vec<FileColumn>, CommandError> {
    let mut columns = Vec::with_capacity(file.columns.len());
    for name in &file.columns {
        let Some(column) = file.declared.get(name) else {
            let column_type = ColumnType { scalar: common_type(&file.fields.types(name)), is_array: false };
            let column = DeclaredColumn::new(name, column_type);
            columns.push(FileColumn { column, digits: None, is_sparse: !file.fields.has_nulls(name) });
            continue;
        };
        let digits = match column.column_type.scalar {
            ScalarType::Numeric { precision, scale } if precision <= DECIMAL_DIGITS_MAX => {
                Some((precision, scale))
            }
            _ if column.has_decimals() => needed_digits(session, file, name)?,
            _ => None,
        };
        columns.push(FileColumn { column: column.clone(), digits, is_sparse: false });
    }
    Ok(columns)
}

fn common_type(types: &[&str]) -> ScalarType {
    match types {
        [] | [STRING] => ScalarType::Text,
        [INTEGER] => ScalarType::BigInt,
        [NUMBER] | [INTEGER, NUMBER] => ScalarType::Double,
        [BOOL] => ScalarType::Boolean,
        [TIME] => ScalarType::TimestampTz,
        [BINARY] => ScalarType::Bytea,
        _ => ScalarType::Json,
    }
}

/// The precision and the scale that all decimals of a column fit, if Parquet has them.
fn needed_digits(
    session: &mut Session,
    file: &TableFile<'_>,
    name: &str,
) -> Result<Option<(u32, u32)>, CommandError> {
    let values = Term::db(&file.table.database).table_of(&file.table.table).field(name);
    let mut whole_digits = 0;
    let mut scale = 0;
    for value in session.rows(&values.start())? {
        let decimals = match value? {
            Datum::Array(items) => items.to_vec(),
            value => vec![value],
        };
        for text in decimals.iter().filter_map(Datum::as_str) {
            let (whole, fraction) = text.split_once('.').unwrap_or((text, ""));
            whole_digits = whole_digits.max(whole.trim_start_matches(['-', '0']).len() as u32);
            scale = scale.max(fraction.trim_end_matches('0').len() as u32);
        }
    }
    let precision =
        [USUAL_DIGITS_MAX, DECIMAL_DIGITS_MAX].into_iter().find(|most| whole_digits + scale <= *most);
    Ok(precision.map(|precision| (precision, scale)))
}

/// Writes the rows of a table.
pub struct ParquetFile<'a> {
    writer: ParquetWriter<&'a mut File>,
    file: &'a TableFile<'a>,
    losses: Losses,
}

impl<'a> ParquetFile<'a> {
    /// Begins the file.
    pub fn new(out: &'a mut File, file: &'a TableFile<'a>) -> Result<Self, CommandError> {
        let writer = ParquetWriter::new(out, file.parquet_columns.clone()).map_err(CommandError::Refused)?;
        Ok(Self { writer, file, losses: Losses::default() })
    }
}

impl FileWriter for ParquetFile<'_> {
    fn push(&mut self, document: Datum) -> Result<(), CommandError> {
        for FileColumn { column, digits, is_sparse } in &self.file.parquet_columns {
            match document.get(&column.name) {
                None if !is_sparse && self.file.declared.get(&column.name).is_none() => {
                    self.losses
                        .add(&column.name, "missing values are written as null, which other rows have");
                }
                None | Some(Datum::Null) => {}
                Some(_) if column.has_decimals() && digits.is_none() => {
                    self.losses.add(
                        &column.name,
                        "numbers are written as text, because Parquet's decimals are too short",
                    );
                }
                Some(value) if column.has_timestamps() => self.losses.add_zone(&column.name, &value),
                Some(_) => {}
            }
        }
        self.writer.push(&document).map_err(CommandError::Refused)
    }

    fn finish(mut self: Box<Self>) -> Result<Losses, CommandError> {
        for (column, count) in self.writer.omitted_scales().filter(|(_, count)| *count > 0) {
            self.losses.add_many(column, "trailing zeros are left out, because the footer is full", count);
        }
        self.writer.finish().map_err(CommandError::Refused)?;
        Ok(self.losses)
    }
}
