//! `WITH` that has writes. Its tables are computed one after the other on the snapshot of the statement, and their rows
//! reach the later parts as parameters.

use photondb_sql_value::{Kind, Result, SqlState, Type};
use sqlparser::ast::{self, SetExpr};

use super::common_tables::define;
use super::queries::{BoundQuery, Output};
use super::{Binder, TEXT, fail, literals};
use crate::{Action, Expr, ExprKind, Plan, SetCall, Step, identifier};

/// The write that a query consists of.
pub(super) fn write_of(query: &ast::Query) -> Option<&ast::Statement> {
    match &*query.body {
        SetExpr::Insert(write) | SetExpr::Update(write) | SetExpr::Delete(write) => Some(write),
        _ => None,
    }
}

pub(super) fn has_writes(with: &ast::With) -> bool {
    with.cte_tables.iter().any(|table| write_of(&table.query).is_some())
}

impl Binder<'_> {
    /// Binds the tables of such a `WITH`, and makes them known to the rest of the statement.
    pub(super) fn bind_steps(&mut self, with: &ast::With) -> Result<()> {
        // The further parameters follow those of the client, whose number only the first pass finds.
        self.has_provisional_parameters |= self.client_parameters.is_none();
        let mut next_parameter = self.client_parameters.unwrap_or_default();
        for table in &with.cte_tables {
            let name = identifier(&table.alias.name);
            if self.computed_tables.iter().any(|(known, _)| *known == name) {
                return fail(
                    SqlState::DUPLICATE_ALIAS,
                    format!("WITH query name \"{name}\" specified more than once"),
                );
            }
            let (action, columns): (_, Vec<(String, Type)>) = match write_of(&table.query) {
                Some(write) => {
                    let (action, columns) = self.write(write, table.query.with.as_ref())?;
                    (action, columns.into_iter().flatten().map(|column| (column.name, column.ty)).collect())
                }
                None => {
                    let alone =
                        ast::With { cte_tables: vec![super::deep_copy(table)], ..super::deep_copy(with) };
                    let (query, definitions) =
                        self.with(Some(&alone), |binder| binder.common_table(&name))?;
                    let Some(BoundQuery { plan, outputs }) = query else { continue };
                    let columns = outputs.into_iter().map(|output| (output.name, output.column.ty));
                    (Action::Query(define(definitions, plan)), columns.collect())
                }
            };
            let aliases = super::tables::column_aliases(&table.alias, columns.len())?;
            let columns = columns.into_iter().enumerate().map(|(position, (name, ty))| {
                (aliases.get(position).cloned().unwrap_or(name), ty, next_parameter + position)
            });
            let columns: Vec<_> = columns.collect();
            next_parameter += columns.len();
            self.steps.push(Step { action, width: columns.len() });
            self.computed_tables.push((name, columns));
        }
        Ok(())
    }

    /// Reads one of these tables, if there is one with this name.
    pub(super) fn computed_table(&mut self, name: &str) -> Result<Option<BoundQuery>> {
        let found = self.computed_tables.iter().find(|(known, _)| known == name && !self.is_in_view);
        let Some((_, columns)) = found.cloned() else { return Ok(None) };
        if columns.is_empty() {
            let message = format!("WITH query \"{name}\" does not have a RETURNING clause");
            return fail(SqlState::FEATURE_NOT_SUPPORTED, message);
        }
        self.rows_of_parameters(columns).map(Some)
    }

    /// The rows whose columns are arrays among the parameters.
    pub(super) fn rows_of_parameters(&mut self, columns: Vec<super::ComputedColumn>) -> Result<BoundQuery> {
        let function = self.resolve("unnest", vec![literals::null(TEXT.array())])?.0.function;
        let mut outputs = Vec::new();
        let mut sets = Vec::new();
        for (name, ty, parameter) in columns {
            let column = self.column(ty);
            // The elements may be arrays themselves, which no type of SQL expresses.
            let array = Expr { kind: ExprKind::Parameter(parameter), ty: Type::new(Kind::Record).array() };
            sets.push(SetCall { function, arguments: vec![array], columns: vec![column] });
            outputs.push(Output::new(name, column));
        }
        Ok(BoundQuery { plan: Plan::Expand(Box::new(Plan::single_row()), sets, None), outputs })
    }
}
