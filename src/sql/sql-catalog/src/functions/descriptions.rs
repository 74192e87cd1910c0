//! The functions that describe an object. They return null for the OID of none.

use photondb_sql_functions::{Class, Function};
use photondb_sql_plan::parse_expression;
use photondb_sql_value::{Error, Result, SqlState, Value};

use super::{Arguments, entry};
use crate::catalog::Context;
use crate::cell::Cell;
use crate::definitions::{constraint_definition, index_definition, index_parts, view_definition};
use crate::names::{missing, qualified_name, type_name};
use crate::objects::{Part, Relation, column_position};
use crate::oids;
use crate::routines::ROUTINES;
use crate::stored::Parameters;

pub(super) fn call(context: Context<'_>, name: &str, arguments: Arguments<'_>) -> Result<Value> {
    let oid = arguments.oid(0);
    let function = || ROUTINES.by_oid.get(&oid)?.function;
    if name.contains("function")
        && function().is_none()
        && let Some(stored) = context.declared_objects()?.function(oid)
    {
        return Ok(describe_function(context, name, stored));
    }
    Ok(match name {
        "format_type" if arguments.integer(0).is_none() => Value::Null,
        "format_type" => {
            let name = context.type_name(oid, arguments.integer(1).map(|modifier| modifier as i32));
            name.as_deref().unwrap_or(if oid == 0 { "-" } else { "???" }).value()
        }
        "pg_get_userbyid" => {
            context.roles().name(oid).map_or_else(|| format!("unknown (OID={oid})"), str::to_owned).value()
        }
        "pg_get_expr" => match arguments.text(0).filter(|_| arguments.is_true(2)).map(parse_expression) {
            Some(Ok(_)) if let Some(relation) = context.objects()?.relation(arguments.oid(1)) => {
                let canonical =
                    crate::canonical::Canonical { context, table: &relation.table, is_pretty: true };
                canonical
                    .default(arguments.text(0).unwrap_or_default(), photondb_sql_value::Kind::Text.into())
                    .value()
            }
            _ => arguments.text(0).value(),
        },
        "pg_get_constraintdef" => {
            let constraint = context.objects()?.constraint(oid);
            constraint
                .and_then(|constraint| {
                    let text = constraint_definition(context, constraint, arguments.is_true(1))?;
                    let is_check = matches!(constraint.rule, crate::objects::Rule::Check(_));
                    Some(if is_check {
                        context.with_qualified_calls(&constraint.relation.table, text)
                    } else {
                        text
                    })
                })
                .value()
        }
        "pg_get_function_result" => function().and_then(result_text).value(),
        "pg_get_function_arguments" | "pg_get_function_identity_arguments" => {
            function().map(parameters_text).value()
        }
        "pg_type_is_visible" => context
            .type_place(oid, None)
            .map(|(schema, _)| context.search_path(true).contains(&schema))
            .value(),
        // Permissions are not shown as lists.
        "acldefault" if arguments.text(0) == Some("f") => {
            let owner = crate::names::quoted(context.roles().name(arguments.oid(1)).unwrap_or_default());
            vec![format!("=X/{owner}"), format!("{owner}=X/{owner}")].value()
        }
        "acldefault" => Vec::<String>::new().value(),
        "obj_description"
            if arguments.text(1) != Some("pg_class")
                && let Some(comment) = other_comment(context, oid)? =>
        {
            comment.value()
        }
        "pg_function_is_visible" => ROUTINES.by_oid.get(&oid).map(|_| true).value(),
        "pg_collation_is_visible" => {
            [oids::DEFAULT_COLLATION, oids::C_COLLATION].contains(&oid).then_some(true).value()
        }
        "pg_tablespace_location" => "".value(),
        "pg_get_triggerdef" => context
            .declared_objects()?
            .trigger(oid)
            .map(|stored| context.trigger_definition(stored, arguments.is_true(1)))
            .value(),
        // There are no such objects, or they have no text.
        "pg_get_ruledef"
        | "pg_get_partkeydef"
        | "pg_get_functiondef"
        | "pg_get_statisticsobjdef_columns"
        | "pg_get_function_sqlbody"
        | "pg_statistics_obj_is_visible"
        | "shobj_description" => Value::Null,
        // The engine does not measure indexes.
        "pg_indexes_size" => Value::Null,
        "pg_database_size" => database_size(context, arguments)?.value(),
        _ => match arguments.relation(context)? {
            Some(relation) => describe_relation(context, name, relation, arguments)?,
            None => Value::Null,
        },
    })
}

fn describe_function(context: Context<'_>, name: &str, function: &crate::objects::StoredFunction) -> Value {
    match name {
        "pg_get_functiondef" => context.function_definition(function).value(),
        "pg_get_function_result" => context.result_text(&function.routine).value(),
        "pg_get_function_arguments" => {
            context.parameters_text(&function.routine, Parameters::Complete).value()
        }
        "pg_get_function_identity_arguments" => {
            context.parameters_text(&function.routine, Parameters::Identity).value()
        }
        "pg_function_is_visible" => context.is_function_visible(function).value(),
        _ => Value::Null,
    }
}

fn describe_relation(
    context: Context<'_>,
    name: &str,
    relation: &Relation,
    arguments: Arguments<'_>,
) -> Result<Value> {
    let table = &relation.table;
    let number = arguments.integer(1).unwrap_or(0);
    let position = usize::try_from(number - 1).unwrap_or(usize::MAX);
    Ok(match name {
        "pg_table_is_visible" => context.is_visible(relation).value(),
        "pg_table_size" | "pg_relation_size" | "pg_total_relation_size" => size(context, relation).value(),
        "pg_get_viewdef" => {
            view_definition(context, relation).map(|text| context.with_qualified_calls(table, text)).value()
        }
        "pg_get_indexdef" if number == 0 => index_definition(context, relation, arguments.is_true(2)).value(),
        "pg_get_indexdef" => {
            let part = relation.index().map(|index| index_parts(table, index).into_iter().nth(position));
            part.map(|part| part.map(|part| part.text).unwrap_or_default()).value()
        }
        "pg_get_serial_sequence" => {
            let column = arguments.text(1).unwrap_or_default();
            let position = column_position(table, column)
                .ok_or_else(|| missing(SqlState::UNDEFINED_COLUMN, "column", column))?;
            let objects = context.objects()?;
            let owned =
                || objects.find(&[relation.schema_oid], table.columns[position].owned_sequences.first()?);
            objects.part(table, Part::Sequence(position)).or_else(owned).map(qualified_name).value()
        }
        "obj_description" | "col_description" => match number {
            _ if arguments.text(1).is_some_and(|class| class != "pg_class") => Value::Null,
            0 => relation.comment().value(),
            _ if relation.part != Part::Rows => Value::Null,
            _ => table.columns.get(position).and_then(|column| column.comment.as_ref()).value(),
        },
        _ => return Err(Error::unsupported(name)),
    })
}

/// The comment on a type, a constraint, a function or a trigger.
fn other_comment(context: Context<'_>, oid: u32) -> Result<Option<&String>> {
    let objects = context.objects()?;
    let comment =
        objects.enums.get(&oid).map_or_else(|| objects.constraint(oid)?.comment(), |ty| ty.comment.as_ref());
    Ok(comment
        .or_else(|| objects.function(oid)?.routine.comment.as_ref())
        .or_else(|| objects.trigger(oid)?.trigger.comment.as_ref()))
}

fn size(context: Context<'_>, relation: &Relation) -> Option<i64> {
    match relation.part {
        Part::Index(_) => None,
        Part::Rows if !relation.is_system() => {
            context.source.estimated_bytes(&relation.table).map(u64::cast_signed)
        }
        Part::Rows | Part::Sequence(_) => Some(0),
    }
}

/// The size of those tables of a database that the user may read.
fn database_size(context: Context<'_>, arguments: Arguments<'_>) -> Result<Option<i64>> {
    let database = entry(context.databases(), arguments, SqlState::INVALID_CATALOG_NAME, "database")?;
    let tables =
        context.objects()?.with_kinds("rm").filter(|each| Some(each.table.schema.as_str()) == database);
    Ok(database.map(|_| tables.filter_map(|table| size(context, table)).sum()))
}

fn result_text(function: &Function) -> Option<String> {
    let prefix = if function.class() == Class::Set { "SETOF " } else { "" };
    Some(format!("{prefix}{}", type_name(function.result.oid(), None)?))
}

pub(super) fn parameters_text(function: &Function) -> String {
    let mut names: Vec<String> =
        function.parameters.iter().filter_map(|parameter| type_name(parameter.oid(), None)).collect();
    if let Some(last) = names.last_mut().filter(|_| function.is_variadic) {
        last.insert_str(0, "VARIADIC ");
    }
    names.join(", ")
}
