//! Calls of functions and operators.

use photondb_sql_functions::{Class, Resolution, overloads, resolve_function, resolve_operator};
use photondb_sql_value::{CastContext, Error, Kind, Result, SqlState, Type, Value};
use sqlparser::ast::{self, FunctionArg, FunctionArgExpr, FunctionArguments};

use super::literals::{integer, null};
use super::records::{idents, record};
use super::scope::Clause;
use super::{Binder, INT4, fail, refuse, unsupported};
use crate::expr::{Comparison, Expr, ExprKind, SubqueryKind};
use crate::names::{at, identifier, table_name};
use crate::plan::SetCall;

const INTERVAL_PARTS: [&str; 7] = ["years", "months", "weeks", "days", "hours", "mins", "secs"];

pub(super) fn canonical_name(name: &str) -> &str {
    match name {
        "user" | "current_role" => "current_user",
        "current_catalog" => "current_database",
        other => other,
    }
}

pub(super) fn class_of(name: &str) -> Option<Class> {
    overloads(name).first().map(|function| function.class())
}

/// The arguments, if all are plain expressions.
pub(super) fn positional(arguments: &[FunctionArg]) -> Option<Vec<&ast::Expr>> {
    let expressions = arguments.iter().map(|argument| match argument {
        FunctionArg::Unnamed(FunctionArgExpr::Expr(expr)) => Some(expr),
        _ => None,
    });
    expressions.collect()
}

/// The type to which a call such as `int4(x)` converts, if the name is that of a type.
pub(super) fn type_of_cast(name: &str) -> Result<Option<Type>> {
    match Type::from_name(name, &[]) {
        Err(error) if error.state() == SqlState::UNDEFINED_OBJECT => Ok(None),
        found => found.map(Some),
    }
}

pub(super) fn types(arguments: &[Expr]) -> Vec<Type> {
    arguments.iter().map(|argument| argument.ty).collect()
}

impl Binder<'_> {
    /// Chooses among the functions with a name, and converts the arguments for it.
    pub(super) fn resolve(&mut self, name: &str, arguments: Vec<Expr>) -> Result<(Resolution, Vec<Expr>)> {
        let arguments = self.scalar_arguments(name, arguments)?;
        let resolution = resolve_function(name, &types(&arguments))?;
        let arguments = self.convert_arguments(&resolution, arguments)?;
        Ok((resolution, arguments))
    }

    fn convert_arguments(&mut self, resolution: &Resolution, arguments: Vec<Expr>) -> Result<Vec<Expr>> {
        let pairs = arguments.into_iter().zip(&resolution.arguments);
        pairs.map(|(argument, ty)| self.coerce(argument, *ty, CastContext::Explicit)).collect()
    }

    /// Calls a scalar function.
    pub(super) fn call(&mut self, name: &str, arguments: Vec<Expr>) -> Result<Expr> {
        let (resolution, arguments) = self.resolve(name, arguments)?;
        Ok(Expr { kind: ExprKind::Call(resolution.function, arguments), ty: resolution.result })
    }

    pub(super) fn operator(&mut self, symbol: &str, operands: Vec<Expr>) -> Result<Expr> {
        let operands = self.scalar_arguments(symbol, operands)?;
        let resolution = resolve_operator(symbol, &types(&operands))?;
        let operands = self.convert_arguments(&resolution, operands)?;
        Ok(Expr { kind: ExprKind::Call(resolution.function, operands), ty: resolution.result })
    }

    /// Calls a set-returning function. Also returns the names of its columns, unless it has only an unnamed one.
    pub(super) fn set_call(
        &mut self,
        name: &str,
        arguments: Vec<Expr>,
    ) -> Result<(SetCall, Vec<&'static str>)> {
        let (resolution, arguments) = self.resolve(name, arguments)?;
        let (names, mut types): (Vec<_>, Vec<_>) = resolution.columns.into_iter().unzip();
        if types.is_empty() {
            types.push(resolution.result);
        }
        let columns = types.into_iter().map(|ty| self.column(ty)).collect();
        Ok((SetCall { function: resolution.function, arguments, columns }, names))
    }

    pub(super) fn arguments(&mut self, arguments: &[FunctionArg]) -> Result<Vec<Expr>> {
        let bind = |argument: &FunctionArg| match argument {
            FunctionArg::Unnamed(FunctionArgExpr::Expr(expr)) => self.expr(expr),
            FunctionArg::Unnamed(FunctionArgExpr::QualifiedWildcard(name)) => self.whole_row(&idents(name)),
            other => unsupported(other),
        };
        arguments.iter().map(bind).collect()
    }

    pub(super) fn function(&mut self, call: &ast::Function) -> Result<Expr> {
        self.function_of_any_class(call).map_err(|error| match idents(&call.name).first() {
            Some(name) if error.position().is_none() => at(name, error),
            _ => error,
        })
    }

    fn function_of_any_class(&mut self, call: &ast::Function) -> Result<Expr> {
        refuse(&[
            (call.null_treatment.is_some(), "IGNORE NULLS or RESPECT NULLS"),
            (call.parameters != FunctionArguments::None, "a second list of arguments"),
        ])?;
        let written = table_name(&call.name)?;
        let name = written.name.clone();
        let list = match &call.args {
            FunctionArguments::Subquery(query) if name == "array" => {
                return self.value_subquery(query, SubqueryKind::Array);
            }
            FunctionArguments::Subquery(_) => return unsupported(call),
            FunctionArguments::None => return self.call(canonical_name(&name), Vec::new()),
            FunctionArguments::List(list) if name == "current_user" && list.args.is_empty() => {
                return self.call("current_user_id", Vec::new());
            }
            FunctionArguments::List(list) => list,
        };
        let class = class_of(&name);
        let has_modifiers = list.duplicate_treatment.is_some()
            || !list.clauses.is_empty()
            || !call.within_group.is_empty()
            || call.filter.is_some()
            || call.over.is_some();
        let is_aggregate = matches!(class, Some(Class::Aggregate | Class::OrderedSet | Class::Window));
        let has_star = matches!(list.args[..], [FunctionArg::Unnamed(FunctionArgExpr::Wildcard)]);
        let routines = self.routines_named(&written);
        let stored = if routines.is_empty() || is_aggregate && (has_modifiers || has_star) {
            None
        } else {
            self.routine_value(&call.name, &routines, &list.args)?
        };
        let result = match stored {
            Some(result) => result,
            None if is_aggregate => return self.aggregate_or_window(&name, call, list),
            None if class == Some(Class::Set) => self.set_value(&name, &list.args)?,
            None => self.scalar(&name, &list.args)?,
        };
        if has_modifiers {
            return fail(
                SqlState::WRONG_OBJECT_TYPE,
                format!("{name} is not an aggregate or window function"),
            );
        }
        Ok(result)
    }

    /// Binds a scalar function, or syntax that looks like one.
    pub(super) fn scalar(&mut self, name: &str, written: &[FunctionArg]) -> Result<Expr> {
        match name {
            "grouping" if !written.is_empty() => return self.grouping(written),
            "make_interval" => return self.make_interval(written),
            crate::procedural::ROW_FUNCTION => return self.row_of_variable(written),
            _ if let Some(function) = super::row_types::Populating::named(name) => {
                return self.populated_value(function, written);
            }
            "row" => {
                return self.record(&positional(written).ok_or_else(|| Error::unsupported("ROW with *"))?);
            }
            _ => {}
        }
        let mut arguments = self.arguments(written)?;
        match (name, &arguments[..]) {
            ("coalesce", [_, ..]) => {
                let (arguments, ty) = self.unify(arguments, "COALESCE")?;
                Ok(Expr { kind: ExprKind::Coalesce(arguments), ty })
            }
            ("greatest" | "least", [_, ..]) => {
                let (arguments, ty) = self.unify(arguments, &name.to_ascii_uppercase())?;
                let ranks =
                    arguments.into_iter().map(|argument| self.rank(argument)).collect::<Result<_>>()?;
                let extreme = self.call(name, ranks)?;
                self.with_rank(extreme, ty)
            }
            ("enum_first" | "enum_last" | "enum_range", [value]) if value.ty.is(Kind::Enum) => {
                self.enum_constant(name, value.ty)
            }
            ("nullif", [_, _]) => self.null_if(arguments),
            ("pg_typeof", [value]) => {
                // The argument stays in the plan, where it takes part in the checks of groups.
                let ty = Type::new(Kind::Regtype);
                let result = Expr::literal(Value::Int(value.ty.oid().into()), ty);
                let unused = Expr::predicate(ExprKind::IsNull(Box::new(self.typed(arguments.remove(0)))));
                Ok(Expr {
                    kind: ExprKind::Case(
                        vec![(Expr::boolean(true), result), (unused, null(ty))],
                        Box::new(null(ty)),
                    ),
                    ty,
                })
            }
            (
                "current_timestamp" | "localtimestamp" | "localtime",
                [Expr { kind: ExprKind::Literal(Value::Int(digits)), ty: INT4 }],
            ) => {
                let time = self.call(name, Vec::new())?;
                let ty = Type::from_name(time.ty.internal_name(), &[*digits as i32])?;
                self.coerce(time, ty, CastContext::Explicit)
            }
            (_, [_])
                if class_of(name).is_none()
                    && let Some(ty) = type_of_cast(name)? =>
            {
                self.coerce(arguments.remove(0), ty, CastContext::Explicit)
            }
            (_, [Expr { kind: ExprKind::Record(fields), .. }])
                if class_of(name).is_none()
                    && let Some((_, value)) = fields.iter().find(|(field, _)| field == name) =>
            {
                Ok(value.clone())
            }
            // Only the binder knows the type of its result.
            ("record_field", _) => fail(SqlState::UNDEFINED_FUNCTION, "function record_field does not exist"),
            _ => self.call(name, arguments),
        }
    }

    fn null_if(&mut self, mut arguments: Vec<Expr>) -> Result<Expr> {
        let second = arguments.remove(1);
        arguments.push(self.beside(Comparison::Equal, &arguments[0], second)?);
        let written = arguments[0].ty;
        let mut operands = self.comparable_together(arguments)?;
        let first = operands.remove(0);
        let result =
            Expr { ty: first.ty, kind: ExprKind::NullIf(Box::new(first), Box::new(operands.remove(0))) };
        // PostgreSQL compares these with wider types without converting them, so the result keeps their type.
        match written.kind {
            Kind::Float4 | Kind::Date | Kind::Timestamp => {
                self.coerce(result, written, CastContext::Explicit)
            }
            Kind::Varchar if result.ty.is(Kind::Varchar) => self.implicitly(result, super::TEXT),
            _ => Ok(result),
        }
    }

    fn make_interval(&mut self, written: &[FunctionArg]) -> Result<Expr> {
        let mut arguments = vec![integer(0); INTERVAL_PARTS.len()];
        for (position, argument) in written.iter().enumerate() {
            let (position, value) = match argument {
                FunctionArg::Named { name, arg, .. }
                | FunctionArg::ExprNamed { name: ast::Expr::Identifier(name), arg, .. } => {
                    (INTERVAL_PARTS.iter().position(|part| *part == identifier(name)), arg)
                }
                FunctionArg::ExprNamed { arg, .. } => (None, arg),
                FunctionArg::Unnamed(value) => (Some(position), value),
            };
            match (position.and_then(|position| arguments.get_mut(position)), value) {
                (Some(slot), FunctionArgExpr::Expr(value)) => *slot = self.expr(value)?,
                _ => {
                    return fail(
                        SqlState::UNDEFINED_FUNCTION,
                        format!("function make_interval has no argument {argument}"),
                    );
                }
            }
        }
        self.call("make_interval", arguments)
    }

    /// Binds a set-returning function in a select list.
    fn set_value(&mut self, name: &str, written: &[FunctionArg]) -> Result<Expr> {
        self.check_set_allowed()?;
        let arguments = self.arguments(written)?;
        let (call, names) = self.set_call(name, arguments)?;
        self.expand_set(call, names)
    }

    pub(super) fn check_set_allowed(&mut self) -> Result<()> {
        let clause = self.scope().clause;
        if !matches!(clause, Clause::Output | Clause::Expanded(_)) {
            return fail(
                SqlState::FEATURE_NOT_SUPPORTED,
                format!("set-returning functions are not allowed in {}", clause.name()),
            );
        }
        Ok(())
    }

    /// Makes the select list return a row for each result of a call, and returns that result.
    pub(super) fn expand_set(&mut self, call: SetCall, names: Vec<&'static str>) -> Result<Expr> {
        let sets = &mut self.scope().calls.sets;
        let known =
            sets.iter().position(|set| set.function == call.function && set.arguments == call.arguments);
        let position = known.unwrap_or_else(|| {
            sets.push(call);
            sets.len() - 1
        });
        Ok(match &sets[position].columns[..] {
            [only] => (*only).into(),
            columns => record(
                names
                    .into_iter()
                    .zip(columns)
                    .map(|(name, column)| (name.to_owned(), (*column).into()))
                    .collect(),
            ),
        })
    }
}
