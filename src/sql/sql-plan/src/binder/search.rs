//! Searches in text indexes.

use std::sync::Arc;

use photondb_sql_value::{CastContext, Error, Kind, Result, SqlState, Value};
use sqlparser::ast;

use super::literals::{integer, null};
use super::scope::Relation;
use super::tables::{Source, field_type, named_fields};
use super::{BOOL, Binder, INT8, TEXT, fail};
use crate::expr::{Comparison, Expr, ExprKind, SubqueryKind};
use crate::names::TableName;
use crate::plan::{Field, Plan, Scan, Search};
use crate::schema::IndexKind;

/// How many matches `search` returns without a fourth argument.
const DEFAULT_MATCHES: i64 = 100;

impl Binder<'_> {
    /// Binds `@@`. Between two strings, it returns whether the text index of the left one finds the row.
    pub(super) fn text_match(&mut self, column: &ast::Expr, query: &ast::Expr) -> Result<Expr> {
        let column = self.expr(column)?;
        let query = self.expr(query)?;
        if column.ty.kind.is_text_search() || query.ty.kind.is_text_search() {
            return self.operator("@@", vec![column, query]);
        }

        let found = self.origin(&column).and_then(|(scan, position)| {
            let index = scan
                .table
                .indexes
                .iter()
                .position(|index| index.kind == IndexKind::Text && index.columns == [position])?;
            Some((Arc::clone(&scan.table), index, scan.key()))
        });
        let Some((table, index, key)) = found else {
            if column.ty.is(Kind::Jsonb) {
                return self.operator("@@", vec![column, query]);
            }
            return Err(Error::unsupported(
                "@@ between strings, unless the first is a column with a text index,",
            )
            .with_hint("Write to_tsvector(document) @@ plainto_tsquery(words)."));
        };
        let query = self.coerce(query, TEXT, CastContext::Assignment)?;
        let search = Search { index, query, best: None };
        let matches =
            Scan { table, columns: vec![(self.column(key.ty), Field::Key)], search: Some(Box::new(search)) };
        let is_found = ExprKind::Subquery(
            SubqueryKind::Any(Comparison::Equal, Box::new(key.into())),
            Box::new(Plan::Scan(matches)),
        );
        let is_null = ExprKind::IsNull(Box::new(column));
        let branches =
            vec![(Expr::predicate(is_found), Expr::boolean(true)), (Expr::predicate(is_null), null(BOOL))];
        Ok(Expr::predicate(ExprKind::Case(branches, Box::new(Expr::boolean(false)))))
    }

    /// Binds `search('table', 'index', query [, count])`: the best matches, with their `_score`.
    pub(super) fn search_source(
        &mut self,
        written: &[ast::FunctionArg],
        alias: Option<&ast::TableAlias>,
    ) -> Result<Source> {
        let mut arguments = self.arguments(written)?;
        if arguments.len() == 3 {
            arguments.push(integer(DEFAULT_MATCHES));
        }
        let Ok(
            [
                Expr { kind: ExprKind::Literal(Value::Text(table)), .. },
                Expr { kind: ExprKind::Literal(Value::Text(index)), .. },
                query,
                count,
            ],
        ) = <[Expr; 4]>::try_from(arguments)
        else {
            return fail(
                SqlState::UNDEFINED_FUNCTION,
                "search takes the names of a table and an index as strings, a query, and a count",
            );
        };
        let table = self.table(&match table.split_once('.') {
            Some((schema, name)) => TableName { schema: Some(schema.to_owned()), name: name.to_owned() },
            None => TableName { schema: None, name: table.to_string() },
        })?;
        let position = table.indexes.iter().position(|known| {
            known.kind == IndexKind::Text
                && (known.name == *index || known.stored_name.as_deref() == Some(&index))
        });
        let Some(index) = position else {
            return fail(
                SqlState::UNDEFINED_OBJECT,
                format!("table \"{}\" has no text index \"{index}\" that is ready", table.name),
            );
        };
        let mut scan = self.scan(&table);
        scan.columns.push((self.column(field_type(&table, Field::Score)), Field::Score));
        scan.search = Some(Box::new(Search {
            index,
            query: self.implicitly(query, TEXT)?,
            best: Some(self.implicitly(count, INT8)?),
        }));
        let relation =
            Relation { name: table.name.clone(), columns: named_fields(&scan), ..Relation::default() };
        Source::new(Plan::Scan(scan), relation, alias)
    }
}
