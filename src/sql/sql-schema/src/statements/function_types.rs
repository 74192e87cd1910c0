//! The parameters and the result of a new function.

use photondb_sql_functions::name_parts;
use photondb_sql_plan::{
    Language, NewFunction, ObjectName, Parameter, ParameterMode, Routine, RoutineType, Table, TableKind,
    TableName, WrittenParameter, bind_table_expression, parse_expression, parse_type, resolve_type_in,
};
use photondb_sql_value::{Error, Kind, Result, SqlState, Type};

use crate::host::Host;

fn invalid(message: impl Into<String>) -> Error {
    Error::new(SqlState::INVALID_FUNCTION_DEFINITION, message)
}

/// The type that a text names.
fn resolve(host: &dyn Host, text: &str) -> Result<RoutineType> {
    let schema = host.schema();
    let value = |ty: Type| RoutineType::Value(ty.oid());
    let Some((mut parts, rest)) = name_parts(text) else {
        return resolve_type_in(&parse_type(text)?, schema).map(value);
    };
    let table = |parts: Vec<String>| {
        TableName::from_parts(parts).and_then(|name| schema.table(name.schema.as_deref(), &name.name))
    };

    if rest.replace(' ', "").eq_ignore_ascii_case("%type") {
        let column = parts.pop().unwrap_or_default();
        let found = table(parts)?
            .and_then(|table| table.columns.iter().find(|known| known.name == column).map(|known| known.ty));
        let missing =
            || Error::new(SqlState::UNDEFINED_COLUMN, format!("the column of {text} does not exist"));
        return found.map(value).ok_or_else(missing);
    }
    match (parts.last().map(String::as_str), rest.is_empty()) {
        (Some("trigger"), true) => return Ok(RoutineType::Trigger),
        (Some("record"), true) => return Ok(RoutineType::Record),
        (Some("anyelement"), true) => return Ok(RoutineType::AnyElement),
        (Some("anyarray"), true) => return Ok(RoutineType::AnyArray),
        (Some("void"), true) => return Ok(value(Kind::Void.into())),
        (Some(name @ ("refcursor" | "event_trigger" | "internal" | "cstring")), _) => {
            return Err(Error::unsupported(format!("the type {name}")));
        }
        (Some(name), true)
            if name.starts_with("anycompatible")
                || ["anyenum", "anyrange", "anynonarray"].contains(&name) =>
        {
            return Err(
                Error::unsupported(format!("the type {name}")).with_hint("Use anyelement or anyarray.")
            );
        }
        _ => {}
    }

    let error = match resolve_type_in(&parse_type(text)?, schema) {
        Ok(ty) => return Ok(value(ty)),
        Err(error) => error,
    };
    match table(parts).ok().flatten().filter(|table| rest.is_empty() && table.kind != TableKind::System) {
        Some(table) if table.is_sampled => Err(Error::unsupported(format!(
            "the row type of \"{}\", whose columns are inferred,",
            table.name
        ))
        .with_hint("Use RETURNS TABLE, or jsonb.")),
        Some(table) => {
            Ok(RoutineType::Row(ObjectName { database: table.schema.clone(), name: table.name.clone() }))
        }
        None => Err(error),
    }
}

pub(super) fn parameters(host: &dyn Host, written: &[WrittenParameter]) -> Result<Vec<Parameter>> {
    let parameter = |WrittenParameter { name, mode, ty, default }: &WrittenParameter| {
        Ok(Parameter { name: name.clone(), mode: *mode, ty: resolve(host, ty)?, default: default.clone() })
    };
    written.iter().map(parameter).collect()
}

/// A function with the signature of a statement, for a database.
pub(super) fn signature(host: &dyn Host, function: &NewFunction, database: &str) -> Result<Routine> {
    let mut routine = Routine {
        parameters: parameters(host, &function.parameters)?,
        is_set: function.is_set,
        ..Routine::default()
    };
    let home = Table { schema: database.to_owned(), ..Table::default() };
    for text in routine.parameters.iter_mut().filter_map(|parameter| parameter.default.as_mut()) {
        let written = parse_expression(text)?;
        let bound = crate::calls::bound_expression(host, &home, &written)?;
        if bound != written {
            *text = bound.to_string();
        }
    }
    check_parameters(host, &routine, database)?;

    let implied = match Vec::from_iter(routine.outputs())[..] {
        [] => None,
        [only] => Some(only.ty.clone()),
        _ => Some(RoutineType::Record),
    };
    routine.result = match (function.result.as_deref().map(|text| resolve(host, text)).transpose()?, implied)
    {
        (Some(written), Some(implied)) if written != implied => {
            return Err(invalid("function result type must agree with its OUT parameters"));
        }
        (written, implied) => {
            written.or(implied).ok_or_else(|| invalid("function result type must be specified"))?
        }
    };

    let needs_element =
        routine.result.is_polymorphic() || routine.outputs().any(|output| output.ty.is_polymorphic());
    if needs_element && !routine.inputs().any(|input| input.ty.is_polymorphic()) {
        return Err(invalid("cannot determine result data type"));
    }
    if routine.result == RoutineType::Trigger
        && (function.language == Language::Sql || !routine.parameters.is_empty() || routine.is_set)
    {
        return Err(invalid(
            "a trigger function must be written in PL/pgSQL, and cannot have declared arguments",
        ));
    }
    Ok(routine)
}

fn check_parameters(host: &dyn Host, routine: &Routine, database: &str) -> Result<()> {
    for (position, parameter) in routine.parameters.iter().enumerate() {
        let earlier = &routine.parameters[..position];
        let clashes = |other: &Parameter| {
            other.name == parameter.name
                && (other.mode.is_input() && parameter.mode.is_input()
                    || other.mode.is_output() && parameter.mode.is_output())
        };
        let ty = parameter.ty.value_type(Kind::Text.into());
        let problem = match parameter.mode {
            _ if !parameter.name.is_empty() && earlier.iter().any(clashes) => {
                "a parameter name is used more than once"
            }
            _ if parameter.ty == RoutineType::Trigger => "a parameter cannot have the type trigger",
            ParameterMode::Variadic if !ty.is_array => "VARIADIC parameter must be an array",
            mode if !mode.is_input() && parameter.default.is_some() => {
                "only input parameters can have default values"
            }
            mode if !mode.is_input() => continue,
            _ if earlier.iter().any(|other| other.mode == ParameterMode::Variadic) => {
                "VARIADIC parameter must be the last input parameter"
            }
            _ if parameter.default.is_none() && earlier.iter().any(|other| other.default.is_some()) => {
                "input parameters after one with a default value must also have defaults"
            }
            _ => {
                // Only a schema could resolve the name of an enum, so the call checks such a default.
                let is_checked = !parameter.ty.is_polymorphic() && ty.kind != Kind::Enum;
                if let Some(text) = parameter.default.as_ref().filter(|_| is_checked) {
                    let home = Table { schema: database.to_owned(), ..Table::default() };
                    bind_table_expression(&parse_expression(text)?, &home, Some(ty), host.schema())?;
                }
                continue;
            }
        };
        return Err(invalid(problem));
    }
    Ok(())
}

/// Fails unless the callers of a function can use the one that replaces it in the same way.
pub(super) fn check_replacement(old: &Routine, new: &Routine) -> Result<()> {
    let outputs = |routine: &Routine| -> Vec<_> {
        routine.outputs().map(|output| (output.name.clone(), output.ty.clone())).collect()
    };
    let has_same_result = (&old.result, old.is_set) == (&new.result, new.is_set)
        && (old.result != RoutineType::Record || outputs(old) == outputs(new));
    let inputs = || old.inputs().zip(new.inputs());
    let problem = if !has_same_result {
        "cannot change return type of existing function"
    } else if inputs().any(|(old, new)| !old.name.is_empty() && old.name != new.name) {
        "cannot change name of input parameter"
    } else if inputs().any(|(old, new)| old.default.is_some() && new.default.is_none()) {
        "cannot remove parameter defaults from existing function"
    } else {
        return Ok(());
    };
    Err(invalid(problem).with_hint("Use DROP FUNCTION first."))
}
