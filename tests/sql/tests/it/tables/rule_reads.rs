//! Under row rules, every query answers as if tables had only the visible rows.

use super::{check, columns, failure, outcome, reql, restricted_user, set_rules, start_with};

/// Rules, and the condition for the rows that they show to `ann`.
const RULES: &[(&str, &str)] = &[
    ("{owner: 'author'}", "author = 'ann'"),
    (
        "{read: [{field: 'readers', auth: 'uid'}, {field: 'room', value: 2}]}",
        "'ann' = ANY (readers) OR room = 2",
    ),
    ("{read: [{where: `(auth, row) => row('id').mod(5).eq(1)`}]}", "id % 5 = 1"),
    (
        "{with: {rooms: `auth => r.table('members').getAll(auth('uid'))('room')`}, read: [{field: 'room', auth: 'rooms'}]}",
        "room = 3",
    ),
    ("{read: [{auth: 'role', value: 'staff'}]}", "false"),
    ("{read: true}", "true"),
];

/// Only the last rules show row 5, for which some expressions fail.
const QUERIES: &[&str] = &[
    "SELECT *, _doc FROM $ ORDER BY id",
    "SELECT count(*) FROM $",
    "SELECT min(id), max(id) FROM $",
    "SELECT * FROM $ WHERE id = 5",
    "SELECT id FROM $ WHERE id IN (3, 5, 6, 11) ORDER BY id",
    "SELECT count(*) FROM $ WHERE room = 1",
    "SELECT room FROM $ WHERE room > 0 ORDER BY room DESC LIMIT 5 OFFSET 3",
    "SELECT id FROM $ WHERE id BETWEEN 4 AND 30 ORDER BY id DESC LIMIT 4 OFFSET 1",
    "SELECT author, sum(id), rank() OVER (ORDER BY count(*)) FROM $ GROUP BY author ORDER BY author",
    "SELECT a.id, b.id FROM $ AS a LEFT JOIN $ AS b ON b.id = a.id + 2 ORDER BY 1",
    "SELECT n, (SELECT body FROM $ WHERE id = n) FROM generate_series(1, 9) AS n ORDER BY n",
    "SELECT n FROM generate_series(1, 9) AS n WHERE n NOT IN (SELECT id FROM $) ORDER BY n",
    "WITH RECURSIVE r (n) AS (SELECT 2 UNION SELECT id FROM $, r WHERE id = n + 1) SELECT max(n) FROM r",
    "SELECT count(*) FROM $ WHERE 100 / (id - 5) > 0",
    "SELECT id FROM $ WHERE id = 5 AND body::int > 0",
    "SELECT id FROM $ WHERE body @@ 'word5' ORDER BY id",
    "SELECT count(*) FROM search('$', '$_words', 'note', 7)",
    "SELECT id FROM $ ORDER BY place <-> '[5.1,1]' LIMIT 3",
];

#[test]
fn queries_answer_as_on_a_copy_of_the_visible_rows() {
    let database = start_with(&[]);
    let admin = &mut database.connect();
    let definition = "CREATE TABLE $ (id int PRIMARY KEY, author text, room int, readers text[], body text, place vector(2))
        CREATE INDEX ON $ (room)
        CREATE INDEX $_words ON $ USING text (body)
        CREATE INDEX ON $ USING hnsw (place vector_l2_ops)";
    ["notes", "visible"].iter().for_each(|table| check(admin, &definition.replace('$', table)));
    check(admin, "CREATE TABLE members (id text PRIMARY KEY, room int); INSERT INTO members VALUES ('ann', 3)
        INSERT INTO notes SELECT n, (ARRAY['ann', 'bob'])[n % 3 + 1], n % 4, ARRAY['eve', (ARRAY['ann'])[n % 7]], \
            'note word' || n % 10, ('[' || n || ',1]')::vector FROM generate_series(1, 60) AS n");
    let ann = &mut restricted_user(&database.server, "ann");
    for (rules, condition) in RULES {
        set_rules(&database.server, "notes", rules);
        check(
            admin,
            &format!("DELETE FROM visible; INSERT INTO visible SELECT * FROM notes WHERE {condition}"),
        );
        for query in QUERIES {
            let expected = outcome(admin, &query.replace('$', "visible"));
            assert!(*condition == "true" || !expected.starts_with("error"), "{query}: {expected}");
            let query = query.replace('$', "notes");
            // A plan that was made for another user must not show more.
            outcome(admin, &query);
            for setting in ["off", "on"] {
                check(ann, &format!("SET photondb.fast_path = {setting}"));
                assert_eq!(outcome(ann, &query), expected, "{query} under {rules}");
            }
        }
    }
    check(ann, "SELECT _score FROM search('notes', 'notes_words', 'note', 2) ORDER BY 1 DESC => 1; 0.5");
}

#[test]
fn closed_tables_look_like_missing_ones_and_views_show_no_more() {
    let database = start_with(&[]);
    check(
        &mut database.connect(),
        "CREATE TABLE closed (secret int)
        CREATE TABLE notes (id int PRIMARY KEY, author text); INSERT INTO notes VALUES (1, 'ann'), (2, 'bob')
        CREATE VIEW plain AS SELECT id FROM notes
        CREATE VIEW indirect AS SELECT secret AS n FROM closed
        CREATE MATERIALIZED VIEW totals WITH (live = true) AS SELECT author, count(*) FROM notes GROUP BY author",
    );
    set_rules(&database.server, "notes", "{owner: 'author'}");
    let ann = &mut restricted_user(&database.server, "ann");
    for sql in [
        "SELECT count(*) FROM $",
        "SELECT wrong FROM $",
        "INSERT INTO $ VALUES (1)",
        "DELETE FROM $",
        "SELECT '$'::regclass",
        "DROP TABLE $",
    ] {
        let [missing, closed, totals] = ["missing", "closed", "totals"]
            .map(|table| format!("{:?}", failure(ann, &sql.replace('$', table))).replace(table, "$"));
        assert_eq!([&closed, &totals], [&missing; 2], "{sql}");
    }
    ["plain", "indirect"].iter().for_each(|view| set_rules(&database.server, view, "{read: true}"));
    check(
        ann,
        "SELECT * FROM plain => 1
        SELECT * FROM indirect => error 42
        EXPLAIN SELECT * FROM notes => error 42501
        TRUNCATE notes => error 42501
        CREATE TABLE mine AS SELECT * FROM notes => error 42501",
    );
    for sql in [
        "SELECT relname FROM pg_class WHERE relname = 'closed' OR relname = 'notes' AND reltuples > 1",
        "SELECT attname FROM pg_attribute WHERE attname = 'secret'",
    ] {
        let found = outcome(ann, sql);
        assert!(found.is_empty() || found.starts_with("error 42"), "{sql}: {found}");
    }
}

#[test]
fn columns_are_inferred_only_from_visible_rows() {
    let database = start_with(&[]);
    let server = &database.server;
    reql(server, "r.tableCreate('notes')");
    set_rules(server, "notes", "{owner: 'author'}");
    reql(
        server,
        "r.table('notes').insert([{id: 1, author: 'ann', n: 1}, {id: 2, author: 'bob', n: 'one', secret: true}])",
    );
    let mut users = [
        (database.connect(), "id int8, author text, n jsonb, secret bool"),
        (restricted_user(server, "ann"), "id int8, author text, n int8"),
        (restricted_user(server, "bob"), "id int8, author text, n text, secret bool"),
    ];
    for turn in [0, 1, 2, 1, 0] {
        let (client, expected) = &mut users[turn];
        assert_eq!(columns(client, "SELECT * FROM notes"), *expected);
    }
    check(&mut users[1].0, "SELECT secret FROM notes => error 42703");
}

#[test]
fn inferred_columns_end_with_a_membership() {
    let database = start_with(&[]);
    let server = &database.server;
    let admin = &mut database.connect();
    check(
        admin,
        "CREATE TABLE members (id text PRIMARY KEY, room int); INSERT INTO members VALUES ('ann', 1)",
    );
    reql(server, "r.tableCreate('notes')");
    reql(server, "r.table('notes').insert([{id: 1, room: 1, secret: true}, {id: 2, room: 2}])");
    set_rules(server, "notes", RULES[3].0);
    let ann = &mut restricted_user(server, "ann");
    for (room, expected) in [(1, "id int8, room int8, secret bool"), (2, "id int8, room int8")] {
        check(admin, &format!("UPDATE members SET room = {room}"));
        for _ in 0..3 {
            assert_eq!(columns(ann, "SELECT * FROM notes"), expected);
        }
    }
}

#[test]
fn nulls_are_found_when_an_index_no_longer_has_all_rows() {
    let database = start_with(&[]);
    let admin = &mut database.connect();
    check(
        admin,
        "CREATE TABLE t (id int PRIMARY KEY, author text DEFAULT 'ann', n int); CREATE INDEX ON t (n)
        INSERT INTO t (id, n) SELECT n, n FROM generate_series(1, 3000) AS n",
    );
    set_rules(&database.server, "t", "{owner: 'author'}");
    let ann = &mut restricted_user(&database.server, "ann");
    for (change, nulls, last) in [
        ("SELECT 1", "0", "3000"),
        ("INSERT INTO t VALUES (3001, 'bob', NULL)", "0", "3000"),
        ("INSERT INTO t VALUES (3002, 'ann', NULL)", "1", "3002"),
    ] {
        check(admin, change);
        assert_eq!(outcome(ann, "SELECT count(*) FROM t WHERE n IS NULL"), nulls);
        assert_eq!(outcome(ann, "SELECT id FROM t ORDER BY n DESC LIMIT 1"), last);
    }
}

#[test]
fn reads_and_writes_stop_at_the_limits() {
    let database = start_with(&["--restricted-rows-read", "50", "--restricted-rows-written", "5"]);
    check(
        &mut database.connect(),
        "CREATE TABLE t (id int PRIMARY KEY, author text DEFAULT 'ann'); INSERT INTO t SELECT generate_series(1, 100)",
    );
    reql(&database.server, "r.tableCreate('undeclared').do(_ => r.table('undeclared').insert(r.table('t')))");
    ["t", "undeclared"].iter().for_each(|table| set_rules(&database.server, table, "{owner: 'author'}"));
    check(
        &mut restricted_user(&database.server, "ann"),
        "SELECT sum(id) FROM t => error 54000: Limit reached
        SELECT sum(id) FROM t WHERE id <= 50 => 1275
        SELECT id FROM t ORDER BY id LIMIT 2 => 1; 2
        SELECT author FROM undeclared WHERE id = 70 => ann
        INSERT INTO t SELECT generate_series(101, 106) => error 54000: Limit reached
        SET photondb.atomic = off
        DELETE FROM t WHERE id <= 6 => error 54000: Limit reached
        DELETE FROM t WHERE id <= 5 => count 5",
    );
    check(&mut database.connect(), "SELECT count(*) FROM t => 95");
}
