//! The integration tests of `photondb-sql-functions`. Results are compared with PostgreSQL's in `tests/sql/logic`.

mod limits;
mod patterns;
mod registry;
mod templates;
mod vectors;

use photondb_sql_functions::{Call, resolve_function};
use photondb_sql_value::{Environment, FixedEnvironment, Result, Type, Value, parse_text};
use proptest::test_runner::{Config, RngSeed};

fn seeded() -> Config {
    Config {
        cases: photondb_sample::size(300, 50_000, "cases"),
        rng_seed: RngSeed::Fixed(photondb_sample::seed()),
        failure_persistence: None,
        ..Config::default()
    }
}

/// Calls a scalar function with string literals, which take the types of its parameters.
fn evaluate(name: &str, literals: &[&str]) -> Result<Value> {
    evaluate_in(&FixedEnvironment::default(), name, literals)
}

fn evaluate_in(environment: &dyn Environment, name: &str, literals: &[&str]) -> Result<Value> {
    let resolution = resolve_function(name, &vec![Type::default(); literals.len()])?;
    let types = &resolution.arguments;
    let arguments = &literals
        .iter()
        .zip(types)
        .map(|(text, ty)| parse_text(text, *ty, environment))
        .collect::<Result<Vec<_>>>()?;
    resolution.function.call(&Call { arguments, types, result: resolution.result, environment })
}
