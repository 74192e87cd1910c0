//! Whichever indexes a query chooses, it reads few rows, and answers as without any.

use fastrand::Rng;
use photondb_sql::PhotonDb;
use postgres::Client;

use super::{check, outcome, reql, restricted_user, set_rules, start_with};

const ROWS: u64 = 1500;
const COLUMNS: &str = "owner int, kind text NOT NULL, at bigint, rank int, mail varchar(60), is_open bool, data jsonb, uid text";
const INDEXES: [&str; 12] = [
    "(kind)",
    "(owner)",
    "(at)",
    "(rank)",
    "(is_open, at)",
    "(lower(mail))",
    "(kind, upper(btrim(mail)))",
    "(length(kind), rank)",
    "((data ->> 'code'))",
    "((data ->> 'odd'))",
    "(mail) WHERE kind IN ('new', 'late')",
    "(uid) WHERE at IS NULL AND NOT is_open",
];
/// `#` stands for a small number.
const CONDITIONS: [&str; 32] = [
    "kind = 'done'",
    "kind = 'new'",
    "kind = 'late'",
    "kind IN ('new', 'late', NULL)",
    "length(kind) = 3",
    "owner = #",
    "owner = NULL",
    "owner IN (#, 1#)",
    "owner IS NULL",
    "owner IS NOT NULL",
    "owner > 9#",
    "t.id = #",
    "t.id > # AND t.id >= 14#0 AND t.id > 14#0",
    "t.id <= #0 AND t.id < #00",
    "at IS NULL",
    "at < #",
    "at IS NULL AND NOT is_open",
    "rank BETWEEN #0 AND #00",
    "rank IS NULL",
    "is_open",
    "NOT is_open",
    "is_open IS NULL",
    "is_open IS NOT TRUE",
    "mail > 'U#'",
    "lower(mail) = 'u#'",
    "lower(mail) IN ('ärger', 'kim', 'здравствуйте', 'здравствуй')",
    "lower(mail) LIKE 'ä%'",
    "upper(btrim(mail)) = upper('kim') AND kind = 'done'",
    "data ->> 'code' = 'c#'",
    "data ->> 'odd' = '#.5'",
    "EXISTS (SELECT FROM $_owners e WHERE e.id = owner AND e.name <> 'n#')",
    "NOT EXISTS (SELECT FROM $ e WHERE e.kind = t.kind AND e.rank > t.rank + #)",
];
const ORDERS: [&str; 12] = [
    "t.id",
    "t.id DESC",
    "at",
    "at DESC",
    "at NULLS FIRST",
    "at DESC NULLS LAST, t.id",
    "owner DESC, t.id",
    "is_open NULLS FIRST, at",
    "rank",
    "mail DESC",
    "lower(mail)",
    "length(kind), rank",
];
const JOINS: [&str; 7] = [
    "",
    "",
    "",
    "JOIN $_owners o ON o.id = owner",
    "JOIN $_owners o ON o.id = owner AND o.name = 'n#'",
    "LEFT JOIN $_owners o ON o.id = owner AND o.name = 'n#'",
    "JOIN $_owners o ON o.id = owner JOIN (SELECT owner AS other FROM $ WHERE rank < 200) s ON other = o.id",
];

/// The tables `indexed` and `plain` with the same rows, each with a table of owners.
fn create_tables(client: &mut Client) {
    for (table, key) in [("indexed", "PRIMARY KEY"), ("plain", "")] {
        let script = format!(
            "CREATE TABLE {table} (id bigint {key}, {COLUMNS});
            CREATE TABLE {table}_owners (id int {key}, name text);
            INSERT INTO {table}_owners SELECT n, 'n' || n % 10 FROM generate_series(1, 90) n;
            INSERT INTO {table} SELECT CASE WHEN n % 700 = 0 THEN -9107199254740993 - n ELSE n END, nullif(n % 100, 50),
                CASE WHEN n > {ROWS} - 300 THEN 'late' WHEN n % 97 = 0 THEN 'new' ELSE 'done' END,
                CASE WHEN n % 301 = 0 THEN -9107199254740993 - n WHEN n % 113 > 0 THEN n * 7 % 400 END, n,
                coalesce((ARRAY['ÄRGER', 'ärger', '\u{212a}im', 'K\u{130}M', ' k\u{131}m', 'ЗдравствуйТЕ'])[n - 20], 'U' || nullif(n, 9)),
                CASE WHEN n % 41 > 0 THEN n % 59 = 0 END, jsonb_build_object('code', 'c' || n, 'odd', n * 0.5),
                CASE WHEN n % 3 > 0 THEN 'ann' END
            FROM generate_series(1, {ROWS}) n"
        );
        client.batch_execute(&script).expect("the table");
    }
    for index in INDEXES {
        check(client, &format!("CREATE INDEX ON indexed {index}"));
    }
}

fn random_condition(random: &mut Rng, depth: usize) -> String {
    if depth == 0 || random.u8(..3) == 0 {
        return random.choice(CONDITIONS).expect("a condition").to_owned();
    }
    let operator = if random.bool() { "AND" } else { "OR" };
    // Within an `OR`, a subquery would run for each row.
    let mut operand = || {
        std::iter::repeat_with(|| random_condition(random, depth - 1))
            .find(|term| operator == "AND" || !term.contains("NOT EXISTS"))
    };
    format!("({} {operator} {})", operand().expect("a term"), operand().expect("a term"))
}

fn random_query(random: &mut Rng) -> String {
    let condition = if random.u8(..8) == 0 { "true".to_owned() } else { random_condition(random, 2) };
    let rows = format!("$ t {} WHERE {condition}", random.choice(JOINS).expect("a join"));
    let order = random.choice(ORDERS).expect("an order");
    let keys: Vec<_> = order.split(", ").flat_map(|key| key.split(' ').next()).collect();
    let query = match random.u8(..6) {
        0 | 1 => format!("SELECT count(*), sum(t.id) FROM {rows}"),
        2 => format!("SELECT min(t.id), max(at) FROM {rows}"),
        _ => {
            let limit = random.choice(["1", "20", "5 OFFSET 90", "2000", "20000"]).expect("a limit");
            format!("SELECT {} FROM {rows} ORDER BY {order} LIMIT {limit}", keys.join(", "))
        }
    };
    query.chars().map(|letter| if letter == '#' { random.digit(10) } else { letter }).collect()
}

fn compare(client: &mut Client, random: &mut Rng, count: usize) {
    for _ in 0..count {
        let query = random_query(random);
        let expected = outcome(client, &query.replace('$', "plain"));
        assert!(!expected.starts_with("error"), "{query}: {expected}");
        assert_eq!(outcome(client, &query.replace('$', "indexed")), expected, "{query}");
    }
}

#[test]
fn answers_do_not_depend_on_indexes() {
    let database = start_with(&[]);
    let client = &mut database.connect();
    let random = &mut Rng::with_seed(photondb_sample::seed());
    let count = photondb_sample::size(40, 600, "queries in each setting");
    create_tables(client);
    compare(client, random, 2 * count);

    check(client, "BEGIN");
    for table in ["indexed", "plain"] {
        check(
            client,
            &format!("UPDATE {table} SET rank = NULL, kind = 'new', data = NULL WHERE id % 31 = 0"),
        );
        check(client, &format!("DELETE FROM {table} WHERE at IS NULL AND id > 700 OR owner = 3"));
    }
    compare(client, random, count);
    check(client, "COMMIT");

    for table in ["indexed", "plain"] {
        set_rules(&database.server, table, "{read: [{field: 'uid', auth: 'uid'}]}");
        set_rules(&database.server, &format!("{table}_owners"), "{read: true}");
    }
    compare(&mut restricted_user(&database.server, "ann"), random, count);
}

#[test]
fn few_rows_cost_no_scan() {
    let database = PhotonDb::start();
    let client = &mut database.connect();
    create_tables(client);
    let rows_read = || {
        let query = "r.db('rethinkdb').table('stats').filter({table: 'indexed'})('query_engine').sum('read_docs_total')";
        reql(&database.server, query).as_u64().expect("a count")
    };
    let mut cost = |query: &str| {
        let before = rows_read();
        check(client, query);
        rows_read() - before
    };
    assert!(cost("SELECT * FROM indexed WHERE id + owner = 0") >= ROWS);
    for rest in [
        "WHERE kind = 'done' AND owner = 9",
        "WHERE kind = 'done' AND id > 1490",
        "WHERE kind = 'late' ORDER BY id LIMIT 20",
        "WHERE kind = 'late' ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED",
        "WHERE kind = 'done' ORDER BY rank LIMIT 20",
        "WHERE at > 397 ORDER BY rank LIMIT 20",
        "ORDER BY rank DESC LIMIT 20",
        "ORDER BY at LIMIT 20",
        "ORDER BY at, id LIMIT 1 FOR UPDATE SKIP LOCKED",
        "WHERE kind = 'done' ORDER BY at, id LIMIT 1 FOR UPDATE SKIP LOCKED",
        "WHERE lower(mail) LIKE 'u77%'",
        "WHERE rank IS NULL",
        "WHERE is_open IS NULL",
        "WHERE is_open",
        "WHERE at IS NULL AND NOT is_open AND uid IS NOT NULL",
        "JOIN indexed_owners o ON o.id = owner ORDER BY t.id LIMIT 20",
        "LEFT JOIN indexed_owners o ON o.id = owner ORDER BY rank DESC, name LIMIT 20",
        "WHERE owner IN (SELECT id FROM indexed_owners) ORDER BY id LIMIT 20",
        "WHERE lower(mail) = 'u77'",
        "WHERE lower(mail::text) = 'здравствуйте'",
        "WHERE data ->> 'code' = 'c5'",
        "WHERE mail = 'U1400' AND kind = 'late'",
        "WHERE id = 5 OR kind = 'done' AND owner = 9",
        "WHERE id < 5 OR id > 1495",
        "WHERE id > 0 AND id > 1490",
    ] {
        let rows = cost(&format!("SELECT * FROM indexed t {rest}"));
        assert!(rows < ROWS / 20, "{rest}: {rows} rows");
    }
    assert!(cost("SELECT max(id) FROM indexed WHERE kind = 'done'") < ROWS / 20);
}

#[test]
fn a_large_table_is_read_in_parts_and_searched_for_nulls() {
    let database = PhotonDb::start();
    let client = &mut database.connect();
    check(
        client,
        "CREATE TABLE large (id int PRIMARY KEY, n int)
        CREATE INDEX ON large (n)
        INSERT INTO large SELECT n, nullif(n % 30000, 0) FROM generate_series(1, 70000) n",
    );
    // Later rounds use the column cache.
    for _ in 0..3 {
        check(
            client,
            "SELECT count(n), sum(id) FROM large => 69998,2450035000
            SELECT id FROM large WHERE id % 17000 = 0 => 17000; 34000; 51000; 68000
            SELECT id FROM large WHERE n IS NULL => 30000; 60000",
        );
    }
    check(
        client,
        "UPDATE large SET n = nullif(id, 69000) WHERE id IN (30000, 69000)
        SELECT id FROM large ORDER BY n DESC LIMIT 3 => 60000; 69000; 30000",
    );
}

#[test]
fn definitions_convert_the_case_of_all_letters() {
    let database = PhotonDb::start();
    check(
        &mut database.connect(),
        "CREATE TABLE names (name text CHECK (name NOT ILIKE 'ö%'), code text CHECK (code = upper(code)))
        CREATE UNIQUE INDEX ON names (lower(name))
        INSERT INTO names VALUES ('Émile', 'Äß')
        INSERT INTO names VALUES ('éMILE') => error 23505
        INSERT INTO names VALUES ('Öz') => error 23514
        INSERT INTO names VALUES ('a', 'ä') => error 23514
        INSERT INTO names VALUES ('émile') ON CONFLICT (lower(name)) DO UPDATE SET code = 'B'
        SELECT * FROM names WHERE lower(name) = 'émile' => Émile,B",
    );
}
