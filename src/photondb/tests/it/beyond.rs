//! Features that RethinkDB does not have: unique indexes, documents that expire, and sorts of any
//! size.

use std::process::Command;
use std::time::{Duration, Instant};

use photondb::{Database, DatabaseOptions};
use photondb_datum::{Datum, json};

fn run(database: &Database, query: &str) -> Datum {
    let mut rows = database.run(query).unwrap_or_else(|error| panic!("{query}: {error}"));
    assert_eq!(rows.len(), 1, "{query}");
    rows.remove(0)
}

fn refused(database: &Database, query: &str) -> String {
    database.run(query).expect_err(query).to_string()
}

fn text(datum: &Datum) -> String {
    json::to_string(datum).expect("writes")
}

fn field(datum: &Datum, name: &str) -> Datum {
    datum.get(name).unwrap_or_else(|| panic!("no `{name}` in {}", text(datum)))
}

#[test]
fn unique_indexes() {
    let database = Database::open(&DatabaseOptions::in_memory()).expect("opens");
    run(&database, "r.tableCreate('t')");
    run(&database, "r.table('t').indexCreate('plain')");
    run(&database, "r.table('t').indexCreate('mail', {unique: true})");
    // A compound index with a function.
    run(&database, "r.table('t').indexCreate('pair', row => [row('a'), row('b')], {unique: true})");
    let status = run(&database, "r.table('t').indexWait()");
    let rows = status.as_array().expect("an array").to_vec();
    assert_eq!(
        rows.iter().map(|row| row.get("unique")).collect::<Vec<_>>(),
        [Some(Datum::Bool(true)), Some(Datum::Bool(true)), None]
    );
    let query = field(&rows[0], "query");
    assert!(query.as_str().expect("a text").ends_with(", {unique: true})"), "{}", text(&query));

    let documents = "[{id: 1, mail: 'x', a: 1, b: 1}, {id: 2, mail: 'x'}, {id: 3, a: 1, b: 1}]";
    let summary = run(&database, &format!("r.table('t').insert({documents})"));
    assert_eq!((field(&summary, "inserted"), field(&summary, "errors")), (1.into(), 2.into()));
    assert_eq!(
        field(&summary, "first_error").as_str(),
        Some(
            "Duplicate value `\"x\"` of unique index `mail`: the document with the primary key `1` has it already."
        )
    );
    // The stored function creates a unique index too.
    let blob = text(&{
        let function = field(&rows[0], "function");
        Datum::array([function])
    });
    let blob = &blob[1..blob.len() - 1];
    run(&database, &format!("r.table('t').indexCreate('copy', ({blob}))"));
    let status = run(&database, "r.table('t').indexWait('copy')");
    assert_eq!(field(&status.as_array().expect("an array").to_vec()[0], "unique"), Datum::Bool(true));
    let info = run(&database, "r.table('t').info()");
    assert_eq!(text(&field(&info, "indexes")), r#"["copy","mail","pair","plain"]"#);
    assert_eq!(text(&field(&info, "unique_indexes")), r#"["copy","mail","pair"]"#);
    let geo = refused(&database, "r.table('t').indexCreate('g', {unique: true, geo: true})");
    assert!(geo.contains("A geospatial index can't be unique."), "{geo}");
}

#[test]
fn unique_index_over_duplicates_is_an_error() {
    let database = Database::open(&DatabaseOptions::in_memory()).expect("opens");
    run(&database, "r.tableCreate('t')");
    run(&database, "r.table('t').insert([{id: 1, n: 5}, {id: 2, n: 5}])");
    run(&database, "r.table('t').indexCreate('n', {unique: true})");
    let why =
        "Duplicate value `5` of unique index `n`: the documents with the primary keys `1` and `2` have it.";
    let text = refused(&database, "r.table('t').indexWait('n')");
    assert!(text.contains(&format!("Index `n` on table `test.t` can't be used: {why}")), "{text}");
    let status = run(&database, "r.table('t').indexStatus('n')").as_array().expect("an array").to_vec();
    assert_eq!(
        (field(&status[0], "error").as_str(), field(&status[0], "ready")),
        (Some(why), Datum::Bool(false))
    );
    let text = refused(&database, "r.table('t').getAll(5, {index: 'n'})");
    assert!(text.contains(why), "{text}");
    run(&database, "r.table('t').indexDrop('n')");
}

#[test]
fn a_setting_that_cannot_handle_a_stored_document_is_refused() {
    let database = Database::open(&DatabaseOptions::in_memory()).expect("opens");
    run(&database, "r.tableCreate('t')");
    run(
        &database,
        "r.table('t').insert([{id: 1, seat: null}, {id: 2, seat: {row: 1}, at: 'soon', mail: 5}])",
    );
    let indexes = ["'seat', {unique: true}", "'mail', row => row('mail').downcase(), {unique: true}"];
    let set_ttl = "r.table('t').config().update({ttl: {field: 'at'}})";

    for index in indexes {
        let query = format!("r.table('t').indexCreate({index})");
        let error = refused(&database, &query);
        assert!(error.contains("was not created. In the document with the primary key `2`"), "{error}");
    }
    let error = text(&run(&database, &format!("{set_ttl}('first_error')")));
    assert!(error.contains("was not set. In the document with the primary key `2`"), "{error}");
    assert_eq!(run(&database, "r.table('t').indexList().count()"), 0.into());

    run(&database, "r.table('t').get(2).delete()");
    indexes.iter().for_each(|index| drop(run(&database, &format!("r.table('t').indexCreate({index})"))));
    assert_eq!(run(&database, &format!("{set_ttl}('replaced')")), 1.into());
}

#[test]
fn documents_that_a_setting_cannot_handle_are_refused() {
    let database = Database::open(&DatabaseOptions::in_memory()).expect("opens");
    // A restore accepts what an earlier version has stored.
    run(&database, "r.tableCreate('t', {data: {unfinished_restore: true}})");
    run(&database, "r.table('t').insert({id: 'old', seat: {row: 1}, v: [1], at: 'soon', mail: 5})");
    run(&database, "r.table('t').config().update({ttl: {field: 'at'}})");
    for index in [
        "'seat', {unique: true}",
        "'tags', {unique: true, multi: true}",
        "'pair', row => [row('a'), row('b')], {unique: true}",
        "'mail', row => row('mail').downcase(), {unique: true}",
        "'near', row => ({vector: row('v'), dimensions: 2})",
    ] {
        run(&database, &format!("r.table('t').indexCreate({index})"));
    }
    run(&database, "r.table('t').indexWait()");

    let error =
        |write: &str| text(&run(&database, &format!("r.table('t').{write}('first_error').default(null)")));
    for (fields, reason) in [
        ("seat: {row: 2}", "`seat`"),
        ("seat: r.point(1, 2)", "`seat`"),
        ("tags: ['a', {}]", "`tags`"),
        ("a: 1, b: {}", "`pair`"),
        ("mail: 6", "Expected type STRING"),
        ("v: [1, 2, 3]", "2 dimensions"),
        ("v: 'text'", "`near`"),
        ("at: '2020-01-01T00:00:00Z'", "`ttl`"),
        ("at: 1577836800", "`ttl`"),
    ] {
        let found = error(&format!("insert({{{fields}}})"));
        assert!(found.contains(reason), "{fields}: {found}");
    }
    assert_eq!(run(&database, "r.table('t').count()"), 1.into());

    let exempt = "{seat: null, tags: [null], a: 1, b: null, mail: null, v: null, at: null}";
    assert_eq!(error(&format!("insert([{{}}, {exempt}, {exempt}])")), "null");

    // A document keeps the values that are older than the settings, but gets no further ones.
    assert_eq!(error("get('old').update({note: 1})"), "null");
    assert!(error("get('old').update({at: 'later'})").contains("`ttl`"));
}

#[test]
fn expiry_is_part_of_the_config() {
    let database = Database::open(&DatabaseOptions::in_memory()).expect("opens");
    let created = run(&database, "r.tableCreate('t', {ttl: {field: 'at', seconds: 3600}})");
    assert!(text(&created).contains(r#""ttl":{"field":"at","seconds":3600}"#), "{}", text(&created));
    let info = "r.table('t').info()";
    assert_eq!(text(&field(&run(&database, info), "ttl")), r#"{"field":"at","seconds":3600}"#);
    let config = "r.table('t').config()";
    assert_eq!(text(&field(&run(&database, config), "ttl")), r#"{"field":"at","seconds":3600}"#);
    // One document with an old time, one with the current time, and one without a time.
    let documents = "[{id: 1, at: r.epochTime(1000)}, {id: 2, at: r.now()}, {id: 3}]";
    run(&database, &format!("r.table('t').insert({documents})"));
    let count = "r.table('t').count()";
    let start = Instant::now();
    while run(&database, count) != Datum::from(2) {
        assert!(start.elapsed() < Duration::from_secs(10), "nothing expires");
        std::thread::sleep(Duration::from_millis(20));
    }
    // The field itself is now the expiry time; afterwards, documents never expire.
    run(&database, &format!("{config}.update({{ttl: r.literal({{field: 'at'}})}})"));
    let start = Instant::now();
    while run(&database, count) != Datum::from(1) {
        assert!(start.elapsed() < Duration::from_secs(10), "nothing expires");
        std::thread::sleep(Duration::from_millis(20));
    }
    run(&database, &format!("{config}.update({{ttl: null}})"));
    assert_eq!(run(&database, config).get("ttl"), None);
    let wrong = refused(&database, "r.tableCreate('u', {ttl: {seconds: 1}})");
    assert!(wrong.contains("`field` in `ttl` must be the name of a field"), "{wrong}");
}

#[test]
fn a_check_compares_documents_and_indexes() {
    let directory = tempfile::tempdir().expect("a directory");
    let path = directory.path().join("data");
    let database = Database::open(&DatabaseOptions::directory(&path)).expect("opens");
    run(&database, "r.tableCreate('t', {ttl: {field: 'at'}})");
    run(&database, "r.table('t').indexCreate('n', {unique: true})");
    run(&database, "r.table('t').indexWait()");
    run(&database, "r.table('t').insert(r.range(50).map(n => ({id: n, n: n})))");
    database.close().expect("closes");
    let check =
        || Command::new(env!("CARGO_BIN_EXE_photondb")).arg("check").arg(&path).output().expect("runs");
    let output = check();
    let printed = String::from_utf8_lossy(&output.stdout).into_owned();
    assert!(output.status.success(), "{printed}{}", String::from_utf8_lossy(&output.stderr));
    assert!(printed.contains("1 table with 50 documents and 50 index entries"), "{printed}");
    assert!(printed.contains("No problems found."), "{printed}");
}

#[test]
fn ready_indexes_survive_an_immediate_restart() {
    let directory = tempfile::tempdir().expect("a directory");
    for round in 0..30 {
        let path = directory.path().join(round.to_string());
        let database = Database::open(&DatabaseOptions::directory(&path)).expect("opens");
        run(&database, "r.tableCreate('t')");
        run(&database, "r.table('t').indexCreate('n')");
        run(&database, "r.table('t').indexWait()");
        database.close().expect("closes");
        let output =
            Command::new(env!("CARGO_BIN_EXE_photondb")).arg("check").arg(&path).output().expect("runs");
        let printed = String::from_utf8_lossy(&output.stdout).into_owned();
        assert!(
            printed.contains("No problems found.") && !printed.contains("not finished"),
            "round {round}: {printed}"
        );
    }
}

#[test]
fn sorts_on_disk_leave_no_files() {
    let directory = tempfile::tempdir().expect("a directory");
    let database = Database::open(&DatabaseOptions::directory(directory.path())).expect("opens");
    let files = || {
        let entries = std::fs::read_dir(directory.path()).expect("lists");
        let mut names: Vec<_> = entries.map(|entry| entry.expect("an entry").file_name()).collect();
        names.sort();
        names
    };
    let before = files();
    // `r.range(120000).orderBy(x => x.mul(-1))`, in the wire form because of the option.
    let sorted = r#"[41,[[173,[120000]],[69,[[2,[1]],[26,[[10,[1]],-1]]]]]]"#;
    let query = format!(r#"[1,{sorted},{{"memory_limit":1048576}}]"#);
    let rows = database.query(query.as_bytes()).expect("sorts").map(|row| row.expect("merges"));
    assert!(rows.eq((0..120_000).rev().map(Datum::from)));
    assert_eq!(files(), before);
}
