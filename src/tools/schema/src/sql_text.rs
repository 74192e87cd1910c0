//! The tables and columns that the SQL in notes names.

use photondb_catalog::sql_text::{self, Token, tokens};
use photondb_restore::TableName;

/// A name in the form `"database".name`, which a stored query has for each table.
pub(crate) struct QualifiedName {
    pub name: TableName,
    /// Whether it follows `FROM` or `JOIN`. Another may be a further table, a type, or a column of an alias.
    pub is_relation: bool,
}

pub(crate) fn qualified_names(sql: &str) -> Vec<QualifiedName> {
    let names = sql_text::qualified_names(sql).into_iter();
    names
        .map(|it| QualifiedName { name: TableName::new(&it.database, &it.name), is_relation: it.is_relation })
        .collect()
}

/// Whether a `SELECT` that reads a table directly has `*` for all columns.
pub(crate) fn selects_all_of(sql: &str, table: &TableName) -> bool {
    let tokens = tokens(sql);

    // For each open parenthesis, whether the latest `SELECT` within it or before it has `*`.
    let mut has_star = false;
    let mut outer = Vec::new();
    for (position, token) in tokens.iter().enumerate() {
        match (&tokens[..position], token) {
            (_, Token::Other('(')) => outer.push(has_star),
            (_, Token::Other(')')) => has_star = outer.pop().unwrap_or_default(),
            (_, token) if token.is_one_of(&["select"]) => has_star = false,
            ([.., before], Token::Other('*')) => {
                has_star |= before.is_one_of(&["select", "distinct", "all"])
                    || matches!(before, Token::Other(',' | '.'));
            }
            ([.., Token::Quoted(database), Token::Other('.')], token)
                if has_star && *database == table.database && token.name() == Some(&table.table) =>
            {
                return true;
            }
            _ => {}
        }
    }
    false
}

/// The tables for the functions that an expression or a query may call. One without a database is in `home`.
pub(crate) fn called_functions(sql: &str, home: &str) -> Vec<TableName> {
    let function = |(schema, name): (Option<String>, String)| {
        function_table(schema.as_deref().filter(|schema| *schema != "public").unwrap_or(home), &name)
    };
    sql_text::called_names(sql).into_iter().map(function).collect()
}

/// The table that stands for the functions of a name.
pub(crate) fn function_table(database: &str, function: &str) -> TableName {
    TableName::new(database, &sql_text::function_table(function))
}

/// A name as an identifier.
pub(crate) fn quoted(name: &str) -> String {
    format!("\"{}\"", name.replace('"', "\"\""))
}
