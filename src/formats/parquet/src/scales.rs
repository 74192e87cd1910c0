//! The scales with which the values of a plain `numeric` column were written.
//!
//! All decimals in a column of Parquet have one scale. So the footer of an export lists those of the values, as one character
//! each, in their order. The last character also stands for all further values.

use parquet::file::metadata::KeyValue;
use photondb_datum::{Datum, Text, json};
use photondb_sql_value::{Kind, Numeric, Value, stored};

use crate::footer::Footer;

/// The key of the metadata, and its list. Each entry has the name of a column, the number of rows, and the characters.
const SCALES_KEY: &str = "photondb.scales";
const COLUMNS: &str = "columns";
/// The character for the scale 0.
const FIRST_CHARACTER: u32 = '0' as u32;
/// Maximum length of a list. Each reader of the file has to load it.
const LIST_BYTES_MAX: usize = 4 << 20;
/// Maximum scale of `numeric`.
const SCALE_MAX: u32 = 16_383;

/// Collects the scales of a column.
#[derive(Default)]
pub(crate) struct ScaleWriter {
    listed: String,
    /// The scale of the latest values, and how many of these are not listed yet.
    scale: u32,
    repeats: usize,
    /// Number of values whose zeros the list had no room for.
    pub(crate) omitted: u64,
}

impl ScaleWriter {
    pub(crate) fn push(&mut self, number: &Numeric) {
        // A reader only adds zeros, so a smaller scale also suits a value that has none.
        let has_zeros = number.trim_scale().scale() < number.scale();
        if self.scale == number.scale() || !has_zeros && self.scale < number.scale() {
            self.repeats += 1;
            return;
        }

        // A full list ends with the scale 0, which changes no value.
        let is_full = self.listed.len() + self.repeats >= LIST_BYTES_MAX;
        self.omitted += u64::from(is_full && has_zeros);
        if is_full && self.scale == 0 {
            self.repeats += 1;
            return;
        }
        let kept = self.repeats.min(LIST_BYTES_MAX);
        self.omitted += (self.repeats - kept) as u64;
        self.listed.extend(std::iter::repeat_n(character(self.scale), kept));
        self.scale = if has_zeros && !is_full { number.scale() } else { 0 };
        self.repeats = 1;
    }

    /// The entry of the footer for some columns. `None` if no value has trailing zeros.
    pub(crate) fn metadata<'a>(
        columns: impl Iterator<Item = (&'a Text, &'a Self)>,
        rows: u64,
    ) -> Option<KeyValue> {
        let mut entries = Vec::new();
        for (name, scales) in columns.filter(|(_, scales)| scales.scale > 0 || !scales.listed.is_empty()) {
            let listed = format!("{}{}", scales.listed, character(scales.scale));
            entries.push(Datum::array([name.clone().into(), Datum::Number(rows as f64), listed.into()]));
        }
        if entries.is_empty() {
            return None;
        }
        let text = json::to_string(&Datum::object([(COLUMNS, Datum::array(entries))])).ok();
        Some(KeyValue::new(SCALES_KEY.to_owned(), text))
    }
}

fn character(scale: u32) -> char {
    char::from_u32(FIRST_CHARACTER + scale).unwrap_or('0')
}

/// Gives the decimals of a column their scales, as they are read.
pub(crate) struct ScaleReader {
    listed: std::vec::IntoIter<char>,
    scale: u32,
}

impl ScaleReader {
    /// For the file of another program, whose values have the scale of their column.
    pub(crate) fn uniform(scale: u32) -> Self {
        Self { listed: Vec::new().into_iter(), scale }
    }

    /// For a column of an export. Its list does not count if another program has removed rows, and kept the footer.
    pub(crate) fn exported(footer: &Footer, column: &str) -> Self {
        let rows = footer.metadata.metadata().file_metadata().num_rows();
        let characters = |entry: Datum| -> Option<Vec<char>> {
            let [Datum::String(name), Datum::Number(count), Datum::String(listed)] =
                &entry.as_array()?.to_vec()[..]
            else {
                return None;
            };
            (name.as_str() == column && *count == rows as f64).then(|| listed.chars().collect())
        };
        let listed = footer.annotations(SCALES_KEY, COLUMNS).into_iter().flatten().find_map(characters);
        Self { listed: listed.unwrap_or_default().into_iter(), scale: 0 }
    }

    /// The next decimal, or list of them, as it was written.
    pub(crate) fn written(&mut self, value: Datum) -> Datum {
        let text = match &value {
            Datum::Array(items) => {
                return items.iter().map(|item| self.written(item)).collect::<Vec<_>>().into();
            }
            Datum::Number(number) => number.to_string(),
            Datum::String(text) => text.to_string(),
            _ => return value,
        };
        if let Some(next) = self.listed.next() {
            self.scale = u32::from(next).saturating_sub(FIRST_CHARACTER);
        }

        let written = Numeric::parse(&text).and_then(|number| {
            let number = number.trim_scale();
            let scale = number.scale().max(self.scale.min(SCALE_MAX));
            stored::to_written(&Value::from(number.round(scale as i32)), Kind::Numeric.into())
        });
        written.unwrap_or(value)
    }
}
