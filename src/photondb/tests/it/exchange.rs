//! `photondb export` and `photondb import`: exchanging files with other programs.

use std::path::Path;

use crate::support::{Fixture, Ran, binary, ran};

/// Creates documents with values of every type, in a table with indexes and a write hook.
fn fill(fixture: &Fixture) {
    fixture.did("db create shop");
    fixture.did("table create shop.people --primary-key mail");
    fixture.did("table create shop.empty");
    let insert = "r.table('people').insert(r.range(2500).map(n => ({mail: n.coerceTo('string'), age: n, \
        born: r.epochTime(n.add(0.25)), blob: r.binary('ab'), place: r.point(n.mod(180), 0), \
        tags: [n, {x: null}], ok: n.mod(2).eq(0), note: 'a,\"b\"\\nc'})).coerceTo('array'))('inserted')";
    assert_eq!(query(fixture, insert), "2500\n");
    fixture.did("index create shop.people age");
    fixture.did("index create shop.people place --geo");
    query(fixture, "r.table('people').setWriteHook((c, o, n) => n.merge({seen: true}))");
}

fn query(fixture: &Fixture, text: &str) -> String {
    let Ran { code, output, errors } = fixture.command(&["query", text, "-d", "shop"]);
    assert_eq!(code, Some(0), "{text}: {errors}");
    output
}

fn fingerprint(fixture: &Fixture) -> String {
    query(fixture, "r.table('people').orderBy({index: 'mail'})")
        + &query(fixture, "r.table('people').indexWait()")
        + &query(fixture, "r.table('people').getWriteHook()('query')")
}

fn did(fixture: &Fixture, folder: &Path, words: &str) -> String {
    let Ran { code, output, errors } =
        fixture.command_with(folder, &words.split(' ').collect::<Vec<_>>(), "");
    assert_eq!(code, Some(0), "{words}: {errors}");
    output
}

fn failed(fixture: &Fixture, folder: &Path, words: &str, code: i32, message: &str) {
    let ran = fixture.command_with(folder, &words.split(' ').collect::<Vec<_>>(), "");
    assert_eq!(ran.code, Some(code), "{words}: {}", ran.errors);
    assert!(ran.errors.contains(message), "{words}: {}", ran.errors);
}

#[test]
fn export_and_import_round_trip() {
    let folder = tempfile::tempdir().expect("a folder");
    let first = Fixture::start();
    fill(&first);
    let before = fingerprint(&first);
    for format in ["json", "ndjson"] {
        let message =
            did(&first, folder.path(), &format!("export -d {format} --format {format} --clients 2"));
        let start = format!("Exported 2 tables with 2500 documents to {format} in ");
        assert!(message.starts_with(&start), "{message}");
        let mut names: Vec<_> = std::fs::read_dir(folder.path().join(format).join("shop"))
            .expect("reads")
            .map(|entry| entry.expect("an entry").file_name().into_string().expect("a name"))
            .collect();
        names.sort();
        let expected = ["empty", "people"].map(|name| [format!("{name}.info"), format!("{name}.{format}")]);
        assert_eq!(names, expected.concat());
        let second = Fixture::start();
        let message = did(&second, folder.path(), &format!("import -d {format}"));
        assert!(message.starts_with("Imported 2500 documents into 2 tables with 2 indexes in "), "{message}");
        assert!(fingerprint(&second) == before, "{format}");
        failed(
            &second,
            folder.path(),
            &format!("import -d {format}"),
            1,
            "already exist: shop.empty, shop.people",
        );
        did(&second, folder.path(), &format!("import -d {format} -i shop.people --force -q"));
        assert!(fingerprint(&second) == before, "{format}, over itself");
    }
    failed(&first, folder.path(), "export -d json", 1, "json already exists and is not empty");
}

#[test]
fn cells_keep_their_types() {
    let folder = tempfile::tempdir().expect("a folder");
    let first = Fixture::start();
    fill(&first);
    let before = query(&first, "r.table('people').orderBy({index: 'mail'})");
    did(&first, folder.path(), "export -d csv -e shop.people --format csv --delimiter ;");
    let second = Fixture::start();
    let types = "age:number,born:time,blob:json,place:json,tags:json,ok:bool";
    let import = format!(
        "import -f csv/shop/people.csv --table shop.people --pkey mail --delimiter ; --types {types} -o json"
    );
    let message = did(&second, folder.path(), &import);
    assert!(message.starts_with("{\"documents\":2500,\"indexes\":0,"), "{message}");
    assert!(query(&second, "r.table('people').orderBy({index: 'mail'})") == before);
    // An export contains the types of its cells, so they can be read without options, even only
    // some of the fields.
    did(&second, folder.path(), "import -f csv/shop/people.csv --table shop.same --pkey mail");
    assert!(query(&second, "r.table('same').orderBy({index: 'mail'})") == before);
    did(
        &second,
        folder.path(),
        "import -f csv/shop/people.csv --table shop.texts --pkey mail --delimiter ; --fields mail,age",
    );
    assert_eq!(query(&second, "r.table('texts').get('7')"), "{\"age\":7,\"mail\":\"7\"}\n");
    did(&first, folder.path(), "export -d some -e shop.people --fields mail,ok --format csv");
    let text = std::fs::read_to_string(folder.path().join("some/shop/people.csv")).expect("reads");
    assert!(text.starts_with("mail,ok\n0,true\n1,false\n10,true\n"), "{}", &text[..100]);
}

#[test]
fn an_export_can_be_edited_in_a_spreadsheet() {
    let folder = tempfile::tempdir().expect("a folder");
    let fixture = Fixture::start();
    query(&fixture, "r.db('test').tableCreate('t')");
    let documents = "[{id: 1, zip: '0150', n: 12.5, ok: true, any: 'x', at: r.epochTime(5), none: null}, \
                     {id: 2, zip: '1000', n: 3, ok: false, any: 7, at: r.epochTime(6), none: 'a'}]";
    query(&fixture, &format!("r.db('test').table('t').insert({documents})"));
    did(&fixture, folder.path(), "export -d out -e test.t --format csv --spreadsheet");
    // Spreadsheets only write the quotes that a cell needs, and numbers as in their country.
    let exported = std::fs::read_to_string(folder.path().join("out/test/t.csv")).expect("reads");
    assert!(exported.contains(",1970-01-01T00:00:05+00:00,12.5,"), "{exported}");
    let saved = "id;any;at;n;none;ok;zip\r\n1;x;1970-01-01T00:00:05+00:00;12,5;null;TRUE;0150\r\n\
                 2;7;1970-01-01T00:00:06+00:00;3;a;FALSE;1000\r\n";
    std::fs::write(folder.path().join("out/test/t.csv"), saved).expect("writes");
    did(&fixture, folder.path(), "import -f out/test/t.csv --table test.again");
    let rows = |table: &str| format!("r.db('test').table('{table}').orderBy('id').coerceTo('array')");
    let same = query(&fixture, &format!("{}.eq({})", rows("again"), rows("t")));
    let found = query(&fixture, "r.db('test').table('again').orderBy('id')");
    assert_eq!(same, "true\n", "{found}");
}

#[test]
fn headers_can_be_specified() {
    let folder = tempfile::tempdir().expect("a folder");
    let fixture = Fixture::start();
    let path = folder.path().join("a.csv");
    std::fs::write(&path, "\u{feff}id,n\n1,x\n2,\n").expect("writes");
    did(&fixture, folder.path(), "import -f a.csv --table test.a --custom-header id,m");
    assert_eq!(
        query(&fixture, "r.db('test').table('a').orderBy({index:'id'})"),
        "[\n{\"id\":1,\"m\":\"x\"},\n{\"id\":2}\n]\n"
    );
    std::fs::write(&path, "1\tx\n").expect("writes");
    did(
        &fixture,
        folder.path(),
        "import -f a.csv --table test.b --no-header --custom-header id,m --delimiter \\t",
    );
    assert_eq!(query(&fixture, "r.db('test').table('b')"), "[\n{\"id\":1,\"m\":\"x\"}\n]\n");
    failed(&fixture, folder.path(), "import -f a.csv --table test.b --no-header", 2, "--custom-header");
    let input = fixture.command_with(
        folder.path(),
        &["import", "-f", "-", "--format", "json", "--table", "test.c"],
        "[{\"id\": 1}, {\"id\": 2}]",
    );
    assert!(input.output.starts_with("Imported 2 documents into 1 table with 0 indexes"), "{}", input.errors);
}

#[test]
fn files_are_examined_before_the_import() {
    let folder = tempfile::tempdir().expect("a folder");
    let fixture = Fixture::start();
    std::fs::write(folder.path().join("a.CSV"), "id;n;day\n1;1,5;31.12.2024\n2;2;01.02.2025\n")
        .expect("writes");
    let shown = did(&fixture, folder.path(), "import -f a.CSV --dry-run");
    let first = "a.CSV: UTF-8, separated by `;`; columns: id (number), n (number), day (time)\n{\"day\":{";
    assert!(shown.starts_with(first), "{shown}");
    assert!(did(&fixture, folder.path(), "import -f a.CSV --dry-run -o csv").starts_with("id,day,n\n1,"));
    let ran = fixture.command_with(folder.path(), &["import", "-f", "a.CSV", "--table", "test.a"], "");
    assert!(ran.errors.contains("separated by `;`"), "{}", ran.errors);
    assert_eq!(query(&fixture, "r.db('test').table('a')('n').sum()"), "3.5\n");
    // The type of the keys in a table does not change.
    let strings =
        "r.db('test').table('a').delete().do(x => r.db('test').table('a').insert({id: '1'}))('inserted')";
    query(&fixture, strings);
    did(&fixture, folder.path(), "import -f a.CSV --table test.a --force");
    assert_eq!(
        query(&fixture, "r.db('test').table('a').getField('id').coerceTo('array')"),
        "[\"1\",\"2\"]\n"
    );
    // Ambiguous values are reported before a table is created.
    std::fs::write(folder.path().join("b.csv"), "id,day\n1,12/11/2024\n").expect("writes");
    failed(
        &fixture,
        folder.path(),
        "import -f b.csv --table test.b",
        1,
        "b.csv: line 2: `day` contains `12/11/2024`",
    );
    assert_eq!(fixture.did("table list test -o ndjson"), "\"a\"\n");
    did(&fixture, folder.path(), "import -f b.csv --table test.b --dates day-first");
    assert_eq!(query(&fixture, "r.db('test').table('b')(0)('day').month()"), "11\n");
}

#[test]
fn formulas_stay_text_in_spreadsheets() {
    let folder = tempfile::tempdir().expect("a folder");
    let fixture = Fixture::start();
    fixture.did("table create test.t");
    let rows = "[{id: 1, s: '=1+1', n: -5}, {id: 2, s: \"'=2\", n: null}, {id: 3, s: '', n: 'x'}, {id: 4, s: 'null'}]";
    query(&fixture, &format!("r.db('test').table('t').insert({rows})"));
    let all = "r.db('test').table('%').orderBy({index: 'id'}).coerceTo('array')";
    let before = query(&fixture, &all.replace('%', "t"));
    for (name, flag, message) in
        [("plain", "", "2 texts that a spreadsheet"), ("marked", " --spreadsheet", "")]
    {
        let words = format!("export -d {name} -e test.t --format csv{flag}");
        let ran = fixture.command_with(folder.path(), &words.split(' ').collect::<Vec<_>>(), "");
        assert!(ran.code == Some(0) && ran.errors.contains(message), "{}", ran.errors);
        did(&fixture, folder.path(), &format!("import -f {name}/test/t.csv --table test.{name}"));
        assert_eq!(query(&fixture, &all.replace('%', name)), before, "{name}");
    }
    let text = std::fs::read_to_string(folder.path().join("marked/test/t.csv")).expect("reads");
    assert!(text.starts_with("\u{feff}id,n,s\r\n1,-5,'=1+1\r\n"), "{text}");
}

#[test]
fn imports_continue_after_a_corrected_line() {
    let folder = tempfile::tempdir().expect("a folder");
    let fixture = Fixture::start();
    let path = folder.path().join("a.csv");
    let rows: Vec<String> =
        (0..3000).map(|n| format!("{n},{}", if n == 2500 { "x".into() } else { n.to_string() })).collect();
    std::fs::write(&path, format!("id,n\n{}\n", rows.join("\n"))).expect("writes");
    let import = "import -f a.csv --table test.a --types id:number,n:number";
    failed(&fixture, folder.path(), import, 1, "a.csv: line 2502: `n`: `x` is not a number");
    failed(&fixture, folder.path(), &format!("{import} --force"), 1, "hint: everything above is imported;");
    assert_eq!(query(&fixture, "r.db('test').table('a').count()"), "2500\n");
    std::fs::write(&path, format!("id,n\n{}\n", rows.join("\n").replace('x', "0"))).expect("writes");
    let message = did(&fixture, folder.path(), &format!("{import} --from-line 2502"));
    assert!(message.starts_with("Imported 500 documents"), "{message}");
    assert_eq!(query(&fixture, "r.db('test').table('a').count()"), "3000\n");

    std::fs::write(folder.path().join("a.ndjson"), "{\"id\": 1}\n{\"id\": 2\n").expect("writes");
    failed(
        &fixture,
        folder.path(),
        "import -f a.ndjson --table test.b",
        1,
        "a.ndjson: line 2 (row 2, byte 10)",
    );
    // Errors of the server also contain the line.
    std::fs::write(folder.path().join("b.ndjson"), "{\"id\": 3}\n\n{\"id\": null}\n{\"id\": 4}\n")
        .expect("writes");
    failed(
        &fixture,
        folder.path(),
        "import -f b.ndjson --table test.b --force",
        1,
        "b.ndjson: line 3: the document cannot",
    );
    std::fs::write(folder.path().join("c.ndjson"), "{\"id\": 3}\n{\"id\": 1, \"a\": 1}\n").expect("writes");
    let import = "import -f c.ndjson --table test.b --conflict";
    failed(
        &fixture,
        folder.path(),
        &format!("{import} error"),
        1,
        "c.ndjson: line 1: the document cannot be inserted: Duplicate primary key",
    );
    did(&fixture, folder.path(), &format!("{import} keep"));
    assert_eq!(query(&fixture, "r.db('test').table('b').get(1)"), "{\"id\":1}\n");
    did(&fixture, folder.path(), &format!("{import} update"));
    assert_eq!(query(&fixture, "r.db('test').table('b').get(1)"), "{\"a\":1,\"id\":1}\n");
}

#[test]
fn existing_tables_are_filled_and_compared() {
    let folder = tempfile::tempdir().expect("a folder");
    let fixture = Fixture::start();
    for (name, text) in [("a.csv", "id,size\n1,10\n"), ("a.json", r#"[{"id": 1, "size": 10}]"#)] {
        let table = name.replace('.', "_");
        fixture.did(&format!("table create test.{table}"));
        std::fs::write(folder.path().join(name), text).expect("writes");
        did(&fixture, folder.path(), &format!("import -f {name} --table {table} --force"));
        std::fs::write(folder.path().join("b.csv"), "id,size\n2,XL\n").expect("writes");
        let ran =
            fixture.command_with(folder.path(), &["import", "-f", "b.csv", "--table", &table, "--force"], "");
        assert!(
            ran.errors.contains("note: `size` has the type string in this file, but number"),
            "{}",
            ran.errors
        );
        assert_eq!(query(&fixture, &format!("r.db('test').table('{table}').count()")), "2\n");
    }
}

#[test]
fn a_single_exported_file_keeps_its_primary_key() {
    let folder = tempfile::tempdir().expect("a folder");
    let fixture = Fixture::start();
    fixture.did("table create test.t --primary-key code");
    query(&fixture, "r.db('test').table('t').insert({code: 'OSL', n: 1})");
    for format in ["csv", "json", "ndjson"] {
        did(&fixture, folder.path(), &format!("export -d {format} --format {format}"));
        did(&fixture, folder.path(), &format!("import -f {format}/test/t.{format} --table {format}"));
        let found = query(&fixture, &format!("r.db('test').table('{format}').get('OSL')"));
        assert_eq!(found, "{\"code\":\"OSL\",\"n\":1}\n", "{format}");
    }
}

#[test]
fn a_duplicate_key_is_reported_at_its_line() {
    let folder = tempfile::tempdir().expect("a folder");
    let fixture = Fixture::start();
    // The first document with the key is in another batch or in the same one, and equal or not.
    for (table, row) in [("a", "7,x"), ("b", "7,y"), ("c", "2400,x"), ("d", "2400,y")] {
        let mut rows: Vec<String> = (0..3000).map(|id| format!("{id},x")).collect();
        rows[2499] = row.to_owned();
        std::fs::write(folder.path().join("a.csv"), format!("id,n\n{}\n", rows.join("\n"))).expect("writes");
        let import = format!("import -f a.csv --table {table} --clients 1");
        failed(&fixture, folder.path(), &import, 1, "a.csv: line 2501: the document cannot be inserted");
    }
}

#[test]
fn advice_can_be_pasted_into_a_shell() {
    let folder = tempfile::tempdir().expect("a folder");
    std::fs::write(folder.path().join("a.csv"), "id;$(it's), b\n1;1.1\n2;1.10\n").expect("writes");
    let shown = ran(binary(folder.path(), &["import", "-f", "a.csv", "--dry-run"]), "").output;
    assert!(shown.contains(r"use --types 'auto,$(it'\''s), b:number' to import numbers"), "{shown}");
    let typed = ["import", "-f", "a.csv", "--dry-run", "--types", "auto,$(it's), b:number"];
    assert!(ran(binary(folder.path(), &typed), "").output.contains("$(it's), b (number)"));
}

#[test]
fn invalid_options_are_refused_before_anything_is_written() {
    let folder = tempfile::tempdir().expect("a folder");
    let fixture = Fixture::start();
    fixture.did("table create test.t");
    for (name, text) in [
        ("a.csv", "id\n1\n"),
        ("a.txt", "id\n1\n"),
        ("a.xlsx", "PK\u{3}\u{4}"),
        ("a.json", r#"{"_id": {"$oid": "65a1"}}"#),
    ] {
        std::fs::write(folder.path().join(name), text).expect("writes");
    }
    for (words, code, message) in [
        ("import", 2, "--directory"),
        ("import -f a.csv", 2, "--table"),
        ("import -f a --table test.x", 1, "cannot open a"),
        ("import -f a.txt --table test.x", 2, "--format is needed"),
        ("import -f a.xlsx --table test.x", 1, "the workbook is damaged"),
        ("import -f a.json --table test.x --documents data", 1, "no array or object at `data`"),
        ("import -f a.json --table test.x --all-rows", 2, "--all-rows can only be used with the format csv"),
        ("import -f a.csv --table a.b/c", 2, "neither a DATABASE nor a DATABASE.TABLE"),
        ("import -f a.csv --table test.x --types id:int", 2, "types are string, number"),
        ("import -f a.csv --table test.x --types n:number", 2, "has no column `n`, but id"),
        ("import -f a.csv --table test.x --max-document-size 5", 2, "can only be used with the format json"),
        ("import -f a.csv --table test.t", 1, "these tables already exist: test.t"),
        ("import -f a.csv --table test.t --pkey n --force", 1, "its primary key is not `n`"),
        ("import -d .", 1, "contains no DATABASE/TABLE.json"),
        ("import -d nowhere", 1, "cannot read nowhere"),
        ("export --fields id", 2, "--fields needs a single table"),
        ("export --delimiter ;", 2, "--delimiter can only be used with --format csv"),
        ("export --format csv --delimiter ;;", 2, "should be one character"),
        ("export -e test.none", 1, "no table matches `--export test.none`"),
    ] {
        failed(&fixture, folder.path(), words, code, message);
    }
    assert_eq!(fixture.did("table list test -o ndjson"), "\"t\"\n");
}

#[test]
fn directories_are_exported_and_imported_without_a_server() {
    let place = tempfile::tempdir().expect("a place");
    std::fs::write(place.path().join("a.ndjson"), "{\"id\":1}\n{\"id\":2}\n").expect("writes");
    for (words, message) in [
        ("create -d data", "Created data"),
        ("import --data-dir data -f a.ndjson --table test.a", "Imported 2 documents into 1 table"),
        ("export --data-dir data -d out --format ndjson", "Exported 1 table with 2 documents to out"),
    ] {
        let ran = ran(binary(place.path(), &words.split(' ').collect::<Vec<_>>()), "");
        assert!(ran.output.starts_with(message), "{words}: {}{}", ran.output, ran.errors);
    }
    let text = std::fs::read_to_string(place.path().join("out/test/a.ndjson")).expect("reads");
    assert_eq!(text, "{\"id\":1}\n{\"id\":2}\n");
}

#[test]
fn repeated_keys_are_noted_when_they_are_no_error() {
    let (fixture, folder) = (Fixture::start(), tempfile::tempdir().expect("a folder"));
    std::fs::write(folder.path().join("d.csv"), "id,n\n1,a\n1,b\n2,c\n").expect("written");
    fixture.did("table create test.e");
    let ran =
        fixture.command_with(folder.path(), &["import", "-f", "d.csv", "--table", "test.e", "--force"], "");
    assert!(ran.errors.contains("1 document had the key of an earlier line"), "{ran:?}");
}

#[test]
fn a_file_is_not_mixed_into_the_spread_collections_of_redis() {
    let (fixture, folder) = (Fixture::start(), tempfile::tempdir().expect("a folder"));
    std::fs::write(folder.path().join("k.csv"), "id,value\na,b\n").expect("written");
    let import = || {
        fixture.command_with(folder.path(), &["import", "-f", "k.csv", "--table", "keys.k", "--force"], "")
    };
    assert!(import().output.starts_with("Imported 1 document"));

    query(&fixture, "r.db('keys').table('k').insert({id: ['$owner', 1]})");
    let ran = import();
    assert!(ran.errors.contains("large collections of Redis"), "{ran:?}");
}
