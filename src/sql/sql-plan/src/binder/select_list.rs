//! Select lists, and the names of their columns.

use photondb_sql_value::{Result, SqlState};
use sqlparser::ast::{self, SelectItem, SelectItemQualifiedWildcardKind};

use super::expressions::{trim_function, without_parentheses};
use super::records::idents;
use super::scope::NamedValue;
use super::{Binder, fail, unsupported};
use crate::expr::Expr;
use crate::names::{identifier, resolve_type, table_name};

/// Entries of a select list, a row or a list of keys. PostgreSQL has the same limit.
const ENTRIES_MAX: usize = 1_664;

/// A value that a query computes for each row.
pub(super) struct Item {
    /// Absent if it is only needed for the order.
    pub name: Option<String>,
    pub expr: Expr,
}

impl From<&NamedValue> for Item {
    fn from(value: &NamedValue) -> Self {
        Self { name: Some(value.name.to_string()), expr: value.expr.clone() }
    }
}

pub(super) fn check_width(entries: usize) -> Result<()> {
    if entries > ENTRIES_MAX {
        return fail(
            SqlState::TOO_MANY_COLUMNS,
            format!("target lists can have at most {ENTRIES_MAX} entries"),
        );
    }
    Ok(())
}

fn visible(columns: &[NamedValue]) -> impl Iterator<Item = Item> {
    columns.iter().filter(|column| !column.is_hidden).map(Item::from)
}

impl Binder<'_> {
    pub(super) fn select_list(&mut self, list: &[SelectItem]) -> Result<Vec<Item>> {
        let mut items = Vec::with_capacity(list.len());
        let is_copy = self.is_copied_table();
        for written in list {
            let is_wildcard = matches!(written, SelectItem::Wildcard(_) | SelectItem::QualifiedWildcard(..));
            self.has_wildcard |= is_wildcard;
            self.has_open_wildcard |= is_wildcard && self.reads_sampled_table;
            match written {
                SelectItem::UnnamedExpr(ast::Expr::CompoundFieldAccess { root, access_chain }) if matches!(&access_chain[..], [all] if all.to_string() == ".*") =>
                {
                    let record = self.expr(root)?;
                    items.extend(
                        self.fields(record)?.into_iter().map(|(name, expr)| Item { name: Some(name), expr }),
                    );
                }
                SelectItem::UnnamedExpr(expr) => {
                    let bound = self.expr(expr)?;
                    items.push(Item { name: Some(column_name(expr)), expr: bound });
                }
                SelectItem::ExprWithAlias { expr, alias } => {
                    items.push(Item { name: Some(identifier(alias)), expr: self.expr(expr)? })
                }
                SelectItem::Wildcard(_) if self.scope().namespace.relations.is_empty() => {
                    return fail(SqlState::SYNTAX_ERROR, "SELECT * with no tables specified is not valid");
                }
                SelectItem::Wildcard(_) if is_copy => {
                    let columns = visible(&self.scope().namespace.columns).collect::<Vec<_>>();
                    items.extend(columns.into_iter().filter(|item| !self.is_generated(&item.expr)));
                }
                SelectItem::Wildcard(_) => items.extend(visible(&self.scope().namespace.columns)),
                SelectItem::QualifiedWildcard(SelectItemQualifiedWildcardKind::ObjectName(name), _) => {
                    items.extend(visible(&self.relation(&idents(name))?.columns));
                }
                other => return unsupported(other),
            }
            check_width(items.len())?;
        }
        Ok(items)
    }

    fn is_copied_table(&mut self) -> bool {
        matches!(&self.scope().namespace.relations[..], [only] if only.name == crate::parser::copy::COPIED_TABLE)
    }

    fn is_generated(&self, expr: &Expr) -> bool {
        self.origin(expr).is_some_and(|(scan, position)| scan.table.columns[position].generated.is_some())
    }

    /// The OID and the number of the table's column that an expression is.
    pub(super) fn attribute(&self, expr: &Expr) -> Option<(u32, i16)> {
        self.origin(expr).map(|(scan, position)| (scan.table.oid, position as i16 + 1))
    }
}

/// The name that PostgreSQL gives a column without an alias.
pub(super) fn column_name(expr: &ast::Expr) -> String {
    own_name(expr).unwrap_or_else(|| {
        let name = match without_parentheses(expr) {
            ast::Expr::Cast { data_type, .. }
            | ast::Expr::TypedString(ast::TypedString { data_type, .. }) => {
                resolve_type(data_type).ok().map(|ty| ty.element().internal_name())
            }
            ast::Expr::Interval(_) => Some("interval"),
            ast::Expr::Case { .. } => Some("case"),
            _ => None,
        };
        name.unwrap_or("?column?").to_owned()
    })
}

/// The name of a column or a function, which survives casts.
fn own_name(expr: &ast::Expr) -> Option<String> {
    let name = match without_parentheses(expr) {
        ast::Expr::Identifier(name) => return Some(identifier(name)),
        ast::Expr::CompoundIdentifier(path) => return path.last().map(identifier),
        ast::Expr::CompoundFieldAccess { root, access_chain } => {
            let mut fields = access_chain.iter().filter_map(|step| match step {
                ast::AccessExpr::Dot(field) => Some(field),
                ast::AccessExpr::Subscript(_) => None,
            });
            return Some(column_name(fields.next_back().unwrap_or(root))).filter(|name| name != "?column?");
        }
        ast::Expr::Function(call) if let Some(mention) = super::variables::mention(call) => {
            return mention.path.last().map(identifier);
        }
        ast::Expr::Function(call) => return table_name(&call.name).ok().map(|name| name.name),
        ast::Expr::Cast { expr, .. }
        | ast::Expr::Collate { expr, .. }
        | ast::Expr::Case { else_result: Some(expr), .. } => {
            return own_name(expr);
        }
        ast::Expr::Subquery(query) => return first_column_name(&query.body),
        ast::Expr::Trim { trim_where, .. } => trim_function(*trim_where),
        ast::Expr::Exists { negated: false, .. } => "exists",
        ast::Expr::Array(_) => "array",
        ast::Expr::Tuple(_) => "row",
        ast::Expr::Extract { .. } => "extract",
        ast::Expr::Substring { .. } => "substring",
        ast::Expr::Position { .. } => "position",
        ast::Expr::Overlay { .. } => "overlay",
        ast::Expr::AtTimeZone { .. } => "timezone",
        ast::Expr::BinaryOp { op: ast::BinaryOperator::Overlaps, .. } => "overlaps",
        _ => return None,
    };
    Some(name.to_owned())
}

fn first_column_name(body: &ast::SetExpr) -> Option<String> {
    match body {
        ast::SetExpr::Select(select) => match select.projection.first()? {
            SelectItem::UnnamedExpr(expr) => Some(column_name(expr)),
            SelectItem::ExprWithAlias { alias, .. } => Some(identifier(alias)),
            _ => None,
        },
        ast::SetExpr::Query(query) => first_column_name(&query.body),
        ast::SetExpr::SetOperation { left, .. } => first_column_name(left),
        _ => Some("column1".to_owned()),
    }
}
