//! Calls of stored functions from ReQL, whose arguments and results are values of documents.

use std::sync::Arc;

use photondb_datum::{Datum, Object, Text};
use photondb_exec::{CallMode, FunctionCall, StatementTables};
use photondb_reql::{Constraint, ErrorKind, ReqlError};
use photondb_server::database::OpenDatabase;
use photondb_sql_exec::Row;
use photondb_sql_functions::quote_identifier;
use photondb_sql_plan::{OutputColumn, Parameter, ParameterMode, Routine, RoutineType};
use photondb_sql_schema::{is_granted, root_database, schema_name};
use photondb_sql_value::{Error, Kind, Reason, Result, SqlState, Type, Value, budget, parse_text, stored};

use super::Writes;
use super::frame::Frame;
use super::triggers::{is_of_server, without_session};
use crate::host::environment::StatementEnvironment;
use crate::interpreter::{Backend, Started, Typed, inputs_of};
use crate::statement::Statement;

/// A parameter with its argument.
type Binding<'a> = (&'a Parameter, Datum);

/// Returns the result of a function: a value, an object for a row, or an array of them for a set.
pub(crate) fn call_for_reql(
    database: &Arc<OpenDatabase>,
    handle: StatementTables,
    FunctionCall { table, arguments, mode, missing }: FunctionCall<'_>,
) -> std::result::Result<Datum, ReqlError> {
    let writes = if mode == CallMode::Writing { Writes::Allowed } else { Writes::NotVolatile };
    let (environment, context) =
        without_session(database, handle, table, writes).ok_or_else(|| missing.clone())?;
    let names = &environment.names;
    let is_known = |routine: &Arc<Routine>| {
        routine.result != RoutineType::Trigger
            && (names.caller.restricted_limits().is_none() || is_granted(names.caller.principal(), routine))
    };
    let mut overloads =
        names.state.table_by_id(table).map(|holder| names.overloads(holder)).unwrap_or_default();
    overloads.retain(is_known);
    let name = &overloads.first().ok_or_else(|| missing.clone())?.place.name;

    let call = || {
        let (routine, bindings) = choose(&overloads, arguments)?;
        if mode == CallMode::Reading && routine.stability == photondb_sql_plan::Stability::Volatile {
            let message = "`ask` needs a function that is STABLE or IMMUTABLE, so use `call` for this one";
            return Err(Error::new(SqlState::READ_ONLY_SQL_TRANSACTION, message));
        }
        environment.call_named(routine, bindings)
    };
    budget::scope(&context.budget, names.caller.cancel(), None, call).map_err(|error| to_reql(name, &error))
}

/// The only overload that has a parameter for each argument, and a default for each other one.
fn choose<'a>(overloads: &'a [Arc<Routine>], arguments: &Datum) -> Result<(&'a Routine, Vec<Binding<'a>>)> {
    if !arguments.is_plain_object() && arguments.as_array().is_none() {
        return Err(Error::invalid_parameter("the arguments must be an object or an array"));
    }
    let bind = |routine: &'a Arc<Routine>| {
        let mut bindings = Vec::new();
        for (position, input) in routine.inputs().enumerate() {
            match arguments.as_array().map_or_else(|| arguments.get(&input.name), |list| list.get(position)) {
                Some(value) => bindings.push((input, value)),
                None if input.default.is_some() => {}
                None => return None,
            }
        }
        let count = arguments.as_array().map(|list| list.len()).or(arguments.as_object().map(Object::len));
        (count == Some(bindings.len())).then_some((routine.as_ref(), bindings))
    };

    let mut fitting = overloads.iter().filter_map(bind);
    match (fitting.next(), fitting.next()) {
        (Some(only), None) => Ok(only),
        (Some(_), Some(_)) => {
            Err(Error::new(SqlState::AMBIGUOUS_FUNCTION, "several overloads take these arguments"))
        }
        (None, _) => {
            let list = |routine: &Arc<Routine>| {
                format!(
                    "({})",
                    routine.inputs().map(|input| input.name.as_str()).collect::<Vec<_>>().join(", ")
                )
            };
            let lists: Vec<_> = overloads.iter().map(list).collect();
            Err(Error::new(
                SqlState::UNDEFINED_FUNCTION,
                format!("it takes the arguments {}", lists.join(" or ")),
            ))
        }
    }
}

impl StatementEnvironment {
    fn call_named(&self, routine: &Routine, bindings: Vec<Binding<'_>>) -> Result<Datum> {
        let statement = Statement::parse_tree(&self.call_text(routine, &bindings))?.pop();
        let statement = statement.ok_or_else(|| Error::internal("a call has no statement"))?;
        let values = bindings.iter().map(|binding| self.argument(binding)).collect::<Result<_>>()?;

        let host = self.host()?;
        let (rows, columns) = Frame::at_home(self, &host, &routine.place.database)?.run(async |frame| {
            match frame.start(&statement, inputs_of(values)).await? {
                Started::Rows(mut rows, columns) => {
                    Ok((frame.next_rows(&mut rows, usize::MAX).await?, columns))
                }
                Started::Done(_) => Err(Error::internal("a call has no result")),
            }
        })?;
        if let Some(fork) = self.nested_fork() {
            self.notify_after_commit(fork)?;
        }

        let has_fields = matches!(routine.result, RoutineType::Row(_)) || routine.outputs().next().is_some();
        let result = |row| result_of(row, &columns, has_fields);
        if routine.is_set {
            return rows.iter().map(result).collect::<Result<Vec<_>>>().map(Datum::from);
        }

        // A function that has found no row returns one of nulls.
        rows.iter().find(|row| !row.iter().all(Value::is_null)).map_or(Ok(Datum::Null), result)
    }

    /// The query with a parameter for each argument. Those after an omitted one are named, and a variadic one is spread.
    fn call_text(&self, routine: &Routine, bindings: &[Binding<'_>]) -> String {
        let (state, home) = (&self.names.state, &routine.place.database);
        let argument = |(position, ((input, given), expected)): (usize, (&Binding<'_>, &Parameter))| {
            let number = position + 1;
            match given.as_array().filter(|_| input.mode == ParameterMode::Variadic) {
                _ if !std::ptr::eq(*input, expected) => {
                    format!("{} => ${number}", quote_identifier(&input.name))
                }
                Some(list) if !list.is_empty() => {
                    (1..=list.len()).map(|nth| format!("(${number})[{nth}]")).collect::<Vec<_>>().join(", ")
                }
                _ => format!("${number}"),
            }
        };
        let arguments: Vec<_> = bindings.iter().zip(routine.inputs()).enumerate().map(argument).collect();
        let schema = quote_identifier(schema_name(state, root_database(state, home), home));
        format!("SELECT * FROM {schema}.{}({})", quote_identifier(&routine.place.name), arguments.join(", "))
    }

    /// A value as documents have it, or in the text form of its type.
    fn argument(&self, (input, given): &Binding<'_>) -> Result<Typed> {
        let ty = input.ty.value_type(stored::infer_type(given).unwrap_or(Type::new(Kind::Text)));
        if matches!(given, Datum::Binary(_)) && !ty.is(Kind::Bytea) {
            let message =
                format!("the argument \"{}\" is binary data, so its type must be bytea", input.name);
            return Err(Error::new(SqlState::DATATYPE_MISMATCH, message));
        }

        let value: Value = match (stored::from_datum(given, ty), given.as_str()) {
            (Some(value), _) => value,
            (None, Some(text)) => parse_text(text, ty, self)?,
            (None, None) => {
                let message = format!("the argument \"{}\" is not of type {ty}", input.name);
                return Err(Error::new(SqlState::DATATYPE_MISMATCH, message));
            }
        };
        Ok((value, ty))
    }
}

fn result_of(row: &Row, columns: &[OutputColumn], has_fields: bool) -> Result<Datum> {
    let mut fields = columns.iter().zip(row.iter()).map(|(column, value)| {
        let datum =
            if column.ty.is(Kind::Void) { Datum::Null } else { stored::to_written(value, column.ty)? };
        Ok((Text::from(column.name.as_str()), datum))
    });
    match has_fields {
        true => fields.collect::<Result<Vec<_>>>().map(Datum::object),
        false => fields.next().map_or(Ok(Datum::Null), |field| Ok(field?.1)),
    }
}

fn to_reql(function: &str, error: &Error) -> ReqlError {
    let hint = error.hint().map(|hint| format!("  {hint}")).unwrap_or_default();
    let message = format!("Error in function `{function}` ({}): {}{hint}", error.state(), error.message());
    let is_passing = is_of_server(error) || matches!(error.reason(), Reason::Paused | Reason::RateLimited);
    let (kind, reason) = match (error.state(), error.reason()) {
        (_, reason) if is_passing => (ErrorKind::OpFailed, reason),
        (SqlState::INSUFFICIENT_PRIVILEGE, reason) => (ErrorKind::Permission, reason),
        (SqlState::UNIQUE_VIOLATION, Reason::Other) => {
            (ErrorKind::QueryLogic, Reason::Violation(Constraint::Unique))
        }
        (_, reason) => (ErrorKind::QueryLogic, reason),
    };
    ReqlError::new(kind, message).because(reason)
}
