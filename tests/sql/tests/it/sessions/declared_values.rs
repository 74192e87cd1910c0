//! Declared values and the indexes of SQL mean the same in SQL and ReQL.

use photondb_reql::text::TextQuery;
use photondb_test_support::Server;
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

/// The error of a query.
#[track_caller]
fn refusal(server: &Server, query: &str) -> String {
    let ast = TextQuery::parse(query).expect(query).ast;
    let term = String::from_utf8(photondb_reql::encode(&ast, ast.root())).expect("JSON");
    format!("{:?}", server.connect().expect("a connection").value(&term).expect_err(query))
}

#[test]
fn each_spelling_of_a_write_selects_the_same_rows() {
    let site = Site::new();
    let server = site.start("data");
    let client = &mut connect(&server);
    let uuids = [
        "0A000000000000000000000000000000",
        "a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11",
        "B0EEBC99-9C0B-4EF8-BB6D-6BB9BD380A11",
    ];
    for (sql_type, values) in [
        ("date", ["-Infinity", "2010-01-31", "2030-01-31"]),
        ("timestamp", ["2020-01-01 09:00:00", "2020-01-01T09:00:00.000001", "Infinity"]),
        ("timestamptz", ["2020-01-01T10:00:00+02:00", "2020-01-01T09:00:00Z", "2020-01-01T05:00:00-05:00"]),
        ("time", ["9:30", "10:00:00.50", "23:00"]),
        ("interval", ["PT24H", "P1D", "P10D"]),
        ("uuid", uuids),
        ("char(4)", ["a ", "a b", "b   "]),
        ("numeric(6, 2)", ["-1", "9.5", "10.00"]),
        ("double precision", ["-Infinity", "Infinity", "NaN"]),
    ] {
        run(client, &format!("CREATE TABLE t (id int PRIMARY KEY, v {sql_type}); CREATE INDEX v ON t (v)"));
        for (id, value) in values.iter().rev().enumerate() {
            reql(&server, &format!("r.table('t').insert({{id: {id}, v: '{value}'}})"));
        }
        let mut compare = |condition: &str, query: &str| {
            let expected = run(client, &format!("SELECT id FROM t {condition}"));
            assert_eq!(
                ids(&reql(&server, &format!("r.table('t').{query}('id')"))),
                expected,
                "{sql_type}: {query}"
            );
        };
        compare("ORDER BY v, id", "orderBy('v', 'id')");
        compare("ORDER BY v DESC, id DESC", "orderBy({index: r.desc('v')})");
        for value in values {
            for (operator, query) in [
                ("<", "filter(r.row('v').lt(X))"),
                ("<", "between(r.minval, X, {index: 'v'})"),
                (">=", "filter(row => r.expr(X).le(row('v').default(null)))"),
                ("<>", "filter(r.row('v').ne(X))"),
                ("=", "filter({v: X})"),
                ("=", "getAll(X, {index: 'v'})"),
            ] {
                let query = query.replace('X', &format!("'{value}'"));
                compare(
                    &format!("WHERE v {operator} '{value}' ORDER BY id"),
                    &format!("{query}.orderBy('id')"),
                );
            }
        }
        run(client, "DROP TABLE t");
    }
}

#[test]
fn keys_sets_and_sums_follow_their_types() {
    const KEY: &str = "A0EEBC99-9C0B-4EF8-BB6D-6BB9BD380A11";
    let site = Site::new();
    let server = site.start("data");
    run(
        &mut connect(&server),
        &format!(
            "CREATE TABLE t (id uuid PRIMARY KEY, day date, sizes numeric[], price numeric(6, 2), n numeric, b bigint);
            CREATE TABLE u (id int PRIMARY KEY, keys uuid[]); INSERT INTO u VALUES (1, '{{{KEY}}}'), (2, NULL);
            INSERT INTO t VALUES ('{KEY}', '2030-01-31', '{{1.5}}', 0.1, 100.1, 9007199254740993),
                (gen_random_uuid(), NULL, NULL, 0.2, -100, -9007199254740992), (gen_random_uuid(), NULL, NULL, NULL, NULL, 0)"
        ),
    );
    for (query, expected) in [
        ("r.table('t').get(KEY)('price')", "0.1"),
        ("r.expr([{key: KEY}]).eqJoin('key', r.table('t'))('right')('price')", "[0.1]"),
        ("r.table('t').get(KEY)('sizes').setInsert(1.5).count()", "1"),
        ("r.table('t').get(KEY)('sizes').default([]).setInsert(1.5).count()", "1"),
        ("r.table('u').get(1)('keys').default([]).contains(KEY)", "true"),
        ("r.table('u').filter(row => row('keys').default([KEY]).eq([KEY])).count()", "2"),
        ("r.expr([1.5, 2]).setIntersection(r.table('t').get(KEY)('sizes')).count()", "1"),
        ("[r.table('t').sum('price'), r.table('t').sum('n'), r.table('t').limit(0).sum('n')]", "[0.3,0.1,0]"),
        ("r.table('t').group(row => 1).sum('price').ungroup()('reduction')", "[0.3]"),
        ("r.table('t').group(row => 1).sum('n').ungroup()('reduction')", "[0.1]"),
    ] {
        assert_eq!(reql(&server, &query.replace("KEY", &format!("'{KEY}'"))), expected, "{query}");
    }
    for (query, reason) in [
        ("r.table('t').filter(r.row('b').gt(0)).sum('b')", "more digits"),
        ("r.table('t').filter(r.row('day').lt('2020'))", "Cannot compare"),
        ("r.table(r.expr('T').downcase()).filter(r.row('day').lt('2020-01-01'))", "Cannot determine"),
    ] {
        assert!(refusal(&server, query).contains(reason), "{query}");
    }
}

#[test]
fn partial_sums_may_exceed_the_integers_of_doubles() {
    let site = Site::new();
    let server = site.start("data");
    run(
        &mut connect(&server),
        "CREATE TABLE t (id int PRIMARY KEY, g int, b bigint, n numeric, price numeric(15, 2));
        INSERT INTO t VALUES (1, 1, 9007199254740991, 1e20, NULL), (2, 1, 2, 1, NULL), (3, 1, -9007199254740991, -1e20, NULL),
            (4, 2, 9007199254740993, NULL, NULL), (5, 2, -9007199254740992, NULL, NULL);
        INSERT INTO t SELECT id, 3, sign * 9007199254741, NULL, sign * 9999999999999.99
            FROM generate_series(10, 4009) id, LATERAL (SELECT CASE WHEN id < 2010 THEN 1 ELSE -1 END) s (sign);
        INSERT INTO t VALUES (5000, 3, 4001, NULL, 0.01)",
    );
    for (query, expected) in [
        ("sum('b')", "4004"),
        ("sum('price')", "0.01"),
        ("filter({g: 2})('b').avg()", "0.5"),
        ("getAll(1, 2, 3).avg('n').mul(3)", "1"),
        ("group('g').sum('b').ungroup()('reduction')", "[2,1,4001]"),
        ("group('g').avg('b').ungroup().slice(1)('reduction')", "[0.5,1]"),
        ("limit(0).avg('price').default('none')", r#""none""#),
    ] {
        // Repeated scans read cached columns.
        for _ in 0..4 {
            assert_eq!(reql(&server, &format!("r.table('t').{query}")), expected, "{query}");
        }
    }
    let feed = "r.table('t').filter({g: 2}).sum('b').changes({includeInitial: true}).limit(1)('new_val')";
    assert_eq!(reql(&server, feed), "[1]");
}

#[test]
fn groups_sets_and_joins_compare_as_filters_do() {
    let site = Site::new();
    let server = site.start("data");
    run(
        &mut connect(&server),
        "CREATE TABLE t (id int PRIMARY KEY, v interval, list interval[], n numeric, day date); CREATE INDEX v ON t (v);
        INSERT INTO t VALUES (1, '1 day', '{1 day}', 0, '2020-01-01'), (2, '24 hours', '{24 hours,3 days}', NULL, NULL),
            (3, '45 days', NULL, 1.50, NULL), (4, NULL, NULL, 1.5, NULL),
            (5, '300 years', NULL, NULL, NULL), (6, '300 years 0.000001 s', NULL, NULL, NULL)",
    );
    reql(&server, "r.table('t').indexCreate('list', {multi: true})");
    reql(&server, "r.table('t').indexWait()");
    for (query, expected) in [
        ("group('v').count().ungroup()('reduction')", "[1,2,1,1,1]"),
        ("getAll(2, 3).group('v', row => 0).count().ungroup()('group')", r#"[["P45D",0],["PT24H",0]]"#),
        ("group({index: 'v'}).count().ungroup()('reduction')", "[2,1,1,1]"),
        ("hasFields('list').group('list', {multi: true}).count().ungroup()('reduction').max()", "2"),
        ("group(row => row('n').default(0)).count().ungroup()('reduction')", "[4,2]"),
        ("getAll(2, 3, 4).map(row => row('v')).distinct()", r#"[null,"PT24H","P45D"]"#),
        ("pluck('v').distinct().count()", "5"),
        ("distinct({index: 'v'}).count()", "4"),
        ("map(row => row('day').default('2020-01-01')).distinct().count()", "1"),
        ("eqJoin('v', r.table('t'), {index: 'v'}).count()", "7"),
        ("eqJoin(row => row('v'), r.table('t'), {index: 'v', outer: true}).count()", "8"),
        ("eqJoin('v', r.table('t'), {index: 'list'}).count()", "4"),
        ("getAll('PT24H', {index: 'list'}).count()", "2"),
        ("filter({v: 'P300Y'}).count()", "1"),
        ("map(row => row('v')).count('P1D')", "2"),
        ("get(2)('list').setInsert('P1D')", r#"["PT24H","P3D"]"#),
        ("get(2)('list').difference(['P1D'])", r#"["P3D"]"#),
        ("get(2)('list').setIntersection(['PT72H']).count()", "1"),
        ("get(2)('list').offsetsOf('PT72H')", "[1]"),
    ] {
        assert_eq!(reql(&server, &format!("r.table('t').{query}")), expected, "{query}");
    }
    let feed =
        "r.table('t').getAll(1, 2).group('v').count().changes({includeInitial: true}).limit(1)('new_val')";
    assert_eq!(
        reql(&server, &format!("{feed}.map(it => [it('group').typeOf(), it('reduction')])")),
        r#"[["STRING",2]]"#
    );
}

#[test]
fn an_index_of_sql_gives_the_rows_of_its_definition() {
    let site = Site::new();
    let server = site.start("data");
    run(
        &mut connect(&server),
        r#"CREATE TABLE t (id int PRIMARY KEY, a int, day date, n numeric, name text, j jsonb);
        CREATE INDEX ad ON t (a, day); CREATE INDEX an ON t (a, n); CREATE INDEX hash ON t (md5(name));
        CREATE INDEX part ON t (day) WHERE a > 1; CREATE INDEX member ON t ((j->>'k'));
        CREATE UNIQUE INDEX one ON t (name) NULLS NOT DISTINCT;
        INSERT INTO t VALUES (1, 1, '2020-01-01', 10, 'x', '{"k": "a"}'), (2, 5, '2020-01-01', 9, 'y', '{"k": "b"}'),
            (3, 1, NULL, 9, NULL, '{}'), (4, NULL, NULL, NULL, 'z', NULL)"#,
    );
    for (query, expected) in [
        ("getAll([1, '2020-01-01'], {index: 'ad'})('id')", "[1]"),
        ("getAll(r.args([[1, null]]), {index: 'ad'})('id')", "[3]"),
        ("between(r.minval, [2], {index: 'ad'})('id').coerceTo('array').orderBy(id => id)", "[1,3]"),
        ("between([1, r.minval], [1, '2021-01-01'], {index: 'ad'})('id')", "[1]"),
        ("orderBy({index: 'ad'})('id')", "[1,3,2,4]"),
        ("orderBy({index: 'an'})('id')", "[3,1,2,4]"),
        ("between([1, 9.5], [5, 9.5], {index: 'an'}).orderBy('id')('id')", "[1,2]"),
        ("distinct({index: 'one'})", r#"["x","y","z",null]"#),
        ("group({index: 'ad'}).count().ungroup()('group').map(key => key(0))", "[null,1,1,5]"),
        ("getAll('x', {index: 'one'})('id')", "[1]"),
        ("getAll('2020-01-01', {index: 'part'})('id')", "[2]"),
        ("getAll('b', {index: 'member'})('id')", "[2]"),
        (
            "getAll(2, 3).map(row => row.merge({name: row('name').default(null)})).eqJoin('name', r.table('t'), {index: 'one'})('right')('id')",
            "[2]",
        ),
        ("getAll(2).eqJoin('name', r.table('t'), {index: 'one'})('right')('id')", "[2]"),
        (
            "getAll(2).eqJoin(row => [row('a'), row('day')], r.table('t'), {index: 'ad'})('right')('id')",
            "[2]",
        ),
    ] {
        assert_eq!(reql(&server, &format!("r.table('t').{query}")), expected, "{query}");
    }
    for (query, reason) in [
        ("orderBy({index: 'hash'})", "has no entries"),
        ("getAll([1, 2], {index: r.expr('AD').downcase()})", "with literals"),
        ("eqJoin('name', r.table('t'), {index: 'member'})", "may lack rows"),
    ] {
        assert!(refusal(&server, &format!("r.table('t').{query}")).contains(reason), "{query}");
    }
}

#[test]
fn decimals_keep_their_zeros_and_stay_equal() {
    let site = Site::new();
    let server = site.start("data");
    let client = &mut connect(&server);
    run(
        client,
        "CREATE TABLE t (id serial PRIMARY KEY, n numeric, list numeric[], other int); CREATE INDEX n ON t (n);
        INSERT INTO t (n, list) VALUES (1.50, '{2.0,3}'), (1.5, NULL), (1.5000000000, NULL), (100, NULL)",
    );
    let expected = "1.50 {2.0,3} 1.5 NULL 1.5000000000 NULL 100 NULL";
    reql(&server, "r.table('t').update({other: 1})");
    for change in [
        "SELECT 1",
        "UPDATE t SET other = 2, id = id + 10",
        "ALTER TABLE t ADD more int DEFAULT 1",
        "ALTER TABLE t RENAME n TO m; ALTER TABLE t RENAME m TO n",
        "ALTER TABLE t ALTER other TYPE bigint",
    ] {
        run(client, change);
        assert_eq!(run(client, "SELECT n, list FROM t ORDER BY id"), expected, "{change}");
    }
    assert_eq!(run(client, "SELECT count(*), count(DISTINCT n) FROM t WHERE n = 1.5"), "3 1");
    assert_eq!(
        reql(
            &server,
            "[r.table('t').getAll(1.5, {index: 'n'}).count(), r.table('t')('n').distinct().count()]"
        ),
        "[3,2]"
    );
    assert_eq!(reql(&server, "r.table('t').get(11).do(r.js('builtin:writtenDigits'))('n')"), r#""1.50""#);

    run(client, "UPDATE t SET n = 1.5 WHERE id = 11; UPDATE t SET n = 1.500 WHERE id = 12");
    assert_eq!(run(client, "SELECT n FROM t WHERE id <= 12 ORDER BY id"), "1.5 1.500");
}

#[test]
fn unique_keys_and_defaults_keep_their_zeros() {
    let site = Site::new();
    let server = site.start("data");
    let client = &mut connect(&server);
    run(
        client,
        "CREATE TABLE t (id int PRIMARY KEY, n numeric UNIQUE, d numeric DEFAULT 2.50); INSERT INTO t VALUES (1, 1.50)",
    );
    reql(&server, "r.table('t').insert({id: 2, n: '3.0'})");
    assert_eq!(run(client, "SELECT n, d FROM t ORDER BY id"), "1.50 2.50 3.0 2.50");

    let error = client.batch_execute("INSERT INTO t VALUES (3, 1.500)").expect_err("the key exists");
    assert_eq!(error.as_db_error().and_then(|error| error.detail()), Some("Key (n)=(1.500) already exists."));
    let upsert =
        "INSERT INTO t VALUES (3, 1.500) ON CONFLICT (n) DO UPDATE SET d = excluded.n RETURNING id, n, d";
    assert_eq!(run(client, upsert), "1 1.50 1.500");
    run(client, "ALTER TABLE t ALTER d TYPE numeric USING d * 2.0");
    assert_eq!(run(client, "SELECT d FROM t ORDER BY id"), "3.0000 5.000");
}

#[test]
fn json_keeps_its_times_and_its_zeros() {
    let site = Site::new();
    let server = site.start("data");
    let client = &mut connect(&server);
    run(client, "CREATE TABLE t (id int PRIMARY KEY, j jsonb)");
    reql(
        &server,
        "r.table('t').insert({id: 1, j: {at: r.ISO8601('2020-01-01T00:00:00+02:00'), b: [r.binary('x')]}})",
    );
    run(client, r#"INSERT INTO t SELECT DISTINCT id + 1, j || '{"price": 1.50}' FROM t ORDER BY 2"#);
    assert_eq!(
        reql(
            &server,
            "r.table('t').get(2)('j').do(j => [j('at').timezone(), j('b')(0).typeOf(), j('price')])"
        ),
        r#"["+02:00","PTYPE<BINARY>",1.5]"#
    );
    assert_eq!(run(client, "SELECT j->>'price' FROM t WHERE id = 2"), "1.50");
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
        assert!(refusal(&server, &format!("r.table('t').{query}")).contains("coerceTo"), "{query}");
    }
}
