//! Compiled checks and defaults agree with the evaluator of queries.

use photondb_sql::PhotonDb;

use super::{answer, reql, run};

/// A type, values for the columns `a` and `b`, and conditions on them.
const CASES: &[(&str, &[&str], &[&str])] = &[
    (
        "boolean",
        &["true", "false"],
        &[
            "a AND b",
            "a OR b",
            "NOT (a AND b)",
            "(a OR b) IS NULL",
            "a IS NOT TRUE",
            "a::int + b::int = 1",
            "coalesce(a, b, false)",
            "a < b",
        ],
    ),
    (
        "int",
        &["-7", "0", "2", "2147483647"],
        &[
            "a + b > 0",
            "a * b <> 4",
            "a / b = -3",
            "b = 0 OR a % b = -1",
            "a NOT IN (0, b)",
            "a IN (2, NULL)",
            "a IS DISTINCT FROM b",
            "abs(a) BETWEEN 0.5 AND b",
            "CASE a WHEN 0 THEN b > 0 WHEN 2 THEN false END",
            "num_nonnulls(nullif(a, 2), b) = 1",
            "a > ALL (ARRAY[0, b])",
        ],
    ),
    (
        "bigint",
        &["-9007199254740999", "5", "9007199254740993"],
        &["a <= b", "a > 0", "a <> 9007199254740993"],
    ),
    (
        "numeric(6, 2)",
        &["0.1", "0.2", "-2.5"],
        &["a + b = 0.3", "a * b >= 0.02", "a::int = -3", "a IN (0.1, 7)", "floor(a) = ceil(b) - 1"],
    ),
    ("numeric", &["-0.0000000001", "200000", "123456789012345678.5"], &["a >= 0", "a <= b", "a = 200000"]),
    ("real", &["0.1", "0.5"], &["a > 0.1", "a = b"]),
    (
        "varchar(9)",
        &["", " Ä.b ", "a\"`\\\n%"],
        &[
            "length(trim(a)) = 3",
            "a || b < 'a'",
            "a LIKE '%\"`\\\\_\\%'",
            "a NOT ILIKE '__.B%'",
            "a ~* '^[A-Z\\s].+$'",
            "position(b IN a) = 1",
            "strpos(a, '.') = 3",
            "upper(rtrim(a)) IN (' Ä.B', '\"); r.error(\"')",
            "starts_with(a, b)",
            "octet_length(ltrim(a)) = 5",
        ],
    ),
    ("char(3)", &["a", "abc"], &["a IN ('a  ', 'x')", "length(a) = 1"]),
    (
        "timestamptz",
        &["2020-01-01 00:00:00.000001", "2020-01-01", "2200-01-01 01:00"],
        &["a < b", "a <= now()", "b - a >= interval '1 microsecond'", "a::date = '2020-01-01'"],
    ),
    ("date", &["2020-02-28", "2020-03-01"], &["a + 2 = b", "b - a > 1", "a < current_date"]),
    ("time", &["09:00", "09:00:00.5"], &["a < b"]),
    (
        "text[]",
        &["{}", "{x}", "{y,NULL}"],
        &["array_length(a, 1) > 1", "cardinality(a) > 0", "'x' = ANY (a)", "a <@ b"],
    ),
    (
        "jsonb",
        &["{\"k\": 1}", "[\"k\"]", "true"],
        &["jsonb_typeof(a) = 'object'", "a ? 'k'", "a ->> 'k' IS DISTINCT FROM '1'"],
    ),
];

#[test]
fn a_check_refuses_exactly_the_rows_for_which_it_is_false() {
    let database = PhotonDb::start();
    let client = &mut database.connect();
    let mut differences = Vec::new();
    for (ty, values, conditions) in CASES {
        let values: Vec<String> =
            values.iter().map(|value| format!("'{value}'::{ty}")).chain([format!("NULL::{ty}")]).collect();
        for condition in *conditions {
            run(
                client,
                &format!("DROP TABLE IF EXISTS t; CREATE TABLE t (a {ty}, b {ty}, CHECK ({condition}))"),
            );
            for (a, b) in values.iter().flat_map(|a| values.iter().map(move |b| (a, b))) {
                let expected = answer(
                    client,
                    &format!("SELECT 23514 FROM (VALUES ({a}, {b})) v (a, b) WHERE ({condition}) IS FALSE"),
                );
                let found = answer(client, &format!("BEGIN; INSERT INTO t VALUES ({a}, {b})"));
                run(client, "ROLLBACK");
                if found != expected {
                    differences.push(format!("{condition} for {a}, {b}: {found:?} instead of {expected:?}"));
                }
            }
        }
    }
    assert!(differences.is_empty(), "{differences:#?}");
    run(client, "CREATE TABLE wide (a bigint, b bigint, CHECK (a <= b))");
    assert_eq!(answer(client, "INSERT INTO wide VALUES (9223372036854775807, 9223372036854775806)"), "0A000");
}

#[test]
fn defaults_apply_to_both_languages() {
    let database = PhotonDb::start();
    let client = &mut database.connect();
    run(client, "CREATE TABLE t (id varchar(36) PRIMARY KEY DEFAULT gen_random_uuid()::text,
        created timestamptz DEFAULT now() CHECK (created <= now()), ends timestamptz DEFAULT now() + interval '7 days',
        utc timestamp(0) DEFAULT (now() AT TIME ZONE 'utc'), day date DEFAULT current_date, price numeric(5, 2) DEFAULT 1 / 8.0,
        precise timestamp DEFAULT CURRENT_TIMESTAMP(3), fixed timestamp DEFAULT '2020-01-01 00:00:00.000001')");
    assert_eq!(answer(client, "INSERT INTO t DEFAULT VALUES RETURNING created = now()"), "t");
    assert_eq!(reql(&database.server, "r.table('t').insert({})('inserted')"), "1");
    let query = "SELECT DISTINCT length(id), ends - created, utc = created::timestamp(0), day = created::date, price, fixed FROM t";
    assert_eq!(answer(client, query), "36|7 days|t|t|0.13|2020-01-01 00:00:00.000001");
}
