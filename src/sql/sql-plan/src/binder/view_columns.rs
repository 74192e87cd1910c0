//! The names of `CREATE VIEW v (a, b)` as a part of its query, which is all that a dump has.

use photondb_sql_functions::quote_identifier;
use sqlparser::ast::{self, SelectItem, SetExpr};

use super::select_list::column_name;
use crate::names::identifier;

/// The text of a query whose columns have these names. One with `*` stays as it is.
pub fn with_column_names(mut query: ast::Query, names: &[&str]) -> String {
    let Some(own_names) = output_names(&query.body).filter(|own| own != names) else {
        return query.to_string();
    };

    // `ORDER BY`, `DISTINCT ON` and `GROUP BY` may refer to the query's own names.
    if query.order_by.is_none()
        && let SetExpr::Select(select) = query.body.as_mut()
        && select.distinct.is_none()
        && select.projection.iter().all(|item| matches!(item, SelectItem::UnnamedExpr(_)))
    {
        for ((item, own), name) in select.projection.iter_mut().zip(own_names).zip(names) {
            if own != *name
                && let SelectItem::UnnamedExpr(expr) = item
            {
                let expr = std::mem::replace(expr, ast::Expr::value(ast::Value::Null));
                *item = SelectItem::ExprWithAlias { expr, alias: ast::Ident::new(quote_identifier(name)) };
            }
        }
        return query.to_string();
    }
    renaming_subquery(&query.to_string(), names)
}

/// A query with the rows of another one, whose first columns get these names.
pub fn renaming_subquery(query: &str, names: &[impl AsRef<str>]) -> String {
    let names: Vec<_> = names.iter().map(|name| quote_identifier(name.as_ref())).collect();
    format!("SELECT * FROM ({query}) AS renamed ({})", names.join(", "))
}

/// `None` if they depend on tables.
fn output_names(mut body: &SetExpr) -> Option<Vec<String>> {
    let name = |item: &SelectItem| match item {
        SelectItem::UnnamedExpr(expr) => Some(column_name(expr)),
        SelectItem::ExprWithAlias { alias, .. } => Some(identifier(alias)),
        _ => None,
    };
    loop {
        body = match body {
            SetExpr::Query(query) => &query.body,
            SetExpr::SetOperation { left, .. } => left,
            SetExpr::Select(select) => return select.projection.iter().map(name).collect(),
            SetExpr::Values(values) => {
                return Some(
                    (1..=values.rows.first()?.len()).map(|number| format!("column{number}")).collect(),
                );
            }
            _ => return None,
        };
    }
}
