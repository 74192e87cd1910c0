//! The sequences of columns: the names of their own ones, and the defaults that draw from others.

use std::ops::ControlFlow;

use photondb_sql_plan::{
    Expr, Table, TableColumn, TableName, ast, bind_table_expression, parse_expression, sequence_call,
    table_name,
};
use photondb_sql_value::{Error, Result, SqlState};
use photondb_table::ColumnDefault;

use super::{Draft, normalized, with_usual_sequences};
use crate::compile::quoted;
use crate::lookup::Lookup;
use crate::notes::{REFUSING_DEFAULT, Translation};
use crate::sequence::Sequence;

/// The name in a call of `nextval`, or an error if that is no constant. `None` for other expressions.
fn drawn_name(expr: &ast::Expr) -> Option<Result<TableName>> {
    let ast::Expr::Function(ast::Function { name, args: ast::FunctionArguments::List(list), .. }) = expr
    else {
        return None;
    };
    table_name(name).ok().filter(|name| name.name == "nextval")?;
    let [ast::FunctionArg::Unnamed(ast::FunctionArgExpr::Expr(argument))] = &list.args[..] else {
        return None;
    };
    let mut argument = argument;
    while let ast::Expr::Cast { expr, .. } | ast::Expr::Nested(expr) = argument {
        argument = expr;
    }
    let ast::Expr::Value(value) = argument else {
        return Some(Err(Error::unsupported("a computed sequence in DEFAULT")));
    };
    let text = value.clone().into_string().unwrap_or_default();
    Some(match photondb_sql_functions::name_parts(&text) {
        Some((parts, "")) => TableName::from_parts(parts),
        _ => Err(Error::new(SqlState::INVALID_NAME, "invalid name syntax")),
    })
}

impl Draft<'_> {
    /// The name of the sequence that a column has, or would have.
    pub fn sequence_name(&self, column: &str) -> String {
        let noted = self.notes.columns.get(column).and_then(|note| note.sequence_name.clone());
        noted.unwrap_or_else(|| format!("{}_{column}_seq", self.table.name))
    }

    /// Keeps the names of the sequences when the table or a column is renamed.
    pub fn keep_sequence_names(&mut self) {
        for column in self.declarations.columns.clone().iter().filter(|column| column.is_identity()) {
            self.notes.column(&column.name).sequence_name = Some(self.sequence_name(&column.name));
        }
    }

    /// Names the sequence of a new identity. Without a given name, it gets a number if the usual one is taken.
    pub fn name_sequence(&mut self, column: &str, given: Option<&str>) -> Result<()> {
        let usual = format!("{}_{column}_seq", self.table.name);
        let is_taken = |name: &str| {
            let other = Sequence::named(&self.state, self.database, name);
            self.is_relation(name)
                || other.is_some_and(|other| other.table.id != self.id || other.column() != column)
        };
        let name = match given {
            Some(name) if is_taken(name) => return Err(crate::lookup::relation_exists(name)),
            Some(name) => Some(name.to_owned()),
            None => [usual.clone()]
                .into_iter()
                .chain((1..).map(|number| format!("{usual}{number}")))
                .find(|name| !is_taken(name)),
        };
        self.notes.column(column).sequence_name = name.filter(|name| *name != usual);
        Ok(())
    }

    /// The text of a default with the usual form of each `nextval`, and the names of its sequences.
    pub fn with_sequences(&self, default: &ast::Expr) -> Result<(String, Vec<String>)> {
        let lookup = Lookup { host: self.host, state: &self.state };
        let mut default = default.clone();
        let mut names = Vec::new();
        let mut respell = |expr: &mut ast::Expr| {
            let Some(name) = drawn_name(expr).transpose()? else { return Ok(()) };
            if lookup.sequence(&name)?.0.database != self.database {
                return Err(Error::unsupported("a default with a sequence of another schema"));
            }
            *expr = parse_expression(&sequence_call(None, &name.name))?;
            names.push(name.name);
            Ok(())
        };
        let outcome = ast::visit_expressions_mut(&mut default, |expr| {
            respell(expr).map_or_else(ControlFlow::Break, ControlFlow::Continue)
        });
        outcome.break_value().map_or(Ok(()), Err)?;
        Ok((with_usual_sequences(&normalized(&default).0), names))
    }

    /// Sets a default that only statements of SQL can compute, and returns it.
    pub fn set_session_default(
        &mut self,
        name: &str,
        sql: String,
        used_sequences: Vec<String>,
    ) -> Result<Expr> {
        let position = self.position(name)?;
        let column = TableColumn {
            default: Some(sql.clone()),
            used_sequences,
            ..self.table.columns[position].clone()
        };
        let text = column.default_in(&self.table.schema).unwrap_or_default();
        let home = Table { schema: self.table.schema.clone(), ..Table::default() };
        let bound =
            bind_table_expression(&parse_expression(&text)?, &home, Some(column.ty), self.host.schema())?;
        let kind = if column.used_sequences.is_empty() { "an expression" } else { "a sequence" };
        let message = format!("The default of `{name}` is {kind} of SQL. Give the field a value.");
        let reql = format!("{REFUSING_DEFAULT}({})", quoted(&message));
        self.declare(name)?.default = Some(ColumnDefault::Function(reql.as_str().into()));
        let note = self.notes.column(name);
        note.default = Some(Translation { sql, reql });
        note.used_sequences = column.used_sequences;
        Ok(bound)
    }
}
