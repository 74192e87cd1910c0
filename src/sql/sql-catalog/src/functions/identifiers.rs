//! The conversions between names and `regclass`, `regtype`, `regproc` and `regnamespace`.

use photondb_sql_functions::Function;
use photondb_sql_value::{Error, Result, SqlState, Value};

use super::Arguments;
use crate::catalog::{Context, PG_CATALOG};
use crate::cell::Cell;
use crate::names::{missing, quoted, split_name};
use crate::routines::ROUTINES;

/// The errors for which `to_regclass` and its relatives return null.
const NOT_FOUND: [SqlState; 6] = [
    SqlState::UNDEFINED_TABLE,
    SqlState::UNDEFINED_OBJECT,
    SqlState::UNDEFINED_FUNCTION,
    SqlState::AMBIGUOUS_FUNCTION,
    SqlState::INVALID_SCHEMA_NAME,
    SqlState::FEATURE_NOT_SUPPORTED,
];
/// The text of the OID 0.
const NO_OBJECT: &str = "-";

pub(super) fn call(context: Context<'_>, function: &str, arguments: Arguments<'_>) -> Result<Value> {
    let text = arguments.text(0).unwrap_or_default();
    if let Some(kind) = function.strip_prefix("to_") {
        return match find(context, kind, text) {
            Err(error) if NOT_FOUND.contains(&error.state()) => Ok(Value::Null),
            oid => oid.map(Cell::value),
        };
    }
    if let Some(kind) = function.strip_suffix("in") {
        let number = if text == NO_OBJECT { Ok(0) } else { text.parse::<u32>() };
        return number.or_else(|_| find(context, kind, text)).map(Cell::value);
    }
    let oid = arguments.oid(0);
    let name = match function {
        _ if oid == 0 => Some(NO_OBJECT.to_owned()),
        "regclassout" => {
            context.declared_objects()?.relation(oid).map(|relation| context.shortest_name(relation))
        }
        "regtypeout" => context.type_name(oid, None),
        "regprocout" | "regprocedureout" if !ROUTINES.by_oid.contains_key(&oid) => {
            context.declared_objects()?.function(oid).map(|stored| {
                let types: Vec<_> =
                    stored.routine.inputs().map(|input| context.routine_type_name(&input.ty)).collect();
                let list =
                    if function == "regprocout" { String::new() } else { format!("({})", types.join(",")) };
                context.function_name(stored) + &list
            })
        }
        "regprocedureout" => ROUTINES.by_oid.get(&oid).map(|routine| {
            let parameters = routine.function.map(super::descriptions::parameters_text).unwrap_or_default();
            format!("{}({})", routine.name, parameters.replace(", ", ","))
        }),
        "regprocout" => ROUTINES.by_oid.get(&oid).map(|routine| routine.name.clone()),
        "regnamespaceout" => context.schemas().name(oid).map(quoted),
        _ => return Err(Error::unsupported(function)),
    };
    Ok(name.unwrap_or_else(|| oid.to_string()).value())
}

fn find(context: Context<'_>, kind: &str, text: &str) -> Result<u32> {
    match kind {
        "regclass" => Ok(context.named_relation(text)?.oid),
        "regtype" => context.named_type(text),
        "regprocedure" => {
            let malformed = || Error::invalid_input("regprocedure", text);
            let (name, list) =
                text.trim().strip_suffix(')').and_then(|rest| rest.split_once('(')).ok_or_else(malformed)?;
            let types = list.split(',').filter(|ty| !ty.trim().is_empty()).map(|ty| context.named_type(ty));
            let types = types.collect::<Result<Vec<_>>>()?;
            let fits = |function: &Function| {
                function.parameters.iter().map(|parameter| parameter.oid()).eq(types.iter().copied())
            };
            let found = ROUTINES
                .named(&split_name(name)?.1)
                .iter()
                .find(|oid| ROUTINES.by_oid[oid].function.is_none_or(fits));
            let (schema, name) = split_name(name)?;
            let stored = || {
                let has_types = |routine: &photondb_sql_plan::Routine| {
                    routine
                        .inputs()
                        .map(|input| context.routine_type_oid(&input.ty))
                        .eq(types.iter().copied())
                };
                Some(
                    context
                        .functions_named(schema.as_deref(), &name)
                        .into_iter()
                        .find(|stored| has_types(&stored.routine))?
                        .oid,
                )
            };
            found
                .copied()
                .or_else(stored)
                .ok_or_else(|| missing(SqlState::UNDEFINED_FUNCTION, "function", text))
        }
        "regnamespace" => match split_name(text)? {
            (None, name) => context.existing_schema(&name),
            _ => Err(Error::new(SqlState::INVALID_NAME, "invalid name syntax")),
        },
        "regproc" => {
            let (schema, name) = split_name(text)?;
            let is_built_in = schema.as_ref().is_none_or(|schema| schema == PG_CATALOG);
            let mut found = if is_built_in { ROUTINES.named(&name).to_vec() } else { Vec::new() };
            if found.is_empty() {
                found.extend(
                    context.functions_named(schema.as_deref(), &name).iter().map(|stored| stored.oid),
                );
            }
            match found[..] {
                [oid] => Ok(oid),
                [] => Err(missing(SqlState::UNDEFINED_FUNCTION, "function", text)),
                _ => Err(Error::new(
                    SqlState::AMBIGUOUS_FUNCTION,
                    format!("more than one function is named \"{text}\""),
                )),
            }
        }
        _ => Err(Error::unsupported(kind)),
    }
}
