//! Columns that a file does not store: the keys of its partition, and a regular index of pandas.

use std::path::Path;

use percent_encoding::percent_decode_str;
use photondb_datum::{Datum, Text};
use photondb_files::{Message, exact_number};

use crate::footer::Footer;

/// The names of the partition for null: that of Hive and Spark, and that of DuckDB.
const NULL_PARTITIONS: [&str; 2] = ["__HIVE_DEFAULT_PARTITION__", "NULL"];
/// Months, days and hours have this many digits with a leading zero. Longer numbers with one are codes.
const PADDED_DIGITS_MAX: usize = 2;

/// A column whose values follow from the position of the row.
pub struct ImpliedColumn {
    pub name: Text,
    values: Values,
}

enum Values {
    Partition(Datum),
    Range { start: f64, step: f64 },
}

impl ImpliedColumn {
    /// The implied columns of the file at a path.
    pub fn find_all(path: &str, footer: &Footer) -> Vec<Self> {
        let indexes = footer.annotations("pandas", "index_columns").unwrap_or_default();
        let partitions =
            Path::new(path).iter().rev().skip(1).map_while(|folder| Self::from_folder(folder.to_str()?));
        indexes.iter().filter_map(Self::from_range_index).chain(partitions).collect()
    }

    /// An index without a name only numbers the rows, and is left out.
    fn from_range_index(index: &Datum) -> Option<Self> {
        let start = index.get("start")?.as_number()?;
        let step = index.get("step")?.as_number()?;
        Some(Self { name: index.get("name")?.as_text()?.clone(), values: Values::Range { start, step } })
    }

    /// Parses a name such as `year=2024`.
    fn from_folder(folder: &str) -> Option<Self> {
        let decode = |text| percent_decode_str(text).decode_utf8_lossy().into_owned();
        let (name, text) = folder.split_once('=')?;
        let is_integer = text
            .parse::<i64>()
            .is_ok_and(|number| text.len() <= PADDED_DIGITS_MAX || number.to_string() == text);
        let value = match exact_number(text) {
            Some(number) if is_integer => number,
            _ if NULL_PARTITIONS.contains(&text) => Datum::Null,
            _ => Datum::string(decode(text)),
        };
        Some(Self { name: decode(name).into(), values: Values::Partition(value) })
    }

    /// The value in a row, which counts from 0.
    pub fn value(&self, row: u64) -> Datum {
        match &self.values {
            Values::Partition(value) => value.clone(),
            Values::Range { start, step } => Datum::number(start + step * row as f64).unwrap_or(Datum::Null),
        }
    }

    /// The name of the type of the values.
    pub fn type_name(&self) -> &'static str {
        if self.value(0).as_number().is_some() { "number" } else { "string" }
    }

    /// The note for a value that is not in the file.
    pub fn note(&self) -> Option<Message> {
        let Values::Partition(value) = &self.values else { return None };
        Some(Message::new(format!("`{}` is {}, from the name of the folder", self.name, value.print())))
    }
}
