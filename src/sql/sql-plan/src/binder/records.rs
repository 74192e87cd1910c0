//! Rows as values, their fields, and the subscripts of arrays and JSON.

use photondb_sql_value::{Error, Kind, Result, SqlState, Type};
use sqlparser::ast::{self, AccessExpr, Subscript};

use super::comparisons::negate_if;
use super::expressions::without_parentheses;
use super::literals::{integer, null};
use super::{Binder, INT4, fail, unsupported};
use crate::expr::{Expr, ExprKind};
use crate::names::identifier;

const RECORD: Type = Type::new(Kind::Record);

pub(super) fn idents(name: &ast::ObjectName) -> Vec<ast::Ident> {
    name.0.iter().filter_map(ast::ObjectNamePart::as_ident).cloned().collect()
}

pub(super) fn record(fields: Vec<(String, Expr)>) -> Expr {
    Expr { kind: ExprKind::Record(fields), ty: RECORD }
}

/// The fields of `(a, b)` or `ROW(a, b)`.
pub(super) fn row_constructor(expr: &ast::Expr) -> Option<Vec<&ast::Expr>> {
    match without_parentheses(expr) {
        ast::Expr::Tuple(fields) => Some(fields.iter().collect()),
        ast::Expr::Function(ast::Function { name, args: ast::FunctionArguments::List(list), .. })
            if name.to_string().eq_ignore_ascii_case("row") =>
        {
            super::calls::positional(&list.args)
        }
        _ => None,
    }
}

impl Binder<'_> {
    /// Binds the fields of a row constructor, or a single value.
    pub(super) fn row(&mut self, expr: &ast::Expr) -> Result<Vec<Expr>> {
        self.exprs(row_constructor(expr).unwrap_or_else(|| vec![expr]))
    }

    pub(super) fn record(&mut self, fields: &[&ast::Expr]) -> Result<Expr> {
        let values = self.exprs(fields.iter().copied())?;
        Ok(record(
            values
                .into_iter()
                .zip(1..)
                .map(|(value, number)| (format!("f{number}"), self.typed(value)))
                .collect(),
        ))
    }

    pub(super) fn whole_row(&mut self, name: &[ast::Ident]) -> Result<Expr> {
        let relation = self.relation(name)?;
        if let (true, [only]) = (relation.is_scalar, &relation.columns[..]) {
            return Ok(only.expr.clone());
        }
        let visible = relation.columns.iter().filter(|column| !column.is_hidden);
        let mut row = record(visible.map(|column| (column.name.to_string(), column.expr.clone())).collect());
        if let Some(presence) = relation.presence {
            let is_absent = Expr::predicate(ExprKind::IsNull(Box::new(presence.into())));
            row = Expr { kind: ExprKind::Case(vec![(is_absent, null(RECORD))], Box::new(row)), ty: RECORD };
        }
        self.copy_of(&row)
    }

    /// The names and types of a record's fields, if they are known.
    pub(super) fn fields_of(&self, expr: &Expr) -> Option<Vec<(String, Type)>> {
        match &expr.kind {
            _ if expr.ty != RECORD => None,
            ExprKind::Record(fields) => {
                Some(fields.iter().map(|(name, value)| (name.clone(), value.ty)).collect())
            }
            ExprKind::Call(function, arguments) if function.is_stored_call() => {
                super::routines::result_fields(arguments)
            }
            ExprKind::Column(id) => self.record_fields.get(id).cloned(),
            ExprKind::Subquery(crate::expr::SubqueryKind::Scalar, plan) => {
                self.record_fields.get(&plan.columns().first()?.id).cloned()
            }
            ExprKind::Case(branches, row) if branches.iter().all(|(_, result)| *result == null(RECORD)) => {
                self.fields_of(row)
            }
            _ => None,
        }
    }

    /// The fields of a record, each as an expression.
    pub(super) fn fields(&mut self, row: Expr) -> Result<Vec<(String, Expr)>> {
        if let ExprKind::Record(fields) = row.kind {
            return Ok(fields);
        }
        if row.ty != RECORD {
            return fail(SqlState::WRONG_OBJECT_TYPE, format!("type {} is not composite", row.ty));
        }
        let fields = self
            .fields_of(&row)
            .ok_or_else(|| Error::unsupported("reading the fields of a computed record"))?;
        let read = |((name, ty), position)| {
            let arguments = vec![self.copy_of(&row)?, integer(position)];
            Ok((name, Expr { ty, ..self.call("record_field", arguments)? }))
        };
        fields.into_iter().zip(0..).map(read).collect()
    }

    /// Binds `IS [NOT] NULL`, which for a record must hold for all fields.
    pub(super) fn null_test(&mut self, expr: &ast::Expr, is_negated: bool) -> Result<Expr> {
        let test = |value| negate_if(is_negated, Expr::predicate(ExprKind::IsNull(Box::new(value))));
        let value = self.expr(expr)?;
        if value.ty != RECORD {
            return Ok(test(self.typed(value)));
        }
        Ok(Expr::predicate(ExprKind::And(
            self.fields(value)?.into_iter().map(|(_, field)| test(field)).collect(),
        )))
    }

    /// Binds a chain such as `t.tags[1]` or `(row).name`.
    pub(super) fn access(&mut self, root: &ast::Expr, mut chain: &[AccessExpr]) -> Result<Expr> {
        let mut value = if let ast::Expr::Identifier(first) = root {
            let mut path = vec![first.clone()];
            while let [AccessExpr::Dot(ast::Expr::Identifier(name)), rest @ ..] = chain {
                path.push(name.clone());
                chain = rest;
            }
            self.column_reference(&path)?
        } else {
            self.expr(root)?
        };
        if value.ty.is_array && matches!(chain, [AccessExpr::Subscript(_), AccessExpr::Subscript(_), ..]) {
            return Err(Error::unsupported("an array with several dimensions"));
        }
        self.nested(chain.len(), |binder| {
            for step in chain {
                value = match step {
                    AccessExpr::Subscript(subscript) => binder.subscript(value, subscript)?,
                    AccessExpr::Dot(ast::Expr::Identifier(name)) => binder.field(value, &identifier(name))?,
                    other => return unsupported(other),
                };
            }
            Ok(value)
        })
    }

    fn field(&mut self, row: Expr, name: &str) -> Result<Expr> {
        match self.fields(row)?.into_iter().find(|(known, _)| known == name) {
            Some((_, value)) => Ok(value),
            None => fail(
                SqlState::UNDEFINED_COLUMN,
                format!("could not identify column \"{name}\" in record data type"),
            ),
        }
    }

    fn subscript(&mut self, value: Expr, subscript: &Subscript) -> Result<Expr> {
        // The vectors of the catalog count from 0, also after a cast to an array.
        if let (ExprKind::Cast(vector, _), true) = (&value.kind, value.ty.is_array)
            && matches!(vector.ty.kind, Kind::Int2Vector | Kind::OidVector)
        {
            return self.subscript(Expr::clone(vector), subscript);
        }
        let ty = value.ty;
        match subscript {
            Subscript::Index { index } if ty.is(Kind::Jsonb) => {
                let path = Expr {
                    kind: ExprKind::Array(vec![self.cast(index, super::TEXT)?]),
                    ty: super::TEXT.array(),
                };
                self.operator("#>", vec![value, path])
            }
            Subscript::Index { index } if ty.is(Kind::Name) => {
                let operands = vec![self.argument(index, INT4, "a subscript")?, integer(1)];
                let arguments = vec![value, self.operator("+", operands)?, integer(1)];
                self.call("substr", arguments)
            }
            _ if !ty.is_array && !matches!(ty.kind, Kind::Int2Vector | Kind::OidVector) => fail(
                SqlState::DATATYPE_MISMATCH,
                format!("cannot subscript type {ty} because it does not support subscripting"),
            ),
            Subscript::Index { index } => {
                let arguments = vec![value, self.argument(index, INT4, "a subscript")?];
                self.call("array_element", arguments)
            }
            Subscript::Slice { lower_bound, upper_bound, stride: None } => {
                let mut arguments = vec![value];
                for (bound, open) in [(lower_bound, i32::MIN.into()), (upper_bound, i32::MAX.into())] {
                    arguments.push(
                        bound
                            .as_ref()
                            .map_or(Ok(integer(open)), |bound| self.argument(bound, INT4, "a subscript"))?,
                    );
                }
                self.call("array_slice", arguments)
            }
            other => unsupported(other),
        }
    }
}
