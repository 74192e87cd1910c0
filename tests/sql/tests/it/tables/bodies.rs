//! What PostgreSQL's recorded answers cannot show of the bodies of functions: refusals, other protocols, locks and limits.

use super::{check, new_user, reql, start_with};

#[test]
fn no_refusal_stays_hidden() {
    let database = start_with(&[]);
    check(
        &mut database.connect(),
        "CREATE TABLE log (id int PRIMARY KEY)
        CREATE FUNCTION f() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN IF true THEN REFRESH MATERIALIZED VIEW v; END IF; RETURN NULL; END $$ => error 0A000
        CREATE FUNCTION f() RETURNS void LANGUAGE sql AS 'CREATE TABLE t (id int)' => error 0A000
        CREATE FUNCTION quiet() RETURNS int LANGUAGE plpgsql AS $$ BEGIN EXECUTE 'CREATE TABLE t (id int)'; EXCEPTION WHEN OTHERS THEN RETURN 0; END $$
        SELECT quiet() => error 0A000
        CREATE FUNCTION aware() RETURNS int LANGUAGE plpgsql AS $$ BEGIN RETURN quiet(); EXCEPTION WHEN feature_not_supported THEN RETURN 1; END $$
        SELECT aware() => 1
        CREATE FUNCTION noted() RETURNS int LANGUAGE plpgsql AS $$ BEGIN INSERT INTO log VALUES (1); RETURN 1; EXCEPTION WHEN OTHERS THEN RETURN 0; END $$
        CREATE VIEW noting AS SELECT noted()
        SELECT * FROM noting => error 0A000
        DO $$ BEGIN PERFORM NULL::xml; EXCEPTION WHEN OTHERS THEN NULL; END $$ => error 0A000",
    );
}

#[test]
fn writes_of_reql_have_transition_tables_and_can_truncate() {
    let database = start_with(&[]);
    let client = &mut database.connect();
    check(
        client,
        "CREATE TABLE sales (id int PRIMARY KEY, n int); CREATE TABLE latest (id int PRIMARY KEY, n int)
        CREATE FUNCTION keep() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN LOCK latest; TRUNCATE latest; INSERT INTO latest TABLE fresh; RETURN NULL; END $$
        CREATE TRIGGER keep AFTER INSERT ON sales REFERENCING NEW TABLE AS fresh EXECUTE FUNCTION keep()
        INSERT INTO sales VALUES (1, 10)",
    );

    reql(&database.server, "r.table('sales').insert([{id: 2, n: 20}, {id: 3}])");
    check(client, "SELECT id, coalesce(n, 0) FROM latest ORDER BY id => 2,20; 3,0");

    reql(&database.server, "r.tableCreate('documents')");
    check(
        client,
        "CREATE TRIGGER keep AFTER INSERT ON documents REFERENCING NEW TABLE AS fresh EXECUTE FUNCTION keep() => error 0A000",
    );
}

#[test]
fn a_lock_in_a_function_lasts_until_the_commit() {
    let database = start_with(&[]);
    let holder = &mut database.connect();
    let other = &mut database.connect();
    check(
        holder,
        "CREATE TABLE rooms (id int PRIMARY KEY)
        CREATE FUNCTION hold() RETURNS int LANGUAGE plpgsql AS $$ BEGIN LOCK rooms IN EXCLUSIVE MODE NOWAIT; RETURN 1; EXCEPTION WHEN lock_not_available THEN RETURN 0; END $$
        BEGIN
        SELECT hold() => 1",
    );

    check(
        other,
        "SELECT hold() => 0
        SET lock_timeout = 50
        INSERT INTO rooms VALUES (1) => error 55P03
        RESET lock_timeout",
    );
    check(holder, "COMMIT");
    check(other, "SELECT hold() => 1");
}

#[test]
fn truncate_in_a_function_needs_the_permissions_of_its_caller() {
    let database = start_with(&[]);
    let admin = &mut database.connect();
    check(
        admin,
        "CREATE TABLE log (id int PRIMARY KEY); INSERT INTO log VALUES (1)
        CREATE FUNCTION wipe() RETURNS int LANGUAGE plpgsql AS $$ BEGIN TRUNCATE log; RETURN 1; END $$",
    );
    let reader = &mut new_user(&database.server, "reader", "");
    check(admin, "GRANT SELECT ON log TO reader; GRANT EXECUTE ON FUNCTION wipe TO reader");

    check(reader, "SELECT wipe() => error 42501\nSELECT count(*) FROM log => 1");
    check(admin, "ALTER FUNCTION wipe SECURITY DEFINER");
    check(reader, "SELECT wipe() => 1\nSELECT count(*) FROM log => 0");
}

/// A copy of the array in each round would take minutes.
#[test]
fn a_loop_changes_a_large_array_in_place() {
    let database = start_with(&[]);
    check(
        &mut database.connect(),
        "CREATE FUNCTION filled() RETURNS int LANGUAGE plpgsql AS $$ DECLARE a int[] := array_fill(0, ARRAY[500000]); BEGIN FOR i IN 1..1000 LOOP a := a || i; a[i + 1] := a[i] + cardinality(a) - 500000; END LOOP; RETURN a[1001] + a[501000]; END $$
        SELECT filled() => 501500
        CREATE TABLE pair (a int[], b int[], n int)
        CREATE FUNCTION fields() RETURNS int LANGUAGE plpgsql AS $$ DECLARE p pair; BEGIN p.a := array_fill(0, ARRAY[500000]); FOR i IN 1..1000 LOOP p.a := p.a || i; p.n := cardinality(p.a) - 500000; p.a[i + 1] := p.a[i] + p.n; p.b[i] := i; END LOOP; RETURN p.a[1001] + p.b[1000]; END $$
        SELECT fields() => 501500",
    );
}
