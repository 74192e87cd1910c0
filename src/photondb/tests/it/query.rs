//! `photondb query` with a server in this process.

use std::io::{BufRead, BufReader, Write};
use std::path::Path;
use std::process::Stdio;

use crate::support::{Fixture, Ran, binary};

/// Runs the binary. Returns its exit code, output and error output.
fn query(fixture: &Fixture, arguments: &[&str], input: &str) -> (Option<i32>, String, String) {
    let Ran { code, output, errors } =
        fixture.command_with(Path::new("."), &[&["query"], arguments].concat(), input);
    (code, output, errors)
}

#[test]
fn answers_are_json() {
    let fixture = Fixture::start();
    for (arguments, output) in [
        (vec!["r.dbCreate('shop')('dbs_created')"], "1\n"),
        (vec!["r.db('shop').tableCreate('t')('tables_created')"], "1\n"),
        (vec!["r.table('t').insert([{id: 1, a: 'ä'}, {id: 2}])('inserted')", "-d", "shop"], "2\n"),
        (
            vec!["r.table('t').orderBy({index: 'id'})", "-d", "shop", "--output", "json"],
            "[\n{\"a\":\"ä\",\"id\":1},\n{\"id\":2}\n]\n",
        ),
        (
            vec!["r.table('t').orderBy({index: 'id'})", "-d", "shop", "-o", "ndjson"],
            "{\"a\":\"ä\",\"id\":1}\n{\"id\":2}\n",
        ),
        (vec!["r.table('t').filter({id: 9})", "-d", "shop"], "[]\n"),
        (vec!["r.expr([1, [2], null])"], "[1,[2],null]\n"),
        (vec!["r.expr([1, [2], null])", "-o", "ndjson"], "1\n[2]\nnull\n"),
        (vec!["r.range(3).map(x => x.add(1))", "-o", "ndjson"], "1\n2\n3\n"),
        (vec!["r.binary('a')"], "{\"$reql_type$\":\"BINARY\",\"data\":\"YQ==\"}\n"),
        (
            vec!["r.expr([{a: 1}, {a: 2}, {a: 1}]).group('a').count()"],
            "[{\"group\":1,\"reduction\":2},{\"group\":2,\"reduction\":1}]\n",
        ),
    ] {
        let (code, found, errors) = query(&fixture, &arguments, "");
        assert_eq!((code, errors.as_str()), (Some(0), ""), "{arguments:?}");
        assert_eq!(found, output, "{arguments:?}");
    }
    let (code, found, _) = query(&fixture, &["-"], "r.expr(1)\n  .add(2)\n");
    assert_eq!((code, found.as_str()), (Some(0), "3\n"));
}

#[test]
fn errors_point_into_the_query() {
    let fixture = Fixture::start();
    for (text, place) in [
        ("r.tabel('x')", "^^^^^"),
        ("r.expr({a: 1})('b').add(1)", "^^^"),
        ("r.expr(1)\n  .add('x')", "^^^"),
        ("r.table('missing')", "^^^^^^^^"),
    ] {
        let (code, output, errors) = query(&fixture, &[text], "");
        assert_eq!((code, output.as_str()), (Some(1), ""), "{text}: {errors}");
        assert!(errors.contains(place), "{text}: {errors}");
    }
    let (code, _, errors) = query(&fixture, &["1", "-c", "127.0.0.1:1"], "");
    assert_eq!(code, Some(3), "{errors}");
}

#[test]
fn results_are_printed_as_tables_and_csv() {
    let fixture = Fixture::start();
    let rows = "r.expr([{id: 2, b: [1], t: r.epochTime(0.5)}, {id: 1, a: 'x,y'}])";
    for (text, output, expected) in [
        (rows, "csv", "id,b,t,a\n2,[1],1970-01-01T00:00:00.500+00:00,\n1,,,\"x,y\"\n"),
        (
            rows,
            "table",
            "┌────┬─────┬───────────────────────────────┬─────┐\n\
             │ id ┆ b   ┆ t                             ┆ a   │\n\
             ╞════╪═════╪═══════════════════════════════╪═════╡\n\
             │  2 ┆ [1] ┆ 1970-01-01T00:00:00.500+00:00 ┆     │\n\
             │  1 ┆     ┆                               ┆ x,y │\n\
             └────┴─────┴───────────────────────────────┴─────┘\n",
        ),
        ("r.range(2)", "csv", "value\n0\n1\n"),
        ("r.epochTime(0)", "table", "1970-01-01T00:00:00+00:00\n"),
        ("r.expr({at: r.point(1, 2)})", "table", "{\n  \"at\": Point [1,2]\n}\n"),
        (
            "r.expr([{a: 1}, {a: 1}]).group('a').count()",
            "table",
            "┌───────┬───────────┐\n\
             │ group ┆ reduction │\n\
             ╞═══════╪═══════════╡\n\
             │     1 ┆         2 │\n\
             └───────┴───────────┘\n",
        ),
        ("r.expr({a: {b: 1}})", "table", "{\n  \"a\": {\n    \"b\": 1\n  }\n}\n"),
        ("r.expr(5)", "csv", "value\n5\n"),
        ("r.table('none').filter(false)", "table", ""),
    ] {
        if text.contains("none") {
            fixture.did("table create test.none");
        }
        let (code, found, errors) = query(&fixture, &[text, "-o", output], "");
        assert_eq!((code, errors.as_str()), (Some(0), ""), "{text}");
        assert_eq!(found, expected, "{text} as {output}");
    }
}

#[test]
fn several_queries_run_until_one_fails() {
    let fixture = Fixture::start();
    let text =
        "r.tableCreate('t')('tables_created'); const t = r.table('t')\nt.count(); t.nth(1); t.insert({})";
    let (code, output, errors) = query(&fixture, &[text], "");
    assert_eq!((code, output.as_str()), (Some(1), "1\n0\n"));
    assert!(errors.contains("2:14: Index out of bounds"), "{errors}");
    // A syntax error is found before anything runs.
    assert_eq!(query(&fixture, &["r.table('t').insert({}); r.tabel()"], "").0, Some(1));
    assert_eq!(query(&fixture, &["r.table('t').count().toJSON()"], "").1, "\"0\"\n");
    assert_eq!(query(&fixture, &["// nothing"], "").0, Some(1));
}

#[test]
fn lines_of_a_script_continue_its_queries() {
    let fixture = Fixture::start();
    fixture.did("table create t");
    let script = "const t = r.table('t')\r\nt.insert([{a: 1}, {a: 2}])('inserted')\n\nt\n  .filter({a: 2})\n\n  // how many?\n  .count()\n.tables\nt.count()";
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("script.reql");
    std::fs::write(&path, script).expect("writes");
    let mut shell =
        binary(folder.path(), &["repl", "-o", "ndjson", "-c", &format!("127.0.0.1:{}", fixture.port)]);
    let output = shell.stdin(std::fs::File::open(path).expect("opens")).output().expect("runs");
    assert_eq!(String::from_utf8_lossy(&output.stdout), "2\n1\n\"t\"\n2\n", "{output:?}");

    // A program that waits for each result gets it without sending another line.
    let mut child = shell.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().expect("starts");
    let mut input = child.stdin.take().expect("is piped");
    let mut results = BufReader::new(child.stdout.take().expect("is piped")).lines();
    for (text, result) in [("r.expr(1)\n.add(2)\n", "3"), ("r.expr(4);\n", "4")] {
        input.write_all(text.as_bytes()).expect("writes");
        assert_eq!(results.next().expect("a line").expect("text"), result);
    }
    drop(input);
    assert!(child.wait().expect("ends").success());
}

#[test]
fn the_option_db_names_the_database_of_tables() {
    let fixture = Fixture::start();
    let folder = tempfile::tempdir().expect("a folder");
    std::fs::write(folder.path().join("a.csv"), "id,age\n1,30\n").expect("writes");
    let run = |words: &str| fixture.command_with(folder.path(), &words.split(' ').collect::<Vec<_>>(), "");
    for (words, shown) in [
        ("db create app", ""),
        ("table create other", "test.other"),
        ("table create --db app users", "app.users"),
        ("table --db app create app.more", "app.more"),
        ("table list --db app -o ndjson", "\"more\"\n\"users\"\n"),
        ("import -f a.csv --db app --table people", ""),
        ("table info people --db app", "\"documents\":1"),
        ("index create --db app people age", "app.people"),
        ("index list --db app people", "age"),
        ("index-rebuild --db app -r people --force", "1 index"),
        ("query --db app r.table('people').count()", "1"),
        ("user create ann --no-password", ""),
        ("user grant ann read --db app", "on app:"),
        ("user grant ann write --db app --on people", "on app.people:"),
        ("export -d out --db app -e people --fields age", "1 table"),
        ("dump -f app.tar.gz --db app", "3 tables"),
        ("table drop --db app people --yes", "app.people"),
        ("restore app.tar.gz --db app -i people", "1 table"),
    ] {
        let ran = run(words);
        assert!(ran.code == Some(0) && ran.output.contains(shown), "{words}: {ran:?}");
    }
    for words in [
        "table drop --db app test.other --yes",
        "table list --db app test",
        "index list --db app test.other",
        "import -f a.csv --db app --table test.people",
        "export -d more --db app -e test.other",
        "user grant ann read --db app --on test.other",
    ] {
        let ran = run(words);
        assert!(ran.code == Some(2) && ran.errors.contains("names two databases"), "{words}: {ran:?}");
    }
}

#[test]
fn a_script_stops_at_a_refused_document() {
    let fixture = Fixture::start();
    let stored_summary = "{id: 1, inserted: 0, errors: 1, first_error: 'stored'}";
    query(&fixture, &[&format!("r.tableCreate('t'); r.table('t').insert({stored_summary})")], "");

    for (statement, error) in [
        ("t.insert({id: 1})", Some("refused a document: Duplicate primary key `id`\n")),
        ("t.insert([{id: 1}, {id: 1}])", Some("refused 2 documents")),
        ("t.update(row => r.error('no'))", Some("refused a document: no")),
        ("r.expr([1]).forEach(id => t.insert({id: id}))", Some("Duplicate")),
        ("r.expr({both: [t.get(9).delete(), t.insert({id: 1})]})", Some("Duplicate")),
        ("t.insert({id: 1})('errors')", None),
        ("t.get(1)", None),
        ("t.get(1).update({}, {returnChanges: 'always'})", None),
    ] {
        for command in [&["query", "-"][..], &["repl"]] {
            let script = format!("const t = r.table('t');\n{statement};\nr.expr('went on');\n");
            let Ran { code, output, errors } = fixture.command_with(Path::new("."), command, &script);

            let context = format!("{command:?} {statement}: {output} {errors}");
            assert_eq!(code, Some(i32::from(error.is_some())), "{context}");
            assert_eq!(output.contains("went on"), error.is_none(), "{context}");
            if let Some(error) = error {
                assert!(errors.contains(error) && output.contains("first_error"), "{context}");
            }
        }
    }
}
