//! Choosing the columns of a file.

use std::cmp::Reverse;
use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;

use parquet::errors::ParquetError;
use parquet::schema::types::Type;
use photondb_datum::ObjectRef;
use photondb_table::Column;
use serde::{Deserialize, Serialize};

use super::kind::Kind;

/// The columns that follow those of the fields.
const RESERVED: [(&str, Kind); 2] = [("_rest", Kind::Json), ("_packed", Kind::Binary)];
/// An undeclared field gets a column if at least one of so many documents has a value for it.
const DOCUMENTS_PER_VALUE_MAX: usize = 10;
const UNDECLARED_COLUMNS_MAX: usize = 256;
const UNDECLARED_NAME_BYTES_MAX: usize = 255;
/// Further names are not counted. Documents with so many different ones use them as data.
const COUNTED_NAMES_MAX: usize = 65_536;

/// A field that has a column.
#[derive(Serialize, Deserialize)]
pub(crate) struct Field {
    pub(crate) name: String,
    pub(crate) kind: Kind,
    /// Whether every document of the file has it.
    pub(crate) is_always_present: bool,
}

/// The fields of a file in the order of their columns.
#[derive(Serialize, Deserialize)]
#[serde(transparent)]
pub(crate) struct Schema {
    pub(crate) fields: Vec<Field>,
}

#[derive(Default)]
struct Occurrences {
    documents: usize,
    /// The number of values of each kind. Null has none.
    kinds: BTreeMap<Kind, usize>,
}

impl Schema {
    /// The declared columns, followed by the frequent other fields with their most frequent types.
    pub(crate) fn new(documents: &[ObjectRef<'_>], declared: &[Column]) -> Self {
        let occurrences = count(documents, declared);
        let mut frequent: Vec<_> = occurrences
            .iter()
            .filter_map(|(name, found)| {
                let (kind, values) = found.kinds.iter().max_by_key(|(_, values)| **values)?;
                let qualifies = values * DOCUMENTS_PER_VALUE_MAX >= documents.len()
                    && name.len() <= UNDECLARED_NAME_BYTES_MAX;
                qualifies.then_some((Reverse(*values), str::from_utf8(name).ok()?, *kind))
            })
            .collect();
        frequent.sort_unstable();
        frequent.truncate(declared.len() + UNDECLARED_COLUMNS_MAX);
        frequent.sort_unstable_by_key(|(_, name, _)| *name);

        // Many readers ignore the case of names.
        let mut taken: HashSet<_> = RESERVED.iter().map(|(name, _)| (*name).to_owned()).collect();
        let fields = declared
            .iter()
            .map(|column| (column.name.as_str(), Kind::declared(column.column_type)))
            .chain(frequent.into_iter().map(|(_, name, kind)| (name, kind)))
            .filter(|(name, _)| !name.is_empty() && !name.contains('\0') && taken.insert(name.to_lowercase()))
            .map(|(name, kind)| Field {
                name: name.to_owned(),
                kind,
                is_always_present: occurrences[name.as_bytes()].documents == documents.len(),
            });
        Self { fields: fields.collect() }
    }

    pub(crate) fn rest_column(&self) -> usize {
        self.fields.len()
    }

    pub(crate) fn packed_column(&self) -> usize {
        self.fields.len() + 1
    }

    pub(crate) fn column_count(&self) -> usize {
        self.fields.len() + RESERVED.len()
    }

    /// The name and the kind of each column.
    pub(crate) fn columns(&self) -> impl Iterator<Item = (&str, Kind)> {
        self.fields.iter().map(|field| (field.name.as_str(), field.kind)).chain(RESERVED)
    }

    pub(crate) fn parquet_type(&self) -> Result<Type, ParquetError> {
        let columns = self.columns().map(|(name, kind)| kind.parquet_type(name).map(Arc::new));
        Type::group_type_builder("document").with_fields(columns.collect::<Result<_, _>>()?).build()
    }
}

fn count<'a>(documents: &[ObjectRef<'a>], declared: &'a [Column]) -> HashMap<&'a [u8], Occurrences> {
    let mut occurrences: HashMap<_, _> =
        declared.iter().map(|column| (column.name.as_bytes(), Occurrences::default())).collect();
    for (name, value) in documents.iter().flat_map(|document| document.iter()) {
        if occurrences.len() < COUNTED_NAMES_MAX || occurrences.contains_key(name) {
            let found = occurrences.entry(name).or_default();
            found.documents += 1;
            if let Some(kind) = Kind::inferred(value) {
                *found.kinds.entry(kind).or_default() += 1;
            }
        }
    }
    occurrences
}
