//! Completes the keywords, tables and columns of SQL.

use super::syntax::{SqlScanner, is_in_word};

const KEYWORDS: &str = "ADD ALL ALTER ANALYZE AND AS ASC BEGIN BETWEEN BIGINT BOOLEAN BY CASCADE CASE CAST CHECK \
    COALESCE COLUMN COMMIT CONFLICT CONSTRAINT COUNT CREATE CROSS DATE DEFAULT DELETE DESC DISTINCT DROP ELSE END \
    EXCEPT EXISTS EXPLAIN FALSE FILTER FOREIGN FROM FULL GROUP HAVING ILIKE IN INDEX INNER INSERT INTEGER INTERSECT \
    INTERVAL INTO IS JOIN JSONB KEY LEFT LIKE LIMIT MATERIALIZED NOT NOTHING NULL NUMERIC OFFSET ON OR ORDER OVER \
    PARTITION PRIMARY RECURSIVE REFERENCES RENAME RETURNING RIGHT ROLLBACK SAVEPOINT SCHEMA SELECT SERIAL SET SHOW \
    TABLE TEXT THEN TIMESTAMPTZ TRUE TRUNCATE UNION UNIQUE UPDATE USING UUID VALUES VARCHAR VIEW WHEN WHERE WITH";
/// The keywords that a table follows.
const BEFORE_TABLES: [&str; 8] =
    ["from", "join", "into", "update", "table", "truncate", "references", "view"];

/// The length of the word before the cursor, and what may replace it. `query` returns the first column of a query.
pub fn complete(
    text: &str,
    cursor: usize,
    mut query: impl FnMut(String) -> Vec<String>,
) -> (usize, Vec<String>) {
    let before = text[..cursor].trim_end_matches(is_in_word);
    let begun = &text[before.len()..cursor];
    if SqlScanner::after(before).is_in_quotes() {
        return (0, Vec::new());
    }
    let start = before.trim_end_matches(is_in_name);
    let qualifier = before[start.len()..].strip_suffix('.');
    let mut names = if words(start).last().is_some_and(precedes_table) {
        query(tables_query(qualifier))
    } else {
        let is_meant = |name: &str| qualifier.is_none_or(|qualifier| qualifier.eq_ignore_ascii_case(name));
        let tables = tables(text)
            .into_iter()
            .filter(|(table, alias)| is_meant(alias) || table.rsplit('.').next().is_some_and(is_meant));
        let keywords = KEYWORDS.split(' ').filter(|_| qualifier.is_none() && !begun.is_empty());
        let spell = if begun.starts_with(char::is_lowercase) { str::to_lowercase } else { str::to_uppercase };
        tables.flat_map(|(table, _)| query(columns_query(table))).chain(keywords.map(spell)).collect()
    };
    names.retain(|name| name.trim_start_matches('"').to_lowercase().starts_with(&begun.to_lowercase()));
    names.sort();
    names.dedup();
    (begun.len(), names)
}

/// Apostrophes and backslashes are not among these, so names need no escaping in a string.
fn is_in_name(character: char) -> bool {
    is_in_word(character) || matches!(character, '.' | '"' | '-')
}

fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|character| !is_in_name(character))
        .filter(|word| !word.is_empty() && !word.eq_ignore_ascii_case("as"))
}

fn precedes_table(word: &str) -> bool {
    BEFORE_TABLES.iter().any(|keyword| keyword.eq_ignore_ascii_case(word))
}

/// The tables of a statement, each with the following word, which may be its alias.
fn tables(text: &str) -> Vec<(&str, &str)> {
    let words: Vec<&str> = words(text).chain([""]).collect();
    words.windows(3).filter(|words| precedes_table(words[0])).map(|words| (words[1], words[2])).collect()
}

fn tables_query(schema: Option<&str>) -> String {
    let schemas = " UNION ALL SELECT quote_ident(nspname) || '.' FROM pg_namespace WHERE oid >= 16384";
    format!(
        "SELECT quote_ident(relname) FROM pg_class WHERE relkind IN ('r', 'v', 'm') AND relnamespace = to_regnamespace('{}'){}",
        schema.unwrap_or("public"),
        schema.map_or(schemas, |_| "")
    )
}

fn columns_query(table: &str) -> String {
    format!("SELECT quote_ident(attname) FROM pg_attribute WHERE attrelid = to_regclass('{table}')")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn proposals_depend_on_the_position() {
        let catalog = [
            (tables_query(None), "people shop."),
            (tables_query(Some("shop")), "orders"),
            (columns_query("people"), "id \"Weight\""),
            (columns_query("shop.orders"), "id total"),
        ];
        let query = |sql: String| {
            let names =
                catalog.iter().filter(|(known, _)| *known == sql).flat_map(|(_, names)| names.split(' '));
            names.map(str::to_owned).collect()
        };
        for (text, expected) in [
            ("SEL|", "SELECT"),
            ("select * from |", "people shop."),
            ("select * from shop.o|", "orders"),
            ("select w| from people", "\"Weight\" when where with"),
            ("select o.| from people p join shop.orders as o", "id total"),
            ("insert into people (|", "\"Weight\" id"),
            ("select 'w| from people", ""),
        ] {
            let cursor = text.find('|').expect("a cursor");
            assert_eq!(complete(&text.replace('|', ""), cursor, query).1.join(" "), expected, "{text}");
        }
    }
}
