//! The queries for the documents of a table, in a dump or an export.

use photondb_archive::TableDescription;
use photondb_client::Term;
use photondb_datum::Datum;
use photondb_reql::TermType;

/// Returns the term for a table.
pub fn table_term(table: &TableDescription, read_outdated: bool) -> Term {
    let term = Term::db(&table.database).table_of(&table.table);
    if read_outdated { term.option("read_mode", "outdated") } else { term }
}

/// Puts the documents of a [`table_term`] in the order of their stored keys.
pub fn in_order(table: &TableDescription, mut documents: Term) -> Term {
    if !has_long_key(table) {
        let order = [("index", table.primary_key.as_str().into())];
        documents = Term::call(TermType::OrderBy, &[documents], &order);
    }
    match table.field("leftovers") {
        Some(fields) => Term::call(TermType::Without, &[documents, fields.into()], &[]),
        None => documents,
    }
}

/// Whether keys may have numbers in strings, which `orderBy` would have to sort in memory.
fn has_long_key(table: &TableDescription) -> bool {
    let (columns, key_columns) = (table.field("columns"), table.field("key_columns"));
    let is_key = |name: &str| {
        let mut parts = key_columns.as_ref().and_then(Datum::as_array).into_iter().flatten();
        name == table.primary_key || parts.any(|part| part.as_str() == Some(name))
    };
    columns.as_ref().and_then(Datum::as_array).into_iter().flatten().any(|column| {
        let text =
            |field| column.get(field).and_then(|value| value.as_str().map(str::to_owned)).unwrap_or_default();
        is_key(&text("name")) && ["numeric", "bigint"].iter().any(|long| text("type").starts_with(long))
    })
}
