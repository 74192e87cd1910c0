//! The tables that describe stored functions and triggers.

use photondb_sql_functions::quote_identifier;
use photondb_sql_plan::{
    Language, PUBLIC_ROLE, ParameterMode, Routine, RoutineType, Stability, Timing, TriggerEvent, TriggerState,
};
use photondb_sql_value::{Kind, Result, Type, Value};

use super::information::yes_or_no;
use super::{Definition, Rows};
use crate::catalog::{Context, OWNER};
use crate::objects::{StoredFunction, column_position};

const SQL: u32 = 14;
pub(super) const PLPGSQL: u32 = 13_501;

pub(super) static TABLES: &[Definition] = &[
    Definition {
        oid: 2612,
        name: "pg_language",
        columns: "oid:oid lanname lanowner:oid=10 lanispl:bool=f lanpltrusted:bool=t lanplcallfoid:oid=0 \
            laninline:oid=0 lanvalidator:oid=0 lanacl:_text",
        rows: languages,
    },
    Definition {
        oid: 2620,
        name: "pg_trigger",
        columns: "oid:oid tgrelid:oid tgparentid:oid=0 tgname tgfoid:oid tgtype:int2 tgenabled:char \
            tgisinternal:bool=f tgconstrrelid:oid=0 tgconstrindid:oid=0 tgconstraint:oid=0 tgdeferrable:bool=f \
            tginitdeferred:bool=f tgnargs:int2 tgattr:int2vector tgargs:bytea tgqual:text tgoldtable tgnewtable",
        rows: triggers,
    },
    Definition {
        oid: 13041,
        name: "routines",
        columns: "specific_catalog specific_schema specific_name routine_catalog routine_schema \
            routine_name routine_type:varchar=FUNCTION data_type:varchar type_udt_schema type_udt_name \
            routine_body:varchar routine_definition:varchar external_language:varchar \
            is_deterministic:varchar security_type:varchar",
        rows: standard_routines,
    },
    Definition {
        oid: 13042,
        name: "parameters",
        columns: "specific_catalog specific_schema specific_name ordinal_position:int4 \
            parameter_mode:varchar parameter_name data_type:varchar udt_schema udt_name \
            parameter_default:varchar",
        rows: standard_parameters,
    },
    Definition {
        oid: 13043,
        name: "triggers",
        columns: "trigger_catalog trigger_schema trigger_name event_manipulation:varchar \
            event_object_catalog event_object_schema event_object_table action_order:int4 \
            action_condition:varchar action_statement:varchar action_orientation:varchar \
            action_timing:varchar action_reference_old_table action_reference_new_table \
            action_reference_old_row action_reference_new_row created:timestamptz",
        rows: standard_triggers,
    },
];

fn languages(_: Context<'_>, rows: &mut Rows<'_>) -> Result<()> {
    add_row! { rows, oid: 12, lanname: "internal", lanpltrusted: false }
    add_row! { rows, oid: SQL, lanname: "sql" }
    add_row! { rows, oid: PLPGSQL, lanname: "plpgsql", lanispl: true }
    Ok(())
}

/// Its list of privileges, unless that is the default one.
fn privileges(routine: &Routine) -> Option<Vec<String>> {
    let owner = quote_identifier(&routine.owner);
    let everyone = (routine.grants.get(PUBLIC_ROLE) != Some(&false)).then(String::new);
    let granted = routine.grants.iter().filter(|(_, is_granted)| **is_granted).map(|(user, _)| user);
    let users = granted.filter(|user| **user != PUBLIC_ROLE && **user != routine.owner);
    let all = everyone
        .into_iter()
        .chain([owner.to_string()])
        .chain(users.map(|user| quote_identifier(user).to_string()));
    (!routine.grants.is_empty()).then(|| all.map(|user| format!("{user}=X/{owner}")).collect())
}

/// Adds the rows of the stored functions to `pg_proc`.
pub(super) fn add_functions(context: Context<'_>, rows: &mut Rows<'_>) -> Result<()> {
    for StoredFunction { oid, schema_oid, routine } in &context.declared_objects()?.functions {
        let parameters = || routine.parameters.iter();
        let inputs: Vec<u32> = routine.inputs().map(|input| context.routine_type_oid(&input.ty)).collect();
        let has_modes = parameters().any(|parameter| parameter.mode != ParameterMode::In);
        let modes = parameters().map(|parameter| match parameter.mode {
            ParameterMode::In => 'i',
            ParameterMode::Out => 'o',
            ParameterMode::InOut => 'b',
            ParameterMode::Variadic => 'v',
            ParameterMode::Table => 't',
        });
        let variadic = parameters().find(|parameter| parameter.mode == ParameterMode::Variadic);
        let defaults: Vec<_> =
            parameters().filter_map(|parameter| context.default_text(routine, parameter)).collect();
        let hint = |name: &str| routine.hints.get(name).map(String::as_str);
        let number = |name: &str, usual: f64| hint(name).and_then(|text| text.parse().ok()).unwrap_or(usual);
        let setting = |(name, values): &(String, Vec<String>)| {
            let element = |value: &String| {
                if name == "search_path" { quote_identifier(value).to_string() } else { value.clone() }
            };
            format!("{name}={}", values.iter().map(element).collect::<Vec<_>>().join(", "))
        };
        // It appears as one of `admin`, whose rights pg_dump must not give to the code of a dropped user.
        let is_orphan = routine.owner.is_empty()
            || context.roles().oid(&routine.owner).is_none() && context.is_superuser(&context.source.user());
        add_row! { rows,
            oid: *oid, proname: &routine.place.name, pronamespace: *schema_oid,
            proowner: context.owner_oid(&routine.owner),
            prolang: if routine.language == Language::Sql { SQL } else { PLPGSQL },
            procost: number("cost", 100.0), prorows: if routine.is_set { number("rows", 1000.0) } else { 0.0 },
            provariadic: variadic.map_or(0, |parameter| parameter.ty.value_type(Type::default()).element().oid()),
            prosecdef: routine.is_definer && !is_orphan, proleakproof: hint("leakproof") == Some("true"),
            proisstrict: routine.is_strict, proretset: routine.is_set,
            provolatile: match routine.stability {
                Stability::Immutable => 'i',
                Stability::Stable => 's',
                Stability::Volatile => 'v',
            },
            proparallel: hint("parallel").and_then(|value| value.chars().next()).unwrap_or('u'),
            pronargs: inputs.len(), pronargdefaults: defaults.len(),
            prorettype: context.routine_type_oid(&routine.result), proargtypes: inputs,
            proallargtypes: has_modes.then(|| parameters().map(|it| context.routine_type_oid(&it.ty)).collect::<Vec<_>>()),
            proargmodes: has_modes.then(|| modes.collect::<Vec<_>>()),
            proargnames: parameters().any(|it| !it.name.is_empty()).then(|| parameters().map(|it| &it.name).collect::<Vec<_>>()),
            proargdefaults: (!defaults.is_empty()).then(|| defaults.join(", ")), prosrc: &routine.body,
            proconfig: (!routine.settings.is_empty()).then(|| routine.settings.iter().map(setting).collect::<Vec<_>>()),
            proacl: privileges(routine).filter(|_| routine.owner == OWNER || context.roles().oid(&routine.owner).is_some()),
        }
    }
    Ok(())
}

fn triggers(context: Context<'_>, rows: &mut Rows<'_>) -> Result<()> {
    for stored in &context.objects()?.triggers {
        let trigger = &stored.trigger;
        let events = trigger.events.iter().map(|event| match event {
            TriggerEvent::Insert => 4,
            TriggerEvent::Delete => 8,
            TriggerEvent::Update => 16,
        });
        let kind = i32::from(trigger.is_for_rows)
            + 2 * i32::from(trigger.timing == Timing::Before)
            + events.sum::<i32>();
        let columns = trigger
            .columns
            .iter()
            .filter_map(|name| Some(column_position(&stored.relation.table, name)? + 1));
        let arguments = trigger.arguments.iter().flat_map(|argument| argument.bytes().chain([0]));
        add_row! { rows,
            oid: stored.oid, tgrelid: stored.relation.oid, tgname: &trigger.name, tgfoid: stored.function_oid, tgtype: kind,
            tgenabled: match trigger.state {
                TriggerState::Enabled => 'O',
                TriggerState::Disabled => 'D',
                TriggerState::Replica => 'R',
                TriggerState::Always => 'A',
            },
            tgnargs: trigger.arguments.len(), tgattr: columns.collect::<Vec<_>>(),
            tgargs: Value::Bytes(arguments.collect()), tgqual: context.trigger_condition(stored),
            tgoldtable: trigger.old_table.as_ref(), tgnewtable: trigger.new_table.as_ref(),
        }
    }
    Ok(())
}

/// The kind of a type as the standard names it, and its schema and own name.
fn standard_type(context: Context<'_>, ty: &RoutineType) -> (String, Option<String>, String) {
    let value = ty.value_type(Type::default());
    let place = context.type_place(context.routine_type_oid(ty), None);
    let schema = place.as_ref().and_then(|(schema, _)| context.schemas().name(*schema)).map(str::to_owned);
    match ty {
        RoutineType::Value(_) if value.kind != Kind::Enum => {
            let kind = if value.is_array { "ARRAY".to_owned() } else { value.kind.to_string() };
            (kind, schema, value.internal_name().to_owned())
        }
        RoutineType::Value(_) | RoutineType::Row(_) => {
            ("USER-DEFINED".to_owned(), schema, place.map(|(_, name)| name).unwrap_or_default())
        }
        _ => (context.routine_type_name(ty), schema, context.routine_type_name(ty)),
    }
}

fn standard_routines(context: Context<'_>, rows: &mut Rows<'_>) -> Result<()> {
    let database = context.source.database();
    for StoredFunction { oid, schema_oid, routine } in &context.declared_objects()?.functions {
        let (schema, name) = (context.schemas().name(*schema_oid), &routine.place.name);
        let (kind, type_schema, type_name) = standard_type(context, &routine.result);
        add_row! { rows,
            specific_catalog: &database, specific_schema: schema, specific_name: format!("{name}_{oid}"),
            routine_catalog: &database, routine_schema: schema, routine_name: name, data_type: kind,
            type_udt_schema: type_schema, type_udt_name: type_name,
            routine_body: if routine.language == Language::Sql { "SQL" } else { "EXTERNAL" },
            routine_definition: &routine.body, external_language: routine.language.name().to_uppercase(),
            is_deterministic: yes_or_no(routine.stability == Stability::Immutable),
            security_type: if routine.is_definer { "DEFINER" } else { "INVOKER" },
        }
    }
    Ok(())
}

fn standard_parameters(context: Context<'_>, rows: &mut Rows<'_>) -> Result<()> {
    let database = context.source.database();
    for StoredFunction { oid, schema_oid, routine } in &context.declared_objects()?.functions {
        for (parameter, number) in routine.parameters.iter().zip(1_usize..) {
            let (kind, type_schema, type_name) = standard_type(context, &parameter.ty);
            add_row! { rows,
                specific_catalog: &database, specific_schema: context.schemas().name(*schema_oid),
                specific_name: format!("{}_{oid}", routine.place.name), ordinal_position: number,
                parameter_mode: match parameter.mode {
                    ParameterMode::In | ParameterMode::Variadic => "IN",
                    ParameterMode::Out | ParameterMode::Table => "OUT",
                    ParameterMode::InOut => "INOUT",
                },
                parameter_name: Some(&parameter.name).filter(|name| !name.is_empty()), data_type: kind,
                udt_schema: type_schema, udt_name: type_name, parameter_default: context.default_text(routine, parameter),
            }
        }
    }
    Ok(())
}

fn standard_triggers(context: Context<'_>, rows: &mut Rows<'_>) -> Result<()> {
    let database = context.source.database();
    for stored in &context.declared_objects()?.triggers {
        let (relation, trigger) = (&stored.relation, &stored.trigger);
        for event in &trigger.events {
            let is_peer = |other: &&photondb_sql_plan::Trigger| {
                (other.timing, other.is_for_rows) == (trigger.timing, trigger.is_for_rows)
                    && other.events.contains(event)
            };
            let order = relation
                .table
                .triggers
                .iter()
                .filter(is_peer)
                .filter(|other| other.name <= trigger.name)
                .count();
            add_row! { rows,
                trigger_catalog: &database, trigger_schema: &relation.schema, trigger_name: &trigger.name,
                event_manipulation: event.keyword(), event_object_catalog: &database,
                event_object_schema: &relation.schema, event_object_table: &relation.name, action_order: order,
                action_condition: context.trigger_condition(stored), action_statement: context.trigger_action(stored),
                action_orientation: if trigger.is_for_rows { "ROW" } else { "STATEMENT" },
                action_timing: trigger.timing.keyword(), action_reference_old_table: trigger.old_table.as_ref(),
                action_reference_new_table: trigger.new_table.as_ref(),
            }
        }
    }
    Ok(())
}
