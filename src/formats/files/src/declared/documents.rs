//! Fitting the documents of any format to the declared columns.

use std::collections::BTreeMap;

use photondb_datum::pseudo::{TIME_ZONE_UTC, epoch_microseconds, epoch_time, time};
use photondb_datum::{Datum, ObjectBuilder, Text};
use photondb_sql_value::{FixedEnvironment, Kind, Value, to_text};

use super::{DeclaredColumn, DeclaredColumns};
use crate::message::{Message, Occurrences, excerpt, limited};

/// Maximum number of names that are remembered for a note, or shown in it.
const NAMES_MAX: usize = 20;

/// Converts documents, and remembers what users may not expect.
pub(crate) struct Conversion {
    columns: DeclaredColumns,
    /// The fields that have the name of a column in another spelling.
    renamed: BTreeMap<Text, Text>,
    rounded: Occurrences,
}

impl Conversion {
    pub fn new(columns: DeclaredColumns) -> Self {
        Self { columns, renamed: BTreeMap::new(), rounded: Occurrences::default() }
    }

    /// Converts the document on a line. Returns a message if a value does not fit its column.
    pub fn document(&mut self, document: Datum, line: u64) -> Result<Datum, String> {
        let Some(object) = document.as_object().filter(|object| !object.is_pseudo()) else {
            return Ok(document);
        };
        let mut fields = ObjectBuilder::with_capacity(object.len());
        for (name, value) in object.iter() {
            let Some(column) = self.columns.for_field(&name, |other| object.contains_key(other)) else {
                fields.insert(name, value);
                continue;
            };
            let mut value = column.convert(&value).map_err(|text| format!("`{name}`: {text}"))?;
            if column.has_timestamps() {
                value = if column.is_enforced {
                    column.for_sending(&value)
                } else {
                    with_fine_times(&value, &mut |microseconds| {
                        self.rounded.add(line, || name.to_string());
                        rounded_time(microseconds)
                    })
                };
            }
            if fields.insert(column.name.clone(), value).is_some() {
                return Err(format!("two fields belong to the column `{}`", column.name));
            }
            if name != column.name && self.renamed.len() < NAMES_MAX {
                self.renamed.insert(name, column.name.clone());
            }
        }
        // The server forms the key from the stored values, from which the one in the file may differ.
        if let Some(key) = self.columns.formed_key()
            && self.columns.key_columns.iter().all(|name| fields.get(name).is_some())
        {
            fields.remove(key);
        }
        Ok(Datum::Object(fields.build()))
    }

    /// Messages about the documents so far, and about the columns of their file.
    pub fn notes(&self, file_columns: &[&str]) -> Vec<Message> {
        let renamed = self.renamed.iter().map(|(name, column)| format!("`{name}` as `{column}`"));
        let renamed = joined(renamed)
            .map(|names| format!("names are matched without their case and separators: {names}"));
        let receiver = |name: &str| self.columns.for_field(name, |other| file_columns.contains(&other));
        let is_free = |name: &&&str| receiver(name).is_none();
        let filled: Vec<&DeclaredColumn> = file_columns.iter().copied().filter_map(receiver).collect();
        let unfilled = self.columns.iter().filter(|column| column.is_enforced && !filled.contains(column));
        let free = joined(file_columns.iter().filter(is_free).map(|name| format!("`{}`", excerpt(name))));
        let unmatched = free.and_then(|free| {
            let unfilled = joined(unfilled.map(|column| format!("`{}`", column.name)))?;
            Some(format!("the table does not declare {free}, and the file has nothing for its {unfilled}"))
        });
        let rounded = self.rounded.note(
            "times with microseconds in fields that the table does not declare",
            "these are rounded to milliseconds",
        );
        limited(renamed.into_iter().chain(unmatched).map(Message::new).chain(rounded))
    }
}

fn joined(names: impl Iterator<Item = String>) -> Option<String> {
    Some(names.take(NAMES_MAX).collect::<Vec<_>>().join(", ")).filter(|names| !names.is_empty())
}

impl DeclaredColumn {
    /// A value of a timestamp column in a form that survives the way to the server. ReQL rounds its own times
    /// to milliseconds, so finer ones become strings, which the column converts back.
    pub(crate) fn for_sending(&self, value: &Datum) -> Datum {
        with_fine_times(value, &mut |microseconds| {
            let text = to_text(
                &Value::Timestamp(microseconds),
                Kind::Timestamp.into(),
                &FixedEnvironment::default(),
            );
            Datum::string(text.unwrap_or_default().replacen(' ', "T", 1) + "Z")
        })
    }
}

/// Replaces a time that has digits below a millisecond, or such times in an array.
fn with_fine_times(value: &Datum, replace: &mut impl FnMut(i64) -> Datum) -> Datum {
    match value {
        Datum::Array(items) => {
            Datum::array(items.iter().map(|item| with_fine_times(&item, replace)).collect::<Vec<_>>())
        }
        Datum::Object(time) if value.is_time() => match epoch_microseconds(epoch_time(time)) {
            Some(microseconds) if microseconds % 1000 != 0 => replace(microseconds),
            _ => value.clone(),
        },
        _ => value.clone(),
    }
}

/// The nearest time of ReQL within the same second, so that the end of a day or a year stays in it.
pub fn rounded_time(microseconds: i64) -> Datum {
    let milliseconds = ((microseconds.rem_euclid(1_000_000) + 500) / 1000).min(999);
    time(microseconds.div_euclid(1_000_000) as f64 + milliseconds as f64 / 1000.0, TIME_ZONE_UTC)
}
