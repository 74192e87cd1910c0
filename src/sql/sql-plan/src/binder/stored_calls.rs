//! Keeps the calls in a definition bound to the functions that they have found.
//!
//! A stored text is read without a search path: a name means a built-in function if one accepts the arguments, and else the
//! stored ones of the text's own schema and of `public`. So a definition is bound once, in the session of its author, and its
//! text then gets the casts and schemas with which each call finds that very function.

use std::ops::ControlFlow;
use std::sync::Arc;

use photondb_sql_functions::{TypePattern, quote_identifier};
use photondb_sql_value::budget::measure;
use photondb_sql_value::{Error, Kind, Result, Type};
use sqlparser::ast::{self, FunctionArg, FunctionArgExpr, FunctionArguments, VisitMut, VisitorMut};
use sqlparser::tokenizer::Span;

use super::Binder;
use super::calls::types;
use super::literals::null;
use super::routines::{Arguments, Match, can_be_overloaded};
use super::scope::{Clause, NamedValue, Namespace, Relation, Scope};
use crate::names::{TableName, resolve_type, table_name};
use crate::parser::parse_type;
use crate::routine::Routine;
use crate::schema::{Schema, Table};

/// The place where a text will be stored.
pub trait Destination {
    /// The stored functions that a name finds there.
    fn overloads(&self, name: &TableName) -> Vec<Arc<Routine>>;

    /// The name that a database has there as a schema.
    fn schema_name(&self, database: &str) -> String;
}

/// The stored functions that the calls in one syntax tree have found. The default has none.
#[derive(Default)]
pub struct BoundCalls(Vec<BoundCall>);

pub(super) struct BoundCall {
    /// That of its name.
    span: Option<Span>,
    routine: Routine,
    /// The type of each argument, and the parameter that it goes to.
    arguments: Vec<(Type, TypePattern)>,
    /// The names of the last arguments.
    names: Vec<String>,
}

fn span_of(name: &ast::ObjectName) -> Option<Span> {
    Some(name.0.last()?.as_ident()?.span)
}

impl BoundCall {
    pub(super) fn new(name: &ast::ObjectName, found: &Match<'_>, arguments: &Arguments) -> Self {
        let Routine { place, parameters, .. } = found.routine;
        Self {
            span: span_of(name),
            routine: Routine { place: place.clone(), parameters: parameters.clone(), ..Routine::default() },
            arguments: types(&arguments.values).into_iter().zip(found.patterns()).collect(),
            names: arguments.names.clone(),
        }
    }

    /// Whether a name finds its function for some arguments, and among the first functions that it finds at all.
    fn is_found(&self, name: &TableName, arguments: &Arguments, destination: &dyn Destination) -> bool {
        let overloads = destination.overloads(name);
        let is_beside = |other: &Routine| other.place.database == self.routine.place.database;
        let is_own =
            |found: Match<'_>| is_beside(found.routine) && found.routine.has_same_inputs(&self.routine);
        !can_be_overloaded(name)
            && overloads.first().is_some_and(|first| is_beside(first))
            && arguments.choose(name, &overloads).is_ok_and(is_own)
    }
}

impl BoundCalls {
    /// Binds a query: a stored one of the database `home`, or else one of the session.
    pub fn of_query(query: &ast::Query, home: Option<&str>, schema: &dyn Schema) -> Result<Self> {
        let mut binder = Binder::collecting(Some(schema), schema, home);
        measure(|| binder.query(query))?;
        Ok(Self(binder.stored_calls.unwrap_or_default()))
    }

    /// The same for an expression of one row of a table, or of its versions `old` and `new`.
    pub fn of_expression(
        expr: &ast::Expr,
        table: &Table,
        home: Option<&str>,
        schema: &dyn Schema,
    ) -> Result<Self> {
        let bind = |types| -> Result<Self> {
            let mut binder = Binder::collecting(types, schema, home);
            binder.note_enums(table);
            let columns = table.columns.iter();
            let columns: Vec<_> = columns
                .map(|column| NamedValue::new(&column.name, binder.column(column.ty).into()))
                .collect();
            let mut namespace = Namespace::of_relation(table.name.clone(), columns.clone());
            for version in ["old", "new"].into_iter().filter(|version| *version != table.name) {
                let name = version.to_owned();
                namespace.relations.push(Relation { name, columns: columns.clone(), ..Relation::default() });
            }
            binder.scopes.push(Scope::new(namespace, Clause::Scalar("the definition of a table")));
            measure(|| binder.expr(expr))?;
            Ok(Self(binder.stored_calls.unwrap_or_default()))
        };
        // Only the condition of a trigger can name an enum type that no column has.
        bind(None).or_else(|error| bind(Some(schema)).map_err(|_| error))
    }

    /// Whether one of them is this function.
    pub fn contains(&self, routine: &Routine) -> bool {
        self.0.iter().any(|call| call.routine.place == routine.place)
    }

    /// Makes the calls in their tree find the same functions at a destination, also the built-in ones. Returns whether
    /// that has changed it. Fails if no spelling sets a function apart from its overloads.
    pub fn write_into(&self, tree: &mut impl VisitMut, destination: &dyn Destination) -> Result<bool> {
        let mut writer = Writer { calls: &self.0, destination, has_changed: false };
        tree.visit(&mut writer).break_value().map_or(Ok(writer.has_changed), Err)
    }
}

impl<'a> Binder<'a> {
    fn collecting(schema: Option<&'a dyn Schema>, routines: &'a dyn Schema, home: Option<&str>) -> Self {
        Self {
            routine_schema: Some(routines),
            home: home.map(str::to_owned),
            stored_calls: Some(Vec::new()),
            ..Self::new(schema, None)
        }
    }
}

struct Writer<'a> {
    calls: &'a [BoundCall],
    destination: &'a dyn Destination,
    has_changed: bool,
}

impl Writer<'_> {
    fn write_call(&mut self, name: &mut ast::ObjectName, written: &mut [FunctionArg]) -> Result<()> {
        let called = table_name(name)?;
        let Some(call) = self.calls.iter().find(|call| call.span == span_of(name)) else {
            if can_be_overloaded(&called) && !self.destination.overloads(&called).is_empty() {
                self.set_schema(name, "pg_catalog");
            }
            return Ok(());
        };

        let mut arguments = Arguments { values: Vec::new(), names: call.names.clone() };
        for (argument, (given, parameter)) in written.iter_mut().zip(&call.arguments) {
            let ty = match *parameter {
                TypePattern::Exact(ty) if ty != given.without_modifier() && add_cast(argument, ty) => {
                    self.has_changed = true;
                    ty
                }
                _ => *given,
            };
            arguments.values.push(null(ty));
        }
        if call.is_found(&called, &arguments, self.destination) {
            return Ok(());
        }

        let schema = self.destination.schema_name(&call.routine.place.database);
        self.set_schema(name, &schema);
        if call.is_found(&table_name(name)?, &arguments, self.destination) {
            return Ok(());
        }
        Err(Error::unsupported(format!(
            "a call of {name} in a definition that fits another overload as well"
        ))
        .with_hint("Give one of the functions another name."))
    }

    fn set_schema(&mut self, name: &mut ast::ObjectName, schema: &str) {
        let is_plain = quote_identifier(schema) == schema;
        let schema = if is_plain { ast::Ident::new(schema) } else { ast::Ident::with_quote('"', schema) };
        let last = name.0.pop();
        name.0 = [ast::ObjectNamePart::Identifier(schema)].into_iter().chain(last).collect();
        self.has_changed = true;
    }
}

impl VisitorMut for Writer<'_> {
    type Break = Error;

    fn post_visit_expr(&mut self, expr: &mut ast::Expr) -> ControlFlow<Error> {
        match expr {
            ast::Expr::Function(ast::Function { name, args: FunctionArguments::List(list), .. }) => {
                self.write_call(name, &mut list.args).map_or_else(ControlFlow::Break, ControlFlow::Continue)
            }
            _ => ControlFlow::Continue(()),
        }
    }

    fn post_visit_table_factor(&mut self, factor: &mut ast::TableFactor) -> ControlFlow<Error> {
        match factor {
            ast::TableFactor::Table { name, args: Some(ast::TableFunctionArgs { args, .. }), .. }
            | ast::TableFactor::Function { name, args, .. } => {
                self.write_call(name, args).map_or_else(ControlFlow::Break, ControlFlow::Continue)
            }
            _ => ControlFlow::Continue(()),
        }
    }
}

/// Casts an argument, and returns whether its type has a name for that.
fn add_cast(argument: &mut FunctionArg, ty: Type) -> bool {
    let (FunctionArg::Unnamed(value)
    | FunctionArg::Named { arg: value, .. }
    | FunctionArg::ExprNamed { arg: value, .. }) = argument;
    let (FunctionArgExpr::Expr(expr), Some(data_type)) = (value, data_type(ty)) else { return false };

    let operand = std::mem::replace(expr, ast::Expr::Identifier(ast::Ident::new("")));
    let operand = match operand {
        ast::Expr::Value(_) | ast::Expr::Nested(_) => operand,
        other => ast::Expr::Nested(Box::new(other)),
    };
    *expr = ast::Expr::Cast {
        kind: ast::CastKind::DoubleColon,
        expr: Box::new(operand),
        data_type,
        format: None,
    };
    true
}

/// A built-in type as a cast names it, if possible in PostgreSQL's spelling.
fn data_type(ty: Type) -> Option<ast::DataType> {
    if matches!(ty.kind, Kind::Enum | Kind::Record) {
        return None;
    }
    let named = |name: String| {
        let element = ast::DataType::Custom(vec![ast::Ident::new(name)].into(), Vec::new());
        if !ty.is_array {
            return element;
        }
        ast::DataType::Array(ast::ArrayElemTypeDef::SquareBracket(Box::new(element), None))
    };
    // `character` would mean a length of one.
    let is_same = |written: &ast::DataType| resolve_type(written).is_ok_and(|found| found == ty);
    let names = [ty.element().to_string(), ty.element().internal_name().to_owned()];
    names.into_iter().map(named).find(|written| {
        is_same(written) && parse_type(&written.to_string()).is_ok_and(|parsed| is_same(&parsed))
    })
}
