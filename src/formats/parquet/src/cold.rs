//! Rebuilds documents from the files of the cold tier and of `EXPORT USER`, as `docs/format.md` specifies.
//! The tier's own reader relies on a checksum from the catalog, so it cannot take files from users.

use std::collections::{BTreeMap, HashSet};

use photondb_datum::json::{self, ParseLimits};
use photondb_datum::{Datum, Text, packed};

use crate::footer::Footer;
use crate::values::{object, parse_exact_json};

const MANIFEST_KEY: &str = "photondb.1";
const REST: &str = "_rest";
const PACKED: &str = "_packed";

/// How the columns of a file make up its documents.
pub struct ColdLayout {
    /// In other columns, null is a missing field.
    always_present: HashSet<Text>,
}

impl ColdLayout {
    /// The columns that are not fields.
    pub const RESERVED: [&str; 2] = [REST, PACKED];

    /// `None` for a file of another program.
    pub fn from_footer(footer: &Footer) -> Option<Self> {
        let mut fields = footer.annotations(MANIFEST_KEY, "fields")?;
        fields.retain(|field| field.get("is_always_present") == Some(Datum::Bool(true)));
        let names = fields.iter().filter_map(|field| field.get("name")?.as_text().cloned());
        Some(Self { always_present: names.collect() })
    }

    /// The document for the cells of a row. Returns a message if they are invalid.
    pub fn document(&self, cells: Vec<(Text, Datum)>) -> Result<Datum, String> {
        let mut fields = BTreeMap::new();
        for (name, value) in cells {
            match (name.as_str(), value) {
                (_, Datum::Null) if !self.always_present.contains(&name) => {}
                (REST, Datum::Object(rest)) => fields.extend(rest.iter()),
                (PACKED, value) => {
                    return unpack(value).ok_or_else(|| format!("`{PACKED}` is not a valid document"));
                }
                (_, value) => {
                    fields.entry(name).or_insert(value);
                }
            }
        }
        object(fields.into_iter().collect())
    }
}

/// Packed bytes are not validated when they are decoded, so the document passes through JSON.
fn unpack(cell: Datum) -> Option<Datum> {
    let Datum::Binary(bytes) = cell else { return None };
    let length = bytes.len();
    let document =
        packed::decode(bytes).ok().filter(|value| value.depth() <= ParseLimits::default().depth_max)?;
    remaining_bytes(&document, length)?;
    parse_exact_json(&json::to_string(&document).ok()?).ok().filter(|value| value.as_object().is_some())
}

/// Subtracts the minimum size of a value. This fails early if damaged offsets make its parts overlap.
fn remaining_bytes(value: &Datum, bytes: usize) -> Option<usize> {
    let bytes = bytes.checked_sub(1)?;
    match value {
        Datum::String(text) => bytes.checked_sub(text.len()),
        Datum::Binary(data) => bytes.checked_sub(data.len()),
        Datum::Array(items) => items.iter().try_fold(bytes, |bytes, item| remaining_bytes(&item, bytes)),
        Datum::Object(fields) => fields
            .iter()
            .try_fold(bytes, |bytes, (name, field)| remaining_bytes(&field, bytes.checked_sub(name.len())?)),
        _ => Some(bytes),
    }
}
