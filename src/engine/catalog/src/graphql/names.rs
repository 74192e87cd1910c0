//! The names of GraphQL's types and fields.

use std::collections::{BTreeMap, BTreeSet};

use photondb_table::ScalarType;

use super::{ExposedTable, Result};
use crate::error::CatalogError;

/// The field with the whole document.
pub const DOCUMENT_FIELD: &str = "_doc";

/// The scalars, each with the type of column that has all of its values. Each also has an input type with the suffix `Filter`.
pub const SCALARS: [(&str, ScalarType); 9] = [
    ("Boolean", ScalarType::Boolean),
    ("Int", ScalarType::Integer),
    ("Float", ScalarType::Double),
    ("String", ScalarType::Text),
    ("BigInt", ScalarType::BigInt),
    ("Decimal", ScalarType::UnconstrainedNumeric),
    ("DateTime", ScalarType::TimestampTz),
    ("Base64", ScalarType::Bytea),
    ("JSON", ScalarType::Json),
];
const SHARED_TYPES: [&str; 6] = ["Query", "Mutation", "Subscription", "ID", "PageInfo", "OrderDirection"];
/// What follows the name of a table's type in those of its other types.
const TYPE_SUFFIXES: [&str; 9] =
    ["", "Connection", "LiveList", "ChangeEvent", "MutationResult", "Where", "OrderBy", "Insert", "Set"];

/// The scalar for a type of column.
pub fn scalar_name(scalar: ScalarType) -> &'static str {
    use ScalarType as S;
    match scalar {
        S::Boolean => "Boolean",
        S::SmallInt | S::Integer => "Int",
        S::Real | S::Double => "Float",
        S::Text | S::VarChar(_) | S::Char(_) | S::Time | S::Interval | S::Uuid => "String",
        S::TsVector | S::TsQuery | S::RegConfig => "String",
        S::BigInt => "BigInt",
        S::Numeric { .. } | S::UnconstrainedNumeric => "Decimal",
        S::Date | S::Timestamp | S::TimestampTz => "DateTime",
        S::Bytea => "Base64",
        S::Json | S::Jsonb | S::File => "JSON",
    }
}

/// The fields that a table adds to `Query`, `Mutation` and `Subscription`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RootField {
    /// `films`
    List,
    /// `filmsByKey`
    ByKey,
    /// `filmsCount`
    Count,
    /// `insertFilms`
    Insert,
    /// `updateFilms`
    Update,
    /// `deleteFilms`
    Delete,
    /// `filmsChanges`
    Changes,
}

impl RootField {
    /// All of them.
    pub const ALL: [Self; 7] =
        [Self::List, Self::ByKey, Self::Count, Self::Insert, Self::Update, Self::Delete, Self::Changes];

    /// Its name for a table.
    pub fn name(self, table: &ExposedTable) -> String {
        let ExposedTable { name, type_name, .. } = table;
        match self {
            Self::List => name.clone(),
            Self::ByKey => format!("{name}ByKey"),
            Self::Count => format!("{name}Count"),
            Self::Insert => format!("insert{type_name}"),
            Self::Update => format!("update{type_name}"),
            Self::Delete => format!("delete{type_name}"),
            Self::Changes => format!("{name}Changes"),
        }
    }
}

/// The nearest name that GraphQL allows.
pub(super) fn legal(text: &str) -> String {
    let mut name = String::new();
    for character in text.chars() {
        if character.is_ascii_alphanumeric() {
            name.push(character);
        } else if !character.is_ascii() {
            name.push_str(&format!("u{:04x}", u32::from(character)));
        } else if name != "_" {
            // Two underscores begin the names of introspection.
            name.push('_');
        }
    }
    if name.chars().next().is_none_or(|first| first.is_ascii_digit()) {
        name.insert(0, '_');
    }
    name
}

/// Turns a legal name such as `order_items` into `OrderItems`.
pub(super) fn capitalized(name: &str) -> String {
    let words = name.split('_').filter_map(|word| word.split_at_checked(1));
    legal(&words.map(|(first, rest)| first.to_ascii_uppercase() + rest).collect::<String>())
}

/// Fails if two types, or two fields of a type, have the same name.
pub(super) fn check(tables: &[ExposedTable]) -> Result<()> {
    let scalars = SCALARS.iter().flat_map(|(name, _)| [(*name).to_owned(), format!("{name}Filter")]);
    let shared = scalars.chain(SHARED_TYPES.map(str::to_owned));
    let mut owners: BTreeMap<_, _> = shared.map(|name| (("type", name), None)).collect();
    for exposed in tables {
        let table = &exposed.table.name;
        let types = TYPE_SUFFIXES.map(|suffix| ("type", format!("{}{suffix}", exposed.type_name)));
        let roots = RootField::ALL.map(|root| ("field", root.name(exposed)));
        for (kind, name) in types.into_iter().chain(roots) {
            if let Some(owner) = owners.insert((kind, name.clone()), Some(table)) {
                let other = owner.map_or("a built-in one".to_owned(), |other| format!("that of `{other}`"));
                return Err(CatalogError::Declarations(format!(
                    "The GraphQL {kind} `{name}` of table `{table}` clashes with {other}. Set another `graphql.name`."
                )));
            }
        }
        let mut taken = BTreeSet::from([DOCUMENT_FIELD]);
        let relations = exposed.relations.iter().map(|relation| &relation.name);
        let mut names = exposed.fields.iter().map(|field| &field.name).chain(relations);
        if let Some(name) = names.find(|name| !taken.insert(name.as_str())) {
            return Err(CatalogError::Declarations(format!(
                "Two GraphQL fields of table `{table}` clash in the name `{name}`. Rename a column or a relation."
            )));
        }
    }
    Ok(())
}
