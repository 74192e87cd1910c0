//! The fields that the documents of a table have beyond its declared columns.

use std::collections::{BTreeMap, BTreeSet};

use photondb_archive::TableDescription;
use photondb_client::Term;
use photondb_files::DeclaredColumns;
use photondb_reql::TermType;

use crate::command_error::CommandError;
use crate::session::Session;

/// Types as `typeOf` names them.
pub const STRING: &str = "STRING";
pub const NULL: &str = "NULL";
pub const NUMBER: &str = "NUMBER";
pub const BOOL: &str = "BOOL";
pub const TIME: &str = "PTYPE<TIME>";
/// Stands for whole numbers within ±2^53.
pub const INTEGER: &str = "INTEGER";
const EXACT_INTEGER_MAX: f64 = (1_u64 << 53) as f64;

/// The fields, each with the types of its values.
#[derive(Default)]
pub struct Fields(BTreeMap<String, BTreeSet<String>>);

impl Fields {
    /// Reads the whole table.
    pub fn read(
        session: &mut Session,
        table: &TableDescription,
        declared: &DeclaredColumns,
    ) -> Result<Self, CommandError> {
        let mut documents = Term::db(&table.database).table_of(&table.table);
        if !declared.is_empty() {
            let names: Vec<Term> = declared.iter().map(|column| Term::from(column.name.as_str())).collect();
            documents = documents.without(Term::array(&names));
        }
        let fields = Term::function(|row| {
            let kind = |name: Term| Term::array(&[name.clone(), type_of(&row.bracket(name))]);
            Term::call(TermType::Keys, std::slice::from_ref(&row), &[]).map(Term::function(kind))
        });
        let pairs = session.run(&documents.concat_map(fields).distinct())?;
        let mut fields = Self::default();
        for pair in pairs.as_array().into_iter().flatten() {
            let part = |position| pair.as_array()?.get(position)?.as_str().map(str::to_owned);
            if let (Some(name), Some(kind)) = (part(0), part(1)) {
                fields.0.entry(name).or_default().insert(kind);
            }
        }
        Ok(fields)
    }

    /// Their names, in order.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.0.keys().map(String::as_str)
    }

    /// The types of a field except null, in order.
    pub fn types(&self, name: &str) -> Vec<&str> {
        self.0.get(name).into_iter().flatten().map(String::as_str).filter(|kind| *kind != NULL).collect()
    }

    /// Whether a field is null in some document.
    #[cfg(feature = "sql")]
    pub fn has_nulls(&self, name: &str) -> bool {
        self.0.get(name).is_some_and(|kinds| kinds.contains(NULL))
    }

    /// The fields whose types, apart from null, satisfy a condition.
    pub fn with_types(&self, is_wanted: impl Fn(&[&str]) -> bool) -> Vec<String> {
        self.names().filter(|name| is_wanted(&self.types(name))).map(str::to_owned).collect()
    }
}

fn type_of(value: &Term) -> Term {
    let call = |term, arguments: &[Term]| Term::call(term, arguments, &[]);
    let is_integer = [
        value.type_of().eq(NUMBER),
        value.eq(call(TermType::Floor, std::slice::from_ref(value))),
        call(TermType::Le, &[(-EXACT_INTEGER_MAX).into(), value.clone(), EXACT_INTEGER_MAX.into()]),
    ];
    call(TermType::Branch, &[call(TermType::And, &is_integer), INTEGER.into(), value.type_of()])
}
