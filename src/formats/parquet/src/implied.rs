//! Columns that a file does not store: the keys of its partition, and a regular index of pandas.

use std::path::Path;

use percent_encoding::percent_decode_str;
use photondb_datum::{Datum, Text};
use photondb_files::{Message, ReadOptions, exact_number, partition_keys, text_partition_keys};

use crate::footer::Footer;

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
    pub fn find_all(path: &str, footer: &Footer, options: &ReadOptions) -> Vec<Self> {
        let indexes = footer.annotations("pandas", "index_columns").unwrap_or_default();
        let text_keys = &text_partition_keys(&[path]) | &options.text_partition_keys;
        let partitions = partition_keys(Path::new(path))
            .map(|(name, text)| Self::from_partition(name, text, text_keys.contains(name)));
        indexes.iter().filter_map(Self::from_range_index).chain(partitions).collect()
    }

    /// An index without a name only numbers the rows, and is left out.
    fn from_range_index(index: &Datum) -> Option<Self> {
        let start = index.get("start")?.as_number()?;
        let step = index.get("step")?.as_number()?;
        Some(Self { name: index.get("name")?.as_text()?.clone(), values: Values::Range { start, step } })
    }

    fn from_partition(name: &str, text: Option<&str>, is_text: bool) -> Self {
        let decode = |text| percent_decode_str(text).decode_utf8_lossy().into_owned();
        let value = text
            .and_then(|text| if is_text { Some(Datum::string(decode(text))) } else { exact_number(text) });
        Self { name: decode(name).into(), values: Values::Partition(value.unwrap_or(Datum::Null)) }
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
