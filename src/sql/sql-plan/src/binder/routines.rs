//! Calls of stored functions: the choice among overloads, their arguments, and the shapes of their results.

use std::sync::Arc;

use photondb_sql_functions::{
    BestFit, Class, TypePattern, Volatility, best_fit, resolve_function, stored_call,
};
use photondb_sql_value::{CastContext, Error, Kind, Record, Result, SqlState, Type, Value};
use sqlparser::ast::{self, FunctionArg, FunctionArgExpr};

use super::calls::{class_of, type_of_cast, types};
use super::coercion::can_coerce;
use super::literals::{integer, null};
use super::records::record;
use super::scope::{NamedValue, Relation};
use super::stored_calls::BoundCall;
use super::tables::Source;
use super::{Binder, INT8, TEXT, UNKNOWN, fail};
use crate::expr::{Expr, ExprKind};
use crate::names::{TableName, identifier, table_name};
use crate::parser::parse_expression;
use crate::plan::{Plan, SetCall};
use crate::procedural::{ROW_FUNCTION, TABLE_FUNCTION, VARIABLE_FUNCTION};
use crate::routine::{ParameterMode, Routine, RoutineType, Stability};

const RECORD: Type = Type::new(Kind::Record);

/// What looks like a function, but is bound by other rules.
const SPECIAL_FORMS: &str = "array coalesce enum_first enum_last enum_range greatest grouping json_to_record \
    json_to_recordset jsonb_to_record jsonb_to_recordset least make_interval nullif pg_typeof row search user \
    current_role current_catalog";

type Fields = Vec<(String, Type)>;

/// The arguments of a call. The last ones may have names.
pub(super) struct Arguments {
    pub values: Vec<Expr>,
    pub names: Vec<String>,
}

/// An overload that accepts some arguments.
pub(super) struct Match<'a> {
    pub routine: &'a Routine,
    /// For each argument, the position among the inputs that it goes to, and the type that it needs.
    targets: Vec<(usize, Type)>,
    /// The type of `anyelement`.
    element: Type,
}

/// Whether the syntax alone suggests that a call is one of a stored function.
pub fn may_be_routine(name: &TableName) -> bool {
    let is_built_in = class_of(&name.name).is_some()
        || [ROW_FUNCTION, TABLE_FUNCTION, VARIABLE_FUNCTION].contains(&name.name.as_str())
        || super::row_types::Populating::named(&name.name).is_some()
        || SPECIAL_FORMS.split_whitespace().any(|form| form == name.name)
        || type_of_cast(&name.name).is_ok_and(|ty| ty.is_some());
    match name.schema.as_deref() {
        Some("pg_catalog" | "information_schema" | "pg_temp") => false,
        Some(_) => true,
        None => !is_built_in,
    }
}

/// Whether a stored function hides what a name means otherwise: a cast or `search`, whose names applications written for
/// PostgreSQL may use.
fn can_be_hidden(name: &str) -> bool {
    name == "search" || type_of_cast(name).is_ok_and(|ty| ty.is_some())
}

/// Whether a name without a schema can mean both something built-in and a stored function.
pub(super) fn can_be_overloaded(name: &TableName) -> bool {
    name.schema.is_none() && (class_of(&name.name).is_some() || can_be_hidden(&name.name))
}

/// The fields that the arguments of a call promise for its result.
pub(super) fn result_fields(arguments: &[Expr]) -> Option<Fields> {
    let ExprKind::Literal(Value::Record(shape)) = &arguments.get(2)?.kind else { return None };
    Some(shape.names.iter().cloned().zip(shape.types.iter().copied()).collect())
}

impl Arguments {
    fn positional_count(&self) -> usize {
        self.values.len() - self.names.len()
    }

    /// `None` if the overload does not accept them.
    fn matched<'a>(&self, routine: &'a Routine) -> Option<Match<'a>> {
        let inputs: Vec<_> = routine.inputs().collect();
        let variadic = inputs.iter().position(|input| input.mode == ParameterMode::Variadic);
        let mut positions: Vec<usize> =
            (0..self.positional_count()).map(|position| position.min(variadic.unwrap_or(position))).collect();
        for name in &self.names {
            let position = inputs.iter().position(|input| input.name == *name)?;
            (!positions.contains(&position) && Some(position) != variadic)
                .then(|| positions.push(position))?;
        }
        let is_covered =
            |position: usize| positions.contains(&position) || inputs[position].default.is_some();
        if positions.iter().any(|position| *position >= inputs.len()) || !(0..inputs.len()).all(is_covered) {
            return None;
        }

        // Each further argument is an element of the last parameter.
        let whole = |position: usize, ty: Type| {
            if Some(position) == variadic && ty != UNKNOWN { ty.array() } else { ty }
        };
        let pairs = || positions.iter().copied().zip(self.values.iter().map(|value| value.ty));
        let mut elements =
            pairs().filter_map(|(position, ty)| inputs[position].ty.element_of(whole(position, ty)));
        let element = elements.next().unwrap_or(UNKNOWN);
        if elements.any(|other| other != element) {
            return None;
        }

        let target = |(position, given): (usize, Type)| {
            let ty = inputs[position].ty.value_type(element);
            let ty = if Some(position) == variadic { ty.element() } else { ty };
            can_coerce(given, ty, CastContext::Implicit).then_some((position, ty))
        };
        Some(Match { routine, targets: pairs().map(target).collect::<Option<_>>()?, element })
    }

    /// PostgreSQL prefers exact types, then the preferred types of categories, and takes a bare string for text.
    fn score(&self, found: &Match<'_>) -> [usize; 4] {
        let inputs: Vec<_> = found.routine.inputs().collect();
        let count = |test: &dyn Fn(Type, Type) -> bool| {
            let pairs = self.values.iter().zip(&found.targets);
            pairs
                .filter(|(value, (position, ty))| {
                    !inputs[*position].ty.is_polymorphic() && test(value.ty.without_modifier(), *ty)
                })
                .count()
        };
        let is_preferred =
            |ty: Type| matches!(ty.kind, Kind::Text | Kind::Float8 | Kind::Timestamptz | Kind::Bool);
        [
            count(&|given, ty| given == ty),
            count(&|given, ty| given == UNKNOWN && !ty.is_array && ty.kind.is_string()),
            count(&|given, ty| {
                given != ty
                    && is_preferred(ty)
                    && (given != UNKNOWN || ty.kind.is_string() || ty.kind == Kind::Float8)
            }),
            usize::from(inputs.iter().all(|input| input.mode != ParameterMode::Variadic)),
        ]
    }

    fn best_matches<'a>(&self, routines: &'a [Arc<Routine>]) -> Vec<Match<'a>> {
        let mut matches: Vec<_> = routines.iter().filter_map(|routine| self.matched(routine)).collect();
        let best = matches.iter().map(|found| self.score(found)).max();
        matches.retain(|found| Some(self.score(found)) == best);
        matches
    }

    /// Whether a built-in function fits better than the stored ones of its name.
    fn prefers_built_in(&self, name: &TableName, routines: &[Arc<Routine>]) -> Result<bool> {
        if name.schema.is_some() || class_of(&name.name).is_none() {
            return Ok(false);
        }
        let stored: Vec<_> = self.best_matches(routines).iter().map(Match::patterns).collect();
        // Built-in functions have no names for their parameters.
        if !self.names.is_empty() {
            return Ok(stored.is_empty());
        }
        match best_fit(&name.name, &types(&self.values), &stored) {
            BestFit::BuiltIn => Ok(true),
            BestFit::Stored => Ok(false),
            BestFit::Both => Err(self.error(name, SqlState::AMBIGUOUS_FUNCTION, "is not unique")),
        }
    }

    pub(super) fn choose<'a>(&self, name: &TableName, routines: &'a [Arc<Routine>]) -> Result<Match<'a>> {
        let mut matches = self.best_matches(routines);
        let (state, problem) = match (matches.pop(), matches.is_empty()) {
            (Some(only), true) => return Ok(only),
            (Some(_), false) => (SqlState::AMBIGUOUS_FUNCTION, "is not unique"),
            (None, _) => (SqlState::UNDEFINED_FUNCTION, "does not exist"),
        };
        Err(self.error(name, state, problem))
    }

    fn error(&self, name: &TableName, state: SqlState, problem: &str) -> Error {
        let labels = std::iter::repeat_n(String::new(), self.positional_count())
            .chain(self.names.iter().map(|name| format!("{name} => ")));
        let listed: Vec<_> = labels
            .zip(&self.values)
            .map(|(label, value)| format!("{label}{}", value.ty.without_modifier()))
            .collect();
        Error::new(state, format!("function {name}({}) {problem}", listed.join(", ")))
            .with_hint("You might need to add explicit type casts.")
    }
}

impl Match<'_> {
    /// The parameter for each argument.
    pub(super) fn patterns(&self) -> Vec<TypePattern> {
        let inputs: Vec<_> = self.routine.inputs().collect();
        let pattern = |(position, ty): &(usize, Type)| match inputs[*position].ty {
            RoutineType::AnyArray if ty.is_array => TypePattern::Array,
            RoutineType::AnyElement | RoutineType::AnyArray => TypePattern::Element,
            _ => TypePattern::Exact(*ty),
        };
        self.targets.iter().map(pattern).collect()
    }
}

impl Binder<'_> {
    /// The stored functions that a call can mean. In a stored text, they only add overloads to scalar built-in ones.
    pub(super) fn routines_named(&self, name: &TableName) -> Vec<Arc<Routine>> {
        let may_overload = can_be_overloaded(name)
            && (self.home.is_none()
                || class_of(&name.name) == Some(Class::Scalar)
                || can_be_hidden(&name.name));
        match self.routine_schema {
            Some(schema) if may_overload || may_be_routine(name) => {
                schema.routines(self.home.as_deref(), name)
            }
            _ => Vec::new(),
        }
    }

    fn routine_arguments(&mut self, written: &[FunctionArg]) -> Result<Arguments> {
        let mut arguments = Arguments { values: Vec::new(), names: Vec::new() };
        for argument in written {
            match argument {
                FunctionArg::Named { name, arg: FunctionArgExpr::Expr(value), .. }
                | FunctionArg::ExprNamed {
                    name: ast::Expr::Identifier(name),
                    arg: FunctionArgExpr::Expr(value),
                    ..
                } => {
                    arguments.names.push(identifier(name));
                    arguments.values.push(self.expr(value)?);
                }
                _ if !arguments.names.is_empty() => {
                    return fail(SqlState::SYNTAX_ERROR, "positional argument cannot follow named argument");
                }
                other => arguments.values.extend(self.arguments(std::slice::from_ref(other))?),
            }
        }
        Ok(arguments)
    }

    /// Chooses the stored function for a call.
    fn choose_routine<'r>(
        &mut self,
        name: &ast::ObjectName,
        routines: &'r [Arc<Routine>],
        arguments: &Arguments,
    ) -> Result<Match<'r>> {
        let found = arguments.choose(&table_name(name)?, routines)?;
        if let Some(calls) = &mut self.stored_calls {
            calls.push(BoundCall::new(name, &found, arguments));
        }
        Ok(found)
    }

    /// Whether a call in `FROM` means a built-in function, although there are stored ones of its name.
    pub(super) fn is_built_in_source(
        &mut self,
        name: &TableName,
        routines: &[Arc<Routine>],
        written: &[FunctionArg],
    ) -> Result<bool> {
        if routines.is_empty() || self.home.is_some() || !can_be_overloaded(name) {
            return Ok(routines.is_empty());
        }
        let bind = |binder: &mut Self| binder.routine_arguments(written);
        self.laterally(|binder| binder.without_columns("functions in FROM", bind))?
            .prefers_built_in(name, routines)
    }

    /// Binds a call in an expression. `None` if it means a built-in function that binds its arguments in its own way.
    pub(super) fn routine_value(
        &mut self,
        written_name: &ast::ObjectName,
        routines: &[Arc<Routine>],
        written: &[FunctionArg],
    ) -> Result<Option<Expr>> {
        let name = &table_name(written_name)?;
        let arguments = self.routine_arguments(written)?;
        let is_plain = name.schema.is_none() && arguments.names.is_empty();
        let resolves = || is_plain && resolve_function(&name.name, &types(&arguments.values)).is_ok();
        // A stored text has the schema of each stored function that a built-in one could replace.
        let is_built_in =
            if self.home.is_some() { resolves() } else { arguments.prefers_built_in(name, routines)? };
        if is_built_in && class_of(&name.name) == Some(Class::Scalar) && resolves() {
            return self.call(&name.name, arguments.values).map(Some);
        }
        if is_built_in {
            return Ok(None);
        }

        let found = self.choose_routine(written_name, routines, &arguments)?;
        let fields = self.declared_fields(&found)?;
        let ty = found.routine.result.value_type(found.element);
        let volatility = volatility(found.routine);
        let arguments = self.call_arguments(&found, arguments.values, fields.as_ref())?;
        if !found.routine.is_set {
            return Ok(Some(Expr {
                kind: ExprKind::Call(stored_call(Class::Scalar, volatility), arguments),
                ty,
            }));
        }

        self.check_set_allowed()?;
        let column = self.column(ty);
        self.record_fields.extend(fields.map(|fields| (column.id, fields)));
        let call =
            SetCall { function: stored_call(Class::Set, volatility), arguments, columns: vec![column] };
        self.expand_set(call, Vec::new()).map(Some)
    }

    /// Binds a call in `FROM`, where a function that returns no set has one row.
    pub(super) fn routine_source(
        &mut self,
        written_name: &ast::ObjectName,
        routines: &[Arc<Routine>],
        written: &[FunctionArg],
        has_ordinality: bool,
        alias: Option<&ast::TableAlias>,
    ) -> Result<Source> {
        let name = table_name(written_name)?;
        let bind = |binder: &mut Self| {
            let arguments = binder.routine_arguments(written)?;
            let found = binder.choose_routine(written_name, routines, &arguments)?;
            let fields = binder.source_fields(&found, alias)?;
            let result = binder.column(found.routine.result.value_type(found.element));
            let arguments = binder.call_arguments(&found, arguments.values, fields.as_ref())?;
            let function = stored_call(Class::Set, volatility(found.routine));
            let number = has_ordinality.then(|| binder.column(INT8));
            let call = SetCall { function, arguments, columns: vec![result] };
            let plan = Plan::Expand(Box::new(Plan::single_row()), vec![call], number);

            let is_scalar = fields.is_none();
            let mut values = match fields {
                Some(fields) => {
                    binder.record_fields.insert(result.id, fields);
                    binder.fields(result.into())?
                }
                None => {
                    let output =
                        found.routine.outputs().map(|only| only.name.clone()).find(|name| !name.is_empty());
                    let unnamed = || alias.map_or_else(|| name.name.clone(), |alias| identifier(&alias.name));
                    vec![(output.unwrap_or_else(unnamed), result.into())]
                }
            };
            values.extend(number.map(|number| ("ordinality".to_owned(), number.into())));
            let (names, values): (Vec<_>, Vec<_>) = values.into_iter().unzip();
            let plan = binder.project(plan, values);
            let columns = names
                .iter()
                .zip(plan.columns())
                .map(|(name, column)| NamedValue::new(name, column.into()))
                .collect();
            Source::new(
                plan,
                Relation { name: name.name.clone(), columns, is_scalar, ..Relation::default() },
                alias,
            )
        };
        self.laterally(|binder| binder.without_columns("functions in FROM", bind))
    }

    /// The fields of a result in `FROM`. Those of a mere `record` are given by the alias.
    fn source_fields(
        &mut self,
        found: &Match<'_>,
        alias: Option<&ast::TableAlias>,
    ) -> Result<Option<Fields>> {
        let declared = self.declared_fields(found)?;
        let mut defined = Vec::new();
        for column in alias.iter().flat_map(|alias| &alias.columns) {
            if let Some(data_type) = &column.data_type {
                defined.push((identifier(&column.name), self.data_type(data_type)?));
            }
        }
        match (
            declared.is_none() && found.routine.result.value_type(found.element) == RECORD,
            defined.is_empty(),
        ) {
            (true, false) => Ok(Some(defined)),
            (false, true) => Ok(declared),
            (true, true) => fail(
                SqlState::SYNTAX_ERROR,
                "a column definition list is required for functions returning \"record\"",
            ),
            (false, false) => fail(
                SqlState::SYNTAX_ERROR,
                "a column definition list is only allowed for functions returning \"record\"",
            ),
        }
    }

    fn declared_fields(&self, found: &Match<'_>) -> Result<Option<Fields>> {
        let routine = found.routine;
        match &routine.result {
            RoutineType::Trigger => {
                fail(SqlState::FEATURE_NOT_SUPPORTED, "trigger functions can only be called as triggers")
            }
            RoutineType::Row(name) => {
                let missing = || {
                    Error::new(SqlState::UNDEFINED_OBJECT, format!("type \"{}\" does not exist", name.name))
                };
                let table =
                    self.routine_schema.and_then(|schema| schema.row_type(name)).ok_or_else(missing)?;
                Ok(Some(table.columns.iter().map(|column| (column.name.clone(), column.ty)).collect()))
            }
            RoutineType::Record if routine.outputs().count() > 1 => {
                let fields = routine.outputs().zip(1..).map(|(output, number)| {
                    let name =
                        if output.name.is_empty() { format!("column{number}") } else { output.name.clone() };
                    (name, output.ty.value_type(found.element))
                });
                Ok(Some(fields.collect()))
            }
            _ => Ok(None),
        }
    }

    /// The constants that identify the function, and then a value for each of its inputs.
    fn call_arguments(
        &mut self,
        found: &Match<'_>,
        values: Vec<Expr>,
        fields: Option<&Fields>,
    ) -> Result<Vec<Expr>> {
        let Match { routine, targets, element } = found;
        if *element == UNKNOWN && routine.inputs().any(|input| input.ty.is_polymorphic()) {
            return fail(
                SqlState::DATATYPE_MISMATCH,
                "could not determine polymorphic type because input has type unknown",
            );
        }
        if self.routines != Some(Stability::Volatile) {
            self.routines = Some(routine.stability);
        }

        let shape = fields.map_or(Value::Null, |fields| {
            let (names, types): (Vec<_>, Vec<_>) = fields.iter().cloned().unzip();
            Value::Record(Arc::new(Record { values: vec![Value::Null; names.len()], names, types }))
        });
        let mut arguments = vec![
            Expr::literal(Value::Uuid(routine.place.table.to_be_bytes()), Type::new(Kind::Uuid)),
            integer(routine.place.position as i64),
            Expr::literal(shape, RECORD),
        ];

        let mut given: Vec<Vec<Expr>> = routine.inputs().map(|_| Vec::new()).collect();
        for (value, (position, ty)) in values.into_iter().zip(targets) {
            given[*position].push(self.implicitly(value, *ty)?);
        }
        for (input, mut values) in routine.inputs().zip(given) {
            let ty = input.ty.value_type(*element);
            arguments.push(if values.is_empty() {
                let text = input.default.as_deref().unwrap_or("NULL");
                let outer_home = self.home.replace(routine.place.database.clone());
                let outer_calls = self.stored_calls.take();
                let default = self.nested(8, |binder| {
                    binder.without_columns("DEFAULT", |binder| binder.expr(&parse_expression(text)?))
                })?;
                self.home = outer_home;
                self.stored_calls = outer_calls;
                self.coerce(default, ty, CastContext::Assignment)?
            } else if input.mode == ParameterMode::Variadic {
                Expr { kind: ExprKind::Array(values), ty }
            } else {
                values.remove(0)
            });
        }
        Ok(arguments)
    }

    /// Binds what stands for a row variable of PL/pgSQL: whether it is null, and then the name and the value of each field.
    pub(super) fn row_of_variable(&mut self, written: &[FunctionArg]) -> Result<Expr> {
        let malformed = || {
            Error::new(SqlState::UNDEFINED_FUNCTION, "this function is only for the variables of PL/pgSQL")
        };
        let mut arguments = self.arguments(written)?.into_iter();
        let is_null = arguments.next().ok_or_else(malformed)? == Expr::boolean(true);
        let mut fields = Vec::new();
        while let Some(name) = arguments.next() {
            let (ExprKind::Literal(Value::Text(name)), Some(value)) = (name.kind, arguments.next()) else {
                return Err(malformed());
            };
            fields.push((
                name.to_string(),
                if value.ty == UNKNOWN { self.implicitly(value, TEXT)? } else { value },
            ));
        }

        // Its fields stay known, and read as null.
        let row = record(fields);
        Ok(if is_null {
            Expr {
                kind: ExprKind::Case(vec![(Expr::boolean(true), null(RECORD))], Box::new(row)),
                ty: RECORD,
            }
        } else {
            row
        })
    }
}

fn volatility(routine: &Routine) -> Volatility {
    if routine.stability == Stability::Volatile { Volatility::Volatile } else { Volatility::Stable }
}
