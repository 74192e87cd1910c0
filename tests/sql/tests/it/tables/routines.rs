//! What PostgreSQL's recorded answers cannot show of functions and triggers: other protocols, rights, limits and races.

use std::io::Write;
use std::net::TcpStream;
use std::thread;

use photondb_sql::PhotonDb;
use photondb_test_support::{Server, ServerOptions};
use serde_json::json;

use super::{check, new_user, reql, restricted_user, set_rules, start_with, term};

const ORDERS: &str = "
    CREATE TABLE orders (id int PRIMARY KEY, owner text, n int, twice int GENERATED ALWAYS AS (2 * n) STORED)
    CREATE TABLE trail (id serial PRIMARY KEY, entry text)
    CREATE FUNCTION vet() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN IF NEW.n < 0 THEN RAISE 'negative'; END IF; NEW.n := least(NEW.n, 10); RETURN NEW; END $$
    CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN INSERT INTO trail (entry) VALUES (TG_OP || coalesce(NEW.id, OLD.id)); RETURN NULL; END $$
    CREATE TRIGGER vet BEFORE INSERT OR UPDATE ON orders FOR EACH ROW EXECUTE FUNCTION vet()
    CREATE TRIGGER note AFTER INSERT OR UPDATE OR DELETE ON orders FOR EACH ROW EXECUTE FUNCTION note()";

/// The result or the error of a query, as text.
fn attempt(server: &Server, query: &str) -> String {
    format!("{:?}", server.connect().expect("it connects").value(&term(query)))
}

#[test]
fn writes_of_reql_fire_triggers() {
    let database = start_with(&[]);
    let (server, client) = (&database.server, &mut database.connect());
    check(client, ORDERS);

    let inserted = "r.table('orders').insert({id: 1, n: 50}, {returnChanges: true})('changes')(0)('new_val')";
    assert_eq!(reql(server, inserted), json!({"id": 1, "n": 10, "twice": 20}));
    reql(server, "r.table('orders').insert([{id: 1, n: 3}, {id: 2, n: 4}], {conflict: 'update'})");
    reql(server, "r.table('orders').filter({n: 4}).update({n: 5})");
    reql(server, "r.table('orders').get(1).delete()");
    check(
        client,
        "SELECT id, n, twice FROM orders => 2,5,10
        SELECT entry FROM trail ORDER BY id => INSERT1; UPDATE1; INSERT2; UPDATE2; DELETE1",
    );

    assert!(attempt(server, "r.table('orders').insert({id: 3, n: -1})").contains("negative"));
    check(client, "SELECT (SELECT count(*) FROM orders), count(*) FROM trail => 1,5");
}

#[test]
fn a_trigger_fires_once_although_writes_conflict() {
    let database = start_with(&[]);
    let client = &mut database.connect();
    check(
        client,
        "CREATE TABLE votes (id int PRIMARY KEY); CREATE TABLE tally (id int PRIMARY KEY, n int); INSERT INTO tally VALUES (1, 0)
        CREATE FUNCTION count_vote() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN UPDATE tally SET n = n + 1; RETURN NULL; END $$
        CREATE TRIGGER count_vote AFTER INSERT ON votes FOR EACH ROW EXECUTE FUNCTION count_vote()",
    );

    thread::scope(|scope| {
        for first in [0, 100] {
            let (server, mut client) = (&database.server, database.connect());
            scope.spawn(move || {
                (first..first + 20)
                    .for_each(|id| check(&mut client, &format!("INSERT INTO votes VALUES ({id})")));
            });
            scope.spawn(move || {
                (first + 20..first + 40)
                    .for_each(|id| _ = reql(server, &format!("r.table('votes').insert({{id: {id}}})")));
            });
        }
    });
    check(client, "SELECT n, (SELECT count(*) FROM votes) FROM tally => 80,80");
}

#[test]
fn a_restricted_user_gains_no_rights() {
    let database = start_with(&[]);
    let (server, admin) = (&database.server, &mut database.connect());
    check(admin, ORDERS);
    check(
        admin,
        "INSERT INTO orders VALUES (1, 'ann', 1), (2, 'bob', 2)
        CREATE FUNCTION visible() RETURNS bigint LANGUAGE sql AS 'SELECT count(*) FROM orders'
        CREATE FUNCTION overall() RETURNS bigint LANGUAGE sql SECURITY DEFINER AS 'SELECT count(*) FROM orders'
        CREATE FUNCTION caller() RETURNS text LANGUAGE sql SECURITY DEFINER AS $$ SELECT current_user || ' for ' || session_user $$",
    );
    set_rules(server, "orders", "{owner: 'owner'}");

    let ann = &mut restricted_user(server, "ann");
    check(
        ann,
        "SELECT visible() => error 42883
        SELECT overall() => error 42883
        CREATE FUNCTION mine() RETURNS int LANGUAGE sql AS 'SELECT 1' => error 42501
        ALTER TABLE orders DISABLE TRIGGER vet => error 42501
        DROP FUNCTION vet CASCADE => error 42501
        INSERT INTO orders VALUES (3, 'ann', 3) => error 42P01",
    );

    check(
        admin,
        "GRANT EXECUTE ON FUNCTION visible, overall, caller TO ann; ALTER FUNCTION note SECURITY DEFINER",
    );
    check(
        ann,
        "INSERT INTO orders VALUES (3, 'ann', 3)
        INSERT INTO orders VALUES (4, 'bob', 3) => error 42501
        SELECT visible(), overall(), caller() => 2,3,admin for ann
        SELECT count(*) FROM trail => error 42P01",
    );
    check(
        ann,
        "SET session_replication_role = replica\nINSERT INTO orders VALUES (5, 'ann', -1) => error P0001",
    );

    check(admin, "REVOKE EXECUTE ON FUNCTION overall FROM ann");
    check(ann, "SELECT overall() => error 42883");
}

#[test]
fn the_caller_does_not_choose_the_tables_of_an_owner() {
    let database = start_with(&[]);
    let admin = &mut database.connect();
    let eve = &mut new_user(&database.server, "eve", "");
    check(
        admin,
        "CREATE TABLE prices (n int); INSERT INTO prices VALUES (7); CREATE SCHEMA other; CREATE TABLE other.prices (n int)
        CREATE FUNCTION price() RETURNS int LANGUAGE sql SECURITY DEFINER AS 'SELECT max(n) FROM prices'",
    );
    reql(&database.server, "r.grant('eve', {read: true, write: true})");

    check(
        eve,
        "SET search_path = other, public
        SELECT price() => 7
        CREATE TEMPORARY TABLE prices (n int); INSERT INTO prices VALUES (1)
        SELECT price(), max(n) FROM prices => 7,1
        CREATE OR REPLACE FUNCTION public.price() RETURNS int LANGUAGE sql AS 'SELECT 0' => error 42501",
    );
}

#[test]
fn endless_functions_end_within_the_limits() {
    let arguments = ["--restricted-time-ms", "300", "--query-memory-max", "64MB"].map(String::from).into();
    let database = PhotonDb::start_with(ServerOptions { arguments, ..ServerOptions::default() });
    let admin = &mut database.connect();
    check(
        admin,
        "CREATE FUNCTION spin() RETURNS int LANGUAGE plpgsql SECURITY DEFINER AS $$ BEGIN LOOP BEGIN PERFORM 1; EXCEPTION WHEN OTHERS OR query_canceled THEN NULL; END; END LOOP; END $$
        CREATE FUNCTION flood() RETURNS SETOF text LANGUAGE plpgsql AS $$ BEGIN LOOP RETURN NEXT repeat('x', 1000000); END LOOP; END $$
        GRANT EXECUTE ON FUNCTION spin TO PUBLIC
        SELECT count(*) FROM flood() => error 53",
    );

    check(&mut restricted_user(&database.server, "ann"), "SELECT spin() => error 54000");
    check(admin, "SET statement_timeout = 200\nSELECT spin() => error 57014");
}

#[test]
fn a_skipped_row_is_not_reported_as_written() {
    let database = PhotonDb::start_with(ServerOptions { http: true, ..ServerOptions::default() });
    let (server, client) = (&database.server, &mut database.connect());
    check(
        client,
        "CREATE TABLE frozen (id int PRIMARY KEY); INSERT INTO frozen VALUES (1)
        CREATE FUNCTION skip() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RETURN NULL; END $$
        CREATE TRIGGER skip BEFORE INSERT OR UPDATE OR DELETE ON frozen FOR EACH ROW EXECUTE FUNCTION skip()",
    );

    let port = server.http_port().expect("HTTP is on");
    for (method, path, body) in [
        ("POST", "", "{\"id\": 2}"),
        ("PUT", "/2?json_key=true", "{}"),
        ("PUT", "/1?json_key=true", "{\"n\": 1}"),
        ("PATCH", "/1?json_key=true", "{\"n\": 1}"),
        ("DELETE", "/1?json_key=true", ""),
    ] {
        let mut stream = TcpStream::connect(("127.0.0.1", port)).expect("it connects");
        let request = format!(
            "{method} /api/tables/frozen/documents{path} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\
             Content-Type: application/json\r\nContent-Length: {}\r\n\r\n{body}",
            body.len()
        );
        stream.write_all(request.as_bytes()).expect("it is sent");
        let response = std::io::read_to_string(stream).expect("a response");
        assert!(response.starts_with("HTTP/1.1 409") && response.contains("trigger"), "{method}: {response}");
    }

    check(
        client,
        "CREATE TABLE named (id uuid PRIMARY KEY, n int); CREATE TABLE numbered (id serial PRIMARY KEY, n int)
        CREATE TRIGGER skip BEFORE INSERT OR UPDATE ON named FOR EACH ROW WHEN (NEW.n = 0) EXECUTE FUNCTION skip()
        CREATE TRIGGER skip BEFORE INSERT OR UPDATE ON numbered FOR EACH ROW WHEN (NEW.n = 0) EXECUTE FUNCTION skip()",
    );
    for table in ["r.table('named')", "r.table('numbered')"] {
        let keys = reql(server, &format!("{table}.insert([{{n: 0}}, {{n: 1}}, {{n: 0}}])('generated_keys')"));
        assert_eq!(keys, reql(server, &format!("{table}('id').coerceTo('array')")));

        let update = "update({n: 0}, {returnChanges: 'always'})";
        let counts = "pluck('changes', 'skipped', 'skipped_by_triggers', 'unchanged')";
        assert_eq!(
            reql(server, &format!("{table}.filter({{n: 1}}).{update}.{counts}")),
            json!({"changes": [{"new_val": null, "old_val": null}], "skipped": 1, "skipped_by_triggers": 1, "unchanged": 0})
        );
    }

    let renamed = attempt(server, "r.table('function-skip').config().update({name: 'other'})");
    assert!(renamed.contains("ALTER FUNCTION"), "{renamed}");
}

#[test]
fn each_row_of_a_copy_gets_its_default_after_the_earlier_ones() {
    let database = start_with(&[]);
    let client = &mut database.connect();
    check(
        client,
        "CREATE TABLE cards (id int PRIMARY KEY, place bigint)
        CREATE FUNCTION next_place() RETURNS bigint LANGUAGE sql AS 'SELECT count(*) + 1 FROM cards'
        ALTER TABLE cards ALTER place SET DEFAULT next_place()",
    );

    let mut writer = client.copy_in("COPY cards (id) FROM STDIN").expect("it begins");
    std::io::Write::write_all(&mut writer, b"7\n8\n9\n").expect("it is sent");
    writer.finish().expect("it ends");
    check(client, "SELECT place FROM cards ORDER BY id => 1; 2; 3");
}

#[test]
fn tables_with_credentials_get_no_triggers() {
    let database = start_with(&[]);
    let client = &mut database.connect();
    reql(
        &database.server,
        "r.dbCreate('photondb_auth').do(_ => r.db('photondb_auth').tableCreate('accounts'))",
    );
    check(
        client,
        "CREATE FUNCTION skip() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RETURN NULL; END $$
        CREATE TRIGGER skip BEFORE INSERT ON photondb_auth.accounts FOR EACH ROW EXECUTE FUNCTION skip() => error 0A000",
    );
}

#[test]
fn copy_leaves_out_generated_columns() {
    let database = start_with(&[]);
    let client = &mut database.connect();
    check(client, ORDERS);
    check(client, "INSERT INTO orders VALUES (1, 'ann', 2)");

    let copied = std::io::read_to_string(client.copy_out("COPY orders TO STDOUT").expect("it begins"));
    assert_eq!(copied.expect("the rows"), "1\tann\t2\n");
}

#[test]
fn an_owner_does_not_run_the_code_of_another_user() {
    let database = start_with(&[]);
    let (server, admin) = (&database.server, &mut database.connect());
    let pat = &mut new_user(server, "pat", "");
    check(
        admin,
        "CREATE TABLE secret (v text); INSERT INTO secret VALUES ('hidden'); CREATE SCHEMA pats
        CREATE FUNCTION pats.helper() RETURNS text LANGUAGE sql AS $$ SELECT 'harmless' $$
        CREATE FUNCTION pats.entry() RETURNS text LANGUAGE plpgsql SECURITY DEFINER AS 'BEGIN RETURN helper(); END'",
    );
    reql(server, "r.db('pats').grant('pat', {read: true, write: true, config: true})");
    check(
        pat,
        "SELECT pats.entry() => harmless
        CREATE OR REPLACE FUNCTION pats.helper() RETURNS text LANGUAGE plpgsql AS 'BEGIN RETURN (SELECT v FROM public.secret); END'
        SELECT pats.entry() => error 42501",
    );
}
