//! Recognises statements that delete a whole table, so that the shell can ask first.

use photondb_datum::Datum;
use photondb_reql::{Ast, TermId, TermType};

use crate::shell::sql::syntax::outer_words;

const EMPTY_TABLE: &str = "delete all documents of a table";
const DROP_TABLE: &str = "drop a table with all its documents";
const DROP_DATABASE: &str = "drop a database with all its tables";

/// What a query of ReQL would delete, if it is a whole table or more.
pub fn in_query(ast: &Ast) -> Option<&'static str> {
    ast.terms().find_map(|(id, term)| match (term, ast.args(id)) {
        (TermType::DbDrop, _) => Some(DROP_DATABASE),
        (TermType::TableDrop, _) => Some(DROP_TABLE),
        (TermType::Delete, [selection]) => is_whole_table(ast, *selection).then_some(EMPTY_TABLE),
        (TermType::Replace, [selection, value]) if ast.constant(*value) == Some(&Datum::Null) => {
            is_whole_table(ast, *selection).then_some(EMPTY_TABLE)
        }
        _ => None,
    })
}

fn is_whole_table(ast: &Ast, selection: TermId) -> bool {
    match (ast.term_type(selection), ast.args(selection)) {
        (TermType::Table, _) => true,
        (TermType::OrderBy, [source, ..]) => is_whole_table(ast, *source),
        (TermType::Filter, [source, condition]) => {
            matches_all(ast, *condition) && is_whole_table(ast, *source)
        }
        _ => false,
    }
}

/// Whether a filter is `{}` or another true constant, such as an id that was meant for `get`.
fn matches_all(ast: &Ast, condition: TermId) -> bool {
    match ast.constant(condition) {
        Some(Datum::Object(pattern)) => pattern.is_empty(),
        Some(value) => value.is_truthy(),
        None => ast.term_type(condition) == TermType::MakeObj && ast.optargs(condition).is_empty(),
    }
}

/// What statements of SQL would delete, if it is a whole table or more.
pub fn in_sql(text: &str) -> Option<&'static str> {
    let words = outer_words(text);
    let words: Vec<&str> = words.iter().map(String::as_str).collect();
    words.split(|word| *word == ";").find_map(|statement| match statement {
        ["drop", "database" | "schema" | "namespace", ..] => Some(DROP_DATABASE),
        ["drop", "table", ..] | ["drop", _, "table", ..] => Some(DROP_TABLE),
        ["truncate", ..] => Some(EMPTY_TABLE),
        ["delete" | "with", ..] if statement.contains(&"delete") && !statement.contains(&"where") => {
            Some(EMPTY_TABLE)
        }
        _ => None,
    })
}

#[cfg(test)]
mod tests {
    use photondb_reql::text::TextQuery;

    use super::*;

    #[test]
    fn only_deletions_without_a_condition_are_found() {
        for (text, expected) in [
            ("r.table('t').delete()", Some(EMPTY_TABLE)),
            ("const t = r.table('t'); t.filter({}).delete()('deleted')", Some(EMPTY_TABLE)),
            ("r.table('t').filter('ann').replace(null)", Some(EMPTY_TABLE)),
            ("r.db('d').tableDrop('t')", Some(DROP_TABLE)),
            ("r.table('t').filter({a: 1}).delete()", None),
            ("r.table('t').get(1).delete()", None),
        ] {
            assert_eq!(in_query(&TextQuery::parse(text).expect("valid").ast), expected, "{text}");
        }
        for (text, expected) in [
            ("select 1 where true; DELETE FROM t -- where\n;", Some(EMPTY_TABLE)),
            ("with a as (select 1 where true) delete from t", Some(EMPTY_TABLE)),
            ("DROP USER TABLE t", Some(DROP_TABLE)),
            ("delete from t where a = '; truncate t'", None),
        ] {
            assert_eq!(in_sql(text), expected, "{text}");
        }
    }
}
