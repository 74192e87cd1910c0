//! Makes conversions explicit, and gives literals and parameters the types of their contexts.

use photondb_sql_value::{
    CastContext, FixedEnvironment, Kind, Result, SqlState, Type, Value, cast, cast_context, common_type,
};
use sqlparser::ast;

use super::{BOOL, Binder, TEXT, UNKNOWN, fail};
use crate::expr::{Expr, ExprKind};

pub(super) fn can_coerce(from: Type, to: Type, context: CastContext) -> bool {
    from == UNKNOWN || cast_context(from, to).is_some_and(|needed| needed <= context)
}

/// The type of the branches of a `CASE`, a `UNION` or the like. It keeps a modifier that all have.
pub(super) fn shared_type(types: &[Type], construct: &str) -> Result<Type> {
    if let [first, rest @ ..] = types
        && *first != UNKNOWN
        && rest.iter().all(|ty| ty == first)
    {
        return Ok(*first);
    }
    if let Some(ty) = common_type(types) {
        return Ok(ty.without_modifier());
    }
    let mut known = types.iter().map(|ty| ty.without_modifier()).filter(|ty| *ty != UNKNOWN);
    let first = known.next().unwrap_or(UNKNOWN);
    let other = known.find(|other| common_type(&[first, *other]).is_none()).unwrap_or(first);
    let state = if first.category() == other.category() {
        SqlState::CANNOT_COERCE
    } else {
        SqlState::DATATYPE_MISMATCH
    };
    fail(state, format!("{construct} types {first} and {other} cannot be matched"))
}

impl Binder<'_> {
    /// Converts an expression. A type without a modifier is met by all of its modifiers.
    pub(super) fn coerce(&mut self, expr: Expr, ty: Type, context: CastContext) -> Result<Expr> {
        let is_new = expr.ty.kind != ty.kind || matches!(expr.kind, ExprKind::Parameter(_));
        let converted = self.convert(expr, ty, context)?;
        match (ty.kind, &converted.kind) {
            (Kind::Enum, _) if is_new => self.checked_label(converted),
            (Kind::Jsonpath, ExprKind::Literal(Value::Text(path))) => {
                photondb_sql_functions::check_json_path(path).map(|()| converted)
            }
            _ => Ok(converted),
        }
    }

    fn convert(&mut self, mut expr: Expr, ty: Type, context: CastContext) -> Result<Expr> {
        if let (ExprKind::Parameter(index), Some(parameters)) = (&expr.kind, &mut self.parameters) {
            if parameters[*index] == UNKNOWN {
                parameters[*index] = ty.without_modifier();
            }
            expr.ty = parameters[*index];
        }
        if expr.ty.is(Kind::Jsonb) {
            expr = self.before_cast(expr, ty, context)?;
        }
        if expr.ty == ty || expr.ty.without_modifier() == ty {
            return Ok(expr);
        }
        if ty == UNKNOWN || !can_coerce(expr.ty, ty, context) {
            let state = if context == CastContext::Explicit {
                SqlState::CANNOT_COERCE
            } else {
                SqlState::DATATYPE_MISMATCH
            };
            return fail(
                state,
                format!("cannot cast type {} to {}", expr.ty.without_modifier(), ty.without_modifier()),
            );
        }
        if let ExprKind::Literal(value) = &expr.kind {
            if let Some(value) = converted_literal(value, expr.ty, ty, context)? {
                return Ok(Expr::literal(value, ty));
            }
            if expr.ty == UNKNOWN {
                if let Some(literals) = &mut self.session_literals {
                    literals.note_deferred(value, ty);
                }
                expr.ty = TEXT;
                return Ok(Expr { kind: ExprKind::Cast(Box::new(expr), CastContext::Explicit), ty });
            }
        }
        Ok(Expr { kind: ExprKind::Cast(Box::new(expr), context), ty })
    }

    pub(super) fn implicitly(&mut self, expr: Expr, ty: Type) -> Result<Expr> {
        self.coerce(expr, ty, CastContext::Implicit)
    }

    /// Makes text of an expression whose context gives it no type. A parameter may still get one elsewhere.
    pub(super) fn typed(&mut self, mut expr: Expr) -> Expr {
        if expr.ty == UNKNOWN {
            self.has_provisional_parameters |= matches!(expr.kind, ExprKind::Parameter(_));
            expr.ty = TEXT;
        }
        expr
    }

    /// Converts expressions to their shared type.
    pub(super) fn unify(&mut self, exprs: Vec<Expr>, construct: &str) -> Result<(Vec<Expr>, Type)> {
        let ty = shared_type(&exprs.iter().map(|expr| expr.ty).collect::<Vec<_>>(), construct)?;
        Ok((exprs.into_iter().map(|expr| self.implicitly(expr, ty)).collect::<Result<_>>()?, ty))
    }

    /// Binds the operand of a construct that needs one type.
    pub(super) fn argument(&mut self, expr: &ast::Expr, ty: Type, construct: &str) -> Result<Expr> {
        let expr = self.expr(expr)?;
        if !can_coerce(expr.ty, ty, CastContext::Assignment) {
            let message = format!("argument of {construct} must be type {ty}, not type {}", expr.ty);
            return fail(SqlState::DATATYPE_MISMATCH, message);
        }
        self.coerce(expr, ty, CastContext::Assignment)
    }

    pub(super) fn condition(&mut self, expr: &ast::Expr, construct: &str) -> Result<Expr> {
        self.argument(expr, BOOL, construct)
    }

    /// Checks that rows can be sorted or grouped by an expression.
    pub(super) fn comparable(&mut self, expr: Expr) -> Result<Expr> {
        if matches!(expr.ty.kind, Kind::Json | Kind::Void) {
            return fail(
                SqlState::UNDEFINED_FUNCTION,
                format!("could not identify an equality operator for type {}", expr.ty),
            );
        }
        Ok(self.typed(expr))
    }
}

/// Converts a constant now, unless the result depends on the time, the time zone or the catalog.
fn converted_literal(value: &Value, from: Type, to: Type, context: CastContext) -> Result<Option<Value>> {
    let convert = || cast(value.clone(), from, to, context, &FixedEnvironment::default());
    match value {
        Value::Null => Ok(Some(Value::Null)),
        Value::Text(text) if from == UNKNOWN => match to.kind {
            kind if kind.is_object_name() => Ok(None),
            Kind::Date | Kind::Time | Kind::Timestamp | Kind::Timestamptz => {
                let text = text.to_ascii_lowercase();
                let is_relative =
                    ["now", "today", "tomorrow", "yesterday"].iter().any(|word| text.contains(word));
                Ok(Some(convert()?).filter(|_| !is_relative && to.kind != Kind::Timestamptz))
            }
            _ => convert().map(Some),
        },
        // An overflow is only an error if the expression is evaluated.
        _ if from.kind.is_number() && to.kind.is_number() => Ok(convert().ok()),
        _ => Ok(None),
    }
}
