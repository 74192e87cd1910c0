//! Writes the note of a function as statements.

use photondb_catalog::ADMIN;
use photondb_datum::{Datum, json};
use photondb_sql_functions::{quote_identifier, quote_literal};
use photondb_sql_plan::{PUBLIC_ROLE, Parameter, ParameterMode, Routine, RoutineType, Stability};
use photondb_sql_value::Type;

use crate::files::type_names::Types;

/// `None` if a type has no name in this database.
pub(in crate::files) fn write(name: &str, functions: &Datum, types: &Types) -> Option<String> {
    let overloads: Vec<Routine> = serde_json::from_str(&json::to_string(functions).ok()?).ok()?;
    let name = quote_identifier(name);
    let mut parts = Vec::new();
    for routine in &overloads {
        let inputs: Option<Vec<_>> = routine.inputs().map(|input| type_name(&input.ty, types)).collect();
        let signature =
            if overloads.len() == 1 { name.to_string() } else { format!("{name}({})", inputs?.join(", ")) };
        parts.push(creation(&name, routine, types)? + &properties(&signature, routine));
    }
    Some(parts.join("\n"))
}

fn creation(name: &str, routine: &Routine, types: &Types) -> Option<String> {
    let list = |is_result: bool| {
        let chosen = routine.parameters.iter().filter(|it| (it.mode == ParameterMode::Table) == is_result);
        chosen.map(|it| parameter(it, types)).collect::<Option<Vec<_>>>().map(|all| all.join(", "))
    };
    let result = match (list(true)?, type_name(&routine.result, types)?) {
        (columns, _) if !columns.is_empty() => format!(" RETURNS TABLE ({columns})"),
        (_, ty) if routine.is_set => format!(" RETURNS SETOF {ty}"),
        _ if routine.outputs().next().is_some() => String::new(),
        (_, ty) => format!(" RETURNS {ty}"),
    };

    let flags = [
        (routine.stability == Stability::Immutable, "IMMUTABLE"),
        (routine.stability == Stability::Stable, "STABLE"),
        (routine.is_strict, "STRICT"),
        (routine.is_definer, "SECURITY DEFINER"),
    ];
    let mut clauses = vec![format!("LANGUAGE {}", routine.language.name())];
    clauses.extend(flags.into_iter().filter(|(is_set, _)| *is_set).map(|(_, words)| words.to_owned()));
    clauses.extend(routine.hints.iter().map(|(hint, value)| match (hint.as_str(), value.as_str()) {
        ("leakproof", "true") => "LEAKPROOF".to_owned(),
        ("leakproof", _) => "NOT LEAKPROOF".to_owned(),
        _ => format!("{hint} {value}").to_ascii_uppercase(),
    }));
    for (setting, values) in &routine.settings {
        let values: Vec<_> = values.iter().map(|value| quote_literal(value)).collect();
        clauses.push(format!("SET {setting} = {}", values.join(", ")));
    }

    let body = &routine.body;
    let mut quote = "$$".to_owned();
    while format!("{body}$").contains(&quote) {
        quote.insert(1, '_');
    }
    Some(format!(
        "CREATE FUNCTION {name}({}){result}\n{} AS {quote}{body}{quote};\n",
        list(false)?,
        clauses.join(" ")
    ))
}

fn properties(signature: &str, routine: &Routine) -> String {
    let mut statements = Vec::new();
    if routine.owner != ADMIN {
        statements.push(format!("ALTER FUNCTION {signature} OWNER TO {}", quote_identifier(&routine.owner)));
    }
    for (user, is_granted) in &routine.grants {
        let user = if user == PUBLIC_ROLE { "PUBLIC".into() } else { quote_identifier(user) };
        let (verb, preposition) = if *is_granted { ("GRANT", "TO") } else { ("REVOKE", "FROM") };
        statements.push(format!("{verb} EXECUTE ON FUNCTION {signature} {preposition} {user}"));
    }
    if let Some(comment) = &routine.comment {
        statements.push(format!("COMMENT ON FUNCTION {signature} IS {}", quote_literal(comment)));
    }
    statements.into_iter().map(|statement| statement + ";\n").collect()
}

fn parameter(parameter: &Parameter, types: &Types) -> Option<String> {
    let mode = match parameter.mode {
        ParameterMode::In | ParameterMode::Table => "",
        ParameterMode::Out => "OUT ",
        ParameterMode::InOut => "INOUT ",
        ParameterMode::Variadic => "VARIADIC ",
    };
    let name = if parameter.name.is_empty() {
        String::new()
    } else {
        format!("{} ", quote_identifier(&parameter.name))
    };
    let default = parameter.default.as_ref().map(|text| format!(" DEFAULT {text}")).unwrap_or_default();
    Some(format!("{mode}{name}{}{default}", type_name(&parameter.ty, types)?))
}

fn type_name(ty: &RoutineType, types: &Types) -> Option<String> {
    Some(match ty {
        RoutineType::Value(oid) => match Type::from_oid(*oid)? {
            ty if ty.enum_oid().is_some() => {
                format!(
                    "{}{}",
                    quote_identifier(&types.name(ty.element())?),
                    if ty.is_array { "[]" } else { "" }
                )
            }
            ty => types.name(ty)?,
        },
        RoutineType::Row(table) if table.database.is_empty() => quote_identifier(&table.name).into_owned(),
        RoutineType::Row(table) => {
            format!("{}.{}", quote_identifier(&table.database), quote_identifier(&table.name))
        }
        RoutineType::AnyElement => "anyelement".to_owned(),
        RoutineType::AnyArray => "anyarray".to_owned(),
        RoutineType::Record => "record".to_owned(),
        RoutineType::Trigger => "trigger".to_owned(),
    })
}
