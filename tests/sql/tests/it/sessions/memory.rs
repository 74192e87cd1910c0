//! All that a statement builds or keeps counts towards its memory limit.

use std::sync::{Arc, Mutex};

use photondb_sql::PhotonDb;
use postgres::{Config, NoTls};

use super::{assert_fails, options, run};

const SMALL_MEMORY: &str = "SET photondb.memory_limit = '8MB'";
const MEGABYTE: &str = "repeat('x', 1000000)";

/// Twenty pieces, in which `#` is their number.
fn twenty(piece: &str) -> String {
    (0..20).map(|number| piece.replace('#', &number.to_string())).collect()
}

#[test]
fn bodies_cannot_exceed_the_limit() {
    let database = PhotonDb::start();
    let client = &mut database.connect();
    run(client, SMALL_MEMORY);

    let columns: String = (0..500).map(|number| format!(", 0 AS a_rather_long_name_{number}")).collect();
    let bodies = [
        format!("RAISE DEBUG '{}'{}", twenty("% "), twenty(", s")),
        format!("RAISE NOTICE '{}'{}", twenty("% "), twenty(", s")),
        format!("RAISE EXCEPTION '{}'{}", twenty("% "), twenty(", s")),
        "s := s || s; RAISE USING message = s, detail = s, hint = s, table = s, column = s".to_owned(),
        format!("DECLARE {} BEGIN END", twenty("v# text := s || '#'; ")),
        format!("EXECUTE 'SELECT 1' USING s{}", twenty(", s || '#'")),
        "a[2000000000] := 'x'".to_owned(),
        format!("{} NULL; {} NULL", twenty("FOREACH r IN ARRAY ARRAY['', s] LOOP "), twenty("END LOOP; ")),
        // The text of a nested row doubles its quotes at each level.
        format!("RAISE DEBUG '%', {}'\"'{}", "ROW(".repeat(24), ")".repeat(24)),
        format!("SELECT 0 AS n{columns} INTO wide; EXECUTE 'SELECT 0' || repeat(', ($1)', 1000) USING wide"),
        format!("SELECT 0 AS n{columns} INTO wide; PERFORM 0{}", ", wide".repeat(1000)),
    ];
    for body in bodies {
        let block = format!(
            "$$ DECLARE s text := {MEGABYTE}; r text; a text[] := '{{x}}'; wide record; BEGIN {body}; END $$"
        );
        assert_fails(client, &format!("DO {block}"), "53200");

        run(client, &format!("CREATE OR REPLACE FUNCTION f() RETURNS void LANGUAGE plpgsql AS {block}"));
        assert_fails(client, "SELECT f()", "53200");
    }
}

#[test]
fn definitions_cannot_exceed_the_limit() {
    let database = PhotonDb::start();
    let client = &mut database.connect();
    run(client, "CREATE TABLE t (a text); INSERT INTO t VALUES ('x')");
    run(client, "SET photondb.memory_limit = '2MB'");

    let large = "length(repeat(a, 20000000))";
    let body = "a := a; ".repeat(50_000);
    for definition in [
        format!("CREATE TABLE u AS SELECT {large} AS n FROM t"),
        format!("CREATE MATERIALIZED VIEW u AS SELECT {large} AS n FROM t"),
        format!("ALTER TABLE t ALTER a TYPE int USING {large}"),
        format!("ALTER TABLE t ADD CHECK ({large} > 0)"),
        format!("ALTER TABLE t ADD n int GENERATED ALWAYS AS ({large}) STORED"),
        "ALTER TABLE t ADD n int DEFAULT length(repeat('x', 20000000))".to_owned(),
        format!("CREATE FUNCTION f(a int) RETURNS void LANGUAGE plpgsql AS $$ BEGIN {body} END $$"),
    ] {
        assert_fails(client, &definition, "53200");
    }
    assert_eq!(run(client, "TABLE t"), "x");
}

#[test]
fn a_handler_does_not_keep_a_refused_value() {
    let database = PhotonDb::start();
    let client = &mut database.connect();
    run(client, SMALL_MEMORY);

    let variables = twenty("v# text; ");
    let assignments = twenty("BEGIN v# := s; EXCEPTION WHEN out_of_memory THEN NULL; END; ");
    let block = format!(
        "$$ DECLARE s text := {MEGABYTE}; {variables} BEGIN {assignments} ASSERT v0 IS NOT NULL AND v19 IS NULL; END $$"
    );
    run(client, &format!("DO {block}"));
}

#[test]
fn replaced_and_ended_variables_give_their_memory_back() {
    let database = PhotonDb::start();
    let client = &mut database.connect();
    run(client, SMALL_MEMORY);

    let round = format!("DECLARE own text := {MEGABYTE}; BEGIN s := own || i; RAISE DEBUG '%', s; END;");
    run(client, &format!("DO $$ DECLARE s text; BEGIN FOR i IN 1..20 LOOP {round} END LOOP; END $$"));
}

#[test]
fn the_results_of_several_set_functions_count_together() {
    let database = PhotonDb::start();
    let client = &mut database.connect();
    run(client, SMALL_MEMORY);

    let body = format!("SELECT {MEGABYTE} || i FROM generate_series(1, 2) i");
    run(client, &format!("CREATE FUNCTION lines(int) RETURNS SETOF text LANGUAGE sql AS $$ {body} $$"));
    assert_eq!(run(client, "SELECT length(lines(0))"), "1000001 1000001");
    assert_fails(client, &format!("SELECT 0{}", twenty(", length(lines(#))")), "53200");
}

#[test]
fn the_unread_rows_of_cursors_count_towards_the_memory_of_all_queries() {
    let database =
        PhotonDb::start_with(options(&["--query-memory-max", "16", "--total-query-memory-max", "16"]));
    let client = &mut database.connect();

    let cursors = twenty(&format!("DECLARE c# CURSOR FOR SELECT {MEGABYTE} || '#'; "));
    assert_fails(client, &format!("BEGIN; {cursors}"), "53200");
    assert_eq!(run(client, &format!("ROLLBACK; SELECT length({MEGABYTE})")), "1000000");
}

#[test]
fn notices_are_cut_off_and_do_not_pile_up() {
    let database = PhotonDb::start();
    let messages = Arc::new(Mutex::new(Vec::new()));
    let received = Arc::clone(&messages);
    let mut config = Config::new();
    config
        .host("127.0.0.1")
        .port(database.server.postgres_port().expect("a port"))
        .user("admin")
        .dbname("test");
    config
        .password("")
        .notice_callback(move |notice| received.lock().unwrap().push(notice.message().to_owned()));
    let client = &mut config.connect(NoTls).expect("a connection");

    let block = "$$ BEGIN FOR i IN 1..20 LOOP RAISE NOTICE '%', repeat('x', 2000000); END LOOP; END $$";
    run(client, &format!("CREATE FUNCTION talk() RETURNS void LANGUAGE plpgsql AS {block}"));
    for statement in [&format!("DO {block}"), "SELECT talk()"] {
        run(client, statement);
        let messages = std::mem::take(&mut *messages.lock().unwrap());
        assert_eq!(messages.len(), 4);
        assert!(messages[0].ends_with("(cut off)") && messages[3].contains("left out"));
    }
}
