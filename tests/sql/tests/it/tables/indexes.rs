//! Reads through keys and indexes answer like those of a table without any, whatever form the values are stored in.

use photondb_sql::PhotonDb;

use super::{check, outcome};

/// A type, values that are stored, and values that are only searched for. `|` separates them.
const TYPES: &[(&str, &str, &str)] = &[
    (
        "bigint",
        "-9223372036854775808|-9007199254740993|-9007199254740992|0|9007199254740992|9007199254740993|9223372036854775807",
        "-9107199254740993|0.5",
    ),
    ("smallint", "-32768|0|32767", "-9223372036854775807|40000"),
    ("numeric(6, 2)", "-9999.99|-0.01|0|1.01|10", "1.005|1.014|1.010|-1e20"),
    ("numeric(30, 2)", "-10|-9|1.5|9|10", "1.499|1e40"),
    ("real", "'-Infinity'|-1.5|0|0.1|16777216|'Infinity'|'NaN'", "0.1::real|16777217|1e300::float8|'NaN'"),
    (
        "text",
        "''|'a'|'é'|repeat('x', 3000)|concat(repeat('x', 3000), 'b')|concat(repeat('x', 3000), 'a')",
        "repeat('x', 3001)",
    ),
    ("char(3)", "'a'|'a b'|'b'", "'a  '|'a bc'"),
    (
        "timestamp",
        "'-infinity'|'1969-12-31 23:59:59.999999'|'2030-01-01'|'2030-01-01 00:00:00.000001'|'2500-01-01'|'infinity'",
        "'2500-01-01 00:00:00.000001'|'-infinity'",
    ),
    ("time", "'09:30'|'09:30:00.25'|'10:00'", "'24:00'"),
    ("interval", "'1 day'|'2 hours'|'10 hours'", "'24 hours'"),
    ("jsonb", r#"'1'|'"a"'|'{"a": 1}'|'[null]'"#, "'1.0'"),
];

/// The indexes to try for a type. Long strings and objects cannot be in a primary key.
fn layouts(name: &str) -> Vec<&'static str> {
    let mut layouts =
        vec!["CREATE INDEX ON indexed (v)", "CREATE INDEX ON indexed (v, g); CREATE INDEX ON indexed (g, v)"];
    if !matches!(name, "text" | "jsonb" | "interval") {
        layouts.push(
            "DELETE FROM plain WHERE v IS NULL OR g IS NULL; ALTER TABLE indexed ADD PRIMARY KEY (v, g)",
        );
    }
    layouts
}

fn queries(values: &[&str]) -> Vec<String> {
    let mut conditions = vec![
        "true".to_owned(),
        "v IS NOT NULL".to_owned(),
        "v IS NULL".to_owned(),
        "g IS NULL".to_owned(),
        format!("v IN ({})", values.join(", ")),
    ];
    for (value, other) in values.iter().zip(values.iter().rev()) {
        conditions.extend(["=", "<", "<=", ">", ">="].map(|operator| format!("v {operator} {value}")));
        conditions.push(format!("v > {value} AND v < {other}"));
    }
    let shapes = [
        "SELECT v FROM $ WHERE ? ORDER BY v DESC NULLS LAST LIMIT 99",
        "SELECT g FROM $ WHERE ? ORDER BY g NULLS FIRST LIMIT 99",
        "SELECT v FROM $ WHERE ? ORDER BY v LIMIT 99",
        "SELECT v FROM $ WHERE ? AND g = 1 ORDER BY v DESC LIMIT 99",
        "SELECT v, g FROM $ WHERE ? ORDER BY v DESC, g DESC LIMIT 99",
        "SELECT v, g FROM $ WHERE ? ORDER BY g, v LIMIT 99",
    ];
    conditions.iter().flat_map(|condition| shapes.map(|shape| shape.replace('?', condition))).collect()
}

#[test]
#[ignore = "long run"]
fn indexes_miss_no_row_and_keep_the_order() {
    let database = PhotonDb::start();
    let client = &mut database.connect();
    let mut random = fastrand::Rng::with_seed(photondb_sample::seed());
    let queries_max = photondb_sample::size(30, 1000, "queries for each type and index");
    for (name, stored, searched) in TYPES {
        check(client, &format!("CREATE TABLE plain (v {name}, g int)"));
        for value in stored.split('|').chain(["NULL"]) {
            check(client, &format!("INSERT INTO plain VALUES ({value}, 2), ({value}, NULL), ({value}, 1)"));
        }
        let mut queries = queries(&stored.split('|').chain(searched.split('|')).collect::<Vec<_>>());
        for layout in layouts(name) {
            check(
                client,
                &format!(
                    "CREATE TABLE indexed (v {name}, g int)\n{layout}\nINSERT INTO indexed SELECT * FROM plain"
                ),
            );
            random.shuffle(&mut queries);
            for query in queries.iter().take(queries_max) {
                let expected = outcome(client, &query.replace('$', "plain"));
                assert!(!expected.starts_with("error"), "{name}: {query}: {expected}");
                assert_eq!(
                    outcome(client, &query.replace('$', "indexed")),
                    expected,
                    "{name}, {layout}: {query}"
                );
            }
            check(client, "DROP TABLE indexed");
        }
        check(client, "DROP TABLE plain");
    }
}
