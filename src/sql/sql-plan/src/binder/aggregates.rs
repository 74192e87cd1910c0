//! Calls of aggregates and window functions.

use photondb_sql_functions::Class;
use photondb_sql_value::{CastContext, Error, Kind, Result, SqlState, Type};
use sqlparser::ast::{self, FunctionArg, FunctionArgExpr, FunctionArgumentClause, WindowFrameBound};

use super::calls::class_of;
use super::coercion::can_coerce;
use super::ordering::{is_volatile, sort_key};
use super::scope::Clause;
use super::{Binder, INT4, INT8, fail, refuse, unsupported};
use crate::expr::{Column, Expr};
use crate::names::identifier;
use crate::plan::{AggregateCall, FrameBound, FrameUnit, SortKey, WindowCall};

/// The result of `GROUPING` has a bit for each argument.
const GROUPING_ARGUMENTS_MAX: usize = 31;
const AGGREGATE_ARGUMENTS: Clause = Clause::Scalar("the arguments of aggregates");

/// Adds a call to those of a query, unless it can share one of them. Returns the column of its result.
fn register<T: PartialEq>(
    calls: &mut Vec<(Column, T)>,
    column: Column,
    call: T,
    can_share: bool,
) -> Result<Expr> {
    if let Some((known, _)) = calls.iter().find(|(_, known)| can_share && *known == call) {
        return Ok((*known).into());
    }
    calls.push((column, call));
    super::select_list::check_width(calls.len())?;
    Ok(column.into())
}

fn inputs(call: &AggregateCall) -> impl Iterator<Item = &Expr> {
    call.arguments.iter().chain(&call.filter).chain(call.order.iter().map(|key| &key.expr))
}

fn is_repeatable(call: &AggregateCall) -> bool {
    !inputs(call).any(is_volatile)
}

impl Binder<'_> {
    pub(super) fn aggregate_or_window(
        &mut self,
        name: &str,
        syntax: &ast::Function,
        list: &ast::FunctionArgumentList,
    ) -> Result<Expr> {
        let class = class_of(name);
        let is_window = class == Some(Class::Window);
        refuse(&[
            (is_window && !syntax.within_group.is_empty(), "a hypothetical-set aggregate"),
            (is_window && syntax.filter.is_some(), "FILTER for a window function that is no aggregate"),
        ])?;
        if (class == Some(Class::OrderedSet)) == syntax.within_group.is_empty() {
            let demand = if syntax.within_group.is_empty() { "requires" } else { "cannot have" };
            return fail(SqlState::WRONG_OBJECT_TYPE, format!("{name} {demand} WITHIN GROUP"));
        }
        let mut ranked = Type::default();
        let bind = |binder: &mut Self| binder.aggregate_call(name, syntax, list, &mut ranked);
        let result = match &syntax.over {
            Some(window) => self.window(window, bind),
            None if is_window => {
                fail(SqlState::WRONG_OBJECT_TYPE, format!("window function {name} requires an OVER clause"))
            }
            None => self.aggregate(bind),
        };
        self.with_rank(result?, ranked)
    }

    /// Binds the arguments of an aggregate. Also returns its level: that of the innermost query whose columns they read.
    fn with_level<T>(&mut self, bind: impl FnOnce(&mut Self) -> Result<T>) -> Result<(T, usize)> {
        let references: Vec<usize> = self.scopes.iter().map(|scope| scope.references).collect();
        let bound = self.in_clause(AGGREGATE_ARGUMENTS, bind)?;
        let level =
            self.scopes.iter().zip(&references).rposition(|(scope, before)| scope.references > *before);
        Ok((bound, level.unwrap_or(references.len() - 1)))
    }

    fn aggregate(&mut self, bind: impl FnOnce(&mut Self) -> Result<(AggregateCall, Type)>) -> Result<Expr> {
        let ((call, ty), level) = self.with_level(bind)?;
        let column = self.column(ty);
        if self.returns_undeclared_integer(call.function.name, &call.arguments) {
            self.undeclared_integers.insert(column.id);
        }
        let is_outer = level + 1 < self.scopes.len();
        let scope = &mut self.scopes[level];
        if is_outer && inputs(&call).any(|input| scope.calls.is_aggregated(input)) {
            return fail(SqlState::GROUPING_ERROR, "aggregate function calls cannot be nested");
        }
        if !matches!(scope.clause, Clause::Output | Clause::Grouped(_)) {
            return fail(
                SqlState::GROUPING_ERROR,
                format!("aggregate functions are not allowed in {}", scope.clause.name()),
            );
        }
        let can_share = scope.calls.shares_volatile || is_repeatable(&call);
        register(&mut scope.calls.aggregates, column, call, can_share)
    }

    pub(super) fn grouping(&mut self, written: &[FunctionArg]) -> Result<Expr> {
        let (arguments, level) = self.with_level(|binder| binder.arguments(written))?;
        if arguments.len() > GROUPING_ARGUMENTS_MAX {
            return fail(
                SqlState::TOO_MANY_ARGUMENTS,
                format!("GROUPING can have {GROUPING_ARGUMENTS_MAX} arguments at most"),
            );
        }
        let column = self.column(INT4);
        let scope = &mut self.scopes[level];
        if !matches!(scope.clause, Clause::Output | Clause::Grouped(_)) {
            return fail(
                SqlState::GROUPING_ERROR,
                format!("grouping operations are not allowed in {}", scope.clause.name()),
            );
        }
        register(&mut scope.calls.groupings, column, arguments, true)
    }

    /// Sets `ranked` to the type of an extreme, which is found by the ranks of the values.
    fn aggregate_call(
        &mut self,
        name: &str,
        syntax: &ast::Function,
        list: &ast::FunctionArgumentList,
        ranked: &mut Type,
    ) -> Result<(AggregateCall, Type)> {
        let mut arguments = match &list.args[..] {
            [FunctionArg::Unnamed(FunctionArgExpr::Wildcard)] => Vec::new(),
            [] if name == "count" => {
                return fail(SqlState::WRONG_OBJECT_TYPE, "count needs an argument, or *");
            }
            written => self.arguments(written)?,
        };
        let mut order = self.sort_keys(&syntax.within_group)?;
        arguments.extend(self.exprs(syntax.within_group.iter().map(|key| &key.expr))?);
        for clause in &list.clauses {
            let FunctionArgumentClause::OrderBy(keys) = clause else { return unsupported(clause) };
            order.extend(self.sort_keys(keys)?);
        }
        let is_distinct = list.duplicate_treatment == Some(ast::DuplicateTreatment::Distinct);
        if is_distinct && !order.iter().all(|key| arguments.contains(&key.expr)) {
            let message = "in an aggregate with DISTINCT, ORDER BY expressions must appear in argument list";
            return fail(SqlState::INVALID_COLUMN_REFERENCE, message);
        }
        // `DISTINCT` also sorts, but the executor would sort an enum by its letters.
        let has_enum = arguments.iter().any(|argument| argument.ty.is(Kind::Enum));
        if is_distinct && order.is_empty() && has_enum && name.ends_with("_agg") {
            let ascending =
                |expr: &Expr| SortKey { expr: expr.clone(), is_descending: false, nulls_first: false };
            order = arguments.iter().map(ascending).collect();
        }
        let order = self.rank_keys(order)?;
        if let ("min" | "max", [value]) = (name, &arguments[..]) {
            *ranked = value.ty;
            arguments = vec![self.rank(arguments.remove(0))?];
        }
        let (resolution, mut arguments) = self.resolve(name, arguments)?;
        if is_distinct {
            arguments =
                arguments.into_iter().map(|argument| self.comparable(argument)).collect::<Result<_>>()?;
        }
        let filter = syntax
            .filter
            .as_ref()
            .map(|filter| {
                self.in_clause(Clause::Scalar("FILTER"), |binder| binder.condition(filter, "FILTER"))
            })
            .transpose()?;
        Ok((
            AggregateCall { function: resolution.function, arguments, is_distinct, filter, order },
            resolution.result,
        ))
    }

    fn sort_keys(&mut self, keys: &[ast::OrderByExpr]) -> Result<Vec<SortKey>> {
        keys.iter().map(|key| sort_key(self.key(&key.expr)?, key)).collect()
    }

    fn key(&mut self, expr: &ast::Expr) -> Result<Expr> {
        let expr = self.expr(expr)?;
        self.comparable(expr)
    }

    fn window(
        &mut self,
        window: &ast::WindowType,
        bind: impl FnOnce(&mut Self) -> Result<(AggregateCall, Type)>,
    ) -> Result<Expr> {
        let clause = self.scope().clause;
        if clause != Clause::Output {
            let state = if clause == AGGREGATE_ARGUMENTS {
                SqlState::GROUPING_ERROR
            } else {
                SqlState::WINDOWING_ERROR
            };
            return fail(state, format!("window functions are not allowed in {}", clause.name()));
        }
        let specification = match window {
            ast::WindowType::NamedWindow(name) => self.named_window(name)?,
            ast::WindowType::WindowSpec(specification) => self.complete_window(specification)?,
        };
        self.in_clause(Clause::Grouped("the arguments and definitions of window functions"), |binder| {
            let (call, ty) = bind(binder)?;
            refuse(&[
                (call.is_distinct, "DISTINCT in a window function"),
                (!call.order.is_empty(), "an aggregate with an order of its own as a window function"),
            ])?;
            let mut window = WindowCall {
                call,
                partition: specification
                    .partition_by
                    .iter()
                    .map(|key| binder.key(key))
                    .collect::<Result<_>>()?,
                order: binder.sort_keys(&specification.order_by).and_then(|keys| binder.rank_keys(keys))?,
                unit: FrameUnit::Range,
                start: FrameBound::Unbounded,
                end: FrameBound::CurrentRow,
            };
            if let Some(frame) = &specification.window_frame {
                binder.frame(frame, &mut window)?;
            }
            let column = binder.column(ty);
            if binder.returns_undeclared_integer(window.call.function.name, &window.call.arguments) {
                binder.undeclared_integers.insert(column.id);
            }
            let calls = &mut binder.scope().calls;
            let can_share = calls.shares_volatile || is_repeatable(&window.call);
            register(&mut calls.windows, column, window, can_share)
        })
    }

    /// Records the definitions of a `WINDOW` clause.
    pub(super) fn define_windows(&mut self, definitions: &[ast::NamedWindowDefinition]) -> Result<()> {
        super::select_list::check_width(definitions.len())?;
        for ast::NamedWindowDefinition(name, definition) in definitions {
            let ast::NamedWindowExpr::WindowSpec(specification) = definition else {
                return unsupported(definition);
            };
            if self.named_window(name).is_ok() {
                return fail(
                    SqlState::WINDOWING_ERROR,
                    format!("window \"{}\" is already defined", identifier(name)),
                );
            }
            let specification = self.complete_window(specification)?;
            self.scope().named_windows.push((identifier(name), specification));
        }
        Ok(())
    }

    fn named_window(&mut self, name: &ast::Ident) -> Result<ast::WindowSpec> {
        let name = identifier(name);
        match self.scope().named_windows.iter().find(|(known, _)| *known == name) {
            Some((_, specification)) => Ok(super::deep_copy(specification)),
            None => fail(SqlState::UNDEFINED_OBJECT, format!("window \"{name}\" does not exist")),
        }
    }

    /// Adds what a window inherits from the one that it names.
    fn complete_window(&mut self, written: &ast::WindowSpec) -> Result<ast::WindowSpec> {
        let mut complete = super::deep_copy(written);
        if let Some(name) = complete.window_name.take() {
            let base = self.named_window(&name)?;
            let has_two_orders = !base.order_by.is_empty() && !complete.order_by.is_empty();
            if has_two_orders || base.window_frame.is_some() || !complete.partition_by.is_empty() {
                return fail(
                    SqlState::WINDOWING_ERROR,
                    format!("cannot override a clause of window \"{}\"", identifier(&name)),
                );
            }
            complete.partition_by = base.partition_by;
            complete.order_by.extend(base.order_by);
        }
        Ok(complete)
    }

    fn frame(&mut self, frame: &ast::WindowFrame, window: &mut WindowCall) -> Result<()> {
        window.unit = match frame.units {
            ast::WindowFrameUnits::Rows => FrameUnit::Rows,
            ast::WindowFrameUnits::Range => FrameUnit::Range,
            ast::WindowFrameUnits::Groups if window.order.is_empty() => {
                return fail(SqlState::WINDOWING_ERROR, "GROUPS mode requires an ORDER BY clause");
            }
            ast::WindowFrameUnits::Groups => FrameUnit::Groups,
        };
        let end = frame.end_bound.as_ref().unwrap_or(&WindowFrameBound::CurrentRow);
        if let (WindowFrameBound::Following(None), _)
        | (_, WindowFrameBound::Preceding(None))
        | (
            WindowFrameBound::CurrentRow | WindowFrameBound::Following(_),
            WindowFrameBound::Preceding(_),
        )
        | (WindowFrameBound::Following(_), WindowFrameBound::CurrentRow) = (&frame.start_bound, end)
        {
            return fail(
                SqlState::WINDOWING_ERROR,
                format!("a frame cannot reach from {} to {end}", frame.start_bound),
            );
        }
        window.start = self.frame_bound(&frame.start_bound, window)?;
        window.end = self.frame_bound(end, window)?;
        Ok(())
    }

    fn frame_bound(&mut self, bound: &WindowFrameBound, window: &WindowCall) -> Result<FrameBound> {
        Ok(match bound {
            WindowFrameBound::CurrentRow => FrameBound::CurrentRow,
            WindowFrameBound::Preceding(None) | WindowFrameBound::Following(None) => FrameBound::Unbounded,
            WindowFrameBound::Preceding(Some(offset)) => {
                FrameBound::Preceding(self.frame_offset(offset, window)?)
            }
            WindowFrameBound::Following(Some(offset)) => {
                FrameBound::Following(self.frame_offset(offset, window)?)
            }
        })
    }

    fn frame_offset(&mut self, offset: &ast::Expr, window: &WindowCall) -> Result<Expr> {
        let references = self.scope().references;
        let offset = self.in_clause(Clause::Scalar("a frame"), |binder| binder.expr(offset))?;
        if self.scope().references > references {
            return fail(
                SqlState::INVALID_COLUMN_REFERENCE,
                "the offset of a frame must not contain variables",
            );
        }
        if window.unit != FrameUnit::Range {
            return self.coerce(offset, INT8, CastContext::Assignment);
        }
        let [key] = &window.order[..] else {
            return fail(
                SqlState::WINDOWING_ERROR,
                "RANGE with offset PRECEDING/FOLLOWING requires exactly one ORDER BY column",
            );
        };
        let kind = match key.expr.ty.kind {
            Kind::Int2 | Kind::Int4 | Kind::Int8 => Some(Kind::Int8),
            Kind::Float4 | Kind::Float8 => Some(Kind::Float8),
            Kind::Numeric => Some(Kind::Numeric),
            Kind::Date | Kind::Time | Kind::Timestamp | Kind::Timestamptz | Kind::Interval => {
                Some(Kind::Interval)
            }
            _ => None,
        };
        match kind.map(Type::new) {
            Some(ty) if !key.expr.ty.is_array && can_coerce(offset.ty, ty, CastContext::Implicit) => {
                self.implicitly(offset, ty)
            }
            _ => Err(Error::unsupported(format!(
                "RANGE over {} with an offset of type {}",
                key.expr.ty, offset.ty
            ))),
        }
    }
}
