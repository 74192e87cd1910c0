//! Properties of every function in the registry.

use photondb_sql_functions::{
    Accumulator, Call, Class, Function, Resolution, TypePattern, Volatility, all_functions, resolve_function,
};
use photondb_sql_value::{FixedEnvironment, Kind, Result, SqlState, Type, Value, parse_text};

/// Each type uses those that it can read.
const ORDINARY: &str = "0 1 0.5 0.25 7 [1,2] [4,8] {0,1} {1} 2024-02-29 2001-01-01 10:00 23:00";
const EXTREME: &str = " 0 1 -1 2147483647 -2147483648 9223372036854775807 -9223372036854775808 1e308 nan infinity \
    -infinity é day {} {NULL} {-1,0} [] [0] {\"é\":[null]} 0001-01-01 9999-12-31 24:00";

fn values(literals: &str, ty: Type) -> Vec<Value> {
    let values =
        literals.split(' ').filter_map(|text| parse_text(text, ty, &FixedEnvironment::default()).ok());
    values.chain([Value::Null]).collect()
}

fn resolve(function: &Function, arity: usize) -> Resolution {
    let example = |pattern: &TypePattern| match pattern {
        TypePattern::Exact(ty) => *ty,
        _ if function.name == "unnest" => Type::new(Kind::Int4).array(),
        TypePattern::Array | TypePattern::CompatibleArray => Type::new(Kind::Int4).array(),
        _ => Type::new(Kind::Int4),
    };
    resolve_function(function.name, &function.parameters[..arity].iter().map(example).collect::<Vec<_>>())
        .unwrap()
}

/// Each function with each of its numbers of arguments.
fn signatures() -> impl Iterator<Item = (&'static Function, Resolution)> {
    all_functions().flat_map(|function| {
        (0..=function.optional_parameters)
            .map(move |omitted| (function, resolve(function, function.parameters.len() - omitted)))
    })
}

fn with_call<T>(resolution: &Resolution, arguments: &[Value], run: impl FnOnce(&Call<'_>) -> T) -> T {
    run(&Call {
        arguments,
        types: &resolution.arguments,
        result: resolution.result,
        environment: &FixedEnvironment::default(),
    })
}

/// Combinations of arguments: all if there are few, otherwise scattered ones.
fn rows(resolution: &Resolution, literals: &str, count_max: usize) -> Vec<Vec<Value>> {
    const PRIME: usize = 1_000_003;
    let columns: Vec<_> = resolution.arguments.iter().map(|ty| values(literals, *ty)).collect();
    let row = |index: usize| {
        let mut rest = index * PRIME;
        let pick = |column: &Vec<Value>| {
            let value = column[rest % column.len()].clone();
            rest /= column.len();
            value
        };
        columns.iter().map(pick).collect()
    };
    (0..count_max.min(columns.iter().map(Vec::len).product())).map(row).collect()
}

fn accumulate(resolution: &Resolution, rows: &[Vec<Value>]) -> Result<Box<dyn Accumulator>> {
    let mut accumulator = resolution.function.accumulator()?;
    rows.iter().try_for_each(|row| with_call(resolution, row, |call| accumulator.update(call)))?;
    Ok(accumulator)
}

#[test]
fn no_overload_hides_another() {
    for (function, resolution) in signatures() {
        assert_eq!(resolution.function, function, "{:?}", function.parameters);
    }
}

#[test]
fn extreme_arguments_cause_no_internal_error() {
    let count = photondb_sample::size(100, 5_000, "calls of each function");
    let is_slow = |function: &Function| function.volatility == Volatility::Volatile;
    for (function, resolution) in signatures().filter(|(function, _)| !is_slow(function)) {
        for row in rows(&resolution, EXTREME, count) {
            let error = with_call(&resolution, &row, |call| match function.class() {
                Class::Scalar => function.call(call).err(),
                Class::Set => {
                    function.rows(call).map_or_else(Some, |rows| rows.take(3).find_map(Result::err))
                }
                _ => accumulate(&resolution, &[row.clone(), row.clone()])
                    .and_then(|state| state.result(call))
                    .err(),
            });
            assert_ne!(
                error.map(|error| error.state()),
                Some(SqlState::INTERNAL_ERROR),
                "{function:?} {row:?}"
            );
        }
    }
}

#[test]
fn merging_states_gives_the_result_of_one_pass() {
    for (function, resolution) in signatures().filter(|(function, _)| function.accumulator().is_ok()) {
        let rows = rows(&resolution, ORDINARY, 12);
        let result =
            |accumulator: Box<dyn Accumulator>| with_call(&resolution, &[], |call| accumulator.result(call));
        let expected = result(accumulate(&resolution, &rows).unwrap());
        for split in 0..=rows.len() {
            let mut merged = accumulate(&resolution, &rows[..split]).unwrap();
            merged.merge(&accumulate(&resolution, &rows[split..]).unwrap().state()).unwrap();
            match (&result(merged), &expected) {
                (Ok(Value::Float(actual)), Ok(Value::Float(expected))) => {
                    assert!((actual - expected).abs() < 1e-9, "{function:?}")
                }
                (actual, expected) => assert_eq!(actual, expected, "{function:?}"),
            }
        }
    }
}
