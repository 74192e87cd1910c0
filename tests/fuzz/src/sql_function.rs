//! The arguments of SQL's scalar functions, among them patterns and formats. The first line names a function or an operator,
//! and each further one is an argument.

use photondb_sql_functions::{
    Call, Class, Function, TypePattern, overloads, resolve_function, resolve_operator,
};
use photondb_sql_value::{FixedEnvironment, Kind, Result, SqlState, Type, Value, parse_text};

pub(crate) fn check(bytes: &[u8]) {
    let text = String::from_utf8_lossy(bytes).replace('\0', "");
    let lines: Vec<&str> = text.lines().collect();
    let Some((name, arguments)) = lines.split_first().filter(|(name, _)| !name.starts_with("pg_sleep"))
    else {
        return;
    };
    for function in overloads(name).iter().filter(|function| function.class() == Class::Scalar) {
        if let Err(error) = call(function, arguments) {
            assert_ne!(error.state(), SqlState::INTERNAL_ERROR, "{function:?}: {error}");
        }
    }
}

fn call(function: &Function, texts: &[&str]) -> Result<Value> {
    let type_at = |index| match function.parameters.get(index) {
        Some(&TypePattern::Exact(ty)) => ty,
        Some(TypePattern::Array | TypePattern::CompatibleArray) => Type::new(Kind::Text).array(),
        _ => Type::new(Kind::Text),
    };
    let types: Vec<Type> = (0..texts.len()).map(type_at).collect();
    let resolve = if function.is_operator() { resolve_operator } else { resolve_function };
    let resolution = resolve(function.name, &types)?;
    let environment = &FixedEnvironment::default();
    let arguments =
        texts.iter().zip(&resolution.arguments).map(|(text, ty)| parse_text(text, *ty, environment));
    let arguments = &arguments.collect::<Result<Vec<_>>>()?;
    resolution.function.call(&Call {
        arguments,
        types: &resolution.arguments,
        result: resolution.result,
        environment,
    })
}
