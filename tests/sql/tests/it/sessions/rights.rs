//! Definitions, errors, deleted rows and cursors keep hidden rows hidden.

use std::time::Duration;

use photondb_sql::PhotonDb;
use postgres::Client;

use super::{assert_fails, connect_as, options, reql, run, state, try_run};

/// A server with the connections of `admin`, Ann and Bob.
fn start() -> (PhotonDb, Client, Client, Client) {
    let database = PhotonDb::start_with(options(&["--restricted-time-ms", "120000"]));
    let mut admin = database.connect();
    let [ann, bob] = ["ann", "bob"].map(|name| {
        run(&mut admin, &format!("CREATE USER {name} WITH PASSWORD 'a long secret' ROLE user"));
        connect_as(&database.server, name, "a long secret")
    });
    (database, admin, ann, bob)
}

fn set_rules(database: &PhotonDb, table: &str, rules: &str) {
    let update = format!("r.table('{table}').config().update({{rules: r.literal({rules})}})('replaced')");
    assert_eq!(reql(&database.server, &update), "1");
}

#[test]
fn definitions_keep_the_meaning_of_rules() {
    let (database, mut admin, mut ann, _) = start();
    run(&mut admin, "CREATE SCHEMA other; CREATE TABLE members (id text PRIMARY KEY, who text, room text, banned bool, value int);
        CREATE INDEX by_user ON members (who); INSERT INTO members VALUES ('ann', 'ann', 'tea', false);
        CREATE TABLE notes (id int PRIMARY KEY, room varchar(9), private bool, spare bool)");
    reql(
        &database.server,
        "r.table('notes').insert([{id: 1, room: 'tea', private: false}, {id: 2, room: 'tea'}])",
    );
    set_rules(&database, "notes", "{with: {
            me: `auth => r.table('members').get(auth('uid'))`,
            rooms: `auth => r.db('test').table('members').getAll(auth('uid'), {index: 'by_user'})('room')`},
        read: [{field: 'public', value: true},
            {field: 'room', auth: 'rooms', where: `(auth, row) => row('private').ne(true).and(auth('me')('banned').not())`}]}");
    for statement in [
        "ALTER TABLE members RENAME banned TO blocked",
        "ALTER TABLE members DROP banned",
        "ALTER TABLE members ALTER who TYPE text USING upper(who)",
        "ALTER TABLE members DROP CONSTRAINT members_pkey",
        "ALTER TABLE members RENAME TO former",
        "DROP TABLE members",
        "DROP INDEX by_user",
        "ALTER SCHEMA test RENAME TO moved",
        "ALTER TABLE notes SET SCHEMA other",
        "ALTER TABLE notes ALTER private TYPE int USING private::int",
        "ALTER TABLE notes RENAME spare TO public",
        "ALTER TABLE notes ADD public bool DEFAULT true",
    ] {
        assert_fails(&mut admin, statement, "2BP01");
    }
    run(&mut admin, "ALTER TABLE members DROP value; ALTER TABLE notes ALTER room TYPE text, ALTER private SET DEFAULT true;
        ALTER TABLE notes ADD value int DEFAULT 1, ADD public bool");
    assert_eq!(run(&mut ann, "SELECT id FROM notes"), "1");
    set_rules(&database, "members", "{read: [{where: `(auth, row) => row(auth('flag'))`}]}");
    assert_fails(&mut admin, "ALTER TABLE members ADD any_flag bool DEFAULT true", "2BP01");
    run(&mut admin, "DROP TABLE members, notes");
}

#[test]
fn a_paused_table_delays_its_users_and_their_erasure() {
    let (database, mut admin, mut ann, _) = start();
    run(
        &mut admin,
        "CREATE USER TABLE own (id int PRIMARY KEY); CREATE TABLE notes (id int PRIMARY KEY, author text)",
    );
    set_rules(&database, "notes", "{owner: 'author'}");
    run(&mut ann, "INSERT INTO notes VALUES (1, 'ann')");

    set_rules(&database, "notes", "{paused: true}");
    for statement in ["SELECT * FROM notes", "INSERT INTO notes VALUES (2, 'ann')", "DELETE FROM notes"] {
        assert_fails(&mut ann, statement, "55006");
    }
    assert!(try_run(&mut admin, "DROP USER ann PURGE").is_err());

    set_rules(&database, "notes", "{owner: 'author'}");
    run(&mut admin, "DROP USER ann PURGE");
    assert_eq!(run(&mut admin, "SELECT count(*) FROM notes"), "0");

    set_rules(&database, "own", "{paused: true}");
    assert_fails(&mut admin, "SELECT * FROM own", "55006");
}

#[test]
fn a_cascade_quotes_no_hidden_row() {
    let (_database, mut admin, mut ann, mut bob) = start();
    run(
        &mut admin,
        "CREATE SHARED TABLE rooms (id int PRIMARY KEY) ACCESS LEVEL public; INSERT INTO rooms VALUES (1);
        CREATE USER TABLE invites (code text PRIMARY KEY, room int REFERENCES rooms ON DELETE CASCADE);
        CREATE USER TABLE uses (code text REFERENCES invites)",
    );
    run(&mut bob, "INSERT INTO invites VALUES ('sesame', 1); INSERT INTO uses VALUES ('sesame')");
    for (client, table, is_quoted) in [(&mut ann, "rooms", false), (&mut bob, "invites", true)] {
        let error = try_run(client, &format!("DELETE FROM {table}")).expect_err("a violation");
        assert_eq!(state(&error), "23503");
        assert_eq!(format!("{error:?}").contains("sesame"), is_quoted, "{error:?}");
    }
}

#[test]
fn deleted_rows_have_a_quota_and_stay_with_their_owner() {
    let (database, mut admin, mut ann, mut bob) = start();
    run(
        &mut admin,
        "CREATE SHARED TABLE common (id int PRIMARY KEY, who text) ACCESS LEVEL public; CREATE USER TABLE own (id int PRIMARY KEY)",
    );
    for (table, owner) in [("common", "who"), ("own", "_key[0]")] {
        set_rules(&database, table, &format!("{{owner: '{owner}', rows_max: 2}}"));
        let cycle = |id| format!("INSERT INTO {table} (id) VALUES ({id}); DELETE FROM {table}");
        run(&mut bob, &cycle(1));
        for id in 1..=5 {
            run(&mut ann, &cycle(id));
        }
        let deleted = format!("SELECT id FROM {table} WHERE _deleted = true ORDER BY id");
        assert_eq!(run(&mut ann, &deleted), "4 5");
        assert_eq!(run(&mut bob, &deleted), "1");
    }
}

#[test]
fn cursors_and_portals_end_with_their_permission() {
    let (database, mut admin, mut ann, mut bob) = start();
    run(
        &mut admin,
        "CREATE SHARED TABLE t (id int PRIMARY KEY) ACCESS LEVEL public; INSERT INTO t SELECT generate_series(1, 9)",
    );
    run(&mut admin, "ALTER USER bob SET ROLE service");
    run(&mut ann, "DECLARE c CURSOR WITH HOLD FOR SELECT id FROM t ORDER BY id");
    let mut transaction = bob.transaction().expect("a transaction");
    let portal = transaction.bind("SELECT id FROM t", &[]).expect("a portal");
    assert_eq!(transaction.query_portal(&portal, 1).expect("a row").len(), 1);
    let timeout = Duration::from_secs(120);
    let mut driver = database.server.connect().expect("a connection");
    let token = driver
        .send(r#"[1,[15,["t"]],{"max_batch_rows":1,"min_batch_rows":1,"auth":{"uid":"eve"}}]"#)
        .expect("a query");
    assert_eq!(driver.receive(token, timeout).expect("a batch").rows.len(), 1);

    run(&mut admin, "REVOKE SELECT ON t FROM bob");
    assert_eq!(state(&transaction.query_portal(&portal, 1).expect_err("a refusal")), "42501");
    assert_eq!(run(&mut ann, "FETCH c"), "1");
    run(&mut admin, "ALTER TABLE t SET ACCESS LEVEL private");
    assert_fails(&mut ann, "FETCH c", "42501");
    driver.send_continue(token).expect("a request");
    let refusal = driver.receive(token, timeout).expect("an answer").rows[0].to_string();
    assert!(refusal.contains("permission"), "{refusal}");
}

#[test]
fn cursors_end_with_their_rules() {
    let (database, mut admin, mut ann, _) = start();
    run(
        &mut admin,
        "CREATE TABLE t (id int PRIMARY KEY, who text); INSERT INTO t SELECT generate_series(1, 9)",
    );
    let timeout = Duration::from_secs(120);
    let mut driver = database.server.connect().expect("a connection");
    for rules in ["{owner: 'who'}", "null"] {
        set_rules(&database, "t", "{read: true}");
        run(&mut ann, "CLOSE ALL; DECLARE c CURSOR WITH HOLD FOR SELECT id FROM t ORDER BY id");
        let token = driver
            .send(r#"[1,[15,["t"]],{"max_batch_rows":1,"min_batch_rows":1,"auth":{"uid":"eve"}}]"#)
            .expect("a query");
        assert_eq!(driver.receive(token, timeout).expect("a batch").rows.len(), 1);
        run(&mut admin, "CREATE TABLE unrelated (id int); DROP TABLE unrelated");
        assert_eq!(run(&mut ann, "FETCH c"), "1");

        set_rules(&database, "t", rules);
        assert_fails(&mut ann, "FETCH c", "42501");
        driver.send_continue(token).expect("a request");
        let refusal = driver.receive(token, timeout).expect("an answer").rows[0].to_string();
        assert!(refusal.contains("The rules have changed"), "{refusal}");
    }
}

#[test]
fn the_log_has_no_literals_at_any_level() {
    let mut database = PhotonDb::start_with(options(&["--log-level", "trace"]));
    let script = "CREATE USER TABLE logins (password text); INSERT INTO logins VALUES ('sesame');
        SELECT count(*) FROM logins WHERE password = 'sesame' GROUP BY password";
    assert_eq!(run(&mut database.connect(), script), "1");
    database.server.signal("TERM").expect("a signal");
    database.server.wait_for_exit(Duration::from_secs(120)).expect("its end");
    let log = database.server.output();
    assert!(log.contains("TRACE") && !log.contains("sesame"), "{log}");
}
