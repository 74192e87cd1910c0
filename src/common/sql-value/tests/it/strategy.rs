//! Random values of all types.

use photondb_sql_value::{FixedEnvironment, Kind, Type, Value, parse_text};
use proptest::prelude::{ProptestConfig, Strategy, prop};
use proptest::test_runner::RngSeed;

pub const DECIMAL: &str = r"-?([019]{1,3}|[0-9]{1,45})(\.[05]{1,2}|\.[0-9]{1,20})?";

/// Types with patterns of their text.
const PATTERNS: &[(Kind, &str)] = &[
    (Kind::Bool, "t|f"),
    (Kind::Int2, "-?[0-9]{1,4}"),
    (Kind::Int4, "-?[0-9]{1,9}"),
    (Kind::Int8, "-?[0-9]{1,18}"),
    (Kind::Float4, "-?[0-9]{1,9}e-?[0-2][0-9]|NaN"),
    (Kind::Float8, "-?([0-9]{1,18}e-?[0-9]{1,2}|0|inf)|NaN"),
    (Kind::Numeric, DECIMAL),
    (Kind::Text, r#"[\x01\x02aé ,{}"\\]{0,4}|NULL"#),
    (Kind::Bytea, r"\\x(00|01|02|ff){0,4}"),
    (Kind::Date, "[1-3][0-9]{3}-0[1-9]-[12][0-8]( BC)?|-?infinity"),
    (Kind::Time, r"1[0-9]:[0-5]0:0[0-9](\.[0-9]{1,6})?"),
    (Kind::Timestamp, r"[1-9][0-9]{3,4}-12-31 23:59:59\.[0-9]{3}|-?infinity"),
    (Kind::Timestamptz, r"(18|19|20|21)[0-9]{2}-03-2[0-9]T02:30:00\.[0-9]{6}(Z|-03:30| Asia/Tokyo)"),
    (Kind::Interval, r"(-?[01]{1,2} mon )?(-?30 days )?-?[0-9]{1,3}:00:0[01](\.[0-9]{1,6})?|P1Y-2DT0\.5S"),
    (Kind::Uuid, "[0-9a-f]{32}"),
    (
        Kind::Jsonb,
        r#"-?[12]\.5|true|"(a|\\n|\\ud83d\\ude00){0,2}"|\[(\[\]|null|1, 2)?\]|\{"[ab]{1,2}": [12], "b": \{\}\}"#,
    ),
    (Kind::Tsvector, r"(([abé]{1,2}|'a ''\\\\')(:[1-3][ABd]?(,[1-9]{1,6})?)? ){0,4}"),
    (Kind::Tsquery, r"(!?([ab](:\*?[AC]{0,2})?|\('a' (\||&|<->) !?b\)) (\||&|<->|<[0-9]>) ){0,4}é"),
    (Kind::Regconfig, r"simple|English|pg_catalog\.german"),
    (Kind::Vector, r"\[(-?[01]\.[1-9],){0,2}1\]"),
];

pub fn config() -> ProptestConfig {
    let cases = photondb_sample::size(600, 50_000, "cases");
    ProptestConfig {
        cases,
        rng_seed: RngSeed::Fixed(photondb_sample::seed()),
        failure_persistence: None,
        ..ProptestConfig::default()
    }
}

/// Valid texts of one type.
pub fn texts() -> impl Strategy<Value = (Type, Vec<String>)> {
    prop::strategy::Union::new(PATTERNS.iter().map(|&(kind, pattern)| {
        let text = prop::string::string_regex(pattern).expect(pattern);
        prop::collection::vec(text, 3).prop_map(move |texts| (kind.into(), texts))
    }))
}

/// Values of one type, which may be an array.
pub fn values() -> impl Strategy<Value = (Type, Vec<Value>)> {
    (texts(), prop::bool::weighted(0.25)).prop_map(|((value_type, texts), is_array)| {
        let mut values: Vec<_> = texts
            .iter()
            .map(|text| parse_text(text, value_type, &FixedEnvironment::default()).expect(text))
            .collect();
        if !is_array {
            return (value_type, values);
        }
        values.push(Value::Null);
        (value_type.array(), [0..0, 0..1, 0..4, 1..3, 3..4].map(|range| values[range].to_vec().into()).into())
    })
}
