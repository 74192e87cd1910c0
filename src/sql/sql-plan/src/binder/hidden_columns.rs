//! The columns that the server maintains in user, shared and stream tables, and the rows that `_deleted` selects.

use std::convert::Infallible;
use std::ops::ControlFlow;
use std::sync::Arc;

use photondb_sql_value::{Kind, Type};
use sqlparser::ast::{self, BinaryOperator, UnaryOperator, Visit, Visitor};

use super::expressions::without_parentheses;
use crate::names::{identifier, table_name};
use crate::schema::{DELETED_COLUMN, Index, RowSet, Table, TableColumn};

/// The name of the column, and the stored one of its index.
const UPDATED: &str = "_updated";

/// A table as statements see it.
pub(super) fn with_hidden_columns(table: Arc<Table>) -> Arc<Table> {
    let Some(hidden) = table.hidden else { return table };
    let mut table = Arc::unwrap_or_clone(table);
    if hidden.has_index {
        table.indexes.push(Index {
            name: format!("{}{UPDATED}", table.name),
            stored_name: Some(UPDATED.to_owned()),
            columns: vec![table.columns.len()],
            has_user_prefix: hidden.has_user,
            is_hidden: true,
            ..Index::default()
        });
    }
    let column = |name: &str, kind| TableColumn {
        name: name.to_owned(),
        ty: Type::new(kind),
        is_required: true,
        is_hidden: true,
        ..TableColumn::default()
    };
    table.columns.push(column(UPDATED, Kind::Timestamptz));
    table.columns.extend(hidden.has_user.then(|| column("_user", Kind::Text)));
    table.columns.extend(hidden.has_deleted.then(|| column(DELETED_COLUMN, Kind::Bool)));
    Arc::new(table)
}

/// A table for a scan of some of its rows. Deleted rows only have a primary key, and meet no constraints.
pub(super) fn with_rows(table: &Arc<Table>, rows: RowSet) -> Arc<Table> {
    if rows == RowSet::Live || !table.keeps_deleted_rows() {
        return Arc::clone(table);
    }
    let mut table = Table { rows, ..Table::clone(table) };
    table.indexes.retain(|index| index.stored_name.is_none() && rows == RowSet::Deleted);
    for (position, column) in table.columns.iter_mut().enumerate() {
        column.is_required = table.indexes.iter().any(|key| key.columns.contains(&position));
    }
    Arc::new(table)
}

/// Whether an assignment is `_deleted = false`.
pub(super) fn is_recovery(assignment: &ast::Assignment) -> bool {
    let ast::AssignmentTarget::ColumnName(name) = &assignment.target else { return false };
    table_name(name).is_ok_and(|name| name.to_string() == DELETED_COLUMN)
        && boolean(&assignment.value) == Some(false)
}

/// What a `WHERE` says about `_deleted`, apart from its subqueries.
#[derive(Default)]
pub(super) struct DeletionFilter {
    /// The rows that each mention admits, by its table. Those that decide come first.
    mentions: Vec<(Qualifier, RowSet)>,
    subquery_depth: usize,
}

/// The name of the table before a column, if there is one.
type Qualifier = Option<String>;

impl DeletionFilter {
    pub fn new(condition: Option<&ast::Expr>) -> Self {
        let mut filter = Self::default();
        let mut pending = Vec::from_iter(condition);
        while let Some(part) = pending.pop() {
            match without_parentheses(part) {
                ast::Expr::BinaryOp { left, op: BinaryOperator::And, right } => {
                    pending.extend([&**left, &**right])
                }
                part => filter.mentions.extend(required_value(part).map(|(table, is_deleted)| {
                    (table, if is_deleted { RowSet::Deleted } else { RowSet::Live })
                })),
            }
        }
        if let Some(condition) = condition {
            let ControlFlow::Continue(()) = condition.visit(&mut filter);
        }
        filter
    }

    /// The rows that are read from the table with this name or alias.
    pub fn rows_of(&self, name: &str) -> RowSet {
        let found =
            self.mentions.iter().find(|(table, _)| table.as_deref().is_none_or(|table| table == name));
        found.map_or(RowSet::Live, |(_, rows)| *rows)
    }
}

impl Visitor for DeletionFilter {
    type Break = Infallible;

    fn pre_visit_query(&mut self, _query: &ast::Query) -> ControlFlow<Infallible> {
        self.subquery_depth += 1;
        ControlFlow::Continue(())
    }

    fn post_visit_query(&mut self, _query: &ast::Query) -> ControlFlow<Infallible> {
        self.subquery_depth -= 1;
        ControlFlow::Continue(())
    }

    fn pre_visit_expr(&mut self, expr: &ast::Expr) -> ControlFlow<Infallible> {
        if self.subquery_depth == 0 {
            self.mentions.extend(mention(expr).map(|table| (table, RowSet::All)));
        }
        ControlFlow::Continue(())
    }
}

/// The value that `_deleted` has wherever a simple condition on it holds.
fn required_value(condition: &ast::Expr) -> Option<(Qualifier, bool)> {
    let (column, value) = match condition {
        ast::Expr::IsTrue(column) => (&**column, true),
        ast::Expr::IsFalse(column)
        | ast::Expr::IsNotTrue(column)
        | ast::Expr::UnaryOp { op: UnaryOperator::Not, expr: column } => (&**column, false),
        ast::Expr::BinaryOp { left, op: op @ (BinaryOperator::Eq | BinaryOperator::NotEq), right } => {
            let (column, value) = if boolean(left).is_some() { (right, left) } else { (left, right) };
            (&**column, boolean(value)? == (*op == BinaryOperator::Eq))
        }
        column => (column, true),
    };
    Some((mention(without_parentheses(column))?, value))
}

fn mention(expr: &ast::Expr) -> Option<Qualifier> {
    let (name, path) = match expr {
        ast::Expr::Identifier(name) => (name, &[][..]),
        ast::Expr::CompoundIdentifier(parts) => parts.split_last()?,
        _ => return None,
    };
    (name.value.len() == DELETED_COLUMN.len() && identifier(name) == DELETED_COLUMN)
        .then(|| path.last().map(identifier))
}

fn boolean(expr: &ast::Expr) -> Option<bool> {
    match without_parentheses(expr) {
        ast::Expr::Value(ast::ValueWithSpan { value: ast::Value::Boolean(value), .. }) => Some(*value),
        _ => None,
    }
}
