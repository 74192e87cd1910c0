//! The variables and the transition tables of a function's body, which reach the binder as calls in the text of a
//! statement. Only the binder knows whether their names mean columns, outputs or tables of `WITH` instead.

use photondb_sql_value::{Error, Kind, Result, SqlState, Value};
use sqlparser::ast::{self, FunctionArg};

use super::Binder;
use super::calls::positional;
use super::expressions::without_parentheses;
use super::scope::Relation;
use super::tables::Source;
use crate::Expr;
use crate::expr::ExprKind;
use crate::names::identifier;
use crate::procedural::{NameConflict, VARIABLE_FUNCTION};

/// A name for which the body has a variable.
pub(super) struct Mention<'a> {
    conflicts: NameConflict,
    pub path: &'a [ast::Ident],
    value: &'a ast::Expr,
}

/// Recognizes a call of [`VARIABLE_FUNCTION`].
pub(super) fn mention(call: &ast::Function) -> Option<Mention<'_>> {
    let ([function], ast::FunctionArguments::List(list)) = (&call.name.0[..], &call.args) else {
        return None;
    };
    if function.as_ident()?.value != VARIABLE_FUNCTION {
        return None;
    }
    let [ast::Expr::Value(number), name, value] = positional(&list.args)?[..] else { return None };
    let path = match name {
        ast::Expr::Identifier(only) => std::slice::from_ref(only),
        ast::Expr::CompoundIdentifier(path) => path,
        _ => return None,
    };
    Some(Mention {
        conflicts: *NameConflict::ALL.get(number.to_string().parse::<usize>().ok()?)?,
        path,
        value,
    })
}

/// The name that a key consists of, whether or not there is such a variable.
pub(super) fn bare_name(key: &ast::Expr) -> Option<&ast::Ident> {
    match without_parentheses(key) {
        ast::Expr::Identifier(name) => Some(name),
        ast::Expr::Function(call) => match mention(call)?.path {
            [only] => Some(only),
            _ => None,
        },
        _ => None,
    }
}

impl Binder<'_> {
    pub(super) fn variable_or_column(&mut self, mention: &Mention<'_>) -> Result<Expr> {
        if mention.conflicts == NameConflict::UseVariable {
            return self.expr(mention.value);
        }
        match self.column_reference(mention.path) {
            Ok(column) if mention.conflicts == NameConflict::UseColumn => Ok(column),
            Ok(_) => {
                let path: Vec<_> = mention.path.iter().map(identifier).collect();
                Err(NameConflict::error(&path.join(".")))
            }
            Err(error) if matches!(error.state(), SqlState::AMBIGUOUS_COLUMN | SqlState::AMBIGUOUS_ALIAS) => {
                Err(error)
            }
            Err(_) => self.expr(mention.value),
        }
    }

    /// Binds a call of [`TABLE_FUNCTION`](crate::procedural::TABLE_FUNCTION).
    pub(super) fn transition_table(
        &mut self,
        written: &[FunctionArg],
        alias: Option<&ast::TableAlias>,
    ) -> Result<Source> {
        let malformed =
            || Error::new(SqlState::UNDEFINED_FUNCTION, "this function is only for the tables of triggers");
        let text = |expr: &Expr| match &expr.kind {
            ExprKind::Literal(Value::Text(text)) => Ok(text.to_string()),
            _ => Err(malformed()),
        };
        let arguments = self.without_columns("FROM", |binder| binder.arguments(written))?;
        let (name, rest) = arguments.split_first().ok_or_else(malformed)?;
        let name = text(name)?;

        let column = |described: &[Expr]| match described {
            [name, sample, Expr { kind: ExprKind::Parameter(values), ty }]
                if ty.kind == Kind::Record && ty.is_array =>
            {
                Ok((text(name)?, sample.ty, *values))
            }
            _ => Err(malformed()),
        };
        let query = match self.common_table(&name)? {
            Some(query) => query,
            None => self.rows_of_parameters(rest.chunks(3).map(column).collect::<Result<_>>()?)?,
        };
        let relation = Relation { name, columns: query.named_values(), ..Relation::default() };
        Source::new(query.plan, relation, alias)
    }
}
