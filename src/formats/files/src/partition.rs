//! The keys in a path such as `sales/year=2024/part.parquet`.

use std::collections::{BTreeSet, HashMap};
use std::path::Path;

use crate::exact::exact_number;

/// The names of the partition for null: that of Hive and Spark, and that of DuckDB.
const NULL_PARTITIONS: [&str; 2] = ["__HIVE_DEFAULT_PARTITION__", "NULL"];
/// Months, days and hours have this many digits with a leading zero. Longer numbers with one are codes.
const PADDED_DIGITS_MAX: usize = 2;

/// The names and values in the folders of a file, as they are written, innermost first. `None` is null.
pub fn partition_keys(path: &Path) -> impl Iterator<Item = (&str, Option<&str>)> {
    let keys = path.iter().rev().skip(1).map_while(|folder| folder.to_str()?.split_once('='));
    keys.map(|(name, text)| (name, Some(text).filter(|text| !NULL_PARTITIONS.contains(text))))
}

/// The names of the keys that are strings, because a value is no integer, or two would be the same number.
pub fn text_partition_keys(paths: &[impl AsRef<Path>]) -> BTreeSet<String> {
    let mut names = BTreeSet::new();
    let mut spellings = HashMap::new();
    for (name, text) in paths.iter().flat_map(|path| partition_keys(path.as_ref())) {
        let Some(text) = text else { continue };
        if integer(text).is_none_or(|number| *spellings.entry((name, number)).or_insert(text) != text) {
            names.insert(name.to_owned());
        }
    }
    names
}

fn integer(text: &str) -> Option<i64> {
    exact_number(text)?;
    text.parse().ok().filter(|number: &i64| text.len() <= PADDED_DIGITS_MAX || number.to_string() == text)
}
