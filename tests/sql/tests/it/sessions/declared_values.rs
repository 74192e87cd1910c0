//! Long numbers and exact times mean the same in SQL and ReQL.

use photondb_reql::text::TextQuery;
use serde_json::Value;

use super::cold_tier::{Site, TIMEOUT};
use super::{assert_fails, connect, reql, run};

const DECIMALS: [&str; 9] =
    ["-1000.5", "-5", "-0.25", "0", "0.0000000001", "5", "50", "100.75", "123456789012345678.9"];
const INTEGERS: [&str; 9] = [
    "-9223372036854775808",
    "-9007199254740993",
    "-9007199254740992",
    "-5",
    "0",
    "50",
    "9007199254740992",
    "9007199254740993",
    "9223372036854775807",
];

/// A list of ids from ReQL, as [`run`] returns one.
fn ids(json: &str) -> String {
    json.trim_matches(['[', ']']).replace(',', " ")
}

#[test]
fn the_same_filter_selects_the_same_rows() {
    let site = Site::new();
    let server = site.start("data");
    let client = &mut connect(&server);
    let mut random = fastrand::Rng::with_seed(photondb_sample::seed());
    let types = [("numeric", DECIMALS), ("numeric(65, 30)", DECIMALS), ("bigint", INTEGERS)];
    for (sql_type, values) in types {
        run(
            client,
            &format!("CREATE TABLE t (id int PRIMARY KEY, n {sql_type}) WITH (STORAGE_ID = 'local')"),
        );
        let rows = (0..30).map(|id| format!("({id}, {})", values[random.usize(..values.len())]));
        run(client, &format!("INSERT INTO t VALUES {}", rows.collect::<Vec<_>>().join(", ")));
        for stage in ["SELECT 1", "CREATE INDEX n ON t (n)", "FLUSH TABLE t"] {
            run(client, stage);
            let mut compare = |condition: &str, query: &str| {
                let expected = run(client, &format!("SELECT id FROM t {condition}"));
                assert_eq!(
                    ids(&reql(&server, &format!("r.table('t').{query}('id')"))),
                    expected,
                    "{stage}: {query}"
                );
            };
            compare("ORDER BY n DESC, id", "orderBy(r.desc('n'), 'id')");
            for value in values {
                let literal = if value.len() > 15 { format!("'{value}'") } else { value.to_owned() };
                for (operator, method) in
                    [("<", "lt"), ("<=", "le"), ("=", "eq"), ("<>", "ne"), (">=", "ge"), (">", "gt")]
                {
                    let filter = format!("filter(r.row('n').{method}({literal})).orderBy('id')");
                    compare(&format!("WHERE n {operator} {value} ORDER BY id"), &filter);
                }
                let equal = format!("WHERE n = {value} ORDER BY id");
                compare(&equal, &format!("filter({{n: {literal}}}).orderBy('id')"));
                if stage != "SELECT 1" {
                    compare(&equal, &format!("getAll({literal}, {{index: 'n'}}).orderBy('id')"));
                    let below = format!("between(r.minval, {literal}, {{index: 'n'}}).orderBy('id')");
                    compare(&format!("WHERE n < {value} ORDER BY id"), &below);
                    let from =
                        format!("between({literal}, r.maxval, {{index: 'n'}}).orderBy({{index: 'n'}})");
                    compare(&format!("WHERE n >= {value} ORDER BY n, id"), &from);
                }
            }
        }
        run(client, "DROP TABLE t");
    }
}

#[test]
fn aggregates_rules_and_feeds_see_numbers() {
    let site = Site::new();
    let server = site.start("data");
    let client = &mut connect(&server);
    run(
        client,
        "CREATE TABLE t (id int PRIMARY KEY, n numeric); INSERT INTO t VALUES (1, 5), (2, 100), (3, -7.5)",
    );
    let aggregates = "[r.table('t').sum('n'), r.table('t').avg('n'), r.table('t').min('n')('id'), r.table('t').max('n')('id')]";
    assert_eq!(reql(&server, aggregates), "[97.5,32.5,3,2]");
    assert_eq!(reql(&server, "r.table('t').get(1)('n').add(' EUR')"), r#""5.0000000000 EUR""#);
    assert_eq!(ids(&reql(&server, "r.table('t').filter(r.row('n').match('^100'))('id')")), "2");

    run(client, "CREATE USER 'ann' WITH PASSWORD 'a long password' ROLE user");
    reql(
        &server,
        "r.table('t').config().update({rules: {read: [{where: \"(auth, row) => row('n').lt(50)\"}]}})",
    );
    assert_eq!(
        run(&mut super::connect_as(&server, "ann", "a long password"), "SELECT id FROM t ORDER BY id"),
        "1 3"
    );
    for (clause, visible) in
        [("field: 'n', value: 5", "1"), ("where: \"(auth, row) => row('n').ne('5')\"", "2 3")]
    {
        reql(&server, &format!("r.table('t').config().update({{rules: {{read: [{{{clause}}}]}}}})"));
        let ann = &mut super::connect_as(&server, "ann", "a long password");
        assert_eq!(run(ann, "SELECT id FROM t ORDER BY id"), visible);
    }

    let mut feed = server.connect().expect("a connection");
    // r.table('t').filter(row => row('n').gt(50)).changes()
    let query = r#"[1,[152,[[39,[[15,["t"]],[69,[[2,[1]],[21,[[170,[[10,[1]],"n"]],50]]]]]]]],{}]"#;
    let token = feed.send(query).expect("sent");
    assert!(feed.receive(token, TIMEOUT).expect("it begins").rows.is_empty());
    run(client, "INSERT INTO t VALUES (4, 6); INSERT INTO t VALUES (5, 100)");
    feed.send_continue(token).expect("sent");
    let changes = feed.receive(token, TIMEOUT).expect("a change").rows;
    assert_eq!(
        changes.iter().map(|change| change["new_val"]["id"].clone()).collect::<Value>(),
        Value::from([5])
    );
}

#[test]
fn values_are_stored_as_given_or_refused() {
    let site = Site::new();
    let server = site.start("data");
    let client = &mut connect(&server);
    run(client, "CREATE TABLE t (id int PRIMARY KEY, n numeric, at timestamptz, j jsonb) WITH (STORAGE_ID = 'local');
        INSERT INTO t VALUES (1, 0.000000000000123, '9999-12-31 23:59:59.999999Z', 'null'), (2, 1e40, '2030-01-01 00:00:00.000001Z', NULL)");
    let rows = "SELECT n, at, j IS NULL FROM t ORDER BY id";
    let expected = format!(
        "0.000000000000123 9999-12-31 23:59:59.999999+00 f 1{} 2030-01-01 00:00:00.000001+00 t",
        "0".repeat(40)
    );
    for _ in 0..2 {
        reql(&server, "r.table('t').replace(row => row.merge({seen: row('seen').default(0).add(1)}))");
        assert_eq!(run(client, &format!("{rows}; FLUSH TABLE t")).get(..expected.len()), Some(&*expected));
    }
    // As a driver with milliseconds saves a row that it has read.
    reql(&server, "r.table('t').get(2).update({at: r.ISO8601('2030-01-01T00:00:00Z')})");
    assert_eq!(run(client, rows), expected);
    assert_eq!(
        ids(&reql(&server, "r.table('t').filter({at: r.ISO8601('2030-01-01T00:00:00.000001Z')})('id')")),
        "2"
    );
    assert_fails(client, "INSERT INTO t (id, at) VALUES (3, '9000-01-01 00:00:00.000001Z')", "22008");
    run(client, "INSERT INTO t (id, j) VALUES (3, '0.12345678901234567890123')");
    assert_eq!(run(client, "SELECT j FROM t WHERE id = 3"), "0.12345678901234567890123");
}

#[test]
fn results_are_exact_or_refused() {
    let site = Site::new();
    let server = site.start("data");
    run(&mut connect(&server), "CREATE TABLE t (id int PRIMARY KEY, n numeric, b bigint, at timestamptz);
        INSERT INTO t VALUES (1, 7.28, 9007199254740992, '2026-12-31 23:59:59.999999Z'), (2, 19.99, 1, NULL), (3, 100, 2, NULL)");
    reql(
        &server,
        "r.table('t').indexCreate('f', row => row('n').default(0)).do(_ => r.table('t').indexWait())",
    );
    for (query, expected) in [
        ("get(1)('n').add(1).add(1)", "9.28"),
        ("get(2)('n').mul(100).sub(0.01)", "1998.99"),
        ("get(2)('b').add(1)", "2"),
        ("group('n').count().ungroup()('group').map(n => n.coerceTo('number'))", "[7.28,19.99,100]"),
        ("getField('n').distinct().map(n => n.coerceTo('number'))", "[7.28,19.99,100]"),
        ("get(1)('at').do(at => [at.add(1).sub(at), at.add(0).eq(at), at.seconds()])", "[1,true,59.999]"),
        ("get(1)('at').toISO8601()", r#""2026-12-31T23:59:59.999+00:00""#),
    ] {
        assert_eq!(reql(&server, &format!("r.table('t').{query}")), expected, "{query}");
    }
    for query in ["get(1)('b').add(1)", "getAll(100, {index: 'f'})", "orderBy({index: 'f'})"] {
        let ast = TextQuery::parse(&format!("r.table('t').{query}")).expect(query).ast;
        let term = String::from_utf8(photondb_reql::encode(&ast, ast.root())).expect("JSON");
        let failure = server.connect().expect("a connection").value(&term).expect_err(query);
        assert!(format!("{failure:?}").contains("coerceTo"), "{query}: {failure:?}");
    }
}
