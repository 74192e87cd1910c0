//! The fields of errors for refused rows. They depend on no text of data or names, and show keys as queries do.

use photondb_sql::{PhotonDb, Postgres};
use photondb_test_support::{Cluster, Server, ServerOptions};
use postgres::Client;

use super::{answer, connect, reql, run};

/// Types with a literal and its printed form.
const KEYS: [(&str, &str, &str); 18] = [
    ("boolean", "true", "t"),
    ("smallint", "-7", "-7"),
    ("bigint", "-9007199254740993", "-9007199254740993"),
    ("real", "0.1", "0.1"),
    ("double precision", "1e20", "1e+20"),
    ("numeric(8,2)", "1.5", "1.50"),
    ("numeric(30,3)", "-12.5", "-12.500"),
    ("char(4)", "ab", "ab  "),
    ("varchar(9)", "\"a\", \\b", "\"a\", \\b"),
    ("bytea", "\\x00ff", "\\x00ff"),
    ("date", "2031-5-6", "2031-05-06"),
    ("time", "1:02", "01:02:00"),
    ("timestamp", "2031-05-06T07:08:09.000123", "2031-05-06 07:08:09.000123"),
    ("timestamptz", "2031-05-06 00:00Z", "2031-05-06 09:00:00+09"),
    ("uuid", "A0EEBC999C0B4EF8BB6D6BB9BD380A11", "a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11"),
    ("integer[]", "{1, 2}", "{1,2}"),
    ("text", "so...` of unique index `z`: a", "so...` of unique index `z`: a"),
    ("text", "so...` in `z`.", "so...` in `z`."),
];

/// Compares the SQLSTATE, the table, the constraint or column, and the detail if that shows a key.
#[track_caller]
fn refuses(client: &mut Client, sql: &str, expected: &str) {
    let error = client.batch_execute(sql).expect_err(sql);
    let error = error.as_db_error().expect("an answer");
    let key = error.detail().filter(|detail| detail.starts_with("Key"));
    let fields = [Some(error.code().code()), error.table(), error.constraint().or(error.column()), key];
    assert_eq!(fields.into_iter().flatten().collect::<Vec<_>>().join(" "), expected, "{sql}: {error}");
}

fn keys_of_all_types(client: &mut Client) {
    run(client, "SET TIME ZONE 'Asia/Tokyo'");
    for (ty, literal, printed) in KEYS {
        run(client, &format!("CREATE TABLE p (k {ty} UNIQUE); CREATE TABLE c (k {ty} REFERENCES p (k))"));
        let insert = |table| format!("INSERT INTO {table} VALUES ('{literal}')");
        let key = format!("Key (k)=({printed})");
        refuses(client, &insert("c"), &format!("23503 c c_k_fkey {key} is not present in table \"p\"."));
        run(client, &[insert("p"), insert("c"), insert("c")].join(";"));
        refuses(client, &insert("p"), &format!("23505 p p_k_key {key} already exists."));
        refuses(
            client,
            "DELETE FROM p",
            &format!("23503 c c_k_fkey {key} is still referenced from table \"c\"."),
        );
        refuses(client, "ALTER TABLE c ADD UNIQUE (k)", &format!("23505 c c_k_key {key} is duplicated."));
        run(client, "DROP TABLE c, p");
    }
}

fn keys_of_several_parts(client: &mut Client) {
    run(
        client,
        "CREATE TABLE a (id int PRIMARY KEY);
        CREATE TABLE b (d date, n numeric(4,1), a int REFERENCES a ON DELETE CASCADE, PRIMARY KEY (d, n));
        CREATE TABLE c (x date, y numeric(4,1), CONSTRAINT f FOREIGN KEY (x, y) REFERENCES b);
        CREATE TABLE e (s text, d date, n int, CONSTRAINT u UNIQUE NULLS NOT DISTINCT (d, n));
        CREATE UNIQUE INDEX i ON e (lower(s) DESC, d)",
    );
    run(
        client,
        "INSERT INTO a VALUES (1); INSERT INTO b VALUES ('2031-05-06', 2, 1);
        INSERT INTO c VALUES ('2031-05-06', 2); INSERT INTO e VALUES ('Ab', '2031-05-06', NULL)",
    );
    for (sql, expected) in [
        ("INSERT INTO b SELECT * FROM b", "23505 b b_pkey Key (d, n)=(2031-05-06, 2.0) already exists."),
        ("INSERT INTO b VALUES ('2031-05-06')", "23502 b n"),
        ("UPDATE c SET y = 3", "23503 c f Key (x, y)=(2031-05-06, 3.0) is not present in table \"b\"."),
        ("DELETE FROM a", "23503 c f Key (d, n)=(2031-05-06, 2.0) is still referenced from table \"c\"."),
        ("INSERT INTO e SELECT 'x', d FROM e", "23505 e u Key (d, n)=(2031-05-06, null) already exists."),
        (
            "INSERT INTO e SELECT 'aB', d, 1 FROM e",
            "23505 e i Key (lower(s), d)=(ab, 2031-05-06) already exists.",
        ),
    ] {
        refuses(client, sql, expected);
    }
    run(client, "DROP TABLE e, c, b, a");
}

fn misleading_texts(client: &mut Client) {
    run(client, r#"CREATE TABLE t (id text PRIMARY KEY, "n` x" int, s text UNIQUE, r text)"#);
    let long = "é".repeat(400);
    run(
        client,
        &format!("INSERT INTO t VALUES ('...`: Column `s` must have a value.', NULL, '{long}', '...` in')"),
    );
    for (sql, expected) in [
        (r#"ALTER TABLE t ADD CONSTRAINT "c`. d" CHECK (s = '')"#, "23514 t c`. d"),
        (r#"ALTER TABLE t ALTER "n` x" SET NOT NULL"#, "23502 t n` x"),
        (
            r#"ALTER TABLE t ADD CONSTRAINT "f` of table `g" FOREIGN KEY (r) REFERENCES t"#,
            r#"23503 t f` of table `g Key (r)=(...` in) is not present in table "t"."#,
        ),
        (
            "INSERT INTO t SELECT '', 1, s FROM t",
            &format!("23505 t t_s_key Key (s)=({long}) already exists."),
        ),
    ] {
        refuses(client, sql, expected);
    }
    run(client, r#"ALTER TABLE t ADD CONSTRAINT "u`: v" UNIQUE ("n` x")"#);
    refuses(
        client,
        "INSERT INTO t VALUES ('a', 1), ('b', 1)",
        r#"23505 t u`: v Key ("n` x")=(1) already exists."#,
    );
    run(client, "DROP TABLE t");
}

fn all_cases(client: &mut Client) {
    keys_of_several_parts(client);
    misleading_texts(client);
    keys_of_all_types(client);
}

#[test]
fn errors_name_their_constraints_and_keys() {
    all_cases(&mut PhotonDb::start().connect());
}

#[test]
#[ignore = "needs PostgreSQL"]
fn postgres_has_the_same_errors() {
    all_cases(&mut Postgres::start().connect());
}

#[test]
#[ignore = "long run; needs a cluster"]
fn followers_and_proxies_have_the_same_errors() {
    let flags = ["--postgres-port", "0"];
    let folder = tempfile::tempdir().expect("a folder");
    let cluster = Cluster::start(folder.path(), None, &flags, |_| {}).expect("a cluster");
    let leader = cluster.leader().expect("a leader");
    let options = ServerOptions { arguments: flags.map(str::to_owned).into(), ..ServerOptions::default() };
    let proxy = Server::start_proxy_with(&[cluster.members[leader].address()], options).expect("a proxy");
    let follower = cluster.members[(leader + 1) % 3].server.as_ref().expect("it runs");
    for server in [follower, &proxy] {
        all_cases(&mut connect(server, "admin"));
    }
}

#[test]
fn a_write_hook_cannot_imitate_other_errors() {
    let database = PhotonDb::start();
    let client = &mut database.connect();
    run(client, "CREATE TABLE t (id text PRIMARY KEY)");
    reql(&database.server, "r.table('t').setWriteHook((context, before, after) => r.error(after('id')))");
    for text in ["Duplicate primary key `id`:", "Transaction conflict", "it was dropped"] {
        assert_eq!(answer(client, &format!("INSERT INTO t VALUES ('{text}')")), "P0001");
    }
}
