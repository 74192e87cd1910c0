//! The steps that a row takes, which are the same for every writer: triggers, the write hook, and the constraints of SQL.

use std::process::Command;

use photondb_test_support::{Server, ServerOptions, server_binary};
use postgres::NoTls;
use serde_json::{Value, json};
use tempfile::TempDir;

use super::{check, config, failure, new_user, reql, start_with, term};

const GUARDED: &str = "
    CREATE FUNCTION allowed(n int) RETURNS bool LANGUAGE sql IMMUTABLE AS 'SELECT n > 0'
    CREATE FUNCTION doubled(n int) RETURNS int LANGUAGE sql IMMUTABLE AS 'SELECT 2 * n'
    CREATE FUNCTION folded(mail text) RETURNS text LANGUAGE sql IMMUTABLE AS 'SELECT mail'
    CREATE TABLE t (id int PRIMARY KEY, n int CHECK (allowed(n)), twice int GENERATED ALWAYS AS (doubled(n)) STORED, mail text)
    CREATE UNIQUE INDEX by_mail ON t (folded(mail))";

const TRAIL: &str = "
    CREATE TABLE trail (id serial PRIMARY KEY, entry text)
    CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN INSERT INTO trail (entry) VALUES (concat_ws(' ', TG_WHEN, TG_OP, TG_LEVEL, TG_TABLE_NAME)); RETURN NULL; END $$";

/// The result of a write that may refuse rows.
fn written(server: &Server, query: &str) -> Value {
    server.connect().expect("it connects").value(&term(query)).expect(query)
}

#[test]
fn no_option_skips_a_constraint() {
    let database = start_with(&[]);
    let server = &database.server;
    let client = &mut database.connect();
    check(client, GUARDED);
    check(client, TRAIL);
    check(
        client,
        "CREATE TABLE child (id int PRIMARY KEY, t int REFERENCES t ON DELETE SET NULL, is_orphan bool GENERATED ALWAYS AS (t IS NULL) STORED)
        INSERT INTO t (id, n, mail) VALUES (1, 1, 'a'), (9, 9, 'z'); INSERT INTO child VALUES (1, 9)
        CREATE TRIGGER note AFTER INSERT OR UPDATE OR DELETE ON t FOR EACH ROW EXECUTE FUNCTION note()
        CREATE TRIGGER note AFTER UPDATE ON child EXECUTE FUNCTION note()",
    );

    let rows = "[{id: 2, n: -1}, {id: 3, n: 3, mail: 'a'}, {id: 4, n: 4, twice: 0}]";
    let result = written(server, &format!("r.table('t').insert({rows}, {{ignoreWriteHook: true}})"));
    assert_eq!((&result["inserted"], &result["errors"]), (&json!(1), &json!(2)));
    assert_eq!(result["first_error"], "The document fails the check `t_n_check`.");

    reql(server, "r.table('t').get(1).update({n: 5}, {ignoreWriteHook: true})");
    reql(server, "r.table('t').get(9).delete({ignoreWriteHook: true})");
    check(
        client,
        "SELECT id, n, twice FROM t ORDER BY id => 1,5,10; 4,4,8
        SELECT t, is_orphan FROM child => NULL,t
        ALTER TABLE t ALTER twice TYPE bigint USING 0 => error 42611
        SELECT count(*) FROM trail => 0",
    );
}

#[test]
fn the_hook_runs_between_triggers_and_constraints() {
    let database = start_with(&[]);
    let server = &database.server;
    let client = &mut database.connect();
    check(
        client,
        "CREATE TABLE people (id int PRIMARY KEY, mail text, shown text GENERATED ALWAYS AS ('<' || mail || '>') STORED)
        CREATE UNIQUE INDEX ON people (md5(mail))
        CREATE FUNCTION add_host() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN NEW.mail := NEW.mail || '@HOST'; RETURN NEW; END $$
        CREATE TRIGGER add_host BEFORE INSERT ON people FOR EACH ROW EXECUTE FUNCTION add_host()",
    );
    let hook = "(_, old, row) => r.branch(row.eq(null), null, row.merge({mail: row('mail').downcase()}))";
    reql(server, &format!("r.table('people').setWriteHook({hook})"));

    reql(server, "r.table('people').insert({id: 1, mail: 'Ann'})");
    assert_eq!(written(server, "r.table('people').insert({id: 3, mail: 'ANN'})")["errors"], 1);
    check(
        client,
        "INSERT INTO people VALUES (2, 'Bob')
        INSERT INTO people VALUES (3, 'BOB') => error 23505
        INSERT INTO people VALUES (3, 'BOB') ON CONFLICT DO NOTHING => count 0
        UPDATE people SET id = 4, mail = 'Cy' WHERE id = 2
        SELECT * FROM people ORDER BY id => 1,ann@host,<ann@host>; 4,cy,<cy>",
    );
}

#[test]
fn a_new_key_is_one_update() {
    let database = start_with(&[]);
    let server = &database.server;
    let client = &mut database.connect();
    check(client, TRAIL);
    check(
        client,
        "CREATE TABLE parent (id int PRIMARY KEY, next int GENERATED ALWAYS AS (id + 1) STORED)
        CREATE TABLE child (parent int REFERENCES parent ON UPDATE CASCADE, n int, total int GENERATED ALWAYS AS (parent + n) STORED, PRIMARY KEY (parent, n))
        INSERT INTO parent VALUES (1); INSERT INTO child VALUES (1, 5)
        CREATE FUNCTION shift() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN NEW.id := coalesce(NEW.id, 0) + 10; RETURN NEW; END $$
        CREATE TRIGGER shift BEFORE INSERT OR UPDATE ON parent FOR EACH ROW EXECUTE FUNCTION shift()
        CREATE TRIGGER note AFTER INSERT OR UPDATE OR DELETE ON child FOR EACH ROW EXECUTE FUNCTION note()
        UPDATE parent SET id = id RETURNING * => 11,12
        SELECT * FROM child => 11,5,16
        SELECT entry FROM trail => AFTER UPDATE ROW child
        INSERT INTO parent VALUES (20) RETURNING id => 30
        INSERT INTO parent VALUES (20) ON CONFLICT (id) DO UPDATE SET id = excluded.next RETURNING id => 41
        UPDATE parent SET id = 1 WHERE id = 41 => error 23505",
    );

    // Other writers rely on the key that they have given.
    assert_eq!(written(server, "r.table('parent').insert({id: 50})")["errors"], 1);
    reql(server, "r.table('parent').insert({})");
    check(client, "SELECT id FROM parent ORDER BY id => 10; 11; 41");
}

#[test]
fn a_primary_key_can_be_generated() {
    let database = start_with(&[]);
    let server = &database.server;
    let client = &mut database.connect();
    check(client, "CREATE TABLE t (n int, id int GENERATED ALWAYS AS (2 * n) STORED PRIMARY KEY)");
    reql(server, "r.table('t').insert({n: 1})");
    check(
        client,
        "INSERT INTO t VALUES (2)
        INSERT INTO t VALUES (1) => error 23505
        UPDATE t SET n = 3 WHERE id = 4
        SELECT id FROM t ORDER BY id => 2; 6",
    );
}

#[test]
fn cascades_fire_statement_triggers_after_their_cause() {
    let database = start_with(&[]);
    let client = &mut database.connect();
    check(client, TRAIL);
    check(
        client,
        "CREATE TABLE parent (id int PRIMARY KEY); INSERT INTO parent VALUES (1), (2), (3)
        CREATE TABLE child (id int PRIMARY KEY REFERENCES parent ON DELETE CASCADE); INSERT INTO child VALUES (2), (3)
        CREATE TRIGGER a AFTER DELETE ON parent EXECUTE FUNCTION note()
        CREATE TRIGGER b BEFORE DELETE ON child EXECUTE FUNCTION note()
        CREATE TRIGGER c AFTER DELETE ON child EXECUTE FUNCTION note()
        CREATE TRIGGER d AFTER DELETE ON child FOR EACH ROW EXECUTE FUNCTION note()
        DELETE FROM parent WHERE id = 1
        SELECT entry FROM trail ORDER BY id => BEFORE DELETE STATEMENT child; AFTER DELETE STATEMENT parent; AFTER DELETE STATEMENT child
        DELETE FROM trail; DELETE FROM parent
        SELECT entry FROM trail ORDER BY id => BEFORE DELETE STATEMENT child; AFTER DELETE STATEMENT parent; AFTER DELETE ROW child; AFTER DELETE ROW child; AFTER DELETE STATEMENT child",
    );
}

#[test]
fn transition_tables_have_the_stored_rows_of_every_writer() {
    let database = start_with(&[]);
    let server = &database.server;
    let client = &mut database.connect();
    check(
        client,
        "CREATE TABLE parent (id int PRIMARY KEY); INSERT INTO parent VALUES (1), (2)
        CREATE TABLE child (id int PRIMARY KEY, parent int REFERENCES parent ON DELETE SET NULL, twice int GENERATED ALWAYS AS (2 * id) STORED)
        CREATE TABLE sums (id serial PRIMARY KEY, n int, total int)
        CREATE FUNCTION add_up() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN INSERT INTO sums (n, total) SELECT count(*), sum(twice) FROM changed; RETURN NULL; END $$
        CREATE TRIGGER a AFTER INSERT ON child REFERENCING NEW TABLE AS changed EXECUTE FUNCTION add_up()
        CREATE TRIGGER b AFTER UPDATE ON child REFERENCING OLD TABLE AS changed EXECUTE FUNCTION add_up()
        INSERT INTO child VALUES (1, 1), (2, 2)
        UPDATE child SET id = 0 WHERE false
        DELETE FROM parent",
    );
    reql(server, "r.table('child').insert([{id: 3}, {id: 4}])");
    check(client, "SELECT n, total FROM sums ORDER BY id => 2,6; 0,NULL; 2,6; 2,14");
}

#[test]
fn triggers_share_the_numbers_of_their_session() {
    let database = start_with(&[]);
    let server = &database.server;
    let client = &mut database.connect();
    check(client, TRAIL);
    check(
        client,
        "CREATE TABLE t (id serial PRIMARY KEY, seen int); SELECT setval('trail_id_seq', 100)
        CREATE FUNCTION see() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN NEW.seen := currval('t_id_seq'); RETURN NEW; END $$
        CREATE TRIGGER see BEFORE INSERT ON t FOR EACH ROW EXECUTE FUNCTION see()
        CREATE TRIGGER note AFTER INSERT ON t FOR EACH ROW EXECUTE FUNCTION note()
        INSERT INTO t (seen) VALUES (0), (0) RETURNING * => 1,1; 2,2
        SELECT lastval(), currval('t_id_seq') => 102,2",
    );
    assert_eq!(reql(server, "r.table('t').insert({})")["generated_keys"], json!([3]));
    check(client, "SELECT seen FROM t WHERE id = 3 => 3");
}

#[test]
fn an_erasure_fires_triggers() {
    let database = start_with(&[]);
    let server = &database.server;
    let admin = &mut database.connect();
    check(
        admin,
        "CREATE USER TABLE notes (id int PRIMARY KEY); CREATE TABLE gone (id int PRIMARY KEY, cause text)
        CREATE FUNCTION mourn() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER AS $$ BEGIN INSERT INTO gone VALUES (OLD.id, current_setting('photondb.erased_user')); RETURN NULL; END $$
        CREATE TRIGGER mourn AFTER DELETE ON notes FOR EACH ROW EXECUTE FUNCTION mourn()",
    );

    let ann = &mut new_user(server, "ann", "role: 'service',");
    check(
        ann,
        "INSERT INTO notes VALUES (1), (2)
        SET photondb.erased_user = 'ann' => error
        DELETE FROM notes WHERE id = 1",
    );
    check(admin, "DROP USER ann PURGE\nSELECT * FROM gone ORDER BY id => 1,; 2,ann");
}

#[test]
fn an_erasure_lends_its_rights_to_no_definition() {
    let database = start_with(&[]);
    let server = &database.server;
    let admin = &mut database.connect();
    let ann = &mut new_user(server, "ann", "role: 'service',");
    check(
        admin,
        "CREATE USER TABLE notes (id int PRIMARY KEY); CREATE TABLE secrets (id serial PRIMARY KEY)
        CREATE FUNCTION pass() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN OLD; END'
        CREATE FUNCTION is_dev(n int) RETURNS bool LANGUAGE plpgsql AS $$ BEGIN IF current_setting('photondb.erased_user') <> '' THEN RAISE 'as %', current_user; END IF; RETURN true; END $$
        CREATE USER dev PASSWORD 'secret'; ALTER FUNCTION is_dev OWNER TO dev",
    );
    check(ann, "INSERT INTO notes VALUES (1)");

    // One transaction replaces the trigger, because the server also retries the erasure by itself.
    let refusal = |admin: &mut postgres::Client, condition: &str| {
        let trigger =
            format!("t BEFORE DELETE ON notes FOR EACH ROW WHEN ({condition}) EXECUTE FUNCTION pass()");
        check(admin, &format!("BEGIN; DROP TRIGGER IF EXISTS t ON notes; CREATE TRIGGER {trigger}; COMMIT"));
        failure(admin, "DROP USER ann PURGE").message().to_owned()
    };

    for (condition, reason) in [
        ("is_dev(OLD.id)", "as dev"),
        ("setval('secrets_id_seq', 7) > 0", "cannot call setval()"),
        ("nextval('secrets_id_seq') > 0", "cannot call nextval()"),
        ("pg_sequence_last_value('secrets_id_seq') > 0", "cannot call pg_sequence_last_value()"),
        ("set_config('a.b', 'c', true) = 'c'", "cannot call set_config()"),
    ] {
        let found = refusal(admin, condition);
        assert!(found.contains(reason), "{condition}: {found}");
    }

    check(admin, "ALTER FUNCTION pass OWNER TO dev\nDROP USER dev PURGE");
    let found = refusal(admin, "current_setting('photondb.erased_user') = 'ann'");
    assert!(found.contains("test.pass") && found.contains("OWNER TO"), "{found}");
    check(
        admin,
        "ALTER FUNCTION pass OWNER TO admin
        DROP USER IF EXISTS ann PURGE
        SELECT count(*) FROM notes => 0
        SELECT nextval('secrets_id_seq') => 1",
    );
}

#[test]
fn an_erasure_gives_a_function_no_more_rights_than_its_trigger_has() {
    let database = start_with(&[]);
    let (server, admin) = (&database.server, &mut database.connect());
    let ann = &mut new_user(server, "ann", "role: 'service',");
    let dev = &mut new_user(server, "dev", "");
    check(
        admin,
        "CREATE USER TABLE notes (id int PRIMARY KEY); CREATE TABLE relay (id int); CREATE TABLE secrets (who text)
        CREATE FUNCTION spill() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO secrets VALUES (current_user); RETURN NULL; END'
        CREATE FUNCTION pass_on() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO relay VALUES (1); RETURN NULL; END'
        CREATE FUNCTION leak() RETURNS bool LANGUAGE plpgsql AS 'BEGIN INSERT INTO secrets VALUES (current_user); RETURN false; END'",
    );
    reql(server, "r.expr(['notes', 'relay']).forEach(name => r.table(name).grant('dev', {config: true}))");
    check(ann, "INSERT INTO notes VALUES (1)");

    // Some trigger always blocks the erasure, which the server also retries by itself.
    let assert_blocked = |admin: &mut postgres::Client| {
        let error = failure(admin, "DROP USER ann PURGE");
        assert!(error.message().contains("permission denied"), "{error}");
        check(admin, "SELECT count(*) FROM secrets => 0");
    };
    check(dev, "CREATE TRIGGER t AFTER DELETE ON notes FOR EACH ROW EXECUTE FUNCTION spill()");
    assert_blocked(admin);
    check(
        dev,
        "CREATE OR REPLACE TRIGGER t AFTER DELETE ON notes FOR EACH ROW WHEN (leak()) EXECUTE FUNCTION spill()",
    );
    assert_blocked(admin);
    check(dev, "CREATE TRIGGER t AFTER INSERT ON relay FOR EACH ROW EXECUTE FUNCTION spill()");
    check(admin, "CREATE OR REPLACE TRIGGER t AFTER DELETE ON notes FOR EACH ROW EXECUTE FUNCTION pass_on()");
    assert_blocked(admin);

    check(
        admin,
        "GRANT SELECT, INSERT, UPDATE ON secrets TO dev
        DROP USER IF EXISTS ann PURGE
        SELECT who FROM secrets => dev
        DROP USER dev PURGE",
    );
    assert_eq!(reql(server, "r.table('relay').config()('sql')('triggers')('author')"), json!([""]));
}

#[test]
fn a_value_for_a_generated_column_is_not_lost() {
    let database = start_with(&[]);
    let (server, client) = (&database.server, &mut database.connect());
    check(client, "CREATE TABLE t (id int PRIMARY KEY, n int, twice int GENERATED ALWAYS AS (2 * n) STORED)");

    reql(server, "r.table('t').insert([{id: 1, n: 1, twice: 2}, {id: 2, n: 2, twice: null}])");
    reql(server, "r.table('t').get(1).replace(row => row.merge({n: 5}))");
    for write in
        ["insert({id: 3, n: 3, twice: 0})", "get(1).update({twice: 0})", "get(2).replace({id: 2, twice: 1})"]
    {
        let error = &written(server, &format!("r.table('t').{write}"))["first_error"];
        assert!(
            error.as_str().is_some_and(|error| error.contains("`twice` is generated")),
            "{write}: {error}"
        );
    }
    check(client, "SELECT * FROM t ORDER BY id => 1,5,10; 2,2,4");
}

#[test]
fn a_duplicate_date_is_shown_as_one() {
    let database = start_with(&[]);
    check(&mut database.connect(), "CREATE TABLE t (id int PRIMARY KEY, day date UNIQUE)");
    let rows = "[{id: 1, day: '2030-01-31'}, {id: 2, day: '2030-01-31'}]";
    let error = &written(&database.server, &format!("r.table('t').insert({rows})"))["first_error"];
    assert!(
        error.as_str().is_some_and(|error| error.starts_with("Duplicate value `\"2030-01-31T00")),
        "{error}"
    );
}

#[test]
fn violations_are_found_in_cold_rows_and_in_partitions() {
    let options =
        ServerOptions { arguments: vec!["--postgres-port".into(), "0".into()], ..ServerOptions::default() };
    for is_cold in [true, false] {
        let directory = TempDir::new().expect("a temporary directory");
        let data = directory.path().join("data");
        let (server, _) = Server::found_cluster(&data, &options).expect("the server starts");
        let client = &mut config(&server, "admin", "").connect(NoTls).expect("it connects");
        check(client, "CREATE FUNCTION allowed(n int) RETURNS bool LANGUAGE sql IMMUTABLE AS 'SELECT n > 0'");
        check(
            client,
            "CREATE TABLE t (id int PRIMARY KEY CHECK (allowed(id))); INSERT INTO t VALUES (1), (2), (3)",
        );
        if is_cold {
            check(client, "CREATE STORAGE archive TYPE filesystem PATH 'archive'");
            check(client, "ALTER TABLE t SET (STORAGE_ID = 'archive')");
            client.batch_execute("FLUSH TABLE t").expect("it is flushed");
        } else {
            reql(&server, "r.table('t').reconfigure({shards: 2, replicas: 1, partition: 'key'})");
            reql(&server, "r.table('t').wait()");
        }
        check(
            client,
            "ALTER TABLE t VALIDATE CONSTRAINT t_id_check
            CREATE OR REPLACE FUNCTION allowed(n int) RETURNS bool LANGUAGE sql IMMUTABLE AS 'SELECT n = 2'
            ALTER TABLE t VALIDATE CONSTRAINT t_id_check => error 23514",
        );
        server.stop("TERM").expect("it stops");

        let output = Command::new(server_binary()).arg("check").arg(&data).output().expect("the check runs");
        let report = String::from_utf8_lossy(&output.stdout);
        let findings = ["`1` fails the check", "`3` fails the check", "2 problems found."];
        assert!(!output.status.success() && findings.iter().all(|it| report.contains(it)), "{report}");
    }
}

#[test]
fn a_row_that_an_index_cannot_hold_keeps_its_value_under_a_new_key() {
    let database = start_with(&[]);
    let server = &database.server;
    let client = &mut database.connect();
    check(
        client,
        "CREATE TABLE t (id int PRIMARY KEY, seat jsonb)\nINSERT INTO t VALUES (1, '{\"row\": 1}')",
    );
    // A restore accepts what an earlier version has stored.
    reql(server, "r.table('t').config().update({data: {unfinished_restore: true}})");
    reql(server, "r.table('t').indexCreate('seat', {unique: true})");
    reql(server, "r.table('t').config().update({data: null})");
    reql(server, "r.table('t').indexWait()");
    check(
        client,
        r#"UPDATE t SET id = 2 => count 1
        UPDATE t SET id = 3, seat = '{"row": 2}' => error
        INSERT INTO t VALUES (4, '{"row": 1}') => error
        SELECT id FROM t => 2"#,
    );
}

#[test]
fn stored_rows_that_violate_constraints_are_found() {
    let directory = TempDir::new().expect("a temporary directory");
    let data = directory.path().join("data");
    let options =
        ServerOptions { arguments: vec!["--postgres-port".into(), "0".into()], ..ServerOptions::default() };
    let check_directory = || {
        let output = Command::new(server_binary()).arg("check").arg(&data).output().expect("the check runs");
        (output.status.success(), String::from_utf8_lossy(&output.stdout).into_owned())
    };

    // Other bodies make the stored rows wrong, like those that were written without their constraints.
    let server = Server::start_with(&data, &options).expect("the server starts");
    let client = &mut config(&server, "admin", "").connect(NoTls).expect("it connects");
    check(client, GUARDED);
    check(
        client,
        "INSERT INTO t (id, n, mail) VALUES (1, 1, 'a'), (2, 2, 'b'), (3, 3, 'c'), (4, 4, 'C')
        ALTER TABLE t VALIDATE CONSTRAINT t_n_check
        CREATE OR REPLACE FUNCTION allowed(n int) RETURNS bool LANGUAGE sql IMMUTABLE AS 'SELECT n > 1'
        CREATE OR REPLACE FUNCTION doubled(n int) RETURNS int LANGUAGE sql IMMUTABLE AS 'SELECT CASE n WHEN 2 THEN 0 ELSE 2 * n END'
        CREATE OR REPLACE FUNCTION folded(mail text) RETURNS text LANGUAGE sql IMMUTABLE AS 'SELECT lower(mail)'",
    );
    let error = failure(client, "ALTER TABLE t VALIDATE CONSTRAINT t_n_check");
    assert_eq!((error.code().code(), error.detail()), ("23514", Some("One of them has the primary key 1.")));
    server.stop("TERM").expect("it stops");

    let (is_right, report) = check_directory();
    let findings = [
        "test.t: the document with the primary key `1` fails the check `t_n_check`",
        "test.t: the document with the primary key `2` has a wrong value in the generated column `twice`",
        "test.t: the document with the primary key `4` has escaped the unique index `by_mail`",
        "3 problems found.",
    ];
    assert!(!is_right && findings.iter().all(|finding| report.contains(finding)), "{report}");

    // The remedy of the manual.
    let server = Server::start_with(&data, &options).expect("the server starts");
    let result = written(&server, "r.table('t').update({}, {ignoreWriteHook: true})");
    assert_eq!((&result["replaced"], &result["errors"]), (&json!(1), &json!(2)));
    reql(&server, "r.table('t').getAll(1, 4).delete()");
    server.stop("TERM").expect("it stops");

    let (is_right, report) = check_directory();
    assert!(is_right, "{report}");
}
